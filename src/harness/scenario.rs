//! Runs the `retrial` binary, and panics with its report if it fails.

use std::process::{Command, Output};
use std::{env, ffi::OsString, ops::RangeInclusive, path::Path};

/// How to install the binary from a checkout of Retrial.
const INSTALL: &str = "cargo install --path . --locked";

/// Runs a scenario file and its variants on every seed in the range. A relative path is resolved against the working
/// directory, which `cargo test` sets to the package root.
///
/// # Panics
///
/// Panics if the binary cannot be started, or if an expectation is not met on some seed. The message is Retrial's
/// report, including the command that reproduces the failure.
#[track_caller]
pub fn scenario(file: impl AsRef<Path>, seeds: RangeInclusive<u64>) {
    let file = file.as_ref();
    let range = format!("{}..={}", seeds.start(), seeds.end());
    let output = run(&[&"run".into(), &file.into(), &"--seeds".into(), &range.into()]);
    if !output.status.success() {
        let report = String::from_utf8_lossy(&output.stdout);
        let errors = String::from_utf8_lossy(&output.stderr);
        panic!("{} failed\n{report}{errors}", file.display());
    }
}

#[track_caller]
fn run(arguments: &[&OsString]) -> Output {
    #[allow(clippy::disallowed_methods, reason = "a setting of the tests, not of a trial")]
    let program = env::var_os("RETRIAL").unwrap_or_else(|| "retrial".into());
    let output = Command::new(&program).args(arguments).output();
    output.unwrap_or_else(|error| {
        let program = program.to_string_lossy();
        panic!("`{program}` cannot be run: {error}. In a checkout of Retrial: {INSTALL}")
    })
}
