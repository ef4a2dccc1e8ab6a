//! Follows a client's session. A request is one command, and only its grammar shows where its response ends.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use bytes::BytesMut;

use super::packet::{EOF, ERROR, Fields, MAX_FRAME_BYTES, OK, Packet, command, text};
use crate::dialogue::Dialogue;
use crate::relational::sql::{Dialect, Sql, Verb};

/// The most prepared statements, and the most open commands, that are followed in one session.
const MAX_FOLLOWED: usize = 20_000;

/// The capability of a client that expects no EOF packet after definitions, and an OK packet after rows.
const DEPRECATE_EOF: u64 = 1 << 24;

/// The flags of a session's status.
pub(super) const IN_TRANSACTION: u8 = 1;
pub(super) const AUTOCOMMIT: u8 = 2;
const MORE_RESULTS: u8 = 8;
const HAS_CURSOR: u8 = 0x40;

/// The response that asks for the file of a `LOAD DATA LOCAL`.
const LOCAL_FILE: u8 = 0xfb;

/// The id that stands for the statement that was prepared last.
const LAST_PREPARED: u64 = 0xffff_ffff;

/// The next packet of a response.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Expected {
    Login,
    Result,
    /// This many columns.
    Columns(usize),
    ColumnsEnd,
    Rows,
    Prepared,
    /// This many packets of any kind.
    Packets(u64),
}

/// The state of a connection, from the client's first packet on.
#[derive(Default)]
pub(super) struct Conversation {
    /// True if definitions end with an EOF packet. `None` before the first packet.
    has_eof: Option<bool>,
    /// The commands without a whole response, each with the statement that it executes or prepares.
    open: VecDeque<(Expected, Option<Sql>)>,
    prepared: BTreeMap<u64, Option<Sql>>,
    pub is_uploading: bool,
    /// The low byte of the latest status.
    pub status: u8,
}

impl Conversation {
    pub fn expected(&self) -> Option<Expected> {
        self.open.front().map(|it| it.0)
    }

    /// Returns the statements that a packet would execute.
    pub fn statements(&self, packet: &Packet) -> Vec<Sql> {
        match packet.tag().filter(|_| packet.sequence == 0 && !self.is_uploading) {
            Some(command::QUERY) => Dialect::Mysql.parse(packet.fields().0),
            Some(command::EXECUTE) => Vec::from_iter(
                packet.fields().int(4).and_then(|id| self.prepared.get(&id)?.clone()),
            ),
            _ => Vec::new(),
        }
    }

    /// Notes a packet of the client. `sql` is returned at the end of its response.
    pub fn on_request(&mut self, packet: &Packet, mut sql: Option<Sql>) {
        let expected = match packet.tag() {
            _ if self.has_eof.is_none() => {
                self.has_eof = Fields(&packet.body).int(4).map(|it| it & DEPRECATE_EOF == 0);
                Expected::Login
            }
            tag if self.is_uploading || packet.sequence > 0 => {
                self.is_uploading &= tag.is_some();
                return;
            }
            Some(command::QUIT | command::LONG_DATA) => return,
            Some(command::CLOSE) => {
                self.prepared.remove(&packet.fields().int(4).unwrap_or_default());
                return;
            }
            Some(command::PREPARE) => {
                sql = Dialect::Mysql.parse(packet.fields().0).into_iter().next();
                self.prepared.insert(LAST_PREPARED, sql.clone());
                Expected::Prepared
            }
            Some(command::CHANGE_USER | command::RESET) => {
                self.prepared.clear();
                Expected::Login
            }
            Some(command::FIELD_LIST | command::FETCH | command::BINLOG_DUMP) => Expected::Rows,
            Some(command::STATISTICS) => Expected::Packets(1),
            _ => Expected::Result,
        };
        if self.open.len() < MAX_FOLLOWED {
            self.open.push_back((expected, sql));
        }
    }

    /// Notes a packet of the server. Returns the statement whose response it ends.
    pub fn on_response(&mut self, packet: &Packet) -> Option<Sql> {
        let (expected, mut sql) = self.open.pop_front()?;
        let prepared = sql.take_if(|_| expected == Expected::Prepared);
        let Some(next) = self.advance(expected, packet, prepared) else { return sql };
        self.open.push_front((next, sql));
        None
    }

    fn advance(
        &mut self,
        expected: Expected,
        packet: &Packet,
        prepared: Option<Sql>,
    ) -> Option<Expected> {
        let has_eof = self.has_eof?;
        match (expected, packet.tag()?) {
            (_, ERROR) => None,
            (Expected::Login | Expected::Result, OK) | (Expected::Result | Expected::Rows, EOF)
                if packet.body.len() < MAX_FRAME_BYTES =>
            {
                self.status = *packet.body.get(status_offset(packet)?)?;
                (self.status & MORE_RESULTS != 0).then_some(Expected::Result)
            }
            (Expected::Login | Expected::Rows, _) => Some(expected),
            (Expected::Result, LOCAL_FILE) => {
                self.is_uploading = true;
                Some(expected)
            }
            (Expected::Result, _) => Fields(&packet.body).count().map(Expected::Columns),
            (Expected::Columns(left @ 2..), _) => Some(Expected::Columns(left - 1)),
            (Expected::Columns(_), _) => {
                Some(if has_eof { Expected::ColumnsEnd } else { Expected::Rows })
            }
            (Expected::ColumnsEnd, _) => {
                (packet.body.get(3)? & HAS_CURSOR == 0).then_some(Expected::Rows)
            }
            (Expected::Prepared, _) => {
                let mut fields = packet.fields();
                let (id, counts) = (fields.int(4)?, [fields.int(2)?, fields.int(2)?]);
                if self.prepared.len() < MAX_FOLLOWED {
                    self.prepared.insert(id, prepared);
                }
                let left = counts.iter().map(|it| it + u64::from(has_eof && *it > 0)).sum();
                (left > 0).then_some(Expected::Packets(left))
            }
            (Expected::Packets(left), _) => (left > 1).then(|| Expected::Packets(left - 1)),
        }
    }
}

/// Returns where an OK or EOF packet has its status.
pub(super) fn status_offset(packet: &Packet) -> Option<usize> {
    match packet.tag()? {
        EOF if packet.body.len() == 5 => Some(3),
        OK | EOF => {
            let mut fields = packet.fields();
            let (_affected_rows, _insert_id) = (fields.count()?, fields.count()?);
            Some(packet.body.len() - fields.0.len())
        }
        _ => None,
    }
}

#[derive(Default)]
pub(super) struct MysqlDialogue {
    from_client: BytesMut,
    from_server: BytesMut,
    conversation: Conversation,
    updates: Vec<(Arc<str>, bool)>,
}

/// True if an OK packet reports a changed row. A client may ask for the rows that match instead, and then the text has both counts.
fn has_changed_rows(packet: &Packet) -> bool {
    packet.fields().count() != Some(0) && !text(&packet.body).contains("Changed: 0 ")
}

impl Dialogue for MysqlDialogue {
    fn on_request(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        self.from_client.extend_from_slice(bytes);
        let names =
            std::iter::from_fn(|| Packet::take(&mut self.from_client)).filter_map(|packet| {
                let statements = self.conversation.statements(&packet).into_iter();
                let main =
                    statements.rev().max_by_key(|it| it.verb).filter(|it| it.verb != Verb::Setting);
                self.conversation.on_request(&packet, main.clone());
                Some(main?.name)
            });
        names.collect()
    }

    fn on_response(&mut self, bytes: &[u8]) -> Vec<Arc<str>> {
        self.from_server.extend_from_slice(bytes);
        let mut names = Vec::new();
        while let Some(packet) = Packet::take(&mut self.from_server) {
            let Some(sql) = self.conversation.on_response(&packet) else { continue };
            // A later packet is the result of another statement of the same query.
            if sql.is_update() && packet.tag() == Some(OK) && packet.sequence == 1 {
                self.updates.push((Arc::clone(&sql.name), has_changed_rows(&packet)));
            }
            names.push(sql.name);
        }
        names
    }

    fn take_updates(&mut self) -> Vec<(Arc<str>, bool)> {
        std::mem::take(&mut self.updates)
    }
}
