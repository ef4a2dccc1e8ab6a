//! Requests and responses on the simulated network, for diagrams of a trial. Checkers do not use them.

use std::sync::Arc;

use serde::Serialize;

use super::NodeName;

/// A complete request or response.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[allow(missing_docs)]
pub struct Message {
    pub from: NodeName,
    pub to: NodeName,
    /// The name of the Kafka API, such as `Fetch`. A response has the name of its request.
    pub api: Arc<str>,
    pub is_response: bool,
    /// The virtual time at which it was sent, in nanoseconds.
    pub sent: u64,
    /// The virtual time at which it arrived, in nanoseconds; `None` if it never arrived in full.
    pub arrived: Option<u64>,
    pub bytes: u64,
}
