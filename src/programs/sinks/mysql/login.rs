//! Logs every client in to one account without a password, and creates the database that it asks for.

use std::io;

use retrial_env::Stream;

use super::packet::{Fields, Packet, command, text};
use super::session::{NO_DATABASE, Session, quoted, success};

/// The account that `prepare.sh` creates, and its empty password.
const CREDENTIALS: &[u8] = b"retrial\0\0";
const PLUGIN: &[u8] = b"mysql_native_password\0";

/// Capabilities.
const WITH_DATABASE: u32 = 1 << 3;
const COMPRESSION: u32 = 1 << 5;
const PROTOCOL_41: u32 = 1 << 9;
const TLS: u32 = 1 << 11;
const SECURE_CONNECTION: u32 = 1 << 15;
const MULTI_STATEMENTS: u32 = 3 << 16;
const PLUGIN_AUTH: u32 = 1 << 19;
const ATTRIBUTES: u32 = 1 << 20;
const LONG_AUTH_DATA: u32 = 1 << 21;

/// The collation `utf8mb4_general_ci`.
const UTF8: u8 = 45;

/// Removes compression and MariaDB's extensions from the server's first packet. They change the grammar of responses.
pub(super) fn restrict(greeting: &mut Packet) -> Option<()> {
    // MariaDB 11 has dropped this prefix of the version too. Connector/J believes it, and then offers only TLS 1.1.
    if greeting.body.get(1..7)? == b"5.5.5-" {
        greeting.body.drain(1..7);
    }
    let start = greeting.body.iter().position(|it| *it == 0)? + 14;
    let capabilities = greeting.body.get_mut(start..start + 18)?;
    capabilities[0] &= !(COMPRESSION as u8);
    capabilities[14..].fill(0);
    Some(())
}

/// What the server gets instead of a client's credentials.
pub(super) struct Login {
    request: Packet,
    database: String,
}

impl Login {
    /// Reads the response to the greeting.
    pub fn of_handshake(packet: &Packet) -> Option<Login> {
        let mut fields = Fields(&packet.body);
        let (capabilities, collation) = (fields.int(4)? as u32, fields.take(28)?[4]);
        let _user = fields.terminated()?;
        let _password =
            if capabilities & LONG_AUTH_DATA == 0 { fields.prefixed(1) } else { fields.string() };
        let database = fields.terminated().filter(|_| capabilities & WITH_DATABASE != 0);
        Some(Login {
            request: handshake(capabilities, collation),
            database: text(database.unwrap_or_default()),
        })
    }

    /// Reads a `COM_CHANGE_USER`, with which some pools reset a connection.
    pub fn of_change(packet: &Packet) -> Option<Login> {
        let mut fields = packet.fields();
        let (_user, _password, database) =
            (fields.terminated()?, fields.prefixed(1)?, fields.terminated()?);
        let argument = [CREDENTIALS, &[0], fields.take(2).unwrap_or(&[UTF8, 0]), PLUGIN].concat();
        Some(Login {
            request: Packet::command(command::CHANGE_USER, &argument),
            database: text(database),
        })
    }

    /// Returns the response for the client.
    pub async fn run(self, session: &mut Session) -> io::Result<Packet> {
        let response = session.outcome(self.request).await?;
        if response.error().is_some() || self.database.is_empty() {
            return Ok(response);
        }
        let select = || Packet::command(command::INIT_DB, self.database.as_bytes());
        let response = session.outcome(select()).await?;
        if response.error() != Some(NO_DATABASE) {
            return Ok(response);
        }
        drop(session.query(&format!("create database {}", quoted(&self.database))).await?);
        session.outcome(select()).await
    }
}

fn handshake(capabilities: u32, collation: u8) -> Packet {
    let kept = capabilities & !(WITH_DATABASE | COMPRESSION | TLS | ATTRIBUTES);
    let capabilities = (kept | PROTOCOL_41 | SECURE_CONNECTION | PLUGIN_AUTH).to_le_bytes();
    let max_packet = (1_u32 << 30).to_le_bytes();
    let body =
        [&capabilities[..], &max_packet, &[collation], &[0; 23], CREDENTIALS, PLUGIN].concat();
    Packet { sequence: 1, body }
}

/// Opens a session for Retrial's own queries. They must not wait long for a lock, whose holder may be waiting for a
/// response that is held back until they have ended.
pub(super) async fn open(stream: Stream) -> io::Result<Session> {
    let mut session = Session::new(stream);
    success(&session.channel.read().await?)?;
    success(&session.outcome(handshake(MULTI_STATEMENTS, UTF8)).await?)?;
    let settings = "set names utf8mb4, autocommit = 1, lock_wait_timeout = 1, innodb_lock_wait_timeout = 1, \
        max_statement_time = 10, wait_timeout = 31536000; set session transaction isolation level repeatable read";
    session.rows(settings).await?;
    Ok(session)
}
