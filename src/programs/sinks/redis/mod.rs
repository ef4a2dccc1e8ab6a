//! Redis servers, and their keys.
//!
//! `MONITOR` shows who has executed which command, also within transactions and scripts. Before a reply is passed on, the
//! keys of those commands are read, and compared with a copy. Unlike keyspace notifications or a replica of Retrial's
//! own, this changes no setting, and nothing that `WAIT` or Sentinel would count.
//!
//! | module | contents |
//! |---|---|
//! | `relay` | passes connections on, and decides when to observe |
//! | `dialogue`, `faults` | names the commands of a client, and makes them fail |
//! | `credentials` | lets it log in with any |
//! | `monitor` | collects commands, and reads keys |
//! | `store` | a primary with its replicas |
//! | `keyspace` | the copy of their data, whose changes are the outputs |
//! | `value` | one value, and a model of the common commands |
//! | `session` | a client for the protocol |

mod credentials;
mod dialogue;
mod faults;
mod keyspace;
mod monitor;
mod relay;
mod session;
mod store;
mod value;

use std::sync::Arc;

use retrial_env::{BoxFuture, Env, Lock};
use retrial_plan::{Command, Plan, ServerKind, ServerPlan};
use retrial_types::{SortedMap, SortedSet};

use self::dialogue::RedisDialogue;
use self::{relay::Relay, store::Store};
use crate::dialogue::Dialogue;
use crate::installed::{find_executable, prepare_each};
use crate::server::Server;
use crate::sink::{Factory, SetupError, Sink};

/// The Redis servers of a trial, by name.
struct Redis {
    instances: SortedMap<String, Instance>,
    /// They hold no data, so nothing that is sent to them is an output.
    sentinels: SortedSet<String>,
}

struct Instance {
    server: Arc<Server>,
    command: Command,
    store: Arc<Store>,
    /// The relay of its latest run.
    relay: Lock<Option<Arc<Relay>>>,
}

pub(crate) fn prepare(plan: &Plan) -> Result<Factory, SetupError> {
    let commands = prepare_each(plan, ServerKind::Redis, |server| {
        let executable = find_executable("Redis", "redis-server", "redis-server", None)?;
        Ok(command(&executable.display().to_string(), server))
    })?;
    Ok(Box::new(|context| {
        let primaries: SortedSet<_> =
            commands.keys().map(|it| first_primary(&context.plan, it)).collect();
        let store = |name: &String| {
            (name.clone(), Arc::new(Store::new(context, name, primaries.len() > 1)))
        };
        let stores: SortedMap<_, _> = primaries.iter().map(store).collect();
        let instances = commands.into_iter().map(|(name, mut command)| {
            // With a save point, Redis saves at its shutdown. It loads that file even without one.
            if context.is_setup {
                command.extend(["--save", "3600", "1"].map(String::from));
            }
            let server = Arc::clone(&context.servers[&name]);
            let store = Arc::clone(&stores[&first_primary(&context.plan, &name)]);
            (name, Instance { server, command, store, relay: Lock::default() })
        });
        let sentinels = context.plan.servers.iter().filter(|(_, server)| is_sentinel(server));
        let sentinels = sentinels.map(|(name, _)| name.clone()).collect();
        Ok(Arc::new(Redis { instances: instances.collect(), sentinels }))
    }))
}

fn is_sentinel(server: &ServerPlan) -> bool {
    let Some([file, arguments @ ..]) = server.program.as_deref() else { return false };
    file.ends_with("redis-sentinel")
        || (file.ends_with("redis-server") && arguments.iter().any(|it| it == "--sentinel"))
}

/// Follows `replicaof` from a server.
fn first_primary(plan: &Plan, server: &str) -> String {
    let chain = std::iter::successors(Some(server), |name| {
        let config = &plan.servers.get(*name)?.config;
        let host = config.get("replicaof").or(config.get("slaveof"))?.split(' ').next()?;
        (plan.servers.get(host)?.kind == Some(ServerKind::Redis)).then_some(host)
    });
    chain.take(plan.servers.len()).last().unwrap_or(server).to_owned()
}

impl Sink for Redis {
    fn command(&self, server: &str) -> Option<Command> {
        Some(self.instances.get(server)?.command.clone())
    }

    fn serve(&self, server: &str, env: &mut Env) -> Option<BoxFuture<'static, ()>> {
        let instance = self.instances.get(server)?;
        let relay = Relay::new(&instance.server, &instance.store, env);
        *instance.relay.lock() = Some(Arc::clone(&relay));
        Some(Box::pin(relay.serve()))
    }

    fn dialogue(&self, host: &str) -> Option<Box<dyn Dialogue>> {
        self.understands(host).then(|| Box::new(RedisDialogue::default()) as _)
    }

    fn understands(&self, host: &str) -> bool {
        self.instances.contains_key(host) || self.sentinels.contains(host)
    }

    fn finish(&self) -> BoxFuture<'_, Option<SetupError>> {
        Box::pin(async {
            for Instance { server, store, relay, .. } in self.instances.values() {
                let relay = relay.lock().clone().filter(|_| server.is_ready());
                let is_read = if let Some(relay) = relay { relay.finish().await } else { false };
                if !is_read && *store.primary.lock() == server.name {
                    let reason = format!(
                        "{} did not recover as a primary. `retrial run --logs` shows why",
                        server.name
                    );
                    store.with(|keyspace| keyspace.report_all(&reason));
                }
            }
            None
        })
    }
}

fn command(executable: &str, server: &ServerPlan) -> Command {
    let port = server.port().to_string();
    let start = [executable, "--port", &port, "--protected-mode", "no"];
    // Redis takes each word of a value as an argument: --replicaof cache 6379.
    let settings = server.config.iter().flat_map(|(name, value)| {
        let value = match value.as_str() {
            "true" => "yes",
            "false" => "no",
            other => other,
        };
        [format!("--{name}")].into_iter().chain(value.split(' ').map(String::from))
    });
    start.map(String::from).into_iter().chain(settings).collect()
}
