//! Runs one trial from a plan and a seed to its verdicts, or many trials in parallel.

mod attribute;
mod chaos;
#[cfg(test)]
mod chaos_tests;
mod drive;
mod links;
mod memo;
mod messages;
mod moments;
mod planted;
mod run;
mod serial;
mod setup;
mod snapshot;
#[cfg(test)]
mod step_tests;
mod sweep;
#[cfg(test)]
mod tests;

pub use run::{
    run_discovery, run_inspected, run_observed, run_traced, run_trial, run_trial_with_messages,
    setup_of, without_faults,
};
pub use serial::TRAINING_RECORDS;
pub use sweep::{Job, sweep};
