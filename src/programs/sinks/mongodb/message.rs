//! The wire protocol. Bodies stay raw, since a client may nest them deeper than the stack allows.

use std::{io, sync::Arc};

use bson::{Document, RawDocument, RawDocumentBuf};
use retrial_env::Stream;
use tokio::io::AsyncReadExt as _;

const HEADER_BYTES: usize = 16;
const MAX_MESSAGE_BYTES: usize = 48_000_000;

/// Drivers use the first two only for the first `hello` of a connection.
const OP_REPLY: u32 = 1;
const OP_QUERY: u32 = 2004;
const OP_MSG: u32 = 2013;

/// The flags of `OP_MSG`.
const CHECKSUM_PRESENT: u32 = 1;
const MORE_TO_COME: u32 = 2;

/// What a command does.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Hello,
    /// A driver sends it by itself.
    Housekeeping,
    Read,
    Write,
    Commit,
    /// It may change documents, as `drop` does.
    Other,
}

/// A command, or its reply.
pub(super) struct Message {
    pub id: u32,
    pub response_to: u32,
    /// True if its sender wants no reply, as with `w=0`.
    pub is_one_way: bool,
    pub body: RawDocumentBuf,
    code: u32,
    /// What is between the header and the body.
    prefix: Vec<u8>,
    /// The sections with the documents of a write.
    sequences: Vec<u8>,
}

fn number(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// Returns the length of the message that begins here, if that is valid.
pub(super) fn length(bytes: &[u8]) -> Option<usize> {
    Some(number(bytes, 0)? as usize).filter(|it| (HEADER_BYTES..=MAX_MESSAGE_BYTES).contains(it))
}

pub(super) fn invalid(why: impl ToString) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.to_string())
}

impl Message {
    pub fn new(body: RawDocumentBuf) -> Message {
        let (prefix, sequences) = (vec![0; 5], Vec::new());
        Message { id: 0, response_to: 0, is_one_way: false, body, code: OP_MSG, prefix, sequences }
    }

    pub async fn read(stream: &mut Stream) -> io::Result<Message> {
        let mut bytes = vec![0; 4];
        stream.read_exact(&mut bytes).await?;
        bytes.resize(length(&bytes).ok_or_else(|| invalid("a message has an invalid length"))?, 0);
        stream.read_exact(&mut bytes[4..]).await?;
        Message::parse(&bytes).ok_or_else(|| invalid("a message is invalid"))
    }

    pub fn parse(bytes: &[u8]) -> Option<Message> {
        let sized = |at: usize| bytes.get(at..at + number(bytes, at)? as usize);
        let document = |at| RawDocumentBuf::from_bytes(sized(at)?.to_vec()).ok();
        let (code, flags) = (number(bytes, 12)?, number(bytes, HEADER_BYTES)?);
        let mut message = Message::new(RawDocumentBuf::new());
        (message.id, message.response_to, message.code) =
            (number(bytes, 4)?, number(bytes, 8)?, code);
        let mut at = HEADER_BYTES + 4;
        if code != OP_MSG {
            at += match code {
                OP_REPLY => 16,
                OP_QUERY => bytes[at..].iter().position(|it| *it == 0)? + 9,
                _ => return None,
            };
            (message.body, message.prefix) = (document(at)?, bytes[HEADER_BYTES..at].to_vec());
            if let Ok(wrapped) = message.body.get_document("$query") {
                message.body = wrapped.to_owned();
            }
            return Some(message);
        }
        message.is_one_way = flags & MORE_TO_COME != 0;
        let end = bytes.len() - if flags & CHECKSUM_PRESENT == 0 { 0 } else { 4 };
        while at < end {
            let next = at + 1 + sized(at + 1)?.len();
            match bytes[at] {
                0 => message.body = document(at + 1)?,
                _ => message.sequences.extend_from_slice(&bytes[at..next]),
            }
            at = next;
        }
        Some(message)
    }

    /// Leaves out the flags of `OP_MSG`, so that the server sends exactly one reply to each command.
    pub fn encode(&self) -> Vec<u8> {
        let body = self.body.as_bytes();
        let length = HEADER_BYTES + self.prefix.len() + body.len() + self.sequences.len();
        let header = [length as u32, self.id, self.response_to, self.code].map(u32::to_le_bytes);
        [header.as_flattened(), &self.prefix, body, &self.sequences].concat()
    }

    /// Returns a reply to this command.
    pub fn reply(&self, body: &Document) -> io::Result<Message> {
        let mut reply = Message::new(RawDocumentBuf::try_from(body).map_err(invalid)?);
        reply.response_to = self.id;
        if self.code == OP_QUERY {
            // No flags and no cursor, and one document.
            (reply.code, reply.prefix) = (OP_REPLY, [0, 0, 0, 0, 1].map(u32::to_le_bytes).concat());
        }
        Ok(reply)
    }

    /// Removes some fields of the body, and adds or replaces others.
    pub fn edit(&mut self, remove: &[&str], set: &RawDocument) {
        let stays = |name: &str| !remove.contains(&name) && !matches!(set.get(name), Ok(Some(_)));
        let kept = self.body.iter().flatten().filter(|it| stays(it.0.as_str()));
        let mut body = RawDocumentBuf::new();
        kept.chain(set.iter().flatten()).for_each(|(name, value)| body.append(name, value));
        self.body = body;
    }

    pub fn has(&self, field: &str) -> bool {
        matches!(self.body.get(field), Ok(Some(_)))
    }

    pub fn command(&self) -> &str {
        self.body.iter().next().and_then(Result::ok).map_or("", |it| it.0.as_str())
    }

    pub fn collection(&self) -> Option<&str> {
        self.body.get_str(self.command()).or_else(|_| self.body.get_str("collection")).ok()
    }

    /// Returns its name in steps and reports: `insert invoices`.
    pub fn name(&self) -> Arc<str> {
        Vec::from_iter([self.command()].into_iter().chain(self.collection())).join(" ").into()
    }

    pub fn is_in_transaction(&self) -> bool {
        self.has("autocommit")
    }

    pub fn kind(&self) -> Kind {
        match &*self.command().to_ascii_lowercase() {
            "hello" | "ismaster" => Kind::Hello,
            "ping" | "buildinfo" | "endsessions" | "killcursors" | "getlasterror" | "saslstart"
            | "saslcontinue" | "authenticate" | "logout" => Kind::Housekeeping,
            "insert" | "update" | "delete" | "findandmodify" | "bulkwrite" => Kind::Write,
            "aggregate" if matches!(self.last_stage(), Some("$out" | "$merge")) => Kind::Write,
            "aggregate" | "find" | "getmore" | "count" | "distinct" | "listcollections"
            | "listindexes" => Kind::Read,
            "committransaction" => Kind::Commit,
            _ => Kind::Other,
        }
    }

    fn last_stage(&self) -> Option<&str> {
        let stage =
            self.body.get_array("pipeline").ok()?.into_iter().last()?.ok()?.as_document()?;
        Some(stage.iter().next()?.ok()?.0.as_str())
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    #[test]
    fn no_damaged_message_panics() {
        let bytes =
            Message::new(rawdoc! { "aggregate": "a", "pipeline": [{ "$out": "b" }] }).encode();
        assert!(Message::parse(&bytes).unwrap().kind() == Kind::Write);
        for (at, value) in (0..bytes.len()).flat_map(|at| [0, 1, 255].map(|it| (at, it))) {
            let mut damaged = bytes.clone();
            damaged[at] = value;
            for mut message in [&damaged[..], &damaged[..at]].into_iter().filter_map(Message::parse)
            {
                let _ = (message.kind(), message.name());
                message.edit(&[], &rawdoc! {});
            }
        }
    }
}
