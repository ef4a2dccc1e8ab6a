//! Tests the machine-readable output: JSON lines and traces.

use std::sync::Arc;

use insta::assert_snapshot;
use proptest::{collection::vec, prelude::*, sample::Index};

use super::super::{
    Origin, Tally, finished_line, lines_schema, read_trace, run_lines, write_trace,
};
use super::{report, sample};

fn origin() -> Origin {
    Origin {
        file: "lessons/12.toml".to_owned(),
        overrides: vec!["run.limit='1m'".to_owned()],
        variants: 0,
        env: Vec::new(),
    }
}

#[test]
fn a_run_is_json_lines_of_one_shape() {
    let mut out = run_lines(&report(&sample::lesson()), &origin());
    out.push_str(&run_lines(&report(&sample::failing_trial()), &origin()));
    let mut tally = Tally::new(sample::lesson().plan, None);
    tally.add_report(&report(&sample::lesson()));
    tally.add_report(&report(&sample::failing_trial()));
    out.push_str(&finished_line(&[(&tally, &origin())], 4));
    let schema = lines_schema();
    let kinds = schema["oneOf"].as_array().unwrap();
    for line in out.lines() {
        let value: serde_json::Value = serde_json::from_str(line).unwrap();
        assert_eq!(value["v"], 1, "{line}");
        let is_kind =
            |kind: &&serde_json::Value| kind["properties"]["type"]["const"] == value["type"];
        let kind = kinds.iter().find(is_kind).expect("the schema has every kind of line");
        let known = |key: &str| kind["properties"].get(key).or(schema["properties"].get(key));
        assert!(value.as_object().unwrap().keys().all(|key| known(key).is_some()), "{line}");
    }
    assert_snapshot!(out);
}

#[test]
fn random_addresses_are_a_part_of_the_result() {
    let mut trial = sample::lesson();
    trial.has_random_addresses = true;
    assert!(run_lines(&report(&trial), &origin()).contains(r#""random-addresses":true"#));
    let mut tally = Tally::new(Arc::clone(&trial.plan), None);
    tally.add_report(&report(&trial));
    tally.add_report(&report(&sample::lesson()));
    assert!(tally.notices.lines("").contains("random addresses"));
}

#[test]
fn a_trace_shows_every_event() {
    let trial = sample::lesson();
    let trace = write_trace(&trial, &origin(), "1.0");
    let events: Vec<&str> = trace.lines().skip(1).collect();
    assert_eq!(events.len(), trial.history.events.len());
    assert_snapshot!(events.join("\n"));
}

#[test]
fn a_trace_file_carries_what_a_replay_needs() {
    let (lesson, failing_trial) = (sample::lesson(), sample::failing_trial());
    let text =
        write_trace(&lesson, &origin(), "1.0") + &write_trace(&failing_trial, &origin(), "1.0");
    let recordings = read_trace(text.as_bytes()).unwrap();
    assert_eq!(recordings.len(), 2);
    assert_eq!(recordings[0].plan, lesson.plan);
    assert_eq!(recordings[1].seed, failing_trial.seed);
    assert_eq!(recordings[1].origin, origin());
    assert_eq!(recordings[0].difference(&lesson), None);
    assert_eq!(recordings[0].other_version("1.0"), None);
    assert_eq!(recordings[0].other_version("1.1").as_deref(), Some("retrial 1.0"));
}

#[test]
fn a_replay_that_diverges_names_the_first_different_event() {
    let lesson = sample::lesson();
    let recording =
        read_trace(write_trace(&lesson, &origin(), "1.0").as_bytes()).unwrap().remove(0);
    let mut again = lesson;
    again.history.events[3].at += 1;
    let difference = recording.difference(&again).unwrap();
    assert_snapshot!(difference);
}

#[test]
fn a_damaged_trace_is_rejected_with_its_line() {
    let trace = write_trace(&sample::lesson(), &origin(), "1.0");
    let cut: String = trace.lines().take(5).map(|line| format!("{line}\n")).collect();
    let error = |text: &str| read_trace(text.as_bytes()).unwrap_err().to_string();
    assert!(error(&cut).contains("line 1: the trace is truncated"));
    assert!(error("").contains("empty"));
    assert!(error("{}").starts_with("line 1: not the header"));
    let newer = trace.replacen(r#""retrial-trace":1"#, r#""retrial-trace":2"#, 1);
    assert!(error(&newer).contains("reads version 1, not 2"));
}

#[test]
fn plans_survive_the_trace_file() {
    let mut trial = sample::lesson();
    let mut plan = sample::plan();
    plan.title = "quotes \" and \n line ends ✓".to_owned();
    trial.plan = Arc::new(plan);
    let recording = read_trace(write_trace(&trial, &origin(), "1.0").as_bytes()).unwrap().remove(0);
    assert_eq!(recording.plan, trial.plan);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn a_damaged_trace_is_read_or_rejected(
        damages in vec((any::<Index>(), any::<Index>(), vec(any::<u8>(), 0..12)), 1..4),
    ) {
        let mut bytes = write_trace(&sample::lesson(), &origin(), "1.0").into_bytes();
        for (from, to, new) in damages {
            let (from, to) = (from.index(bytes.len() + 1), to.index(bytes.len() + 1));
            // Mostly a few bytes are replaced, sometimes many are removed.
            let end = if new.len() < 2 { to.max(from) } else { (from + 2).min(bytes.len()) };
            bytes.splice(from..end, new);
        }
        match read_trace(&bytes[..]) {
            Ok(recordings) => prop_assert!(!recordings.is_empty()),
            Err(bad) => prop_assert!(bad.line > 0 && !bad.what.is_empty()),
        }
    }
}
