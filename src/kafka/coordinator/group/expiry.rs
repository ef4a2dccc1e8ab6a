//! Retention: deletes offsets of unused groups, and groups without offsets.

use super::{
    Effect, GroupCoordinator, GroupState, Now, context::Deadline, group_state::Group,
    policy::OffsetExpiry, writes::Write,
};
use crate::prelude::*;
use crate::{
    interface::Content,
    records::{OffsetValue, Record},
};

/// Start of the retention of a group's offsets (`ClassicGroup.offsetExpirationCondition`).
enum CountsFrom {
    /// The time at which the group became empty.
    Empty(Option<Timestamp>),
    /// The time of each offset's commit.
    Commit,
    /// The offsets do not expire, because the group is in use.
    Never,
}

fn counts_from(group: &Group) -> CountsFrom {
    match group.state {
        // A simple group has only commits, and never had members.
        _ if group.protocol_type.is_none() => CountsFrom::Commit,
        GroupState::Empty => CountsFrom::Empty(group.state_since),
        // Offsets of topics to which no member is subscribed may expire.
        GroupState::Stable if group.subscribed_topics.is_some() => CountsFrom::Commit,
        _ => CountsFrom::Never,
    }
}

impl GroupCoordinator {
    /// Removes expired offsets and groups, every `offsets.retention.check.interval.ms`.
    pub(super) fn expire(&mut self, now: Now, effects: &mut Vec<Effect>) {
        self.deadlines.set(Deadline::Expiry, now.instant + self.config.retention_check_interval);
        let mut offsets = Vec::new();
        let mut groups = Vec::new();
        for (id, group) in &self.groups {
            // An append in flight may change the group, so its offsets are checked next time.
            if self.writes.concern(id.as_str()) {
                continue;
            }
            let expired = match self.config.policy.offset_expiry {
                OffsetExpiry::FromGroupEmpty => {
                    self.expired(now, id, &counts_from(group), |it| group.is_subscribed_to(it))
                }
                OffsetExpiry::FromCommit => self.expired(now, id, &CountsFrom::Commit, |_| false),
            };
            let kept = self.offsets.partitions(id.as_str()).len() > expired.len();
            offsets.extend(expired.into_iter().map(|partition| (id.clone(), partition)));
            if !kept && group.state == GroupState::Empty {
                groups.push(id.clone());
            }
        }
        for (id, group) in &self.consumer_groups {
            if self.writes.concern(id.as_str()) {
                continue;
            }
            let expired =
                self.expired(now, id, &CountsFrom::Commit, |topic| group.is_subscribed_to(topic));
            let kept = self.offsets.partitions(id.as_str()).len() > expired.len();
            offsets.extend(expired.into_iter().map(|partition| (id.clone(), partition)));
            if !kept && group.members.is_empty() {
                groups.push(id.clone());
            }
        }
        self.remove(now, groups, offsets, effects);
    }

    fn expired(
        &self,
        now: Now,
        group: &GroupId,
        from: &CountsFrom,
        is_subscribed: impl Fn(&str) -> bool,
    ) -> Vec<TopicPartition> {
        let mut expired = Vec::new();
        for (topic, partitions) in self.offsets.of_group(group.as_str()).into_iter().flatten() {
            if is_subscribed(topic.as_str()) {
                continue;
            }
            // A transaction that is still open may renew the offset.
            let over = partitions.iter().filter(|(number, stored)| {
                self.is_over(now, &stored.value, from)
                    && !self.offsets.is_pending(group.as_str(), topic.as_str(), **number)
            });
            expired.extend(over.map(|(number, _)| TopicPartition::new(topic.clone(), *number)));
        }
        expired
    }

    fn is_over(&self, now: Now, value: &OffsetValue, from: &CountsFrom) -> bool {
        let from = match (from, value.expires_at) {
            (CountsFrom::Never, _) => return false,
            (_, Some(at)) => return now.timestamp() >= at,
            (CountsFrom::Commit, None) => value.committed_at,
            (CountsFrom::Empty(since), None) => since.unwrap_or(value.committed_at),
        };
        let retention =
            i64::try_from(self.config.offsets_retention.as_millis()).unwrap_or(i64::MAX);
        now.wall.0.saturating_sub(from.0) >= retention
    }

    /// Removes all offsets of deleted partitions.
    pub fn handle_partitions_deleted(
        &mut self,
        now: Now,
        partitions: &[TopicPartition],
        effects: &mut Vec<Effect>,
    ) {
        let mut offsets = Vec::new();
        for partition in partitions {
            let groups = self.offsets.groups_with(partition).into_iter();
            offsets.extend(groups.map(|group| (group, partition.clone())));
        }
        reached!(!offsets.is_empty(), "groups: removes the offsets of a deleted topic");
        self.remove(now, Vec::new(), offsets, effects);
    }

    fn remove(
        &mut self,
        now: Now,
        groups: Vec<GroupId>,
        offsets: Vec<(GroupId, TopicPartition)>,
        effects: &mut Vec<Effect>,
    ) {
        if groups.is_empty() && offsets.is_empty() {
            return;
        }
        let records = Content::Records(self.tombstones(&groups, &offsets));
        self.append(now, Write::Tombstones { groups, offsets }, records, None, effects);
    }

    /// Returns the records that delete groups and offsets. Other changes of these groups wait for them.
    pub(super) fn tombstones(
        &mut self,
        groups: &[GroupId],
        offsets: &[(GroupId, TopicPartition)],
    ) -> Vec<Record> {
        let offsets =
            offsets.iter().map(|(group, partition)| Record::offset(group, partition, None));
        let mut records: Vec<Record> = offsets.collect();
        for id in groups {
            match self.consumer_groups.get(id) {
                None => records.push(Record::group(id, None)),
                Some(group) => {
                    records.extend(group.tombstones().iter().map(|record| record.encode(id)));
                    self.changes.begin(id, self.writes.next_token());
                }
            }
        }
        records
    }
}
