//! The claims that each trial of a check has to meet, and their results.

use std::{cell::OnceCell, str::FromStr};

pub(crate) use retrial_harness::report::Symptom;
use retrial_harness::report::{Column, Status};
use retrial_history::{Deviation, EventId, ProgramEvent, Question};
use retrial_model::Model;
use retrial_plan::{
    CallerPlan, Cause, Expectation, ExpectedVerdict, Guarantee, Level, Plan, ServiceCall,
    StateExpectation, Subject, matches_pattern,
};
use retrial_report::advice;
use retrial_search::{Anomaly, Find};
use retrial_verdicts::{ExpectationResult, Trial, TrialEnd, Verdict, Violation};

/// The delivery semantics that a check requires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Semantics {
    /// Nothing is lost, and nothing stalls.
    AtLeastOnce,
    /// Nothing is duplicated either.
    ExactlyOnce,
    /// The records of each key stay in order.
    Ordered,
}

impl FromStr for Semantics {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "at-least-once" => Ok(Semantics::AtLeastOnce),
            "exactly-once" => Ok(Semantics::ExactlyOnce),
            "ordered" => Ok(Semantics::Ordered),
            _ => Err("expected at-least-once, exactly-once or ordered"),
        }
    }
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

/// The result of one claim in one trial.
#[derive(Clone)]
pub(crate) enum Judgement {
    Holds,
    /// One find for each cause, with its remedy.
    Violated(Vec<(Find, Option<String>)>),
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

/// A crash loop also stops the work that a program has stored for later, so the history cannot tell that from a loss.
const CRASH_LOOP: &str = "committed records lack an output while the program is in a crash loop at a bad record. They are lost, \
    unless it has stored them for later, as in an outbox. Let it get past that record, or leave out this fault with --skip";
/// The history does not show which group of a process writes which output.
const TWO_READERS: &str = "records lack an output, and one of two groups that read them has stopped at a bad record. The \
    other may have lost them. Let both get past that record, or leave out this fault with --skip";
const STATE_REMEDY: &str = "Compare the state with the duplicates and losses of the same trial.";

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

/// Lets a topic between two services have duplicates if `--output` asks only at-least-once of it, although `--expect` forbids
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

/// Judges the claims in one trial, whose first expectations must be theirs.
pub(crate) struct Judge<'t> {
    claims: &'t [Claim],
    accepts_findings: bool,
    trial: &'t Trial,
    model: OnceCell<Model<'t>>,
}

impl<'t> Judge<'t> {
    pub fn new(claims: &'t [Claim], accepts_findings: bool, trial: &'t Trial) -> Self {
        Judge { claims, accepts_findings, trial, model: OnceCell::new() }
    }

    fn results(&self) -> impl Iterator<Item = (&'t Claim, &'t ExpectationResult)> {
        self.claims.iter().zip(&self.trial.expectation_results)
    }

    fn result(&self, symptom: Symptom, of: &str) -> Option<&'t ExpectationResult> {
        let mut all = self.results().filter(|(it, _)| it.is_required || symptom != Symptom::Hang);
        all.find(|(it, _)| it.symptom == symptom && it.of == of).map(|it| it.1)
    }

    fn found(&self, symptom: Symptom, of: &str) -> Vec<&'t Violation> {
        self.result(symptom, of).map(violations).unwrap_or_default()
    }

    /// An unexpected output violates both bounds. It is reported once, under the claim on losses, which is always required.
    fn is_unexpected(&self, violation: &Violation) -> bool {
        matches!(deviation(self.trial, violation), Some((_, Deviation::Unexpected)))
    }

    /// Missing work is lost if its group has moved past it. Otherwise it still waits.
    fn waits(&self, of: &str, missing: &Violation) -> bool {
        let model = || self.model.get_or_init(|| Model::of(&self.trial.history));
        !self.is_unexpected(missing)
            && !self.found(Symptom::Stall, of).is_empty()
            && !missing.records.iter().any(|it| model().has_passed(of, &it.partition, it.offset))
    }

    /// Lag alone is no stall: a program may keep its offsets elsewhere, and never commit.
    fn is_stalled(&self, of: &str) -> bool {
        let missing = self.found(Symptom::Loss, of);
        missing.iter().any(|it| self.waits(of, it))
            || (missing.is_empty()
                && [Symptom::Stall, Symptom::Hang].iter().all(|it| !self.found(*it, of).is_empty()))
    }

    /// True if missing work counts as waiting only because a second reader has not passed it.
    fn waits_for_second_reader(&self, of: &str) -> bool {
        let model = || self.model.get_or_init(|| Model::of(&self.trial.history));
        let waiting =
            self.found(Symptom::Loss, of).into_iter().filter(|missing| self.waits(of, missing));
        waiting
            .flat_map(|missing| &missing.records)
            .any(|record| model().has_first_reader_passed(of, &record.partition, record.offset))
    }

    /// True if a caller's claim is violated only at outputs for which a group has a finding that counts as much. A request owes
    /// the outputs of all services, and a finding should name the one that went wrong.
    fn is_downstream(
        &self,
        whole: &Claim,
        is_own: &dyn Fn(&Violation) -> bool,
        is_last: bool,
    ) -> bool {
        let plan = &self.trial.plan;
        // The caller may have a violation of its own there too, so the group's finding must be certain to count.
        if self.accepts_findings
            || !plan.callers.contains_key(&whole.of)
            || whole.output().is_some()
        {
            return false;
        }
        let violated = self.results().filter(|(part, result)| {
            // Work that waits is reported as a stall, in the last round.
            let waits =
                |missing| is_last && part.symptom == Symptom::Loss && self.waits(&part.of, missing);
            part.symptom == whole.symptom
                && part.output().is_some()
                && violations(result).into_iter().any(|found| is_own(found) || waits(found))
        });
        let (own, mut others): (Vec<_>, Vec<_>) =
            violated.map(|(part, _)| part).partition(|part| part.of == whole.of);
        others.retain(|part| {
            let is_required =
                self.claims.iter().any(|claim| claim.is_required && claim.covers(part));
            plan.groups.contains_key(&part.of) && (is_required || !whole.is_required)
        });
        !own.is_empty()
            && own.iter().all(|part| others.iter().any(|other| other.output() == part.output()))
    }

    /// True if a record that is not owed has reached this group. A service upstream may have dropped all of those.
    fn has_bad_record(&self, of: &str) -> bool {
        let model = self.model.get_or_init(|| Model::of(&self.trial.history));
        let groups = model.history.setup.with_additional(of);
        let seen = groups.flat_map(|group| model.consumption.seen_by(group));
        let mut records = seen.filter_map(|seen| seen.entry.record.as_ref());
        records.any(|record| model.waived.iter().any(|(_, waived, _)| *waived == record))
    }

    /// True if the claim is about this kind of round.
    fn applies(&self, claim: &Claim, is_last: bool, tolerated: Option<Symptom>) -> bool {
        use Symptom::*;
        let blocked = tolerated.filter(|symptom| *symptom != RepeatedInput);
        let (plan, of, symptom) = (&self.trial.plan, &*claim.of, claim.symptom);
        match symptom {
            Stall | Blocked | BlockedByNull | BlockedByRejection => {
                symptom == blocked.unwrap_or(Stall)
            }
            RepeatedInput => tolerated == Some(symptom),
            Hang => claim.is_required && blocked.is_none(),
            // Only further input makes a program repeat a commit that a fault has made fail.
            Uncommitted => {
                blocked.is_none()
                    && (plan.run.paced || plan.steps.iter().all(|it| it.is_narration()))
            }
            // Any group may be a hop of a caller's requests, which then wait behind the record.
            Loss | WrongValue => {
                blocked.is_none()
                    || plan.groups.contains_key(of)
                    || !plan.groups.keys().any(|it| self.is_stalled(it))
            }
            Unmet => tolerated.is_none(),
            Duplicate if tolerated == Some(RepeatedInput) => false,
            // A crash loop repeats the work before the record.
            Duplicate | Reorder => {
                blocked.is_none()
                    || !is_last
                    || plan
                        .groups
                        .keys()
                        .all(|it| !self.is_stalled(it) && self.found(Hang, it).is_empty())
            }
        }
    }

    fn is_in_crash_loop(&self, of: &str) -> bool {
        let mut stalls = self.found(Symptom::Stall, of).into_iter();
        self.is_stalled(of) && stalls.any(|stall| stall.cause == Cause::ProgramFailed)
    }

    /// Returns the result of each claim in one round. Only the last can have stopped the programs, because each other one has
    /// ended quiescent. `tolerated` takes the place of a stall or a duplicate in it, from its `start` on.
    pub fn round(
        &self,
        is_own: &dyn Fn(&Violation) -> bool,
        questions: &[Question],
        is_last: bool,
        tolerated: Option<Symptom>,
        start: EventId,
    ) -> Vec<Judgement> {
        use Symptom::*;
        let blocked = tolerated.filter(|it| *it != RepeatedInput);
        // The first round has the violations of the warm-up too, which its fault cannot have caused.
        let is_earlier = |violation: &Violation| {
            violation
                .why
                .iter()
                .map(|evidence| evidence.event)
                .max()
                .is_some_and(|last| last < start)
        };
        let judged = self.results().map(|(claim, result)| {
            let (of, symptom) = (&*claim.of, claim.symptom);
            let loss = self.result(Loss, of);
            let mut found = violations(result);
            found.retain(|it| match symptom {
                Stall | Blocked | BlockedByNull => is_last && self.is_stalled(of),
                BlockedByRejection => is_last,
                // This counts beside a loss too, because that may be accepted.
                Hang => is_last && !self.is_stalled(of),
                Uncommitted => is_last && loss.is_some_and(|it| it.met) && !self.is_stalled(of),
                Loss | WrongValue => is_own(it) && !self.waits(of, it),
                Duplicate => is_own(it) && !self.is_unexpected(it),
                RepeatedInput => is_own(it) && !self.is_unexpected(it) && !is_earlier(it),
                Reorder | Unmet => is_own(it),
            });
            if !self.applies(claim, is_last, tolerated) {
                found.retain(|violation| match symptom {
                    Loss | WrongValue => self.is_unexpected(violation),
                    Duplicate | Reorder => is_earlier(violation),
                    // The evidence of a stall may be older than the record at which it happens.
                    Unmet => {
                        is_earlier(violation)
                            && !self.trial.plan.groups.keys().any(|group| self.is_stalled(group))
                    }
                    _ => false,
                });
                if found.is_empty() {
                    return Judgement::Skipped;
                }
            }
            match (&self.trial.end, claim.judgement(self.trial, result, found)) {
                (TrialEnd::SetupFailed { client, what, .. }, _) if is_last && claim.is_required => {
                    Judgement::Unknown(format!("{client}: {what}"))
                }
                (_, Judgement::Violated(_))
                    if symptom == Loss
                        && is_last
                        && blocked.is_some()
                        && self.is_in_crash_loop(of) =>
                {
                    Judgement::Unknown(CRASH_LOOP.to_owned())
                }
                // At a bad record, the group's stall may be allowed.
                (_, Judgement::Violated(_))
                    if blocked.is_none() && self.is_downstream(claim, is_own, is_last) =>
                {
                    Judgement::Skipped
                }
                (_, Judgement::Holds)
                    if symptom == Loss
                        && is_last
                        && blocked.is_some()
                        && self.waits_for_second_reader(of) =>
                {
                    Judgement::Unknown(TWO_READERS.to_owned())
                }
                (_, Judgement::Holds) if symptom == Blocked && !self.has_bad_record(of) => {
                    Judgement::Vacuous("no bad record has reached it".to_owned())
                }
                (_, Judgement::Holds | Judgement::Vacuous(_))
                    if questions.iter().any(|question| claim.depends_on(question)) =>
                {
                    Judgement::Asked
                }
                (_, Judgement::Unknown(_) | Judgement::Vacuous(_))
                    if matches!(symptom, Stall | Blocked) && loss.is_some_and(|it| it.met) =>
                {
                    Judgement::Holds
                }
                (_, Judgement::Unknown(_)) if claim.is_rare() || !is_last => Judgement::Skipped,
                (_, Judgement::Holds) if is_last && symptom == Loss && self.is_stalled(of) => {
                    Judgement::Skipped
                }
                (_, judgement) => judgement,
            }
        });
        judged.collect()
    }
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
        self.symptom != Symptom::RepeatedInput
            && *question.of == *self.of
            && Deviation::violating(guarantee)
                .iter()
                .any(|how| question.concerns(*how, self.output()))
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
        )
    }

    /// `found` are the violations in `result` that belong to this claim.
    fn judgement(
        &self,
        trial: &Trial,
        result: &ExpectationResult,
        mut found: Vec<&Violation>,
    ) -> Judgement {
        found.sort_by_key(|violation| violation.cause);
        found.dedup_by_key(|violation| violation.cause);
        let reason = || result.unknown.as_ref().unwrap_or(&result.actual).clone();
        match (&self.expectation, &result.verdict) {
            _ if result.met => Judgement::Holds,
            (Expectation::Guarantee { guarantee, of, .. }, _) if !found.is_empty() => {
                let find = |it| (Find::of_violation(trial, *guarantee, of, it), advice(trial, it));
                Judgement::Violated(found.into_iter().map(find).collect())
            }
            // Another round has the violation, or the question.
            (_, Some(Verdict::Violated { .. } | Verdict::Unknown { is_asked: true, .. })) => {
                Judgement::Holds
            }
            (_, Some(Verdict::Unknown { is_open: false, .. })) => Judgement::Vacuous(reason()),
            _ if result.state_differs => {
                let find = Find::of_state(trial, &self.of, &result.actual);
                Judgement::Violated(vec![(find, Some(STATE_REMEDY.to_owned()))])
            }
            _ => Judgement::Unknown(reason()),
        }
    }
}
