//! Mirrors the real log files that a node's JVM writes onto its simulated disk.
//!
//! The simulated disk tracks what has been synced, so it determines what a power loss destroys. Only log segments are
//! mirrored: Kafka syncs small files such as checkpoints as soon as it writes them, and rebuilds indexes.
#![allow(clippy::disallowed_methods, reason = "a JVM has real files")]

use std::{
    fs, io,
    os::unix::fs::{DirEntryExt as _, FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use retrial_env::{BoxFuture, Disk, File, Lock, OpenMode};
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::{
    release::copy_formatted,
    settings::{LOG_DIRECTORY, META_PROPERTIES},
};

/// A marker file on the simulated disk for a formatted directory. A disk without it was wiped.
const FORMATTED: &str = META_PROPERTIES;
const LOG: &str = ".log";
/// The suffix of a segment while compaction is writing it.
const CLEANED: &str = ".cleaned";
/// A file in each partition directory. A new leader writes its epoch there.
const EPOCHS: &str = "leader-epoch-checkpoint";
/// The files that Kafka rebuilds from a segment.
const INDEXES: [&str; 3] = [".index", ".timeindex", ".txnindex"];

/// A change in a log since the last scan.
#[derive(Debug)]
pub enum LogDelta {
    /// These batches were appended.
    Appended(TopicPartition, Bytes),
    /// It was truncated by this many bytes.
    Truncated(TopicPartition, u64),
    /// Its first segments were deleted, and it now starts at this offset.
    StartMoved(TopicPartition, Offset),
    /// A segment was replaced by one with fewer records.
    Rewritten(TopicPartition),
    /// Its directory was deleted. A later directory with the same name is a different log.
    Deleted(TopicPartition),
}

/// A segment of a log.
struct Segment {
    /// Detects that the real file has been replaced.
    inode: u64,
    simulated: Arc<dyn File>,
    /// The number of bytes mirrored so far.
    length: u64,
}

/// The inode of each log's directory.
type LogDirectories = SortedMap<TopicPartition, u64>;

/// For each segment of a node, the latest content that compaction synced under the `.cleaned` name. Survives restarts.
pub type Cleaned = Arc<Lock<SortedMap<String, Vec<u8>>>>;

pub struct Logs {
    /// The real log directory.
    directory: PathBuf,
    disk: Arc<dyn Disk>,
    /// By path, relative to the log directory.
    segments: SortedMap<String, Segment>,
    directories: LogDirectories,
    cleaned: Cleaned,
}

impl Logs {
    /// Prepares a node's log directory for a start. After a power loss it contains only what the simulated disk kept.
    pub async fn open(
        dir: &Path,
        formatted: &Path,
        node: i32,
        start: u32,
        disk: Arc<dyn Disk>,
        cleaned: Cleaned,
        lost_power: bool,
    ) -> io::Result<Logs> {
        let directory = dir.join(LOG_DIRECTORY);
        let logs = Logs {
            directory,
            disk,
            cleaned,
            segments: SortedMap::new(),
            directories: SortedMap::new(),
        };
        if !logs.disk.list("")?.iter().any(|name| name == FORMATTED) {
            copy_formatted(formatted, &logs.directory, node, start)?;
            logs.mark_formatted().await?;
            return Ok(logs);
        }
        logs.remove_deleted()?;
        logs.keep_cleaned()?;
        if lost_power {
            logs.restore()?;
        }
        Ok(logs)
    }

    async fn mark_formatted(&self) -> io::Result<()> {
        let formatted = self.disk.open(FORMATTED, OpenMode::Create)?;
        formatted.write_at(0, FORMATTED.as_bytes())?;
        formatted.sync().await?;
        self.disk.sync_dir("").await
    }

    /// Removes the segments that Kafka has deleted from the simulated disk. A power loss can resurrect them there, and
    /// a crash may precede the next scan.
    fn remove_deleted(&self) -> io::Result<()> {
        for log in self.disk.list("")?.into_iter().filter(|name| name != FORMATTED) {
            for name in self.disk.list(&log)? {
                let path = format!("{log}/{name}");
                if !self.directory.join(&path).exists() {
                    self.disk.remove(&path)?;
                }
            }
        }
        Ok(())
    }

    /// Copies to the simulated disk the segments that compaction synced before it renamed them into place.
    fn keep_cleaned(&self) -> io::Result<()> {
        for (path, content) in self.cleaned.lock().iter() {
            if fs::read(self.directory.join(path)).is_ok_and(|real| real == *content) {
                self.disk.create_dir(path.split_once('/').map_or("", |(log, _)| log))?;
                self.disk.open(path, OpenMode::Truncate)?.write_at(0, content)?;
            }
        }
        Ok(())
    }

    /// Overwrites the real files with what survived on the simulated disk.
    fn restore(&self) -> io::Result<()> {
        for (_, path) in segments_in(&self.directory, &directories_in(&self.directory)?)? {
            let real = self.directory.join(&path);
            match self.disk.open(&path, OpenMode::Read) {
                Ok(file) => {
                    let mut kept = vec![0; file.len() as usize];
                    let read = file.read_at(0, &mut kept)?;
                    fs::write(&real, &kept[..read])?;
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => fs::remove_file(&real)?,
                Err(error) => return Err(error),
            }
            let stem = path.strip_suffix(LOG).unwrap_or(&path);
            for index in INDEXES {
                // Not every segment has every index.
                let _ = fs::remove_file(self.directory.join(format!("{stem}{index}")));
            }
        }
        Ok(())
    }

    /// Scans all logs, mirrors their changes, and returns what has changed since the last scan.
    pub fn scan(&mut self) -> io::Result<Vec<LogDelta>> {
        let mut deltas = Vec::new();
        let directories = directories_in(&self.directory)?;
        let found = segments_in(&self.directory, &directories)?;
        self.forget_logs(directories, &mut deltas)?;
        self.forget_deleted_segments(&found, &mut deltas)?;
        for (partition, path) in found {
            let real = self.directory.join(&path);
            let now = fs::metadata(&real)?;
            let known = self.segments.get(&path).map(|segment| segment.inode);
            if known != Some(now.ino()) {
                self.disk.create_dir(&partition.to_string())?;
                let is_rewritten = known.is_some();
                let mode = if is_rewritten { OpenMode::Truncate } else { OpenMode::Create };
                let simulated = self.disk.open(&path, mode)?;
                let length = simulated.len();
                let segment = Segment { inode: now.ino(), simulated, length };
                self.segments.insert(path.clone(), segment);
                if is_rewritten {
                    deltas.push(LogDelta::Rewritten(partition.clone()));
                }
            }
            let segment = self.segments.get_mut(&path).expect("the segment was just inserted");
            if now.len() < segment.length {
                segment.simulated.set_len(now.len())?;
                deltas.push(LogDelta::Truncated(partition, segment.length - now.len()));
            } else if now.len() > segment.length {
                let mut new = vec![0; (now.len() - segment.length) as usize];
                fs::File::open(&real)?.read_exact_at(&mut new, segment.length)?;
                segment.simulated.write_at(segment.length, &new)?;
                if !matches!(deltas.last(), Some(LogDelta::Rewritten(of)) if *of == partition) {
                    deltas.push(LogDelta::Appended(partition, new.into()));
                }
            }
            segment.length = now.len();
        }
        Ok(deltas)
    }

    /// Removes from the simulated disk the logs whose directories were deleted or replaced.
    fn forget_logs(
        &mut self,
        directories: LogDirectories,
        deltas: &mut Vec<LogDelta>,
    ) -> io::Result<()> {
        let before = std::mem::replace(&mut self.directories, directories);
        for (partition, inode) in before {
            if self.directories.get(&partition) == Some(&inode) {
                continue;
            }
            let dir = format!("{partition}/");
            for path in self.segments.keys().filter(|path| path.starts_with(&dir)) {
                self.disk.remove(path)?;
            }
            self.segments.retain(|path, _| !path.starts_with(&dir));
            deltas.push(LogDelta::Deleted(partition));
        }
        Ok(())
    }

    /// Removes deleted segments from the simulated disk. If they were a log's first, its start offset has advanced.
    fn forget_deleted_segments(
        &mut self,
        found: &[(TopicPartition, String)],
        deltas: &mut Vec<LogDelta>,
    ) -> io::Result<()> {
        let known: Vec<String> = self.segments.keys().cloned().collect();
        for path in known.into_iter().filter(|path| found.iter().all(|(_, it)| it != path)) {
            self.segments.remove(&path);
            self.disk.remove(&path)?;
            let Some((log, _)) = path.split_once('/') else { continue };
            let first =
                found.iter().find(|(_, it)| it.split_once('/').is_some_and(|it| it.0 == log));
            if let Some((partition, first)) = first.filter(|(_, first)| *first > path) {
                deltas.push(LogDelta::StartMoved(partition.clone(), base_of(first)));
            }
        }
        Ok(())
    }

    /// Returns the partitions that have a directory, even if it has no segments.
    pub fn partitions(&self) -> io::Result<Vec<TopicPartition>> {
        Ok(directories_in(&self.directory)?.keys().cloned().collect())
    }

    /// Returns the start offset of a leader epoch, once this node has checkpointed it.
    pub fn start_of_epoch(&self, partition: &TopicPartition, epoch: i32) -> Option<Offset> {
        let file = self.directory.join(partition.to_string()).join(EPOCHS);
        // A version, the number of lines, and then a line for each epoch: `3 1500`.
        let content = fs::read_to_string(file).ok()?;
        content.lines().skip(2).find_map(|line| {
            let (of, start) = line.split_once(' ')?;
            (of.parse() == Ok(epoch)).then(|| start.parse().ok().map(Offset))?
        })
    }

    /// Returns the error with which the simulated disk fails a write to this file, if any.
    pub fn write_error(&self, path: &Path, length: usize) -> Option<io::Error> {
        path.strip_prefix(&self.directory).ok()?;
        // Probe for injected I/O errors with a write that changes nothing.
        let tried = self.disk.open(FORMATTED, OpenMode::ReadWrite);
        if let Err(error) = tried.and_then(|file| file.write_at(0, FORMATTED.as_bytes())) {
            return Some(error);
        }
        let free = self.disk.space().ok()??.free;
        (free < length as u64).then(|| io::ErrorKind::StorageFull.into())
    }

    /// Returns a segment's partition, and the base offset of the next segment if there is one.
    pub fn segment(&self, path: &Path) -> Option<(TopicPartition, Option<Offset>)> {
        let path = path.strip_prefix(&self.directory).ok()?.to_str()?;
        let (log, _) = path.split_once('/')?;
        let next = self.segments.keys().find(|other| other.as_str() > path);
        let next = next.filter(|next| next.split_once('/').is_some_and(|(of, _)| of == log));
        Some((TopicPartition::try_from(log.to_owned()).ok()?, next.map(|next| base_of(next))))
    }

    /// Returns a sync of this file's mirror; `None` if it is not a log segment. The sync also makes the directory entry
    /// durable, as on ext4 and XFS.
    pub fn sync(&self, path: &Path) -> Option<BoxFuture<'static, io::Result<()>>> {
        let path = path.strip_prefix(&self.directory).ok()?.to_str()?;
        if let Some(segment) = path.strip_suffix(CLEANED).filter(|path| path.ends_with(LOG)) {
            let content = fs::read(self.directory.join(path)).ok()?;
            self.cleaned.lock().insert(segment.to_owned(), content);
        }
        let content = self.segments.get(path)?.simulated.sync();
        let (log, _) = path.split_once('/')?;
        let name = self.disk.sync_dir(log);
        let directory = self.disk.sync_dir("");
        Some(Box::pin(async move {
            content.await?;
            name.await?;
            directory.await
        }))
    }
}

/// Returns the base offset of the segment with this path.
fn base_of(path: &str) -> Offset {
    let name = path.rsplit_once('/').map_or("", |(_, name)| name);
    Offset(name.strip_suffix(LOG).and_then(|name| name.parse().ok()).unwrap_or_default())
}

/// Overwrites bytes in a node's file, to inject corruption.
pub fn overwrite(file: &Path, position: u64, bytes: &[u8]) -> io::Result<()> {
    fs::OpenOptions::new().write(true).open(file)?.write_all_at(bytes, position)
}

/// Returns the partitions that have a subdirectory in a log directory.
fn directories_in(directory: &Path) -> io::Result<LogDirectories> {
    let mut directories = SortedMap::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        // Other entries are plain files, or logs that are scheduled for deletion.
        if let Ok(partition) =
            TopicPartition::try_from(entry.file_name().to_string_lossy().into_owned())
        {
            directories.insert(partition, entry.ino());
        }
    }
    Ok(directories)
}

/// Returns the segments of all logs in a log directory, by partition and in order.
fn segments_in(
    directory: &Path,
    directories: &LogDirectories,
) -> io::Result<Vec<(TopicPartition, String)>> {
    let mut segments = Vec::new();
    for partition in directories.keys() {
        let name = partition.to_string();
        for file in fs::read_dir(directory.join(&name))? {
            let file = file?.file_name();
            if let Some(file) = file.to_str().filter(|file| file.ends_with(LOG)) {
                segments.push((partition.clone(), format!("{name}/{file}")));
            }
        }
    }
    segments.sort_by(|(_, one), (_, other)| one.cmp(other));
    Ok(segments)
}
