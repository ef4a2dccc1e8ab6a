//! Offers TLS in the protocols that negotiate it in plaintext: PostgreSQL, MySQL and SMTP. The server sees none of that.

use crate::handshake::{POSTGRES_GSS_REQUEST, POSTGRES_SSL_REQUEST};

/// `CLIENT_SSL`, in the second byte of MySQL's capabilities.
const CLIENT_SSL: u8 = 0x08;
const MYSQL_SSL_REQUEST_BYTES: usize = 36;

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum State {
    /// Whoever speaks first shows the protocol.
    #[default]
    Start,
    MysqlGreeting,
    /// Until the end of the authentication, the client's sequence numbers are ahead by its `SSLRequest`.
    MysqlAuthentication,
    Smtp,
    /// The response to EHLO is due.
    SmtpExtensions,
    Done,
}

/// The negotiation on one connection.
#[derive(Default)]
pub(super) struct StartTls {
    state: State,
    /// Incomplete messages.
    of_client: Vec<u8>,
    of_server: Vec<u8>,
    /// True if PostgreSQL's `SSLRequest` is left to the server.
    skips_postgres: bool,
}

/// What follows from the client's bytes.
#[derive(Default)]
pub(super) struct Output {
    pub to_server: Vec<u8>,
    pub to_client: &'static [u8],
    /// Set if TLS begins after `to_client`, with what the client has sent of it already.
    pub tls: Option<Vec<u8>>,
}

impl StartTls {
    pub fn skip_postgres(&mut self) {
        self.skips_postgres = true;
    }

    pub fn on_client_bytes(&mut self, bytes: &[u8]) -> Output {
        let reply = |to_client, tls| Output { to_server: Vec::new(), to_client, tls };
        let is = |command: &[u8]| {
            bytes.get(..command.len()).is_some_and(|it| it.eq_ignore_ascii_case(command))
        };
        let (state, output) = match self.state {
            State::MysqlGreeting | State::MysqlAuthentication => {
                return self.on_mysql_request(bytes);
            }
            State::Start if bytes == POSTGRES_GSS_REQUEST => {
                (State::Start, Some(reply(b"N".as_slice(), None)))
            }
            State::Start if bytes == POSTGRES_SSL_REQUEST && !self.skips_postgres => {
                (State::Done, Some(reply(b"S", Some(Vec::new()))))
            }
            State::Smtp if is(b"STARTTLS") => {
                (State::Done, Some(reply(b"220 Ready\r\n", Some(Vec::new()))))
            }
            State::Smtp if is(b"MAIL") => (State::Done, None),
            State::Smtp if is(b"EHLO") => (State::SmtpExtensions, None),
            State::Start => (State::Done, None),
            state => (state, None),
        };
        self.state = state;
        output.unwrap_or_else(|| Output { to_server: bytes.to_vec(), ..Output::default() })
    }

    fn on_mysql_request(&mut self, bytes: &[u8]) -> Output {
        let mut output = Output::default();
        self.of_client.extend(bytes);
        while let Some(mut packet) = take_packet(&mut self.of_client) {
            if self.state == State::MysqlAuthentication {
                packet[3] = packet[3].wrapping_sub(1);
                if let [_, _, _, 1, _, flags, ..] = &mut packet[..] {
                    *flags &= !CLIENT_SSL;
                }
            } else if packet.len() == MYSQL_SSL_REQUEST_BYTES {
                self.state = State::MysqlAuthentication;
                return Output { tls: Some(std::mem::take(&mut self.of_client)), ..output };
            } else {
                self.state = State::Done;
                packet.append(&mut self.of_client);
            }
            output.to_server.extend(packet);
        }
        output
    }

    /// Returns what the client gets instead.
    pub fn on_server_bytes(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut all = Vec::new();
        self.of_server.extend(bytes);
        self.state = match (self.state, &self.of_server[..]) {
            (State::Start, [b'2', b'2', b'0', ..]) => State::Smtp,
            (State::Start, [_, _, 0, 0, 10, ..]) => State::MysqlGreeting,
            (State::Start, short) if short.len() < 5 => return all,
            (State::Start, _) => State::Done,
            (state, _) => state,
        };
        if self.state == State::SmtpExtensions {
            let Some(end) = self.of_server.iter().position(|it| *it == b'\n') else { return all };
            if self.of_server.starts_with(b"250-") {
                all.extend(self.of_server.drain(..=end).chain(*b"250-STARTTLS\r\n"));
            }
            self.state = State::Smtp;
        }
        while matches!(self.state, State::MysqlGreeting | State::MysqlAuthentication) {
            let Some(mut packet) = take_packet(&mut self.of_server) else { return all };
            if self.state == State::MysqlGreeting {
                // The version is followed by the connection id, eight bytes of the salt, a filler and the capabilities.
                let version = packet.iter().skip(5).position(|it| *it == 0);
                if let Some(flags) = version.and_then(|it| packet.get_mut(5 + it + 15)) {
                    *flags |= CLIENT_SSL;
                }
            } else {
                packet[3] = packet[3].wrapping_add(1);
                // OK or ERR.
                if matches!(packet.get(4), Some(0 | 0xff)) {
                    self.state = State::Done;
                }
            }
            all.extend(packet);
        }
        all.append(&mut self.of_server);
        all
    }
}

/// Removes a whole MySQL packet, with its header.
fn take_packet(bytes: &mut Vec<u8>) -> Option<Vec<u8>> {
    let [a, b, c, _] = *bytes.first_chunk()?;
    let length = 4 + u32::from_le_bytes([a, b, c, 0]) as usize;
    (bytes.len() >= length).then(|| bytes.drain(..length).collect())
}
