//! `retrial check` sends several records for one entity, although it has only one sample.

use crate::discovery::{Project, assert_has};

const PAYMENT: &str = r#"{"id": "PAY-77120", "account": "ACC-10482", "amount": 25}"#;
const DEPOSIT: &str = r#"{"account": "ACC-10482", "amount": 25}"#;

/// Returns all that a check of these samples of one account prints.
#[track_caller]
fn check(mode: &str, values: &[&str], flags: &[&str], code: i32) -> String {
    let line =
        |value| format!(r#"{{"topic": "payments", "key": "ACC-10482", "payload": {value}}}"#);
    let samples = Vec::from_iter(values.iter().map(line)).join("\n");
    let program = include_str!("fixtures/programs/accounts.py");
    let project = Project::new(&[("main.py", program), ("samples.jsonl", &samples)]);
    let mode = format!("--env=MODE={mode}");
    let arguments = [&["--records=samples.jsonl", &mode], flags].concat();
    // No check of a total passes unless its contract is saved.
    match code == 0 && !flags.iter().any(|flag| flag.starts_with("--write")) {
        true => project.check_saved(code, &arguments),
        false => project.check(code, &arguments),
    }
}

#[test]
#[ignore = "needs Python"]
fn a_running_total_must_survive_a_restart() {
    let flags = ["--only=kill", "--pairs=0", "--fail-fast"];
    let report = check("forgets", &[PAYMENT], &flags, 1);
    assert_has(
        &report,
        &["gets 3 records", "✗ ledger writes a wrong value", "but value.balance is"],
    );
    // Without an id, a total that starts again looks like that of an earlier record, so nothing shows a cause.
    let report = check("publishes", &[PAYMENT], &flags, 1);
    assert_has(&report, &["✗ ledger loses work", "topic balances: lost"]);
    assert!(!report.contains("skipped-as-duplicate") && !report.contains('→'), "{report}");
    let flags = [&flags[..], &["--set=groups.ledger.members=1"]].concat();
    assert_has(&check("stores", &[PAYMENT], &flags, 0), &["PASS"]);
}

#[test]
#[ignore = "needs Python"]
fn a_story_is_kept_if_only_its_last_record_causes_an_output() {
    let report = check("flags", &[PAYMENT], &["--only=kill", "--pairs=0", "--fail-fast"], 1);
    assert_has(&report, &["gets 3 records", "✗ ledger", "bank/flags"]);
}

#[test]
#[ignore = "needs Python"]
fn a_total_after_a_dead_letter_is_unknown_until_it_is_masked() {
    let permit = "--set=contract.ledger.permit.'topic unchecked'.reason='on call replays them'";
    let flags = ["--only=error", "--pairs=0", "--fail-fast", permit];
    let report = check("diverts", &[PAYMENT], &flags, 1);
    assert_has(&report, &["unknown whether ledger loses nothing", "was diverted"]);
    let mask = "--set=contract.ledger.mask.'POST bank/balances'=['balance']";
    check("diverts", &[PAYMENT], &[&flags[..], &[mask]].concat(), 0);
}

#[test]
#[ignore = "needs Python"]
fn a_key_recurs_if_its_order_is_required() {
    let flags = ["--expect=ordered", "--only=error", "--pairs=0", "--fail-fast"];
    assert_has(
        &check("postpones", &[DEPOSIT], &flags, 1),
        &["gets 3 records", "✗ ledger reorders a key"],
    );
}

#[test]
#[ignore = "needs Python"]
fn an_entity_returns_after_its_removal() {
    let samples = [DEPOSIT, r#"{"account": "ACC-10482"}"#];
    let report = check("mirrors", &samples, &["--write=found.toml"], 0);
    assert_has(&report, &["gets its first record again", "input#5"]);
}

#[test]
#[ignore = "needs Python"]
fn a_program_without_state_gets_no_story() {
    let report = check("copies", &[PAYMENT], &["--write=found.toml"], 0);
    assert!(report.contains("ids.input = ") && !report.contains("input#2"), "{report}");
}
