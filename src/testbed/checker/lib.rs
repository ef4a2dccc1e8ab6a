//! Judges a trial: joins the model, the guarantees, the invariants and diagnosis, and words the verdicts.
//!
//! | module | does |
//! |---|---|
//! | `judge` | one guarantee's verdict: `retrial-guarantees` decides it, and `retrial-diagnosis` then names the causes |
//! | `verdict`, `faults` | what a verdict rests on: things checked, exemptions used, faults survived |
//! | `expectations`, `facts` | a plan's `[[expect]]` tables, and the survey of all guarantees |
//! | `coverage` | the interesting states that a trial reached |
//! | `trial` | the result of a finished trial |
//!
//! Nothing here shares code with the system that it judges, or sees anything but the history.

mod coverage;
mod expectations;
mod facts;
mod faults;
mod judge;
#[cfg(test)]
mod tests;
mod trial;
mod verdict;

pub use coverage::CoverageGoal;
pub use expectations::{Finding, Judged, Judgement, judge, judge_all, survey};
pub use judge::Judge;
pub use retrial_invariants::{Broken, Evidence, Invariant, Violation};
pub use trial::{Trial, TrialEnd, UnfiredStep};
pub use verdict::Verdict;
