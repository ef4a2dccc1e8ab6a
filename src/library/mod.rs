//! The public library. It is a front end like the command line, over the same loader, runner and shrinker.
//!
//! | module | contents |
//! |---|---|
//! | `sim` | the builder, which writes a scenario file |
//! | `run` | the result of one trial |
//! | `check` | runs many seeds, and shrinks and reports a failure |
//! | `tallies` | judges the seeds of a check together |
//! | `environment` | the test's name, its seeds, its regression file and its log |

#![allow(clippy::disallowed_methods, reason = "it reads files and variables outside of trials")]

mod check;
mod environment;
mod run;
mod sim;
mod tallies;

pub use check::{Stats, campaigns, check_campaign, check_strategy};
pub use environment::seeds;
pub use run::Run;
pub use sim::Sim;
