//! Names the requests on a connection, and pairs them with their responses.

use std::{collections::VecDeque, sync::Arc};

/// The most requests of one connection whose names are kept until their responses.
const MAX_AWAITED: usize = 10_000;

/// Follows one connection in plaintext. A name is the kind of a request, the same for all records, members and trials.
pub trait Dialogue: Send {
    /// Returns the names of the requests that the client completes with this write.
    fn on_request(&mut self, bytes: &[u8]) -> Vec<Arc<str>>;

    /// Returns the names of the requests that the server answers with this write.
    fn on_response(&mut self, bytes: &[u8]) -> Vec<Arc<str>>;

    /// Returns the updates and deletions that have been answered since the last call, each with whether it has changed anything.
    /// Only stores whose outputs are changed rows or documents need this.
    fn take_updates(&mut self) -> Vec<(Arc<str>, bool)> {
        Vec::new()
    }

    /// True if a missing response to the last request is no sign of unfinished work, as with a heartbeat.
    fn is_in_background(&self) -> bool {
        false
    }
}

/// The open requests of a protocol that responds in order. Those of a handshake have no name.
#[derive(Default)]
pub(crate) struct Awaited {
    requests: u64,
    responses: u64,
    /// Each with the number of its request.
    names: VecDeque<(u64, Arc<str>)>,
}

impl Awaited {
    pub fn push(&mut self, name: Option<Arc<str>>) {
        self.requests += 1;
        if self.names.len() < MAX_AWAITED {
            self.names.extend(name.map(|it| (self.requests, it)));
        }
    }

    /// Counts a response, and returns the name of its request.
    pub fn pop(&mut self) -> Option<Arc<str>> {
        self.responses = self.requests.min(self.responses + 1);
        self.names.front().filter(|(number, _)| *number == self.responses)?;
        self.names.pop_front().map(|(_, name)| name)
    }
}

/// An unknown protocol, in which a request is whatever the client writes until the server writes.
#[derive(Default)]
pub(crate) struct Turns {
    is_waiting: bool,
}

impl Turns {
    fn turn(&mut self, is_waiting: bool) -> Vec<Arc<str>> {
        let has_turned = std::mem::replace(&mut self.is_waiting, is_waiting) != is_waiting;
        Vec::from_iter(has_turned.then(|| "request".into()))
    }
}

impl Dialogue for Turns {
    fn on_request(&mut self, _: &[u8]) -> Vec<Arc<str>> {
        self.turn(true)
    }

    fn on_response(&mut self, _: &[u8]) -> Vec<Arc<str>> {
        self.turn(false)
    }
}
