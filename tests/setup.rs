//! `[setup]`, the layouts of `init`, and servers that accept any credentials.

use std::{fs, path::Path, process::Command};

/// Runs the scenario with more arguments, checks its exit code, and returns its output on one line.
#[track_caller]
fn run(code: i32, arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(["run", "shop.scenario.toml"])
        .args(arguments)
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/setup"))
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{text}");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "needs Python, PostgreSQL and Redis"]
fn trials_begin_with_the_results_of_the_set_up_which_are_no_outputs() {
    let directory = tempfile::tempdir().unwrap();
    let trace = directory.path().join("trace");
    run(0, &["--trace", trace.to_str().unwrap()]);
    let events = fs::read_to_string(&trace).unwrap();
    let outputs: String = events.lines().filter(|it| it.contains("\"destination\"")).collect();
    assert!(outputs.contains("table customers") && !outputs.contains("seeded"), "{outputs}");
    // Another process runs the commands again, and has to get the same digest.
    let mut replay = Command::new(env!("CARGO_BIN_EXE_retrial"));
    crate::clients::environment::run(replay.arg("replay").arg(trace)).unwrap();
}

#[test]
#[ignore = "needs PostgreSQL and Redis"]
fn a_failed_command_is_named_with_its_error() {
    let output = run(2, &["--set", "setup.commands=['true', 'cat missing', 'true']"]);
    assert!(
        output.contains("the command `cat missing`") && output.contains("No such file"),
        "{output}"
    );
}
