//! Real programs on the machines of a trial, in place of simulated clients.
//!
//! `process/kernel` runs a program in the trial's time. What it says to brokers becomes the events of a client (`wire`),
//! and what it prints shows what it has done (`effects`).

mod effects;
mod folder;
pub mod java;
mod machine;
mod printed;
mod probe;

pub use folder::Folders;
pub use machine::{Watches, add_programs};
pub use printed::{Complaints, Lines};
pub use probe::{Probe, Probes, Target, TimedWait};
