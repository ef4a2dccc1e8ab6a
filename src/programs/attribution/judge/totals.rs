//! Compares what belongs to no single record with the serial run: outputs by their number, and entries by their final value.
//!
//! A total shows only the balance, so a loss and a duplicate in one round can cancel out. The verdict says so. A record that is
//! not owed excuses its own share of a total, which the serial run shows, and no more. That leaves several values right, so no further
//! fault follows in that trial.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{Change, Content, Deviation, EventId, Field};
use retrial_plan::{
    Irregularity::{Malformed, Tombstone, Unusual},
    Untested,
};

use crate::{
    judge::{
        Judge,
        declared::is_empty_batch,
        doubtful::Doubt,
        ids::InputIndex,
        items::{Item, elements, joined, payload, without_indices},
        ledger::{DELETED, Input, Origin, Write},
        repeats::{Growth, is_reachable, repeated, sums},
        serial::Class,
        spec::{Destination, Entry, Version},
        stale,
        template::{
            Fields, Known, MASKED, contrast, differences, increment, number, quoted, read_value,
        },
        unexpected::{Leftover, Remains, surplus},
    },
    logs::Logs,
};

/// A difference from the serial run.
pub(crate) struct Finding {
    /// `None` if it cannot be judged.
    pub deviation: Option<Deviation>,
    pub what: String,
    /// The write that shows it, if one does.
    pub write: Option<EventId>,
    /// If there is one, it is only a question.
    pub unless: Option<Excuse>,
}

/// What the owner of a program may have intended.
#[derive(PartialEq)]
pub(crate) enum Excuse {
    /// These fields may differ.
    Mask(Vec<String>),
    /// A bad record may cause what any other does.
    BadRecord,
    /// A record has no share once this output is rejected for good.
    Rejection(Arc<str>),
    /// A record has its share whatever becomes of its other work.
    AfterAlternative,
    /// A total is no sum of shares, or has a limit that unusual records reach.
    Limit,
    /// The further writes for an input that has failed are retries.
    Compensation,
    /// A loss may hide behind the share of unusual records.
    UnusualShares,
    /// An error may hide behind a record that was lost, repeated or reordered.
    LostRecord,
    /// The late write of a zombie erases no later work.
    LateWrite,
}

impl Finding {
    pub fn new(
        deviation: Option<Deviation>,
        what: impl Into<String>,
        write: Option<EventId>,
    ) -> Self {
        Finding { deviation, what: what.into(), write, unless: None }
    }

    pub fn unless(self, excuse: Excuse) -> Self {
        Finding { unless: Some(excuse), ..self }
    }

    pub fn unless_masked(self, fields: Vec<String>) -> Self {
        Finding { unless: (!fields.is_empty()).then_some(Excuse::Mask(fields)), ..self }
    }

    /// Nothing shows whether an excess is the work of a bad record, or that of another one again.
    fn of_bad_record(what: impl Into<String>, write: Option<EventId>) -> Self {
        Finding::new(Some(Deviation::Excess), what, write).unless(Excuse::BadRecord)
    }

    /// A wrong value is a loss. Whether it also has some work twice cannot be known, so that is a question.
    fn wrong(write: &Write, mask: Vec<String>) -> Self {
        let what = format!("`{}` is wrong, and may repeat work", write.output.content);
        Finding::new(Some(Deviation::Excess), what, Some(write.event)).unless_masked(mask)
    }
}

/// The values of one entry of a trial, each with its write.
pub(super) type Versions<'w> = Vec<(&'w Write, Option<&'w Fields>)>;

/// The entries of the serial run, as far as their records were sent, each with that of a trial.
pub(super) type Pairs<'e, 'w> = Vec<(&'e [Version], Versions<'w>)>;

/// The equal outputs without an id at a destination.
pub(super) struct Count<'c> {
    pub fields: &'c Fields,
    /// Their number in the final logs.
    pub actual: usize,
    /// The least and the greatest number that is right.
    pub expected: [usize; 2],
    last: Option<EventId>,
}

/// The comparison of one destination.
#[derive(Clone, Copy)]
pub(crate) struct Totals<'t> {
    pub judge: &'t Judge<'t>,
    pub name: &'t str,
    pub destination: &'t Destination,
    pub logs: &'t Logs,
    /// A milestone at which the entries are compared, in place of the end of the history.
    until: Option<EventId>,
}

impl<'t> Totals<'t> {
    pub fn new(
        judge: &'t Judge<'t>,
        name: &'t str,
        destination: &'t Destination,
        logs: &'t Logs,
    ) -> Self {
        Totals { judge, name, destination, logs, until: None }
    }

    /// Returns what was wrong with an entry at these milestones, unless the `last` comparison has such a finding too.
    ///
    /// A program that computes each value anew corrects a wrong one with its next input, which need never come in production. A trial
    /// goes on after a duplicate, a stale value or a question, to see whether the program still works. It passes no milestone with a missing
    /// value, unless only the final logs show that, and [`lost`](super::lost) asks about those.
    pub fn overwritten(&self, milestones: &[EventId], last: &[&Finding]) -> Vec<Finding> {
        let mut findings = Vec::<Finding>::new();
        let has_entries = self.destination.entries.is_some();
        for milestone in milestones.iter().filter(|_| has_entries) {
            for own in (Totals { until: Some(*milestone), ..*self }).compare() {
                let is_passed = own.unless.is_some()
                    || own.deviation.is_some_and(|how| how != Deviation::Shortfall);
                let is_known = last.iter().copied().chain(&findings).any(|other| {
                    other.deviation == own.deviation
                        && (other.unless.is_none() || other.unless == own.unless)
                });
                if is_passed && !is_known {
                    findings.push(Finding {
                        what: format!("{} before further input", own.what),
                        ..own
                    });
                }
            }
        }
        findings
    }

    /// True if an event is part of this comparison.
    fn includes(&self, event: EventId) -> bool {
        self.until.is_none_or(|until| event < until)
    }

    pub fn compare(&self) -> Vec<Finding> {
        let Totals { judge: Judge { ledger, spec, .. }, destination, .. } = *self;
        let may_count = |work: InputIndex| {
            !matches!(ledger.defect(work), Some(Malformed | Tombstone | Unusual))
        };
        let is_partial = destination.needs_whole_input()
            && spec.reached.keys().any(|class| self.is_unsent(class));
        if destination.has_totals() && (is_partial || self.extras().any(may_count)) {
            let what = "its total is known only for the producers' `records`. Let the `send` steps send exactly those";
            return vec![Finding::new(None, what, None)];
        }
        let is_obscured = self.unusual().next().is_some();
        let compare = |excused: &BTreeSet<&Class>| match &destination.entries {
            Some(entries) => self.compare_entries(entries, excused),
            None if is_obscured => self.leftovers(),
            None => self.leftovers().into_iter().chain(self.count(excused)).collect(),
        };
        // What differs only if rejected records owe their shares is a question.
        let (mut excused, rejected) = self.excused();
        let mut findings = compare(&excused);
        if let Some(by) = rejected.values().next().filter(|_| !findings.is_empty()) {
            excused.extend(rejected.keys());
            let lenient = compare(&excused);
            findings.retain(|own| {
                own.unless.is_none() && lenient.iter().all(|other| other.what != own.what)
            });
            findings
                .iter_mut()
                .for_each(|own| own.unless = Some(Excuse::Rejection(Arc::clone(by))));
            findings.extend(lenient);
        }
        if destination.asked.is_some()
            || Doubt::OfBadRecord.is_waived(self.judge, &destination.name)
        {
            findings.retain(|finding| !matches!(finding.unless, Some(Excuse::BadRecord)));
        }
        findings
    }

    /// True if only one value of each total is right. With several, a loss or a duplicate may lead from one to another.
    pub fn has_one_right_value(&self) -> bool {
        let Totals { judge, destination, .. } = *self;
        if !destination.has_totals() {
            return true;
        }
        // Without the waiver, whatever another bad record may have added is a question.
        let may_add = Doubt::OfBadRecord.is_waived(judge, &destination.name)
            && self.extras().any(|work| judge.ledger.defect(work).is_some());
        !may_add && self.unusual().next().is_none() && self.optional_shares().is_empty()
    }

    /// Returns the inputs that have a share in a total, and may rightly lack it.
    pub(super) fn optional_shares(&self) -> BTreeSet<&Class> {
        let ((mut all, rejected), destination) = (self.excused(), self.destination);
        all.extend(rejected.into_keys());
        all.retain(|class| destination.hides_shares() || destination.shares.contains_key(*class));
        all
    }

    /// Returns the unusual records, if there are totals that they may have changed.
    pub(super) fn unusual(&self) -> impl Iterator<Item = &Input> {
        let (ledger, has_totals) = (self.judge.ledger, self.destination.has_totals());
        let own =
            self.extras().filter(move |work| has_totals && ledger.defect(*work) == Some(Unusual));
        own.map(|work| &ledger.inputs[work])
    }

    /// True if one of those has this text.
    fn is_in_unusual(&self, text: &str) -> bool {
        self.unusual().any(|input| {
            input.has_value(text) || payload(&input.content).any(|own| own.value.contains(text))
        })
    }

    /// True if no unusual record concerns an entry: it has a name that all of its own records have and none of those, such as an account.
    pub(super) fn is_apart(&self, entry: &[Version]) -> bool {
        let works = entry.iter().filter_map(|(by, _)| self.judge.work(by.as_ref()?));
        let inputs = Vec::from_iter(works.map(|work| &self.judge.ledger.inputs[work]));
        let is_name = |name: &str| {
            name.parse::<f64>().is_err()
                && goal(entry).is_some_and(|all| all.values().any(|own| own.contains(name)))
                && inputs.iter().all(|input| input.has_value(name))
                && !self.is_in_unusual(name)
        };
        inputs.first().is_some_and(|first| {
            first.key().chain(payload(&first.content)).any(|field| is_name(&field.value))
        })
    }

    /// Returns the inputs that the serial run does not have.
    fn extras(&self) -> impl Iterator<Item = InputIndex> {
        let inputs = &self.judge.ledger.inputs;
        (0..inputs.len()).filter(|work| {
            self.includes(inputs[*work].event)
                && matches!(self.judge.class(*work), Class::Extra(..))
        })
    }

    /// Returns how often one of those was delivered whose outputs here are unknown. Each time it may have added as much as any
    /// record does.
    fn unspecified(&self) -> usize {
        let Totals { judge: Judge { ledger, .. }, destination, .. } = *self;
        let are_named = destination.unnamed.is_empty() && destination.entries.is_none();
        let unknown = self.extras().filter(|work| !are_named || ledger.is_waived(*work));
        unknown.map(|work| ledger.inputs[work].receipts.len().max(1)).sum()
    }

    /// True for an input of the serial run that no step has asked for yet. Paced producers send a prefix of their records, so
    /// the serial run has passed through the totals that the trial must have.
    pub(super) fn is_unsent(&self, class: &Class) -> bool {
        let Class::Generated(producer, number) = class else { return false };
        let origin = Origin::Numbered(producer.clone(), *number);
        let first = self.judge.ledger.beginnings.events.get(&origin);
        self.judge.plan.run.paced && first.is_none_or(|event| !self.includes(*event))
    }

    pub(super) fn remains(&self) -> Remains<'t> {
        Remains { judge: self.judge, of: self.name, logs: self.logs }
    }

    /// Returns the inputs whose share of a total may be missing: they were put aside, were never owed, or this destination has
    /// rejected them. Also returns those that another has rejected, each with that.
    fn excused(&self) -> (BTreeSet<&Class>, BTreeMap<&Class, &Arc<str>>) {
        let (effects, judge @ Judge { spec, ledger, .. }) = (self.remains().effects(), self.judge);
        let (mut excused, mut rejected) = (BTreeSet::new(), BTreeMap::new());
        let generated = spec.reached.keys().filter(|class| matches!(class, Class::Generated(..)));
        for class in generated.filter(|class| !self.is_unsent(class)) {
            let work = judge.work(class);
            let by = work.and_then(|work| Some(&ledger.inputs[work].rejection.as_ref()?.by));
            // The final logs require no record that was rejected.
            let is_owed = self.remains().needs_all_outputs(class, &effects)
                || work.is_some_and(|work| ledger.is_waived(work));
            if !is_owed
                || by == Some(&self.destination.name)
                || work.is_some_and(|work| {
                    judge.is_put_aside(work, |effect| effects.contains(&(work, effect)))
                })
            {
                excused.insert(class);
            } else {
                rejected.extend(by.map(|by| (class, by)));
            }
        }
        (excused, rejected)
    }

    /// Reports a write that no record owes, unless the contract waives it.
    fn surplus(&self, write: &Write, how: Deviation) -> Option<Finding> {
        let content = &write.output.content;
        let what = match (how, &write.output.change) {
            (Deviation::Excess, _) => format!("`{content}` is there beside all that is owed"),
            _ if Doubt::Further.is_waived(self.judge, &self.destination.name) => return None,
            (_, Change::Delete(_)) => format!("the removal of `{content}` is unexpected"),
            _ => {
                // Only the beginning of a long content is shown, which may lack the difference.
                let difference = content.to_string().len() >= Content::MAX_SHOWN_CHARS;
                let difference = difference.then(|| self.difference(write)).flatten();
                let difference = difference.map(|how| format!(" ({how})")).unwrap_or_default();
                format!("`{content}` is unexpected{difference}")
            }
        };
        Some(Finding::new(Some(how), what, Some(write.event)))
    }

    /// Says how a write differs from the nearest output that its record owes.
    fn difference(&self, write: &Write) -> Option<String> {
        let item = write.unmatched.first()?;
        let (judge, work) = (self.judge, *item.named.first()?);
        let (_, mut expected) = judge.nearest(self.destination, item, work)?;
        let input = (&judge.class(work), &judge.ledger.inputs[work]);
        let actual = self.destination.difference(item, Some(input));
        expected.retain(|name, _| actual.contains_key(name));
        Some(contrast(&actual, &expected)).filter(|how| !how.is_empty())
    }

    /// Reports the outputs that have the id of a record, and are there beside all that it owes.
    fn leftovers(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        if self.destination.asked.is_some() {
            return findings;
        }
        for (write, leftover) in self.remains().leftovers(self.destination) {
            let surplus = |how| self.surplus(write, how);
            match leftover {
                Leftover::Covered | Leftover::Unspecified => {}
                Leftover::Wrong(_)
                    if Doubt::Further.is_waived(self.judge, &self.destination.name) => {}
                Leftover::Wrong(fields) => findings.push(Finding::wrong(write, fields)),
                Leftover::Repetition => findings.extend(surplus(Deviation::Excess)),
                Leftover::Unexpected => findings.extend(surplus(Deviation::Unexpected)),
                Leftover::Restated(mask) => {
                    findings.extend(surplus(Deviation::Excess));
                    findings
                        .extend(surplus(Deviation::Unexpected).map(|own| own.unless_masked(mask)));
                }
            }
        }
        findings
    }

    /// True if the contract cannot say what a write must contain, so that only the number of such writes can be wrong.
    fn has_free_content(&self, write: &Write, item: &Item) -> bool {
        let (Destination { asked, templates, .. }, content) =
            (self.destination, &write.output.content);
        let is_usual = |(name, value): (&String, &String)| {
            let mut patterns = templates.iter().filter_map(|cause| cause.content.get(name));
            value == "[]"
                || patterns
                    .any(|pattern| read_value(pattern, name, value, Known::default()).is_some())
        };
        asked.is_some()
            || write.follows_bad_record
            || (is_empty_batch(content)
                && !content.fields.is_empty()
                && item.fields.iter().all(is_usual))
    }

    /// Counts the outputs without an id, and reports those with unexpected content.
    pub(super) fn tally(&self, excused: &BTreeSet<&Class>) -> (Vec<Count<'t>>, Vec<Finding>) {
        let Totals { judge, destination, .. } = *self;
        let remains = self.remains();
        let (mut findings, mut found) = (Vec::new(), BTreeMap::<_, Vec<EventId>>::new());
        let is_total = |item: &Item| {
            repeated(&judge.ledger.inputs, |work| judge.class(work), destination, item).is_some()
        };
        for write in remains.writes().filter(|write| write.output.destination == destination.name) {
            for item in write.unmatched.iter().filter(|item| item.named.is_empty()) {
                let is_known = destination.unnamed.contains_key(&item.fields);
                let is_left_out = || {
                    destination.has_background
                        || judge.spec.must_remove(write)
                        || item.fields.contains_key(DELETED)
                        || !judge.bad_records(write).is_empty()
                };
                if !is_known && is_left_out() {
                    continue;
                } else if is_known || self.has_free_content(write, item) || is_total(item) {
                    let copies = vec![write.event; write.copies(self.logs)];
                    found.entry(&item.fields).or_default().extend(copies);
                } else {
                    findings.extend(self.surplus(write, Deviation::Unexpected));
                }
            }
        }
        let records = judge.spec.setup.owed.len().max(1);
        let mut counts = Vec::new();
        let expected =
            destination.unnamed.keys().filter(|fields| destination.owner(fields).is_none());
        for fields in expected.chain(found.keys().copied()).collect::<BTreeSet<_>>() {
            let writes = found.get(fields).map_or(&[][..], Vec::as_slice);
            let mut causes: Vec<_> =
                destination.unnamed.get(fields).into_iter().flatten().collect();
            causes.retain(|class| !class.as_ref().is_some_and(|class| self.is_unsent(class)));
            let optional = match causes.contains(&&None) {
                true => excused.len() * causes.len().div_ceil(records),
                false => {
                    causes.iter().copied().flatten().filter(|class| excused.contains(class)).count()
                }
            };
            let expected = [causes.len().saturating_sub(optional), causes.len()];
            counts.push(Count {
                fields,
                actual: writes.len(),
                expected,
                last: writes.last().copied(),
            });
        }
        (counts, findings)
    }

    fn count(&self, excused: &BTreeSet<&Class>) -> Vec<Finding> {
        let (counts, mut findings) = self.tally(excused);
        let all: usize = self.destination.unnamed.values().map(Vec::len).sum();
        let records = self.judge.spec.setup.owed.len().max(1);
        let mut unspecified = self.unspecified() * all.div_ceil(records).max(1);
        for Count { fields, actual, expected: [least, expected], last } in counts {
            let what =
                || format!("the number of `{}` is {actual} instead of {expected}", quoted(fields));
            findings.push(match actual.checked_sub(expected) {
                None if actual < least => Finding::new(Some(Deviation::Shortfall), what(), last),
                None | Some(0) => continue,
                Some(excess) if excess > unspecified => {
                    Finding::new(Some(Deviation::Excess), what(), last)
                }
                Some(excess) => {
                    unspecified -= excess;
                    Finding::of_bad_record(what(), last)
                }
            });
        }
        findings
    }

    /// Returns those writes of an entry that exist, in the order in which they took effect.
    pub(super) fn as_stored<'w>(&self, mut writes: Vec<&'w Write>) -> Vec<&'w Write> {
        writes.retain(|write| write.copies(self.logs) > 0 && self.includes(write.event));
        writes.sort_by_key(|write| write.position(self.logs));
        writes
    }

    /// Also returns the entries of the trial that stand for none of the serial run.
    pub(super) fn pair<'e>(&self, entries: &'e [Entry]) -> (Pairs<'e, 't>, Vec<Versions<'t>>) {
        let Totals { judge: Judge { ledger, spec, .. }, destination, .. } = *self;
        let actual = ledger.entries(&destination.name).into_iter().map(|writes| -> Versions<'_> {
            let counted = self.as_stored(writes).into_iter();
            counted.map(|write| (write, write.unmatched.first().map(|item| &item.fields))).collect()
        });
        let is_compared =
            |found: &Versions<'_>| found.last().is_some_and(|(write, _)| !spec.must_remove(write));
        let mut actual = Vec::from_iter(actual.filter(is_compared));
        // The serial run has a merged value only after the whole story of its key, and a buffered one may never be written.
        let (pending, due): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| {
            let (by, _) = if goal(entry).is_some() { &entry[0] } else { &entry[entry.len() - 1] };
            destination.is_merged && by.as_ref().is_some_and(|by| self.is_unsent(by))
        });
        let expected = due.into_iter().map(|entry| {
            let unsent =
                entry.iter().position(|(by, _)| by.as_ref().is_some_and(|by| self.is_unsent(by)));
            &entry[..unsent.unwrap_or(entry.len())]
        });
        let mut unmatched: Vec<_> = expected.filter(|entry| !entry.is_empty()).collect();
        let mut pairs = Pairs::new();
        unmatched.retain(|entry| {
            let equal =
                actual.iter().position(|found| goal(entry).is_some() && last(found) == goal(entry));
            equal.map(|at| pairs.push((entry, actual.remove(at)))).is_none()
        });
        actual.retain(|found| {
            !last(found).is_some_and(|fields| {
                fields.contains_key(DELETED) || destination.initial.contains(fields)
            })
        });

        for value in
            pending.iter().filter_map(|entry| entry.iter().find_map(|(_, value)| value.as_ref()))
        {
            let key = || {
                value
                    .iter()
                    .filter(|(name, own)| name.starts_with(Field::KEY) && !own.contains(MASKED))
            };
            actual.retain(|found| {
                last(found)
                    .is_none_or(|fields| key().any(|(name, own)| fields.get(name) != Some(own)))
            });
        }
        pairs.extend(self.pair_by_identity(unmatched, &mut actual));
        (pairs, actual)
    }

    fn compare_entries(&self, entries: &[Entry], excused: &BTreeSet<&Class>) -> Vec<Finding> {
        let Totals { judge: Judge { ledger, .. }, destination, .. } = *self;
        let (unspecified, mut findings) = (self.unspecified(), Vec::new());
        let (mut pairs, mut further) = self.pair(entries);
        if self.unusual().next().is_some() {
            pairs.retain(|(entry, found)| found.len() < entry.len() && self.is_apart(entry));
            further.clear();
        }
        pairs.retain(|(entry, found)| last(found) != goal(entry));
        for (entry, found) in pairs {
            // A repeated or an excused record shifts the elements of a list, so an explanation takes that as one value.
            let entry = &Vec::from_iter(
                entry.iter().map(|(by, value)| (by.clone(), value.as_ref().map(joined))),
            );
            let values = Vec::from_iter(found.iter().map(|(_, value)| value.map(joined)));
            let found: Versions<'_> = found
                .iter()
                .zip(&values)
                .map(|((write, _), value)| (*write, value.as_ref()))
                .collect();
            let (what, added) = match (last(&found), goal(entry)) {
                (None, None) => continue,
                (value, goal) if value != goal && self.is_explained(entry, value, excused, 0) => {
                    continue;
                }
                (value, Some(goal))
                    if destination.hides_shares()
                        && self.lacks_single_shares(goal, value, excused) =>
                {
                    continue;
                }
                (Some(value), Some(goal)) => {
                    let names = differences(value, goal);
                    let are_added = names.iter().all(|name| !goal.contains_key(*name));
                    let added = names.into_iter().filter(|_| are_added).cloned().collect();
                    (format!("in `{}`, {}", quoted(value), contrast(value, goal)), added)
                }
                (Some(value), None) => {
                    (format!("`{}` should have been deleted", quoted(value)), Vec::new())
                }
                (None, Some(goal)) => (format!("`{}` is missing", quoted(goal)), Vec::new()),
            };
            if unspecified > 0 && self.is_explained(entry, last(&found), excused, unspecified) {
                let write = found.last().map(|(write, _)| write.event);
                findings.push(Finding::of_bad_record(what, write));
            } else {
                findings.extend(self.classify(entry, &found, excused, &what, &added));
            }
        }
        findings.extend(self.further_entries(entries, &further));
        let writes =
            ledger.writes_to(&destination.name).filter(|write| write.copies(self.logs) > 0);
        let stores = BTreeSet::from_iter(writes.map(|write| &write.store));
        if destination.is_local && stores.len() > 1 && !findings.is_empty() {
            let what = "each member has a part of it on its own disk, so it cannot be compared. Set `members = 1`";
            return vec![Finding::new(None, what, None)];
        }
        findings
    }

    /// Removes and returns the trial's entry for each of the serial run's; no versions if there is none.
    ///
    /// The key of a store may be generated, so an entry is identified by the fields that no write of the serial run changes. In a
    /// topic, those are its key and the fields of `merged`. Among several with one identity, a common value decides.
    fn pair_by_identity<'e, 'w>(
        &self,
        expected: Vec<&'e [Version]>,
        actual: &mut [Versions<'w>],
    ) -> Pairs<'e, 'w> {
        let Destination { name, entries, is_topic, .. } = self.destination;
        let merged = self.judge.spec.setup.contract.merged.get(&**name);
        let changes = entries.iter().flatten().flat_map(|entry| entry.windows(2));
        let changes = changes.filter_map(|pair| pair[0].1.as_ref().zip(pair[1].1.as_ref()));
        let changing = changes.flat_map(|(old, new)| differences(new, old));
        let changing = BTreeSet::from_iter(changing.map(|name| without_indices(name)));
        let identity = |fields: &Fields| {
            let mut own = fields.clone();
            own.retain(|name, _| match is_topic {
                true => {
                    name.starts_with(Field::KEY) || merged.is_some_and(|all| all.contains(name))
                }
                false => !changing.contains(&without_indices(name)),
            });
            own
        };
        let identities = Vec::from_iter(actual.iter().map(|versions| {
            BTreeSet::from_iter(versions.iter().filter_map(|(_, value)| value.map(identity)))
        }));
        // An entry lacks the fields that only an excused record would have set.
        let is_part = |part: &Fields, whole: &Fields| {
            part.is_empty() == whole.is_empty()
                && part.iter().all(|(name, value)| whole.get(name) == Some(value))
        };
        let mut pairs = Vec::from_iter(expected.into_iter().map(|entry| (entry, Versions::new())));
        for needs_common_value in [true, false] {
            for (entry, found) in pairs.iter_mut().filter(|(_, found)| found.is_empty()) {
                let values = Vec::from_iter(entry.iter().filter_map(|(_, value)| value.as_ref()));
                let own = goal(entry).map(identity).filter(|_| !needs_common_value);
                let same = actual.iter().zip(&identities).position(|(versions, identities)| {
                    let mut theirs = versions.iter().filter_map(|(_, value)| *value);
                    let has_identity = own
                        .as_ref()
                        .is_some_and(|own| identities.iter().any(|theirs| is_part(theirs, own)));
                    (has_identity && last(versions).is_some())
                        || theirs.any(|value| values.contains(&value))
                });
                *found = same.map(|at| std::mem::take(&mut actual[at])).unwrap_or_default();
            }
        }
        pairs
    }

    /// Reports the entries of a trial that stand for none of the serial run.
    fn further_entries(&self, entries: &[Entry], actual: &[Versions<'_>]) -> Vec<Finding> {
        let (mut unspecified, mut findings) = (self.unspecified(), Vec::new());
        for (write, _) in actual.iter().filter_map(|found| found.last()) {
            let Some(item) = write.unmatched.first() else { continue };
            if (item.named.is_empty() && !item.is_expected && self.destination.has_background)
                || (!self.judge.bad_records(write).is_empty()
                    && item.named.iter().all(|work| self.judge.ledger.is_waived(*work)))
            {
                continue;
            }
            let is_known = self.has_free_content(write, item)
                || !write.matches.is_empty()
                || entries.iter().flatten().any(|(_, value)| value.as_ref() == Some(&item.fields));
            let finding = self.surplus(write, surplus(is_known));
            if is_known && unspecified > 0 {
                unspecified -= 1;
                findings.extend(finding.map(|own| Finding::of_bad_record(own.what, own.write)));
            } else {
                findings.extend(finding);
            }
        }
        findings
    }

    /// True if an entry has the value that it would have without some of the excused records, or with up to `further` more.
    fn is_explained(
        &self,
        entry: &[Version],
        actual: Option<&Fields>,
        excused: &BTreeSet<&Class>,
        further: usize,
    ) -> bool {
        let is_excused = |(by, _): &Version| by.as_ref().is_some_and(|by| excused.contains(by));
        // Any of the excused writes after the last owed one may have been the last.
        let owed = entry.iter().rposition(|version| !is_excused(version));
        let mut latest = entry[owed.unwrap_or(0)..]
            .iter()
            .map(|(_, value)| value.as_ref())
            .chain(owed.is_none().then_some(None));
        let Some((actual, goal)) = actual.zip(goal(entry)).filter(|_| entry.len() + further > 1)
        else {
            return latest.any(|value| value == actual);
        };
        let before = |at: usize| at.checked_sub(1).and_then(|at| entry[at].1.as_ref());
        let shares = || (0..entry.len()).filter(|at| is_excused(&entry[*at]));
        let is_right = |name: &&String| {
            if latest
                .clone()
                .any(|value| value.is_some_and(|value| value.get(*name) == actual.get(*name)))
            {
                return true;
            }
            // Only the excused records may have been the ones to create a number.
            let is_uncreated = actual.get(*name).is_none() && shares().next().is_some();
            let Some((value, goal)) =
                number(actual, name).or(is_uncreated.then_some(0.0)).zip(number(goal, name))
            else {
                // A list lacks the elements that those records add.
                let added = shares().flat_map(|at| {
                    let mut new = elements(entry[at].1.as_ref(), name);
                    for old in elements(before(at), name) {
                        new.iter().position(|own| *own == old).map(|at| new.remove(at));
                    }
                    new
                });
                let [has, needs] = [actual, goal].map(|fields| elements(Some(fields), name));
                let mut added = Vec::from_iter(added);
                let is_added = |element| {
                    added
                        .iter()
                        .position(|own| *own == element)
                        .map(|at| added.remove(at))
                        .is_some()
                };
                return remainder(&needs, &has)
                    .is_some_and(|lacking| lacking.into_iter().all(is_added));
            };
            let step = |at: usize| share(entry, at, name);
            let steps = shares().map(|at| -step(at)).chain(vec![step(entry.len() - 1); further]);
            !self.is_copied(entry, name) && sums(steps).contains(&increment(goal, value))
        };
        differences(actual, goal).iter().all(is_right)
    }

    /// True if a field of an entry always has a value of the record that wrote it, so that it is no aggregate.
    pub(super) fn is_copied(&self, entry: &[Version], name: &str) -> bool {
        let mut versions = entry.iter().filter_map(|(by, value)| {
            Some((self.judge.work(by.as_ref()?)?, number(value.as_ref()?, name)?))
        });
        versions.all(|(work, value)| self.judge.ledger.inputs[work].has_number(value))
    }

    /// True if a field has gone further than in the serial run: a list has more elements, or a number has passed its final value.
    /// A number that moves both ways has if it was written more often and is not copied from the records.
    fn is_beyond(&self, entry: &[Version], found: &Versions<'_>, name: &str) -> Option<bool> {
        let (actual, expected) = (last(found)?, goal(entry)?);
        let Some((value, goal)) = number(actual, name).zip(number(expected, name)) else {
            actual.get(name).and(expected.get(name))?;
            let [has, needs] = [actual, expected].map(|fields| elements(Some(fields), name));
            return Some(remainder(&has, &needs).is_some());
        };
        // A merged entry may have only one value, and so has a total after its first record. All entries show the direction then.
        let Destination { entries, is_merged, templates, .. } = self.destination;
        let all = entries.iter().flatten().map(Vec::as_slice);
        let is_total = || {
            let mut patterns = templates.iter().filter_map(|cause| cause.content.get(name));
            patterns.any(|pattern| pattern.starts_with("{+"))
                || all.clone().any(|entry| !self.is_copied(entry, name))
        };
        let course = |entry: &[Version]| {
            Vec::from_iter(entry.iter().filter_map(|(_, value)| number(value.as_ref()?, name)))
        };
        let is_short = *is_merged || (course(entry).iter().all(|own| *own == goal) && is_total());
        let courses = all.clone().filter(|_| is_short).chain([entry]).map(course);
        Some(
            match (
                courses.clone().all(|course| course.is_sorted()),
                courses.clone().all(|course| course.iter().rev().is_sorted()),
            ) {
                (true, false) => value > goal,
                (false, true) => value < goal,
                _ => !is_merged && found.len() > entry.len() && !self.is_copied(entry, name),
            },
        )
    }

    /// Says how an entry is wrong. Each field has either gone too far or fallen behind, since one late write may repeat a count and
    /// set a state back. `added` has the fields that differ, if the serial run has none of them.
    fn classify(
        &self,
        entry: &[Version],
        found: &Versions<'_>,
        excused: &BTreeSet<&Class>,
        what: &str,
        added: &[String],
    ) -> Vec<Finding> {
        let Totals { judge, destination, .. } = *self;
        let write = found.last().map(|(write, _)| write.event);
        let finding = |how, mask| Finding::new(Some(how), what, write).unless_masked(mask);
        let names = match (last(found), goal(entry)) {
            (Some(value), Some(goal)) => differences(value, goal),
            (value, goal) => value.into_iter().chain(goal).flat_map(Fields::keys).collect(),
        };
        let stale = |names: &[&String]| stale::deviations(judge, destination, entry, found, names);
        let (mut grown, mut behind) = (BTreeMap::new(), Vec::new());
        for name in names.iter().copied() {
            let is_beyond = self.is_beyond(entry, found, name) == Some(true);
            // A number that moves both ways may have gone further, or back to an older value.
            let growth =
                is_beyond.then(|| self.growth(entry, found, name, excused)).filter(|growth| {
                    !stale::is_older(judge, entry, last(found), &[name])
                        || (*growth == Some(Growth::Repeated)
                            && stale(&[name]) != [Deviation::Stale])
                });
            match growth {
                Some(growth) => _ = grown.insert(name, growth),
                None => behind.push(name),
            }
        }
        let mut findings = Vec::new();
        if grown.is_empty() || !behind.is_empty() {
            let deviations = stale(&behind);
            findings.extend(deviations.iter().map(|how| finding(*how, added.to_vec())));
            if deviations != [Deviation::Stale] {
                if let (Some((write, Some(value))), Some(_)) = (found.last(), goal(entry))
                    && entry.iter().all(|(_, older)| older.as_ref() != Some(value))
                    && !names.is_empty()
                {
                    findings.push(Finding::wrong(write, names.into_iter().cloned().collect()));
                }
                return findings;
            } else if stale::may_lose_update(judge, destination, entry, found, &behind) {
                let what = format!(
                    "a late write has set back a value that a repeated record does not, so it may have erased work: {what}"
                );
                findings.push(
                    Finding::new(Some(Deviation::Shortfall), what, write).unless(Excuse::LateWrite),
                );
            }
        }
        if grown.is_empty() {
            return findings;
        }
        let growths: Option<Vec<_>> = grown.values().copied().collect();
        if growths.is_some() && self.may_be_compensation(entry, excused) {
            let what = format!(
                "a total is too high after an input has failed, by a retry or by a wrong compensation: {what}"
            );
            findings
                .extend([Deviation::Unexpected, Deviation::Excess].map(|how| {
                    Finding::new(Some(how), &*what, write).unless(Excuse::Compensation)
                }));
            return findings;
        }
        findings.push(finding(surplus(growths.is_some()), Vec::new()));
        if growths.is_some_and(|all| all.contains(&Growth::Unexplained)) {
            findings.push(finding(Deviation::Unexpected, grown.into_keys().cloned().collect()));
        }
        findings
    }

    /// True if one of the inputs of an entry has failed, so that an excess may be its compensation.
    ///
    /// A further write with a usual share is a retry if the work on its input is then completed. For one that has failed, it may as
    /// well be a compensation with the wrong sign, which repeats no work. Redeliveries prove nothing, since a record is delivered
    /// with its whole batch, and may not have been processed.
    fn may_be_compensation(&self, entry: &[Version], excused: &BTreeSet<&Class>) -> bool {
        let Totals { judge, destination, .. } = *self;
        let has_share = |class: &Class| {
            destination.hides_shares() || entry.iter().any(|(by, _)| by.as_ref() == Some(class))
        };
        !judge.spec.setup.contract.waives(Untested::Compensation(&destination.name))
            && excused.iter().any(|class| judge.work(class).is_some() && has_share(class))
    }

    /// Explains a field that has gone too far; `None` if no repeated work leads there. A share is repeated only with a redelivery or a further
    /// write. A handler may also have added it twice before one write, but nothing shows that.
    fn growth(
        &self,
        entry: &[Version],
        found: &Versions<'_>,
        name: &str,
        excused: &BTreeSet<&Class>,
    ) -> Option<Growth> {
        let Totals { judge: judge @ Judge { ledger, .. }, destination, .. } = *self;
        let (actual, expected) = (last(found)?, goal(entry)?);
        if destination.asked.is_some() {
            return Some(Growth::Repeated);
        }
        // A bad record may have added anything, and so may a bug.
        let otherwise = found.last()?.0.follows_bad_record.then_some(Growth::Unexplained);
        let Some((value, goal)) = number(actual, name).zip(number(expected, name)) else {
            actual.get(name).and(expected.get(name))?;
            let [has, needs] = [actual, expected].map(|fields| elements(Some(fields), name));
            return has
                .iter()
                .all(|word| needs.contains(word))
                .then_some(Growth::Repeated)
                .or(otherwise);
        };
        let works =
            BTreeSet::from_iter(entry.iter().filter_map(|(by, _)| judge.work(by.as_ref()?)));
        // A merged update does not show its records.
        let is_of_any = destination.hides_shares();
        let own = (0..ledger.inputs.len()).filter(|work| is_of_any || works.contains(work));
        let redeliveries = own.map(|work| ledger.inputs[work].receipts.len().saturating_sub(1));
        let (redeliveries, excess) = (redeliveries.sum::<usize>(), increment(goal, value));
        let aborted =
            ledger.writes_to(&destination.name).filter(|write| write.copies(self.logs) == 0);
        // A write under the name of another entry, such as another account, has added nothing to this one.
        let is_name = |field: &&String| {
            let mut values = entry.iter().filter_map(|(_, value)| value.as_ref());
            values.all(|value| value.get(*field) == actual.get(*field))
        };
        let is_own = |value: &Fields| {
            !actual.keys().filter(is_name).any(|field| value.get(field) != actual.get(field))
        };
        let writes = found.iter().filter(|(_, value)| value.is_none_or(is_own)).count();
        // A redelivery that is written is one repetition, and not two.
        let times = redeliveries.max(writes.saturating_sub(entry.len()) + aborted.count());
        let shares = BTreeSet::from_iter((0..entry.len()).map(|at| share(entry, at, name)));
        let largest = shares.iter().map(|share| share.unsigned_abs()).max()?;
        if excess.unsigned_abs()
            > largest.saturating_mul((found.len() + redeliveries).max(times) as u64)
            || (works.len() > 1 && self.is_copied(entry, name))
        {
            return otherwise;
        }
        let is_excused = |at: &usize| entry[*at].0.as_ref().is_some_and(|by| excused.contains(by));
        let starts = sums((0..entry.len()).filter(is_excused).map(|at| -share(entry, at, name)));
        // The sums of all shares may be too many, so those of the redeliveries come first.
        let again = Vec::from_iter(entry.iter().enumerate().flat_map(|(at, (by, _))| {
            let work = by.as_ref().and_then(|by| judge.work(by));
            let receipts = work.map_or(0, |work| ledger.inputs[work].receipts.len());
            vec![share(entry, at, name); receipts.saturating_sub(1)]
        }));
        let rest = again.iter().fold(excess, |rest, share| rest.saturating_sub(*share));
        let is_repeated = rest == 0
            || sums(again.into_iter()).contains(&excess)
            || [shares]
                .into_iter()
                .chain(self.single_shares(name).into_iter().map(|mut column| {
                    column.retain(|work, _| ledger.inputs[*work].receipts.len() > 1);
                    column.into_values().collect()
                }))
                .any(|shares| is_reachable(starts.clone(), &shares, times, excess));
        Some(if is_repeated { Growth::Repeated } else { Growth::Unexplained })
    }

    /// An update for several records does not show the share of each. Returns what those may be: 1, as in a count, or the numbers
    /// in one of their fields. All records together must be able to reach the totals that way.
    pub(super) fn single_shares(&self, name: &str) -> Vec<BTreeMap<InputIndex, i64>> {
        let Totals { judge: Judge { ledger, spec, .. }, destination, .. } = *self;
        if !destination.hides_shares() {
            return Vec::new();
        }
        let entries = destination.entries.iter().flatten();
        let total: f64 = entries.filter_map(|entry| number(goal(entry)?, name)).sum();
        let mut columns = BTreeMap::<&str, BTreeMap<_, f64>>::new();
        for (work, input) in ledger.inputs.iter().enumerate() {
            let numbers = payload(&input.content)
                .filter_map(|field| Some((&*field.name, field.value.parse().ok()?)));
            numbers
                .chain([("", 1.0)])
                .for_each(|(name, value)| _ = columns.entry(name).or_default().insert(work, value));
        }
        let is_enough = |value: &f64| value.abs() * spec.setup.owed.len() as f64 >= total.abs();
        let columns = columns.into_values().filter(|column| column.values().any(is_enough));
        columns
            .map(|column| {
                column.into_iter().map(|(work, value)| (work, increment(0.0, value))).collect()
            })
            .collect()
    }

    /// Returns the records that may have a share in such an entry: those that have the most of its names, such as its account.
    fn sharers(&self, entry: &Fields) -> Vec<InputIndex> {
        let mut by_names = BTreeMap::<_, Vec<_>>::new();
        for (work, input) in self.judge.ledger.inputs.iter().enumerate() {
            let names =
                input.content.fields.iter().filter(|field| field.value.parse::<f64>().is_err());
            let names =
                names.filter(|field| entry.values().any(|value| value.contains(&*field.value)));
            by_names.entry(names.count()).or_default().push(work);
        }
        by_names.into_values().next_back().unwrap_or_default()
    }

    /// True if such an entry lacks exactly the shares of some excused records.
    fn lacks_single_shares(
        &self,
        expected: &Fields,
        actual: Option<&Fields>,
        excused: &BTreeSet<&Class>,
    ) -> bool {
        let (lacking, others): (Vec<_>, Vec<_>) = self
            .sharers(expected)
            .into_iter()
            .partition(|work| excused.contains(&self.judge.class(*work)));
        let Some(actual) = actual else { return others.is_empty() };
        differences(actual, expected).into_iter().all(|name| {
            let difference = number(actual, name)
                .zip(number(expected, name))
                .map(|(own, goal)| increment(own, goal));
            self.single_shares(name).iter().any(|column| {
                let all = sums(lacking.iter().filter_map(|work| column.get(work).copied()));
                difference.is_some_and(|difference| all.contains(&difference))
            })
        })
    }
}

/// Returns what a list has beside a shorter one; `None` unless it has all elements of that, in their order.
fn remainder<'e>(longer: &[&'e str], shorter: &[&str]) -> Option<Vec<&'e str>> {
    let mut shorter = shorter.iter().peekable();
    let rest = Vec::from_iter(
        longer.iter().copied().filter(|element| shorter.next_if(|next| *next == element).is_none()),
    );
    (shorter.next().is_none() && !rest.is_empty()).then_some(rest)
}

/// Returns the final value of an entry in the serial run; `None` if it was removed.
pub(super) fn goal(entry: &[Version]) -> Option<&Fields> {
    entry.last()?.1.as_ref()
}

/// Returns what one write of the serial run has added to a number.
pub(super) fn share(entry: &[Version], at: usize, name: &str) -> i64 {
    let value = |at: usize| number(entry[at].1.as_ref()?, name);
    increment(at.checked_sub(1).and_then(value).unwrap_or(0.0), value(at).unwrap_or(0.0))
}

pub(super) fn last<'v>(versions: &Versions<'v>) -> Option<&'v Fields> {
    versions.last()?.1
}
