//! Tests that a program gets the values of its variables, and that no result has them.
#![cfg(target_os = "linux")]

use tempfile::TempDir;

use super::super::{Exit, scenarios};
use super::commands::{assert_has, output_of, retrial, text_of};

/// Writes a scenario whose program prints this variable, and its length.
fn printing(value: &str) -> (TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("s.scenario.toml");
    let head = "scenario = 1\ntitle = 's'\ntopics.t = {}\n[producers.p]\n\
                program = ['sh', '-c', 'echo got $X of ${#X}']";
    scenarios::write(&file, &format!("{head}\nenv.X = '{value}'")).unwrap();
    (dir, file.display().to_string())
}

#[test]
fn a_printed_secret_is_in_no_result_and_its_trace_replays() {
    let (dir, file) = printing("${env:A} ${file:.env:B}");
    scenarios::write(&dir.path().join(".env"), "B=made-up-222222").unwrap();
    let [trace, page] = ["t", "p"].map(|it| dir.path().join(it).display().to_string());
    let run = ["run", &file, "--logs", "--env=A=made-up-111111"];
    let out = output_of(&[&run[..], &["--trace", &trace, "--html", &page]].concat());
    let json = output_of(&[&run[..], &["--json"]].concat());
    for text in [out, json, text_of(trace.as_ref()), text_of(page.as_ref())] {
        assert_has(&text, &["got *** *** of 29"]);
        assert!(!text.contains("made-up-"), "{text}");
    }
    assert_has(&retrial(&["replay", &trace]).2, &["pass --env A=VALUE"]);
    assert_has(&output_of(&["replay", &trace, run[3]]), &["the same trace again"]);
}

#[test]
fn a_compose_file_gives_a_variable_and_a_command_that_no_result_has() {
    let dir = tempfile::tempdir().unwrap();
    let [file, trace] =
        ["s.scenario.toml", "t"].map(|name| dir.path().join(name).display().to_string());
    let scenario = "scenario = 1\ntitle = 's'\ntopics.t = {}\n[producers.p]\n\
                    program = ['sh', '${compose:c.yaml:app}']\nenv.X = '${compose:c.yaml,b.env:app:X}'";
    let compose = "services: {app: {command: [-c, 'echo got $${#X} and $${#0}', plainly], environment: {X: 'lowly-$A'}}}";
    for (name, text) in [("s.scenario.toml", scenario), ("c.yaml", compose), ("b.env", "A=1")] {
        scenarios::write(&dir.path().join(name), text).unwrap();
    }
    assert_has(&output_of(&["run", &file, "--logs", "--trace", &trace]), &["got 7 and 7"]);
    let text = text_of(trace.as_ref());
    assert!(!text.contains("lowly") && !text.contains("plainly"), "{text}");
    assert_has(&output_of(&["replay", &trace]), &["the same trace again"]);
    let (_, out, err) = retrial(&["run", &file, "--logs", "--env=A=123"]);
    assert!(out.contains("got 9 and 7") && !err.contains("no effect"), "{out}{err}");
}

#[test]
fn an_ordinary_value_is_only_in_the_command_on_the_terminal() {
    let (dir, file) = printing("'\nenv.Y = '${env:MODE}");
    let trace = dir.path().join("t").display().to_string();
    let run = ["run", &file, "--env=MODE=sluggish", "--trace", &trace];
    assert_has(&output_of(&run), &["--env MODE=sluggish\n"]);
    let json = output_of(&[&run[..], &["--json"]].concat());
    assert!(!(json + &text_of(trace.as_ref())).contains("sluggish"));
}

#[test]
fn a_secret_of_an_override_becomes_a_reference() {
    let (_dir, file) = printing("");
    let out = output_of(&["run", &file, "--logs", "--set=producers.p.env.X=made-up-333333"]);
    assert_has(&out, &["got *** of 14", "${env:X}", "--env X\n"]);
}

#[test]
fn a_variable_to_which_the_scenario_does_not_refer_goes_to_its_programs() {
    let (dir, file) = printing("own");
    let trace = dir.path().join("t").display().to_string();
    assert_has(
        &output_of(&["run", &file, "--logs", "--env=X=other", "--trace", &trace]),
        &["got other of 5"],
    );
    let overridden = ["run", &file, "--logs", "--env=X=other", "--set=producers.p.env.X=set"];
    assert_has(&output_of(&overridden), &["got set of 3"]);
    assert_has(&output_of(&["replay", &trace, "--env=X=other"]), &["the same trace again"]);
    assert_has(
        &retrial(&["replay", &trace, "--env=X=other", "--env=Y=1"]).2,
        &["--env Y has no effect"],
    );
}

#[test]
fn a_flag_without_an_effect_is_refused() {
    let (_dir, file) = printing("");
    for (command, flag) in [
        (&["run", "1"][..], "--env=X=1"),
        (&["shrink", "1"], "--env=X=1"),
        (&["hunt", "--seeds=0..2"], "--env=X=1"),
        (&["lint", &file], "--env=X=1"),
        (&["shrink", &file], "--kafka=4.4.0"),
        (&["check", &file], "--kafka=4.4.0"),
        (&["hunt", "--seeds=0..2"], "--variant=a"),
        (&["hunt", "--seeds=0..2", &file], "--variations=2"),
        (&["hunt", "--merge=journal.json"], "--shard=0/2"),
        (&["check", "--write", &file], "--for=1m"),
        (&["check", "--write", &file], "--set=run.seed=2"),
        (&["check", &file], "--header=a:b"),
        (&["lint", &file], "--unconfined"),
        (&["check", "--service=a=true"], "--variant=a"),
    ] {
        let (exit, _, error) = retrial(&[command, &[flag]].concat());
        assert_eq!(exit, Exit::BadInput, "{command:?}");
        assert_has(&error, &[flag.split('=').next().unwrap()]);
        assert!(
            error.contains("has no effect") || error.contains("cannot be used with"),
            "{error}"
        );
    }
}

#[test]
fn a_scenario_gets_a_variable_of_its_user_only_by_a_flag() {
    for (value, help) in [
        ("${env:CARGO_PKG_NAME}", "pass --env CARGO_PKG_NAME=VALUE"),
        ("${file:/proc/self/environ:CARGO_PKG_NAME}", "set them in /proc/self/environ"),
        ("${file:no.env:CARGO_PKG_NAME}", "no.env is not a file"),
    ] {
        let (_dir, file) = printing(value);
        output_of(&["lint", &file]);
        let (exit, _, err) = retrial(&["run", &file]);
        assert_eq!(exit, Exit::BadInput);
        assert_has(&err, &[help]);
        assert_has(
            &output_of(&["run", &file, "--logs", "--env=CARGO_PKG_NAME"]),
            &["got retrial-cli"],
        );
    }
    assert_has(
        &retrial(&["run", "1", "--env=NO_SUCH"]).2,
        &["not set in your environment: NO_SUCH"],
    );
}
