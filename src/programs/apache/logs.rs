//! Finds out how a node's logs have changed, by scanning the real files that its JVM writes.
#![allow(clippy::disallowed_methods, reason = "a JVM has real files")]

use std::{
    fs, io,
    os::unix::fs::{DirEntryExt as _, FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

use bytes::Bytes;
use retrial_machines::{segments, stored_batch};
use retrial_sim::DiskControl;
use retrial_types::{Offset, SortedMap, TopicPartition};

const LOG: &str = ".log";
/// A file in each partition directory. A new leader writes its epoch there.
const EPOCHS: &str = "leader-epoch-checkpoint";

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
    /// The number of bytes scanned so far.
    length: u64,
}

/// The inode of each log's directory.
type LogDirectories = SortedMap<TopicPartition, u64>;

pub struct Logs {
    /// The real log directory.
    directory: PathBuf,
    /// By path, relative to the log directory.
    segments: SortedMap<String, Segment>,
    directories: LogDirectories,
    /// The bytes that the history already has of each segment from an earlier run, until it is first scanned.
    recovered: SortedMap<String, u64>,
}

impl Logs {
    pub fn new(directory: PathBuf) -> Logs {
        let (segments, directories, recovered) = Default::default();
        Logs { directory, segments, directories, recovered }
    }

    /// Takes over a log that an earlier run has left on the disk, and that the history has up to the offset `recorded`.
    ///
    /// Returns true if that run appended more after its last scan. The next scan reports those batches as appended.
    pub fn recover(&mut self, disk: &DiskControl, log: &TopicPartition, recorded: Offset) -> bool {
        let unscanned = stored_batch(disk, log, recorded).filter(|batch| batch.base == recorded);
        for (name, size) in segments(disk, log) {
            let path = format!("{log}/{name}");
            let known = match &unscanned {
                Some(first) if first.path == path => first.position,
                Some(first) if first.path < path => 0,
                _ => size,
            };
            self.recovered.insert(path, known);
        }
        unscanned.is_some()
    }

    /// Scans all logs, and returns what has changed since the last scan.
    pub fn scan(&mut self) -> io::Result<Vec<LogDelta>> {
        let mut deltas = Vec::new();
        let directories = directories_in(&self.directory)?;
        let found = segments_in(&self.directory, &directories)?;
        self.forget_logs(directories, &mut deltas);
        self.forget_deleted_segments(&found, &mut deltas);
        for (partition, path) in found {
            let real = self.directory.join(&path);
            let now = fs::metadata(&real)?;
            let known = self.segments.get(&path).map(|segment| segment.inode);
            if known != Some(now.ino()) {
                let length = self.recovered.remove(&path).unwrap_or(0);
                self.segments.insert(path.clone(), Segment { inode: now.ino(), length });
                if known.is_some() {
                    deltas.push(LogDelta::Rewritten(partition.clone()));
                }
            }
            let segment = self.segments.get_mut(&path).expect("the segment was just inserted");
            if now.len() < segment.length {
                deltas.push(LogDelta::Truncated(partition, segment.length - now.len()));
            } else if now.len() > segment.length {
                let mut new = vec![0; (now.len() - segment.length) as usize];
                fs::File::open(&real)?.read_exact_at(&mut new, segment.length)?;
                if !matches!(deltas.last(), Some(LogDelta::Rewritten(of)) if *of == partition) {
                    deltas.push(LogDelta::Appended(partition, new.into()));
                }
            }
            segment.length = now.len();
        }
        self.recovered.clear();
        Ok(deltas)
    }

    /// Forgets the logs whose directories were deleted or replaced.
    fn forget_logs(&mut self, directories: LogDirectories, deltas: &mut Vec<LogDelta>) {
        let before = std::mem::replace(&mut self.directories, directories);
        for (partition, inode) in before {
            if self.directories.get(&partition) == Some(&inode) {
                continue;
            }
            let dir = format!("{partition}/");
            self.segments.retain(|path, _| !path.starts_with(&dir));
            deltas.push(LogDelta::Deleted(partition));
        }
    }

    /// Forgets deleted segments. If they were a log's first, its start offset has advanced.
    fn forget_deleted_segments(
        &mut self,
        found: &[(TopicPartition, String)],
        deltas: &mut Vec<LogDelta>,
    ) {
        let known: Vec<String> = self.segments.keys().cloned().collect();
        for path in known.into_iter().filter(|path| found.iter().all(|(_, it)| it != path)) {
            self.segments.remove(&path);
            let Some((log, _)) = path.split_once('/') else { continue };
            let first =
                found.iter().find(|(_, it)| it.split_once('/').is_some_and(|it| it.0 == log));
            if let Some((partition, first)) = first.filter(|(_, first)| *first > path) {
                deltas.push(LogDelta::StartMoved(partition.clone(), base_of(first)));
            }
        }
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

    /// Returns a segment's partition, and the base offset of the next segment if there is one; `None` for another file.
    pub fn segment(&self, path: &str) -> Option<(TopicPartition, Option<Offset>)> {
        self.segments.get(path)?;
        let (log, _) = path.split_once('/')?;
        let next = self.segments.keys().find(|other| other.as_str() > path);
        let next = next.filter(|next| next.split_once('/').is_some_and(|(of, _)| of == log));
        Some((TopicPartition::try_from(log.to_owned()).ok()?, next.map(|next| base_of(next))))
    }
}

/// Returns the base offset of the segment with this path.
fn base_of(path: &str) -> Offset {
    let name = path.rsplit_once('/').map_or("", |(_, name)| name);
    Offset(name.strip_suffix(LOG).and_then(|name| name.parse().ok()).unwrap_or_default())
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
