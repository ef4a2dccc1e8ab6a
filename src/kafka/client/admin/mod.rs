//! The subset of Kafka's admin client that the testbed needs: topics, partitions, settings, elections, reassignments,
//! cluster metadata and offsets.

mod changes;
mod client;
mod deletions;
mod offsets;

pub use changes::{ElectionType, PartitionResults};
pub use client::{Admin, AdminConfig, NewTopic, OffsetSpec, TopicResults};
