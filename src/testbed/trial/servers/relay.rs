//! Passes connections on to PostgreSQL, and observes the rows that are effects before each response.

use std::{io, sync::Arc};

use retrial_env::{Address, Env, Stream};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, split};

use super::installed::internal_port;
use super::server::{Outcome, RETRY_INTERVAL, Server};
use super::session::{QueryError, Session, Table};

/// The result changes whenever a transaction that has written something ends.
const SNAPSHOT: &str = "select pg_current_snapshot()";

/// The SQLSTATEs of a missing table or schema, and of a missing column.
const NO_TABLE: [&str; 2] = ["42P01", "3F000"];
const NO_COLUMN: &str = "42703";

/// The class of SQLSTATEs for data exceptions, such as a failed cast.
const DATA_EXCEPTION: &str = "22";

/// Returns a statement that is being executed. A session that waits for an advisory lock is usually a standby.
const RUNNING: &str = "select left(query, 80) from pg_stat_activity where backend_type = 'client backend' \
    and state = 'active' and application_name <> 'retrial' and wait_event is distinct from 'advisory' limit 1";

/// One run of PostgreSQL, from its start until its machine stops.
pub(super) struct Relay {
    server: Arc<Server>,
    env: Env,
    /// `None` until the first query, and after the connection has broken.
    monitor: tokio::sync::Mutex<Option<Monitor>>,
}

struct Monitor {
    session: Session,
    /// The snapshot before the last observation; `None` before the first.
    snapshot: Option<String>,
}

impl Relay {
    pub fn new(server: Arc<Server>, env: Env) -> Arc<Self> {
        Arc::new(Relay { server, env, monitor: tokio::sync::Mutex::default() })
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
                    _ if self.server.queries.is_empty() => {}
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
            None => Monitor { session: self.session().await?, snapshot: None },
        };
        let snapshot = monitor.session.query(SNAPSHOT).await?.ok().map(|table| table.to_lines());
        if snapshot.is_none() || snapshot != monitor.snapshot {
            for (index, query) in self.server.queries.iter().enumerate() {
                let result = monitor.session.query(&query.text).await?;
                self.on_result(index, result, client_host, monitor.snapshot.is_none());
            }
        }
        monitor.snapshot = snapshot;
        *slot = Some(monitor);
        Ok(())
    }

    /// Returns a statement that PostgreSQL is executing for a client, which may have given up on it.
    pub async fn running_statement(&self) -> Option<String> {
        let mut slot = self.monitor.lock().await;
        let mut monitor = slot.take()?;
        let result = monitor.session.query(RUNNING).await.ok()?;
        *slot = Some(monitor);
        result.ok()?.rows.pop()?.pop()?
    }

    /// Opens a session of its own.
    pub async fn session(&self) -> io::Result<Session> {
        let plan = &self.server.plan;
        Session::open(self.connect().await?, plan.user(), plan.database()).await
    }

    fn on_result(
        &self,
        index: usize,
        result: Result<Table, QueryError>,
        client_host: &str,
        has_restarted: bool,
    ) {
        let Server { name, queries, .. } = &*self.server;
        let query = &queries[index];
        let is_first = !self.server.has_listened();
        let has_succeeded = query.outcome.lock().has_succeeded;
        let rows = match &result {
            Ok(table) => Some(table.to_json(query.has_named_id)),
            // A program may create its tables itself.
            Err(error) if NO_TABLE.contains(&&*error.code) => Some(Vec::new()),
            Err(error) if error.code == NO_COLUMN && !is_first => Some(Vec::new()),
            Err(_) => None,
        };
        let is_wrong =
            is_first || result.as_ref().is_err_and(|it| it.code.starts_with(DATA_EXCEPTION));
        let problem = result.err().map(|error| {
            format!("the query `{}` of {} failed: {}", query.text, query.of, error.message)
        });
        match (rows, &problem) {
            (Some(rows), _) => query.effect.on_rows(rows, name, client_host, has_restarted),
            (None, Some(problem)) if is_wrong => {
                self.server.fail(format!("{problem}. Correct `rows`"))
            }
            (None, Some(problem)) if has_succeeded => {
                let reason = format!(
                    "{problem}, so a row may have been seen late. Query a table that no transaction locks exclusively"
                );
                query.effect.report_uncertain(reason);
            }
            (None, _) => {}
        }
        *query.outcome.lock() =
            Outcome { has_succeeded: has_succeeded || problem.is_none(), problem };
    }
}
