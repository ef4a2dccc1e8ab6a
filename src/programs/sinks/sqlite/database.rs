//! The outputs of one database: the changes of its rows, and of the results of declared queries.

use std::{
    cell::LazyCell,
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
};

use crate::sqlite_query::{Column, QueryError};
use retrial_history::{Change, Content, Medium};
use retrial_kernel::Files;

use super::files::DatabaseFiles;
use super::rows::{RowChange, Rows, Value};
use crate::local::Outbox;
use crate::names::generalise;
use crate::view::{Table, View};

/// Why the rows of a database cannot be known at the end of a trial.
const UNFINISHED: &str = "it has uncommitted pages and no journal";

/// Everything about a [`RowChange`].
type Fingerprint = (String, String, Vec<Value>, bool);

pub(super) struct Database {
    path: PathBuf,
    pub files: DatabaseFiles,
    rows: Rows,
    pub views: Vec<Arc<View>>,
    /// A mistake in the query of one of them.
    pub setup_error: Option<String>,
    /// False until the rows that are older than the trial have been read.
    is_adopted: bool,
    /// True once the file has been a readable database.
    has_existed: bool,
    /// Why it was unreadable the last time, if it was.
    damage: Option<String>,
    /// Set once a power loss may have damaged it, to the changes of the commit that was under way then.
    interrupted: Option<BTreeSet<Fingerprint>>,
}

impl Database {
    /// `copy` is an unused path on the host.
    pub fn new(path: &Path, copy: PathBuf) -> Self {
        Database {
            path: path.into(),
            files: DatabaseFiles::default(),
            rows: Rows::new(copy),
            views: Vec::new(),
            setup_error: None,
            is_adopted: false,
            has_existed: false,
            damage: None,
            interrupted: None,
        }
    }

    /// Reads files that the program has not written yet. Their rows are no outputs.
    pub fn adopt(&mut self, files: &dyn Files) {
        self.files.on_start(files, &self.path);
        // If this fails, so does the next change, which reports it.
        let _ = self.rows.advance(&mut self.files.image, false);
        (self.is_adopted, self.has_existed) = (true, !self.files.image.is_empty());
    }

    /// Reads files that the program has created or replaced.
    pub fn reload(&mut self, files: &dyn Files) {
        self.is_adopted = true;
        self.files.reload(files, &self.path);
    }

    pub fn on_start(&mut self, files: &dyn Files, outbox: &mut Outbox) {
        match self.is_adopted {
            true => self.files.on_start(files, &self.path),
            false => self.adopt(files),
        }
        if self.files.image.is_dirty() || !self.views.is_empty() || self.interrupted.is_some() {
            self.observe(true, outbox);
        }
    }

    pub fn on_stop(&mut self, has_lost_power: bool, outbox: &mut Outbox) {
        if has_lost_power {
            let changes = self.rows.peek(&mut self.files.image).unwrap_or_default();
            self.interrupted = Some(changes.iter().map(fingerprint).collect());
        } else if self.files.on_exit() {
            self.observe(false, outbox);
        }
    }

    pub fn on_wipe(&mut self, outbox: &mut Outbox) {
        (self.files, self.is_adopted) = (DatabaseFiles::default(), false);
        self.rows.clear();
        self.observe(true, outbox);
    }

    /// Observes for the last time. Returns the views that may have failed through no mistake of theirs.
    pub fn finish(&mut self, outbox: &mut Outbox) -> Vec<Arc<View>> {
        if self.files.has_spilled() {
            self.damage = Some(UNFINISHED.into());
        } else if self.files.image.is_dirty() {
            self.observe(false, outbox);
        }
        self.report_damage(outbox);
        let is_excused = self.damage.is_some() && self.interrupted.is_some();
        if is_excused { self.views.clone() } else { Vec::new() }
    }

    /// Runs the query of an expectation.
    pub fn query(&mut self, query: &str) -> Result<String, String> {
        let reader = match self.files.has_spilled() {
            true => Err(QueryError::Unreadable(format!("{UNFINISHED}. {}", self.remedy()))),
            false => self.rows.reader(&mut self.files.image),
        };
        match reader.and_then(|reader| reader.query(query)) {
            Ok((columns, rows)) => Ok(Table { columns, rows }.to_lines()),
            Err(error) => Err(format!("the query failed: {}", self.describe(&error))),
        }
    }

    /// Reports the changes of rows. `has_recovered` is true if no program has run since the last time.
    pub fn observe(&mut self, has_recovered: bool, outbox: &mut Outbox) {
        let changes = self.rows.advance(&mut self.files.image, true);
        self.damage = changes.as_ref().err().cloned();
        self.has_existed |= changes.is_ok() && !self.files.image.is_empty();
        let mut changes = changes.unwrap_or_default();
        changes.retain(|row| !is_search_index(&row.table));
        for row in changes {
            // A commit can survive a power loss that came before the end of its sync.
            let has_survived = |it: &BTreeSet<_>| it.contains(&fingerprint(&row));
            let is_lost = has_recovered && !self.interrupted.as_ref().is_some_and(has_survived);
            self.report_row(&row, is_lost, outbox);
        }
        self.update_views(has_recovered, outbox);
        // Otherwise the program may yet finish copying the file.
        if self.has_existed {
            self.report_damage(outbox);
        }
    }

    fn report_row(&self, row: &RowChange, is_lost: bool, outbox: &mut Outbox) {
        let mut decoder = outbox.context.decoder();
        for (column, value) in row.table.columns.iter().zip(&row.values) {
            decoder.incidental(is_serial(column));
            match value {
                Value::Null => decoder.scalar(&column.name, "null"),
                Value::Number(number) => decoder.scalar(&column.name, number),
                Value::Bytes(bytes) => decoder.bytes(&column.name, bytes),
            };
        }
        let path = outbox.anonymous(&self.path);
        let exact = format!("table {} in {path}", row.table.name);
        let destination = destination(&row.table.name, &path);
        let key: Arc<str> = if destination == exact {
            row.key.as_str().into()
        } else {
            decoder.incidental(true).scalar("path", &path);
            format!("{} in {path}", row.key).into()
        };
        let content = decoder.finish();
        if is_lost || row.is_deleted {
            let removal = if is_lost { Change::Lost } else { Change::Delete };
            outbox.push(&destination, Medium::Store, removal(Arc::clone(&key)), content.clone());
        }
        if !row.is_deleted {
            outbox.push(&destination, Medium::Store, Change::Set(key), content);
        }
    }

    fn update_views(&mut self, is_lost: bool, outbox: &mut Outbox) {
        let results: Vec<_> = {
            let reader = LazyCell::new(|| self.rows.reader(&mut self.files.image));
            let run = |view: &Arc<View>| reader.as_ref().map_err(Clone::clone)?.query(&view.text);
            self.views.iter().map(run).collect()
        };
        for (view, result) in self.views.clone().into_iter().zip(results) {
            let table = match result {
                Ok((columns, rows)) => {
                    view.on_success();
                    Table { columns, rows }
                }
                // The machines without the file must not hide the error of the one that has it.
                Err(QueryError::Missing(_)) if self.files.image.is_empty() && view.has_failed() => {
                    Table::default()
                }
                Err(error) => {
                    let problem = view.on_failure(&self.describe(&error));
                    match error {
                        QueryError::Invalid(_) => {
                            self.setup_error.get_or_insert(format!("{problem}. Correct `rows`"));
                            continue;
                        }
                        QueryError::Unreadable(why) if self.has_existed => {
                            self.damage = Some(why);
                            continue;
                        }
                        // The program may yet create its tables, or finish copying the file.
                        QueryError::Missing(_) | QueryError::Unreadable(_) => Table::default(),
                    }
                }
            };
            outbox.defer(move |node| view.on_rows(table, node, node, is_lost));
        }
    }

    fn report_damage(&self, outbox: &mut Outbox) {
        let Some(why) = &self.damage else { return };
        let (why, path) = (format!("{why}. {}", self.remedy()), outbox.anonymous(&self.path));
        let mut names: Vec<_> =
            self.rows.tables().filter(|it| !is_search_index(it)).map(|it| &*it.name).collect();
        names.extend(names.is_empty().then_some("*"));
        for name in names {
            let change = Change::Unknown(why.as_str().into());
            outbox.push(&destination(name, &path), Medium::Store, change, Content::default());
        }
        for view in &self.views {
            let view = Arc::clone(view);
            let reason = format!(
                "the rows of {} on {} cannot be read: {why}",
                self.path.display(),
                outbox.node
            );
            outbox.defer(move |node| view.report_unknown(node, &reason));
        }
    }

    fn remedy(&self) -> &'static str {
        match &self.interrupted {
            _ if self.files.image.has_unreadable_file() => {
                "Use a smaller database in an ordinary file"
            }
            Some(_) => {
                "To survive a power loss, SQLite needs a journal and synchronous = FULL, or WAL and NORMAL"
            }
            None => "Use a journal_mode other than MEMORY or OFF",
        }
    }

    /// Returns SQLite's message, unless it would hide that there is no database.
    fn describe(&self, error: &QueryError) -> String {
        let path = self.path.display();
        match error {
            QueryError::Missing(_) if self.files.image.is_empty() => {
                format!("{path} does not exist, or is empty")
            }
            QueryError::Unreadable(why) => format!("{path} cannot be read: {why}"),
            _ => error.to_string(),
        }
    }
}

fn destination(table: &str, path: &str) -> String {
    format!("table {table} in {}", generalise(path))
}

fn fingerprint(row: &RowChange) -> Fingerprint {
    (row.table.name.clone(), row.key.clone(), row.values.clone(), row.is_deleted)
}

/// True for the inner structure of a full-text or spatial index, which depends on how writes were batched. The tables
/// with these endings have one row for each of the program's.
fn is_search_index(table: &crate::sqlite_query::Table) -> bool {
    table.is_shadow && !["_content", "_docsize", "_rowid"].iter().any(|it| table.name.ends_with(it))
}

/// True if SQLite may have chosen the value, which then depends on the order of the inserts.
fn is_serial(column: &Column) -> bool {
    column.is_rowid || column.refers_to_rowid
}
