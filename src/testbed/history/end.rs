//! The events that record the final state, which a client reads back after the drain phase.

use std::{ops::Range, sync::Arc};

use retrial_types::{Offset, TopicPartition, TransactionResult};
use serde::Serialize;

use super::{EventId, LoggedRecord, RecordId};

/// A record as a leader appended it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[allow(missing_docs)]
pub struct AppendedRecord {
    /// The `Appended` event of its batch.
    pub append: EventId,
    pub offset: Offset,
    pub id: RecordId,
    pub key: Option<Arc<str>>,
    pub is_tombstone: bool,
    /// Its timestamp, in milliseconds since the start of the trial.
    pub created_ms: i64,
}

/// What compaction has removed from a replica's log, as read from its disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Cleaning {
    /// The replica's `Cleaned` or `Recovered` event.
    pub event: EventId,
    /// The offsets within the log that had no record then, ascending.
    pub gaps: Vec<Range<Offset>>,
}

impl Cleaning {
    /// True if the offset is in a gap.
    pub fn lacks(&self, offset: Offset) -> bool {
        let next = self.gaps.get(self.gaps.partition_point(|gap| gap.end <= offset));
        next.is_some_and(|gap| gap.start <= offset)
    }
}

/// A batch of a transaction, or the marker that ends one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[allow(missing_docs)]
pub struct TransactionalBatch {
    pub base: Offset,
    pub last: Offset,
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Set for a marker.
    pub marker: Option<TransactionResult>,
}

/// A part of the cluster's final state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum FinalEvent {
    /// A partition's log: its bounds and all its records.
    Log { partition: TopicPartition, start: Offset, end: Offset, records: Vec<LoggedRecord> },
    /// All transactional batches of a partition's log, in order, and its last stable offset.
    Transactions {
        partition: TopicPartition,
        batches: Vec<TransactionalBatch>,
        last_stable: Offset,
    },
    /// The partition's log could not be read back, because it stays leaderless until an operator forces an election.
    Leaderless { partition: TopicPartition },
    /// The group's committed offset, if it has one.
    Committed { group: Arc<str>, partition: TopicPartition, offset: Option<Offset> },
    /// The group's state as Kafka names it: `Stable`, `Empty`, `PreparingRebalance`, ...
    Group { group: Arc<str>, state: Arc<str> },
    /// The state that the plan's expectation with this index is about, or why it could not be read. If `is_reference`,
    /// it is that of the same trial without faults.
    State { expectation: usize, is_reference: bool, result: Result<Arc<str>, Arc<str>> },
    /// All records that leaders ever appended to a partition of this name, and its cleanings. It is omitted if the final
    /// log has all those records, and no replica was compacted.
    LogHistory { partition: TopicPartition, records: Vec<AppendedRecord>, cleanings: Vec<Cleaning> },
}

impl FinalEvent {
    /// Returns the partition that the event concerns, if any.
    pub fn partition(&self) -> Option<&TopicPartition> {
        match self {
            FinalEvent::Log { partition, .. }
            | FinalEvent::Transactions { partition, .. }
            | FinalEvent::LogHistory { partition, .. }
            | FinalEvent::Leaderless { partition }
            | FinalEvent::Committed { partition, .. } => Some(partition),
            FinalEvent::Group { .. } | FinalEvent::State { .. } => None,
        }
    }
}
