//! The batch header: parsing, checksum validation, and in-place updates of the fields that a leader sets.

use bytes::{Buf, BufMut, Bytes};
use retrial_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use super::{compression::Compression, error::BatchError};

/// The size of a batch header in bytes, from the base offset through the record count.
pub const HEADER_LEN: usize = 61;
/// The size of the base offset and length fields, which the length excludes.
const LOG_OVERHEAD: usize = 12;
const LEADER_EPOCH_AT: usize = 12;
const MAGIC_AT: usize = 16;
const CRC_AT: usize = 17;
/// The checksum covers the batch from here on, so a leader can set the base offset and leader epoch without recomputing
/// it.
const ATTRIBUTES_AT: usize = 21;
const MAX_TIMESTAMP_AT: usize = 35;
pub(super) const PRODUCER_ID_AT: usize = 43;

const LOG_APPEND_TIME: i16 = 1 << 3;
const TRANSACTIONAL: i16 = 1 << 4;
const CONTROL: i16 = 1 << 5;
/// KIP-534: the base timestamp holds the time after which tombstones may be removed.
const DELETE_HORIZON: i16 = 1 << 6;

/// Whether a batch's timestamps were set by the producer or by the leader (`message.timestamp.type`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TimestampType {
    /// Records have the producer's time.
    CreateTime,
    /// All records have the batch's maximum timestamp, which is the time when the leader appended it.
    LogAppendTime,
}

/// Compression and flags.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Attributes(pub i16);

impl Attributes {
    pub(super) fn new(compression: Compression, transactional: bool, control: bool) -> Self {
        let mut bits = compression.id();
        if transactional {
            bits |= TRANSACTIONAL;
        }
        if control {
            bits |= CONTROL;
        }
        Attributes(bits)
    }

    /// Returns the codec of the records, or an error for one that Kafka does not have.
    pub fn compression(self) -> Result<Compression, BatchError> {
        Compression::from_id(self.0 & 7).ok_or(BatchError::UnknownCompression(self.0 & 7))
    }

    pub fn timestamp_type(self) -> TimestampType {
        if self.0 & LOG_APPEND_TIME == 0 {
            TimestampType::CreateTime
        } else {
            TimestampType::LogAppendTime
        }
    }

    pub fn is_transactional(self) -> bool {
        self.0 & TRANSACTIONAL != 0
    }

    pub(super) fn has_delete_horizon(self) -> bool {
        self.0 & DELETE_HORIZON != 0
    }

    pub(super) fn with_delete_horizon(self) -> Self {
        Attributes(self.0 | DELETE_HORIZON)
    }

    /// Returns the attributes without compression and delete horizon.
    pub(super) fn plain(self) -> Self {
        Attributes(self.0 & (LOG_APPEND_TIME | TRANSACTIONAL | CONTROL))
    }

    /// True if the records are control records, which applications do not see.
    pub fn is_control(self) -> bool {
        self.0 & CONTROL != 0
    }
}

/// All fields of a batch except its payload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct BatchHeader {
    pub base_offset: Offset,
    /// The number of bytes after this field; see [`BatchHeader::size`].
    pub length: i32,
    pub leader_epoch: LeaderEpoch,
    pub crc: u32,
    pub attributes: Attributes,
    pub last_offset_delta: i32,
    /// The timestamp of the first record, or the delete horizon. Records store their timestamps as deltas from it.
    pub base_timestamp: Timestamp,
    pub max_timestamp: Timestamp,
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    pub base_sequence: Sequence,
    pub record_count: i32,
}

impl BatchHeader {
    /// Parses the header at the start of `bytes`, which need not hold the whole batch. Fails if the header is
    /// incomplete, its magic is not 2 or its length is too small. Does not verify the checksum.
    pub fn parse(bytes: &[u8]) -> Result<Self, BatchError> {
        let Some(mut head) = bytes.get(..HEADER_LEN) else {
            return Err(BatchError::Incomplete { have: bytes.len(), need: HEADER_LEN });
        };
        let base_offset = Offset(head.get_i64());
        let length = head.get_i32();
        let leader_epoch = LeaderEpoch(head.get_i32());
        let magic = head.get_i8();
        if magic != 2 {
            return Err(BatchError::UnsupportedMagic(magic));
        }
        if length < (HEADER_LEN - LOG_OVERHEAD) as i32 {
            return Err(BatchError::BadLength(length));
        }
        Ok(BatchHeader {
            base_offset,
            length,
            leader_epoch,
            crc: head.get_u32(),
            attributes: Attributes(head.get_i16()),
            last_offset_delta: head.get_i32(),
            base_timestamp: Timestamp(head.get_i64()),
            max_timestamp: Timestamp(head.get_i64()),
            producer_id: ProducerId(head.get_i64()),
            producer_epoch: ProducerEpoch(head.get_i16()),
            base_sequence: Sequence(head.get_i32()),
            record_count: head.get_i32(),
        })
    }

    /// Writes the header over the first [`HEADER_LEN`] bytes of `batch`.
    pub(super) fn write(&self, mut batch: &mut [u8]) {
        batch.put_i64(self.base_offset.0);
        batch.put_i32(self.length);
        batch.put_i32(self.leader_epoch.0);
        batch.put_i8(2);
        batch.put_u32(self.crc);
        batch.put_i16(self.attributes.0);
        batch.put_i32(self.last_offset_delta);
        batch.put_i64(self.base_timestamp.0);
        batch.put_i64(self.max_timestamp.0);
        batch.put_i64(self.producer_id.0);
        batch.put_i16(self.producer_epoch.0);
        batch.put_i32(self.base_sequence.0);
        batch.put_i32(self.record_count);
    }

    /// Returns the size of the whole batch in bytes, including the header.
    pub fn size(&self) -> usize {
        LOG_OVERHEAD + self.length as usize
    }

    /// Returns the last offset of the batch, even if compaction has removed that record.
    pub fn last_offset(&self) -> Offset {
        Offset(self.base_offset.0.saturating_add(i64::from(self.last_offset_delta)))
    }

    /// Returns the offset after this batch's last.
    pub fn next_offset(&self) -> Offset {
        Offset(self.last_offset().0.saturating_add(1))
    }

    /// Returns the sequence of the last record; -1 if the producer is not idempotent.
    pub fn last_sequence(&self) -> Sequence {
        if self.base_sequence.0 < 0 {
            Sequence(-1)
        } else {
            self.base_sequence.plus(self.last_offset_delta)
        }
    }

    /// Returns the time after which compaction may remove the batch's tombstones; the first compaction sets it
    /// (KIP-534).
    pub fn delete_horizon(&self) -> Option<Timestamp> {
        self.attributes.has_delete_horizon().then_some(self.base_timestamp)
    }

    /// True if the producer is idempotent or transactional.
    pub fn has_producer_id(&self) -> bool {
        self.producer_id.0 > -1
    }
}

/// Verifies the CRC-32C of the batch at the start of `bytes`. Fails on a mismatch or if the batch is incomplete.
pub fn check_crc(header: &BatchHeader, bytes: &[u8]) -> Result<(), BatchError> {
    let size = header.size();
    let body = bytes
        .get(ATTRIBUTES_AT..size)
        .ok_or(BatchError::Incomplete { have: bytes.len(), need: size })?;
    let computed = crc32c::crc32c(body);
    if computed == header.crc {
        Ok(())
    } else {
        Err(BatchError::CrcMismatch { stored: header.crc, computed })
    }
}

/// Returns the stored checksum of the batch at the start of `batch`.
pub fn stored_crc(batch: &[u8]) -> u32 {
    let mut crc = [0; 4];
    crc.copy_from_slice(&batch[CRC_AT..ATTRIBUTES_AT]);
    u32::from_be_bytes(crc)
}

/// Sets the offset and leader epoch of the batch at the start of `batch`. The checksum covers neither.
pub fn assign(batch: &mut [u8], base_offset: Offset, leader_epoch: LeaderEpoch) {
    batch[..8].copy_from_slice(&base_offset.0.to_be_bytes());
    batch[LEADER_EPOCH_AT..MAGIC_AT].copy_from_slice(&leader_epoch.0.to_be_bytes());
}

/// Sets the maximum timestamp and updates the checksum. `batch` must hold exactly one batch.
pub fn set_max_timestamp(batch: &mut [u8], largest: Timestamp) {
    let field = &mut batch[MAX_TIMESTAMP_AT..MAX_TIMESTAMP_AT + 8];
    if *field != largest.0.to_be_bytes() {
        field.copy_from_slice(&largest.0.to_be_bytes());
        seal(batch);
    }
}

/// Stamps a batch for `message.timestamp.type=LogAppendTime` and updates the checksum. `batch` must hold exactly one
/// batch.
pub fn set_log_append_time(batch: &mut [u8], now: Timestamp) {
    let attributes = i16::from_be_bytes([batch[ATTRIBUTES_AT], batch[ATTRIBUTES_AT + 1]]);
    batch[ATTRIBUTES_AT..ATTRIBUTES_AT + 2]
        .copy_from_slice(&(attributes | LOG_APPEND_TIME).to_be_bytes());
    batch[MAX_TIMESTAMP_AT..MAX_TIMESTAMP_AT + 8].copy_from_slice(&now.0.to_be_bytes());
    seal(batch);
}

/// Computes the checksum of exactly one batch and stores it.
pub(super) fn seal(batch: &mut [u8]) {
    let crc = crc32c::crc32c(&batch[ATTRIBUTES_AT..]);
    batch[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
}

/// One whole batch.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Batch {
    pub header: BatchHeader,
    /// Header and payload.
    pub bytes: Bytes,
}

impl Batch {
    /// Fails if the bytes do not match the header's CRC-32C.
    pub fn check_crc(&self) -> Result<(), BatchError> {
        check_crc(&self.header, &self.bytes)
    }
}

/// A zero-copy iterator over the batches in a buffer.
///
/// A trailing partial batch ends the iteration without an error, because a Fetch response can end mid-batch. A leader
/// ignores one in a Produce request too (`ByteBufferLogInputStream`). Iteration also ends after an error.
#[derive(Clone, Debug)]
pub struct Batches {
    rest: Bytes,
}

impl Batches {
    /// `bytes` must start at a batch boundary.
    pub fn new(bytes: Bytes) -> Self {
        Batches { rest: bytes }
    }

    /// Returns the bytes after the last returned batch.
    pub fn rest(&self) -> &Bytes {
        &self.rest
    }
}

impl Iterator for Batches {
    type Item = Result<Batch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if starts_with_partial(&self.rest) {
            return None;
        }
        match BatchHeader::parse(&self.rest) {
            Ok(header) => {
                let bytes = self.rest.split_to(header.size());
                Some(Ok(Batch { header, bytes }))
            }
            Err(error) => {
                self.rest.clear();
                Some(Err(error))
            }
        }
    }
}

/// True if `bytes` are empty or end before their first batch does.
pub fn starts_with_partial(bytes: &[u8]) -> bool {
    let Some(mut length) = bytes.get(8..LOG_OVERHEAD) else { return true };
    let length = length.get_i32();
    // If the length is invalid, require a whole header so that `parse` can report the error.
    match usize::try_from(length) {
        Ok(length) if length >= HEADER_LEN - LOG_OVERHEAD => bytes.len() < LOG_OVERHEAD + length,
        _ => bytes.len() < HEADER_LEN,
    }
}
