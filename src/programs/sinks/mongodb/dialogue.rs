//! Names the commands of a client. A driver has at most one open command on a connection.

use std::sync::Arc;

use bytes::BytesMut;

use super::message::{Kind, Message, length};
use crate::dialogue::Dialogue;

#[derive(Default)]
pub(super) struct MongoDialogue {
    from_client: BytesMut,
    from_server: BytesMut,
    /// The id and the name of the open command.
    awaited: Option<(u32, Arc<str>)>,
    is_in_background: bool,
    updates: Vec<(Arc<str>, bool)>,
}

/// Returns whether the reply to an `update` or a `delete` reports a changed document, unless it reports an error.
fn has_changed_documents(name: &str, reply: &Message) -> Option<bool> {
    let count = match name.split(' ').next()? {
        "update" => "nModified",
        "delete" => "n",
        _ => return None,
    };
    let count = reply.body.get_i32(count).ok().filter(|_| !reply.has("writeErrors"))?;
    Some(count > 0 || reply.has("upserted"))
}

/// Takes the next message if it is whole. The relay closes the connection of an invalid one.
fn take_message(bytes: &mut BytesMut) -> Option<Message> {
    let end = length(bytes.get(..4)?).unwrap_or(bytes.len());
    Message::parse(&(end <= bytes.len()).then(|| bytes.split_to(end))?)
}

impl Dialogue for MongoDialogue {
    fn on_request(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        self.from_client.extend_from_slice(bytes);
        let mut names = Vec::new();
        while let Some(message) = take_message(&mut self.from_client) {
            let kind = message.kind();
            // Only the first `hello` describes the client, and an operation may be waiting for that connection.
            let is_heartbeat = kind == Kind::Hello && !message.has("client");
            // A change stream has a `getMore` open at all times.
            self.is_in_background =
                is_heartbeat || message.is_one_way || message.command() == "getMore";
            if !matches!(kind, Kind::Hello | Kind::Housekeeping) {
                names.push(message.name());
                self.awaited = Some((message.id, message.name()));
            }
        }
        names
    }

    fn on_response(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        self.from_server.extend_from_slice(bytes);
        let mut names = Vec::new();
        while let Some(reply) = take_message(&mut self.from_server) {
            let Some((_, name)) = self.awaited.take_if(|it| it.0 == reply.response_to) else {
                continue;
            };
            let has_changed = has_changed_documents(&name, &reply);
            self.updates.extend(has_changed.map(|it| (Arc::clone(&name), it)));
            names.push(name);
        }
        names
    }

    fn take_updates(&mut self) -> Vec<(Arc<str>, bool)> {
        std::mem::take(&mut self.updates)
    }

    fn is_in_background(&self) -> bool {
        self.is_in_background
    }
}
