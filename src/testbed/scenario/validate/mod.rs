//! Validates a plan before it runs: value ranges, references, and configurations that Kafka would reject.

mod apache;
mod callers;
mod clients;
mod cluster;
mod contract;
mod cursor;
mod expectations;
mod historical_bugs;
mod hosts;
mod names;
mod payloads;
pub(crate) mod programs;
mod record_bytes;
mod references;
mod servers;
mod services;
mod settings;
mod shares;
mod starts;
mod steps;
mod top_level;
mod transactions;

pub(super) use historical_bugs::historical_bugs;
pub(super) use names::Names;
pub(super) use payloads::payloads;
pub(super) use top_level::{cluster_settings, plan};
