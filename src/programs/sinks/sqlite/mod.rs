//! Observes the SQLite databases that real programs write. They are recognised by their header.
//!
//! | module | contents |
//! |---|---|
//! | `database` | the outputs and the views of one database |
//! | `files` | when its files hold a new commit |
//! | `image` | its committed pages, after the journal and the write-ahead log |
//! | `btree`, `rows` | the rows in the pages that have changed |
//! | `sqlite_query` | SQLite itself, for schemas and declared queries. It is a crate, because scenario validation needs it too |

mod btree;
mod database;
mod files;
mod image;
mod rows;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_env::BoxFuture;
use retrial_history::NodeName;
use retrial_kernel::{FileCall, FileChange, FileObserver, FileWrites, Files};
use retrial_plan::{Plan, StateExpectation, expand_member};
use retrial_types::SortedMap;

use self::database::Database;
use self::image::{MAGIC, Part};
use crate::context::{Context, StartError};
use crate::local::{Local, Outbox, Store};
use crate::sink::{SetupError, Sink};
use crate::view::View;

/// The limit on the databases of a machine.
const MAX_DATABASES: usize = 1000;

struct Databases {
    plan: Arc<Plan>,
    views: Vec<Arc<View>>,
    by_machine: SortedMap<NodeName, Arc<Local<OfMachine>>>,
}

/// The databases of one machine: those that the scenario names, and those that the program has opened for writing.
struct OfMachine {
    databases: BTreeMap<PathBuf, Database>,
    /// With a number as its extension, the host's path for the copy of a database.
    copies: PathBuf,
    has_too_many: bool,
}

pub(crate) fn start(context: &Context) -> Result<Arc<dyn Sink>, StartError> {
    let plan = &context.plan;
    let views = View::all(context, |name| !plan.servers.contains_key(name));
    let views: Vec<_> = views.into_iter().map(Arc::new).collect();
    let mut by_machine = SortedMap::new();
    for (index, node) in context.observed_machines().enumerate() {
        let copies = context.scratch_directory()?.join(format!("sqlite-{index}"));
        let mut machine = OfMachine { databases: BTreeMap::new(), copies, has_too_many: false };
        for view in views.iter().filter(|view| view.applies_to(&node)) {
            machine.database(&path_on(plan, &node, &view.database)).views.push(Arc::clone(view));
        }
        let states = plan.final_states().filter(|(_, state)| *state.of == *node);
        for name in states.filter_map(|(_, state)| state.file.as_ref()) {
            machine.database(&path_on(plan, &node, name));
        }
        by_machine.insert(node.clone(), Local::new(context, &node, machine));
    }
    Ok(Arc::new(Databases { plan: Arc::clone(plan), views, by_machine }))
}

/// Returns the path that a name in the scenario has on a machine.
fn path_on(plan: &Plan, node: &str, name: &str) -> PathBuf {
    let index =
        plan.group_of(node).and_then(|(_, it)| it.members.iter().position(|it| **it == *node));
    let path = expand_member(name, node, index.unwrap_or(0) + 1);
    Path::new(&path).iter().filter(|it| *it != ".").collect()
}

/// Returns the first bytes of a file, padded with zeroes.
fn head(files: &dyn Files, path: &Path) -> Option<[u8; MAGIC.len()]> {
    let mut head = [0; MAGIC.len()];
    files.read(path).ok()?.read_at(&mut head, 0).ok()?;
    Some(head)
}

/// Returns the database that a file would belong to by its name, and its part in recovery.
fn database_of(path: &Path) -> (&Path, Option<Part>) {
    match path.to_str().and_then(|it| it.rsplit_once('-')) {
        Some((database, "journal")) => (database.as_ref(), Some(Part::Journal)),
        Some((database, "wal")) => (database.as_ref(), Some(Part::Wal)),
        Some((database, "shm")) => (database.as_ref(), None),
        // A super-journal.
        Some((database, rest)) if rest.starts_with("mj") && rest.len() == 11 => {
            (database.as_ref(), None)
        }
        _ => (path, Some(Part::Database)),
    }
}

/// True for the files of a database. Until its first commit it has no header, but a journal.
pub(crate) fn claims(files: &dyn Files, path: &Path) -> bool {
    let (database, _) = database_of(path);
    head(files, database).is_some_and(|head| {
        head == *MAGIC
            || head == [0; MAGIC.len()] && files.read(&Part::Journal.path(database)).is_ok()
    })
}

impl Sink for Databases {
    fn file_observer(&self, machine: &str) -> Option<Arc<dyn FileObserver>> {
        Some(Arc::clone(self.by_machine.get(machine)?) as _)
    }

    fn setup_error(&self) -> Option<SetupError> {
        self.by_machine.iter().find_map(|(node, machine)| {
            let error = machine.with(|machine, _| {
                let too_many = || {
                    format!("it has more than {MAX_DATABASES} SQLite databases. Use fewer records")
                };
                let wrong = machine.databases.values().find_map(|it| it.setup_error.clone());
                wrong.or_else(|| machine.has_too_many.then(too_many))
            });
            Some((node.clone(), error?))
        })
    }

    fn finish(&self) -> BoxFuture<'_, Option<SetupError>> {
        Box::pin(async {
            let mut excused = Vec::new();
            for machine in self.by_machine.values() {
                machine.with(|machine, outbox| {
                    excused.extend(machine.databases.values_mut().flat_map(|it| it.finish(outbox)));
                });
            }
            let mut views =
                self.views.iter().filter(|view| !excused.iter().any(|it| Arc::ptr_eq(it, view)));
            let remedy =
                "Correct `rows` or `in`, which is relative to the program's working directory";
            let never_worked =
                || views.find_map(|it| Some((it.of.as_str().into(), it.setup_error(remedy)?)));
            self.setup_error().or_else(never_worked)
        })
    }

    fn query<'s>(
        &'s self,
        state: &'s StateExpectation,
    ) -> Option<BoxFuture<'s, Result<String, String>>> {
        let (file, query) = state.file.as_ref().zip(state.query.as_ref())?;
        let node: &str = &state.of;
        Some(Box::pin(async move {
            let machine =
                self.by_machine.get(node).ok_or_else(|| format!("{node} runs no program"))?;
            machine
                .with(|machine, _| machine.database(&path_on(&self.plan, node, file)).query(query))
        }))
    }
}

impl OfMachine {
    fn database(&mut self, path: &Path) -> &mut Database {
        let copy = self.copies.with_extension(self.databases.len().to_string());
        self.databases.entry(path.into()).or_insert_with(|| Database::new(path, copy))
    }

    /// Begins to follow a file if it is a database that is not known yet.
    fn discover(&mut self, files: &dyn Files, path: &Path) -> Option<&mut Database> {
        if self.databases.contains_key(path) || head(files, path) != Some(*MAGIC) {
            return None;
        }
        self.has_too_many = self.databases.len() >= MAX_DATABASES;
        (!self.has_too_many).then(|| self.database(path))
    }

    /// Reads a file anew if it is or was a database.
    fn reload(&mut self, files: &dyn Files, path: &Path) {
        self.discover(files, path);
        if let Some(database) = self.databases.get_mut(path) {
            database.reload(files);
        }
    }
}

impl Store for OfMachine {
    fn on_start(&mut self, files: &dyn Files, outbox: &mut Outbox) {
        self.databases.values_mut().for_each(|it| it.on_start(files, outbox));
    }

    fn on_change(&mut self, files: &dyn Files, path: &Path, change: FileChange<'_>) {
        let (path, part) = match database_of(path) {
            (database, part) if self.databases.contains_key(database) => (database, part),
            _ => (path, Some(Part::Database)),
        };
        match change {
            FileChange::Read => {}
            FileChange::Imminent => {
                self.discover(files, path).into_iter().for_each(|it| it.adopt(files))
            }
            FileChange::Written(writes) => match (self.databases.get_mut(path), part) {
                (Some(database), Some(part)) => database.files.on_write(files, path, part, writes),
                (None, _) => self.reload(files, path),
                // The removal of a super-journal commits in all of its databases.
                (Some(_), None) => {
                    for (path, database) in &mut self.databases {
                        database.files.on_write(files, path, Part::Journal, &FileWrites::default());
                    }
                }
            },
            FileChange::Renamed(to) => {
                let known = self
                    .databases
                    .keys()
                    .filter_map(|it| it.strip_prefix(path).or(it.strip_prefix(to)).ok());
                let both = known.flat_map(|rest| {
                    [path, to].map(|it| it.iter().chain(rest).collect::<PathBuf>())
                });
                for path in both.collect::<Vec<_>>() {
                    self.reload(files, database_of(&path).0);
                }
            }
        }
    }

    fn on_turn(&mut self, files: &dyn Files, thread: i32, call: FileCall, outbox: &mut Outbox) {
        for (path, database) in &mut self.databases {
            if database.files.on_turn(files, path, thread, call) {
                database.observe(false, outbox);
            }
        }
    }

    fn on_stop(&mut self, has_lost_power: bool, outbox: &mut Outbox) {
        self.databases.values_mut().for_each(|it| it.on_stop(has_lost_power, outbox));
    }

    fn on_wipe(&mut self, outbox: &mut Outbox) {
        self.databases.values_mut().for_each(|it| it.on_wipe(outbox));
    }
}
