//! Writes the events of a client and its program into the history.

use retrial_client::{ClientError, ClientObserver};
use retrial_history::{ClientEvent, EventId, EventKind, NodeName};
use retrial_machines::Machines;

/// Writer of one machine's events into the history; cheap to clone.
#[derive(Clone)]
pub(super) struct ClientRecorder {
    machines: Machines,
    node: NodeName,
}

impl ClientRecorder {
    pub(crate) fn new(machines: Machines, node: NodeName) -> Self {
        ClientRecorder { machines, node }
    }

    /// Records an event at the current time; see `Recorder::record` for `cause`.
    pub(crate) fn record(&self, cause: Option<EventId>, kind: impl Into<EventKind>) -> EventId {
        self.machines.record_of_program(&self.node, cause, kind)
    }

    /// Records an error that a call of the client returned.
    pub(crate) fn error(&self, error: &ClientError) {
        self.error_of(None, error);
    }

    /// Like [`Self::error`], for a call that this event has caused.
    pub(crate) fn error_of(&self, cause: Option<EventId>, error: &ClientError) {
        let name = error.exception_name().into();
        self.record(cause, ClientEvent::Error { name, message: error.to_string().into() });
    }
}

impl ClientObserver for ClientRecorder {
    fn observe(&self, event: ClientEvent) {
        self.record(None, event);
    }
}
