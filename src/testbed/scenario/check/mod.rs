//! Validates a plan before it runs: value ranges, references, and configurations that Kafka would reject.

mod apache;
mod behaviour;
mod clients;
mod cluster;
mod expectations;
mod names;
pub(crate) mod programs;
mod references;
mod settings;
mod shares;
mod spot;
mod steps;
mod transactions;
mod whole;

pub(super) use behaviour::behaviour;
pub(super) use names::Names;
pub(super) use whole::{cluster_settings, plan};
