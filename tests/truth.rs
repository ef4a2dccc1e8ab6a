//! A sample of the benchmark in `sims/truth`: Retrial's verdicts agree with the ledgers that real programs keep.

use std::{path::Path, process::Command};

use crate::clients::environment::{require, run};

/// Returns the command that runs the benchmark in a working directory.
fn benchmark(work: &Path) -> Command {
    let mut command = Command::new("python3");
    command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("sims/truth/bench.py"));
    command.arg("--work").arg(work);
    command
}

#[test]
#[ignore = "needs Python, Node.js and Go"]
fn verdicts_agree_with_the_ledgers_of_real_programs() {
    let work = Path::new(env!("CARGO_TARGET_TMPDIR")).join("truth");
    require("Python, Node.js and Go", run(benchmark(&work).arg("--install-only")));
    let output = benchmark(&work)
        .args(["--no-install", "--sample", "--retrial", env!("CARGO_BIN_EXE_retrial")])
        .output()
        .unwrap();
    let printed = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "\n{}", String::from_utf8_lossy(&printed));
}
