//! The record that an application sends.

use retrial_protocol::batch::RecordHeader;

use crate::prelude::*;

/// A record to send, with its topic.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ProducerRecord {
    pub topic: TopicName,
    /// An explicit partition, which overrides the key. If `None`, the partitioner chooses.
    pub partition: Option<i32>,
    pub key: Option<Bytes>,
    /// `None` is a tombstone in a compacted topic.
    pub value: Option<Bytes>,
    pub headers: Vec<RecordHeader>,
    /// The producer's wall clock time if `None`.
    pub timestamp: Option<Timestamp>,
}

impl ProducerRecord {
    /// Returns a record without headers, whose partition the producer chooses.
    pub fn new(topic: impl Into<TopicName>, key: Option<Bytes>, value: Option<Bytes>) -> Self {
        ProducerRecord {
            topic: topic.into(),
            partition: None,
            key,
            value,
            headers: Vec::new(),
            timestamp: None,
        }
    }

    /// Returns an upper bound, in bytes, for a batch that holds only this record.
    pub(crate) fn upper_bound(&self) -> usize {
        BatchBuilder::upper_bound(self.key.as_deref(), self.value.as_deref(), &self.headers)
    }
}
