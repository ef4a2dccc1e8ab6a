//! Reads what a server has committed, and records it.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use retrial_env::{Address, Env, Lock, Stream};
use retrial_history::NodeName;

use super::binlog::{self, Change, Position, Transaction};
use super::definition::Definitions;
use super::session::{Session, TRY_AGAIN, quoted};
use super::table::{Name, TableMap};
use super::{installed::internal_port, login};
use crate::relational::database::{Batch, Database, QueryError};
use crate::relational::journal::{Contents, Entry, Kind, Relation};
use crate::relational::shape::{Column, Format, Reference, Shape};
use crate::server::{RETRY_INTERVAL, Server};
use crate::view::Table;

/// Returns the end of the last transaction that the session can see. The log itself also has those that are being synced.
const POSITION: &str = "show status like 'binlog_snapshot_%'";
const BEGIN: &str = "start transaction read only, with consistent snapshot";

/// The server id of the first client. It is far from those that people choose.
const FIRST_ID: u64 = 4_000_000_000;

/// The database of the server's own tables.
const SYSTEM: &str = "mysql";
const COPY: &str = "_retrial_copy";

/// The SQLSTATE of a query that a shutdown or a time limit has ended.
const INTERRUPTED: &str = "70100";

/// What is kept over all runs of a server.
#[derive(Default)]
struct Progress {
    position: Option<Position>,
    /// In the order of their server ids.
    clients: Vec<NodeName>,
    relations: BTreeMap<Name, Relation>,
    /// The latest columns of the tables that have been written to.
    written: BTreeMap<Name, Arc<TableMap>>,
    transactions: u64,
}

impl Progress {
    fn relation(&mut self, name: &Name) -> Relation {
        let next = self.relations.len() as Relation;
        *self.relations.entry(name.clone()).or_insert(next)
    }
}

/// Observes one run of a server.
pub(super) struct Monitor {
    pub server: Arc<Server>,
    database: Arc<Database>,
    env: Env,
    data: PathBuf,
    progress: Arc<Lock<Progress>>,
    state: tokio::sync::Mutex<State>,
}

#[derive(Default)]
struct State {
    has_observed: bool,
    /// `None` until the first query, and after the connection has broken.
    session: Option<(Session, Definitions)>,
}

impl Monitor {
    pub fn new(
        server: Arc<Server>,
        database: Arc<Database>,
        env: Env,
        data: &Path,
        last: Option<&Monitor>,
    ) -> Self {
        let progress = last.map(|it| Arc::clone(&it.progress)).unwrap_or_default();
        Monitor {
            server,
            database,
            env,
            data: data.into(),
            progress,
            state: tokio::sync::Mutex::default(),
        }
    }

    pub async fn connect(&self) -> io::Result<Stream> {
        self.env.network.connect(Address::new("localhost", internal_port(&self.server.plan))).await
    }

    pub async fn sleep(&self, time: Duration) {
        self.env.clock.sleep_until(self.env.clock.now() + time).await;
    }

    /// Returns the id that marks the events of a machine.
    pub fn server_id(&self, machine: &str) -> u64 {
        let clients = &mut self.progress.lock().clients;
        let index = clients.iter().position(|it| **it == *machine).unwrap_or(clients.len());
        if index == clients.len() {
            clients.push(machine.into());
        }
        FIRST_ID + index as u64
    }

    /// Records that the log may no longer agree with the tables.
    pub fn report_unknown(&self, why: &str) {
        if self.database.is_readable() {
            self.database.record(Batch { failure: Some(why.into()), ..Batch::default() });
        }
    }

    /// Runs a query in a new session.
    pub async fn query(&self, query: &str) -> io::Result<Table> {
        let mut session = login::open(self.connect().await?).await?;
        session.rows(&format!("{BEGIN}; {}", self.in_database(query))).await
    }

    fn in_database(&self, query: &str) -> String {
        format!("use {}; {query}", quoted(&self.database.name))
    }

    /// Records the changes since the last observation. Waits while the server accepts no session.
    pub async fn observe(&self) {
        while self.try_observe().await.is_err() {
            self.sleep(RETRY_INTERVAL).await;
        }
    }

    /// Like [`Self::observe`], but fails instead of waiting. The position moves last, so it can be cancelled.
    pub async fn try_observe(&self) -> io::Result<()> {
        let mut state = self.state.lock().await;
        let (last, is_readable) = (self.progress.lock().position, self.database.is_readable());
        // A commit makes the file longer, and so does the change to the next file.
        if state.has_observed
            && is_readable
            && last.and_then(|it| it.bytes_left(&self.data)) == Some(0)
        {
            return Ok(());
        }
        // If this future fails or is dropped, so is the session, in which a response may be pending.
        let (mut session, mut definitions) = match state.session.take() {
            Some(open) => open,
            None => (login::open(self.connect().await?).await?, Definitions::default()),
        };
        let mut batch =
            Batch { has_recovered: !state.has_observed && last.is_some(), ..Batch::default() };
        let end = self.read_views(&mut session, &mut batch).await?;
        // What is there at the first start was not written in the trial.
        if let Some(last) = last.filter(|_| is_readable)
            && let Err(error) =
                self.read_log(&mut session, &mut definitions, [last, end], &mut batch).await
        {
            let failure = QueryError::of(&error).filter(|it| it.code != INTERRUPTED).cloned();
            batch.failure = Some(failure.ok_or(error)?.message);
        }
        self.progress.lock().position = Some(end);
        *state = State { has_observed: true, session: Some((session, definitions)) };
        self.database.record(batch);
        Ok(())
    }

    /// Returns the position of the snapshot in which it has read them, so the log shows who has changed a view.
    async fn read_views(&self, session: &mut Session, batch: &mut Batch) -> io::Result<Position> {
        if self.database.views.is_empty() {
            return position(session, "").await;
        }
        let end = position(session, &format!("{BEGIN};")).await?;
        for view in &self.database.views {
            match session.query(&self.in_database(&view.text)).await? {
                Err(error) if error.code == TRY_AGAIN => return Err(error.into()),
                result => batch.results.push(result),
            }
        }
        session.rows("rollback").await?;
        Ok(end)
    }

    async fn read_log(
        &self,
        session: &mut Session,
        definitions: &mut Definitions,
        [last, end]: [Position; 2],
        batch: &mut Batch,
    ) -> io::Result<()> {
        // Each start begins a new file, unless the disk has lost the old ones.
        let is_wiped =
            batch.has_recovered && (end.file <= last.file || last.bytes_left(&self.data).is_none());
        let transactions = if is_wiped {
            Vec::new()
        } else {
            binlog::read(&self.data, last, end).map_err(failure)?
        };
        let changes = || transactions.iter().flat_map(|it| &it.changes);
        let mut tables = BTreeMap::new();
        if batch.has_recovered || changes().any(|it| !matches!(it, Change::Row { .. })) {
            definitions.0.clear();
            tables.clone_from(&self.progress.lock().written);
        }
        for change in changes() {
            if let Change::Row { table, .. } = change
                && table.name.database != SYSTEM
            {
                tables.insert(table.name.clone(), Arc::clone(table));
            }
        }
        for (name, table) in &tables {
            definitions.load(session, name).await?;
            if !definitions.0[name].is_sequence {
                batch.shapes.push(self.shape(table, definitions));
            }
        }
        for transaction in transactions {
            self.add_entries(transaction, &mut batch.entries)?;
        }
        if batch.has_recovered {
            batch.survivors = Some(self.survivors(session, definitions, is_wiped).await?);
        }
        Ok(())
    }

    /// Returns what a table is called in a destination.
    fn label(&self, Name { database, table }: &Name) -> String {
        if *database == self.database.name {
            table.clone()
        } else {
            format!("{table} of {database}")
        }
    }

    fn shape(&self, table: &Arc<TableMap>, definitions: &Definitions) -> (Relation, Shape) {
        let mut progress = self.progress.lock();
        progress.written.insert(table.name.clone(), Arc::clone(table));
        let columns = table.columns.iter().enumerate().map(|(index, (name, encoding))| Column {
            name: name.clone(),
            format: if encoding.is_binary { Format::Bytes } else { Format::Plain },
            is_key: table.key.contains(&index),
            is_serial: definitions.is_serial(&table.name, name),
        });
        let references = definitions.0[&table.name].foreign_keys.iter().map(|key| Reference {
            parent: progress.relation(&key.parent),
            columns: key.columns.clone(),
            on_delete: key.on_delete,
            on_update: key.on_update,
        });
        let destination = self.database.destination(&self.label(&table.name));
        let shape = Shape {
            destination,
            unlogged: None,
            columns: columns.collect(),
            references: references.collect(),
        };
        (progress.relation(&table.name), shape)
    }

    fn add_entries(&self, transaction: Transaction, entries: &mut Vec<Entry>) -> io::Result<()> {
        let mut progress = self.progress.lock();
        progress.transactions += 1;
        let id: Arc<str> = progress.transactions.to_string().into();
        let client = progress.clients.get(transaction.server_id.wrapping_sub(FIRST_ID) as usize);
        let client = client.unwrap_or(&self.server.name).clone();
        let mut add = |kind, relation, old, new| {
            entries.push(Entry {
                id: Arc::clone(&id),
                client: client.clone(),
                kind,
                relation,
                old,
                new,
            });
        };
        for change in transaction.changes {
            match change {
                Change::Row { table, old, new, cascades }
                    if progress.written.contains_key(&table.name) =>
                {
                    add(
                        if cascades { Kind::CascadingRow } else { Kind::Row },
                        progress.relation(&table.name),
                        old,
                        new,
                    );
                }
                Change::Emptied(name) if name.database != SYSTEM => {
                    let label = serde_json::Value::from(self.label(&name)).to_string();
                    add(Kind::Drop, progress.relation(&name), Some(label.into()), None);
                }
                Change::DroppedDatabase(database) => {
                    for (_, relation) in
                        progress.relations.iter().filter(|it| it.0.database == database)
                    {
                        add(Kind::Truncate, *relation, None, None);
                    }
                }
                Change::Ddl(moved) => {
                    if let Some(name) = moved.iter().find(|it| progress.written.contains_key(it)) {
                        return Err(failure(format!(
                            "`{}` was renamed, or lost a partition",
                            name.table
                        )));
                    }
                }
                Change::Row { .. } | Change::Emptied(_) => {}
            }
        }
        Ok(())
    }

    /// Returns the rows of the tables that a recovery may have left behind the log. InnoDB has one redo log for all of its.
    async fn survivors(
        &self,
        session: &mut Session,
        definitions: &Definitions,
        is_wiped: bool,
    ) -> io::Result<Vec<Contents>> {
        let syncs =
            session.rows("select @@innodb_flush_log_at_trx_commit in (1, 3)").await?.to_lines()
                == "1";
        let written = self.progress.lock().written.clone();
        let mut groups = vec![Contents::new()];
        for (name, definition) in definitions.0.iter().filter(|it| written.contains_key(it.0)) {
            let relation = self.progress.lock().relation(name);
            match definition.engine.as_deref() {
                Some("InnoDB") if syncs && !is_wiped => {}
                Some("InnoDB") => _ = groups[0].insert(relation, self.copy(session, name).await?),
                Some(_) => groups.push([(relation, self.copy(session, name).await?)].into()),
                None => groups.push([(relation, Vec::new())].into()),
            }
        }
        Ok(groups)
    }

    /// Returns the rows of a table. They pass through the log, so that equal rows have the same text.
    async fn copy(&self, session: &mut Session, name: &Name) -> io::Result<Vec<Arc<str>>> {
        let start = position(session, "").await?;
        let copy = format!(
            "create or replace table {SYSTEM}.{COPY} engine = InnoDB select * from {}; drop table {SYSTEM}.{COPY};",
            name.sql()
        );
        let transactions =
            binlog::read(&self.data, start, position(session, &copy).await?).map_err(failure)?;
        let rows =
            transactions.into_iter().flat_map(|it| it.changes).filter_map(|change| match change {
                Change::Row { table, new, .. } if table.name.table == COPY => new,
                _ => None,
            });
        Ok(rows.collect())
    }
}

/// Returns the position after these statements.
async fn position(session: &mut Session, statements: &str) -> io::Result<Position> {
    let lines = session.rows(&format!("{statements}{POSITION}")).await?.to_lines();
    let mut numbers =
        lines.lines().filter_map(|it| it.rsplit(['|', '.']).next()?.parse::<u64>().ok());
    let (file, offset) = numbers.next().zip(numbers.next()).ok_or(io::ErrorKind::InvalidData)?;
    Ok(Position { file: file as u32, offset })
}

fn failure(message: String) -> io::Error {
    QueryError { message, ..QueryError::default() }.into()
}
