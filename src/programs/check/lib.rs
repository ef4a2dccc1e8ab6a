//! The search behind `retrial check`: finds the delivery semantics of a program by doing to it what production does.
//!
//! A trial without faults is the *reference*. It has hundreds of actions, but only a few kinds, and each kind is a *point*.
//! The *space* lists the faults, with the points at which each matters. A *round* sends some input, injects one fault at one
//! point, and then sends fresh input. A *pair* adds a second fault at a point that only the first one reaches. One trial runs
//! many rounds, and only a round that fails is repeated alone.
//!
//! | module | contents |
//! |---|---|
//! | `expectations` | the `[[expect]]` tables that `--write` adds to it |
//! | `space`, `faults` | the table of faults, and the steps of each |
//! | `options`, `claims`, `outputs` | what each round is checked for, and what is not judged |
//! | `contracts`, `questions` | gets the contracts, and collects what their owner has to decide |
//! | `stage`, `reference`, `points` | the plan without faults, its trial, and the kinds of action in it |
//! | `planning`, `rounds` | generates rounds, and packs them into trials |
//! | `occurrences` | counts how often each sample reaches each point, and aims a fault at each time |
//! | `attempt`, `verdicts`, `search` | runs one trial, and assigns its verdicts to its rounds; runs all of them |
//! | `ledger` | keeps the result of every round |
//! | `blame`, `reduce` | the faults behind a finding; makes its trial minimal, and measures its failure rate |
//! | `outcome`, `accept`, `coverage` | groups the results, and sets the known findings apart |
//! | `report`, `matrix`, `topology`, `terminal` | builds the public `CheckReport`, and renders it as text |
//! | `merge` | merges the reports of shards |
//!
//! A serial run that differs from its contract ends the check. The next round begins only when the last has left nothing that a
//! further fault could hide. Each violation, question and unknown verdict belongs to one round, and a claim has the worst of those.
//! The terminal, the page, JUnit and JSON are all rendered from the `CheckReport`.
//!
//! `README.md` has the rules of the search. `RETRIAL_LOG=retrial_check=debug` lists each round and trial.

mod accept;
mod attempt;
mod blame;
mod claims;
mod contracts;
mod coverage;
mod error;
mod expectations;
mod faults;
mod ledger;
pub mod locate;
mod matrix;
mod merge;
mod occurrences;
mod options;
mod outcome;
mod outputs;
mod planning;
mod points;
mod questions;
mod reduce;
mod reference;
mod report;
mod rounds;
mod search;
mod space;
mod stage;
mod terminal;
#[cfg(test)]
mod tests;
mod topology;
mod verdicts;

pub use claims::Semantics;
pub use contracts::propose;
pub use error::CheckError;
pub use expectations::expectations;
pub use merge::merge;
pub use options::{Options, Requirement};
pub use outcome::Outcome;
pub use report::describe;
pub use search::{Progress, check};
pub use space::Fault;
pub use terminal::text;

/// What discovery needs in order to run trials like those of a check.
pub mod trials {
    pub use crate::faults::step;
    pub use crate::outputs::is_internal;
    pub use crate::points::activities;
    pub use crate::stage::{BACKOFF, Serial, economise, paced, unclaimed_plan};
}
