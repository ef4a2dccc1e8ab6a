//! Describes a call as an output, by the semantics of its method (RFC 9110, section 9).

use retrial_history::{Change, EffectMatch, Medium, Output};
use retrial_plan::{Observable, ServiceCall, ServiceKind};

use super::message::Request;
use crate::context::{Context, StartError, whole_match};
use crate::pattern::Pattern;

/// Describes the calls to one service.
pub(super) struct Calls {
    context: Context,
    service: String,
    /// The method and the path of each declared call.
    declared: Vec<(String, Pattern)>,
}

impl Calls {
    pub fn new(context: &Context, service: &str) -> Result<Self, StartError> {
        let mut declared = Vec::new();
        for observable in context.observables() {
            let Observable::Call(call) = observable else { continue };
            let call: ServiceCall = call.parse().map_err(StartError::MalformedCall)?;
            if call.service == service {
                declared
                    .push((call.method, Pattern::of_path(&call.path, whole_match(observable))?));
            }
        }
        Ok(Calls { context: context.clone(), service: service.to_owned(), declared })
    }

    /// Returns the declared effects that a call matches.
    pub fn effects(&self, request: &Request) -> Vec<EffectMatch> {
        let path = request.path().trim_end_matches('/');
        let patterns = self.declared.iter().filter(|(own, _)| own == request.method());
        patterns.filter_map(|(_, it)| it.capture(path).or_else(|| it.find_part(path))).collect()
    }

    /// Returns the output of an executed call.
    pub fn output(&self, by: &str, request: &Request) -> Output {
        let Calls { context, service, .. } = self;
        let (method, target) = (request.method(), request.target());
        let path = request.path().trim_end_matches('/');
        let change = match method {
            "PUT" => Change::Set(target.into()),
            "DELETE" => Change::Delete(target.into()),
            _ => Change::Append,
        };
        let is_lookup = match context.plan.services[service].kind {
            ServiceKind::SchemaRegistry => true,
            ServiceKind::Elasticsearch => {
                path.split('/').any(|it| matches!(it, "_search" | "_msearch" | "_count"))
            }
            _ => false,
        };
        let is_safe = is_lookup || matches!(method, "GET" | "HEAD" | "OPTIONS");
        let medium = if is_safe { Medium::Query } else { Medium::Request };
        let mut decoder = context.decoder();
        decoder.request(target, &request.headers, &request.body).incidental(true);
        // These say how the request travels. Their numbers would equal an id only by chance.
        let is_transport = |name| matches!(name, "content-length" | "host");
        for (name, value) in request.headers.iter().filter(|(name, _)| !is_transport(name)) {
            decoder.header(name, value.as_bytes());
        }
        Output {
            destination: request.destination(service),
            medium,
            by: by.into(),
            change,
            content: decoder.finish(),
            record: None,
            effects: self.effects(request),
        }
    }
}
