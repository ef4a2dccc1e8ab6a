//! Tracks which coordinator loaded each group most recently.
//!
//! A broker with stale metadata may load a group in a leader epoch that has already ended. Loads are therefore ordered
//! by leader epoch first, and by event second.

use std::sync::Arc;

use retrial_history::{
    Event, EventId, EventKind, GroupChange, NodeName, PartitionChange, ReplicaChange,
};
use retrial_types::{SortedMap, TopicPartition, partition_of_key};

use super::roles::Roles;

/// The topic in which coordinators keep groups and their offsets.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// The topic in which coordinators keep transactions and the identities of their producers.
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";

/// The leader epoch in which a group was loaded, if it is known, and the event.
type Load = (Option<i32>, EventId);

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Coordinators {
    /// The number of partitions of `__consumer_offsets`.
    partitions: i32,
    /// The last load of each group by each broker.
    loads: SortedMap<Arc<str>, SortedMap<NodeName, Load>>,
}

impl Coordinators {
    pub(super) fn apply(&mut self, event: &Event, roles: &Roles) {
        match &event.kind {
            EventKind::Partition { partition, change: PartitionChange::Created { .. } }
                if partition.topic.as_str() == OFFSETS_TOPIC =>
            {
                self.partitions = self.partitions.max(partition.partition + 1);
            }
            EventKind::Replica { partition, change: ReplicaChange::Leads { epoch, .. } }
                if partition.topic.as_str() == OFFSETS_TOPIC =>
            {
                // A leader that missed the intervening epochs keeps its groups without reloading them.
                for (group, loads) in &mut self.loads {
                    if partition_of_key(group, self.partitions) == partition.partition {
                        loads.insert(event.node.clone(), (Some(*epoch), event.id));
                    }
                }
            }
            EventKind::Group { group, change: GroupChange::Loaded { .. } } => {
                let epoch = roles.last_epoch(&self.partition_of(group), &event.node);
                let load = (epoch, event.id);
                self.loads.entry(Arc::clone(group)).or_default().insert(event.node.clone(), load);
            }
            _ => {}
        }
    }

    pub(super) fn partition_of(&self, group: &str) -> TopicPartition {
        TopicPartition::new(OFFSETS_TOPIC, partition_of_key(group, self.partitions))
    }

    /// True if another coordinator has a newer load of the group than this one.
    pub(super) fn is_replaced(&self, group: &str, coordinator: &NodeName) -> bool {
        self.loads.get(group).is_some_and(|loads| loads.get(coordinator) < loads.values().max())
    }
}
