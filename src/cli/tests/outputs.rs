//! Tests that no output overwrites an input or a scenario file.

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
            assert_rejected(&["run", &file, flag, scenario], "may be a scenario");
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
