//! Replaces segments with a rewritten one, so that a crash at any point leaves the old segments or the new one.
//!
//! File names are Kafka's. A copy is called `.cleaned` while it is written, and `.swap` once it is complete and
//! durable; from then on recovery completes the swap. The old files become `.deleted`, and finally the copy loses its
//! suffix. Each rename is durable before the next begins. Kafka leaves that to the file system's journal, which keeps
//! renames in order.

use crate::prelude::*;
use crate::{
    Log, LogError,
    error::Result,
    scan::{Depth, Scan, ScanError},
    segment::{DELETED, SUFFIXES, Segment, offset_of, path_of},
    transaction_index::AbortedTransaction,
};

pub(super) const CLEANED: &str = ".cleaned";
const SWAP: &str = ".swap";

/// A rewritten segment, not yet part of its log.
pub struct Cleaned {
    disk: Arc<dyn Disk>,
    dir: String,
    segment: Box<Segment>,
    /// The segment's `.txnindex`, which [`Cleaned::store`] writes.
    aborted: Vec<AbortedTransaction>,
    /// Base offsets of the segments that it replaces.
    replaced: Vec<Offset>,
}

/// A rewritten segment that its log uses, while its files are still called `.swap`.
#[must_use]
pub struct Swap {
    disk: Arc<dyn Disk>,
    dir: String,
    base: Offset,
    suffixes: &'static [&'static str],
}

impl Cleaned {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        dir: String,
        segment: Box<Segment>,
        aborted: Vec<AbortedTransaction>,
        replaced: Vec<Offset>,
    ) -> Self {
        Cleaned { disk, dir, segment, aborted, replaced }
    }

    /// Makes the segment durable under its `.swap` names.
    ///
    /// A power loss during the swap may lose just its `.txnindex`. That is harmless, because the segment has no records
    /// of aborted transactions.
    pub async fn store(&mut self) -> Result<()> {
        let aborted = std::mem::take(&mut self.aborted);
        self.segment.aborted.replace(self.disk.as_ref(), aborted)?;
        for (path, file) in self.segment.take_dirty() {
            file.sync().await.map_err(LogError::io("sync", &path))?;
        }
        for suffix in self.segment.suffixes() {
            let plain = path_of(&self.dir, self.segment.base, suffix);
            let from = format!("{plain}{CLEANED}");
            self.disk
                .rename(&from, &format!("{plain}{SWAP}"))
                .map_err(LogError::io("rename", &from))?;
        }
        sync_dir(self.disk.as_ref(), &self.dir).await
    }

    /// Durably removes a stored segment because its log was truncated in the meantime. If the files remained, a restart
    /// would swap the segment in over newer records.
    pub async fn discard(self) -> Result<()> {
        for suffix in self.segment.suffixes() {
            remove(self.disk.as_ref(), &self.dir, &swap_name(self.segment.base, suffix))?;
        }
        sync_dir(self.disk.as_ref(), &self.dir).await
    }
}

impl Log {
    /// Adds the stored segment to the log, and renames the files of the segments that it replaces to `.deleted`.
    /// [`Log::can_continue_cleaning`] must be true.
    pub fn swap_in(&mut self, cleaned: Cleaned) -> Result<Swap> {
        let Cleaned { disk, dir, mut segment, replaced, .. } = cleaned;
        let base = segment.base;
        let suffixes = segment.suffixes();
        self.mutate(|log| {
            let first = log.slot_of(base);
            let old = first..first + replaced.len();
            let bases = log.segments[old.clone()].iter().map(|segment| segment.base);
            assert!(bases.eq(replaced), "nothing else changes old segments during a cleaning");
            log.retire_segments(old, Some(base))?;
            segment.set_plain_paths(&log.dir);
            log.segments.insert(first, *segment);
            Ok(())
        })?;
        Ok(Swap { disk, dir, base, suffixes })
    }
}

impl Swap {
    /// Durably removes the `.swap` suffix from the segment's files.
    pub async fn finish(self) -> Result<()> {
        let disk = self.disk.as_ref();
        sync_dir(disk, &self.dir).await?;
        for suffix in self.suffixes {
            let plain = path_of(&self.dir, self.base, suffix);
            let from = format!("{plain}{SWAP}");
            disk.rename(&from, &plain).map_err(LogError::io("rename", &from))?;
        }
        sync_dir(disk, &self.dir).await
    }
}

/// Removes the files of a cleaning that was aborted before [`Cleaned::store`].
pub fn discard_cleaned(disk: &dyn Disk, dir: &str) -> Result<()> {
    let names = disk.list(dir).map_err(LogError::io("list", dir))?;
    for name in names.iter().filter(|name| name.ends_with(CLEANED)) {
        remove(disk, dir, name)?;
    }
    Ok(())
}

/// Prepares a directory for loading after a crash: finishes complete swaps and removes all other temporary files.
/// Modelled on `LogLoader.load`.
pub(crate) async fn finish_interrupted(
    disk: &dyn Disk,
    dir: &str,
    names: Vec<String>,
) -> Result<Vec<String>> {
    let temporary: Vec<&String> = names
        .iter()
        .filter(|name| [DELETED, CLEANED, SWAP].iter().any(|end| name.ends_with(end)))
        .collect();
    if temporary.is_empty() {
        return Ok(names);
    }
    for name in temporary {
        if !is_complete_swap(name, &names) {
            remove(disk, dir, name)?;
        }
    }
    for base in names.iter().filter_map(|name| swapped_log(name)) {
        if !is_complete_swap(&swap_name(base, SUFFIXES[0]), &names) {
            continue;
        }
        reached!("recovery: finishes the swap of a cleaned segment");
        let end = end_of_swap(disk, dir, base)?;
        for name in &names {
            let of_segment = SUFFIXES.iter().find_map(|suffix| offset_of(name, suffix));
            if of_segment.is_some_and(|old| base <= old && old < end) {
                remove(disk, dir, name)?;
            }
        }
        sync_dir(disk, dir).await?;
        for suffix in SUFFIXES.iter().filter(|suffix| names.contains(&swap_name(base, suffix))) {
            let plain = path_of(dir, base, suffix);
            let from = format!("{plain}{SWAP}");
            disk.rename(&from, &plain).map_err(LogError::io("rename", &from))?;
        }
    }
    sync_dir(disk, dir).await?;
    disk.list(dir).map_err(LogError::io("list", dir))
}

fn swap_name(base: Offset, suffix: &str) -> String {
    name_of(base, suffix) + SWAP
}

/// Returns the name of a segment file, without directory or temporary suffix.
fn name_of(base: Offset, suffix: &str) -> String {
    path_of("", base, suffix)[1..].to_owned()
}

/// Returns the segment's base if this is the name of a `.log.swap`.
fn swapped_log(name: &str) -> Option<Offset> {
    offset_of(name.strip_suffix(SWAP)?, SUFFIXES[0])
}

/// True if the file belongs to a complete copy: its log is a `.swap`, and none of its files is still a `.cleaned`
/// (KAFKA-6264). An index alone does not count, because loading rebuilds missing indexes.
fn is_complete_swap(name: &str, names: &[String]) -> bool {
    let Some(plain) = name.strip_suffix(SWAP) else { return false };
    let Some(base) = SUFFIXES.iter().find_map(|suffix| offset_of(plain, suffix)) else {
        return false;
    };
    names.contains(&swap_name(base, SUFFIXES[0]))
        && !SUFFIXES.iter().any(|suffix| names.contains(&(name_of(base, suffix) + CLEANED)))
}

/// Returns the offset after the last batch of a `.log.swap`.
fn end_of_swap(disk: &dyn Disk, dir: &str, base: Offset) -> Result<Offset> {
    let path = format!("{dir}/{}", swap_name(base, SUFFIXES[0]));
    let file = disk.open(&path, OpenMode::Read).map_err(LogError::io("open", &path))?;
    let mut scan = Scan::new(file.as_ref(), &path, 0, file.len(), Depth::Header);
    let mut end = base + 1;
    loop {
        match scan.next() {
            Ok(Some(found)) => end = end.max(found.header.next_offset()),
            // The file was synced, so it can be corrupt only if the disk lost the sync. Recovery then truncates the
            // rest.
            Ok(None) | Err(ScanError::Bad(_)) => return Ok(end),
            Err(ScanError::Log(error)) => return Err(error),
        }
    }
}

fn remove(disk: &dyn Disk, dir: &str, name: &str) -> Result<()> {
    let path = format!("{dir}/{name}");
    match disk.remove(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(LogError::io("remove", &path)),
    }
}

async fn sync_dir(disk: &dyn Disk, dir: &str) -> Result<()> {
    disk.sync_dir(dir).await.map_err(LogError::io("sync", dir))
}
