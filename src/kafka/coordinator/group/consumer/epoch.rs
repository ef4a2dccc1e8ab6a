//! The epochs of a group, and the target assignment for each.

use std::collections::BTreeSet;

use super::{
    Assignor,
    assignor::{GroupSpec, Subscriber},
    draft::Draft,
};
use crate::prelude::*;
use crate::records::consumer::{ConsumerRecord, GroupEpoch, Partitions, TargetEpoch};

impl Draft<'_> {
    /// Bumps the group epoch if the group or the metadata of its topics has changed.
    pub(super) fn renew_epoch(&mut self, has_changed: bool) {
        let topics_hash = self.topics_hash(self.image());
        if has_changed || topics_hash != self.epoch.topics_hash {
            let epoch = self.epoch.epoch + 1;
            self.write(ConsumerRecord::Group(Some(GroupEpoch { epoch, topics_hash })));
        }
        if self.has_topics_record {
            self.write(ConsumerRecord::Topics(None));
        }
    }

    /// Computes the target assignment for the group epoch, unless it exists or the previous one is less than
    /// `group.consumer.assignment.interval.ms` old.
    pub(super) fn renew_target(&mut self) {
        let now = self.context.now.timestamp();
        let made_at = self.target.made_at;
        let is_young = made_at.0 != 0 && now.0 < made_at.0.saturating_add(self.interval());
        if self.target.epoch >= self.epoch.epoch || is_young {
            return;
        }
        let preferred = self.preferred_assignor().and_then(Assignor::named);
        let assignor = preferred.unwrap_or_else(|| self.context.config.default_assignor());
        let topics = self.members.values().map(|member| self.topics_of(member, self.image()));
        let assigned = assignor.assign(&self.spec(topics.collect()));
        let members: Vec<MemberId> = self.members.keys().cloned().collect();
        for (member, partitions) in members.into_iter().zip(assigned) {
            if self.targets.get(&member).is_none_or(|known| **known != partitions) {
                self.write(ConsumerRecord::MemberTarget(member, Some(partitions)));
            }
        }
        let epoch = self.epoch.epoch;
        self.write(ConsumerRecord::Target(Some(TargetEpoch { epoch, made_at: now })));
    }

    fn interval(&self) -> i64 {
        let own = self.context.setting(self.id.as_str(), "consumer.assignment.interval.ms");
        let interval = own.unwrap_or(self.context.config.assignment_interval.as_millis() as u64);
        i64::try_from(interval).unwrap_or(i64::MAX)
    }

    /// Builds the assignor's input. `topics` holds each member's subscribed topics.
    fn spec(&self, topics: Vec<SortedSet<Uuid>>) -> GroupSpec<'_> {
        let all: SortedSet<Uuid> = topics.iter().flatten().copied().collect();
        let counts = all.into_iter().filter_map(|id| {
            let topic = self.image().topic_by_id(id)?;
            Some((id, i32::try_from(topic.partitions.len()).ok()?))
        });
        let counts: SortedMap<Uuid, i32> = counts.collect();
        // After an upgrade the targets come from a client-side assignor, which may have assigned a partition twice, or
        // assigned one that does not exist.
        let mut given = BTreeSet::new();
        let subscribers = self.members.values().zip(topics).map(|(member, topics)| {
            let mut target =
                self.targets.get(&member.id).map_or_else(Partitions::new, |it| (**it).clone());
            target.retain(|topic, numbers| {
                let all = 0..counts.get(topic).copied().unwrap_or_default();
                numbers.retain(|number| all.contains(number) && given.insert((*topic, *number)));
                !numbers.is_empty()
            });
            Subscriber {
                id: &member.id,
                instance_id: member.details.instance_id.as_deref(),
                topics,
                target,
            }
        });
        let subscribers = subscribers.collect();
        GroupSpec { subscribers, topics: counts, is_homogeneous: self.is_homogeneous() }
    }
}
