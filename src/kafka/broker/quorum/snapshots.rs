//! Metadata snapshot files, stored next to the log. The file name holds the snapshot's end offset and epoch
//! (`Snapshots.filenameFromSnapshotId`).
//!
//! A snapshot is written as a `.part` file and renamed once it is durable. An obsolete one is renamed to `.deleted`
//! until its readers are done. Leftovers of both kinds are removed at start-up. `metadata/snapshot_file.rs` has the
//! format.

use retrial_env::OpenMode;

use crate::metadata::snapshot_file::{self, Contents};
use crate::prelude::*;

const SUFFIX: &str = ".checkpoint";
const DELETED_SUFFIX: &str = ".checkpoint.deleted";
/// Kafka uses a random number in place of `-fetched` and `-own`.
const FETCHED_SUFFIX: &str = "-fetched.checkpoint.part";
const OWN_SUFFIX: &str = "-own.checkpoint.part";
/// An upper bound on the size of a snapshot's header batch, in bytes.
const MAX_HEADER_BYTES: usize = 1 << 10;

#[derive(Clone, Copy, Debug)]
struct SnapshotInfo {
    size: u64,
    /// The append time of the last log record that the snapshot covers.
    last_contained: Timestamp,
}

/// The snapshots that are complete.
pub(crate) struct Snapshots {
    disk: Arc<dyn Disk>,
    dir: String,
    by_id: SortedMap<OffsetAndEpoch, SnapshotInfo>,
}

fn parse(name: &str) -> Option<OffsetAndEpoch> {
    let (offset, epoch) = name.strip_suffix(SUFFIX)?.split_once('-')?;
    Some(OffsetAndEpoch::new(Offset(offset.parse().ok()?), LeaderEpoch(epoch.parse().ok()?)))
}

fn path_of(dir: &str, id: OffsetAndEpoch, suffix: &str) -> String {
    format!("{dir}/{:020}-{:010}{suffix}", id.offset.0, id.epoch.0)
}

fn failed(action: &'static str, path: &str, source: io::Error) -> LogError {
    LogError::Io { action, path: path.to_owned(), source }
}

/// Writes a locally generated snapshot. Returns its size in bytes once it is durable.
pub(super) async fn write_local(
    disk: Arc<dyn Disk>,
    dir: String,
    id: OffsetAndEpoch,
    contents: Bytes,
) -> Result<u64, LogError> {
    let part = path_of(&dir, id, OWN_SUFFIX);
    let written = disk.open(&part, OpenMode::Truncate).and_then(|file| file.write_at(0, &contents));
    written.map_err(|source| failed("write", &part, source))?;
    make_complete(disk.as_ref(), &dir, id, &part).await
}

async fn make_complete(
    disk: &dyn Disk,
    dir: &str,
    id: OffsetAndEpoch,
    part: &str,
) -> Result<u64, LogError> {
    let path = path_of(dir, id, SUFFIX);
    let complete = async {
        let file = disk.open(part, OpenMode::ReadWrite)?;
        file.sync().await?;
        disk.rename(part, &path)?;
        disk.sync_dir(dir).await?;
        Ok(file.len())
    };
    complete.await.map_err(|source| failed("complete", &path, source))
}

impl Snapshots {
    /// Finds the snapshots that end at or after the log start offset `start`, and removes older and unfinished ones
    /// (`KafkaMetadataLog.recoverSnapshots`).
    pub(crate) fn load(disk: Arc<dyn Disk>, dir: &str, start: Offset) -> Result<Self, LogError> {
        let mut snapshots = Snapshots { disk, dir: dir.to_owned(), by_id: SortedMap::new() };
        let names = snapshots.disk.list(dir).map_err(|source| failed("list", dir, source))?;
        for name in names {
            let is_unfinished = name.ends_with(".part") || name.ends_with(DELETED_SUFFIX);
            match parse(&name) {
                Some(id) if id.offset >= start => snapshots.add_existing(id)?,
                None if !is_unfinished => {}
                _ => {
                    let path = format!("{dir}/{name}");
                    let removed = snapshots.disk.remove(&path);
                    removed.map_err(|source| failed("remove", &path, source))?;
                }
            }
        }
        Ok(snapshots)
    }

    fn add_existing(&mut self, id: OffsetAndEpoch) -> Result<(), LogError> {
        let path = self.path(id);
        let file = self.disk.open(&path, OpenMode::Read);
        let size = file.map_err(|source| failed("open", &path, source))?.len();
        self.add(id, size)
    }

    /// Adds a complete snapshot.
    pub(crate) fn add(&mut self, id: OffsetAndEpoch, size: u64) -> Result<(), LogError> {
        // A snapshot with an unreadable header never expires by age. Its first reader gets the error.
        let header = snapshot_file::last_contained(self.read(id, 0, MAX_HEADER_BYTES)?);
        let last_contained = header.unwrap_or(Timestamp(i64::MAX));
        self.by_id.insert(id, SnapshotInfo { size, last_contained });
        Ok(())
    }

    fn path(&self, id: OffsetAndEpoch) -> String {
        path_of(&self.dir, id, SUFFIX)
    }

    pub(crate) fn latest(&self) -> Option<OffsetAndEpoch> {
        self.by_id.last_key_value().map(|(id, _)| *id)
    }

    /// Returns the earliest snapshot that ends at or after `offset`.
    pub(crate) fn earliest_from(&self, offset: Offset) -> Option<OffsetAndEpoch> {
        self.by_id.keys().find(|id| id.offset >= offset).copied()
    }

    pub(crate) fn ending_at(&self, offset: Offset) -> Option<OffsetAndEpoch> {
        self.by_id.keys().rev().find(|id| id.offset == offset).copied()
    }

    pub(crate) fn size(&self, id: OffsetAndEpoch) -> Option<u64> {
        self.by_id.get(&id).map(|held| held.size)
    }

    /// Reads at most `max_bytes` from `position` on.
    pub(crate) fn read(
        &self,
        id: OffsetAndEpoch,
        position: u64,
        max_bytes: usize,
    ) -> Result<Bytes, LogError> {
        let path = self.path(id);
        let read = self.disk.open(&path, OpenMode::Read).and_then(|file| {
            let left = usize::try_from(file.len().saturating_sub(position)).unwrap_or(usize::MAX);
            let mut bytes = vec![0; left.min(max_bytes)];
            let count = file.read_at(position, &mut bytes)?;
            bytes.truncate(count);
            Ok(Bytes::from(bytes))
        });
        read.map_err(|source| failed("read", &path, source))
    }

    /// Reads a snapshot.
    pub(crate) fn contents(&self, id: OffsetAndEpoch) -> Result<Contents, LogError> {
        let contents = snapshot_file::decode(self.read(id, 0, usize::MAX)?);
        contents.map_err(|error| failed("load", &self.path(id), io::Error::other(error)))
    }

    /// Writes a chunk of a fetched snapshot. Position 0 starts a new file.
    pub(crate) fn write(
        &self,
        id: OffsetAndEpoch,
        position: u64,
        bytes: &[u8],
    ) -> Result<(), LogError> {
        let path = path_of(&self.dir, id, FETCHED_SUFFIX);
        let mode = if position == 0 { OpenMode::Truncate } else { OpenMode::ReadWrite };
        let written = self.disk.open(&path, mode).and_then(|file| file.write_at(position, bytes));
        written.map_err(|source| failed("write", &path, source))
    }

    /// Makes a completely fetched snapshot durable, and adds it. Does nothing if it was added already.
    pub(crate) async fn complete_fetched(&mut self, id: OffsetAndEpoch) -> Result<(), LogError> {
        if self.by_id.contains_key(&id) {
            return Ok(());
        }
        let part = path_of(&self.dir, id, FETCHED_SUFFIX);
        let size = make_complete(self.disk.as_ref(), &self.dir, id, &part).await?;
        self.add(id, size)
    }

    /// Returns the second-oldest snapshot if the log start should advance to it: the log and its snapshots exceed the
    /// retention size, or the oldest snapshot exceeds the retention time (`KafkaMetadataLog.maybeClean`).
    pub(crate) fn next_start(
        &self,
        log_bytes: u64,
        now: WallTime,
        config: &MetadataLogConfig,
    ) -> Option<OffsetAndEpoch> {
        let mut held = self.by_id.iter();
        let (_, oldest) = held.next()?;
        let (next, _) = held.next()?;
        let all = log_bytes + self.by_id.values().map(|held| held.size).sum::<u64>();
        let is_too_big = config.retention_bytes.is_some_and(|limit| all > limit);
        let age = i128::from(now.0) - i128::from(oldest.last_contained.0);
        let is_too_old = config.retention.is_some_and(|limit| age > limit.as_millis() as i128);
        (is_too_big || is_too_old).then_some(*next)
    }

    /// Renames the snapshots before `start` to `.deleted`. Returns their new paths.
    pub(crate) fn forget_before(&mut self, start: OffsetAndEpoch) -> Result<Vec<String>, LogError> {
        let kept = self.by_id.split_off(&start);
        let gone = std::mem::replace(&mut self.by_id, kept);
        let retired = gone.keys().map(|id| {
            let path = self.path(*id);
            let retired = path_of(&self.dir, *id, DELETED_SUFFIX);
            let renamed = self.disk.rename(&path, &retired);
            renamed.map(|()| retired).map_err(|source| failed("rename", &path, source))
        });
        retired.collect()
    }
}
