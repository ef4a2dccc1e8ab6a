//! Flushing. A flush is split into begin, sync and done, so that the log is not locked during disk I/O.
//!
//! As in Kafka, an append alone is not durable: `flush.messages` and `flush.ms` are unlimited by default. A rolled
//! segment and its producer snapshot are flushed soon after the roll.
//!
//! `flush.messages` applies to every replica. A leader acknowledges a batch, and a follower fetches the next one, only
//! once the records are synced. Both check [`Log::acknowledged_end`].

use std::sync::{
    Weak,
    atomic::{AtomicBool, Ordering},
};

use retrial_env::Instant;

use super::{
    checkpoint::{Durable, parent, replace},
    epochs::{self, Change},
    error::{LogError, Result},
    partition_log::Log,
    policy::{EpochCheckpointFsync, LogPolicy, SegmentDirFsync, TruncationFsync},
    segment::DirtyFile,
};
use crate::prelude::*;

/// Tracks what is not durable yet. Each segment also tracks its own dirty files.
pub(super) struct FlushState {
    /// All records before it are durable.
    recovery_point: Offset,
    last_flush: Instant,
    /// End of the last append that `flush.messages` requires to be synced.
    required: Offset,
    /// Segments below this base offset have been rolled but not flushed.
    rolled: Option<Offset>,
    snapshots: Vec<DirtyFile>,
    /// Files were created, renamed or removed.
    directory_changed: bool,
    /// The directory's own entry may not be durable: this process, or an earlier one that was killed, may have just
    /// created it. Kafka relies on the file system's journal for this.
    directory_may_be_new: bool,
    /// Counts truncations: a flush begun before one does not cover records written after it.
    truncations: u64,
    /// Number of truncations that the stored recovery point accounts for.
    truncations_stored: u64,
    /// Flushes in progress. Their files are not durable yet, so a later flush syncs them too.
    in_flight: SortedMap<u64, Work>,
    next_id: u64,
    /// Held while a flush replaces `leader-epoch-checkpoint`, because two concurrent replacements could overwrite each
    /// other.
    epochs_in_flight: Weak<InProgress>,
    /// All records before it are synced, but `leader-epoch-checkpoint` may still lack some of their epochs.
    synced: Offset,
    /// Once set, nothing may be written, not even by flushes in progress.
    abandoned: Arc<AtomicBool>,
}

/// The files that one flush syncs.
#[derive(Clone)]
struct Work {
    upto: Offset,
    files: Vec<DirtyFile>,
    sync_dir: bool,
    sync_parent: bool,
    truncations: u64,
}

impl Work {
    fn include(&mut self, other: &Work) {
        for file in &other.files {
            if !self.files.iter().any(|(path, _)| *path == file.0) {
                self.files.push(file.clone());
            }
        }
        self.sync_dir |= other.sync_dir;
        self.sync_parent |= other.sync_parent;
    }
}

impl FlushState {
    pub(crate) fn new(recovery_point: Offset, now: Instant) -> Self {
        FlushState {
            recovery_point,
            last_flush: now,
            required: Offset(0),
            rolled: None,
            snapshots: Vec::new(),
            directory_changed: true,
            directory_may_be_new: true,
            truncations: 0,
            truncations_stored: 0,
            in_flight: SortedMap::new(),
            next_id: 0,
            epochs_in_flight: Weak::new(),
            synced: recovery_point,
            abandoned: Arc::default(),
        }
    }

    pub(crate) fn abandon(&self) {
        self.abandoned.store(true, Ordering::Relaxed);
    }

    /// Returns the offset before which all records are durable or being flushed.
    fn begun(&self) -> Offset {
        let mut begun = self.recovery_point.max(self.synced);
        for work in self.in_flight.values() {
            if work.truncations == self.truncations {
                begun = begun.max(work.upto);
            }
        }
        begun
    }

    pub(crate) fn set_recovery_point(&mut self, offset: Offset) {
        self.recovery_point = offset;
        self.synced = offset;
    }

    pub(crate) fn on_roll(&mut self, base: Offset, snapshot: Option<DirtyFile>) {
        self.rolled = Some(base);
        self.snapshots.extend(snapshot);
        self.directory_changed = true;
    }

    pub(crate) fn add_snapshot(&mut self, snapshot: Option<DirtyFile>) {
        self.snapshots.extend(snapshot);
        self.directory_changed = true;
    }

    /// Returns how often the log was truncated.
    pub(crate) fn truncations(&self) -> u64 {
        self.truncations
    }

    /// Notes that files were created or removed.
    pub(crate) fn on_files_changed(&mut self) {
        self.directory_changed = true;
    }

    pub(crate) fn on_truncation(&mut self, end: Offset) {
        self.truncations += 1;
        self.recovery_point = self.recovery_point.min(end);
        self.required = self.required.min(end);
        self.synced = self.synced.min(end);
        self.rolled = self.rolled.filter(|&base| base <= end);
        self.directory_changed = true;
    }
}

/// Returns how durable a flush makes new and renamed files.
fn directory_durable(policy: LogPolicy) -> Durable {
    match policy.segment_dir_fsync {
        SegmentDirFsync::On => Durable::ContentsAndName,
        SegmentDirFsync::Off => Durable::Contents,
    }
}

/// Returns how durable a flush makes `leader-epoch-checkpoint` after this kind of change.
fn epochs_durable(policy: LogPolicy, change: Change) -> Durable {
    match (policy.epoch_checkpoint_fsync, change) {
        (EpochCheckpointFsync::Off, Change::Truncated) => Durable::Nothing,
        (EpochCheckpointFsync::On, _) | (_, Change::Renewed) => Durable::ContentsAndName,
    }
}

/// A token that is dropped with its flush, even if the flush is cancelled.
struct InProgress;

/// Sequence number of a truncation of a log.
#[derive(Clone, Copy, Debug)]
pub struct Truncation(u64);

/// A flush in progress. Call [`PendingFlush::sync`] without holding the log, then [`Log::complete_flush`] with the result.
/// Several flushes may be in progress at once.
#[must_use]
pub struct PendingFlush {
    id: u64,
    disk: Arc<dyn Disk>,
    dir: String,
    work: Work,
    epochs: Option<(String, Durable, Arc<InProgress>)>,
    abandoned: Arc<AtomicBool>,
}

impl PendingFlush {
    /// Returns the offset before which all records are synced once this is done.
    pub fn upto(&self) -> Offset {
        self.work.upto
    }

    /// Makes the flush's files durable. It needs no access to the log.
    pub async fn sync(&self) -> Result<()> {
        for (path, file) in &self.work.files {
            file.sync().await.map_err(LogError::io("sync", path))?;
        }
        let (late, early) = match &self.epochs {
            // Replace it last, or the directory sync for the segments would make its name durable too.
            Some((text, durable @ Durable::Nothing, _)) => (Some((text, *durable)), None),
            Some((text, durable, _)) => (None, Some((text, *durable))),
            None => (None, None),
        };
        self.replace_epochs(early).await?;
        if self.work.sync_dir {
            let synced = self.disk.sync_dir(&self.dir).await;
            synced.map_err(LogError::io("sync", &self.dir))?;
        }
        if self.work.sync_parent {
            let synced = self.disk.sync_dir(parent(&self.dir)).await;
            synced.map_err(LogError::io("sync the parent of", &self.dir))?;
        }
        self.replace_epochs(late).await
    }

    async fn replace_epochs(&self, file: Option<(&String, Durable)>) -> Result<()> {
        let Some((text, durable)) = file else { return Ok(()) };
        let path = format!("{}/{}", self.dir, epochs::FILE_NAME);
        // The directory of that name may belong to another log by now.
        if self.abandoned.load(Ordering::Relaxed) {
            let source = io::Error::other("the log was abandoned");
            return Err(LogError::Io { action: "replace", path, source });
        }
        let replaced = replace(self.disk.as_ref(), &path, text.as_bytes(), durable).await;
        replaced.map_err(LogError::io("replace", &path))
    }
}

impl Log {
    /// Returns the offset before which all records are durable; the broker stores it in
    /// `recovery-point-offset-checkpoint`.
    pub fn recovery_point(&self) -> Offset {
        self.flush.recovery_point
    }

    /// True if a truncation must be durable before anything is written over it.
    pub fn syncs_truncations(&self) -> bool {
        self.policy.truncation_fsync == TruncationFsync::On
    }

    /// Returns the latest truncation if the recovery point has not been checkpointed since. Until it is, a restart
    /// would trust the truncated range.
    pub fn unstored_truncation(&self) -> Option<Truncation> {
        let FlushState { truncations, truncations_stored, .. } = self.flush;
        (truncations > truncations_stored).then_some(Truncation(truncations))
    }

    /// Records that the recovery point was checkpointed after this truncation.
    pub fn on_truncation_stored(&mut self, Truncation(number): Truncation) {
        self.flush.truncations_stored = self.flush.truncations_stored.max(number);
    }

    /// True if a restart would have nothing to recover, in the log or in `leader-epoch-checkpoint`.
    pub fn is_durable(&self) -> bool {
        self.flush.recovery_point == self.end && self.epochs.is_written()
    }

    /// True if a background flush is due: after a roll, or because the leader epochs changed.
    pub fn needs_flush(&self) -> bool {
        let epochs = self.epochs.is_dirty() && self.flush.epochs_in_flight.strong_count() == 0;
        (self.flush.rolled.is_some() || epochs) && !self.poisoned
    }

    /// True if `flush.ms` has passed since the last flush, and there is something to flush.
    ///
    /// Kafka checks this only every `log.flush.scheduler.interval.ms`, which is never by default
    /// (`LogManager.flushDirtyLogs`).
    pub fn flush_interval_elapsed(&self, now: Instant) -> bool {
        let Some(interval) = self.config.flush_interval else { return false };
        self.end > self.flush.begun()
            && now.since(self.flush.last_flush) >= interval
            && !self.poisoned
    }

    /// True if the records from `durable` to the log end offset reach `flush.messages`.
    pub(super) fn flush_messages_reached(&self, durable: Offset) -> bool {
        let limit =
            self.config.flush_messages.map(|limit| i64::try_from(limit).unwrap_or(i64::MAX));
        limit.is_some_and(|limit| self.end - durable >= limit.max(1))
    }

    /// True if the last append must be durable before it is acknowledged or read.
    ///
    /// In Kafka an append syncs under the log's lock, and the next append waits for that lock. So the high watermark
    /// never passes records whose sync is in progress. Here the log is not held during disk I/O, so records appended in
    /// the meantime must wait for a sync too.
    pub(super) fn must_flush_append(&mut self) -> bool {
        if self.flush_messages_reached(self.flush.begun()) {
            self.flush.required = self.end;
        }
        self.flush.required > self.flush.recovery_point
    }

    /// True if nothing may be acknowledged, and nothing more fetched from a leader, before the next sync.
    pub fn awaits_sync(&self) -> bool {
        self.acknowledged_end() < self.end
    }

    /// Returns the offset up to which the log may be acknowledged: its end, or the recovery point while
    /// `flush.messages` waits for a sync.
    pub fn acknowledged_end(&self) -> Offset {
        let FlushState { required, recovery_point, .. } = self.flush;
        if required > recovery_point { recovery_point } else { self.end }
    }

    /// Begins a flush of rolled segments and new leader epochs, if one is due.
    pub fn due_flush(&mut self) -> Option<PendingFlush> {
        // If only epochs are to be stored, no segment is synced.
        self.needs_flush().then(|| self.flush_upto(self.flush.rolled.unwrap_or_default()))
    }

    /// Begins a flush of the whole log.
    pub fn begin_flush(&mut self) -> PendingFlush {
        self.flush_upto(self.end)
    }

    /// Begins a flush of the records before `upto`.
    fn flush_upto(&mut self, upto: Offset) -> PendingFlush {
        let mut files = std::mem::take(&mut self.flush.snapshots);
        for segment in self.segments.iter_mut().filter(|segment| segment.base <= upto) {
            // A flush that ends where the active segment begins leaves that segment out. A flush of the whole log
            // includes it, because its file must exist durably too.
            if segment.base < upto || upto == self.end {
                files.extend(segment.take_dirty());
            }
        }
        let directory = directory_durable(self.policy);
        let state = &mut self.flush;
        state.rolled = state.rolled.filter(|&base| base > upto);
        let changed = std::mem::take(&mut state.directory_changed);
        let mut work = Work {
            upto,
            files,
            sync_dir: changed && directory == Durable::ContentsAndName,
            sync_parent: std::mem::take(&mut state.directory_may_be_new),
            truncations: state.truncations,
        };
        for other in state.in_flight.values() {
            work.include(other);
        }
        let id = state.next_id;
        state.next_id += 1;
        state.in_flight.insert(id, work.clone());
        let mut epochs = None;
        if state.epochs_in_flight.strong_count() == 0 {
            self.epochs.on_write_abandoned();
            epochs = self.epochs.take_dirty().map(|(text, change)| {
                let in_progress = Arc::new(InProgress);
                state.epochs_in_flight = Arc::downgrade(&in_progress);
                (text, epochs_durable(self.policy, change).min(directory), in_progress)
            });
        }
        PendingFlush {
            id,
            disk: self.disk.clone(),
            dir: self.dir.clone(),
            work,
            epochs,
            abandoned: self.flush.abandoned.clone(),
        }
    }

    /// Returns the offset before which this process has synced the log.
    pub fn synced_end(&self) -> Offset {
        self.flush.synced
    }

    /// Completes a flush: advances the recovery point on success, and poisons the log on failure.
    pub fn complete_flush(
        &mut self,
        pending: PendingFlush,
        result: Result<()>,
        now: Instant,
    ) -> Result<()> {
        self.mutate(|log| {
            result?;
            let state = &mut log.flush;
            state.in_flight.remove(&pending.id);
            if pending.epochs.is_some() {
                log.epochs.on_written();
            }
            if pending.work.truncations == state.truncations {
                state.synced = state.synced.max(pending.work.upto);
            }
            // The recovery point never passes a leader epoch that is not yet in `leader-epoch-checkpoint`.
            let known = state.synced.min(log.epochs.written_upto());
            state.recovery_point = state.recovery_point.max(known);
            state.last_flush = now;
            Ok(())
        })
    }

    /// Prepares a clean shutdown: completes the indexes, writes a producer snapshot, and begins to flush everything.
    /// After that flush nothing may be appended, and the broker stores its checkpoints and `.kafka_cleanshutdown`.
    pub fn close_clean(&mut self) -> Result<PendingFlush> {
        self.mutate(|log| {
            log.active().seal()?;
            let snapshot = log.producers.take_snapshot(log.disk.as_ref())?;
            log.flush.add_snapshot(snapshot);
            Ok(log.begin_flush())
        })
    }
}
