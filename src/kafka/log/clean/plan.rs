//! Which part of a log can be cleaned, and whether it is worth it: `LogCleanerManager`.

use crate::prelude::*;
use crate::{
    Log,
    error::Result,
    segment::{Segment, total_size},
};

/// The part of a log that can be cleaned now.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Cleanable {
    /// Start of the dirty section. All earlier records have been cleaned.
    pub first_dirty: Offset,
    /// Base of the first segment that must not be cleaned yet.
    pub upto: Offset,
    /// Size of the segments before the first dirty one.
    pub clean_bytes: u64,
    /// Size of the segments from the first dirty one to `upto`.
    pub dirty_bytes: u64,
    /// True if a dirty record has waited longer than `max.compaction.lag.ms`.
    pub overdue: bool,
    /// True if the checkpointed offset was outside the log, so that cleaning restarts from the log start offset.
    pub reset: bool,
    min_ratio: f64,
    /// The log's truncation count when this was computed.
    pub(super) truncations: u64,
}

impl Cleanable {
    /// Returns the dirty ratio, from 0 to 1. The log with the highest ratio is cleaned first.
    pub fn ratio(&self) -> f64 {
        self.dirty_bytes as f64 / (self.clean_bytes + self.dirty_bytes) as f64
    }

    /// True if the dirty ratio is above `min.cleanable.dirty.ratio`, or `max.compaction.lag.ms` has passed.
    pub fn is_due(&self) -> bool {
        self.dirty_bytes > 0 && (self.overdue || self.ratio() > self.min_ratio)
    }
}

impl Log {
    /// Computes what can be cleaned. `last_clean` is the end of the last cleaning, from `cleaner-offset-checkpoint`.
    pub fn cleanable(&self, last_clean: Option<Offset>, now: WallTime) -> Result<Cleanable> {
        let known = last_clean.filter(|clean| (self.start..=self.end).contains(clean));
        let first_dirty = known.unwrap_or(self.start);
        let upto = self.first_uncleanable(first_dirty, now);
        let clean = self.segments.partition_point(|segment| segment.base < first_dirty);
        let dirty = self.slot_of(first_dirty.min(upto))..self.slot_of(upto);
        Ok(Cleanable {
            truncations: self.flush.truncations(),
            first_dirty,
            upto,
            clean_bytes: total_size(&self.segments[..clean]),
            dirty_bytes: total_size(&self.segments[dirty.clone()]),
            overdue: self.is_overdue(&self.segments[dirty], now)?,
            reset: last_clean.is_some() && known.is_none(),
            min_ratio: self.config.min_cleanable_ratio,
        })
    }

    /// Returns the base of the first segment that must not be cleaned. It is active, reaches the last stable offset, or
    /// has records younger than `min.compaction.lag.ms`.
    fn first_uncleanable(&self, first_dirty: Offset, now: WallTime) -> Offset {
        let active = self.segments.len() - 1;
        let lag = self.config.min_compaction_lag.as_millis() as i128;
        let first = self.slot_of(first_dirty);
        let young = (first..active).find(|&slot| {
            let latest = self.segments[slot].largest_timestamp();
            lag > 0 && i128::from(latest.0) > i128::from(now.0) - lag
        });
        let stable = self.slot_of(self.last_stable_offset().max(first_dirty));
        reached!(
            stable < self.slot_of(self.high_watermark),
            "cleaner: stops before an open transaction"
        );
        self.segments[young.unwrap_or(active).min(stable).max(first)].base
    }

    fn is_overdue(&self, dirty: &[Segment], now: WallTime) -> Result<bool> {
        let Some(lag) = self.config.max_compaction_lag else { return Ok(false) };
        let limit = i128::from(now.0) - lag.as_millis() as i128;
        for segment in dirty {
            let Some(first) = segment.scan_from(0).expect_next()? else { continue };
            let written = first.header.max_timestamp.0;
            if written > 0 && i128::from(written) < limit {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
