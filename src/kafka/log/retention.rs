//! Deletion of the oldest segments: by age, by size, and below the log start offset set by DeleteRecords.
//!
//! Deletion has two steps, [`Log::expire`] and [`Log::delete_below_start`]. Between them the broker checkpoints the log
//! start offsets, because a power loss may undo some of the deletions and not others. Recovery then ignores the gap
//! below the start. Kafka leaves the order of its renames to the file system's journal.

use super::{
    error::{ReadError, Result},
    partition_log::Log,
    segment::{Segment, total_size},
};
use crate::prelude::*;

impl Log {
    /// Advances the log start offset for DeleteRecords. Earlier records become unreadable immediately, and
    /// [`Log::delete_below_start`] deletes them.
    ///
    /// # Errors
    ///
    /// [`ReadError::OutOfRange`] if `offset` is above the high watermark.
    pub fn advance_start_offset(&mut self, offset: Offset) -> Result<(), ReadError> {
        self.check_usable()?;
        if offset > self.high_watermark {
            let end = self.high_watermark;
            return Err(ReadError::OutOfRange { requested: offset, start: self.start, end });
        }
        self.raise_start(offset);
        Ok(())
    }

    fn raise_start(&mut self, offset: Offset) {
        if offset > self.start {
            self.start = offset;
            self.epochs.truncate_from_start(offset);
            self.producers.on_log_start_advanced(offset);
            self.check_invariants();
        }
    }

    /// Advances the log start offset past the segments that exceed `retention.bytes` or `retention.ms`, if
    /// `cleanup.policy` includes `delete`. Segments that reach the high watermark stay. Returns true if there are
    /// segments to delete, from this call or an earlier one.
    pub fn expire(&mut self, now: WallTime) -> Result<bool> {
        self.mutate(|log| {
            if !matches!(log.config.cleanup_policy, CleanupPolicy::Compact) {
                let kept = log.first_kept(now);
                if kept == log.segments.len() {
                    // There must be a segment to append to.
                    reached!("retention: deletes all records of a log");
                    log.roll_to(log.end, now)?;
                }
                log.raise_start(log.segments[kept].base);
            }
            Ok(log.below_start() > 0)
        })
    }

    /// Returns how many of the oldest segments are below the log's start.
    fn below_start(&self) -> usize {
        self.segments.iter().skip(1).take_while(|next| next.base <= self.start).count()
    }

    /// Returns the slot of the first segment that is neither too old nor beyond the size limit.
    fn first_kept(&self, now: WallTime) -> usize {
        let config = &self.config;
        let first = self.below_start();
        let live = total_size(&self.segments[first..]);
        let mut surplus = config.retention_bytes.map_or(0, |limit| live.saturating_sub(limit));
        let by_size = self.count_deletable(first, |segment| {
            let delete = u64::from(segment.size) <= surplus && surplus > 0;
            surplus = surplus.saturating_sub(u64::from(segment.size));
            delete
        });
        let is_enough = Some(total_size(&self.segments[by_size..])) >= config.retention_bytes;
        assert!(by_size == first || is_enough, "{} would keep less than retention.bytes", self.dir);
        self.count_deletable(by_size, |segment| {
            let age = i128::from(now.0) - i128::from(segment.largest_timestamp().0);
            config.retention.is_some_and(|limit| age > limit.as_millis() as i128)
        })
    }

    /// Returns the first slot, from `first` on, whose segment cannot be deleted or does not match `should_delete`.
    fn count_deletable(
        &self,
        first: usize,
        mut should_delete: impl FnMut(&Segment) -> bool,
    ) -> usize {
        let gone = (first..self.segments.len())
            .take_while(|&slot| self.may_delete(slot) && should_delete(&self.segments[slot]));
        first + gone.count()
    }

    /// True if all of the segment is committed, and it is not the empty active one.
    fn may_delete(&self, slot: usize) -> bool {
        let next = self.segments.get(slot + 1).map(|next: &Segment| next.base);
        let empty_last = next.is_none() && self.segments[slot].size == 0;
        !empty_last && self.high_watermark >= next.unwrap_or(self.end)
    }

    /// Removes the segments below the log's start, renames their files to `.deleted`, and returns their base offsets.
    /// The caller syncs the directory; [`Log::take_deleted`] lists the files.
    pub fn delete_below_start(&mut self) -> Result<Vec<Offset>> {
        self.mutate(|log| {
            let count = log.below_start();
            let gone = log.segment_bases().take(count).collect();
            log.retire_segments(0..count, None)?;
            Ok(gone)
        })
    }

    /// Returns the files renamed since the last call, to be removed after `file.delete.delay.ms`.
    pub fn take_deleted(&mut self) -> Vec<String> {
        std::mem::take(&mut self.deleted)
    }
}
