//! A client without ACLs gets nothing from any API. Each new API needs a request here.

use std::fmt::Debug;

use kafka_protocol::messages::{
    alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic},
    alter_user_scram_credentials_request::ScramCredentialDeletion,
    create_acls_request::AclCreation,
    delete_acls_request::DeleteAclsFilter,
    describe_producers_request::TopicRequest as ProducersTopic,
    incremental_alter_configs_request::AlterConfigsResource as IncrementalResource,
};
use retrial_security::Authorizer;

use super::*;

/// `ConfigResource.Type.TOPIC`
const TOPIC: i8 = 2;

/// These APIs need no authorization, or filter their responses instead of returning an error.
const OPEN: [ApiKey; 6] = [
    ApiKey::ListGroups,
    ApiKey::SaslHandshake,
    ApiKey::ApiVersions,
    ApiKey::SaslAuthenticate,
    ApiKey::DescribeCluster,
    ApiKey::ListTransactions,
];

fn secured(node: &mut NodeConfig) {
    // The listener for nodes trusts its clients.
    listen_apart(node);
    let authorizer = Some(Authorizer::default());
    node.security = Some(Arc::new(Security { authorizer, ..Security::default() }));
}

/// Sends the request, and expects an authorization error somewhere in the response.
async fn refused<R: Request<Response: Debug>>(
    wire: &mut Wire,
    asked: &mut BTreeSet<i16>,
    request: R,
) {
    let api = find_api(R::KEY).expect("it is served");
    asked.insert(R::KEY);
    // Clients add partitions to transactions in versions up to 3, and have topic ids from 13 on.
    let version = if api.key == ApiKey::AddPartitionsToTxn { 3 } else { api.served.max.min(12) };
    let answer = format!("{:?}", wire.ask(version, &request).await);
    let errors = [
        ResponseError::TopicAuthorizationFailed,
        ResponseError::GroupAuthorizationFailed,
        ResponseError::ClusterAuthorizationFailed,
        ResponseError::TransactionalIdAuthorizationFailed,
    ];
    let is_refused = errors.iter().any(|error| {
        let code = format!("error_code: {}", error.code());
        answer.contains(&format!("{code},")) || answer.contains(&format!("{code} "))
    });
    assert!(is_refused, "{:?}: {answer}", api.key);
}

async fn ask_about_topics(wire: &mut Wire, asked: &mut BTreeSet<i16>) {
    refused(wire, asked, produce(1, "t", "a")).await;
    refused(wire, asked, fetch(0, 1, Duration::ZERO)).await;
    refused(wire, asked, list_offsets(0)).await;
    refused(wire, asked, metadata_of("t")).await;
    let one = OffsetForLeaderTopic::default()
        .with_topic(topic("t"))
        .with_partitions(vec![OffsetForLeaderPartition::default()]);
    refused(wire, asked, OffsetForLeaderEpochRequest::default().with_topics(vec![one])).await;
    let one = TopicRequest::default().with_name(topic("t"));
    refused(wire, asked, DescribeTopicPartitionsRequest::default().with_topics(vec![one])).await;
    let one = ProducersTopic::default().with_name(topic("t")).with_partition_indexes(vec![0]);
    refused(wire, asked, DescribeProducersRequest::default().with_topics(vec![one])).await;
    refused(wire, asked, delete_records("t", 0)).await;
    let one = CreatableTopic::default().with_name(topic("new")).with_num_partitions(1);
    refused(wire, asked, CreateTopicsRequest::default().with_topics(vec![one])).await;
    let one = CreatePartitionsTopic::default().with_name(topic("t")).with_count(3);
    refused(wire, asked, CreatePartitionsRequest::default().with_topics(vec![one])).await;
    let one = delete_topics_request::DeleteTopicState::default().with_name(Some(topic("t")));
    refused(wire, asked, DeleteTopicsRequest::default().with_topics(vec![one])).await;
    let one =
        DescribeConfigsResource::default().with_resource_type(TOPIC).with_resource_name(text("t"));
    refused(wire, asked, DescribeConfigsRequest::default().with_resources(vec![one])).await;
    let one =
        AlterConfigsResource::default().with_resource_type(TOPIC).with_resource_name(text("t"));
    refused(wire, asked, AlterConfigsRequest::default().with_resources(vec![one])).await;
    let one =
        IncrementalResource::default().with_resource_type(TOPIC).with_resource_name(text("t"));
    refused(wire, asked, IncrementalAlterConfigsRequest::default().with_resources(vec![one])).await;
}

async fn ask_about_groups(wire: &mut Wire, asked: &mut BTreeSet<i16>) {
    let group = || GroupId(text("g"));
    refused(wire, asked, commit_offset("g", 0, 0)).await;
    let one = OffsetFetchRequestGroup::default().with_group_id(group()).with_topics(None);
    refused(wire, asked, OffsetFetchRequest::default().with_groups(vec![one])).await;
    let keys = vec![text("g")];
    refused(wire, asked, FindCoordinatorRequest::default().with_coordinator_keys(keys)).await;
    refused(wire, asked, JoinGroupRequest::default().with_group_id(group())).await;
    refused(wire, asked, HeartbeatRequest::default().with_group_id(group())).await;
    refused(wire, asked, LeaveGroupRequest::default().with_group_id(group())).await;
    let sync = SyncGroupRequest::default()
        .with_protocol_type(Some(text("consumer")))
        .with_protocol_name(Some(text("range")));
    refused(wire, asked, sync.with_group_id(group())).await;
    refused(wire, asked, DescribeGroupsRequest::default().with_groups(vec![group()])).await;
    refused(wire, asked, DeleteGroupsRequest::default().with_groups_names(vec![group()])).await;
    refused(wire, asked, OffsetDeleteRequest::default().with_group_id(group())).await;
    refused(wire, asked, ConsumerGroupHeartbeatRequest::default().with_group_id(group())).await;
    let describe = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group()]);
    refused(wire, asked, describe).await;
}

async fn ask_about_share_groups(wire: &mut Wire, asked: &mut BTreeSet<i16>) {
    let group = || GroupId(text("g"));
    refused(wire, asked, ShareGroupHeartbeatRequest::default().with_group_id(group())).await;
    refused(wire, asked, ShareGroupDescribeRequest::default().with_group_ids(vec![group()])).await;
    refused(wire, asked, ShareFetchRequest::default().with_group_id(Some(group()))).await;
    refused(wire, asked, ShareAcknowledgeRequest::default().with_group_id(Some(group()))).await;
    refused(wire, asked, AlterShareGroupOffsetsRequest::default().with_group_id(group())).await;
    refused(wire, asked, DeleteShareGroupOffsetsRequest::default().with_group_id(group())).await;
    let groups = vec![Default::default()];
    refused(wire, asked, DescribeShareGroupOffsetsRequest::default().with_groups(groups)).await;
    macro_rules! of_a_partition {
        ($($request:ident)*) => {$(
            let mut request = $request::default().with_group_id(text("g"));
            request.topics.push(Default::default());
            request.topics[0].partitions.push(Default::default());
            refused(wire, asked, request).await;
        )*};
    }
    of_a_partition! {
        InitializeShareGroupStateRequest ReadShareGroupStateRequest WriteShareGroupStateRequest
        DeleteShareGroupStateRequest ReadShareGroupStateSummaryRequest
    }
}

async fn ask_about_transactions(wire: &mut Wire, asked: &mut BTreeSet<i16>) {
    let id = || TransactionalId(text("x"));
    refused(wire, asked, InitProducerIdRequest::default()).await;
    refused(wire, asked, InitProducerIdRequest::default().with_transactional_id(Some(id()))).await;
    let one = AddPartitionsToTxnTopic::default().with_name(topic("t")).with_partitions(vec![0]);
    let request = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id())
        .with_v3_and_below_topics(vec![one]);
    refused(wire, asked, request).await;
    refused(wire, asked, AddOffsetsToTxnRequest::default().with_transactional_id(id())).await;
    refused(wire, asked, EndTxnRequest::default().with_transactional_id(id())).await;
    let one =
        WritableTxnMarkerTopic::default().with_name(topic("t")).with_partition_indexes(vec![0]);
    let marker = WritableTxnMarker::default().with_topics(vec![one]);
    refused(wire, asked, WriteTxnMarkersRequest::default().with_markers(vec![marker])).await;
    let one = TxnOffsetCommitRequestTopic::default()
        .with_name(topic("t"))
        .with_partitions(vec![TxnOffsetCommitRequestPartition::default()]);
    refused(wire, asked, TxnOffsetCommitRequest::default().with_topics(vec![one])).await;
    let ids = vec![id()];
    refused(wire, asked, DescribeTransactionsRequest::default().with_transactional_ids(ids)).await;
}

async fn ask_about_the_cluster(wire: &mut Wire, asked: &mut BTreeSet<i16>) {
    refused(wire, asked, DescribeAclsRequest::default()).await;
    let creations = vec![AclCreation::default()];
    refused(wire, asked, CreateAclsRequest::default().with_creations(creations)).await;
    let filters = vec![DeleteAclsFilter::default()];
    refused(wire, asked, DeleteAclsRequest::default().with_filters(filters)).await;
    refused(wire, asked, DescribeLogDirsRequest::default()).await;
    let one = AlterReplicaLogDirTopic::default().with_name(topic("t")).with_partitions(vec![0]);
    let directory = AlterReplicaLogDir::default().with_topics(vec![one]);
    let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![directory]);
    refused(wire, asked, request).await;
    refused(wire, asked, ElectLeadersRequest::default()).await;
    refused(wire, asked, AlterPartitionReassignmentsRequest::default()).await;
    refused(wire, asked, ListPartitionReassignmentsRequest::default()).await;
    refused(wire, asked, DescribeQuorumRequest::default()).await;
    refused(wire, asked, UnregisterBrokerRequest::default()).await;
    refused(wire, asked, UpdateFeaturesRequest::default()).await;
    refused(wire, asked, ListConfigResourcesRequest::default()).await;
    refused(wire, asked, DescribeClientQuotasRequest::default()).await;
    let entries = vec![alter_client_quotas_request::EntryData::default()];
    refused(wire, asked, AlterClientQuotasRequest::default().with_entries(entries)).await;
    refused(wire, asked, DescribeUserScramCredentialsRequest::default()).await;
    let deletions = vec![ScramCredentialDeletion::default().with_name(text("bob"))];
    let request = AlterUserScramCredentialsRequest::default().with_deletions(deletions);
    refused(wire, asked, request).await;
}

#[test]
fn no_api_forgets_to_ask_for_rights() {
    with_a_changed(secured, |_, _, mut wire| async move {
        let wire = &mut wire;
        let mut asked = BTreeSet::new();
        ask_about_topics(wire, &mut asked).await;
        ask_about_groups(wire, &mut asked).await;
        ask_about_share_groups(wire, &mut asked).await;
        ask_about_transactions(wire, &mut asked).await;
        ask_about_the_cluster(wire, &mut asked).await;
        let for_clients = SERVED.iter().filter(|api| api.listener != Listener::Nodes);
        let guarded = for_clients.filter(|api| !OPEN.contains(&api.key));
        let guarded: BTreeSet<_> = guarded.map(|api| api.key as i16).collect();
        assert_eq!(asked, guarded);
    });
}
