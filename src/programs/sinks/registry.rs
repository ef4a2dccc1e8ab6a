//! The list of all kinds of sink, and the calls whose results have to be combined.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_kernel::{FileCall, FileChange, FileObserver, Files};
use retrial_plan::{Plan, ServerKind};

use crate::context::{Context, StartError};
use crate::dialogue::{Dialogue, Turns};
use crate::sink::{Factory, Pending, SetupError, Sink};

/// The sinks of a trial that has not begun.
pub struct Prepared(Vec<Factory>);

impl Prepared {
    /// Finds the plan's servers on the host, and prepares their data. It must be called outside of a simulation.
    ///
    /// # Errors
    /// Fails if a server is not installed, or if its data cannot be prepared.
    pub fn new(plan: &Plan) -> Result<Self, SetupError> {
        let mut all: Vec<Factory> = vec![
            Box::new(crate::http::start),
            Box::new(crate::smtp::start),
            Box::new(crate::elasticsearch::start),
            Box::new(crate::s3::start),
            Box::new(crate::topic::start),
        ];
        all.extend(Self::of_servers(plan)?.0);
        all.push(Box::new(crate::stdout::start));
        all.push(Box::new(crate::sqlite::start));
        all.push(crate::file::except(crate::sqlite::claims));
        Ok(Prepared(all))
    }

    /// Like [`Prepared::new`], with only the sinks of real servers.
    ///
    /// # Errors
    /// The same.
    pub fn of_servers(plan: &Plan) -> Result<Self, SetupError> {
        Ok(Prepared(vec![
            crate::postgres::prepare(plan)?,
            crate::mysql::prepare(plan)?,
            crate::redis::prepare(plan)?,
            crate::mongodb::prepare(plan)?,
        ]))
    }

    /// Returns the prepared data directories of the plan's servers. Each path changes with all that its data depends on.
    pub fn templates(plan: &Plan) -> Vec<Result<PathBuf, String>> {
        let all = plan.servers.values().filter_map(|server| match server.kind? {
            ServerKind::Postgres => Some(crate::postgres::template(plan, server)),
            ServerKind::Mysql => Some(crate::mysql::template(plan, server)),
            ServerKind::Redis | ServerKind::Mongodb => None,
        });
        all.map(|template| template.map(|(_, data)| data)).collect()
    }

    /// Creates the sinks in the simulation.
    ///
    /// # Errors
    /// Fails if a pattern is invalid, or if a directory cannot be created.
    pub fn start(self, context: &Context) -> Result<Sinks, StartError> {
        self.0.into_iter().map(|factory| factory(context)).collect::<Result<_, _>>().map(Sinks)
    }
}

/// All sinks of a trial; cheap to clone.
#[derive(Clone)]
pub struct Sinks(Arc<[Arc<dyn Sink>]>);

impl Sinks {
    /// Returns them in the order of the list.
    pub fn iter(&self) -> impl Iterator<Item = &dyn Sink> {
        self.0.iter().map(|sink| &**sink)
    }

    /// Returns an observer that shows a machine's files to each sink that wants them.
    pub fn file_observer(&self, machine: &str) -> Option<Arc<dyn FileObserver>> {
        let all: Vec<_> = self.iter().filter_map(|sink| sink.file_observer(machine)).collect();
        (!all.is_empty()).then(|| Arc::new(FileObservers(all)) as _)
    }

    /// Returns what follows a new connection to this host.
    pub fn dialogue(&self, host: &str) -> Box<dyn Dialogue> {
        self.iter()
            .find_map(|sink| sink.dialogue(host))
            .unwrap_or_else(|| Box::new(Turns::default()))
    }

    /// Returns some pending work. A wait that may last forever comes last.
    pub async fn pending(&self) -> Option<Pending> {
        let mut all = Vec::new();
        for sink in &*self.0 {
            all.extend(sink.pending().await);
        }
        all.into_iter().min_by_key(|it| it.what.is_none())
    }

    /// Lets each sink observe for the last time, until one finds a mistake in the scenario.
    pub async fn finish(&self) -> Option<SetupError> {
        for sink in &*self.0 {
            if let Some(error) = sink.finish().await {
                return Some(error);
            }
        }
        None
    }
}

struct FileObservers(Vec<Arc<dyn FileObserver>>);

impl FileObserver for FileObservers {
    fn on_start(&self, files: &dyn Files) {
        self.0.iter().for_each(|it| it.on_start(files));
    }

    fn on_change(&self, files: &dyn Files, path: &Path, change: FileChange<'_>) {
        self.0.iter().for_each(|it| it.on_change(files, path, change));
    }

    fn on_turn(&self, files: &dyn Files, thread: i32, call: FileCall) {
        self.0.iter().for_each(|it| it.on_turn(files, thread, call));
    }
}
