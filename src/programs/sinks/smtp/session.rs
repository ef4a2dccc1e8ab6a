//! The server's side of an SMTP session (RFC 5321), without I/O.

use std::io;

use bytes::BytesMut;

use super::mail::Mail;
use crate::service::MAX_REQUEST_BYTES;

/// The reply after which the client sends its message.
pub(super) const SEND_DATA: &str = "354 End data with <CR><LF>.<CR><LF>";

/// The codes after which the server closes the connection.
pub(super) const CLOSING: [&str; 2] = ["221", "421"];

const EXTENSIONS: &str = "250-localhost\r\n250-PIPELINING\r\n250-SIZE\r\n250-AUTH PLAIN LOGIN CRAM-MD5 XOAUTH2\r\n\
                          250-ENHANCEDSTATUSCODES\r\n250-SMTPUTF8\r\n250 8BITMIME";
const OK: &str = "250 2.0.0 Ok";
const AUTHENTICATED: &str = "235 2.7.0 Authentication successful";

#[derive(Debug)]
pub(super) enum Step {
    Reply(&'static str),
    /// The client waits for the reply to this mail.
    Mail(Mail),
}

#[derive(Default)]
pub(super) struct Session {
    unread: BytesMut,
    /// The bytes that have arrived since the last mail.
    received: usize,
    mail: Option<Mail>,
    is_in_data: bool,
    /// The replies that are left of an authentication.
    challenges: &'static [&'static str],
}

impl Session {
    pub fn push(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.received += bytes.len();
        if self.received > MAX_REQUEST_BYTES {
            return Err(io::Error::other("the mail is too long"));
        }
        self.unread.extend_from_slice(bytes);
        Ok(())
    }

    /// Returns what the next command asks for; `None` if more bytes are needed.
    pub fn step(&mut self) -> Option<Step> {
        loop {
            let end = self.unread.iter().position(|it| *it == b'\n')?;
            let line = self.unread.split_to(end + 1);
            if !self.is_in_data {
                return Some(Step::Reply(self.command(String::from_utf8_lossy(&line).trim())));
            }
            if *line == *b".\r\n" {
                (self.is_in_data, self.received) = (false, self.unread.len());
                return self.mail.take().map(Step::Mail);
            }
            self.mail.as_mut()?.data.extend(line.strip_prefix(b".").unwrap_or(&line));
        }
    }

    fn command(&mut self, line: &str) -> &'static str {
        if let [next, rest @ ..] = std::mem::take(&mut self.challenges) {
            if line == "*" {
                return "501 5.7.0 Authentication aborted";
            }
            self.challenges = rest;
            return next;
        }
        let (verb, argument) = line.split_once(' ').unwrap_or((line, ""));
        match (&*verb.to_uppercase(), &mut self.mail) {
            (verb @ ("EHLO" | "HELO" | "RSET"), mail) => {
                *mail = None;
                if verb == "EHLO" { EXTENSIONS } else { OK }
            }
            ("AUTH", _) => {
                let mut words = argument.split_whitespace();
                // Clients compare the challenges of LOGIN with "Username:" and "Password:".
                let all: &[_] = match &*words.next().unwrap_or_default().to_uppercase() {
                    "LOGIN" => &["334 VXNlcm5hbWU6", "334 UGFzc3dvcmQ6", AUTHENTICATED],
                    "CRAM-MD5" => &["334 PDFAbG9jYWxob3N0Pg==", AUTHENTICATED],
                    _ => &["334 ", AUTHENTICATED],
                };
                let answered = usize::from(words.next().is_some());
                self.challenges = &all[answered + 1..];
                all[answered]
            }
            ("MAIL", mail @ None) => {
                *mail = Some(Mail { sender: address(argument), ..Mail::default() });
                OK
            }
            ("RCPT", Some(mail)) => {
                mail.recipients.push(address(argument));
                OK
            }
            ("DATA", Some(mail)) if !mail.recipients.is_empty() => {
                self.is_in_data = true;
                SEND_DATA
            }
            ("MAIL" | "RCPT" | "DATA", _) => "503 5.5.1 Bad sequence of commands",
            ("NOOP", _) => OK,
            ("VRFY", _) => "252 2.0.0 Cannot verify the user",
            ("QUIT", _) => "221 2.0.0 Bye",
            _ => "502 5.5.1 Command not implemented",
        }
    }
}

/// Returns the address in `TO:<ann@example.com> NOTIFY=NEVER`.
fn address(argument: &str) -> String {
    let path = argument.split_once(':').unwrap_or_default().1.trim_start();
    let (path, end) = path.strip_prefix('<').map_or((path, ' '), |it| (it, '>'));
    path.split(end).next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::content::Decoder;

    #[test]
    fn pipelined_commands_may_arrive_in_any_pieces() {
        let sent = "ehlo a\r\nAUTH LOGIN\r\nYQ==\r\nYg==\r\nDATA\r\nMAIL FROM:<a@b> SIZE=9\r\nRCPT TO: c@d\r\nDATA\r\n\
                    Subject: =?utf-8?q?caf=C3=A9?=\r\n\r\n..x\r\n.\r\nMAIL FROM:<>\r\nRCPT TO:<e@f>\r\nDATA\r\nbare text\r\n.\r\nQUIT\r\n";
        for size in [1, 7, sent.len()] {
            let (mut session, mut steps) = (Session::default(), Vec::new());
            for piece in sent.as_bytes().chunks(size) {
                session.push(piece).unwrap();
                steps.extend(std::iter::from_fn(|| session.step()).map(|step| match step {
                    Step::Reply(reply) => reply[..3].to_owned(),
                    Step::Mail(mail) => format!("[{}]", mail.content(Decoder::default())),
                }));
            }
            assert_eq!(
                steps.join(" "),
                "250 334 334 235 503 250 250 354 [to=c@d subject=café body=.x from=a@b] \
                 250 250 354 [to=e@f body=bare text from=] 221"
            );
        }
    }
}
