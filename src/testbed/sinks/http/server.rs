//! One simulated HTTP service: reads requests, executes them, and responds or fails as the plan specifies.

use std::{collections::BTreeSet, io, sync::Arc, time::Duration};

use rand_chacha::ChaCha8Rng;
use retrial_env::{Address, Env, Lock, Stream};
use retrial_history::{Change, NodeName, Output, ProgramEvent};
use retrial_machines::{Exit, Program, sample};
use retrial_payloads::Response;
use retrial_plan::{RealServer, RoutePlan, ServiceKind, ServicePlan};
use retrial_sim::Probability;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::calls::{Calls, Request};
use super::relay::{connect, relay};
use crate::context::Context;

/// The largest request that a service accepts, in bytes.
pub(super) const MAX_REQUEST_BYTES: usize = 1 << 20;

/// The most headers of a request or a response.
pub const MAX_HEADERS: usize = 100;

/// True if a call with this status has been executed. Of the redirections, only "303 See Other" says so (RFC 9110, 15.4).
fn is_executed(status: u16) -> bool {
    matches!(status, 200..300 | 303)
}

struct Service {
    name: NodeName,
    plan: ServicePlan,
    context: Context,
    calls: Calls,
    /// The idempotency keys that it has seen, each with the index of its route. They survive restarts.
    known: Lock<BTreeSet<(Option<usize>, String)>>,
}

/// Installs every service of the plan on its machine, without starting it.
pub(super) fn add_services(context: &Context) -> Result<(), String> {
    for (name, service) in &context.plan.services {
        let service = Arc::new(Service {
            name: name.as_str().into(),
            plan: service.clone(),
            context: context.clone(),
            calls: Calls::new(context, name)?,
            known: Lock::default(),
        });
        let program: Program = Arc::new(move |env, _start| {
            let service = Arc::clone(&service);
            Box::pin(async move { service.serve(env).await })
        });
        context.machines.add(name.as_str().into(), program);
    }
    Ok(())
}

impl Service {
    async fn serve(self: Arc<Self>, env: Env) -> Exit {
        let port = self.plan.real.as_ref().map_or(self.plan.port, |server| server.port);
        let address = Address::new("0.0.0.0", port);
        let Ok(mut listener) = env.network.listen(address).await else { return Exit::Died };
        let mut connections = 0;
        loop {
            // An error affects only that connection.
            let Ok((stream, caller)) = listener.accept().await else { continue };
            connections += 1;
            let rng = env.rng.stream(&format!("service/{connections}"));
            let service = Arc::clone(&self);
            let of_connection = env.clone();
            let serve_connection = async move {
                // The caller sees a broken connection itself, so the service drops the error.
                let _ = match &service.plan.real {
                    Some(server) => service.forward(&of_connection, stream, server).await,
                    None => {
                        service.serve_connection(&of_connection, stream, &caller.host, rng).await
                    }
                };
            };
            env.tasks.spawn("service", Box::pin(serve_connection));
        }
    }

    /// Forwards a connection to the real server.
    async fn forward(&self, env: &Env, caller: Stream, server: &RealServer) -> io::Result<()> {
        let connected = connect(server);
        let how = match &connected {
            Ok(_) => format!("passes a connection on to the real server at {server}"),
            Err(error) => format!("cannot reach the real server at {server}: {error}"),
        };
        self.context.machines.record(&self.name, None, ProgramEvent::Escaped { how: how.into() });
        relay(env, caller, connected?).await
    }

    /// Serves the requests of one connection.
    async fn serve_connection(
        &self,
        env: &Env,
        mut stream: Stream,
        caller: &str,
        mut rng: ChaCha8Rng,
    ) -> io::Result<()> {
        let mut bytes = Vec::new();
        let key = self.plan.idempotency_key.as_deref();
        while let Some(request) = read_request(&mut stream, &mut bytes, key).await? {
            let (index, route) = self.plan.route(&request.line).unzip();
            let ServicePlan { fails, loses_responses, latency, .. } = &self.plan;
            let route = route.unwrap_or_else(|| self.default_route());
            let is_unlucky = Probability::of(route.fails.unwrap_or(*fails)).sample(&mut rng);
            let failure = self.injected_status(&request).or(is_unlucky.then_some(500));
            let fails = failure.is_some();
            let is_lost =
                Probability::of(route.loses_responses.unwrap_or(*loses_responses)).sample(&mut rng);
            let response = self.execute(&request, &route, failure);
            let status = response.status;
            let is_registry = self.plan.kind == ServiceKind::SchemaRegistry;
            // To a registry's clients, "not found" is an answer like any other.
            let is_rejected = if is_registry { fails } else { !is_executed(status) };
            let start = self.context.machines.starts(caller);
            self.record_call(caller, &request, !is_rejected && self.is_new(index, &request));
            // The call has taken effect even if the caller dies before the response.
            let takes = sample(route.latency.as_ref().unwrap_or(latency), &mut rng)
                .max(Duration::from_micros(1));
            env.clock.sleep_until(env.clock.now() + takes).await;
            if is_rejected && self.context.machines.runs(caller, start) {
                self.record_rejection(caller, &request, status);
            }
            if is_lost && !fails {
                return Ok(());
            }
            let media_type = if is_registry { Response::CONTENT_TYPE } else { "application/json" };
            let headers = route.headers.iter().filter(|_| !fails);
            let headers = headers.map(|(name, value)| (name.as_str(), value.as_str()));
            let headers =
                headers.chain(matches!(failure, Some(429 | 503)).then_some(("Retry-After", "1")));
            let message = encode(&request, &response, media_type, headers.collect());
            stream.write_all(message.as_bytes()).await?;
            if !request.keep_alive {
                break;
            }
        }
        Ok(())
    }

    /// Returns the route of the calls that match none of the plan's.
    fn default_route(&self) -> RoutePlan {
        RoutePlan { status: self.plan.status, body: self.plan.body.clone(), ..RoutePlan::default() }
    }

    /// Counts a call, and returns its status if a step makes it fail.
    fn injected_status(&self, request: &Request) -> Option<u16> {
        let what = request.destination(&self.name);
        let hash = xxh3_64_with_seed(&request.body, xxh3_64(request.line.as_bytes()));
        self.context
            .machines
            .with_failures(&self.name, |it, now| it.on_call(&what, Some(hash), now))
    }

    /// Returns the response to a call. One with the status of a `failure` changes nothing.
    fn execute(&self, request: &Request, route: &RoutePlan, failure: Option<u16>) -> Response {
        match (self.plan.kind, failure) {
            (
                ServiceKind::Http
                | ServiceKind::Smtp
                | ServiceKind::Elasticsearch
                | ServiceKind::S3,
                None,
            ) => Response { status: route.status, body: route.body.clone() },
            (
                ServiceKind::Http
                | ServiceKind::Smtp
                | ServiceKind::Elasticsearch
                | ServiceKind::S3,
                Some(status),
            ) => Response { status, body: String::new() },
            (ServiceKind::SchemaRegistry, None) => {
                self.context.schemas.respond(&request.line, &request.body)
            }
            (ServiceKind::SchemaRegistry, Some(500)) => Response::store_error(),
            (ServiceKind::SchemaRegistry, Some(status)) => {
                let body = format!(r#"{{"error_code":{status},"message":"HTTP {status}"}}"#);
                Response { status, body }
            }
        }
    }

    /// Remembers the request's idempotency key. Returns false if it was seen before on this route.
    fn is_new(&self, route: Option<usize>, request: &Request) -> bool {
        let mut known = self.known.lock();
        request.key.as_ref().is_none_or(|key| known.insert((route, key.clone())))
    }

    fn record_rejection(&self, caller: &str, request: &Request, status: u16) {
        if let Some(output) = self.calls.output(caller, request) {
            let change = Change::Rejected(format!("{} got {status}", request.line).into());
            self.context.record(&self.name, None, Output { change, ..output });
        }
    }

    /// Records the call after its output, so that a step triggered by the call finds the work done.
    fn record_call(&self, caller: &str, request: &Request, has_worked: bool) {
        let output = has_worked.then(|| self.calls.output(caller, request)).flatten();
        let cause = self.context.machines.recorder.last_of(caller);
        let output = output.map(|output| self.context.record(&self.name, cause, output));
        let request = request.line.as_str().into();
        let called = ProgramEvent::Called { caller: caller.into(), request, has_worked };
        self.context.machines.record(&self.name, output, called);
    }
}

/// Returns a response as it is sent. `media_type` applies unless the headers have another.
fn encode<'h>(
    request: &Request,
    Response { status, body }: &Response,
    media_type: &'h str,
    mut headers: Vec<(&'h str, &'h str)>,
) -> String {
    if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("content-type")) {
        headers.push(("Content-Type", media_type));
    }
    let head: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
    // These have no body, so a client would take one for the next response (RFC 9112, 6.3).
    let rest = match status {
        204 | 304 => "\r\n".to_owned(),
        _ if request.line.starts_with("HEAD ") => format!("Content-Length: {}\r\n\r\n", body.len()),
        _ => format!("Content-Length: {}\r\n\r\n{body}", body.len()),
    };
    format!("HTTP/1.1 {status} \r\n{head}{rest}")
}

/// Reads the next request; `None` if the connection was closed. `bytes` carries over any data read beyond it.
async fn read_request(
    stream: &mut Stream,
    bytes: &mut Vec<u8>,
    key: Option<&str>,
) -> io::Result<Option<Request>> {
    loop {
        if let Some((request, length)) = parse(bytes, key)? {
            bytes.drain(..length);
            return Ok(Some(request));
        }
        if bytes.len() > MAX_REQUEST_BYTES {
            return Err(io::Error::other("the request is too long"));
        }
        let mut buffer = [0; 4096];
        match stream.read(&mut buffer).await? {
            0 => return Ok(None),
            read => bytes.extend(&buffer[..read]),
        }
    }
}

/// Returns the value of a header, in lower case.
fn header(request: &httparse::Request<'_, '_>, name: &str) -> Option<String> {
    let header = request.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name))?;
    Some(String::from_utf8_lossy(header.value).to_lowercase())
}

/// Parses a request and returns it with its length; `None` if it is incomplete. `key` is the name of the idempotency
/// header.
pub(super) fn parse(bytes: &[u8], key: Option<&str>) -> io::Result<Option<(Request, usize)>> {
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut headers);
    let httparse::Status::Complete(head) = request.parse(bytes).map_err(io::Error::other)? else {
        return Ok(None);
    };
    // The request line of a proxied request contains the full URL.
    let path = request.path.unwrap_or_default();
    let path = match path.split_once("://") {
        Some((_, rest)) => rest.find('/').map_or("/", |at| &rest[at..]),
        None => path,
    };
    let line = format!("{} {path}", request.method.unwrap_or_default());
    let keep_alive = header(&request, "connection").is_none_or(|value| value != "close");
    let rest = &bytes[head..];
    let encoding = header(&request, "transfer-encoding");
    let body = if encoding.is_some_and(|value| value.contains("chunked")) {
        chunked(rest)?
    } else {
        let length = header(&request, "content-length");
        let length = length.map_or(Ok(0), |length| length.trim().parse());
        let length: usize = length.map_err(io::Error::other)?;
        rest.get(..length).map(|body| (body.to_vec(), length))
    };
    let Some((body, length)) = body else { return Ok(None) };
    let headers = request.headers.iter();
    let headers =
        headers.map(|it| (it.name.to_lowercase(), String::from_utf8_lossy(it.value).into()));
    let key = key.and_then(|name| header(&request, name));
    Ok(Some((Request { line, headers: headers.collect(), body, key, keep_alive }, head + length)))
}

/// Joins the chunks of a body, and returns it with its length on the wire; `None` if more bytes are needed.
pub fn chunked(mut rest: &[u8]) -> io::Result<Option<(Vec<u8>, usize)>> {
    let whole = rest.len();
    let mut body = Vec::new();
    loop {
        let size = httparse::parse_chunk_size(rest).map_err(|_| io::Error::other("a bad chunk"))?;
        let httparse::Status::Complete((head, size)) = size else { return Ok(None) };
        let size = usize::try_from(size).map_err(io::Error::other)?;
        let Some(chunk) = rest.get(head..head.saturating_add(size)) else { return Ok(None) };
        // Each chunk ends with CRLF.
        let Some(next) = rest.get(head + size + 2..) else { return Ok(None) };
        body.extend(chunk);
        rest = next;
        if size == 0 {
            return Ok(Some((body, whole - rest.len())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_read_when_it_is_whole() {
        let plain =
            b"POST /charges HTTP/1.1\r\nContent-Length: 4\r\nConnection: close\r\n\r\nk17!GET";
        assert!(parse(&plain[..60], None).unwrap().is_none());
        let (request, length) = parse(plain, Some("content-length")).unwrap().unwrap();
        assert_eq!((request.line.as_str(), &request.body[..]), ("POST /charges", &b"k17!"[..]));
        assert!(!request.keep_alive);
        assert_eq!(request.key.as_deref(), Some("4"));
        assert_eq!(&plain[length..], b"GET");
        let chunked = b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n";
        assert!(parse(&chunked[..chunked.len() - 1], None).unwrap().is_none());
        let (request, length) = parse(chunked, None).unwrap().unwrap();
        assert_eq!((&request.body[..], length), (&b"abcde"[..], chunked.len()));
        assert!(parse(b"\x16\x03\x01 no HTTP\r\n\r\n", None).is_err());
    }
}
