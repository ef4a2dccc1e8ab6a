//! Runs Apache Kafka's own brokers and controllers on the machines of a trial.
//!
//! Each is an unmodified JVM on the simulated kernel. Its internal events are inferred from its traffic and its files.
//! The files are scanned before each send, so the history records an append before any client can learn of it.
//!
//! `release.rs` prepares a release once: its jars, a formatted log directory and a class archive. Log directories are always on the
//! simulated disk. `README.md` lists what cannot be observed.

mod coordinator_logs;
mod coordinators;
mod logs;
mod metadata;
mod node;
mod operator;
mod rejections;
mod release;
mod requests;
mod settings;
mod share_messages;
#[cfg(test)]
mod share_tests;
mod shares;
#[cfg(test)]
mod tests;
mod watch;

pub use node::{Apache, add_apache_kafka};
pub use release::Release;
