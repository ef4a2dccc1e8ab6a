//! Runs a client program with a timeout, capturing stdout and stderr separately.

use std::process::{Child, Command, Stdio};
use std::{os::unix::process::CommandExt, path::Path, sync::mpsc};

use crate::HANG_GUARD;

/// A program's output, or its error.
pub(crate) type Ran = Result<String, String>;

/// A background process. Dropping it kills the process.
pub(crate) struct Process(pub Child);

impl Process {
    pub(crate) fn start(command: &mut Command) -> Self {
        Process(command.stdin(Stdio::null()).spawn().unwrap())
    }

    /// Sends SIGTERM, and waits until the process has ended.
    pub(super) fn stop(mut self) {
        Command::new("kill").arg(self.0.id().to_string()).status().unwrap();
        self.0.wait().unwrap();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns the program's standard output, if it ends in time and without an error.
pub(crate) fn run(command: &mut Command) -> Ran {
    let name = format!("{:?}", command.get_args().next().unwrap_or_default());
    // The program gets its own process group, so that the members it starts end with it.
    command.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let child = command.spawn().map_err(|error| format!("failed to start {name}: {error}"))?;
    let group = format!("-{}", child.id());
    let (say, ended) = mpsc::channel();
    std::thread::spawn(move || say.send(child.wait_with_output()));
    let (output, late) = match ended.recv_timeout(HANG_GUARD) {
        Ok(output) => (output, false),
        Err(_) => {
            let _ = Command::new("kill").args(["-9", "--", &group]).status();
            (ended.recv().expect("a killed program ends"), true)
        }
    };
    let output = output.map_err(|error| format!("failed to wait for {name}: {error}"))?;
    let [printed, stderr] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    if output.status.success() && !late {
        return Ok(printed);
    }
    let how =
        if late { format!("not done after {HANG_GUARD:?}") } else { output.status.to_string() };
    Err(format!("{name}: {how}\n--- it printed\n{printed}--- it complained\n{stderr}"))
}

/// Returns the command for a program in Python.
pub(super) fn python(interpreter: &Path, program: &Path) -> Command {
    let mut command = Command::new(interpreter);
    // Deprecation warnings of the client say nothing about the broker.
    command.arg(program).env("PYTHONUNBUFFERED", "1").env("PYTHONWARNINGS", "ignore");
    command
}

/// Returns the command for a compiled Java program. It only runs for seconds, too briefly to benefit from the
/// optimising JIT compiler or the default garbage collector.
pub(super) fn java(compiled: &Path, class: &str) -> Command {
    let mut command = Command::new("java");
    let path = format!("{0}:{0}/*", compiled.display());
    command.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", &path, class]);
    command
}

/// Returns the command for a program in JavaScript.
pub(crate) fn node(modules: &Path, program: &Path) -> Command {
    let mut command = Command::new("node");
    command.arg(program).env("NODE_PATH", modules);
    command
}

/// Returns the command for a program in shell.
pub(super) fn shell(program: &Path) -> Command {
    let mut command = Command::new("sh");
    command.arg(program);
    command
}
