//! Passes the commands of one client on, and applies `fail-calls` and `delay-commit` to them.
//!
//! A command is passed on only after the response to the last, which is also when the server would read it. So the relay
//! knows the session's status, and can run commands of its own in between.

use std::{
    io,
    sync::{Arc, LazyLock, Weak},
    time::Duration,
};

use regex::bytes::Regex;
use retrial_env::{Lock, Stream};
use tokio::io::AsyncWriteExt as _;

use super::dialogue::{AUTOCOMMIT, IN_TRANSACTION, status_offset};
use super::login::{self, Login};
use super::packet::{Channel, MAX_FRAME_BYTES, Packet, command, text};
use super::{dialect, monitor::Monitor, session::Session};
use crate::relational::servers::Statement;
use crate::relational::sql::{Dialect, Sql, Verb};

/// Error 1213, after which InnoDB has rolled the whole transaction back.
const DEADLOCK: &[u8] =
    b"\xff\xbd\x04#40001Deadlock found when trying to get lock; try restarting transaction";

/// The errors of a failed write, sync or commit. The transaction may be in the log although it was rolled back.
const COMMIT_ERRORS: [u64; 4] = [3, 27, 1026, 1180];

/// The variables on which the capture relies, and whose change the log does not show.
const RESERVED: [&str; 4] =
    ["sql_log_bin", "server_id", "sync_binlog", "innodb_flush_log_at_trx_commit"];

/// A query that does nothing but wait for a lock for its session.
static STANDBY: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?i-u)^\s*(select|do)\s+get_lock\s*\([^()]*\)(\s+as\s+\S+)?[\s;]*$")
        .expect("it is valid")
});

/// The statements without a response. Each is owned by its connection.
#[derive(Default)]
pub(super) struct Running(Lock<Vec<Weak<Statement>>>);

impl Running {
    fn add(&self, statement: Statement) -> Arc<Statement> {
        let (statement, mut all) = (Arc::new(statement), self.0.lock());
        all.retain(|it| it.strong_count() > 0);
        all.push(Arc::downgrade(&statement));
        statement
    }

    /// Returns the oldest. That of a standby comes last.
    pub fn first(&self) -> Option<Statement> {
        let all = self.0.lock();
        let first = all
            .iter()
            .filter_map(Weak::upgrade)
            .min_by_key(|it| matches!(**it, Statement::Standby));
        first.as_deref().cloned()
    }
}

pub(super) struct Connection<'r> {
    monitor: &'r Monitor,
    running: &'r Running,
    machine: &'r str,
    client: Channel,
    server: Session,
    statement: Option<Arc<Statement>>,
    /// True if the current transaction has written.
    has_written: bool,
}

impl<'r> Connection<'r> {
    pub fn new(
        monitor: &'r Monitor,
        running: &'r Running,
        machine: &'r str,
        client: Stream,
        server: Stream,
    ) -> Self {
        let (client, server) = (Channel::new(client), Session::new(server));
        Connection {
            monitor,
            running,
            machine,
            client,
            server,
            statement: None,
            has_written: false,
        }
    }

    /// Runs until the server closes the connection. It executes what it has received, even if the client is gone.
    pub async fn run(mut self) -> io::Result<()> {
        let mut greeting = self.server.channel.read().await?;
        login::restrict(&mut greeting);
        self.client.write(&[greeting]).await?;
        let handshake = self.client.read().await?;
        self.log_in(&handshake, Login::of_handshake(&handshake)).await?;
        let mut has_client = true;
        loop {
            while (self.server.conversation.expected().is_none()
                || self.server.conversation.is_uploading)
                && let Some(packet) = Packet::take(&mut self.client.unparsed)
            {
                self.on_request(packet).await?;
            }
            let conversation = &self.server.conversation;
            if !has_client
                && (self.client.unparsed.is_empty()
                    || conversation.expected().is_none()
                    || conversation.is_uploading)
            {
                let _ = self.server.channel.stream.shutdown().await;
            }
            tokio::select! {
                biased;
                read = self.server.channel.fill() => {
                    read?;
                    let packets: Vec<_> = std::iter::from_fn(|| Packet::take(&mut self.server.channel.unparsed)).collect();
                    for packet in &packets {
                        self.server.conversation.on_response(packet);
                    }
                    self.respond(&packets).await;
                }
                read = self.client.fill(), if has_client => has_client = read.is_ok(),
            }
        }
    }

    async fn log_in(&mut self, request: &Packet, login: Option<Login>) -> io::Result<()> {
        let response = login.ok_or(io::ErrorKind::InvalidData)?.run(&mut self.server).await?;
        self.begin_session(request.reply(response.body)).await
    }

    /// Marks a new or reset session as its machine's, and then responds.
    async fn begin_session(&mut self, response: Packet) -> io::Result<()> {
        let id = self.monitor.server_id(self.machine);
        let marked = self.server.rows(&format!("set session server_id = {id}")).await;
        self.respond(&[response]).await;
        marked.map(drop)
    }

    async fn respond(&mut self, packets: &[Packet]) {
        match packets.last().and_then(Packet::error) {
            Some(number) if COMMIT_ERRORS.contains(&number) => {
                self.monitor
                    .report_unknown("a commit failed on its disk, but may be in its binary log");
            }
            // A server that is shutting down ends each session with an error, and accepts no new one.
            Some(_) => drop(self.monitor.try_observe().await),
            None => self.monitor.observe().await,
        }
        if self.server.conversation.expected().is_none() {
            self.statement = None;
            self.has_written &= self.server.conversation.status & IN_TRANSACTION != 0;
        }
        // The next read shows that the client is gone.
        let _ = self.client.write(packets).await;
    }

    async fn on_request(&mut self, mut packet: Packet) -> io::Result<()> {
        match packet.tag().filter(|_| !self.server.conversation.is_uploading) {
            Some(command::CHANGE_USER) => {
                return self.log_in(&packet, Login::of_change(&packet)).await;
            }
            Some(command::RESET) => {
                let response = self.server.outcome(packet).await?;
                return self.begin_session(response).await;
            }
            // The number of frames must stay the same.
            Some(command::QUERY | command::PREPARE) if packet.body.len() < MAX_FRAME_BYTES / 2 => {
                packet.body = dialect::translate(&packet.body);
            }
            _ => {}
        }
        let executed = self.server.conversation.statements(&packet);
        self.note(&packet, &executed);
        let server = &self.monitor.server;
        // Failing a whole query is sound only if no statement of it begins or ends a transaction. A prepared procedure may.
        let least = if packet.tag() == Some(command::EXECUTE) { Verb::Write } else { Verb::Other };
        let is_plain = executed.iter().all(|it| it.verb >= least);
        let write = executed.iter().find(|it| it.writes());
        let failing = match &executed[..] {
            [commit @ Sql { verb: Verb::Commit, .. }] if packet.tag() == Some(command::QUERY) => {
                self.has_written.then_some(commit)
            }
            _ => write.filter(|_| is_plain),
        };
        if failing.is_some_and(|it| server.fails_call(&it.name))
            && self.server.query("rollback").await?.is_ok()
        {
            return self.fail(packet).await;
        }
        let commits_itself = matches!(executed[..], [Sql { verb: Verb::Write, .. }])
            && self.server.conversation.status & (AUTOCOMMIT | IN_TRANSACTION) == AUTOCOMMIT;
        let commits = self.has_written && executed.iter().any(|it| it.verb == Verb::Commit);
        self.has_written |= write.is_some();
        match (commits || commits_itself).then(|| server.commit_delay(self.machine)).flatten() {
            Some(delay) if commits_itself => return self.commit_late(packet, delay).await,
            Some(delay) => self.monitor.sleep(delay).await,
            None => {}
        }
        self.server.send(packet).await
    }

    fn note(&mut self, packet: &Packet, executed: &[Sql]) {
        let Some(main) = executed.iter().max_by_key(|it| it.verb) else { return };
        let is_standby = !self.has_written && STANDBY.is_match(packet.fields().0);
        let statement =
            if is_standby { Statement::Standby } else { Statement::Running(main.name.to_string()) };
        self.statement = Some(self.running.add(statement));
        if executed.iter().any(|it| &*it.name == "SET") {
            let query = text(packet.fields().0).to_ascii_lowercase();
            let tokens = Dialect::Mysql.tokens(&query);
            let settings = tokens.split(|it| *it == ";").filter(|it| it.first() == Some(&"set"));
            let mut names = settings.flatten().filter_map(|it| it.rsplit('.').next());
            if let Some(name) = names.find(|it| RESERVED.contains(it)) {
                self.monitor.report_unknown(&format!("{} sets `{name}`", self.machine));
            }
        }
    }

    async fn fail(&mut self, packet: Packet) -> io::Result<()> {
        let response = packet.reply(DEADLOCK.to_vec());
        // The server has to see it, since later executions may omit the types of the parameters.
        if packet.tag() == Some(command::EXECUTE) {
            self.server.rows("start transaction read only").await?;
            self.server.outcome(packet).await?;
            self.server.rows("rollback").await?;
        }
        self.respond(&[response]).await;
        Ok(())
    }

    /// Runs a statement in a transaction of its own, which its response does not show.
    async fn commit_late(&mut self, packet: Packet, delay: Duration) -> io::Result<()> {
        let mut packets = Vec::new();
        self.server.rows("set autocommit = 0").await?;
        let mut last = self.server.exchange(packet, |_, it| packets.push(it)).await?;
        if let Some(status) = status_offset(&last).and_then(|at| last.body.get_mut(at)) {
            *status = (*status & !IN_TRANSACTION) | AUTOCOMMIT;
            self.monitor.sleep(delay).await;
        }
        let commit =
            self.server.outcome(Packet::command(command::QUERY, b"set autocommit = 1")).await?;
        if commit.error().is_some() {
            last.body = commit.body;
        }
        packets.push(last);
        self.respond(&packets).await;
        Ok(())
    }
}
