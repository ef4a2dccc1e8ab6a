//! Redis servers.

use std::sync::Arc;

use retrial_plan::{Command, Plan, ServerKind, ServerPlan};
use retrial_types::SortedMap;

use crate::installed::{find_executable, prepare_each};
use crate::sink::{Factory, SetupError, Sink};

struct Redis {
    commands: SortedMap<String, Command>,
}

pub(crate) fn prepare(plan: &Plan) -> Result<Factory, SetupError> {
    let commands = prepare_each(plan, ServerKind::Redis, |server| {
        let executable = find_executable("Redis", "redis-server", "redis-server", None)?;
        Ok(command(&executable.display().to_string(), server))
    })?;
    Ok(Box::new(|_| Ok(Arc::new(Redis { commands }))))
}

impl Sink for Redis {
    fn command(&self, server: &str) -> Option<Command> {
        self.commands.get(server).cloned()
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
