//! Applies `fail-calls` and `delay-commit` to the messages of one session.
//!
//! A write that has to fail is replaced by an invalid one, so it is PostgreSQL that aborts the transaction. A commit that
//! has to fail is replaced likewise, after a rollback that the client does not see. A commit is delayed
//! by holding back its message, as the network could: `COMMIT`, or the `Sync` after a statement outside of a transaction
//! block. A simple query outside of one has no such message, and gets a sleep as its last statement.

use std::time::Duration;

use super::dialogue::Statements;
use crate::relational::sql::{Sql, Verb};
use crate::server::Server;

/// Neither a statement nor a portal. The server's error quotes it.
const INVALID: &[u8] = b"_retrial_fail_calls";

/// Unlike a serialisation failure, a deadlock can hit a write at any isolation level.
const DEADLOCK: &[u8] = b"SERROR\0VERROR\0C40P01\0Mdeadlock detected\0\0";

pub(super) struct Faults<'r> {
    server: &'r Server,
    client: &'r str,
    statements: Statements,
    /// The number of requests without a response, including the startup message.
    open: u64,
    is_in_block: bool,
    has_written: bool,
    /// True if the server rejects or skips statements anyway.
    is_aborted: bool,
    /// True until the response to a query with an added sleep.
    sleeps: bool,
    rollback: Rollback,
}

/// The state of the rollback that replaces a commit.
#[derive(PartialEq)]
enum Rollback {
    None,
    Sent,
    /// Its `ReadyForQuery` is still to come.
    Complete,
}

fn encode(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let body = parts.concat();
    [&[tag][..], &(body.len() as u32 + 4).to_be_bytes(), &body].concat()
}

/// Returns the fields of an error without the frames of Retrial's triggers and of its sleep. Clients print those as `CONTEXT`.
fn without_own_frames(body: &[u8], sleeps: bool) -> Vec<u8> {
    let fields = body.split_inclusive(|byte| *byte == 0).flat_map(|field| {
        let Some(context) = field.strip_prefix(b"W") else { return field.to_vec() };
        let context = String::from_utf8_lossy(context);
        let frames = Vec::from_iter(context.split_inclusive('\n'));
        // The innermost frame comes first, and Retrial's functions call none of the program's.
        let is_own = |frame: &&str| {
            frame.contains("_retrial_") || (sleeps && frame.contains("inline_code_block"))
        };
        match frames.iter().rposition(is_own).map(|last| frames[last + 1..].concat()) {
            None => field.to_vec(),
            Some(outer) if outer.is_empty() => Vec::new(),
            Some(outer) => format!("W{outer}").into_bytes(),
        }
    });
    fields.collect()
}

impl<'r> Faults<'r> {
    pub fn new(server: &'r Server, client: &'r str) -> Self {
        let (statements, is_in_block, has_written, is_aborted, sleeps) = Default::default();
        let (open, rollback) = (1, Rollback::None);
        Faults {
            server,
            client,
            statements,
            open,
            is_in_block,
            has_written,
            is_aborted,
            sleeps,
            rollback,
        }
    }

    /// Returns what the server gets for a client's message, and after which delay.
    pub fn on_request(&mut self, message: &[u8]) -> (Vec<u8>, Option<Duration>) {
        let (executed, is_last) = self.statements.on_message(message);
        let tag = message[0];
        self.open += u64::from(is_last);
        // Replacing a whole query is sound only if no statement of it begins or ends a transaction.
        let is_plain = executed.iter().all(|it| it.verb >= Verb::Other);
        let write = executed.iter().find(|it| it.writes()).filter(|_| is_plain && !self.is_aborted);
        let invalid = || encode(tag, &[INVALID, if tag == b'Q' { &[0] } else { &[0; 5] }]);
        if write.is_some_and(|it| self.server.fails_call(&it.name)) {
            self.is_aborted = true;
            return (invalid(), None);
        }
        if let [commit @ Sql { verb: Verb::Commit, .. }] = &executed[..]
            && self.has_written
            && !self.is_aborted
            && self.server.fails_call(&commit.name)
        {
            self.on_statement(commit);
            self.rollback = Rollback::Sent;
            return ([encode(b'Q', &[b"rollback\0"]), invalid()].concat(), None);
        }
        let commits =
            executed.iter().any(|it| it.verb == Verb::Commit) || (tag == b'S' && !self.is_in_block);
        let is_due = commits && self.has_written && !self.is_aborted;
        let delay = is_due.then(|| self.server.commit_delay(self.client)).flatten();
        executed.iter().for_each(|it| self.on_statement(it));
        if is_last && !self.is_in_block {
            self.has_written = false;
            if tag == b'Q'
                && self.open == 1
                && write.is_some()
                && executed.iter().all(|it| it.verb == Verb::Write)
                && let Some(query) = message[5..].strip_suffix(&[0])
                && let Some(delay) = self.server.commit_delay(self.client)
            {
                self.sleeps = true;
                let sleep =
                    format!("\n; do 'begin perform pg_sleep({}); end'\0", delay.as_secs_f64());
                return (encode(tag, &[query, sleep.as_bytes()]), None);
            }
        }
        (message.to_vec(), delay)
    }

    fn on_statement(&mut self, sql: &Sql) {
        match sql.verb {
            Verb::Begin => self.is_in_block = true,
            Verb::Commit | Verb::Rollback => {
                (self.is_in_block, self.has_written, self.is_aborted) = (false, false, false)
            }
            _ => self.has_written |= sql.writes(),
        }
    }

    /// Appends what the client gets for a message of the server.
    pub fn on_response(&mut self, message: &[u8], to: &mut Vec<u8>) {
        match (message[0], &message[5..]) {
            (b'C', b"ROLLBACK\0") if self.rollback == Rollback::Sent => {
                return self.rollback = Rollback::Complete;
            }
            (b'Z', _) if self.rollback == Rollback::Complete => {
                return self.rollback = Rollback::None;
            }
            // After an earlier error in the same pipeline, the server skips the rollback.
            (b'E', _) if self.rollback == Rollback::Sent => self.rollback = Rollback::None,
            (b'E', body) if body.windows(INVALID.len()).any(|it| it == INVALID) => {
                return to.extend(encode(b'E', &[DEADLOCK]));
            }
            (b'E', body) => {
                return to.extend(encode(b'E', &[&without_own_frames(body, self.sleeps)]));
            }
            (b'C', b"DO\0") if self.sleeps => return,
            (b'Z', status) => {
                (self.open, self.sleeps) = (self.open.saturating_sub(1), false);
                // With further requests under way, the status is out of date.
                if self.open == 0 {
                    (self.is_in_block, self.is_aborted) = (status != b"I", status == b"E");
                }
            }
            _ => {}
        }
        to.extend(message);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_only_the_programs_own_frames() {
        let own = "SQL statement \"insert\"\nPL/pgSQL function information_schema._retrial_write(text) line 4";
        let users = "PL/pgSQL function audit() line 3";
        let shown =
            |context: &str| without_own_frames(format!("Mfull\0W{context}\0\0").as_bytes(), false);
        assert_eq!(shown(own), b"Mfull\0\0");
        assert_eq!(shown(users), format!("Mfull\0W{users}\0\0").as_bytes());
        assert_eq!(shown(&format!("{own}\n{users}")), shown(users));
    }
}
