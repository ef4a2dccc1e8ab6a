//! The cluster's state over time: machines, partitions, groups and consumers.
//!
//! [`Timelines`] is folded event by event and owns its data. So the runner can query the current state while a trial
//! runs, and checkers and reports can query the state at any event afterwards.

mod coordinators;
mod groups;
mod partitions;
mod producers;
mod roles;
mod stale_replicas;
mod timeline;
mod trial;

pub use coordinators::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
pub(crate) use groups::AcceptedCommit;
pub use groups::Assignment;
pub use partitions::{Leadership, PartitionTimeline, ReplicaLog};
pub use roles::Role;
pub use timeline::{END, Timeline};
pub use trial::{BrokerState, METADATA_TOPIC, MachineState, Timelines};
