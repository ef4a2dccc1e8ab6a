//! Names each call to a simulated service by its destination.

use std::sync::Arc;

use super::server::{MAX_REQUEST_BYTES, parse};
use crate::dialogue::{Awaited, Dialogue};

pub(super) struct HttpDialogue {
    service: String,
    unparsed: Vec<u8>,
    awaited: Awaited,
}

impl HttpDialogue {
    pub fn new(service: &str) -> Self {
        HttpDialogue { service: service.into(), unparsed: Vec::new(), awaited: Awaited::default() }
    }
}

impl Dialogue for HttpDialogue {
    fn on_request(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        let mut names = Vec::new();
        // The service closes the connection of a longer request.
        if self.unparsed.len() <= MAX_REQUEST_BYTES {
            self.unparsed.extend(bytes);
        }
        while let Ok(Some((request, length))) = parse(&self.unparsed, None) {
            self.unparsed.drain(..length);
            names.push(request.destination(&self.service));
            self.awaited.push(names.last().cloned());
        }
        names
    }

    /// The service begins each response with a new write.
    fn on_response(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        Vec::from_iter(bytes.starts_with(b"HTTP/1.1 ").then(|| self.awaited.pop()).flatten())
    }
}
