//! The codecs of rare messages.

use bytes::{Bytes, BytesMut};
use kafka_protocol::{messages::*, protocol::Encodable};

use crate::decode;

/// A message that trials seldom send.
pub trait Rare: Sized {
    /// Decodes the message from the front of `body`. Flexible versions have compact lengths (KIP-482).
    fn decode(body: &mut Bytes, version: i16, is_flexible: bool) -> Result<Self, String>;
    /// Appends the message to `frame` in the given version.
    fn encode(&self, frame: &mut BytesMut, version: i16) -> Result<(), String>;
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
                fn decode(body: &mut Bytes, version: i16, is_flexible: bool) -> Result<Self, String> {
                    decode(body, version, is_flexible)
                }

                fn encode(&self, frame: &mut BytesMut, version: i16) -> Result<(), String> {
                    encode(self, frame, version)
                }
            }
        )*
    };
}

rare_messages!(implement);
