//! Writing transaction markers. A transaction completes once each of its partitions has one.

use retrial_protocol::exception::exception_of;

use super::{
    coordinator::{Change, Deadline, RETRY_BACKOFF, TransactionCoordinator},
    effect::{Effect, MarkersToSend},
    events::observe,
};
use crate::{interface::Now, prelude::*};

impl TransactionCoordinator {
    /// Continues a transaction with a durable outcome: sends the markers that are due, or ends it if no partition lacks
    /// its marker.
    pub(super) fn resume(&mut self, now: Now, id: &TransactionalId, effects: &mut Vec<Effect>) {
        let Some(transaction) = self.transactions.get_mut(id) else { return };
        let metadata = &transaction.metadata;
        let Some(result) = metadata.state.prepared() else { return };
        if transaction.is_appending {
            return;
        }
        if metadata.partitions.is_empty() {
            let next = metadata.completed(now.timestamp());
            let change =
                Change { id: id.clone(), next, reason: DecisionReason::Requested, reply: None };
            return self.append(now, change, effects);
        }
        let partitions: Vec<_> = std::mem::take(&mut transaction.unsent).into_iter().collect();
        if !partitions.is_empty() {
            effects.push(Effect::Do(MarkersToSend {
                transactional_id: id.clone(),
                producer: metadata.producer,
                marker: EndTransactionMarker { result, coordinator_epoch: self.epoch.0 },
                partitions,
                transaction_version: metadata.client_version.level(),
            }));
        }
    }

    /// Handles a partition leader's response to one of these markers. A deleted partition counts as written.
    ///
    /// After an error the marker is retried, unless the log has seen a later coordinator epoch or producer epoch. This
    /// coordinator then stops, and its successor resumes the transaction.
    pub fn handle_marker_written(
        &mut self,
        now: Now,
        markers: &MarkersToSend,
        partition: &TopicPartition,
        result: Result<(), ResponseError>,
        effects: &mut Vec<Effect>,
    ) {
        let id = &markers.transactional_id;
        let Some(transaction) = self.transactions.get_mut(id) else { return };
        let metadata = &mut transaction.metadata;
        // An earlier coordinator on this broker may have sent it, perhaps for an earlier transaction.
        let is_current = markers.marker.coordinator_epoch == self.epoch.0
            && markers.producer == metadata.producer
            && metadata.state.prepared() == Some(markers.marker.result);
        if !is_current || !metadata.partitions.contains(partition) {
            return;
        }
        match result {
            // These two errors mean that the producer cannot have written to the partition either.
            Ok(())
            | Err(ResponseError::UnsupportedForMessageFormat | ResponseError::UnsupportedVersion) =>
            {
                metadata.partitions.remove(partition);
                if transaction.marker_errors.remove(partition).is_some() {
                    let partition = partition.clone();
                    effects.push(observe(id, TransactionChange::MarkerWritten { partition }));
                }
                if metadata.partitions.is_empty() {
                    self.resume(now, id, effects);
                }
            }
            Err(
                ResponseError::InvalidProducerEpoch | ResponseError::TransactionCoordinatorFenced,
            ) => {}
            Err(error) => {
                if transaction.marker_errors.insert(partition.clone(), error) != Some(error) {
                    let error = exception_of(error).into();
                    let partition = partition.clone();
                    effects
                        .push(observe(id, TransactionChange::MarkerRejected { partition, error }));
                }
                reached!(
                    result == Err(ResponseError::NotLeaderOrFollower),
                    "transactions: sends a marker again that met a former leader"
                );
                if transaction.unsent.is_empty() {
                    self.deadlines.set(Deadline::Resume(id.clone()), now.instant + RETRY_BACKOFF);
                }
                transaction.unsent.insert(partition.clone());
            }
        }
        self.check_invariants(id);
    }
}
