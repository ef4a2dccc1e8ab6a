//! Decisions of the controller, as committed metadata tells them.

use std::sync::Arc;

use serde::Serialize;

use super::NodeName;

/// The kind of an election, by the leader that it gave the partition.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ElectionKind {
    /// The leader is in the ISR, or is known to have every committed record.
    Clean,
    /// The leader may lack committed records.
    Unclean,
    /// No replica could be elected.
    Leaderless,
}

/// A decision on one partition.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum PartitionChange {
    Created {
        topic_id: Arc<str>,
        replicas: Vec<NodeName>,
        leader: Option<NodeName>,
        isr: Vec<NodeName>,
        epoch: i32,
        partition_epoch: i32,
    },
    /// The partition has another leader, the same one in a new epoch, or none.
    Elected {
        leader: Option<NodeName>,
        was: Option<NodeName>,
        epoch: i32,
        partition_epoch: i32,
        how: ElectionKind,
    },
    IsrShrunk {
        isr: Vec<NodeName>,
        was: Vec<NodeName>,
        partition_epoch: i32,
    },
    IsrGrown {
        isr: Vec<NodeName>,
        was: Vec<NodeName>,
        partition_epoch: i32,
    },
    /// A reassignment gave the partition other replicas.
    ReplicasChanged {
        replicas: Vec<NodeName>,
    },
}

impl PartitionChange {
    /// Returns the partition epoch that the decision begins, if it names that.
    pub fn partition_epoch(&self) -> Option<i32> {
        match self {
            PartitionChange::Created { partition_epoch, .. }
            | PartitionChange::Elected { partition_epoch, .. }
            | PartitionChange::IsrShrunk { partition_epoch, .. }
            | PartitionChange::IsrGrown { partition_epoch, .. } => Some(*partition_epoch),
            PartitionChange::ReplicasChanged { .. } => None,
        }
    }
}

/// A decision on the cluster's topics and brokers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum ClusterEvent {
    TopicDeleted { topic: Arc<str> },
    BrokerRegistered { broker: NodeName, epoch: i64 },
    BrokerFenced { broker: NodeName },
    BrokerUnfenced { broker: NodeName },
}
