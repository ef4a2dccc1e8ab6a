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
//!
//! # From events to a verdict
//!
//! 1. Clients record the start and the end of each call: ok, failed or unknown. Brokers record their state changes.
//! 2. The model builds each table once. It lists every record that a log has had, and `fates/decide.rs` alone decides what became
//!    of it.
//! 3. A guarantee queries the model. It returns how much it checked, each exclusion with its event, and the anomalies. That alone
//!    decides the verdict.
//! 4. `diagnosis` gives each anomaly a cause: the earliest event that could have led to it. A protocol violation by Kafka itself
//!    takes precedence. For a real program it adds the nearest faults, the printed errors and the record's timeline.
//! 5. The report's `Tally` adds up the trials of a scenario, and alone says whether they passed.
//!
//! The invariants query the same model. Only those of replicas have state of their own: they replay each replica's log. If an
//! invariant breaks and no exemption covers it, the process exits with 101.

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
