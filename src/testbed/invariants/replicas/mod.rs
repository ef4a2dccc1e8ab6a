//! Follows replication and the quorum through a history, and checks the invariants at each event.
//!
//! For each partition a [`Replicas`] keeps every replica's log, the leader, the controller's last report, and the
//! batches that leaders have shown as committed. The metadata log is a partition like any other, except that a majority
//! of the voters commits its records, not the ISR. Each violation names its cause, and its exemption if a setting
//! permits it, or more faults than Kafka tolerates.

mod behaviours;
mod divergence;
mod ends;
mod heal;
mod invariant;
mod log;
mod losses;
mod model;
mod partition;
mod producers;
mod story;

pub use invariant::{Invariant, InvariantViolation};
pub use model::Replicas;
pub use story::{LostByElection, lost_by_election};

/// The topic whose one partition is the metadata log.
pub const METADATA: &str = "__cluster_metadata";
