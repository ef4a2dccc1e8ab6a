//! The producer: partitioning, batching, sequence numbers, retries (`KafkaProducer` and its internals).
//!
//! [`Producer`] appends to the accumulator; one task turns batches into requests. The logic is in types that never
//! block:
//! - the accumulator decides which batches are due;
//! - `idempotence` assigns sequence numbers;
//! - `batches` handles Produce responses;
//! - `transactions` decides what a transactional producer may do, and when its batches may be sent.

mod accumulator;
mod api;
mod batch;
mod batches;
mod delivery;
mod idempotence;
mod incomplete;
mod partitioner;
mod producer_id;
mod record;
mod responses;
mod sender;
mod transactions;
mod waiters;

#[cfg(test)]
mod tests;

pub use api::Producer;
pub use delivery::{AppendOutcome, RecordMetadata, SendError};
pub use partitioner::partition_for_key;
pub use record::ProducerRecord;
