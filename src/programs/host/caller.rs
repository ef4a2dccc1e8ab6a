//! A simulated HTTP client: sends its requests to a real program, and retries them as the plan specifies.

use std::{cmp::Reverse, collections::BTreeMap, io, sync::Arc, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use retrial_env::{Address, Env, Instant, Lock, Stream};
use retrial_history::{
    Content, EventId, Field, Input, NodeName, ProgramEvent, Source, Uncertainty,
};
use retrial_machines::{Exit, Program, sample};
use retrial_plan::{CallerPlan, Irregularity, ServiceCall, TextTemplate};
use retrial_processes::with_host_names;
use retrial_sinks::{Context, Decoder, MAX_HEADERS, SharedSchemas, chunked};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// The most bytes that are read of a response.
const MAX_RESPONSE_BYTES: u64 = 1 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How far the first of some interleaved stories is ahead, so that a fault does not fail the requests of all. The others go on
/// together, so that work queues up in the service.
const STAGGER: Duration = Duration::from_millis(500);

struct Caller {
    name: NodeName,
    plan: CallerPlan,
    context: Context,
    /// The number of the next request. A restart continues with it.
    next: Lock<u64>,
    /// Whether the latest request of each unfinished story was accepted, by its number.
    accepted: Lock<BTreeMap<u64, bool>>,
}

/// One request of a caller, as its templates give it.
pub struct PlannedRequest {
    call: ServiceCall,
    headers: Vec<(String, String)>,
    body: String,
}

impl PlannedRequest {
    /// Renders the request with this number of a validated caller. `now` is in milliseconds since the Unix epoch.
    pub fn new(name: &str, plan: &CallerPlan, number: u64, now: i64) -> Self {
        let render = |template: &TextTemplate| {
            retrial_plan::payloads::render(name, number, now, template, &plan.samples)
        };
        PlannedRequest {
            call: render(&plan.call).parse().expect("the plan was checked"),
            headers: plan
                .headers
                .iter()
                .map(|(name, value)| (name.clone(), render(value)))
                .collect(),
            body: plan.body.as_ref().map(render).unwrap_or_default(),
        }
    }

    /// Returns it as the input of a program.
    pub fn content(&self, schemas: &SharedSchemas) -> Content {
        let mut decoder = Decoder::with_schemas(schemas.clone());
        decoder.request(&self.call.path, &self.headers, self.body.as_bytes());
        for (name, value) in &self.headers {
            decoder.header(&name.to_lowercase(), value.as_bytes());
        }
        decoder.finish()
    }
}

/// Installs every caller of the plan on its machine, without starting it.
pub fn add_callers(context: &Context) {
    for (name, plan) in &context.plan.callers {
        let caller = Arc::new(Caller {
            name: name.as_str().into(),
            plan: plan.clone(),
            context: context.clone(),
            next: Lock::default(),
            accepted: Lock::default(),
        });
        let program: Program = Arc::new(move |env, _| {
            Box::pin(Arc::clone(&caller).run(with_host_names(
                env,
                &caller.context.plan,
                &caller.context.machines,
            )))
        });
        context.machines.add(name.as_str().into(), program);
    }
}

impl Caller {
    async fn run(self: Arc<Self>, env: Env) -> Exit {
        let mut rng = env.rng.stream("caller");
        let mut shutdown = std::pin::pin!(self.context.machines.shutdown_signal(&self.name));
        let mut open = FuturesUnordered::new();
        let mut due = env.clock.now();
        let (mut ordered, mut every) = (0, None);
        let (first, length) = (*self.next.lock(), self.plan.story_length());
        let mut reversed =
            Vec::from_iter((0..self.plan.requests).filter(|_| self.plan.is_reversed));
        reversed.sort_by_key(|number| Reverse(number / length));
        loop {
            if ordered == 0 {
                let order = self.context.machines.take_order(&self.name);
                if let Some(order) =
                    order.as_ref().filter(|order| order.with == Some(Irregularity::Interleaved))
                {
                    let (from, gap) =
                        (*self.next.lock(), order.every.unwrap_or(self.plan.every).max.0);
                    *self.next.lock() += order.records;
                    for number in from..from + order.records {
                        let wait = gap * (number % length) as u32
                            + STAGGER * u32::from(number / length > from / length);
                        open.push(self.in_turn(&env, number, first, due + wait));
                    }
                    continue;
                }
                (ordered, every) = order.map_or((0, None), |it| (it.records, it.every));
            }
            if ordered == 0
                && (self.context.plan.run.paced || *self.next.lock() >= self.plan.requests)
            {
                break;
            }
            tokio::select! {
                biased;
                () = &mut shutdown => break,
                Some(()) = open.next() => {}
                () = env.clock.sleep_until(due) => {
                    let mut next = self.next.lock();
                    let number = reversed.get(*next as usize).copied().unwrap_or(*next);
                    open.push(self.in_turn(&env, number, first, due));
                    *next += 1;
                    ordered = ordered.saturating_sub(1);
                    due = due + sample(&every.unwrap_or(self.plan.every), &mut rng);
                }
            }
        }
        while open.next().await.is_some() {}
        Exit::Graceful
    }

    /// Sends a request once it is due, and the one before it in its story has ended. `first` is the first since the caller's start.
    ///
    /// A request that has failed may have taken effect or not, so no serial run shows what the rest of its story would cause.
    async fn in_turn(&self, env: &Env, number: u64, first: u64, due: Instant) {
        let length = self.plan.story_length();
        let previous = (!number.is_multiple_of(length)).then(|| number - 1);
        let is_open = |previous| previous >= first && !self.accepted.lock().contains_key(&previous);
        while env.clock.now() < due || previous.is_some_and(is_open) {
            env.clock.sleep_until(due.max(env.clock.now() + POLL_INTERVAL)).await;
        }
        let is_wanted =
            previous.is_none_or(|previous| self.accepted.lock().remove(&previous) == Some(true));
        let is_accepted = self.request(env, number, is_wanted).await;
        if !(number + 1).is_multiple_of(length) {
            self.accepted.lock().insert(number, is_accepted);
        }
    }

    /// Makes one request. If it `is_wanted`, sends it until it succeeds or may not be retried. Returns true if it is accepted.
    async fn request(&self, env: &Env, number: u64, is_wanted: bool) -> bool {
        let CallerPlan { headers, timeout, retries, backoff, response_id, .. } = &self.plan;
        let request = PlannedRequest::new(&self.name, &self.plan, number, env.clock.wall_time().0);
        let input = Input {
            source: Source::Request(number),
            content: request.content(&self.context.schemas),
        };
        self.record(ProgramEvent::Input(Arc::new(input)));
        let PlannedRequest {
            call: ServiceCall { method, service, port, path },
            headers: given,
            body,
        } = request;
        let mut all = vec![("Host", format!("{service}:{port}")), ("Connection", "close".into())];
        all.push(("Content-Length", body.len().to_string()));
        all.extend((!body.is_empty()).then(|| ("Content-Type", "application/json".into())));
        all.retain(|(name, _)| !headers.keys().any(|given| given.eq_ignore_ascii_case(name)));
        all.extend(given.iter().map(|(name, value)| (name.as_str(), value.clone())));
        let head: String = all.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        let message = format!("{method} {path} HTTP/1.1\r\n{head}\r\n{body}");
        let address = Address::new(service, port);
        for attempt in (1..=retries + 1).filter(|_| is_wanted) {
            let line = format!("{method} {path}").into();
            self.record(ProgramEvent::Requested { request: number, attempt, line });
            let deadline = env.clock.now() + timeout.0;
            let response = tokio::select! {
                biased;
                response = send(env, address.clone(), &message, response_id.is_some()) => response.map_err(|error| error.to_string()),
                () = env.clock.sleep_until(deadline) => Err(format!("no response within {timeout}")),
            };
            let status = response.as_ref().map(|it| it.status).map_err(|why| why.as_str().into());
            let is_accepted = matches!(status, Ok(200..300));
            let is_final = !matches!(status, Err(_) | Ok(408 | 429 | 500..));
            let responded = self.record(ProgramEvent::Responded { request: number, status });
            if let Ok(Response { stream, body, .. }) = response {
                if let (Some(field), Some(body)) = (response_id, body) {
                    self.record_id(number, responded, id_in(&body, field));
                }
                // A client that did not read the body would make the program's write fail.
                let (mut rest, mut sink) = (stream.take(MAX_RESPONSE_BYTES), tokio::io::sink());
                tokio::select! {
                    biased;
                    _ = tokio::io::copy(&mut rest, &mut sink) => {}
                    () = env.clock.sleep_until(deadline) => {}
                }
            }
            if is_final || attempt > *retries {
                return is_accepted;
            }
            env.clock.sleep_until(env.clock.now() + backoff.0).await;
        }
        false
    }

    /// Records the id in the response that has accepted a request, or why it has none.
    fn record_id(&self, number: u64, responded: EventId, id: Result<String, String>) {
        let event = match id {
            Ok(id) => {
                let content = Content::of([(Field::VALUE, id.as_str())]);
                ProgramEvent::Input(Arc::new(Input { source: Source::Response(number), content }))
            }
            Err(why) => {
                let reason =
                    format!("the response to request {number} {why}. Correct `response-id`");
                ProgramEvent::Uncertain { about: Uncertainty::Effects, reason: reason.into() }
            }
        };
        self.context.machines.record(&self.name, Some(responded), event);
    }

    fn record(&self, event: ProgramEvent) -> EventId {
        self.context.machines.record_of_program(&self.name, None, event)
    }
}

/// The final response to an attempt.
struct Response {
    status: u16,
    /// `None` unless it is needed, and the status accepts the request.
    body: Option<Vec<u8>>,
    stream: Stream,
}

/// Sends a request on a new connection, and waits for the final status, or also for the body of a success.
async fn send(
    env: &Env,
    address: Address,
    message: &str,
    needs_body: bool,
) -> io::Result<Response> {
    let mut stream = env.network.connect(address).await?;
    stream.write_all(message.as_bytes()).await?;
    let (mut bytes, mut is_closed) = (Vec::new(), false);
    loop {
        let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
        let mut response = httparse::Response::new(&mut headers);
        match (response.parse(&bytes).map_err(io::Error::other)?, response.code) {
            (httparse::Status::Complete(head), Some(status @ 200..300)) if needs_body => {
                if let body @ Some(_) = whole_body(response.headers, &bytes[head..], is_closed)? {
                    return Ok(Response { status, body, stream });
                }
            }
            (httparse::Status::Complete(_), Some(status @ 200..)) => {
                return Ok(Response { status, body: None, stream });
            }
            (httparse::Status::Complete(length), _) => {
                bytes.drain(..length);
                continue;
            }
            (httparse::Status::Partial, _) => {}
        }
        if is_closed {
            return Err(io::Error::other("the connection was closed without a response"));
        }
        if bytes.len() as u64 > MAX_RESPONSE_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        is_closed = stream.read_buf(&mut bytes).await? == 0;
    }
}

/// Returns the body of a response, given the bytes after its head; `None` if it is incomplete (RFC 9112, section 6.3).
fn whole_body(
    headers: &[httparse::Header<'_>],
    rest: &[u8],
    is_closed: bool,
) -> io::Result<Option<Vec<u8>>> {
    let header = |name: &str| {
        let found = headers.iter().find(|it| it.name.eq_ignore_ascii_case(name))?;
        Some(String::from_utf8_lossy(found.value).to_lowercase())
    };
    if header("transfer-encoding").is_some_and(|it| it.contains("chunked")) {
        return Ok(chunked(rest)?.map(|(body, _)| body));
    }
    let body = match header("content-length") {
        Some(length) => rest.get(..length.trim().parse::<usize>().map_err(io::Error::other)?),
        None => is_closed.then_some(rest),
    };
    Ok(body.map(<[u8]>::to_vec))
}

/// Returns the id in a field of a JSON body. The error completes a sentence whose subject is the response.
fn id_in(body: &[u8], field: &str) -> Result<String, String> {
    let json: Value = serde_json::from_slice(body).map_err(|_| "is not JSON")?;
    let is_plain = |it: char| it.is_alphanumeric() || "-_".contains(it);
    match field.split('.').try_fold(&json, |value, name| value.get(name)) {
        Some(Value::String(id)) if !id.is_empty() && id.chars().all(is_plain) => Ok(id.clone()),
        Some(Value::Number(id)) if id.is_u64() => Ok(id.to_string()),
        Some(_) => Err(format!("has neither an integer nor one word in `{field}`")),
        None => Err(format!("has no field `{field}`")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_is_whole_by_its_length_its_last_chunk_or_the_end_of_the_connection() {
        let body = |name, value: &str, rest: &str, is_closed| {
            let headers = [httparse::Header { name, value: value.as_bytes() }];
            let body = whole_body(&headers, rest.as_bytes(), is_closed).unwrap();
            body.map(|it| String::from_utf8(it).unwrap()).unwrap_or("incomplete".into())
        };
        assert_eq!(body("Content-Length", "2", "{}", false), "{}");
        assert_eq!(body("Content-Length", "2", "{", true), "incomplete");
        assert_eq!(body("Transfer-Encoding", "chunked", "2\r\n{}\r\n0\r\n\r\n", false), "{}");
        assert_eq!(body("Transfer-Encoding", "chunked", "2\r\n{}\r\n", true), "incomplete");
        assert_eq!(body("Server", "shop", "{}", false), "incomplete");
        assert_eq!(body("Server", "shop", "{}", true), "{}");
    }

    #[test]
    fn an_id_is_an_integer_or_a_word_in_its_field() {
        let body = br#"{"id": 7, "data": {"id": "order-3", "note": "a \"b\""}}"#;
        assert_eq!(id_in(body, "id").unwrap(), "7");
        assert_eq!(id_in(body, "data.id").unwrap(), "order-3");
        for field in ["data", "data.note", "note", "id.id"] {
            assert!(id_in(body, field).unwrap_err().contains(field));
        }
        assert_eq!(id_in(b"Created", "id").unwrap_err(), "is not JSON");
    }
}
