//! Holds the decisions of coordinators back until their records are committed.
//!
//! A batch is read when its leader appends it, because the requests that led to it are known only then. It counts when the
//! whole ISR has it. If the next leader lacks it, it never counts.

use std::sync::Arc;

use retrial_env::Lock;
use retrial_events::Event;
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::coordinators::Coordinator;

/// The partitions of `__consumer_offsets` and `__transaction_state`, whichever node leads them.
pub type Decisions = Arc<Lock<SortedMap<TopicPartition, PartitionDecisions>>>;

/// The decisions in one partition.
#[derive(Default)]
pub struct PartitionDecisions {
    /// The epoch of its newest leader.
    pub epoch: i32,
    committed: Coordinator,
    open: Vec<OpenBatch>,
}

struct OpenBatch {
    epoch: i32,
    end: Offset,
    events: Vec<Event>,
    /// The state with this batch.
    after: Coordinator,
}

impl PartitionDecisions {
    /// Returns the state that the leader's log has.
    pub fn latest(&self) -> &Coordinator {
        self.open.last().map_or(&self.committed, |batch| &batch.after)
    }

    /// Notes that a leader goes on from this offset. False if another leader has a later epoch.
    pub fn goes_on(&mut self, epoch: i32, from: Offset) -> bool {
        if epoch < self.epoch {
            return false;
        }
        self.epoch = epoch;
        self.open.retain(|batch| batch.end <= from);
        true
    }

    /// Adds a batch that ends here. `read` applies it to the state, and returns its events.
    pub fn append(&mut self, end: Offset, read: impl FnOnce(&mut Coordinator) -> Vec<Event>) {
        let mut after = self.latest().clone();
        let events = read(&mut after);
        self.open.push(OpenBatch { epoch: self.epoch, end, events, after });
    }

    /// Returns the events and the end of the batches that are committed now. `is_committed` gets the epoch and the end of a batch.
    pub fn commit(
        &mut self,
        is_committed: impl Fn(i32, Offset) -> bool,
    ) -> (Vec<Event>, Option<Offset>) {
        let count = self.open.iter().take_while(|it| is_committed(it.epoch, it.end)).count();
        let end = self.open[..count].last().map(|batch| batch.end);
        let mut events = Vec::new();
        for batch in self.open.drain(..count) {
            events.extend(batch.events);
            self.committed = batch.after;
        }
        (events, end)
    }
}
