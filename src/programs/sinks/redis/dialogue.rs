//! Splits a connection into commands and replies, and names the commands. A pipeline is one request.

use std::sync::Arc;

use bytes::BytesMut;

use super::{keyspace::key_pattern, value::number};
use crate::dialogue::{Awaited, Dialogue};

/// Redis's default `client-query-buffer-limit`.
const MAX_FRAME_BYTES: usize = 1 << 30;

/// The commands that set up a connection or a transaction, or administer the server.
const UNNAMED: [&str; 22] = [
    "ACL",
    "AUTH",
    "CLIENT",
    "CLUSTER",
    "COMMAND",
    "CONFIG",
    "DISCARD",
    "ECHO",
    "HELLO",
    "INFO",
    "MULTI",
    "PING",
    "PSYNC",
    "QUIT",
    "REPLCONF",
    "REPLICAOF",
    "ROLE",
    "SCRIPT",
    "SELECT",
    "SHUTDOWN",
    "SLAVEOF",
    "UNWATCH",
];

/// Splits one direction into values of RESP2 or RESP3, and inline commands.
#[derive(Default)]
pub(super) struct Frames {
    bytes: BytesMut,
    /// How much of the first frame has been scanned, and how many elements follow the next one.
    scanned: usize,
    missing: usize,
}

impl Frames {
    /// Returns the frames that these bytes complete.
    pub fn add(&mut self, bytes: &[u8]) -> Vec<BytesMut> {
        self.bytes.extend_from_slice(bytes);
        let mut frames = Vec::new();
        while let Some(Element { length, children, .. }) = element(&self.bytes[self.scanned..]) {
            self.scanned += length;
            match self.missing.saturating_add(children).checked_sub(1) {
                Some(missing) => self.missing = missing,
                None => frames.push(self.bytes.split_to(std::mem::take(&mut self.scanned))),
            }
        }
        if self.bytes.len() > MAX_FRAME_BYTES {
            frames.push(std::mem::take(self).bytes);
        }
        frames
    }
}

/// A scalar, or the head of an aggregate.
struct Element<'b> {
    length: usize,
    children: usize,
    text: &'b [u8],
}

fn element(bytes: &[u8]) -> Option<Element<'_>> {
    let length = bytes.iter().position(|it| *it == b'\n')? + 1;
    let text = bytes[1..length].trim_ascii_end();
    let children = match (bytes[0], number::<u32>(text).map(|it| it as usize)) {
        (b'$' | b'=' | b'!', Some(size)) => {
            let text = &bytes.get(length..length + size + 2)?[..size];
            return Some(Element { length: length + size + 2, children: 0, text });
        }
        (b'*' | b'~' | b'>', Some(count)) => count,
        (b'%', Some(count)) => 2 * count,
        _ => 0,
    };
    Some(Element { length, children, text })
}

pub(super) fn words(mut frame: &[u8]) -> Vec<&[u8]> {
    if !frame.starts_with(b"*") {
        return frame.split(u8::is_ascii_whitespace).filter(|it| !it.is_empty()).collect();
    }
    let elements = std::iter::from_fn(|| element(frame).inspect(|it| frame = &frame[it.length..]));
    elements.skip(1).map(|it| it.text).collect()
}

/// Returns a command with the pattern of its first key: `SET seen:*`.
pub(super) fn name(frame: &[u8]) -> Option<Arc<str>> {
    let words = words(frame);
    let command = String::from_utf8_lossy(words.first()?).to_ascii_uppercase();
    let key = match command.trim_end_matches("_RO") {
        command if UNNAMED.contains(&command) || command.ends_with("SUBSCRIBE") => return None,
        "EVAL" | "EVALSHA" | "FCALL" => words.get(3).filter(|_| words[2] != b"0"),
        "XREAD" | "XREADGROUP" => {
            words.iter().skip_while(|it| !it.eq_ignore_ascii_case(b"streams")).nth(1)
        }
        _ => words.get(1),
    };
    Some(
        key.map_or_else(|| command.clone(), |key| format!("{command} {}", key_pattern(key))).into(),
    )
}

#[derive(Default)]
pub(super) struct RedisDialogue {
    commands: Frames,
    replies: Frames,
    awaited: Awaited,
}

impl Dialogue for RedisDialogue {
    fn on_request(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        let mut commands = self.commands.add(bytes);
        // A subscription is confirmed by pushes, and an empty line not at all.
        commands.retain(|it| {
            words(it).first().is_some_and(|it| !it.to_ascii_uppercase().ends_with(b"SUBSCRIBE"))
        });
        let name = commands.iter().find_map(|it| name(it));
        // A pipeline has been executed once its last command has a reply.
        for left in (0..commands.len()).rev() {
            self.awaited.push(name.clone().filter(|_| left == 0));
        }
        Vec::from_iter(name)
    }

    fn on_response(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        let replies = self.replies.add(bytes);
        replies.iter().filter(|it| it[0] != b'>').filter_map(|_| self.awaited.pop()).collect()
    }
}
