//! Follows which coordinator has loaded a group last.
//!
//! A broker that is behind with the metadata may load a group in a leader epoch that is over. So the epoch decides first,
//! and then the order of events.

use retrial_history::{
    Event, EventId, EventKind, GroupChange, NodeName, PartitionChange, ReplicaChange,
};
use retrial_types::partition_of_key;
use rustc_hash::FxHashMap as HashMap;

pub(super) const OFFSETS_TOPIC: &str = "__consumer_offsets";
/// The topic in which coordinators keep transactions and the identities of their producers.
pub(super) const TRANSACTIONS_TOPIC: &str = "__transaction_state";

/// The leader epoch in which a group was loaded, if it is known, and the event.
type Load = (Option<i32>, EventId);

#[derive(Default)]
pub(super) struct Loads<'a> {
    /// The number of partitions of `__consumer_offsets`.
    partitions: i32,
    /// The epoch in which a broker last led one of them.
    epochs: HashMap<(&'a NodeName, i32), i32>,
    /// The newest load of each group, with its epoch: by this broker, or by any (`None`).
    newest: HashMap<(&'a str, Option<&'a NodeName>), Load>,
}

impl<'a> Loads<'a> {
    pub(super) fn take(&mut self, event: &'a Event) {
        match &event.kind {
            EventKind::Partition { partition, change: PartitionChange::Created { .. } }
                if partition.topic.as_str() == OFFSETS_TOPIC =>
            {
                self.partitions = self.partitions.max(partition.partition + 1);
            }
            EventKind::Replica { partition, change: ReplicaChange::Leads { epoch, .. } }
                if partition.topic.as_str() == OFFSETS_TOPIC =>
            {
                self.epochs.insert((&event.node, partition.partition), *epoch);
                // A leader that has missed the epochs in between keeps its groups, and loads none again.
                let groups = self.newest.keys().filter(|(_, node)| node.is_none());
                let mut kept: Vec<&str> = groups.map(|(group, _)| *group).collect();
                kept.retain(|group| {
                    partition_of_key(group, self.partitions) == partition.partition
                });
                kept.into_iter().for_each(|group| self.load(group, event));
            }
            EventKind::Group { group, change: GroupChange::Loaded { .. } } => {
                self.load(group, event)
            }
            _ => {}
        }
    }

    fn load(&mut self, group: &'a str, event: &'a Event) {
        let partition = partition_of_key(group, self.partitions);
        let load = (self.epochs.get(&(&event.node, partition)).copied(), event.id);
        self.newest.insert((group, Some(&event.node)), load);
        let newest = self.newest.entry((group, None)).or_insert(load);
        *newest = load.max(*newest);
    }

    /// True if another coordinator has a newer load of the group than this one.
    pub(super) fn is_overtaken(&self, group: &str, coordinator: &NodeName) -> bool {
        self.newest.get(&(group, Some(coordinator))) < self.newest.get(&(group, None))
    }
}
