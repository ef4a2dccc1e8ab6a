//! One segment: a `.log` file of batches, its indexes, and a cache of the positions of its latest batches.

use super::{
    error::{LogError, Result},
    index::{IndexState, OffsetIndex, TimeIndex},
    scan::{Depth, Scan, ScanError},
    transaction_index::TransactionIndex,
};
use crate::prelude::*;

/// Maximum number of cached appends since the last index entry. An index interval of 4096 bytes rarely holds more.
const RECENT: usize = 64;

/// Position and size of a batch in the file, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchLocation {
    pub position: u32,
    pub size: u32,
}

/// One append's range, timestamp and number of batches.
#[derive(Clone, Copy, Debug)]
pub(super) struct Appended {
    pub first: Offset,
    pub last: Offset,
    /// Largest timestamp, and the last offset of the batch that has it.
    pub max: (Timestamp, Offset),
    pub batches: usize,
}

/// An append after the last index entry.
struct Recent {
    base: Offset,
    last: Offset,
    place: BatchLocation,
    batches: usize,
}

/// A file to sync, with its path for error messages.
pub(super) type DirtyFile = (String, Arc<dyn File>);

pub(super) struct Segment {
    pub base: Offset,
    pub file: Arc<dyn File>,
    pub path: String,
    /// Bytes of the `.log`.
    pub size: u32,
    /// The aborted transactions.
    pub aborted: TransactionIndex,
    index: OffsetIndex,
    times: TimeIndex,
    index_interval: u32,
    bytes_since_entry: u32,
    /// The latest appends, contiguous up to the end of the file, so that tail reads need no scan.
    recent: Vec<Recent>,
    /// Largest timestamp of the segment's first batch, from which `segment.ms` counts.
    first_timestamp: Option<Timestamp>,
    max_timestamp: Timestamp,
    offset_of_max: Offset,
    created: WallTime,
    dirty: bool,
}

/// Result of [`Segment::recover`].
#[derive(Debug)]
pub(super) struct Recovered {
    pub batches: u64,
    /// The offset after the last valid batch.
    pub end: Offset,
    /// The tail that was truncated, if any.
    pub truncated: Option<TruncatedTail>,
}

/// The tail that recovery truncated from a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TruncatedTail {
    /// The new log end offset.
    pub offset: Offset,
    /// The previous log end offset, as far as it can be inferred from the corrupt data.
    pub upto: Offset,
    /// Total number of bytes removed.
    pub bytes: u64,
}

/// The file suffixes of a segment. `.txnindex` comes last because only segments with aborted transactions have one.
pub(super) const SUFFIXES: [&str; 4] = ["log", "index", "timeindex", "txnindex"];

/// Suffix of a file that is to be removed.
pub(super) const DELETED: &str = ".deleted";

pub(super) fn path_of(dir: &str, base: Offset, suffix: &str) -> String {
    format!("{dir}/{:020}.{suffix}", base.0)
}

/// Returns the paths of a segment's files, in the order of [`SUFFIXES`].
fn paths_of(dir: &str, base: Offset) -> [String; 4] {
    let stem = path_of(dir, base, "");
    SUFFIXES.map(|suffix| [&*stem, suffix].concat())
}

/// Returns the offset in a file's name, or `None` if the name has anything else before the suffix.
pub(super) fn offset_of(name: &str, suffix: &str) -> Option<Offset> {
    let digits = name.strip_suffix(suffix)?.strip_suffix('.')?;
    let plain = digits.len() == 20 && digits.bytes().all(|byte| byte.is_ascii_digit());
    plain.then(|| digits.parse().ok().map(Offset)).flatten()
}

/// Bytes of the entries in both indexes.
#[derive(Clone, Copy, Debug)]
pub(super) struct IndexSizes {
    offsets: u64,
    times: u64,
}

impl IndexSizes {
    pub(crate) fn plus(self, other: IndexSizes) -> IndexSizes {
        let offsets = self.offsets + other.offsets;
        IndexSizes { offsets, times: self.times + other.times }
    }

    pub(crate) fn exceed(self, limit: u32) -> bool {
        self.offsets.max(self.times) > u64::from(limit)
    }
}

impl Segment {
    /// Opens the segment, creating its files as needed. The second result says whether the indexes are valid; if not,
    /// they are empty.
    pub(crate) fn open(
        disk: &dyn Disk,
        dir: &str,
        base: Offset,
        config: &TopicConfig,
        now: WallTime,
    ) -> Result<(Self, IndexState)> {
        Self::open_at(disk, paths_of(dir, base), base, config, now)
    }

    /// Creates a segment with the temporary suffix `ending`, alongside an existing segment with the same base offset.
    pub(crate) fn create_beside(
        disk: &dyn Disk,
        dir: &str,
        base: Offset,
        ending: &str,
        config: &TopicConfig,
        created: WallTime,
    ) -> Result<Self> {
        let paths = paths_of(dir, base).map(|path| path + ending);
        for path in &paths[..3] {
            // An earlier attempt may have left a file; appends would go after its contents.
            disk.open(path, OpenMode::Truncate).map_err(LogError::io("create", path))?;
        }
        let (mut segment, _) = Self::open_at(disk, paths, base, config, created)?;
        segment.aborted.replace(disk, Vec::new())?;
        Ok(segment)
    }

    /// Switches to the paths without a temporary suffix, which the files get when the swap completes.
    pub(crate) fn set_plain_paths(&mut self, dir: &str) {
        let [log, index, times, aborted] = paths_of(dir, self.base);
        self.path = log;
        self.aborted.set_path(aborted);
        self.index.set_path(index);
        self.times.set_path(times);
    }

    fn open_at(
        disk: &dyn Disk,
        [path, index_path, times_path, aborted_path]: [String; 4],
        base: Offset,
        config: &TopicConfig,
        now: WallTime,
    ) -> Result<(Self, IndexState)> {
        let file = disk.open(&path, OpenMode::Create).map_err(LogError::io("open", &path))?;
        let size = u32::try_from(file.len()).unwrap_or(u32::MAX);
        let max = config.segment_index_bytes;
        let (mut index, found) = OffsetIndex::open(disk, index_path, base, max)?;
        let (times, times_found) = TimeIndex::open(disk, times_path, base, max)?;
        let aborted = TransactionIndex::open(disk, aborted_path, base)?;
        let beyond = index.last_position() > size;
        if beyond {
            index.truncate_to(base)?;
        }
        let found = match (found, times_found) {
            // An empty segment has nothing to index.
            (IndexState::Missing, IndexState::Missing) if size == 0 => IndexState::Valid,
            (IndexState::Valid, _) if beyond => IndexState::Corrupt,
            (IndexState::Valid, times) => times,
            (found, _) => found,
        };
        let (max_timestamp, offset_of_max) = times.last();
        let segment = Segment {
            base,
            file,
            path,
            size,
            aborted,
            index,
            times,
            index_interval: config.index_interval_bytes,
            bytes_since_entry: 0,
            recent: Vec::new(),
            first_timestamp: None,
            max_timestamp,
            offset_of_max,
            created: now,
            dirty: size == 0,
        };
        Ok((segment, found))
    }

    /// Reads the timestamp from which `segment.ms` counts; needed for the active segment after loading.
    pub(crate) fn load_first_timestamp(&mut self) -> Result<()> {
        let first = self.scan_from(0).expect_next()?;
        self.first_timestamp = first.map(|first| first.header.max_timestamp);
        Ok(())
    }

    /// Returns the suffixes of the files that the segment has.
    pub(crate) fn suffixes(&self) -> &'static [&'static str] {
        if self.aborted.exists() { &SUFFIXES } else { &SUFFIXES[..3] }
    }

    pub(crate) fn created(&self) -> WallTime {
        self.created
    }

    pub(crate) fn index_sizes(&self) -> IndexSizes {
        IndexSizes { offsets: self.index.size(), times: self.times.size() }
    }

    /// Returns the position of the batch with `offset`, or of one before it.
    pub(crate) fn position_before(&self, offset: Offset) -> u32 {
        self.index.lookup(offset)
    }

    /// Scans the headers from a batch's position to the end.
    pub(crate) fn scan_from(&self, position: u32) -> Scan<'_> {
        let end = u64::from(self.size);
        Scan::new(self.file.as_ref(), &self.path, u64::from(position), end, Depth::Header)
    }

    /// Scans the headers from the batch with `offset`, or shortly before it, to the end.
    pub(crate) fn scan_from_offset(&self, offset: Offset) -> Scan<'_> {
        self.scan_from(self.index.lookup(offset))
    }

    /// True if the next append needs a new segment, as in `LogSegment.shouldRoll`.
    pub(crate) fn should_roll(
        &self,
        config: &TopicConfig,
        bytes: usize,
        next: &Appended,
        now: WallTime,
    ) -> bool {
        let waited = match self.first_timestamp {
            Some(first) if first.0 >= 0 => i128::from(next.max.0.0) - i128::from(first.0),
            _ => i128::from(now.0) - i128::from(self.created.0),
        };
        let too_old = self.size > 0 && waited > config.max_segment_age().as_millis() as i128;
        let too_big = u64::from(self.size) + bytes as u64 > u64::from(config.segment_bytes);
        let too_far = next.last - self.base > i64::from(i32::MAX);
        too_big && self.size > 0
            || too_old
            || self.index.is_full()
            || self.times.is_full()
            || too_far
    }

    /// Appends whole batches in one write.
    pub(crate) fn append(&mut self, bytes: &[u8], appended: Appended) -> Result<()> {
        let Appended { first, last, max, batches } = appended;
        let position = self.size;
        self.file
            .write_at(u64::from(position), bytes)
            .map_err(LogError::io("append to", &self.path))?;
        if position == 0 {
            self.first_timestamp = Some(max.0);
        }
        let size = u32::try_from(bytes.len()).expect("an append is smaller than a segment");
        self.size += size;
        self.dirty = true;
        self.note_timestamp(max);
        if self.bytes_since_entry > self.index_interval {
            self.add_index_entry(last, position)?;
        } else if self.recent.len() == RECENT {
            self.recent.drain(..RECENT / 2);
        }
        self.bytes_since_entry = self.bytes_since_entry.saturating_add(size);
        self.recent.push(Recent {
            base: first,
            last,
            place: BatchLocation { position, size },
            batches,
        });
        Ok(())
    }

    fn note_timestamp(&mut self, max: (Timestamp, Offset)) {
        if max.0 > self.max_timestamp {
            (self.max_timestamp, self.offset_of_max) = max;
        }
    }

    fn add_index_entry(&mut self, last: Offset, position: u32) -> Result<()> {
        self.index.append(last, position)?;
        self.times.maybe_append(self.max_timestamp, self.offset_of_max)?;
        self.bytes_since_entry = 0;
        self.recent.clear();
        Ok(())
    }

    /// Returns the first batch that ends at or after `offset`; `None` if all end before it.
    pub(crate) fn find(&self, offset: Offset) -> Result<Option<BatchLocation>> {
        if self.recent.first().is_some_and(|first| first.base <= offset) {
            let slot = self.recent.partition_point(|batch| batch.last < offset);
            return match self.recent.get(slot) {
                None => Ok(None),
                Some(append) if append.batches == 1 => Ok(Some(append.place)),
                Some(append) => self.find_from(append.place.position, offset),
            };
        }
        self.find_from(self.index.lookup(offset), offset)
    }

    fn find_from(&self, position: u32, offset: Offset) -> Result<Option<BatchLocation>> {
        let mut scan = self.scan_from(position);
        while let Some(found) = scan.expect_next()? {
            if found.header.last_offset() >= offset {
                let size = found.header.size() as u32;
                return Ok(Some(BatchLocation { position: found.position as u32, size }));
            }
        }
        Ok(None)
    }

    /// Returns the end position of the last complete batch before `limit`, stopping early at a corrupt batch. `known`
    /// must be a batch boundary.
    pub(crate) fn last_boundary_before(&self, known: u32, limit: u32) -> u32 {
        let mut end = known.max(self.index.position_before(limit));
        let mut scan = self.scan_from(end);
        while let Ok(Some(_)) = scan.next()
            && scan.position() <= u64::from(limit)
        {
            end = scan.position() as u32;
        }
        end
    }

    /// True if a batch of this segment can have `offset` (`LogSegment.canConvertToRelativeOffset`).
    fn can_hold(&self, offset: Offset) -> bool {
        offset >= self.base && offset - self.base <= i64::from(i32::MAX)
    }

    /// Returns the offset after the last batch, from the headers past the last index entry.
    ///
    /// A batch that cannot belong to this segment is corrupt. Its checksum does not cover its offset, and the file may
    /// have been copied under the wrong name.
    pub(crate) fn read_next_offset(&self) -> Result<Offset> {
        let mut next = self.base;
        let mut scan = self.scan_from(self.index.last_position());
        while let Some(found) = scan.expect_next()? {
            if !self.can_hold(found.header.last_offset()) {
                let reason = "its offset is outside the range of its segment";
                let source = BatchError::BadRecord { index: 0, reason };
                let path = self.path.clone();
                return Err(LogError::Corrupt { path, position: found.position, source });
            }
            next = found.header.next_offset();
        }
        Ok(next)
    }

    /// Checks every batch, rebuilds the offset and the time index, and truncates the file at the first invalid batch.
    /// `on_batch` is called for each valid batch.
    pub(crate) fn recover(
        &mut self,
        mut on_batch: impl FnMut(&BatchHeader, Option<EndTransactionMarker>),
    ) -> Result<Recovered> {
        self.reset_derived()?;
        let mut recovered = Recovered { batches: 0, end: self.base, truncated: None };
        let file = self.file.clone();
        let path = self.path.clone();
        let end = u64::from(self.size);
        let mut scan = Scan::new(file.as_ref(), &path, 0, end, Depth::Whole);
        let mut valid = 0;
        let mut last_entry_at = 0;
        let mut epoch = LeaderEpoch(i32::MIN);
        loop {
            let found = match scan.next() {
                Ok(None) | Err(ScanError::Bad(_)) => break,
                Ok(Some(found)) => found,
                Err(ScanError::Log(error)) => return Err(error),
            };
            let header = found.header;
            let fits = self.can_hold(header.last_offset());
            // Offsets or epochs that decrease are left over from before the file was truncated and written again.
            let stale = header.base_offset < recovered.end || header.leader_epoch < epoch;
            if stale || header.last_offset_delta < 0 || !fits {
                break;
            }
            let marker = match scan.marker(&found) {
                Err(ScanError::Bad(_)) => break,
                Err(ScanError::Log(error)) => return Err(error),
                Ok(marker) => marker,
            };
            epoch = header.leader_epoch;
            let position = found.position as u32;
            self.first_timestamp.get_or_insert(header.max_timestamp);
            self.note_timestamp((header.max_timestamp, header.last_offset()));
            if position - last_entry_at > self.index_interval {
                self.add_index_entry(header.last_offset(), position)?;
                last_entry_at = position;
            }
            recovered.end = header.next_offset();
            recovered.batches += 1;
            valid = scan.position();
            on_batch(&header, marker);
        }
        if valid < end {
            let upto = self.estimate_end_offset(valid, recovered.end);
            recovered.truncated =
                Some(TruncatedTail { offset: recovered.end, upto, bytes: end - valid });
            self.set_size(valid as u32)?;
            self.aborted.truncate_to(recovered.end)?;
        }
        self.bytes_since_entry = self.size - last_entry_at;
        // It is unknown which of the bytes were synced before the crash.
        self.dirty = true;
        self.times.maybe_append(self.max_timestamp, self.offset_of_max)?;
        Ok(recovered)
    }

    /// Estimates the end offset of the batches from the invalid one at `position` on, using only their headers.
    fn estimate_end_offset(&self, position: u64, end: Offset) -> Offset {
        let left = i64::from(self.size) - position as i64;
        let mut upto = end;
        let mut scan = self.scan_from(position as u32);
        while let Ok(Some(found)) = scan.next() {
            let next = found.header.next_offset();
            // A damaged header may have any offset, and no record takes less than a byte.
            if upto < next && next - end <= left {
                upto = next;
            }
        }
        upto
    }

    /// Empties the indexes and everything else derived from the batches.
    fn reset_derived(&mut self) -> Result<()> {
        self.index.truncate_to(self.base)?;
        self.times.truncate_to(self.base)?;
        self.recent.clear();
        self.first_timestamp = None;
        self.max_timestamp = Timestamp::NONE;
        self.offset_of_max = self.base;
        Ok(())
    }

    fn set_size(&mut self, size: u32) -> Result<()> {
        self.file.set_len(u64::from(size)).map_err(LogError::io("truncate", &self.path))?;
        self.size = size;
        self.dirty = true;
        Ok(())
    }

    /// Removes the first batch that ends at or after `offset`, and everything after it.
    pub(crate) fn truncate_to(&mut self, offset: Offset, now: WallTime) -> Result<()> {
        let place = self.find(offset)?;
        self.index.truncate_to(offset)?;
        self.times.truncate_to(offset)?;
        self.aborted.truncate_to(offset)?;
        self.recent.clear();
        if let Some(place) = place {
            self.set_size(place.position)?;
        }
        if self.size == 0 {
            self.created = now;
            self.first_timestamp = None;
        }
        self.bytes_since_entry = 0;
        (self.max_timestamp, self.offset_of_max) = self.times.last();
        let mut later = (self.max_timestamp, self.offset_of_max);
        let mut scan = self.scan_from_offset(self.offset_of_max);
        while let Some(found) = scan.expect_next()? {
            if found.header.max_timestamp > later.0 {
                later = (found.header.max_timestamp, found.header.last_offset());
            }
        }
        self.note_timestamp(later);
        Ok(())
    }

    /// Adds the final time index entry to a segment that will get no more appends.
    pub(crate) fn seal(&mut self) -> Result<()> {
        self.times.maybe_append(self.max_timestamp, self.offset_of_max)
    }

    /// Returns the largest timestamp and the last offset of its batch; -1 for none.
    pub(crate) fn max_timestamp(&self) -> (Timestamp, Offset) {
        (self.max_timestamp, self.offset_of_max)
    }

    /// Returns [`Segment::max_timestamp`], or the time of the segment's creation if it has none. Kafka takes the file's
    /// modification time, which [`Disk`] does not offer.
    pub(crate) fn largest_timestamp(&self) -> Timestamp {
        if self.max_timestamp.0 >= 0 { self.max_timestamp } else { self.created.into() }
    }

    /// Scans the headers from the earliest position that can hold a record at or after both `timestamp` and `from`.
    pub(crate) fn scan_for_timestamp(&self, timestamp: Timestamp, from: Offset) -> Scan<'_> {
        let (_, offset) = self.times.lookup(timestamp);
        self.scan_from_offset(offset.max(from))
    }

    /// Returns the files that changed since the last call.
    pub(crate) fn take_dirty(&mut self) -> impl Iterator<Item = DirtyFile> + use<> {
        let log = std::mem::take(&mut self.dirty).then(|| (self.path.clone(), self.file.clone()));
        let indexes = [self.index.take_dirty(), self.times.take_dirty(), self.aborted.take_dirty()];
        log.into_iter().chain(indexes.into_iter().flatten())
    }
}

pub(super) fn total_size(segments: &[Segment]) -> u64 {
    segments.iter().map(|segment| u64::from(segment.size)).sum()
}
