//! What checkers and reports know about the contract of a group or a caller.

use std::{collections::BTreeMap, fmt, sync::Arc};

use retrial_plan::{ContractPlan, Guarantee, Untested};
use serde::Serialize;

/// A contract, applied to the records of a serial run.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ContractSetup {
    /// The saved contract, or else the proposed one.
    pub contract: ContractPlan,
    /// Each destination of the serial run, by name.
    pub outputs: Vec<OutputSetup>,
    /// The effects that each record of a simulated producer or each request owes, as indices into
    /// [`Setup::effects_of`](crate::Setup::effects_of).
    pub owed: BTreeMap<(Arc<str>, u64), Vec<usize>>,
    /// Those of the ones that no serial run has, for each sample of their producer or caller.
    pub owed_by_sample: BTreeMap<Arc<str>, Vec<Vec<usize>>>,
    /// Those of the other records, by topic. If the contract splits one, also by each of its classes.
    pub owed_by_topic: BTreeMap<Arc<str>, Vec<usize>>,
    /// True if a total is known only for the whole input, and not after each record.
    pub needs_whole_input: bool,
    /// True if the program stores what it must remove again, or what precedes further work, such as a lock, a journal or the row of an outbox.
    pub has_pending_entries: bool,
    /// True if an input that the serial run does not have is judged as exactly as one that it has.
    pub is_general: bool,
    /// The outputs whose content depends on the earlier records of a key, such as a running total. The serial run shows that
    /// content only for keys that get exactly their planned records.
    pub stateful: Vec<Arc<str>>,
    /// What was not tested, and keeps a check from passing.
    pub untested: Vec<Question>,
    /// Why nothing can be judged, with the remedy. Its subject is "it", the program.
    pub problem: Option<String>,
    /// Set if the program is wrong even without faults. Nothing can be judged then either.
    pub breach: Option<Breach>,
}

/// What is wrong with a serial run. Each variant has one line for each difference.
#[derive(Clone, PartialEq, Debug)]
pub enum Breach {
    /// It differs from the saved contract.
    Differs(Vec<String>),
    /// A second serial run has more or fewer outputs for the same record.
    Disagrees(Vec<String>),
    /// The program has received some records of a producer, and never the others.
    Misses(Vec<String>),
}

impl Breach {
    /// Returns what the program does, the differences, and the remedy.
    pub fn describe(&self) -> (&'static str, &[String], &'static str) {
        match self {
            Breach::Differs(lines) => (
                "differs from its contract",
                lines,
                "If that is intended, run `retrial check --write FILE` with the scenario, and review the change.",
            ),
            Breach::Disagrees(lines) => (
                "loses or repeats work without any fault",
                lines,
                "Look for a race, a buffer that is not flushed, or a decision that depends on time or on chance.",
            ),
            Breach::Misses(lines) => (
                "stalls or skips records without any fault",
                lines,
                "Look for a consumer that has partitions and is not polled, a handler that never returns, or a seek.",
            ),
        }
    }
}

/// Writes what the program does, without a subject, with the differences and the remedy.
impl fmt::Display for Breach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (what, lines, remedy) = self.describe();
        write!(f, "{what}: {}. {remedy}", lines.join("; "))
    }
}

/// One destination of a serial run.
#[derive(Clone, PartialEq, Debug)]
#[allow(missing_docs)]
pub struct OutputSetup {
    pub name: Arc<str>,
    pub treatment: Treatment,
}

/// Whether a destination is judged.
#[derive(Clone, PartialEq, Debug)]
pub enum Treatment {
    /// Every trial is compared with the contract.
    Judged {
        /// The fields that are masked, as a whole or in part.
        masked: Vec<String>,
        /// True if some of it is judged by a number or a final value, and not for each record.
        has_totals: bool,
        /// True if it is judged by its final state alone.
        is_state: bool,
        /// True if each member has its own.
        is_local: bool,
        /// True if nearly all records leave its final state as it was. A wrong one is a violation, but a right one shows nothing.
        is_unchanged: bool,
    },
    /// It is compared too, but a waiver is proposed for this reason. So a difference is a [`Question`].
    Asked(String),
    /// Nothing is required of it, for this reason.
    BestEffort(String),
    /// It follows the records and cannot be judged, for this reason. No guarantee about all outputs holds then.
    NotJudged(String),
}

impl Treatment {
    /// Returns what a reader must know about it, as phrases.
    pub fn notes(&self) -> Vec<String> {
        const MAX_MASKED: usize = 20;
        match self {
            Treatment::Asked(why) => vec![format!("it looks like {why}")],
            Treatment::BestEffort(why) | Treatment::NotJudged(why) => vec![why.clone()],
            Treatment::Judged { is_unchanged: true, .. } => {
                vec!["records hardly change it, so a lost write would not show".into()]
            }
            Treatment::Judged { masked, has_totals, is_state, .. } => {
                let more = masked.len().checked_sub(MAX_MASKED).filter(|more| *more > 0);
                let more = more.map(|more| format!("{more} more"));
                let masked: Vec<_> = masked.iter().take(MAX_MASKED).cloned().chain(more).collect();
                let how = if *is_state { "by its final state" } else { "by number" };
                let masked = (!masked.is_empty()).then(|| format!("masked: {}", masked.join(", ")));
                has_totals.then(|| how.to_owned()).into_iter().chain(masked).collect()
            }
        }
    }
}

impl ContractSetup {
    /// Returns all outputs, or the one with this name.
    pub fn select<'b>(&'b self, name: Option<&'b str>) -> impl Iterator<Item = &'b OutputSetup> {
        self.outputs.iter().filter(move |it| name.is_none_or(|name| *it.name == *name))
    }

    /// True if some output is judged by a number or a final value.
    pub fn has_totals(&self) -> bool {
        let mut outputs = self.outputs.iter();
        outputs.any(|it| matches!(it.treatment, Treatment::Judged { has_totals: true, .. }))
    }

    /// True if some output follows the records and cannot be judged.
    pub fn has_unjudged(&self) -> bool {
        self.outputs.iter().any(|it| matches!(it.treatment, Treatment::NotJudged(_)))
    }

    /// Returns the effects that a numbered record or request owes; `None` for a record of a real producer.
    pub fn owed_by(&self, source: &Arc<str>, number: u64) -> Option<&Vec<usize>> {
        self.owed.get(&(source.clone(), number)).or_else(|| {
            let samples = self.owed_by_sample.get(source)?;
            samples.get(number as usize % samples.len())
        })
    }
}

/// Something that violates the contract unless its owner has intended it. It makes the verdicts that it concerns unknown.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Question {
    /// The group or the caller.
    pub of: Arc<str>,
    /// The kind of violation that it would be; `None` if it could hide any.
    pub about: Option<Deviation>,
    /// The outputs that it concerns.
    pub outputs: Vec<Arc<str>>,
    /// What happened, without a full stop.
    pub what: String,
    /// The line of the contract that says yes.
    pub answer: String,
}

impl Question {
    /// How the question about a guess of a proposed contract ends.
    pub const UNSAVED: &'static str =
        "That is a guess, so a check passes only with a saved contract";

    /// Returns the question about a guess of a proposed contract. `retrial check --write` answers it too.
    pub fn unsaved(of: &str, guess: &str, answer: String) -> Question {
        let what = format!("{guess}. {}", Question::UNSAVED);
        Question { of: of.into(), about: None, outputs: Vec::new(), what, answer }
    }

    /// True if it is such a question.
    pub fn needs_saving(&self) -> bool {
        self.what.ends_with(Question::UNSAVED)
    }

    /// Returns a question about something that is not tested. Waiving this name answers it.
    pub fn untested(of: &str, name: impl fmt::Display, why: &str) -> Question {
        let name = name.to_string();
        Question {
            of: of.into(),
            about: None,
            outputs: Vec::new(),
            what: format!("{name} is not tested: {why}"),
            answer: Question::waiver(&name, "it does not matter"),
        }
    }

    /// Returns the question about outputs that unusual records may have changed for all later records.
    pub fn of_unusual_totals(of: &str, outputs: Vec<Arc<str>>) -> Question {
        let totals =
            if outputs.is_empty() { "the final state".into() } else { outputs.join(" and ") };
        let why = format!(
            "nothing shows what they should add to {totals}, so they may make up for the loss of an ordinary record. Only an \
             output with the id of each record, such as a ledger, would show that loss"
        );
        Question { outputs, ..Question::untested(of, Untested::UnusualTotals, &why) }
    }

    /// Returns the line that waives a name.
    pub fn waiver(name: impl fmt::Display, reason: &str) -> String {
        format!("waive.{:?} = {reason:?}", name.to_string())
    }

    /// True if its answer waives this name.
    pub fn is_answered_by_waiver_of(&self, name: impl fmt::Display) -> bool {
        self.answer.starts_with(Question::waiver(name, "").trim_end_matches('"'))
    }

    /// True if its answer waives this about one of its outputs.
    pub fn asks_to_waive(&self, name: fn(&str) -> Untested<'_>) -> bool {
        self.outputs.iter().any(|output| self.is_answered_by_waiver_of(name(output)))
    }

    /// True if it concerns this kind of violation, at all outputs or at this one.
    pub fn concerns(&self, how: Deviation, output: Option<&str>) -> bool {
        self.about.is_none_or(|about| about == how)
            && output.is_none_or(|name| self.outputs.iter().any(|own| **own == *name))
    }
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Question { of, what, answer, .. } = self;
        write!(f, "{what}. If that is intended, say so in the contract of {of}: {answer}")
    }
}

/// How an output, a number of outputs or a final value differs from the serial run.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deviation {
    /// Work is missing from it.
    Shortfall,
    /// It has some work twice.
    Excess,
    /// It had the right value, and an older one has overwritten that.
    Stale,
    /// It is not owed, no equal repetition, and not permitted.
    Unexpected,
}

impl Deviation {
    /// Returns those that violate a guarantee. An unexpected output may undo work as well as repeat it.
    pub fn violating(guarantee: Guarantee) -> &'static [Deviation] {
        use {Deviation::*, Guarantee::*};
        match guarantee {
            ProcessedAtLeastOnce | EffectAtLeastOnce => &[Shortfall, Unexpected],
            ProcessedAtMostOnce | EffectAtMostOnce => &[Excess, Unexpected],
            ProcessedExactlyOnce | EffectExactlyOnce => &[Shortfall, Excess, Unexpected],
            EffectsInKeyOrder => &[Stale],
            _ => &[],
        }
    }
}
