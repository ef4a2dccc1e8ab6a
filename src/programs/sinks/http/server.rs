//! One simulated HTTP service: reads requests, executes them, and responds or fails as the plan specifies.

use std::{collections::BTreeSet, io, sync::Arc};

use retrial_env::{BoxFuture, Lock};
use retrial_history::{Output, ProgramEvent};
use retrial_plan::payloads::shortened;
use retrial_plan::{RealServer, RoutePlan, ServiceKind};
use retrial_schemas::Response as RegistryResponse;
use tokio::io::AsyncWriteExt as _;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::api::{Api, Call, Failure, Wait, name};
use super::calls::Calls;
use super::dialogue::HttpDialogue;
use super::message::{Request, Response, read_request};
use super::relay::{connect, relay};
use crate::context::StartError;
use crate::dialogue::Dialogue;
use crate::service::{Connection, Outcome, Protocol, Service, rejection};

/// True if a call with this status has been executed. Of the redirections, only "303 See Other" says so (RFC 9110, 15.4).
fn is_executed(status: u16) -> bool {
    matches!(status, 200..300 | 303)
}

pub(crate) struct HttpServer {
    service: Arc<Service>,
    /// It gets the calls that match no route.
    api: Option<Arc<dyn Api>>,
    calls: Calls,
    /// The idempotency keys that it has seen, each with the index of its route. They survive restarts.
    known: Lock<BTreeSet<(Option<usize>, String)>>,
}

impl Protocol for HttpServer {
    fn serve(&self, connection: Connection) -> BoxFuture<'_, io::Result<()>> {
        match &self.service.plan.real {
            Some(server) => Box::pin(self.forward(connection, server)),
            None => Box::pin(self.serve_requests(connection)),
        }
    }

    fn dialogue(&self) -> Box<dyn Dialogue> {
        Box::new(HttpDialogue::new(Arc::clone(&self.service), self.api.clone()))
    }
}

impl HttpServer {
    pub fn new(service: Arc<Service>, api: Option<Arc<dyn Api>>) -> Result<Self, StartError> {
        let calls = Calls::new(&service.context, &service.name)?;
        Ok(HttpServer { service, api, calls, known: Lock::default() })
    }

    /// Forwards a connection to the real server.
    async fn forward(&self, connection: Connection, server: &RealServer) -> io::Result<()> {
        let Service { name, context, .. } = &*self.service;
        let connected = connect(server);
        let how = match &connected {
            Ok(_) => format!("passes a connection on to the real server at {server}"),
            Err(error) => format!("cannot reach the real server at {server}: {error}"),
        };
        context.machines.record(name, None, ProgramEvent::Escaped { how: how.into() });
        relay(&connection.env, connection.stream, connected?).await
    }

    async fn serve_requests(&self, mut connection: Connection) -> io::Result<()> {
        let (service, api) = (&*self.service, self.api.as_deref());
        let mut bytes = Vec::new();
        let key = service.plan.idempotency_key.as_deref();
        while let Some(mut request) = read_request(&mut connection.stream, &mut bytes, key).await? {
            let decoded = api.map_or(Ok(None), |it| it.decode(&request));
            let decoded = decoded.map(|body| body.into_iter().for_each(|it| request.body = it));
            let (index, route) = service.plan.route(&request.line).unzip();
            let route = route.unwrap_or_else(|| self.default_route());
            let hash = xxh3_64_with_seed(&request.body, xxh3_64(request.line.as_bytes()));
            let what = name(service, api, &request);
            let fate = service.fate(&what, hash, &route, &mut connection.rng);
            let mut call = Call {
                service,
                caller: &connection.caller,
                request: &request,
                failure: fate.failure,
                now: connection.env.clock.wall_time().0,
                outputs: Vec::new(),
                waits: Vec::new(),
            };
            let (mut response, has_worked) = match api.filter(|_| index.is_none()) {
                Some(api) => {
                    let result = decoded.and_then(|()| api.execute(&mut call));
                    self.respond_for_store(api, result, &mut call)
                }
                None => self.respond_by_plan(index, route, &mut call),
            };
            let (Call { outputs, waits, .. }, arrived) = (call, connection.env.clock.now());
            let outcome = Outcome { request: request.line.as_str().into(), has_worked, outputs };
            if !service.complete(&mut connection, &fate, outcome).await {
                break;
            }
            for Wait { most, over } in waits {
                tokio::select! {
                    biased;
                    _ = over => {}
                    () = connection.env.clock.sleep_until(arrived + most) => {}
                }
            }
            if matches!(fate.failure, Some(429 | 503)) {
                response = response.with("Retry-After", "1");
            }
            for (name, value) in api.map(|it| it.headers(&request)).unwrap_or_default() {
                response = response.with(name, value);
            }
            let media_type = match service.plan.kind {
                ServiceKind::SchemaRegistry => RegistryResponse::CONTENT_TYPE,
                _ => "application/json",
            };
            let message = response.with("Content-Type", media_type).encode(&request);
            connection.stream.write_all(&message).await?;
            if !request.keep_alive {
                break;
            }
        }
        Ok(())
    }

    /// Returns the route of the calls that match none of the plan's.
    fn default_route(&self) -> RoutePlan {
        let plan = &self.service.plan;
        RoutePlan { status: plan.status, body: plan.body.clone(), ..RoutePlan::default() }
    }

    /// Returns the response to a call that a store has executed, and whether it has worked.
    fn respond_for_store(
        &self,
        api: &dyn Api,
        result: Result<Response, Failure>,
        call: &mut Call<'_>,
    ) -> (Response, bool) {
        let request = call.request;
        self.service.count_bytes(request.line.len() + request.body.len());
        let effects = self.calls.effects(request);
        call.outputs.iter_mut().for_each(|it| it.effects.clone_from(&effects));
        let response = result.unwrap_or_else(|failure| match failure {
            Failure::Error(status, code, message) => api.error(request, status, code, &message),
            Failure::Unsupported(what) => {
                let why = format!("it does not simulate {}", shortened(&what));
                self.service.give_up(format!(
                    "{} sent `{}`, and {why}. Give that call a response in the service's `routes`",
                    call.caller,
                    shortened(&request.line)
                ));
                api.error(request, 501, "NotImplemented", &why)
            }
        });
        // "Not found" is an answer like any other.
        let has_worked = call.failure.is_none() && matches!(response.status, ..400 | 404);
        (response, has_worked)
    }

    /// Returns the response of a route or of the registry, and whether the call has worked.
    fn respond_by_plan(
        &self,
        index: Option<usize>,
        route: RoutePlan,
        call: &mut Call<'_>,
    ) -> (Response, bool) {
        let Call { request, failure, .. } = *call;
        let is_registry = self.service.plan.kind == ServiceKind::SchemaRegistry;
        let response = match failure {
            _ if is_registry => self.ask_registry(request, failure),
            Some(status) => Response::new(status, ""),
            None => Response {
                headers: route.headers.into_iter().collect(),
                ..Response::new(route.status, route.body)
            },
        };
        let status = response.status;
        // To a registry's clients, "not found" is an answer like any other.
        let is_rejected = if is_registry { failure.is_some() } else { !is_executed(status) };
        let has_worked = !is_rejected && self.is_new(index, request);
        let output = self.calls.output(call.caller, request);
        if is_rejected {
            call.outputs
                .push(Output { change: rejection(&request.line, status, status), ..output });
        } else if has_worked {
            call.outputs.push(output);
        } else {
            let event = ProgramEvent::CallDeduplicated { caller: call.caller.into() };
            self.service.context.machines.record(&self.service.name, None, event);
        }
        (response, has_worked)
    }

    fn ask_registry(&self, request: &Request, failure: Option<u16>) -> Response {
        let RegistryResponse { status, body } = match failure {
            None => self.service.context.schemas.respond(&request.line, &request.body),
            Some(500) => RegistryResponse::store_error(),
            Some(status) => {
                let body = format!(r#"{{"error_code":{status},"message":"HTTP {status}"}}"#);
                RegistryResponse { status, body }
            }
        };
        Response::new(status, body)
    }

    /// Remembers the request's idempotency key. Returns false if it was seen before on this route.
    fn is_new(&self, route: Option<usize>, request: &Request) -> bool {
        let mut known = self.known.lock();
        request.key.as_ref().is_none_or(|key| known.insert((route, key.clone())))
    }
}
