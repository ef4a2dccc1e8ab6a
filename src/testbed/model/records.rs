//! Records as their producers and the final logs show them.

use retrial_history::{EventId, LoggedRecord, RecordId};
use retrial_types::{Offset, TopicPartition};

/// A send that was acknowledged.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Acked<'a> {
    pub record: &'a RecordId,
    pub partition: &'a TopicPartition,
    /// -1 if the broker's response has no offset.
    pub offset: Offset,
    pub event: EventId,
}

/// The place of a record among those of its machine that have the same topic and content.
#[derive(Clone, Copy, Debug)]
pub struct Likeness<'a> {
    /// The producer and the number of the first of them.
    pub first: (&'a str, u64),
    /// How often the sending process, producer or transaction has changed since the first.
    pub sender_changes: u64,
}

/// A partition's log as read back at the end.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct FinalLog<'a> {
    pub start: Offset,
    pub end: Offset,
    /// In offset order.
    pub records: &'a [LoggedRecord],
    pub event: EventId,
    /// The number of offsets that hold a transaction marker instead of a record.
    pub(crate) markers: i64,
}

impl<'a> FinalLog<'a> {
    /// Returns the record at the offset.
    pub fn at(&self, offset: Offset) -> Option<&'a LoggedRecord> {
        let index = self.records.binary_search_by_key(&offset, |record| record.offset).ok()?;
        Some(&self.records[index])
    }

    /// True if the log starts at offset 0 and has no gaps.
    pub fn is_complete(&self) -> bool {
        self.start == Offset(0) && self.records.len() as i64 + self.markers == self.end.0
    }

    /// Returns the workload's records in `from..to`.
    pub fn between(&self, from: Offset, to: Offset) -> &'a [LoggedRecord] {
        let first = self.records.partition_point(|record| record.offset < from);
        let last = self.records.partition_point(|record| record.offset < to);
        &self.records[first..last.max(first)]
    }
}
