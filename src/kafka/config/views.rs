//! Typed views of the table: the settings that the broker and the clients read.
//!
//! Each view is built once from [`Settings`]. It also checks settings against each other, as Kafka's constructors do.

mod broker;
mod common_client;
mod consumer;
mod consumer_groups;
mod consumer_policy;
mod metadata_log;
mod producer;
mod replication;
mod share;
mod topic;
mod transaction;

pub use broker::BrokerConfig;
pub use common_client::CommonClientConfig;
pub use consumer::{AssignorKind, ConsumerConfig, GroupProtocol, IsolationLevel, OffsetReset};
pub use consumer_groups::{ConsumerGroupSettings, MigrationPolicy};
pub use consumer_policy::{
    ConsumerPolicy, LateStoredOffsets, OwnedPartitions, TruncationDetection,
};
pub use metadata_log::MetadataLogConfig;
pub use producer::{
    Acks, InFlightLimit, OffsetFencing, Partitioner, ProducerConfig, ProducerPolicy,
    RenumberedBatches, TransactionProtocol,
};
pub use share::{ShareConfig, ShareConsumerConfig, ShareGroupConfig, ShareReset};
pub use topic::{CleanupPolicy, MIN_SEGMENT_BYTES, TopicConfig};
pub use transaction::TransactionConfig;
