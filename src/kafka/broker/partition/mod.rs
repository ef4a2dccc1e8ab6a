//! One partition: its log and its replica under one lock, and the requests that wait for it.

pub(crate) mod change_list;
pub(crate) mod error_codes;
pub(crate) mod idle;
pub(crate) mod isr_changes;
pub(crate) mod log_view;
#[expect(clippy::module_inception, reason = "the module is named after its main type")]
pub(crate) mod partition;
pub(crate) mod partitions;
pub(crate) mod read;
pub(crate) mod replica_effects;
pub(crate) mod shared;
pub(crate) mod wait;
