//! Runs the trials that have real programs, through [`retrial_trial::plugin`].

mod attribute;
mod corpus;
mod drive;
mod memo;
mod planted;
mod run;
mod serial;
mod snapshot;
mod waiting;
mod watch;

pub use planted::keys_and_partitions;
pub use run::{install, run_discovery, run_inspected, run_observed, setup_of};
pub use serial::TRAINING_RECORDS;
pub use watch::{Deadline, simulated_time};
