//! Decides which input each output of a real program belongs to, and what each input owes.
//!
//! [`Attribution`] is a pure fold over the `Input` and `Output` events of a history. It knows no kind of sink. The rule:
//!
//! 1. An *id* is a word of an input that no other input has, and that a program would not write by chance. An output
//!    belongs to the inputs whose ids it contains, wherever they appear (`ids`).
//! 2. An input owes the effects that the scenario declares (`declared`), or else what it caused in the [`Baseline`]. An
//!    output pays for one of those *parts* if it has the same content, apart from masked fields.
//! 3. An output without an id belongs to an input if only that input caused such content in the baseline.
//! 4. Nothing else is attributed. The remaining outputs, and entries that several inputs write, are compared with the
//!    baseline at the end: by their number, and by their final value (`totals`).
//!
//! `RETRIAL_LOG=retrial_attribution=debug` shows the decision about each output.
//!
//! | module | contents |
//! |---|---|
//! | `ids` | which words are ids, and where they occur |
//! | `items` | splits a batch into items, and compares contents |
//! | `ledger` | the inputs and the writes of one group, caller or input |
//! | `declared` | finds the inputs of a declared effect, and reads the ids that programs declare |
//! | `baseline` | learns what each record owes from serial runs |
//! | `parts` | finds the part that an output pays for |
//! | `diversion` | recognises a dead letter or a second provider |
//! | `totals` | compares what is left with the baseline |
//! | `fold` | applies those to each event, and returns the events that follow |

mod baseline;
mod declared;
mod diversion;
mod fold;
mod ids;
mod items;
mod ledger;
mod parts;
#[cfg(test)]
mod tests;
mod totals;

pub use baseline::{Baseline, SerialRun};
pub use fold::{Attribution, Derived};
pub use totals::FinalLogs;
