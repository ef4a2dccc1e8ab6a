//! The state of one transactional id, and its transitions.

use super::{policy::TransactionVersion, state::TransactionState};
use crate::prelude::*;

/// The epoch of a transactional id without a record.
const NO_EPOCH: ProducerEpoch = ProducerEpoch(-1);
/// The highest epoch given to a producer. The next one is reserved for fencing it.
pub(super) const LAST_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX - 1);
/// Means no timeout, for a transaction that an external two-phase commit coordinator decides (KIP-939).
pub(super) const NO_TIMEOUT_MS: i32 = i32::MAX;

/// `TransactionMetadata`
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct TransactionMetadata {
    pub producer: ProducerIdAndEpoch,
    /// The producer id before the last change of state.
    pub previous_producer_id: Option<ProducerId>,
    /// The producer id for the next transaction, if the epochs of the current id are exhausted.
    pub next_producer_id: Option<ProducerId>,
    /// The epoch before the last increment, to recognise a retry. Not persisted.
    pub last_epoch: Option<ProducerEpoch>,
    pub timeout_ms: i32,
    pub state: TransactionState,
    /// The partitions of the transaction. While markers are being written, only those that still lack one.
    pub partitions: SortedSet<TopicPartition>,
    pub started_at: Timestamp,
    pub updated_at: Timestamp,
    /// The transaction protocol version used for the last state change.
    pub client_version: TransactionVersion,
}

fn after(epoch: ProducerEpoch) -> ProducerEpoch {
    ProducerEpoch(epoch.0.saturating_add(1))
}

impl TransactionMetadata {
    /// Returns a transactional id that has no record yet.
    pub(super) fn new(id: ProducerId) -> Self {
        TransactionMetadata {
            producer: ProducerIdAndEpoch { id, epoch: NO_EPOCH },
            previous_producer_id: None,
            next_producer_id: None,
            last_epoch: None,
            timeout_ms: 0,
            state: TransactionState::Empty,
            partitions: SortedSet::new(),
            started_at: Timestamp::NONE,
            updated_at: Timestamp::NONE,
            client_version: TransactionVersion::V0,
        }
    }

    /// True if no record was ever committed.
    pub(super) fn is_new(&self) -> bool {
        self.producer.epoch == NO_EPOCH
    }

    pub(super) fn is_ongoing(&self) -> bool {
        self.state == TransactionState::Ongoing
    }

    pub(super) fn is_epoch_exhausted(&self) -> bool {
        self.producer.epoch >= LAST_EPOCH
    }

    /// True if a producer with this id and epoch may request an epoch bump (KIP-360). The epoch itself is checked by
    /// [`Self::initialized`].
    pub(super) fn may_continue(&self, producer: ProducerIdAndEpoch) -> bool {
        // The last case is a retry: the producer did not get the response with its new id.
        self.is_new()
            || producer.id == self.producer.id
            || (Some(producer.id) == self.previous_producer_id && producer.epoch >= LAST_EPOCH)
    }

    /// Checks that a request comes from the current producer.
    pub(super) fn check_producer(&self, producer: ProducerIdAndEpoch) -> Result<(), ResponseError> {
        if producer.id != self.producer.id {
            return Err(ResponseError::InvalidProducerIdMapping);
        }
        if producer.epoch != self.producer.epoch {
            reached!("transactions: refuses a request of another producer epoch");
            return Err(ResponseError::ProducerFenced);
        }
        Ok(())
    }

    pub(super) fn has_timed_out(&self, now: Timestamp) -> bool {
        self.is_ongoing()
            && self.timeout_ms != NO_TIMEOUT_MS
            && self.started_at.0.saturating_add(i64::from(self.timeout_ms)) < now.0
    }

    /// True if the id was not used for the time of `transactional.id.expiration.ms`.
    pub(super) fn has_expired(&self, now: Timestamp, expiration: Duration) -> bool {
        let expiration = i64::try_from(expiration.as_millis()).unwrap_or(i64::MAX);
        (self.state == TransactionState::Empty || self.state.completed().is_some())
            && self.updated_at.0 <= now.0.saturating_sub(expiration)
    }

    fn changed(&self, state: TransactionState, now: Timestamp) -> Self {
        TransactionMetadata {
            previous_producer_id: Some(self.producer.id),
            state,
            updated_at: now,
            ..self.clone()
        }
    }

    fn emptied(
        &self,
        producer: ProducerIdAndEpoch,
        last_epoch: Option<ProducerEpoch>,
        timeout_ms: i32,
        now: Timestamp,
    ) -> Self {
        TransactionMetadata {
            producer,
            last_epoch,
            timeout_ms,
            partitions: SortedSet::new(),
            started_at: Timestamp::NONE,
            ..self.changed(TransactionState::Empty, now)
        }
    }

    /// Returns the state with the next epoch (`prepareIncrementProducerEpoch`). `expected` is the epoch of a producer
    /// that wants to continue.
    pub(super) fn initialized(
        &self,
        expected: Option<ProducerEpoch>,
        timeout_ms: i32,
        now: Timestamp,
    ) -> Result<Self, ResponseError> {
        let ProducerIdAndEpoch { id, epoch } = self.producer;
        let (epoch, last_epoch) = match expected {
            None => (after(epoch), None),
            Some(expected) if self.is_new() || expected == epoch => (after(epoch), Some(epoch)),
            // This is a retry. No other producer was initialized, because that would have cleared the last epoch.
            Some(_) if expected == self.last_epoch => (epoch, self.last_epoch),
            Some(_) => return Err(ResponseError::ProducerFenced),
        };
        Ok(self.emptied(ProducerIdAndEpoch { id, epoch }, last_epoch, timeout_ms, now))
    }

    /// Returns the state with a new producer id, because the epochs of the old one are exhausted
    /// (`prepareProducerIdRotation`).
    pub(super) fn with_new_id(
        &self,
        id: ProducerId,
        expected: Option<ProducerEpoch>,
        timeout_ms: i32,
        now: Timestamp,
    ) -> Self {
        let producer = ProducerIdAndEpoch { id, epoch: ProducerEpoch(0) };
        self.emptied(producer, expected, timeout_ms, now)
    }

    /// Returns the state with more partitions, in the open transaction or in a new one (`prepareAddPartitions`).
    pub(super) fn with_partitions(
        &self,
        partitions: SortedSet<TopicPartition>,
        version: TransactionVersion,
        now: Timestamp,
    ) -> Self {
        let mut next = self.changed(TransactionState::Ongoing, now);
        if !self.is_ongoing() {
            next.started_at = now;
        }
        next.partitions.extend(partitions);
        next.client_version = version;
        next
    }

    /// Returns the state with a decided outcome (`prepareAbortOrCommit`).
    pub(super) fn prepared(
        &self,
        result: TransactionResult,
        version: TransactionVersion,
        next_producer_id: Option<ProducerId>,
        now: Timestamp,
    ) -> Self {
        let mut next = self.changed(TransactionState::preparing(result), now);
        if version.increments_epoch() {
            next.producer.epoch = after(self.producer.epoch);
            next.last_epoch = Some(self.producer.epoch);
        }
        // An abort without partitions has no start.
        if !self.is_ongoing() {
            next.started_at = now;
        }
        next.next_producer_id = next_producer_id;
        next.client_version = version;
        next
    }

    /// Returns the state in which the transaction is aborted and its producer fenced, before `transaction.version` 2.
    pub(super) fn fenced(&self, now: Timestamp) -> Self {
        let mut next = self.prepared(TransactionResult::Abort, TransactionVersion::V0, None, now);
        next.producer.epoch = after(self.producer.epoch);
        next.last_epoch = None;
        next
    }

    /// Returns the state after all partitions have their markers (`prepareComplete`).
    pub(super) fn completed(&self, now: Timestamp) -> Self {
        let state = match self.state {
            TransactionState::PrepareCommit => TransactionState::CompleteCommit,
            _ => TransactionState::CompleteAbort,
        };
        let mut next = self.changed(state, now);
        if let Some(id) = next.next_producer_id.take() {
            next.producer = ProducerIdAndEpoch { id, epoch: ProducerEpoch(0) };
        }
        next.partitions.clear();
        next
    }

    /// Checks the rules of `completeTransitionTo`.
    pub(super) fn check_next(&self, id: &TransactionalId, next: &Self) {
        let same_id = next.producer.id == self.producer.id;
        let same_epoch = next.producer.epoch == self.producer.epoch;
        let next_epoch = next.producer.epoch == after(self.producer.epoch);
        let new_id = !same_id && next.producer.epoch == ProducerEpoch(0);
        let is_valid = match next.state {
            TransactionState::Empty => {
                ((same_id && (same_epoch || next_epoch)) || new_id) && next.partitions.is_empty()
            }
            TransactionState::Ongoing => {
                next.producer == self.producer && self.partitions.is_subset(&next.partitions)
            }
            TransactionState::PrepareCommit | TransactionState::PrepareAbort => {
                same_id && (same_epoch || next_epoch) && next.partitions == self.partitions
            }
            TransactionState::CompleteCommit | TransactionState::CompleteAbort => {
                next.producer == self.producer || (new_id && self.next_producer_id.is_some())
            }
        };
        assert!(
            is_valid && next.state.may_follow(self.state),
            "transactional id {id} cannot change from {self:?} to {next:?}"
        );
    }
}
