//! Loads the state from the log, when this broker becomes the coordinator.

use super::{
    Effect, GroupCoordinator, GroupState, Now, consumer::ConsumerGroup, context::Deadline,
    group_state::Group,
};
use crate::prelude::*;
use crate::records::{GroupRecord, consumer::ConsumerRecord};

impl GroupCoordinator {
    /// Applies one record of the partition. Records of other kinds are ignored.
    pub(super) fn apply(
        &mut self,
        now: Now,
        producer: Option<ProducerIdAndEpoch>,
        record: GroupRecord,
    ) {
        match record {
            GroupRecord::Offset { group, partition, value: Some(value) } => {
                self.offsets.put(producer.map(|producer| producer.id), &group, &partition, value);
                // An offset without a group record creates a simple group, without members.
                if !self.groups.contains_key(&group) && !self.consumer_groups.contains_key(&group) {
                    self.groups.insert(group.clone(), Group::new(group, now));
                }
            }
            GroupRecord::Offset { group, partition, value: None } => {
                self.offsets.remove(group.as_str(), &partition);
            }
            GroupRecord::Group { group, value: Some(value) } => {
                self.consumer_groups.remove(&group);
                self.groups.insert(group.clone(), Group::from_value(group, value));
            }
            GroupRecord::Group { group, value: None } => {
                self.groups.remove(&group);
            }
            GroupRecord::Consumer { group, record: ConsumerRecord::Group(None) } => {
                self.consumer_groups.remove(&group);
            }
            GroupRecord::Consumer { group, record } => self.apply_to_consumer_group(group, &record),
            GroupRecord::Other { .. } => {}
        }
    }

    /// Applies a consumer group record. A tombstone never creates a group.
    fn apply_to_consumer_group(&mut self, id: GroupId, record: &ConsumerRecord) {
        if record.is_tombstone() && !self.consumer_groups.contains_key(&id) {
            return;
        }
        self.groups.remove(&id);
        let group = self.consumer_groups.entry(id.clone());
        let group = group.or_insert_with(|| Arc::new(ConsumerGroup::new(id.clone())));
        Arc::make_mut(group).apply(record);
    }

    /// Starts the timers after loading. Members get a full session timeout. A group larger than `group.max.size`
    /// rebalances, so that its members can commit before some are removed.
    pub(super) fn begin(&mut self, now: Now, effects: &mut Vec<Effect>) {
        self.deadlines.set(Deadline::Expiry, now.instant + self.config.retention_check_interval);
        self.begin_consumer_groups(now, effects);
        let ids: Vec<GroupId> = self.groups.keys().cloned().collect();
        for id in ids {
            let offsets = self.offsets.loaded(id.as_str());
            let Some(mut context) = self.context(id.as_str(), now, effects) else { continue };
            let members: Vec<_> = context.group.members.keys().cloned().collect();
            reached!(!members.is_empty(), "groups: loads a classic group with members");
            for member in &members {
                context.renew_session(member.as_str());
            }
            context.observe(GroupChange::Loaded {
                generation: context.group.generation.0,
                members: context.group.clients(),
                offsets,
            });
            if members.len() > context.config.max_size {
                context.prepare_rebalance("the group is larger than group.max.size".into());
            }
        }
    }

    /// Handles a new metadata image. `end` is the offset after its last record.
    pub fn handle_metadata(&mut self, image: &Arc<Image>, end: Offset, has_new_topics: bool) {
        let is_first = self.metadata.version == 0;
        self.metadata.image = Arc::clone(image);
        self.metadata.version = end.0 - 1;
        if has_new_topics || is_first {
            self.metadata.new_topics_at = self.metadata.version;
        }
    }

    /// Removes a group after its tombstone was written. A group with new members stays, because its next generation
    /// comes after the tombstone.
    pub(super) fn forget_group(&mut self, id: &GroupId) {
        self.consumer_groups.remove(id);
        if self.groups.get(id).is_some_and(|group| group.state == GroupState::Empty) {
            let group = self.groups.remove(id).expect("checked above");
            for member in group.pending_joins {
                self.deadlines.cancel(&Deadline::Session(id.clone(), member));
            }
        }
    }
}
