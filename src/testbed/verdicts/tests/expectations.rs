//! Tests that expectations are met exactly or not at all, and that facts are counted.

use retrial_plan::{
    Cause, Comparison, Expectation, ExpectedVerdict, FactKind, Guarantee, Plan, Tolerance,
};
use serde_json::json;

use super::history_of;
use crate::{ExpectationResult, check_expectations};

const LOST: &str = "
    shop acks 0..3
    billing/1 joins 1 orders-0
    billing/1 starts 0 reset-to-earliest
    billing/1 polls 0..3
    billing/1 commits 4
    billing/1 processes 0 1
    billing/1 errs CommitFailedException
    billing/1 crashes
    shop retries orders-0
    b1 generation 2 billing/1=orders-0 billing/2=
    log 0..3 orders-1@
    left committed 4";

fn plan(expectation: Expectation) -> Plan {
    let plan = json!({ "title": "drawn", "cluster": { "brokers": 1, "controllers": 1 } });
    let plan: Plan = serde_json::from_value(plan).unwrap();
    Plan { expectations: vec![expectation], ..plan }
}

fn fact(fact: FactKind, of: &str, name: Option<&str>) -> Expectation {
    let fact = json!({ "fact": fact, "of": of, "name": name, "is": ">= 0" });
    serde_json::from_value(json!({ "fact": fact })).unwrap()
}

fn result_of(expectation: Expectation) -> ExpectationResult {
    check_expectations(&plan(expectation), &history_of(LOST)).remove(0)
}

/// True if at-least-once of billing is as expected. `None` expects nothing.
fn expect(
    verdict: ExpectedVerdict,
    records: Option<&[&str]>,
    count: Option<Comparison>,
    causes: &[Cause],
) -> bool {
    let records =
        records.map(|records| records.iter().map(|record| record.parse().unwrap()).collect());
    let result = result_of(Expectation::Guarantee {
        output: None,
        except: Vec::new(),
        guarantee: Guarantee::ProcessedAtLeastOnce,
        of: "billing".into(),
        verdict,
        records,
        count,
        causes: causes.to_vec(),
        over: Tolerance::EverySeed,
        say: None,
    });
    assert_eq!(result.actual, "violated: orders-0@2..3 (committed-before-processing)");
    result.met
}

#[test]
fn a_violation_is_as_expected_only_with_its_records_count_and_cause() {
    use ExpectedVerdict::{Holds, Violated};
    assert!(expect(Violated, None, None, &[]));
    assert!(!expect(Holds, None, None, &[]));
    assert!(expect(Violated, Some(&["orders-0@3", "orders-0@2"]), None, &[]));
    assert!(!expect(Violated, Some(&["orders-0@2"]), None, &[]));
    assert!(!expect(Violated, Some(&["orders-0@1", "orders-0@2", "orders-0@3"]), None, &[]));
    assert!(expect(Violated, None, Some(Comparison::Equal(2)), &[]));
    assert!(!expect(Violated, None, Some(Comparison::AtMost(1)), &[]));
    assert!(expect(Violated, None, None, &[Cause::CommittedBeforeProcessing]));
    assert!(!expect(Violated, None, None, &[Cause::HandedOff]));
    assert!(!expect(Violated, None, None, &[Cause::CommittedBeforeProcessing, Cause::HandedOff]));
}

#[test]
fn a_guarantee_that_broke_for_two_reasons_is_expected_with_both() {
    let history = history_of(
        "
        shop acks 0..3
        billing/1 joins 1 orders-0
        billing/1 starts 0 reset-to-earliest
        billing/1 polls 0..1
        billing/1 fails-on 0
        billing/1 processes 1
        billing/1 polls 2..3
        billing/1 commits 4
        billing/1 crashes
        billing/1 starts 4 committed
        log 0..3",
    );
    let is_met = |causes: serde_json::Value| {
        let expected = json!({ "guarantee": {
            "guarantee": "processed-at-least-once",
            "of": "billing",
            "verdict": "violated",
            "cause": causes,
        } });
        check_expectations(&plan(serde_json::from_value(expected).unwrap()), &history).remove(0).met
    };
    assert!(is_met(json!(["skipped-after-error", "committed-before-processing"])));
    assert!(is_met(json!([])));
    assert!(!is_met(json!(["skipped-after-error"])));
    assert!(!is_met(json!(["skipped-after-error", "committed-before-processing", "no-member"])));
}

#[test]
fn facts_are_counted() {
    let fact = |kind, of: &str, name: Option<&str>| result_of(fact(kind, of, name)).actual;
    let table = [
        (FactKind::Partitions, "orders", "2"),
        (FactKind::LogStart, "orders-0", "0"),
        (FactKind::LogEnd, "orders-0", "4"),
        (FactKind::Committed, "billing orders-0", "4"),
        (FactKind::Lag, "billing orders-0", "0"),
        (FactKind::Generation, "billing", "2"),
        (FactKind::Rebalances, "billing", "1"),
        (FactKind::Records, "orders", "4"),
        (FactKind::Records, "orders-1", "0"),
        (FactKind::Acked, "shop", "4"),
        (FactKind::Delivered, "billing", "4"),
        (FactKind::Delivered, "billing/1", "4"),
        (FactKind::Processed, "billing", "2"),
        (FactKind::IdleMembers, "billing", "1"),
        (FactKind::Owner, "billing orders-0", "1"),
        (FactKind::Owner, "billing orders-1", "0"),
        (FactKind::Owned, "billing/1", "1"),
        (FactKind::Owned, "billing/2", "0"),
        (FactKind::Batches, "orders", "0"),
        (FactKind::Deduplicated, "orders", "0"),
        (FactKind::Retries, "shop", "1"),
        (FactKind::LogEnd, "orders-7", "the log of orders-7 was not read back"),
    ];
    for (kind, of, value) in table {
        assert_eq!(fact(kind, of, None), value, "{kind:?} of {of}");
    }
    assert_eq!(fact(FactKind::Retries, "shop", Some("NetworkException")), "1");
    assert_eq!(fact(FactKind::Retries, "shop", Some("TimeoutException")), "0");
    assert_eq!(fact(FactKind::Error, "billing/1", Some("CommitFailedException")), "1");
    assert_eq!(fact(FactKind::Error, "billing", Some("TimeoutException")), "0");
}

#[test]
fn facts_of_leadership_come_from_the_controllers_events() {
    let fact = |kind, of: &str, lines: &str| {
        check_expectations(&plan(fact(kind, of, None)), &history_of(lines)).remove(0).actual
    };
    let begun = "
        c makes b1,b2,b3
        b1 leads 0@0
        b1 writes 0..4 0
        b1 shows 3";
    let moved = &format!(
        "{begun}
        c shrinks b2,b3
        c elects b2
        c assigns b4,b2"
    );
    let table = [
        (FactKind::Leader, "orders-0", "1", "2"),
        (FactKind::Epoch, "orders-0", "0", "1"),
        (FactKind::Isr, "orders-0", "3", "2"),
        (FactKind::Hw, "orders-0", "3", "0"),
        (FactKind::Elections, "orders", "0", "1"),
        (FactKind::Leads, "b1", "1", "0"),
        (FactKind::Leads, "b2", "0", "1"),
        (FactKind::Replicas, "b3", "1", "0"),
        (FactKind::Replicas, "b4", "0", "1"),
    ];
    for (kind, of, at_first, then) in table {
        assert_eq!(fact(kind, of, begun), at_first, "{kind:?} of {of}");
        assert_eq!(fact(kind, of, moved), then, "{kind:?} of {of}, moved");
    }
    assert_eq!(fact(FactKind::Leader, "orders-0", &format!("{begun}\n c elects nobody")), "-1");
    // A leader that stays leader in a new epoch was not elected.
    let on = format!("{begun}\n c elects b1");
    assert_eq!(fact(FactKind::Elections, "orders", &on), "0");
    let metadata = format!("{begun}\n c makes M b1,b2");
    assert_eq!(fact(FactKind::Leads, "b1", &metadata), "1");
    let deleted = format!("{begun}\n c deletes orders");
    assert_eq!(fact(FactKind::Leads, "b1", &deleted), "0");
    assert_eq!(fact(FactKind::Replicas, "b3", &deleted), "0");
    let follower = format!("{moved}\n b2 leads 1@5\n b2 shows 4\n b1 shows 2");
    assert_eq!(fact(FactKind::Hw, "orders-0", &follower), "4");
}
