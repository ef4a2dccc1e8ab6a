//! Follows replication and the quorum through a history, and checks the invariants at each event.
//!
//! For each partition a [`ReplicaModel`] keeps every replica's log, the leader, the controller's last report, and the
//! batches that leaders have shown as committed. The metadata log is a partition like any other, except that a majority
//! of the voters commits its records, not the ISR. Each breach names its cause, and whether that excuses it: a setting,
//! or more faults than Kafka tolerates.

mod blame;
mod divergence;
mod ends;
mod heal;
mod invariant;
mod log;
mod model;
mod partition;
mod producers;
mod story;

pub use invariant::{Breach, Invariant};
pub(super) use model::ReplicaModel;
pub(super) use story::{LostByElection, lost_by_election};

/// The topic whose one partition is the metadata log.
pub(super) const METADATA: &str = "__cluster_metadata";
