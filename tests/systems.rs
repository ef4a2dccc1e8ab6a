//! `retrial check` judges several groups, several services, and stories that span topics or members. The programs are in
//! `fixtures/outputs/systems.go`.

use std::fs;

use crate::{discovery::assert_has, outputs::Case};

const ORDER: &str = r#"{"topic": "orders", "key": "ORD-10482", "payload": {"id": "ORD-10482"}}"#;

fn with_samples(name: &'static str, samples: &[&str]) -> Case {
    let case = Case::new(name);
    fs::write(case.directory.join("samples.jsonl"), samples.join("\n")).unwrap();
    case
}

/// Requires that the correct twin passes under this fault, and returns the report on the wrong one.
fn twins(case: &Case, fault: &str) -> String {
    let options = format!("--records samples.jsonl --only {fault} --fail-fast");
    case.check(&options, &[0]);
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
    let compose = "services: {charger: {build: ., command: ./service charger}, checkout: {build: ., command: [./service, checkout]}}";
    fs::write(case.directory.join("compose.yaml"), compose).unwrap();
    let discover = "check --compose compose.yaml --records samples.jsonl --expect exactly-once --output topic*=at-least-once";
    let (env, faults) = ("--env CASE=two-services", "--only kill --pairs 0 --fail-fast");
    let report = case.retrial(&format!("{discover} {env} {faults} --env BUG=yes"), &[1]);
    assert_has(&report, &["✗ charger duplicates work (repeated-upstream)"]);
    case.retrial(&format!("{discover} {env} --write shop.toml"), &[0]);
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
    case.check(&format!("--records samples.jsonl --only lag,kill --env BUG=yes {waiver}"), &[0]);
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
