//! Finds a total that has the share of an input although the work on that had ended.
//!
//! This is `order::after_alternative` for the outputs that belong to no single record. Their writes do not show whom they are for.
//! But the serial run shows what follows the output that has failed, so that must be missing from each count and final value.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Deviation, EventId};

use crate::judge::{
    Judge,
    doubtful::Doubt,
    ids::InputIndex,
    items::{elements, joined},
    ledger::Rejection,
    repeats::sums,
    serial::Class,
    spec::{Destination, Version},
    template::{Fields, SERIAL, differences, increment, number, quoted},
    totals::{Excuse, Finding, Totals, goal, last, share},
    unexpected::Remains,
};

/// The shares that the totals of one destination must lack.
pub(crate) struct Withheld<'t> {
    totals: &'t Totals<'t>,
    failures: BTreeMap<Class, Failure>,
}

/// Where the work on an input has ended.
struct Failure {
    /// The first of its writes in the serial run that it must lack.
    position: EventId,
    /// The event after which it may cause nothing.
    event: EventId,
}

/// Returns those of the records that were put aside or rejected for good, and of the requests that have failed without any effect.
fn failures(remains: &Remains<'_>) -> BTreeMap<Class, Failure> {
    let (judge @ Judge { spec, ledger, .. }, effects) = (remains.judge, remains.effects());
    let mut alternatives = BTreeMap::new();
    for write in ledger.writes.iter().filter(|write| write.copies(remains.logs) > 0) {
        let own = write
            .matches
            .iter()
            .filter(|own| spec.alternatives().any(|effect| effect == own.effect));
        own.for_each(|own| _ = alternatives.entry(own.work).or_insert(write.event));
    }
    let failure = |work: InputIndex| {
        let (input, class) = (&ledger.inputs[work], judge.class(work));
        let shares = |own: &Destination| {
            Vec::from_iter(
                own.shares.get(&class).into_iter().flatten().map(|(_, position)| *position),
            )
        };
        let owed = || spec.required().flat_map(|own| judge.owed(own, work));
        let all = || {
            BTreeSet::from_iter(
                owed().map(|(_, own)| own.position).chain(spec.required().flat_map(shares)),
            )
        };
        let missing = owed()
            .filter(|(effect, _)| !effects.contains(&(work, *effect)))
            .map(|(_, own)| own.position);
        let (position, event) = match (&input.rejection, alternatives.get(&work)) {
            // A total is no effect, and may have been rejected itself.
            (Some(Rejection { by, event, .. }), _) => {
                let rejected = spec.destinations.get(by).filter(|own| own.entries.is_some());
                (missing.chain(rejected.into_iter().flat_map(shares)).min()?, *event)
            }
            // Nothing shows which of its totals has failed, but it must not have got to its last output.
            (None, Some(event)) => (missing.min().or_else(|| all().pop_last())?, *event),
            // A request has all of its outputs or none. With only one, both are right.
            (None, None)
                if input.receipts.is_empty() && !remains.needs_all_outputs(&class, &effects) =>
            {
                (*Some(all()).filter(|all| all.len() > 1)?.first()?, input.event)
            }
            (None, None) => return None,
        };
        Some((class, Failure { position, event }))
    };
    (0..ledger.inputs.len()).filter_map(failure).collect()
}

impl<'t> Withheld<'t> {
    /// Returns `None` if there are no such shares.
    pub fn of(totals: &'t Totals<'t>) -> Option<Self> {
        let Totals { judge, destination, .. } = *totals;
        if !destination.has_totals() || Doubt::AfterAlternative.is_waived(judge, &destination.name)
        {
            return None;
        }
        let own = Withheld { totals, failures: failures(&totals.remains()) };
        let has_share = |(class, failed): (&Class, &Failure)| {
            let mut shares = destination.shares.get(class).into_iter().flatten();
            destination.hides_shares() || shares.any(|(_, position)| *position >= failed.position)
        };
        own.failures.iter().any(has_share).then_some(own)
    }

    /// True if the numbers of all entries together lack these shares and nothing else, although the serial run does not show them.
    fn are_lacking(&self, entries: &[Vec<Version>]) -> bool {
        let Totals { judge, destination, .. } = *self.totals;
        let fields = destination.templates.iter().flat_map(|cause| &cause.content);
        let names =
            fields.filter(|(_, pattern)| pattern.contains(SERIAL) || pattern.starts_with("{+"));
        let pairs = self.totals.pair(entries).0;
        let values = Vec::from_iter(
            pairs.iter().filter_map(|(entry, found)| Some((goal(entry)?, last(found)))),
        );
        let mut names = BTreeSet::from_iter(names.map(|(name, _)| name));
        names.retain(|name| values.iter().any(|(goal, _)| number(goal, name).is_some()));
        !names.is_empty()
            && names.into_iter().all(|name| {
                let of = |fields: Option<&Fields>| {
                    fields.and_then(|own| number(own, name)).unwrap_or(0.0)
                };
                let lacking = increment(
                    values.iter().map(|own| of(own.1)).sum(),
                    values.iter().map(|own| of(Some(own.0))).sum(),
                );
                self.totals.single_shares(name).iter().any(|column| {
                    let shares =
                        self.failures.keys().filter_map(|class| column.get(&judge.work(class)?));
                    shares.fold(0_i64, |sum, share| sum.saturating_add(*share)) == lacking
                })
            })
    }

    /// Describes a total that has one of them. A duplicate of another record may look the same, and the total may be meant to count
    /// each attempt, so that is a question.
    pub fn check(&self) -> Option<Finding> {
        let (what, write) = match &self.totals.destination.entries {
            Some(entries)
                if self.totals.destination.hides_shares() && self.are_lacking(entries) =>
            {
                return None;
            }
            _ if self.totals.destination.hides_shares() => ("a total".to_owned(), None),
            Some(entries) => self.in_entries(entries)?,
            None => self.in_counts()?,
        };
        let what = format!(
            "an input that has failed, was put aside or was rejected for good seems to count in {what}"
        );
        Some(Finding {
            unless: Some(Excuse::AfterAlternative),
            ..Finding::new(Some(Deviation::Unexpected), what, write)
        })
    }

    /// Returns how often the serial run wrote this content for a record after the output that has failed.
    fn times(&self, class: &Class, content: Option<&Fields>) -> usize {
        let own = self.failures.get(class).zip(self.totals.destination.shares.get(class));
        own.map_or(0, |(failed, shares)| {
            shares
                .iter()
                .filter(|(own, position)| own.as_ref() == content && *position >= failed.position)
                .count()
        })
    }

    fn in_counts(&self) -> Option<(String, Option<EventId>)> {
        let Totals { destination, logs, .. } = *self.totals;
        let remains = self.totals.remains();
        let mut counted =
            destination.unnamed.iter().filter(|(fields, _)| destination.owner(fields).is_none());
        counted.find_map(|(fields, causes)| {
            let withheld: usize =
                self.failures.keys().map(|class| self.times(class, Some(fields))).sum();
            let sent = causes.iter().flatten().filter(|class| !self.totals.is_unsent(class));
            let writes =
                remains.writes().filter(|write| write.output.destination == destination.name);
            let own = writes.flat_map(|write| {
                let items = write.unmatched.iter().filter(|item| item.fields == *fields);
                vec![write.event; items.count() * write.copies(logs)]
            });
            let own = Vec::from_iter(own);
            let follows = |class: &Class| {
                self.times(class, Some(fields)) > 0
                    && own.last() > Some(&self.failures[class].event)
            };
            (self.failures.keys().any(follows) && own.len() + withheld > sent.count())
                .then(|| (format!("the number of `{}`", quoted(fields)), own.last().copied()))
        })
    }

    fn in_entries(&self, entries: &[Vec<Version>]) -> Option<(String, Option<EventId>)> {
        let excused = self.totals.optional_shares();
        self.totals.pair(entries).0.into_iter().find_map(|(entry, found)| {
            let is_withheld = |at: &usize| {
                entry[*at].0.as_ref().is_some_and(|by| self.times(by, entry[*at].1.as_ref()) > 0)
            };
            let (withheld, others): (BTreeSet<_>, BTreeSet<_>) =
                (0..entry.len()).partition(is_withheld);
            let optional = others
                .into_iter()
                .filter(|at| entry[*at].0.as_ref().is_some_and(|by| excused.contains(by)));
            let entry = Vec::from_iter(
                entry.iter().map(|(by, value)| (by.clone(), value.as_ref().map(joined))),
            );
            // An alternative permits what was done before it.
            let end = withheld
                .iter()
                .filter_map(|at| Some(self.failures[entry[*at].0.as_ref()?].event))
                .min()?;
            let (write, actual) = found.last().filter(|(write, _)| write.event > end)?;
            let shares = Shares {
                totals: self.totals,
                entry: &entry,
                withheld,
                optional: optional.collect(),
            };
            shares
                .are_in(&actual.map(joined).unwrap_or_default())
                .then(|| (format!("`{}`", write.output.content), Some(write.event)))
        })
    }
}

/// The versions of one entry in the serial run, with the indices of those that a trial must lack, and of those that it may.
struct Shares<'s> {
    totals: &'s Totals<'s>,
    entry: &'s [Version],
    withheld: BTreeSet<usize>,
    optional: BTreeSet<usize>,
}

impl Shares<'_> {
    /// Returns the fields before a version, which are none if the entry did not exist.
    fn before(&self, at: usize) -> &Fields {
        static NONE: Fields = Fields::new();
        at.checked_sub(1).and_then(|at| self.entry[at].1.as_ref()).unwrap_or(&NONE)
    }

    fn after(&self, at: usize) -> &Fields {
        self.before(at + 1)
    }

    /// True if a field that a withheld version changes cannot have its final value without that.
    fn are_in(&self, actual: &Fields) -> bool {
        let mut names =
            self.withheld.iter().flat_map(|at| differences(self.after(*at), self.before(*at)));
        names.any(|name| {
            let is_in = self.in_sum(actual, name).or_else(|| self.in_list(actual, name));
            is_in.unwrap_or_else(|| self.is_latest(actual, name))
        })
    }

    fn changes(&self, at: usize, name: &str) -> bool {
        self.after(at).get(name) != self.before(at).get(name)
    }

    /// Returns `None` unless records add to the field.
    fn in_sum(&self, actual: &Fields, name: &str) -> Option<bool> {
        let Shares { totals, entry, .. } = *self;
        let mut patterns =
            totals.destination.templates.iter().filter_map(|cause| cause.content.get(name));
        let is_sum = (1..entry.len()).any(|at| self.changes(at, name))
            || patterns.any(|own| own.starts_with("{+"));
        let difference = increment(number(goal(entry)?, name)?, number(actual, name)?);
        let withheld =
            self.withheld.iter().fold(0_i64, |sum, at| sum.saturating_add(share(entry, *at, name)));
        let others = sums(self.optional.iter().map(|at| -share(entry, *at, name)));
        (is_sum && !totals.is_copied(entry, name))
            .then(|| !others.contains(&difference.saturating_add(withheld)))
    }

    /// Returns `None` unless records append to the field.
    fn in_list(&self, actual: &Fields, name: &str) -> Option<bool> {
        let count = |fields: &Fields| elements(Some(fields), name).len();
        let added = |at: usize| count(self.after(at)).checked_sub(count(self.before(at)));
        let added = (0..self.entry.len()).map(added).collect::<Option<Vec<_>>>()?;
        let kept = (0..added.len()).filter(|at| !self.withheld.contains(at)).map(|at| added[at]);
        added[1..].iter().any(|count| *count > 0).then(|| count(actual) > kept.sum())
    }

    /// For a field that records overwrite. Those of one sample set the same fields, also to the values that these have already.
    fn is_latest(&self, actual: &Fields, name: &str) -> bool {
        let sample =
            |at: usize| self.entry[at].0.as_ref().map(|own| own.extra(self.totals.judge.plan));
        let all = 0..self.entry.len();
        let samples = Vec::from_iter(all.clone().filter(|at| self.changes(*at, name)).map(sample));
        let setters =
            all.filter(|at| !self.withheld.contains(at) && samples.contains(&sample(*at)));
        let last_owed = setters.clone().rfind(|at| !self.optional.contains(at));
        let latest = setters.filter(|at| Some(*at) >= last_owed).map(|at| self.after(at).get(name));
        !latest.chain(last_owed.is_none().then_some(None)).any(|value| value == actual.get(name))
    }
}
