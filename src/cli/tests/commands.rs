//! Tests of whole commands, inside the test's process.

use std::path::Path;

use insta::assert_snapshot;

use super::super::{Exit, dispatch::main_from, scenarios};

/// Runs a command. Returns its exit code, its output and its standard error, without colours.
pub(crate) fn retrial(args: &[&str]) -> (Exit, String, String) {
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let args = ["retrial"].iter().chain(args);
    let exit = main_from(args, &mut out, &mut err);
    let plain = |bytes: Vec<u8>| {
        let text = String::from_utf8(bytes).unwrap();
        anstream::adapter::strip_str(&text).to_string()
    };
    (exit, plain(out), plain(err))
}

/// Runs a command that must end as expected, and returns its output.
#[track_caller]
pub(crate) fn output_of(args: &[&str]) -> String {
    let (exit, out, err) = retrial(args);
    assert_eq!(exit, Exit::AsExpected, "{out}{err}");
    out
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in\n{text}");
    }
}

#[test]
fn wrong_usage_is_exit_2_and_prints_no_result() {
    let (exit, out, err) = retrial(&["run"]);
    assert_eq!(exit, Exit::BadInput);
    assert_eq!(out, "");
    assert!(err.contains("FILE|DIR"), "{err}");
}

#[test]
fn help_is_a_result() {
    let (exit, out, err) = retrial(&["--help"]);
    assert_eq!((exit, err.as_str()), (Exit::AsExpected, ""));
    assert_snapshot!(out);
}

pub(crate) fn text_of(file: &Path) -> String {
    String::from_utf8(retrial_scenario::read_head(file, u64::MAX).unwrap()).unwrap()
}

pub(crate) fn scenario(name: &str) -> String {
    format!("{}/../../scenarios/lessons/{name}.scenario.toml", env!("CARGO_MANIFEST_DIR"))
}

const LESSON: &str = "12-commit-before-processing";

/// A scenario without groups, because these tests are about the command line, not the cluster.
pub(super) const SMALL: &str = r#"
scenario = 1
title    = "What is sent is there"

[run]
seed = 1

[cluster]
brokers = 1

[topics.orders]
partitions = 1

[producers.shop]
topic   = "orders"
records = 10
every   = "5ms"

[[expect]]
guarantee = "acked-records-survive"
of        = "shop"
verdict   = "holds"

[[expect]]
fact = "log-end"
of   = "orders-0"
is   = "10"

[[variant]]
id  = "more"
say = "Twice as many. Nothing else changes."
[variant.set.producers.shop]
records = 20
[[variant.expect]]
fact = "log-end"
of   = "orders-0"
is   = "20"
"#;

/// Writes [`SMALL`] to a temporary directory, which is removed when the first value is dropped.
pub(crate) fn small() -> (tempfile::TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("small.scenario.toml");
    scenarios::write(&file, SMALL).unwrap();
    let file = file.to_str().unwrap().to_owned();
    (dir, file)
}

#[test]
fn a_lesson_shows_its_timeline_evidence_and_reproduce_command() {
    let (exit, out, err) = retrial(&["run", &scenario(LESSON)]);
    assert_eq!((exit, err.as_str()), (Exit::AsExpected, ""), "{out}");
    let parts = [
        "✗ CRASH    while processing orders-0@2",
        "│ billing/1 polled offsets 0..4",
        "✓ processed-at-least-once",
        "violated, as expected: orders-0@2..4",
        "because  committed-before-processing",
        "variant commit-after",
        "variant auto-commit",
        "expectations met, 3 trials, ",
        "reproduce  retrial run ",
    ];
    assert_has(&out, &parts);
}

#[test]
fn one_variant_is_reported_in_full() {
    let out = output_of(&["run", &scenario(LESSON), "--variant", "commit-after"]);
    assert_has(&out, &["because  reprocessed-after-restart", "--variant commit-after"]);
}

#[test]
fn an_override_changes_the_run_and_appears_in_the_reproduce_command() {
    let (_dir, file) = small();
    let args = ["run", &file, "--variant", "base", "--set", "producers.shop.records=7"];
    let (exit, out, _) = retrial(&args);
    assert_eq!(exit, Exit::NotAsExpected, "{out}");
    assert_has(&out, &["expected = 10, but it was 7", "--set producers.shop.records=7"]);
}

/// Removes the parts that depend on the wall clock.
fn timeless(out: &str) -> String {
    let keep = |line: &&str| !line.contains("Summary");
    let cut = |line: &str| match line.split_once(']') {
        Some((head, tail)) if line.contains(" [") => {
            format!("{}]{tail}", head.rsplit_once(' ').map_or(head, |(head, _)| head))
        }
        _ => line.to_owned(),
    };
    out.lines().filter(keep).map(cut).collect::<Vec<_>>().join("\n")
}

#[test]
fn a_sweep_prints_the_same_on_one_thread_and_on_three() {
    let (_dir, file) = small();
    let sweep =
        |jobs: &str| retrial(&["run", &file, "--seeds", "1..=6", "--twice", "--jobs", jobs]);
    let (exit, one, err) = sweep("1");
    assert_eq!(exit, Exit::AsExpected, "{one}");
    assert!(err.contains("on 1 thread,"), "{err}");
    assert_eq!(timeless(&one), timeless(&sweep("3").1));
    assert!(one.contains("Summary 12 trials"), "{one}");
}

#[test]
fn json_lines_of_a_sweep_are_those_of_its_runs() {
    let (_dir, file) = small();
    let run = |args: &[&str]| {
        let out = output_of(args);
        let finished = out.lines().last().unwrap().to_owned();
        assert!(finished.starts_with(r#"{"v":1,"type":"finished","#), "{finished}");
        out.lines().filter(|line| **line != finished).map(str::to_owned).collect::<Vec<_>>()
    };
    let base = ["run", &file, "--json", "--variant", "base"];
    let mut single = run(&[&base[..], &["--seed", "3"]].concat());
    single.extend(run(&[&base[..], &["--seed", "4"]].concat()));
    assert_eq!(run(&[&base[..], &["--seeds", "3..=4", "--jobs", "2"]].concat()), single);
}

#[test]
fn a_trace_replays_and_a_forged_one_is_caught() {
    let (dir, small) = small();
    let file = dir.path().join("small.trace");
    let shown = file.to_str().unwrap();
    output_of(&["run", &small, "--trace", shown]);
    let out = output_of(&["replay", shown]);
    assert_eq!(out.matches("the same trace again").count(), 2, "{out}");
    let text = text_of(&file);
    let at = text.find("\"digest\":\"").unwrap() + 10;
    let forged = format!("{}{}{}", &text[..at], "000000000000", &text[at + 12..]);
    scenarios::write(&file, &forged).unwrap();
    let (exit, out, _) = retrial(&["replay", shown]);
    assert_eq!(exit, Exit::NotDeterministic, "{out}");
    assert!(out.contains("not the same trace"), "{out}");
}

#[test]
fn only_a_trace_of_another_build_says_that_its_trial_may_differ() {
    let (dir, small) = small();
    let file = dir.path().join("small.trace");
    let shown = file.to_str().unwrap();
    output_of(&["run", &small, "--trace", shown]);
    assert_eq!(retrial(&["replay", shown]).2, "");
    let other = text_of(&file).replace("\"build\":\"", "\"build\":\"0.0.1 (c0ffee) ");
    scenarios::write(&file, &other).unwrap();
    let (exit, out, err) = retrial(&["replay", shown]);
    assert_eq!(exit, Exit::AsExpected, "{out}");
    assert_has(&err, &["written by retrial 0.0.1 (c0ffee)", "its trial may differ"]);
}

#[test]
fn a_replay_stops_at_a_moment_and_shows_the_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let trace = dir.path().join("lesson.trace");
    let trace = trace.to_str().unwrap();
    retrial(&["run", &scenario(LESSON), "--variant", "base", "--trace", trace]);
    let out = output_of(&["replay", trace, "--until", "3.6s"]);
    assert_snapshot!(out.split("\n\n").skip(1).take(3).collect::<Vec<_>>().join("\n\n"));
    let (exit, _, err) = retrial(&["replay", trace, "--until", "e99999"]);
    assert_eq!(exit, Exit::BadInput);
    assert!(err.contains("no event at e99999: it has e0 to e"), "{err}");
    assert_eq!(retrial(&["replay", trace, "--until", "noon"]).0, Exit::BadInput);
}

#[test]
#[ignore = "needs Linux 5.15 and ptrace"]
fn the_output_of_a_program_is_shown_by_run_replay_json_and_page() {
    let dir = tempfile::tempdir().unwrap();
    let paths = ["t.scenario.toml", "t.trace", "t.html"].map(|name| dir.path().join(name));
    let [file, trace, page] = paths.each_ref().map(|path| path.to_str().unwrap());
    let text = r#"
scenario = 1
title = "It prints"
[topics.orders]
[producers.shop]
topic = "orders"
program = ["sh", "-c", "echo to' 'stdout; echo to' 'stderr >&2"]
"#;
    scenarios::write(&paths[0], text).unwrap();
    let lines = ["s  shop  to stdout\n", "s  shop  to stderr\n"];
    assert!(!retrial(&["run", file]).1.contains(lines[0]));
    assert_has(&retrial(&["run", file, "--logs", "--trace", trace, "--html", page]).1, &lines);
    assert_has(&retrial(&["replay", trace, "--logs"]).1, &lines);
    assert_has(&retrial(&["run", file, "--logs", "--seeds", "1..=2"]).1, &lines);
    let json = retrial(&["run", file, "--logs", "--json"]).1;
    assert_has(&json, &[r#""type":"printed""#, r#""node":"shop","line":"to stderr""#]);
    assert_has(&text_of(&paths[2]), &[r#","to stdout"]"#, r#","to stderr"]"#]);
}

#[test]
fn every_bad_file_of_a_directory_is_reported_and_nothing_runs() {
    let dir = tempfile::tempdir().unwrap();
    let text = text_of(scenario(LESSON).as_ref());
    for (name, text) in [
        ("good", text.clone()),
        ("bad-verb", text.replace("\"crash\"", "\"crsh\"")),
        ("bad-key", text.replace("max.poll.records ", "max.poll.record ")),
    ] {
        let file = dir.path().join(format!("{name}.scenario.toml"));
        scenarios::write(&file, &text).unwrap();
    }
    let (exit, out, err) = retrial(&["run", dir.path().to_str().unwrap()]);
    assert_eq!((exit, out.as_str()), (Exit::BadInput, ""), "{err}");
    let parts =
        ["bad-verb.scenario.toml", "`crash`", "bad-key.scenario.toml", "`max.poll.records`"];
    assert_has(&err, &parts);
    let (exit, _, linted) = retrial(&["lint", dir.path().to_str().unwrap()]);
    assert_eq!((exit, linted), (Exit::BadInput, err));
}

#[test]
fn every_lesson_passes_lint_and_is_listed() {
    let dir = format!("{}/../../scenarios", env!("CARGO_MANIFEST_DIR"));
    let out = output_of(&["lint", &dir]);
    assert!(out.contains("no problems"), "{out}");
    let out = output_of(&["list", &dir]);
    assert!(out.contains(LESSON), "{out}");
}

#[test]
fn names_are_explained_and_unknown_ones_get_a_suggestion() {
    let out = output_of(&["explain", "acks"]);
    assert!(out.contains("acks"), "{out}");
    let (exit, _, err) = retrial(&["explain", "ackss"]);
    assert_eq!(exit, Exit::BadInput);
    assert!(err.contains("`acks`"), "{err}");
}

#[test]
fn ascii_output_is_ascii() {
    let (_dir, file) = small();
    let out = output_of(&["run", &file, "--ascii"]);
    assert!(out.is_ascii(), "{out}");
}

#[test]
fn a_sweep_counts_repetitions_apart_from_trials() {
    let (_dir, file) = small();
    let (_, out, err) = retrial(&["run", &file, "--seeds", "1", "--twice", "--jobs", "1"]);
    assert_has(&err, &["Running 2 trials on 1 thread, and repeating 2 to check determinism"]);
    assert_has(&out, &["Summary 2 trials"]);
}

#[test]
fn an_incident_that_violates_several_guarantees_has_its_evidence_once() {
    let (_dir, file) = small();
    let lesson = text_of(scenario(LESSON).as_ref());
    let mut text = lesson.split_once("[[expect]]").unwrap().0.to_owned();
    for guarantee in ["effect-at-least-once", "processed-at-least-once"] {
        text +=
            &format!("[[expect]]\nguarantee = '{guarantee}'\nof = 'billing'\nverdict = 'holds'\n");
        scenarios::write(file.as_ref(), &text).unwrap();
        let (_, out, err) = retrial(&["run", &file, "--set=run.trials=3"]);
        assert_eq!(out.matches("because  committed-before-processing").count(), 1, "{out}{err}");
        assert!(out.find("expected holds").unwrap() < out.find("because  ").unwrap(), "{out}");
    }
}

#[test]
fn the_quickstart_has_verdicts_on_loss_duplicates_and_order() {
    let file = "../../examples/quickstart.scenario.toml";
    let json = output_of(&["check", file, "--only=kill", "--pairs=0", "--json"]);
    let report: serde_json::Value = serde_json::from_str(&json).unwrap();
    let claims = report["claims"].as_array().unwrap();
    let status = |symptom: &str| {
        let claim = claims.iter().find(|one| one["of"] == "billing" && one["symptom"] == symptom);
        claim.unwrap()["status"].as_str().unwrap()
    };
    assert_eq!(["loss", "duplicate", "reorder"].map(status), ["holds", "violated", "holds"]);
}
