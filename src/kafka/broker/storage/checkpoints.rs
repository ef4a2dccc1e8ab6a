//! The four checkpoint files of the log directory: recovery points, high watermarks, log start offsets and cleaner
//! offsets.
//!
//! Only this module reads and writes them.

use retrial_log::{load_offsets, store_offsets};

use crate::prelude::*;
use crate::{
    context::Context,
    partition::{partitions::Partitions, shared::Truncations},
};

const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
const LOG_STARTS: &str = "log-start-offset-checkpoint";
const CLEANED: &str = "cleaner-offset-checkpoint";

type Offsets = SortedMap<TopicPartition, Offset>;

/// The contents of the files.
pub struct CheckpointFiles {
    recovery_points: Offsets,
    high_watermarks: Offsets,
    log_starts: Offsets,
    cleaned: Offsets,
}

impl CheckpointFiles {
    pub fn load(disk: &dyn Disk) -> Result<Self, CheckpointError> {
        Ok(CheckpointFiles {
            recovery_points: load_offsets(disk, RECOVERY_POINTS)?,
            log_starts: load_offsets(disk, LOG_STARTS)?,
            high_watermarks: load_offsets(disk, HIGH_WATERMARKS)?,
            cleaned: load_offsets(disk, CLEANED)?,
        })
    }

    /// Returns the offset below which the log is known to be synced, so that recovery can skip it.
    pub fn recovery_point(&self, id: &TopicPartition) -> Offset {
        self.recovery_points.get(id).copied().unwrap_or_default()
    }

    pub fn log_start(&self, id: &TopicPartition) -> Offset {
        self.log_starts.get(id).copied().unwrap_or_default()
    }

    pub fn high_watermark(&self, id: &TopicPartition) -> Offset {
        self.high_watermarks.get(id).copied().unwrap_or_default()
    }

    fn has(&self, id: &TopicPartition) -> bool {
        [&self.recovery_points, &self.log_starts, &self.high_watermarks, &self.cleaned]
            .iter()
            .any(|offsets| offsets.contains_key(id))
    }
}

/// Writes the checkpoint files of the data directory.
pub struct Checkpoints {
    context: Context,
    /// Weak, because each partition holds the checkpoints.
    partitions: Weak<Partitions>,
    /// The contents of the files at start-up.
    pub found: CheckpointFiles,
    /// Partitions whose entries in `found` belong to a deleted topic of the same name.
    forgotten: Lock<SortedSet<TopicPartition>>,
    cleaned: Lock<Cleaned>,
    /// Serialises writes, so that an older state never overwrites a newer one.
    write_lock: tokio::sync::Mutex<()>,
}

struct Cleaned {
    /// Where the last cleaning of each log ended.
    offsets: Offsets,
    /// The file has a cleaner offset past the point to which its log has since been truncated.
    is_stored_too_far: bool,
}

impl Checkpoints {
    pub fn new(context: Context, partitions: &Arc<Partitions>, found: CheckpointFiles) -> Self {
        let cleaned = Cleaned { offsets: found.cleaned.clone(), is_stored_too_far: false };
        Checkpoints {
            context,
            partitions: Arc::downgrade(partitions),
            found,
            forgotten: Lock::default(),
            cleaned: Lock::new(cleaned),
            write_lock: tokio::sync::Mutex::default(),
        }
    }

    /// Checkpoints recovery points and high watermarks.
    pub async fn store_ends(&self) {
        if let Err(error) = self.replace_recovery_points().await {
            self.context.fail(&error);
        }
        self.store_high_watermarks().await;
    }

    /// Writes `replication-offset-checkpoint`.
    pub async fn store_high_watermarks(&self) {
        let _guard = self.write_lock.lock().await;
        let Some(partitions) = self.partitions.upgrade() else { return };
        let mut watermarks = self.of_unopened(&partitions, &self.found.high_watermarks);
        for partition in partitions.all() {
            watermarks.insert(partition.id.clone(), partition.log().high_watermark());
        }
        self.store(HIGH_WATERMARKS, &watermarks).await;
    }

    /// Checkpoints the log start offsets that are above the first segment's base offset, as Kafka does.
    pub async fn store_log_starts(&self) {
        let _guard = self.write_lock.lock().await;
        let Some(partitions) = self.partitions.upgrade() else { return };
        let mut starts = self.of_unopened(&partitions, &self.found.log_starts);
        let metadata = &self.context.metadata.log;
        starts.extend(metadata.start_to_checkpoint().map(|start| (metadata.id.clone(), start)));
        for partition in partitions.all() {
            let log = partition.log();
            let first = log.segment_bases().next().unwrap_or(Offset(0));
            if log.start_offset() > first {
                starts.insert(partition.id.clone(), log.start_offset());
            }
        }
        self.store(LOG_STARTS, &starts).await;
    }

    async fn replace_recovery_points(&self) -> Result<(), LogError> {
        let _guard = self.write_lock.lock().await;
        let Some(partitions) = self.partitions.upgrade() else { return Ok(()) };
        let mut truncations = Vec::new();
        let mut points = self.of_unopened(&partitions, &self.found.recovery_points);
        let metadata = &self.context.metadata.log;
        let known = points.entry(metadata.id.clone()).or_default();
        *known = metadata.recovery_point().max(*known);
        for partition in partitions.all() {
            let log = partition.log();
            points.insert(partition.id.clone(), log.recovery_point());
            let unstored = log.unstored_truncation();
            truncations.extend(unstored.map(|truncation| (partition.clone(), truncation)));
        }
        self.replace(RECOVERY_POINTS, &points).await?;
        for (partition, truncation) in truncations {
            partition.log().on_truncation_stored(truncation);
        }
        Ok(())
    }

    /// Returns where the last cleaning of the log ended.
    pub fn cleaned(&self, id: &TopicPartition) -> Option<Offset> {
        self.lock_cleaned().offsets.get(id).copied()
    }

    /// Records where a cleaning of the log ended. [`Checkpoints::store_cleaned`] persists it.
    pub fn set_cleaned(&self, id: &TopicPartition, end: Offset) {
        self.lock_cleaned().offsets.insert(id.clone(), end);
    }

    /// Writes `cleaner-offset-checkpoint`.
    pub async fn store_cleaned(&self) {
        let _guard = self.write_lock.lock().await;
        let Some(partitions) = self.partitions.upgrade() else { return };
        let offsets = {
            let mut cleaned = self.lock_cleaned();
            // Until metadata has been applied, a missing partition may just not be open yet.
            if self.context.metadata.is_published() {
                cleaned.offsets.retain(|id, _| partitions.get(id).is_some());
            }
            cleaned.is_stored_too_far = false;
            cleaned.offsets.clone()
        };
        self.store(CLEANED, &offsets).await;
    }

    fn lock_cleaned(&self) -> MutexGuard<'_, Cleaned> {
        self.cleaned.lock()
    }

    async fn store_cleaned_if_too_far(&self) {
        let is_stored_too_far = self.lock_cleaned().is_stored_too_far;
        if is_stored_too_far {
            self.store_cleaned().await;
        }
    }

    /// Removes all entries for a newly created log; they belong to a deleted topic of the same name.
    pub async fn forget(&self, id: &TopicPartition) {
        {
            let cleaned = &mut *self.lock_cleaned();
            cleaned.is_stored_too_far |= cleaned.offsets.remove(id).is_some();
        }
        if self.found.has(id) {
            self.forgotten.lock().insert(id.clone());
            self.store_ends().await;
            self.store_log_starts().await;
            self.store_cleaned_if_too_far().await;
        }
    }

    /// Rewrites the files without the entries of removed partitions.
    pub async fn on_partitions_removed(&self) {
        self.store_ends().await;
        self.store_log_starts().await;
        self.store_cleaned().await;
    }

    /// Returns the entries of logs that this process has not opened yet, which must be carried over.
    fn of_unopened(&self, partitions: &Partitions, found: &Offsets) -> Offsets {
        if self.context.metadata.is_published() {
            return Offsets::new();
        }
        let forgotten = self.forgotten.lock();
        let unopened =
            found.iter().filter(|(id, _)| partitions.get(id).is_none() && !forgotten.contains(*id));
        unopened.map(|(id, offset)| (id.clone(), *offset)).collect()
    }

    /// Replaces a file. An error stops the broker.
    async fn store(&self, path: &str, offsets: &Offsets) {
        if let Err(error) = self.replace(path, offsets).await {
            self.context.fail(&error);
        }
    }

    async fn replace(&self, path: &str, offsets: &Offsets) -> Result<(), LogError> {
        let stored = store_offsets(self.context.disk.as_ref(), path, offsets).await;
        stored.map_err(|source| LogError::Io { action: "write", path: path.to_owned(), source })
    }
}

impl Truncations for Checkpoints {
    fn on_truncated(&self, id: &TopicPartition, end: Offset) {
        let cleaned = &mut *self.lock_cleaned();
        if let Some(offset) = cleaned.offsets.get_mut(id).filter(|offset| **offset > end) {
            *offset = end;
            cleaned.is_stored_too_far = true;
        }
    }

    fn correct_cleaned(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.store_cleaned_if_too_far())
    }

    fn correct_recovery_points(&self) -> BoxFuture<'_, Result<(), LogError>> {
        Box::pin(self.replace_recovery_points())
    }
}
