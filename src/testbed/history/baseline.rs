//! What checkers and reports know about the baseline of a group.

use std::{collections::BTreeMap, sync::Arc};

use serde::Serialize;

/// The marks of a rejection, in the name of a destination or in a printed line. They can only make a verdict unknown.
const REJECTIONS: [&str; 14] = [
    "dlq",
    "dlt",
    "dead",
    "deadletter",
    "poison",
    "rejected",
    "invalid",
    "skipped",
    "skipping",
    "failed",
    "error",
    "errors",
    "warn",
    "warning",
];

/// The most masked fields of one output that are listed by name.
const MAX_MASKED: usize = 20;

/// What the serial runs of a real program have shown.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct BaselineSetup {
    /// Each destination that it wrote to, by name.
    pub outputs: Vec<OutputSetup>,
    /// The effects that each record of a simulated producer owes, as indices into
    /// [`GroupSetup::effects`](crate::GroupSetup::effects).
    pub owed: BTreeMap<(Arc<str>, u64), Vec<usize>>,
    /// Those of the records that a simulated producer sends in addition, for each of its samples.
    pub owed_by_sample: BTreeMap<Arc<str>, Vec<Vec<usize>>>,
    /// True if a total is known only for the whole input, and not after each record.
    pub needs_whole_input: bool,
    /// Those of the other records, by topic.
    pub owed_by_topic: BTreeMap<Arc<str>, Vec<usize>>,
    /// What is surprising about it, as clauses.
    pub notes: Vec<String>,
    /// Why nothing can be judged, with the remedy. Its subject is "it", the program.
    pub problem: Option<String>,
}

/// One destination of a baseline.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct OutputSetup {
    pub name: Arc<str>,
    pub standing: Standing,
}

/// Whether a destination is judged.
#[derive(Clone, PartialEq, Debug)]
pub enum Standing {
    /// Every trial is compared with the baseline.
    Judged {
        /// The fields that are not compared.
        masked: Vec<String>,
        /// True if some of it is judged by a number or a final value, and not for each record.
        has_totals: bool,
        /// True if it is judged by its final state alone.
        is_state: bool,
        /// True if each member has its own.
        is_local: bool,
        /// True if it is a topic that only gets copies of the records.
        is_copy: bool,
        /// True if `outputs` names it.
        is_requested: bool,
        /// For a log, its first line with the id of a record.
        line: Option<String>,
    },
    /// Nothing is required of it, for this reason.
    BestEffort(&'static str),
    /// It follows the records and cannot be judged, for this reason. No guarantee about all outputs holds then.
    NotJudged(String),
}

impl Standing {
    /// Returns what a reader must know about it, as phrases.
    pub fn notes(&self) -> Vec<String> {
        match self {
            Standing::BestEffort(why) => vec![(*why).to_owned()],
            Standing::NotJudged(why) => vec![why.clone()],
            Standing::Judged { masked, has_totals, is_state, line, .. } => {
                let more = masked
                    .get(MAX_MASKED..)
                    .filter(|it| !it.is_empty())
                    .map(|it| format!("{} more", it.len()));
                let masked: Vec<_> = masked.iter().take(MAX_MASKED).cloned().chain(more).collect();
                let notes = [
                    has_totals.then(|| {
                        if *is_state { "by its final state" } else { "by number" }.to_owned()
                    }),
                    line.as_ref().map(|it| format!("lines like `{it}`")),
                    (!masked.is_empty()).then(|| format!("masked: {}", masked.join(", "))),
                ];
                notes.into_iter().flatten().collect()
            }
        }
    }
}

impl BaselineSetup {
    /// Returns all outputs, or the one with this name.
    pub fn select<'b>(&'b self, name: Option<&'b str>) -> impl Iterator<Item = &'b OutputSetup> {
        self.outputs.iter().filter(move |it| name.is_none_or(|name| *it.name == *name))
    }

    /// Returns how many of those are judged by a number or a final value.
    pub fn totals(&self, name: Option<&str>) -> usize {
        self.select(name)
            .filter(|it| matches!(it.standing, Standing::Judged { has_totals: true, .. }))
            .count()
    }

    /// Says why it may show nothing but the rejection of its input, with the remedy. A baseline cannot tell that by itself.
    /// If the input `is_invented`, passing it on unchanged is just what a dead-letter handler would do.
    pub fn rejection(&self, is_invented: bool) -> Option<String> {
        let mut names = Vec::new();
        for output in &self.outputs {
            let Standing::Judged { is_copy, is_requested, line, .. } = &output.standing else {
                continue;
            };
            let text = line.as_deref().unwrap_or(&output.name).to_lowercase();
            let is_marked =
                text.split(|it: char| !it.is_alphanumeric()).any(|word| REJECTIONS.contains(&word));
            if *is_requested || !(is_marked || (*is_copy && is_invented)) {
                return None;
            }
            names.push(&*output.name);
        }
        Some(format!(
            "it may have rejected every record, because all that they cause is at {}. Give it records that it accepts \
             (`value`, or `retrial check --value`). If that is its work, say so in `outputs`, or with \
             `retrial check --output '{}=at-least-once'`",
            names.join(" and "),
            names.first()?
        ))
    }

    /// Says which of those cannot be judged and why, with the remedy.
    pub fn not_judged(&self, name: Option<&str>) -> Option<String> {
        let all = self.select(name).filter_map(|OutputSetup { name, standing }| match standing {
            Standing::NotJudged(why) => Some(format!(
                "it writes to {name}, which cannot be judged: {why}. If that output does not matter, say so in `outputs`, \
                 or with `retrial check --output '{name}=best-effort'`"
            )),
            _ => None,
        });
        Some(all.collect::<Vec<_>>().join(". And ")).filter(|it| !it.is_empty())
    }
}

/// How a number of outputs or a final value differs from the baseline.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deviation {
    /// Work is missing from it.
    Shortfall,
    /// It has some work twice.
    Excess,
    /// It had the right value, and an older one has overwritten that.
    Stale,
}
