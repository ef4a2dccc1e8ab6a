//! This node's view of the cluster metadata: the log, its image, snapshots and subscribers.

pub(crate) mod features;
pub(crate) mod log;
pub(crate) mod record_events;
pub(crate) mod snapshot_file;
pub(crate) mod snapshot_schedule;
pub(crate) mod store;
pub(crate) mod subscriber;
