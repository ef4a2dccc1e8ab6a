//! The admin client, as far as the testbed needs it: topics, partitions, settings, elections, reassignments, the
//! cluster's description and offsets.

mod changes;
mod client;
mod deletions;
mod offsets;

pub use changes::{ElectionType, PartitionResults};
pub use client::{Admin, AdminConfig, NewTopic, OffsetSpec, TopicResults};
