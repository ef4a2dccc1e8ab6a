//! Runs the programs without faults, which shows their points and whether their input can be sent in rounds.

use std::sync::Arc;

use retrial_checker::TrialEnd;
use retrial_history::ProgramEvent;
use retrial_hunt::Find;
use retrial_plan::{EventName, Plan};
use retrial_trial::run_observed;

use crate::attempt::{Attempt, Tried};
use crate::claims::{Judgement, Symptom};
use crate::contracts::{in_rounds, with_outputs};
use crate::error::CheckError;
use crate::options::Options;
use crate::outputs::silent_peers;
use crate::points::Point;
use crate::rounds::{Round, WITHOUT_FAULTS, plan_of};
use crate::space::Load;
use crate::stage::{Serial, Stage};
use crate::topology::Flows;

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
}

impl Reference {
    /// `doing` is told of each activity, with its number of trials.
    ///
    /// # Errors
    /// Fails if the trial cannot be judged.
    pub fn of(
        plan: &Plan,
        options: &Options,
        serial: Serial,
        doing: &mut dyn FnMut(&'static str, u32),
    ) -> Result<Reference, CheckError> {
        let is_saved =
            !plan.contract.is_empty() && plan.contract.values().all(|contract| contract.is_saved());
        doing("making serial runs", if is_saved { 1 } else { 2 });
        let mut plan = with_outputs(plan, options)?;
        plan.run.paced = false;
        let mut failures = Vec::new();
        let stage = in_rounds(&plan, options, serial);
        stage.iter().try_for_each(Stage::require_no_breach)?;
        let in_rounds = stage.and_then(|stage| {
            doing("running without faults", 2);
            let mut reference = Self::run(stage, &WITHOUT_FAULTS, options)
                .or(Err("a trial in rounds cannot be judged"))?;
            if reference.tried.iter().any(|it| it.is_unsettled) {
                failures.extend(reference.tried.extract_if(.., |it| it.has_begun && it.fails()));
                return Err("the programs do not become quiescent between rounds");
            }
            Ok(reference)
        });
        in_rounds.or_else(|why| {
            doing("running without faults, with the input of the scenario", 4);
            let mut reference = Self::run(Stage::new(&plan, options), &[Load::Trickle], options)?;
            // The claims on single outputs come last, and may differ between the two.
            let shared = reference.stage.claims.iter().take_while(|it| !it.is_detail()).count();
            failures.iter_mut().for_each(|it| it.judgements.truncate(shared));
            reference.tried.extend(failures);
            Ok(Reference { unpaced: Some(why), ..reference })
        })
    }

    fn run(mut stage: Stage, loads: &[Load], options: &Options) -> Result<Reference, CheckError> {
        stage.require_no_breach()?;
        let rounds: Vec<_> = loads.iter().map(|&load| Round { faults: Vec::new(), load }).collect();
        let seed = stage.plan.run.seed;
        let (trial, observations) = run_observed(&Arc::new(plan_of(&stage, &rounds, false)), seed);
        if matches!(trial.end, TrialEnd::SetupFailed { .. } | TrialEnd::NoProgress { .. }) {
            return Err(CheckError::Unfinished(
                Find::of_end(&trial).expect("the trial did not finish").into(),
            ));
        }
        let silent = silent_peers(&stage.plan, &observations, options)?;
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
        let attempt = Attempt { stage: Arc::new(stage), rounds, seed };
        let tried = attempt.divide(&trial);
        if !tried.iter().any(Tried::fails) {
            require_verdicts(&attempt.stage, tried.last().expect("a trial has a round"))?;
        }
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
        })
    }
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
