//! Defines a mistake, and says when the history is too incomplete to find one.

use retrial_history::{EventId, FaultKind, Loss};
use retrial_plan::Cause;
use retrial_types::TopicPartition;

use crate::{Violation, index::Index};

/// A mistake, with its evidence.
#[derive(Clone, Debug)]
pub(super) struct Mistake {
    /// The event from which on it had consequences.
    pub(super) at: EventId,
    /// The group that it concerns. Without one it concerns all that use the partition of its records.
    group: Option<String>,
    pub(super) violation: Violation,
}

/// Mistakes, and the number of checks.
#[derive(Default)]
pub(crate) struct Checked {
    pub(super) examined: u64,
    pub(super) mistakes: Vec<Mistake>,
}

impl Checked {
    /// Adds the first mistake of each cause. It happened at its last evidence.
    pub(super) fn add(&mut self, group: Option<&str>, violation: Violation) {
        let at = violation.why.last().map(|last| last.event).unwrap_or_default();
        self.add_at(at, group, violation);
    }

    pub(super) fn add_at(&mut self, at: EventId, group: Option<&str>, violation: Violation) {
        let group = group.map(str::to_owned);
        let is_known = self.mistakes.iter().any(|known| {
            known.violation.cause == violation.cause
                && known.group == group
                && known.partition() == violation.records.first().map(|it| &it.partition)
        });
        if !is_known {
            self.mistakes.push(Mistake { at, group, violation });
        }
    }
}

impl Mistake {
    fn partition(&self) -> Option<&TopicPartition> {
        self.violation.records.first().map(|record| &record.partition)
    }

    /// True for a missed marker, and for what follows from it in its partition. Kafka itself does that.
    pub(super) fn is_excused(&self, all: &[Mistake]) -> bool {
        all.iter().any(|first| {
            first.violation.cause == Cause::MarkerMissed
                && first.at <= self.at
                && first.partition() == self.partition()
        })
    }

    /// True if the violation of `of` is in its partition and its group.
    pub(super) fn concerns(&self, index: &Index<'_>, of: &str, violation: &Violation) -> bool {
        // A missed marker changes only which records count.
        use Cause::{
            AbortNotSkipped, MarkerMissed, TransactionNotEnded, Unexplained, WrongOutcome,
        };
        if self.violation.cause == MarkerMissed
            && !matches!(
                violation.cause,
                Unexplained | AbortNotSkipped | TransactionNotEnded | WrongOutcome
            )
        {
            return false;
        }
        let is_there = match (self.partition(), &violation.records[..]) {
            (Some(partition), []) => {
                Index::is_of(partition, of) || index.topics_of(of).contains(&partition.topic.0)
            }
            (Some(partition), records) => records.iter().any(|it| it.partition == *partition),
            (None, _) => self.group.is_some(),
        };
        is_there && self.group.as_ref().is_none_or(|group| group == of)
    }
}

/// True if a log may have lost records that were committed. What was read then differs from the logs at the end.
pub(super) fn may_have_losses(index: &Index<'_>) -> bool {
    let has_lost_disk =
        index.machines.keys().flat_map(|it| index.stops(it)).any(|(_, loss)| loss == Loss::Power)
            || index.has_fault(FaultKind::WipedDisk);
    // The model of the replicas sees every loss of a partition that has several.
    let has_single_replica =
        index.replicas.partitions().any(|it| index.incarnations.last(it.id).was_alone());
    index.replicas.breaches().iter().any(|breach| breach.excused)
        || !index.damages.is_empty()
        || has_lost_disk && has_single_replica
}
