//! Producer state: each producer's latest batches, for duplicate detection, and its ongoing transaction.
//!
//! Modelled on `ProducerStateManager`, `ProducerStateEntry` and `ProducerAppendInfo`. Since Kafka 2.5 a broker accepts
//! any sequence from a producer for which it has no state (but see [`FirstSequenceOnEmptyState`]), so
//! `UNKNOWN_PRODUCER_ID` is never returned.

use retrial_protocol::batch::TransactionResult;

use super::{
    append::AppendOrigin,
    checkpoint::read_file,
    error::{AppendError, LogError, Result},
    policy::{
        DuplicateWindow, FirstSequenceOnEmptyState, LogPolicy, ProducerStateRetention,
        TransactionVerification,
    },
    segment::DirtyFile,
    snapshot,
    transaction_index::AbortedTransaction,
    transactions::Transactions,
    verification::{VerificationGuard, Verifications},
};
use crate::prelude::*;

/// `ProducerStateEntry.NUM_BATCHES_TO_RETAIN`: the most batches an idempotent producer can have in flight.
const WINDOW: usize = 5;

/// The fields of an appended batch by which a duplicate is recognised.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct BatchMetadata {
    pub last_sequence: Sequence,
    pub last_offset: Offset,
    /// Last minus first offset; equals last minus first sequence.
    pub offset_delta: i32,
    pub timestamp: Timestamp,
}

impl BatchMetadata {
    pub(crate) fn first_offset(&self) -> Offset {
        Offset(self.last_offset.0 - i64::from(self.offset_delta))
    }

    fn first_sequence(&self) -> Sequence {
        // Sequences wrap at 2^31: see `DefaultRecordBatch.decrementSequence`.
        let first = i64::from(self.last_sequence.0) - i64::from(self.offset_delta);
        Sequence(first.rem_euclid(1 << 31) as i32)
    }

    fn has_sequences_of(&self, batch: &BatchHeader) -> bool {
        self.first_sequence() == batch.base_sequence && self.last_sequence == batch.last_sequence()
    }
}

/// One producer in a DescribeProducers response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ActiveProducer {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    /// -1 if nothing was written in the epoch.
    pub last_sequence: Sequence,
    /// `None` if nothing was written in the epoch.
    pub last_offset: Option<Offset>,
    pub last_timestamp: Timestamp,
    /// Epoch of the transaction coordinator that wrote its last marker; -1 if there is none.
    pub coordinator_epoch: i32,
    pub transaction_start: Option<Offset>,
}

/// The batch that compaction must retain so that a producer's state can be rebuilt without a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LastRecord {
    At(Offset),
    /// The producer has written nothing in the epoch of its last marker.
    Marker(ProducerEpoch),
}

/// The state of one producer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ProducerEntry {
    pub epoch: ProducerEpoch,
    pub coordinator_epoch: i32,
    pub last_timestamp: Timestamp,
    pub transaction_start: Option<Offset>,
    /// Oldest first; all of the current epoch.
    window: [Option<BatchMetadata>; WINDOW],
}

impl ProducerEntry {
    pub(crate) fn new(epoch: ProducerEpoch) -> Self {
        ProducerEntry {
            epoch,
            coordinator_epoch: -1,
            last_timestamp: Timestamp::NONE,
            transaction_start: None,
            window: [None; WINDOW],
        }
    }

    fn batches(&self) -> impl DoubleEndedIterator<Item = &BatchMetadata> {
        self.window.iter().flatten()
    }

    pub(crate) fn last_batch(&self) -> Option<&BatchMetadata> {
        self.batches().next_back()
    }

    /// Returns -1 in an epoch without batches.
    fn last_sequence(&self) -> Sequence {
        self.last_batch().map_or(Sequence(-1), |batch| batch.last_sequence)
    }

    pub(crate) fn add(&mut self, epoch: ProducerEpoch, batch: BatchMetadata) {
        self.enter_epoch(epoch);
        // The window fills from the end, so the oldest batch drops out at the front.
        self.window.rotate_left(1);
        self.window[WINDOW - 1] = Some(batch);
        self.last_timestamp = batch.timestamp;
    }

    fn enter_epoch(&mut self, epoch: ProducerEpoch) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.window = [None; WINDOW];
        }
    }

    fn duplicate(&self, batch: &BatchHeader, window: DuplicateWindow) -> Option<BatchMetadata> {
        let found = match window {
            DuplicateWindow::FiveBatches => {
                self.batches().find(|known| known.has_sequences_of(batch))
            }
            DuplicateWindow::LastBatch => {
                self.last_batch().filter(|known| known.has_sequences_of(batch))
            }
        };
        found.filter(|_| batch.producer_epoch == self.epoch).copied()
    }

    /// Rejects an epoch older than the producer's current one.
    fn check_epoch(&self, producer: ProducerIdAndEpoch) -> Result<(), AppendError> {
        if producer.epoch >= self.epoch {
            return Ok(());
        }
        reached!("log: refuses an older epoch of a producer");
        Err(AppendError::InvalidProducerEpoch {
            producer: producer.id,
            current: self.epoch,
            got: producer.epoch,
        })
    }

    /// Checks that a marker is neither late nor from a coordinator that was replaced.
    fn check_marker(
        &self,
        batch: &BatchHeader,
        marker: EndTransactionMarker,
        origin: AppendOrigin,
    ) -> Result<(), AppendError> {
        let producer = batch.producer_id;
        // A marker for the ongoing transaction has a higher epoch than its records. With no transaction ongoing, an
        // equal epoch is the coordinator retrying a marker whose response was lost (KAFKA-19999).
        let is_open = self.transaction_start.is_some();
        if origin == AppendOrigin::MarkerV2 && batch.producer_epoch == self.epoch && is_open {
            reached!("log: refuses a late marker while the next transaction is open");
            let current = self.epoch;
            let got = batch.producer_epoch;
            return Err(AppendError::InvalidProducerEpoch { producer, current, got });
        }
        let current = self.coordinator_epoch;
        let got = marker.coordinator_epoch;
        if got >= current {
            return Ok(());
        }
        reached!("log: refuses a marker of a replaced coordinator");
        Err(AppendError::TransactionCoordinatorFenced { producer, current, got })
    }

    /// True if the producer has an ongoing transaction in this epoch. One from an earlier epoch may already have ended.
    fn has_transaction(&self, epoch: ProducerEpoch) -> bool {
        self.transaction_start.is_some() && self.epoch == epoch
    }

    /// Checks that the batch continues the producer's sequence, as `ProducerAppendInfo.checkSequence` does.
    fn check_sequence(&self, batch: &BatchHeader) -> Result<(), AppendError> {
        let got = batch.base_sequence;
        let same_epoch = self.epoch == batch.producer_epoch;
        let last = if same_epoch { self.last_sequence() } else { Sequence(-1) };
        if got == last.plus(1) {
            Ok(())
        } else {
            reached!("log: refuses a batch that is out of sequence");
            Err(AppendError::OutOfOrderSequence { producer: batch.producer_id, last, got })
        }
    }
}

/// The producers of one partition up to an offset, and their snapshots on disk.
#[derive(Debug)]
pub(super) struct Producers {
    dir: String,
    expiration: Duration,
    policy: LogPolicy,
    entries: BTreeMap<ProducerId, ProducerEntry>,
    transactions: Transactions,
    verifications: Verifications,
    /// Offset up to which the state includes the log's batches.
    end: Offset,
    /// Offsets of the snapshot files.
    snapshots: Vec<Offset>,
}

impl Producers {
    /// Creates an empty state. `snapshots` are the offsets of the snapshot files on disk.
    pub(crate) fn new(
        dir: &str,
        expiration: Duration,
        policy: LogPolicy,
        mut snapshots: Vec<Offset>,
    ) -> Self {
        snapshots.sort_unstable();
        Producers {
            dir: dir.into(),
            expiration,
            policy,
            entries: BTreeMap::new(),
            transactions: Transactions::default(),
            verifications: Verifications::default(),
            end: Offset(0),
            snapshots,
        }
    }

    pub(crate) fn set_rules(
        &mut self,
        expiration: Duration,
        verification: TransactionVerification,
    ) {
        self.expiration = expiration;
        self.policy.transaction_verification = verification;
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn active(&self) -> impl Iterator<Item = ActiveProducer> {
        self.entries.iter().map(|(&id, entry)| ActiveProducer {
            id,
            epoch: entry.epoch,
            last_sequence: entry.last_sequence(),
            last_offset: entry.last_batch().map(|batch| batch.last_offset),
            last_timestamp: entry.last_timestamp,
            coordinator_epoch: entry.coordinator_epoch,
            transaction_start: entry.transaction_start,
        })
    }

    pub(crate) fn end(&self) -> Offset {
        self.end
    }

    pub(crate) fn set_end(&mut self, end: Offset) {
        self.end = end;
    }

    /// Checks a batch of an idempotent producer before it is appended. Returns the batch that it duplicates, if any.
    pub(crate) fn check(
        &self,
        batch: &BatchHeader,
        marker: Option<EndTransactionMarker>,
        origin: AppendOrigin,
    ) -> Result<Option<BatchMetadata>, AppendError> {
        let producer = ProducerIdAndEpoch { id: batch.producer_id, epoch: batch.producer_epoch };
        let entry = self.entries.get(&producer.id);
        if origin.is_client()
            && let Some(known) =
                entry.and_then(|entry| entry.duplicate(batch, self.policy.duplicate_window))
        {
            reached!(
                entry.and_then(ProducerEntry::last_batch) != Some(&known),
                "log: recognises a duplicate of a batch before the producer's last"
            );
            return Ok(Some(known));
        }
        if let Some(marker) = marker {
            let unknown = ProducerEntry::new(ProducerEpoch(-1));
            let entry = entry.unwrap_or(&unknown);
            entry.check_epoch(producer)?;
            return entry.check_marker(batch, marker, origin).map(|()| None);
        }
        if let Some(entry) = entry {
            entry.check_epoch(producer)?;
        }
        let is_transactional = batch.attributes.is_transactional();
        if is_transactional
            && !entry.is_some_and(|entry| entry.has_transaction(producer.epoch))
            && self.needs_verification(origin)
            && !self.verifications.is_valid(producer.id, origin.guard())
        {
            reached!(
                origin.guard().is_some(),
                "log: refuses a batch whose transaction ended during its verification"
            );
            let reason = "the record is not part of an open transaction";
            return Err(AppendError::InvalidTransactionState { producer: producer.id, reason });
        }
        if origin.is_client() {
            self.check_sequence(entry, batch)?;
        }
        if !is_transactional && entry.is_some_and(|entry| entry.transaction_start.is_some()) {
            let reason = "its transaction is open, so it must write transactionally";
            return Err(AppendError::InvalidTransactionState { producer: producer.id, reason });
        }
        Ok(None)
    }

    /// The broker's own coordinator is trusted, unless it has begun a verification.
    fn needs_verification(&self, origin: AppendOrigin) -> bool {
        self.policy.transaction_verification == TransactionVerification::On
            && origin != AppendOrigin::Coordinator
    }

    fn check_sequence(
        &self,
        entry: Option<&ProducerEntry>,
        batch: &BatchHeader,
    ) -> Result<(), AppendError> {
        let producer = batch.producer_id;
        let got = batch.base_sequence;
        let is_unknown = entry.is_none_or(|entry| entry.last_batch().is_none());
        if let Some(verification) = self.verifications.get(producer) {
            let lowest = verification.lowest_sequence;
            if got > lowest {
                let last = Sequence(lowest.0.saturating_sub(1));
                return Err(AppendError::OutOfOrderSequence { producer, last, got });
            }
            if verification.supports_epoch_bump && is_unknown && got.0 != 0 {
                return Err(AppendError::OutOfOrderSequence { producer, last: Sequence(-1), got });
            }
        }
        match entry {
            Some(entry) => entry.check_sequence(batch),
            None if self.begins_at_zero() && got.0 != 0 => {
                Err(AppendError::OutOfOrderSequence { producer, last: Sequence(-1), got })
            }
            None => Ok(()),
        }
    }

    /// True if the first batch of a producer without state must have sequence 0.
    fn begins_at_zero(&self) -> bool {
        match self.policy.first_sequence_on_empty_state {
            FirstSequenceOnEmptyState::Any => false,
            FirstSequenceOnEmptyState::ZeroInEmptyLog => self.end == Offset(0),
            FirstSequenceOnEmptyState::Zero => true,
        }
    }

    /// Begins to verify a transaction, unless it is open here already: see [`Log::start_verification`].
    ///
    /// [`Log::start_verification`]: super::Log::start_verification
    pub(crate) fn start_verification(
        &mut self,
        producer: ProducerIdAndEpoch,
        first: Sequence,
        supports_epoch_bump: bool,
        now: WallTime,
    ) -> Result<Option<VerificationGuard>, AppendError> {
        // Under `transaction.version` 2 the same request also adds the partition to the transaction, so it cannot be
        // skipped.
        if self.policy.transaction_verification == TransactionVerification::Off
            && !supports_epoch_bump
        {
            return Ok(None);
        }
        if let Some(entry) = self.entries.get(&producer.id) {
            entry.check_epoch(producer)?;
            if entry.has_transaction(producer.epoch) {
                return Ok(None);
            }
        }
        Ok(Some(self.verifications.start(producer, first, supports_epoch_bump, now)))
    }

    /// Adds a batch that is in the log to the producers' state. Returns the transaction that it aborts, if any.
    pub(crate) fn update(
        &mut self,
        batch: &BatchHeader,
        marker: Option<EndTransactionMarker>,
    ) -> Option<AbortedTransaction> {
        self.end = batch.next_offset();
        if !batch.has_producer_id() {
            return None;
        }
        let is_transactional = batch.attributes.is_transactional();
        if is_transactional {
            self.verifications.on_append(batch);
        }
        if batch.attributes.is_control() {
            // Compaction can empty a control batch that it has to retain. The whole transaction is gone by then.
            return self.end_transaction(batch, marker?);
        }
        let entry = self
            .entries
            .entry(batch.producer_id)
            .or_insert_with(|| ProducerEntry::new(batch.producer_epoch));
        let metadata = BatchMetadata {
            last_sequence: batch.last_sequence(),
            last_offset: batch.last_offset(),
            offset_delta: batch.last_offset_delta,
            timestamp: batch.max_timestamp,
        };
        entry.add(batch.producer_epoch, metadata);
        if is_transactional && entry.transaction_start.is_none() {
            entry.transaction_start = Some(batch.base_offset);
            self.transactions.begin(batch.base_offset);
        }
        None
    }

    fn end_transaction(
        &mut self,
        batch: &BatchHeader,
        marker: EndTransactionMarker,
    ) -> Option<AbortedTransaction> {
        let entry = self
            .entries
            .entry(batch.producer_id)
            .or_insert_with(|| ProducerEntry::new(batch.producer_epoch));
        // `ProducerStateEntry.update` keeps the window if the marker has the same epoch.
        entry.enter_epoch(batch.producer_epoch);
        entry.coordinator_epoch = marker.coordinator_epoch;
        entry.last_timestamp = batch.max_timestamp;
        reached!(
            entry.transaction_start.is_none(),
            "log: takes a marker without an open transaction"
        );
        let first_offset = entry.transaction_start.take()?;
        let last_offset = batch.base_offset;
        let last_stable_offset = self.transactions.end(first_offset, last_offset);
        (marker.result == TransactionResult::Abort).then_some(AbortedTransaction {
            producer_id: batch.producer_id,
            first_offset,
            last_offset,
            last_stable_offset,
        })
    }

    pub(crate) fn on_high_watermark_updated(&mut self, high_watermark: Offset) {
        self.transactions.on_high_watermark_updated(high_watermark);
    }

    pub(crate) fn first_unstable_offset(&self) -> Option<Offset> {
        self.transactions.first_unstable_offset()
    }

    /// Drops producers whose records are all before `start`, under [`ProducerStateRetention::WithRecords`].
    pub(crate) fn on_log_start_advanced(&mut self, start: Offset) {
        if self.policy.producer_state_retention == ProducerStateRetention::UntilExpiration {
            return;
        }
        let transactions = &mut self.transactions;
        self.entries.retain(|_, entry| {
            let stays = entry.last_batch().is_some_and(|batch| batch.last_offset >= start);
            if let Some(first) = entry.transaction_start.filter(|_| !stays) {
                transactions.forget(first);
            }
            stays
        });
    }

    /// Returns the last record of each producer.
    pub(crate) fn last_records(&self) -> BTreeMap<ProducerId, LastRecord> {
        let last = self.entries.iter().map(|(id, entry)| match entry.last_batch() {
            Some(batch) => (*id, LastRecord::At(batch.last_offset)),
            None => (*id, LastRecord::Marker(entry.epoch)),
        });
        last.collect()
    }

    /// Removes and returns the producers that wrote nothing for `producer.id.expiration.ms`.
    pub(crate) fn remove_expired(&mut self, now: WallTime) -> Vec<ProducerId> {
        let expiration = self.expiration;
        self.verifications.remove_expired(now, expiration);
        let expired = self.entries.iter().filter(|(_, entry)| is_expired(entry, now, expiration));
        let expired = Vec::from_iter(expired.map(|(id, _)| *id));
        expired.iter().for_each(|id| _ = self.entries.remove(id));
        expired
    }

    /// Loads the latest valid snapshot at or before `at_most`, and returns its offset. If there is none, the state
    /// starts empty at `otherwise`. Corrupt snapshots are deleted.
    pub(crate) fn reload(
        &mut self,
        disk: &dyn Disk,
        at_most: Offset,
        otherwise: Offset,
        now: WallTime,
    ) -> Result<Option<Offset>> {
        self.forget_all();
        while let Some(&offset) = self.snapshots.iter().rev().find(|&&offset| offset <= at_most) {
            let path = self.path(offset);
            let bytes = read_file(disk, &path).map_err(LogError::io("read", &path))?;
            if let Some(producers) = snapshot::decode(&bytes) {
                let expiration = self.expiration;
                let alive =
                    producers.into_iter().filter(|(_, entry)| !is_expired(entry, now, expiration));
                self.entries = alive.collect();
                for first in self.entries.values().filter_map(|entry| entry.transaction_start) {
                    reached!("log: restores an open transaction from a snapshot");
                    self.transactions.begin(first);
                }
                self.end = offset;
                return Ok(Some(offset));
            }
            self.remove_snapshots(disk, |damaged| damaged == offset)?;
        }
        self.end = otherwise;
        Ok(None)
    }

    pub(crate) fn newest_snapshot(&self) -> Option<Offset> {
        self.snapshots.last().copied()
    }

    /// Writes a snapshot of the state at [`Producers::end`] unless it exists, and returns the file to sync.
    pub(crate) fn take_snapshot(&mut self, disk: &dyn Disk) -> Result<Option<DirtyFile>> {
        if self.snapshots.last().is_some_and(|&last| last >= self.end) || self.end == Offset(0) {
            return Ok(None);
        }
        let path = self.path(self.end);
        let bytes = snapshot::encode(self.entries.iter().map(|(&id, entry)| (id, entry)));
        let file = disk.open(&path, OpenMode::Truncate).map_err(LogError::io("create", &path))?;
        file.write_at(0, &bytes).map_err(LogError::io("write", &path))?;
        self.snapshots.push(self.end);
        Ok(Some((path, file)))
    }

    /// Deletes the snapshots whose offset matches `should_delete`.
    pub(crate) fn remove_snapshots(
        &mut self,
        disk: &dyn Disk,
        should_delete: impl Fn(Offset) -> bool,
    ) -> Result<()> {
        for path in self.forget_snapshots(should_delete) {
            disk.remove(&path).map_err(LogError::io("remove", &path))?;
        }
        Ok(())
    }

    /// Stops tracking the snapshots whose offset matches `should_delete`, and returns their paths for the caller to delete.
    pub(crate) fn forget_snapshots(
        &mut self,
        should_delete: impl Fn(Offset) -> bool,
    ) -> Vec<String> {
        let (gone, kept): (Vec<Offset>, _) =
            self.snapshots.iter().partition(|&&offset| should_delete(offset));
        self.snapshots = kept;
        gone.into_iter().map(|offset| self.path(offset)).collect()
    }

    /// Removes all state; the log restarts at `offset`.
    pub(crate) fn clear(&mut self, disk: &dyn Disk, offset: Offset) -> Result<()> {
        self.forget_all();
        self.end = offset;
        self.remove_snapshots(disk, |_| true)
    }

    fn forget_all(&mut self) {
        self.entries.clear();
        self.transactions = Transactions::default();
    }

    fn path(&self, offset: Offset) -> String {
        format!("{}/{:020}.snapshot", self.dir, offset.0)
    }
}

fn is_expired(entry: &ProducerEntry, now: WallTime, expiration: Duration) -> bool {
    let idle = i128::from(now.0) - i128::from(entry.last_timestamp.0);
    entry.transaction_start.is_none() && idle >= expiration.as_millis() as i128
}
