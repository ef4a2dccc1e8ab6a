//! `retrial check` judges several groups, several services, and stories that span topics or members. The programs are in
//! `fixtures/outputs/systems.go`.

use std::fs;

use crate::{
    clients::environment::python,
    discovery::{Project, assert_has},
    outputs::{Case, assert_passes_once_saved},
};

const ORDER: &str = r#"{"topic": "orders", "key": "ORD-10482", "payload": {"id": "ORD-10482"}}"#;

const REQUEST: &str = r#"POST http://localhost:8000/ {"id": "CLK-52077", "customer": "CUS-31906"}"#;

fn with_samples(name: &'static str, samples: &[&str]) -> Case {
    let case = Case::new(name);
    fs::write(case.directory.join("samples.jsonl"), samples.join("\n")).unwrap();
    case
}

/// Requires that the correct twin passes under this fault, and returns the report on the wrong one.
fn twins(case: &Case, fault: &str) -> String {
    let options = format!("--records samples.jsonl --only {fault} --fail-fast");
    assert_passes_once_saved(&case.check(&options, &[0, 1]));
    case.check(&format!("{options} --env BUG=yes"), &[1])
}

#[test]
#[ignore = "needs Go"]
fn each_group_of_a_process_is_fed_and_judged() {
    let case = with_samples(
        "two-groups",
        &[ORDER, r#"{"topic": "signups", "payload": {"id": "USR-55102"}}"#],
    );
    assert_has(
        &twins(&case, "error"),
        &["loses work (skipped-after-error)", "welcome never applied signups-"],
    );
}

#[test]
#[ignore = "needs Go"]
fn a_repetition_with_a_new_id_is_a_duplicate_from_end_to_end() {
    let case = with_samples("two-services", &[ORDER]);
    let compose =
        "services: {charger: {build: ., command: ./service charger sesame}, checkout: {build: .}}";
    fs::write(
        case.directory.join("Dockerfile"),
        "FROM scratch\nCMD [\"./service\", \\\n \"checkout\"]\n",
    )
    .unwrap();
    fs::write(case.directory.join("compose.yaml"), compose).unwrap();
    let discover = "check --compose compose.yaml --records samples.jsonl --expect exactly-once --expect topic*=at-least-once";
    let (env, faults) = ("--env CASE=two-services", "--only kill --pairs 0 --fail-fast");
    let report = case.retrial(&format!("{discover} {env} {faults} --env BUG=yes"), &[1]);
    assert_has(&report, &["✗ charger duplicates work (repeated-upstream)"]);
    case.retrial(&format!("{discover} {env} --write shop.toml"), &[0]);
    assert!(!fs::read_to_string(case.directory.join("shop.toml")).unwrap().contains("sesame"));
    let report = case.retrial(&format!("check shop.toml {env} {faults}"), &[0]);
    assert_has(&report, &["! checkout duplicates work", "api/charges/*: exactly once"]);
}

#[test]
#[ignore = "needs Go and Redis"]
fn a_payment_may_be_read_before_its_order_unless_the_contract_rules_that_out() {
    let case = with_samples("join", &[ORDER, &ORDER.replace("orders", "payments")]);
    assert_has(&twins(&case, "lag"), &["One story", "✗ worker loses work (overtook-predecessor)"]);
    let waiver =
        r#"--set contract.worker.waive."lag\u0020of\u0020orders"='a-payment-needs-the-order'"#;
    let options = format!("--records samples.jsonl --only lag,kill --env BUG=yes {waiver}");
    assert_passes_once_saved(&case.check(&options, &[0, 1]));
}

#[test]
#[ignore = "needs Go and Redis"]
fn a_cache_is_stale_when_its_partition_returns() {
    let sample = r#"{"topic": "orders", "key": "CUS-31906", "payload": {"id": "ORD-10482", "customer": "CUS-31906"}}"#;
    assert_has(
        &twins(&with_samples("cache", &[sample]), "handover"),
        &["✗ worker loses work", "redis count:*"],
    );
}

#[test]
#[ignore = "needs Go"]
fn an_output_of_a_timer_is_judged_or_asked_about() {
    let report = twins(&with_samples("reminder", &[ORDER]), "terminate");
    assert_has(&report, &["by about 2m", "✗ worker loses work", "api/reminders: lost"]);
    let report = with_samples("late-reminder", &[ORDER])
        .check("--records samples.jsonl --only unavailable", &[1]);
    assert_has(&report, &["within = "]);
}

#[test]
#[ignore = "needs Go"]
fn a_service_owes_the_records_that_another_has_sent_without_an_acknowledgement() {
    let case = Case::new("unacknowledged");
    let check = |bug, code| {
        let services = ["--service=shop=./service shop", "--service=notifier=./service notifier"];
        let work = ["check", "--request", REQUEST, "--line=notified {record}"];
        let flags =
            ["--env=CASE=unacknowledged", bug, "--only=terminate", "--pairs=0", "--fail-fast"];
        case.run(&[&work[..], &services, &flags].concat(), &[code])
    };
    assert_has(&check("--env=BUG=no", 0), &["✓ notifier loses nothing"]);
    assert_has(&check("--env=BUG=yes", 1), &["✗ notifier loses work"]);
}

#[test]
#[ignore = "needs Go"]
fn a_dead_letter_fails_too_and_only_the_service_that_drops_it_is_named() {
    let case = Case::new("dead-letter-fails");
    let check = |flags: &[&str]| {
        let services = ["--service=shop=./service shop", "--service=billing=./service billing"];
        let common = ["check", "--request", REQUEST, "--env=CASE=dead-letter-fails"];
        case.run(&[&common[..], &services, flags].concat(), &[1])
    };
    let report = check(&["--only=terminate,reject-records", "--pairs=3"]);
    assert_has(&report, &["✗ billing loses work"]);
    assert!(!report.contains("shop loses work"), "{report}");
    assert_has(
        &check(&["--only=reject-records", "--env=BUG=yes", "--fail-fast"]),
        &["✗ shop loses work"],
    );
    // An accepted finding of the consumer could hide one of the web service.
    let services = ["--service=shop=./service shop", "--service=billing=./service billing"];
    let write = [
        "check",
        "--request",
        REQUEST,
        "--env=CASE=dead-letter-fails",
        "--write=saved.scenario.toml",
    ];
    case.run(&[&write[..], &services].concat(), &[0]);
    let file = case.directory.join("saved.scenario.toml");
    let accept = "[[accept]]\nfinding = 'billing loses work (record-too-large)'\nreason = 'known'";
    fs::write(&file, format!("{}\n{accept}", fs::read_to_string(&file).unwrap())).unwrap();
    let saved = [
        "check",
        "saved.scenario.toml",
        "--env=CASE=dead-letter-fails",
        "--only=terminate,reject-records",
        "--pairs=3",
    ];
    assert_has(&case.run(&saved, &[1]), &["✗ shop loses work"]);
}

/// Like [`twins`], for a web service.
fn web_twins(name: &'static str, options: &str) -> String {
    let case = Case::new(name);
    let check = |bug: &str, codes| {
        let rest = format!(
            "--pairs 0 --fail-fast --env CASE={name} --env BUG={bug} {options} -- ./service"
        );
        case.run(&[vec!["check", "--request", REQUEST], rest.split(' ').collect()].concat(), codes)
    };
    assert_passes_once_saved(&check("no", &[0, 1]));
    check("yes", &[1])
}

#[test]
#[ignore = "needs Go and Redis"]
fn requests_have_stories() {
    assert_has(&web_twins("clicks", "--only leader-move --expect ordered"), &["(key-not-kept)"]);
    assert_has(
        &web_twins("visits", "--only kill"),
        &["Each customer of --request gets 3", "loses work"],
    );
}

#[test]
#[ignore = "needs Go and Redis"]
fn an_entity_need_not_be_the_key() {
    let event = |id, status| {
        format!(
            r#"{{"topic": "orders", "key": "{id}", "payload": {{"id": "{id}", "customer": "CUS-31906", "status": "{status}"}}}}"#
        )
    };
    let (first, second) = (event("EVT-10482", "begun"), event("EVT-10483", "done"));
    assert_has(
        &twins(&with_samples("spread", &[&first]), "rebalance"),
        &["Each customer", "✗ worker loses work"],
    );
    assert_has(
        &twins(&with_samples("status", &[&first, &second]), "lag"),
        &["One story", "✗ worker writes a wrong value (stale-value)"],
    );
}

#[test]
#[ignore = "needs Go"]
fn a_stop_at_a_bad_record_excuses_no_work_that_was_committed() {
    for (name, reason) in [("one-stops", "one of two groups"), ("crash-loop", "in a crash loop")] {
        let report =
            with_samples(name, &[ORDER]).check("--records samples.jsonl --only malformed", &[1]);
        assert_has(
            &Vec::from_iter(report.split_whitespace()).join(" "),
            &["unknown whether", reason],
        );
    }
}

#[test]
#[ignore = "needs Python, PostgreSQL and MariaDB"]
fn a_service_that_only_updates_gets_copies_of_its_rows() {
    let schema = "create table orders (number int primary key, id varchar(9) unique, token varchar(20) unique);
        create table items (order_id varchar(9) references orders (id), line int, is_paid boolean, primary key (order_id, line));
        insert into orders values (1, 'ORD-10482', 'a');
        insert into items values ('ORD-10482', 1, false), ('ORD-10482', 2, false);";
    let project = Project::new(&[
        ("main.py", include_str!("fixtures/programs/updates.py")),
        ("schema.sql", schema),
        ("samples.jsonl", ORDER),
    ]);
    let setup = format!("--setup={} main.py schema.sql", python().display());
    for (driver, rows) in [
        ("--env=DRIVER=psycopg", &*setup),
        ("--env=DRIVER=mysql.connector", "--migrations=schema.sql"),
    ] {
        let report = project
            .check(0, &[driver, rows, "--records=samples.jsonl", "--only=error", "--pairs=0"]);
        assert_has(&report, &["The rows of ORD-10482 are copied", "table items: "]);
        assert!(!report.contains("needs a trial of its own"), "{report}");
    }
}

#[test]
#[ignore = "needs Go"]
fn each_kind_of_event_from_another_service_owes_its_own_outputs() {
    let samples = [(1, "paid"), (2, "cancelled"), (3, "draft")].map(|(number, status)| {
        format!(r#"{{"topic": "orders", "payload": {{"id": "ORD-1048{number}", "status": "{status}"}}}}"#)
    });
    let case = with_samples("router", &samples.each_ref().map(String::as_str));
    let check = |flags: &[&str], code| {
        let services = [
            "check",
            "--service=checkout=./service checkout",
            "--service=charger=./service charger",
        ];
        let common = ["--records=samples.jsonl", "--env=CASE=router", "--only=error", "--pairs=0"];
        case.run(&[&services[..], &common, flags].concat(), &[code])
    };
    let drafts = "sample topic charges with value.status=draft";
    assert_has(
        &check(&["--env=BUG=yes"], 1),
        &["✗ charger loses work", "api/refunds: lost", drafts],
    );
    let report = check(&[&format!("--expect={drafts}=best-effort"), "--only=malformed"], 0);
    assert_has(&report, &["· charger gets past a bad record", "no bad record has reached it"]);
}
