//! Runs Apache Kafka's own brokers and controllers on the machines of a trial.
//!
//! Each is an unchanged JVM, whose system calls `process/kernel` answers in the time of the trial. What happens inside is
//! read from its files, each time it sends something: so the history knows of an append before a client can.

mod coordinators;
mod decisions;
mod logs;
mod metadata;
mod node;
mod operator;
mod refusals;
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

pub use logs::overwrite;
pub use node::{Apache, add_apache_kafka};
pub use release::Release;
