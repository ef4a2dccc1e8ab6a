//! Admin requests: list, describe and delete groups, and delete offsets.

use kafka_protocol::messages::{
    GroupId as WireGroupId,
    consumer_group_describe_response::DescribedGroup as DescribedConsumerGroup,
    delete_groups_response::DeletableGroupResult,
    describe_groups_response::{DescribedGroup, DescribedGroupMember},
    list_groups_response::ListedGroup,
    offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic},
};

use super::{
    Effect, GroupCoordinator, GroupResponse, GroupState, Now, Request,
    effect::wire_id,
    subscription::PROTOCOL_TYPE,
    writes::{Deferred, DeferredResponse, WaitReason, Write},
};
use crate::{interface::Content, prelude::*};

impl GroupCoordinator {
    /// Returns all groups; the shell filters them by state or type.
    pub fn list(&self) -> Vec<ListedGroup> {
        let groups = self.groups.values().map(|group| {
            ListedGroup::default()
                .with_group_id(text(group.id.as_str()).into())
                .with_protocol_type(group.protocol_type.clone().unwrap_or_default())
                .with_group_state(text(&group.state.to_string()))
                .with_group_type(text("classic"))
        });
        let consumer_groups = self.consumer_groups.values().map(|group| {
            ListedGroup::default()
                .with_group_id(text(group.id.as_str()).into())
                .with_protocol_type(text(PROTOCOL_TYPE))
                .with_group_state(text(&group.state().to_string()))
                .with_group_type(text("consumer"))
        });
        groups.chain(consumer_groups).chain(self.list_share_groups()).collect()
    }

    /// Describes a consumer group (KIP-848). An unknown group gets GROUP_ID_NOT_FOUND.
    pub fn describe_consumer_group(&self, group: &str) -> DescribedConsumerGroup {
        if let Some(group) = self.consumer_groups.get(group) {
            let default = self.config.consumer.default_assignor();
            return group.describe(default, &self.metadata.image);
        }
        let message = match self.groups.contains_key(group) || self.share_groups.contains_key(group)
        {
            true => format!("Group {group} is not a consumer group."),
            false => format!("Group {group} not found."),
        };
        DescribedConsumerGroup::default()
            .with_group_id(text(group).into())
            .with_error_code(ResponseError::GroupIdNotFound.code())
            .with_error_message(Some(text(&message)))
    }

    /// Describes a classic group. An unknown group is reported as `Dead`.
    pub fn describe(&self, group: &str) -> DescribedGroup {
        let described = DescribedGroup::default().with_group_id(text(group).into());
        let Some(group) = self.groups.get(group) else {
            let message = match self.consumer_groups.contains_key(group)
                || self.share_groups.contains_key(group)
            {
                true => format!("Group {group} is not a classic group."),
                false => format!("Group {group} not found."),
            };
            return described
                .with_group_state(text("Dead"))
                .with_error_message(Some(text(&message)));
        };
        // Members agree on a protocol only while the group is stable.
        let protocol = group.protocol.as_ref().filter(|_| group.state == GroupState::Stable);
        let members = group.members.values().map(|member| {
            DescribedGroupMember::default()
                .with_member_id(wire_id(Some(&member.id)))
                .with_group_instance_id(member.instance_id.clone())
                .with_client_id(text(&member.client_id))
                .with_client_host(member.client_host.clone())
                .with_member_metadata(
                    protocol.map(|name| member.metadata(name)).unwrap_or_default(),
                )
                .with_member_assignment(member.assignment.clone())
        });
        described
            .with_group_state(text(&group.state.to_string()))
            .with_protocol_type(group.protocol_type.clone().unwrap_or_default())
            .with_protocol_data(protocol.cloned().unwrap_or_default())
            .with_members(members.collect())
    }

    /// Deletes the requested groups that are empty, with their offsets.
    pub fn handle_delete_groups(
        &mut self,
        now: Now,
        request: Request<Vec<WireGroupId>>,
        effects: &mut Vec<Effect>,
    ) {
        let mut results = Vec::with_capacity(request.body.len());
        let mut groups = Vec::new();
        let mut offsets = Vec::new();
        for name in request.body {
            let error = match self.check_deletion(name.as_str()) {
                Err(error) => Some(error),
                Ok(id) => {
                    // Commits in flight precede the tombstones in the log, so their offsets need tombstones too.
                    let mut partitions = self.offsets.partitions(id.as_str());
                    partitions.extend(self.writes.committing(id.as_str()).cloned());
                    offsets.extend(partitions.into_iter().map(|partition| (id.clone(), partition)));
                    groups.push(id);
                    None
                }
            };
            let code = error.map_or(0, |error| error.code());
            results.push(DeletableGroupResult::default().with_group_id(name).with_error_code(code));
        }
        let reply = DeferredResponse::Ready(GroupResponse::DeleteGroups(results));
        self.remove_and_reply(now, request.token, groups, offsets, reply, effects);
    }

    /// Returns the id of a group that may be deleted.
    fn check_deletion(&self, name: &str) -> Result<GroupId, ResponseError> {
        let is_empty = match (self.groups.get(name), self.consumer_groups.get(name)) {
            (Some(group), _) => group.state == GroupState::Empty,
            (None, Some(group)) => group.members.is_empty(),
            (None, None) => return Err(ResponseError::GroupIdNotFound),
        };
        // A change in flight may add members.
        if is_empty && !self.changes.contains(name) {
            Ok(GroupId::from(name))
        } else {
            Err(ResponseError::NonEmptyGroup)
        }
    }

    /// Handles OffsetDelete: deletes the group's offsets for topics to which no member is subscribed.
    pub fn handle_offset_delete(
        &mut self,
        now: Now,
        request: Request<OffsetDeleteRequest>,
        effects: &mut Vec<Effect>,
    ) {
        let name = request.body.group_id.as_str();
        let rejected = match self.groups.get(name) {
            _ if name.is_empty() => Some(ResponseError::InvalidGroupId),
            None if self.consumer_groups.contains_key(name) => None,
            None => Some(ResponseError::GroupIdNotFound),
            Some(group) if group.state == GroupState::Empty || group.is_consumer_group() => None,
            Some(_) => Some(ResponseError::NonEmptyGroup),
        };
        if let Some(error) = rejected {
            let response = OffsetDeleteResponse::default().with_error_code(error.code());
            let response = GroupResponse::OffsetDelete(response);
            return effects.push(Effect::Reply { request: request.token, response });
        }
        let group = GroupId::from(name);
        let known = self.offsets.partitions(name);
        let mut offsets = Vec::new();
        let mut topics = Vec::with_capacity(request.body.topics.len());
        for topic in &request.body.topics {
            let subscribed = self.is_subscribed(name, &topic.name);
            let code = if subscribed { ResponseError::GroupSubscribedToTopic.code() } else { 0 };
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for partition in &topic.partitions {
                let number = partition.partition_index;
                let id = TopicPartition::new(TopicName::from(topic.name.as_str()), number);
                if !subscribed && known.contains(&id) {
                    offsets.push((group.clone(), id));
                }
                let entry = OffsetDeleteResponsePartition::default();
                partitions.push(entry.with_partition_index(number).with_error_code(code));
            }
            let entry = OffsetDeleteResponseTopic::default().with_name(topic.name.clone());
            topics.push(entry.with_partitions(partitions));
        }
        let response = OffsetDeleteResponse::default().with_topics(topics);
        let reply = DeferredResponse::Ready(GroupResponse::OffsetDelete(response));
        self.remove_and_reply(now, request.token, Vec::new(), offsets, reply, effects);
    }

    /// True if any member of the group is subscribed to the topic.
    fn is_subscribed(&self, group: &str, topic: &str) -> bool {
        let classic = self.groups.get(group).is_some_and(|group| group.is_subscribed_to(topic));
        let consumer = self.consumer_groups.get(group);
        classic || consumer.is_some_and(|group| group.is_subscribed_to(topic))
    }

    fn remove_and_reply(
        &mut self,
        now: Now,
        request: super::RequestToken,
        groups: Vec<GroupId>,
        offsets: Vec<(GroupId, TopicPartition)>,
        reply: DeferredResponse,
        effects: &mut Vec<Effect>,
    ) {
        if groups.is_empty() && offsets.is_empty() {
            let deferred = Deferred { request, reply, reason: WaitReason::Order };
            return self.reply_in_order(deferred, effects);
        }
        let records = Content::Records(self.tombstones(&groups, &offsets));
        let promise = Deferred { request, reply, reason: WaitReason::Promise };
        self.append(now, Write::Tombstones { groups, offsets }, records, Some(promise), effects);
    }
}
