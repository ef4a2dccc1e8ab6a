//! Observes the SQLite databases in the directories of real programs.
//!
//! The kernel shows a machine's files after each turn of a thread, before it handles that thread's next system call. So
//! a row is in the history before the program can act on its commit, and a step that it triggers comes first.

mod files;

use std::{path::PathBuf, sync::Arc};

use retrial_env::{BoxFuture, Lock};
use retrial_history::{Event, FaultKind, Loss, MachineEvent, NodeName, Watcher};
use retrial_kernel::{FileCall, FileObserver, Files};
use retrial_plan::{StateExpectation, expand_member};
use retrial_sqlite::{Image, QueryError, Reader};
use retrial_types::SortedMap;

use self::files::{Content, DatabaseFiles};
use crate::context::Context;
use crate::sink::{SetupError, Sink};
use crate::view::{Table, View};

/// Why the rows of a database cannot be known at the end of a trial.
const UNFINISHED: &str =
    "it has uncommitted pages and no journal. Use a journal_mode other than MEMORY or OFF";

/// The SQLite databases of a trial that effects or expectations query.
struct Databases {
    queries: Vec<Arc<View>>,
    by_machine: SortedMap<NodeName, Arc<OfMachine>>,
}

/// The databases of one machine.
struct OfMachine {
    node: NodeName,
    /// By the name that the scenario uses.
    databases: SortedMap<String, Database>,
    /// The host's directory for the copies that are queried.
    scratch: PathBuf,
    setup_error: Lock<Option<String>>,
}

struct Database {
    queries: Vec<Arc<View>>,
    files: Lock<DatabaseFiles>,
    health: Lock<Health>,
}

#[derive(Default)]
struct Health {
    /// True once the file has been a readable database.
    has_existed: bool,
    /// True if a power loss may have damaged it.
    has_lost_power: bool,
    /// True once its rows have been reported as unknown.
    is_reported: bool,
    /// Why it was unreadable the last time, if it was.
    damage: Option<String>,
}

pub(crate) fn start(context: &Context) -> Result<Arc<dyn Sink>, String> {
    Ok(Databases::add(context)?)
}

impl Sink for Databases {
    fn file_observer(&self, machine: &str) -> Option<Arc<dyn FileObserver>> {
        Some(Arc::clone(self.by_machine.get(machine)?) as _)
    }

    fn setup_error(&self) -> Option<SetupError> {
        self.by_machine
            .values()
            .find_map(|it| Some((it.node.clone(), it.setup_error.lock().clone()?)))
    }

    fn finish(&self) -> BoxFuture<'_, Option<SetupError>> {
        Box::pin(async { self.observe_last() })
    }

    fn query<'s>(
        &'s self,
        state: &'s StateExpectation,
    ) -> Option<BoxFuture<'s, Result<String, String>>> {
        let (file, query) = state.file.as_ref().zip(state.query.as_ref())?;
        Some(Box::pin(async { self.query_file(&state.of, file, query) }))
    }
}

impl Databases {
    /// Begins to observe the files. A group's are those of its members, and a caller's or an input's those of all programs.
    ///
    /// # Errors
    /// Fails if there is no directory for the copies.
    fn add(context: &Context) -> Result<Arc<Self>, String> {
        let Context { plan, machines, .. } = context;
        let queries = View::all(context, |name| !plan.servers.contains_key(name));
        let queries: Vec<_> = queries.into_iter().map(Arc::new).collect();
        let mut by_machine = SortedMap::new();
        for node in context.observed_machines() {
            let group = plan.group_of(&node);
            let index = group.and_then(|(_, it)| it.members.iter().position(|it| **it == *node));
            let new = |name: &str| {
                let path = expand_member(name, &node, index.unwrap_or(0) + 1);
                let files = Lock::new(DatabaseFiles::new(&path));
                Database { queries: Vec::new(), files, health: Lock::default() }
            };
            let mut databases = SortedMap::new();
            for query in &queries {
                if query.applies_to(&node) {
                    let database = databases.entry(query.database.clone());
                    database
                        .or_insert_with(|| new(&query.database))
                        .queries
                        .push(Arc::clone(query));
                }
            }
            let states = plan.final_states().filter(|(_, state)| *state.of == *node);
            for name in states.filter_map(|(_, state)| state.file.as_ref()) {
                databases.entry(name.clone()).or_insert_with(|| new(name));
            }
            if databases.is_empty() {
                continue;
            }
            let machine = Arc::new(OfMachine {
                node: node.clone(),
                databases,
                scratch: context.scratch_directory()?,
                setup_error: Lock::default(),
            });
            machines.recorder.watch(Arc::clone(&machine) as _);
            by_machine.insert(node, machine);
        }
        Ok(Arc::new(Databases { queries, by_machine }))
    }

    /// Observes all rows for the last time. Returns a group or caller whose query has never worked.
    fn observe_last(&self) -> Option<(NodeName, String)> {
        let mut excused = Vec::new();
        for machine in self.by_machine.values() {
            for database in machine.databases.values() {
                let last = database.files.lock().last();
                let damage = match last {
                    Some(content) => {
                        machine.observe(database, &content, false);
                        database.health.lock().damage.clone()
                    }
                    None => Some(UNFINISHED.to_owned()),
                };
                let Some(damage) = damage else { continue };
                machine.report_unknown(database, &damage);
                if database.health.lock().has_lost_power {
                    excused.extend(&database.queries);
                }
            }
        }
        let mut queries =
            self.queries.iter().filter(|query| !excused.iter().any(|it| Arc::ptr_eq(it, query)));
        let remedy = "Correct `rows` or `in`, which is relative to the program's working directory";
        let never_worked =
            || queries.find_map(|it| Some((it.of.as_str().into(), it.setup_error(remedy)?)));
        self.setup_error().or_else(never_worked)
    }

    /// Runs the query of an expectation on a machine's file.
    fn query_file(&self, node: &str, name: &str, query: &str) -> Result<String, String> {
        let machine = self.by_machine.get(node).ok_or_else(|| format!("{node} runs no program"))?;
        let files = machine.databases[name].files.lock();
        let content = files.last().unwrap_or_else(|| Err(UNFINISHED.into()));
        let result = machine.open(&content).and_then(|reader| reader.query(query));
        match result {
            Ok((columns, rows)) => Ok(Table { columns, rows }.to_lines()),
            Err(error) => {
                Err(format!("the query failed: {}", describe(&error, &content, files.path())))
            }
        }
    }
}

/// Returns SQLite's message, unless it would hide that there is no database.
fn describe(error: &QueryError, content: &Content, path: &str) -> String {
    match error {
        QueryError::Missing(_) if content.as_deref().is_ok_and(Image::is_empty) => {
            format!("{path} does not exist, or is empty")
        }
        QueryError::Unreadable(why) => format!("{path} cannot be read: {why}"),
        _ => error.to_string(),
    }
}

impl OfMachine {
    fn open(&self, content: &Content) -> Result<Reader, QueryError> {
        let image = content.as_deref().map_err(|why| QueryError::Unreadable(why.clone()))?;
        Reader::open(image, &self.scratch)
    }

    /// Records the changes of rows. `is_lost` is true if no transaction can have removed one.
    fn observe(&self, database: &Database, content: &Content, is_lost: bool) {
        // A row may trigger a step that makes this machine observe again, so the copy is closed first.
        let results: Vec<_> = {
            let reader = std::cell::LazyCell::new(|| self.open(content));
            let run = |query: &Arc<View>| reader.as_ref().map_err(Clone::clone)?.query(&query.text);
            database.queries.iter().map(run).collect()
        };
        let damage = results.iter().find_map(|result| match result {
            Err(QueryError::Unreadable(why)) => Some(why.clone()),
            _ => None,
        });
        let path = database.files.lock().path().to_owned();
        let is_empty = content.as_deref().is_ok_and(Image::is_empty);
        let has_existed = {
            let mut health = database.health.lock();
            health.has_existed |= damage.is_none() && !is_empty;
            health.damage.clone_from(&damage);
            health.has_existed
        };
        for (query, result) in database.queries.iter().zip(results) {
            let rows = match result {
                Ok((columns, rows)) => {
                    query.on_success();
                    Table { columns, rows }
                }
                // The machines without the file must not hide the error of the one that has it.
                Err(QueryError::Missing(_)) if is_empty && query.has_failed() => Table::default(),
                Err(error) => {
                    let problem = query.on_failure(&describe(&error, content, &path));
                    match error {
                        QueryError::Invalid(_) => {
                            self.setup_error
                                .lock()
                                .get_or_insert(format!("{problem}. Correct `rows`"));
                            continue;
                        }
                        QueryError::Unreadable(_) if has_existed => continue,
                        // The program may yet create its tables, or finish copying the file.
                        QueryError::Missing(_) | QueryError::Unreadable(_) => Table::default(),
                    }
                }
            };
            query.on_rows(rows, &self.node, &self.node, is_lost);
        }
        if let Some(damage) = damage.filter(|_| has_existed) {
            self.report_unknown(database, &damage);
        }
    }

    fn report_unknown(&self, database: &Database, why: &str) {
        let mut health = database.health.lock();
        if std::mem::replace(&mut health.is_reported, true) {
            return;
        }
        let remedy = match health.has_lost_power {
            true => {
                ". To survive a power loss, SQLite needs a journal and synchronous = FULL, or WAL and NORMAL"
            }
            false => "",
        };
        drop(health);
        let path = database.files.lock().path().to_owned();
        let reason = format!("the rows of {path} on {} cannot be read: {why}{remedy}", self.node);
        database.queries.iter().for_each(|query| query.report_unknown(&self.node, &reason));
    }

    /// Observes each database for which `next` returns a new content.
    fn observe_all(&self, is_lost: bool, next: impl Fn(&mut DatabaseFiles) -> Option<Content>) {
        let all = self.databases.values();
        let changed = all.filter_map(|it| Some((it, next(&mut it.files.lock())?)));
        // A row may trigger a step that stops the machine, so all files are read first.
        for (database, content) in changed.collect::<Vec<_>>() {
            self.observe(database, &content, is_lost);
        }
    }
}

impl FileObserver for OfMachine {
    fn on_start(&self, files: &dyn Files) {
        self.observe_all(true, |database| Some(database.on_start(files)));
    }

    fn on_turn(&self, files: &dyn Files, thread: i32, call: FileCall) {
        self.observe_all(false, |database| database.on_turn(files, thread, call));
    }
}

impl Watcher for OfMachine {
    fn wants(&self, event: &Event) -> bool {
        event.kind.machine().is_some() && event.node == self.node
    }

    fn on_event(&self, event: &Event) {
        match event.kind.machine() {
            // What has survived shows at the next start.
            Some(MachineEvent::Stopped { loss: Loss::Power }) => {
                self.databases.values().for_each(|it| it.health.lock().has_lost_power = true);
            }
            Some(MachineEvent::Stopped { .. }) => self.observe_all(false, DatabaseFiles::on_exit),
            Some(MachineEvent::Fault { fault: FaultKind::WipedDisk, .. }) => {
                self.observe_all(true, |database| Some(database.on_wipe()));
            }
            _ => {}
        }
    }
}
