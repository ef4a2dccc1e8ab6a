//! Switches that reproduce historical bugs of Kafka's consumers.

use serde::{Deserialize, Serialize};

/// The consumer's historical bug switches, written as `truncation-detection = "off"`. The defaults are the current
/// behaviour.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct ConsumerPolicy {
    pub owned_partitions: OwnedPartitions,
    pub late_stored_offsets: LateStoredOffsets,
    pub truncation_detection: TruncationDetection,
}

/// Whose owned partitions the `cooperative-sticky` assignor trusts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OwnedPartitions {
    /// Every member's. If two members claim a partition, the higher generation wins.
    #[default]
    PerPartitionGeneration,
    /// Only those of members that received the latest generation's assignment (KAFKA-14639).
    MaxGenerationOnly,
}

/// What happens to an offset that the application stores for a partition that has been revoked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LateStoredOffsets {
    /// The client rejects it.
    #[default]
    Rejected,
    /// The client commits it if the partition is assigned again, as librdkafka did before 1.9.
    Kept,
}

/// Whether a consumer validates its position with a new leader, to detect log truncation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TruncationDetection {
    /// It validates with OffsetForLeaderEpoch (KIP-320).
    #[default]
    #[serde(rename = "kip-320")]
    Kip320,
    /// It ignores leader epochs, as before Kafka 2.3.
    Off,
}
