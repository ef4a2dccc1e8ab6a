//! Deprecated spellings of names, and their replacements.
//!
//! [`RENAMED`] is the only place that knows them. The loader rewrites the syntax tree before any other stage sees it, so
//! the plan's types, the JSON Schema and the suggestions in error messages contain current names only.

use std::fmt;

use super::problem::{Findings, Place, Source};
use super::tree::{self, Entry, Node, Table, Value};

/// A name that has been renamed. The old spelling is still accepted, with a [`Warning`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Renamed {
    /// What it names, which determines where the old spelling is recognised.
    pub kind: NameKind,
    /// The deprecated spelling.
    pub old: &'static str,
    /// The current spelling.
    pub new: &'static str,
}

/// What a name denotes. `Display` writes a noun phrase such as `action` or `key of [services.NAME]`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NameKind {
    /// A top-level table.
    Table,
    /// A key of `cluster.controllers`.
    ControllersKey,
    /// A key of `[services.NAME]`.
    ServiceKey,
    /// A key of a step with this action.
    StepKey(&'static str),
    /// A value of this key of `[historical-bugs]`.
    BugValue(&'static str),
    /// A value of `run.end`.
    End,
    /// The action of a step, or a fault of `[chaos]`.
    Action,
    /// An event that a step or a client waits for.
    Event,
    /// A fact in an expectation.
    Fact,
    /// A guarantee.
    Guarantee,
    /// The cause of a violation.
    Cause,
    /// An exemption.
    Exemption,
    /// A campaign. These appear on the command line only.
    Campaign,
}

macro_rules! renamed {
    ($($kind:expr => { $($old:literal => $new:literal,)+ })+) => {
        &[$($(Renamed { kind: $kind, old: $old, new: $new },)+)+]
    };
}

/// Every deprecated spelling, grouped by kind.
pub const RENAMED: &[Renamed] = renamed! {
    NameKind::Table => {
        "behaviour" => "historical-bugs",
    }
    NameKind::ControllersKey => {
        "apart" => "dedicated",
    }
    NameKind::ServiceKey => {
        "answer" => "body",
        "takes" => "latency",
        "loses-answers" => "loses-responses",
    }
    NameKind::StepKey("lose-packets") => {
        "share" => "probability",
    }
    NameKind::BugValue("stale-broker-epoch") => {
        "asks-on" => "keeps-old-epoch",
    }
    NameKind::BugValue("renumbered-batches") => {
        "of-the-partition" => "affected-partition",
        "of-all-partitions" => "all-partitions",
    }
    NameKind::BugValue("transaction-protocol") => {
        "of-the-cluster" => "cluster-version",
    }
    NameKind::BugValue("late-stored-offsets") => {
        "refused" => "rejected",
    }
    NameKind::End => {
        "quiet" => "quiescent",
    }
    NameKind::Action => {
        "sever" => "network-partition",
    }
    NameKind::Event => {
        "isr-change-asked" => "isr-change-requested",
        "isr-change-answered" => "isr-change-completed",
        "isr-grown" => "isr-expanded",
        "offsets-refused" => "offsets-rejected",
        "marker-refused" => "marker-rejected",
    }
    NameKind::Fact => {
        "standstill" => "longest-stall",
    }
    NameKind::Guarantee => {
        "protocol-kept" => "protocol-conformance",
        "losers-cannot-commit" => "zombies-cannot-commit",
        "one-holder" => "one-lock-holder",
        "request-at-least-once" => "effect-at-least-once",
        "request-at-most-once" => "effect-at-most-once",
        "monotone-polls" => "monotonic-polls",
    }
    NameKind::Cause => {
        "answer-lost" => "response-lost",
        "answered-early" => "acknowledged-early",
        "wrong-answer" => "wrong-send-result",
        "taken-for-duplicate" => "false-duplicate",
        "position-given-up" => "spurious-reset",
        "offsets-apart" => "offsets-outside-transaction",
    }
    NameKind::Exemption => {
        "historical-behaviour" => "historical-bug",
    }
    NameKind::Campaign => {
        "storm-replication" => "stress-replication",
        "storm-producers" => "stress-producers",
        "storm-cleanup" => "stress-cleanup",
        "storm-transactions" => "stress-transactions",
        "storm-zombies" => "stress-zombies",
        "storm-late-requests" => "stress-late-requests",
        "storm-handovers" => "stress-pipeline-stalls",
        "storm-pipelines" => "stress-pipelines",
        "storm-groups" => "stress-groups",
        "storm-classic-groups" => "stress-classic-groups",
        "storm-queues" => "stress-queues",
        "storm-quorum" => "stress-quorum",
        "upkeep" => "maintenance",
        "upkeep-crashes" => "maintenance-crashes",
        "replication-deaf-follower" => "replication-isolated-follower",
        "replication-isr-answer" => "replication-isr-response",
        "disks-beyond" => "disks-unsynced",
    }
};

impl Renamed {
    /// Looks up a deprecated spelling of this kind. Returns `None` for a current or an unknown name.
    pub fn find(kind: NameKind, old: &str) -> Option<&'static Renamed> {
        RENAMED.iter().find(|renamed| renamed.kind == kind && renamed.old == old)
    }
}

impl fmt::Display for Renamed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` ({}) has been renamed to `{}`", self.old, self.kind, self.new)
    }
}

impl NameKind {
    /// True if names of this kind are keys of the table at `path`. `action` is the table's `do`, if it has one.
    fn has_keys_in(self, path: &[&str], action: Option<&str>) -> bool {
        match (self, path) {
            (NameKind::Table, [])
            | (NameKind::ControllersKey, ["cluster", "controllers"])
            | (NameKind::ServiceKey, ["services", _]) => true,
            (NameKind::StepKey(of), ["step"]) => action == Some(of),
            _ => false,
        }
    }

    /// True if the value at `path`, or each element of the list there, is a name of this kind.
    fn is_value_at(self, path: &[&str]) -> bool {
        if let NameKind::BugValue(key) = self {
            return path == ["historical-bugs", key];
        }
        matches!(
            (self, path),
            (NameKind::End, ["run", "end"])
                | (NameKind::Action, ["step", "do"] | ["chaos", "faults"])
                | (NameKind::Event, ["step", "when"] | [_, _, "start", "when"])
                | (NameKind::Fact, ["expect", "fact"])
                | (NameKind::Guarantee, ["expect", "guarantee"])
                | (NameKind::Cause, ["expect", "cause"])
                | (NameKind::Exemption, ["expect", "except"])
        )
    }
}

impl fmt::Display for NameKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            NameKind::Table => "table",
            NameKind::ControllersKey => "key of cluster.controllers",
            NameKind::ServiceKey => "key of [services.NAME]",
            NameKind::StepKey(action) => return write!(f, "key of a {action} step"),
            NameKind::BugValue(key) => return write!(f, "value of historical-bugs.{key}"),
            NameKind::End => "value of run.end",
            NameKind::Action => "action",
            NameKind::Event => "event",
            NameKind::Fact => "fact",
            NameKind::Guarantee => "guarantee",
            NameKind::Cause => "cause",
            NameKind::Exemption => "exemption",
            NameKind::Campaign => "campaign",
        })
    }
}

/// A use of a deprecated spelling. `Display` writes one line that starts with its location.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Warning {
    /// `FILE:LINE`, or `--set` for an override.
    pub location: String,
    /// The name that was used, and its replacement.
    pub renamed: &'static Renamed,
}

impl Warning {
    /// Returns the warnings for `--set` arguments that apply to generated plans instead of a file.
    pub fn of_overrides(overrides: &[String]) -> Vec<Warning> {
        let mut uses = Uses::default();
        for (mut set, _) in overrides.iter().filter_map(|set| tree::parse_override(1, set)) {
            uses.respell(&mut set, &mut Findings::default());
        }
        let located = |(_, renamed)| Warning { location: Source::OVERRIDE.to_owned(), renamed };
        uses.0.into_iter().map(located).collect()
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.location, self.renamed)
    }
}

/// The deprecated spellings that have been replaced so far, with their positions.
#[derive(Default)]
pub(crate) struct Uses(Vec<(Place, &'static Renamed)>);

impl Uses {
    /// Replaces every deprecated spelling in the tree of a file or of a `--set` argument. Reports each key that a table
    /// has in both spellings.
    pub(crate) fn respell(&mut self, root: &mut Table, found: &mut Findings) {
        self.visit_table(root, &[], found);
    }

    /// Returns one warning per use, in source order.
    pub(crate) fn into_warnings(mut self, sources: &[Source]) -> Vec<Warning> {
        self.0.sort_by_key(|(place, _)| *place);
        let warnings = self.0.into_iter().map(|(place, renamed)| {
            let source = &sources[place.source];
            let location = match place.source {
                0 => format!("{}:{}", source.shown, source.line_at(place.start)),
                _ => source.shown.clone(),
            };
            Warning { location, renamed }
        });
        warnings.collect()
    }

    fn visit_table(&mut self, table: &mut Table, path: &[&str], found: &mut Findings) {
        let action = table.text("do").map(str::to_owned);
        for renamed in RENAMED.iter().filter(|it| it.kind.has_keys_in(path, action.as_deref())) {
            reject_both_spellings(table, renamed, found);
        }
        for entry in &mut table.entries {
            self.respell_key(&mut entry.key, entry.key_place, path, action.as_deref());
            // A variant repeats the structure of the file, so its paths continue from the root.
            let inner = match (path, entry.key.as_str()) {
                (["variant"], "set" | "add") => Vec::new(),
                (["variant"], key @ ("step" | "expect")) => vec![key],
                (_, key) => [path, &[key]].concat(),
            };
            self.visit_value(&mut entry.node, &inner, found);
        }
    }

    fn visit_value(&mut self, node: &mut Node, path: &[&str], found: &mut Findings) {
        match &mut node.value {
            Value::Table(table) => self.visit_table(table, path, found),
            Value::List(list) => {
                list.iter_mut().for_each(|item| self.visit_value(item, path, found))
            }
            Value::Text(key) if path == ["variant", "unset"] => {
                *key = self.respell_dotted_key(key, node.place);
            }
            Value::Text(text) => self.replace(text, node.place, |kind| kind.is_value_at(path)),
            _ => {}
        }
    }

    fn respell_dotted_key(&mut self, key: &str, place: Place) -> String {
        let mut parts: Vec<String> = Vec::new();
        for mut part in key.split('.').map(str::to_owned) {
            let path: Vec<&str> = parts.iter().map(String::as_str).collect();
            self.respell_key(&mut part, place, &path, None);
            parts.push(part);
        }
        parts.join(".")
    }

    fn respell_key(&mut self, key: &mut String, place: Place, path: &[&str], action: Option<&str>) {
        self.replace(key, place, |kind| kind.has_keys_in(path, action));
    }

    fn replace(&mut self, name: &mut String, place: Place, fits: impl Fn(NameKind) -> bool) {
        if let Some(renamed) = RENAMED.iter().find(|it| it.old == name && fits(it.kind)) {
            renamed.new.clone_into(name);
            self.0.push((place, renamed));
        }
    }
}

/// If the table has a key in both spellings, reports the old one and removes it. Later stages could not tell the two
/// apart, and merging a variant would silently keep the last.
fn reject_both_spellings(table: &mut Table, renamed: &Renamed, found: &mut Findings) {
    let Renamed { old, new, .. } = renamed;
    let Some(current) = table.get(new).map(|entry| entry.key_place) else { return };
    if let Some(Entry { key_place, .. }) = table.take(old) {
        found
            .add(key_place, format!("`{new}` is given twice: `{old}` is its old spelling"))
            .also(current, "also given here")
            .help(format!("use only `{new}`"));
    }
}
