//! `retrial check` without a scenario: what it learns by running a program, and what it asks for.

use std::{fs, path::Path, process::Command};

use crate::clients::environment::python;

const SAMPLE: &str = r#"{"order_id": "A", "weight": 3}"#;

/// Returns the scenario that is discovered for `undeclared.py`, or the error.
fn discover(arguments: &[&str]) -> Result<String, String> {
    check(&[&["--write", "found.toml"], arguments].concat())
}

fn check(arguments: &[&str]) -> Result<String, String> {
    let directory = tempfile::tempdir().unwrap();
    let source =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/programs/undeclared.py");
    fs::copy(source, directory.path().join("main.py")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_retrial"));
    command.current_dir(directory.path()).arg("check").args(arguments);
    let output = command.arg("--").arg(python()).arg("main.py").output().unwrap();
    let found = fs::read_to_string(directory.path().join("found.toml"));
    found.map_err(|_| String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
#[ignore = "needs Python"]
fn brokers_group_services_and_dead_letters_are_discovered() {
    let scenario = discover(&["--env", "MODE=calls", "--value", SAMPLE]).unwrap();
    for part in [
        r#"names = ["kafka.internal:29092"]"#,
        r#"names = ["localhost:8080"]"#,
        "[groups.shipping]\ntopics = [\"paid\"]\nmembers = 2",
        "[topics.unshipped]",
    ] {
        assert!(scenario.contains(part), "{part}\n{scenario}");
    }
}

#[test]
#[ignore = "needs Python"]
fn what_cannot_be_known_is_asked_for() {
    let error = discover(&["--env", "MODE=prints"]).unwrap_err();
    assert!(error.contains("KeyError") && error.contains("--value"), "{error}");
    let error = check(&["--env", "MODE=prints", "--value", SAMPLE]).unwrap_err();
    for part in ["received order A", "shipped order A", "--line"] {
        assert!(error.contains(part), "{part}\n{error}");
    }
}

#[test]
#[ignore = "needs Python"]
fn a_group_may_have_the_name_of_its_topic_and_of_a_host_that_it_calls() {
    let arguments = ["--env=MODE=calls", "--env=GROUP=paid", "--env=HOST=paid", "--value", SAMPLE];
    let scenario = discover(&arguments).unwrap();
    for part in ["[topics.paid]", "[groups.paid]", "[services.paid]"] {
        assert!(scenario.contains(part), "{part}\n{scenario}");
    }
}
