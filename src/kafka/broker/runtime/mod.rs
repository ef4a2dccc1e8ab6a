//! Async building blocks for all components of a node. Nothing here depends on Kafka.

pub(crate) mod disk_queue;
#[expect(clippy::module_inception, reason = "the module is named after its main type")]
pub(crate) mod runtime;
pub(crate) mod shutdown;
pub(crate) mod signal;
pub(crate) mod timers;
pub(crate) mod waiters;
pub(crate) mod yielding;
