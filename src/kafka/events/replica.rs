//! Changes of a broker's replica of one partition.
//!
//! `__cluster_metadata-0` is such a partition, and its leader is the active controller.

use std::sync::Arc;

use retrial_types::Offset;
use serde::Serialize;

use super::NodeName;

/// A change in the replication of one partition on one broker.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum ReplicaChange {
    /// The broker became leader; the epoch begins at `start` in its log.
    Leads {
        topic_id: Arc<str>,
        epoch: i32,
        start: Offset,
    },
    Follows {
        topic_id: Arc<str>,
        leader: Option<NodeName>,
        epoch: i32,
    },
    HighWatermark {
        offset: Offset,
    },
    /// The leader reported that this log diverges from its own, in which `epoch` ends at `end`.
    Diverged {
        leader: NodeName,
        epoch: i32,
        end: Offset,
    },
    /// A leader asked the controller for another ISR.
    IsrChangeAsked {
        joining: Vec<NodeName>,
        leaving: Vec<NodeName>,
        /// The epoch of the partition that the leader knows.
        partition_epoch: i32,
    },
    IsrChangeRefused,
    /// A leader received the ISR that the controller decided.
    IsrConfirmed {
        isr: Vec<NodeName>,
        partition_epoch: i32,
    },
}
