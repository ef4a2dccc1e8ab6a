//! Application calls that block on the coordinator.

use std::sync::OnceLock;

use crate::error::{ClientError, Result};
use crate::prelude::*;

/// The result of a call, shared with the application that waits for it. It can be set only once
/// (`TransactionalRequestResult`).
#[derive(Clone, Default, Debug)]
pub(super) struct Outcome(Arc<OnceLock<Result<()>>>);

impl Outcome {
    pub(super) fn get(&self) -> Option<&Result<()>> {
        self.0.get()
    }

    /// Returns false if the call has a result already.
    pub(super) fn set(&self, result: Result<()>) -> bool {
        self.0.set(result).is_ok()
    }

    pub(super) fn is(&self, other: &Outcome) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// A call whose state transition may outlast `max.block.ms`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Call {
    Init,
    Commit,
    Abort,
}

impl Call {
    /// Returns the name of the Java method.
    fn name(self) -> &'static str {
        match self {
            Call::Init => "initTransactions",
            Call::Commit => "commitTransaction",
            Call::Abort => "abortTransaction",
        }
    }
}

/// The last such call, until its result has reached the application (`PendingStateTransition`). If a call times out,
/// the application retries it and gets the result of the first attempt.
#[derive(Default, Debug)]
pub(super) struct OpenCall(Option<(Call, Outcome)>);

impl OpenCall {
    pub(super) fn begin(&mut self, call: Call, outcome: &Outcome) {
        self.0 = Some((call, outcome.clone()));
    }

    /// Records that the application has received the result.
    pub(super) fn on_returned(&mut self, outcome: &Outcome) {
        if self.0.as_ref().is_some_and(|(_, open)| open.is(outcome)) {
            self.0 = None;
        }
    }

    /// Fails the open call, if there is one.
    pub(super) fn fail(&self, error: &ClientError) {
        if let Some((_, outcome)) = &self.0 {
            outcome.set(Err(error.clone()));
        }
    }

    /// Returns the outcome of an earlier attempt at the same call.
    pub(super) fn repeated(&self, call: Call) -> Result<Option<Outcome>> {
        match &self.0 {
            Some((open, outcome)) if *open == call => Ok(Some(outcome.clone())),
            _ => self.check_none(call.name()).map(|()| None),
        }
    }

    pub(super) fn check_none(&self, operation: &str) -> Result<()> {
        let Some((open, _)) = &self.0 else { return Ok(()) };
        let open = open.name();
        Err(ClientError::IllegalState(format!(
            "`{operation}` is not possible, because `{open}` timed out and must be repeated"
        )))
    }
}
