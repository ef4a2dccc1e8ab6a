//! ConsumerGroupDescribe: a group with its members and their assignments.

use kafka_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member as DescribedMember, TopicPartitions,
};

use super::{
    Assignor,
    group::{ConsumerGroup, Member},
};
use crate::{prelude::*, records::consumer::Partitions};

/// `MemberType` values for the classic and the consumer protocol.
const CLASSIC: i8 = 0;
const CONSUMER: i8 = 1;

impl ConsumerGroup {
    pub(crate) fn describe(&self, default_assignor: Assignor, image: &Image) -> DescribedGroup {
        let assignor = self.preferred_assignor().unwrap_or(default_assignor.name());
        let members = self.members.values().map(|member| self.describe_member(member, image));
        DescribedGroup::default()
            .with_group_id(text(self.id.as_str()).into())
            .with_group_state(text(&self.state().to_string()))
            .with_group_epoch(self.epoch.epoch)
            .with_assignment_epoch(self.target.epoch)
            .with_assignor_name(text(assignor))
            .with_members(members.collect())
    }

    fn describe_member(&self, member: &Member, image: &Image) -> DescribedMember {
        let details = &member.details;
        let topics = details.topics.iter().map(|topic| text(topic.as_str()).into());
        let mut present: SortedMap<Uuid, Vec<i32>> = SortedMap::new();
        for owned in [&member.assignment.assigned, &member.assignment.revoking] {
            for (topic, partitions) in owned {
                present.entry(*topic).or_default().extend(partitions.keys());
            }
        }
        let target = self.targets.get(&member.id);
        let target = target.into_iter().flat_map(|target: &_| -> &Partitions { target });
        let target = target.map(|(topic, them)| (*topic, them.iter().copied().collect()));
        DescribedMember::default()
            .with_member_id(text(member.id.as_str()))
            .with_instance_id(details.instance_id.clone())
            .with_rack_id(details.rack_id.clone())
            .with_member_epoch(member.assignment.epoch)
            .with_client_id(details.client_id.clone())
            .with_client_host(details.client_host.clone())
            .with_subscribed_topic_names(topics.collect())
            .with_subscribed_topic_regex(details.pattern.clone())
            .with_assignment(with_names(present.into_iter(), image))
            .with_target_assignment(with_names(target, image))
            .with_member_type(if details.classic.is_some() { CLASSIC } else { CONSUMER })
    }
}

/// Topics that were deleted are left out.
fn with_names(topics: impl Iterator<Item = (Uuid, Vec<i32>)>, image: &Image) -> Assignment {
    let topics = topics.filter_map(|(id, partitions)| {
        let name = &image.topic_by_id(id)?.name;
        let topic = TopicPartitions::default().with_topic_id(id).with_partitions(partitions);
        Some(topic.with_topic_name(text(name.as_str()).into()))
    });
    Assignment::default().with_topic_partitions(topics.collect())
}
