//! External services that real programs call.

use std::fmt;

use indexmap::IndexMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Plan, SchemaPlan, SpanRange, top_level::is_default};

/// A simulated HTTP service. Its name is its host name: http://payments/charges.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct ServicePlan {
    /// What the service does with a call. If omitted, it is "http".
    #[serde(skip_serializing_if = "is_default")]
    pub kind: ServiceKind,
    /// The schemas that a Schema Registry has from the start, besides those of simulated producers, by subject. A program
    /// with auto.register.schemas=false needs them.
    #[serde(skip_serializing_if = "IndexMap::is_empty")]
    pub subjects: IndexMap<String, SchemaPlan>,
    /// The port that it listens on. That of a Schema Registry is 8081 if omitted.
    pub port: u16,
    /// The time until the service responds. The call itself takes effect as soon as it arrives.
    pub latency: SpanRange,
    /// The HTTP status of its responses.
    pub status: u16,
    /// The body of its responses.
    pub body: String,
    /// The request header by which the service recognises a retry: "Idempotency-Key". It responds to a retry without
    /// repeating the effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<String>,
    /// The fraction of calls that fail with status 500 and have no effect: 0.1.
    #[serde(skip_serializing_if = "is_zero")]
    pub fails: f64,
    /// The fraction of calls that take effect but whose response is lost: 0.1.
    #[serde(skip_serializing_if = "is_zero")]
    pub loses_responses: f64,
    /// The address of a real server, of any protocol, to use instead: "localhost:5432". Programs reach it at this
    /// address, or at the service's name and this port. The other keys do not apply, and the run is not deterministic.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub real: Option<RealServer>,
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[allow(missing_docs, reason = "a doc line would be part of the schema")]
pub enum ServiceKind {
    /// Responds to every call with `status` and `body`.
    #[default]
    Http,
    /// Has the REST API of Confluent's Schema Registry. Its schemas survive a crash.
    SchemaRegistry,
}

impl Plan {
    /// Returns the Schema Registry with its name. A plan has at most one.
    pub fn schema_registry(&self) -> Option<(&String, &ServicePlan)> {
        self.services.iter().find(|(_, service)| service.kind == ServiceKind::SchemaRegistry)
    }
}

/// The address of a server outside the simulation: `localhost:5432`.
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
        server.ok_or_else(|| format!("`{text}` is not an address like localhost:5432"))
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

fn is_zero(fraction: &f64) -> bool {
    *fraction == 0.0
}

impl Default for ServicePlan {
    fn default() -> Self {
        ServicePlan {
            kind: ServiceKind::Http,
            subjects: IndexMap::new(),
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
