//! OffsetFetch: the offsets that a group has committed.

use kafka_protocol::messages::{
    offset_fetch_request::OffsetFetchRequestGroup,
    offset_fetch_response::{
        OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
    },
};

use super::{
    Effect, GroupCoordinator, OffsetsVisible, Request,
    writes::{Deferred, DeferredResponse, WaitReason},
};
use crate::{prelude::*, records::OffsetValue};

/// `OffsetFetchResponse.INVALID_OFFSET`: there is no committed offset.
const NO_OFFSET: i64 = -1;

impl GroupCoordinator {
    /// Handles one group of a request; the shell splits a request and combines the responses. An unknown group has no
    /// committed offsets, which is not an error.
    pub fn handle_offset_fetch(
        &mut self,
        request: Request<OffsetFetchRequestGroup>,
        visible: OffsetsVisible,
        effects: &mut Vec<Effect>,
    ) {
        let reply = DeferredResponse::Fetch(request.body, visible);
        match visible {
            OffsetsVisible::Committed => {
                let response = self.read(reply);
                effects.push(Effect::Reply { request: request.token, response });
            }
            OffsetsVisible::Stable => {
                let deferred =
                    Deferred { request: request.token, reply, reason: WaitReason::Order };
                self.reply_in_order(deferred, effects);
            }
        }
    }

    pub(super) fn offsets_of(
        &self,
        request: &OffsetFetchRequestGroup,
        visible: OffsetsVisible,
    ) -> OffsetFetchResponseGroup {
        let group = request.group_id.as_str();
        if let Some(known) = self.consumer_groups.get(group) {
            let member = request.member_id.as_deref();
            if let Err(error) = known.check_fetch(member, request.member_epoch) {
                return OffsetFetchResponseGroup::default()
                    .with_group_id(request.group_id.clone())
                    .with_error_code(error.code());
            }
        }
        let topics = match &request.topics {
            Some(topics) => {
                let topics = topics.iter().map(|topic| {
                    let numbers = topic.partition_indexes.iter();
                    let partitions =
                        numbers.map(|number| self.offset_of(group, &topic.name, *number, visible));
                    OffsetFetchResponseTopics::default()
                        .with_name(topic.name.clone())
                        .with_topic_id(topic.topic_id)
                        .with_partitions(partitions.collect())
                });
                topics.collect()
            }
            None => {
                let topics = self.offsets.of_group(group).into_iter().flatten();
                let topics = topics.map(|(topic, offsets)| {
                    let numbers = offsets.keys();
                    let partitions = numbers
                        .map(|number| self.offset_of(group, topic.as_str(), *number, visible));
                    OffsetFetchResponseTopics::default()
                        .with_name(text(topic.as_str()).into())
                        .with_partitions(partitions.collect())
                });
                topics.collect()
            }
        };
        OffsetFetchResponseGroup::default()
            .with_group_id(request.group_id.clone())
            .with_topics(topics)
    }

    fn offset_of(
        &self,
        group: &str,
        topic: &str,
        number: i32,
        visible: OffsetsVisible,
    ) -> OffsetFetchResponsePartitions {
        if visible == OffsetsVisible::Stable && self.offsets.is_pending(group, topic, number) {
            reached!("groups: holds back an offset that an open transaction may change");
            let code = ResponseError::UnstableOffsetCommit.code();
            return partition(number, None).with_error_code(code);
        }
        partition(number, self.offsets.get(group, topic, number))
    }
}

/// Builds the response for one partition. `None` means that it has no committed offset.
fn partition(number: i32, value: Option<&OffsetValue>) -> OffsetFetchResponsePartitions {
    let response = OffsetFetchResponsePartitions::default().with_partition_index(number);
    match value {
        Some(value) => response
            .with_committed_offset(value.offset.0)
            .with_committed_leader_epoch(value.leader_epoch.map_or(-1, |epoch| epoch.0))
            .with_metadata(Some(value.metadata.clone())),
        None => response
            .with_committed_offset(NO_OFFSET)
            .with_committed_leader_epoch(-1)
            .with_metadata(Some(text(""))),
    }
}
