//! `retrial serve` as a separate process, on a free port, with its own directory.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::{fs, sync::mpsc};

use tempfile::TempDir;

/// The number of log lines that a failed test shows.
const SHOWN_LINES: usize = 60;

/// A broker process. Dropping it stops the process, and prints its log if the test has failed.
pub(super) struct Broker {
    process: Child,
    directory: TempDir,
    arguments: Vec<String>,
    /// The name of its listener, which is also its security protocol.
    listener: &'static str,
    /// The address of its listener, which may differ from the advertised one.
    pub(super) listening: String,
}

impl Broker {
    /// Starts a broker with further arguments for `serve`.
    pub(super) fn start_with(arguments: &[&str]) -> Self {
        Self::start_secured("PLAINTEXT", arguments)
    }

    /// Starts a broker with that listener.
    pub(super) fn start_secured(listener: &'static str, arguments: &[&str]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let arguments: Vec<String> = arguments.iter().map(|&argument| argument.into()).collect();
        let process = spawn(directory.path(), &format!("{listener}://127.0.0.1:0"), &arguments);
        // From here on, a panic kills the process too.
        let mut broker =
            Broker { process, directory, arguments, listener, listening: String::new() };
        broker.await_start();
        broker
    }

    /// Kills the broker, and starts it again with the same data and address.
    pub(super) fn restart(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
        let listen = format!("{}://{}", self.listener, self.listening);
        self.process = spawn(self.directory.path(), &listen, &self.arguments);
        self.await_start();
    }

    fn await_start(&mut self) {
        let (say, ready) = mpsc::channel();
        let output = BufReader::new(self.process.stdout.take().unwrap());
        // Reads to the end, because a full pipe would block the broker.
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let _ = say.send(line);
            }
        });
        let line = ready.recv_timeout(crate::HANG_GUARD).expect("the broker says that it is ready");
        let printed: serde_json::Value = serde_json::from_str(&line).expect("a line of JSON");
        self.listening = printed["listening"].as_str().expect("an address").to_owned();
    }

    /// Returns the directory of the only broker's partitions.
    pub(super) fn data(&self) -> PathBuf {
        self.directory.path().join("data/broker-1")
    }
}

fn spawn(directory: &Path, listen: &str, arguments: &[String]) -> Child {
    let log = fs::File::options().append(true).create(true).open(log_path(directory)).unwrap();
    Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(["serve", "--json", "--listen", listen, "--data"])
        .arg(directory.join("data"))
        // Kafka waits three seconds for more members before a group's first assignment.
        .args(["--set", "group.initial.rebalance.delay.ms=200"])
        .args(arguments)
        .env("RETRIAL_LOG", "retrial=debug")
        .env("NO_COLOR", "1")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(log)
        .spawn()
        .unwrap()
}

fn log_path(directory: &Path) -> PathBuf {
    directory.join("log")
}

impl Drop for Broker {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        if std::thread::panicking() {
            let log = fs::read(log_path(self.directory.path())).unwrap_or_default();
            let log = String::from_utf8_lossy(&log);
            let lines: Vec<_> = log.lines().collect();
            let shown = &lines[lines.len().saturating_sub(SHOWN_LINES)..];
            eprintln!("the broker's log ends with:\n{}", shown.join("\n"));
        }
    }
}
