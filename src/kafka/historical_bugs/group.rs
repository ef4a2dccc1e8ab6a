//! Switches that reproduce historical bugs of classic groups.
//!
//! The defaults match current Kafka. Each switch is read in one place.

use serde::{Deserialize, Serialize};

/// The group switches, written as `sync-timer = "none"`. Omitted ones take their defaults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct GroupPolicy {
    pub commit_fencing: CommitFencing,
    pub first_session: FirstSession,
    pub sync_timer: SyncTimer,
    pub offset_expiry: OffsetExpiry,
}

/// The clients whose commits a group accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitFencing {
    /// Members of the current generation.
    #[default]
    ByGeneration,
    /// All, as before 0.9.
    Off,
}

/// The start of a new member's session.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FirstSession {
    /// The response to its JoinGroup.
    #[default]
    WithGeneration,
    /// The first request after that (KAFKA-9752).
    WithRequest,
}

/// How long a group waits for the SyncGroup of its members.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SyncTimer {
    /// For the longest rebalance timeout of its members.
    #[default]
    RebalanceTimeout,
    /// For as long as their sessions last, as before 3.0 (KAFKA-12890).
    None,
}

/// The start of the retention of a committed offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OffsetExpiry {
    /// The time at which its group became empty.
    #[default]
    FromGroupEmpty,
    /// The time of its commit, as before 2.1 (KIP-211).
    FromCommit,
}
