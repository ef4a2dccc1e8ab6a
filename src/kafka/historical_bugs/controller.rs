//! The switches of the controller.

use serde::{Deserialize, Serialize};

/// Whether replicas that left the ISR below `min.insync.replicas` may still be elected (KIP-966).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EligibleLeaders {
    /// Before `eligible.leader.replicas.version` 1: the last replica stays in the ISR even when it fails, and is
    /// elected again even if it has lost records.
    Off,
    #[default]
    #[serde(rename = "kip-966")]
    Kip966,
}

/// Whether a replica that joins the ISR must belong to its broker's current incarnation (KIP-903).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AlterPartitionBrokerEpoch {
    /// Before 3.5: the broker's id is enough, even if it has lost its disk meanwhile.
    Off,
    #[default]
    #[serde(rename = "kip-903")]
    Kip903,
}

/// Whether a broker's requests must have the epoch of its current registration (KIP-631).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BrokerEpochCheck {
    /// As before KIP-380: requests from an earlier incarnation are accepted.
    Off,
    #[default]
    On,
}

/// How a broker reacts to STALE_BROKER_EPOCH. This switch is read by the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StaleBrokerEpoch {
    /// It keeps sending heartbeats with its old epoch forever. Every release.
    KeepsOldEpoch,
    /// The broker registers again, and gets a new epoch.
    #[default]
    RegistersAgain,
}

/// Whether a replica may lead only if its broker has the directory that holds it (KIP-858).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DirectoryCheck {
    /// Before 3.7: the controller did not track directories, so it could not detect that a broker had a new disk.
    Off,
    #[default]
    #[serde(rename = "kip-858")]
    Kip858,
}

/// Switches for historical bugs, each read in one place. The defaults match Kafka, except for [`StaleBrokerEpoch`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
#[allow(missing_docs)]
pub struct Policies {
    pub eligible_leaders: EligibleLeaders,
    pub alter_partition_broker_epoch: AlterPartitionBrokerEpoch,
    pub broker_epoch_check: BrokerEpochCheck,
    pub stale_broker_epoch: StaleBrokerEpoch,
    pub directory_check: DirectoryCheck,
}
