//! Answers the SASL requests at the start of a connection to a broker, and passes everything else on.

use std::sync::Arc;

use bytes::{BufMut as _, Bytes};
use kafka_protocol::messages::{
    ApiKey, ApiVersionsResponse, SaslAuthenticateRequest, SaslAuthenticateResponse,
    SaslHandshakeRequest, SaslHandshakeResponse, api_versions_response::ApiVersion,
};
use retrial_plan::{Plan, SecurityPlan, shortened};
use retrial_protocol::{
    ResponseError,
    message::{RequestHead, decode_request, decode_response, encode_response, text},
};
use retrial_security::{Exchange, Mechanism, SaslError, ScramCredential};
use retrial_sinks::Scram;
use retrial_wire::Frames;

/// The APIs that the brokers of a trial do not advertise, each with its highest version.
const APIS: [(ApiKey, i16); 2] = [(ApiKey::SaslHandshake, 1), (ApiKey::SaslAuthenticate, 2)];

const OAUTHBEARER: &str = "OAUTHBEARER";

/// What the bytes of a client have led to.
#[derive(Default)]
pub(super) struct Output {
    pub to_broker: Vec<u8>,
    pub to_client: Vec<u8>,
    /// Why the client cannot authenticate, as a clause with the remedy. The connection must be closed.
    pub failure: Option<String>,
}

/// The SASL state of one connection.
pub(super) struct Authenticator {
    plan: Arc<Plan>,
    state: State,
    requests: Frames,
    responses: Frames,
    /// The ApiVersions request whose response must list [`APIS`].
    awaited: Option<RequestHead>,
}

enum State {
    Started,
    /// After version 0 of SaslHandshake, tokens have no headers.
    Exchanging {
        login: Login,
        has_headers: bool,
    },
    /// The client has authenticated, or does without.
    Done,
}

/// What the next token of a client is.
enum Login {
    /// Any of an exchange in which only `security.users` are accepted.
    Listed(Mechanism, Exchange),
    /// The only one of PLAIN or OAUTHBEARER, with any credentials.
    Unchecked,
    ScramFirst(Mechanism),
    ScramFinal(Scram),
}

/// Why a token is rejected.
struct Rejection {
    for_client: String,
    /// A clause with the remedy.
    for_report: String,
}

impl Rejection {
    fn new(why: String) -> Self {
        Rejection { for_client: "Authentication failed".into(), for_report: why }
    }
}

impl Authenticator {
    pub fn is_enabled(plan: &Plan) -> bool {
        let SecurityPlan { sasl, users, .. } = &plan.security;
        *sasl || !users.is_empty()
    }

    pub fn new(plan: &Arc<Plan>) -> Self {
        let plan = Arc::clone(plan);
        let (requests, responses) = Default::default();
        Authenticator { plan, state: State::Started, requests, responses, awaited: None }
    }

    /// Handles the next bytes of the client.
    pub fn on_request_bytes(&mut self, bytes: &[u8]) -> Output {
        let mut output = Output::default();
        self.requests.add(bytes);
        while !matches!(self.state, State::Done) && output.failure.is_none() {
            let Some(frame) = self.requests.take() else { break };
            if self.answer(frame.clone(), &mut output).is_none() {
                put_frame(&mut output.to_broker, &frame);
            }
        }
        if self.requests.is_foreign() {
            // The broker rejects them, and the observer can tell whether they are TLS.
            output.to_broker.extend(bytes);
        }
        if matches!(self.state, State::Done) {
            output.to_broker.extend(self.requests.take_rest());
        }
        output
    }

    /// Handles the next bytes of the broker, and returns those for the client.
    pub fn on_response_bytes(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut output = Vec::new();
        self.responses.add(bytes);
        if let Some(request) = &self.awaited {
            let Some(frame) = self.responses.take() else { return output };
            match with_sasl_apis(frame.clone(), request) {
                Some(changed) => output.extend(changed),
                None => put_frame(&mut output, &frame),
            }
            self.awaited = None;
        }
        output.extend(self.responses.take_rest());
        output
    }

    /// Returns `None` if the frame is for the broker.
    fn answer(&mut self, mut frame: Bytes, output: &mut Output) -> Option<()> {
        let state = std::mem::replace(&mut self.state, State::Done);
        if let State::Exchanging { login, has_headers: false } = state {
            match self.advance(login, false, &frame) {
                Ok(token) => put_frame(&mut output.to_client, &token),
                Err(error) => output.failure = Some(error.for_report),
            }
            return Some(());
        }
        let head = RequestHead::take(&mut frame).ok()?;
        let (id, version) = (head.correlation_id, head.version);
        let response = match (ApiKey::try_from(head.api_key).ok()?, state) {
            (ApiKey::ApiVersions, State::Started) => {
                (self.state, self.awaited) = (State::Started, Some(head));
                return None;
            }
            (ApiKey::SaslHandshake, State::Started) => {
                let request = decode_request(frame, version).ok()?;
                encode_response(id, version, &self.handshake(&request, version, output))
            }
            (ApiKey::SaslAuthenticate, State::Exchanging { login, .. }) => {
                let request: SaslAuthenticateRequest = decode_request(frame, version).ok()?;
                let mut response = SaslAuthenticateResponse::default();
                match self.advance(login, true, &request.auth_bytes) {
                    Ok(token) => response.auth_bytes = token.into(),
                    Err(error) => {
                        response.error_code = ResponseError::SaslAuthenticationFailed.code();
                        response.error_message = Some(text(&error.for_client));
                        output.failure = Some(error.for_report);
                    }
                }
                encode_response(id, version, &response)
            }
            _ => return None,
        };
        output.to_client.extend(response.ok()?);
        Some(())
    }

    fn handshake(
        &mut self,
        request: &SaslHandshakeRequest,
        version: i16,
        output: &mut Output,
    ) -> SaslHandshakeResponse {
        let accepts_all = self.plan.security.sasl;
        let mut names = Mechanism::ALL.map(Mechanism::name).to_vec();
        names.extend(accepts_all.then_some(OAUTHBEARER));
        let response = SaslHandshakeResponse::default()
            .with_mechanisms(names.iter().copied().map(text).collect());
        let login = match Mechanism::from_name(&request.mechanism) {
            Some(mechanism) if !accepts_all => {
                Login::Listed(mechanism, Exchange::Started(mechanism))
            }
            Some(mechanism @ Mechanism::Scram(_)) => Login::ScramFirst(mechanism),
            _ if names.contains(&&*request.mechanism) => Login::Unchecked,
            _ => {
                output.failure = Some(unsupported(&request.mechanism, &names));
                return response.with_error_code(ResponseError::UnsupportedSaslMechanism.code());
            }
        };
        self.state = State::Exchanging { login, has_headers: version > 0 };
        response
    }

    /// Returns the next token.
    fn advance(
        &mut self,
        login: Login,
        has_headers: bool,
        token: &[u8],
    ) -> Result<Vec<u8>, Rejection> {
        let (reply, next) = match login {
            Login::Listed(mechanism, mut exchange) => {
                let users = &self.plan.security.users;
                let plain = users.clone().into_iter().collect();
                let scram = |mechanism, user: &str| {
                    Some(ScramCredential::from_password(mechanism, users.get(user)?, vec![1; 16]))
                };
                let reply = exchange
                    .evaluate(token, &plain, &scram, || [1; 18])
                    .map_err(|error| wrong_credentials(mechanism, error))?;
                let is_complete = matches!(exchange, Exchange::Complete(_));
                (reply, (!is_complete).then_some(Login::Listed(mechanism, exchange)))
            }
            Login::Unchecked => (Vec::new(), None),
            Login::ScramFirst(mechanism) => {
                let why =
                    "its first SCRAM message is invalid. Set the program's sasl.mechanism to PLAIN";
                let (scram, reply) = Scram::begin(mechanism.name(), token)
                    .ok_or_else(|| Rejection::new(why.into()))?;
                (reply, Some(Login::ScramFinal(scram)))
            }
            Login::ScramFinal(scram) => {
                (scram.finish(token, &self.plan).map_err(Rejection::new)?, None)
            }
        };
        if let Some(login) = next {
            self.state = State::Exchanging { login, has_headers };
        }
        Ok(reply)
    }
}

fn unsupported(mechanism: &str, supported: &[&str]) -> String {
    if mechanism == OAUTHBEARER {
        return format!(
            "it wants the SASL mechanism {OAUTHBEARER}. Add `sasl = true` to `[security]`"
        );
    }
    format!(
        "it wants the SASL mechanism {}, which trials lack. Set the program's sasl.mechanism to one of {}",
        shortened(mechanism, 40),
        supported.join(", ")
    )
}

fn wrong_credentials(mechanism: Mechanism, error: SaslError) -> Rejection {
    let for_report = format!(
        "its SASL authentication with {} failed. Add its user name and password to `users` in `[security]`",
        mechanism.name()
    );
    Rejection { for_client: mechanism.error_message(error), for_report }
}

/// Returns a whole ApiVersions response that also lists [`APIS`]; `None` if it is an error.
fn with_sasl_apis(frame: Bytes, request: &RequestHead) -> Option<bytes::BytesMut> {
    let (id, version) = (request.correlation_id, request.version);
    let response = decode_response::<ApiVersionsResponse>(frame, id, version).ok();
    let mut response = response.filter(|it| it.error_code == 0)?;
    for (key, max) in APIS.map(|(key, max)| (key as i16, max)) {
        response.api_keys.retain(|api| api.api_key != key);
        response.api_keys.push(ApiVersion::default().with_api_key(key).with_max_version(max));
    }
    response.api_keys.sort_by_key(|api| api.api_key);
    encode_response(id, version, &response).ok()
}

fn put_frame(bytes: &mut Vec<u8>, frame: &[u8]) {
    bytes.put_u32(frame.len() as u32);
    bytes.put_slice(frame);
}
