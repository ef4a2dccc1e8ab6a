//! Admin operations on a running cluster: adding partitions, changing topic settings, reassignments and leader
//! elections.
//!
//! Each call goes to the controller and returns a result per topic or partition. A retriable top-level error is retried
//! until `default.api.timeout.ms` expires.

use kafka_protocol::messages::{
    alter_configs_request as replacing,
    alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
    create_partitions_request::CreatePartitionsTopic,
    elect_leaders_request::TopicPartitions,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use retrial_types::partitions_by_topic;

use super::client::{Admin, Target, TopicResults, topic_results};
use crate::prelude::*;
use crate::{
    error::{ClientError, Result, check_code},
    network::wire_name,
};

/// The kind of leader election (KIP-460).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ElectionType {
    /// The first replica of the assignment, if it is in sync.
    Preferred,
    /// The first live replica, if no in-sync replica is alive.
    Unclean,
}

impl ElectionType {
    /// Returns `ElectionType.value`.
    fn code(self) -> i8 {
        match self {
            ElectionType::Preferred => 0,
            ElectionType::Unclean => 1,
        }
    }
}

/// The result of a request, per partition.
pub type PartitionResults = SortedMap<TopicPartition, Result<()>>;

/// `ConfigResource.Type.TOPIC` and `AlterConfigOp.OpType.SET`.
const TOPIC: i8 = 2;
const SET: i8 = 0;

impl Admin {
    /// Increases the partition counts of topics to these totals (CreatePartitions).
    ///
    /// # Errors
    /// As [`Admin::create_topics`].
    pub async fn create_partitions(
        &self,
        counts: &SortedMap<TopicName, i32>,
    ) -> Result<TopicResults> {
        let topics = counts.iter().map(|(topic, count)| {
            CreatePartitionsTopic::default()
                .with_name(wire_name(topic))
                .with_count(*count)
                .with_assignments(None)
        });
        let request = CreatePartitionsRequest::default()
            .with_timeout_ms(self.timeout_ms())
            .with_topics(topics.collect());
        self.call(Target::Controller, &request, |response| {
            topic_results(response.results.iter().map(|one| (one.name.as_str(), one.error_code)))
        })
        .await
    }

    /// Updates these settings of a topic and leaves the others unchanged (IncrementalAlterConfigs).
    ///
    /// # Errors
    /// As [`Admin::create_topics`].
    pub async fn alter_topic_config(
        &self,
        topic: &TopicName,
        settings: &SortedMap<String, String>,
    ) -> Result<()> {
        let settings = settings.iter().map(|(name, value)| {
            AlterableConfig::default()
                .with_name(text(name))
                .with_config_operation(SET)
                .with_value(Some(text(value)))
        });
        let resource = AlterConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(wire_name(topic).0)
            .with_configs(settings.collect());
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        self.call(Target::Controller, &request, |response| {
            response.responses.iter().try_for_each(|one| check_code(one.error_code))
        })
        .await
    }

    /// Replaces a topic's settings; those not listed revert to their defaults (AlterConfigs).
    ///
    /// # Errors
    /// As [`Admin::create_topics`].
    pub async fn replace_topic_config(
        &self,
        topic: &TopicName,
        settings: &SortedMap<String, String>,
    ) -> Result<()> {
        let settings = settings.iter().map(|(name, value)| {
            replacing::AlterableConfig::default()
                .with_name(text(name))
                .with_value(Some(text(value)))
        });
        let resource = replacing::AlterConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(wire_name(topic).0)
            .with_configs(settings.collect());
        let request = AlterConfigsRequest::default().with_resources(vec![resource]);
        self.call(Target::Controller, &request, |response| {
            response.responses.iter().try_for_each(|one| check_code(one.error_code))
        })
        .await
    }

    /// Reassigns partitions to these brokers; `None` cancels a reassignment in progress.
    ///
    /// # Errors
    /// As [`Admin::create_topics`].
    pub async fn alter_partition_reassignments(
        &self,
        moves: &SortedMap<TopicPartition, Option<Vec<BrokerId>>>,
    ) -> Result<PartitionResults> {
        let partitions = moves.iter().map(|(partition, replicas)| {
            let replicas = replicas.as_ref().map(|ids| ids.iter().map(|id| id.0.into()).collect());
            let moved = ReassignablePartition::default()
                .with_partition_index(partition.partition)
                .with_replicas(replicas);
            (partition, moved)
        });
        let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| {
            ReassignableTopic::default().with_name(wire_name(topic)).with_partitions(partitions)
        });
        let request = AlterPartitionReassignmentsRequest::default()
            .with_timeout_ms(self.timeout_ms())
            .with_topics(topics.collect());
        self.call(Target::Controller, &request, |response| {
            check_code(response.error_code)?;
            partition_results(response.responses.iter().flat_map(|topic| {
                let partitions = topic.partitions.iter();
                partitions.map(|one| (topic.name.as_str(), one.partition_index, one.error_code))
            }))
        })
        .await
    }

    /// Elects leaders for these partitions, or for all. A partition that already has the right leader gets
    /// `Broker(ElectionNotNeeded)`.
    ///
    /// # Errors
    /// As [`Admin::create_topics`].
    pub async fn elect_leaders(
        &self,
        election: ElectionType,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<PartitionResults> {
        let topics = partitions.map(|partitions| {
            let topics = partitions_by_topic(partitions).into_iter().map(|(topic, partitions)| {
                TopicPartitions::default().with_topic(wire_name(topic)).with_partitions(partitions)
            });
            topics.collect()
        });
        let request = ElectLeadersRequest::default()
            .with_election_type(election.code())
            .with_timeout_ms(self.timeout_ms())
            .with_topic_partitions(topics);
        self.call(Target::Controller, &request, |response| {
            check_code(response.error_code)?;
            partition_results(response.replica_election_results.iter().flat_map(|topic| {
                let partitions = topic.partition_result.iter();
                partitions.map(|one| (topic.topic.as_str(), one.partition_id, one.error_code))
            }))
        })
        .await
    }
}

/// Returns the result per partition. As in Kafka's client, a retriable partition error is returned rather than retried,
/// so the call does not wait for the preferred replica to become available.
fn partition_results<'a>(
    codes: impl Iterator<Item = (&'a str, i32, i16)>,
) -> Result<PartitionResults> {
    let mut results = PartitionResults::new();
    for (topic, partition, code) in codes {
        if code == ResponseError::NotController.code() {
            return Err(ClientError::Broker(ResponseError::NotController));
        }
        results.insert(TopicPartition::new(topic, partition), check_code(code));
    }
    Ok(results)
}
