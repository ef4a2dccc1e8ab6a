//! The difference between two images, computed without comparing the parts that they share.
//!
//! A broker may receive several metadata changes at once, and acts only on the net difference.

use std::sync::Arc;

use retrial_types::TopicPartition;
use uuid::Uuid;

use super::{Image, PartitionImage, TopicImage};

/// A partition that changed.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct PartitionDelta {
    pub id: TopicPartition,
    pub topic_id: Uuid,
    /// `None` if it is new.
    pub before: Option<Arc<PartitionImage>>,
    /// `None` if its topic was deleted.
    pub after: Option<Arc<PartitionImage>>,
}

impl Image {
    /// Returns the changed partitions. Partitions of deleted topics come first, so that a new topic with the same name
    /// finds no old partition. A topic that was deleted and recreated is treated as two topics, with different ids.
    pub fn partitions_changed_since(&self, earlier: &Image) -> Vec<PartitionDelta> {
        let mut deltas = Vec::new();
        let deleted = earlier.topics().filter(|topic| self.topic_by_id(topic.id).is_none());
        for topic in deleted {
            deltas.extend(topic.partitions.iter().map(|(index, partition)| PartitionDelta {
                id: id(topic, *index),
                topic_id: topic.id,
                before: Some(Arc::clone(partition)),
                after: None,
            }));
        }
        for topic in self.topics() {
            let old = earlier.topic_by_id(topic.id);
            if old.is_some_and(|old| Arc::ptr_eq(old, topic)) {
                continue;
            }
            for (index, partition) in &topic.partitions {
                let before = old.and_then(|old| old.partitions.get(index));
                if before.is_some_and(|old| Arc::ptr_eq(old, partition) || old == partition) {
                    continue;
                }
                deltas.push(PartitionDelta {
                    id: id(topic, *index),
                    topic_id: topic.id,
                    before: before.cloned(),
                    after: Some(Arc::clone(partition)),
                });
            }
        }
        deltas
    }
}

fn id(topic: &TopicImage, partition: i32) -> TopicPartition {
    TopicPartition::new(topic.name.clone(), partition)
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::{collection::vec, prelude::*};

    use super::super::{
        MetadataRecord,
        record::tests::{is_consistent, records},
    };
    use super::*;

    type Partitions = BTreeMap<(uuid::Uuid, i32), Arc<PartitionImage>>;

    fn partitions(image: &Image) -> Partitions {
        let of = |topic: &Arc<super::TopicImage>| {
            let id = topic.id;
            topic
                .partitions
                .iter()
                .map(move |(index, p)| ((id, *index), Arc::clone(p)))
                .collect::<Vec<_>>()
        };
        image.topics().flat_map(of).collect()
    }

    proptest! {
        #[test]
        fn a_delta_turns_the_earlier_image_into_the_later(
            log in vec(records(), 0..60),
            seen in 0..60usize,
        ) {
            let (mut image, mut earlier) = (Image::default(), Image::default());
            // Ids are unique.
            let mut ids = BTreeSet::new();
            for (index, record) in log.into_iter().enumerate() {
                let is_new = match &record {
                    MetadataRecord::Topic { id, .. } => ids.insert(*id),
                    _ => true,
                };
                if is_new && is_consistent(&record, &image) {
                    image.apply(record);
                }
                if index == seen {
                    earlier = image.clone();
                }
            }
            let mut made = partitions(&earlier);
            for delta in image.partitions_changed_since(&earlier) {
                prop_assert_ne!(&delta.before, &delta.after);
                let key = (delta.topic_id, delta.id.partition);
                let before = match delta.after {
                    Some(after) => made.insert(key, after),
                    None => made.remove(&key),
                };
                prop_assert_eq!(before, delta.before);
            }
            prop_assert_eq!(made, partitions(&image));
        }
    }
}
