//! Keeps the batches of each replica's log, as far as the history shows them, and those exposed as committed.

use retrial_history::{BatchAt, EventId, NodeName};
use retrial_types::Offset;

/// A batch, and the event at which it entered the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct StoredBatch {
    pub batch: BatchAt,
    pub event: EventId,
}

/// Batches ascend and do not overlap. The last one ends at `end`, unless the log was restarted.
#[derive(Clone, Debug, Default)]
pub(super) struct ReplicaLog {
    batches: Vec<StoredBatch>,
    end: Offset,
}

impl ReplicaLog {
    pub(crate) fn end(&self) -> Offset {
        self.end
    }

    /// Appends the batch, and removes batches at its offset or after it.
    pub(crate) fn append(&mut self, batch: BatchAt, event: EventId) {
        if batch.base < self.end {
            self.truncate(batch.base);
        }
        self.batches.push(StoredBatch { batch, event });
        self.end = batch.last + 1;
    }

    pub(crate) fn truncate(&mut self, to: Offset) {
        while self.batches.last().is_some_and(|placed| placed.batch.last >= to) {
            self.batches.pop();
        }
        self.end = self.end.min(to);
    }

    pub(crate) fn restart(&mut self, at: Offset) {
        self.batches.clear();
        self.end = at;
    }

    /// Replaces the batches by those found on the disk. Known batches keep their event.
    pub(crate) fn replace(&mut self, found: &[BatchAt], event: EventId) {
        let known = std::mem::take(&mut self.batches);
        let mut known = known.iter().peekable();
        for batch in found {
            while known.next_if(|placed| placed.batch.base < batch.base).is_some() {}
            let same = known.next_if(|placed| placed.batch == *batch);
            self.batches.push(same.copied().unwrap_or(StoredBatch { batch: *batch, event }));
        }
        self.end = found.last().map_or(self.end, |batch| batch.last + 1);
    }

    /// Returns the batch that covers the offset.
    pub(crate) fn at(&self, offset: Offset) -> Option<&StoredBatch> {
        let index = self.batches.partition_point(|placed| placed.batch.last < offset);
        self.batches.get(index).filter(|placed| placed.batch.base <= offset)
    }

    /// Returns the batches that overlap `from..to`.
    pub(crate) fn between(&self, from: Offset, to: Offset) -> &[StoredBatch] {
        let first = self.batches.partition_point(|placed| placed.batch.last < from);
        let last = self.batches.partition_point(|placed| placed.batch.base < to);
        &self.batches[first..last.max(first)]
    }

    pub(crate) fn last(&self) -> Option<&StoredBatch> {
        self.batches.last()
    }

    /// Returns the first offset that the log is known to hold.
    pub(crate) fn start(&self) -> Offset {
        self.batches.first().map_or(self.end, |placed| placed.batch.base)
    }
}

/// A batch below some leader's high watermark.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CommittedBatch<'a> {
    pub batch: BatchAt,
    /// The leader that exposed it first, with the epoch and the event.
    pub by: &'a NodeName,
    pub epoch: i32,
    pub event: EventId,
}

/// The committed batches, in order of offsets.
#[derive(Debug, Default)]
pub(crate) struct Committed<'a>(Vec<CommittedBatch<'a>>);

impl<'a> Committed<'a> {
    pub(crate) fn end(&self) -> Offset {
        self.0.last().map_or(Offset(0), |shown| shown.batch.last + 1)
    }

    pub(crate) fn at(&self, offset: Offset) -> Option<&CommittedBatch<'a>> {
        let index = self.0.partition_point(|shown| shown.batch.last < offset);
        self.0.get(index).filter(|shown| shown.batch.base <= offset)
    }

    /// Returns the batches that end at `from` or after it.
    pub(crate) fn from(&self, from: Offset) -> &[CommittedBatch<'a>] {
        &self.0[self.0.partition_point(|shown| shown.batch.last < from)..]
    }

    pub(crate) fn push(&mut self, shown: CommittedBatch<'a>) {
        self.0.push(shown);
    }

    /// Forgets the batches that end at `from` or after it.
    pub(crate) fn forget_from(&mut self, from: Offset) {
        let keep = self.0.partition_point(|shown| shown.batch.last < from);
        self.0.truncate(keep);
    }
}
