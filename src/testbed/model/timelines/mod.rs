//! A trial's state over time: machines, partitions, groups, consumers, records, requests and real programs.
//!
//! [`Timelines`] is folded event by event and owns its data. So the runner can query the current state while a trial
//! runs, and checkers and reports can query the state at any event afterwards.

mod advance;
mod consumption;
mod coordinators;
mod groups;
mod partitions;
mod producers;
mod requests;
mod roles;
mod stale_replicas;
mod timeline;
mod trial;
mod work;

pub(crate) use consumption::Output;
pub use consumption::{Entry, SeenRecord};
pub use coordinators::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
pub(crate) use groups::AcceptedCommit;
pub use groups::Assignment;
pub use partitions::{Leadership, PartitionTimeline, ReplicaLog};
pub use requests::{Request, Trace};
pub use retrial_history::END;
pub use roles::Role;
pub use timeline::Timeline;
pub use trial::{BrokerState, METADATA_TOPIC, MachineState, Timelines};
pub use work::{Process, Program};
