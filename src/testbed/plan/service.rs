//! Services outside of the cluster that real programs call.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::SpanRange;

/// A simulated HTTP service. Programs find it under its name: http://payments/charges.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct ServicePlan {
    /// The port that it listens on.
    pub port: u16,
    /// The time from a call, which does its work at once, to the answer.
    pub latency: SpanRange,
    /// The status of its answers.
    pub status: u16,
    /// The body of its answers.
    pub body: String,
    /// The header by which it knows a call that is made again: "Idempotency-Key". It then answers, and does no work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<String>,
    /// The share of calls that fail with status 500, and do no work: 0.1.
    #[serde(skip_serializing_if = "is_zero")]
    pub fails: f64,
    /// The share of calls that do their work, and whose answer is lost: 0.1.
    #[serde(skip_serializing_if = "is_zero")]
    pub loses_responses: f64,
    /// A real server that answers instead, in any protocol: "localhost:5432". Programs reach it under this address, or at
    /// this port of the service. The other keys do not apply, and such a run cannot be repeated exactly.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub real: Option<RealServer>,
}

/// The address of a server outside of the simulated world: `localhost:5432`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
#[allow(missing_docs)]
pub struct RealServer {
    pub host: String,
    pub port: u16,
}

impl TryFrom<String> for RealServer {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let parts = text.rsplit_once(':').filter(|(host, _)| !host.is_empty());
        let server = parts.and_then(|(host, port)| {
            Some(RealServer { host: host.to_owned(), port: port.parse().ok()? })
        });
        server.ok_or_else(|| format!("`{text}` is no address like localhost:5432"))
    }
}

impl fmt::Display for RealServer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.host, self.port)
    }
}

impl From<RealServer> for String {
    fn from(server: RealServer) -> String {
        server.to_string()
    }
}

fn is_zero(share: &f64) -> bool {
    *share == 0.0
}

impl Default for ServicePlan {
    fn default() -> Self {
        ServicePlan {
            port: 80,
            latency: SpanRange::default(),
            status: 200,
            body: "{}".to_owned(),
            idempotency_key: None,
            fails: 0.0,
            loses_responses: 0.0,
            real: None,
        }
    }
}
