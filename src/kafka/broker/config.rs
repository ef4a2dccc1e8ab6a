//! A node's static configuration.

use retrial_historical_bugs::HistoricalBugs;

use crate::prelude::*;
use crate::security::config::{Security, SecurityProtocol};

/// The name of a listener without security.
const PLAINTEXT: &str = "PLAINTEXT";

/// How to reach a broker of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct BrokerEndpoint {
    pub id: BrokerId,
    /// The address that clients and other brokers use.
    pub advertised: Address,
    pub rack: Option<String>,
}

/// A topic that the first active controller creates as soon as the brokers have registered.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct InitialTopic {
    pub name: TopicName,
    /// Replicas of each partition, the preferred leader first.
    pub partitions: Vec<Vec<BrokerId>>,
    pub config: Vec<(String, String)>,
}

/// The static configuration of a node.
///
/// Its roles (`process.roles`) follow from where its id appears: in `brokers`, in `voters`, or in both.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct NodeConfig {
    /// `node.id`
    pub broker_id: BrokerId,
    /// Must match the cluster id of an existing data directory.
    pub cluster_id: String,
    pub listen: Address,
    /// The inter-node listener of each node, if separate from its client listener (`inter.broker.listener.name`).
    /// Inter-node requests are then served only there.
    pub node_listeners: SortedMap<BrokerId, Address>,
    /// All brokers.
    pub brokers: Vec<BrokerEndpoint>,
    /// The endpoints of the controller-only nodes.
    pub controllers: Vec<BrokerEndpoint>,
    /// The voters of the metadata quorum, one of which is the active controller: `controller.quorum.voters`.
    pub voters: SortedSet<BrokerId>,
    /// True if all nodes of the cluster run in this process. It holds the locks on their directories, so no previous
    /// process of any of them can still be running.
    pub one_process: bool,
    pub topics: Vec<InitialTopic>,
    /// The share groups of a trial, with their initial group configs.
    pub share_groups: SortedMap<String, Vec<(String, String)>>,
    /// The settings of `server.properties`.
    pub broker: BrokerConfig,
    /// `None` in trials, which have neither authentication nor authorization.
    pub security: Option<Arc<Security>>,
    /// The historical bugs of Kafka to re-enable.
    pub historical_bugs: HistoricalBugs,
}

impl NodeConfig {
    /// Returns the endpoint of a broker or a controller.
    pub fn endpoint(&self, id: BrokerId) -> Option<&BrokerEndpoint> {
        self.brokers.iter().chain(&self.controllers).find(|node| node.id == id)
    }

    /// Returns the address at which other nodes reach `endpoint`.
    pub fn node_address(&self, endpoint: &BrokerEndpoint) -> Address {
        self.node_listeners.get(&endpoint.id).unwrap_or(&endpoint.advertised).clone()
    }

    /// Returns the name and security protocol of the client listener.
    pub fn client_listener(&self) -> (&str, SecurityProtocol) {
        let plaintext = (PLAINTEXT, SecurityProtocol::Plaintext);
        self.security.as_ref().map_or(plaintext, |it| (it.listener.as_str(), it.protocol))
    }

    /// True if this node holds partitions and serves clients.
    pub fn is_broker(&self) -> bool {
        self.is_among_brokers(self.broker_id)
    }

    /// True if that node is a broker, and not only a controller.
    pub fn is_among_brokers(&self, id: BrokerId) -> bool {
        self.brokers.iter().any(|broker| broker.id == id)
    }

    /// False only in a trial without share groups, whose digest their packets and tasks would change.
    pub fn has_share_groups(&self) -> bool {
        self.security.is_some() || !self.share_groups.is_empty()
    }

    /// True if this node is a voter of the metadata quorum.
    pub fn is_controller(&self) -> bool {
        self.voters.contains(&self.broker_id)
    }
}
