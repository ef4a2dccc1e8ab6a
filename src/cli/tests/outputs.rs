//! Tests that no output overwrites anything but an earlier result of its kind.

use std::{fs, os::unix::fs::symlink};

use super::super::{Exit, scenarios};
use super::commands::{SMALL, assert_has, output_of, retrial, small, text_of};

#[track_caller]
fn assert_rejected(args: &[&str], why: &str) {
    let (exit, out, err) = retrial(args);
    assert_eq!((exit, out.as_str()), (Exit::BadInput, ""));
    assert_has(&err, &[why]);
}

#[test]
fn a_report_overwrites_no_scenario_under_any_name() {
    let (dir, file) = small();
    let [other, soft, hard] =
        ["other.toml", "soft", "hard"].map(|name| dir.path().join(name).display().to_string());
    scenarios::write(other.as_ref(), SMALL).unwrap();
    symlink(&other, &soft).unwrap();
    fs::hard_link(&file, &hard).unwrap();
    for flag in ["--junit", "--trace", "--html"] {
        for input in [&file, &hard] {
            assert_rejected(&["run", &file, flag, input], "would overwrite the input");
        }
        for scenario in [&other, &soft] {
            assert_rejected(&["run", &file, flag, scenario], "is not overwritten");
        }
    }
    assert_rejected(&["shrink", &file, "--out", &hard], "would overwrite the input");
    assert_eq!([text_of(file.as_ref()), text_of(other.as_ref())], [SMALL; 2]);
}

#[test]
fn a_trace_is_overwritten_by_no_page() {
    let (dir, file) = small();
    let trace = dir.path().join("new/run.trace").display().to_string();
    assert_rejected(&["run", &file, "--trace", &trace, "--html", &trace], "would both write");
    output_of(&["run", &file, "--trace", &trace]);
    assert_rejected(&["replay", &trace, "--html", &trace], "would overwrite the input");
    output_of(&["replay", &trace]);
}

#[test]
fn no_command_replaces_a_file_that_it_has_not_written() {
    let (dir, file) = small();
    let root = dir.path().to_str().unwrap();
    for (line, name) in [
        ("run FILE --junit DIR/app.py", "app.py"),
        ("run FILE --trace DIR/new/../app.py", "app.py"),
        ("check --out DIR FILE", "junit.xml"),
        ("check --out DIR FILE", "report.html"),
        ("shrink 12 --out DIR/Cargo.toml", "Cargo.toml"),
        ("book DIR --lessons FILE", "index.html"),
        ("man --out DIR", "retrial.1"),
    ] {
        let mine = dir.path().join(name);
        scenarios::write(&mine, "<!doctype html>mine").unwrap();
        let words = line
            .split(' ')
            .map(|it| if it == "FILE" { file.clone() } else { it.replace("DIR", root) });
        let words: Vec<_> = words.collect();
        let (exit, _, err) = retrial(&words.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!((exit, &*text_of(&mine)), (Exit::BadInput, "<!doctype html>mine"), "{line}");
        assert_has(&err, &[name, "is not overwritten"]);
    }
}

#[test]
fn a_result_replaces_an_empty_file_and_its_own_kind_but_no_other() {
    let (dir, file) = small();
    for (flag, other) in [("--junit", "--trace"), ("--trace", "--html"), ("--html", "--junit")] {
        let result = dir.path().join(flag).display().to_string();
        scenarios::write(result.as_ref(), "").unwrap();
        for _ in 0..2 {
            output_of(&["run", &file, flag, &result]);
        }
        assert_rejected(&["run", &file, other, &result], "is not overwritten");
    }
    for _ in 0..2 {
        output_of(&["man", "--out", dir.path().to_str().unwrap()]);
    }
}
