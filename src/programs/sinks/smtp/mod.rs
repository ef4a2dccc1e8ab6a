//! A simulated mail server. Each mail that it accepts is an output.
//!
//! A mail is one call: its latency and its faults apply to the reply that follows its data.

mod mail;
mod session;

use std::{io, sync::Arc};

use retrial_env::BoxFuture;
use retrial_history::Change;
use retrial_plan::{RoutePlan, ServiceKind};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use self::mail::Mail;
use self::session::{CLOSING, SEND_DATA, Session, Step};
use crate::service::{Connection, Outcome, Protocol, Service, install, rejection};
use crate::{
    context::{Context, StartError},
    dialogue::Dialogue,
    sink::Sink,
};

struct Smtp {
    service: Arc<Service>,
    destination: String,
    /// The kind of its one request.
    what: Arc<str>,
}

pub(crate) fn start(context: &Context) -> Result<Arc<dyn Sink>, StartError> {
    install(context, &[ServiceKind::Smtp], |service| {
        let destination = format!("mail via {}", service.name);
        Ok(Smtp { what: format!("DATA {destination}").into(), destination, service })
    })
}

impl Protocol for Smtp {
    fn serve(&self, mut connection: Connection) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            connection.stream.write_all(b"220 localhost ESMTP\r\n").await?;
            let (mut session, mut buffer) = (Session::default(), vec![0; 64 << 10]);
            loop {
                let reply = match session.step() {
                    Some(Step::Reply(reply)) => reply.to_owned(),
                    Some(Step::Mail(mail)) => match self.receive(&mut connection, mail).await {
                        Some(reply) => reply,
                        None => return Ok(()),
                    },
                    None => {
                        match connection.stream.read(&mut buffer).await? {
                            0 => return Ok(()),
                            read => session.push(&buffer[..read])?,
                        }
                        continue;
                    }
                };
                connection.stream.write_all(format!("{reply}\r\n").as_bytes()).await?;
                if CLOSING.iter().any(|code| reply.starts_with(code)) {
                    return Ok(());
                }
            }
        })
    }

    fn dialogue(&self) -> Box<dyn Dialogue> {
        Box::new(SmtpDialogue { what: Arc::clone(&self.what), tail: None, is_waiting: false })
    }
}

impl Smtp {
    /// Accepts or rejects a mail. Returns the reply, unless that is lost.
    async fn receive(&self, connection: &mut Connection, mail: Mail) -> Option<String> {
        let service = &self.service;
        let content = mail.content(service.context.decoder());
        // A retry has a date, an id and boundaries of its own.
        let compared = content.fields.iter().filter(|it| !it.is_incidental);
        let hash = compared.fold(0, |hash, it| xxh3_64_with_seed(it.value.as_bytes(), hash));
        let fate = service.fate(&self.what, hash, &RoutePlan::default(), &mut connection.rng);
        // Unlike in HTTP, the codes from 500 are the permanent ones (RFC 5321, 4.2.1).
        let (code, text) = match fate.failure {
            None => (250, "2.0.0 Ok: queued"),
            Some(503) => (421, "4.3.2 Service not available, closing transmission channel"),
            Some(429) => (450, "4.7.0 Too many messages, try again later"),
            Some(408 | 500..) => (451, "4.3.0 Local error in processing"),
            Some(_) => (554, "5.6.0 Message rejected"),
        };
        let request = format!("DATA to {}", mail.recipients.first()?);
        let change = fate.failure.map_or(Change::Append, |it| rejection(&request, code, it));
        let outcome = Outcome {
            request: request.into(),
            has_worked: fate.failure.is_none(),
            outputs: vec![service.output(&connection.caller, &self.destination, change, content)],
        };
        service.complete(connection, &fate, outcome).await.then(|| format!("{code} {text}"))
    }
}

/// Even a client that pipelines waits for the reply to DATA (RFC 2920, 3.1), so the next reply is that to its mail.
struct SmtpDialogue {
    what: Arc<str>,
    /// The last bytes of the data, while that is being sent.
    tail: Option<Vec<u8>>,
    is_waiting: bool,
}

impl Dialogue for SmtpDialogue {
    fn on_request(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        const END: &[u8] = b"\n.\r\n";
        let Some(mut tail) = self.tail.take() else { return Vec::new() };
        tail.extend(bytes);
        self.is_waiting = tail.windows(END.len()).any(|it| it == END);
        self.tail =
            (!self.is_waiting).then(|| tail.split_off(tail.len().saturating_sub(END.len())));
        Vec::from_iter(self.is_waiting.then(|| Arc::clone(&self.what)))
    }

    fn on_response(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        self.tail = bytes.starts_with(SEND_DATA.as_bytes()).then(|| b"\n".to_vec());
        Vec::from_iter(std::mem::take(&mut self.is_waiting).then(|| Arc::clone(&self.what)))
    }
}
