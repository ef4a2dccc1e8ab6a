//! Defines a protocol violation, and which later violations it may explain.

use retrial_history::EventId;
use retrial_model::Model;
use retrial_plan::{Cause, Exemption, Reference, Subject};
use retrial_types::TopicPartition;

use crate::violation::Violation;

/// A protocol violation. Its cause names the kind of bug.
#[derive(Clone, Debug)]
pub(crate) struct ProtocolViolation {
    /// The earliest event at which it may have had consequences.
    pub at: EventId,
    /// The affected group. If `None`, it affects every client of the partition of its records.
    pub group: Option<String>,
    pub violation: Violation,
    pub exemption: Option<Exemption>,
}

/// The protocol violations found so far, and the number of checks.
#[derive(Default)]
pub(super) struct ProtocolViolations {
    pub examined: u64,
    pub all: Vec<ProtocolViolation>,
}

impl ProtocolViolations {
    /// Adds a violation that happened at its last evidence.
    pub(super) fn add(
        &mut self,
        group: Option<&str>,
        violation: Violation,
    ) -> &mut ProtocolViolation {
        let at = violation.why.last().map(|last| last.event).unwrap_or_default();
        let place = self.all.len();
        self.all.push(ProtocolViolation {
            at,
            group: group.map(str::to_owned),
            violation,
            exemption: None,
        });
        &mut self.all[place]
    }

    pub(super) fn of_kind(&self, kind: Cause) -> impl Iterator<Item = &ProtocolViolation> {
        self.all.iter().filter(move |found| found.violation.cause == kind)
    }
}

impl ProtocolViolation {
    /// Sets the earliest event at which it may have had consequences.
    pub(super) fn since(&mut self, at: EventId) -> &mut Self {
        self.at = at;
        self
    }

    /// Exempts it if the condition holds. The first exemption counts.
    pub(super) fn exempt_if(&mut self, applies: bool, exemption: Exemption) -> &mut Self {
        self.exempt_by(applies.then_some(exemption))
    }

    /// Exempts it with the first of these exemptions, if there is one.
    pub(super) fn exempt_by(
        &mut self,
        exemptions: impl IntoIterator<Item = Exemption>,
    ) -> &mut Self {
        self.exemption = self.exemption.or(exemptions.into_iter().next());
        self
    }

    /// Exempts it if this producer, member or group is a real program: the check relies on its internal state.
    pub(super) fn exempt_if_real(&mut self, model: &Model<'_>, client: &str) -> &mut Self {
        self.exempt_if(is_real(model, client), Exemption::RealClient)
    }

    fn partition(&self) -> Option<&TopicPartition> {
        self.violation.records.first().map(|record| &record.partition)
    }

    /// True if it is about the visibility of records, in the partition in which a replica had missed a marker before.
    pub(super) fn may_follow_from_missed(&self, marker: &ProtocolViolation) -> bool {
        use Cause::*;
        let kind = self.violation.cause;
        let is_about_visibility = matches!(kind, MarkerMissed | TransactionNotEnded | WrongOutcome)
            || matches!(kind, AbortNotSkipped | ReadPastOpenTransaction | WrongRecordsPolled)
            || matches!(kind, RemovedByCompaction | WrongSendResult | WrongShareState);
        is_about_visibility && marker.at <= self.at && marker.partition() == self.partition()
    }

    /// True if the violation of a guarantee of `of` came later, and is in its partition and its group.
    pub(crate) fn explains(&self, model: &Model<'_>, of: &str, violation: &Violation) -> bool {
        use Cause::{
            AbortNotSkipped, MarkerMissed, TransactionNotEnded, Unexplained, WrongOutcome,
        };
        let is_cause = match self.exemption {
            None | Some(Exemption::SequenceReused | Exemption::LateShareStateInitialisation) => {
                true
            }
            // A missed marker changes only which records are visible.
            Some(Exemption::MarkerMissed) if self.violation.cause == MarkerMissed => matches!(
                violation.cause,
                Unexplained | AbortNotSkipped | TransactionNotEnded | WrongOutcome
            ),
            Some(_) => false,
        };
        let of = Reference::parse(of).as_kind(Subject::Group).unwrap_or(of);
        let is_group = model.history.setup.groups.contains_key(of);
        let is_there = match (self.partition(), &violation.records[..]) {
            (Some(partition), []) => {
                (!is_group && Model::matches_partition(partition, of))
                    || model.topics_of(of).contains(&partition.topic.0)
            }
            (Some(partition), records) => records.iter().any(|it| it.partition == *partition),
            (None, _) => self.group.is_some(),
        };
        // A guarantee of a topic may report the same anomaly of a group.
        let is_same = violation.anomaly == self.violation.anomaly && !is_group;
        // The evidence of a record that was never processed ends with its acknowledgement, before its transaction does.
        let is_later = violation.why.last().is_none_or(|last| last.event >= self.at)
            || self.violation.cause == WrongOutcome
                && violation.records.iter().any(|it| self.violation.records.contains(it));
        is_cause
            && is_there
            && is_later
            && self.group.as_ref().is_none_or(|group| group == of || is_same)
    }
}

/// True if the producer, member or group is a real program.
pub(super) fn is_real(model: &Model<'_>, client: &str) -> bool {
    let group = model.history.setup.groups.get(client);
    model.is_program(client) || group.is_some_and(|group| group.program)
}
