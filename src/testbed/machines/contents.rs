//! Reads a replica's log directly from its disk.
//!
//! After a power loss, any part of an unsynced append or truncation may have reached the disk, so a broker's events do
//! not determine its log. This module shares no code with the broker's log, and does not affect the machine.

use std::ops::Range;

use retrial_history::{BatchAt, TransactionResult, TransactionalBatch};
use retrial_protocol::batch::Batches;
use retrial_sim::DiskControl;
use retrial_types::{Offset, TopicPartition};

/// The size of a record batch header in message format v2.
const HEADER_BYTES: usize = 61;
/// Bits of a batch's attributes.
const TRANSACTIONAL: u8 = 0x10;
const CONTROL: u8 = 0x20;
/// The distance of a marker's type from the end of its batch. The offset from the start varies, because the timestamp
/// delta grows when compaction sets a delete horizon.
const MARKER_TYPE: usize = 9;

/// The files of a log's segments in order, with their sizes in bytes.
pub type Segments = Vec<(String, u64)>;

/// Returns the batches of all segments, in order.
pub fn contents(disk: &DiskControl, partition: &TopicPartition) -> Vec<BatchAt> {
    contents_and_transactions(disk, partition).0
}

/// Returns the batches of transactions and their markers, in order.
pub fn transactions(disk: &DiskControl, partition: &TopicPartition) -> Vec<TransactionalBatch> {
    contents_and_transactions(disk, partition).1
}

/// Returns the results of [`contents`] and [`transactions`] in one pass.
pub fn contents_and_transactions(
    disk: &DiskControl,
    partition: &TopicPartition,
) -> (Vec<BatchAt>, Vec<TransactionalBatch>) {
    let mut places = Vec::new();
    let mut of_transactions = Vec::new();
    for (name, _) in segments(disk, partition) {
        let Ok(bytes) = disk.read(&format!("{partition}/{name}")) else { continue };
        for batch in batches(&bytes) {
            places.push(place(batch));
            of_transactions.extend(transactional(batch));
        }
    }
    (places, of_transactions)
}

/// Returns the offsets between the start of the first segment and the end of the last that have no record, ascending.
pub(crate) fn gaps(disk: &DiskControl, partition: &TopicPartition) -> Vec<Range<Offset>> {
    let mut gaps: Vec<Range<Offset>> = Vec::new();
    let mut next = None;
    let mut keep = |kept: Range<Offset>| {
        if let Some(from) = next.filter(|from| *from < kept.start) {
            let adjacent = gaps.pop_if(|last| last.end == from);
            gaps.push(adjacent.map_or(from, |last| last.start)..kept.start);
        }
        next = next.max(Some(kept.end));
    };
    for (name, _) in segments(disk, partition) {
        let base = name.split('.').next().and_then(|base| base.parse().ok()).map(Offset);
        let (Some(base), Ok(bytes)) = (base, disk.read(&format!("{partition}/{name}"))) else {
            continue;
        };
        keep(base..base);
        for batch in Batches::new(bytes.into()).map_while(Result::ok) {
            let (base, end) = (batch.header.base_offset, batch.header.next_offset());
            if i64::from(batch.header.record_count) == end - base {
                keep(base..end);
                continue;
            }
            let records = batch.records().into_iter().flatten().map_while(Result::ok);
            records.for_each(|record| keep(record.offset..record.offset + 1));
            keep(end..end);
        }
    }
    gaps
}

/// Returns the segments of a partition's log on this disk.
pub fn segments(disk: &DiskControl, partition: &TopicPartition) -> Segments {
    segments_of(disk.sizes(&partition.to_string()))
}

/// Selects the segments from a log's sorted files. Their names are zero-padded base offsets, so they are in log order.
/// A cleaned segment keeps the `.swap` suffix briefly after it has replaced the others.
fn segments_of(mut files: Segments) -> Segments {
    files.retain(|(name, _)| name.ends_with(".log") || name.ends_with(".log.swap"));
    files.dedup_by(|(next, _), (name, _)| next.strip_suffix(".swap") == Some(name));
    files
}

/// A batch and its location on disk.
pub struct StoredBatch {
    /// The file of its segment.
    pub path: String,
    /// Its byte offset in the file.
    pub position: u64,
    /// The batch as it is stored.
    pub bytes: Vec<u8>,
    /// The offsets of its first and its last record.
    pub base: Offset,
    /// The offset of its last record.
    pub last: Offset,
}

/// Returns the batch with the record at this offset.
pub fn stored_batch(
    disk: &DiskControl,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<StoredBatch> {
    segments(disk, partition).into_iter().find_map(|(name, _)| {
        let path = format!("{partition}/{name}");
        let segment = disk.read(&path).ok()?;
        let mut position = 0;
        for batch in batches(&segment) {
            let BatchAt { base, last, .. } = place(batch);
            if (base..=last).contains(&offset) {
                let bytes = batch.to_vec();
                return Some(StoredBatch { path, position, bytes, base, last });
            }
            position += batch.len() as u64;
        }
        None
    })
}

/// Returns the bytes of each batch up to the first that is incomplete.
fn batches(segment: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = segment;
    std::iter::from_fn(move || {
        let length = rest.get(8..12)?.try_into().expect("four bytes");
        let size = usize::try_from(i32::from_be_bytes(length)).unwrap_or_default() + 12;
        let batch = rest.get(..size).filter(|_| size >= HEADER_BYTES)?;
        rest = &rest[size..];
        Some(batch)
    })
}

fn number<const N: usize>(batch: &[u8], at: usize) -> [u8; N] {
    batch[at..at + N].try_into().expect("a batch has a complete header")
}

fn place(batch: &[u8]) -> BatchAt {
    let base = i64::from_be_bytes(number(batch, 0));
    BatchAt {
        base: Offset(base),
        last: Offset(base + i64::from(i32::from_be_bytes(number(batch, 23)))),
        epoch: i32::from_be_bytes(number(batch, 12)),
        checksum: u32::from_be_bytes(number(batch, 17)),
    }
}

/// Returns `None` for a non-transactional batch, and for the empty batch that remains of a compacted marker.
fn transactional(batch: &[u8]) -> Option<TransactionalBatch> {
    let attributes = batch[22];
    if attributes & TRANSACTIONAL == 0 {
        return None;
    }
    let marker = match attributes & CONTROL {
        0 => None,
        _ if batch.len() == HEADER_BYTES => return None,
        _ if batch[batch.len() - MARKER_TYPE] == 0 => Some(TransactionResult::Abort),
        _ => Some(TransactionResult::Commit),
    };
    let BatchAt { base, last, .. } = place(batch);
    Some(TransactionalBatch {
        base,
        last,
        producer_id: i64::from_be_bytes(number(batch, 43)),
        producer_epoch: i16::from_be_bytes(number(batch, 51)),
        marker,
    })
}

#[cfg(test)]
mod tests {
    use retrial_history::TransactionResult as Marker;
    use retrial_protocol::batch::{
        BatchBuilder, BatchOptions, Compression, EndTransactionMarker, assign,
    };
    use retrial_types::{LeaderEpoch, ProducerEpoch, ProducerId, ProducerIdAndEpoch, Timestamp};

    use super::*;

    fn batch(base: i64, epoch: i32, value: &[u8]) -> Vec<u8> {
        let mut batch = BatchBuilder::new(Compression::None, 1 << 16);
        batch.append(Timestamp(1), None, Some(value), &[]);
        batch.append(Timestamp(2), None, Some(value), &[]);
        let mut bytes = batch.build(&BatchOptions::default()).to_vec();
        assign(&mut bytes, Offset(base), LeaderEpoch(epoch));
        bytes
    }

    #[test]
    fn batches_are_found_with_their_places_and_a_torn_one_is_not() {
        let mut segment = batch(5, 1, b"a");
        segment.extend(batch(7, 2, b"b"));
        let whole = segment.len();
        segment.extend(&batch(9, 2, b"c")[..70]);
        let found: Vec<_> = batches(&segment).map(place).collect();
        let places: Vec<_> = found.iter().map(|b| (b.base.0, b.last.0, b.epoch)).collect();
        assert_eq!(places, [(5, 6, 1), (7, 8, 2)]);
        assert_ne!(found[0].checksum, found[1].checksum);
        assert!(batches(&segment[..whole]).map(place).eq(found));
    }

    #[test]
    fn a_cleaned_segment_counts_before_it_has_its_plain_name() {
        let files = |names: &[&str]| names.iter().map(|name| ((*name).to_owned(), 1)).collect();
        let found = segments_of(files(&[
            "00.index",
            "00.log.deleted",
            "00.log.swap",
            "05.log",
            "05.log.swap",
            "07.log",
            "09.log.cleaned",
        ]));
        assert_eq!(found, files(&["00.log.swap", "05.log", "07.log"]));
    }

    #[test]
    fn markers_are_distinguished_from_batches_of_records() {
        let producer = ProducerIdAndEpoch { id: ProducerId(7), epoch: ProducerEpoch(3) };
        let marker = |result| {
            let marker = EndTransactionMarker { result, coordinator_epoch: 9 };
            marker.to_batch(producer, Timestamp(1_700_000_000_000))
        };
        let found = |batch: &[u8]| transactional(batch).map(|it| (it.producer_id, it.marker));
        assert_eq!(found(&batch(5, 1, b"a")), None);
        assert_eq!(found(&marker(TransactionResult::Commit)), Some((7, Some(Marker::Commit))));
        assert_eq!(found(&marker(TransactionResult::Abort)), Some((7, Some(Marker::Abort))));
        // Compaction may leave only the header of a marker.
        assert_eq!(found(&marker(TransactionResult::Abort)[..61]), None);
    }
}
