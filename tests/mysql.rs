//! Servers of kind "mysql": their outputs, and the faults that reach them.

use std::{env, path::Path, process::Command};

use crate::{clients::environment::python, stores::assert_outputs};

#[test]
#[ignore = "needs MariaDB"]
fn each_committed_change_of_a_row_is_an_output() {
    assert_outputs("mysql", "base");
}

#[test]
#[ignore = "needs MariaDB"]
fn rows_that_a_recovery_takes_are_lost() {
    assert_outputs("mysql", "recovery");
}

#[test]
#[ignore = "needs Python and MariaDB"]
fn only_a_consumer_that_ignores_a_deadlock_loses_a_record() {
    let path = format!("{}:{}", python().parent().unwrap().display(), env::var("PATH").unwrap());
    let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(["run", "billing.scenario.toml"])
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/mysql"))
        .env("PATH", path)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
