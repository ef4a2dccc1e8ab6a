//! Passes connections on to PostgreSQL, and observes the client's database before each response.

use std::{
    io,
    path::Path,
    sync::{Arc, Weak},
};

use bytes::BytesMut;
use retrial_env::{Address, Env, Instant, Lock, Stream};
use retrial_sim::Endpoint;
use retrial_types::{SortedMap, SortedSet};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf, split};

use super::installed::internal_port;
use super::session::Session;
use super::{
    dialogue::{PostgresDialogue, take_message},
    faults::Faults,
    monitor::Monitor,
    startup,
};
use crate::relational::database::{Database, Databases, QueryError};
use crate::relational::servers::{Run, Statement};
use crate::server::{RETRY_INTERVAL, Server};
use crate::view::Table;

/// The Terminate message. It has no response, and node-postgres waits for the server to close the connection.
const TERMINATE: &[u8] = b"X\0\0\0\x04";

/// The SQLSTATEs of a database that does not exist, and of one that allows no connections.
const NO_DATABASE: [&str; 2] = ["3D000", "55000"];

/// The SQLSTATEs of a role and of a database that exist already.
const EXISTS: [&str; 2] = ["42710", "42P04"];

/// Returns a statement that is being executed, and whether it is a standby's: it does nothing but wait for an advisory lock
/// for its session, and its transaction has not written.
const RUNNING: &str = r"select left(query, 80), coalesce(wait_event = 'advisory' and backend_xid is null
        and query ~* '^\s*select\s+(pg_catalog\.)?pg_advisory_lock(_shared)?\s*\(([^()]|\([^()]*\))*\)(\s+as\s+\S+)?[\s;]*$', false)
    from pg_stat_activity where backend_type = 'client backend' and state = 'active' and application_name <> 'retrial'
    order by 2, pid limit 1";

/// The limit on the roles and databases that one run creates.
const MAX_CREATED: usize = 100;

/// One run of PostgreSQL, from its start until its machine stops.
pub(super) struct Relay {
    server: Arc<Server>,
    databases: Arc<Databases>,
    env: Env,
    main: Arc<Watch>,
    /// Another database has a monitor only while it has clients, since a session would prevent `DROP DATABASE`.
    others: Lock<SortedMap<String, Weak<Watch>>>,
    /// When the last delayed commit is passed on.
    holds_until: Lock<Instant>,
    /// The statements with which roles and databases have been created, unless they existed.
    created: tokio::sync::Mutex<SortedSet<String>>,
}

struct Watch {
    database: Arc<Database>,
    /// `None` until the first query, and after the connection has broken.
    monitor: tokio::sync::Mutex<Option<Monitor>>,
}

impl Watch {
    fn new(database: Arc<Database>) -> Arc<Self> {
        Arc::new(Watch { database, monitor: tokio::sync::Mutex::default() })
    }
}

impl Relay {
    fn watch(&self, database: &str) -> Arc<Watch> {
        if database == self.main.database.name {
            return Arc::clone(&self.main);
        }
        let mut others = self.others.lock();
        let watch = others.get(database).and_then(Weak::upgrade);
        let watch = watch.unwrap_or_else(|| Watch::new(self.databases.get(database)));
        others.insert(database.to_owned(), Arc::downgrade(&watch));
        watch
    }

    async fn connect(&self) -> io::Result<Stream> {
        self.env.network.connect(Address::new("localhost", internal_port(&self.server.plan))).await
    }

    /// Creates the role and the database of a client at their first use.
    async fn admit(&self, user: Option<&str>, database: Option<&str>) -> io::Result<()> {
        let plan = &self.server.plan;
        let quoted = |name: Option<&str>, own: &str| {
            name.filter(|it| ![own, "postgres"].contains(it)).map(|it| it.replace('"', "\"\""))
        };
        let role =
            quoted(user, plan.user()).map(|it| format!("create role \"{it}\" superuser login"));
        // A session in template1 would keep it from being copied.
        let database = quoted(database, plan.database())
            .map(|it| format!("create database \"{it}\" template template0"));
        for statement in role.into_iter().chain(database) {
            let mut created = self.created.lock().await;
            if created.len() < MAX_CREATED && !created.contains(&statement) {
                let mut session = self.session("postgres").await?;
                session
                    .rows(
                        "set default_transaction_read_only = off; set lock_timeout = 0; set \
                         statement_timeout = 0",
                    )
                    .await?;
                match session.query(&statement).await? {
                    Err(error) if !EXISTS.contains(&&*error.code) => return Err(error.into()),
                    _ => created.insert(statement),
                };
            }
        }
        Ok(())
    }

    async fn pass_requests(
        &self,
        client: &mut ReadHalf<Stream>,
        server: &mut WriteHalf<Stream>,
        faults: &Lock<Faults<'_>>,
    ) -> io::Result<()> {
        let (mut buffer, mut unparsed) = (vec![0; 8 << 10], BytesMut::new());
        while let read @ 1.. = client.read(&mut buffer).await? {
            unparsed.extend_from_slice(&buffer[..read]);
            let mut bytes = Vec::new();
            while let Some(message) = take_message(&mut unparsed, true) {
                let (message, delay) = faults.lock().on_request(&message);
                if let Some(delay) = delay {
                    server.write_all(&std::mem::take(&mut bytes)).await?;
                    let until = self.env.clock.now() + delay;
                    let latest = until.max(*self.holds_until.lock());
                    *self.holds_until.lock() = latest;
                    self.env.clock.sleep_until(until).await;
                }
                bytes.extend(message);
            }
            server.write_all(&bytes).await?;
        }
        Ok(())
    }

    /// Records the changes of rows since the last observation. Waits while PostgreSQL accepts no session.
    async fn observe(&self, watch: &Watch) {
        while self.try_observe(watch).await.is_err() {
            self.env.clock.sleep_until(self.env.clock.now() + RETRY_INTERVAL).await;
        }
    }

    /// Like [`Self::observe`], but fails instead of waiting.
    async fn try_observe(&self, Watch { database, monitor }: &Watch) -> io::Result<()> {
        let mut slot = monitor.lock().await;
        // If this future fails or is dropped, so is the session, in which a response may be pending.
        let mut monitor = match slot.take() {
            Some(monitor) => monitor,
            None => match self.session(&database.name).await {
                Ok(session) => Monitor::new(session).await?,
                Err(error) => {
                    let rejection =
                        QueryError::of(&error).filter(|it| NO_DATABASE.contains(&&*it.code));
                    return rejection.map(|it| database.on_rejected(&it.message)).ok_or(error);
                }
            },
        };
        monitor.observe(database).await?;
        *slot = Some(monitor);
        Ok(())
    }

    /// Opens a session of its own.
    async fn session(&self, database: &str) -> io::Result<Session> {
        Session::open(self.connect().await?, self.server.plan.user(), database).await
    }
}

impl Run for Relay {
    type Dialogue = PostgresDialogue;

    fn is_one_way(bytes: &[u8]) -> bool {
        bytes == TERMINATE
    }

    fn new(
        server: Arc<Server>,
        databases: Arc<Databases>,
        env: Env,
        _: &Path,
        _: Option<&Self>,
    ) -> Arc<Self> {
        let main = Watch::new(Arc::clone(&databases.main));
        Arc::new(Relay {
            server,
            databases,
            env,
            main,
            others: Lock::default(),
            holds_until: Lock::default(),
            created: tokio::sync::Mutex::default(),
        })
    }

    async fn recover(&self) {
        for database in self.databases.all() {
            self.observe(&self.watch(&database.name)).await;
        }
    }

    async fn forward(&self, mut client: Stream, machine: &str) -> io::Result<()> {
        let writer = if self.databases.are_captured() { machine } else { "" };
        let (message, user, database) = startup::read(&mut client, writer).await?;
        // If that fails, the server tells the client why.
        let _ = self.admit(user.as_deref(), database.as_deref()).await;
        let watch = self.watch(database.as_deref().unwrap_or(self.server.plan.database()));
        let mut server = self.connect().await?;
        if let Some((inner, outer)) = Endpoint::of(&mut server).zip(Endpoint::of(&mut client)) {
            inner.peer().delegate_timeouts(&outer);
        }
        let faults = Lock::new(Faults::new(&self.server, machine));
        let (mut from_client, mut to_client) = split(client);
        let (mut from_server, mut to_server) = split(server);
        to_server.write_all(&message).await?;
        // PostgreSQL executes the requests that it has received, even if their client is gone.
        let requests = async {
            let _ = self.pass_requests(&mut from_client, &mut to_server, &faults).await;
            let _ = to_server.shutdown().await;
            std::future::pending().await
        };
        let responses = async {
            let mut buffer = vec![0; 64 << 10];
            let mut unparsed = BytesMut::new();
            loop {
                let read = from_server.read(&mut buffer).await?;
                if read == 0 {
                    return Ok(());
                }
                // A server that is shutting down ends each session with an error, and accepts no new one.
                match buffer[0] {
                    _ if writer.is_empty() => {}
                    b'E' => drop(self.try_observe(&watch).await),
                    _ => self.observe(&watch).await,
                }
                unparsed.extend_from_slice(&buffer[..read]);
                let mut bytes = Vec::new();
                while let Some(message) = take_message(&mut unparsed, true) {
                    faults.lock().on_response(&message, &mut bytes);
                }
                to_client.write_all(&bytes).await?;
            }
        };
        tokio::select! {
            biased;
            result = requests => result,
            result = responses => result,
        }
    }

    async fn refresh(&self) -> bool {
        for database in self.databases.all() {
            let watch = self.watch(&database.name);
            if self.try_observe(&watch).await.is_err() && self.try_observe(&watch).await.is_err() {
                return false;
            }
        }
        true
    }

    async fn running_statement(&self) -> Option<Statement> {
        if self.env.clock.now() <= *self.holds_until.lock() {
            return Some(Statement::Running("COMMIT".into()));
        }
        let running = async {
            if !self.refresh().await {
                return Err("it accepts no session".to_owned());
            }
            let mut slot = self.main.monitor.lock().await;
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

    async fn query(&self, query: &str) -> io::Result<Table> {
        self.session(self.server.plan.database()).await?.rows(query).await
    }
}
