//! Derives events from the committed changes of a consumer group.

use super::group::{ConsumerGroup, LEAVING_STATIC, Member};
use crate::{
    prelude::*,
    records::consumer::{ConsumerRecord, Owned},
};

/// Consumer groups reconstructed from a log that another coordinator writes.
#[derive(Clone, Default, Debug)]
pub struct LoggedGroups(BTreeMap<GroupId, ConsumerGroup>);

impl LoggedGroups {
    /// Applies one batch's records for a group. Returns the resulting events, or none if the batch deletes the group.
    pub fn apply(
        &mut self,
        id: &GroupId,
        records: &[ConsumerRecord],
        image: &Image,
    ) -> Vec<GroupChange> {
        let before = self.0.remove(id);
        if records.last() == Some(&ConsumerRecord::Group(None)) {
            return Vec::new();
        }
        let mut group = before.clone().unwrap_or_else(|| ConsumerGroup::new(id.clone()));
        records.iter().for_each(|record| group.apply(record));
        let before = before.as_ref();
        let mut changes = Vec::new();
        for member in before.into_iter().flat_map(|before| before.members.values()) {
            changes.extend((!group.still_has(member)).then(|| member.left(RemovalReason::Unknown)));
        }
        for member in group.members.values() {
            let is_new = before.is_none_or(|before| !before.members.contains_key(&member.id));
            changes.extend(is_new.then(|| member.joined()));
        }
        if before.is_none_or(|before| before.epoch.epoch != group.epoch.epoch) {
            changes.push(GroupChange::RebalanceStarted { reason: group.reason_of_epoch(before) });
        }
        changes.extend(group.progress(before, image));
        self.0.insert(id.clone(), group);
        changes
    }
}

impl ConsumerGroup {
    /// Returns the event for the group's progress since `before`: reconciliation has completed, or is still in
    /// progress.
    pub(super) fn progress(&self, before: Option<&Self>, image: &Image) -> Option<GroupChange> {
        let epoch = self.epoch.epoch;
        let members = self.members.values().map(|member| member.client()).collect();
        let owners = self.holders(image, |member| &member.assignment.assigned);
        let was_settled = before.is_some_and(|it| it.epoch.epoch == epoch && it.is_settled());
        if self.is_settled() && !was_settled {
            return Some(GroupChange::Generation { generation: epoch, members, owners });
        }
        let revoking = self.holders(image, |member| &member.assignment.revoking);
        let classic = self.members.values().filter(|it| it.is_classic()).count();
        let is_mixed = (1..self.members.len()).contains(&classic);
        (!self.is_settled()).then_some(GroupChange::Reconciling {
            epoch,
            members,
            owners,
            revoking,
            is_mixed,
        })
    }

    /// Describes why the group epoch was bumped.
    pub(super) fn reason_of_epoch(&self, before: Option<&Self>) -> Arc<str> {
        let mut members = self.members.keys();
        let joined = members.find(|id| before.is_none_or(|it| !it.members.contains_key(*id)));
        let mut former = before.into_iter().flat_map(|before| before.members.keys());
        let reason = match (joined, former.find(|id| !self.members.contains_key(*id))) {
            (Some(member), _) => format!("{member} joined"),
            (None, Some(member)) => format!("{member} is gone"),
            (None, None) => "a subscription or a topic has changed".to_owned(),
        };
        format!("epoch {} begins: {reason}", self.epoch.epoch).into()
    }

    /// True if the group has this member, under its id or as a static member under another one.
    pub(super) fn still_has(&self, member: &Member) -> bool {
        let instance = member.details.instance_id.as_ref();
        self.members.contains_key(&member.id)
            || instance.is_some_and(|it| self.static_members.contains_key(it))
    }

    /// True if all members have reached their target assignments. A temporarily absent static member counts if its
    /// assigned partitions equal its target.
    fn is_settled(&self) -> bool {
        let has_target = |member: &Member| {
            let target = self.targets.get(&member.id).into_iter().flat_map(|it| it.iter());
            let target =
                target.flat_map(|(topic, numbers)| numbers.iter().map(move |it| (*topic, *it)));
            target.eq(listed(&member.assignment.assigned))
        };
        self.target.epoch >= self.epoch.epoch
            && self.members.values().all(|member| match member.assignment.epoch {
                LEAVING_STATIC => has_target(member),
                _ => member.has_reached(self.target.epoch),
            })
    }

    /// Returns the partitions that `of` selects from each member, with the member's host. Deleted topics are omitted.
    fn holders(&self, image: &Image, of: fn(&Member) -> &Owned) -> Vec<(TopicPartition, Arc<str>)> {
        let mut holders = Vec::new();
        for member in self.members.values() {
            let client = member.client();
            holders.extend(listed(of(member)).filter_map(|(topic, number)| {
                let name = image.topic_by_id(topic)?.name.clone();
                Some((TopicPartition::new(name, number), Arc::clone(&client)))
            }));
        }
        holders.sort();
        holders
    }
}

fn listed(owned: &Owned) -> impl Iterator<Item = (Uuid, i32)> {
    owned.iter().flat_map(|(topic, numbers)| numbers.keys().map(move |it| (*topic, *it)))
}
