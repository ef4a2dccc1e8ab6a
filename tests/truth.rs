//! Samples of the benchmarks in `benches/truth`: Retrial's verdicts agree with the ledgers that real programs keep, and
//! `retrial check` finds their bugs.

use std::{path::Path, process::Command};

use crate::clients::environment::{require, run};

/// Returns the command that runs a benchmark in a working directory.
fn benchmark(script: &str, work: &Path) -> Command {
    let mut command = Command::new("python3");
    command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("benches/truth").join(script));
    command.arg("--work").arg(work);
    command
}

/// Installs the programs in a directory of this name, and runs a benchmark that must pass.
fn passes(script: &str, directory: &str, arguments: &[&str]) {
    let work = Path::new(env!("CARGO_TARGET_TMPDIR")).join(directory);
    require("Python, Node.js and Go", run(benchmark("bench.py", &work).arg("--install-only")));
    let output = benchmark(script, &work)
        .args(["--no-install", "--retrial", env!("CARGO_BIN_EXE_retrial")])
        .args(arguments)
        .output()
        .unwrap();
    let printed = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "\n{}", String::from_utf8_lossy(&printed));
}

#[test]
#[ignore = "needs Python, Node.js and Go"]
fn verdicts_agree_with_the_ledgers_of_real_programs() {
    passes("bench.py", "truth", &["--sample"]);
}

#[test]
#[ignore = "needs Python, Node.js and Go"]
fn a_check_finds_bugs_without_a_hint_and_accuses_no_twin() {
    passes("search.py", "truth-search", &["running-total", "batch-call"]);
}
