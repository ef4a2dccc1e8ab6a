//! Tests of invalid input. Each error is reported with its location and the allowed values, the exit code is 2, and
//! nothing runs.

#![allow(clippy::disallowed_methods, reason = "temporary files of the tests")]

use std::path::Path;

use super::super::Exit;
use super::commands::{SMALL, assert_has, output_of, retrial, small};

/// Checks that the command is rejected, prints no result, and reports all of `parts`.
fn rejected(args: &[&str], parts: &[&str]) {
    let (exit, out, err) = retrial(args);
    assert_eq!((exit, out.as_str()), (Exit::BadInput, ""), "{args:?}\n{err}");
    assert_has(&err, parts);
}

fn path(dir: &Path, name: &str) -> String {
    dir.join(name).to_str().unwrap().to_owned()
}

#[test]
fn files_and_directories_that_are_not_there_are_named() {
    let dir = tempfile::tempdir().unwrap();
    let (missing, empty) = (path(dir.path(), "no.scenario.toml"), path(dir.path(), ""));
    for verb in ["run", "lint", "list", "replay"] {
        rejected(&[verb, &missing], &["failed to read ", "no.scenario.toml"]);
    }
    for verb in ["run", "lint", "list"] {
        rejected(&[verb, &empty], &["no *.scenario.toml file in "]);
    }
    rejected(&["replay", &empty], &["failed to read "]);
}

#[test]
fn a_check_needs_a_program_and_a_sample_that_it_can_read() {
    rejected(&["check"], &["a scenario file, or a program after `--`"]);
    rejected(&["check", "--records={}", "--write=s.toml"], &["required", "PROGRAM"]);
    rejected(&["check", "--schema=key:short", "--", "true"], &["short: ", "long"]);
    rejected(&["check", "--records", "no.json", "--", "true"], &["no.json is not a file"]);
    rejected(&["check", "--records", "{\"id\": ", "--", "true"], &["not JSON: ", "column"]);
}

#[test]
fn the_error_of_a_wrong_number_shows_its_range() {
    let (_dir, file) = small();
    for (flag, value, part) in [
        ("--seed", "-1", "expected a whole number from 0 to 18446744073709551615"),
        ("--seed", "x", "expected a whole number from 0"),
        ("--seeds", "5..=1", "the range is empty"),
        ("--seeds", "-3", "`-3` is not a seed: expected A..=B, like 1..=200"),
        ("--seeds", "0..=18446744073709551615", "at most 10000000 are allowed"),
        ("--jobs", "0", "expected a positive whole number"),
    ] {
        rejected(&["run", &file, flag, value], &[part]);
    }
}

#[test]
fn the_error_of_an_unknown_name_lists_the_known_ones() {
    let (_dir, file) = small();
    rejected(&["run", &file, "--variant", "x"], &["no variant `x`; there are: all, base, more"]);
    let set = |set: &str, parts: &[&str]| rejected(&["run", &file, "--set", set], parts);
    set("producers.shop.config.akcs=all", &["`akcs`", "--set:1:1", "did you mean `acks`?"]);
    set("producers.shop.config.acks=2", &["--set:1:28", "expected one of all, -1, 0, 1"]);
    set("producers.nobody.records=1", &["[producers.nobody]", "defined in this file: shop"]);
    set("groups.billing.members=1", &["the scenario has no groups"]);
    set("nonsense", &["expected a dotted key", "--set producers.shop.config.acks=all"]);
    rejected(&["explain", "qqqqqqqq"], &["nothing is named `qqqqqqqq`", "lists all names"]);
}

#[test]
fn files_that_cannot_be_scenarios_are_rejected_before_they_are_read_through() {
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, bytes: &[u8]| {
        let file = path(dir.path(), name);
        std::fs::write(&file, bytes).unwrap();
        file
    };
    let binary = write("binary.scenario.toml", b"scenario = 1\n\xff\xfe\x00\x80");
    rejected(&["lint", &binary], &["not UTF-8", "binary.scenario.toml:2:1"]);
    let huge = write("huge.scenario.toml", &vec![b'#'; 3 << 20]);
    rejected(&["run", &huge], &["huge.scenario.toml", "too large", "1048576 bytes are allowed"]);
}

#[test]
fn a_huge_or_endless_file_is_refused_without_reading_it_all() {
    let dir = tempfile::tempdir().unwrap();
    // The file is sparse, so it takes no space.
    let huge = path(dir.path(), "huge");
    std::fs::File::create(&huge).unwrap().set_len(64 << 30).unwrap();
    for file in [huge.as_str(), "/dev/zero"] {
        rejected(
            &["serve", "--properties", file],
            &[file, "too large", "1048576 bytes are allowed"],
        );
        rejected(&["merge", file], &[file, "too large for a report: 67108864 bytes are allowed"]);
        let store = format!("--set=ssl.keystore.location={file}");
        let tls = ["serve", "--listen=SSL://127.0.0.1:0", "--set=ssl.keystore.type=PEM", &store];
        rejected(&tls, &[file, "too large for a store: 16777216 bytes are allowed"]);
    }
    rejected(&["replay", &huge], &[&huge, "too large for a trace: 4294967296 bytes are allowed"]);
    rejected(&["replay", "/dev/zero"], &["/dev/zero: line 1: ", "67108864 bytes are allowed"]);
}

#[test]
fn a_flag_that_is_gone_is_not_taken_for_a_misspelt_one() {
    for flag in [
        "--output",
        "--update",
        "--value",
        "--malformed",
        "--key-format",
        "--merge",
        "--junit",
        "--html",
    ] {
        let (exit, _, err) = retrial(&["check", flag, "x"]);
        assert_eq!(exit, Exit::BadInput);
        assert!(err.contains("CHANGELOG.md") && !err.contains("similar"), "{err}");
    }
    rejected(&["check", "--recrods", "x"], &["a similar argument exists: '--records'"]);
    rejected(&["check", "--rec", "x"], &["a similar argument exists: '--records'"]);
}

#[test]
fn an_unwritable_trace_is_reported_before_anything_runs() {
    let (dir, file) = small();
    let nowhere = path(dir.path(), "small.scenario.toml/t.trace");
    rejected(&["run", &file, "--trace", &nowhere], &["failed to write the trace", &file]);
}

#[test]
fn a_directory_that_links_to_itself_is_read_once() {
    let (dir, _) = small();
    std::os::unix::fs::symlink(dir.path(), dir.path().join("again")).unwrap();
    let out = output_of(&["lint", dir.path().to_str().unwrap()]);
    assert_eq!(out, "✓ 1 file, 1 variant: no problems\n");
}

#[test]
fn the_error_of_a_damaged_trace_names_the_line() {
    let (dir, file) = small();
    let trace = path(dir.path(), "t.trace");
    output_of(&["run", &file, "--trace", &trace, "--variant", "base"]);
    let good =
        String::from_utf8(retrial_scenario::read_head(trace.as_ref(), u64::MAX).unwrap()).unwrap();
    let third = good.lines().nth(2).unwrap();
    let damaged = |bytes: &[u8], parts: &[&str]| {
        std::fs::write(&trace, bytes).unwrap();
        rejected(&["replay", &trace], &[&[&trace as &str], parts].concat());
    };
    damaged(b"", &["line 1: the file is empty"]);
    damaged(
        SMALL.as_bytes(),
        &["line 1: not the header of a trace written by `retrial run --trace`"],
    );
    damaged(good.replace(third, "{").as_bytes(), &["line 3: not an event: "]);
    damaged(&good.as_bytes()[..good.len() / 2], &["line "]);
    let cut = &good.as_bytes()[..good.rfind("{\"e\"").unwrap()];
    damaged(cut, &["line 1: the trace is truncated: "]);
    let mut binary = good.clone().into_bytes();
    binary[good.find('\n').unwrap() + 5] = 0xff;
    damaged(&binary, &["line 2: not a trace: invalid UTF-8"]);
}

/// Users can edit the header of a trace, so its plan is validated like a scenario file.
#[test]
fn a_trace_whose_plan_no_scenario_could_have_is_rejected() {
    let (dir, file) = small();
    let trace = path(dir.path(), "t.trace");
    output_of(&["run", &file, "--trace", &trace, "--set", "producers.shop.config.acks=all"]);
    let good =
        String::from_utf8(retrial_scenario::read_head(trace.as_ref(), u64::MAX).unwrap()).unwrap();
    for (part, wrong, expected_error) in [
        ("\"acks\":\"all\"", "\"acks\":\"7\"", "expected one of all, -1, 0, 1"),
        ("\"topic\":\"orders\"", "\"topic\":\"nope\"", "`nope`"),
        ("\"brokers\":1", "\"brokers\":0", "brokers"),
    ] {
        assert!(good.contains(part), "no {part} in the header");
        std::fs::write(&trace, good.replace(part, wrong)).unwrap();
        rejected(&["replay", &trace], &["line 1: the plan cannot be run: ", expected_error]);
    }
}
