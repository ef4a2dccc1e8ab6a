//! The state of share groups (KIP-932): which records of a partition a group has finished, and how often it got the
//! others.
//!
//! A *share partition* is one partition as one share group sees it. The partition's leader keeps it in memory as a
//! [`SharePartition`], with the locks of the members. It stores each end of a delivery with a [`ShareCoordinator`], which
//! keeps one partition of `__share_group_state`. Locks are not stored, so a new leader delivers their records again.
//! The members of a group are the group coordinator's matter (`group::share`).
//!
//! Read in this order: `state`, `partition`, `acquire`, `coordinator`, `records`.

mod acquire;
mod coordinator;
mod partition;
mod records;
mod state;
#[cfg(test)]
pub(crate) mod tests;

pub use acquire::{LogBatch, Wish};
pub use coordinator::{Pruning, ShareCoordinator, StateOperation, StateResult};
pub use partition::{Acknowledgement, Holder, SharePartition, WriteToken};
pub use state::{ACKNOWLEDGED, AVAILABLE, ShareKey, ShareState, StateBatch};
