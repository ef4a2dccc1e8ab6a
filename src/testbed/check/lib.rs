//! The search behind `retrial check`: finds the delivery semantics of a program by injecting a fault at each kind of its
//! actions.
//!
//! A trial without faults is the *reference*. It has hundreds of actions, but only a few kinds. A *point* is the moment
//! before or after one action of each kind. Each *attempt* injects one fault at one point. Trials are deterministic, so an
//! attempt's own history has points too, and a *pair* adds a second fault at one of those.
//!
//! | module | contents |
//! |---|---|
//! | `discover` | writes a scenario for a command line, from what the program does |
//! | `claims` | what each trial is checked for |
//! | `outputs` | the outputs and peers that are not judged, and when they keep a check from passing |
//! | `points` | the actions of a trial, and the points around them |
//! | `faults` | the faults for each kind of point, as steps |
//! | `attempt` | the options, and what is kept of each trial |
//! | `search` | runs the reference, the single faults and the pairs |
//! | `outcome` | groups the results by claim and cause |
//! | `report` | renders them as text and as scenario files |

mod attempt;
mod claims;
mod discover;
mod faults;
mod outcome;
mod outputs;
mod points;
mod report;
mod search;
#[cfg(test)]
mod tests;

pub use attempt::Options;
pub use claims::Semantics;
pub use discover::{Program, discover};
pub use outcome::{Outcome, Status};
pub use report::{ClaimReport, FINDING_HEADER, describe};
pub use search::check;
