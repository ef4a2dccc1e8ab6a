//! Replication: creating and deleting replicas as the metadata changes, fetching from leaders, and changing ISRs.

pub(crate) mod alter_partition;
pub(crate) mod assignments;
pub(crate) mod deletion;
pub(crate) mod fetch_session;
pub(crate) mod fetcher;
mod followed;
pub(crate) mod isr_checks;
pub(crate) mod replicas;
