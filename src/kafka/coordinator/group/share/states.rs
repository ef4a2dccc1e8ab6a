//! Tracks which share partitions have state (`ShareGroupStatePartitionMetadata`). A partition is listed before a share
//! coordinator initialises its state, and stays listed until that state is deleted, so no broker failure can leak
//! state.

use super::{group::Draft, request::ShareResult};
use crate::prelude::*;
use crate::records::{
    consumer::Partitions,
    share::{ShareRecord, States},
};

impl Draft<'_> {
    /// Returns the subscribed partitions whose state the shell must initialize.
    pub(super) fn initialize_missing(&mut self) -> ShareResult {
        let retry_at = self.group.initializing_since;
        let retry_at = retry_at.map(|since| since + self.broker.initialize_retry_interval);
        let waits = retry_at.is_some_and(|at| self.now.instant < at);
        let States { initializing, initialized, .. } = &self.group.states;
        let mut missing = Partitions::new();
        for topic in self.group.topics().iter().filter_map(|it| self.image.topic(it.as_str())) {
            let known = [initialized.get(&topic.id), initializing.get(&topic.id).filter(|_| waits)];
            for partition in topic.partitions.keys() {
                if !known.iter().flatten().any(|known| known.contains(partition)) {
                    missing.entry(topic.id).or_default().insert(*partition);
                }
            }
        }
        if missing.is_empty() {
            return ShareResult::default();
        }
        let known_topics = initialized.keys().chain(initializing.keys()).copied().collect();
        ShareResult { known_topics, ..self.initialize(missing) }
    }

    pub(super) fn initialize(&mut self, partitions: Partitions) -> ShareResult {
        let mut states = self.group.states.clone();
        for (topic, numbers) in &partitions {
            states.deleting.remove(topic);
            // An initialised partition stays initialised, even if the operator's reset is never written.
            let known = states.initialized.get(topic);
            let new = numbers.iter().filter(|it| known.is_none_or(|known| !known.contains(*it)));
            states.initializing.entry(*topic).or_default().extend(new.copied());
        }
        self.write_states(states);
        Arc::make_mut(&mut self.group).initializing_since = Some(self.now.instant);
        ShareResult { state_epoch: self.group.epoch.epoch, partitions, ..ShareResult::default() }
    }

    /// Marks partitions as initialised. The others are retried after `group.share.initialize.retry.interval.ms`.
    pub(super) fn on_initialized(&mut self, partitions: &Partitions) {
        let mut states = self.group.states.clone();
        for (topic, numbers) in partitions {
            let Some(requested) = states.initializing.get_mut(topic) else { continue };
            let done = numbers.iter().copied().filter(|number| requested.contains(number));
            states.initialized.entry(*topic).or_default().extend(done);
            requested.retain(|number| !numbers.contains(number));
        }
        self.write_states(states);
    }

    /// Returns the partitions whose state the shell must delete: those of these topics, or all.
    pub(super) fn delete(&mut self, topics: Option<&SortedSet<Uuid>>) -> ShareResult {
        let mut states = self.group.states.clone();
        let mut partitions = Partitions::new();
        let known = self.group.states.names.keys();
        for topic in known.filter(|it| topics.is_none_or(|topics| topics.contains(*it))) {
            states.initializing.remove(topic);
            states.initialized.remove(topic);
            states.deleting.insert(*topic);
            if let Some(image) = self.image.topic_by_id(*topic) {
                partitions.insert(*topic, image.partitions.keys().copied().collect());
            }
        }
        self.write_states(states);
        ShareResult { partitions, ..ShareResult::default() }
    }

    pub(super) fn on_deleted(&mut self, topics: &SortedSet<Uuid>) {
        let mut states = self.group.states.clone();
        states.deleting.retain(|topic| !topics.contains(topic));
        self.write_states(states);
    }

    /// Writes the list without deleted topics, whose states the share coordinators delete themselves.
    fn write_states(&mut self, mut states: States) {
        let image = self.image;
        for topics in [&mut states.initializing, &mut states.initialized] {
            topics.retain(|id, them| !them.is_empty() && image.topic_by_id(*id).is_some());
        }
        states.deleting.retain(|id| image.topic_by_id(*id).is_some());
        let ids =
            states.initializing.keys().chain(states.initialized.keys()).chain(&states.deleting);
        states.names =
            ids.filter_map(|id| Some((*id, image.topic_by_id(*id)?.name.clone()))).collect();
        self.write(ShareRecord::States(Some(states)));
    }
}
