//! The replica from which a consumer reads a partition: the leader, or a replica in the consumer's rack that the leader
//! chose (KIP-392, `SubscriptionState.preferredReadReplica`).

use crate::{network::Metadata, prelude::*};

/// The replica to fetch a partition from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ReadFrom {
    Leader,
    Replica(BrokerId),
    /// The leader, because the preferred replica is missing from the metadata, which may be stale.
    LeaderWithStaleMetadata,
}

/// The preferred read replicas that leaders have returned.
#[derive(Default)]
pub(crate) struct ReadReplicas {
    /// Each preferred replica and its expiry, after which the consumer fetches from the leader again.
    chosen: SortedMap<TopicPartition, (BrokerId, Instant)>,
}

impl ReadReplicas {
    pub(crate) fn choose(&mut self, partition: TopicPartition, replica: BrokerId, until: Instant) {
        self.chosen.insert(partition, (replica, until));
    }

    /// Reverts to the leader. Returns true if there was a preferred replica.
    pub(crate) fn forget(&mut self, partition: &TopicPartition) -> bool {
        self.chosen.remove(partition).is_some()
    }

    /// Returns the preferred replica, unless it has expired or is missing from the metadata (`selectReadReplica`).
    pub(crate) fn replica(
        &mut self,
        partition: &TopicPartition,
        metadata: &Metadata,
        now: Instant,
    ) -> ReadFrom {
        let Some(&(replica, until)) = self.chosen.get(partition) else { return ReadFrom::Leader };
        let is_known = metadata.brokers().contains_key(&replica);
        if is_known && now < until {
            return ReadFrom::Replica(replica);
        }
        self.forget(partition);
        if is_known { ReadFrom::Leader } else { ReadFrom::LeaderWithStaleMetadata }
    }
}
