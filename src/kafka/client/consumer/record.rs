//! The records that an application reads.

use retrial_protocol::batch::{Record, RecordHeader};

use super::position::Position;
use crate::prelude::*;

/// One record; key and value are slices of the fetched frame.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct ConsumerRecord {
    pub offset: Offset,
    pub timestamp: Timestamp,
    pub leader_epoch: LeaderEpoch,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<RecordHeader>,
}

impl ConsumerRecord {
    pub(crate) fn new(record: Record, leader_epoch: LeaderEpoch) -> Self {
        ConsumerRecord {
            offset: record.offset,
            timestamp: record.timestamp,
            leader_epoch,
            key: record.key,
            value: record.value,
            headers: record.headers,
        }
    }
}

/// Records of one partition, in offset order. Offsets have gaps where control batches or aborted records were skipped.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionRecords {
    pub partition: TopicPartition,
    pub records: Vec<ConsumerRecord>,
    /// The position after these records, which is what a commit would send.
    pub(crate) next: Position,
}

/// The records that one poll returned.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct ConsumerRecords {
    /// In the order of fetching; each partition appears once.
    pub partitions: Vec<PartitionRecords>,
}

impl ConsumerRecords {
    /// Returns the number of records of all partitions.
    pub fn count(&self) -> usize {
        self.partitions.iter().map(|partition| partition.records.len()).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.count() == 0
    }

    /// Returns all records, partition by partition.
    pub fn iter(&self) -> impl Iterator<Item = (&TopicPartition, &ConsumerRecord)> {
        self.partitions.iter().flat_map(|partition| {
            partition.records.iter().map(|record| (&partition.partition, record))
        })
    }
}
