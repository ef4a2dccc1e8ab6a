//! The claims that each trial of a check has to meet, and their results.

use std::time::Duration;

pub(crate) use retrial_harness::report::Symptom;
use retrial_harness::report::{Column, Status};
use retrial_history::{Deviation, ProgramEvent, Question};
use retrial_plan::{
    CallerPlan, Cause, Expectation, ExpectedVerdict, Guarantee, Level, Plan, ServiceCall,
    StateExpectation, Subject, Untested, matches_pattern,
};
use retrial_search::{Anomaly, Find};
use retrial_verdicts::{ExpectationResult, Trial, Verdict, Violation};

/// The delivery semantics that a check requires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Semantics {
    /// Nothing is lost, and nothing stalls.
    AtLeastOnce,
    /// Nothing is duplicated either.
    ExactlyOnce,
    /// The records of each key stay in order.
    Ordered,
    /// What is required also holds after an operator has recreated a topic or rewound the group.
    SurvivesOperators,
}

/// A property of one group, producer, caller or server.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    pub symptom: Symptom,
    pub of: String,
    /// What reports call it: see [`subject`].
    pub subject: String,
    pub expectation: Expectation,
    /// True if a violation fails the check.
    pub is_required: bool,
}

/// A violation in one round.
#[derive(Clone)]
pub(crate) struct Sighting {
    pub find: Find,
    pub advice: Option<String>,
    pub origin: Origin,
}

/// The round in which the program got the record of a violation, which may be before the round that shows it.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Origin {
    /// An index into the rounds of the trial.
    pub round: usize,
    /// The time from its start to the violation.
    pub age: Duration,
}

/// The result of one claim in one trial.
#[derive(Clone)]
pub(crate) enum Judgement {
    Holds,
    /// One for each cause and origin.
    Violated(Vec<Sighting>),
    /// It could not be decided, for this reason.
    Unknown(String),
    /// It holds if the answer to the round's questions is yes.
    Asked,
    /// There was nothing to check, for this reason.
    Vacuous(String),
    /// The claim is not about this trial.
    Skipped,
}

impl Judgement {
    pub fn status(&self) -> Status {
        match self {
            Judgement::Holds => Status::Holds,
            Judgement::Violated(_) => Status::Violated,
            Judgement::Unknown(_) | Judgement::Asked => Status::Unknown,
            Judgement::Vacuous(_) | Judgement::Skipped => Status::NotChecked,
        }
    }
}

/// True if the check injects faults into this group or producer: any real program, or without those any simulated client.
pub(crate) fn is_under_test(plan: &Plan, actor: &str) -> bool {
    let group = plan.groups.get(actor).map(|it| it.is_program());
    let server = plan.servers.get(actor).filter(|it| it.kind.is_none()).map(|_| true);
    let is_program = group.or(server).or(plan.producers.get(actor).map(|it| it.is_program()));
    is_program.is_some_and(|is_program| is_program || !plan.has_programs())
}

/// Returns the name of the program that is judged as `of`. A caller stands for its web service, unless that has another.
pub(crate) fn subject(plan: &Plan, of: &str) -> String {
    let callee = |caller: &CallerPlan| Some(caller.call.0.parse::<ServiceCall>().ok()?.service);
    let server = plan.callers.get(of).and_then(callee).filter(|server| {
        let callers =
            plan.callers.values().filter(|caller| callee(caller).as_ref() == Some(server));
        plan.servers.contains_key(server)
            && !plan.groups.contains_key(server)
            && callers.count() == 1
    });
    server.unwrap_or_else(|| of.to_owned())
}

/// Returns the claims about the programs of a plan, followed by the plan's own expectations that say something else.
/// A program may stop at a malformed record on purpose, so that is forbidden only with `skips_malformed`.
pub(crate) fn claims(plan: &Plan, required: &[Semantics], skips_malformed: bool) -> Vec<Claim> {
    use {Guarantee::*, Symptom::*};
    let mut claims = Vec::new();
    let mut add = |of: &String, all: &[(Symptom, Guarantee)]| {
        claims.extend(all.iter().map(|&(symptom, guarantee)| Claim {
            symptom,
            of: of.clone(),
            subject: subject(plan, of),
            expectation: Expectation::holds(
                guarantee,
                &plan.subject(guarantee, of, Subject::CLIENTS),
            ),
            is_required: match symptom {
                Duplicate => required.contains(&Semantics::ExactlyOnce),
                Reorder => required.contains(&Semantics::Ordered),
                Blocked | BlockedByNull => skips_malformed,
                AfterRecreation | AfterRewind => required.contains(&Semantics::SurvivesOperators),
                Loss | WrongValue | Stall | Hang | Unmet => true,
                BlockedByRejection | Uncommitted | RepeatedInput => false,
            },
        }));
    };
    for (name, group) in &plan.groups {
        if is_under_test(plan, name) && !plan.is_unobserved(name) {
            add(name, &[(Loss, EffectAtLeastOnce), (Stall, LagDrains), (Blocked, LagDrains)]);
            add(name, &[(Duplicate, EffectAtMostOnce), (Reorder, EffectsInKeyOrder)]);
            add(name, &[(BlockedByNull, LagDrains), (Uncommitted, LagDrains)]);
            if required.contains(&Semantics::ExactlyOnce) {
                add(name, &[(RepeatedInput, EffectAtMostOnce)]);
            }
            if group.is_program() {
                let is_exact = required.contains(&Semantics::ExactlyOnce);
                let of_rewind = if is_exact { EffectExactlyOnce } else { EffectAtLeastOnce };
                add(name, &[(AfterRecreation, EffectAtLeastOnce), (AfterRewind, of_rewind)]);
            }
        }
        if group.is_program() {
            add(name, &[(Hang, KeepsWorking), (BlockedByRejection, KeepsWorking)]);
        }
    }
    for name in plan.producers.keys().filter(|name| is_under_test(plan, name)) {
        add(
            name,
            &[(Loss, AckedRecordsSurvive), (Duplicate, NoDuplicateAppend), (Reorder, KeyOrder)],
        );
        if plan.has_programs() {
            add(name, &[(Hang, KeepsWorking)]);
        }
    }
    for name in
        plan.servers.keys().filter(|it| !plan.has_sink_at(it) && !plan.groups.contains_key(*it))
    {
        add(name, &[(Hang, KeepsWorking)]);
    }
    for name in plan.callers.keys().chain(plan.inputs.keys()) {
        add(
            name,
            &[
                (Loss, EffectAtLeastOnce),
                (Duplicate, EffectAtMostOnce),
                (Reorder, EffectsInKeyOrder),
            ],
        );
    }
    plan.expectations.iter().for_each(|expectation| require(plan, expectation, &mut claims));
    claims
}

/// Returns each of these claims on effects once more for each judged output. They are required only if the contract asks for
/// more than the claim on all outputs.
pub(crate) fn for_each_output<'o>(
    claims: &[Claim],
    plan: &Plan,
    outputs: impl Fn(&str) -> Vec<&'o str>,
) -> Vec<Claim> {
    let on_effects = claims
        .iter()
        .filter(|it| matches!(it.symptom, Symptom::Loss | Symptom::Duplicate | Symptom::Reorder));
    let all = on_effects.flat_map(|claim| {
        outputs(&claim.of).into_iter().map(move |name| {
            let level = plan.contract.get(&claim.of).and_then(|it| it.level_of(name));
            let is_required = claim.symptom == Symptom::Duplicate
                && !claim.is_required
                && level == Some(Level::ExactlyOnce);
            let mut own = Claim { is_required, ..claim.clone() };
            if let Expectation::Guarantee { output, .. } = &mut own.expectation {
                *output = Some(name.to_owned());
            }
            own
        })
    });
    all.collect()
}

/// Lets a topic between two services have duplicates if its own level is at-least-once, although `--expect exactly-once` forbids
/// them. The requirement moves to each other output of its writer. `claims` must have those of single outputs.
pub(crate) fn relax_hops(claims: &mut [Claim], plan: &Plan, levels: &[(String, Option<Level>)]) {
    let is_hop = |claim: &Claim| {
        claim.output().is_some_and(|output| {
            let level = levels.iter().rfind(|(pattern, _)| matches_pattern(pattern, output));
            let others = plan
                .groups
                .iter()
                .filter(|(name, _)| **name != claim.of && plan.has_contract(name));
            let mut read = others.flat_map(|(_, group)| plan.inputs_of(group));
            level.is_some_and(|(_, level)| *level == Some(Level::AtLeastOnce))
                && read.any(|topic| output == format!("topic {topic}"))
        })
    };
    let wholes = claims.iter().filter(|claim| {
        claim.symptom == Symptom::Duplicate && claim.is_required && claim.output().is_none()
    });
    let relaxed =
        wholes.filter(|whole| claims.iter().any(|part| whole.covers(part) && is_hop(part)));
    for whole in Vec::from_iter(relaxed.cloned()) {
        for part in claims.iter_mut().filter(|part| whole.covers(part)) {
            part.is_required = part.output().is_some() && !is_hop(part);
        }
    }
}

/// Makes an expectation of the scenario a required claim, unless it describes the scenario's own faults.
fn require(plan: &Plan, expectation: &Expectation, claims: &mut Vec<Claim>) {
    use Guarantee::*;
    let (of, expectation) = match expectation {
        Expectation::Guarantee { of, output: Some(_), verdict: ExpectedVerdict::Holds, .. } => {
            (of, expectation.clone())
        }
        Expectation::Guarantee { guarantee, of, verdict: ExpectedVerdict::Holds, .. } => {
            let same = match guarantee {
                EffectExactlyOnce => EffectAtMostOnce,
                other => *other,
            };
            let same = Expectation::holds(same, of);
            if let Some(claim) = claims.iter_mut().find(|claim| claim.expectation == same) {
                claim.is_required = true;
                return;
            }
            (of, expectation.clone())
        }
        Expectation::State(state) => {
            let right = StateExpectation { differs: false, say: None, ..state.clone() };
            (&state.of, Expectation::State(right))
        }
        Expectation::Guarantee { .. } | Expectation::Fact { .. } => return,
    };
    let (of, subject) = (of.clone(), subject(plan, of));
    claims.push(Claim { symptom: Symptom::Unmet, of, subject, expectation, is_required: true });
}

/// Returns the output that a violation is about and how it differs, if the comparison at the end has found it.
pub(crate) fn deviation<'t>(
    trial: &'t Trial,
    violation: &Violation,
) -> Option<(&'t str, Deviation)> {
    violation.why.iter().find_map(|evidence| {
        match trial.history.event(evidence.event).kind.program()? {
            ProgramEvent::Deviated { output, how, .. } => Some((&**output, *how)),
            _ => None,
        }
    })
}

pub(crate) fn violations(result: &ExpectationResult) -> Vec<&Violation> {
    match &result.verdict {
        Some(Verdict::Violated { violations, .. }) if !result.met => violations.iter().collect(),
        _ => Vec::new(),
    }
}

impl Claim {
    /// Returns what its subject does if it is violated, and if it holds.
    pub(crate) fn verbs(&self) -> (String, String) {
        self.verbs_for(self.symptom)
    }

    fn verbs_for(&self, symptom: Symptom) -> (String, String) {
        let (violated, holds) = match (symptom, &self.expectation) {
            (
                Symptom::Loss,
                Expectation::Guarantee { guarantee: Guarantee::AckedRecordsSurvive, .. },
            ) => ("loses acknowledged records", "loses no acknowledged record"),
            (Symptom::Loss, _) => ("loses work", "loses nothing"),
            (Symptom::WrongValue, _) => ("writes a wrong value", "writes no wrong value"),
            (Symptom::Stall, _) => ("stalls", "does not stall"),
            (Symptom::Blocked, _) => ("stops at a bad record", "gets past a bad record"),
            (Symptom::BlockedByNull, _) => {
                ("stops at a null key or value", "gets past a null key or value")
            }
            (Symptom::BlockedByRejection, _) => {
                ("stops at a rejected request", "gets past a rejected request")
            }
            (Symptom::AfterRecreation, _) => {
                ("loses work after its topic is recreated", "goes on after its topic is recreated")
            }
            (
                Symptom::AfterRewind,
                Expectation::Guarantee { guarantee: Guarantee::EffectExactlyOnce, .. },
            ) => ("repeats or loses work after a rewind", "does its work once despite a rewind"),
            (Symptom::AfterRewind, _) => ("loses work after a rewind", "goes on after a rewind"),
            (Symptom::Hang, _) => ("stalls in one process", "keeps every process working"),
            (Symptom::Uncommitted, _) => ("never commits some offsets", "commits its offsets"),
            (Symptom::RepeatedInput, _) => {
                ("repeats a duplicate record", "ignores a duplicate record")
            }
            (Symptom::Duplicate, _) => ("duplicates work", "duplicates nothing"),
            (Symptom::Reorder, _) => ("reorders a key", "keeps each key in order"),
            (Symptom::Unmet, Expectation::Guarantee { guarantee, .. }) => {
                return (format!("violates {guarantee}"), format!("keeps {guarantee}"));
            }
            (Symptom::Unmet, _) => ("ends in a wrong state", "ends in the right state"),
        };
        let at = self.output().map(|it| format!(" at {it}")).unwrap_or_default();
        (format!("{violated}{at}"), format!("{holds}{at}"))
    }

    /// Returns the claim as a sentence: `billing loses nothing`.
    pub(crate) fn sentence(&self) -> String {
        format!("{} {}", self.subject, self.verbs().1)
    }

    /// Returns the title of a finding: `billing loses work (closed-after-error)`. Without an anomaly, its verdict is unknown.
    pub(crate) fn title(&self, anomaly: Option<&Anomaly>) -> String {
        match anomaly {
            None => format!("unknown whether {}", self.sentence()),
            Some(anomaly @ Anomaly::Violated(_, cause)) => {
                format!("{} {} ({cause})", self.subject, self.violation(anomaly))
            }
            Some(anomaly) => format!("{} {}", self.subject, self.violation(anomaly)),
        }
    }

    /// Returns what its subject does in a trial with this anomaly.
    pub(crate) fn violation(&self, anomaly: &Anomaly) -> String {
        self.verbs_for(self.symptom_of(anomaly)).0
    }

    /// Returns what goes wrong in such a trial. Work that was done with a wrong result is not called lost.
    pub(crate) fn symptom_of(&self, anomaly: &Anomaly) -> Symptom {
        match (self.symptom, anomaly) {
            (Symptom::Loss, Anomaly::Violated(_, Cause::OutputDiffers | Cause::StaleValue)) => {
                Symptom::WrongValue
            }
            (symptom, _) => symptom,
        }
    }

    /// True if the other claim is this one, or its part for one output.
    pub(crate) fn covers(&self, other: &Claim) -> bool {
        (self.symptom, &self.of) == (other.symptom, &other.of)
            && self.output().is_none_or(|it| other.output() == Some(it))
    }

    pub(crate) fn column(&self) -> Column {
        Column { of: self.of.clone(), output: self.output().map(str::to_owned) }
    }

    /// Returns the one output that it is about.
    pub(crate) fn output(&self) -> Option<&str> {
        if let Expectation::Guarantee { output, .. } = &self.expectation {
            output.as_deref()
        } else {
            None
        }
    }

    /// True if it holds only if the answer is yes.
    pub(crate) fn depends_on(&self, question: &Question) -> bool {
        let Expectation::Guarantee { guarantee, .. } = self.expectation else { return false };
        let mut violating = Deviation::violating(guarantee).iter();
        *question.of == *self.of
            && match self.symptom {
                Symptom::RepeatedInput => false,
                // A delayed output has waited as long as a stall does.
                Symptom::Stall if question.asks_to_waive(|output| Untested::Delays(output)) => true,
                _ => violating.any(|how| question.concerns(*how, self.output())),
            }
    }

    /// True if it only gives the verdict on one output. The claim on all of them has its findings.
    pub(crate) fn is_detail(&self) -> bool {
        self.output().is_some() && !self.is_required
    }

    /// True if it gets a line in the summary only when it is violated.
    pub(crate) fn is_rare(&self) -> bool {
        use Symptom::*;
        matches!(
            self.symptom,
            BlockedByNull | BlockedByRejection | Hang | Uncommitted | RepeatedInput
        ) || (matches!(self.symptom, AfterRecreation | AfterRewind) && !self.is_required)
    }
}
