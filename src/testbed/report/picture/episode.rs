//! One thing that has happened to a record.

use retrial_history::{EventId, NodeName};

/// One line of a record's story.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Episode {
    /// When it happened. Its machine is the subject of the text.
    pub event: EventId,
    /// A sentence that a page can translate. `{0}` is the machine, and `{1}` the detail.
    pub text: &'static str,
    /// A key, a place or an offset.
    pub detail: String,
    /// The machine from which the record has just arrived.
    pub from: Option<NodeName>,
    /// True if it has happened to the cluster, and explains what became of the record.
    pub is_cause: bool,
}

impl Episode {
    pub(super) fn new(event: EventId, text: &'static str) -> Self {
        Episode { event, text, detail: String::new(), from: None, is_cause: false }
    }

    pub(super) fn with(self, detail: impl ToString) -> Self {
        Episode { detail: detail.to_string(), ..self }
    }

    pub(super) fn arriving(self, from: Option<&NodeName>) -> Self {
        Episode { from: from.cloned(), ..self }
    }
}
