//! Draws each kind of work in a storm of short faults (`gusts`), with short timeouts and small segments.
//!
//! Replicas that have truncated, recovered or compacted their logs soon lead again, and groups that begin late read these
//! logs from their start.

mod logs;
mod members;
mod parts;
mod table;
mod transactions;

pub(crate) use table::STORMS;
