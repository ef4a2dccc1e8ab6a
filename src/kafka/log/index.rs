//! The sparse indexes of a segment: `.index` (offset to position) and `.timeindex` (timestamp to offset).
//!
//! Entries are kept in memory and written through, which has the effect of Kafka's memory mapping. Kafka allocates a
//! file of `segment.index.bytes` and trims it on close. Here a file is as long as its entries; Kafka's trimmed files
//! load too.

use super::{
    checkpoint::read_file,
    error::{LogError, Result},
};
use crate::prelude::*;

/// One entry of an index file.
pub(super) trait Entry: Copy {
    const SIZE: usize;

    fn encode(self, out: &mut [u8]);
    fn decode(bytes: &[u8]) -> Self;
    /// Returns its offset relative to the segment's base offset.
    fn relative(self) -> u32;
    /// True if the entry may come right after `previous`.
    fn follows(self, previous: Self) -> bool;
}

/// The file and its entries.
pub(super) struct Index<E> {
    base: Offset,
    path: String,
    file: Arc<dyn File>,
    entries: Vec<E>,
    capacity: usize,
    dirty: bool,
}

fn number_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_be_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

/// Result of loading an index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum IndexState {
    Valid,
    Missing,
    Corrupt,
}

impl<E: Entry> Index<E> {
    /// Opens or creates the file. A corrupt one loads as empty.
    pub(super) fn open(
        disk: &dyn Disk,
        path: String,
        base: Offset,
        max_bytes: u32,
    ) -> Result<(Self, IndexState)> {
        let bytes = match read_file(disk, &path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
            bytes => Some(bytes.map_err(LogError::io("read", &path))?),
        };
        let file = disk.open(&path, OpenMode::Create).map_err(LogError::io("open", &path))?;
        let entries: Vec<E> =
            bytes.iter().flat_map(|all| all.chunks_exact(E::SIZE)).map(E::decode).collect();
        let found = match bytes {
            None => IndexState::Missing,
            Some(all) if all.len() % E::SIZE != 0 => IndexState::Corrupt,
            Some(_) if !entries.is_sorted_by(|&a, &b| b.follows(a)) => IndexState::Corrupt,
            Some(_) => IndexState::Valid,
        };
        let capacity = max_bytes as usize / E::SIZE;
        let dirty = found == IndexState::Missing;
        let mut index = Index { base, path, file, entries, capacity, dirty };
        if found == IndexState::Corrupt {
            index.truncate(0)?;
        }
        Ok((index, found))
    }

    fn push(&mut self, entry: E) -> Result<()> {
        let mut bytes = [0; 12];
        entry.encode(&mut bytes[..E::SIZE]);
        self.file
            .write_at(self.size(), &bytes[..E::SIZE])
            .map_err(LogError::io("write", &self.path))?;
        self.entries.push(entry);
        self.dirty = true;
        Ok(())
    }

    fn truncate(&mut self, count: usize) -> Result<()> {
        self.file
            .set_len((count * E::SIZE) as u64)
            .map_err(LogError::io("truncate", &self.path))?;
        self.entries.truncate(count);
        self.dirty = true;
        Ok(())
    }

    /// Removes entries at or after `offset`.
    pub(super) fn truncate_to(&mut self, offset: Offset) -> Result<()> {
        let relative = offset - self.base;
        let keep = self.entries.partition_point(|entry| i64::from(entry.relative()) < relative);
        if keep < self.entries.len() { self.truncate(keep) } else { Ok(()) }
    }

    /// Returns the size of its entries in bytes.
    pub(super) fn size(&self) -> u64 {
        (self.entries.len() * E::SIZE) as u64
    }

    /// Updates the path after the file was renamed.
    pub(super) fn set_path(&mut self, path: String) {
        self.path = path;
    }

    pub(super) fn take_dirty(&mut self) -> Option<(String, Arc<dyn File>)> {
        std::mem::take(&mut self.dirty).then(|| (self.path.clone(), self.file.clone()))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct OffsetEntry {
    relative: u32,
    position: u32,
}

impl Entry for OffsetEntry {
    const SIZE: usize = 8;

    fn encode(self, out: &mut [u8]) {
        out[..4].copy_from_slice(&self.relative.to_be_bytes());
        out[4..].copy_from_slice(&self.position.to_be_bytes());
    }

    fn decode(bytes: &[u8]) -> Self {
        OffsetEntry { relative: number_at(bytes, 0), position: number_at(bytes, 4) }
    }

    fn relative(self) -> u32 {
        self.relative
    }

    fn follows(self, previous: Self) -> bool {
        self.relative > previous.relative && self.position > previous.position
    }
}

/// Maps the last offset of some batches to their positions in the `.log`.
pub(super) type OffsetIndex = Index<OffsetEntry>;

impl OffsetIndex {
    /// Returns the position of the last indexed batch that ends at or before `offset`; 0 if there is none.
    pub(crate) fn lookup(&self, offset: Offset) -> u32 {
        let relative = offset - self.base;
        let after = self.entries.partition_point(|entry| i64::from(entry.relative) <= relative);
        after.checked_sub(1).map_or(0, |slot| self.entries[slot].position)
    }

    /// Returns the position of the last indexed batch that begins at or before `position`; 0 if there is none.
    pub(crate) fn position_before(&self, position: u32) -> u32 {
        let after = self.entries.partition_point(|entry| entry.position <= position);
        after.checked_sub(1).map_or(0, |slot| self.entries[slot].position)
    }

    pub(crate) fn last_position(&self) -> u32 {
        self.entries.last().map_or(0, |entry| entry.position)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.entries.len() >= self.capacity
    }

    pub(crate) fn append(&mut self, offset: Offset, position: u32) -> Result<()> {
        let relative = relative(self.base, offset);
        self.push(OffsetEntry { relative, position })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct TimeEntry {
    timestamp: i64,
    relative: u32,
}

impl Entry for TimeEntry {
    const SIZE: usize = 12;

    fn encode(self, out: &mut [u8]) {
        out[..8].copy_from_slice(&self.timestamp.to_be_bytes());
        out[8..].copy_from_slice(&self.relative.to_be_bytes());
    }

    fn decode(bytes: &[u8]) -> Self {
        let mut timestamp = [0; 8];
        timestamp.copy_from_slice(&bytes[..8]);
        TimeEntry { timestamp: i64::from_be_bytes(timestamp), relative: number_at(bytes, 8) }
    }

    fn relative(self) -> u32 {
        self.relative
    }

    fn follows(self, previous: Self) -> bool {
        self.timestamp > previous.timestamp && self.relative >= previous.relative
    }
}

/// Maps a timestamp to the offset up to which no record has a later one.
pub(super) type TimeIndex = Index<TimeEntry>;

impl TimeIndex {
    fn point(&self, entry: TimeEntry) -> (Timestamp, Offset) {
        (Timestamp(entry.timestamp), self.base + i64::from(entry.relative))
    }

    /// Returns the last entry at or before `timestamp`; (-1, base offset) if there is none.
    pub(crate) fn lookup(&self, timestamp: Timestamp) -> (Timestamp, Offset) {
        let after = self.entries.partition_point(|entry| entry.timestamp <= timestamp.0);
        let slot = after.checked_sub(1);
        slot.map_or((Timestamp::NONE, self.base), |slot| self.point(self.entries[slot]))
    }

    pub(crate) fn last(&self) -> (Timestamp, Offset) {
        let last = self.entries.last();
        last.map_or((Timestamp::NONE, self.base), |&entry| self.point(entry))
    }

    /// True if only one slot is left, which is reserved for the entry added when the segment is sealed.
    pub(crate) fn is_full(&self) -> bool {
        self.entries.len() + 1 >= self.capacity
    }

    /// Adds an entry if `timestamp` is later than all before it.
    pub(crate) fn maybe_append(&mut self, timestamp: Timestamp, offset: Offset) -> Result<()> {
        if timestamp <= self.last().0 {
            return Ok(());
        }
        let relative = relative(self.base, offset);
        self.push(TimeEntry { timestamp: timestamp.0, relative })
    }
}

/// Returns the offset as an index stores it. A segment rolls before its offsets exceed this range.
fn relative(base: Offset, offset: Offset) -> u32 {
    u32::try_from(offset - base).expect("a segment's offsets lie within 2^31 of its base")
}
