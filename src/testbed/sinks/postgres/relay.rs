//! Passes connections on to PostgreSQL, and observes the rows that are effects before each response.

use std::{io, sync::Arc};

use retrial_env::{Address, Env, Lock, Stream};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, split};

use super::installed::internal_port;
use super::session::{QueryError, Session};
use crate::server::{RETRY_INTERVAL, Server};
use crate::view::{Table, View};

/// The result changes whenever a transaction that has written something ends.
const SNAPSHOT: &str = "select pg_current_snapshot()";

/// The SQLSTATEs of a missing table or schema, and of a missing column.
const NO_TABLE: [&str; 2] = ["42P01", "3F000"];
const NO_COLUMN: &str = "42703";

/// The class of SQLSTATEs for data exceptions, such as a failed cast.
const DATA_EXCEPTION: &str = "22";

/// Returns a statement that is being executed, and whether it is a standby's: it does nothing but wait for an advisory lock
/// for its session, and its transaction has not written.
const RUNNING: &str = r"select left(query, 80), coalesce(wait_event = 'advisory' and backend_xid is null
        and query ~* '^\s*select\s+(pg_catalog\.)?pg_advisory_lock(_shared)?\s*\(([^()]|\([^()]*\))*\)(\s+as\s+\S+)?[\s;]*$', false)
    from pg_stat_activity where backend_type = 'client backend' and state = 'active' and application_name <> 'retrial'
    order by 2, pid limit 1";

/// The result changes whenever PostgreSQL recovers. After the crash of a backend it does so without a new postmaster, but
/// replaces all other processes.
const INCARNATION: &str =
    "select pid, backend_start from pg_stat_activity where backend_type = 'checkpointer'";

/// What may still change the rows of a server.
pub(super) enum Statement {
    /// The start of a statement's text.
    Running(String),
    /// A client waits for a lock that another may hold forever. Unless it gets the lock, it changes nothing.
    Standby,
    /// The statements cannot be listed, for this reason.
    Unknown(String),
}

/// One run of PostgreSQL, from its start until its machine stops.
pub(super) struct Relay {
    server: Arc<Server>,
    views: Arc<[View]>,
    env: Env,
    /// `None` until the first query, and after the connection has broken.
    monitor: tokio::sync::Mutex<Option<Monitor>>,
    /// The result of [`INCARNATION`] at the last observation.
    incarnation: Lock<Option<String>>,
}

struct Monitor {
    session: Session,
    /// The result of [`INCARNATION`], which cannot change while the session lasts.
    incarnation: String,
    /// The snapshot before the last observation; `None` before the first.
    snapshot: Option<String>,
}

impl Relay {
    pub fn new(server: Arc<Server>, views: Arc<[View]>, env: Env) -> Arc<Self> {
        Arc::new(Relay {
            server,
            views,
            env,
            monitor: tokio::sync::Mutex::default(),
            incarnation: Lock::default(),
        })
    }

    /// Waits until PostgreSQL has recovered, and then accepts connections. Never returns.
    pub async fn serve(self: Arc<Self>) {
        self.observe("").await;
        let address = Address::new("0.0.0.0", self.server.plan.port());
        let listener = self.env.network.listen(address).await;
        // Only a step that has just killed the machine can prevent that.
        let Ok(mut listener) = listener else { return std::future::pending().await };
        self.server.on_listening();
        loop {
            let Ok((stream, peer)) = listener.accept().await else { continue };
            let relay = Arc::clone(&self);
            // The client sees a broken connection itself.
            let forward = async move { drop(relay.forward(stream, &peer.host).await) };
            self.env.tasks.spawn("relay", Box::pin(forward));
        }
    }

    async fn connect(&self) -> io::Result<Stream> {
        self.env.network.connect(Address::new("localhost", internal_port(&self.server.plan))).await
    }

    async fn forward(&self, client: Stream, client_host: &str) -> io::Result<()> {
        let (mut from_client, mut to_client) = split(client);
        let (mut from_server, mut to_server) = split(self.connect().await?);
        // PostgreSQL executes the requests that it has received, even if their client is gone.
        let requests = async {
            let _ = tokio::io::copy(&mut from_client, &mut to_server).await;
            let _ = to_server.shutdown().await;
            std::future::pending().await
        };
        let responses = async {
            let mut buffer = vec![0; 64 << 10];
            loop {
                let read = from_server.read(&mut buffer).await?;
                if read == 0 {
                    return Ok(());
                }
                // A server that is shutting down ends each session with an error, and accepts no new one.
                match buffer[0] {
                    _ if self.views.is_empty() => {}
                    b'E' => drop(self.try_observe(client_host).await),
                    _ => self.observe(client_host).await,
                }
                to_client.write_all(&buffer[..read]).await?;
            }
        };
        tokio::select! {
            biased;
            result = requests => result,
            result = responses => result,
        }
    }

    /// Records the changes of rows since the last observation. Waits while PostgreSQL accepts no session.
    async fn observe(&self, client_host: &str) {
        while self.try_observe(client_host).await.is_err() {
            self.env.clock.sleep_until(self.env.clock.now() + RETRY_INTERVAL).await;
        }
    }

    /// Observes once more, on a new session if the old one has been closed meanwhile. Returns false if that fails.
    pub async fn refresh(&self) -> bool {
        self.try_observe("").await.is_ok() || self.try_observe("").await.is_ok()
    }

    /// Like [`Self::observe`], but fails instead of waiting. `client_host` is the machine that is about to get a response.
    async fn try_observe(&self, client_host: &str) -> io::Result<()> {
        let mut slot = self.monitor.lock().await;
        // If this future fails or is dropped, so is the session, in which a response may be pending.
        let mut monitor = match slot.take() {
            Some(monitor) => monitor,
            None => {
                let mut session = self.session().await?;
                let found = session.query(INCARNATION).await?;
                let incarnation = found.map_err(|it| io::Error::other(it.message))?.to_lines();
                Monitor { session, incarnation, snapshot: None }
            }
        };
        let has_restarted = self.incarnation.lock().as_ref() != Some(&monitor.incarnation);
        let snapshot = monitor.session.query(SNAPSHOT).await?.ok().map(|table| table.to_lines());
        if snapshot.is_none() || snapshot != monitor.snapshot {
            for (index, query) in self.views.iter().enumerate() {
                let result = monitor.session.query(&query.text).await?;
                self.on_result(index, result, client_host, has_restarted);
            }
        }
        if has_restarted {
            *self.incarnation.lock() = Some(monitor.incarnation.clone());
        }
        monitor.snapshot = snapshot;
        *slot = Some(monitor);
        Ok(())
    }

    /// Returns a statement that PostgreSQL is executing for a client, which may have given up on it.
    pub async fn running_statement(&self) -> Option<Statement> {
        let running = async {
            if !self.refresh().await {
                return Err("it accepts no session".to_owned());
            }
            let mut slot = self.monitor.lock().await;
            let mut monitor = slot.take().ok_or("the session has ended")?;
            let result = monitor.session.query(RUNNING).await.map_err(|it| it.to_string())?;
            *slot = Some(monitor);
            result.map_err(|error| error.message)
        };
        match running.await {
            Ok(table) => table.rows.first().map(|row| match &row[..] {
                [Some(text), Some(is_standby)] if is_standby == "f" => {
                    Statement::Running(text.clone())
                }
                [_, Some(is_standby)] if is_standby == "t" => Statement::Standby,
                _ => Statement::Unknown("pg_stat_activity has no text".into()),
            }),
            Err(why) => Some(Statement::Unknown(why)),
        }
    }

    /// Opens a session of its own.
    pub async fn session(&self) -> io::Result<Session> {
        let plan = &self.server.plan;
        Session::open(self.connect().await?, plan.user(), plan.database()).await
    }

    fn on_result(
        &self,
        index: usize,
        mut result: Result<Table, QueryError>,
        client_host: &str,
        has_restarted: bool,
    ) {
        let name = &self.server.name;
        let by = if client_host.is_empty() { name.clone() } else { client_host.into() };
        let query = &self.views[index];
        let is_first = !self.server.has_listened();
        let has_succeeded = query.has_succeeded();
        let rows = match &mut result {
            Ok(table) => Some(std::mem::take(table)),
            // A program may create its tables itself.
            Err(error) if NO_TABLE.contains(&&*error.code) => Some(Table::default()),
            Err(error) if error.code == NO_COLUMN && !is_first => Some(Table::default()),
            Err(_) => None,
        };
        let is_wrong =
            is_first || result.as_ref().is_err_and(|it| it.code.starts_with(DATA_EXCEPTION));
        let problem = result.err().map(|error| query.on_failure(&error.message));
        if problem.is_none() {
            query.on_success();
        }
        match (rows, &problem) {
            (Some(rows), _) => query.on_rows(rows, name, &by, has_restarted),
            (None, Some(problem)) if is_wrong => {
                self.server.fail(format!("{problem}. Correct `rows`"))
            }
            (None, Some(problem)) if has_succeeded => {
                let reason = format!(
                    "{problem}, so a row may have been seen late. Query a table that no transaction locks exclusively"
                );
                query.report_unknown(name, &reason);
            }
            (None, _) => {}
        }
    }
}
