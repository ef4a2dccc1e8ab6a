//! PostgreSQL servers, and their rows.
//!
//! PostgreSQL listens on an internal port, behind a relay on its own machine. Before the relay passes a response on, it
//! looks for committed rows in a session of its own. So a row is in the history before any client can know of its commit,
//! and a step that it triggers comes before the response.
//!
//! Changes are captured by triggers. Logical decoding would show an asynchronous commit only after its flush, and would
//! miss unlogged tables, unchanged TOAST values, the old rows of tables without a key, and the writer.
//!
//! | module | contents |
//! |---|---|
//! | `installed` | finds PostgreSQL, and builds its command line |
//! | `template` | prepares its data directory once |
//! | `capture.sql` | the triggers that log each change of a row |
//! | `relay`, `startup` | passes connections on, and tells the server whose they are |
//! | `dialogue`, `sql` | follows the messages of a client, and names its statements |
//! | `faults` | fails writes and delays commits |
//! | `monitor` | reads the new entries of the log, and repeats declared queries |
//! | `database` | records them as outputs |
//! | `journal` | gives rows their keys, and finds what a recovery has lost |
//! | `shape` | the columns of a table, and the decoding of its rows |
//! | `session` | a client for the simple query protocol |

mod database;
mod dialogue;
mod faults;
mod installed;
mod journal;
mod monitor;
mod relay;
mod session;
mod shape;
mod sql;
mod startup;
mod template;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_env::{BoxFuture, Env, Lock};
use retrial_plan::{Command, Plan, ServerKind, StateExpectation};
use retrial_types::SortedMap;

use self::database::Databases;
use self::dialogue::PostgresDialogue;
use self::relay::{Relay, Statement};
use crate::dialogue::Dialogue;
use crate::sink::{Factory, Pending, SetupError, Sink};
use crate::{installed::prepare_each, server::Server};

/// The Terminate message. It has no response, and node-postgres waits for the server to close the connection.
const TERMINATE: &[u8] = b"X\0\0\0\x04";

/// The PostgreSQL servers of a trial, by name.
struct Postgres(SortedMap<String, Instance>);

struct Instance {
    server: Arc<Server>,
    command: Command,
    /// The prepared data directory.
    data: PathBuf,
    databases: Arc<Databases>,
    /// The relay of its latest run.
    relay: Lock<Option<Arc<Relay>>>,
}

pub(crate) fn prepare(plan: &Plan) -> Result<Factory, SetupError> {
    let prepared = prepare_each(plan, ServerKind::Postgres, |server| {
        let executable = installed::find()?;
        let data = template::prepare(&executable, server, Path::new(&plan.folder))?;
        Ok((installed::command(&executable, server), data))
    })?;
    Ok(Box::new(|context| {
        let instances = prepared.into_iter().map(|(name, (mut command, data))| {
            let server = Arc::clone(&context.servers[&name]);
            // The writer of what no client has written, such as the rows of a subscription.
            command.extend(["-c".to_owned(), format!("retrial.client={name}")]);
            let databases = Arc::new(Databases::new(context, &server));
            (name, Instance { server, command, data, databases, relay: Lock::default() })
        });
        Ok(Arc::new(Postgres(instances.collect())))
    }))
}

impl Instance {
    /// Returns its relay, if it is ready.
    fn relay(&self) -> Option<Arc<Relay>> {
        self.relay.lock().clone().filter(|_| self.server.is_ready())
    }

    fn report_unknown(&self, reason: &str) {
        self.databases.all().iter().for_each(|it| it.report_unknown(reason));
    }

    async fn pending(&self) -> Option<Pending> {
        let what = match self.relay()?.running_statement().await? {
            Statement::Running(text) => Some(format!("it is still executing `{text}`")),
            Statement::Unknown(why) => Some(format!("its statements cannot be listed: {why}")),
            Statement::Standby => None,
        };
        Some(Pending { server: self.server.name.clone(), what })
    }

    /// Observes its rows for the last time. Returns the error of a query that has never worked.
    async fn finish(&self) -> Option<String> {
        if let Some(relay) = self.relay()
            && relay.refresh().await
        {
            let remedy = "Correct `rows`, or create the table with `init`";
            return self.databases.main.views.iter().find_map(|view| view.setup_error(remedy));
        }
        let name = &self.server.name;
        self.report_unknown(&format!(
            "{name} did not recover, so its rows cannot be read. `--logs` shows why"
        ));
        None
    }

    async fn query(&self, query: &str) -> Result<String, String> {
        let relay = self.relay().ok_or_else(|| format!("{} did not recover", self.server.name))?;
        let result = async { relay.session(self.server.plan.database()).await?.query(query).await };
        match result.await {
            Ok(Ok(table)) => Ok(table.to_lines()),
            Ok(Err(error)) => Err(format!("the query failed: {}", error.message)),
            Err(error) => Err(format!("the query failed: {error}")),
        }
    }
}

impl Sink for Postgres {
    fn command(&self, server: &str) -> Option<Command> {
        Some(self.0.get(server)?.command.clone())
    }

    fn install(&self, server: &str, directory: &Path) -> Result<(), String> {
        let installed =
            self.0.get(server).map_or(Ok(()), |it| template::install(&it.data, directory));
        installed.map_err(|error| format!("its data cannot be copied: {error}"))
    }

    fn serve(&self, server: &str, env: &mut Env) -> Option<BoxFuture<'static, ()>> {
        let instance = self.0.get(server)?;
        let relay =
            Relay::new(Arc::clone(&instance.server), Arc::clone(&instance.databases), env.clone());
        *instance.relay.lock() = Some(Arc::clone(&relay));
        Some(Box::pin(relay.serve()))
    }

    fn dialogue(&self, host: &str) -> Option<Box<dyn Dialogue>> {
        self.understands(host).then(|| Box::new(PostgresDialogue::default()) as _)
    }

    fn understands(&self, host: &str) -> bool {
        self.0.contains_key(host)
    }

    fn is_one_way(&self, bytes: &[u8]) -> bool {
        bytes == TERMINATE
    }

    fn pending(&self) -> BoxFuture<'_, Vec<Pending>> {
        Box::pin(async {
            let mut all = Vec::new();
            for instance in self.0.values() {
                all.extend(instance.pending().await);
            }
            all
        })
    }

    fn on_cut_off(&self, server: &str, reason: &str) {
        if let Some(instance) = self.0.get(server) {
            instance.report_unknown(reason);
        }
    }

    fn finish(&self) -> BoxFuture<'_, Option<SetupError>> {
        Box::pin(async {
            for instance in self.0.values() {
                if let Some(error) = instance.finish().await {
                    return Some((instance.server.name.clone(), error));
                }
            }
            None
        })
    }

    fn query<'s>(
        &'s self,
        state: &'s StateExpectation,
    ) -> Option<BoxFuture<'s, Result<String, String>>> {
        let query = state.query.as_ref().filter(|_| state.file.is_none())?;
        Some(Box::pin(self.0.get(&state.of)?.query(query)))
    }
}
