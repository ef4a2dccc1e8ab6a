//! The stress campaigns: each kind of workload under a rapid sequence of short faults (`fault_patterns`), with short timeouts
//! and small segments.
//!
//! Replicas that have truncated, recovered or compacted their logs soon lead again, and groups that start late read
//! these logs from the beginning.

mod logs;
mod members;
mod parts;
mod table;
mod transactions;

pub(crate) use table::STRESS_CAMPAIGNS;
