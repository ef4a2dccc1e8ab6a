//! Defines a violation and its evidence.

use std::sync::Arc;

use retrial_history::{EventId, RecordId};
use retrial_plan::{BugIn, Cause, RecordAt};
use retrial_types::{Offset, SortedMap, TopicPartition};

/// One violation of a guarantee or an invariant.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct Violation {
    /// Jepsen's name for it: `lost-write`, `duplicate`, `poll-skip`, ...
    pub anomaly: Arc<str>,
    /// A sentence: `shop#11 was acked at orders-0@11 and is not in the log`.
    pub what: Arc<str>,
    pub records: Vec<RecordAt>,
    /// Those of the records whose work is not lost: they wait in the log for a group that has stopped.
    pub stalled: Vec<RecordAt>,
    /// The records that were lost, repeated or rejected, by identity, each with its place if it has one. An offset can hold
    /// several records in turn and a record can be at several offsets, so only these can be counted.
    pub identities: Vec<(RecordId, Option<RecordAt>)>,
    pub cause: Cause,
    /// The shortest chain of events that shows it, oldest first.
    pub why: Vec<Evidence>,
    /// For a real program: the faults that preceded it, and the errors that were printed. Exemptions do not rest on it.
    pub context: Vec<Evidence>,
    /// For a real program: what happened to its first record or its requests, oldest first, whatever the cause.
    pub timeline: Vec<Evidence>,
    /// What replaces the usual advice for the cause, given what the clients and the cluster do already.
    pub own_advice: Option<Advice>,
}

/// What to do about a violation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Advice {
    /// The component that is known to have a bug.
    pub bug: Option<BugIn>,
    /// One sentence on what to change; `None` if that is not known.
    pub remedy: Option<&'static str>,
}

impl Advice {
    /// Returns the usual advice for a cause.
    pub fn of(cause: Cause) -> Self {
        Advice { bug: cause.bug(), remedy: (cause != Cause::Unexplained).then(|| cause.remedy()) }
    }
}

/// A link of the chain: an event and its meaning here.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Evidence {
    pub event: EventId,
    pub says: Arc<str>,
}

/// A cause, and the events that show it.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct Reason {
    pub cause: Cause,
    /// In the order of events.
    pub why: Vec<Evidence>,
}

impl Violation {
    /// Returns a violation without records.
    pub fn new(anomaly: &str, what: impl Into<Arc<str>>, reason: impl Into<Reason>) -> Self {
        let Reason { cause, why } = reason.into();
        Violation {
            anomaly: anomaly.into(),
            what: what.into(),
            records: Vec::new(),
            stalled: Vec::new(),
            identities: Vec::new(),
            cause,
            why,
            context: Vec::new(),
            timeline: Vec::new(),
            own_advice: None,
        }
    }

    /// Returns what to do about it.
    pub fn advice(&self) -> Advice {
        self.own_advice.unwrap_or_else(|| Advice::of(self.cause))
    }

    /// Returns the chain with its context and its timeline, oldest first.
    pub fn evidence(&self) -> Vec<Evidence> {
        let mut all = [&self.why[..], &self.context].concat();
        let is_new = |link: &&Evidence| all.iter().all(|known| known.event != link.event);
        let new = Vec::from_iter(self.timeline.iter().filter(is_new).cloned());
        all.extend(new);
        all.sort_by_key(|evidence| evidence.event);
        all
    }

    /// Adds records that it concerns.
    pub fn of(mut self, records: impl IntoIterator<Item = RecordAt>) -> Self {
        self.records.extend(records);
        self
    }

    /// Adds a link to the chain, which is in the order of events.
    pub fn because(self, event: EventId, says: impl Into<Arc<str>>) -> Self {
        self.with([Evidence::new(event, says)])
    }

    /// Adds several links to the chain.
    pub fn with(mut self, why: impl IntoIterator<Item = Evidence>) -> Self {
        self.why.extend(why);
        self.why.sort_by_key(|evidence| evidence.event);
        self
    }
}

impl Evidence {
    /// Returns the link for this event.
    pub fn new(event: EventId, says: impl Into<Arc<str>>) -> Self {
        Evidence { event, says: says.into() }
    }
}

impl Reason {
    /// Sorts the evidence, and keeps one link for each event.
    pub fn new(cause: Cause, why: impl IntoIterator<Item = Evidence>) -> Self {
        let mut why: Vec<Evidence> = why.into_iter().collect();
        why.sort_by_key(|evidence| evidence.event);
        why.dedup_by_key(|evidence| evidence.event);
        Reason { cause, why }
    }
}

/// A cause that needs no evidence of its own.
impl From<Cause> for Reason {
    fn from(cause: Cause) -> Self {
        Reason { cause, why: Vec::new() }
    }
}

/// Returns a record's location, which is displayed as `orders-0@2`.
pub fn at(partition: &TopicPartition, offset: Offset) -> RecordAt {
    RecordAt { partition: partition.clone(), offset }
}

/// Violations grouped by a common key. The first of a group supplies the evidence; the others add their records.
pub struct GroupedViolations<K>(SortedMap<K, (Violation, u64)>);

impl<K: Ord> GroupedViolations<K> {
    /// Returns an empty collection.
    #[expect(clippy::new_without_default)]
    pub fn new() -> Self {
        GroupedViolations(SortedMap::new())
    }

    /// Adds a record to the violation of this key, which `make` returns if it is the first.
    pub fn add(
        &mut self,
        key: K,
        record: impl Into<Option<RecordAt>>,
        make: impl FnOnce() -> Violation,
    ) {
        if let Some((violation, more)) = self.0.get_mut(&key) {
            violation.records.extend(record.into());
            *more += 1;
        } else {
            self.0.insert(key, (make(), 0));
        }
    }

    /// Like [`Self::add`], for a record that has no place in a log.
    pub fn add_unplaced(&mut self, key: K, record: &RecordId, make: impl FnOnce() -> Violation) {
        let (violation, _) =
            self.0.entry(key).and_modify(|(_, more)| *more += 1).or_insert_with(|| (make(), 0));
        violation.identities.push((record.clone(), None));
    }

    /// Returns one violation for each key, in their order.
    pub fn into_violations(self) -> Vec<Violation> {
        let mut violations = Vec::new();
        for (mut violation, more) in self.0.into_values() {
            if more > 0 {
                violation.what = format!("{}, and {more} more like it", violation.what).into();
            }
            violations.push(violation);
        }
        violations
    }
}

/// Writes offsets as ranges: `2..4`, `0, 2..3`.
pub fn ranges(offsets: impl IntoIterator<Item = i64>) -> String {
    let mut ranges: Vec<(i64, i64)> = Vec::new();
    for offset in offsets {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == offset => *last = offset,
            _ => ranges.push((offset, offset)),
        }
    }
    let texts = ranges.into_iter().map(|(first, last)| match first == last {
        true => first.to_string(),
        false => format!("{first}..{last}"),
    });
    texts.collect::<Vec<_>>().join(", ")
}
