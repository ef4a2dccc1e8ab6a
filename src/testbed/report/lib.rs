//! Turns trials into text for people and programs, with no clock and no file.
//!
//! | module | shows |
//! |---|---|
//! | `story` | one trial as a table of events by machine |
//! | `records` | what became of each record, for `ledger` and `picture` |
//! | `ledger` | each partition's log, and the processing of its records in each group |
//! | `survey` | the verdicts that every form of report shows, in their order |
//! | `finding` | their sum in plain words |
//! | `verdicts` | verdicts and expectations, with the chain of evidence |
//! | `advice` | whose bug a violation is, and what to change |
//! | `logs` | the output of real programs |
//! | `sweep` | many seeds of many scenarios |
//! | `json` | the same as JSON lines |
//! | `picture` | the cluster at each moment, as tables of cells |
//! | `moment` | one moment of it in the terminal |
//! | `parting` | two runs side by side, from where they part |
//! | `comparison` | where a trial on Apache Kafka disagrees with one on this project's brokers |
//! | `trace` | all events, to be read and to be replayed |
//!
//! It sees the history and its model, the plan and the verdicts, and nothing of the machinery behind them.

mod advice;
mod comparison;
mod finding;
mod json;
mod ledger;
mod logs;
mod look;
mod moment;
mod origin;
mod page;
mod parting;
mod picture;
mod reasons;
mod records;
mod repeat;
mod sentence;
mod story;
mod survey;
mod sweep;
mod tally;
mod trace;
mod verdicts;
mod words;

pub use comparison::{Disagreement, Scope, disagreements};
pub use finding::finding;
pub use json::{finished_line, lines_schema, printed_lines, run_lines};
pub(crate) use ledger::ledgers;
pub use logs::{logs, printed};
pub use look::{Look, Signs, fit};
pub use moment::{Moment, moment};
pub(crate) use origin::engine;
pub use origin::{BASE, Origin, RELEASE, quoted};
pub use page::{closing, takeaway, trial_page};
pub use parting::parting;
pub use picture::{Cell, Change, Picture, Row, Table, picture};
pub use repeat::difference;
pub use sentence::sentence;
pub(crate) use story::story;
pub use story::{Line, story_lines};
pub use survey::Report;
pub use sweep::{failure_details, failure_message, sweep_holds, sweep_line, sweep_summary};
pub use tally::{Failure, Tally};
pub use trace::{read_trace, write_trace};
pub use verdicts::{as_expected, expectations, variant_line};

#[cfg(test)]
mod tests;
