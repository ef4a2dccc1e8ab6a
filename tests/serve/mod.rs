//! `retrial serve` through its binary: signals, directories, startup errors, and the data after a restart. The
//! operating system chooses the ports. Tests wait for output of the process, never for a fixed time.

pub mod client;
mod lifecycle;
pub mod process;
mod properties;
mod separate_processes;
mod startup_errors;
