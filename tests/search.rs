//! `retrial check` finds bugs that need one part of its space, and passes their fixed twins. The programs are in
//! `fixtures/outputs/search.go`.

use crate::outputs::{Case, assert_passes_once_saved};

/// Requires that only the wrong twin gets this line, and that its finding fails until the bug is fixed. Returns its report.
fn twins(name: &'static str, options: &str, line: &str) -> String {
    let case = Case::new(name);
    let right = case.check(options, &[0, 1]);
    assert_passes_once_saved(&right);
    assert!(!right.contains(line), "{right}");
    let wrong = case.check(
        &format!("{options} --fail-fast --out out --env BUG=yes"),
        &[i32::from(line.starts_with('✗'))],
    );
    let file =
        wrong.split_once(line).and_then(|it| it.1.split_once("retrial run ")?.1.lines().next());
    let file = file.unwrap_or_else(|| panic!("{wrong}"));
    // Other seeds stand for an unrelated edit.
    case.retrial(&format!("run {file} --set run.seed=1000"), &[1]);
    case.retrial(&format!("run {file} --set groups.worker.env.BUG=no --set run.trials=1"), &[0]);
    wrong
}

const LOSES: &str = "✗ worker loses work";

#[test]
#[ignore = "needs Go"]
fn no_retry_count_outlasts_an_outage() {
    let report = twins("many-retries", "--only unavailable", LOSES);
    assert!(report.contains("until the program gives up"), "{report}");
}

#[test]
#[ignore = "needs Go"]
fn a_record_may_be_dropped_after_a_permanent_rejection_but_not_after_throttling() {
    twins("client-errors", "--only throttle,reject", LOSES);
}

#[test]
#[ignore = "needs Go"]
fn a_rejected_call_is_excused_once_if_it_is_a_hand_written_effect_too() {
    let (case, env) = (Case::new("rejected-effect"), "--env CASE=client-errors");
    case.retrial(&format!("check {env} --write s.toml -- ./service"), &[0]);
    let file = case.directory.join("s.toml");
    let effect = "[groups.worker]\neffect = { call = 'POST http://api/charges' }\n";
    let text = std::fs::read_to_string(&file).unwrap().replace("[groups.worker]\n", effect);
    std::fs::write(file, text).unwrap();
    let report = case.retrial(&format!("check s.toml {env} --only reject --pairs 0"), &[0]);
    assert!(report.contains("For each record it calls"), "{report}");
    let (_, outputs) = report.split_once("Outputs of worker").unwrap();
    assert_eq!(outputs.matches("api/charges:").count(), 1, "{report}");
}

#[test]
#[ignore = "needs Go"]
fn a_swallowed_delivery_error_is_a_loss() {
    twins("delivery-error", "--only reject-records", LOSES);
}

#[test]
#[ignore = "needs Go"]
fn a_malformed_record_is_in_the_middle_of_a_batch() {
    twins("rest-of-batch", "--only malformed", LOSES);
}

#[test]
#[ignore = "needs Go"]
fn a_crash_loop_at_a_tombstone_is_reported() {
    twins("nil-value", "--only tombstone,missing-key", "! worker stops at a null key or value");
}

#[test]
#[ignore = "needs Go"]
fn transactions_leave_gaps_in_the_offsets() {
    twins("next-offset", "--only transactions,compaction", "✗ worker stalls");
}

#[test]
#[ignore = "needs Go"]
fn the_records_of_a_backlog_are_owed() {
    twins("old-records", "--only backlog,hot-key,large-record,duplicate", LOSES);
}

#[test]
#[ignore = "needs Go"]
fn a_member_that_never_works_again_stalls_although_another_takes_over() {
    twins("gives-up-alive", "--only reset", "✗ worker stalls in one process");
}

#[test]
#[ignore = "needs Go"]
fn a_loss_does_not_hide_a_member_that_never_works_again() {
    let case = Case::new("skips-and-hangs");
    for (options, hangs) in [("--only reset", false), ("--only reset --env BUG=yes", true)] {
        let report = case.check(options, &[1]);
        assert!(report.contains(LOSES), "{report}");
        assert_eq!(report.contains("✗ worker stalls in one process"), hangs, "{report}");
    }
}

#[test]
#[ignore = "needs Go"]
fn one_cause_is_accepted_under_one_fault_and_fails_under_another() {
    let case = Case::new("accepted");
    let env = "--env CASE=skips-and-hangs";
    case.retrial(&format!("check {env} --write known.toml -- ./service"), &[0]);
    let check = format!("check known.toml {env} --pairs 0 --out out --only error");
    case.retrial(&check, &[1]);
    let read = |name| std::fs::read_to_string(case.directory.join(name)).unwrap();
    let known = read("known.toml") + &read("out/accept.toml");
    std::fs::write(case.directory.join("known.toml"), known).unwrap();
    case.retrial(&format!("{check},unavailable"), &[1]);
    let report: serde_json::Value = serde_json::from_str(&read("out/report.json")).unwrap();
    let findings = report["findings"].as_array().unwrap();
    let old = findings.iter().find(|it| it["severity"] == "accepted").unwrap();
    let is_new =
        |it: &serde_json::Value| it["severity"] == "failure" && it["title"] == old["title"];
    assert!(findings.iter().any(is_new), "{report}");
}

#[test]
#[ignore = "needs Go"]
fn a_second_fault_reaches_the_error_path() {
    let options =
        "--only unavailable --set contract.worker.permit.'*backup/charges'.reason='spare'";
    let report = twins("unchecked-fallback", options, LOSES);
    assert!(report.contains("backup/charges"), "{report}");
}

#[test]
#[ignore = "needs Go"]
fn fresh_input_does_not_overwrite_a_loss_in_a_keyed_store() {
    twins("last-value", "--only error", LOSES);
}

#[test]
#[ignore = "needs Go"]
fn a_service_that_refuses_all_further_requests_stalls() {
    let case = Case::new("never-recovers");
    let check =
        "check callers.scenario.toml --only error --set servers.shop.env.CASE=never-recovers";
    case.retrial(check, &[0]);
    let report = case.retrial(&format!("{check} --set servers.shop.env.BUG=yes"), &[1]);
    assert!(report.contains("✗ shop stalls"), "{report}");
}

#[test]
#[ignore = "needs Go"]
fn the_error_handling_of_every_sample_is_reached() {
    twins("rare-branch", r#"--only flaky --records {"id":"order-{i}","status":"s{i%10}"}"#, LOSES);
}

#[test]
#[ignore = "needs Go"]
fn an_error_hits_each_call_of_a_record_to_one_endpoint() {
    twins("last-of-four-calls", "--only error", LOSES);
}

#[test]
#[ignore = "needs Go"]
fn an_unexpected_output_is_no_allowed_duplicate() {
    let report = twins("refund-after-retry", "--only error", "✗ worker writes a wrong value");
    assert!(report.contains("value.refund=") && !report.contains("duplicates work"), "{report}");
}

#[test]
#[ignore = "needs Go"]
fn the_fault_that_left_the_work_behind_is_blamed_and_not_the_one_during_which_it_is_repeated() {
    let report = twins("late-sweeper", "--only error,leader-stop", "! worker duplicates work");
    assert!(
        report.contains("under   an error response;") && !report.contains("a leader shutdown"),
        "{report}"
    );
    assert_eq!(report.matches("wrote to POST api/charges").count(), 2, "{report}");
    assert!(report.contains(" committed past ") && !report.contains('→'), "{report}");
}

#[test]
#[ignore = "needs Go"]
fn duplicates_at_an_orderly_stop_are_a_finding_apart_from_those_at_a_crash() {
    let orderly = "! worker duplicates work (reprocessed-after-handover)\n    under   SIGTERM;";
    let report = twins("exits-uncommitted", "--only kill,terminate", orderly);
    assert!(report.contains("(reprocessed-after-restart)\n    under   SIGKILL;"), "{report}");
    assert!(report.contains("Finish and commit the work"), "{report}");
}
