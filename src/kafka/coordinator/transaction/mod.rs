//! The transaction coordinator, sans-io.
//!
//! A [`TransactionCoordinator`] keeps the transactional ids of one partition of `__transaction_state`. It follows Kafka
//! 4.4's `TransactionCoordinator`, `TransactionStateManager` and `TransactionMarkerChannelManager`.
//!
//! The states of a transactional id: `Empty` -> `Ongoing` (partitions were added) -> `PrepareCommit` or `PrepareAbort`
//! (the outcome is durable, and markers are being written) -> `CompleteCommit` or `CompleteAbort`, and back to
//! `Ongoing`. A new producer with the same id aborts an open transaction, and waits for it to complete.
//!
//! **Durability.** A new state is first appended to the log (`Effect::Append`). It takes effect when the broker reports
//! the append as committed. Until then, other requests for this id get CONCURRENT_TRANSACTIONS. A coordinator that
//! loads the log resumes writing the markers of prepared transactions.
//!
//! **Two protocols.** Before `transaction.version` 2 a producer keeps its epoch until another one fences it. Since then
//! each end of a transaction increments the epoch, so that a late request cannot affect the next transaction (KIP-890).
//!
//! Read in this order: `metadata` (the states), `coordinator` (appends and deadlines), `init`, `partitions`, `end`,
//! `markers`, `expiration`.

mod admin;
mod coordinator;
mod effect;
mod end;
mod events;
mod expiration;
mod init;
mod markers;
mod metadata;
mod partitions;
mod records;
mod state;

#[cfg(test)]
mod tests;

use retrial_historical_bugs::transaction as policy;

pub use admin::TransactionFilter;
pub use coordinator::{ProducerIdSource, TransactionCoordinator};
pub use effect::{MarkersToSend, TransactionResponse};
pub use policy::{OffsetFetch, TransactionPolicy, TransactionVersion};
pub use records::decided;
