//! The keys and values of records, which the history does not keep but the attribution of effects needs.

use bytes::Bytes;
use retrial_history::{Delivery, RecordId};
use retrial_protocol::batch::Record;
use rustc_hash::FxHashMap as HashMap;

/// The key and the value of a record. Null is represented as empty.
#[derive(Default, Debug)]
#[allow(missing_docs)]
pub struct Content {
    pub key: Bytes,
    pub value: Bytes,
}

impl From<&Record> for Content {
    fn from(record: &Record) -> Self {
        Content {
            key: record.key.clone().unwrap_or_default(),
            value: record.value.clone().unwrap_or_default(),
        }
    }
}

/// The records that a process has received and sent since they were last taken.
#[derive(Default, Debug)]
#[allow(missing_docs)]
pub struct Seen {
    pub received: Vec<(Delivery, Content)>,
    pub sent: HashMap<RecordId, Content>,
}
