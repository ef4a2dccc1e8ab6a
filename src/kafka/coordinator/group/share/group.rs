//! The state of a share group, and the working copy that an input modifies.

use kafka_protocol::messages::share_group_describe_response::{
    self as described, DescribedGroup, TopicPartitions,
};
use retrial_config::{ShareConfig, ShareGroupConfig};

use crate::prelude::*;
use crate::{
    interface::Now,
    records::{
        consumer::{GroupEpoch, Partitions, TargetEpoch},
        share::{Assignment, Details, ShareRecord, States},
    },
};

#[derive(Clone, Default, Debug)]
pub(crate) struct Member {
    pub details: Details,
    pub target: Partitions,
    pub assignment: Assignment,
}

#[derive(Clone, Debug)]
pub(crate) struct ShareGroup {
    pub epoch: GroupEpoch,
    pub target: TargetEpoch,
    pub members: SortedMap<MemberId, Member>,
    pub states: States,
    /// When the shell was last requested to initialise share partition state. Not persisted.
    pub initializing_since: Option<Instant>,
}

impl Default for ShareGroup {
    fn default() -> Self {
        ShareGroup {
            epoch: GroupEpoch { epoch: 1, topics_hash: 0 },
            target: TargetEpoch { epoch: 1, made_at: Timestamp(0) },
            members: SortedMap::new(),
            states: States::default(),
            initializing_since: None,
        }
    }
}

impl ShareGroup {
    pub(crate) fn apply(&mut self, record: ShareRecord) {
        match record {
            ShareRecord::Member(id, Some(details)) => {
                self.members.entry(id).or_default().details = details;
            }
            ShareRecord::Member(id, None) => drop(self.members.remove(&id)),
            // Compaction may leave a member's records in any order.
            ShareRecord::MemberTarget(id, Some(target)) => {
                self.members.entry(id).or_default().target = target;
            }
            ShareRecord::Assignment(id, Some(assignment)) => {
                self.members.entry(id).or_default().assignment = assignment;
            }
            ShareRecord::Group(Some(epoch)) => self.epoch = epoch,
            ShareRecord::Target(Some(target)) => self.target = target,
            ShareRecord::States(states) => self.states = states.unwrap_or_default(),
            // The tombstone of the member or of the group follows.
            ShareRecord::MemberTarget(_, None)
            | ShareRecord::Assignment(_, None)
            | ShareRecord::Group(None)
            | ShareRecord::Target(None) => {}
        }
    }

    /// Returns the topics that members have subscribed to.
    pub(super) fn topics(&self) -> SortedSet<TopicName> {
        self.members.values().flat_map(|member| &member.details.topics).cloned().collect()
    }

    pub(crate) fn state(&self) -> &'static str {
        if self.members.is_empty() { "Empty" } else { "Stable" }
    }

    pub(super) fn describe(&self, image: &Image) -> DescribedGroup {
        let members = self.members.iter().map(|(id, Member { details, assignment, .. })| {
            let assigned = assignment.partitions.iter().filter_map(|(topic, partitions)| {
                let name = text(image.topic_by_id(*topic)?.name.as_str());
                let topic = TopicPartitions::default().with_topic_id(*topic);
                let partitions = partitions.iter().copied().collect();
                Some(topic.with_topic_name(name.into()).with_partitions(partitions))
            });
            let assigned =
                described::Assignment::default().with_topic_partitions(assigned.collect());
            let topics = details.topics.iter().map(|topic| text(topic.as_str()).into());
            described::Member::default()
                .with_member_id(text(id.as_str()))
                .with_rack_id(details.rack_id.clone())
                .with_member_epoch(assignment.epoch)
                .with_client_id(details.client_id.clone())
                .with_client_host(details.client_host.clone())
                .with_subscribed_topic_names(topics.collect())
                .with_assignment(assigned)
        });
        DescribedGroup::default()
            .with_group_state(text(self.state()))
            .with_group_epoch(self.epoch.epoch)
            .with_assignment_epoch(self.target.epoch)
            .with_assignor_name(text("simple"))
            .with_members(members.collect())
    }
}

/// A working copy of a group, with the records written to it so far.
pub(super) struct Draft<'a> {
    pub id: &'a GroupId,
    pub group: Arc<ShareGroup>,
    pub records: Vec<ShareRecord>,
    pub events: Vec<GroupChange>,
    pub broker: &'a ShareConfig,
    pub config: ShareGroupConfig,
    pub image: &'a Image,
    pub now: Now,
}

impl Draft<'_> {
    pub(super) fn write(&mut self, record: ShareRecord) {
        Arc::make_mut(&mut self.group).apply(record.clone());
        self.records.push(record);
    }
}
