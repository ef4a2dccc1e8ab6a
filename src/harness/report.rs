//! The result of `retrial check`, as `--json` prints it and as `report.json` stores it.
//!
//! The binary serialises these very types, and renders its terminal report, its page and its JUnit XML from them. New fields may
//! appear within a [`VERSION`].

use std::fmt;

use serde::{Deserialize, Serialize};

/// The version of this format. It changes if a field is removed or changes its meaning.
pub const VERSION: u32 = 1;

/// The result of a check.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct CheckReport {
    /// The [`VERSION`] of the binary that wrote it.
    pub version: u32,
    /// The name of the scenario, or of the discovered group.
    pub name: String,
    /// The seed of the search, for `--seed`.
    pub seed: u64,
    /// Whether it passed.
    pub result: Conclusion,
    /// Why, in one line: `billing loses work`.
    pub headline: String,
    /// The delivery semantics of each output, the judged ones first.
    pub outputs: Vec<Output>,
    /// The properties that were checked.
    pub claims: Vec<Claim>,
    /// The violations by cause, and what could not be judged. Those that fail the check come first.
    pub findings: Vec<Finding>,
    /// The programs, and what they read and write.
    pub topology: Topology,
    /// What each fault did to each output.
    pub matrix: Matrix,
    /// How much was tried.
    pub coverage: Coverage,
    /// What discovery took from where.
    pub discovery: Vec<String>,
    /// What the owner of a contract has to decide. The check does not pass while there are any.
    pub questions: Vec<Question>,
    /// What is surprising, and violates no claim.
    pub notes: Vec<String>,
    /// What may have made the trials differ from a real run, or keeps them from repeating.
    pub warnings: Vec<String>,
    /// The path of the HTML page, if one was written.
    pub page: Option<String>,
    /// The file that stands for what was checked: the scenario, or else the program's script or build file. Its path is like that
    /// of [`Code::file`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// Set if it is the report of one shard, for `retrial merge`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<Shard>,
}

/// One part of a check that is split across machines.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Shard {
    /// From 0.
    pub index: u64,
    /// The number of shards.
    pub count: u64,
    /// A hash of the scenario, the flags and the version of Retrial, which all shards of one check share.
    pub check: String,
    /// The digest of its trial without faults, which depends on the programs too; `None` if it was stopped before that.
    pub reference: Option<String>,
}

/// How a check ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Conclusion {
    /// Every required claim was checked and held, except for accepted findings.
    Pass,
    /// A required claim was violated, or could not be judged.
    Fail,
    /// A signal or the budget ended the search early.
    Interrupted,
}

/// The result of a claim. A later one is worse.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// No round had anything to check.
    NotChecked,
    /// It held in every round.
    Holds,
    /// It was never violated, but some rounds could not be judged.
    Unknown,
    /// A round violated it.
    Violated,
    /// A trial ended with a bug in the simulation.
    Crashed,
}

/// What a finding means for the result. A later one is worse.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    /// The required semantics allow it, as at-least-once delivery allows duplicates.
    Allowed,
    /// It would fail the check, but the scenario has an `[[accept]]` for it.
    Accepted,
    /// It fails the check.
    Failure,
}

/// What goes wrong if a claim is violated.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Symptom {
    /// The program moves past an input that lacks an output.
    Loss,
    /// Input still waits long after the fault.
    Stall,
    /// A stall on a malformed or an unusual record.
    Blocked,
    /// A stall on a record without a key or without a value.
    BlockedByNull,
    /// A stall on a request that a service rejects for good.
    BlockedByRejection,
    /// Work is lost or waits after an operator has deleted a topic and created it again.
    AfterRecreation,
    /// The same after an operator has reset the group's offsets to the beginning. With exactly-once required, also a duplicate.
    AfterRewind,
    /// A process stops working, although no work waits for it.
    Hang,
    /// The work is done, and its offsets are not committed.
    Uncommitted,
    /// An input has an output twice.
    Duplicate,
    /// A record that was sent twice has its outputs twice. Kafka's exactly-once semantics allow that.
    RepeatedInput,
    /// The outputs of one key are out of order.
    Reorder,
    /// Another expectation of the scenario is not met.
    Unmet,
    /// An output exists, with another value than it should have. Only a finding has this symptom: its claim is that nothing is
    /// lost.
    WrongValue,
}

/// A destination that a program writes to.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Output {
    /// The program; empty for a peer that never responded.
    pub of: String,
    /// `table invoices`, or `POST payments/charges`.
    pub name: String,
    /// Its delivery semantics under the faults that were tried.
    pub verdict: Delivery,
    /// Qualifications of the verdict, such as `out of order`.
    pub notes: Vec<String>,
}

/// The delivery semantics of an output.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Delivery {
    /// Nothing was lost or duplicated.
    ExactlyOnce,
    /// Nothing was lost.
    AtLeastOnce,
    /// Something was lost.
    Lost,
    /// Something was lost, and something was duplicated.
    LostAndDuplicated,
    /// No loss was seen, but the search was incomplete or some rounds could not be judged.
    Unknown,
    /// Nothing is required of it, because it is waived or a log.
    BestEffort,
    /// Retrial cannot judge it. The notes say why.
    NotJudged,
    /// Records go there after a fault, as to a dead-letter topic. They count as done if the contract permits that.
    Diverted,
    /// The program writes it in order to read it back. Only the other outputs are compared.
    State,
}

/// A property of one group, producer, caller or server.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Claim {
    /// The property: `billing loses nothing`.
    pub name: String,
    /// Its subject: `billing`.
    pub of: String,
    /// What a violation means.
    pub symptom: Symptom,
    /// True if a violation fails the check, unless it is accepted.
    pub required: bool,
    /// Its worst result in any round.
    pub status: Status,
    /// That of its worst finding; also [`Severity::Failure`] if the check fails because it was never checked.
    pub severity: Option<Severity>,
    /// What was seen: its name if it held, and otherwise the opposite, `billing loses work`.
    pub observed: String,
    /// `in 61 rounds`, or `under SIGKILL, SIGTERM`.
    pub extent: String,
    /// The number of rounds in which it held.
    #[serde(default)]
    pub held: usize,
}

/// The rounds in which one claim was violated for one cause, or could not be judged.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Finding {
    /// `billing loses work (closed-after-error)`.
    pub title: String,
    /// An index into [`CheckReport::claims`]; `None` for a bug in the simulation.
    pub claim: Option<usize>,
    /// What went wrong; `None` unless it is a violation.
    #[serde(default)]
    pub symptom: Option<Symptom>,
    /// Violated, unknown or crashed.
    pub status: Status,
    /// Whether it fails the check.
    pub severity: Severity,
    /// The reason that the scenario gives for accepting it.
    pub reason: Option<String>,
    /// The name of its cause, for `retrial explain`.
    pub cause: Option<String>,
    /// The faults that cause it, each shown by a trial with no other or by one without it: `SIGKILL`, `a slow response and then SIGTERM`.
    /// It is `an undetermined fault` if there is no such trial.
    pub under: Vec<String>,
    /// The faults of the other rounds in which it occurred. They were not tried alone.
    #[serde(default)]
    pub seen_with: Vec<String>,
    /// The number of rounds in which it occurred.
    pub rounds: usize,
    /// The fault of the trial that shows it, and its failure rate.
    pub trigger: String,
    /// The seed of that trial.
    pub seed: u64,
    /// The violation: `billing never applied orders-2@3`. `None` if the verdict is unknown.
    pub violation: Option<String>,
    /// The virtual time of the last event in the evidence, in seconds.
    pub at: Option<f64>,
    /// The events that led to it, one line each, with their times.
    pub evidence: Vec<String>,
    /// Where the program was. Only a finding that fails the check has one, and only if a moment of the program explains it.
    #[serde(default)]
    pub location: Option<Location>,
    /// The remedy if one is known, or why the verdict is unknown.
    pub advice: Option<String>,
    /// The scenario file that repeats it. A check that passes writes one only with `--out`.
    pub file: Option<String>,
    /// The shell command that runs that file.
    pub command: Option<String>,
}

/// Where a program was at a moment that explains a finding. It comes from a replay, and has no part in the verdict.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Location {
    /// The moment: `billing/1 commits past unfinished work`. If no line is known, it also says why.
    pub what: String,
    /// Its virtual time, in seconds.
    pub at: f64,
    /// The line in the program's own code, and then those that have called it. Empty if no line is known.
    pub code: Vec<Code>,
    /// All frames of that thread, with those of libraries, innermost first.
    pub stack: Vec<String>,
}

/// A line of a program's own source.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Code {
    /// Its path from the directory in which Retrial ran, or an absolute one.
    pub file: String,
    /// From 1.
    pub line: u32,
    /// As the runtime names it.
    pub function: String,
    /// The text of the line, without indentation.
    pub source: String,
}

/// Writes the moment, and below that its innermost lines.
impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MAX_LINES: usize = 4;
        writeln!(f, "    where   {:.3}s  {}", self.at, self.what)?;
        self.code.iter().take(MAX_LINES).try_for_each(|Code { file, line, function, source }| {
            writeln!(f, "            {file}:{line} in {function}\n                {source}")
        })
    }
}

/// Something that was not tested, or that violates a contract unless it is intended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Question {
    /// What it asks.
    pub kind: QuestionKind,
    /// The group or the caller whose contract it is.
    pub of: String,
    /// The program that it is about: that group, or the web service of that caller.
    pub subject: String,
    /// What happened: `orders-0@3 never reached redis totals, which looks like a cache`.
    pub what: String,
    /// The faults under which it did; none if it is about the samples.
    pub under: Vec<String>,
    /// The patch that settles it, which is one line of the contract: `waive."redis totals" = "a cache"`.
    pub answer: String,
    /// The shell command that accepts or skips that patch.
    pub command: Option<String>,
}

/// The two questions that a check asks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum QuestionKind {
    /// Is this difference intended?
    Difference,
    /// This was not tested. Does that matter?
    Untested,
}

impl Question {
    /// Returns what happened, the question, and the patch.
    #[must_use]
    pub fn lines(&self) -> [String; 3] {
        let Question { kind, of, subject, what, under, answer, .. } = self;
        let more = if under.len() > 3 { " and others" } else { "" };
        let what = match under.len().min(3) {
            0 => format!("{subject}: {what}"),
            shown => format!("{subject}, under {}{more}: {what}", under[..shown].join(", ")),
        };
        let question = match kind {
            QuestionKind::Difference => "Is this difference intended? If so",
            QuestionKind::Untested => "This was not tested. Does that matter? If not",
        };
        [what, format!("{question}, accept this patch to the contract of {of}:"), answer.clone()]
    }
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.lines().join("\n    "))?;
        self.command.iter().try_for_each(|command| write!(f, "\n    {command}"))
    }
}

/// The flow of data in a trial without faults.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Topology {
    /// Topics, programs and peers.
    pub nodes: Vec<Node>,
    /// From a topic or a caller to the program that it feeds, and from a program to what it uses. There may be cycles.
    pub edges: Vec<Edge>,
}

/// A topic, a program or a peer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Node {
    /// Its role.
    pub kind: NodeKind,
    /// `orders`, `billing`, `db`.
    pub name: String,
    /// `3 partitions`, `2 members`, `postgres`. It may be empty.
    pub detail: String,
}

/// The role of a [`Node`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeKind {
    /// A Kafka topic.
    Topic,
    /// A simulated client that sends HTTP requests, or other input that is not a topic.
    Caller,
    /// A program under test.
    Program,
    /// A database, a service, or a program's own files.
    Peer,
}

/// A flow of data.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Edge {
    /// An index into [`Topology::nodes`].
    pub from: usize,
    /// An index into [`Topology::nodes`].
    pub to: usize,
    /// What is written along it, as indexes into [`CheckReport::outputs`]. Empty for an input, and for a peer that is only read.
    pub outputs: Vec<usize>,
}

/// Faults against outputs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Matrix {
    /// For each program its judged outputs, and then the program as a whole.
    pub columns: Vec<Column>,
    /// No fault, every fault that Retrial knows, and the pairs that were tried.
    pub rows: Vec<Row>,
}

/// What the cells of a column are about.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Column {
    /// The program.
    pub of: String,
    /// The name of an output; `None` for the claims that are about no single output, such as that it does not stall.
    pub output: Option<String>,
}

/// The results under one fault, or one pair of faults.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Row {
    /// The names that `--only` takes: `["kill"]`.
    pub faults: Vec<String>,
    /// `SIGKILL`.
    pub title: String,
    /// `No fault`, `Input`, `Process`, `Peers`, `Network`, `Kafka` or `Pairs`.
    pub group: String,
    /// The rounds that a whole check has for it; 0 if it has no target in these programs.
    pub planned: usize,
    /// The rounds in which it was injected.
    pub tried: usize,
    /// Why some or all of its rounds were not tried, or not judged.
    pub untried: Option<String>,
    /// One for each column.
    pub cells: Vec<Cell>,
}

/// The result of one fault for one output.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Cell {
    /// The worst result in any round; [`Status::NotChecked`] if the fault was not tried or left nothing to judge.
    pub status: Status,
    /// Indexes into [`CheckReport::findings`], the worst first. The trial of a finding may show it under another fault.
    pub findings: Vec<usize>,
}

/// How much of the space of faults was tried.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Coverage {
    /// The kinds of action at which faults are injected.
    pub points: Vec<String>,
    /// The rounds with one fault.
    pub faults: Share,
    /// The rounds with two.
    pub pairs: Share,
    /// The further rounds of `--for`.
    pub random: usize,
    /// What was not tried beside the rows of the matrix, as noun phrases.
    pub untried: Vec<String>,
}

/// A number of rounds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Share {
    /// How many there are.
    pub planned: usize,
    /// In how many the faults were injected.
    pub tried: usize,
}

impl fmt::Display for Conclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Conclusion::Pass => "PASS",
            Conclusion::Fail => "FAIL",
            Conclusion::Interrupted => "INTERRUPTED",
        })
    }
}

impl fmt::Display for Delivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Delivery::ExactlyOnce => "exactly once",
            Delivery::AtLeastOnce => "at least once",
            Delivery::Lost => "lost",
            Delivery::LostAndDuplicated => "lost and duplicated",
            Delivery::Unknown => "unknown",
            Delivery::BestEffort => "best effort",
            Delivery::NotJudged => "not judged",
            Delivery::Diverted => "diverted",
            Delivery::State => "state",
        })
    }
}

/// Writes its title, and below that its evidence and the command that repeats it.
impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.rounds == 1 { "" } else { "s" };
        writeln!(f, "{}", self.title)?;
        writeln!(f, "    under   {}; in {} round{plural}", self.under.join(", "), self.rounds)?;
        if !self.seen_with.is_empty() {
            writeln!(f, "    seen    with {}; not tried alone", self.seen_with.join(", "))?;
        }
        writeln!(f, "    first   {}", self.trigger)?;
        self.violation.iter().try_for_each(|it| writeln!(f, "    result  {it}"))?;
        self.evidence.iter().try_for_each(|it| writeln!(f, "           {it}"))?;
        self.location.iter().try_for_each(|location| location.fmt(f))?;
        self.advice.iter().try_for_each(|it| writeln!(f, "    →  {it}"))?;
        self.command.iter().try_for_each(|it| writeln!(f, "    {it}"))
    }
}
