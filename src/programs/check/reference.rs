//! Runs the programs without faults, which shows their points and whether their input can be sent in rounds.

use std::sync::Arc;

use retrial_history::{Deviation, ProgramEvent, Treatment, TrialEvent};
use retrial_host::{Deadline, run_observed};
use retrial_model::machine_of;
use retrial_plan::{EventName, Plan};
use retrial_search::Find;
use retrial_types::SortedMap;
use retrial_verdicts::{Trial, TrialEnd, Violation};

use crate::accept::has_new_failure;
use crate::attempt::{Attempt, Tried};
use crate::claims::{Judgement, Symptom, deviation, violations};
use crate::contracts::{in_rounds, with_outputs};
use crate::error::CheckError;
use crate::options::Options;
use crate::outputs::silent_peers;
use crate::points::Point;
use crate::rounds::{Round, WARM_UP, WITHOUT_FAULTS, continued_warm_up, plan_of};
use crate::space::Load;
use crate::stage::{Serial, Stage};
use crate::topology::Flows;

const HELD_BACK: &str = "That was in the warm-up, and further input has made it do the work";

/// What happens on the way to a reference.
pub(crate) enum Activity<'a> {
    /// This, which takes this many trials.
    Doing(&'static str, u32),
    /// This one is given up for other input. Its violations stay.
    FallingBack(&'a Reference),
}

/// The trial without faults.
pub(crate) struct Reference {
    pub stage: Arc<Stage>,
    pub tried: Vec<Tried>,
    pub points: Vec<Point>,
    pub flows: Flows,
    pub digest: String,
    /// The peers that never responded, and are best effort.
    pub silent: Vec<String>,
    /// Why the input is sent as the scenario says, with one round in each trial.
    pub unpaced: Option<&'static str>,
    /// The titles of the violations that a further trial has explained, each with the reason.
    pub withdrawn: SortedMap<String, &'static str>,
    /// Why no fault can be tried. It is an error unless the trial has a failure to report.
    pub obstacle: Option<CheckError>,
}

impl Reference {
    /// # Errors
    /// Fails if the trial cannot be judged.
    pub fn of(
        plan: &Plan,
        options: &Options,
        serial: Serial,
        report: &mut dyn FnMut(Activity),
    ) -> Result<Reference, CheckError> {
        let is_saved =
            !plan.contract.is_empty() && plan.contract.values().all(|contract| contract.is_saved());
        report(Activity::Doing("making serial runs", if is_saved { 1 } else { 2 }));
        let mut plan = with_outputs(plan, options)?;
        plan.run.paced = false;
        let (first, why) = match in_rounds(&plan, options, serial) {
            Ok(stage) => {
                stage.require_no_breach()?;
                report(Activity::Doing("running without faults", 2));
                let first = Self::run(stage, &WITHOUT_FAULTS, options).ok();
                match first {
                    None | Some(Reference { obstacle: Some(_), .. }) => {
                        (first, "a trial in rounds cannot be judged")
                    }
                    Some(first) if first.tried.iter().all(|tried| !tried.is_unsettled) => {
                        return Ok(first);
                    }
                    _ => (first, "the programs do not become quiescent between rounds"),
                }
            }
            Err(why) => (None, why),
        };
        // A round that has not settled may only lack the input that the next reference has.
        let superseded = |mut tried: Tried| {
            let asked = tried.judgements.iter_mut().filter(|own| matches!(own, Judgement::Asked));
            asked.filter(|_| tried.is_unsettled).for_each(|own| *own = Judgement::Skipped);
            tried.incidental()
        };
        let first = first.map(|first| Reference {
            tried: first.tried.into_iter().map(superseded).collect(),
            ..first
        });
        first.iter().for_each(|first| report(Activity::FallingBack(first)));
        report(Activity::Doing("running without faults, with the input of the scenario", 4));
        let second = Self::run(Stage::new(&plan, options), &[Load::Trickle], options)
            .and_then(|mut second| second.obstacle.take().map_or(Ok(second), Err));
        Ok(Reference { unpaced: Some(why), ..Self::combine(first, second, options)? })
    }

    /// Returns the second reference with the violations of the first or, if that alone has a result, the first.
    fn combine(
        first: Option<Reference>,
        second: Result<Reference, CheckError>,
        options: &Options,
    ) -> Result<Reference, CheckError> {
        let Some(first) = first else { return second };
        let has_failed = first.tried.iter().any(|tried| has_new_failure(tried, &options.accepted));
        match second {
            Ok(mut second) => {
                second.tried.extend(first.tried);
                Ok(Reference { withdrawn: first.withdrawn, ..second })
            }
            Err(error) if has_failed => Ok(Reference { obstacle: Some(error), ..first }),
            Err(error) => Err(error),
        }
    }

    /// Fails if the trial says nothing about the programs, because they lack something that they need.
    fn run(mut stage: Stage, loads: &[Load], options: &Options) -> Result<Reference, CheckError> {
        stage.require_no_breach()?;
        let rounds: Vec<_> = loads.iter().map(|&load| Round { faults: Vec::new(), load }).collect();
        let seed = stage.plan.run.seed;
        let (trial, observations) =
            run_observed(&Arc::new(plan_of(&stage, &rounds, false)), seed, Deadline::default());
        let unfinished = || {
            CheckError::Unfinished(Find::of_end(&trial).expect("the trial did not finish").into())
        };
        let mut obstacle = match trial.end {
            TrialEnd::SetupFailed { .. } => return Err(unfinished()),
            TrialEnd::NoProgress { .. } => Some(unfinished()),
            _ => None,
        };
        let silent = silent_peers(&stage.plan, &observations, options)
            .map_err(|error| obstacle.take().unwrap_or(error))?;
        (stage.session, stage.poll_interval) =
            (observations.longest_session, observations.longest_poll_interval);
        stage.is_partitioned = trial.history.events.iter().any(|it| {
            matches!(it.kind.program(), Some(ProgramEvent::Sent { topic, .. }) if crate::outputs::is_internal(topic))
        });
        // A standby never joins its group, and a relay never exits.
        for (claim, result) in stage.claims.iter_mut().zip(&trial.expectation_results) {
            stage.uncommitted.extend(
                (claim.symptom == Symptom::Uncommitted && !result.met).then(|| claim.of.clone()),
            );
            claim.is_required &=
                claim.symptom != Symptom::Hang || result.met || stage.plan.run.paced;
        }
        let attempt = Attempt { stage: Arc::new(stage), rounds, seed, wait: None };
        let mut tried = attempt.divide(&trial);
        if obstacle.is_none() && !tried.iter().any(Tried::fails) {
            obstacle =
                require_verdicts(&attempt.stage, tried.last().expect("a trial has a round")).err();
        }
        let withdrawn = withdraw_waiting(&attempt, &trial, &mut tried[0]);
        let mut points: Vec<Point> = Vec::new();
        for point in tried.iter().rev().flat_map(|it| &it.points) {
            if point.kind.name != EventName::Acked && points.iter().all(|it| it.kind != point.kind)
            {
                points.push(point.clone());
            }
        }
        let flows = Flows::of(&trial, &points);
        Ok(Reference {
            stage: attempt.stage,
            tried,
            points,
            flows,
            digest: trial.digest(),
            silent,
            unpaced: None,
            withdrawn,
            obstacle,
        })
    }
}

/// Takes from a warm-up that has not settled the violations that only wait for input, as the result of a window does, and
/// returns their titles. A duplicate, a wrong order, a wrong value and a missing final value stay, whatever follows.
fn withdraw_waiting(
    attempt: &Attempt,
    trial: &Trial,
    warm_up: &mut Tried,
) -> SortedMap<String, &'static str> {
    use Symptom::*;
    let mut withdrawn = SortedMap::new();
    if warm_up.has_begun || !warm_up.fails() {
        return withdrawn;
    }
    // A standby never joins its group, so the input is never sent. The trial with other input judges that start.
    let has_input = trial.history.events.iter().any(|event| {
        matches!(event.kind.trial(), Some(TrialEvent::Step { step, .. })
            if trial.plan.steps[*step].id.as_deref() == Some(WARM_UP))
    });
    if has_input && outlasts_further_input(attempt, trial) {
        return withdrawn;
    }
    let results = attempt.stage.claims.iter().zip(&trial.expectation_results);
    for (claim, judgement) in attempt.stage.claims.iter().zip(&mut warm_up.judgements) {
        let Judgement::Violated(finds) = judgement else { continue };
        // A stall stands for the missing work of a group that has lag.
        let work = results.clone().filter(|(work, _)| {
            work.symptom == Loss
                && (claim.covers(work) || (claim.symptom == Stall && claim.of == work.of))
        });
        let is_lasting = work.flat_map(|(_, result)| violations(result)).any(|found| {
            (claim.symptom == Loss && is_wrong_value(trial, &claim.of, found))
                || (has_input && is_final_value(trial, &claim.of, found))
        });
        if matches!(claim.symptom, Loss | Stall | Hang | Uncommitted) && !is_lasting {
            let listed = finds.iter().filter(|_| has_input && claim.is_required);
            withdrawn.extend(listed.map(|seen| (claim.title(Some(&seen.find.anomaly)), HELD_BACK)));
            *judgement = Judgement::Skipped;
        }
    }
    withdrawn
}

/// True if a program has written something else in place of the missing work, which therefore does not merely wait.
fn is_wrong_value(trial: &Trial, group: &str, violation: &Violation) -> bool {
    let deviation = deviation(trial, violation);
    trial.history.events.iter().any(|event| match event.kind.program() {
        Some(ProgramEvent::Deviated {
            output,
            how: Deviation::Stale | Deviation::Unexpected,
            ..
        }) => deviation.is_some_and(|(name, _)| *name == **output),
        Some(ProgramEvent::Differed { of, .. }) => {
            let mut records = violation.records.iter();
            records.any(|record| record.partition == of.partition && record.offset == of.offset)
                && trial.plan.group_of(machine_of(&event.node)).is_some_and(|(own, _)| own == group)
        }
        _ => false,
    })
}

/// True if a violation is about a final value whose updates the contract does not let the program merge. Further input would
/// overwrite that, and so cannot show that the write was only waiting.
fn is_final_value(trial: &Trial, of: &str, violation: &Violation) -> bool {
    let setup = trial.history.setup.contracts.get(of);
    deviation(trial, violation).zip(setup).is_some_and(|((name, _), setup)| {
        !setup.contract.merged.contains_key(name)
            && setup
                .select(Some(name))
                .any(|output| matches!(output.treatment, Treatment::Judged { is_state: true, .. }))
    })
}

/// True if the failure of a warm-up remains when the same trial gets further input.
fn outlasts_further_input(attempt: &Attempt, warm_up: &Trial) -> bool {
    let missing = |trial: &Trial| {
        let results = attempt.stage.claims.iter().zip(&trial.expectation_results);
        let losses = results.filter(|(claim, _)| claim.symptom == Symptom::Loss);
        let records =
            losses.flat_map(|(_, result)| violations(result)).flat_map(|loss| &loss.records);
        Vec::from_iter(records.map(|record| (record.partition.clone(), record.offset)))
    };
    let plan = continued_warm_up(&attempt.stage, &attempt.rounds);
    let (continued, _) = run_observed(&Arc::new(plan), attempt.seed, Deadline::default());
    let (before, after) = (missing(warm_up), missing(&continued));
    // The last of the further records may wait in their turn.
    let has_moved_on = !before.is_empty()
        && !after.is_empty()
        && before.iter().all(|record| !after.contains(record));
    !has_moved_on && attempt.divide(&continued).iter().any(|tried| !tried.failures().is_empty())
}

/// Fails unless the trial without faults has decided something, and has left no required claim open.
fn require_verdicts(stage: &Stage, reference: &Tried) -> Result<(), CheckError> {
    let mut is_decided = reference.bug.is_some();
    for (claim, judgement) in stage.claims.iter().zip(&reference.judgements) {
        match judgement {
            Judgement::Unknown(reason) if claim.is_required && !reference.fails() => {
                return Err(CheckError::unjudged(&stage.plan, &claim.of, reason));
            }
            Judgement::Holds | Judgement::Asked | Judgement::Violated(_) => {
                is_decided |=
                    claim.is_required && !matches!(claim.symptom, Symptom::Stall | Symptom::Hang)
            }
            Judgement::Unknown(_) | Judgement::Vacuous(_) | Judgement::Skipped => {}
        }
    }
    if is_decided { Ok(()) } else { Err(CheckError::NoWork) }
}
