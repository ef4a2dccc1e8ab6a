//! What checkers and reports know about the baseline of a group.

use std::{collections::BTreeMap, sync::Arc};

use serde::Serialize;

/// What the serial runs of a real program have shown.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct BaselineSetup {
    /// Each destination that it wrote to, by name.
    pub outputs: Vec<OutputSetup>,
    /// The effects that each record of a simulated producer owes, as indices into
    /// [`GroupSetup::effects`](crate::GroupSetup::effects).
    pub owed: BTreeMap<(Arc<str>, u64), Vec<usize>>,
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
        /// For a log, its first line with the id of a record.
        line: Option<String>,
    },
    /// Nothing is required of it, for this reason.
    BestEffort(&'static str),
    /// It follows the records and cannot be judged, for this reason. No guarantee about all outputs holds then.
    NotJudged(String),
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

    /// Says which of those cannot be judged and why, with the remedy.
    pub fn not_judged(&self, name: Option<&str>) -> Option<String> {
        let all = self.select(name).filter_map(|OutputSetup { name, standing }| match standing {
            Standing::NotJudged(why) => Some(format!(
                "it writes to {name}, which cannot be judged: {why}. If that output does not matter, pass --output \
                 '{name}=best-effort' or set it in `outputs`"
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
