//! Events of one broker as a whole.

use std::sync::Arc;

use retrial_types::Offset;
use serde::Serialize;

use super::NodeName;

/// An event of a node as a whole.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum BrokerEvent {
    /// Its logs are recovered, and it listens.
    Started,
    /// The disk failed, and the broker stops.
    StorageFailed { error: Arc<str> },
    /// The machine voted for a controller of that quorum epoch.
    Voted { epoch: i32, candidate: NodeName },
    /// A node starts in this epoch of the quorum. `chosen` is the leader that it knows, or else its candidate.
    ElectionRead { epoch: i32, chosen: Option<NodeName> },
    /// The broker has applied the metadata before `upto`.
    MetadataApplied { upto: Offset },
}
