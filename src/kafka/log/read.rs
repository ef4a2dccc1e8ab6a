//! The read path: fetching batches by offset, and looking up offsets by timestamp.

use std::task::{Context, Poll};

use bytes::BytesMut;
use retrial_env::Stream;
use retrial_protocol::batch::{TimestampType, starts_with_partial};

use super::{
    error::{LogError, ReadError, Result},
    partition_log::Log,
    scan::{Scan, ScannedBatch},
    segment::Segment,
    transaction_index::AbortedTransaction,
};
use crate::prelude::*;

/// Whether the first batch is returned even if it is larger than `max_bytes`. Without it a Fetch would never get past
/// such a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum MinOneMessage {
    Yes,
    No,
}

/// The target of a lookup by timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TimestampQuery {
    /// The first record with at least this timestamp.
    AtLeast(Timestamp),
    /// The one with the largest timestamp; the first of them if there are several.
    Largest,
}

/// The batch that contains the target of a timestamp lookup. Finding the record in it can be slow, but does not need
/// the log.
pub struct FoundBatch {
    header: BatchHeader,
    slice: Slice,
    /// The segment's file, for errors.
    path: String,
    /// Lower bound on the record's timestamp.
    timestamp: Timestamp,
    /// Lower bound on the record's offset.
    from: Offset,
}

/// A byte range of a segment file, to be read later. It stays readable after the segment is deleted.
#[derive(Clone)]
pub struct Slice {
    file: Arc<dyn File>,
    position: u64,
    len: usize,
}

impl Slice {
    /// Refers to `len` bytes of the file from `position` on.
    pub fn new(file: Arc<dyn File>, position: u64, len: usize) -> Self {
        Slice { file, position, len }
    }

    /// Returns the length in bytes, never 0.
    #[expect(clippy::len_without_is_empty, reason = "a slice is never empty")]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Fills `buf` from byte `start` of the slice. Fails with `UnexpectedEof` if the file has been truncated.
    pub fn read_at(&self, start: usize, buf: &mut [u8]) -> io::Result<()> {
        let read = self.file.read_at(self.position + start as u64, buf)?;
        if read < buf.len() { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
    }

    /// Sends the slice from byte `start` without copying it; `None` if the file does not support that. Fails with
    /// `UnexpectedEof` if the file has been truncated.
    pub fn poll_send(
        &self,
        context: &mut Context<'_>,
        stream: &mut Stream,
        start: usize,
    ) -> Option<Poll<io::Result<usize>>> {
        let position = self.position + start as u64;
        let sent = self.file.poll_send(context, stream, position, self.len - start)?;
        Some(sent.map(|sent| match sent {
            Ok(0) => Err(io::ErrorKind::UnexpectedEof.into()),
            sent => sent,
        }))
    }
}

/// Result of [`Log::read`]: batches exactly as stored.
#[derive(Clone, Debug)]
pub struct ReadInfo {
    /// The first batch may begin before the requested offset.
    pub records: Bytes,
    /// The offset after the last batch; the requested offset if there is none.
    pub next_offset: Offset,
    pub log_start: Offset,
    pub high_watermark: Offset,
}

/// Result of a search by timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct FoundOffset {
    pub offset: Offset,
    pub timestamp: Timestamp,
    pub leader_epoch: LeaderEpoch,
}

impl Log {
    /// Locates up to `max_bytes` of batches in `from..upto`, without reading them.
    ///
    /// The slice contains only complete batches, and at least one. It never spans segments, so the log may have more
    /// data within the limits.
    ///
    /// # Errors
    ///
    /// [`ReadError::OutOfRange`] if `from` is before the log start offset or after the log end offset.
    pub fn locate(
        &self,
        from: Offset,
        max_bytes: usize,
        upto: Offset,
        min_one: MinOneMessage,
    ) -> Result<Option<Slice>, ReadError> {
        let located = self.locate_in(from, max_bytes, upto, min_one)?;
        Ok(located.map(|(_, slice)| slice))
    }

    /// Returns the offset at which to serve a consumer's fetch from `from`. In a compacted log this skips empty
    /// batches, because kafkajs and kafka-go stall on a response that contains only an empty batch. If all batches
    /// before `upto` are empty, it returns the last of them, and the consumer continues after it.
    pub fn skip_empty_batches(&self, from: Offset, upto: Offset) -> Result<Offset, ReadError> {
        let mut begin = from;
        if matches!(self.config.cleanup_policy, CleanupPolicy::Delete) || from < self.start {
            return Ok(begin);
        }
        for segment in &self.segments[self.slot_of(from)..] {
            let mut scan = segment.scan_from_offset(from);
            while let Some(ScannedBatch { header, .. }) = scan.expect_next()? {
                if header.last_offset() >= upto {
                    return Ok(begin);
                }
                if header.last_offset() >= from {
                    begin = header.base_offset.max(from);
                    if header.record_count > 0 {
                        return Ok(begin);
                    }
                }
            }
        }
        Ok(begin)
    }

    fn locate_in(
        &self,
        from: Offset,
        max_bytes: usize,
        upto: Offset,
        min_one: MinOneMessage,
    ) -> Result<Option<(&Segment, Slice)>, ReadError> {
        self.check_usable()?;
        if from < self.start || from > self.end {
            return Err(ReadError::OutOfRange {
                requested: from,
                start: self.start,
                end: self.end,
            });
        }
        if from >= upto.min(self.end) {
            return Ok(None);
        }
        for segment in &self.segments[self.slot_of(from)..] {
            let Some(place) = segment.find(from)? else { continue };
            let first = place.size as usize;
            let end = self.position_limit(segment, upto)?;
            let available = end.saturating_sub(place.position) as usize;
            if available < first || (min_one == MinOneMessage::No && max_bytes < first) {
                return Ok(None);
            }
            let mut len = max_bytes.max(first).min(available);
            if len < available {
                // Clients discard a partial batch and fetch it again, so sending one is wasted work.
                let limit = place.position + len as u32;
                let whole = segment.last_boundary_before(place.position + place.size, limit);
                len = (whole - place.position) as usize;
            }
            let slice = Slice::new(Arc::clone(&segment.file), u64::from(place.position), len);
            return Ok(Some((segment, slice)));
        }
        Ok(None)
    }

    /// Reads the slice that [`Log::locate`] returns. If it has records, `next_offset` is greater than `from`, even in a
    /// damaged log.
    pub fn read(
        &self,
        from: Offset,
        max_bytes: usize,
        upto: Offset,
        min_one: MinOneMessage,
    ) -> Result<ReadInfo, ReadError> {
        let mut info = ReadInfo {
            records: Bytes::new(),
            next_offset: from,
            log_start: self.start,
            high_watermark: self.high_watermark,
        };
        if let Some((segment, slice)) = self.locate_in(from, max_bytes, upto, min_one)? {
            let bytes = read_exact(segment, slice.position as u32, slice.len)?;
            self.take_complete_batches(bytes, from, upto, &mut info);
        }
        Ok(info)
    }

    /// Returns the aborted transactions with records from `from` on and before `upto`, in the order of their markers. A
    /// `read_committed` reader skips these records.
    pub fn aborted_transactions(
        &self,
        from: Offset,
        upto: Offset,
    ) -> Result<Vec<AbortedTransaction>> {
        self.check_usable()?;
        let mut found = Vec::new();
        let segments = &self.segments[self.slot_of(from)..];
        for aborted in segments.iter().flat_map(|segment| segment.aborted.entries()) {
            if aborted.last_offset >= from && aborted.first_offset < upto {
                reached!(
                    aborted.first_offset < from,
                    "log: reads from within an aborted transaction"
                );
                found.push(*aborted);
            }
            // All transactions that ended later began at or after `upto`.
            if aborted.last_stable_offset >= upto {
                break;
            }
        }
        Ok(found)
    }

    /// Returns the position in `segment` of the first batch that reaches `upto`.
    fn position_limit(&self, segment: &Segment, upto: Offset) -> Result<u32> {
        if upto >= self.end {
            return Ok(segment.size);
        }
        Ok(segment.find(upto)?.map_or(segment.size, |place| place.position))
    }

    /// Keeps the batches that are complete and end below `upto`.
    fn take_complete_batches(
        &self,
        mut bytes: BytesMut,
        from: Offset,
        upto: Offset,
        info: &mut ReadInfo,
    ) {
        let mut end = 0;
        while !starts_with_partial(&bytes[end..]) {
            // Stop at a corrupt batch. The next read starts there and reports the error.
            let Ok(header) = BatchHeader::parse(&bytes[end..]) else { break };
            if header.last_offset() >= upto {
                break;
            }
            end += header.size();
            // A checksum does not cover the base offset, so the offsets of a damaged log can decrease. A reader must
            // still advance.
            if header.last_offset() >= from {
                info.next_offset = header.next_offset();
            }
        }
        bytes.truncate(end);
        info.records = bytes.freeze();
    }

    /// Returns the first batch that contains a matching record, at or after both `from` and the log start offset.
    pub fn find_by_time(&self, wanted: TimestampQuery, from: Offset) -> Result<Option<FoundBatch>> {
        self.check_usable()?;
        let from = from.max(self.start);
        match wanted {
            TimestampQuery::AtLeast(timestamp) => {
                // Kafka searches only the first candidate segment, and finds nothing if the log start offset is past
                // it.
                for segment in &self.segments {
                    if segment.largest_timestamp() < timestamp {
                        continue;
                    }
                    let scan = segment.scan_for_timestamp(timestamp, from);
                    let found = FoundBatch::first_of(segment, scan, timestamp, from)?;
                    if found.is_some() {
                        return Ok(found);
                    }
                }
                Ok(None)
            }
            TimestampQuery::Largest => {
                let mut latest = &self.segments[0];
                for segment in &self.segments {
                    if segment.max_timestamp().0 > latest.max_timestamp().0 {
                        latest = segment;
                    }
                }
                let (timestamp, offset) = latest.max_timestamp();
                if timestamp == Timestamp::NONE {
                    return Ok(None);
                }
                let scan = latest.scan_from_offset(offset);
                FoundBatch::first_of(latest, scan, timestamp, from)
            }
        }
    }

    /// Returns the first offset and the epoch that wrote it, for ListOffsets' `EARLIEST`.
    pub fn earliest(&self) -> (Offset, Option<LeaderEpoch>) {
        let first = self.epochs.earliest().filter(|entry| entry.start <= self.start);
        (self.start, first.map(|entry| entry.epoch))
    }

    /// Returns `upto` (the high watermark for a consumer) and the latest epoch, for ListOffsets' `LATEST`.
    pub fn latest(&self, upto: Offset) -> (Offset, Option<LeaderEpoch>) {
        (upto.min(self.end), self.epochs.latest().map(|entry| entry.epoch))
    }
}

impl FoundBatch {
    /// Returns the first scanned batch whose largest timestamp is at least `timestamp` and that does not end before
    /// `from`.
    fn first_of(
        segment: &Segment,
        mut scan: Scan<'_>,
        timestamp: Timestamp,
        from: Offset,
    ) -> Result<Option<Self>> {
        while let Some(ScannedBatch { header, position }) = scan.expect_next()? {
            if header.max_timestamp >= timestamp && header.last_offset() >= from {
                let slice = Slice::new(Arc::clone(&segment.file), position, header.size());
                let path = segment.path.clone();
                return Ok(Some(FoundBatch { header, slice, path, timestamp, from }));
            }
        }
        Ok(None)
    }

    /// Returns the offset after the batch.
    pub fn next_offset(&self) -> Offset {
        self.header.next_offset()
    }

    /// Reads the batch and returns the first matching record; `None` if all matching records are before the log start
    /// offset.
    pub fn record(&self) -> Result<Option<FoundOffset>> {
        let FoundBatch { header, slice, path, timestamp, from } = self;
        if header.attributes.timestamp_type() == TimestampType::LogAppendTime
            && header.base_offset >= *from
        {
            return Ok(Some(FoundOffset {
                offset: header.base_offset,
                timestamp: header.max_timestamp,
                leader_epoch: header.leader_epoch,
            }));
        }
        let mut bytes = BytesMut::zeroed(slice.len());
        slice.read_at(0, &mut bytes).map_err(LogError::io("read", path))?;
        let batch = Batch { header: *header, bytes: bytes.freeze() };
        first_record(&batch, *timestamp, *from).map_err(|source| LogError::Corrupt {
            path: path.clone(),
            position: slice.position,
            source,
        })
    }
}

/// Returns the batch's first record with a timestamp of at least `since` and an offset of at least `from`.
fn first_record(
    batch: &Batch,
    since: Timestamp,
    from: Offset,
) -> Result<Option<FoundOffset>, BatchError> {
    for record in batch.records()? {
        let record = record?;
        if record.timestamp >= since && record.offset >= from {
            return Ok(Some(FoundOffset {
                offset: record.offset,
                timestamp: record.timestamp,
                leader_epoch: batch.header.leader_epoch,
            }));
        }
    }
    Ok(None)
}

fn read_exact(segment: &Segment, position: u32, len: usize) -> Result<BytesMut> {
    let mut bytes = BytesMut::zeroed(len);
    let read = segment
        .file
        .read_at(u64::from(position), &mut bytes)
        .map_err(LogError::io("read", &segment.path))?;
    bytes.truncate(read);
    Ok(bytes)
}
