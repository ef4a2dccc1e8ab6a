//! The self-test of Retrial's own brokers and simulated clients: invariants that Kafka maintains whatever the
//! application does.
//!
//! | module | checks | a violation |
//! |---|---|---|
//! | `replicas` | replication and the quorum, at each event | ends the trial as broken |
//! | `protocol` | coordinators, responses, polls and the final logs | violates `protocol-conformance`, and is the cause of what follows |
//! | `protocol/hangs` | that a stalled trial has a reason to stall | ends the trial without progress |
//!
//! `invariants` is the entry point, `exemptions` decides where the shared exemptions apply, and `violation` defines
//! violations and their evidence.
//!
//! Everything is decided from the model, independently of diagnosis and of other verdicts. The checks stay enabled with
//! real programs, historical bugs and Apache Kafka. Where Kafka itself does not maintain an invariant, a named
//! [`Exemption`](retrial_plan::Exemption) waives individual violations, and each use is counted.
//!
//! Not checked: offsets across the recreation of a topic, the high watermarks and epochs of a partition with a single
//! replica, and batches that compaction has rewritten or a leader has deleted.

mod exemptions;
mod invariants;
mod protocol;
mod replicas;
#[cfg(test)]
mod tests;
mod violation;

pub use exemptions::{of_unfenced_append, stale_commit, unassigned};
pub use invariants::{BrokenInvariant, Invariants};
pub use protocol::{above_high_watermark, deleted_too_early, rejected_marker};
pub use replicas::{Invariant, InvariantViolation, LostByElection, Replicas};
pub use violation::{Advice, Evidence, GroupedViolations, Reason, Violation, at, ranges};
