//! `cargo bench --bench museum`: runs the lines of `scenarios/historical/README.md` that show a bug in a release of Apache
//! Kafka, and each again in the release that mended it. It needs Java and Maven, which brings six releases.
#![allow(clippy::disallowed_methods, reason = "a real page, and real processes")]

use std::{
    fs, io,
    process::{Command, ExitCode},
};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

fn main() -> io::Result<ExitCode> {
    let page = fs::read_to_string(format!("{ROOT}/scenarios/historical/README.md"))?;
    let mut results = Vec::new();
    for row in page.lines().filter(|line| line.starts_with('|')) {
        let quoted: Vec<&str> = row.split('`').skip(1).step_by(2).collect();
        let [shown, mended] = quoted[..] else { continue };
        let Some(shown) = shown.strip_prefix("retrial ") else { continue };
        let (run, _) = shown.split_once(" --kafka").expect("the line names a release");
        results.push(is_as_expected(shown)?);
        results.push(is_as_expected(&format!("{run} {mended}"))?);
    }
    assert!(!results.is_empty(), "the page has no such lines");
    Ok(if results.contains(&false) { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// The file expects the violation with its cause, and its variant expects none.
fn is_as_expected(arguments: &str) -> io::Result<bool> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
    let output = command.args(arguments.split(' ')).current_dir(ROOT).output()?;
    if output.status.success() {
        println!("as expected      retrial {arguments}");
    } else {
        println!("NOT as expected  retrial {arguments}");
        print!("{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
    }
    Ok(output.status.success())
}
