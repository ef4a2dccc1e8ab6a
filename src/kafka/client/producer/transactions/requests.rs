//! Builds a transactional producer's requests and parses their responses.

use kafka_protocol::messages::{
    ProducerId as WireId, TransactionalId,
    add_partitions_to_txn_request::AddPartitionsToTxnTopic,
    txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
};
use retrial_types::partitions_by_topic;

use super::super::producer_id::read_identity;
use crate::prelude::*;
use crate::{
    error::{ClientError, Result, code_error, is_retriable},
    group_metadata::ConsumerGroupMetadata,
    network::{
        ClientResponse, Cluster, CoordinatorType, NodeKey, find_coordinator, read_coordinator,
        wire_name,
    },
    observer::OffsetsByPartition,
};

/// The transaction protocol version (KIP-890); see the parent module.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Protocol {
    V1,
    V2,
}

impl Protocol {
    /// Returns the versions of a request that signal this protocol to the broker. `last_of_v1` is Kafka's
    /// `LAST_STABLE_VERSION_BEFORE_TRANSACTION_V2` for the request.
    pub(super) fn versions(self, all: VersionRange, last_of_v1: i16) -> VersionRange {
        match self {
            Protocol::V1 => VersionRange { min: all.min, max: last_of_v1 },
            Protocol::V2 => all,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Request {
    FindCoordinator {
        kind: CoordinatorType,
        key: String,
    },
    /// Requests the first producer id and epoch, or a bump of `current`.
    InitProducerId {
        current: Option<ProducerIdAndEpoch>,
    },
    AddPartitions {
        partitions: Vec<TopicPartition>,
    },
    /// AddOffsetsToTxn, which is followed by `CommitOffsets`.
    AddOffsets {
        offsets: OffsetsByPartition,
        group: ConsumerGroupMetadata,
    },
    CommitOffsets {
        offsets: OffsetsByPartition,
        group: ConsumerGroupMetadata,
    },
    End {
        result: TransactionResult,
    },
}

/// The content of a response without an error.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Success {
    Done,
    Coordinator(BrokerId, Address),
    Identity(ProducerIdAndEpoch),
}

/// The part of a request that is the same for all requests of a producer.
#[derive(Clone, Debug)]
pub(super) struct TransactionalProducer {
    pub(super) transactional_id: String,
    pub(super) timeout_ms: i32,
    /// `None` before the first InitProducerId.
    pub(super) identity: Option<ProducerIdAndEpoch>,
}

impl TransactionalProducer {
    fn id(&self) -> TransactionalId {
        text(&self.transactional_id).into()
    }

    fn identity(&self) -> (WireId, i16) {
        identity_on_the_wire(self.identity)
    }
}

/// Returns id and epoch; -1 and -1 without an identity.
fn identity_on_the_wire(identity: Option<ProducerIdAndEpoch>) -> (WireId, i16) {
    identity.map_or((WireId(-1), -1), |identity| (WireId(identity.id.0), identity.epoch.0))
}

impl Request {
    /// Returns the name of the API.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Request::FindCoordinator { .. } => "FindCoordinator",
            Request::InitProducerId { .. } => "InitProducerId",
            Request::AddPartitions { .. } => "AddPartitionsToTxn",
            Request::AddOffsets { .. } => "AddOffsetsToTxn",
            Request::CommitOffsets { .. } => "TxnOffsetCommit",
            Request::End { .. } => "EndTxn",
        }
    }

    /// Returns the coordinator that the request goes to, or that it looks up.
    pub(super) fn coordinator(&self) -> CoordinatorType {
        match self {
            Request::FindCoordinator { kind, .. } => *kind,
            Request::CommitOffsets { .. } => CoordinatorType::Group,
            _ => CoordinatorType::Transaction,
        }
    }

    /// True if the request goes to the transaction coordinator.
    pub(super) fn targets_transaction_coordinator(&self) -> bool {
        !matches!(self, Request::FindCoordinator { .. } | Request::CommitOffsets { .. })
    }

    pub(super) fn is_end(&self) -> bool {
        matches!(self, Request::End { .. })
    }

    pub(super) fn send<C>(
        &self,
        producer: &TransactionalProducer,
        protocol: Protocol,
        cluster: &mut Cluster<C>,
        node: NodeKey,
        context: C,
        now: Instant,
    ) {
        let (id, epoch) = producer.identity();
        match self {
            Request::FindCoordinator { kind, key } => {
                cluster.send(node, context, now, |version| find_coordinator(*kind, key, version));
            }
            Request::InitProducerId { current } => {
                let (id, epoch) = identity_on_the_wire(*current);
                let request = InitProducerIdRequest::default()
                    .with_transactional_id(Some(producer.id()))
                    .with_transaction_timeout_ms(producer.timeout_ms)
                    .with_producer_id(id)
                    .with_producer_epoch(epoch);
                cluster.send(node, context, now, |_| request);
            }
            Request::AddPartitions { partitions } => {
                let request = AddPartitionsToTxnRequest::default()
                    .with_v3_and_below_transactional_id(producer.id())
                    .with_v3_and_below_producer_id(id)
                    .with_v3_and_below_producer_epoch(epoch)
                    .with_v3_and_below_topics(topics_to_add(partitions));
                // Later versions are for brokers.
                let versions = VersionRange { max: 3, ..AddPartitionsToTxnRequest::VERSIONS };
                cluster.send_within(node, versions, context, now, |_| request);
            }
            Request::AddOffsets { group, .. } => {
                let request = AddOffsetsToTxnRequest::default()
                    .with_transactional_id(producer.id())
                    .with_producer_id(id)
                    .with_producer_epoch(epoch)
                    .with_group_id(text(group.group.as_str()).into());
                cluster.send(node, context, now, |_| request);
            }
            Request::CommitOffsets { offsets, group } => {
                let request = offset_commit(producer, offsets, group);
                let versions = protocol.versions(TxnOffsetCommitRequest::VERSIONS, 4);
                // Older versions have no field for the membership (`TxnOffsetCommitRequest.Builder.build`).
                let fenced =
                    *group != ConsumerGroupMetadata::without_membership(group.group.clone());
                let versions = VersionRange { min: if fenced { 3 } else { 0 }, ..versions };
                cluster.send_within(node, versions, context, now, |_| request);
            }
            Request::End { result } => {
                let request = EndTxnRequest::default()
                    .with_transactional_id(producer.id())
                    .with_producer_id(id)
                    .with_producer_epoch(epoch)
                    .with_committed(*result == TransactionResult::Commit);
                let versions = protocol.versions(EndTxnRequest::VERSIONS, 4);
                cluster.send_within(node, versions, context, now, |_| request);
            }
        }
    }

    pub(super) fn read(&self, client_response: ClientResponse) -> Result<Success> {
        match self {
            Request::FindCoordinator { .. } => {
                let (response, version) = client_response.read::<FindCoordinatorResponse>()?;
                let (broker, address) = read_coordinator(&response, version)?;
                Ok(Success::Coordinator(broker, address))
            }
            Request::InitProducerId { .. } => {
                let (response, _) = client_response.read::<InitProducerIdResponse>()?;
                read_identity(&response).map(Success::Identity)
            }
            Request::AddPartitions { .. } => {
                let (response, _) = client_response.read::<AddPartitionsToTxnResponse>()?;
                let topics = response.results_by_topic_v3_and_below.iter();
                let partitions = topics.flat_map(|topic| &topic.results_by_partition);
                check(partitions.map(|partition| partition.partition_error_code))
            }
            Request::AddOffsets { .. } => {
                let (response, _) = client_response.read::<AddOffsetsToTxnResponse>()?;
                check([response.error_code])
            }
            Request::CommitOffsets { .. } => {
                let (response, _) = client_response.read::<TxnOffsetCommitResponse>()?;
                let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                check(partitions.map(|partition| partition.error_code))
            }
            Request::End { .. } => {
                let (response, _) = client_response.read::<EndTxnResponse>()?;
                check([response.error_code])?;
                // Before version 5, the response has no identity.
                let identity = ProducerIdAndEpoch {
                    id: ProducerId(response.producer_id.0),
                    epoch: ProducerEpoch(response.producer_epoch),
                };
                Ok(if identity.id.0 < 0 { Success::Done } else { Success::Identity(identity) })
            }
        }
    }
}

/// Returns the most severe of the per-partition errors in a response.
fn check(codes: impl IntoIterator<Item = i16>) -> Result<Success> {
    let error = codes.into_iter().filter_map(code_error).min_by_key(|error| match error {
        ResponseError::OperationNotAttempted => 2,
        error if is_retriable(*error) => 1,
        _ => 0,
    });
    match error {
        Some(error) => Err(ClientError::Broker(error)),
        None => Ok(Success::Done),
    }
}

fn topics_to_add(partitions: &[TopicPartition]) -> Vec<AddPartitionsToTxnTopic> {
    let topics = partitions_by_topic(partitions).into_iter().map(|(topic, partitions)| {
        AddPartitionsToTxnTopic::default().with_name(wire_name(topic)).with_partitions(partitions)
    });
    topics.collect()
}

fn offset_commit(
    producer: &TransactionalProducer,
    offsets: &OffsetsByPartition,
    group: &ConsumerGroupMetadata,
) -> TxnOffsetCommitRequest {
    let (id, epoch) = producer.identity();
    let partitions = offsets.iter().map(|(partition, Offset(offset))| {
        let committed = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(partition.partition)
            .with_committed_offset(*offset)
            .with_committed_leader_epoch(-1)
            .with_committed_metadata(Some(StrBytes::default()));
        (partition, committed)
    });
    let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| {
        TxnOffsetCommitRequestTopic::default()
            .with_name(wire_name(topic))
            .with_partitions(partitions)
    });
    TxnOffsetCommitRequest::default()
        .with_transactional_id(producer.id())
        .with_group_id(text(group.group.as_str()).into())
        .with_producer_id(id)
        .with_producer_epoch(epoch)
        .with_generation_id_or_member_epoch(group.generation.0)
        .with_member_id(text(group.member.as_str()))
        .with_group_instance_id(group.instance.clone().map(StrBytes::from_string))
        .with_topics(topics.collect())
}
