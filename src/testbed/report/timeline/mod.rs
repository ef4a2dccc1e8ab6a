//! The timeline of one trial: a table of events by machine, with the narration of the scenario's steps.
//!
//! Heartbeats, empty polls and flushes appear only in a trace.
//!
//! | module | contents |
//! |---|---|
//! | `build` | turns the history into lines |
//! | `line` | the type of a line |
//! | `merge` | merges uninterrupted sends, and rounds of a consumer's poll loop |
//! | `replicas`, `shares` | the lines about replication and network links, and about share groups |
//! | `steps` | links steps to their effects, and merges repeated lines |
//! | `fold` | shortens a long timeline |
//! | `page` | lays the lines out, with one column per machine |

mod build;
mod fold;
mod line;
mod merge;
mod page;
mod replicas;
mod shares;
mod steps;

pub use page::timeline;
pub(crate) use page::timeline_of;
pub use page::{Line, timeline_lines};
pub(crate) use steps::fired_action;
