//! A consumer that writes to MongoDB, and logs in to it and to Kafka with passwords that its scenario does not declare.

use std::{env, path::Path, process::Command};

use crate::clients::environment::python;

/// Runs a variant of the scenario, which must meet its expectations.
fn assert_expected(variant: &str, options: &[&str]) {
    let path = format!("{}:{}", python().parent().unwrap().display(), env::var("PATH").unwrap());
    let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(["run", "billing.scenario.toml", "--seed", "1", "--variant", variant])
        .args(options)
        .env("PATH", path)
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/mongodb"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[ignore = "needs MongoDB and Python"]
fn an_insert_that_is_repeated_with_a_new_id_is_a_duplicate() {
    assert_expected("base", &[]);
}

#[test]
#[ignore = "needs MongoDB and Python"]
fn a_transaction_survives_all_faults_and_repeats_exactly() {
    assert_expected("transaction", &["--twice"]);
}

#[test]
#[ignore = "needs MongoDB and Python"]
fn documents_that_a_power_loss_takes_are_lost() {
    assert_expected("unjournalled", &[]);
}
