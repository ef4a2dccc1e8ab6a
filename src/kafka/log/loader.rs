//! Opening a log, and recovering files that a crash may have torn. Modelled on Kafka's `LogLoader`.
//!
//! Data before the recovery point was synced and is trusted, as are the snapshots up to the segment that contains it.
//! From that segment on, every batch is validated. The log is truncated at the first invalid batch, and later segments
//! are removed.
//!
//! Producer state is replayed from one segment further back than strictly needed, because a snapshot keeps only one
//! batch per producer. Kafka starts from the latest snapshot, and so no longer detects duplicates of the four batches
//! before that one. Here the window of five survives a restart, provided that it lies within the last two segments.

use super::{
    checkpoint::CheckpointError,
    clean::finish_interrupted,
    epochs::LeaderEpochs,
    error::{LogError, Result},
    flush::FlushState,
    index::IndexState,
    partition_log::{Log, OpenOptions, Shutdown},
    producers::Producers,
    segment::{SUFFIXES, Segment, TruncatedTail, offset_of, path_of, total_size},
};
use crate::prelude::*;

/// What [`Log::open`] had to recover.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub struct Recovery {
    /// Segments whose batches were all checked.
    pub segments_scanned: usize,
    pub batches_scanned: u64,
    /// Set if the log did not end in a valid batch.
    pub truncated: Option<TruncatedTail>,
    /// Segments removed after the truncation point, or because the log start offset was past the log end offset.
    pub segments_deleted: usize,
    /// True if batches before the recovery point were damaged, so that all segments were checked. Kafka fails to load
    /// such a log.
    pub corrupt_before_recovery_point: bool,
    /// Segments whose indexes were missing or corrupt.
    pub indexes_rebuilt: usize,
    pub producers_loaded: usize,
    /// Offset of the snapshot from which producer state was loaded.
    pub snapshot: Option<Offset>,
}

impl Log {
    /// Opens and recovers the log in `dir`, or creates one there.
    ///
    /// # Errors
    ///
    /// Fails on I/O errors. Torn or corrupt batches are truncated and reported in [`Recovery`].
    pub async fn open(
        disk: Arc<dyn Disk>,
        dir: &str,
        config: Arc<TopicConfig>,
        options: &OpenOptions,
    ) -> Result<(Log, Recovery)> {
        let names = list(disk.as_ref(), dir)?;
        if names.is_none() {
            disk.create_dir(dir).map_err(LogError::io("create", dir))?;
        }
        let names = finish_interrupted(disk.as_ref(), dir, names.unwrap_or_default()).await?;
        let files = Files::sort(disk.as_ref(), dir, names)?;
        let epochs = LeaderEpochs::load(disk.as_ref(), dir).map_err(|error| match error {
            CheckpointError::Io { path, source } => LogError::Io { action: "read", path, source },
            CheckpointError::Malformed { path, reason } => {
                LogError::Io { action: "read", path, source: io::Error::other(reason) }
            }
        })?;
        let mut log = Log {
            producers: Producers::new(
                dir,
                options.producer_id_expiration,
                options.policy,
                files.snapshots,
            ),
            flush: FlushState::new(options.recovery_point, options.now),
            disk,
            dir: dir.into(),
            config,
            policy: options.policy,
            segments: Vec::new(),
            start: options.log_start,
            end: options.log_start,
            high_watermark: options.log_start,
            epochs,
            deleted: Vec::new(),
            scratch: Vec::new(),
            poisoned: false,
        };
        let mut recovery = Recovery::default();
        let bases = log.remove_segments_below_start(files.bases)?;
        let invalid_indexes = log.load_segments(&bases, options.wall_time)?;
        match log.recover(&invalid_indexes, options, log.first_to_check(options), &mut recovery) {
            // Data before the recovery point is corrupt: the disk lost a synced write, a sector went bad, or a file was
            // replaced.
            Err(LogError::Corrupt { .. }) => {
                recovery = Recovery { corrupt_before_recovery_point: true, ..Recovery::default() };
                log.recover(&invalid_indexes, options, 0, &mut recovery)?;
            }
            recovered => recovered?,
        }
        log.finish_loading(options, &mut recovery)?;
        Ok((log, recovery))
    }

    /// Removes the segments below the log's start. A power loss may have undone only some of their deletions, and
    /// recovery would mistake the gap for the end of a torn log.
    fn remove_segments_below_start(&mut self, bases: Vec<Offset>) -> Result<Vec<Offset>> {
        let kept = bases.partition_point(|&base| base <= self.start).saturating_sub(1);
        let (gone, kept) = bases.split_at(kept);
        for (base, suffix) in gone.iter().flat_map(|base| SUFFIXES.map(|suffix| (*base, suffix))) {
            let path = path_of(&self.dir, base, suffix);
            match self.disk.remove(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => removed.map_err(LogError::io("remove", &path))?,
            }
        }
        let first = kept.first().copied().unwrap_or_default();
        self.producers.remove_snapshots(self.disk.as_ref(), |offset| offset < first)?;
        Ok(kept.to_vec())
    }

    /// Opens the segments and returns the slots of those without valid indexes.
    fn load_segments(&mut self, bases: &[Offset], now: WallTime) -> Result<Vec<usize>> {
        let mut invalid_indexes = Vec::new();
        for (slot, &base) in bases.iter().enumerate() {
            let (segment, found) =
                Segment::open(self.disk.as_ref(), &self.dir, base, &self.config, now)?;
            if found != IndexState::Valid {
                invalid_indexes.push(slot);
            }
            self.segments.push(segment);
        }
        Ok(invalid_indexes)
    }

    /// Returns the slot of the first segment that is not trusted.
    fn first_to_check(&self, options: &OpenOptions) -> usize {
        let unclean = match options.shutdown {
            Shutdown::Clean => self.segments.len(),
            Shutdown::Unclean => self.slot_of(options.recovery_point),
        };
        // Rebuilding a transaction index requires replaying the batches and the producer state from that segment on.
        let unindexed = self.segments.iter().position(|segment| segment.aborted.is_corrupt());
        unindexed.map_or(unclean, |slot| slot.min(unclean))
    }

    /// Checks the segments from slot `first` on, and brings producers and epochs to the end of the log.
    fn recover(
        &mut self,
        invalid_indexes: &[usize],
        options: &OpenOptions,
        first: usize,
        recovery: &mut Recovery,
    ) -> Result<()> {
        recovery.indexes_rebuilt = invalid_indexes.len();
        for &slot in invalid_indexes.iter().filter(|&&slot| slot < first) {
            let recovered = self.segments[slot].recover(|_, _| ())?;
            recovery.segments_scanned += 1;
            recovery.batches_scanned += recovered.batches;
            recovery.truncated = recovered.truncated.or(recovery.truncated);
        }
        let checked_from = self.segments.get(first).map(|segment| segment.base);
        if let Some(from) = checked_from {
            recovery.snapshot = self.reload_producers(from, options.wall_time)?;
            self.check_segments(first, options.recovery_point, recovery)?;
        }
        self.end = match self.segments.last() {
            Some(last) => last.read_next_offset()?,
            None => self.start,
        };
        if checked_from.is_none() && !self.segments.is_empty() {
            recovery.snapshot = self.reload_producers(self.end, options.wall_time)?;
        }
        Ok(())
    }

    /// Validates the segments from `first` on. Producer state has been replayed up to there.
    ///
    /// A power loss may drop the tail of one segment but keep the next. Kafka keeps both with the gap between them,
    /// where a consumer may stall indefinitely and replicas diverge. Here the segments after a gap are removed.
    /// Compacted logs have no gaps between segments either, unless Apache Kafka cleaned them, so for these a gap at or
    /// before `durable` is kept.
    fn check_segments(
        &mut self,
        first: usize,
        durable: Offset,
        recovery: &mut Recovery,
    ) -> Result<()> {
        let dense = self.config.cleanup_policy == CleanupPolicy::Delete;
        let mut end = self.segments[first].base;
        for slot in first..self.segments.len() {
            let base = self.segments[slot].base;
            if base != end && (dense || base > durable) {
                reached!("recovery: removes the segments behind a gap");
                return self.truncate_segments(
                    slot,
                    TruncatedTail { offset: end, upto: end, bytes: 0 },
                    recovery,
                );
            }
            if slot > first {
                self.producers.set_end(base);
                let snapshot = self.producers.take_snapshot(self.disk.as_ref())?;
                self.flush.add_snapshot(snapshot);
            }
            let producers = &mut self.producers;
            let epochs = &mut self.epochs;
            let mut aborted = Vec::new();
            let recovered = self.segments[slot].recover(|header, marker| {
                aborted.extend(producers.update(header, marker));
                epochs.on_recovered_batch(header.leader_epoch, header.base_offset);
            })?;
            reached!(
                aborted != self.segments[slot].aborted.entries(),
                "recovery: corrects the index of aborted transactions"
            );
            self.segments[slot].aborted.replace(self.disk.as_ref(), aborted)?;
            recovery.segments_scanned += 1;
            recovery.batches_scanned += recovered.batches;
            end = recovered.end;
            if let Some(cut) = recovered.truncated {
                reached!("recovery: cuts a torn batch off");
                return self.truncate_segments(slot + 1, cut, recovery);
            }
        }
        Ok(())
    }

    /// Removes the segments from `slot` on, after `cut` bytes were truncated before them.
    fn truncate_segments(
        &mut self,
        slot: usize,
        cut: TruncatedTail,
        recovery: &mut Recovery,
    ) -> Result<()> {
        let later = total_size(&self.segments[slot..]);
        let end = self.segments[slot..].last().and_then(|last| last.read_next_offset().ok());
        let upto = end.map_or(cut.upto, |end| end.max(cut.upto));
        recovery.truncated = Some(TruncatedTail { bytes: cut.bytes + later, upto, ..cut });
        recovery.segments_deleted += self.segments.len() - slot;
        self.remove_segments(slot..self.segments.len())
    }

    /// Restores the producers' state at offset `upto`, and returns the snapshot used.
    pub(super) fn reload_producers(
        &mut self,
        upto: Offset,
        now: WallTime,
    ) -> Result<Option<Offset>> {
        let slot = self.slot_of(upto).saturating_sub(1);
        let back = self.segments[slot].base;
        let first = self.segments[0].base;
        self.producers.remove_snapshots(self.disk.as_ref(), |offset| offset > upto)?;
        let snapshot = self.producers.reload(self.disk.as_ref(), back, first, now)?;
        // Batches after `upto` may not have been checked yet.
        let known = self.segments.iter().take_while(|segment| segment.base < upto);
        for segment in known.skip(self.slot_of(self.producers.end())) {
            let mut scan = segment.scan_from_offset(self.producers.end());
            while let Some(found) = scan.expect_next()? {
                if found.header.base_offset >= upto {
                    break;
                }
                if found.header.base_offset >= self.producers.end() {
                    self.producers.update(&found.header, scan.expect_marker(&found)?);
                }
            }
        }
        self.producers.set_end(upto);
        Ok(snapshot)
    }

    /// Derives the remaining state from the log start and end offsets.
    fn finish_loading(&mut self, options: &OpenOptions, recovery: &mut Recovery) -> Result<()> {
        if self.end < options.log_start {
            recovery.segments_deleted += self.segments.len();
            self.remove_segments(0..self.segments.len())?;
            self.epochs.clear();
        }
        if self.segments.is_empty() {
            self.end = options.log_start;
            self.producers.clear(self.disk.as_ref(), self.end)?;
            let (segment, _) = Segment::open(
                self.disk.as_ref(),
                &self.dir,
                self.end,
                &self.config,
                options.wall_time,
            )?;
            self.segments.push(segment);
        }
        self.start = options.log_start.max(self.segments[0].base);
        self.high_watermark = self.start;
        self.active().load_first_timestamp()?;
        self.epochs.truncate_from_end(self.end);
        self.epochs.truncate_from_start(self.start);
        self.producers.set_end(self.end);
        self.producers.on_log_start_advanced(self.start);
        self.remove_stray_snapshots()?;
        let recovered_to = match options.shutdown {
            Shutdown::Clean
                if recovery.truncated.is_none() && !recovery.corrupt_before_recovery_point =>
            {
                self.end
            }
            _ => options.recovery_point.min(self.end),
        };
        self.flush.set_recovery_point(recovered_to);
        if recovered_to < options.recovery_point {
            self.flush.on_truncation(recovered_to);
        }
        recovery.producers_loaded = self.producers.len();
        Ok(())
    }

    /// Removes all snapshots but those at the base of a segment and the newest, which a clean shutdown writes.
    fn remove_stray_snapshots(&mut self) -> Result<()> {
        let bases: Vec<Offset> = self.segment_bases().collect();
        let newest = self.producers.newest_snapshot();
        self.producers.remove_snapshots(self.disk.as_ref(), |offset| {
            !bases.contains(&offset) && Some(offset) != newest
        })
    }
}

/// The segments and snapshots in a partition's directory.
struct Files {
    bases: Vec<Offset>,
    snapshots: Vec<Offset>,
}

impl Files {
    /// Lists the files, and removes indexes without their segment.
    fn sort(disk: &dyn Disk, dir: &str, names: Vec<String>) -> Result<Self> {
        // Names are padded with zeros, so they sort like their offsets.
        let mut files = Files {
            bases: names.iter().filter_map(|name| offset_of(name, SUFFIXES[0])).collect(),
            snapshots: names.iter().filter_map(|name| offset_of(name, "snapshot")).collect(),
        };
        files.bases.sort_unstable();
        for name in &names {
            let orphan = SUFFIXES[1..].iter().any(|suffix| {
                offset_of(name, suffix).is_some_and(|base| !files.bases.contains(&base))
            });
            if orphan {
                let path = format!("{dir}/{name}");
                disk.remove(&path).map_err(LogError::io("remove", &path))?;
            }
        }
        Ok(files)
    }
}

/// Lists the names in a directory; `None` if it does not exist.
fn list(disk: &dyn Disk, dir: &str) -> Result<Option<Vec<String>>> {
    match disk.list(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        names => names.map(Some).map_err(LogError::io("list", dir)),
    }
}
