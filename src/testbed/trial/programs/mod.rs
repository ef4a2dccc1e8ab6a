//! Real programs on the machines of a trial, in place of simulated clients.
//!
//! `retrial_kernel` runs a program in virtual time. `retrial_wire` turns its Kafka traffic into client events, and
//! `retrial_effects` infers from its output which records it has processed.

mod directories;
mod disk;
mod effects;
pub mod java;
mod machine;
mod own_files;
mod printed;
mod probe;

pub use directories::TrialDirectories;
pub use machine::{ProgramObservers, add_programs};
pub use printed::{Lines, StderrTail};
pub use probe::{Probe, Probes, Target, TimedWait};
