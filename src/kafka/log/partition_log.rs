//! The log of one partition: its state and the questions about it. Its actions are in `append`, `read`, `flush`,
//! `truncate`, `retention` and `loader`.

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

/// How the log's last process stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shutdown {
    /// [`Log::close_clean`] ran and everything was synced, so nothing needs to be recovered.
    Clean,
    /// The last process may have left writes unfinished.
    Unclean,
}

/// The broker's knowledge of a log before opening it, from its checkpoints.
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

/// One partition's log.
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

    /// Returns the topic's settings as they count now.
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

    /// Returns the first offset readers may ask for.
    pub fn start_offset(&self) -> Offset {
        self.start
    }

    /// Returns the offset the next record gets.
    pub fn end_offset(&self) -> Offset {
        self.end
    }

    /// Returns the end of the committed records, as far as this replica knows.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Moves the high watermark, kept within the log, and returns it.
    pub fn set_high_watermark(&mut self, offset: Offset) -> Offset {
        self.high_watermark = offset.clamp(self.start, self.end);
        self.producers.high_watermark_moved(self.high_watermark);
        self.check_invariants();
        self.high_watermark
    }

    /// Returns the offset before which every transaction has ended, with a marker below the high watermark. It is the high
    /// watermark if no transaction is in the way.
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

    /// Returns the bytes of all segments, without indexes.
    pub fn size(&self) -> u64 {
        total_size(&self.segments)
    }

    /// Returns the base offsets of the segments, oldest first.
    pub fn segment_bases(&self) -> impl ExactSizeIterator<Item = Offset> {
        self.segments.iter().map(|segment| segment.base)
    }

    /// Returns those producers, by id.
    pub fn active_producers(&self) -> impl Iterator<Item = ActiveProducer> {
        self.producers.active()
    }

    /// Returns the offsets of the markers in the index of aborted transactions, ascending.
    pub fn abort_markers(&self) -> impl Iterator<Item = Offset> {
        let entries = self.segments.iter().flat_map(|segment| segment.aborted.entries());
        entries.map(|aborted| aborted.last_offset)
    }

    /// Begins to verify a transaction before a client's first append to it. Returns `None` if the transaction is open
    /// here already, or this log needs no verification.
    ///
    /// The caller asks the transaction coordinator and then appends with [`AppendOrigin::Verified`]. `first` is the
    /// sequence of the batch. `supports_epoch_bump` is true for clients with `transaction.version` 2.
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

    /// Forgets producers idle for `producer.id.expiration.ms`; the broker calls it every
    /// `producer.id.expiration.check.interval.ms`.
    pub fn remove_expired_producers(&mut self, now: WallTime) {
        self.producers.remove_expired(now);
    }

    /// Returns the last leader epoch with its first offset.
    pub fn latest_epoch(&self) -> Option<EpochEntry> {
        self.epochs.latest()
    }

    /// Returns the epoch that wrote `offset`.
    pub fn epoch_for(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs.epoch_for(offset)
    }

    /// Answers OffsetForLeaderEpoch: the largest epoch up to `epoch`, and where it ended.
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

    /// Ends the log: from here on it changes no file, not even through a flush that is under way. The partition was
    /// deleted, and another one may get its directory's name.
    pub fn abandon(&mut self) {
        self.poisoned = true;
        self.flush.abandon();
    }

    pub(super) fn check_usable(&self) -> Result<()> {
        if self.poisoned { Err(LogError::Poisoned { dir: self.dir.clone() }) } else { Ok(()) }
    }

    /// Runs a change of files. After a failure the log is poisoned, because the contents of the disk are unknown.
    pub(super) fn changing<T>(&mut self, change: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.check_usable()?;
        let result = change(self);
        self.poisoned = result.is_err();
        self.check_invariants();
        result
    }

    /// Checks the offsets, and the segments at both ends, because only a cleaning changes others. A failed change may
    /// have stopped halfway.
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
