//! The append path: offset assignment and segment rolling. `check.rs` validates a batch before a leader appends it.

use retrial_protocol::batch::{
    assign, check_crc, set_log_append_time, set_max_timestamp, starts_with_partial, stored_crc,
};

use super::{
    check::CheckedBatch,
    error::{AppendError, Result},
    partition_log::Log,
    segment::{Appended, Segment},
    transactions::marker_in,
    verification::VerificationGuard,
};
use crate::prelude::*;

/// Largest buffer for assigning offsets that a log keeps between appends, in bytes.
const SCRATCH_LIMIT: usize = 64 << 10;

/// Origin of a batch, which determines how strictly it is validated (Kafka's `AppendOrigin`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendOrigin {
    /// A Produce request, which is fully validated. A transactional batch requires an ongoing transaction in this
    /// partition.
    Client,
    /// A Produce request whose transaction the coordinator verified after [`Log::start_verification`].
    Verified(VerificationGuard),
    /// A write by one of the broker's coordinators, or a transaction marker. These batches have no sequence numbers.
    Coordinator,
    /// A transactional offset commit by the group coordinator, verified after [`Log::start_verification`].
    VerifiedOffsets(VerificationGuard),
    /// A marker under `transaction.version` 2: its epoch must be larger than that of the transaction's records
    /// (KIP-1228). Otherwise it is late and could end the next transaction.
    MarkerV2,
}

impl AppendOrigin {
    pub(super) fn is_client(self) -> bool {
        matches!(self, AppendOrigin::Client | AppendOrigin::Verified(_))
    }

    pub(super) fn guard(self) -> Option<VerificationGuard> {
        match self {
            AppendOrigin::Verified(guard) | AppendOrigin::VerifiedOffsets(guard) => Some(guard),
            _ => None,
        }
    }
}

/// Whether a batch was new to the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The batch was appended.
    Appended,
    /// The log already had the batch; nothing was written.
    Duplicate,
}

/// Result of an append: where the batch is in the log (Kafka's `LogAppendInfo`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct AppendInfo {
    pub first_offset: Offset,
    pub last_offset: Offset,
    /// The append time if `message.timestamp.type=LogAppendTime`, otherwise -1. For a duplicate, as in Kafka, the
    /// timestamp of the original batch.
    pub log_append_time: Timestamp,
    pub log_start: Offset,
    pub bytes: usize,
    /// Checksum of the batch as stored; 0 for a duplicate.
    pub checksum: u32,
    pub outcome: Outcome,
    /// True if the batch must be flushed before it is acknowledged or read, because this append or an earlier unflushed
    /// one reached `flush.messages`. For a duplicate, this refers to the original batch.
    pub must_flush: bool,
}

impl Log {
    /// Assigns offsets and `leader_epoch` to the batch and appends it, unless it is a duplicate
    /// (`UnifiedLog.appendAsLeader`).
    ///
    /// # Errors
    ///
    /// Fails if the producer's epoch, sequence or transaction state rules the batch out, or if the write fails. A
    /// failed write poisons the log.
    pub fn append_as_leader(
        &mut self,
        checked: &CheckedBatch,
        leader_epoch: LeaderEpoch,
        now: WallTime,
    ) -> Result<AppendInfo, AppendError> {
        self.check_usable()?;
        let CheckedBatch { header, bytes, marker, origin } = checked;
        if header.has_producer_id()
            && let Some(known) = self.producers.check(header, *marker, *origin)?
        {
            reached!(
                known.last_offset >= self.high_watermark,
                "log: recognises a duplicate of a batch that is not committed yet"
            );
            return Ok(AppendInfo {
                first_offset: known.first_offset(),
                last_offset: known.last_offset,
                log_append_time: known.timestamp,
                log_start: self.start,
                bytes: 0,
                checksum: 0,
                outcome: Outcome::Duplicate,
                must_flush: self.flush_messages_reached(self.recovery_point()),
            });
        }
        let mut batch = std::mem::take(&mut self.scratch);
        batch.clear();
        batch.extend_from_slice(bytes);
        let info = self.append_assigned(&mut batch, *header, *marker, leader_epoch, now);
        // Do not hold on to the memory of an unusually large batch.
        if batch.capacity() <= SCRATCH_LIMIT {
            self.scratch = batch;
        }
        Ok(info?)
    }

    fn append_assigned(
        &mut self,
        batch: &mut [u8],
        mut header: BatchHeader,
        marker: Option<EndTransactionMarker>,
        leader_epoch: LeaderEpoch,
        now: WallTime,
    ) -> Result<AppendInfo> {
        header.base_offset = self.end;
        assign(batch, header.base_offset, leader_epoch);
        let mut log_append_time = Timestamp::NONE;
        if self.config.log_append_time {
            log_append_time = now.into();
            header.max_timestamp = log_append_time;
            set_log_append_time(batch, log_append_time);
        } else {
            set_max_timestamp(batch, header.max_timestamp);
        }
        self.epochs.assign(leader_epoch, header.base_offset);
        let last = header.last_offset();
        let checksum = stored_crc(batch);
        let appended = Appended {
            first: header.base_offset,
            last,
            max: (header.max_timestamp, last),
            batches: 1,
        };
        self.mutate(|log| log.write(batch, appended, now))?;
        self.update_producers(&header, marker)?;
        Ok(AppendInfo {
            first_offset: header.base_offset,
            last_offset: last,
            log_append_time,
            log_start: self.start,
            bytes: batch.len(),
            checksum,
            outcome: Outcome::Appended,
            must_flush: self.must_flush_append(),
        })
    }

    /// Appends batches fetched from the leader, keeping their offsets and epochs (`UnifiedLog.appendAsFollower`).
    /// Returns the first and last offset appended, or `None` if `records` has no complete batch.
    ///
    /// If the append reaches `flush.messages`, [`Log::acknowledged_end`] does not include the batches until they are
    /// synced.
    ///
    /// # Errors
    ///
    /// Fails if a batch is corrupt or starts before the log end offset, if the batches exceed `segment.bytes`, or if
    /// the write fails. Producer state is not validated.
    pub fn append_as_follower(
        &mut self,
        records: &[u8],
        now: WallTime,
    ) -> Result<Option<(Offset, Offset)>, AppendError> {
        self.check_usable()?;
        let Some(replicated) = self.validate_replicated(records)? else { return Ok(None) };
        let bytes = &records[..replicated.bytes];
        for (header, _) in &replicated.batches {
            self.epochs.assign(header.leader_epoch, header.base_offset);
        }
        let first = replicated.batches[0].0.base_offset;
        let last = replicated.last();
        let count = replicated.batches.len();
        let appended = Appended { first, last, max: replicated.max, batches: count };
        self.mutate(|log| log.write(bytes, appended, now))?;
        for (header, marker) in &replicated.batches {
            self.update_producers(header, *marker)?;
        }
        self.must_flush_append();
        Ok(Some((first, last)))
    }

    /// Returns the base offset of the first fetched batch if this log is empty and starts inside that batch.
    /// DeleteRecords can move a leader's log start offset into a batch, and the follower must then restart at the
    /// batch's base offset (KAFKA-6975).
    pub fn base_before_start(&self, records: &[u8]) -> Option<Offset> {
        if self.start != self.end || starts_with_partial(records) {
            return None;
        }
        let first = BatchHeader::parse(records).ok()?;
        check_crc(&first, records).ok()?;
        let is_around = first.base_offset < self.end && self.end <= first.last_offset();
        (is_around && first.base_offset >= Offset(0)).then_some(first.base_offset)
    }

    /// Updates the producer state with an appended batch, and the transaction index if the batch aborts a transaction.
    fn update_producers(
        &mut self,
        header: &BatchHeader,
        marker: Option<EndTransactionMarker>,
    ) -> Result<()> {
        let Some(aborted) = self.producers.update(header, marker) else { return Ok(()) };
        self.mutate(|log| {
            let disk = Arc::clone(&log.disk);
            if log.active().aborted.append(disk.as_ref(), aborted)? {
                log.flush.on_files_changed();
            }
            Ok(())
        })
    }

    /// Writes complete batches to the active segment, rolling it first if needed.
    fn write(&mut self, bytes: &[u8], appended: Appended, now: WallTime) -> Result<()> {
        let active = self.segments.last().expect("a log has an active segment");
        if active.should_roll(&self.config, bytes.len(), &appended, now) {
            // A follower of a compacted log may skip offsets here. Kafka bases the new segment at the first batch.
            // Basing it at the previous segment's end lets recovery distinguish such a gap from a lost write.
            let fits = appended.last - self.end <= i64::from(i32::MAX);
            self.roll_to(if fits { self.end } else { appended.first }, now)?;
        }
        self.active().append(bytes, appended)?;
        self.end = appended.last + 1;
        Ok(())
    }

    /// Rolls a new segment at the log end offset, and takes a producer snapshot there for recovery to start from. The
    /// next [`Log::due_flush`] flushes the snapshot and the old segment.
    pub fn roll(&mut self, now: WallTime) -> Result<()> {
        let end = self.end;
        self.mutate(|log| log.roll_to(end, now))
    }

    pub(super) fn roll_to(&mut self, base: Offset, now: WallTime) -> Result<()> {
        if self.active().base == base {
            return Ok(());
        }
        self.active().seal()?;
        let (segment, _) = Segment::open(self.disk.as_ref(), &self.dir, base, &self.config, now)?;
        self.segments.push(segment);
        self.producers.set_end(base);
        let snapshot = self.producers.take_snapshot(self.disk.as_ref())?;
        self.flush.on_roll(base, snapshot);
        Ok(())
    }

    fn validate_replicated(&self, records: &[u8]) -> Result<Option<Replicated>, AppendError> {
        let mut found =
            Replicated { batches: Vec::new(), bytes: 0, max: (Timestamp::NONE, self.end) };
        let mut next = self.end;
        let mut rest = records;
        while !starts_with_partial(rest) {
            let header = BatchHeader::parse(rest).map_err(AppendError::Corrupt)?;
            check_crc(&header, rest).map_err(AppendError::Corrupt)?;
            if header.base_offset < next || header.last_offset_delta < 0 {
                let got = header.base_offset;
                return Err(AppendError::UnexpectedOffset { got, end: next });
            }
            next = header.next_offset();
            if header.max_timestamp > found.max.0 {
                found.max = (header.max_timestamp, header.last_offset());
            }
            let marker = marker_in(&header, rest).map_err(AppendError::Corrupt)?;
            rest = &rest[header.size()..];
            found.batches.push((header, marker));
        }
        found.bytes = records.len() - rest.len();
        let max = self.config.segment_bytes;
        if found.bytes > max as usize {
            return Err(AppendError::LargerThanSegment { size: found.bytes, max });
        }
        Ok((!found.batches.is_empty()).then_some(found))
    }
}

/// Valid batches from a leader, in order.
struct Replicated {
    batches: Vec<(BatchHeader, Option<EndTransactionMarker>)>,
    bytes: usize,
    max: (Timestamp, Offset),
}

impl Replicated {
    fn last(&self) -> Offset {
        self.batches.last().expect("only built with batches").0.last_offset()
    }
}
