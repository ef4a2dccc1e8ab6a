//! Selects and orders the verdicts of a trial. The terminal, the JSON lines and the page all show this one list.

use std::ops::RangeInclusive;

use indexmap::IndexMap;
use retrial_history::EventId;
use retrial_model::END;
use retrial_plan::{Expectation, Guarantee, Plan, RecordAt};
use retrial_types::SortedSet;
use retrial_verdicts::{ExpectationResult, GuaranteeResult, Problem, Trial, Verdict, Violation};

/// The delivery guarantees, which matter most to readers, in report order: losses, then duplicates.
const DELIVERY: [Guarantee; 8] = [
    Guarantee::ProcessedExactlyOnce,
    Guarantee::EffectExactlyOnce,
    Guarantee::ProcessedAtLeastOnce,
    Guarantee::EffectAtLeastOnce,
    Guarantee::AckedRecordsSurvive,
    Guarantee::ProcessedAtMostOnce,
    Guarantee::EffectAtMostOnce,
    Guarantee::NoDuplicateAppend,
];

/// A trial with the verdicts that reports show.
#[derive(Clone, Debug)]
pub struct Report {
    /// The checked trial.
    pub trial: Trial,
    /// Violations first, then unknowns, then the delivery guarantees that hold, then the rest.
    pub(crate) entries: Vec<ReportedVerdict>,
    /// The seeds of the run from which the trial is shown, if they fail together, and why.
    pub(crate) of_sweep: Option<(RangeInclusive<u64>, Vec<Problem>)>,
    /// The narration is shown only before this event. After it, a lesson no longer goes as it was written.
    pub narration_end: EventId,
}

/// The verdict of one guarantee on one group, topic or producer.
#[derive(Clone, Debug)]
pub(crate) struct ReportedVerdict {
    pub guarantee: Guarantee,
    pub of: String,
    pub verdict: Verdict,
    /// The verdict in one line, with its basis or its reason.
    pub actual: String,
    /// The index in the trial's judgements, if the scenario has an expectation for it.
    expectation: Option<usize>,
}

impl Report {
    /// Checks every guarantee, not only the expected ones. This is a significant part of the cost of a trial, so hunts
    /// and campaigns avoid it.
    pub fn new(trial: Trial) -> Self {
        let findings = trial.check_all_guarantees();
        Report::with(trial, &findings)
    }

    /// Like [`Self::new`], for a trial whose guarantees have all been checked already.
    pub fn with(trial: Trial, findings: &[GuaranteeResult]) -> Self {
        Report { entries: entries(&trial, findings), trial, of_sweep: None, narration_end: END }
    }

    /// True if the narration applies at least to the beginning, and so do a lesson's question and summary.
    pub fn begins_as_written(&self) -> bool {
        self.narration_end > EventId(0)
    }

    /// True if the narration applies to the end, and so does a lesson's conclusion.
    pub fn ends_as_written(&self) -> bool {
        self.narration_end == END
    }

    /// True if the trial has passed, and so has the run from which it is shown.
    pub(crate) fn passed(&self) -> bool {
        self.trial.passed() && self.of_sweep.is_none()
    }

    /// Returns the problems of the trial, and then those of its run.
    pub(crate) fn problems(&self) -> impl Iterator<Item = &Problem> {
        self.trial.problems.iter().chain(self.of_sweep.iter().flat_map(|(_, problems)| problems))
    }

    /// Returns each violation with the verdict that it belongs to.
    pub(crate) fn violations(&self) -> impl Iterator<Item = (&ReportedVerdict, &Violation)> {
        self.entries.iter().flat_map(|entry| entry.violations().iter().map(move |it| (entry, it)))
    }
}

impl ReportedVerdict {
    /// Returns the result of the scenario's expectation for this verdict, if it has one.
    pub(crate) fn expectation_result<'t>(&self, trial: &'t Trial) -> Option<&'t ExpectationResult> {
        trial.expectation_results.get(self.expectation?)
    }

    pub(crate) fn violations(&self) -> &[Violation] {
        violations(&self.verdict)
    }

    pub(crate) fn holds(&self) -> bool {
        matches!(self.verdict, Verdict::Holds { .. })
    }

    pub(crate) fn is_unknown(&self) -> bool {
        matches!(self.verdict, Verdict::Unknown { .. })
    }

    /// True if the verdict gets a line of its own. The others all hold, and are listed by name.
    pub(crate) fn is_prominent(&self) -> bool {
        !self.holds() || self.expectation.is_some() || DELIVERY.contains(&self.guarantee)
    }
}

/// Returns the verdicts that the scenario has expectations for, plus the informative ones among `findings`, in report
/// order.
pub(super) fn entries(trial: &Trial, findings: &[GuaranteeResult]) -> Vec<ReportedVerdict> {
    let mut entries = Vec::new();
    for (index, judgement) in trial.expectation_results.iter().enumerate() {
        if let Expectation::Guarantee { guarantee, of, .. } =
            &trial.plan.expectations[judgement.expectation]
            && let Some(verdict) = &judgement.verdict
        {
            entries.push(ReportedVerdict {
                guarantee: *guarantee,
                of: of.clone(),
                verdict: verdict.clone(),
                actual: judgement.actual.clone(),
                expectation: Some(index),
            });
        }
    }
    for finding in findings.iter().filter(|it| is_informative(&trial.plan, it, findings)) {
        if !entries.iter().any(|it| it.guarantee == finding.guarantee && it.of == finding.of) {
            entries.push(ReportedVerdict {
                guarantee: finding.guarantee,
                of: finding.of.clone(),
                verdict: finding.verdict.clone(),
                actual: finding.actual.clone(),
                expectation: None,
            });
        }
    }
    entries.sort_by_cached_key(|entry| {
        let delivery = DELIVERY.iter().position(|it| *it == entry.guarantee);
        let importance = (delivery.unwrap_or(DELIVERY.len()), entry.guarantee);
        (
            entry.holds(),
            entry.is_unknown(),
            importance,
            entry.expectation.is_none(),
            entry.of.clone(),
        )
    });
    entries
}

/// False for a property that Kafka does not promise, for a verdict that repeats another, and for one that holds
/// vacuously, such as single ownership in a group of one.
fn is_informative(plan: &Plan, finding: &GuaranteeResult, all: &[GuaranteeResult]) -> bool {
    use Guarantee::*;
    let holds = matches!(finding.verdict, Verdict::Holds { .. });
    match finding.guarantee {
        TopicOrder | NoWriteCycle | OnlyMovedPartitionsStop | ProcessedInOrder => false,
        EffectAtMostOnce => !repeats(finding, ProcessedAtMostOnce, all),
        EffectAtLeastOnce => !repeats(finding, ProcessedAtLeastOnce, all),
        OneOwner | ZombiesCannotCommit if holds => {
            plan.groups.get(&finding.of).is_some_and(|group| group.members.len() > 1)
        }
        QuorumAgrees if holds => plan.cluster.controllers.ids().count() > 1,
        ClusterHeals if holds => plan.cluster.brokers > 1,
        ProtocolConformance => !holds,
        _ => true,
    }
}

/// True if a verdict on effects says the same as the one on the processing of their records.
fn repeats(effect: &GuaranteeResult, processing: Guarantee, all: &[GuaranteeResult]) -> bool {
    let other = all.iter().find(|it| it.guarantee == processing && it.of == effect.of);
    other.is_some_and(|other| match (&effect.verdict, &other.verdict) {
        (Verdict::Violated { .. }, Verdict::Violated { .. }) => {
            records(&effect.verdict) == records(&other.verdict)
        }
        _ => effect.actual == other.actual,
    })
}

pub(super) fn violations(verdict: &Verdict) -> &[Violation] {
    match verdict {
        Verdict::Violated { violations, .. } => violations,
        _ => &[],
    }
}

fn records(verdict: &Verdict) -> SortedSet<&RecordAt> {
    violations(verdict).iter().flat_map(|violation| &violation.records).collect()
}

/// Returns `no-skip, lag-drains (billing); key-order (orders)`.
pub(super) fn names<'e>(entries: impl IntoIterator<Item = &'e ReportedVerdict>) -> String {
    let mut subjects: IndexMap<&str, Vec<String>> = IndexMap::new();
    for entry in entries {
        subjects.entry(&entry.of).or_default().push(entry.guarantee.to_string());
    }
    let lists = subjects.iter().map(|(of, names)| format!("{} ({of})", names.join(", ")));
    lists.collect::<Vec<_>>().join("; ")
}
