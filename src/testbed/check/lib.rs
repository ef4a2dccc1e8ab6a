//! The search behind `retrial check`: finds the delivery semantics of a program by doing to it what production does.
//!
//! A trial without faults is the *reference*. It has hundreds of actions, but only a few kinds, and each kind is a *point*.
//! The *space* lists the faults, with the points at which each matters. A *round* sends some input, injects one fault at one
//! point, and then sends fresh input. A *pair* adds a second fault at a point that only the first one reaches. One trial runs
//! many rounds, and only a round that fails is repeated alone.
//!
//! | module | contents |
//! |---|---|
//! | `discover` | writes a scenario for a command line, from what the program does |
//! | `space`, `faults` | the table of faults, and the steps of each |
//! | `options`, `claims`, `outputs` | what each round is checked for, and what is not judged |
//! | `stage`, `reference`, `points` | the plan without faults, its trial, and the kinds of action in it |
//! | `planning`, `rounds` | generates rounds, and packs them into trials |
//! | `attempt`, `search` | runs one trial and divides its results; runs all of them |
//! | `reduce` | makes a finding minimal, and measures its failure rate |
//! | `outcome`, `coverage`, `report` | groups the results, and renders them as text and as scenario files |

mod attempt;
mod claims;
mod coverage;
mod discover;
mod faults;
mod options;
mod outcome;
mod outputs;
mod planning;
mod points;
mod reduce;
mod reference;
mod report;
mod rounds;
mod search;
mod space;
mod stage;
#[cfg(test)]
mod tests;

pub use claims::Semantics;
pub use discover::{Discovered, Program, Request, Response, Sample, discover};
pub use options::{Options, Progress};
pub use outcome::{Outcome, Status};
pub use report::{ClaimReport, FINDING_HEADER, describe};
pub use search::check;
pub use space::Fault;
