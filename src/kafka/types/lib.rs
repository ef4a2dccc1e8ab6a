//! Kafka's terms as types, so that an offset, an epoch and a partition are never confused.
//!
//! The `kafka-protocol` crate has wire types for some of these. The types here are for the code of broker, client and
//! testbed: cheap to clone, and ordered.

mod decisions;
mod ids;
mod keys;
mod nodes;
mod pattern;
mod sorted_map;
mod sorted_set;
mod time;

pub use decisions::Decisions;
pub use ids::{
    BrokerEpoch, BrokerId, GenerationId, GroupId, LeaderEpoch, MemberId, Offset, PartitionEpoch,
    ProducerEpoch, ProducerId, ProducerIdAndEpoch, Sequence, TopicName, TopicPartition,
    TransactionResult, TransactionalId, by_topic, partitions_by_topic,
};
pub use keys::partition_of_key;
pub use nodes::{FIRST_CONTROLLER, node_id, node_name};
pub use pattern::Pattern;
pub use sorted_map::{Entry, SortedMap};
pub use sorted_set::SortedSet;
pub use time::Timestamp;
