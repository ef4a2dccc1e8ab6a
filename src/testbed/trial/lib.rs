//! Runs one trial from plan to verdicts: the cluster, its clients and the injected faults.
//!
//! [`run_trial`] runs one plan with one seed, and [`sweep`] runs many on several threads.
//!
//! | module | contents |
//! |---|---|
//! | `runner` | sets up the simulation and drives its phases: load, heal, drain and check |
//! | `workload` | simulated producers, consumers and admin operations; detects when a trial is quiescent |
//! | `nemesis` | executes the plan's steps: injects and heals faults |
//! | `watch` | matches events against the triggers of steps |
//! | `acts` | reads events as kinds of action, with their actor and peer |
//!
//! # A fault
//!
//! 1. A scenario or a campaign provides a plan with steps. `runner/chaos.rs` turns `[chaos]` into steps, with the help of dry runs.
//! 2. The nemesis sees each event as it is recorded, and executes a matching step before anything else happens. Of two faults that
//!    overlap, neither ends the other (`nemesis/lasting.rs`).
//! 3. The simulator stops a machine, drops a link's packets or fails a write. The node sees an `io::Error`, a timeout, or nothing
//!    ever again.
//!
//! The runner's own state is its deadlines, the faults that it has injected, and the counts of its triggers. It queries the model
//! to resolve roles and to decide when a phase ends. For what the history does not show, it asks the simulation: the timers and
//! open requests of real programs, and the transaction markers on a leader's disk.

mod acts;
mod nemesis;
mod runner;
mod watch;
mod workload;

pub use acts::{ActKind, Acts};
pub use runner::{
    Job, run_traced, run_trial, run_trial_with_messages, run_trial_with_verdicts, sweep,
    without_faults,
};
pub use watch::{Occurrence, occurrences};
pub use workload::user;

/// How real programs and Apache Kafka plug into a trial.
///
/// A plan that [needs](retrial_plan::Plan::needs_host) them is passed to the function in [`HOST`](plugin::HOST). That adds its
/// machines, and runs a [`Driver`](plugin::Driver) within [`simulate`](plugin::simulate). The driver consults a
/// [`Host`](plugin::Host) about its phases, and the workload consults [`RealClients`](plugin::RealClients). The defaults of both
/// traits describe a trial in which everything is simulated.
pub mod plugin {
    pub use crate::runner::{
        CLUSTER_HEALS_WITHIN, CLUSTER_STARTS_WITHIN, Driven, Driver, Ended, HOST, Host, NO_HOST,
        POLL_INTERVAL, Recording, broker_config, expand, longest_session, on_new_thread, setup,
        simulate,
    };
    pub use crate::workload::{Account, Progress, RealClients, Schedule, header};
}
