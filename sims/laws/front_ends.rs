//! Tests law 10 of `docs/verdicts.md`: all front ends give one result. It also tests what law 7 says about sweeps.

use std::{fs, path::Path, process::Command, thread};

use retrial::Sim;

use super::pipelines::{self, Defect};

/// An expectation that every generated plan meets.
const MET: &str =
    "[[expect]]\nguarantee = 'acked-records-survive'\nof = 'audit'\nverdict = 'holds'\n";

/// Returns a generated plan without a poison record, and with a fault that is sure to meet work.
fn sound_plan(seed: u64) -> String {
    pipelines::generate(seed).replace("app.fails-on", "# app.fails-on")
        + "[[step]]\nwhen = 'sent'\nof = 'shop'\ndo = 'pause'\nnode = 'shop'\nfor = '100ms'\n"
}

/// Returns the exit code and the output of `retrial run`.
fn run(directory: &Path, arguments: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_retrial_core"));
    command.current_dir(directory).env("NO_COLOR", "1").args(["run", "a.scenario.toml"]);
    let output = command.args(arguments).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Asserts that each front end passes the scenario on the seeds 1 and 2, or fails it with this message.
#[track_caller]
fn assert_one_result(scenario: &str, failure: Option<&str>) {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let scenario = scenario.replacen("scenario = 1", "scenario = 1\nrun.trials = 2", 1);
    fs::write(directory.join("a.scenario.toml"), &scenario).unwrap();
    let (code, terminal) = run(directory, &["--junit", "junit.xml", "--html", "page.html"]);
    let (json_code, json) = run(directory, &["--json"]);
    let (sweep_code, sweep) = run(directory, &["--seeds", "1..=2"]);
    let [junit, page] =
        ["junit.xml", "page.html"].map(|file| fs::read_to_string(directory.join(file)).unwrap());
    let sim = Sim::from_toml(&scenario);
    // Without a name, its thread has no regression file.
    let library = thread::spawn(move || sim.check(1..=2)).join();
    let library = library.err().map(|panic| *panic.downcast::<String>().unwrap());
    assert_eq!([json_code, sweep_code], [code; 2], "{terminal}");
    let fails = [
        ("exit code", code != 0),
        ("terminal", !terminal.contains("PASS")),
        ("sweep", !sweep.contains("PASS")),
        ("JSON", json.contains("\"passed\":false")),
        ("JUnit", junit.contains("<failure")),
        ("page", page.contains("\"passed\":false")),
        ("library", library.is_some()),
    ];
    for (front_end, fails) in fails {
        assert_eq!(fails, failure.is_some(), "{front_end}\n{terminal}\n{library:?}\n{scenario}");
    }
    let Some(message) = failure else { return };
    for text in [&terminal, &json, &sweep, &junit, &page, &library.unwrap()] {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains(message), "no `{message}` in:\n{text:.3000}");
    }
}

#[test]
fn a_plan_without_a_defect_passes_everywhere() {
    for seed in retrial::seeds(0..2).take(2) {
        assert_one_result(&(sound_plan(seed) + MET), None);
    }
}

#[test]
fn each_defect_fails_everywhere() {
    for (seed, defect) in (0..).zip(Defect::ALL) {
        let (tables, message) = defect.text();
        let message = message.trim_end_matches(['"', ' ', '=']);
        assert_one_result(&(sound_plan(seed) + &tables + MET), Some(message));
    }
}

#[test]
fn a_rate_that_is_not_met_fails_everywhere() {
    for over in ["rate >= 0.9", "some-seed"] {
        let never = MET.replace("'holds'", &format!("'violated'\nover = '{over}'"));
        let scenario = sound_plan(7) + &never;
        assert_one_result(&scenario, Some("on 0 of 2 seeds"));
    }
}

#[test]
fn a_sweep_whose_faults_meet_no_work_fails_everywhere_but_one_seed_repeats() {
    let generated = sound_plan(8);
    let (calm, _) = generated.split_once("[[step]]").unwrap();
    let late = "[[step]]\nat = '20s'\ndo = 'pause'\nnode = 'billing/1'\nfor = '1s'\n";
    let scenario = format!("{calm}{late}{MET}");
    assert_one_result(&scenario, Some("no fault met any work"));
    assert_one_result(
        &scenario.replacen("[cluster]", "run.faults-may-miss = true\n[cluster]", 1),
        None,
    );
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a.scenario.toml"), &scenario).unwrap();
    for arguments in [&["--seed", "2"][..], &["--seed", "2", "--json"]] {
        assert_eq!(run(directory.path(), arguments).0, 0);
    }
    Sim::from_toml(&scenario).check(2..=2);
}

#[test]
fn a_scenario_can_expect_a_rejection() {
    let (tables, _) = Defect::RejectedStep.text();
    let scenario = sound_plan(9) + &tables;
    let with = |error: &str| format!("{scenario}rejected = '{error}'\n{MET}");
    assert_one_result(&with("GroupIdNotFoundException"), None);
    assert_one_result(
        &with("GroupNotEmptyException"),
        Some("failed with GroupIdNotFoundException"),
    );
}
