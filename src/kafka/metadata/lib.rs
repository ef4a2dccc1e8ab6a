//! KRaft cluster metadata: the records of the metadata log, and the immutable image built by replaying them. No I/O.
//!
//! | module | contents |
//! |---|---|
//! | `record` | [`MetadataRecord`], and its encoding in Kafka's format |
//! | `image` | [`Image`]: the cluster state at one offset, and its snapshot |
//! | `delta` | the partitions that differ between two images |
//! | `registration` | the state of one broker and of one partition |
//! | `quota` | client quotas |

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
