//! A view of a record, from a log or from a consumer.

use bytes::Bytes;
use retrial_history::RecordId;
use retrial_protocol::batch::{Record, RecordHeader};
use retrial_types::{Offset, Timestamp};

/// A record as it was read from a log.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Stored<'a> {
    pub offset: Offset,
    pub timestamp: Timestamp,
    pub key: &'a Option<Bytes>,
    pub value: &'a Option<Bytes>,
    pub headers: &'a [RecordHeader],
}

impl<'a> From<&'a Record> for Stored<'a> {
    fn from(record: &'a Record) -> Self {
        let Record { offset, timestamp, key, value, headers, .. } = record;
        Stored { offset: *offset, timestamp: *timestamp, key, value, headers }
    }
}

impl Stored<'_> {
    /// Returns the identity in the header of a simulated producer.
    pub fn header(&self) -> Option<RecordId> {
        let header = self.headers.iter().find(|header| &*header.key == RecordId::HEADER)?;
        str::from_utf8(header.value.as_deref()?).ok()?.parse().ok()
    }
}
