//! No number in a file makes a command panic or hang.

use retrial_config::{Kind, Side, Support, rows};

use super::super::{Exit, scenarios};
use super::commands::{assert_has, output_of, retrial, small, text_of};

const SCENARIO: &str = "scenario = 1
title = 'numbers'
run = { end = '300ms', limit = '1s', heal = false }
topics.t = {}
producers.p = { topic = 't', records = 3 }
groups.g = { topics = ['t'], config.auto.offset.reset = 'earliest' }
";

/// Runs the scenario with each of these overrides, which must be rejected or lead to a verdict.
fn run_each(overrides: impl Iterator<Item = String>) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("numbers.scenario.toml");
    scenarios::write(&file, SCENARIO).unwrap();
    for set in overrides {
        let (exit, out, err) = retrial(&["run", file.to_str().unwrap(), "--set", &set]);
        assert_ne!(exit, Exit::Crashed, "{set}\n{out}{err}");
    }
}

#[test]
fn every_setting_runs_at_both_ends_of_its_range() {
    for (side, table) in [
        (Side::Broker, "cluster"),
        (Side::Topic, "topics.t"),
        (Side::Producer, "producers.p"),
        (Side::Consumer, "groups.g"),
    ] {
        for row in rows(side).iter().filter(|row| row.support == Support::Modelled) {
            let (Kind::Int { min, max } | Kind::Long { min, max }) = row.kind else { continue };
            let values = [min, max].into_iter().chain((min < 0).then_some(0));
            run_each(values.map(|value| format!("{table}.config.{}={value}", row.name)));
        }
    }
}

#[test]
fn every_count_runs_or_is_rejected_at_its_extremes() {
    for key in [
        "run.seed",
        "cluster.brokers",
        "cluster.controllers",
        "topics.t.partitions",
        "topics.t.replication-factor",
        "producers.p.records",
        "producers.p.partition",
        "producers.p.app.records-per-transaction",
        "producers.p.app.abort-every",
        "groups.g.members",
        "groups.g.app.workers",
        "groups.g.app.attempts",
    ] {
        let values = [i64::MIN, -1, 0, i32::MAX.into(), u32::MAX.into(), i64::MAX];
        run_each(values.into_iter().map(|value| format!("{key}={value}")));
    }
}

#[test]
fn a_seed_beyond_the_integers_of_toml_survives_a_file() {
    let (dir, file) = small();
    let largest = u64::MAX.to_string();
    let trace = dir.path().join("trace");
    let set = format!("run.seed='{largest}'");
    let out = output_of(&["run", &file, "--set", &set, "--trace", trace.to_str().unwrap()]);
    assert_has(&out, &[&format!("seed {largest}")]);
    output_of(&["replay", trace.to_str().unwrap()]);

    let text = text_of(&trace);
    let (before, after) = text.split_once("\"records\":").unwrap();
    let after = after.trim_start_matches(|letter: char| letter.is_ascii_digit());
    scenarios::write(&trace, &format!("{before}\"records\":{largest}{after}")).unwrap();
    let (exit, _, err) = retrial(&["replay", trace.to_str().unwrap()]);
    assert_eq!(exit, Exit::BadInput, "{err}");
}
