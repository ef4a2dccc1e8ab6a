//! Runs a short program for its output, outside of the history.

use std::{sync::Arc, thread, time::Duration};

use retrial_env::{Address, Env, Lock};
use retrial_kernel::{Hosts, Observer, Output, Program, Termination, Writer};
use retrial_plan::Span;
use retrial_sim::{MachineOptions, World, WorldOptions};
use tokio::sync::oneshot;

use super::printed::{StderrTail, failure};

/// The result of a command that has succeeded.
pub struct CommandOutput {
    /// What it has printed.
    pub stdout: String,
    /// How it first escaped the simulation, if it did.
    pub escape: Option<String>,
}

#[derive(Default)]
struct Collector {
    stdout: Lock<Vec<u8>>,
    stderr: Lock<Vec<u8>>,
    escape: Lock<Option<String>>,
}

/// Runs a program to its end on a new machine, for at most `limit` in virtual time. `adapt` may change the environment
/// of that machine.
///
/// # Errors
/// Says how it failed, with the tail of its stderr.
pub async fn run_command(
    world: &World,
    program: Program,
    hosts: Hosts,
    limit: Duration,
    adapt: impl FnOnce(Env) -> Env + Send + 'static,
) -> Result<CommandOutput, String> {
    let (sender, result) = oneshot::channel();
    let machine = program.host.clone();
    world.add_machine(&machine, MachineOptions::default());
    world.start(&machine, move |env| {
        Box::pin(async move { drop(sender.send(run(&adapt(env), &program, hosts, limit).await)) })
    });
    result.await.expect("no fault reaches this machine")
}

/// Runs a program to its end, alone in a new simulation with a fixed seed. So what it writes is the same on every host.
///
/// # Errors
/// As [`run_command`].
pub fn simulate(program: Program, limit: Duration) -> Result<(), String> {
    let run = async move |world: World| {
        run_command(&world, program, Hosts::default(), limit, |env| env).await.map(drop)
    };
    let ran =
        thread::scope(|scope| scope.spawn(|| World::run(0, WorldOptions::default(), run)).join());
    ran.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        .map_err(|crash| crash.to_string())?
}

async fn run(
    env: &Env,
    program: &Program,
    hosts: Hosts,
    limit: Duration,
) -> Result<CommandOutput, String> {
    let collector = Arc::new(Collector::default());
    let observer = Arc::clone(&collector) as _;
    let never = Box::pin(std::future::pending());
    let ending = tokio::select! {
        biased;
        ending = retrial_kernel::run(env, program, Arc::new(hosts), observer, never) => ending,
        () = env.clock.sleep_until(env.clock.now() + limit) => {
            Termination::Failed(format!("the program did not end within {}", Span(limit)))
        }
    };
    let mut tail = StderrTail::default();
    let stderr = String::from_utf8_lossy(&collector.stderr.lock()).into_owned();
    stderr.lines().filter(|line| !line.is_empty()).for_each(|line| tail.add(line));
    if let Some(message) = failure(&ending, &tail.to_string()) {
        return Err(message);
    }
    let stdout = String::from_utf8_lossy(&collector.stdout.lock()).into_owned();
    Ok(CommandOutput { stdout, escape: collector.escape.lock().take() })
}

impl Observer for Collector {
    fn is_alive(&self) -> bool {
        true
    }

    fn on_output(&self, _: Writer, output: Output, bytes: &[u8]) {
        let stream = if output == Output::Stdout { &self.stdout } else { &self.stderr };
        stream.lock().extend(bytes);
    }

    fn on_connect(&self, _: u64, _: &Address) {}

    fn on_send(&self, _: u64, _: &[u8]) {}

    fn on_receive(&self, _: u64, _: &[u8]) {}

    fn on_disconnect(&self, _: u64) {}

    fn on_escape(&self, how: &str) {
        self.escape.lock().get_or_insert_with(|| how.to_owned());
    }
}
