//! The cluster's metadata: a log of records, replayed into an immutable image. Pure, no I/O.

mod delta;
mod image;
mod quota;
mod record;
mod registration;

pub use delta::PartitionDelta;
pub use image::{Image, METADATA_VERSION, TopicImage};
pub use quota::{ClientQuotas, QuotaEntity, QuotaValue, quota_type};
pub use record::{ConfigResource, MetadataRecord};
pub use registration::{
    BrokerEndpoint, BrokerFeature, BrokerRegistration, LeaderRecoveryState, PartitionChange,
    PartitionImage, RegistrationChange, directory,
};

/// Kafka's name of the metadata topic.
pub const METADATA_TOPIC: &str = "__cluster_metadata";
/// Kafka's id of the metadata topic.
pub const METADATA_TOPIC_ID: uuid::Uuid = uuid::Uuid::from_u128(1);
