//! The transactions of a producer (`TransactionManager`).
//!
//! [`Transactions`] is a state machine without I/O, except that it sends its requests itself. It has at most one
//! request in flight, and batches wait meanwhile, as in Kafka. The producer's methods are in `api.rs`.
//!
//! There are two protocols, and the cluster's feature `transaction.version` decides between them (KIP-890):
//!
//! | | version 1 | version 2 |
//! |---|---|---|
//! | partitions join the transaction | by AddPartitionsToTxn, before their first batch is sent | by Produce |
//! | a group's offsets join it | by AddOffsetsToTxn | by TxnOffsetCommit |
//! | the epoch is bumped | after an abortable error, by InitProducerId | after each transaction, by EndTxn |

mod api;
mod calls;
mod machine;
mod queue;
mod reaction;
mod requests;
mod state;
#[cfg(test)]
mod tests;

pub(crate) use machine::Transactions;
