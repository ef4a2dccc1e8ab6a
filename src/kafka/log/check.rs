//! Validation of a batch before it is appended.
//!
//! Decompressing and reading every record is the most expensive part of an append, and a small batch can decompress to
//! a very large one. Validation therefore needs no access to the log, and does not block its other users.

use retrial_protocol::batch::{
    Compression, TimestampType, check_crc, recompress, starts_with_partial,
};

use super::{
    append::AppendOrigin,
    error::{AppendError, RecordError},
    transactions::marker_in,
};
use crate::prelude::*;

/// Decompressed size, in bytes, that can be validated in a fraction of a millisecond.
const QUICK_CHECK_BYTES: usize = 64 << 10;

/// Maximum number of rejected records reported for one batch, which may have millions.
const MAX_RECORD_ERRORS: usize = 10_000;

/// A batch that has been validated against a topic's configuration.
pub struct CheckedBatch {
    /// `max_timestamp` is recomputed from the records.
    pub(super) header: BatchHeader,
    /// The encoded batch, compressed according to `compression.type`.
    pub(super) bytes: Bytes,
    pub(super) marker: Option<EndTransactionMarker>,
    pub(super) origin: AppendOrigin,
}

impl CheckedBatch {
    /// Validates the single batch in `records` as `ProduceRequest.validateRecords`,
    /// `UnifiedLog.analyzeAndValidateRecords` and `LogValidator` do.
    ///
    /// Every record of a client's batch is read. Batches from the broker's own coordinators are trusted.
    pub fn new(
        records: &Bytes,
        origin: AppendOrigin,
        config: &TopicConfig,
        now: WallTime,
    ) -> Result<Self, AppendError> {
        Checker { origin, config, now, max_bytes: None }.check(records)
    }

    /// Returns the batch header. Its base offset has not been assigned yet.
    pub fn header(&self) -> &BatchHeader {
        &self.header
    }

    /// Returns the encoded batch, without its base offset and leader epoch.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the transaction marker, if the batch is one.
    pub fn marker(&self) -> Option<EndTransactionMarker> {
        self.marker
    }

    /// Validates the batch if that is cheap, as it nearly always is. Returns `None` if it decompresses to more than 64
    /// KiB.
    pub fn new_if_quick(
        records: &Bytes,
        origin: AppendOrigin,
        config: &TopicConfig,
        now: WallTime,
    ) -> Option<Result<Self, AppendError>> {
        match (Checker { origin, config, now, max_bytes: Some(QUICK_CHECK_BYTES) }).check(records) {
            Err(AppendError::Unreadable(BatchError::TooLarge { max_bytes: QUICK_CHECK_BYTES })) => {
                None
            }
            checked => Some(checked),
        }
    }
}

/// The inputs of one validation.
struct Checker<'a> {
    origin: AppendOrigin,
    config: &'a TopicConfig,
    now: WallTime,
    /// Limit on the decompressed size in bytes; `None` for the default limit.
    max_bytes: Option<usize>,
}

impl Checker<'_> {
    /// Ignores an incomplete batch at the end, as Kafka does.
    fn check(&self, records: &Bytes) -> Result<CheckedBatch, AppendError> {
        let origin = self.origin;
        if starts_with_partial(records) {
            return Err(invalid("the request has no record batch"));
        }
        let mut header = BatchHeader::parse(records).map_err(batch_error)?;
        let bytes = records.slice(..header.size());
        if !starts_with_partial(&records[header.size()..]) {
            return Err(invalid("the request has more than one record batch"));
        }
        if origin.is_client() && header.base_offset.0 != 0 {
            return Err(invalid(format!(
                "base offset of the batch should be 0, it is {}",
                header.base_offset
            )));
        }
        self.check_size(bytes.len())?;
        check_crc(&header, &bytes).map_err(batch_error)?;
        header.attributes.compression().map_err(AppendError::Unreadable)?;
        if header.last_offset_delta < 0 || header.record_count <= 0 {
            return Err(invalid(format!("batch says it has {} records", header.record_count)));
        }
        if origin.is_client() {
            check_client(&header)?;
            header.max_timestamp = self.check_records(&header, &bytes)?;
        }
        let marker = marker_in(&header, &bytes).map_err(|error| invalid(error.to_string()))?;
        let Some(codec) = self.target_compression(&header) else {
            return Ok(CheckedBatch { header, bytes, marker, origin });
        };
        let bytes = self.recompressed(header, bytes, codec)?;
        let header = BatchHeader::parse(&bytes).map_err(AppendError::Corrupt)?;
        Ok(CheckedBatch { header, bytes, marker, origin })
    }

    fn check_size(&self, size: usize) -> Result<(), AppendError> {
        let max = self.config.max_message_bytes;
        let max_segment = self.config.segment_bytes;
        if size > max as usize {
            return Err(AppendError::MessageTooLarge { size, max });
        }
        if size > max_segment as usize {
            return Err(AppendError::LargerThanSegment { size, max: max_segment });
        }
        Ok(())
    }

    /// Reads every record of a client's batch, as `LogValidator` does, because an unreadable batch would block
    /// consumers permanently. Returns the largest timestamp.
    fn check_records(&self, header: &BatchHeader, bytes: &Bytes) -> Result<Timestamp, AppendError> {
        let batch = Batch { header: *header, bytes: bytes.clone() };
        let records = match self.max_bytes {
            Some(most) => batch.records_within(most),
            None => batch.records(),
        };
        let compacted = !matches!(self.config.cleanup_policy, CleanupPolicy::Delete);
        let mut largest = Timestamp::NONE;
        let mut for_timestamp = false;
        let mut rejected = Vec::new();
        for (index, record) in (0..).zip(records.map_err(AppendError::Unreadable)?) {
            let record = record.map_err(|error| invalid(error.to_string()))?;
            if record.offset != header.base_offset + i64::from(index) {
                // Kafka accepts this in an uncompressed batch, and consumers then see an offset twice.
                let reason = "its offset is not the next one";
                return Err(AppendError::Unreadable(BatchError::BadRecord { index, reason }));
            }
            largest = largest.max(record.timestamp);
            let reason = if compacted && record.key.is_none() {
                Some("a compacted topic accepts no record without a key".to_owned())
            } else {
                let far = self.timestamp_error(record.timestamp);
                for_timestamp |= far.is_some();
                far
            };
            rejected.extend(reason.map(|reason| RecordError { index, reason }));
            if rejected.len() == MAX_RECORD_ERRORS {
                break;
            }
        }
        if rejected.is_empty() {
            Ok(largest)
        } else {
            Err(AppendError::RejectedRecords { records: rejected, for_timestamp })
        }
    }

    /// Returns an error message if a producer's timestamp is out of range (`LogValidator.validateTimestamp`).
    fn timestamp_error(&self, at: Timestamp) -> Option<String> {
        let Checker { config, now, .. } = self;
        let ahead = i128::from(at.0) - i128::from(now.0);
        let is_far = ahead > i128::from(config.timestamp_after_max_ms)
            || -ahead > i128::from(config.timestamp_before_max_ms);
        (is_far && at != Timestamp::NONE && !config.log_append_time)
            .then(|| format!("timestamp {at} is too far from the broker's time {}", now.0))
    }

    /// Returns the codec of `compression.type` if it differs from the batch's. Markers are never recompressed
    /// (`LogValidator`).
    fn target_compression(&self, header: &BatchHeader) -> Option<Compression> {
        if header.attributes.is_control() {
            return None;
        }
        let target = match self.config.compression.as_str() {
            "producer" => return None,
            "uncompressed" => Compression::None,
            name => name.parse().ok()?,
        };
        (header.attributes.compression() != Ok(target)).then_some(target)
    }

    /// Recompresses the batch with `codec`. Fails if the result exceeds the size limits.
    fn recompressed(
        &self,
        header: BatchHeader,
        bytes: Bytes,
        codec: Compression,
    ) -> Result<Bytes, AppendError> {
        let packed = recompress(&Batch { header, bytes }, codec)
            .map_err(|error| invalid(error.to_string()))?;
        self.check_size(packed.len())?;
        Ok(packed)
    }
}

fn invalid(reason: impl Into<String>) -> AppendError {
    AppendError::InvalidRecord(reason.into())
}

/// Maps an old message format to `INVALID_RECORD`, as Kafka does, and any other error to `CORRUPT_MESSAGE`.
fn batch_error(error: BatchError) -> AppendError {
    match error {
        BatchError::UnsupportedMagic(_) => AppendError::InvalidRecord(error.to_string()),
        error => AppendError::Corrupt(error),
    }
}

fn check_client(header: &BatchHeader) -> Result<(), AppendError> {
    if i64::from(header.last_offset_delta) + 1 != i64::from(header.record_count) {
        return Err(invalid(format!(
            "batch says it has {} records with offsets from 0 to {}",
            header.record_count, header.last_offset_delta
        )));
    }
    if header.attributes.is_control() {
        return Err(invalid("clients are not allowed to write control records"));
    }
    if header.has_producer_id() && header.base_sequence.0 < 0 {
        return Err(invalid(format!("sequence {} is negative", header.base_sequence)));
    }
    if header.attributes.timestamp_type() == TimestampType::LogAppendTime {
        return Err(AppendError::InvalidTimestamp(
            "producers do not set the timestamp type to LogAppendTime".into(),
        ));
    }
    Ok(())
}
