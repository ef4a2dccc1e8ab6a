//! The state and accessors of a partition's log. Its operations are in `append`, `read`, `flush`, `truncate`,
//! `retention` and `loader`.

use retrial_env::Instant;

use super::{
    epochs::{EpochEntry, LeaderEpochs},
    error::{AppendError, LogError, Result},
    flush::FlushState,
    policy::{HighWatermarkCheckpoint, LogPolicy},
    producers::{ActiveProducer, Producers},
    segment::{Segment, total_size},
    verification::VerificationGuard,
};
use crate::prelude::*;

/// How the broker last shut down.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shutdown {
    /// [`Log::close_clean`] ran and everything was synced, so nothing needs to be recovered.
    Clean,
    /// The broker crashed or was killed, and may have left incomplete writes.
    Unclean,
}

/// Inputs for [`Log::open`], mostly from the broker's checkpoint files.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct OpenOptions {
    /// All records before it were synced; from `recovery-point-offset-checkpoint`, 0 if unknown.
    pub recovery_point: Offset,
    /// From `log-start-offset-checkpoint`, 0 if unknown.
    pub log_start: Offset,
    pub shutdown: Shutdown,
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration: Duration,
    pub wall_time: WallTime,
    pub now: Instant,
    pub policy: LogPolicy,
}

/// The log of one partition. Its invariants:
///
/// - `log start <= high watermark <= end`, `recovery point <= end`.
/// - There is always a segment; appends go to the last one.
/// - Segments are sorted by base offset, and a segment's offsets are below the next segment's base.
/// - The first segment begins at the log start or before it. No leader epoch begins after the end.
/// - After a failed write or sync, or after [`Log::abandon`], every call that changes files fails with
///   [`LogError::Poisoned`].
pub struct Log {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: String,
    pub(super) config: Arc<TopicConfig>,
    pub(super) policy: LogPolicy,
    pub(super) segments: Vec<Segment>,
    pub(super) start: Offset,
    pub(super) end: Offset,
    pub(super) high_watermark: Offset,
    pub(super) epochs: LeaderEpochs,
    pub(super) producers: Producers,
    pub(super) flush: FlushState,
    /// Paths of files renamed to `.deleted`, until [`Log::take_deleted`] returns them.
    pub(super) deleted: Vec<String>,
    /// Buffer in which a batch gets its offset before it is written; kept to save the allocation.
    pub(super) scratch: Vec<u8>,
    pub(super) poisoned: bool,
}

impl Log {
    /// Returns the partition's directory.
    pub fn dir(&self) -> &str {
        &self.dir
    }

    /// Returns the current topic configuration.
    pub fn config(&self) -> &Arc<TopicConfig> {
        &self.config
    }

    /// Applies a change of the topic's settings; existing segments keep their index sizes.
    pub fn set_config(&mut self, config: Arc<TopicConfig>) {
        self.config = config;
    }

    /// Applies changes of `producer.id.expiration.ms` and `transaction.partition.verification.enable`.
    pub fn set_producer_rules(
        &mut self,
        expiration: Duration,
        verification: super::TransactionVerification,
    ) {
        self.producers.set_rules(expiration, verification);
    }

    /// Returns the log start offset: the first offset that can be fetched.
    pub fn start_offset(&self) -> Offset {
        self.start
    }

    /// Returns the log end offset: the offset that the next record will get.
    pub fn end_offset(&self) -> Offset {
        self.end
    }

    /// Returns the end of the committed records, as far as this replica knows.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Sets the high watermark, clamped to the log's range, and returns the new value.
    pub fn set_high_watermark(&mut self, offset: Offset) -> Offset {
        self.high_watermark = offset.clamp(self.start, self.end);
        self.producers.on_high_watermark_updated(self.high_watermark);
        self.check_invariants();
        self.high_watermark
    }

    /// Returns the last stable offset: all transactions before it have a marker below the high watermark. Without an
    /// undecided transaction it equals the high watermark.
    pub fn last_stable_offset(&self) -> Offset {
        let unstable = self.producers.first_unstable_offset();
        unstable.map_or(self.high_watermark, |first| first.clamp(self.start, self.high_watermark))
    }

    /// Restores a newly opened log's high watermark from the value in `replication-offset-checkpoint`, and returns it.
    pub fn restore_high_watermark(&mut self, checkpointed: Offset) -> Offset {
        match self.policy.high_watermark_checkpoint {
            HighWatermarkCheckpoint::Kept => self.set_high_watermark(checkpointed),
            HighWatermarkCheckpoint::ResetAtStart => self.set_high_watermark(self.start),
        }
    }

    /// Returns the total size of the segments in bytes, excluding indexes.
    pub fn size(&self) -> u64 {
        total_size(&self.segments)
    }

    /// Returns the base offsets of the segments, oldest first.
    pub fn segment_bases(&self) -> impl ExactSizeIterator<Item = Offset> {
        self.segments.iter().map(|segment| segment.base)
    }

    /// Returns the producers that have state in this log, ordered by id.
    pub fn active_producers(&self) -> impl Iterator<Item = ActiveProducer> {
        self.producers.active()
    }

    /// Returns the offsets of the markers in the index of aborted transactions, ascending.
    pub fn abort_markers(&self) -> impl Iterator<Item = Offset> {
        let entries = self.segments.iter().flat_map(|segment| segment.aborted.entries());
        entries.map(|aborted| aborted.last_offset)
    }

    /// Starts verifying a transaction before a client's first append to it (KIP-890). Returns `None` if the transaction
    /// is already ongoing in this partition, or if verification is disabled.
    ///
    /// The caller queries the transaction coordinator and then appends with [`AppendOrigin::Verified`]. `first` is the
    /// batch's base sequence. `supports_epoch_bump` is true for clients with `transaction.version` 2.
    ///
    /// # Errors
    ///
    /// [`AppendError::InvalidProducerEpoch`] if the producer has been fenced.
    ///
    /// [`AppendOrigin::Verified`]: super::AppendOrigin::Verified
    pub fn start_verification(
        &mut self,
        producer: ProducerIdAndEpoch,
        first: Sequence,
        supports_epoch_bump: bool,
        now: WallTime,
    ) -> Result<Option<VerificationGuard>, AppendError> {
        self.producers.start_verification(producer, first, supports_epoch_bump, now)
    }

    /// Expires producers that have been idle for `producer.id.expiration.ms`, and returns them. The broker calls it every
    /// `producer.id.expiration.check.interval.ms`.
    pub fn remove_expired_producers(&mut self, now: WallTime) -> Vec<retrial_types::ProducerId> {
        self.producers.remove_expired(now)
    }

    /// Returns the last leader epoch with its first offset.
    pub fn latest_epoch(&self) -> Option<EpochEntry> {
        self.epochs.latest()
    }

    /// Returns the leader epoch in which `offset` was written.
    pub fn epoch_for(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.epoch_for(offset)
    }

    /// Returns the OffsetForLeaderEpoch result: the largest epoch up to `epoch`, and its end offset.
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.epochs.end_offset_for(epoch, self.end)
    }

    /// Marks where a new leader's epoch begins, before the leader writes anything.
    pub fn assign_epoch(&mut self, epoch: LeaderEpoch) {
        self.epochs.assign(epoch, self.end);
    }

    pub(super) fn active(&mut self) -> &mut Segment {
        self.segments.last_mut().expect("a log has an active segment")
    }

    /// Returns the slot of the segment that may hold `offset`.
    pub(super) fn slot_of(&self, offset: Offset) -> usize {
        self.segments.partition_point(|segment| segment.base <= offset).saturating_sub(1)
    }

    /// Stops all further file changes, including those of flushes in progress. Used when the partition is deleted,
    /// since a new partition may reuse its directory name.
    pub fn abandon(&mut self) {
        self.poisoned = true;
        self.flush.abandon();
    }

    pub(super) fn check_usable(&self) -> Result<()> {
        if self.poisoned { Err(LogError::Poisoned { dir: self.dir.clone() }) } else { Ok(()) }
    }

    /// Runs an operation that modifies files. A failure poisons the log, because the state of the disk is then unknown.
    pub(super) fn mutate<T>(&mut self, change: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.check_usable()?;
        let result = change(self);
        self.poisoned = result.is_err();
        self.check_invariants();
        result
    }

    /// Asserts the invariants on the offsets and on the segments at both ends; only compaction changes the others. A
    /// poisoned log is skipped, because the failed operation may have stopped halfway.
    pub(super) fn check_invariants(&self) {
        if self.poisoned {
            return;
        }
        let Log { dir, start, end, high_watermark, .. } = self;
        assert!(
            start <= high_watermark && high_watermark <= end,
            "{dir} has records from {start} to {end}, and the high watermark {high_watermark}"
        );
        let recovery_point = self.recovery_point();
        assert!(recovery_point <= *end, "{dir} ends at {end}, but is synced to {recovery_point}");
        let mut newest = self.segments.iter().map(|segment| segment.base).rev();
        let active = newest.next().expect("a log has an active segment");
        let before = newest.next();
        assert!(before.is_none_or(|before| before < active), "{dir}: {active} follows {before:?}");
        let first = self.segments[0].base;
        assert!(
            first <= *start && active <= *end,
            "{dir} has records from {start} to {end}, but segments from {first} to {active}"
        );
        let epoch = self.epochs.latest();
        assert!(epoch.is_none_or(|epoch| epoch.start <= *end), "{dir} ends at {end}: {epoch:?}");
    }
}
