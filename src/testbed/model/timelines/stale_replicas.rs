//! Tells the replicas of a deleted topic from those of a new topic with the same name.
//!
//! A broker that is cut off from the controller keeps serving a deleted topic, even after its recreation. The events of
//! its log name the partition, and not the topic id.

use std::sync::Arc;

use retrial_history::{
    Event, EventKind, LogChange, MachineEvent, NodeName, PartitionChange, ReplicaChange,
};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

/// The topics that a partition's name has belonged to.
#[derive(Clone, PartialEq, Debug, Default)]
struct Topics {
    /// Their ids, in order of creation.
    ids: Vec<Arc<str>>,
    /// The id that each broker is known to have reached.
    known: SortedMap<NodeName, Arc<str>>,
    /// The brokers that have been the only replica in the latest topic.
    single: SortedSet<NodeName>,
}

impl Topics {
    fn assign(&mut self, replicas: &[NodeName]) {
        if let [only] = replicas {
            self.single.insert(only.clone());
        }
    }

    fn catch_up(&mut self, broker: &NodeName) {
        if let Some(id) = self.ids.last() {
            self.known.insert(broker.clone(), Arc::clone(id));
        }
    }

    fn is_behind(&self, broker: &NodeName) -> bool {
        let deleted = self.ids.split_last().map_or(&[][..], |(_, earlier)| earlier);
        !deleted.is_empty() && self.known.get(broker).is_none_or(|id| deleted.contains(id))
    }
}

/// Tracks which brokers have yet to learn that a topic was recreated.
///
/// A broker has learnt it once it leads or follows with the new topic id, or has restarted: it reads the metadata up to
/// its own registration before it opens a log. A single replica reports no role, so its append at offset 0 counts too.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct StaleReplicas(HashMap<TopicPartition, Topics>);

impl StaleReplicas {
    /// Folds the next event of the history. True if it is about a replica of a topic that has since been recreated.
    pub(super) fn apply(&mut self, event: &Event) -> bool {
        let broker = &event.node;
        match &event.kind {
            EventKind::Partition { partition, change } => {
                self.apply_decision(partition, change);
                false
            }
            EventKind::Machine(MachineEvent::Started { .. }) => {
                let recreated = self.0.values_mut().filter(|topics| topics.ids.len() > 1);
                recreated.for_each(|topics| topics.catch_up(broker));
                false
            }
            EventKind::Replica { partition, change } => {
                let Some(topics) = self.0.get_mut(partition) else { return false };
                if let ReplicaChange::Leads { topic_id, .. }
                | ReplicaChange::Follows { topic_id, .. } = change
                    && !topic_id.is_empty()
                {
                    topics.known.insert(broker.clone(), Arc::clone(topic_id));
                }
                topics.is_behind(broker)
            }
            EventKind::Log { partition, change } => {
                let Some(topics) = self.0.get_mut(partition) else { return false };
                if matches!(change, LogChange::Appended { base_offset: Offset(0), .. })
                    && topics.single.contains(broker)
                {
                    topics.catch_up(broker);
                }
                topics.is_behind(broker)
            }
            _ => false,
        }
    }

    fn apply_decision(&mut self, partition: &TopicPartition, change: &PartitionChange) {
        let topics = self.0.entry(partition.clone()).or_default();
        match change {
            PartitionChange::Created { topic_id, replicas, .. } => {
                if !topics.ids.contains(topic_id) {
                    topics.ids.push(Arc::clone(topic_id));
                    topics.single = SortedSet::new();
                }
                topics.assign(replicas);
            }
            PartitionChange::ReplicasChanged { replicas } => topics.assign(replicas),
            _ => {}
        }
    }
}
