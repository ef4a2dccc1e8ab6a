//! Names each call to a simulated service by its destination.

use std::sync::Arc;

use super::api::{Api, name};
use super::message::{CONTINUE, parse};
use crate::dialogue::{Awaited, Dialogue};
use crate::service::{MAX_REQUEST_BYTES, Service};

pub(super) struct HttpDialogue {
    service: Arc<Service>,
    api: Option<Arc<dyn Api>>,
    unparsed: Vec<u8>,
    awaited: Awaited,
}

impl HttpDialogue {
    pub fn new(service: Arc<Service>, api: Option<Arc<dyn Api>>) -> Self {
        HttpDialogue { service, api, unparsed: Vec::new(), awaited: Awaited::default() }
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
            names.push(name(&self.service, self.api.as_deref(), &request));
            self.awaited.push(names.last().cloned());
        }
        names
    }

    /// The service begins each response with a new write.
    fn on_response(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        let is_final = bytes.starts_with(b"HTTP/1.1 ") && bytes != CONTINUE;
        Vec::from_iter(is_final.then(|| self.awaited.pop()).flatten())
    }
}
