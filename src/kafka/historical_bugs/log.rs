//! Switches that reproduce how the log behaves in other Kafka releases.
//!
//! The defaults match Kafka 4.1, except for [`TruncationFsync`]. Each switch is read in one place, and
//! `tests/historical.rs` demonstrates its effect.

use serde::{Deserialize, Serialize};

/// The log's switches, written as `epoch-checkpoint-fsync = "off"`. Omitted ones take their defaults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct LogPolicy {
    pub epoch_checkpoint_fsync: EpochCheckpointFsync,
    pub segment_dir_fsync: SegmentDirFsync,
    pub truncation_fsync: TruncationFsync,
    pub first_sequence_on_empty_state: FirstSequenceOnEmptyState,
    pub high_watermark_checkpoint: HighWatermarkCheckpoint,
    pub duplicate_window: DuplicateWindow,
    pub producer_state_retention: ProducerStateRetention,
    pub transaction_verification: TransactionVerification,
}

/// Whether `leader-epoch-checkpoint` is synced after entries were removed, by a truncation or by a new log start. The
/// file is always synced after a new entry, with all earlier changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EpochCheckpointFsync {
    #[default]
    On,
    /// Neither the file nor its name is synced: a power loss may leave an empty file. 3.7 (KAFKA-15046, undone by
    /// KAFKA-16541).
    Off,
}

/// Whether a flush syncs a new segment's directory entry along with its contents.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SegmentDirFsync {
    #[default]
    On,
    /// Neither its entry nor that of `leader-epoch-checkpoint` is synced. Before 3.0 (KAFKA-3968). Those releases
    /// synced no directories at all; here compaction and retention still do.
    Off,
}

/// Whether a truncation, by a follower or by recovery, is durable before anything is written over it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TruncationFsync {
    /// The truncation is synced first. No Kafka release does this.
    #[default]
    On,
    /// A power loss may undo the truncation, or a part of it, and leave old records among new ones. Every release.
    Off,
}

/// The first sequence that a log accepts from a producer without state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FirstSequenceOnEmptyState {
    /// Any sequence. If a producer's second batch arrives first, the log then rejects its first. 2.5 (KIP-360) to 4.4.
    #[default]
    Any,
    /// 0, if the log never held a record. Otherwise any, because the producer's records and state may have been
    /// deleted. Since 4.5 (KAFKA-15591).
    ZeroInEmptyLog,
    /// 0, because other producers' records say nothing about this producer's first batch. If a producer's state is
    /// gone, the log rejects its next batch, and the producer begins a new epoch. KAFKA-18202 does this for
    /// transactions, with the same error. For other producers it is proposed (KAFKA-19880, with UNKNOWN_PRODUCER_ID)
    /// and in no release.
    Zero,
}

/// A log's high watermark after a restart.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HighWatermarkCheckpoint {
    /// The value in `replication-offset-checkpoint`.
    #[default]
    Kept,
    /// The log start offset, because the checkpoint task ran before the partitions were loaded and omitted them. Before
    /// 0.8 for every partition (KAFKA-769), and before 0.8.2 for those whose leader was down at startup (KAFKA-1647).
    ResetAtStart,
}

/// How many of a producer's batches a leader remembers for duplicate detection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DuplicateWindow {
    /// The last five, as many as a producer may have in flight. Since 1.0 (KAFKA-5494).
    #[default]
    FiveBatches,
    /// Only the last: a retry of an earlier batch is rejected as out of order. No Kafka release that allows more than
    /// one request in flight does this; Redpanda did before 21.11.
    LastBatch,
}

/// How long a log retains the state of an idle producer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProducerStateRetention {
    /// For `producer.id.expiration.ms`. Since 2.5 (KIP-360, KAFKA-7190).
    #[default]
    UntilExpiration,
    /// Until its last record is deleted. A producer that was fenced may then write again. Before 2.5.
    WithRecords,
}

/// Whether a leader verifies with the coordinator that a transaction is ongoing before it appends the first batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TransactionVerification {
    /// Since 3.6 (KIP-890).
    #[default]
    On,
    /// The leader appends a batch that arrives after its transaction's marker. This starts a hanging transaction, which
    /// the coordinator does not know about and never ends. Before 3.6.
    Off,
}
