//! Finds the records that a real program has processed, from the lines, records and calls that it puts out.
//!
//! The rule is documented for users at [`GroupPlan::effect`](retrial_plan::GroupPlan::effect). Its parts are:
//!
//! | module | job |
//! |---|---|
//! | `pattern` | decides whether a line or a call is an effect, and cuts out the text that names records |
//! | `words`, `binary` | split a record or an effect into words, each with the name of its field |
//! | `catalog` | indexes the words of a group's records, and knows which fields are different in each record |
//! | `rule` | looks up the words of an effect |
//! | `rivals` | finds a second field of the effects that can be read as the id |
//! | `wildcards` | compares the text that `{*}` matches in different lines |
//! | `receipts` | knows which machine has received which record, and where |
//! | `tracker` | follows records through members and retry topics, and returns the events |
//!
//! An effect that can be read in two ways is never attributed: it becomes [`Uncertain`](retrial_history::ProgramEvent::Uncertain).

mod binary;
mod catalog;
mod pattern;
mod receipts;
mod rivals;
mod rule;
#[cfg(test)]
mod tests;
mod tracker;
mod wildcards;
mod words;

pub use receipts::Process;
pub use tracker::{Call, Tracker};
