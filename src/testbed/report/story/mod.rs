//! Tells the story of one trial: a table of events by machine, with the author's narration.
//!
//! `tell` turns the history into lines. It merges undisturbed sends and rounds of a consumer's loop until an event
//! deserves a line of its own. `fold` shortens a long story, and `page` lays the lines out, one column per machine.
//! Heartbeats, empty polls and flushes are only in a trace.

mod doings;
mod fold;
mod line;
mod page;
mod replicas;
mod shares;
mod stretch;
mod tell;

pub(crate) use page::story;
pub use page::{Line, story_lines};
