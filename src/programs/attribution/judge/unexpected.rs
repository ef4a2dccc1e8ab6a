//! Accounts for what is left at the end, and counts for no record (after Jepsen's `set` checker).
//!
//! At a destination that the contract describes, it is a violation. Elsewhere it may be an alert as well as a refund, so it is a
//! question. The same goes for what a record leaves that was diverted, because no serial run shows that path, and for a value
//! that was there only for a while, because nothing shows whether it was read.

use std::{cell::LazyCell, collections::BTreeSet};

use retrial_history::{Medium, Treatment};

use crate::{
    judge::{
        Judge,
        ids::InputIndex,
        items::{Item, fields},
        ledger::{DELETED, Write},
        serial::Class,
        spec::Destination,
        template::is_null,
    },
    logs::Logs,
};

/// What an item is that has the id of a record, and counts for none.
pub enum Leftover {
    /// The verdicts need nothing further: it is permitted, or nothing is specified for its record.
    Covered,
    /// It has other values in these fields, and its record is lost. They may contain work twice, as a wrong total can.
    Wrong(Vec<String>),
    /// Work that was done or begun a second time.
    Repetition,
    /// A second output whose record may have met a later state, which shows in these fields.
    Restated(Vec<String>),
    /// Its record does not owe its usual outputs.
    Unspecified,
    Unexpected,
}

/// The writes of a group or a caller that have remained.
pub struct FinalWrites<'r> {
    pub judge: &'r Judge<'r>,
    pub of: &'r str,
    pub logs: &'r Logs,
}

impl<'r> FinalWrites<'r> {
    /// Returns the writes that exist, and that no later one has replaced.
    pub fn writes(&self) -> impl Iterator<Item = &'r Write> {
        let writes = &self.judge.ledger.writes;
        writes.iter().filter(|write| {
            let mut later = std::iter::successors(write.next, |next| writes[*next].next);
            write.copies(self.logs) > 0 && later.all(|next| writes[next].copies(self.logs) == 0)
        })
    }

    /// Returns the effects that exist, each with its input.
    pub fn effects(&self) -> BTreeSet<(InputIndex, usize)> {
        let writes = self.judge.ledger.writes.iter().filter(|write| write.copies(self.logs) > 0);
        writes
            .flat_map(|write| &write.matches)
            .map(|matched| (matched.work, matched.effect))
            .collect()
    }

    /// False for a request that was not accepted, and for a record that the group did not have to process.
    pub fn is_owed(&self, class: &Class) -> bool {
        let Class::Generated(source, number) = class else { return true };
        let Judge { plan, ledger, .. } = self.judge;
        match plan.callers.contains_key(&**source) {
            true => {
                self.judge.work(class).is_some_and(|work| ledger.inputs[work].owed_since.is_some())
            }
            false => self.logs.is_required(self.of, source, *number),
        }
    }

    /// True if an input is owed, or is a failed request that has one of these effects.
    pub fn needs_all_outputs(
        &self,
        class: &Class,
        effects: &BTreeSet<(InputIndex, usize)>,
    ) -> bool {
        let request = self
            .judge
            .work(class)
            .filter(|work| self.judge.ledger.inputs[*work].receipts.is_empty());
        let has_effect = |work| {
            self.judge.spec.owed(class).into_iter().any(|effect| effects.contains(&(work, effect)))
        };
        self.is_owed(class) || request.is_some_and(has_effect)
    }

    /// Classifies the items with an id at a destination that is compared for each record.
    pub fn leftovers(&self, destination: &Destination) -> Vec<(&'r Write, Leftover)> {
        let (judge @ Judge { spec, ledger, .. }, mut all) = (self.judge, Vec::new());
        let effects = LazyCell::new(|| self.effects());
        let classify = |write: &Write, item: &Item, work: InputIndex| {
            let (class, has) = (judge.class(work), |effect| effects.contains(&(work, effect)));
            if ledger.is_unspecified(work) || !spec.reached.contains_key(&class) {
                return Leftover::Covered;
            }
            let owes = !destination.effects(&class).is_empty();
            let difference =
                owes.then(|| destination.difference(item, Some((&class, &ledger.inputs[work]))));
            let is_permitted = judge.is_permitted(&write.output, item, work);
            // Some of the records in a running total may have been redelivered only after the write.
            let is_known = is_permitted
                || difference.as_ref().is_some_and(|fields| {
                    destination.is_intermediate(fields, Some(&ledger.inputs[work]))
                })
                || judge.repeated_total(destination, item).is_some();
            if !destination.effects(&class).all(has) {
                let is_lost = self.is_owed(&class) && !judge.has_other_outcome(work, has);
                return match difference.filter(|fields| !fields.is_empty()) {
                    Some(fields) if is_lost && !is_permitted => {
                        Leftover::Wrong(fields.into_keys().collect())
                    }
                    _ if is_known => Leftover::Covered,
                    _ => Leftover::Unspecified,
                };
            }
            let is_restated = item.is_expected
                && ledger.inputs[work].receipts.len() > 1
                && spec.setup.stateful.contains(&destination.name);
            match difference.filter(|_| is_restated) {
                _ if is_known => Leftover::Repetition,
                Some(fields) => Leftover::Restated(fields.into_keys().collect()),
                None => Leftover::Unexpected,
            }
        };
        let written = self.writes().filter(|write| write.output.destination == destination.name);
        for write in written.filter(|write| !spec.must_remove(write, &ledger.ids)) {
            for item in &write.unmatched {
                all.extend(item.named.iter().map(|work| (write, classify(write, item, *work))));
            }
        }
        all
    }

    /// Returns the writes that a later one has replaced, and whose values the contract does not list as intermediate.
    fn overwritten(&self, destination: &'r Destination) -> impl Iterator<Item = &'r Write> {
        let judge @ Judge { ledger, plan, .. } = self.judge;
        // Topics are read in any order, so the parts of an entry may arrive in another one than in the serial run.
        let is_join = plan.groups.get(self.of).is_some_and(|group| plan.inputs_of(group).len() > 1);
        let is_known = move |write: &Write, item: &Item| {
            let work = item.named.first().copied();
            let is_excused = match work {
                Some(work) => {
                    ledger.is_unspecified(work) || judge.is_permitted(&write.output, item, work)
                }
                None => destination.is_background(item) || !judge.bad_records(write).is_empty(),
            };
            let class = work.map(|work| judge.class(work));
            let input = class.as_ref().zip(work.map(|work| &ledger.inputs[work]));
            let mut difference = destination.difference(item, input);
            difference.retain(|_, value| !(is_join && is_null(value)));
            is_excused || destination.is_intermediate(&difference, input.map(|(_, input)| input))
        };
        ledger.writes_to(&destination.name).filter(move |write| {
            let by = &write.output.by;
            // The serial run has only its own writes.
            let is_own = || match plan.groups.get(self.of) {
                Some(group) => group.members.iter().any(|member| **member == **by),
                None => !plan.has_sink_at(by) && !self.is_delegated(write),
            };
            let items = || write.items(&ledger.ids, &destination.layout);
            write.next.is_some()
                && (destination.templates.is_empty()
                    || !write.unmatched.is_empty()
                    || !write.assumptions.is_empty())
                && !write.is_bare_removal()
                && write.copies(self.logs) > 0
                && is_own()
                && !items().iter().all(|item| is_known(write, item))
        })
    }

    /// True if another contract covers a write. A caller has the writes of all programs.
    pub fn is_delegated(&self, write: &Write) -> bool {
        let plan = self.judge.plan;
        plan.group_of(&write.output.by)
            .is_some_and(|(group, _)| group != self.of && plan.has_contract(group))
    }

    /// Returns the remaining writes, and the replaced ones whose destination or content the serial run does not have.
    ///
    /// Others may have read such an entry before it was removed, unless it was on the program's own disk. A record that was only
    /// put aside for a retry is judged by what becomes of it.
    fn exposed(&self) -> impl Iterator<Item = &'r Write> {
        let Judge { spec, ledger, .. } = self.judge;
        let replaced = ledger.writes.iter().filter(|write| {
            write.next.is_some()
                && write.store != write.output.by
                && write.assumptions.is_empty()
                && (spec.setup.select(Some(&write.output.destination)).next().is_none()
                    || (spec.is_unlisted(write, &ledger.ids)
                        && !spec.must_remove(write, &ledger.ids)))
        });
        self.writes().chain(replaced)
    }

    /// True unless a write is a line or the result of a query, or another contract covers it.
    fn is_own(&self, write: &Write) -> bool {
        self.judge.spec.has_serial_run
            && !self.is_delegated(write)
            && !matches!(write.output.medium, Medium::Printed | Medium::View)
    }

    /// True if a write of its own counts for no record, and no hand-written entry matches it.
    fn is_unmatched(&self, write: &Write) -> bool {
        self.is_own(write)
            && write.matches.is_empty()
            && self.judge.spec.declared.iter().all(|entry| !entry.is_match(&write.output))
    }

    /// Returns the writes that are for a bad record, and have more than that record explains.
    pub fn of_bad_records(&self) -> Vec<&'r Write> {
        let written =
            self.exposed().filter(|write| write.with_items().is_some() && self.is_own(write));
        written.filter(|write| self.judge.exceeds_bad_records(write)).collect()
    }

    /// Returns the writes that count for nothing, and that no verdict covers. `reads` has the group's own topics.
    pub fn further(&self, reads: impl Fn(&str) -> bool) -> Vec<&'r Write> {
        let spec = self.judge.spec;
        let compared = spec.destinations.values().filter(|it| it.entries.is_none());
        let leftovers = compared.flat_map(|destination| {
            self.leftovers(destination).into_iter().filter_map(|(write, leftover)| match leftover {
                Leftover::Covered | Leftover::Wrong(_) | Leftover::Repetition => None,
                Leftover::Unspecified => Some(write),
                _ => destination.asked.is_some().then_some(write),
            })
        });
        let known = spec.destinations.values().chain(spec.emptied.values());
        let overwritten = known.flat_map(|destination| self.overwritten(destination));
        let others = self.exposed().filter(|write| {
            match write.output.destination.strip_prefix("topic ").is_some_and(&reads) {
                true => self.is_altered_retry(write),
                false => self.is_uncompared(write),
            }
        });
        leftovers.chain(overwritten).chain(others).collect()
    }

    /// True if a write to a topic that the group reads is neither a usual output nor a copy of a record. A retry is judged by what
    /// becomes of it, but other groups may act on anything else.
    fn is_altered_retry(&self, write: &Write) -> bool {
        let (judge @ Judge { spec, ledger, .. }, output) = (self.judge, &write.output);
        let is_copy = |item: &Item| {
            let mut works = judge.mentioned(output, item).into_iter();
            works.any(|work| ledger.is_unspecified(work) || judge.has_copy(write, work))
        };
        // Totals count those without an id.
        let is_usual = |item: &Item| match spec.destinations.get(&output.destination) {
            Some(destination) => {
                item.named.is_empty() || destination.compared(&item.fields).is_some()
            }
            None => spec.setup.select(Some(&output.destination)).next().is_some(),
        };
        self.is_unmatched(write)
            && judge.bad_records(write).is_empty()
            && judge.items(write).iter().any(|item| !is_copy(item) && !is_usual(item))
    }

    /// Returns the retries that have a field which their record lacks, or another value in one. `reads` has the group's own topics.
    pub fn extended_retries(&self, reads: impl Fn(&str) -> bool) -> Vec<&'r Write> {
        let judge @ Judge { ledger, .. } = self.judge;
        let retries = self.writes().filter(|write| {
            write.output.destination.strip_prefix("topic ").is_some_and(&reads)
                && self.is_unmatched(write)
        });
        let is_extended = |write: &&Write| {
            let (items, actual) = (judge.items(write), fields(&write.output.content));
            let mut works = items.iter().flat_map(|item| judge.mentioned(&write.output, item));
            works.any(|work| {
                let record = fields(&ledger.inputs[work].content);
                judge.has_copy(write, work)
                    && actual.iter().any(|(name, value)| record.get(name) != Some(value))
            })
        };
        retries.filter(is_extended).collect()
    }

    /// True if no entry of the contract and no comparison covers a write.
    fn is_uncompared(&self, write: &Write) -> bool {
        let (Judge { spec, ledger, .. }, output) = (self.judge, &write.output);
        let name = &output.destination;
        if !self.is_own(write) || spec.declared.iter().any(|entry| entry.is_match(output)) {
            return false;
        }
        let bad_records = self.judge.bad_records(write);
        let is_for_bad_record = !bad_records.is_empty();
        if let Some(destination) = spec.destinations.get(name) {
            // Totals leave out the removal of an entry that is older than the trial.
            let is_left_out = |item: &Item| item.named.is_empty() || destination.entries.is_some();
            let is_new_removal = write.is_bare_removal()
                && write.unmatched.iter().any(is_left_out)
                && !destination.is_merged
                && destination.templates.iter().all(|cause| !cause.content.contains_key(DELETED));
            // In the round of a bad record, they compare only the number of further writes.
            let is_new = |item: &Item| match &destination.entries {
                Some(_) if item.is_expected && write.previous.is_some() => false,
                Some(entries) => {
                    let mut values =
                        entries.iter().flat_map(|it| &it.versions).flat_map(|it| &it.1);
                    values.all(|value| *value != item.fields)
                }
                None => !destination.unnamed.contains_key(&item.fields),
            };
            let is_only_counted = write.follows_bad_record
                && !write.is_bare_removal()
                && write.unmatched.iter().any(|item| item.named.is_empty() && is_new(item));
            let is_unaccounted = match destination.has_background {
                true => write.unmatched.iter().any(|item| {
                    item.named.is_empty() && !item.is_expected && !destination.is_background(item)
                }),
                false => is_new_removal || is_only_counted,
            };
            return (is_unaccounted || spec.must_remove(write, &ledger.ids)) && !is_for_bad_record;
        }
        let treatment = spec.setup.select(Some(name)).next().map(|known| &known.treatment);
        // A bad record excuses no lock, unless the usual records of its sample leave one too.
        let is_excused = |work: &InputIndex| {
            !spec.must_remove(write, &ledger.ids)
                || spec.open_entries(name, &self.judge.class(*work)) > 0
        };
        let is_covered = |item: &Item, work: InputIndex| {
            // Where the serial run leaves nothing, neither does a removal or an entry that expires.
            let reached = spec.reached.get(&self.judge.class(work));
            (ledger.is_unspecified(work) && is_excused(&work))
                || write.matches.iter().any(|matched| matched.work == work)
                || self.judge.is_permitted(output, item, work)
                || reached.is_some_and(|all| !write.is_lasting() && all.contains(name))
        };
        let is_unexpected = |item: &Item| match &self.judge.mentioned(output, item)[..] {
            [] if is_for_bad_record => !bad_records.iter().any(is_excused),
            [] => {
                treatment.is_none()
                    || spec.must_remove(write, &ledger.ids)
                    || spec.is_unlisted(write, &ledger.ids)
            }
            works => works.iter().any(|work| !is_covered(item, *work)),
        };
        !matches!(treatment, Some(Treatment::NotJudged(_)))
            && self.judge.items(write).iter().any(is_unexpected)
    }
}
