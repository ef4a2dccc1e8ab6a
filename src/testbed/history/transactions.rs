//! Derives the outcome of each transaction from the final logs.

use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::{FinalEvent, History, TransactionResult, TransactionalBatch};

/// The final outcome of a transaction in one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum TransactionOutcome {
    Committed,
    Aborted,
    /// No marker has ended it.
    Open,
}

/// The outcomes of all transactional records, by partition.
#[derive(Clone, Debug, Default)]
pub struct TransactionOutcomes<'a>(
    HashMap<&'a TopicPartition, Vec<(TransactionalBatch, TransactionOutcome)>>,
);

impl<'a> TransactionOutcomes<'a> {
    /// Derives the outcomes from the logs that were read back at the end of the trial.
    pub fn of(history: &'a History) -> Self {
        let last = history.events.iter().filter_map(|event| match event.kind.final_event() {
            Some(FinalEvent::Transactions { partition, batches, .. }) => {
                Some((partition, with_outcomes(batches)))
            }
            _ => None,
        });
        TransactionOutcomes(last.collect())
    }

    /// Returns the outcome of a record's transaction; `None` if the record is not transactional.
    pub fn of_record(
        &self,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<TransactionOutcome> {
        // Most trials have no transactions.
        if self.0.is_empty() {
            return None;
        }
        let batches = self.0.get(partition)?;
        let after = batches.partition_point(|(batch, _)| batch.base <= offset);
        let (batch, outcome) = batches.get(after.checked_sub(1)?)?;
        (offset <= batch.last && batch.marker.is_none()).then_some(*outcome)
    }

    /// True if the record is visible to consumers with `read_committed`.
    pub fn is_visible(&self, partition: &TopicPartition, offset: Offset) -> bool {
        matches!(self.of_record(partition, offset), None | Some(TransactionOutcome::Committed))
    }

    /// Returns the number of transaction markers in the log. Consumers never receive them.
    pub fn markers(&self, partition: &TopicPartition) -> i64 {
        let batches = self.0.get(partition).into_iter().flatten();
        batches.filter(|(batch, _)| batch.marker.is_some()).count() as i64
    }

    /// True if the offset holds a transaction marker.
    pub fn is_marker(&self, partition: &TopicPartition, offset: Offset) -> bool {
        let batches = self.batches(partition);
        let at = batches.binary_search_by_key(&offset, |(batch, _)| batch.base);
        at.is_ok_and(|at| batches[at].0.marker.is_some())
    }

    /// Returns the partition's transactional batches, each with its outcome. A marker has the outcome that it records.
    pub fn batches(
        &self,
        partition: &TopicPartition,
    ) -> &[(TransactionalBatch, TransactionOutcome)] {
        self.0.get(partition).map_or(&[], |batches| batches)
    }
}

/// Returns each batch with the result of its producer's next marker.
pub fn with_outcomes(
    batches: &[TransactionalBatch],
) -> Vec<(TransactionalBatch, TransactionOutcome)> {
    let mut next: HashMap<i64, TransactionOutcome> = HashMap::default();
    let mut decided = Vec::with_capacity(batches.len());
    for batch in batches.iter().rev() {
        let outcome = match batch.marker {
            Some(TransactionResult::Commit) => TransactionOutcome::Committed,
            Some(TransactionResult::Abort) => TransactionOutcome::Aborted,
            None => next.get(&batch.producer_id).copied().unwrap_or(TransactionOutcome::Open),
        };
        if batch.marker.is_some() {
            next.insert(batch.producer_id, outcome);
        }
        decided.push((*batch, outcome));
    }
    decided.reverse();
    decided
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Recorder, Setup};

    #[test]
    fn the_next_marker_of_its_producer_commits_or_aborts_a_batch() {
        let commit = Some(TransactionResult::Commit);
        let abort = Some(TransactionResult::Abort);
        let batches = [
            (0, 1, 7, None),
            (2, 2, 8, None),
            (4, 4, 7, abort),
            (5, 5, 7, None),
            (6, 6, 8, commit),
            (7, 7, 8, None),
            (8, 8, 7, commit),
        ];
        let batches = batches.map(|(base, last, producer_id, marker)| TransactionalBatch {
            base: Offset(base),
            last: Offset(last),
            producer_id,
            producer_epoch: 0,
            marker,
        });
        let partition = TopicPartition::new("orders", 0);
        let recorder = Recorder::new(Setup::default());
        let batches = batches.to_vec();
        let last_stable = Offset(7);
        let kind = FinalEvent::Transactions { partition: partition.clone(), batches, last_stable };
        recorder.record(0, &"trial".into(), None, kind);
        let history = recorder.finish();
        let outcomes = TransactionOutcomes::of(&history);
        let outcome = |offset| outcomes.of_record(&partition, Offset(offset));
        assert_eq!(
            (outcome(0), outcome(1)),
            (Some(TransactionOutcome::Aborted), Some(TransactionOutcome::Aborted))
        );
        assert_eq!(
            (outcome(2), outcome(5)),
            (Some(TransactionOutcome::Committed), Some(TransactionOutcome::Committed))
        );
        assert_eq!((outcome(7), outcome(3)), (Some(TransactionOutcome::Open), None));
        assert_eq!((outcome(4), outcomes.markers(&partition)), (None, 3));
        assert!(
            outcomes.is_visible(&partition, Offset(3))
                && !outcomes.is_visible(&partition, Offset(7))
        );
    }
}
