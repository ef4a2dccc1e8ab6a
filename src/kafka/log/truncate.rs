//! Log truncation, for example when a follower's log diverges from the leader's.

use super::{
    error::{LogError, Result},
    partition_log::Log,
    segment::{DELETED, Segment, path_of},
};
use crate::prelude::*;

impl Log {
    /// Truncates the log to end at `offset`, or before the batch that contains `offset`, and rebuilds the producer
    /// state.
    ///
    /// # Panics
    ///
    /// If `offset` is negative.
    pub fn truncate_to(&mut self, offset: Offset, now: WallTime) -> Result<()> {
        assert!(offset.0 >= 0, "a log is not truncated to a negative offset");
        self.mutate(|log| {
            if offset >= log.end {
                // An epoch that began here and wrote nothing may contradict the leader's epochs.
                log.epochs.truncate_from_end(log.end);
                return Ok(());
            }
            if offset < log.segments[0].base {
                return log.restart_at(offset, now);
            }
            reached!(log.slot_of(offset) + 1 < log.segments.len(), "log: truncates whole segments");
            let keep = log.slot_of(offset) + 1;
            log.remove_segments(keep..log.segments.len())?;
            log.active().truncate_to(offset, now)?;
            log.end = log.active().read_next_offset()?;
            log.active().load_first_timestamp()?;
            log.after_truncation(now)
        })
    }

    /// Empties the log; its next record gets `offset`.
    pub fn truncate_fully_and_start_at(&mut self, offset: Offset, now: WallTime) -> Result<()> {
        self.mutate(|log| log.restart_at(offset, now))
    }

    fn restart_at(&mut self, offset: Offset, now: WallTime) -> Result<()> {
        self.remove_segments(0..self.segments.len())?;
        let (segment, _) = Segment::open(self.disk.as_ref(), &self.dir, offset, &self.config, now)?;
        self.segments.push(segment);
        self.epochs.clear();
        self.producers.clear(self.disk.as_ref(), offset)?;
        self.end = offset;
        self.start = offset;
        self.high_watermark = offset;
        self.flush.on_truncation(offset);
        Ok(())
    }

    fn after_truncation(&mut self, now: WallTime) -> Result<()> {
        let end = self.end;
        self.epochs.truncate_from_end(end);
        self.start = self.start.min(end);
        self.high_watermark = self.high_watermark.min(end);
        self.flush.on_truncation(end);
        self.reload_producers(end, now)?;
        self.producers.on_high_watermark_updated(self.high_watermark);
        Ok(())
    }

    /// Removes the files of segments and their snapshots at once. Kafka renames them to `.deleted` here too.
    pub(super) fn remove_segments(&mut self, range: std::ops::Range<usize>) -> Result<()> {
        self.take_out(range, None, |disk, path| {
            disk.remove(path).map_err(LogError::io("remove", path))
        })
    }

    /// Removes segments and their snapshots from the log, and renames their files to `.deleted`, as Kafka does for
    /// readers that still use them. The snapshot at `replaced` stays, because another segment takes that base.
    pub(super) fn retire_segments(
        &mut self,
        range: std::ops::Range<usize>,
        replaced: Option<Offset>,
    ) -> Result<()> {
        let mut deleted = std::mem::take(&mut self.deleted);
        let taken = self.take_out(range, replaced, |disk, path| {
            let retired = format!("{path}{DELETED}");
            disk.rename(path, &retired).map_err(LogError::io("rename", path))?;
            deleted.push(retired);
            Ok(())
        });
        self.deleted = deleted;
        taken
    }

    fn take_out(
        &mut self,
        range: std::ops::Range<usize>,
        replaced: Option<Offset>,
        mut act: impl FnMut(&dyn Disk, &str) -> Result<()>,
    ) -> Result<()> {
        let gone: SortedMap<Offset, _> =
            self.segments.drain(range).map(|segment| (segment.base, segment.suffixes())).collect();
        for (base, suffixes) in &gone {
            for suffix in *suffixes {
                act(self.disk.as_ref(), &path_of(&self.dir, *base, suffix))?;
            }
        }
        for path in self
            .producers
            .forget_snapshots(|offset| gone.contains_key(&offset) && Some(offset) != replaced)
        {
            act(self.disk.as_ref(), &path)?;
        }
        if !gone.is_empty() {
            self.flush.on_files_changed();
        }
        Ok(())
    }
}
