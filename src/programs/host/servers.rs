//! Runs the servers of a trial. A server is a real program that starts before its clients.

use std::sync::Arc;

use retrial_env::{Address, BoxFuture, Env};
use retrial_history::NodeName;
use retrial_machines::{Exit, Program};
use retrial_sinks::{RETRY_INTERVAL, Server, SetupError};

use crate::{error::InstallError, machine::RealProgram, set::Programs};

/// All servers of a trial, in the order of the plan.
pub struct Servers(Vec<Arc<Server>>);

impl Servers {
    /// Installs the servers on their machines, without starting them.
    ///
    /// # Errors
    /// Fails if the thread-switching agent cannot be built.
    pub fn add(programs: &Programs) -> Result<Self, InstallError> {
        let context = &programs.context;
        let mut servers = Vec::new();
        for (name, plan) in &context.trial.plan.servers {
            let command = context.sinks.iter().find_map(|sink| sink.command(name));
            let command = command.or_else(|| plan.program.clone()).unwrap_or_default();
            let real = programs.server(name, &command, plan);
            let (server, shared) = (Arc::clone(&context.trial.servers[name]), Arc::clone(&real));
            servers.push(Arc::clone(&server));
            let program: Program = Arc::new(move |env, start| {
                Box::pin(run(Arc::clone(&server), Arc::clone(&shared), env, start))
            });
            programs.install(&real, program)?;
        }
        Ok(Servers(servers))
    }

    /// True if the server has ever accepted connections.
    pub fn has_listened(&self, name: &str) -> bool {
        self.0.iter().any(|server| *server.name == *name && server.has_listened())
    }

    /// Returns the first server that does not accept connections.
    pub fn unready(&self) -> Option<&NodeName> {
        self.0.iter().find(|server| !server.is_ready()).map(|server| &server.name)
    }

    /// Returns a server that is certainly misconfigured. `due` names one that should have been ready by now.
    pub fn setup_error(&self, due: Option<&str>) -> Option<SetupError> {
        const REMEDY: &str = "Check `port`, and that it listens on all addresses";
        self.0.iter().find_map(|server| {
            let port = server.plan.port();
            let late = (due == Some(&server.name) && !server.has_listened())
                .then(|| format!("it does not accept connections on port {port}. {REMEDY}"));
            Some((server.name.clone(), server.setup_error().or(late)?))
        })
    }
}

/// Runs a server once.
async fn run(server: Arc<Server>, program: Arc<RealProgram>, mut env: Env, start: u32) -> Exit {
    let sinks = &program.context.sinks;
    server.on_start(start);
    let directory = program.directory().map_err(|error| format!("it has no folder: {error}"));
    let installed =
        directory.and_then(|it| sinks.iter().try_for_each(|sink| sink.install(&server.name, &it)));
    if let Err(why) = installed {
        server.fail(why);
        return Exit::Died;
    }
    let task = sinks.iter().find_map(|sink| sink.serve(&server.name, &mut env));
    let exit = tokio::select! {
        biased;
        exit = Arc::clone(&program).run(env.clone(), start) => exit,
        exit = serve(&server, task, &env) => exit,
    };
    if !server.has_listened() && exit == Exit::Died {
        server.fail("it failed at its start. Check its keys in the scenario".into());
    }
    exit
}

/// Runs the task of the server's sink, or else waits until the server is ready. Returns only if the sink stops it.
async fn serve(server: &Server, task: Option<BoxFuture<'static, ()>>, env: &Env) -> Exit {
    if let Some(task) = task {
        task.await;
        if server.is_stopped_by_sink() {
            return Exit::Graceful;
        }
    } else {
        while env.network.connect(Address::new("localhost", server.plan.port())).await.is_err() {
            env.clock.sleep_until(env.clock.now() + RETRY_INTERVAL).await;
        }
        server.on_listening();
    }
    std::future::pending().await
}
