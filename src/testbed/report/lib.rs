//! Renders the results of trials, as text for people and as JSON for programs.
//!
//! Everything here is a pure function of the plan, the history and the verdicts: the crate reads no clock and no file,
//! and knows nothing of the simulator. Start at [`Report`] and [`trial_page`].
//!
//! | module | contents |
//! |---|---|
//! | `selection` | [`Report`]: selects and orders the verdicts that every output format shows |
//! | `page` | the terminal report of one trial, assembled from the next four |
//! | `timeline` | the timeline: a table of events by machine |
//! | `log_table` | each partition's final log, and what each group did with its records |
//! | `summary` | the result in a sentence or two |
//! | `verdicts`, `advice` | verdicts and expectations, with evidence, cause and remedy |
//! | `tally`, `reasons`, `sweep` | results over many seeds, grouped by cause |
//! | `json` | the same results as JSON lines |
//! | `records` | what happened to each record; the input of `log_table` and `picture` |
//! | `picture`, `moment` | the state of the cluster after each event; one such state in the terminal |
//! | `trace`, `sentence` | trace files; a one-line description of any event |
//! | `repeat`, `comparison` | differences from a repetition and from Apache Kafka |
//! | `logs` | the output of real programs |
//! | `origin` | the command that reproduces a trial |
//! | `layout`, `text` | width, colours and wrapping; formatting of times, offsets and counts |

#![cfg_attr(
    not(feature = "cli"),
    allow(dead_code, reason = "parts of it serve only the command line")
)]

mod advice;
mod comparison;
mod json;
mod layout;
mod log_table;
mod logs;
#[cfg(feature = "cli")]
mod moment;
mod notices;
mod origin;
mod page;
#[cfg(feature = "cli")]
mod picture;
mod reasons;
mod records;
mod repeat;
mod selection;
mod sentence;
mod situations;
mod summary;
mod sweep;
mod tally;
mod text;
mod timeline;
mod trace;
mod verdicts;
#[cfg(feature = "cli")]
pub mod viewer;

pub use advice::{advice, advice_for_operator, evidence};
pub use comparison::{Disagreement, Scope, disagreements};
#[cfg(feature = "cli")]
pub use json::lines_schema;
pub use json::{finished_line, printed_lines, run_lines};
pub use layout::{Charset, Layout, Tone, fit};
pub(crate) use log_table::log_tables;
pub use logs::{logs, printed};
#[cfg(feature = "cli")]
pub use moment::{Moment, moment};
pub use notices::Notices;
pub(crate) use origin::engine;
pub use origin::{BASE, Origin, RELEASE, env_flags, quoted};
pub use page::{closing, takeaway, trial_page};
#[cfg(feature = "cli")]
pub use picture::{Cell, Change, Picture, Row, Table, picture};
pub use repeat::difference;
pub use selection::Report;
pub use sentence::sentence;
pub use summary::summarise;
pub use sweep::{
    failure_details, failure_message, sweep_coverage, sweep_holds, sweep_line, sweep_summary,
};
pub use tally::{Failure, Tally};
pub use text::{count, expectation};
pub use timeline::{Line, timeline, timeline_lines};
pub use trace::{MAX_TRACE_BYTES, read_trace, write_trace};
pub use verdicts::{expectations, interruptions, variant_line};

#[cfg(test)]
mod tests;
