//! The codecs of rarely used Kafka messages.
//!
//! The codecs of `kafka-protocol` are generic, so they are compiled in the crate that uses them, and optimising them is
//! slow. Most messages are too rare to affect a trial's speed, so their codecs are instantiated here, in a crate that
//! is built without optimisation (see the workspace's `Cargo.toml`). Those of frequent messages are in
//! `retrial-protocol`.

use bytes::{Bytes, BytesMut};
use kafka_protocol::{
    messages::*,
    protocol::{Decodable, Encodable},
};

/// A message that trials seldom send.
pub trait Rare: Sized {
    /// Decodes the message from the front of `body`.
    fn decode(body: &mut Bytes, version: i16) -> Result<Self, String>;
    /// Appends the message to `frame` in the given version.
    fn encode(&self, frame: &mut BytesMut, version: i16) -> Result<(), String>;
}

/// Decodes a message from the front of `body`. Fails if it is malformed, or declares a length that exceeds its bytes.
pub fn decode<M: Decodable>(body: &mut Bytes, version: i16) -> Result<M, String> {
    M::decode(body, version).map_err(|error| error.to_string())
}

/// Appends a message to `frame`. Fails if the version is unsupported or cannot represent a field that is set.
pub fn encode(message: &impl Encodable, frame: &mut BytesMut, version: i16) -> Result<(), String> {
    message.encode(frame, version).map_err(|error| error.to_string())
}

/// Invokes a macro with the list of rare requests and their responses.
#[macro_export]
macro_rules! rare_messages {
    ($macro:ident) => {
        $macro! { Rare:
            AddOffsetsToTxnRequest AddOffsetsToTxnResponse
            AddPartitionsToTxnRequest AddPartitionsToTxnResponse
            AllocateProducerIdsRequest AllocateProducerIdsResponse
            AlterClientQuotasRequest AlterClientQuotasResponse
            AlterConfigsRequest AlterConfigsResponse
            AlterPartitionRequest AlterPartitionResponse
            AlterPartitionReassignmentsRequest AlterPartitionReassignmentsResponse
            AlterReplicaLogDirsRequest AlterReplicaLogDirsResponse
            AlterShareGroupOffsetsRequest AlterShareGroupOffsetsResponse
            AlterUserScramCredentialsRequest AlterUserScramCredentialsResponse
            AssignReplicasToDirsRequest AssignReplicasToDirsResponse
            BeginQuorumEpochRequest BeginQuorumEpochResponse
            BrokerHeartbeatRequest BrokerHeartbeatResponse
            BrokerRegistrationRequest BrokerRegistrationResponse
            ConsumerGroupDescribeRequest ConsumerGroupDescribeResponse
            ConsumerGroupHeartbeatRequest ConsumerGroupHeartbeatResponse
            CreateAclsRequest CreateAclsResponse
            CreatePartitionsRequest CreatePartitionsResponse
            CreateTopicsRequest CreateTopicsResponse
            DeleteAclsRequest DeleteAclsResponse
            DeleteGroupsRequest DeleteGroupsResponse
            DeleteRecordsRequest DeleteRecordsResponse
            DeleteShareGroupOffsetsRequest DeleteShareGroupOffsetsResponse
            DeleteShareGroupStateRequest DeleteShareGroupStateResponse
            DeleteTopicsRequest DeleteTopicsResponse
            DescribeAclsRequest DescribeAclsResponse
            DescribeClientQuotasRequest DescribeClientQuotasResponse
            DescribeClusterRequest DescribeClusterResponse
            DescribeConfigsRequest DescribeConfigsResponse
            DescribeGroupsRequest DescribeGroupsResponse
            DescribeLogDirsRequest DescribeLogDirsResponse
            DescribeProducersRequest DescribeProducersResponse
            DescribeQuorumRequest DescribeQuorumResponse
            DescribeShareGroupOffsetsRequest DescribeShareGroupOffsetsResponse
            DescribeTopicPartitionsRequest DescribeTopicPartitionsResponse
            DescribeTransactionsRequest DescribeTransactionsResponse
            DescribeUserScramCredentialsRequest DescribeUserScramCredentialsResponse
            ElectLeadersRequest ElectLeadersResponse
            EndQuorumEpochRequest EndQuorumEpochResponse
            EndTxnRequest EndTxnResponse
            EnvelopeRequest EnvelopeResponse
            FetchSnapshotRequest FetchSnapshotResponse
            FindCoordinatorRequest FindCoordinatorResponse
            IncrementalAlterConfigsRequest IncrementalAlterConfigsResponse
            InitializeShareGroupStateRequest InitializeShareGroupStateResponse
            InitProducerIdRequest InitProducerIdResponse
            JoinGroupRequest JoinGroupResponse
            LeaveGroupRequest LeaveGroupResponse
            ListConfigResourcesRequest ListConfigResourcesResponse
            ListGroupsRequest ListGroupsResponse
            ListOffsetsRequest ListOffsetsResponse
            ListPartitionReassignmentsRequest ListPartitionReassignmentsResponse
            ListTransactionsRequest ListTransactionsResponse
            OffsetDeleteRequest OffsetDeleteResponse
            OffsetFetchRequest OffsetFetchResponse
            OffsetForLeaderEpochRequest OffsetForLeaderEpochResponse
            ReadShareGroupStateRequest ReadShareGroupStateResponse
            ReadShareGroupStateSummaryRequest ReadShareGroupStateSummaryResponse
            SaslAuthenticateRequest SaslAuthenticateResponse
            SaslHandshakeRequest SaslHandshakeResponse
            ShareAcknowledgeRequest ShareAcknowledgeResponse
            ShareFetchRequest ShareFetchResponse
            ShareGroupDescribeRequest ShareGroupDescribeResponse
            ShareGroupHeartbeatRequest ShareGroupHeartbeatResponse
            SyncGroupRequest SyncGroupResponse
            UnregisterBrokerRequest UnregisterBrokerResponse
            UpdateFeaturesRequest UpdateFeaturesResponse
            VoteRequest VoteResponse
            WriteShareGroupStateRequest WriteShareGroupStateResponse
            WriteTxnMarkersRequest WriteTxnMarkersResponse
        }
    };
}

macro_rules! implement {
    ($trait:ident: $($message:ident)*) => {
        $(
            impl $trait for $message {
                fn decode(body: &mut Bytes, version: i16) -> Result<Self, String> {
                    decode(body, version)
                }

                fn encode(&self, frame: &mut BytesMut, version: i16) -> Result<(), String> {
                    encode(self, frame, version)
                }
            }
        )*
    };
}

rare_messages!(implement);
