//! The sink of SQL servers. Each listens on an internal port, behind a relay on its own machine.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_env::{Address, BoxFuture, Env, Lock, Stream};
use retrial_plan::{Command, StateExpectation};
use retrial_types::SortedMap;

use super::{database::Databases, template};
use crate::dialogue::Dialogue;
use crate::sink::{Factory, Pending, SetupError, Sink};
use crate::{server::Server, view::Table};

/// What may still change the rows of a server.
#[derive(Clone)]
pub(crate) enum Statement {
    /// The start of a statement's text, or its name.
    Running(String),
    /// A client waits for a lock that another may hold forever. Unless it gets the lock, it changes nothing.
    Standby,
    /// The statements cannot be listed, for this reason.
    Unknown(String),
}

/// The relay of one run of a server, from its start until its machine stops.
pub(crate) trait Run: Send + Sync + 'static {
    type Dialogue: Dialogue + Default;

    /// See [`Sink::is_one_way`].
    fn is_one_way(bytes: &[u8]) -> bool;

    /// `data` is the data directory on the host, and `last` the relay of the run before.
    fn new(
        server: Arc<Server>,
        databases: Arc<Databases>,
        env: Env,
        data: &Path,
        last: Option<&Self>,
    ) -> Arc<Self>;

    /// Waits until the server accepts sessions, and records what its recovery has changed.
    fn recover(&self) -> impl Future<Output = ()> + Send;

    /// Passes a connection from this machine on, until it ends.
    fn forward(&self, client: Stream, machine: &str)
    -> impl Future<Output = io::Result<()>> + Send;

    /// Observes once more, on a new session if the old one has been closed. Returns false if that fails.
    fn refresh(&self) -> impl Future<Output = bool> + Send;

    /// Returns a statement that the server is executing for a client, which may have given up on it.
    fn running_statement(&self) -> impl Future<Output = Option<Statement>> + Send;

    /// Runs a query in the plan's database.
    fn query(&self, query: &str) -> impl Future<Output = io::Result<Table>> + Send;
}

/// The servers of one kind in a trial, by name.
struct Servers<R>(SortedMap<String, Instance<R>>);

struct Instance<R> {
    server: Arc<Server>,
    command: Command,
    /// The prepared data directory.
    data: PathBuf,
    /// Its copy for this trial.
    installed: Lock<PathBuf>,
    databases: Arc<Databases>,
    /// The relay of its latest run.
    relay: Lock<Option<Arc<R>>>,
}

/// Returns the sink of these servers, each with its command line and its prepared data directory.
pub(crate) fn factory<R: Run>(prepared: SortedMap<String, (Command, PathBuf)>) -> Factory {
    Box::new(|context| {
        let instances = prepared.into_iter().map(|(name, (command, data))| {
            let server = Arc::clone(&context.servers[&name]);
            let databases = Arc::new(Databases::new(context, &server));
            let (installed, relay) = Default::default();
            (name, Instance { server, command, data, installed, databases, relay })
        });
        Ok(Arc::new(Servers::<R>(instances.collect())))
    })
}

/// Waits until the server has recovered, and then accepts connections. Never returns.
async fn serve(relay: Arc<impl Run>, server: Arc<Server>, env: Env) {
    relay.recover().await;
    let listener = env.network.listen(Address::new("0.0.0.0", server.plan.port())).await;
    // Only a step that has just killed the machine can prevent that.
    let Ok(mut listener) = listener else { return std::future::pending().await };
    server.on_listening();
    loop {
        let Ok((stream, peer)) = listener.accept().await else { continue };
        let relay = Arc::clone(&relay);
        // The client sees a broken connection itself.
        let forward = async move { drop(relay.forward(stream, &peer.host).await) };
        env.tasks.spawn("relay", Box::pin(forward));
    }
}

impl<R: Run> Instance<R> {
    /// Returns its relay, if it is ready.
    fn relay(&self) -> Option<Arc<R>> {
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
            "{name} did not recover, so its rows cannot be read. `retrial run --logs` shows why"
        ));
        None
    }

    async fn query(&self, query: &str) -> Result<String, String> {
        let relay = self.relay().ok_or_else(|| format!("{} did not recover", self.server.name))?;
        let result = relay.query(query).await;
        result.map(|it| it.to_lines()).map_err(|error| format!("the query failed: {error}"))
    }
}

impl<R: Run> Sink for Servers<R> {
    fn command(&self, server: &str) -> Option<Command> {
        Some(self.0.get(server)?.command.clone())
    }

    fn install(&self, server: &str, directory: &Path) -> Result<(), String> {
        let Some(instance) = self.0.get(server) else { return Ok(()) };
        *instance.installed.lock() = directory.join(template::DATA);
        let installed = template::install(&instance.data, directory);
        installed.map_err(|error| format!("its data cannot be copied: {error}"))
    }

    fn serve(&self, server: &str, env: &mut Env) -> Option<BoxFuture<'static, ()>> {
        let instance = self.0.get(server)?;
        let (server, databases) = (Arc::clone(&instance.server), Arc::clone(&instance.databases));
        let (data, last) = (instance.installed.lock().clone(), instance.relay.lock().take());
        let relay = R::new(Arc::clone(&server), databases, env.clone(), &data, last.as_deref());
        *instance.relay.lock() = Some(Arc::clone(&relay));
        Some(Box::pin(serve(relay, server, env.clone())))
    }

    fn dialogue(&self, host: &str) -> Option<Box<dyn Dialogue>> {
        self.understands(host).then(|| Box::new(R::Dialogue::default()) as _)
    }

    fn understands(&self, host: &str) -> bool {
        self.0.contains_key(host)
    }

    fn is_one_way(&self, bytes: &[u8]) -> bool {
        R::is_one_way(bytes)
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
