//! The delivery state of share groups (KIP-932): which records of a partition a group has finished, and the delivery
//! counts of the others.
//!
//! A *share partition* is one partition as one share group sees it. The partition's leader keeps it in memory as a
//! [`SharePartition`], including the members' acquisition locks. It persists the outcome of each delivery through a
//! [`ShareCoordinator`], which owns one partition of `__share_group_state`. Locks are not persisted, so a new leader
//! redelivers the locked records. Membership is handled by the group coordinator (`group::share`).
//!
//! Read in this order: `state` (the durable state), `partition` and `acquire` (the leader's side), `coordinator` and
//! `records` (persistence).

mod acquire;
mod coordinator;
mod partition;
mod records;
mod state;
#[cfg(test)]
pub(crate) mod tests;

pub use acquire::{AcquireLimit, LogBatch};
pub use coordinator::{Pruning, ShareCoordinator, StateOperation, StateResult};
pub use partition::{Acknowledgement, Holder, SharePartition, WriteToken};
pub use state::{ACKNOWLEDGED, AVAILABLE, ShareKey, ShareState, StateBatch};
