//! Judges the outputs of real programs by their contracts. It executes a contract and infers nothing: `retrial_propose` guesses,
//! and this crate cannot import it.
//!
//! ```text
//! apply     contract + one serial run  ->  [`Spec`]       or the differences between the two
//! judge     spec + recording           ->  events         [`Attribution`], a pure fold
//! ```
//!
//! The rule is at the top of [`judge`]. `RETRIAL_LOG=retrial_attribution=debug` shows the decision about each output. The tests are in
//! `retrial_propose`, since they need contracts.
//!
//! | module | contents |
//! |---|---|
//! | `recording` | what is read of a history. It can be saved |
//! | `logs` | which of the records that programs have sent are in Kafka's logs |
//! | `judge` | which expected output a write is, and what is left |
//! | `fold` | passes each event to the judge, tries patches for what is left, and returns the events that follow |
//!
//! During a trial, `fold` returns events such as `Observed` and `Processed`. They are recorded at once, so triggers and the end of
//! the trial can wait for them. Totals are compared at each milestone, and again once the logs have been read back. The groups of
//! one process share a contract and a ledger. Between services, `fold/pipeline.rs` tells the reader of a record what its writer's
//! judge has found.

#![allow(
    missing_docs,
    reason = "the proposer reads the judge's tables, whose plain fields need no comment"
)]

mod fold;
pub mod judge;
mod logs;
pub mod recording;

pub use fold::{Attribution, Awaited, Derived, Patches, Unmatched};
pub use judge::{serial::SerialRun, spec::Spec};
pub use logs::{Logs, Sends};
pub use recording::{Observation, Recording};
