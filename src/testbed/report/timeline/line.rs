//! A line of the timeline, before layout.

use std::sync::Arc;

use retrial_history::{EventId, NodeName};

use super::super::layout::Tone;

/// The word of a line that has only narration.
pub(super) const NOTE: &str = "note";

/// The state of a machine, as seen from outside.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Status {
    /// Not started, or shut down gracefully.
    Idle,
    Up,
    Down,
    Paused,
    /// A producer that has sent everything.
    Done,
}

impl Status {
    pub(crate) fn symbol(self) -> (&'static str, Tone) {
        match self {
            Status::Idle => ("·", Tone::Dim),
            Status::Up => ("●", Tone::Good),
            Status::Down => ("✗", Tone::Bad),
            Status::Paused => ("‖", Tone::Warning),
            Status::Done => ("·", Tone::Dim),
        }
    }
}

/// The priority of a line when the timeline must be shortened.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Weight {
    /// No line: only the machine's status changes.
    Silent,
    /// May be omitted from a long timeline.
    Routine,
    Notable,
    /// The trial ends prematurely here; always shown.
    Last,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) struct TimelineEntry {
    /// The first event of this line; lines are ordered by it.
    pub first: EventId,
    /// Virtual time of that event, and of the last one of this line, in nanoseconds.
    pub at: u64,
    pub until: u64,
    pub node: NodeName,
    pub tone: Tone,
    /// The event in a word or two: `poll`, `✗ CRASH`.
    pub word: String,
    pub text: String,
    /// The state of partitions at that time, shown below the line.
    pub partition_states: Vec<String>,
    /// The step that caused this.
    pub step: Option<String>,
    /// The step's narration (its `say` text), shown below the line.
    pub say: Option<Arc<str>>,
    pub weight: Weight,
    pub becomes: Option<Status>,
}

impl TimelineEntry {
    pub(crate) fn new(first: EventId, at: u64, node: &NodeName, word: &str, text: String) -> Self {
        TimelineEntry {
            first,
            at,
            until: at,
            node: node.clone(),
            tone: Tone::Plain,
            word: word.to_owned(),
            text,
            partition_states: Vec::new(),
            step: None,
            say: None,
            weight: Weight::Routine,
            becomes: None,
        }
    }

    pub(crate) fn tone(self, tone: Tone) -> Self {
        TimelineEntry { tone, ..self }
    }

    pub(crate) fn notable(self) -> Self {
        TimelineEntry { weight: Weight::Notable, ..self }
    }

    pub(crate) fn last(self) -> Self {
        TimelineEntry { weight: Weight::Last, ..self }
    }

    pub(crate) fn silent(self) -> Self {
        TimelineEntry { weight: Weight::Silent, ..self }
    }

    pub(crate) fn becomes(self, status: Status) -> Self {
        TimelineEntry { becomes: Some(status), ..self }
    }

    pub(crate) fn until(self, until: u64) -> Self {
        TimelineEntry { until, ..self }
    }
}
