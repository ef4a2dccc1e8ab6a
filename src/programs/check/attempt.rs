//! Runs a trial, and divides its results among its rounds.

use std::{cell::OnceCell, sync::Arc, time::Duration};

use retrial_history::{
    Event, EventId, Loss, MachineEvent, Phase, ProgramEvent, Question, Treatment, TrialEvent,
};
use retrial_host::run_observed;
use retrial_plan::{Action, End, EventName, Expectation, Guarantee, Plan, Span, Trigger, Untested};
use retrial_report::Notices;
use retrial_search::{Anomaly, Find};
use retrial_trial::ActKind;
use retrial_types::SortedSet;
use retrial_verdicts::{Trial, TrialEnd, Verdict, Violation};

use crate::claims::{Judgement, Origin, Symptom, deviation};
use crate::coverage::untested;
use crate::faults::{Injection, step, when};
use crate::outputs::{Remarks, is_surprising, remarks};
use crate::points::{Point, activities, points, successions};
use crate::rounds::{END, Round, fault_id, fresh_id, last_id, plan_of, round_id};
use crate::space::{Fault, Load};
use crate::stage::Stage;
use crate::verdicts::RoundVerdicts;

/// Each round that a test has judged, whatever has become of it.
#[cfg(test)]
pub(crate) static JUDGED: std::sync::Mutex<Vec<Tried>> = std::sync::Mutex::new(Vec::new());

/// The id of the step that fires when a trial has waited after its last round.
const WAITED: &str = "waited";

/// What repeats a trial.
#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    pub stage: Arc<Stage>,
    /// At least one.
    pub rounds: Vec<Round>,
    pub seed: u64,
    /// How long it goes on after its last round, in place of rounds that only gave a timer of the program its time.
    pub wait: Option<Span>,
}

/// What is kept of one round.
#[derive(Clone)]
pub(crate) struct Tried {
    /// Its trial, up to and including it.
    pub attempt: Attempt,
    /// The rounds that followed it in that trial or, if that has not begun, the one that was to come.
    pub later: Vec<Round>,
    /// One for each claim.
    pub judgements: Vec<Judgement>,
    /// What its contracts do not permit yet.
    pub questions: Vec<Question>,
    /// The topics that got records.
    pub sends: SortedSet<String>,
    /// False if the trial did not even get to its first round. The results are then those without a fault.
    pub has_begun: bool,
    /// False if a fault could not be injected, because its point did not occur or no machine had its role.
    pub has_fired: bool,
    /// Those of its faults that were injected.
    pub injected: Vec<Fault>,
    /// True if it ran for another purpose, such as a reduction. Its violations count, but it is no evidence that a claim holds.
    pub is_incidental: bool,
    /// True if the trial did not become quiescent after it.
    pub is_unsettled: bool,
    /// Set if the trial ended with a bug in the simulation.
    pub bug: Option<Find>,
    pub notices: Notices,
    pub remarks: Remarks,
    /// True if a program has written something that its contract does not provide for.
    pub is_surprising: bool,
    /// The kinds of action after its first fault. If it has none and ends with a sample, those from then until the fresh input.
    pub points: Vec<Point>,
    pub successions: SortedSet<[ActKind; 2]>,
    /// The groups that committed past unfinished work.
    pub early: Vec<String>,
    /// The groups that have lost a member, because it exited without an error.
    pub exited: Vec<String>,
    /// What its fault was meant to test and has not, as a noun phrase.
    pub gap: Option<String>,
}

impl Tried {
    pub fn round(&self) -> &Round {
        self.attempt.round()
    }

    /// Returns it as an incidental round. An unknown verdict says nothing there, since its trial may have been cut short.
    pub fn incidental(mut self) -> Tried {
        for judgement in &mut self.judgements {
            if !matches!(judgement, Judgement::Violated(_) | Judgement::Asked) {
                *judgement = Judgement::Skipped;
            }
        }
        Tried { is_incidental: true, remarks: Remarks::new(), gap: None, ..self }
    }

    /// True if the record of a violation is from an earlier round, and another fault than its own may have caused it.
    pub fn has_inherited(&self, origin: Origin) -> bool {
        origin.round + 1 < self.attempt.rounds.len() && !self.attempt.is_isolated()
    }

    /// True if one of its records was lost, repeated or reordered, and a total is in question because of that.
    fn has_lost_record(&self) -> bool {
        self.asks_to_waive(|output| Untested::LostRecords(output))
    }

    /// True if an output has come only after the idle timeout. That of a hurried trial is too short for a slow timer.
    pub fn has_delay(&self) -> bool {
        self.asks_to_waive(|output| Untested::Delays(output))
    }

    fn asks_to_waive(&self, name: fn(&str) -> Untested<'_>) -> bool {
        self.questions.iter().any(|question| question.asks_to_waive(name))
    }

    /// True if it counts as a round in which its faults were tried.
    pub fn is_evidence(&self) -> bool {
        self.has_fired && !self.is_incidental
    }

    pub fn faults(&self) -> Vec<Fault> {
        self.round().kinds()
    }

    /// Returns each required claim that did not hold, with each of its anomalies; with `None` if its verdict is unknown.
    pub fn failures(&self) -> Vec<(usize, Option<Anomaly>)> {
        let required = self
            .judgements
            .iter()
            .enumerate()
            .filter(|it| self.attempt.stage.claims[it.0].is_required);
        let all = required.flat_map(|(claim, judgement)| match judgement {
            Judgement::Violated(finds) => {
                finds.iter().map(|seen| (claim, Some(seen.find.anomaly.clone()))).collect()
            }
            Judgement::Unknown(_) => vec![(claim, None)],
            _ => Vec::new(),
        });
        all.collect()
    }

    /// True if a required claim has no verdict.
    pub fn is_undecided(&self) -> bool {
        self.failures().iter().any(|(_, anomaly)| anomaly.is_none())
    }

    /// True if it violated a required claim.
    pub fn fails(&self) -> bool {
        self.failures().iter().any(|it| it.1.is_some())
    }
}

impl Attempt {
    /// Returns its last round.
    pub fn round(&self) -> &Round {
        self.rounds.last().expect("an attempt has a round")
    }

    /// Returns the faults of all its rounds.
    pub fn injections(&self) -> impl Iterator<Item = &Injection> {
        self.rounds.iter().flat_map(|round| &round.faults)
    }

    /// True if no round before its last has a fault.
    pub fn is_isolated(&self) -> bool {
        self.injections().count() == self.round().faults.len()
    }

    /// Returns the trial of an earlier round alone, which lasts until its record is as old as it was at the violation.
    pub fn of_origin(&self, Origin { round, age }: Origin) -> Attempt {
        Attempt { rounds: vec![self.rounds[round].clone()], ..self.waiting(age) }
    }

    /// Returns the same trial, which then goes on for more than this time, since a periodic timer may have another phase.
    pub fn waiting(&self, time: Duration) -> Attempt {
        Attempt {
            wait: Some(Span(Duration::from_secs(time.as_secs() * 3 / 2 + 1))),
            ..self.clone()
        }
    }

    pub fn plan(&self, is_hurried: bool) -> Plan {
        let mut plan = plan_of(&self.stage, &self.rounds, is_hurried);
        if let Some(wait) = self.wait.filter(|_| plan.run.end == End::Quiescent) {
            let waited =
                step(Some(WAITED), Trigger::After { step: END.to_owned(), wait }, Action::Note);
            // A trial waits for a milestone, but not for a note.
            plan.steps.extend([
                waited,
                step(None, when(EventName::Quiescent, Some(WAITED)), Action::Note),
            ]);
        }
        plan
    }

    /// Returns the results of the rounds that the trial got to: at least one, unless the deadline has passed.
    pub fn run(&self, is_hurried: bool) -> Vec<Tried> {
        let run = |attempt: &Attempt| {
            run_observed(
                &Arc::new(attempt.plan(is_hurried)),
                self.seed,
                self.stage.deadline.clone(),
            )
        };
        let (trial, observations) = run(self);
        // A topic that the program needs only after a fault, as for dead letters, exists in production.
        let stage = self.stage.with_topics(&trial, &observations.unknown_topics);
        if stage.is_some() && self.stage.deadline.has_passed() {
            return Vec::new();
        }
        let attempt = stage.map(|stage| Attempt { stage: Arc::new(stage), ..self.clone() });
        let trial = attempt.as_ref().map_or(trial, |attempt| run(attempt).0);
        let rounds = attempt.as_ref().unwrap_or(self).divide(&trial);
        // Only the final logs show that the trial should have ended earlier. Without its later rounds, it may have a verdict.
        let spoiled = rounds.iter().rev().skip(1).rfind(|round| round.has_lost_record());
        let spoiled = spoiled.filter(|_| !self.stage.deadline.has_passed());
        let fails = |rounds: &[Tried]| rounds.iter().any(Tried::fails);
        let shorter = spoiled.map(|round| round.attempt.run(is_hurried));
        let replaces = |shorter: &Vec<_>| {
            fails(shorter) || !(fails(&rounds) || self.stage.deadline.has_passed())
        };
        shorter.filter(replaces).unwrap_or(rounds)
    }

    /// Like [`Self::run`], for a trial that has run.
    pub fn divide(&self, trial: &Trial) -> Vec<Tried> {
        let marks: Vec<_> =
            trial.history.events.iter().filter_map(|it| Some((it.id, it.kind.trial()?))).collect();
        let fired = |id: &str| {
            let is_it = |it: &TrialEvent| matches!(it, TrialEvent::Step { step, .. } if trial.plan.steps[*step].id.as_deref() == Some(id));
            marks.iter().find(|it| is_it(it.1)).map(|it| it.0)
        };
        let healed = marks
            .iter()
            .find(|it| *it.1 == TrialEvent::Phase { phase: Phase::Heal })
            .map_or(retrial_history::END, |it| it.0);
        let mut starts: Vec<_> =
            (1..=self.rounds.len()).map_while(|it| fired(&round_id(it))).collect();
        // The warm-up has transactions too.
        let is_from_start = self.rounds[0].fault() == Some(Fault::Transactions);
        let has_begun = !starts.is_empty() || is_from_start || !trial.plan.run.paced;
        starts.resize(starts.len().max(1), EventId(0));
        // Quiescence separates the rounds, so a violation is complete within the one that has caused it.
        let round_of = |violation: &Violation| {
            let last = violation
                .why
                .iter()
                .map(|it| it.event)
                .filter(|it| *it < healed)
                .max()
                .unwrap_or(healed);
            // The last write to a total may be old, and a total that differs ends the trial.
            let is_total = deviation(trial, violation).is_some();
            if is_total { starts.len() - 1 } else { round_at(&starts, last) }
        };
        let (stage, model, actions) = (&*self.stage, &OnceCell::new(), activities(trial));
        let asked = trial.history.events.iter().filter_map(|event| {
            let ProgramEvent::Asked(question) = event.kind.program()? else { return None };
            let cause = trial.history.causes(event.id).next().map_or(event.id, |cause| cause.id);
            Some((round_at(&starts, cause), question))
        });
        let asked: Vec<_> = asked.collect();
        let is_settled = fired(END).is_some()
            || marks.iter().any(|(_, mark)| matches!(mark, TrialEvent::InexactTotal { .. }));
        let is_bug = matches!(trial.end, TrialEnd::Crashed { .. } | TrialEnd::Broken(_));
        let each = (0..starts.len()).map(|index| {
            let is_last = index + 1 == starts.len();
            let rounds = if has_begun { self.rounds[..=index].to_vec() } else { vec![Round { faults: Vec::new(), load: Load::Trickle }] };
            let attempt = Attempt { rounds, stage: Arc::clone(&self.stage), seed: self.seed, wait: self.wait };
            let end = *starts.get(index + 1).unwrap_or(&healed);
            let (start, end) = match (fired(&fault_id(index + 1, 0)), fired(&last_id(index + 1))) {
                (None, Some(last)) => (last, fired(&fresh_id(index + 1)).unwrap_or(end)),
                (fault, _) => (fault.unwrap_or(starts[index]), end),
            };
            let own = &actions[actions.partition_point(|it| it.event < start)..actions.partition_point(|it| it.event < end)];
            let is_own = |it: &Violation| round_of(it) == index;
            let tolerated = attempt.tolerated();
            let faults = attempt.round().faults.iter().enumerate();
            let injected = faults.filter(|(position, _)| (is_from_start && index == 0) || fired(&fault_id(index + 1, *position)).is_some());
            let injected = Vec::from_iter(injected.map(|(_, injection)| injection.fault));
            let has_fired = has_begun && injected.len() == attempt.round().faults.len();
            let at = trial.history.events.get(starts[index].0 as usize).map(|it| it.at / 1_000_000_000);
            tracing::debug!(at, has_fired, faults = ?attempt.round().faults.iter().map(ToString::to_string).collect::<Vec<_>>(), "round");
            let questions = asked.iter().filter(|(round, _)| *round == index).map(|(_, it)| Question::clone(it));
            let unjudged = attempt.unusual_shares();
            let questions = attempt.answerable(questions.collect(), &unjudged);
            let shows_only_stalls = attempt.shows_only_stalls();
            let verdicts = RoundVerdicts { stage, trial, model, is_own: &is_own, questions: &questions, unjudged: &unjudged, shows_only_stalls, start: starts[index], earlier: &starts[..index], is_last, tolerated };
            let gap = has_fired.then(|| untested(stage, attempt.round(), trial, start..end)).flatten();
            Tried {
                gap,
                // Violations after a bug are its consequences.
                judgements: if is_bug { Vec::new() } else { verdicts.judgements() },
                questions,
                sends: if is_last { sends(trial) } else { SortedSet::new() },
                later: self.rounds[index + usize::from(has_begun)..starts.len()].to_vec(),
                has_begun,
                has_fired,
                injected,
                is_incidental: false,
                is_unsettled: is_last && !is_settled,
                bug: (is_bug && is_last).then(|| Find::of_end(trial)).flatten(),
                notices: if is_last { Notices::of(trial) } else { Notices::default() },
                remarks: if is_last { remarks(trial) } else { Remarks::new() },
                is_surprising: is_last && is_surprising(trial),
                points: points(own),
                successions: successions(own),
                exited: if is_last { exited(trial) } else { Vec::new() },
                early: early_commits(trial, &is_own),
                attempt,
            }
        });
        let mut all: Vec<_> = each.collect();
        backdate_unknown(&mut all, &starts, trial);
        #[cfg(test)]
        JUDGED.lock().expect("no test panics with it").extend(all.iter().cloned());
        tracing::debug!(seed = self.seed, time = ?trial.virtual_time, events = trial.history.events.len(), is_settled, "trial");
        all
    }

    /// Returns a question for each group or caller whose totals or state the last round's unusual records may have changed.
    fn unusual_shares(&self) -> Vec<Question> {
        let (stage, is_whole) =
            (&*self.stage, self.shows_only_stalls() || self.stage.is_stateful());
        let claims = stage.claims.iter().filter(|_| self.round().obscures_totals(stage));
        let names: SortedSet<_> = claims.map(|claim| &*claim.of).collect();
        let all = names.into_iter().filter_map(|of| {
            let outputs = stage.setup.contracts.get(of).into_iter().flat_map(|own| &own.outputs);
            let outputs = outputs.filter(|own| matches!(own.treatment, Treatment::Judged { .. }));
            let outputs = outputs.map(|output| Arc::clone(&output.name));
            let outputs = Vec::from_iter(outputs.filter(|name| is_whole || stage.is_total(name)));
            (is_whole || !outputs.is_empty()).then(|| Question::of_unusual_totals(of, outputs))
        });
        all.collect()
    }

    /// Replaces the questions that the last round leaves open with those about the shares of its unusual records, unless these are waived.
    fn answerable(&self, questions: Vec<Question>, shares: &[Question]) -> Vec<Question> {
        let (open, mut others): (Vec<_>, Vec<_>) =
            questions.into_iter().partition(|question| self.leaves_open(question));
        open.iter().for_each(|question| tracing::debug!(%question, "left open"));
        let is_asked = |Question { of, .. }: &&Question| {
            let contract = self.stage.plan.contract.get(&**of);
            (self.shows_only_stalls() || open.iter().any(|question| question.of == *of))
                && !contract.is_some_and(|contract| contract.waives(Untested::UnusualTotals))
        };
        others.extend(shares.iter().filter(is_asked).cloned());
        others
    }

    /// True if a question is only about what the last round's unusual records have made of a total or of other state. Its owner
    /// could not answer that either.
    fn leaves_open(&self, question: &Question) -> bool {
        let is_obscured = |output: &str| {
            (self.stage.is_total(output) || self.stage.is_stateful())
                && question.is_answered_by_waiver_of(Untested::OfBadRecords(output))
        };
        self.shows_only_stalls()
            || (self.round().obscures_totals(&self.stage)
                && question.outputs.iter().any(|output| is_obscured(output)))
    }

    /// True if the last round has obscured all outputs.
    fn shows_only_stalls(&self) -> bool {
        self.round().obscures_totals(&self.stage) && self.stage.depends_on_unusual()
    }

    /// Returns the symptom that a program may show on purpose in the last round.
    fn tolerated(&self) -> Option<Symptom> {
        let first = self.round().faults.first()?;
        match first.fault {
            Fault::Malformed | Fault::Unusual => Some(Symptom::Blocked),
            Fault::Rewind => Some(Symptom::AfterRewind),
            Fault::RecreateTopic => Some(Symptom::AfterRecreation),
            // Tombstones are what a compacted topic is for.
            Fault::Tombstone if self.stage.is_compacted(&first.point.kind.what) => None,
            Fault::Tombstone | Fault::MissingKey => Some(Symptom::BlockedByNull),
            Fault::Reject => Some(Symptom::BlockedByRejection),
            Fault::Duplicate => Some(Symptom::RepeatedInput),
            _ => None,
        }
    }
}

/// Returns the index of an event's round, given the first event of each. The warm-up belongs to the first.
fn round_at(starts: &[EventId], event: EventId) -> usize {
    starts.partition_point(|start| *start <= event).saturating_sub(1)
}

/// Moves each unknown verdict from the last round to the one in which its reason arose.
fn backdate_unknown(rounds: &mut [Tried], starts: &[EventId], trial: &Trial) {
    let Some((last, earlier)) = rounds.split_last_mut() else { return };
    for (claim, judgement) in last.judgements.iter_mut().enumerate() {
        let Judgement::Unknown(why) = judgement else { continue };
        let origin = trial.history.events.iter().find(|event| {
            matches!(event.kind.program(), Some(ProgramEvent::Uncertain { reason, .. }) if **reason == **why)
        });
        let index = origin.map(|event| round_at(starts, event.id));
        if let Some(round) = index.and_then(|index| earlier.get_mut(index))
            && round.has_fired
            && matches!(round.judgements[claim], Judgement::Skipped)
        {
            std::mem::swap(judgement, &mut round.judgements[claim]);
        }
    }
}

fn early_commits(trial: &Trial, is_own: &dyn Fn(&Violation) -> bool) -> Vec<String> {
    let results = trial.plan.expectations.iter().zip(&trial.expectation_results);
    let groups = results.filter_map(|(expectation, result)| match (expectation, &result.verdict) {
        (
            Expectation::Guarantee { guarantee: Guarantee::NoCommitPassesUnprocessed, of, .. },
            Some(Verdict::Violated { violations, .. }),
        ) => violations.iter().any(is_own).then(|| of.clone()),
        _ => None,
    });
    groups.collect()
}

fn sends(trial: &Trial) -> SortedSet<String> {
    let topics = trial.history.events.iter().filter_map(|event| match event.kind.program()? {
        ProgramEvent::Sent { topic, .. } => Some(&**topic),
        _ => None,
    });
    topics.collect::<SortedSet<_>>().into_iter().map(str::to_owned).collect()
}

fn exited(trial: &Trial) -> Vec<String> {
    let has_exited = |member: &String| {
        let own = trial.history.events.iter().filter(|it| *it.node == **member).rev();
        let mut since_start =
            own.take_while(|it| !matches!(it.kind.machine(), Some(MachineEvent::Started { .. })));
        let is_asked =
            |it: &Event| matches!(it.kind.program(), Some(ProgramEvent::Terminating { .. }));
        !since_start.clone().any(is_asked)
            && since_start
                .any(|it| it.kind.machine() == Some(&MachineEvent::Stopped { loss: Loss::Nothing }))
    };
    let groups = trial
        .plan
        .groups
        .iter()
        .filter(|(_, it)| it.is_program() && it.members.iter().any(has_exited));
    groups.map(|it| it.0.clone()).collect()
}
