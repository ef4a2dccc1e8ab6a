//! The records of a batch, as slices of the (decompressed) payload.

use bytes::Bytes;
use kafka_protocol::protocol::StrBytes;
use retrial_types::{Offset, Sequence, Timestamp};

use super::{
    compression::max_decompressed_bytes,
    error::BatchError,
    header::{Batch, BatchHeader, HEADER_LEN, TimestampType},
    varint,
};

/// An application-defined record header (KIP-82).
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct RecordHeader {
    pub key: StrBytes,
    pub value: Option<Bytes>,
}

/// One record. The [`BatchHeader`] has the fields that all records of a batch share.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Record {
    pub offset: Offset,
    /// -1 if the producer is not idempotent.
    pub sequence: Sequence,
    pub timestamp: Timestamp,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    /// In the producer's order; a key may repeat.
    pub headers: Vec<RecordHeader>,
}

/// An iterator over the records of one batch, which parses them one by one. It ends after an error.
#[derive(Clone, Debug)]
pub struct Records {
    header: BatchHeader,
    payload: Bytes,
    position: usize,
    index: i32,
}

impl Batch {
    /// Decompresses the payload and returns an iterator over its records. Verify the checksum first unless the bytes
    /// are trusted. Fails if the codec is unknown or the payload is corrupt or too large.
    pub fn records(&self) -> Result<Records, BatchError> {
        self.records_within(max_decompressed_bytes(self.bytes.len() - HEADER_LEN))
    }

    /// Like [`Self::records`], but fails with [`BatchError::TooLarge`] if the records exceed `max_bytes` bytes.
    pub fn records_within(&self, max_bytes: usize) -> Result<Records, BatchError> {
        let codec = self.header.attributes.compression()?;
        let payload = codec.decompress(self.bytes.slice(HEADER_LEN..), max_bytes)?;
        Ok(Records { header: self.header, payload, position: 0, index: 0 })
    }
}

impl Records {
    fn parse(&mut self) -> Result<Record, &'static str> {
        let mut rest = &self.payload[self.position..];
        let size = varint::take(&mut rest).ok_or("its size is cut off")?;
        let size = usize::try_from(size).map_err(|_| "its size is negative")?;
        let body = rest.get(..size).ok_or("it is longer than the payload")?;
        let mut fields = Fields { payload: &self.payload, rest: body };
        let record = fields.record(&self.header)?;
        if !fields.rest.is_empty() {
            return Err("bytes remain after its last header");
        }
        self.position = self.payload.len() - rest.len() + size;
        Ok(record)
    }
}

impl Iterator for Records {
    type Item = Result<Record, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.index >= self.header.record_count {
            return None;
        }
        let index = self.index;
        self.index += 1;
        let mut record = self.parse();
        // Kafka rejects a batch with bytes after its last record (`ensureNoneRemaining`).
        if self.index == self.header.record_count && self.position < self.payload.len() {
            record = record.and(Err("bytes remain after the last record"));
        }
        Some(record.map_err(|reason| {
            self.index = i32::MAX;
            BatchError::BadRecord { index, reason }
        }))
    }
}

/// A cursor over one record's body.
struct Fields<'a> {
    payload: &'a Bytes,
    rest: &'a [u8],
}

impl Fields<'_> {
    fn record(&mut self, batch: &BatchHeader) -> Result<Record, &'static str> {
        // Skips the attributes, because none of their bits is in use.
        self.rest = self.rest.get(1..).ok_or("it has no attributes")?;
        let timestamp_delta = self.int("its timestamp is cut off")?;
        let offset_delta = self.int("its offset is cut off")?;
        let offset_delta = i32::try_from(offset_delta).map_err(|_| "its offset is out of range")?;
        let key = self.slice("its key is cut off")?;
        let value = self.slice("its value is cut off")?;
        let headers = self.headers()?;
        let timestamp = match batch.attributes.timestamp_type() {
            TimestampType::LogAppendTime => batch.max_timestamp,
            TimestampType::CreateTime => {
                Timestamp(batch.base_timestamp.0.wrapping_add(timestamp_delta))
            }
        };
        let sequence = match batch.base_sequence {
            none if none.0 < 0 => Sequence(-1),
            base if offset_delta >= 0 => base.plus(offset_delta),
            _ => return Err("its offset is before the batch's first"),
        };
        let offset = Offset(batch.base_offset.0.wrapping_add(i64::from(offset_delta)));
        Ok(Record { offset, sequence, timestamp, key, value, headers })
    }

    fn headers(&mut self) -> Result<Vec<RecordHeader>, &'static str> {
        let count = self.int("its headers are cut off")?;
        let count = usize::try_from(count).map_err(|_| "it has a negative number of headers")?;
        if count > self.rest.len() {
            return Err("it has more headers than bytes");
        }
        let mut headers = Vec::with_capacity(count);
        for _ in 0..count {
            let key = self.slice("a header is cut off")?.ok_or("a header has no key")?;
            let key = StrBytes::try_from(key).map_err(|_| "a header's key is not UTF-8")?;
            headers.push(RecordHeader { key, value: self.slice("a header is cut off")? });
        }
        Ok(headers)
    }

    fn int(&mut self, missing: &'static str) -> Result<i64, &'static str> {
        varint::take(&mut self.rest).ok_or(missing)
    }

    /// Reads a length-prefixed field; `None` for a negative length.
    fn slice(&mut self, missing: &'static str) -> Result<Option<Bytes>, &'static str> {
        let Ok(length) = usize::try_from(self.int(missing)?) else { return Ok(None) };
        let field = self.rest.get(..length).ok_or(missing)?;
        self.rest = &self.rest[length..];
        Ok(Some(self.payload.slice_ref(field)))
    }
}
