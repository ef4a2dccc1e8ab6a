//! One cleaner pass over one log. It runs in steps and works on the segment files, without holding the log.
//!
//! Departure from Kafka: the last batch of every rewritten segment is kept, emptied if necessary, whereas Kafka keeps
//! only the last batch of the whole pass. A segment thus always ends where the next one begins, so recovery can work
//! out which segments an interrupted swap replaces.

use std::ops::Range;

use super::{
    filter::{Filter, FilteredBatch},
    offset_map::OffsetMap,
    plan::Cleanable,
    swap::{CLEANED, Cleaned},
    transactions::{CleanedTransactions, Role},
};
use crate::prelude::*;
use crate::{
    Log, LogError,
    error::Result,
    producers::LastRecord,
    scan::{Depth, Scan, ScannedBatch},
    segment::{Appended, IndexSizes, Segment},
    transaction_index::AbortedTransaction,
    transactions::marker_in,
};

/// The `log.cleaner.*` settings.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct CleanerLimits {
    /// `dedupe.buffer.size`: memory for the offset map, in bytes.
    pub memory: u64,
    /// `io.buffer.load.factor`: the fraction of that memory which may be filled.
    pub load_factor: f64,
    /// `io.buffer.size`: bytes read per step, rounded up to a whole batch.
    pub step_bytes: u64,
}

/// A segment as it was when the cleaning began.
struct Source {
    base: Offset,
    file: Arc<dyn File>,
    path: String,
    size: u32,
    indexes: IndexSizes,
    created: WallTime,
    /// Position of the first dirty record, or shortly before it.
    dirty_from: u32,
}

/// A compaction in progress. Drive it with [`Cleaning::step`].
pub struct Cleaning {
    disk: Arc<dyn Disk>,
    dir: String,
    config: Arc<TopicConfig>,
    limits: CleanerLimits,
    now: WallTime,
    first_dirty: Offset,
    upto: Offset,
    /// The log's truncation count when the cleaning began.
    truncations: u64,
    sources: Vec<Source>,
    producers: BTreeMap<ProducerId, LastRecord>,
    transactions: CleanedTransactions,
    map: OffsetMap,
    phase: Phase,
}

enum Phase {
    /// Reading the keys of the dirty section.
    Mapping { slot: usize, position: u32 },
    /// About to copy the next group of sources, which starts at `slot`.
    Copying { slot: usize },
    /// Copying a group of sources into one segment.
    Filling(Filling),
}

struct Filling {
    group: Range<usize>,
    slot: usize,
    position: u32,
    into: Box<Segment>,
    /// The transactions whose abort markers stay in the segment.
    aborted: Vec<AbortedTransaction>,
}

/// Result of one step.
pub enum Step {
    /// The cleaning needs another step.
    More,
    /// A segment is ready to be swapped in; the cleaning continues after that.
    Cleaned(Cleaned),
    /// The cleaning is complete; the log is clean up to this offset.
    Done(Offset),
}

impl Log {
    /// Starts cleaning the range that `cleanable` describes. Returns `None` in three cases:
    ///
    /// - The log is poisoned.
    /// - Part of the range is not durable. A power loss could then drop a key's latest record after the cleaner has
    ///   removed the earlier ones. Kafka accepts this risk, mitigated only by the flush after a roll.
    /// - The log was truncated after `cleanable` was computed.
    pub fn begin_cleaning(
        &self,
        cleanable: &Cleanable,
        limits: CleanerLimits,
        now: WallTime,
    ) -> Option<Cleaning> {
        let was_truncated = self.flush.truncations() != cleanable.truncations;
        if was_truncated || self.recovery_point() < cleanable.upto {
            return None;
        }
        let upto = cleanable.upto;
        let aborted = self.aborted_transactions(self.segments[0].base, upto).ok()?;
        let segments = self.segments.iter().filter(|segment| segment.base < upto);
        let sources = segments.map(|segment| Source {
            base: segment.base,
            file: Arc::clone(&segment.file),
            path: segment.path.clone(),
            size: segment.size,
            indexes: segment.index_sizes(),
            created: segment.created(),
            dirty_from: segment.position_before(cleanable.first_dirty),
        });
        Some(Cleaning {
            disk: Arc::clone(&self.disk),
            dir: self.dir.clone(),
            config: Arc::clone(&self.config),
            limits,
            now,
            first_dirty: cleanable.first_dirty,
            upto,
            truncations: cleanable.truncations,
            sources: sources.collect(),
            producers: self.producers.last_records(),
            transactions: CleanedTransactions::new(aborted),
            map: OffsetMap::new(limits.memory, limits.load_factor),
            phase: Phase::Mapping { slot: self.slot_of(cleanable.first_dirty), position: 0 },
        })
    }

    /// True if the log has not been truncated since the cleaning began. Otherwise the caller must abort the cleaning,
    /// because the truncation may affect segments it has read (`LogCleanerManager.abortAndPauseCleaning`).
    pub fn can_continue_cleaning(&self, cleaning: &Cleaning) -> bool {
        self.flush.truncations() == cleaning.truncations
    }
}

impl Cleaning {
    /// True if the next step may create files; other steps only read and write open files.
    pub fn is_between_segments(&self) -> bool {
        matches!(self.phase, Phase::Copying { .. })
    }

    /// Performs a bounded amount of work: reads about [`CleanerLimits::step_bytes`], or creates the next output
    /// segment.
    pub fn step(&mut self) -> Result<Step> {
        let phase = std::mem::replace(&mut self.phase, Phase::Copying { slot: 0 });
        match phase {
            Phase::Mapping { slot, position } => {
                self.phase = self.map_keys(slot, position)?;
                Ok(Step::More)
            }
            Phase::Copying { slot } if slot == self.copied().len() => {
                self.phase = Phase::Copying { slot };
                Ok(Step::Done(self.map.latest() + 1))
            }
            Phase::Copying { slot } => {
                let group = self.group_from(slot);
                let base = self.sources[slot].base;
                let into = Segment::create_beside(
                    self.disk.as_ref(),
                    &self.dir,
                    base,
                    CLEANED,
                    &self.config,
                    self.sources[group.end - 1].created,
                )?;
                self.phase = Phase::Filling(Filling {
                    group,
                    slot,
                    position: 0,
                    into: Box::new(into),
                    aborted: Vec::new(),
                });
                Ok(Step::More)
            }
            Phase::Filling(filling) => self.fill(filling),
        }
    }

    /// Returns the sources that begin at or before the last mapped offset.
    fn copied(&self) -> &[Source] {
        let count = self.sources.partition_point(|source| source.base <= self.map.latest());
        &self.sources[..count]
    }

    /// Maps the keys in one part of one segment, as `Cleaner.buildOffsetMap` does.
    fn map_keys(&mut self, slot: usize, position: u32) -> Result<Phase> {
        let Some(source) = self.sources.get(slot) else { return Ok(Phase::Copying { slot: 0 }) };
        let position = position.max(source.dirty_from);
        let mut scan = source.scan_from(position);
        let until = u64::from(position) + self.limits.step_bytes.max(1);
        while scan.position() < until
            && let Some((found, batch)) = source.next_batch(&mut scan)?
        {
            let header = &batch.header;
            if !header.attributes.is_control() && !self.transactions.is_aborted(header) {
                for record in batch.records().map_err(|error| source.corrupt(&found, error))? {
                    let record = record.map_err(|error| source.corrupt(&found, error))?;
                    let Some(key) = record.key.filter(|_| record.offset >= self.first_dirty) else {
                        continue;
                    };
                    if self.map.put(&key, record.offset).is_err() {
                        return Ok(Phase::Copying { slot: 0 });
                    }
                }
            }
            if header.last_offset() >= self.first_dirty {
                self.map.set_latest(header.last_offset());
            }
        }
        if scan.position() < u64::from(source.size) {
            return Ok(Phase::Mapping { slot, position: scan.position() as u32 });
        }
        // Offsets at the segment's end may be missing from its batches.
        let next = self.sources.get(slot + 1).map_or(self.upto, |next| next.base);
        self.map.set_latest(Offset(next.0 - 1));
        Ok(Phase::Mapping { slot: slot + 1, position: 0 })
    }

    /// Returns as many segments as fit into one, as `Cleaner.groupSegmentsBySize` does.
    fn group_from(&self, first: usize) -> Range<usize> {
        let sources = self.copied();
        let mut size = u64::from(sources[first].size);
        let mut indexes = sources[first].indexes;
        let mut end = first + 1;
        while let Some(source) = sources.get(end) {
            size += u64::from(source.size);
            indexes = indexes.plus(source.indexes);
            let next = self.sources.get(end + 1).map_or(self.upto, |next| next.base);
            let span = next.0 - 1 - sources[first].base.0;
            if size > u64::from(self.config.segment_bytes)
                || indexes.exceed(self.config.segment_index_bytes)
                || source.size > 0 && span > i64::from(i32::MAX)
            {
                break;
            }
            end += 1;
        }
        first..end
    }

    /// Copies one part of one segment, as `Cleaner.cleanInto` does.
    fn fill(&mut self, mut filling: Filling) -> Result<Step> {
        let source = &self.sources[filling.slot];
        let ends_group = filling.slot + 1 == filling.group.end;
        let filter = Filter {
            map: &self.map,
            producers: &self.producers,
            now: Timestamp::from(self.now),
            delete_retention_ms: self.config.delete_retention_ms,
        };
        let mut scan = source.scan_from(filling.position);
        let until = u64::from(filling.position) + self.limits.step_bytes.max(1);
        while scan.position() < until
            && let Some((found, batch)) = source.next_batch(&mut scan)?
        {
            let last = ends_group && scan.position() == u64::from(source.size);
            let marker = marker_in(&batch.header, &batch.bytes)
                .map_err(|error| source.corrupt(&found, error))?;
            let role = self.transactions.on_batch(&batch.header, marker);
            if role == Role::NeededMarker {
                filling.aborted.extend(self.transactions.aborted_by(&batch.header));
            }
            let kept = filter.apply(&batch, role, last);
            match kept.map_err(|error| source.corrupt(&found, error))? {
                FilteredBatch::Nothing => {}
                FilteredBatch::Unchanged => append(&mut filling.into, &batch.bytes)?,
                FilteredBatch::Changed(bytes) => append(&mut filling.into, &bytes)?,
            }
        }
        filling.position = scan.position() as u32;
        if filling.position < source.size {
            self.phase = Phase::Filling(filling);
            return Ok(Step::More);
        }
        if !ends_group {
            filling.slot += 1;
            filling.position = 0;
            self.phase = Phase::Filling(filling);
            return Ok(Step::More);
        }
        filling.into.seal()?;
        let replaced = self.sources[filling.group.clone()].iter().map(|source| source.base);
        let cleaned = Cleaned::new(
            Arc::clone(&self.disk),
            self.dir.clone(),
            filling.into,
            filling.aborted,
            replaced.collect(),
        );
        self.phase = Phase::Copying { slot: filling.group.end };
        Ok(Step::Cleaned(cleaned))
    }
}

fn append(into: &mut Segment, bytes: &[u8]) -> Result<()> {
    let header = BatchHeader::parse(bytes).expect("a batch that was read or built");
    let last = header.last_offset();
    let max = (header.max_timestamp, last);
    into.append(bytes, Appended { first: header.base_offset, last, max, batches: 1 })
}

impl Source {
    fn scan_from(&self, position: u32) -> Scan<'_> {
        let end = u64::from(self.size);
        Scan::new(self.file.as_ref(), &self.path, u64::from(position), end, Depth::Whole)
    }

    fn next_batch(&self, scan: &mut Scan<'_>) -> Result<Option<(ScannedBatch, Batch)>> {
        let Some(found) = scan.expect_next()? else { return Ok(None) };
        let bytes = scan.last_batch(&found);
        Ok(Some((found, Batch { header: found.header, bytes })))
    }

    fn corrupt(&self, found: &ScannedBatch, source: BatchError) -> LogError {
        LogError::Corrupt { path: self.path.clone(), position: found.position, source }
    }
}
