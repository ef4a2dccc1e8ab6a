//! A working copy of a group, which an input modifies by writing records.

use std::ops::Deref;

use retrial_metadata::ConfigResource;

use super::group::ConsumerGroup;
use crate::prelude::*;
use crate::{
    group::{config::ConsumerGroupConfig, group_state::Group},
    interface::Now,
    records::consumer::ConsumerRecord,
};

/// The context for handling a group's input: configuration, metadata and time.
#[derive(Clone, Copy)]
pub(super) struct DraftContext<'a> {
    pub config: &'a ConsumerGroupConfig,
    /// `group.max.size`
    pub max_classic_size: usize,
    pub metadata: &'a Metadata,
    pub now: Now,
}

/// The cluster's metadata as the coordinator knows it.
#[derive(Clone, Default, Debug)]
pub(crate) struct Metadata {
    pub image: Arc<Image>,
    /// The offset of its last record.
    pub version: i64,
    /// The last version in which topics were created.
    pub new_topics_at: i64,
}

/// A change of a group that is being appended.
#[derive(Debug)]
pub(in crate::group) struct Change {
    pub group: Arc<ConsumerGroup>,
    pub records: Vec<ConsumerRecord>,
    /// Why members are removed, if any are.
    pub reason: Option<RemovalReason>,
    /// For an upgrade: the converted classic group, to which the records apply.
    pub upgrade: Option<Arc<ConsumerGroup>>,
    /// For a downgrade: the classic group that replaces this one after the records.
    pub downgrade: Option<Downgrade>,
}

/// The classic group that replaces a consumer group.
#[derive(Debug)]
pub(in crate::group) struct Downgrade {
    pub group: Group,
    /// False if every member already has exactly its target assignment.
    pub rebalances: bool,
}

/// A group that an input is changing.
pub(super) struct Draft<'a> {
    group: Arc<ConsumerGroup>,
    pub records: Vec<ConsumerRecord>,
    /// Why members are removed, if any are.
    pub reason: Option<RemovalReason>,
    pub downgrade: Option<Downgrade>,
    pub context: DraftContext<'a>,
}

/// Lets a draft be read like a group.
impl Deref for Draft<'_> {
    type Target = ConsumerGroup;

    fn deref(&self) -> &ConsumerGroup {
        &self.group
    }
}

impl<'a> Draft<'a> {
    pub(super) fn new(group: Arc<ConsumerGroup>, context: DraftContext<'a>) -> Self {
        Draft { group, records: Vec::new(), reason: None, downgrade: None, context }
    }

    pub(super) fn write(&mut self, record: ConsumerRecord) {
        Arc::make_mut(&mut self.group).apply(&record);
        self.records.push(record);
    }

    /// Writes the tombstones that remove a member.
    pub(super) fn remove(&mut self, member: &MemberId) {
        self.write(ConsumerRecord::Assignment(member.clone(), None));
        self.write(ConsumerRecord::MemberTarget(member.clone(), None));
        self.write(ConsumerRecord::Member(member.clone(), None));
    }

    pub(super) fn image(&self) -> &'a Image {
        &self.context.metadata.image
    }

    pub(super) fn finish(self) -> Change {
        let Draft { group, records, reason, downgrade, .. } = self;
        Change { group, records, reason, upgrade: None, downgrade }
    }
}

impl DraftContext<'_> {
    /// Returns the group's override of a setting, in milliseconds.
    pub(super) fn setting(&self, group: &str, name: &str) -> Option<u64> {
        let resource = ConfigResource::Group(group.to_owned());
        self.metadata.image.config(&resource)?.get(name)?.parse().ok()
    }
}
