//! The sequence numbers of an idempotent producer (`TransactionManager` and its `TxnPartitionMap`).
//!
//! A broker accepts a batch only if its sequence number follows the producer's last one in that partition, so retries
//! neither duplicate nor reorder records. After a sequence gap that it cannot fill, the producer bumps its own epoch
//! and renumbers its pending batches from 0 (KIP-360). If a broker had already appended such a batch under the old
//! epoch, it is duplicated, as in Kafka.
//!
//! A transactional producer never bumps its own epoch. After such a gap it aborts the transaction, and gets a new epoch
//! from the coordinator.

use retrial_config::RenumberedBatches;
use retrial_types::Sequence;

use super::batch::{BatchId, ProducerBatch};
use crate::{error::is_retriable, prelude::*};

/// The sequence of a sent batch. It outlives the batch, which may expire before the response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SentBatch {
    pub(crate) id: BatchId,
    pub(crate) partition: TopicPartition,
    pub(crate) sequence: Option<(ProducerIdAndEpoch, Sequence)>,
    pub(crate) count: i32,
}

#[derive(Default, Debug)]
struct PartitionState {
    /// The producer id and epoch to which these sequence numbers belong. A new one restarts them from 0.
    identity: Option<ProducerIdAndEpoch>,
    next: Sequence,
    /// `None` before the first acknowledgement, which is treated as -1.
    last_acked: Option<Sequence>,
    last_acked_offset: Option<Offset>,
    /// Incomplete batches that have a sequence number: in flight, or waiting for a retry.
    in_flight: SortedMap<(ProducerIdAndEpoch, Sequence), BatchId>,
}

impl PartitionState {
    fn is_next(&self, sequence: Sequence) -> bool {
        sequence.0 - self.last_acked.map_or(-1, |acked| acked.0) == 1
    }
}

/// Who bumps the producer's epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum EpochOwner {
    Producer,
    /// The transaction coordinator.
    Coordinator,
}

/// The sequence range of a batch that the broker has rejected for good. Later batches of the transaction are renumbered
/// to close the gap.
#[derive(Debug)]
struct Gap {
    partition: TopicPartition,
    sequence: (ProducerIdAndEpoch, Sequence),
    count: i32,
}

impl Gap {
    /// Returns the new sequence of a later record.
    fn close(&self, later: Sequence) -> Sequence {
        Sequence(later.0.wrapping_sub(self.count) & i32::MAX)
    }
}

#[derive(Debug)]
pub(crate) struct Idempotence {
    owner: EpochOwner,
    renumbered: RenumberedBatches,
    identity: Option<ProducerIdAndEpoch>,
    partitions: SortedMap<TopicPartition, PartitionState>,
    /// Partitions where a sent batch expired without a response, with the sequence number after it.
    unresolved: SortedMap<TopicPartition, Sequence>,
    to_rewrite: SortedSet<TopicPartition>,
    /// Empty if the producer owns the epoch.
    gaps: Vec<Gap>,
}

/// Gives a batch its new sequence, and returns its record count.
pub(crate) type Rewrite<'a> = dyn FnMut(BatchId, ProducerIdAndEpoch, Sequence) -> i32 + 'a;

impl Idempotence {
    pub(crate) fn new(owner: EpochOwner, renumbered: RenumberedBatches) -> Self {
        Idempotence {
            owner,
            renumbered,
            identity: None,
            partitions: SortedMap::new(),
            unresolved: SortedMap::new(),
            to_rewrite: SortedSet::new(),
            gaps: Vec::new(),
        }
    }

    pub(crate) fn identity(&self) -> Option<ProducerIdAndEpoch> {
        self.identity
    }

    /// Sets the producer id and epoch. Each partition keeps its old sequence until its batches with the old ones have
    /// completed.
    pub(crate) fn set_identity(&mut self, identity: ProducerIdAndEpoch) {
        self.identity = Some(identity);
    }

    /// Sets the producer id and epoch for the next transaction. No batch is in flight then, so all sequences restart.
    pub(crate) fn restart_all(&mut self, identity: ProducerIdAndEpoch) {
        let open = self.partitions.values().find(|state| !state.in_flight.is_empty());
        assert!(open.is_none(), "{identity:?} starts with {open:?} in flight");
        *self = Idempotence::new(self.owner, self.renumbered);
        self.identity = Some(identity);
    }

    fn state(&mut self, partition: &TopicPartition) -> &mut PartitionState {
        self.partitions.entry(partition.clone()).or_default()
    }

    fn has_in_flight(&self, partition: &TopicPartition) -> bool {
        self.partitions.get(partition).is_some_and(|state| !state.in_flight.is_empty())
    }

    /// True if the first queued batch of its partition may be sent (`shouldStopDrainBatchesForPartition`).
    pub(crate) fn may_send(&self, batch: &ProducerBatch) -> bool {
        let Some(identity) = self.identity else { return false };
        let state = self.partitions.get(&batch.partition);
        match batch.sequence {
            // New batches wait until the batches of an older identity have completed, and until it is known whether an
            // expired batch was appended.
            None => {
                let stale = state.is_some_and(|state| state.identity != Some(identity));
                let waits_for_old = stale && self.has_in_flight(&batch.partition);
                !waits_for_old && !self.unresolved.contains_key(&batch.partition)
            }
            // Retries are sent in the order of their sequence numbers, one at a time.
            Some((_, base)) => {
                let first = state.and_then(|state| state.in_flight.keys().next());
                first.is_none_or(|(_, first)| *first == base)
            }
        }
    }

    /// Assigns the batch its sequence number when it is first sent.
    pub(crate) fn assign(&mut self, batch: &mut ProducerBatch) {
        let identity = self.identity.expect("checked by may_send");
        let state = self.state(&batch.partition);
        if state.identity != Some(identity) && state.in_flight.is_empty() {
            state.identity = Some(identity);
            state.next = Sequence(0);
            state.last_acked = None;
        }
        let sequence = state.next;
        state.next = sequence.plus(batch.count);
        state.in_flight.insert((identity, sequence), batch.id);
        batch.transactional = self.owner == EpochOwner::Coordinator;
        batch.set_sequence(identity, sequence);
    }

    /// Tracks a part of a split batch, which inherits its share of the sequence numbers.
    pub(crate) fn track(&mut self, batch: &ProducerBatch) {
        if let Some(sequence) = batch.sequence {
            self.state(&batch.partition).in_flight.insert(sequence, batch.id);
        }
    }

    pub(crate) fn forget(&mut self, batch: &ProducerBatch) {
        if let Some(sequence) = batch.sequence {
            let state = self.state(&batch.partition);
            if state.in_flight.get(&sequence) == Some(&batch.id) {
                state.in_flight.remove(&sequence);
            }
        }
    }

    /// Records an acknowledgement. If the batch has expired in the meantime, the sequence in `sent` is used.
    pub(crate) fn on_ack(
        &mut self,
        sent: &SentBatch,
        batch: Option<&ProducerBatch>,
        base_offset: Option<Offset>,
    ) {
        let last = match batch {
            Some(batch) => batch.last_sequence(),
            // Sequences have restarted for the next transaction.
            None if self.is_of_an_earlier_transaction(sent) => return,
            None => sent.sequence.map(|(_, base)| base.plus(sent.count - 1)),
        };
        let state = self.state(&sent.partition);
        state.last_acked = state.last_acked.max(last);
        if let Some(base_offset) = base_offset {
            let last_offset = base_offset + i64::from(sent.count - 1);
            state.last_acked_offset = state.last_acked_offset.max(Some(last_offset));
        }
        if let Some(batch) = batch {
            self.forget(batch);
        }
    }

    fn is_of_an_earlier_transaction(&self, sent: &SentBatch) -> bool {
        let identity = sent.sequence.map(|(identity, _)| identity);
        self.owner == EpochOwner::Coordinator && identity != self.identity
    }

    /// Stops tracking a failed batch. `error` is the broker's last error, if there was one. `gap` says whether the
    /// broker is certain to be missing the batch's sequence numbers.
    pub(crate) fn on_failure(
        &mut self,
        batch: &ProducerBatch,
        error: Option<ResponseError>,
        gap: SequenceGap,
    ) {
        self.forget(batch);
        let own_epoch = self.owner == EpochOwner::Producer;
        match error {
            Some(ResponseError::UnknownProducerId) => {
                self.partitions.remove(&batch.partition);
                self.unresolved.remove(&batch.partition);
            }
            Some(ResponseError::OutOfOrderSequenceNumber) if own_epoch => {
                self.request_bump(&batch.partition);
            }
            _ if gap == SequenceGap::Left => match batch.sequence {
                Some(sequence) if !own_epoch => {
                    let partition = batch.partition.clone();
                    self.gaps.push(Gap { partition, sequence, count: batch.count });
                }
                _ => self.request_bump(&batch.partition),
            },
            _ => {}
        }
    }

    /// Marks an expired batch as unresolved, because it may or may not be in the log. New batches wait until the
    /// partition's batches in flight have completed (`markSequenceUnresolved`).
    pub(crate) fn mark_unresolved(&mut self, batch: &ProducerBatch) {
        if let Some(last) = batch.last_sequence() {
            let next = last.plus(1);
            let entry = self.unresolved.entry(batch.partition.clone()).or_insert(next);
            *entry = (*entry).max(next);
        }
    }

    fn request_bump(&mut self, partition: &TopicPartition) {
        self.to_rewrite.insert(partition.clone());
    }

    /// True if the batch may be sent again after this error (`TransactionManager.canRetry`). `log_start` is -1 if the
    /// broker did not return it.
    pub(crate) fn can_retry(
        &mut self,
        batch: &ProducerBatch,
        error: ResponseError,
        log_start: Offset,
    ) -> bool {
        let partition = &batch.partition;
        let own_epoch = self.owner == EpochOwner::Producer;
        match error {
            ResponseError::UnknownProducerId => {
                // Without the log start offset, retention cannot be told apart from data loss, so just retry. With it,
                // the sequence restarts at 0.
                if log_start.0 < 0 || batch.sequence_reset {
                    return true;
                }
                let state = self.partitions.get(partition);
                let last_acked = state.and_then(|state| state.last_acked_offset);
                // Data loss fails a transaction; retention does not.
                let restarts = own_epoch || last_acked.is_none_or(|last| last < log_start);
                if restarts {
                    self.request_bump(partition);
                }
                restarts
            }
            ResponseError::OutOfOrderSequenceNumber => {
                let base = batch.sequence.map_or(Sequence(-1), |(_, base)| base);
                let is_next = match self.partitions.get(partition) {
                    Some(state) => state.is_next(base),
                    None => base == Sequence(0),
                };
                let unresolved = self.unresolved.get(partition).copied();
                if unresolved.is_none() && (batch.sequence_reset || !is_next) {
                    // An earlier batch failed and is retried first; then this one is in order.
                    reached!("producer: retries a batch that overtook a failed one");
                    return true;
                }
                if own_epoch && unresolved.is_none_or(|next| next == base) {
                    self.request_bump(partition);
                }
                own_epoch
            }
            other => is_retriable(other),
        }
    }

    /// Resolves partitions with an expired batch once none of their batches is in flight. If the last assigned number
    /// was acknowledged, the expired batch is in the log. Otherwise there is a gap, and the epoch must be bumped.
    ///
    /// Returns true if the coordinator must bump it, after an abort.
    pub(crate) fn resolve(&mut self) -> bool {
        let settled: Vec<TopicPartition> = self
            .unresolved
            .keys()
            .filter(|partition| !self.has_in_flight(partition))
            .cloned()
            .collect();
        let mut lost = false;
        for partition in settled {
            self.unresolved.remove(&partition);
            let state = self.state(&partition);
            if state.is_next(state.next) {
                continue;
            }
            match self.owner {
                EpochOwner::Producer => self.request_bump(&partition),
                EpochOwner::Coordinator => lost = true,
            }
        }
        lost
    }

    /// Renumbers batches through `rewrite` if an error requires it. A producer that owns its epoch bumps it first; the
    /// new identity and the affected partitions are then returned. If the epoch is exhausted, it needs a new producer
    /// id instead.
    pub(crate) fn renumber(
        &mut self,
        rewrite: &mut Rewrite<'_>,
    ) -> Option<(ProducerIdAndEpoch, Vec<TopicPartition>)> {
        let mut gaps = std::mem::take(&mut self.gaps);
        // The last gap is closed first, because closing one changes the numbers after it.
        gaps.sort_by_key(|gap| std::cmp::Reverse(gap.sequence));
        for gap in gaps {
            self.close(&gap, rewrite);
        }
        let current = self.identity?;
        if self.to_rewrite.is_empty() {
            return None;
        }
        let own_epoch = self.owner == EpochOwner::Producer;
        if own_epoch && current.epoch.0 == i16::MAX {
            // The partitions keep their numbers until the new id arrives; `assign` then restarts them.
            self.identity = None;
            self.to_rewrite.clear();
            return None;
        }
        reached!(own_epoch, "producer: begins a new epoch to close a gap in its sequence");
        let epoch = ProducerEpoch(current.epoch.0 + i16::from(own_epoch));
        let identity = ProducerIdAndEpoch { id: current.id, epoch };
        self.identity = Some(identity);
        if self.renumbered == RenumberedBatches::AllPartitions {
            self.to_rewrite.extend(self.partitions.keys().cloned());
        }
        let partitions: Vec<TopicPartition> =
            std::mem::take(&mut self.to_rewrite).into_iter().collect();
        for partition in &partitions {
            self.restart(partition, identity, rewrite);
            self.unresolved.remove(partition);
        }
        own_epoch.then_some((identity, partitions))
    }

    fn restart(
        &mut self,
        partition: &TopicPartition,
        identity: ProducerIdAndEpoch,
        rewrite: &mut Rewrite<'_>,
    ) {
        let state = self.state(partition);
        let mut next = Sequence(0);
        let batches = std::mem::take(&mut state.in_flight);
        for id in batches.into_values() {
            let count = rewrite(id, identity, next);
            state.in_flight.insert((identity, next), id);
            next = next.plus(count);
        }
        state.identity = Some(identity);
        state.next = next;
        state.last_acked = None;
    }

    /// Shifts down the sequence numbers of the batches after a rejected one (`adjustSequencesDueToFailedBatch`).
    fn close(&mut self, gap: &Gap, rewrite: &mut Rewrite<'_>) {
        let (identity, _) = gap.sequence;
        let Some(state) = self.partitions.get_mut(&gap.partition) else { return };
        if state.identity != Some(identity) {
            return;
        }
        state.next = gap.close(state.next);
        let later = state.in_flight.split_off(&gap.sequence);
        for ((_, base), id) in later {
            let base = gap.close(base);
            rewrite(id, identity, base);
            state.in_flight.insert((identity, base), id);
        }
    }
}

/// The effect of a failed batch on the sequence numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SequenceGap {
    /// The broker rejected the batch, so every later batch is out of order.
    Left,
    /// Not known (the batch expired); see [`Idempotence::mark_unresolved`].
    Undecided,
}
