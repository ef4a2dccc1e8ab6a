//! Requests of real clients, decoded by the broker's decoders: encoding them again must give the same bytes.

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::{self, ApiKey, ProduceRequest};
use retrial_protocol::batch::{Batch, Batches};
use retrial_protocol::codecs::Request;
use retrial_protocol::message::{RequestHead, decode_request};

/// Returns a request's name in the stored files: its API and version.
pub(super) fn name(frame: &Bytes) -> (String, i16) {
    let head = RequestHead::take(&mut frame.clone()).unwrap();
    let api = ApiKey::try_from(head.api_key).map(|key| format!("{key:?}"));
    (api.unwrap_or_else(|()| head.api_key.to_string()), head.version)
}

/// Decodes header and body, and encodes the body again. Other bytes mean that a part was not decoded.
pub(super) fn check(frame: &Bytes) -> Result<(), String> {
    let mut body = frame.clone();
    let head = RequestHead::take(&mut body).map_err(|error| error.to_string())?;
    let again = match ApiKey::try_from(head.api_key) {
        Ok(ApiKey::Produce) => again::<messages::ProduceRequest>,
        Ok(ApiKey::Fetch) => again::<messages::FetchRequest>,
        Ok(ApiKey::ListOffsets) => again::<messages::ListOffsetsRequest>,
        Ok(ApiKey::Metadata) => again::<messages::MetadataRequest>,
        Ok(ApiKey::OffsetCommit) => again::<messages::OffsetCommitRequest>,
        Ok(ApiKey::OffsetFetch) => again::<messages::OffsetFetchRequest>,
        Ok(ApiKey::FindCoordinator) => again::<messages::FindCoordinatorRequest>,
        Ok(ApiKey::JoinGroup) => again::<messages::JoinGroupRequest>,
        Ok(ApiKey::Heartbeat) => again::<messages::HeartbeatRequest>,
        Ok(ApiKey::LeaveGroup) => again::<messages::LeaveGroupRequest>,
        Ok(ApiKey::SyncGroup) => again::<messages::SyncGroupRequest>,
        Ok(ApiKey::DescribeGroups) => again::<messages::DescribeGroupsRequest>,
        Ok(ApiKey::ListGroups) => again::<messages::ListGroupsRequest>,
        Ok(ApiKey::ApiVersions) => again::<messages::ApiVersionsRequest>,
        Ok(ApiKey::CreateTopics) => again::<messages::CreateTopicsRequest>,
        Ok(ApiKey::DeleteTopics) => again::<messages::DeleteTopicsRequest>,
        Ok(ApiKey::DeleteRecords) => again::<messages::DeleteRecordsRequest>,
        Ok(ApiKey::InitProducerId) => again::<messages::InitProducerIdRequest>,
        Ok(ApiKey::AddPartitionsToTxn) => again::<messages::AddPartitionsToTxnRequest>,
        Ok(ApiKey::AddOffsetsToTxn) => again::<messages::AddOffsetsToTxnRequest>,
        Ok(ApiKey::EndTxn) => again::<messages::EndTxnRequest>,
        Ok(ApiKey::TxnOffsetCommit) => again::<messages::TxnOffsetCommitRequest>,
        Ok(ApiKey::OffsetForLeaderEpoch) => again::<messages::OffsetForLeaderEpochRequest>,
        Ok(ApiKey::DescribeConfigs) => again::<messages::DescribeConfigsRequest>,
        Ok(ApiKey::AlterConfigs) => again::<messages::AlterConfigsRequest>,
        Ok(ApiKey::DescribeLogDirs) => again::<messages::DescribeLogDirsRequest>,
        Ok(ApiKey::CreatePartitions) => again::<messages::CreatePartitionsRequest>,
        Ok(ApiKey::DeleteGroups) => again::<messages::DeleteGroupsRequest>,
        Ok(ApiKey::IncrementalAlterConfigs) => again::<messages::IncrementalAlterConfigsRequest>,
        Ok(ApiKey::OffsetDelete) => again::<messages::OffsetDeleteRequest>,
        Ok(ApiKey::DescribeCluster) => again::<messages::DescribeClusterRequest>,
        Ok(ApiKey::DescribeProducers) => again::<messages::DescribeProducersRequest>,
        Ok(ApiKey::ListConfigResources) => again::<messages::ListConfigResourcesRequest>,
        Ok(ApiKey::DescribeTopicPartitions) => again::<messages::DescribeTopicPartitionsRequest>,
        Ok(ApiKey::ConsumerGroupHeartbeat) => again::<messages::ConsumerGroupHeartbeatRequest>,
        Ok(ApiKey::ConsumerGroupDescribe) => again::<messages::ConsumerGroupDescribeRequest>,
        other => return Err(format!("{other:?} (key {}) has no line in this table", head.api_key)),
    };
    let (api, version) = name(frame);
    let again = again(&body, head.version).map_err(|error| format!("{api} {version}: {error}"))?;
    // librdkafka requests all topics with the old array length of four bytes, of which a compact array uses only the
    // first. Kafka ignores the remaining bytes too.
    let rest = body.strip_prefix(&again[..]).map(<[u8]>::len);
    if rest == Some(0) || rest == Some(3) && api == "Metadata" && body[0] == 0 {
        Ok(())
    } else {
        Err(format!("{api} {version} came as {body:02x?}, was read as {again:02x?}"))
    }
}

fn again<R: Request>(body: &Bytes, version: i16) -> Result<Bytes, String> {
    let request = decode_request::<R>(body.clone(), version).map_err(|error| error.to_string())?;
    let mut bytes = BytesMut::new();
    request.write(&mut bytes, version)?;
    Ok(bytes.freeze())
}

/// Returns the batches of a Produce request; none for other requests.
pub(super) fn batches(frame: &Bytes) -> Vec<Batch> {
    let mut body = frame.clone();
    let head = RequestHead::take(&mut body).unwrap();
    if head.api_key != ApiKey::Produce as i16 {
        return Vec::new();
    }
    let request: ProduceRequest = decode_request(body, head.version).unwrap();
    let partitions = request.topic_data.into_iter().flat_map(|topic| topic.partition_data);
    let records = partitions.filter_map(|partition| partition.records);
    records.flat_map(|records| Batches::new(records).map(Result::unwrap)).collect()
}
