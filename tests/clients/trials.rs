//! Real clients in trials, where their records, sends and groups are known only from the wire.

use std::{env, path::Path, process::Command};

use super::environment::python;

/// Runs a scenario in a directory of `tests/fixtures` with its variants, whose expectations must all be met.
fn passes(directory: &str, name: &str) {
    let python = python();
    let path = format!("{}:{}", python.parent().unwrap().display(), env::var("PATH").unwrap());
    let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(["run", &format!("{name}.scenario.toml")])
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(directory))
        .env("PATH", path)
        .output()
        .unwrap();
    let [out, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    assert!(output.status.success(), "{out}{errors}");
}

#[test]
#[ignore = "needs Python"]
fn a_process_with_several_clients_mixes_with_simulated_ones() {
    passes("wire", "relay");
}

#[test]
#[ignore = "needs Python"]
fn the_resend_of_an_application_is_a_duplicate() {
    passes("wire", "resend");
}

#[test]
#[ignore = "needs Python"]
fn confluents_serializers_work_with_the_schema_registry() {
    passes("schemas", "relay");
}
