//! Follows replication and the quorum through a history, and checks the invariants at each event.
//!
//! For each partition, [`Replicas`] tracks every replica's log, and the batches that leaders have exposed as committed.
//! Everything else comes from the model. The metadata log is a partition like any other, except that its
//! records are committed by a majority of the voters instead of the ISR. Each violation names its cause, and has an
//! exemption if a setting permits it or there were more faults than Kafka tolerates.
//!
//! | module | purpose |
//! |---|---|
//! | `invariant` | the list of invariants |
//! | `model`, `partition`, `log` | the contents of the logs, and how events update them |
//! | `view` | leaders, ISRs, roles and machines, as the model has them before an event |
//! | `checks`, `producers`, `heal` | the checks: at each change, after producer state is rebuilt, and at the end |
//! | `losses`, `historical_bugs` | the causes and exemptions of violations |
//! | `divergence`, `elections` | evidence for diverged logs, and for records lost in an election |

mod checks;
mod divergence;
mod elections;
mod heal;
mod historical_bugs;
mod invariant;
mod log;
mod losses;
mod model;
mod partition;
mod producers;
mod view;

pub use elections::LostByElection;
pub use invariant::{Invariant, InvariantViolation};
pub use model::Replicas;
