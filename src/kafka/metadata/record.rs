//! Records of the metadata log, in Kafka's encoding.
//!
//! Each begins with a frame version (1), its type and its version, all unsigned varints (`AbstractApiMessageSerde`). A
//! flexible message follows. The schemas are Kafka's `metadata/src/main/resources/common/metadata/*.json`. Not
//! implemented: records for delegation tokens, controllers and the migration from ZooKeeper, and metadata transactions
//! (KIP-868).

mod decode;
mod encode;
#[cfg(test)]
pub(super) mod tests;
mod wire;

use retrial_security::{Acl, ScramCredential, ScramMechanism};
use retrial_types::{BrokerEpoch, BrokerId, ProducerId, TopicName};
use uuid::Uuid;

use super::{
    BrokerRegistration, PartitionChange, PartitionImage, QuotaEntity, QuotaValue,
    RegistrationChange,
};

const FRAME_VERSION: u32 = 1;

/// `apiKey` of each schema.
mod kind {
    pub(super) const REGISTER_BROKER: u32 = 0;
    pub(super) const UNREGISTER_BROKER: u32 = 1;
    pub(super) const TOPIC: u32 = 2;
    pub(super) const PARTITION: u32 = 3;
    pub(super) const CONFIG: u32 = 4;
    pub(super) const PARTITION_CHANGE: u32 = 5;
    pub(super) const FENCE_BROKER: u32 = 7;
    pub(super) const UNFENCE_BROKER: u32 = 8;
    pub(super) const REMOVE_TOPIC: u32 = 9;
    pub(super) const SCRAM_CREDENTIAL: u32 = 11;
    pub(super) const FEATURE_LEVEL: u32 = 12;
    pub(super) const CLIENT_QUOTA: u32 = 14;
    pub(super) const PRODUCER_IDS: u32 = 15;
    pub(super) const REGISTRATION_CHANGE: u32 = 17;
    pub(super) const ACL: u32 = 18;
    pub(super) const REMOVE_ACL: u32 = 19;
    pub(super) const NO_OP: u32 = 20;
    pub(super) const REMOVE_SCRAM_CREDENTIAL: u32 = 22;
}

/// `ConfigResource.Type`.
mod resource {
    pub(super) const TOPIC: i8 = 2;
    pub(super) const BROKER: i8 = 4;
    pub(super) const GROUP: i8 = 32;
}

/// One change of the cluster's metadata.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum MetadataRecord {
    /// Registration of a broker, or of its new incarnation.
    RegisterBroker(BrokerRegistration),
    UnregisterBroker {
        id: BrokerId,
        epoch: BrokerEpoch,
    },
    RegistrationChange {
        id: BrokerId,
        epoch: BrokerEpoch,
        change: RegistrationChange,
    },
    /// Written before metadata version 3.3, and still readable.
    FenceBroker {
        id: BrokerId,
        epoch: BrokerEpoch,
    },
    UnfenceBroker {
        id: BrokerId,
        epoch: BrokerEpoch,
    },
    Topic {
        name: TopicName,
        id: Uuid,
    },
    Partition {
        topic_id: Uuid,
        partition: i32,
        image: PartitionImage,
    },
    PartitionChange {
        topic_id: Uuid,
        partition: i32,
        change: PartitionChange,
    },
    /// Deletes the topic with its partitions and settings.
    RemoveTopic {
        id: Uuid,
    },
    /// Changes a setting; `None` restores the default.
    Config {
        resource: ConfigResource,
        name: String,
        value: Option<String>,
    },
    /// Changes a quota; `None` removes it.
    ClientQuota {
        entity: QuotaEntity,
        name: String,
        value: Option<QuotaValue>,
    },
    /// The first producer id after all allocated blocks.
    ProducerIds {
        broker: BrokerId,
        epoch: BrokerEpoch,
        next: ProducerId,
    },
    /// The level at which the cluster uses a feature; 0 disables it.
    FeatureLevel {
        name: String,
        level: i16,
    },
    /// Sets the credential of a user for a mechanism.
    ScramCredential {
        user: String,
        mechanism: ScramMechanism,
        credential: ScramCredential,
    },
    RemoveScramCredential {
        user: String,
        mechanism: ScramMechanism,
    },
    Acl {
        id: Uuid,
        acl: Acl,
    },
    RemoveAcl {
        id: Uuid,
    },
    /// No change; it only advances the log's end (KIP-835).
    NoOp,
}

/// The resource that a configuration belongs to.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[allow(missing_docs)]
pub enum ConfigResource {
    Topic(TopicName),
    /// A node id, or the empty string for the cluster-wide defaults.
    Broker(String),
    Group(String),
}

impl ConfigResource {
    fn code(&self) -> i8 {
        match self {
            ConfigResource::Topic(_) => resource::TOPIC,
            ConfigResource::Broker(_) => resource::BROKER,
            ConfigResource::Group(_) => resource::GROUP,
        }
    }

    /// Returns the resource name used in requests and records.
    pub fn name(&self) -> &str {
        match self {
            ConfigResource::Topic(name) => name.as_str(),
            ConfigResource::Broker(name) | ConfigResource::Group(name) => name,
        }
    }
}

/// Why a record of the metadata log cannot be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RecordError {
    #[error("metadata record is truncated")]
    Truncated,
    #[error("metadata record has the unknown frame version {0}")]
    FrameVersion(u32),
    #[error("metadata record has the unknown type {kind} or version {version}")]
    Unknown { kind: u32, version: u32 },
    #[error("metadata record has a string that is not UTF-8")]
    InvalidUtf8,
    #[error("metadata record has the invalid value {value} for {field}")]
    Value { field: &'static str, value: i8 },
    #[error("metadata record has the invalid leader epoch {0}")]
    LeaderEpoch(i32),
    #[error("metadata record has {0} trailing bytes")]
    TrailingBytes(usize),
}
