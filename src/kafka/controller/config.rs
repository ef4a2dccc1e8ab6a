//! The configuration of a controller: settings, and switches for historical bugs.

use std::{sync::Arc, time::Duration};

use retrial_config::BrokerConfig;
use retrial_types::BrokerId;
use serde::{Deserialize, Serialize};

/// Whether replicas that left the ISR below `min.insync.replicas` may still be elected (KIP-966).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EligibleLeaders {
    /// Before `eligible.leader.replicas.version` 1: the last replica stays in the ISR even when it fails, and is
    /// elected again even if it has lost records.
    Off,
    #[default]
    #[serde(rename = "kip-966")]
    Kip966,
}

/// Whether a replica that joins the ISR must belong to its broker's current incarnation (KIP-903).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AlterPartitionBrokerEpoch {
    /// Before 3.5: the broker's id is enough, even if it has lost its disk meanwhile.
    Off,
    #[default]
    #[serde(rename = "kip-903")]
    Kip903,
}

/// Whether a broker's requests must have the epoch of its current registration (KIP-631).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BrokerEpochCheck {
    /// As before KIP-380: requests from an earlier incarnation are accepted.
    Off,
    #[default]
    On,
}

/// How a broker reacts to STALE_BROKER_EPOCH. This switch is read by the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StaleBrokerEpoch {
    /// It keeps sending heartbeats with its old epoch forever. Every release.
    KeepsOldEpoch,
    /// The broker registers again, and gets a new epoch.
    #[default]
    RegistersAgain,
}

/// Whether a replica may lead only if its broker has the directory that holds it (KIP-858).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DirectoryCheck {
    /// Before 3.7: the controller did not track directories, so it could not detect that a broker had a new disk.
    Off,
    #[default]
    #[serde(rename = "kip-858")]
    Kip858,
}

/// Switches for historical bugs, each read in one place. The defaults match Kafka, except for [`StaleBrokerEpoch`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct Policies {
    pub eligible_leaders: EligibleLeaders,
    pub alter_partition_broker_epoch: AlterPartitionBrokerEpoch,
    pub broker_epoch_check: BrokerEpochCheck,
    pub stale_broker_epoch: StaleBrokerEpoch,
    pub directory_check: DirectoryCheck,
}

/// The settings of a controller, fixed for as long as it is active.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct ControllerConfig {
    /// This controller's node id, which selects its own dynamic settings.
    pub node: BrokerId,
    pub cluster_id: String,
    /// The controller's `server.properties`, with the defaults of topics.
    pub broker: Arc<BrokerConfig>,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `leader.imbalance.check.interval.seconds`; `None` without `auto.leader.rebalance.enable`.
    pub balance_interval: Option<Duration>,
    /// `unclean.leader.election.interval.ms`.
    pub unclean_election_interval: Duration,
    /// `metadata.max.idle.interval.ms`: the interval of NoOp records; `None` for never.
    pub no_op_interval: Option<Duration>,
    /// True if all nodes of the cluster run in this controller's process. A broker that registers again has then
    /// certainly lost its previous incarnation, and need not wait for that session to expire.
    pub one_process: bool,
    /// The minimum `segment.bytes` that a topic may set.
    pub smallest_segment: i64,
    pub policies: Policies,
}

impl ControllerConfig {
    /// Creates a configuration from `broker`, with Kafka's defaults for the rest.
    pub fn new(node: BrokerId, cluster_id: String, broker: Arc<BrokerConfig>) -> Self {
        ControllerConfig {
            node,
            cluster_id,
            session_timeout: broker.broker_session_timeout,
            balance_interval: broker.leader_balance_interval,
            // `unclean.leader.election.interval.ms`'s default.
            unclean_election_interval: Duration::from_secs(300),
            no_op_interval: broker.metadata_log.no_op_interval,
            one_process: false,
            smallest_segment: 0,
            policies: Policies::default(),
            broker,
        }
    }
}
