//! All partitions on this broker.

use crate::{partition::partition::Partition, prelude::*};

/// The partitions of which this broker has a replica.
#[derive(Default)]
pub struct Partitions {
    by_topic: Lock<SortedMap<TopicName, SortedMap<i32, Arc<Partition>>>>,
}

impl Partitions {
    /// Locks the map, for many look-ups at once.
    pub fn lock(&self) -> MutexGuard<'_, SortedMap<TopicName, SortedMap<i32, Arc<Partition>>>> {
        self.by_topic.lock()
    }

    pub fn find(&self, topic: &str, partition: i32) -> Option<Arc<Partition>> {
        self.lock().get(topic)?.get(&partition).cloned()
    }

    pub fn get(&self, partition: &TopicPartition) -> Option<Arc<Partition>> {
        self.find(partition.topic.as_str(), partition.partition)
    }

    pub fn insert(&self, partition: Arc<Partition>) {
        let TopicPartition { topic, partition: index } = partition.id.clone();
        self.lock().entry(topic).or_default().insert(index, partition);
    }

    pub fn remove(&self, partition: &TopicPartition) {
        let mut by_topic = self.lock();
        if let Some(partitions) = by_topic.get_mut(&partition.topic) {
            partitions.remove(&partition.partition);
            if partitions.is_empty() {
                by_topic.remove(&partition.topic);
            }
        }
    }

    /// Returns all partitions, sorted by topic and index.
    pub fn all(&self) -> Vec<Arc<Partition>> {
        self.lock().values().flat_map(SortedMap::values).cloned().collect()
    }

    /// Removes from each log the producers that have been idle for `producer.id.expiration.ms`.
    pub fn expire_producers(&self, now: WallTime) {
        for partition in self.all() {
            let expired = partition.log().remove_expired_producers(now);
            for producer in expired {
                partition.observe(LogChange::ProducerExpired { producer_id: producer.0 });
            }
        }
    }
}
