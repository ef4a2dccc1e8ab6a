//! Changing and deleting the offsets of inactive groups, through their coordinator.

use kafka_protocol::messages::{
    alter_share_group_offsets_request::{
        AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    },
    delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic,
    offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
};

use super::client::Admin;
use crate::prelude::*;
use crate::{
    error::{ClientError, Result, check_code},
    network::wire_name,
    observer::OffsetsByPartition,
};

impl Admin {
    /// Deletes the offsets that a group has committed for these partitions.
    ///
    /// # Errors
    /// `Broker(GroupSubscribedToTopic)`, `Broker(GroupIdNotFound)`; otherwise as [`Admin::create_topics`].
    pub async fn delete_offsets(
        &self,
        group: &GroupId,
        partitions: &[TopicPartition],
    ) -> Result<()> {
        let partitions = partitions.iter().map(|it| {
            (it, OffsetDeleteRequestPartition::default().with_partition_index(it.partition))
        });
        let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| {
            OffsetDeleteRequestTopic::default()
                .with_name(wire_name(topic))
                .with_partitions(partitions)
        });
        let request = OffsetDeleteRequest::default()
            .with_group_id(text(&group.to_string()).into())
            .with_topics(topics.collect());
        self.call_coordinator(group, &request, |response| {
            check_code(response.error_code)?;
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.try_for_each(|one| check_code(one.error_code))
        })
        .await
    }

    /// Resets a share group's start offsets (KIP-932).
    ///
    /// # Errors
    /// `Broker(NonEmptyGroup)`; otherwise as [`Admin::create_topics`].
    pub async fn alter_share_group_offsets(
        &self,
        group: &GroupId,
        offsets: &OffsetsByPartition,
    ) -> Result<()> {
        let partitions = offsets.iter().map(|(partition, offset)| {
            let start = AlterShareGroupOffsetsRequestPartition::default()
                .with_partition_index(partition.partition)
                .with_start_offset(offset.0);
            (partition, start)
        });
        let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| {
            AlterShareGroupOffsetsRequestTopic::default()
                .with_topic_name(wire_name(topic))
                .with_partitions(partitions)
        });
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(text(&group.to_string()).into())
            .with_topics(topics.collect());
        self.call_coordinator(group, &request, |response| {
            check_code(response.error_code)?;
            let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
            partitions.try_for_each(|one| check_code(one.error_code))
        })
        .await
    }

    /// Deletes a share group's offsets for these topics. Topics for which it has none are ignored.
    ///
    /// # Errors
    /// `Broker(NonEmptyGroup)`, `Broker(GroupIdNotFound)`; otherwise as [`Admin::create_topics`].
    pub async fn delete_share_group_offsets(
        &self,
        group: &GroupId,
        topics: &[String],
    ) -> Result<()> {
        let topics = topics.iter().map(|topic| {
            DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(text(topic).into())
        });
        let request = DeleteShareGroupOffsetsRequest::default()
            .with_group_id(text(&group.to_string()).into())
            .with_topics(topics.collect());
        self.call_coordinator(group, &request, |response| {
            check_code(response.error_code)?;
            response.responses.iter().try_for_each(|one| match check_code(one.error_code) {
                Err(ClientError::Broker(ResponseError::UnknownTopicOrPartition)) => Ok(()),
                checked => checked,
            })
        })
        .await
    }
}
