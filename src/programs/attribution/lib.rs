//! Judges the outputs of real programs by their contracts, and proposes those.
//!
//! ```text
//! propose   two serial runs            ->  a contract     every heuristic is in `propose`
//! apply     contract + one serial run  ->  [`Spec`]       or the differences between the two
//! judge     spec + recording           ->  events         [`Attribution`], a pure fold
//! ```
//!
//! The rule of the judge is at the top of `judge`. It knows no kind of sink, and no word of any name or content.
//! `RETRIAL_LOG=retrial_attribution=debug` shows the decision about each output.
//!
//! | module | contents |
//! |---|---|
//! | `recording` | what is read of a history. It can be saved, and `tests/corpus` has that of real programs |
//! | `logs` | which of the records that programs have sent are in Kafka's logs |
//! | `propose` | the proposed contract, with its masks and waivers |
//! | `judge` | which expected output a write is, and what is left |
//! | `fold` | passes each event to the judge, offers patches for what is left, and returns the events that follow |

mod fold;
mod judge;
mod logs;
mod propose;
mod recording;
#[cfg(test)]
mod tests;

pub use fold::{Attribution, Awaited, Derived};
pub use judge::{serial::SerialRun, spec::Spec};
pub use logs::{Logs, Sends};
pub use propose::{
    EqualOutputs, FurtherRuns, Inconclusive, PlantedIds, Proposal, Rerun, hint, looks_like_work,
    propose,
};
pub use recording::{Observation, Recording};
