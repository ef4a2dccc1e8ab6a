//! Judges the outputs of real programs by their contracts, and proposes those.
//!
//! ```text
//! propose   two serial runs            ->  a contract     every heuristic is in `propose`
//! apply     contract + one serial run  ->  [`Terms`]      or the differences between the two
//! judge     terms + history            ->  events         [`Attribution`], a pure fold
//! ```
//!
//! The rule of the judge is at the top of `judge`. It knows no kind of sink, and no word of any name or content.
//! `RETRIAL_LOG=retrial_attribution=debug` shows the decision about each output.
//!
//! | module | contents |
//! |---|---|
//! | `ids` | the words of an input, and where its ids occur |
//! | `items` | splits a batch into items |
//! | `template` | compares an item with the content in a contract |
//! | `ledger` | the inputs and the writes of one group, caller or input |
//! | `serial` | the same, of a serial run |
//! | `retries` | the aborted sends of a serial run that are not owed |
//! | `propose` | the proposed contract, with its masks, waivers and alternatives |
//! | `terms` | what each record owes under a contract |
//! | `judge` | which of those outputs a write is |
//! | `declared` | the hand-written entries, and the ids that programs declare |
//! | `repeats` | recognizes a running total that has counted a redelivered record again |
//! | `turns` | finds the record for which a wrong running total was written |
//! | `intermediate` | the values that entries pass through in the serial run |
//! | `unexpected` | accounts for the outputs that count for no record |
//! | `totals` | compares the outputs that belong to no single record |
//! | `questions` | finds the proposals on which a verdict depends |
//! | `fold` | applies those to each event, and returns the events that follow |

mod alternatives;
mod declared;
mod fold;
mod ids;
mod intermediate;
mod items;
mod judge;
mod ledger;
mod propose;
mod questions;
mod recording;
mod repeats;
mod retries;
mod serial;
mod template;
mod terms;
#[cfg(test)]
mod tests;
mod texts;
mod totals;
mod turns;
mod unexpected;
mod variables;

pub use fold::{Attribution, Derived};
pub use propose::{Inconclusive, PlantedIds, Proposal, hint, looks_like_work, propose};
pub use recording::{FinalLogs, Observation, Recording};
pub use serial::SerialRun;
pub use terms::Terms;
