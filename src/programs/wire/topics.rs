//! Maps topic ids, which newer request versions use, to topic names.

use kafka_protocol::messages::{MetadataResponse, TopicName};
use retrial_types::{SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;
use uuid::Uuid;

#[derive(Debug, Default)]
pub(crate) struct Topics(HashMap<Uuid, String>);

impl Topics {
    pub(crate) fn learn(&mut self, metadata: &MetadataResponse) {
        for topic in &metadata.topics {
            if let Some(name) = &topic.name {
                self.0.insert(topic.topic_id, name.to_string());
            }
        }
    }

    /// Returns a partition of the topic that a message gives by name or by id; `None` for an unknown id.
    pub(crate) fn partition(
        &self,
        name: &TopicName,
        id: Uuid,
        partition: i32,
    ) -> Option<TopicPartition> {
        let name = if name.is_empty() { self.0.get(&id)?.as_str() } else { name.as_str() };
        Some(TopicPartition::new(name, partition))
    }

    /// Returns the partitions of the topics whose names are known.
    pub(crate) fn named<'a>(
        &self,
        topics: impl Iterator<Item = (Uuid, &'a Vec<i32>)>,
    ) -> SortedSet<TopicPartition> {
        let all = topics.flat_map(|(id, numbers)| numbers.iter().map(move |number| (id, *number)));
        all.filter_map(|(id, number)| self.partition(&TopicName::default(), id, number)).collect()
    }
}
