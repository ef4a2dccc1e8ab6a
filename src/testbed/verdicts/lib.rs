//! Checks a trial: combines the model, the guarantees, the invariants and diagnosis into verdicts.
//!
//! | module | purpose |
//! |---|---|
//! | `checker` | the verdict of one guarantee: `retrial-guarantees` decides it, and `retrial-verdicts` names the causes |
//! | `verdict`, `faults` | the basis of a verdict: items checked, exemptions used, faults survived |
//! | `expectations`, `facts` | a plan's `[[expect]]` tables, and the check of all guarantees |
//! | `problems` | what fails a trial besides its expectations |
//! | `coverage` | the coverage goals that a trial reached |
//! | `trial` | the result of a finished trial |
//!
//! The checker shares no code with the system under test, and sees nothing but the history.

mod checker;
mod coverage;
mod diagnosis;
mod expectations;
mod facts;
mod faults;
mod impact;
mod problems;
mod states;
#[cfg(test)]
mod tests;
mod trial;
mod verdict;

pub use checker::Checker;
pub use coverage::CoverageGoal;
pub use expectations::{
    CheckResults, ExpectationResult, GuaranteeResult, check_all_guarantees, check_expectations,
    check_trial,
};
pub use impact::FaultImpact;
pub use problems::Problem;
pub use retrial_invariants::{BrokenInvariant, Evidence, Invariant, Violation};
pub use trial::{Trial, TrialEnd, UnfiredStep};
pub use verdict::Verdict;
