//! A connection to the server: a client's, on which the relay also runs commands of its own, or the monitor's.

use std::io;

use retrial_env::Stream;

use super::dialogue::{Conversation, Expected};
use super::packet::{Channel, EOF, Fields, Packet, command, text};
use crate::relational::database::{MAX_RESULT_BYTES, QueryError};
use crate::view::Table;

pub(super) struct Session {
    pub channel: Channel,
    pub conversation: Conversation,
}

impl Session {
    pub fn new(stream: Stream) -> Self {
        Session { channel: Channel::new(stream), conversation: Conversation::default() }
    }

    pub async fn send(&mut self, packet: Packet) -> io::Result<()> {
        self.conversation.on_request(&packet, None);
        self.channel.write(&[packet]).await
    }

    /// Sends a command, shows each packet of the response but the last to `visit`, and returns the last.
    pub async fn exchange(
        &mut self,
        request: Packet,
        mut visit: impl FnMut(Expected, Packet),
    ) -> io::Result<Packet> {
        self.send(request).await?;
        loop {
            let expected = self.conversation.expected().ok_or(io::ErrorKind::InvalidInput)?;
            let packet = self.channel.read().await?;
            self.conversation.on_response(&packet);
            if self.conversation.expected().is_none() {
                return Ok(packet);
            }
            // The server asks for a password or a file. Both are empty.
            if expected == Expected::Login || self.conversation.is_uploading {
                self.send(packet.reply(Vec::new())).await?;
            }
            visit(expected, packet);
        }
    }

    /// Returns the last packet of a command's response.
    pub async fn outcome(&mut self, request: Packet) -> io::Result<Packet> {
        self.exchange(request, |_, _| ()).await
    }

    /// Runs a query, and returns the last of its results that has columns.
    ///
    /// # Errors
    /// The outer error means that the session is unusable.
    pub async fn query(&mut self, query: &str) -> io::Result<Result<Table, QueryError>> {
        let (mut table, mut size, mut is_new) = (Table::default(), 0, false);
        let visit = |expected, packet: Packet| {
            size += packet.body.len();
            let mut fields = Fields(&packet.body);
            let mut strings = std::iter::repeat_with(|| fields.string().map(text));
            match expected {
                Expected::Result => is_new = true,
                Expected::Columns(_) => {
                    if std::mem::take(&mut is_new) {
                        table = Table::default();
                    }
                    table.columns.push(strings.nth(4).flatten().unwrap_or_default());
                }
                Expected::Rows if packet.tag() == Some(EOF) && packet.body.len() < 9 => {}
                Expected::Rows if size <= MAX_RESULT_BYTES => {
                    table.rows.push(strings.take(table.columns.len()).collect())
                }
                _ => {}
            }
        };
        let last = self.exchange(Packet::command(command::QUERY, query.as_bytes()), visit).await?;
        if size > MAX_RESULT_BYTES {
            let message = format!("its result is larger than {} MiB", MAX_RESULT_BYTES >> 20);
            return Ok(Err(QueryError { message, ..QueryError::default() }));
        }
        Ok(success(&last).map(|()| table))
    }

    /// Runs a query that is not expected to fail.
    pub async fn rows(&mut self, query: &str) -> io::Result<Table> {
        Ok(self.query(query).await??)
    }
}

/// Returns the error that a packet reports.
pub(super) fn success(packet: &Packet) -> Result<(), QueryError> {
    let Some(number) = packet.error() else { return Ok(()) };
    let (code, message) =
        packet.body.get(4..).and_then(|it| it.split_at_checked(5)).unwrap_or_default();
    // These have only a general SQLSTATE.
    let code = match number {
        NO_DATABASE => NO_TABLE.into(),
        NEWER_THAN_SNAPSHOT => TRY_AGAIN.into(),
        _ => text(code),
    };
    Err(QueryError { code, message: text(message) })
}

/// The numbers of errors.
pub(super) const NO_DATABASE: u64 = 1049;
const NEWER_THAN_SNAPSHOT: u64 = 1412;

/// SQLSTATEs.
pub(super) const NO_TABLE: &str = "42S02";
pub(super) const TRY_AGAIN: &str = "40001";

pub(super) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}
