//! SASL authentication, and a user without ACLs.

use bytes::Bytes;
use kafka_protocol::messages::{
    add_partitions_to_txn_request::AddPartitionsToTxnTopic,
    alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic},
    alter_user_scram_credentials_request::ScramCredentialDeletion,
    create_partitions_request::CreatePartitionsTopic,
    create_topics_request::CreatableTopic,
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
    delete_topics_request::DeleteTopicState,
    describe_configs_request::DescribeConfigsResource,
    describe_producers_request::TopicRequest as ProducersOf,
    describe_topic_partitions_request::TopicRequest,
    fetch_request::{FetchPartition, FetchTopic},
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    metadata_request::MetadataRequestTopic,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
    offset_fetch_request::OffsetFetchRequestGroup,
    offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
    txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic},
    update_features_request::FeatureUpdateKey,
    write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
    *,
};

use super::acls::{acl, filters};
use super::configs::set;
use super::records::{plain, produce_to};
use crate::oracle::{message::message, session::Session};

pub fn logins(session: &mut Session<'_>) {
    session.log_in(None);
    let handshake = |mechanism: &'static str| message!(SaslHandshakeRequest { mechanism });
    let password = |text: &'static str| {
        message!(SaslAuthenticateRequest { auth_bytes: Bytes::from_static(text.as_bytes()) })
    };
    session.about("without a login");
    session.call(12, &MetadataRequest::default());
    session.call(1, &password("\0alice\0wonderland"));
    session.about("mechanisms");
    for mechanism in ["SCRAM-SHA-256", "GSSAPI", ""] {
        session.call(1, &handshake(mechanism));
    }
    session.about("wrong passwords");
    for wrong in [
        "\0alice\0looking-glass",
        "\0nobody\0x",
        "\0\0x",
        "\0alice\0",
        "alice",
        "bob\0alice\0wonderland",
    ] {
        session.call(1, &handshake("PLAIN"));
        session.call(2, &password(wrong));
    }
    session.about("the right one, in each version");
    for version in 0..=2 {
        session.log_in(None);
        session.call(1, &handshake("PLAIN"));
        session.call(version, &password("\0alice\0wonderland"));
        session.call_unrecorded(0, &ApiVersionsRequest::default());
    }
    session.about("after the login");
    session.call(1, &password("\0alice\0wonderland"));
    session.call(1, &handshake("PLAIN"));
}

/// Each API in its newest version, or the newest one with names of topics.
pub fn acls(session: &mut Session<'_>) {
    let id = session.topic("secret", 1, &[]);
    session.log_in(Some(("alice", "wonderland")));
    session.about("records");
    session.call(12, &produce_to("secret", id, 0, plain(&["a"])));
    session.call(13, &produce_to("secret", id, 0, plain(&["a"])));
    let partitions = [FetchPartition::default()];
    let topic = message!(FetchTopic { topic: "secret", topic_id: id, partitions });
    let fetch = message!(FetchRequest { replica_id: -1, topics: [topic] });
    session.call(12, &fetch);
    session.call(17, &fetch);
    let partitions = [ListOffsetsPartition::default()];
    let topic = message!(ListOffsetsTopic { name: "secret", partitions });
    session.call(9, &message!(ListOffsetsRequest { topics: [topic] }));
    let partition = OffsetForLeaderPartition::default();
    let topic = message!(OffsetForLeaderTopic { topic: "secret", partitions: [partition] });
    session.call(4, &message!(OffsetForLeaderEpochRequest { topics: [topic] }));
    let partitions = [DeleteRecordsPartition::default()];
    let topic = message!(DeleteRecordsTopic { name: "secret", partitions });
    session.call(2, &message!(DeleteRecordsRequest { topics: [topic] }));
    topics(session, id);
    groups(session);
    transactions(session);
    cluster(session);
}

fn topics(session: &mut Session<'_>, id: uuid::Uuid) {
    session.about("topics");
    let names = ["secret", "secret-none"];
    let topics = names.map(|name| message!(MetadataRequestTopic { name }));
    session.call(12, &message!(MetadataRequest { topics }));
    let topics = [message!(MetadataRequestTopic { topic_id: id })];
    session.call(12, &message!(MetadataRequest { topics }));
    session.call(12, &message!(MetadataRequest { topics: None }));
    let topics = names.map(|name| message!(TopicRequest { name }));
    session
        .call(0, &message!(DescribeTopicPartitionsRequest { topics, response_partition_limit: 9 }));
    let topics = names
        .map(|name| message!(CreatableTopic { name, num_partitions: 1, replication_factor: 1 }));
    session.call(7, &message!(CreateTopicsRequest { topics, timeout_ms: 10_000 }));
    let mut topics = names.map(|name| message!(DeleteTopicState { name })).to_vec();
    topics.push(message!(DeleteTopicState { topic_id: id }));
    session.call(6, &message!(DeleteTopicsRequest { topics, timeout_ms: 10_000 }));
    let topics = names.map(|name| message!(CreatePartitionsTopic { name, count: 2 }));
    session.call(3, &message!(CreatePartitionsRequest { topics, timeout_ms: 10_000 }));
}

pub fn acls_to_settings(session: &mut Session<'_>) {
    session.topic("secret-too", 1, &[]);
    session.log_in(Some(("alice", "wonderland")));
    for (kind, name) in [(2, "secret-too"), (4, "1"), (4, "")] {
        let resource =
            message!(DescribeConfigsResource { resource_type: kind, resource_name: name });
        session.call(4, &message!(DescribeConfigsRequest { resources: [resource] }));
        session.call(1, &set(kind, name, ("retention.ms", "1")));
    }
}

fn groups(session: &mut Session<'_>) {
    session.about("groups");
    session.call(6, &message!(FindCoordinatorRequest { coordinator_keys: ["private"] }));
    session.call(3, &message!(FindCoordinatorRequest { key: "private" }));
    session.call(9, &message!(JoinGroupRequest { group_id: "private" }));
    let (protocol_type, protocol_name) = ("consumer", "range");
    session
        .call(5, &message!(SyncGroupRequest { group_id: "private", protocol_type, protocol_name }));
    session.call(4, &message!(HeartbeatRequest { group_id: "private" }));
    session.call(5, &message!(LeaveGroupRequest { group_id: "private" }));
    let partitions = [OffsetCommitRequestPartition::default()];
    let topic = message!(OffsetCommitRequestTopic { name: "secret", partitions });
    session.call(9, &message!(OffsetCommitRequest { group_id: "private", topics: [topic] }));
    let group = message!(OffsetFetchRequestGroup { group_id: "private", topics: None });
    session.call(9, &message!(OffsetFetchRequest { groups: [group] }));
    session.call(6, &message!(DescribeGroupsRequest { groups: ["private"] }));
    session.call(5, &ListGroupsRequest::default());
    session.call(2, &message!(DeleteGroupsRequest { groups_names: ["private"] }));
    let partitions = [OffsetDeleteRequestPartition::default()];
    let topic = message!(OffsetDeleteRequestTopic { name: "secret", partitions });
    session.call(0, &message!(OffsetDeleteRequest { group_id: "private", topics: [topic] }));
}

fn transactions(session: &mut Session<'_>) {
    session.about("transactions");
    let (transactional_id, group_id) = ("private", "private");
    session
        .call(6, &message!(FindCoordinatorRequest { coordinator_keys: ["private"], key_type: 1 }));
    let init = message!(InitProducerIdRequest { transactional_id, transaction_timeout_ms: 1 });
    session.call(5, &init);
    session.call(5, &message!(InitProducerIdRequest { transactional_id: None }));
    let topic = message!(AddPartitionsToTxnTopic { name: "secret", partitions: [0] });
    let add = message!(AddPartitionsToTxnRequest { v3_and_below_transactional_id: "private" });
    session.call(3, &add.with_v3_and_below_topics(vec![topic]));
    session.call(4, &message!(AddOffsetsToTxnRequest { transactional_id, group_id }));
    session.call(5, &message!(EndTxnRequest { transactional_id }));
    let partitions = [TxnOffsetCommitRequestPartition::default()];
    let topics = [message!(TxnOffsetCommitRequestTopic { name: "secret", partitions })];
    session.call(5, &message!(TxnOffsetCommitRequest { transactional_id, group_id, topics }));
    let topic = message!(WritableTxnMarkerTopic { name: "secret", partition_indexes: [0] });
    let marker = message!(WritableTxnMarker { topics: [topic] });
    session.call(1, &message!(WriteTxnMarkersRequest { markers: [marker] }));
    session.call(0, &message!(DescribeTransactionsRequest { transactional_ids: ["private"] }));
    session.call(2, &ListTransactionsRequest::default());
    let topic = message!(ProducersOf { name: "secret", partition_indexes: [0] });
    session.call(0, &message!(DescribeProducersRequest { topics: [topic] }));
}

fn cluster(session: &mut Session<'_>) {
    session.about("the cluster");
    session
        .call(2, &message!(DescribeClusterRequest { include_cluster_authorized_operations: true }));
    session.call(2, &DescribeQuorumRequest::default());
    let update =
        message!(FeatureUpdateKey { feature: "transaction.version", max_version_level: 1 });
    session.call(2, &message!(UpdateFeaturesRequest { feature_updates: [update] }));
    session.call(0, &message!(UnregisterBrokerRequest { broker_id: 7 }));
    session.call(2, &message!(ElectLeadersRequest { topic_partitions: None }));
    session.call(1, &AlterPartitionReassignmentsRequest::default());
    session.call(0, &message!(ListPartitionReassignmentsRequest { topics: None }));
    session.call(4, &message!(DescribeLogDirsRequest { topics: None }));
    let topic = message!(AlterReplicaLogDirTopic { name: "secret", partitions: [0] });
    let directory = message!(AlterReplicaLogDir { path: "/nowhere", topics: [topic] });
    session.call(2, &message!(AlterReplicaLogDirsRequest { dirs: [directory] }));
    session.call(1, &ListConfigResourcesRequest::default());
    session.about("users");
    let (describe, delete) = filters((1, None, 1, 1, 1));
    session.call(3, &describe);
    session.call(
        3,
        &message!(CreateAclsRequest { creations: [acl(2, "secret", 3, "User:alice", 2)] }),
    );
    session.call(3, &delete);
    // Apache Kafka never responds if `users` is null.
    session.call(0, &message!(DescribeUserScramCredentialsRequest { users: vec![] }));
    let deletion = message!(ScramCredentialDeletion { name: "alice", mechanism: 1 });
    session.call(0, &message!(AlterUserScramCredentialsRequest { deletions: [deletion] }));
    session.call(1, &DescribeClientQuotasRequest::default());
}
