//! Tracks which coordinator loaded each group most recently.
//!
//! A broker with stale metadata may load a group in a leader epoch that has already ended. Loads are therefore ordered
//! by leader epoch first, and by event second.

use std::sync::Arc;

use retrial_history::{
    ClusterEvent, Event, EventId, EventKind, GroupChange, NodeName, PartitionChange, ReplicaChange,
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
    /// The number of partitions of `__consumer_offsets` over which the brokers spread the groups.
    partitions: i32,
    /// When that topic was created, and how many partitions it has now. A broker counts them only when it starts.
    topic: Option<(u64, i32)>,
    /// The registrations of brokers that found more partitions than the topic was created with, and both numbers.
    recounts: Vec<(EventId, [i32; 2])>,
    /// The last load of each group by each broker.
    loads: SortedMap<Arc<str>, SortedMap<NodeName, Load>>,
}

impl Coordinators {
    pub(super) fn apply(&mut self, event: &Event, roles: &Roles) {
        match &event.kind {
            EventKind::Partition { partition, change: PartitionChange::Created { .. } }
                if partition.topic.as_str() == OFFSETS_TOPIC =>
            {
                let (created, count) = self.topic.get_or_insert((event.at, 0));
                *count = (partition.partition + 1).max(*count);
                if *created == event.at {
                    self.partitions = *count;
                }
            }
            EventKind::Cluster(ClusterEvent::BrokerRegistered { .. }) => {
                let first = self.recounts.first().map_or(self.partitions, |(_, counts)| counts[0]);
                self.partitions = self.topic.map_or(0, |(_, count)| count);
                self.recounts.extend(
                    (first != self.partitions).then_some((event.id, [first, self.partitions])),
                );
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

    pub(super) fn last_move(&self, group: &str, before: EventId) -> Option<EventId> {
        let moves =
            |[old, new]: [i32; 2]| partition_of_key(group, old) != partition_of_key(group, new);
        Some(self.recounts.iter().rfind(|(event, counts)| *event < before && moves(*counts))?.0)
    }

    /// True if another coordinator has a newer load of the group than this one.
    pub(super) fn is_replaced(&self, group: &str, coordinator: &NodeName) -> bool {
        self.loads.get(group).is_some_and(|loads| loads.get(coordinator) < loads.values().max())
    }
}
