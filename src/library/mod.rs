//! The public library. It is a front end like the command line, over the same loader, runner and shrinker.
//!
//! | module | contents |
//! |---|---|
//! | `calls` | a [`Sim`] as the list of the calls that have built it |
//! | `sim`, `code`, `program` | its methods for the plan, for code in the process, and for real processes |
//! | `load` | turns those calls into a scenario |
//! | `run` | the result of one trial |
//! | `check` | runs many seeds |
//! | `tallies` | judges the seeds of a check together |
//! | `explain`, `paste` | shrink and describe a failure; write its trial as Rust |
//! | `environment`, `regressions` | the test's name, its seeds and its log; its regression file |
//!
//! A `Program` is only keys of the scenario, and a function in the process is in `Plan::code`, which no file has. Its outputs
//! record the same events as those of a real program, so the same guarantees judge both.

#![allow(clippy::disallowed_methods, reason = "it reads files and variables outside of trials")]

mod calls;
mod check;
mod code;
mod environment;
mod explain;
mod load;
mod paste;
#[cfg(feature = "programs")]
mod program;
mod regressions;
mod run;
mod sim;
mod tallies;

pub use calls::{Effect, Sim};
pub use check::{Stats, campaigns, check_campaign, check_strategy};
pub use environment::seeds;
#[cfg(feature = "programs")]
pub use program::{Program, processed};
pub use run::Run;
