//! The tests of another project, which `mod.rs` builds and runs.

use std::panic::{UnwindSafe, catch_unwind};

use retrial_harness::report::{Conclusion, Severity};
use retrial_harness::{Check, Expectation, Scenario, ScenarioReport, Variant, scenario};

const FILE: &str = "billing.scenario.toml";

fn variant(id: &str) -> Scenario {
    Scenario::new(FILE, 4..=5).args(["--variant", id])
}

fn check() -> Check {
    Check::scenario(FILE).args(["--only", "kill", "--pairs", "0"]).seed(9)
}

#[track_caller]
fn assert_panics<T>(test: impl FnOnce() -> T + UnwindSafe, parts: &[&str]) {
    let panic = catch_unwind(|| drop(test())).expect_err("it passed");
    let message = panic.downcast::<String>().unwrap();
    parts.iter().for_each(|part| assert!(message.contains(part), "{part}\n{message}"));
}

#[test]
fn the_fix_passes() {
    let summary = variant("fixed").assert_passes().summary();
    assert_eq!(summary, "PASS billing (fixed)\n  met: processed-at-most-once of billing holds");
    assert_panics(|| variant("fixed").assert_fails(), &["expected an unmet expectation"]);
}

#[test]
fn the_bug_fails_with_its_evidence_and_seed() {
    assert_panics(|| variant("twice").assert_passes(), &["billing/1 crashed", "RETRIAL_SEED=4 "]);
    let ScenarioReport { variants, .. } = variant("twice").assert_fails();
    assert!(matches!(variants[..], [Variant { passed: false, runs: 2, seed: Some(4), .. }]));
    assert!(matches!(variants[0].expectations[..], [Expectation { met: false, .. }]));
}

#[test]
fn a_check_has_typed_results() {
    assert_eq!(check().assert_passes().result, Conclusion::Pass);
    let report = check().exactly_once().assert_fails();
    assert_eq!((report.seed, report.findings[0].severity), (9, Severity::Failure));
    assert!(report.summary().contains("\nfailure: billing duplicates work"));
    let parts = [&report.findings[0].evidence[0], "RETRIAL_SEED=9 "];
    assert_panics(|| check().exactly_once().assert_passes(), &parts);
    assert_panics(|| check().assert_fails(), &["expected a violation"]);
}

#[test]
fn what_tests_nothing_fails() {
    assert_panics(|| variant("base").assert_passes(), &["no [[expect]]", "billing/1 crashed"]);
    assert_panics(|| variant("base").assert_fails(), &["no [[expect]]"]);
    assert_panics(|| scenario(FILE, 2..=1), &["the range is empty"]);
    assert_panics(|| variant("fixed"), &["shop.rs", "never run"]);
    assert_panics(check, &["shop.rs", "never run"]);
    assert_panics(|| variant("fixed").binary("absent"), &["absent does not exist"]);
    assert_panics(|| variant("twice").args(["--set", "run.sed=1"]).assert_fails(), &["`sed`"]);
    assert_panics(|| Check::scenario("absent.toml").assert_fails(), &["absent.toml"]);
}

#[test]
#[ignore = "fails"]
fn a_failing_scenario() {
    variant("twice").assert_passes();
}

#[test]
#[ignore = "fails"]
fn a_failing_check() {
    check().exactly_once().assert_passes();
}
