//! Describes a call as an output, by the semantics of its method (RFC 9110, section 9).

use std::sync::Arc;

use percent_encoding::percent_decode_str;
use retrial_history::{Change, Output, Purpose};
use retrial_plan::{Observable, ServiceCall, ServiceKind};

use crate::context::{Context, whole_match};
use crate::{names::generalise, pattern::Pattern};

/// A request to a service.
pub(super) struct Request {
    /// The method and the target: `POST /charges?order=3`.
    pub line: String,
    /// Their names are in lower case.
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
    /// The idempotency key, if any.
    pub key: Option<String>,
    /// False if the client sent `Connection: close`.
    pub keep_alive: bool,
}

impl Request {
    /// Returns the method, the target, and the path within that.
    fn parts(&self) -> (&str, &str, &str) {
        let (method, target) = self.line.split_once(' ').unwrap_or_default();
        (
            method,
            target,
            target.split_once('?').map_or(target, |(path, _)| path).trim_end_matches('/'),
        )
    }

    /// Returns the destination of its output: `POST payments/charges`.
    pub fn destination(&self, service: &str) -> Arc<str> {
        let (method, _, path) = self.parts();
        let kind = if matches!(method, "PUT" | "DELETE") { "resource" } else { method };
        let name = generalise(&percent_decode_str(path).decode_utf8_lossy());
        format!("{kind} {service}{name}").into()
    }
}

/// Describes the calls to one service.
pub(super) struct Calls {
    context: Context,
    service: String,
    /// The method and the path of each declared call.
    declared: Vec<(String, Pattern)>,
}

impl Calls {
    pub fn new(context: &Context, service: &str) -> Result<Self, String> {
        let mut declared = Vec::new();
        for observable in context.observables() {
            let Observable::Call(call) = observable else { continue };
            let call: ServiceCall = call.parse()?;
            if call.service == service {
                declared
                    .push((call.method, Pattern::of_path(&call.path, whole_match(observable))?));
            }
        }
        Ok(Calls { context: context.clone(), service: service.to_owned(), declared })
    }

    /// Returns the output of an executed call; `None` unless it comes from a real program.
    pub fn output(&self, by: &str, request: &Request) -> Option<Output> {
        let Calls { context, service, declared } = self;
        if !context.is_observed(by) {
            return None;
        }
        let (method, target, path) = request.parts();
        let change = match method {
            "PUT" => Change::Set(target.into()),
            "DELETE" => Change::Delete(target.into()),
            _ => Change::Append,
        };
        let is_registry = context.plan.services[service].kind == ServiceKind::SchemaRegistry;
        // A request for an access token (RFC 6749, section 3.2).
        let is_login =
            request.body.windows(10).any(|it| it == b"grant_type") && path.ends_with("token");
        let purpose = if is_registry || is_login || matches!(method, "GET" | "HEAD" | "OPTIONS") {
            Purpose::Lookup
        } else if is_telemetry(path) {
            Purpose::Telemetry
        } else {
            Purpose::Work
        };
        let mut decoder = context.decoder();
        decoder.request(target, &request.headers, &request.body).incidental(true);
        // These say how the request travels. Their numbers would equal an id only by chance.
        let is_transport = |name| matches!(name, "content-length" | "host" | "user-agent");
        for (name, value) in request.headers.iter().filter(|(name, _)| !is_transport(name)) {
            decoder.header(name, value.as_bytes());
        }
        let patterns = declared.iter().filter(|(own, _)| own == method);
        let effects =
            patterns.filter_map(|(_, it)| it.capture(path).or_else(|| it.find_part(path)));
        Some(Output {
            destination: request.destination(service),
            purpose,
            by: by.into(),
            change,
            content: decoder.finish(),
            record: None,
            effects: effects.collect(),
        })
    }
}

/// True for the standard endpoints of collectors. Telemetry is not judged, so only whole paths count, and none that an
/// application is likely to use for its work, such as `/api/v1/push`.
fn is_telemetry(path: &str) -> bool {
    match path.split('/').skip(1).collect::<Vec<_>>()[..] {
        // OTLP.
        ["v1", signal] | ["otlp", "v1", signal] => matches!(signal, "traces" | "metrics" | "logs"),
        // Zipkin and Jaeger.
        ["api", "v1" | "v2", "spans"] | ["api", "traces"] => true,
        // Prometheus and Loki.
        ["metrics", "job" | "job@base64", ..] | ["api", "v1", "write"] => true,
        ["api", "prom", "push"] | ["loki", "api", "v1", "push"] => true,
        // Sentry.
        ["api", project, "envelope" | "store"] => project.parse::<u64>().is_ok(),
        // Datadog's agent and its API.
        [version, "traces" | "stats" | "config" | "pipeline_stats"] => version.starts_with("v0."),
        ["telemetry", "proxy", ..] | ["profiling", "v1", "input"] | ["api", "v2", "logs"] => true,
        ["api", "v1" | "v2", "series" | "check_run" | "distribution_points"] => true,
        _ => false,
    }
}
