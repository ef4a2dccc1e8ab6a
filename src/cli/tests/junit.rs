//! Tests of `run --junit`. `tests/command_line.rs` also reads a report with a foreign parser.

use std::collections::BTreeMap;

use xml::reader::{EventReader, XmlEvent};

use super::super::{Exit, scenarios};
use super::commands::{SMALL, assert_has, retrial, scenario, small, text_of};

/// The attributes of an element, and its text under the key `#text`.
type Element = BTreeMap<String, String>;

/// The elements of a report by tag, in document order.
struct Parsed(BTreeMap<String, Vec<Element>>);

impl Parsed {
    fn values(&self, tag: &str, attribute: &str) -> Vec<&str> {
        self.0.get(tag).into_iter().flatten().map(|element| element[attribute].as_str()).collect()
    }
}

/// Runs `retrial run` with `--junit`, and parses the file.
fn run(args: &[&str]) -> (Exit, Parsed) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("new/directory/junit.xml");
    let (exit, _, _) = retrial(&[&["run", "--junit", file.to_str().unwrap()], args].concat());
    let mut elements: BTreeMap<String, Vec<Element>> = BTreeMap::new();
    let mut last = String::new();
    for event in EventReader::from_str(&text_of(&file)) {
        match event.unwrap() {
            XmlEvent::StartElement { name, attributes, .. } => {
                let attributes = attributes.into_iter().map(|it| (it.name.local_name, it.value));
                last = name.local_name;
                elements.entry(last.clone()).or_default().push(attributes.collect());
            }
            XmlEvent::Characters(text) => {
                elements.get_mut(&last).unwrap().last_mut().unwrap().insert("#text".into(), text);
            }
            _ => {}
        }
    }
    (exit, Parsed(elements))
}

#[test]
fn a_file_is_a_suite_and_a_variant_is_a_test_case() {
    let (dir, file) = small();
    let other = dir.path().join("two.scenario.toml");
    scenarios::write(&other, &SMALL.replace("is   = \"20\"", "is   = \"21\"")).unwrap();
    let (exit, xml) = run(&[dir.path().to_str().unwrap(), "--seeds", "1..=3"]);
    assert_eq!(exit, Exit::NotAsExpected);
    assert_eq!(xml.values("testsuite", "name"), [&file, other.to_str().unwrap()]);
    assert_eq!(xml.values("testsuite", "failures"), ["0", "1"]);
    assert_eq!(xml.values("testsuites", "tests"), ["4"]);
    let classes = ["small", "small", "two", "two"].map(|name| dir.path().join(name));
    assert_eq!(
        xml.values("testcase", "classname"),
        classes.each_ref().map(|it| it.to_str().unwrap())
    );
    assert_eq!(xml.values("testcase", "name"), ["base", "more", "base", "more"]);
    assert_eq!(xml.values("failure", "message"), ["log-end orders-0: 3 seeds: 1..=3"]);
    let parts = ["--seed 1 --variant more", "--seeds 1..=3 --variant more", "Report of seed 1:"];
    assert_has(xml.values("failure", "#text")[0], &parts);
}

#[test]
fn a_failure_has_its_evidence_and_a_command_that_reproduces_it() {
    // The lesson expects its loss; this copy does not.
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("lost.scenario.toml");
    let lesson = text_of(scenario("12-commit-before-processing").as_ref());
    let (plan, _) = lesson.split_once("[[expect]]").unwrap();
    let expect =
        "[[expect]]\nguarantee = 'processed-at-least-once'\nof = 'billing'\nverdict = 'holds'\n";
    scenarios::write(&file, &format!("{plan}{expect}")).unwrap();

    let (exit, xml) = run(&[file.to_str().unwrap()]);
    assert_eq!(exit, Exit::NotAsExpected);
    assert_eq!(xml.values("failure", "type"), ["expectation-not-met"]);
    assert_has(xml.values("failure", "message")[0], &["committed-before-processing"]);
    let text = xml.values("failure", "#text")[0];
    assert_has(text, &["billing/1 committed offset 5", "billing/1 crashed"]);
    let command = text.lines().find_map(|line| line.strip_prefix("  reproduce  retrial ")).unwrap();
    assert_eq!(retrial(&command.split(' ').collect::<Vec<_>>()).0, Exit::NotAsExpected);
}

#[test]
fn an_unmet_rate_fails_a_sweep_but_not_a_single_run() {
    let (_dir, file) = small();
    let plan = SMALL.replace("is   = \"10\"", "is   = \"11\"\nover = \"some-seed\"");
    scenarios::write(file.as_ref(), &plan).unwrap();
    let (exit, xml) = run(&[&file, "--variant", "base"]);
    assert_eq!((exit, xml.values("testsuites", "failures")), (Exit::AsExpected, vec!["0"]));
    let (exit, xml) = run(&[&file, "--variant", "base", "--seeds", "1..=2"]);
    assert_eq!(exit, Exit::NotAsExpected);
    assert_has(xml.values("failure", "message")[0], &["on 0 of 2 seeds"]);
    assert_has(xml.values("failure", "#text")[0], &["--seeds 1..=2 --variant base"]);
}

#[test]
fn an_invalid_file_is_an_error() {
    let (_dir, file) = small();
    scenarios::write(file.as_ref(), &SMALL.replace("brokers", "brokres")).unwrap();
    let (exit, xml) = run(&[&file]);
    assert_eq!((exit, xml.values("testsuites", "errors")), (Exit::BadInput, vec!["1"]));
    assert_has(xml.values("error", "#text")[0], &["brokres", &file]);
}

#[test]
fn whatever_keeps_the_trials_from_running_is_an_error() {
    let (_dir, file) = small();
    for (args, why) in [
        (&["missing.scenario.toml"][..], "failed to read missing.scenario.toml"),
        (&[&file, "--variant", "none"], "no variant `none`"),
        (&[&file, "--seeds", "0..99999999999"], "ended before it had results"),
    ] {
        let (exit, xml) = run(args);
        assert_eq!((exit, xml.values("testsuites", "errors")), (Exit::BadInput, vec!["1"]));
        assert_has(xml.values("error", "message")[0], &[why]);
    }
}

#[test]
fn markup_and_control_characters_do_not_break_the_file() {
    let (_dir, file) = small();
    let plan = SMALL.replace("What is sent is there", r"<a> & ]]> \u0001\uFFFF\u001b[31mred");
    scenarios::write(file.as_ref(), &plan.replace("is   = \"10\"", "is   = \"11\"")).unwrap();
    let (_, xml) = run(&[&file, "--variant", "base"]);
    assert_has(xml.values("failure", "#text")[0], &["<a> & ]]> red"]);
}

#[test]
fn an_unwritable_report_is_rejected_before_anything_runs() {
    let (dir, file) = small();
    let (exit, out, err) = retrial(&["run", &file, "--junit", dir.path().to_str().unwrap()]);
    assert_eq!((exit, out.as_str()), (Exit::BadInput, ""));
    assert_has(&err, &["failed to write the JUnit report"]);
}

#[test]
fn a_scenario_without_expectations_is_never_a_passed_test() {
    let (dir, file) = small();
    scenarios::write(file.as_ref(), SMALL.split_once("[[expect]]").unwrap().0).unwrap();
    for args in [&[&file, "--seeds", "1"][..], &[dir.path().to_str().unwrap()]] {
        let (exit, xml) = run(args);
        assert_eq!(exit, Exit::NotAsExpected);
        assert_has(xml.values("failure", "message")[0], &["no [[expect]]"]);
    }
    for args in [&[&file, "--json"][..], &[&file]] {
        let (exit, xml) = run(args);
        assert_eq!((exit, xml.values("testsuites", "skipped")), (Exit::AsExpected, vec!["1"]));
    }
}

#[test]
fn the_findings_in_a_target_directory_are_not_part_of_a_suite() {
    let (dir, file) = small();
    std::fs::create_dir(dir.path().join("target")).unwrap();
    scenarios::write(&dir.path().join("target/CACHEDIR.TAG"), "").unwrap();
    scenarios::write(&dir.path().join("target/finding.scenario.toml"), SMALL).unwrap();
    assert_eq!(run(&[dir.path().to_str().unwrap()]).1.values("testsuite", "name"), [&file]);
}
