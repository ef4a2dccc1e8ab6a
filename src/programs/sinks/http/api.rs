//! The interface between the HTTP server and a simulated store.

use std::{sync::Arc, time::Duration};

use retrial_history::{Change, Content, Output};
use tokio::sync::oneshot;

use super::message::{Request, Response};
use crate::service::Service;

/// A store with an HTTP API.
pub(crate) trait Api: Send + Sync {
    /// Returns the kind of a request. That of a single write is one word and its destination, which `retrial check` relies on.
    fn name(&self, service: &Service, request: &Request) -> Arc<str>;

    /// Returns the body without its encoding for transport, which may differ in a retry; `None` if it has none.
    fn decode(&self, request: &Request) -> Result<Option<Vec<u8>>, Failure>;

    fn execute(&self, call: &mut Call<'_>) -> Result<Response, Failure>;

    /// Returns the response with an error.
    fn error(&self, request: &Request, status: u16, code: &str, message: &str) -> Response;

    /// Returns the headers that all responses have.
    fn headers(&self, request: &Request) -> Vec<(&'static str, String)>;
}

/// Why a call has no result.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Failure {
    /// An error of the protocol: its status, its name and its message.
    Error(u16, &'static str, String),
    /// What the store does not simulate, as a noun: "the query `fuzzy`". It ends the trial.
    Unsupported(String),
}

impl Failure {
    pub fn error(status: u16, code: &'static str, message: &str) -> Self {
        Failure::Error(status, code, message.to_owned())
    }

    pub fn unknown_operation() -> Self {
        Failure::Unsupported("that operation".into())
    }
}

/// One request to a store.
pub(crate) struct Call<'c> {
    pub service: &'c Service,
    pub caller: &'c str,
    pub request: &'c Request,
    /// The status with which it has to fail. It must then change nothing, and report its writes as rejected.
    pub failure: Option<u16>,
    /// The wall time, in milliseconds.
    pub now: i64,
    pub outputs: Vec<Output>,
    /// Its response is sent once all of these have ended.
    pub waits: Vec<Wait>,
}

/// A wait for something in a store.
pub(crate) struct Wait {
    /// It ends this long after the call has arrived, at the latest.
    pub most: Duration,
    /// It ends sooner if the sender is dropped.
    pub over: oneshot::Receiver<()>,
}

impl Call<'_> {
    /// Reports a write, which is recorded once the store has released its locks.
    pub fn write(&mut self, destination: &str, change: Change, content: Content) {
        self.outputs.push(self.service.output(self.caller, destination, change, content));
    }
}

/// Returns the kind of a request to any HTTP service.
pub(super) fn name(service: &Service, api: Option<&dyn Api>, request: &Request) -> Arc<str> {
    match api {
        Some(api) if service.plan.route(&request.line).is_none() => api.name(service, request),
        _ => request.destination(&service.name),
    }
}
