//! The keys, values and headers of records, which client events do not have.

use bytes::Bytes;
use retrial_history::{Delivery, RecordId};
use retrial_protocol::batch::{Record, RecordHeader};
use retrial_types::Timestamp;
use rustc_hash::FxHashMap as HashMap;

/// The key, the value and the headers of a record.
#[derive(Default, Debug)]
#[allow(missing_docs)]
pub struct Payload {
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<RecordHeader>,
}

impl Payload {
    /// Returns the key and the value, with null as empty.
    pub fn key_and_value(&self) -> [&[u8]; 2] {
        [&self.key, &self.value].map(|it| it.as_deref().unwrap_or_default())
    }
}

impl From<&Record> for Payload {
    fn from(Record { key, value, headers, .. }: &Record) -> Self {
        Payload { key: key.clone(), value: value.clone(), headers: headers.clone() }
    }
}

/// The records that a process has received and sent since they were last taken.
#[derive(Default, Debug)]
#[allow(missing_docs)]
pub struct Seen {
    pub received: Vec<(Delivery, Payload)>,
    /// Each with its timestamp.
    pub sent: HashMap<RecordId, (Payload, Timestamp)>,
}
