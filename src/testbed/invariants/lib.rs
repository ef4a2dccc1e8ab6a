//! The self-test of Retrial's own brokers and simulated clients: rules that Kafka keeps whatever the application does.
//!
//! | module | checks | a violation |
//! |---|---|---|
//! | `replicas` | replication and the quorum, at each event | ends the trial as broken |
//! | `protocol` | coordinators, responses, polls and the logs at the end | violates `protocol-conformance`, and is the cause of what follows |
//! | `protocol/hangs` | that a trial which stalls has a reason to | ends the trial without progress |
//!
//! Everything is decided from the model; no cause and no other verdict has a say. The checks stay on beside real programs,
//! historical behaviours and Apache Kafka. Where Kafka itself does not keep a rule, a named
//! [`Exemption`](retrial_plan::Exemption) waives single violations, and each use is counted.
//!
//! Not checked: offsets across the recreation of a topic, the high watermarks and epochs of a partition with a single replica,
//! and batches that compaction has rewritten or a leader has deleted.

mod exemptions;
mod invariants;
mod protocol;
mod replicas;
#[cfg(test)]
mod tests;
mod violation;

pub use exemptions::{may_forget_producer, stale_commit, unassigned};
pub use invariants::{Broken, Invariants};
pub use protocol::{above_high_watermark, deleted_too_early, refused_marker};
pub use replicas::{
    Invariant, InvariantViolation, LostByElection, METADATA, Replicas, lost_by_election,
};
pub use violation::{Breaches, Evidence, Reason, Violation, at, ranges};
