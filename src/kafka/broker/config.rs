//! The settings that a node gets before it starts.

use retrial_behaviour::Behaviour;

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

/// A topic that exists from the beginning. The first active controller creates it once the brokers are there.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct InitialTopic {
    pub name: TopicName,
    /// Replicas of each partition, the preferred leader first.
    pub partitions: Vec<Vec<BrokerId>>,
    pub config: Vec<(String, String)>,
}

/// The settings of a node.
///
/// Its roles (`process.roles`) follow from where it is named: among the brokers, the voters, or both.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct NodeConfig {
    /// `node.id`
    pub broker_id: BrokerId,
    /// A data directory that was used before must have the same id.
    pub cluster_id: String,
    pub listen: Address,
    /// Where nodes reach each other, if not at the same addresses as clients (`inter.broker.listener.name`). Then the
    /// requests between nodes are served there alone.
    pub node_listeners: SortedMap<BrokerId, Address>,
    /// All brokers.
    pub brokers: Vec<BrokerEndpoint>,
    /// How to reach the voters that are not brokers.
    pub controllers: Vec<BrokerEndpoint>,
    /// The voters of the metadata quorum, one of which is the active controller: `controller.quorum.voters`.
    pub voters: SortedSet<BrokerId>,
    /// True if all nodes of the cluster run in this process. It has locked their directories, so no previous process of
    /// any of them still runs.
    pub one_process: bool,
    pub topics: Vec<InitialTopic>,
    /// The share groups of a trial, with the settings that they have from the beginning.
    pub share_groups: SortedMap<String, Vec<(String, String)>>,
    /// The settings of `server.properties`.
    pub broker: BrokerConfig,
    /// `None` in trials, whose clients may do everything.
    pub security: Option<Arc<Security>>,
    /// Historical behaviour of Kafka to bring back.
    pub behaviour: Behaviour,
}

impl NodeConfig {
    /// Returns where a broker or a controller can be reached.
    pub fn endpoint(&self, id: BrokerId) -> Option<&BrokerEndpoint> {
        self.brokers.iter().chain(&self.controllers).find(|node| node.id == id)
    }

    /// Returns where other nodes reach this one.
    pub fn node_address(&self, endpoint: &BrokerEndpoint) -> Address {
        self.node_listeners.get(&endpoint.id).unwrap_or(&endpoint.advertised).clone()
    }

    /// Returns name and protocol of the listener for clients.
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

    /// True unless the node is part of a trial without share groups, whose packets and tasks they would change.
    pub fn has_share_groups(&self) -> bool {
        self.security.is_some() || !self.share_groups.is_empty()
    }

    /// True if this node votes.
    pub fn is_controller(&self) -> bool {
        self.voters.contains(&self.broker_id)
    }
}
