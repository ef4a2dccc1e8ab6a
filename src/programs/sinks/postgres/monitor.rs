//! A session that reads what has been committed in one database.

use std::{collections::BTreeSet, io};

use super::session::Session;
use crate::relational::database::{Batch, Database, Position, QueryError};
use crate::relational::journal::{Entry, Kind, Relation};
use crate::relational::shape::{Column, Format, Shape};
use crate::view::Table;

/// The result changes whenever a transaction that has written something ends.
const SNAPSHOT: &str = "select pg_current_snapshot()";

/// A snapshot in which no transaction is visible.
const BEGINNING: &str = "1:1:";

/// The result changes whenever PostgreSQL recovers, or the database is created again. After the crash of a backend it
/// recovers without a new postmaster, but replaces all other processes.
const INCARNATION: &str =
    "select pid, backend_start, (select oid from pg_database where datname = current_database())
    from pg_stat_get_activity(null) where backend_type = 'checkpointer'";

/// The SQLSTATE of a lock timeout. Only maintenance of the whole database locks the log or the catalog, and not for long.
const LOCKED: &str = "55P03";

pub(super) struct Monitor {
    pub session: Session,
    /// The result of [`INCARNATION`], which cannot change while the session lasts.
    incarnation: String,
    /// The tables whose shapes have been read since the last DDL command.
    described: BTreeSet<Relation>,
}

impl Monitor {
    pub async fn new(mut session: Session) -> io::Result<Monitor> {
        let incarnation = session.rows(INCARNATION).await?.to_lines();
        Ok(Monitor { session, incarnation, described: BTreeSet::new() })
    }

    /// Records the changes since the last observation. Nothing is noted before all is read, so it can be cancelled.
    ///
    /// # Errors
    /// The session is unusable.
    pub async fn observe(&mut self, database: &Database) -> io::Result<()> {
        let last = database.position();
        let is_first = last.is_none();
        let seen = last.filter(|it| it.incarnation == self.incarnation).map(|it| it.snapshot);
        if seen == Some(self.session.rows(SNAPSHOT).await?.to_lines()) {
            return Ok(());
        }
        // The log and the views are read in one snapshot, so the entries show who has changed a view.
        let snapshot =
            self.session.rows(&format!("begin; savepoint start; {SNAPSHOT}")).await?.to_lines();
        let mut batch = Batch {
            position: Position { incarnation: self.incarnation.clone(), snapshot },
            has_recovered: seen.is_none() && !is_first,
            ..Batch::default()
        };
        if database.is_readable()
            && let Err(error) = self.read_log(database, seen.as_deref(), &mut batch).await
        {
            let failure = QueryError::of(&error).filter(|it| it.code != LOCKED).cloned();
            batch.failure = Some(failure.ok_or(error)?.message);
        }
        for view in &database.views {
            batch.results.push(self.attempt(&view.text).await?);
        }
        self.session.rows("rollback").await?;
        database.record(batch);
        Ok(())
    }

    /// Runs a query whose failure does not end the transaction.
    async fn attempt(&mut self, query: &str) -> io::Result<Result<Table, QueryError>> {
        let result = self.session.query(query).await?;
        if result.is_err() {
            drop(self.session.query("rollback to start").await?);
        }
        Ok(result)
    }

    async fn read_log(
        &mut self,
        database: &Database,
        seen: Option<&str>,
        batch: &mut Batch,
    ) -> io::Result<()> {
        let seen = seen.unwrap_or(BEGINNING);
        let log = self
            .attempt(&format!("select * from information_schema._retrial_since('{seen}')"))
            .await??;
        batch.entries = log.rows.into_iter().filter_map(parse_entry).collect();
        if batch.entries.iter().any(|it| it.kind == Kind::Ddl) {
            self.described.clear();
        }
        for relation in batch.entries.iter().filter(|it| it.kind == Kind::Row).map(|it| it.relation)
        {
            if !self.described.insert(relation) {
                continue;
            }
            let query = format!("select * from information_schema._retrial_columns({relation})");
            let columns = self.attempt(&query).await??;
            let Some(shape) = parse_shape(columns, database) else {
                continue;
            };
            if batch.has_recovered
                && let Some(name) = &shape.unlogged
                && self.attempt(&format!("select from only {name} limit 1")).await??.rows.is_empty()
            {
                batch.emptied.push(relation);
            }
            batch.shapes.push((relation, shape));
        }
        if batch.has_recovered {
            let query = "select current_setting('fsync')::bool and current_setting('full_page_writes')::bool";
            batch.may_be_corrupt = self.attempt(query).await??.to_lines() == "f";
        }
        Ok(())
    }
}

/// Reads a row of the log table.
fn parse_entry(row: Vec<Option<String>>) -> Option<Entry> {
    let [xid, lsn, client, kind, relation, old, new] = row.try_into().ok()?;
    Some(Entry {
        id: format!("{} {}", xid?, lsn?).into(),
        client: client?.as_str().into(),
        kind: match &*kind? {
            "row" => Kind::Row,
            "truncate" => Kind::Truncate,
            "drop" => Kind::Drop,
            _ => Kind::Ddl,
        },
        relation: relation?.parse().ok()?,
        old: old.map(Into::into),
        new: new.map(Into::into),
    })
}

/// Reads the result of `_retrial_columns`. Returns `None` if the table no longer exists.
fn parse_shape(table: Table, database: &Database) -> Option<Shape> {
    let mut shape = Shape::default();
    for row in table.rows {
        let [root, unlogged, name, type_oid, is_key, is_serial] = row.try_into().ok()?;
        (shape.destination, shape.unlogged) = (database.destination(&root?), unlogged);
        let format = match &*type_oid? {
            "17" => Format::Bytes,
            "1001" => Format::BytesArray,
            "26" => Format::LargeObject,
            _ => Format::Plain,
        };
        let (is_key, is_serial) = (is_key? == "t", is_serial? == "t");
        shape.columns.push(Column { name: name?, format, is_key, is_serial });
    }
    (!shape.columns.is_empty()).then_some(shape)
}
