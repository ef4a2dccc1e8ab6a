//! Record ids. Every record that the workload sends carries its id in a header.

use std::{fmt, str::FromStr, sync::Arc};

use retrial_types::{Offset, Timestamp, TopicPartition};
use serde::{Deserialize, Serialize};

/// Identity of a record: `shop#17`, or `shop#17.2` when the application sent it a second time.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
#[allow(missing_docs)]
pub struct RecordId {
    pub producer: Arc<str>,
    /// Position in the producer's send order, from 0.
    pub number: u64,
    /// Number of the application's `send()` for this record, from 1.
    pub attempt: u32,
}

impl RecordId {
    /// Name of the record header that carries the identity.
    pub const HEADER: &'static str = retrial_plan::ProducerPlan::ID_HEADER;
}

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.producer, self.number)?;
        if self.attempt > 1 { write!(f, ".{}", self.attempt) } else { Ok(()) }
    }
}

impl From<RecordId> for String {
    fn from(id: RecordId) -> String {
        id.to_string()
    }
}

impl TryFrom<String> for RecordId {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl FromStr for RecordId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse(text).ok_or_else(|| format!("`{text}` is not a record id"))
    }
}

fn parse(text: &str) -> Option<RecordId> {
    let (producer, rest) = text.rsplit_once('#')?;
    let (number, attempt) = rest.split_once('.').unwrap_or((rest, "1"));
    Some(RecordId {
        producer: producer.into(),
        number: number.parse().ok()?,
        attempt: attempt.parse().ok()?,
    })
}

/// Returns the text by which events name a record's key. The bytes of a key that is not UTF-8 are escaped, so that
/// compaction and the order within a key are checked for binary keys too.
pub fn key_text(key: &[u8]) -> Arc<str> {
    str::from_utf8(key).map_or_else(|_| key.escape_ascii().to_string().into(), Into::into)
}

/// A record of a partition's log, read back by a client after the drain.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[allow(missing_docs)]
pub struct LoggedRecord {
    pub partition: TopicPartition,
    pub offset: Offset,
    /// `None` if the workload did not write the record, or if its header does not parse.
    pub id: Option<RecordId>,
    pub key: Option<Arc<str>>,
    pub timestamp: Timestamp,
}

/// A record as a poll returned it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Delivery {
    pub partition: TopicPartition,
    pub offset: Offset,
    pub record: Option<RecordId>,
}
