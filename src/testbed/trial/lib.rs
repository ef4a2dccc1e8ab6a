//! Runs one trial from plan to verdicts: the cluster, its clients and the injected faults.
//!
//! [`run_trial`] runs one plan with one seed, and [`sweep`] runs many on several threads.
//!
//! | module | contents |
//! |---|---|
//! | `runner` | sets up the simulation and drives its phases: load, heal, drain and check; runs the set-up commands and the serial runs of real programs |
//! | `workload` | simulated producers, consumers and admin operations; detects when a trial is quiescent |
//! | `nemesis` | executes the plan's steps: injects and heals faults |
//! | `watch` | matches events against the triggers of steps |
//! | `acts` | reads events as kinds of action, with their actor and peer |

mod acts;
mod nemesis;
mod runner;
mod watch;
mod workload;

pub use acts::{ActKind, Acts};
pub use retrial_apache::Release;
pub use retrial_kernel::allow_unconfined;
pub use retrial_machines::check_host;
pub use retrial_programs::{Handshake, Observations, Protocol};
pub use retrial_sinks::find_migrations;
pub use runner::{
    Job, TRAINING_RECORDS, run_discovery, run_inspected, run_observed, run_traced, run_trial,
    run_trial_with_messages, setup_of, sweep, without_faults,
};
pub use watch::{Occurrence, occurrences};
pub use workload::keys_and_partitions;
