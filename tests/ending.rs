//! When a trial with a real program ends, and what its history says about that.

use std::{fs, path::Path, process::Command, time::Duration};

use retrial_history::{ProgramEvent, TrialEvent};
use retrial_scenario::Scenario;
use retrial_trial::run_trial;
use retrial_verdicts::{Trial, TrialEnd};

use crate::clients::environment::python;

/// Runs `patient.py` in a mode.
fn run(mode: &str, pause: u32, changes: &[&str]) -> Trial {
    run_with("", mode, pause, changes)
}

/// As [`run`], with extra tables in the scenario.
fn run_with(tables: &str, mode: &str, pause: u32, changes: &[&str]) -> Trial {
    let python = python();
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/programs");
    let file = directory.join("patient.scenario.toml");
    let mut overrides = vec![
        format!("groups.billing.program=['{}', 'patient.py']", python.display()),
        format!("groups.billing.env.MODE={mode}"),
        format!("groups.billing.env.PAUSE='{pause}'"),
    ];
    overrides.extend(changes.iter().map(|change| (*change).to_owned()));
    let bytes = (fs::read_to_string(&file).unwrap() + tables).into_bytes();
    retrial_host::install();
    let scenario = Scenario::load_bytes("patient", &file.to_string_lossy(), &bytes, &overrides);
    run_trial(&scenario.unwrap_or_else(|problems| panic!("\n{problems}")).plan, None, 1)
}

fn charges(trial: &Trial) -> usize {
    let events = trial.history.events.iter();
    events.filter(|it| matches!(it.kind.program(), Some(ProgramEvent::Processed { .. }))).count()
}

/// Returns `idle` for an idle timeout, and the key and the reason of each cut-off.
fn endings(trial: &Trial) -> Vec<String> {
    let endings = trial.history.events.iter().filter_map(|event| match event.kind.trial()? {
        TrialEvent::IdleTimeout { .. } => Some("idle".to_owned()),
        TrialEvent::CutOff { key, what, .. } => Some(format!("{key}: {what}")),
        _ => None,
    });
    endings.collect()
}

#[test]
#[ignore = "needs Python"]
fn a_trial_waits_for_work_in_progress_and_no_longer() {
    // The mode, its pause, the number of charges, and the latest end in seconds.
    let table = [
        ("prompt", 0, 3, 20),
        ("late", 100, 3, 320),
        ("twice", 40, 4, 60),
        ("timer", 70, 4, 90),
        ("housekeeping", 70, 3, 20),
        ("telemetry", 45, 3, 70),
    ];
    for (mode, pause, expected, latest) in table {
        let trial = run(mode, pause, &[]);
        assert_eq!((&trial.end, charges(&trial)), (&TrialEnd::Finished, expected), "{mode}");
        assert_eq!(endings(&trial), [""; 0], "{mode}");
        assert!(
            trial.virtual_time < Duration::from_secs(latest),
            "{mode}: {:?}",
            trial.virtual_time
        );
    }
}

#[test]
#[ignore = "needs Python"]
fn only_a_program_that_could_still_act_is_cut_off() {
    let idle = ["run.idle-timeout=30s"];
    let table: [(&str, &[&str], &[&str]); 7] = [
        ("drops", &idle, &["idle"]),
        ("drops-and-holds", &idle, &["idle"]),
        ("holds", &idle, &["idle", "run.idle-timeout: it holds orders-0@2"]),
        ("late", &idle, &[]),
        ("calls", &idle, &["idle", "run.idle-timeout: it has waited for a response from payments"]),
        ("late", &["run.limit=40s"], &["run.limit: billing has received orders-0@2"]),
        ("late", &["run.end=20s", "run.heal=false"], &["run.end: billing has received orders-0@2"]),
    ];
    for (mode, changes, expected) in table {
        let trial = run(mode, 1000, changes);
        let endings = endings(&trial);
        assert_eq!(endings.len(), expected.len(), "{mode}: {endings:?}");
        let mut pairs = endings.iter().zip(expected);
        assert!(pairs.all(|(one, start)| one.starts_with(start)), "{mode}: {endings:?}");
    }
    // A sleep is awaited for an hour at most.
    let endings = endings(&run("late", 10_000, &idle));
    assert!(endings[1].starts_with("run.idle-timeout: one of its threads sleeps"), "{endings:?}");
}

#[test]
#[ignore = "needs Python"]
fn a_producer_is_cut_off_in_a_pause_but_not_while_it_idles() {
    let python = python();
    for (mode, is_cut_off) in [("sleeps", true), ("waits", true), ("idles", false)] {
        let program = format!("['{}', 'pausing.py', '{mode}']", python.display());
        let till = format!("[producers.till]\ntopic = 'orders'\nprogram = {program}\n");
        let trial = run_with(&till, "prompt", 0, &["run.idle-timeout=15s"]);
        let endings = endings(&trial);
        assert_eq!(
            endings.iter().any(|it| it.contains("sleeps")),
            is_cut_off,
            "{mode}: {endings:?}"
        );
    }
}

#[test]
#[ignore = "needs Python"]
fn a_retry_topic_that_is_not_assigned_yet_leaves_the_effects_uncertain() {
    let trial = run("forwards", 0, &["run.idle-timeout=15s"]);
    assert!(trial.history.events.iter().any(|event| {
        matches!(event.kind.program(), Some(ProgramEvent::Uncertain { reason, .. })
            if reason.contains("`retries`") && reason.contains("run.idle-timeout"))
    }));
}

#[test]
#[ignore = "needs Python"]
fn a_set_up_error_ends_the_trial_with_its_remedy() {
    // The mode, a part of the message, and the latest end in seconds.
    let table = [
        ("wrong-name", "`names = [\"events.example:9093\"]`", 15),
        ("localhost", "`names = [\"localhost:9092\"]`", 15),
        ("wrong-producer", "`names = [\"localhost:9092\"]`", 70),
        ("tls", "TLS handshake", 5),
        ("sasl", "SASL handshake", 5),
        ("missing-topic", "`[topics.\"orders.v1\"]`", 35),
        ("unknown-host", "`[services.\"db.internal\"]`", 15),
        ("wrong-group", "[groups.payments], not [groups.billing]", 35),
        ("dies", "exit code 1: DATABASE_URL is not set", 5),
        ("wrong-topic", "never assigned a partition of `orders`", 70),
    ];
    for (mode, message, latest) in table {
        let trial = run(mode, 0, &["run.idle-timeout=1m"]);
        let TrialEnd::SetupFailed { client, what, output } = &trial.end else {
            panic!("{mode}: {:?}", trial.end)
        };
        assert!(client == "billing/1" && what.contains(message), "{mode}: {what}");
        assert!(
            trial.virtual_time < Duration::from_secs(latest),
            "{mode}: {:?}",
            trial.virtual_time
        );
        if mode == "dies" {
            assert_eq!(output, &["starting in mode dies", "DATABASE_URL is not set"]);
        }
    }
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn every_report_of_a_set_up_error_has_the_last_output_and_exit_code_2() {
    let file =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/programs/charge.scenario.toml");
    let program =
        "producers.shop.program=['sh', '-c', 'echo out-$((1+1)); echo err-$((1+2)) >&2; exit 1']";
    for flags in [&[][..], &["--json"], &["--seeds", "1..=2"]] {
        let mut retrial = Command::new(env!("CARGO_BIN_EXE_retrial"));
        let ran =
            retrial.arg("run").arg(&file).args(["--set", program]).args(flags).output().unwrap();
        let text = String::from_utf8_lossy(&ran.stdout);
        let (_, report) =
            text.split_once("failed at its start").unwrap_or_else(|| panic!("{text}"));
        assert!(report.contains("out-2") && report.contains("err-3"), "{text}");
        assert_eq!(ran.status.code(), Some(2), "{text}");
    }
}
