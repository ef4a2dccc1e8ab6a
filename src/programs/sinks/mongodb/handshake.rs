//! Adapts `hello` to the relay, and accepts the program's credentials. `mongod` itself has no access control.

use bson::{Binary, Document, doc, rawdoc, spec::BinarySubtype};
use retrial_plan::{Plan, shortened};

use super::message::Message;
use crate::{scram::Scram, server::Server};

/// Without it, drivers poll the server instead of keeping a `hello` open. Errors have it too.
pub(super) const TOPOLOGY_VERSION: &str = "topologyVersion";

/// Removes what the server must not see of a `hello`.
pub(super) fn on_hello(hello: &mut Message) {
    hello.edit(
        &["speculativeAuthenticate", "saslSupportedMechs", "maxAwaitTimeMS", TOPOLOGY_VERSION],
        &rawdoc! {},
    );
}

/// Names the relay as the only member. Without `me`, a driver accepts the reply from any alias.
pub(super) fn on_hello_reply(reply: &mut Message, server: &Server) {
    let address = format!("{}:{}", server.name, server.plan.port());
    reply.edit(&["me"], &rawdoc! { "hosts": [&*address], "primary": &*address, "saslSupportedMechs": ["SCRAM-SHA-256"] });
}

/// The authentication of one connection.
#[derive(Default)]
pub(super) struct Login {
    scram: Option<Scram>,
    /// False for an old driver, which ends SCRAM with an empty message.
    skips_empty_exchange: bool,
}

impl Login {
    /// Returns the reply, if this is a command of authentication.
    pub fn answer(&mut self, request: &Message, server: &Server, plan: &Plan) -> Option<Document> {
        let payload = request.body.get_binary("payload").map(|it| it.bytes).unwrap_or_default();
        let step = match request.command() {
            // With a certificate.
            "authenticate" => Ok((Vec::new(), true)),
            "saslStart" => self.start(request, payload),
            "saslContinue" => match self.scram.take() {
                Some(scram) => {
                    scram.finish(payload, plan).map(|it| (it, self.skips_empty_exchange))
                }
                None => Ok((Vec::new(), true)),
            },
            _ => return None,
        };
        Some(match step {
            Ok((bytes, is_done)) => {
                let payload = Binary { subtype: BinarySubtype::Generic, bytes };
                doc! { "conversationId": 1, "done": is_done, "payload": payload, "ok": 1.0 }
            }
            Err(why) => {
                server.fail(why);
                doc! { "ok": 0.0, "errmsg": "Authentication failed.", "code": 18, "codeName": "AuthenticationFailed" }
            }
        })
    }

    /// Returns the first token, and whether it is the last.
    fn start(&mut self, request: &Message, payload: &[u8]) -> Result<(Vec<u8>, bool), String> {
        let mechanism = request.body.get_str("mechanism").unwrap_or_default();
        if mechanism == "PLAIN" {
            return Ok((Vec::new(), true));
        }
        let (scram, token) = Scram::begin(mechanism, payload).ok_or_else(|| {
            format!(
                "a client cannot authenticate with {}. Remove authMechanism from its connection string",
                shortened(mechanism, 40)
            )
        })?;
        let options = request.body.get_document("options");
        self.skips_empty_exchange =
            options.and_then(|it| it.get_bool("skipEmptyExchange")).unwrap_or_default();
        self.scram = Some(scram);
        Ok((token, false))
    }
}
