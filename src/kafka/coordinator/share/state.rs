//! The durable state of a share partition.

use crate::prelude::*;

/// The stored `RecordState` of a record that may be delivered again.
pub const AVAILABLE: i8 = 0;
/// The stored `RecordState` of a record that a member has accepted.
pub const ACKNOWLEDGED: i8 = 2;
pub(super) const ARCHIVED: i8 = 4;

/// Names a share partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[allow(missing_docs)]
pub struct ShareKey {
    pub group: GroupId,
    pub topic: Uuid,
    pub partition: i32,
}

/// Consecutive offsets in the same state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct StateBatch {
    pub first: i64,
    pub last: i64,
    pub state: i8,
    pub deliveries: i16,
}

/// The state of a share partition, or a change of it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShareState {
    /// Increases when an operator resets the group's offsets.
    pub state_epoch: i32,
    /// The newest leader that has read the state.
    pub leader_epoch: i32,
    /// All records before it are finished; -1 until a leader has chosen it by `share.auto.offset.reset`.
    pub start: i64,
    /// The number of finished records from `start` on; -1 if it is not known.
    pub complete: i32,
    /// Offsets from `start` on whose delivery has ended at least once.
    pub batches: Vec<StateBatch>,
}

impl Default for ShareState {
    fn default() -> Self {
        ShareState { state_epoch: 0, leader_epoch: 0, start: -1, complete: -1, batches: Vec::new() }
    }
}

impl ShareState {
    /// Merges a leader's update. Updates commute, because the start offset never decreases and a higher delivery count
    /// wins.
    pub(super) fn merge(&mut self, change: &ShareState) {
        if change.start >= self.start {
            self.start = change.start;
            self.complete = change.complete;
        }
        self.leader_epoch = self.leader_epoch.max(change.leader_epoch);
        self.batches = combine(self.batches.iter().chain(&change.batches), self.start);
    }
}

/// Returns sorted, non-overlapping batches from `start` on. Where batches overlap, the higher delivery count wins, and
/// then the higher state (`PersisterStateBatchCombiner`).
pub(super) fn combine<'a>(
    batches: impl Iterator<Item = &'a StateBatch>,
    start: i64,
) -> Vec<StateBatch> {
    let mut edges = Vec::new();
    for batch in batches.filter(|batch| batch.first.max(start) <= batch.last) {
        let rank = (batch.deliveries, batch.state);
        edges.extend([(batch.first.max(start), rank, 1), (batch.last.saturating_add(1), rank, -1)]);
    }
    edges.sort_unstable();
    let mut open: BTreeMap<(i16, i8), i32> = BTreeMap::new();
    let mut combined: Vec<StateBatch> = Vec::new();
    for pair in edges.windows(2) {
        let (first, rank, step) = pair[0];
        *open.entry(rank).or_default() += step;
        if open[&rank] == 0 {
            open.remove(&rank);
        }
        let next = pair[1].0;
        let Some(&(deliveries, state)) = open.keys().next_back().filter(|_| first < next) else {
            continue;
        };
        match combined.last_mut() {
            Some(it) if (it.last + 1, it.deliveries, it.state) == (first, deliveries, state) => {
                it.last = next - 1;
            }
            _ => combined.push(StateBatch { first, last: next - 1, state, deliveries }),
        }
    }
    combined
}
