//! Heartbeat responses and errors.

use crate::prelude::*;

/// The result of a heartbeat.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct HeartbeatResult {
    pub response: ConsumerGroupHeartbeatResponse,
    /// The regular expressions that the shell must resolve to topics.
    pub unresolved: Vec<StrBytes>,
}

/// An error code with a message for the client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rejection {
    /// The Kafka error code.
    pub error: ResponseError,
    /// `None` if the code needs no explanation.
    pub message: Option<String>,
}

impl From<ResponseError> for Rejection {
    fn from(error: ResponseError) -> Self {
        Rejection { error, message: None }
    }
}

impl Rejection {
    /// Creates an error with a message.
    pub fn new(error: ResponseError, message: impl Into<String>) -> Self {
        Rejection { error, message: Some(message.into()) }
    }

    /// Returns the response to a rejected heartbeat.
    pub(crate) fn to_response(&self) -> ConsumerGroupHeartbeatResponse {
        ConsumerGroupHeartbeatResponse::default()
            .with_error_code(self.error.code())
            .with_error_message(self.message.clone().map(StrBytes::from_string))
    }
}
