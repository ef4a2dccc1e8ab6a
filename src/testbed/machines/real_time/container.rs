//! A program in a container: `program = ["docker", "run", "billing:latest"]`.
//!
//! The process that Retrial starts only relays the container's output, so faults are applied to the container itself,
//! by name.

use std::{
    ffi::OsString,
    path::Path,
    process::{Command, Stdio},
    sync::atomic::{AtomicU64, Ordering},
};

use retrial_kernel::host_command;

/// These tools share one command-line interface.
const TOOLS: [&str; 3] = ["docker", "podman", "nerdctl"];

/// Numbers this process's containers, so that their names are unique.
static COUNT: AtomicU64 = AtomicU64::new(0);

/// True if this command starts a container.
pub fn starts_container(file: &Path, arguments: &[String]) -> bool {
    TOOLS.iter().any(|tool| file.ends_with(tool)) && arguments.first().is_some_and(|it| it == "run")
}

#[derive(Clone)]
pub(super) struct Container {
    tool: String,
    name: String,
}

impl Container {
    pub fn new(tool: &Path, host: &str) -> Self {
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let name = format!("retrial-{}-{number}-{host}", std::process::id());
        Container { tool: tool.to_string_lossy().into_owned(), name }
    }

    /// Returns the command that runs it with this environment. It uses the host network, where the brokers' ports are.
    pub fn run(&self, arguments: &[String], environment: &[(OsString, OsString)]) -> Command {
        let mut command = host_command(&self.tool);
        command.args(["run", "--rm", "--network", "host", "--name", &self.name]);
        for (name, value) in environment {
            command.arg("--env").arg(format!("{}={}", name.display(), value.display()));
        }
        command.args(&arguments[1..]);
        command
    }

    /// Returns the command that kills and removes it.
    pub fn removal(&self) -> Vec<String> {
        [&self.tool, "rm", "--force", &self.name].map(str::to_owned).into()
    }

    /// Runs a subcommand such as `pause` on it. False if that fails, for example because it is not running yet.
    pub fn command(&self, arguments: &[&str]) -> bool {
        let mut command = host_command(&self.tool);
        command.args(arguments).arg(&self.name).stdout(Stdio::null()).stderr(Stdio::null());
        command.status().is_ok_and(|status| status.success())
    }
}
