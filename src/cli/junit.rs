//! `run --junit`: results as JUnit XML, the format that CI systems display.
//!
//! Each scenario file is a `<testsuite>`, and each of its variants is one `<testcase>` for all seeds. Seeds are not
//! test cases: an expectation may be a rate over all of them, and test names should not change with the seed range.
//! A test case fails exactly if it makes the exit code non-zero.

use std::{ops::RangeInclusive, path::Path, time::Duration};

use anyhow::Context;
use retrial_harness::report::{CheckReport, Conclusion, Severity, Status};
use retrial_report::{
    BASE, Layout, Origin, Report, Tally, failure_details, failure_message, sweep_line, trial_page,
};
use xml::writer::{EmitterConfig, EventWriter, XmlEvent};

use super::{exit::Exit, outputs, scenarios};

/// The full report of the smallest failing seed of one variant, with that seed.
#[derive(Default)]
pub(super) struct FirstFailure(Option<(u64, String)>);

impl FirstFailure {
    /// Keeps the report if its trial failed with the smallest seed so far.
    pub(super) fn add(&mut self, report: &Report, layout: &Layout) {
        let seed = report.trial.seed;
        if !report.trial.passed() && self.0.as_ref().is_none_or(|(first, _)| seed < *first) {
            self.0 = Some((seed, trial_page(report, 0, None, layout)));
        }
    }
}

/// The result of one variant over its seeds.
pub(super) struct CaseResult<'a> {
    pub origin: &'a Origin,
    pub seeds: &'a RangeInclusive<u64>,
    pub tally: &'a Tally,
    pub first_failure: &'a FirstFailure,
    /// The exit code that this variant alone would cause.
    pub exit: Exit,
}

/// A JUnit report under construction.
pub(super) struct Junit {
    cases: Vec<TestCase>,
    layout: Layout,
}

struct TestCase {
    suite: String,
    classname: String,
    name: String,
    time: Duration,
    /// The child element; a test case that passed may have none.
    child: Option<Child>,
}

struct Child {
    /// `failure`, `error`, `skipped` or `system-out`.
    tag: &'static str,
    attributes: Vec<(&'static str, String)>,
    text: String,
}

impl Junit {
    pub(super) fn new(layout: Layout) -> Self {
        Junit { cases: Vec::new(), layout }
    }

    /// Adds a test case. The variants of one file must be added consecutively.
    pub(super) fn add(&mut self, result: &CaseResult) {
        let CaseResult { origin, tally, .. } = result;
        self.cases.push(TestCase {
            suite: origin.file.clone(),
            // With its directory, because CI systems identify a test by this and its name alone.
            classname: scenarios::without_suffix(origin.file.trim_start_matches("./")).to_owned(),
            name: tally.variant.as_deref().unwrap_or(BASE).to_owned(),
            time: tally.wall,
            child: self.child(result),
        });
    }

    /// Adds an error of the whole command. CI systems would show a report without test cases as a success.
    pub(super) fn add_error(&mut self, kind: &str, message: &str, text: String) {
        let attributes = vec![("type", kind.to_owned()), ("message", message.to_owned())];
        self.cases.push(TestCase {
            suite: "retrial".to_owned(),
            classname: "retrial".to_owned(),
            name: "run".to_owned(),
            time: Duration::ZERO,
            child: Some(Child { tag: "error", attributes, text }),
        });
    }

    /// Adds a test case for each claim of a check, and one for any other reason why it has not passed.
    pub(super) fn add_check(&mut self, report: &CheckReport) {
        let own = |claim| report.findings.iter().filter(move |it| it.claim == claim);
        let details = |claim| own(claim).map(ToString::to_string).collect::<String>();
        for (index, claim) in report.claims.iter().enumerate() {
            let message =
                ("message", own(Some(index)).next().map_or(&claim.extent, |it| &it.title).clone());
            let child = match (claim.severity, claim.status) {
                (Some(Severity::Failure), _) => {
                    Some(("failure", vec![("type", "expectation-not-met".to_owned()), message]))
                }
                (Some(Severity::Accepted), _) | (_, Status::NotChecked) => {
                    Some(("skipped", vec![message]))
                }
                (Some(Severity::Allowed), _) => Some(("system-out", Vec::new())),
                (None, _) => None,
            };
            self.cases.push(TestCase {
                suite: report.name.clone(),
                classname: report.name.clone(),
                name: claim.name.clone(),
                time: Duration::ZERO,
                child: child.map(|(tag, attributes)| Child {
                    tag,
                    attributes,
                    text: details(Some(index)),
                }),
            });
        }
        let mut rest = details(None);
        rest.extend(report.questions.iter().map(|it| format!("{it}\n")));
        let has_failure = report.claims.iter().any(|it| it.severity == Some(Severity::Failure));
        let is_explained = report.result == Conclusion::Fail && has_failure && rest.is_empty();
        if report.result != Conclusion::Pass && !is_explained {
            self.add_error("inconclusive", &format!("{} {}", report.result, report.headline), rest);
        }
    }

    fn child(&self, result: &CaseResult) -> Option<Child> {
        let (tag, kind) = match result.exit {
            Exit::AsExpected => {
                // Unknown verdicts, and violations without an expectation, fail nothing but should be visible.
                let lines = sweep_line(result.tally, &self.layout);
                let (_, notes) = lines.split_once('\n').filter(|(_, notes)| !notes.is_empty())?;
                return Some(Child {
                    tag: if result.tally.expects_nothing() { "skipped" } else { "system-out" },
                    attributes: Vec::new(),
                    text: notes.to_owned(),
                });
            }
            Exit::Interrupted => {
                let attributes =
                    vec![("message", "interrupted before all seeds had run".to_owned())];
                return Some(Child { tag: "skipped", attributes, text: String::new() });
            }
            Exit::NotAsExpected => ("failure", "expectation-not-met"),
            Exit::NoProgress => ("failure", "no-progress"),
            Exit::NotDeterministic => ("failure", "not-deterministic"),
            Exit::BadInput => ("error", "setup-failed"),
            Exit::Crashed => ("error", "bug"),
        };
        let attributes =
            vec![("type", kind.to_owned()), ("message", failure_message(result.tally))];
        Some(Child { tag, attributes, text: self.details(result) })
    }

    /// Returns the failures by cause, the commands that reproduce them, and the evidence of one seed.
    fn details(&self, result: &CaseResult) -> String {
        let CaseResult { origin, seeds, tally, first_failure, .. } = result;
        let mut text = failure_details(tally, origin, &self.layout);
        // If the seeds fail together, the details end with this command already.
        if seeds.start() != seeds.end() && tally.problems().is_empty() {
            let line = origin.reproduce_range(tally.variant.as_deref(), seeds);
            text.push_str(&format!("  all seeds  {line}\n"));
        }
        if let Some((seed, page)) = &first_failure.0 {
            text.push_str(&format!("\nReport of seed {seed}:\n\n{page}"));
        }
        text
    }

    /// Writes the XML file. `wall` is the duration of the whole run.
    pub(super) fn write(&self, file: &Path, wall: Duration) -> anyhow::Result<()> {
        outputs::write(file, &self.xml(wall)?).context("failed to write the JUnit report")
    }

    pub(super) fn xml(&self, wall: Duration) -> anyhow::Result<String> {
        let mut xml = EmitterConfig::new().perform_indent(true).create_writer(Vec::new());
        open(&mut xml, "testsuites", &totals("retrial", &self.cases, wall))?;
        for suite in self.cases.chunk_by(|one, next| one.suite == next.suite) {
            let time = suite.iter().map(|case| case.time).sum();
            open(&mut xml, "testsuite", &totals(&suite[0].suite, suite, time))?;
            suite.iter().try_for_each(|case| case.write(&mut xml))?;
            xml.write(XmlEvent::end_element())?;
        }
        xml.write(XmlEvent::end_element())?;
        Ok(String::from_utf8(xml.into_inner())? + "\n")
    }
}

type Writer = EventWriter<Vec<u8>>;

impl TestCase {
    fn write(&self, xml: &mut Writer) -> xml::writer::Result<()> {
        let attributes = [
            ("classname", self.classname.clone()),
            ("name", self.name.clone()),
            ("time", seconds(self.time)),
        ];
        open(xml, "testcase", &attributes)?;
        if let Some(Child { tag, attributes, text }) = &self.child {
            open(xml, tag, attributes)?;
            xml.write(XmlEvent::characters(&printable(text)))?;
            xml.write(XmlEvent::end_element())?;
        }
        xml.write(XmlEvent::end_element())
    }
}

/// Returns the attributes of a `<testsuite>` or of `<testsuites>`.
fn totals(name: &str, cases: &[TestCase], time: Duration) -> [(&'static str, String); 6] {
    let children = cases.iter().filter_map(|case| case.child.as_ref());
    let count = |tag| children.clone().filter(|child| child.tag == tag).count().to_string();
    [
        ("name", name.to_owned()),
        ("tests", cases.len().to_string()),
        ("failures", count("failure")),
        ("errors", count("error")),
        ("skipped", count("skipped")),
        ("time", seconds(time)),
    ]
}

fn open(xml: &mut Writer, tag: &str, attributes: &[(&str, String)]) -> xml::writer::Result<()> {
    let values: Vec<String> = attributes.iter().map(|(_, value)| printable(value)).collect();
    let mut element = XmlEvent::start_element(tag);
    for ((name, _), value) in attributes.iter().zip(&values) {
        element = element.attr(*name, value);
    }
    xml.write(element)
}

fn seconds(time: Duration) -> String {
    format!("{:.3}", time.as_secs_f64())
}

/// Removes colour escapes, and the characters that XML 1.0 forbids even when escaped. Reports quote the output of real
/// programs, which may contain anything.
fn printable(text: &str) -> String {
    let is_allowed = |c: &char| matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..);
    anstream::adapter::strip_str(text).flat_map(str::chars).filter(is_allowed).collect()
}
