//! Writes histories as text, for the tests of the crates that read histories.

// A wrong line is a mistake of the test that wrote it, so it panics.
#![allow(clippy::unwrap_used)]

mod programs;
mod replicas;
mod script;
mod shares;
mod transactions;

pub use script::history_of;
