//! This node's replica of the metadata log: the I/O around the sans-io Raft core in `kafka/raft`.
//!
//! One task (`task`) feeds inputs to the core and executes its effects in order. One task per other voter (`peers`)
//! sends the requests. Handlers enqueue requests and wait for the responses. The active controller runs in the same
//! task, because its records must be appended at exactly the offsets that it assigned.
//!
//! Departure from Kafka, which has separate Raft and controller threads: here both block only on writes of
//! `quorum-state`.

pub(crate) mod active_controller;
pub(crate) mod disk;
pub(crate) mod handle;
pub(crate) mod maintenance;
pub(crate) mod peers;
pub(crate) mod reconcile;
pub(crate) mod snapshots;
pub(crate) mod task;
