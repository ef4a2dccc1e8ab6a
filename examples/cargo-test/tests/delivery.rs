//! Runs the package's own binary under faults. `retrial` must be in `PATH`.

use retrial_harness::{Check, Scenario};

const BILLING: &str = env!("CARGO_BIN_EXE_billing");

#[test]
fn nobody_is_charged_twice() {
    // Without these flags it tries every fault.
    let check = Check::program([BILLING]).args(["--only", "kill", "--pairs", "0"]);
    insta::assert_snapshot!(check.exactly_once().assert_passes().summary(), @"
    PASS
    billing -> POST payments/charges: exactly once
    ");
}

#[test]
fn billing_survives_a_crash() {
    Scenario::new("tests/crash.scenario.toml", 1..=3).binary(BILLING).assert_passes();
}

/// This shows that the scenario can detect the bug.
#[test]
fn a_service_that_ignores_the_key_charges_twice() {
    let report = Scenario::new("tests/crash.scenario.toml", 1..=1)
        .binary(BILLING)
        .args(["--set", "services.payments.idempotency-key=Another-Header"])
        .assert_fails();
    insta::assert_snapshot!(report.summary(), @"
    FAIL crash (base)
      not met: effect-exactly-once of billing holds
    ");
}
