//! The role that each broker believes it has in each partition. A broker with stale metadata may still lead after the
//! controller has elected another one, or deleted the topic.

use retrial_history::{Event, NodeName, ReplicaChange};
use retrial_types::{SortedMap, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::Timeline;

/// The role of a broker in a partition. A single replica reports none.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub enum Role {
    /// It leads.
    Leader { epoch: i32 },
    /// It follows. `leader` is `None` if the partition has no leader.
    Follower { leader: Option<NodeName>, epoch: i32 },
    /// Its process has ended.
    Stopped,
}

/// The roles of all brokers, by the partition's name.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Roles(HashMap<TopicPartition, SortedMap<NodeName, Timeline<Role>>>);

impl Roles {
    pub(super) fn apply(&mut self, event: &Event) {
        let (partition, role) = match event.kind.replica() {
            Some((partition, &ReplicaChange::Leads { epoch, .. })) => {
                (partition, Role::Leader { epoch })
            }
            Some((partition, ReplicaChange::Follows { leader, epoch, .. })) => {
                (partition, Role::Follower { leader: leader.clone(), epoch: *epoch })
            }
            None if event.kind.is_stop() => {
                let own = self.0.values_mut().filter_map(|all| all.get_mut(&event.node));
                return own.for_each(|roles| roles.set(event.id, Role::Stopped));
            }
            _ => return,
        };
        let all = self.0.entry(partition.clone()).or_default();
        all.entry(event.node.clone()).or_default().set(event.id, role);
    }

    /// Returns the roles of one broker, if it has had one.
    pub fn of(&self, partition: &TopicPartition, broker: &str) -> Option<&Timeline<Role>> {
        self.0.get(partition)?.get(broker)
    }

    /// Returns the epoch in which the broker led last.
    pub(super) fn last_epoch(&self, partition: &TopicPartition, broker: &str) -> Option<i32> {
        self.of(partition, broker)?.changes().iter().rev().find_map(|(_, role)| match role {
            Role::Leader { epoch } => Some(*epoch),
            _ => None,
        })
    }

    /// Returns the roles of each broker that has had one.
    pub fn all(&self, partition: &TopicPartition) -> impl Iterator<Item = &Timeline<Role>> {
        self.0.get(partition).into_iter().flat_map(SortedMap::values)
    }
}
