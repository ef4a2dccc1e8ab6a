//! Real clients and servers on the machines of a trial.
//!
//! `retrial_kernel` runs a program in virtual time, and `retrial_wire` turns its Kafka traffic into client events. This
//! crate records those and the program's inputs, and shows what it writes to `retrial_sinks`.
//!
//! | module | contents |
//! |---|---|
//! | `runner` | runs a trial with them, its set-up commands and its serial runs; decides how long it waits for them |
//! | `languages` | the parsers that scenario files need |
//! | `set`, `servers` | install the plan's clients and servers |
//! | `machine` | runs and observes one program |
//! | `disk`, `own_files` | decide which disk and which files it gets |
//! | `exchanges` | its requests to peers other than brokers, and their responses |
//! | `probe` | what it waits for, and whom it fails to reach |
//! | `inspection` | its stacks, in a trial that is run again for them |
//! | `handshake`, `catch_all` | the protocols of its peers, while its scenario is being discovered |
//! | `security`, `trust` | TLS and SASL on its connections |
//! | `caller` | simulated HTTP clients that call it |
//! | `state` | runs the queries and commands of expectations |
//! | `error` | why a program cannot be installed |
//!
//! # A real program
//!
//! 1. `retrial_trap` starts it with a seccomp filter, and replaces the vDSO's clock functions. When all of its threads are blocked,
//!    the simulation continues.
//! 2. `retrial_wire` decodes its Kafka traffic. Where it would have to guess, it records `Uncertain`, and the dependent verdicts
//!    are unknown.
//! 3. The records that it receives, and the requests of a caller, are recorded as inputs. A request to a peer that no sink
//!    understands is an output with unknown content.
//! 4. Unless its contract is saved, `runner/serial.rs` makes two serial runs, once for all seeds and faults, and `retrial_propose`
//!    writes one.
//!
//! With `[security]`, the program's end of each connection answers the TLS and SASL handshakes, with constant keys and nonces, and
//! passes plaintext on. The commands of `[setup]` are the only client of a trial of their own (`runner/snapshot.rs`), and all other
//! trials begin with copies of its directories.

mod caller;
mod catch_all;
mod disk;
mod error;
mod exchanges;
mod handshake;
mod inspection;
mod languages;
mod machine;
mod own_files;
mod probe;
mod runner;
mod security;
mod servers;
mod set;
mod state;
#[cfg(test)]
mod tests;
mod trust;

pub use caller::{PlannedRequest, add_callers};
pub use handshake::{Handshake, Protocol};
pub use inspection::{Inspected, Inspection, Inspector, is_request};
pub use probe::{Observations, Probe, Probes, Target, TimedWait, is_kafka_port};
pub use retrial_apache::Release;
pub use retrial_kernel::allow_unconfined;
pub use retrial_processes::check_host;
pub use retrial_sinks::find_migrations;
pub use retrial_wire::CreatedTopic;
pub use runner::{
    Deadline, TRAINING_RECORDS, install, keys_and_partitions, run_discovery, run_inspected,
    run_observed, setup_of, simulated_time,
};
pub use servers::Servers;
pub use set::Programs;
pub use state::read_state;
