//! Log compaction: retains the latest record of each key, at its original offset.
//!
//! Modelled on Kafka's `LogCleaner` and `Cleaner`. A cleaning ([`Cleaning`]) has three phases:
//!
//! 1. Map each key in the dirty section (appended since the last cleaning) to its latest offset.
//! 2. Copy all segments up to the end of that section, dropping superseded records.
//! 3. Swap the copies in, one by one. `swap.rs` also completes a swap that a crash interrupted.
//!
//! `plan.rs` decides whether a log is worth cleaning. The broker drives a cleaning step by step and performs the syncs.
//!
//! Records of aborted transactions are removed. A marker is retained while any batch of its transaction remains, and
//! then for `delete.retention.ms`, because a slow consumer may already have read those batches. Nothing at or after the
//! last stable offset is cleaned.
//!
//! Departure from Kafka: `cleaning.rs` retains more empty batches.

mod cleaning;
mod filter;
mod offset_map;
mod plan;
mod swap;
mod transactions;

pub use cleaning::{CleanerLimits, Cleaning, Step};
pub use plan::Cleanable;
pub(super) use swap::finish_interrupted;
pub use swap::{Cleaned, discard_cleaned};
