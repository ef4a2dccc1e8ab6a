//! One database over all runs of its server. It records what a monitor has read.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
};

use retrial_env::Lock;
use retrial_history::{Change, Content, Medium, NodeName, Output};
use retrial_plan::ServerKind;
use retrial_types::SortedMap;

use super::journal::{Contents, Entry, Journal, Kind, Relation, Row};
use super::shape::Shape;
use crate::view::{Table, View};
use crate::{context::Context, server::Server};

/// The SQLSTATEs of a missing table or schema, and of a missing column.
const NO_TABLE: [&str; 3] = ["42P01", "3F000", "42S02"];
const NO_COLUMN: [&str; 2] = ["42703", "42S22"];

/// The class of SQLSTATEs for data exceptions, such as a failed cast.
const DATA_EXCEPTION: &str = "22";

/// About what an entry adds to a result, beside its rows.
const ENTRY_BYTES: usize = 128;

/// The limit on the size of a result.
pub(crate) const MAX_RESULT_BYTES: usize = 64 << 20;

/// An error response.
#[derive(Clone, Default, Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct QueryError {
    /// The SQLSTATE, such as `42P01`.
    pub code: String,
    pub message: String,
}

impl QueryError {
    /// Returns the response that an error stands for.
    pub fn of(error: &io::Error) -> Option<&QueryError> {
        error.get_ref()?.downcast_ref()
    }
}

impl From<QueryError> for io::Error {
    fn from(error: QueryError) -> Self {
        io::Error::other(error)
    }
}

/// How far a database has been read.
#[derive(Clone, Default)]
pub(crate) struct Position {
    /// Snapshots are comparable only while this is the same: the ids of lost transactions are used again.
    pub incarnation: String,
    pub snapshot: String,
}

/// What one observation has read.
#[derive(Default)]
pub(crate) struct Batch {
    pub position: Position,
    /// If true, `entries` is the whole log, unless there are `survivors`.
    pub has_recovered: bool,
    /// What the recovery has left, if the log does not show what it has lost.
    pub survivors: Option<Vec<Contents>>,
    /// True if the settings allow a recovery to keep an entry without its change.
    pub may_be_corrupt: bool,
    pub entries: Vec<Entry>,
    pub shapes: Vec<(Relation, Shape)>,
    /// The unlogged tables that are empty after the recovery.
    pub emptied: Vec<Relation>,
    /// Why the log could not be read.
    pub failure: Option<String>,
    /// One for each view.
    pub results: Vec<Result<Table, QueryError>>,
}

/// The plan's database of a server, and those that clients have connected to.
pub(crate) struct Databases {
    pub main: Arc<Database>,
    all: Lock<SortedMap<String, Arc<Database>>>,
}

impl Databases {
    pub fn new(context: &Context, server: &Arc<Server>) -> Self {
        let views = View::all(context, |database| *database == *server.name);
        let main = Database::new(context, server, server.plan.database(), views);
        let all = [(main.name.clone(), Arc::clone(&main))].into_iter().collect();
        Databases { main, all: Lock::new(all) }
    }

    pub fn get(&self, name: &str) -> Arc<Database> {
        let new = || Database::new(&self.main.context, &self.main.server, name, Vec::new());
        Arc::clone(self.all.lock().entry(name.to_owned()).or_insert_with(new))
    }

    /// False during `[setup]`, whose rows must not be in the log that trials begin with.
    pub fn are_captured(&self) -> bool {
        !self.main.context.is_setup
    }

    pub fn all(&self) -> Vec<Arc<Database>> {
        self.all.lock().values().cloned().collect()
    }
}

pub(crate) struct Database {
    pub name: String,
    pub views: Vec<View>,
    context: Context,
    server: Arc<Server>,
    state: Lock<State>,
}

#[derive(Default)]
struct State {
    position: Option<Position>,
    journal: Journal,
    /// The size of the log, which has to fit in one result after a recovery.
    bytes: usize,
    is_unreadable: bool,
}

impl Database {
    fn new(context: &Context, server: &Arc<Server>, name: &str, views: Vec<View>) -> Arc<Self> {
        let (context, server) = (context.clone(), Arc::clone(server));
        Arc::new(Database { name: name.into(), views, context, server, state: Lock::default() })
    }

    pub fn position(&self) -> Option<Position> {
        self.state.lock().position.clone()
    }

    /// False once a part of the log has been missed.
    pub fn is_readable(&self) -> bool {
        !self.state.lock().is_unreadable
    }

    pub fn destination(&self, table: &str) -> Arc<str> {
        let mut words = vec!["table", table];
        if self.name != self.server.plan.database() {
            words.extend(["of", &self.name]);
        }
        let servers = self.context.plan.servers.values();
        if servers.filter(|it| it.kind.is_some_and(ServerKind::is_sql)).count() > 1 {
            words.extend(["in", &self.server.name]);
        }
        words.join(" ").into()
    }

    pub fn record(&self, mut batch: Batch) {
        let outputs = self.apply(&mut batch);
        for output in outputs {
            self.context.record(&self.server.name, None, output);
        }
        if let Some(why) = &batch.failure {
            self.state.lock().is_unreadable = true;
            self.report_tables(&format!(
                "its changes cannot be read: {why}. Declare an `effect` with `rows`"
            ));
        } else if batch.may_be_corrupt {
            self.report_tables(
                "it restarted with `fsync` or `full_page_writes` off, so it may be corrupt. Turn \
                 them on",
            );
        }
        for (view, result) in self.views.iter().zip(batch.results) {
            let Some(table) = self.check(view, result) else { continue };
            let mut writers = Writers::new(&batch.entries, batch.has_recovered);
            let store = &self.server.name;
            view.on_rows_by(table, store, batch.has_recovered, |row| {
                writers.of(row).unwrap_or(store).clone()
            });
        }
    }

    /// Returns the outputs of the tables, and leaves only the new entries in the batch.
    fn apply(&self, batch: &mut Batch) -> Vec<Output> {
        let State { position, journal, bytes, is_unreadable } = &mut *self.state.lock();
        *position = Some(batch.position.clone());
        let mut outputs = Vec::new();
        if *is_unreadable || batch.failure.is_some() {
            return outputs;
        }
        if batch.has_recovered && batch.survivors.is_none() {
            outputs = self.outputs(&self.server.name, journal.recover(&batch.entries));
            batch.entries.retain(|it| !journal.has_applied(it));
        }
        batch.shapes.drain(..).for_each(|(relation, shape)| journal.set_shape(relation, shape));
        for entry in &batch.entries {
            *bytes +=
                ENTRY_BYTES + entry.old.iter().chain(&entry.new).map(|it| it.len()).sum::<usize>();
            let changes = journal.apply(entry);
            // Rows from before the trial cannot be listed any more, but their removal must not go unnoticed.
            if entry.kind == Kind::Drop && changes.is_empty() {
                let name =
                    entry.old.as_deref().and_then(|it| serde_json::from_str::<String>(it).ok());
                let destination = self.destination(&name.unwrap_or_default());
                outputs.push(output(&destination, &entry.client, Change::Delete("*".into())));
            }
            outputs.extend(self.outputs(&entry.client, changes));
        }
        for relation in &batch.emptied {
            outputs.extend(self.outputs(&self.server.name, journal.lose_table(*relation)));
        }
        for contents in batch.survivors.iter().flatten() {
            match journal.reconcile(contents) {
                Some(changes) => outputs.extend(self.outputs(&self.server.name, changes)),
                None => batch.failure = Some("its rows differ from its log after a restart".into()),
            }
        }
        if *bytes > MAX_RESULT_BYTES {
            batch.failure = Some(format!("they are larger than {} MiB", MAX_RESULT_BYTES >> 20));
        }
        outputs
    }

    fn outputs(&self, by: &NodeName, changes: Vec<(Change, Row)>) -> Vec<Output> {
        let mut outputs = Vec::new();
        for (change, Row { shape, json, .. }) in changes {
            let content = shape.content(&json, self.context.decoder());
            outputs.push(Output { content, ..output(&shape.destination, by, change) });
            if let Some(column) = shape.large_object(&json) {
                let why = format!(
                    "`{column}` refers to a large object. Declare an `effect` with `rows`, which can call lo_get()"
                );
                outputs.push(output(&shape.destination, by, Change::Unknown(why.into())));
            }
        }
        outputs
    }

    /// Records that its tables and views cannot be known. The reason ends with the remedy.
    pub fn report_unknown(&self, reason: &str) {
        self.report_tables(reason);
        self.views.iter().for_each(|view| view.report_unknown(&self.server.name, reason));
    }

    /// Notes that the database rejects sessions. That hides nothing unless it has been written to.
    pub fn on_rejected(&self, why: &str) {
        let journal = {
            let mut state = self.state.lock();
            state.position = None;
            std::mem::take(&mut state.journal)
        };
        self.report(journal.destinations(), &format!("{why}. Keep it until the end of the trial"));
    }

    fn report_tables(&self, reason: &str) {
        let mut destinations = self.state.lock().journal.destinations();
        destinations.insert(self.destination("*"));
        self.report(destinations, reason);
    }

    fn report(&self, destinations: BTreeSet<Arc<str>>, reason: &str) {
        let name = &self.server.name;
        for destination in destinations {
            self.context.record(
                name,
                None,
                output(&destination, name, Change::Unknown(reason.into())),
            );
        }
    }

    /// Returns the rows of a view, or reports why there are none.
    fn check(&self, view: &View, result: Result<Table, QueryError>) -> Option<Table> {
        let QueryError { code, message } = match result {
            Ok(table) => {
                view.on_success();
                return Some(table);
            }
            Err(error) => error,
        };
        let problem = view.on_failure(&message);
        let is_first = !self.server.has_listened();
        // A program may create its tables itself.
        if NO_TABLE.contains(&&*code) || (NO_COLUMN.contains(&&*code) && !is_first) {
            return Some(Table::default());
        }
        if is_first || code.starts_with(DATA_EXCEPTION) {
            self.server.fail(format!("{problem}. Correct `rows`"));
        } else if view.has_succeeded() {
            let remedy = "Query a table that no transaction locks exclusively";
            view.report_unknown(
                &self.server.name,
                &format!("{problem}, so a row may have been seen late. {remedy}"),
            );
        }
        None
    }
}

fn output(destination: &Arc<str>, by: &NodeName, change: Change) -> Output {
    Output {
        destination: Arc::clone(destination),
        medium: Medium::Store,
        by: by.clone(),
        change,
        content: Content::default(),
        record: None,
        effects: Vec::new(),
    }
}

/// Finds who has changed a row of a view.
enum Writers<'b> {
    One(&'b NodeName),
    /// Several machines have committed at once, or the server has recovered. This counts the words that each has written.
    Several(BTreeMap<&'b NodeName, BTreeMap<&'b str, usize>>),
}

impl<'b> Writers<'b> {
    fn new(entries: &'b [Entry], has_recovered: bool) -> Self {
        if let [first, rest @ ..] = entries
            && !has_recovered
            && rest.iter().all(|it| it.client == first.client)
        {
            return Writers::One(&first.client);
        }
        let mut all: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for entry in entries {
            let counts = all.entry(&entry.client).or_default();
            let row = entry.new.as_deref().or(entry.old.as_deref()).unwrap_or_default();
            words(row).for_each(|word| *counts.entry(word).or_default() += 1);
        }
        Writers::Several(all)
    }

    /// Returns the machine that has written most of the row. Its words are used up, so equal rows get different writers.
    fn of(&mut self, row: &Content) -> Option<&'b NodeName> {
        let all = match self {
            Writers::One(writer) => return Some(writer),
            Writers::Several(all) => all,
        };
        let words = || row.fields.iter().flat_map(|it| words(&it.value));
        let (writer, counts) = all.iter_mut().max_by_key(|(_, counts)| {
            let shared = || words().filter_map(|word| counts.get(word));
            (shared().count(), shared().min().copied())
        })?;
        for word in words() {
            if let Some(count) = counts.get_mut(word) {
                *count = count.saturating_sub(1);
            }
        }
        Some(writer)
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric() && it != '-').filter(|it| !it.is_empty())
}
