//! DeleteRecords, which goes to the partition's leader, and DeleteGroups, which goes to the group's coordinator.

use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};

use super::client::{Admin, Target};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result, check_code},
    network::wire_name,
};

impl Admin {
    /// Deletes the records of a partition before this offset; `None` means the high watermark. Returns the new log
    /// start offset.
    ///
    /// # Errors
    /// `Broker(OffsetOutOfRange)` for an offset beyond the high watermark; `Broker(PolicyViolation)` if the topic is
    /// only compacted; otherwise as [`Admin::create_topics`].
    pub async fn delete_records(
        &self,
        partition: &TopicPartition,
        before: Option<Offset>,
    ) -> Result<Offset> {
        let wanted = DeleteRecordsPartition::default()
            .with_partition_index(partition.partition)
            .with_offset(before.map_or(-1, |offset| offset.0));
        let topic = DeleteRecordsTopic::default()
            .with_name(wire_name(&partition.topic))
            .with_partitions(vec![wanted]);
        let request = DeleteRecordsRequest::default()
            .with_timeout_ms(self.timeout_ms())
            .with_topics(vec![topic]);
        let leader = self.leader(partition).await?;
        self.call(Target::Broker(leader), &request, |response| {
            let result = response.topics.first().and_then(|topic| topic.partitions.first());
            let result = result.ok_or_else(|| missing("partition"))?;
            check_code(result.error_code)?;
            Ok(Offset(result.low_watermark))
        })
        .await
    }

    /// Deletes a group with its committed offsets.
    ///
    /// # Errors
    /// `Broker(NonEmptyGroup)`, `Broker(GroupIdNotFound)`; otherwise as [`Admin::create_topics`].
    pub async fn delete_group(&self, group: &GroupId) -> Result<()> {
        let request =
            DeleteGroupsRequest::default().with_groups_names(vec![text(&group.to_string()).into()]);
        self.call_coordinator(group, &request, |response| {
            let result = response.results.first().ok_or_else(|| missing("group"))?;
            check_code(result.error_code)
        })
        .await
    }
}

fn missing(what: &str) -> ClientError {
    ClientError::Protocol(format!("the response names no {what}"))
}
