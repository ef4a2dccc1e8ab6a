//! The result of checking one guarantee.

use std::collections::BTreeSet;

use retrial_history::{Event, EventId, Question, RecordId, Setup};
use retrial_model::{Effect, HiddenWork, MissingFinalState, Model};
use retrial_plan::Exemption;
use retrial_types::TopicPartition;
use rustc_hash::FxHashSet as HashSet;

use crate::anomalies::{Anomalies, Place};

/// The reason why a guarantee can be neither confirmed nor refuted.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Unknown<'a> {
    /// Nothing happened in the trial that the guarantee applies to.
    NothingToCheck,
    /// Exemptions cover everything that the guarantee applies to.
    AllExcluded,
    /// The guarantee is not defined for this kind of group.
    NotApplicable,
    /// The application has no effect to observe.
    NoEffect,
    /// The program reads without a group, so it commits nothing.
    NoGroup,
    /// Apache Kafka does not show whether a classic group is rebalancing.
    RebalanceNotShown,
    /// The history lacks the final logs and offsets.
    NoEnd(MissingFinalState<'a>),
    /// This partition had no leader at the end, so its log was not read.
    Leaderless(&'a TopicPartition),
    /// The history does not show which records a real program processed.
    HiddenWork(HiddenWork<'a>),
    /// The guarantee holds if the answer to this question is yes.
    Asked(&'a Question),
    /// The expectation names an output that is not among the judged ones of this setup.
    NoSuchOutput(&'a Setup),
    /// Some outputs belong to no single record, so the history does not show when a record was finished.
    OnlyTotals,
    /// This `Uncertain` event says what could not be determined from the network traffic.
    Uncertain(&'a Event),
    /// A real program wrote these equal records from different processes, producers or transactions. They may be one
    /// record or two.
    EqualRecords([Place<'a>; 2]),
    /// A member went on without finishing this record, and compaction removed it before it could be delivered again.
    Overtaken(Place<'a>),
    /// At this `CutOff` event the trial stopped waiting for a client that could still have finished.
    CutOff(&'a Event),
    /// This `SetupFailed` event ended the trial.
    SetupFailed(&'a Event),
}

/// The verdict of a check.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Status<'a> {
    /// At least one item was checked, with no anomaly and nothing unknown.
    Holds,
    /// There is at least one anomaly.
    Violated,
    /// Never counts as holding.
    Unknown(Unknown<'a>),
}

/// One use of an exemption. A setting alone excuses nothing, so there is none without an event.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Exclusion {
    /// The rule that applies.
    pub exemption: Exemption,
    /// What made it apply: the cleaning, the deletion, the seek, the end of the transaction.
    pub event: EventId,
    /// `None` if the excluded item is not a record.
    pub record: Option<RecordId>,
}

impl Exclusion {
    pub(crate) fn at(exemption: Exemption, event: EventId) -> Self {
        Exclusion { exemption, event, record: None }
    }

    pub(crate) fn of(record: &RecordId, exemption: Exemption, event: EventId) -> Self {
        Exclusion { exemption, event, record: Some(record.clone()) }
    }
}

/// The result of a guarantee's function.
#[derive(Default)]
pub struct Check<'a> {
    /// The number of records, commits or other items that were examined.
    pub checked: u64,
    /// The items that were excluded instead.
    pub excluded: Vec<Exclusion>,
    /// The records that were examined, by producer and number. It is `None` unless the guarantee is one of each record.
    pub(crate) covered: Option<HashSet<(&'a str, u64)>>,
    /// None of the lists is empty.
    anomalies: Vec<Anomalies<'a>>,
    unknown: Option<Unknown<'a>>,
}

impl<'a> Check<'a> {
    /// Returns the verdict. An anomaly is a violation even if other parts are unknown.
    pub fn status(&self) -> Status<'a> {
        match self.unknown {
            _ if !self.anomalies.is_empty() => Status::Violated,
            Some(unknown) => Status::Unknown(unknown),
            None if self.checked > 0 => Status::Holds,
            None if self.excluded.is_empty() => Status::Unknown(Unknown::NothingToCheck),
            None => Status::Unknown(Unknown::AllExcluded),
        }
    }

    /// Returns the anomalies, by kind.
    pub fn anomalies(&self) -> &[Anomalies<'a>] {
        &self.anomalies
    }

    pub(crate) fn unknown(unknown: Unknown<'a>) -> Self {
        Check { unknown: Some(unknown), ..Check::default() }
    }

    /// Runs a check that needs the final logs and offsets. The result is unknown if the history lacks them.
    pub(crate) fn at_end(model: &Model<'a>, check: impl FnOnce() -> Self) -> Self {
        model
            .missing_final_state()
            .map_or_else(check, |reason| Check::unknown(Unknown::NoEnd(reason)))
    }

    /// Runs a check on the effects that exist at the end, and on those that existed before each loss. Returns the latest result
    /// with an anomaly, or else the one that examined the most.
    pub(crate) fn at_checkpoints(
        effects: impl Iterator<Item = Effect<'a>>,
        check: impl Fn(EventId) -> Self,
    ) -> Self {
        let rank = |check: &Self| if check.anomalies.is_empty() { check.checked } else { u64::MAX };
        let checks = Effect::checkpoints(effects).map(check);
        checks.min_by_key(|check| std::cmp::Reverse(rank(check))).unwrap_or_default()
    }

    /// Begins a check of what the logs have had. If they were not read back it cannot hold, but its anomalies stand.
    pub(crate) fn of_logs(model: &Model<'a>) -> Self {
        Check::default().or_unknown(model.missing_final_state().map(Unknown::NoEnd))
    }

    /// Counts an item as examined and returns it, or counts the exemption that excludes it.
    pub(crate) fn examine<T>(&mut self, subject: Result<T, Exclusion>) -> Option<T> {
        self.checked += u64::from(subject.is_ok());
        subject.map_err(|exclusion| self.exclude(exclusion)).ok()
    }

    /// Notes that the verdict covers a record, with all of its attempts.
    pub(crate) fn cover(&mut self, record: &'a RecordId) {
        self.covered.get_or_insert_default().insert((&record.producer, record.number));
    }

    /// Counts these records as examined and covered.
    pub(crate) fn examine_records(&mut self, records: impl Iterator<Item = &'a RecordId>) {
        for record in records {
            self.checked += 1;
            self.cover(record);
        }
    }

    pub(crate) fn exclude(&mut self, exclusion: Exclusion) {
        self.excluded.push(exclusion);
    }

    pub(crate) fn with<T>(mut self, anomalies: Vec<T>) -> Self
    where
        Anomalies<'a>: From<Vec<T>>,
    {
        self.anomalies.extend((!anomalies.is_empty()).then(|| anomalies.into()));
        self
    }

    /// Adds anomalies that are unfinished work of `client`. If the trial stopped waiting for it, they are unknown instead.
    pub(crate) fn with_unfinished<T>(self, model: &Model<'a>, client: &str, work: Vec<T>) -> Self
    where
        Anomalies<'a>: From<Vec<T>>,
    {
        match model.cut_off(client).filter(|_| !work.is_empty()) {
            Some(cut_off) => self.or_unknown(Some(Unknown::CutOff(cut_off))),
            None => self.with(work),
        }
    }

    pub(crate) fn or_unknown(mut self, unknown: Option<Unknown<'a>>) -> Self {
        self.unknown = unknown.or(self.unknown);
        self
    }

    /// Adds the result of a second condition on the same items. The number of examined items remains that of the first.
    pub(crate) fn and(mut self, mut other: Check<'a>) -> Self {
        let known: BTreeSet<_> = self.excluded.iter().collect();
        other.excluded.retain(|exclusion| !known.contains(exclusion));
        self.excluded.extend(other.excluded);
        self.anomalies.extend(other.anomalies);
        self.unknown = self.unknown.or(other.unknown);
        self
    }
}
