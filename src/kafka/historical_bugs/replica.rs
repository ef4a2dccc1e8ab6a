//! Switches that reproduce historical bugs of Kafka's replication protocol.
//!
//! The defaults are the current protocol, except for [`MissedEpochs`], where that protocol loses data. Every other
//! value either shipped in a release or was ruled out by the protocol's design. Each loses data or lets logs diverge
//! under some schedule, as `tests/historical.rs` shows. Each switch is read in one place.

use serde::{Deserialize, Serialize};

/// The replication switches, written as `truncation = "high-watermark"`. Omitted ones take their defaults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct ReplicaPolicy {
    pub truncation: Truncation,
    pub fetch_epoch_check: FetchEpochCheck,
    pub isr_join_gate: IsrJoinGate,
    pub high_watermark_over: HighWatermarkOver,
    pub alter_response_match: AlterResponseMatch,
    pub diverging_fetch: DivergingFetch,
    pub fetch_broker_epoch: FetchBrokerEpoch,
    pub follower_applies: FollowerApplies,
    pub under_min_isr: UnderMinIsr,
    pub missed_epochs: MissedEpochs,
}

/// How a follower truncates its log before it follows a new leader epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Truncation {
    /// To its own high watermark. Before 0.11.
    HighWatermark,
    /// To the end of its last epoch, as the leader reports it, without checking the epoch. KIP-101, 0.11 to 1.1.
    LeaderEpochKip101,
    /// To the end of the largest epoch that both know; it repeats OffsetForLeaderEpoch until it finds one. KIP-279, 2.0
    /// to 2.6.
    LeaderEpochKip279,
    /// It fetches immediately with its last epoch, and the response says where the logs diverge. KIP-595, since 2.7.
    #[default]
    OnFetch,
}

/// Whether a follower's requests carry its leader epoch, so that a leader in a different epoch rejects them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FetchEpochCheck {
    /// Before 2.1. Matters only with a [`Truncation`] of that era, because since 2.7 a diverging fetch detects the same
    /// problem.
    Off,
    #[default]
    #[serde(rename = "kip-320")]
    Kip320,
}

/// The offset that a follower must reach before the leader proposes it for the ISR.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IsrJoinGate {
    /// The high watermark, which may be too low at a new leader. Before 2.1 (KAFKA-7128).
    HighWatermark,
    #[default]
    EpochStart,
}

/// The replicas that determine the high watermark while an AlterPartition is pending.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HighWatermarkOver {
    /// The ISR that the controller last confirmed. Never shipped: KIP-497 rules it out.
    CommittedIsr,
    /// That ISR and the follower proposed to join.
    #[default]
    MaximalIsr,
}

/// Whether an AlterPartition response is guaranteed to belong to the pending change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AlterResponseMatch {
    /// No. After newer metadata a leader may send a second request before the response to the first, and mistake one
    /// response for the other. 2.7 and 2.8 (KAFKA-12686).
    Loose,
    /// Yes. The leader waits for the response before its next request.
    #[default]
    SentState,
}

/// Whether a diverging fetch counts as its follower's progress.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DivergingFetch {
    /// 2.7 and 2.8.0 (KAFKA-13141).
    CountsAsProgress,
    #[default]
    Ignored,
}

/// Whether a leader identifies its followers by broker epoch or only by broker id.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FetchBrokerEpoch {
    /// Before 3.5 and 3.7 (KAFKA-14139, KAFKA-15221).
    Off,
    #[default]
    #[serde(rename = "kip-903")]
    Kip903,
}

/// The order in which a follower applies the truncation and the high watermark of a diverging Fetch response.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FollowerApplies {
    /// Records that it is about to truncate look committed until then. 2.7 to 3.4 (KAFKA-14704).
    HighWatermarkThenTruncate,
    /// It truncates, and takes the high watermark from the next response.
    #[default]
    TruncateThenHighWatermark,
}

/// Whether the high watermark moves while the ISR is smaller than `min.insync.replicas`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UnderMinIsr {
    /// Before 3.7.
    Advances,
    /// No: committed records are on `min.insync.replicas` brokers. KIP-966.
    #[default]
    Holds,
}

/// What a leader assumes about its followers' log end offsets when it is re-elected after an epoch that it never saw.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MissedEpochs {
    /// It keeps all end offsets. Another broker may have led in between, and a member of the ISR that still follows it
    /// may truncate records that count as replicated. Kafka 4.0 (`Replica.resetReplicaState`).
    Trusted,
    /// It keeps them only if the new epoch is the very next one, so that no other broker can have led in between.
    #[default]
    Forgotten,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_is_parsed_from_its_names() {
        let text = "truncation = \"leader-epoch-kip279\"\nfetch-epoch-check = \"off\"";
        let old = ReplicaPolicy {
            truncation: Truncation::LeaderEpochKip279,
            fetch_epoch_check: FetchEpochCheck::Off,
            ..Default::default()
        };
        assert_eq!(toml::from_str(text), Ok(old));
        assert_eq!(toml::from_str(&toml::to_string(&old).unwrap()), Ok(old));
        assert!(toml::from_str::<ReplicaPolicy>("truncate = \"off\"").is_err());
    }
}
