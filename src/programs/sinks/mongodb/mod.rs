//! MongoDB servers, and their documents.
//!
//! `mongod` is a replica set of one member, so it has transactions, retryable writes and an oplog. It listens on an internal
//! port, behind a relay on its own machine. The relay reads the oplog before it passes a response on, so a document is in the
//! history before any client can know of its commit. A change stream would show a write only after its flush.
//!
//! | module | contents |
//! |---|---|
//! | `installed` | finds `mongod`, and builds its command line |
//! | `message` | the wire protocol, and the kinds of command |
//! | `dialogue` | names the commands of a client |
//! | `relay` | passes commands on, applies faults, and decides when to observe |
//! | `handshake` | adapts `hello`, and accepts the program's credentials |
//! | `session` | a client that sets up the replica set, and reads it |
//! | `store` | finds the writer of each entry of the oplog, and records outputs |
//! | `journal` | a copy of the documents, and what a recovery has lost of it |
//! | `document` | applies an update to a document, and decodes it |

mod dialogue;
mod document;
mod handshake;
mod installed;
mod journal;
mod message;
mod relay;
mod session;
mod store;

use std::sync::Arc;

use retrial_env::{BoxFuture, Env, Lock};
use retrial_plan::{Command, Plan, ServerKind};
use retrial_types::SortedMap;

use self::{dialogue::MongoDialogue, relay::Relay, store::Store};
use crate::sink::{Factory, Pending, SetupError, Sink};
use crate::{dialogue::Dialogue, installed::prepare_each};

/// The MongoDB servers of a trial, by name.
struct Mongo(SortedMap<String, Instance>);

struct Instance {
    command: Command,
    store: Arc<Store>,
    /// The relay of its latest run.
    relay: Lock<Option<Arc<Relay>>>,
}

pub(crate) fn prepare(plan: &Plan) -> Result<Factory, SetupError> {
    let commands = prepare_each(plan, ServerKind::Mongodb, |server| {
        // The first document of a process seeds a hasher, which must not take random numbers from a trial.
        drop(bson::Document::new());
        installed::command(server)
    })?;
    Ok(Box::new(|context| {
        let has_others = commands.len() > 1;
        let instances = commands.into_iter().map(|(name, command)| {
            let store = Arc::new(Store::new(context, &name, has_others));
            (name, Instance { command, store, relay: Lock::default() })
        });
        Ok(Arc::new(Mongo(instances.collect())))
    }))
}

impl Instance {
    /// Returns its relay, if it is ready.
    fn relay(&self) -> Option<Arc<Relay>> {
        self.relay.lock().clone().filter(|_| self.store.server.is_ready())
    }
}

impl Sink for Mongo {
    fn command(&self, server: &str) -> Option<Command> {
        Some(self.0.get(server)?.command.clone())
    }

    fn serve(&self, server: &str, env: &mut Env) -> Option<BoxFuture<'static, ()>> {
        let instance = self.0.get(server)?;
        let relay = Relay::new(&instance.store, env);
        *instance.relay.lock() = Some(Arc::clone(&relay));
        Some(Box::pin(relay.run(instance.store.server.take_shutdown_signal())))
    }

    // At the end of a recovery, the storage engine wakes its workers before it tells them to exit, and they spin in between.
    fn runs_on_after_wake(&self, server: &str) -> bool {
        self.0.contains_key(server)
    }

    fn understands(&self, host: &str) -> bool {
        self.0.contains_key(host)
    }

    fn dialogue(&self, host: &str) -> Option<Box<dyn Dialogue>> {
        self.understands(host).then(|| Box::new(MongoDialogue::default()) as _)
    }

    fn pending(&self) -> BoxFuture<'_, Vec<Pending>> {
        let all = self.0.values().filter_map(|instance| {
            let what = format!("it is still executing `{}`", instance.relay()?.running_command()?);
            Some(Pending { server: instance.store.server.name.clone(), what: Some(what) })
        });
        Box::pin(std::future::ready(all.collect()))
    }

    fn on_cut_off(&self, server: &str, reason: &str) {
        if let Some(instance) = self.0.get(server) {
            instance.store.report_unknown(reason);
        }
    }

    fn finish(&self) -> BoxFuture<'_, Option<SetupError>> {
        Box::pin(async {
            for (name, instance) in &self.0 {
                match instance.relay() {
                    Some(relay) => relay.finish().await,
                    None => instance.store.report_unknown(&format!(
                        "{name} did not recover, so its documents cannot be read. With `config.logpath = false`, `retrial run --logs` shows why"
                    )),
                }
            }
            None
        })
    }
}
