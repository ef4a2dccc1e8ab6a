//! The switches of the metadata quorum.

use serde::{Deserialize, Serialize};

/// Switches for historical bugs. The defaults match current Kafka.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct QuorumPolicies {
    pub quorum_flush: QuorumFlush,
    pub commit_rule: CommitRule,
    pub pre_vote: PreVote,
}

/// The part of a voter's log that counts towards a majority.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum QuorumFlush {
    /// The synced part (KAFKA-10533).
    #[default]
    BeforeAcknowledging,
    /// All appended records; the quorum never syncs its log. Before 2.8.
    Never,
}

/// The condition under which a new leader commits records.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitRule {
    /// A majority has a record of the leader's own epoch (KAFKA-12619).
    #[default]
    OwnEpochRecord,
    /// A majority has reached the start offset of the leader's epoch: one record too early. 2.8.
    EpochStart,
    /// A majority has the record, whatever epoch wrote it. Never shipped: Raft rules it out (paper 5.4.2, figure 8).
    AnyEpoch,
}

/// Whether a replica holds a pre-vote before it bumps the epoch (KIP-996).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PreVote {
    #[default]
    On,
    /// Before 4.0.
    Off,
}
