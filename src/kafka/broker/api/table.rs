//! The table of all APIs that a node serves. It drives both request dispatch and the ApiVersions response.
//!
//! To add an API, add a module in this directory and a row here.

use std::sync::LazyLock;

use Listener::{Clients, Controller, Nodes};
use kafka_protocol::{messages::api_versions_response::ApiVersion, protocol::VersionRange};
use retrial_types::CoveragePoints;

use super::{
    call::{Call, HandlerResult},
    services::Services,
    *,
};
use crate::{config::NodeConfig, prelude::*};

/// One served API.
#[derive(Clone, Copy)]
pub struct Api {
    pub key: ApiKey,
    pub listener: Listener,
    /// The versions that the handler accepts.
    pub served: VersionRange,
    /// The lowest version in ApiVersions. It differs from `served` only for Produce: Kafka 4.x advertises version 0
    /// although it accepts only 3 and later, because librdkafka up to 2.10 disables compression otherwise.
    pub advertised_min: i16,
    handler: Handler,
}

/// Who may use an API; corresponds to `listeners` in Kafka's message schemas.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Listener {
    /// Clients and other nodes.
    Clients,
    /// Clients, but only the active controller handles it. Other brokers forward the request.
    Controller,
    /// Other nodes only. A broker does not advertise the API, and serves it even before it accepts client requests.
    Nodes,
}

#[derive(Clone, Copy)]
enum Handler {
    AtOnce(fn(&Services, &Call<'_>) -> HandlerResult),
    Waits(for<'a> fn(&'a Services, &'a Call<'a>) -> BoxFuture<'a, HandlerResult>),
}

/// The versions and the handler of an API with a synchronous handler.
macro_rules! at_once {
    ($api:ident) => {
        ($api::VERSIONS, Handler::AtOnce($api::handle))
    };
}

/// The versions and the handler of an API with an asynchronous handler.
macro_rules! waits {
    ($api:ident) => {
        ($api::VERSIONS, Handler::Waits(|services, call| Box::pin($api::handle(services, call))))
    };
}

const fn api(key: ApiKey, listener: Listener, row: (VersionRange, Handler)) -> Api {
    let (served, handler) = row;
    Api { key, listener, served, advertised_min: served.min, handler }
}

/// All rows, sorted by key.
pub const SERVED: &[Api] = &[
    Api { advertised_min: 0, ..api(ApiKey::Produce, Clients, waits!(produce)) },
    api(ApiKey::Fetch, Clients, waits!(fetch)),
    api(ApiKey::ListOffsets, Clients, waits!(list_offsets)),
    api(ApiKey::Metadata, Clients, at_once!(metadata)),
    api(ApiKey::OffsetCommit, Clients, waits!(offset_commit)),
    api(ApiKey::OffsetFetch, Clients, waits!(offset_fetch)),
    api(ApiKey::FindCoordinator, Clients, at_once!(find_coordinator)),
    api(ApiKey::JoinGroup, Clients, waits!(join_group)),
    api(ApiKey::Heartbeat, Clients, waits!(heartbeat)),
    api(ApiKey::LeaveGroup, Clients, waits!(leave_group)),
    api(ApiKey::SyncGroup, Clients, waits!(sync_group)),
    api(ApiKey::DescribeGroups, Clients, at_once!(describe_groups)),
    api(ApiKey::ListGroups, Clients, at_once!(list_groups)),
    api(ApiKey::SaslHandshake, Clients, at_once!(sasl_handshake)),
    api(ApiKey::ApiVersions, Clients, at_once!(api_versions)),
    api(ApiKey::CreateTopics, Controller, waits!(create_topics)),
    api(ApiKey::DeleteTopics, Controller, waits!(delete_topics)),
    api(ApiKey::DeleteRecords, Clients, waits!(delete_records)),
    api(ApiKey::InitProducerId, Clients, waits!(init_producer_id)),
    api(ApiKey::OffsetForLeaderEpoch, Clients, at_once!(offset_for_leader_epoch)),
    api(ApiKey::AddPartitionsToTxn, Clients, waits!(add_partitions_to_txn)),
    api(ApiKey::AddOffsetsToTxn, Clients, waits!(add_offsets_to_txn)),
    api(ApiKey::EndTxn, Clients, waits!(end_txn)),
    api(ApiKey::WriteTxnMarkers, Clients, waits!(write_txn_markers)),
    api(ApiKey::TxnOffsetCommit, Clients, waits!(txn_offset_commit)),
    api(ApiKey::DescribeAcls, Clients, at_once!(describe_acls)),
    api(ApiKey::CreateAcls, Controller, waits!(create_acls)),
    api(ApiKey::DeleteAcls, Controller, waits!(delete_acls)),
    api(ApiKey::DescribeConfigs, Clients, at_once!(describe_configs)),
    api(ApiKey::AlterConfigs, Controller, waits!(alter_configs)),
    api(ApiKey::AlterReplicaLogDirs, Clients, at_once!(alter_replica_log_dirs)),
    api(ApiKey::DescribeLogDirs, Clients, at_once!(describe_log_dirs)),
    api(ApiKey::SaslAuthenticate, Clients, at_once!(sasl_authenticate)),
    api(ApiKey::CreatePartitions, Controller, waits!(create_partitions)),
    api(ApiKey::DeleteGroups, Clients, waits!(delete_groups)),
    api(ApiKey::ElectLeaders, Controller, waits!(elect_leaders)),
    api(ApiKey::IncrementalAlterConfigs, Controller, waits!(incremental_alter_configs)),
    api(ApiKey::AlterPartitionReassignments, Controller, waits!(alter_partition_reassignments)),
    api(ApiKey::ListPartitionReassignments, Controller, waits!(list_partition_reassignments)),
    api(ApiKey::OffsetDelete, Clients, waits!(offset_delete)),
    api(ApiKey::DescribeClientQuotas, Clients, at_once!(describe_client_quotas)),
    api(ApiKey::AlterClientQuotas, Controller, waits!(alter_client_quotas)),
    api(ApiKey::DescribeUserScramCredentials, Clients, at_once!(describe_user_scram_credentials)),
    api(ApiKey::AlterUserScramCredentials, Controller, waits!(alter_user_scram_credentials)),
    api(ApiKey::Vote, Nodes, waits!(vote)),
    api(ApiKey::BeginQuorumEpoch, Nodes, waits!(begin_quorum_epoch)),
    api(ApiKey::EndQuorumEpoch, Nodes, waits!(end_quorum_epoch)),
    api(ApiKey::DescribeQuorum, Controller, waits!(describe_quorum)),
    api(ApiKey::AlterPartition, Nodes, waits!(alter_partition)),
    api(ApiKey::UpdateFeatures, Controller, waits!(update_features)),
    api(ApiKey::Envelope, Nodes, waits!(envelope)),
    api(ApiKey::FetchSnapshot, Nodes, waits!(fetch_snapshot)),
    api(ApiKey::DescribeCluster, Clients, at_once!(describe_cluster)),
    api(ApiKey::DescribeProducers, Clients, at_once!(describe_producers)),
    api(ApiKey::BrokerRegistration, Nodes, waits!(broker_registration)),
    api(ApiKey::BrokerHeartbeat, Nodes, waits!(broker_heartbeat)),
    api(ApiKey::UnregisterBroker, Controller, waits!(unregister_broker)),
    api(ApiKey::DescribeTransactions, Clients, at_once!(describe_transactions)),
    api(ApiKey::ListTransactions, Clients, at_once!(list_transactions)),
    api(ApiKey::AllocateProducerIds, Nodes, waits!(allocate_producer_ids)),
    api(ApiKey::ConsumerGroupHeartbeat, Clients, waits!(consumer_group_heartbeat)),
    api(ApiKey::ConsumerGroupDescribe, Clients, at_once!(consumer_group_describe)),
    api(ApiKey::AssignReplicasToDirs, Nodes, waits!(assign_replicas_to_dirs)),
    api(ApiKey::ListConfigResources, Clients, at_once!(list_config_resources)),
    api(ApiKey::DescribeTopicPartitions, Clients, at_once!(describe_topic_partitions)),
    api(ApiKey::ShareGroupHeartbeat, Clients, waits!(share_group_heartbeat)),
    api(ApiKey::ShareGroupDescribe, Clients, at_once!(share_group_describe)),
    api(ApiKey::ShareFetch, Clients, waits!(share_fetch)),
    api(ApiKey::ShareAcknowledge, Clients, waits!(share_acknowledge)),
    api(ApiKey::InitializeShareGroupState, Clients, waits!(initialize_share_group_state)),
    api(ApiKey::ReadShareGroupState, Clients, waits!(read_share_group_state)),
    api(ApiKey::WriteShareGroupState, Clients, waits!(write_share_group_state)),
    api(ApiKey::DeleteShareGroupState, Clients, waits!(delete_share_group_state)),
    api(ApiKey::ReadShareGroupStateSummary, Clients, waits!(read_share_group_state_summary)),
    api(ApiKey::DescribeShareGroupOffsets, Clients, waits!(describe_share_group_offsets)),
    api(ApiKey::AlterShareGroupOffsets, Clients, waits!(alter_share_group_offsets)),
    api(ApiKey::DeleteShareGroupOffsets, Clients, waits!(delete_share_group_offsets)),
];

/// The APIs, each from the given version on, that only `retrial serve` offers. Trials have no users or quotas and do
/// not change features, and a different ApiVersions response would change their digests.
const SERVE_ONLY: [(ApiKey, i16); 19] = [
    (ApiKey::ListOffsets, 10),
    (ApiKey::OffsetCommit, 10),
    (ApiKey::OffsetFetch, 10),
    (ApiKey::ApiVersions, 5),
    (ApiKey::WriteTxnMarkers, 2),
    (ApiKey::TxnOffsetCommit, 6),
    (ApiKey::DescribeLogDirs, 5),
    (ApiKey::DeleteGroups, 3),
    (ApiKey::UpdateFeatures, 0),
    (ApiKey::SaslHandshake, 0),
    (ApiKey::DescribeAcls, 0),
    (ApiKey::CreateAcls, 0),
    (ApiKey::DeleteAcls, 0),
    (ApiKey::AlterReplicaLogDirs, 0),
    (ApiKey::SaslAuthenticate, 0),
    (ApiKey::DescribeClientQuotas, 0),
    (ApiKey::AlterClientQuotas, 0),
    (ApiKey::DescribeUserScramCredentials, 0),
    (ApiKey::AlterUserScramCredentials, 0),
];

/// The APIs that are served in trials but that no trial calls, each with the reason.
const NOT_CALLED_IN_TRIALS: [ApiKey; 1] = [
    // It is meant for a broker that never returns, but healing restarts every broker.
    ApiKey::UnregisterBroker,
];

/// The coverage point of each API, by API key.
static COVERAGE_POINTS: LazyLock<SortedMap<i16, String>> = LazyLock::new(|| {
    SERVED.iter().map(|api| (api.key as i16, format!("api: {:?}", api.key))).collect()
});

/// The keys of the share group APIs. A trial serves them only if it has a share group.
const SHARE_GROUP_APIS: [std::ops::RangeInclusive<i16>; 3] = [76..=79, 83..=87, 90..=92];

/// Returns the row of an API; `None` if it is not served.
pub fn find(key: i16) -> Option<&'static Api> {
    SERVED.iter().find(|api| api.key as i16 == key)
}

/// Returns the APIs that a node advertises in ApiVersions, given its roles.
pub(crate) fn advertised_by(node: &NodeConfig) -> Vec<ApiVersion> {
    let advertised = SERVED.iter().filter(|api| api.is_advertised_by(node)).map(|api| {
        ApiVersion::default()
            .with_api_key(api.key as i16)
            .with_min_version(api.advertised_min)
            .with_max_version(api.max_version_on(node))
    });
    advertised.collect()
}

impl Api {
    pub async fn handle(&self, services: &Services, call: &Call<'_>) -> HandlerResult {
        if CoveragePoints::is_recording() {
            CoveragePoints::hit(self.coverage_point());
        }
        let work = async {
            match self.handler {
                Handler::AtOnce(handle) => handle(services, call),
                Handler::Waits(handle) => handle(services, call).await,
            }
        };
        match &call.meter {
            Some(meter) => meter.run(work).await,
            None => work.await,
        }
    }

    fn coverage_point(&self) -> &'static str {
        &COVERAGE_POINTS[&(self.key as i16)]
    }

    /// Returns the coverage point that some generated trial must hit, such as `api: Fetch`; `None` if trials do not use
    /// the API.
    pub fn expected_coverage_point(&self) -> Option<&'static str> {
        let is_left_out =
            SERVE_ONLY.contains(&(self.key, 0)) || NOT_CALLED_IN_TRIALS.contains(&self.key);
        (!is_left_out).then(|| self.coverage_point())
    }

    pub fn serves(&self, version: i16) -> bool {
        (self.served.min..=self.served.max).contains(&version)
    }

    /// Returns the highest version that a node serves, which is below the lowest if it does not serve the API.
    fn max_version_on(&self, node: &NodeConfig) -> i16 {
        let since = SERVE_ONLY.iter().find(|(key, _)| *key == self.key).map(|(_, since)| since - 1);
        since.filter(|_| node.security.is_none()).unwrap_or(self.served.max)
    }

    /// True if the node's roles include the API, following `listeners` in Kafka's message schemas.
    pub fn is_served_by(&self, node: &NodeConfig) -> bool {
        let both =
            [ApiKey::ApiVersions, ApiKey::Fetch, ApiKey::DescribeCluster, ApiKey::DescribeConfigs];
        if self.max_version_on(node) < self.served.min {
            return false;
        }
        let is_for_shares = SHARE_GROUP_APIS.iter().any(|keys| keys.contains(&(self.key as i16)));
        if is_for_shares && !node.has_share_groups() {
            return false;
        }
        match self.listener {
            Listener::Nodes => node.is_controller(),
            Listener::Controller => true,
            Listener::Clients => node.is_broker() || both.contains(&self.key),
        }
    }

    /// True if ApiVersions advertises the API. A broker hides the inter-node APIs; a controller-only node advertises
    /// everything that it serves.
    fn is_advertised_by(&self, node: &NodeConfig) -> bool {
        self.is_served_by(node) && (self.listener != Listener::Nodes || !node.is_broker())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_sorted() {
        assert!(SERVED.is_sorted_by_key(|api| api.key as i16));
    }
}
