//! Real programs on the machines of a trial, in place of simulated clients.
//!
//! `retrial_kernel` runs a program in virtual time. `retrial_wire` turns its Kafka traffic into client events, and
//! `retrial_effects` infers from its output which records it has processed.

mod command;
mod directories;
mod disk;
mod effects;
mod follower;
mod input;
pub mod java;
mod machine;
mod network;
mod own_files;
mod printed;
mod probe;
mod set;
mod trust;

pub use command::run_command;
pub use directories::TrialDirectories;
pub use machine::{ProgramObservers, RealProgram};
pub(crate) use network::with_host_names;
pub use printed::{Lines, StderrTail};
pub use probe::{Observations, Probe, Probes, Target, TimedWait, is_kafka_port};
pub use set::{Programs, RowsEffect};
