//! Switches that reproduce how transactions behaved in earlier Kafka releases.
//!
//! The defaults are the current protocol. Each switch is read in one place.

use serde::{Deserialize, Serialize};

/// The transaction switches, written as `transaction-version = "1"`. Omitted ones take their defaults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct TransactionPolicy {
    pub transaction_version: TransactionVersion,
    pub transaction_timeout_abort: TransactionTimeoutAbort,
    pub offset_fetch: OffsetFetch,
}

/// The level of the feature `transaction.version`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub enum TransactionVersion {
    /// The protocol of 0.11.
    #[serde(rename = "0")]
    V0,
    /// The same protocol; the records of `__transaction_state` have tagged fields.
    #[serde(rename = "1")]
    V1,
    /// Each end of a transaction increments the producer's epoch. Since 4.0 (KIP-890).
    #[default]
    #[serde(rename = "2")]
    V2,
}

impl TransactionVersion {
    /// Returns the version of a feature level. Levels above 2 do not exist yet, and count as 2.
    pub fn from_level(level: i16) -> Self {
        match level {
            ..=0 => TransactionVersion::V0,
            1 => TransactionVersion::V1,
            2.. => TransactionVersion::V2,
        }
    }

    /// Returns the level of the feature `transaction.version`.
    pub fn level(self) -> i16 {
        match self {
            TransactionVersion::V0 => 0,
            TransactionVersion::V1 => 1,
            TransactionVersion::V2 => 2,
        }
    }

    /// True if the end of a transaction increments the epoch (`TransactionVersion.supportsEpochBump`).
    pub fn increments_epoch(self) -> bool {
        self >= TransactionVersion::V2
    }
}

/// How the coordinator aborts a transaction that has timed out.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TransactionTimeoutAbort {
    /// With a new epoch, which fences the producer. Since 1.0.1 and 1.1 (KAFKA-6119).
    #[default]
    NewEpoch,
    /// With the producer's epoch. A slow producer does not notice, and the rest of its transaction becomes a new one.
    /// 0.11 and 1.0.0.
    SameEpoch,
}

/// What OffsetFetch returns to a partition's new owner while an open transaction has an offset for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OffsetFetch {
    /// An error, until the transaction has ended. Since 2.5 (KIP-447).
    #[default]
    RequireStable,
    /// The last committed offset, so it may process the records of the transaction again. Before 2.5.
    LastStable,
}
