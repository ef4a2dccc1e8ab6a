//! Follows a client's session. A request is all messages up to a `Query` or a `Sync`, and `ReadyForQuery` ends its response.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use bytes::BytesMut;

use super::startup::ENCRYPTION_REQUESTS;
use crate::dialogue::{Awaited, Dialogue};
use crate::relational::sql::{Dialect, Sql, Verb};

/// PostgreSQL closes the connection of a longer message.
const MAX_MESSAGE_BYTES: usize = 1 << 30;

/// The most prepared statements, portals and open updates that are followed in one session.
const MAX_PREPARED: usize = 10_000;

/// Takes the next message if it is whole, or all bytes if it is invalid. Only the first messages of a client have no tag.
pub(super) fn take_message(bytes: &mut BytesMut, has_tag: bool) -> Option<BytesMut> {
    let start = usize::from(has_tag);
    let length = u32::from_be_bytes(*bytes.get(start..)?.first_chunk()?) as usize;
    let end = if (4..=MAX_MESSAGE_BYTES).contains(&length) { start + length } else { bytes.len() };
    (end <= bytes.len()).then(|| bytes.split_to(end))
}

/// What the tagged messages of a client execute.
#[derive(Default)]
pub(super) struct Statements {
    /// By `S` for a statement or `P` for a portal, and the name.
    prepared: BTreeMap<(u8, Vec<u8>), Sql>,
    is_extended: bool,
    /// True if the next `Sync` replaces one that the server has ignored during a `COPY`.
    repeats_sync: bool,
}

impl Statements {
    /// Returns the statements that a message executes, and whether it ends a request.
    pub fn on_message(&mut self, message: &[u8]) -> (Vec<Sql>, bool) {
        let mut texts = message[5..].split(|it| *it == 0);
        let mut text = || texts.next().unwrap_or_default();
        match (message[0], text()) {
            (b'Q', query) => {
                self.is_extended = false;
                return (Dialect::Postgres.parse(query), true);
            }
            (b'E', portal) => {
                self.is_extended = true;
                return (Vec::from_iter(self.get(b'P', portal)), false);
            }
            (b'S' | b'F', _) => return (Vec::new(), !std::mem::take(&mut self.repeats_sync)),
            (b'P', name) => {
                self.set(b'S', name, Dialect::Postgres.parse(text()).into_iter().next())
            }
            (b'B', portal) => self.set(b'P', portal, self.get(b'S', text())),
            (b'C', [kind, name @ ..]) => self.set(*kind, name, None),
            (b'c' | b'f', _) => self.repeats_sync = self.is_extended,
            _ => {}
        }
        (Vec::new(), false)
    }

    fn get(&self, kind: u8, name: &[u8]) -> Option<Sql> {
        self.prepared.get(&(kind, name.to_vec())).cloned()
    }

    fn set(&mut self, kind: u8, name: &[u8], sql: Option<Sql>) {
        let key = (kind, name.to_vec());
        self.prepared.remove(&key);
        if self.prepared.len() < MAX_PREPARED {
            self.prepared.extend(sql.map(|it| (key, it)));
        }
    }
}

#[derive(Default)]
pub(super) struct PostgresDialogue {
    from_client: BytesMut,
    from_server: BytesMut,
    has_started: bool,
    statements: Statements,
    /// The most telling statement of the current request.
    main: Option<Sql>,
    awaited: Awaited,
    /// The updates without a response, and `None` for the end of each request.
    open_updates: VecDeque<Option<Arc<str>>>,
    updates: Vec<(Arc<str>, bool)>,
}

impl PostgresDialogue {
    /// Notes the tag of a `CommandComplete`, such as `UPDATE 0`.
    fn on_complete(&mut self, tag: &[u8]) {
        let Some((verb, rows)) = tag.split_first_chunk::<7>() else { return };
        let is_its = |it: &mut Option<Arc<str>>| {
            it.as_ref().is_some_and(|name| name.as_bytes().starts_with(verb))
        };
        let name = self.open_updates.pop_front_if(is_its).flatten();
        self.updates.extend(name.map(|name| (name, rows != b"0\0")));
    }
}

impl Dialogue for PostgresDialogue {
    fn on_request(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        self.from_client.extend_from_slice(bytes);
        let mut names = Vec::new();
        while let Some(message) = take_message(&mut self.from_client, self.has_started) {
            if !self.has_started {
                self.has_started = !ENCRYPTION_REQUESTS.contains(&&message[4..]);
                if self.has_started {
                    self.awaited.push(None);
                    self.open_updates.push_back(None);
                }
                continue;
            }
            let (executed, is_last) = self.statements.on_message(&message);
            if self.open_updates.len() < MAX_PREPARED {
                let updates = executed.iter().filter(|it| it.is_update());
                self.open_updates.extend(updates.map(|it| Some(Arc::clone(&it.name))));
                self.open_updates.extend(is_last.then_some(None));
            }
            self.main = self.main.take().into_iter().chain(executed).rev().max_by_key(|it| it.verb);
            if is_last {
                let name = self.main.take().filter(|it| it.verb != Verb::Setting).map(|it| it.name);
                names.extend(name.clone());
                self.awaited.push(name);
            }
        }
        names
    }

    fn on_response(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        // Before the start, the only response is the byte that declines encryption.
        if self.has_started {
            self.from_server.extend_from_slice(bytes);
        }
        let mut names = Vec::new();
        while let Some(message) = take_message(&mut self.from_server, true) {
            match message[0] {
                b'C' => self.on_complete(message.get(5..).unwrap_or_default()),
                b'Z' => {
                    // The server has skipped what is left of the request.
                    while self.open_updates.pop_front().flatten().is_some() {}
                    names.extend(self.awaited.pop());
                }
                _ => {}
            }
        }
        names
    }

    fn take_updates(&mut self) -> Vec<(Arc<str>, bool)> {
        std::mem::take(&mut self.updates)
    }
}
