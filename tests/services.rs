//! The simulated SMTP server, Elasticsearch and S3, with their official clients. The programs are in `fixtures/services`.

use std::{env, fs, path::Path, process::Command};

use crate::clients::environment::python;

/// Runs `retrial` in a copy of the fixtures. It must exit with this code, and print this text.
fn assert_prints(arguments: &str, code: i32, text: &str) {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/services");
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    for file in fs::read_dir(fixtures).unwrap().map(Result::unwrap).filter(|it| it.path().is_file())
    {
        fs::copy(file.path(), directory.path().join(file.file_name())).unwrap();
    }
    let path = format!("{}:{}", python().parent().unwrap().display(), env::var("PATH").unwrap());
    let output = Command::new(env!("CARGO_BIN_EXE_retrial"))
        .args(arguments.split_whitespace())
        .current_dir(&directory)
        .env("PATH", path)
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    assert!(printed.split_whitespace().collect::<Vec<_>>().join(" ").contains(text), "{printed}");
}

/// Requires that the correct twin gets through an outage, and that `command` finds the loss of the faulty one.
fn twins(variant: &str, command: &str, output: &str) {
    let scenario = format!("services.scenario.toml --variant {variant}");
    assert_prints(&format!("run {scenario}"), 0, "effect-at-least-once");
    let faulty = format!("{command} {scenario} --set groups.worker.env.BUG=yes");
    assert_prints(&faulty, 1, &format!("missing from {output}"));
}

#[test]
#[ignore = "needs Python"]
fn a_mail_may_be_dropped_only_after_a_permanent_failure() {
    twins("smtp", "run", "mail via relay");
}

#[test]
#[ignore = "needs Python"]
fn a_bulk_response_with_status_200_may_have_failed_items() {
    twins("elasticsearch", "check --only bulk-item --pairs 0 --fail-fast", "index orders");
}

#[test]
#[ignore = "needs Python"]
fn the_records_in_an_object_count_whatever_its_batch_and_its_key() {
    twins("s3", "run", "bucket archive/orders/*.gz");
}

#[test]
#[ignore = "needs Python"]
fn clients_get_the_real_responses_or_else_the_trial_has_no_verdict() {
    assert_prints("run apis.scenario.toml", 2, r#"does not simulate the query {"fuzzy""#);
}

#[test]
#[ignore = "needs Python"]
fn elasticsearch_responds_as_the_version_that_it_claims() {
    for product in ["7", "8", "9", "opensearch"] {
        let run = format!("run rules.scenario.toml --variant {product} --logs");
        assert_prints(&run, 0, &format!("all responses are those of {product}"));
    }
}

#[test]
#[ignore = "needs Python"]
fn s3_has_its_limits_and_checks_its_digests() {
    assert_prints(
        "run rules.scenario.toml --variant base --logs",
        0,
        "all responses are those of S3",
    );
}
