//! Starts the `retrial` binary, and reads its last line of JSON.
#![allow(clippy::disallowed_methods, reason = "settings of a test, not of a trial")]

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::{self, Command, ExitStatus};
use std::sync::{Mutex, PoisonError};
use std::{env, panic::Location, thread};

use serde::de::DeserializeOwned;
use serde_json::Value;

/// A command under construction. It panics if it is dropped without having run, because its test would pass.
#[derive(Debug)]
pub(crate) struct Invocation {
    args: Vec<OsString>,
    /// The directories that precede `PATH`.
    path: Vec<PathBuf>,
    /// Where it was created, until it runs.
    pending: Option<&'static Location<'static>>,
}

/// A command that has ended with a result.
pub(crate) struct Ended<T> {
    pub report: T,
    pub status: ExitStatus,
    /// The end of a failure's message: warnings, and where to look further.
    pub context: String,
}

impl Invocation {
    #[track_caller]
    pub fn new(command: &str) -> Self {
        let args = vec![command.into(), "--json".into()];
        Invocation { args, path: Vec::new(), pending: Some(Location::caller()) }
    }

    pub fn args(&mut self, args: impl IntoIterator<Item = impl AsRef<OsStr>>) {
        self.args.extend(args.into_iter().map(|it| it.as_ref().to_owned()));
    }

    #[track_caller]
    pub fn binary(&mut self, file: &Path) {
        // Otherwise an installed program of the same name might be tested.
        assert!(file.is_file(), "the binary {} does not exist", file.display());
        let file = std::path::absolute(file).expect("the current directory exists");
        self.path.extend(file.parent().map(Path::to_owned));
    }

    /// Runs it. Its result must have this `version` under this `key`.
    #[track_caller]
    pub fn run<T: DeserializeOwned>(mut self, key: &str, version: u32, results: &Path) -> Ended<T> {
        self.pending = None;
        let program = PathBuf::from(variable("RETRIAL").unwrap_or_else(|| "retrial".into()));
        let mut command = Command::new(&program);
        let program = program.display();
        let directory = env::current_dir().unwrap_or_default();
        let mut place = format!("run `retrial` commands in {}", directory.display());
        if !self.path.is_empty() {
            let mut path = env::join_paths(&self.path).expect("a binary's directory fits in PATH");
            place += &format!(", with {} in PATH", path.to_string_lossy());
            path.extend(variable("PATH").into_iter().flat_map(|it| [":".into(), it]));
            command.env("PATH", path);
        }
        let output = match command.args(&self.args).output() {
            Ok(output) => output,
            Err(error) => panic!(
                "`{program}` cannot be started: {error}\nInstall Retrial in PATH, or set RETRIAL to the path of its binary."
            ),
        };
        let (status, errors) = (output.status, String::from_utf8_lossy(&output.stderr));
        let printed = String::from_utf8_lossy(&output.stdout);
        let last: Value = printed.lines().last().and_then(|it| it.parse().ok()).unwrap_or_default();
        let remedy =
            concat!("Use the Retrial that matches retrial-harness ", env!("CARGO_PKG_VERSION"));
        if let Some(other) = last.get(key).filter(|it| **it != version) {
            panic!("`{program}` prints version {other} of its JSON, not {version}. {remedy}.");
        }
        let report = match T::deserialize(&last) {
            Ok(report) => report,
            Err(error) if last.is_object() && matches!(status.code(), Some(0 | 1)) => {
                panic!("the result of `{program}` cannot be read: {error}. {remedy}.\n{errors}")
            }
            Err(_) => panic!("`{program}` ended without a result ({status})\n{errors}"),
        };
        let context = format!("results  {}\nnote     {place}\n{errors}", results.display());
        Ended { report, status, context }
    }
}

impl Drop for Invocation {
    fn drop(&mut self) {
        if let Some(place) = self.pending.filter(|_| !thread::panicking()) {
            panic!("the Check or Scenario at {place} was never run: call `assert_passes()`");
        }
    }
}

/// An empty variable counts as unset, which is how CI systems pass an optional input.
fn variable(name: &str) -> Option<OsString> {
    env::var_os(name).filter(|it| !it.is_empty())
}

/// Returns the value of `RETRIAL_SEED`.
#[track_caller]
pub(crate) fn replayed_seed() -> Option<u64> {
    let text = variable("RETRIAL_SEED")?;
    let seed = text.to_str().and_then(|it| it.trim().parse().ok());
    assert!(seed.is_some(), "RETRIAL_SEED must be a whole number, like 17, not {text:?}");
    seed
}

/// libtest names each thread after its test.
fn test_name() -> Option<String> {
    thread::current().name().filter(|it| *it != "main").map(str::to_owned)
}

/// Returns the line with the command that repeats the current test on this seed.
pub(crate) fn replay(seed: u64) -> String {
    let package = env::var("CARGO_PKG_NAME").map(|it| format!(" -p {it}")).unwrap_or_default();
    let test =
        test_name().map(|it| format!(" -- --include-ignored --exact {it}")).unwrap_or_default();
    format!("replay   RETRIAL_SEED={seed} cargo test{package}{test}\n")
}

/// Returns the current test's directory of results. Its further runs get `TEST-2` and so on.
pub(crate) fn results_directory() -> PathBuf {
    static USED: Mutex<Vec<String>> = Mutex::new(Vec::new());
    // Cargo tells a library nothing about the target directory, but the test's executable is in it.
    let executable = env::current_exe().expect("a test knows its executable");
    let is_target =
        |it: &&Path| [".rustc_info.json", "CACHEDIR.TAG"].iter().any(|mark| it.join(mark).exists());
    let target = executable.ancestors().find(is_target).or(executable.parent());
    let file = executable.file_name().unwrap_or_default().to_string_lossy();
    let without_hash = file.rsplit_once('-').map_or(&*file, |it| it.0);
    let test = test_name().unwrap_or_else(|| format!("process-{}", process::id()));
    let test = test.replace("::", "-").replace(['/', '.'], "-");
    let mut used = USED.lock().unwrap_or_else(PoisonError::into_inner);
    used.push(test.clone());
    let name = match used.iter().filter(|it| **it == test).count() {
        1 => test,
        count => format!("{test}-{count}"),
    };
    let package = variable("CARGO_PKG_NAME").unwrap_or_default();
    target
        .expect("a file is in a directory")
        .join("retrial")
        .join(package)
        .join(without_hash)
        .join(name)
}
