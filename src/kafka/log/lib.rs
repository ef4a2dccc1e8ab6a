//! The on-disk log of one partition: segments, indexes, leader epochs, producer state and recovery.
//!
//! File formats and names are Kafka's, so either implementation can read the other's files. A log is a plain value
//! without tasks, locks or clocks. The broker passes in the time, and performs the syncs ([`PendingFlush`]) without
//! holding the log. As in Kafka, appends go to the page cache and are durable only after a flush: durability comes from
//! replication.
//!
//! Start with [`Log`], the counterpart of Kafka's `UnifiedLog`.
//!
//! | module | contents |
//! |---|---|
//! | `partition_log` | [`Log`]: its state, accessors and invariants |
//! | `check`, `append` | batch validation; offset assignment and segment rolling |
//! | `read` | reads by offset and lookups by timestamp |
//! | `flush` | syncs and the recovery point |
//! | `truncate`, `retention`, `clean` | truncation; deletion by time and size; compaction |
//! | `loader` | opening a log, and crash recovery |
//! | `segment`, `scan` | one segment; iteration over its batches |
//! | `index`, `transaction_index` | the offset, time and aborted-transaction indexes |
//! | `epochs`, `checkpoint` | the leader epoch cache; checkpoint files |
//! | `producers`, `snapshot` | producer state for idempotence, and its snapshot files |
//! | `transactions`, `verification` | the last stable offset; transaction verification (KIP-890) |
//! | `error` | errors, with their Kafka error codes |

mod append;
mod check;
mod checkpoint;
mod clean;
mod epochs;
mod error;
mod flush;
mod index;
mod loader;
mod partition_log;
mod prelude;
mod producers;
mod read;
mod retention;
mod scan;
mod segment;
mod snapshot;
#[cfg(test)]
mod tests;
mod transaction_index;
mod transactions;
mod truncate;
mod verification;

use retrial_historical_bugs::log as policy;

pub use append::{AppendInfo, AppendOrigin, Outcome};
pub use check::CheckedBatch;
pub use checkpoint::{
    CheckpointError, id_from_text, id_to_text, load_offsets, load_partition_metadata, read_text,
    store_offsets, store_partition_metadata, write_atomically,
};
pub use clean::{Cleanable, Cleaned, CleanerLimits, Cleaning, Step, discard_cleaned};
pub use error::{AppendError, LogError, ReadError};
pub use flush::PendingFlush;
pub use loader::Recovery;
pub use partition_log::{Log, OpenOptions, Shutdown};
#[cfg(test)]
pub(crate) use policy::DuplicateWindow;
#[cfg(test)]
pub(crate) use policy::EpochCheckpointFsync;
#[cfg(test)]
pub(crate) use policy::FirstSequenceOnEmptyState;
#[cfg(test)]
pub(crate) use policy::HighWatermarkCheckpoint;
pub use policy::LogPolicy;
#[cfg(test)]
pub(crate) use policy::ProducerStateRetention;
#[cfg(test)]
pub(crate) use policy::SegmentDirFsync;
pub use policy::TransactionVerification;
pub use producers::ActiveProducer;
pub use read::{FoundOffset, MinOneMessage, Slice, TimestampQuery};
pub use segment::TruncatedTail;
pub use transaction_index::AbortedTransaction;
pub use verification::VerificationGuard;
