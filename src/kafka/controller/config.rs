//! The configuration of a controller.

use std::{sync::Arc, time::Duration};

use retrial_config::BrokerConfig;
pub use retrial_historical_bugs::controller::*;
use retrial_types::BrokerId;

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
