//! Deterministic simulation testing for Kafka and its clients.
//!
//! Brokers, producers and consumer groups run inside one seeded, single-threaded simulation with a
//! virtual disk, clock and network. A seed decides every delay, crash and rebalance, so a run can be
//! repeated exactly; checkers read the history and report which delivery guarantees held.
//!
//! Each directory below `src` that has a `Cargo.toml` is a crate, so the compiler enforces the layering. This crate
//! only re-exports them.
//!
//! In this example a leader crashes after acknowledging writes with `acks=1`, and a checker reports the lost records:
//!
//! ```
//! use retrial::testbed::{scenario::Scenario, trial::run_trial};
//!
//! let file = "scenarios/lessons/20-acks-1-leader-loss.scenario.toml";
//! let text = std::fs::read_to_string(file).unwrap();
//! let scenario = Scenario::load("lesson 20", file, &text, &[]).unwrap();
//! let trial = run_trial(&scenario.plan, None, 1);
//! assert!(trial.passed());
//! for result in &trial.expectation_results {
//!     println!("{}", result.actual); // violated: orders-0@10..24 (truncated-after-election)
//! }
//! ```
//!
//! | crate | purpose | depends on |
//! |---|---|---|
//! | [`mod@env`] | the environment: clock, network, disk, tasks, randomness, as traits | nothing |
//! | [`real`] | `env` implemented with tokio and `std::fs` | `env` |
//! | [`sim`] | `env` implemented by a simulated world, which knows nothing of Kafka | `env` |
//! | [`kafka`] | the system under test, which cannot tell whether it is simulated | `env` |
//! | [`testbed`] | drives and judges: scenario, plan, trial, history, checkers, report | `sim`, `kafka` |
//! | [`cli`] | the command line: one file per command | `testbed`, `kafka::broker`, `real` |
//!
//! To read in order: [`mod@env`], [`kafka`], [`sim`], [`testbed`]. `ARCHITECTURE.md` explains the design.

pub use retrial_cli as cli;
pub use retrial_env as env;
pub use retrial_real as real;
pub use retrial_sim as sim;

/// The system under test: Kafka's broker and clients, and the parts they are made of.
pub mod kafka {
    pub use retrial_broker as broker;
    pub use retrial_client as client;
    pub use retrial_config as config;
    pub use retrial_historical_bugs as historical_bugs;
    pub use retrial_log as log;
    pub use retrial_protocol as protocol;
    pub use retrial_types as types;
}

/// From a scenario file or a seed to a verdict with its evidence.
///
/// `scenario` (or a campaign) makes a [`Plan`](retrial_plan::Plan); [`run_trial`](retrial_trial::run_trial) plays it in a simulated world and records a
/// [`History`](retrial_history::History); `checker` reads the history, and nothing else, and gives verdicts; `report` shows them.
pub mod testbed {
    pub use retrial_checker as checker;
    pub use retrial_history as history;
    pub use retrial_plan as plan;
    pub use retrial_report as report;
    pub use retrial_scenario as scenario;
    pub use retrial_trial as trial;
}
