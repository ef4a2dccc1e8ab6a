//! Writes and reads trace files, which hold every event of a trial for inspection and replay.
//!
//! A recording is JSON lines: a header with the plan, the seed and the digest, then one line per event, then one per
//! system call of a real program. The header suffices to rerun the trial; the rest shows where a repetition differs. A file may hold several recordings in a
//! row.

use std::io::{BufRead, Read as _};
use std::{collections::BTreeMap, fmt, path::Path, sync::Arc};

use retrial_history::{Event, SystemLog};
use retrial_plan::Plan;
use retrial_scenario::{Scenario, try_to_toml};
use retrial_verdicts::Trial;
use serde::{Deserialize, Serialize, de::IgnoredAny};

use super::{Notices, Origin, engine, repeat::system_difference, sentence::sentence, text};

/// Version of the format.
const VERSION: u32 = 1;

/// The most bytes of a trace file. A replay keeps it in memory.
pub const MAX_TRACE_BYTES: u64 = 4 << 30;

/// The most bytes of a line. It is far more than a plan or an event has, and ends the reading of a file that is no trace.
const MAX_LINE_BYTES: u64 = 64 << 20;

/// A trial as a trace file holds it: a header, and a line for each event.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Recording {
    #[serde(rename = "retrial-trace")]
    version: u32,
    /// The name and version of the program that wrote it.
    engine: String,
    /// Its `--version`, which also has the commit. The first release did not record it.
    #[serde(default)]
    build: Option<String>,
    #[serde(flatten)]
    pub origin: Origin,
    pub variant: Option<String>,
    pub seed: u64,
    digest: String,
    /// Number of events.
    events: usize,
    /// Number of system calls.
    #[serde(default, skip_serializing_if = "is_zero")]
    calls: usize,
    #[serde(flatten)]
    notices: Notices,
    /// The hashes of the files that real programs loaded, by path.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    loaded: BTreeMap<String, String>,
    /// The absolute path of the plan's folder, which may be relative to the directory in which the trace was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    folder: Option<String>,
    pub plan: Arc<Plan>,
    #[serde(skip)]
    lines: Vec<String>,
    #[serde(skip)]
    system: SystemLog,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

/// A system call.
#[derive(Serialize, Deserialize)]
struct CallLine {
    call: String,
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

/// Returns a trace file: a header with the plan, and a line of JSON for each event. `build` is the text of `--version`.
pub fn write_trace(trial: &Trial, origin: &Origin, build: &str) -> String {
    let SystemLog { calls, loaded } = trial.history.system.clone().unwrap_or_default();
    let folder = std::path::absolute(&trial.plan.folder).ok();
    let header = Recording {
        version: VERSION,
        engine: engine(),
        build: Some(build.to_owned()),
        origin: origin.clone(),
        variant: trial.variant.clone(),
        seed: trial.seed,
        digest: trial.digest(),
        events: trial.history.events.len(),
        calls: calls.len(),
        notices: Notices::of(trial),
        loaded,
        folder: folder.map(|folder| folder.to_string_lossy().into_owned()),
        plan: Arc::new(trial.plan.with_references()),
        lines: Vec::new(),
        system: SystemLog::default(),
    };
    let mut out = serde_json::to_string(&header).expect("a plan serialises");
    out.push('\n');
    for event in &trial.history.events {
        out.push_str(&line(event));
        out.push('\n');
    }
    for call in calls {
        out.push_str(&serde_json::to_string(&CallLine { call }).expect("a text serialises"));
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
pub fn read_trace(input: impl BufRead) -> Result<Vec<Recording>, BadTrace> {
    let mut lines = lines(input, MAX_TRACE_BYTES);
    let mut recordings = Vec::new();
    while let Some((line, text)) = lines.next().transpose()? {
        let mut recording: Recording = serde_json::from_str(&text).map_err(|error| BadTrace {
            line,
            what: format!(
                "not the header of a trace written by `retrial run --trace`: {}",
                without_line(&error)
            ),
        })?;
        if recording.version != VERSION {
            let version = recording.version;
            let what = format!("this build reads version {VERSION}, not {version}");
            return Err(BadTrace { line, what });
        }
        let plan = &recording.plan;
        let file = try_to_toml(plan)
            .map_err(|error| BadTrace { line, what: format!("the plan cannot be run: {error}") })?;
        if let Err(problems) = Scenario::load(&plan.name, "plan", &file, &[]) {
            let problems: Vec<_> = problems.findings().map(|finding| finding.message).collect();
            let what = format!("the plan cannot be run: {}", problems.join("; "));
            return Err(BadTrace { line, what });
        }
        for event in lines.by_ref().take(recording.events) {
            let (line, event) = event?;
            serde_json::from_str::<IgnoredAny>(&event).map_err(|error| BadTrace {
                line,
                what: format!("not an event: {}", without_line(&error)),
            })?;
            recording.lines.push(event);
        }
        let have = recording.lines.len();
        let want = recording.events;
        if have < want {
            let what = format!("the trace is truncated: {have} of {want} events");
            return Err(BadTrace { line, what });
        }
        for call in lines.by_ref().take(recording.calls) {
            let (line, call) = call?;
            let CallLine { call } = serde_json::from_str(&call).map_err(|error| BadTrace {
                line,
                what: format!("not a system call: {}", without_line(&error)),
            })?;
            recording.system.calls.push(call);
        }
        let (have, want) = (recording.system.calls.len(), recording.calls);
        if have < want {
            let what = format!("the trace is truncated: {have} of {want} system calls");
            return Err(BadTrace { line, what });
        }
        recording.system.loaded = std::mem::take(&mut recording.loaded);
        recordings.push(recording);
    }
    if recordings.is_empty() {
        return Err(BadTrace { line: 1, what: "the file is empty".to_owned() });
    }
    Ok(recordings)
}

/// Reads lines with their numbers, and fails once they have more than `most` bytes.
fn lines(
    input: impl BufRead,
    most: u64,
) -> impl Iterator<Item = Result<(usize, String), BadTrace>> {
    let mut input = input.take(most + 1);
    (1..).map_while(move |line| {
        let mut bytes = Vec::new();
        let read = input.by_ref().take(MAX_LINE_BYTES + 1).read_until(b'\n', &mut bytes);
        let text = match read {
            Ok(0) => return None,
            Err(error) => Err(error.to_string()),
            Ok(_) if input.limit() == 0 => {
                Err(format!("the file is too large for a trace: {most} bytes are allowed"))
            }
            Ok(length) if length as u64 > MAX_LINE_BYTES => Err(format!(
                "the line is too large for a trace: {MAX_LINE_BYTES} bytes are allowed"
            )),
            Ok(_) => str::from_utf8(bytes.trim_ascii_end())
                .map(str::to_owned)
                .map_err(|_| "not a trace: invalid UTF-8".to_owned()),
        };
        Some(text.map(|text| (line, text)).map_err(|what| BadTrace { line, what }))
    })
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

/// The directory of this scenario file, which has the programs of a recording, is missing.
#[derive(Debug, thiserror::Error)]
#[error(
    "its programs are beside {0}, which was not found: replay it from the directory of that run"
)]
pub struct ProgramsNotFound(String);

impl Recording {
    /// Points the plan at the scenario's directory, from which its programs are copied. That is the first of these that
    /// has the scenario file: the recorded path as seen from the current directory or one above it, as in another
    /// checkout; the directory in which it was recorded; the directory of the trace.
    ///
    /// # Errors
    /// Fails if the plan has programs and there is no such directory.
    pub fn locate(&mut self, trace: &Path) -> Result<(), ProgramsNotFound> {
        if !self.plan.has_programs() {
            return Ok(());
        }
        let recorded = Path::new(&self.plan.folder);
        let here = std::path::absolute(".").unwrap_or_default();
        let mut places: Vec<_> = here.ancestors().map(|above| above.join(recorded)).collect();
        places.extend(self.folder.as_ref().map(Into::into));
        places.extend(trace.parent().map(|beside| here.join(beside)));
        let name = Path::new(&self.origin.file).file_name().unwrap_or_default();
        // With the key `directory`, as in a finding, the file is not beside its programs.
        let file = Path::new(".").join(&self.origin.file);
        let found = if file.parent() == Some(&Path::new(".").join(recorded)) {
            places.into_iter().find(|place| place.join(name).is_file())
        } else {
            let mut roots = here.ancestors().filter(|_| file.is_relative());
            roots.find(|it| it.join(&file).is_file()).map(|it| it.join(recorded))
        };
        // The scenario file itself is not needed, and may have been removed.
        let found = found.or_else(|| self.folder.as_ref().map(Into::into)).filter(|it| it.is_dir());
        let found = found.ok_or_else(|| ProgramsNotFound(self.origin.file.clone()))?;
        Arc::make_mut(&mut self.plan).folder = found.to_string_lossy().into_owned();
        Ok(())
    }

    /// Returns the version that wrote it, unless that is `build`. Only the same version is sure to repeat a trial.
    pub fn other_version(&self, build: &str) -> Option<String> {
        match &self.build {
            Some(own) => (own != build).then(|| format!("retrial {own}")),
            None => Some(format!("an earlier build of {}", self.engine)),
        }
    }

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
        let mut recorded = self.lines.iter().cloned();
        let mut repeated = again.history.events.iter().map(line);
        let pairs = std::iter::repeat_with(|| [recorded.next(), repeated.next()]);
        if let Some(pair) = pairs.take_while(|pair| *pair != [None, None]).find(|[a, b]| a != b) {
            let [then, now] = pair.map(|line| line.unwrap_or_else(|| "(the end)".to_owned()));
            text += &format!("\n  first difference\n    recorded  {then}\n    again     {now}");
        }
        if let Some(system) = again.history.system.as_ref().filter(|_| self.calls > 0) {
            text += &system_difference([&self.system, system], ["recorded", "again"]);
        }
        text.extend(
            self.notices
                .escapes
                .iter()
                .map(|why| format!("\n  the recorded run could not be repeated exactly: {why}")),
        );
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufReader, repeat};

    #[test]
    fn endless_lines_are_refused_at_the_limit() {
        let lines = super::lines(BufReader::new(repeat(b'\n')), 100);
        let error = lines.collect::<Result<Vec<_>, _>>().unwrap_err();
        let expected = "line 101: the file is too large for a trace: 100 bytes are allowed";
        assert_eq!(error.to_string(), expected);
    }
}
