//! Writes and reads trace files, which hold every event of a trial for inspection and replay.
//!
//! A recording is JSON lines: a header with the plan, the seed and the digest, then one line per event. The header
//! suffices to rerun the trial; the events show where a repetition differs. A file may hold several recordings in a
//! row.

use std::{fmt, sync::Arc};

use retrial_checker::Trial;
use retrial_history::Event;
use retrial_plan::Plan;
use retrial_scenario::{Scenario, to_toml};
use serde::{Deserialize, Serialize, de::IgnoredAny};

use super::{Origin, engine, sentence::sentence, text};

/// Version of the format.
const VERSION: u32 = 1;

/// A trial as a trace file holds it: a header, and a line for each event.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Recording {
    #[serde(rename = "retrial-trace")]
    version: u32,
    /// The build that wrote it.
    engine: String,
    #[serde(flatten)]
    pub origin: Origin,
    pub variant: Option<String>,
    pub seed: u64,
    digest: String,
    /// Number of events.
    events: usize,
    pub plan: Arc<Plan>,
    #[serde(skip)]
    lines: Vec<String>,
}

/// An event, with the most readable fields first.
#[derive(Serialize)]
struct Line<'a> {
    e: u32,
    time: String,
    node: &'a str,
    says: String,
    cause: Option<u32>,
    at: u64,
    #[serde(flatten)]
    kind: &'a retrial_history::EventKind,
}

/// The file is not a trace, or is damaged.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BadTrace {
    /// The line number, starting at 1.
    pub line: usize,
    pub what: String,
}

impl fmt::Display for BadTrace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.what)
    }
}

impl std::error::Error for BadTrace {}

/// Returns a trace file: a header with the plan, and a line of JSON for each event.
pub fn write_trace(trial: &Trial, origin: &Origin) -> String {
    let header = Recording {
        version: VERSION,
        engine: engine(),
        origin: origin.clone(),
        variant: trial.variant.clone(),
        seed: trial.seed,
        digest: trial.digest(),
        events: trial.history.events.len(),
        plan: Arc::clone(&trial.plan),
        lines: Vec::new(),
    };
    let mut out = serde_json::to_string(&header).expect("a plan serialises");
    out.push('\n');
    for event in &trial.history.events {
        out.push_str(&line(event));
        out.push('\n');
    }
    out
}

fn line(event: &Event) -> String {
    let line = Line {
        e: event.id.0,
        time: text::time(event.at),
        node: &event.node,
        says: sentence(&event.kind),
        cause: event.cause.map(|cause| cause.0),
        at: event.at,
        kind: &event.kind,
    };
    serde_json::to_string(&line).expect("an event serialises")
}

/// Parses a trace file. The plan in each header is validated like a scenario file, so every returned recording can be
/// run.
pub fn read_trace(bytes: &[u8]) -> Result<Vec<Recording>, BadTrace> {
    let text = std::str::from_utf8(bytes).map_err(|error| {
        let before = &bytes[..error.valid_up_to()];
        let line = before.iter().filter(|byte| **byte == b'\n').count() + 1;
        BadTrace { line, what: "not a trace: invalid UTF-8".to_owned() }
    })?;
    let mut lines = text.lines().enumerate().peekable();
    let mut recordings = Vec::new();
    while let Some((index, text)) = lines.next() {
        let line = index + 1;
        let mut recording: Recording = serde_json::from_str(text).map_err(|error| BadTrace {
            line,
            what: format!(
                "not the header of a trace written by `run --trace`: {}",
                without_line(&error)
            ),
        })?;
        if recording.version != VERSION {
            let version = recording.version;
            let what = format!("this build reads version {VERSION}, not {version}");
            return Err(BadTrace { line, what });
        }
        let plan = &recording.plan;
        if let Err(problems) = Scenario::load(&plan.name, "plan", &to_toml(plan), &[]) {
            let problems: Vec<_> = problems.findings().map(|finding| finding.message).collect();
            let what = format!("the plan cannot be run: {}", problems.join("; "));
            return Err(BadTrace { line, what });
        }
        for (index, event) in lines.by_ref().take(recording.events) {
            serde_json::from_str::<IgnoredAny>(event).map_err(|error| BadTrace {
                line: index + 1,
                what: format!("not an event: {}", without_line(&error)),
            })?;
            recording.lines.push(event.to_owned());
        }
        let have = recording.lines.len();
        let want = recording.events;
        if have < want {
            let what = format!("the trace is truncated: {have} of {want} events");
            return Err(BadTrace { line, what });
        }
        recordings.push(recording);
    }
    if recordings.is_empty() {
        return Err(BadTrace { line: 1, what: "the file is empty".to_owned() });
    }
    Ok(recordings)
}

/// Returns the error without its line number, which is reported separately.
fn without_line(error: &serde_json::Error) -> String {
    let message = error.to_string();
    let place = format!(" at line {} column {}", error.line(), error.column());
    match message.strip_suffix(&place) {
        Some(what) => format!("{what} at column {}", error.column()),
        None => message,
    }
}

impl Recording {
    /// Describes how a repeated trial differs from the recording; `None` if their digests are equal.
    pub fn difference(&self, again: &Trial) -> Option<String> {
        let digest = again.digest();
        if self.digest == digest {
            return None;
        }
        let mut text = format!(
            "seed {} gave trace {} when it was recorded and {digest} again",
            self.seed, self.digest
        );
        if self.engine != engine() {
            text.push_str(&format!("; recorded by {}, this is {}", self.engine, engine()));
        }
        let mut recorded = self.lines.iter().cloned();
        let mut repeated = again.history.events.iter().map(line);
        let pairs = std::iter::repeat_with(|| [recorded.next(), repeated.next()]);
        if let Some(pair) = pairs.take_while(|pair| *pair != [None, None]).find(|[a, b]| a != b) {
            let [then, now] = pair.map(|line| line.unwrap_or_else(|| "(the end)".to_owned()));
            text += &format!("\n  first difference\n    recorded  {then}\n    again     {now}");
        }
        Some(text)
    }
}
