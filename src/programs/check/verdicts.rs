//! Assigns the verdicts of a trial to its rounds and claims.
//!
//! The guarantees have decided them. A violation or a question goes to the round in which it arose, and an unknown verdict to
//! the last. The result of a claim in a round is the worst of what it gets. Causes only group the violations.

use std::{cell::OnceCell, time::Duration};

use retrial_history::{Deviation, EventId, PROGRAM_FAILED, ProgramEvent, Question};
use retrial_model::Model;
use retrial_plan::Expectation;
use retrial_report::{advice, advice_for_operator};
use retrial_search::Find;
use retrial_types::SortedMap;
use retrial_verdicts::{ExpectationResult, Trial, TrialEnd, Verdict, Violation};

use crate::claims::Symptom::{self, *};
use crate::claims::{Claim, Judgement, Origin, Sighting, deviation, violations};
use crate::stage::Stage;

/// A crash loop also stops the work that a program has stored for later, so the history cannot tell that from a loss.
const CRASH_LOOP: &str = "committed records lack an output while the program is in a crash loop \
    at a bad record. They are lost, unless it has stored them for later, as in an outbox. Let it \
    get past that record, or leave out this fault with --skip";
/// The history does not show which group of a process writes which output.
const TWO_READERS: &str = "records lack an output, and one of two groups that read them has \
    stopped at a bad record. The other may have lost them. Let both get past that record, or \
    leave out this fault with --skip";
/// Without a group and a commit there is no lag, so only later outputs show that a program has moved past a record.
const NO_PROGRESS: &str = "records near a bad record lack an output, and the program has neither \
    committed an offset nor written anything for a later record. It may have stopped there, or \
    lost them. Let it get past that record, or leave out this fault with --skip";

/// The verdicts of a trial, as far as they concern one of its rounds.
pub(crate) struct RoundVerdicts<'r, 't> {
    /// Its claims are the first expectations of the trial.
    pub stage: &'t Stage,
    pub trial: &'t Trial,
    /// Shared by the rounds, and built only if one needs it.
    pub model: &'r OnceCell<Model<'t>>,
    /// True if a violation arose in this round. The first has those of the warm-up too.
    pub is_own: &'r dyn Fn(&Violation) -> bool,
    pub questions: &'r [Question],
    /// What the round leaves unknown, also if the contract waives that. The coverage lists that gap.
    pub unjudged: &'r [Question],
    /// True if its input may have changed any later output, so that it only shows whether the programs get past that.
    pub shows_only_stalls: bool,
    pub start: EventId,
    /// The starts of the rounds before it.
    pub earlier: &'r [EventId],
    /// Only the last can have stopped the programs, because each other one has ended quiescent.
    pub is_last: bool,
    /// What takes the place of a stall or a duplicate, from the start on.
    pub tolerated: Option<Symptom>,
}

impl<'t> RoundVerdicts<'_, 't> {
    /// Returns the result of each claim.
    pub fn judgements(&self) -> Vec<Judgement> {
        self.results().map(|(claim, result)| self.worst(claim, result)).collect()
    }

    /// Returns the worst that a claim has in this round: a violation, an unknown verdict, a question, or none of them.
    fn worst(&self, claim: &Claim, result: &'t ExpectationResult) -> Judgement {
        let mut found = violations(result);
        found.retain(|violation| self.is_assigned(violation, claim));
        let is_asked = self.questions.iter().any(|question| claim.depends_on(question));
        let untested =
            if is_asked && claim.symptom == Loss { Judgement::Asked } else { Judgement::Skipped };
        if self.shows_only_stalls && (claim.symptom != Blocked || found.is_empty()) {
            let has_passed = claim.symptom == Blocked && result.met;
            return if has_passed { self.held(claim) } else { untested };
        } else if !found.is_empty() {
            return self.violated(claim, found);
        } else if !self.applies(claim) {
            return untested;
        }
        let all = [
            is_asked.then_some(Judgement::Asked),
            Some(self.without_violations(claim, self.basis(claim, result))),
            self.doubt(claim, result).map(Judgement::Unknown),
        ];
        // Of equals this takes the last, so no answer can settle a verdict that is unknown for another reason too.
        all.into_iter().flatten().max_by_key(Judgement::status).expect("there is one")
    }

    /// True if a violation of a claim's guarantee belongs to that claim and to this round.
    fn is_assigned(&self, violation: &Violation, claim: &Claim) -> bool {
        let (of, is_own) = (&*claim.of, (self.is_own)(violation));
        // It violates both bounds, and is reported once: under the claim on losses, which is always required.
        let is_unexpected = self.is_unexpected(violation);
        // The round's fault cannot have caused it, and so cannot excuse it.
        let last = violation.why.iter().map(|evidence| evidence.event).max();
        let is_earlier = last.is_some_and(|last| last < self.start);
        let applies = || self.applies(claim);
        let is_wrong =
            is_unexpected || (self.operation().is_some() && self.has_other_value(violation));
        match claim.symptom {
            Stall | Blocked | BlockedByNull => self.is_last && applies() && self.is_stalled(of),
            BlockedByRejection => self.is_last && applies(),
            // This counts beside a loss too, because that may be accepted.
            Hang => self.is_last && applies() && !self.is_stalled(of),
            Uncommitted => {
                let is_done = self.result(Loss, of).is_some_and(|loss| loss.met);
                self.is_last && applies() && is_done && !self.is_stalled(of)
            }
            _ if !is_own => false,
            // An operator can make a program skip or repeat work, but not write something else.
            Loss if is_wrong => true,
            AfterRecreation | AfterRewind => applies() && !is_wrong,
            _ if self.operation().is_some() && !is_earlier => false,
            Loss | WrongValue => {
                applies() && !self.waits(of, violation) && self.ambiguity(of, violation).is_none()
            }
            Duplicate => !is_unexpected && (is_earlier || applies()),
            RepeatedInput => !is_unexpected && !is_earlier && applies(),
            Reorder => is_earlier || applies(),
            // The evidence of a stall may be older than the record at which it happens.
            Unmet => applies() || (is_earlier && !self.has_stall()),
        }
    }

    /// True if the claim is about this kind of round.
    fn applies(&self, claim: &Claim) -> bool {
        let (plan, blocked) = (&self.trial.plan, self.blocked());
        match claim.symptom {
            AfterRecreation | AfterRewind => self.operation() == Some(claim.symptom),
            _ if self.operation().is_some() => false,
            Stall | Blocked | BlockedByNull | BlockedByRejection => {
                claim.symptom == blocked.unwrap_or(Stall)
            }
            RepeatedInput => self.tolerated == Some(RepeatedInput),
            Hang => {
                claim.is_required && blocked.is_none() && self.possible_stall(&claim.of).is_none()
            }
            // Only further input makes a program repeat a commit that a fault has made fail.
            Uncommitted => {
                blocked.is_none()
                    && (plan.run.paced || plan.steps.iter().all(|step| step.is_narration()))
            }
            // Any group may be a hop of a caller's requests, which then wait behind the record.
            Loss | WrongValue => {
                blocked.is_none() || plan.groups.contains_key(&claim.of) || !self.has_stall()
            }
            Unmet => self.tolerated.is_none(),
            Duplicate if self.tolerated == Some(RepeatedInput) => false,
            // A crash loop repeats the work before the record.
            Duplicate | Reorder => {
                let has_hang = || plan.groups.keys().any(|group| self.is_violated(Hang, group));
                blocked.is_none() || !self.is_last || !(self.has_stall() || has_hang())
            }
        }
    }

    /// Returns one sighting for each cause and origin of these violations, unless another claim reports them.
    fn violated(&self, claim: &Claim, found: Vec<&Violation>) -> Judgement {
        let Expectation::Guarantee { guarantee, of, .. } = &claim.expectation else {
            unreachable!("only a guarantee has violations")
        };
        if self.is_downstream(claim) {
            return Judgement::Skipped;
        }
        let mut kinds = SortedMap::new();
        for violation in found {
            let origin = self.origin(claim, violation);
            let kind = (violation.cause, origin.round);
            kinds.entry(kind).or_insert_with(|| Sighting {
                find: Find::of_violation(self.trial, *guarantee, of, violation),
                advice: match self.stage.has_own_code {
                    true => advice(self.trial, violation),
                    false => advice_for_operator(self.trial, violation),
                },
                origin,
            });
        }
        Judgement::Violated(kinds.into_iter().map(|(_, sighting)| sighting).collect())
    }

    /// Returns the round in which the program got the record of a violation, or else this one.
    fn origin(&self, claim: &Claim, violation: &Violation) -> Origin {
        let first = match claim.symptom {
            // The last write to a total may be old, and says nothing about what is missing from it.
            _ if deviation(self.trial, violation).is_some() => None,
            Duplicate | Reorder => violation.timeline.first().or(violation.why.first()),
            Loss | WrongValue => violation.timeline.first(),
            _ => None,
        };
        let earlier = first.filter(|first| first.event < self.start);
        let earlier =
            earlier.and_then(|first| self.earlier.iter().rposition(|start| *start <= first.event));
        let history = &self.trial.history;
        let start = history.event(earlier.map_or(self.start, |round| self.earlier[round]));
        let mut events = violation.why.iter().map(|evidence| history.event(evidence.event));
        let end = events.rfind(|event| event.kind.final_event().is_none()).unwrap_or(start);
        let age = Duration::from_nanos(end.at.saturating_sub(start.at));
        Origin { round: earlier.unwrap_or(self.earlier.len()), age }
    }

    /// Returns the verdict on which a claim rests. A stall is lag together with missing work, since a program may keep its
    /// offsets elsewhere. So the verdict on the work decides if nothing is missing, or if the lag is certain.
    fn basis(&self, claim: &Claim, own: &'t ExpectationResult) -> &'t ExpectationResult {
        let is_stall = matches!(claim.symptom, Stall | Blocked | BlockedByNull);
        let work = self.result(Loss, &claim.of).filter(|_| is_stall);
        let work = work.filter(|work| work.met || !violations(own).is_empty());
        work.map_or(own, |work| self.possible_stall(&claim.of).unwrap_or(work))
    }

    /// Returns the verdict on `keeps-working`, if a group has lag and missing work, and it is unknown whether it has stopped.
    fn possible_stall(&self, of: &str) -> Option<&'t ExpectationResult> {
        self.result(Hang, of).filter(|working| {
            matches!(working.verdict, Some(Verdict::Unknown { is_open: true, .. }))
                && self.is_violated(Stall, of)
                && self.is_violated(Loss, of)
        })
    }

    /// Returns what a verdict says about a round that has none of its violations and questions.
    fn without_violations(&self, claim: &Claim, result: &ExpectationResult) -> Judgement {
        let reason = || result.unknown.as_ref().unwrap_or(&result.actual).clone();
        // Its questions are all that such a verdict lacks, and the rounds that have them get them.
        let has_questions = || {
            let mut own = self.results().filter(|(_, own)| own.expectation == result.expectation);
            let questions = &self.model().questions;
            own.any(|(claim, _)| questions.iter().any(|question| claim.depends_on(question)))
        };
        match &result.verdict {
            _ if result.met => self.held(claim),
            Some(Verdict::Violated { .. }) => self.held(claim),
            Some(Verdict::Unknown { is_asked: true, .. }) if has_questions() => self.held(claim),
            Some(Verdict::Unknown { is_open: false, .. }) => Judgement::Vacuous(reason()),
            _ if result.state_differs => {
                let find = Find::of_state(self.trial, &claim.of, &result.actual);
                let origin = Origin { round: self.earlier.len(), age: Duration::ZERO };
                Judgement::Violated(vec![Sighting { find, advice: None, origin }])
            }
            _ if self.is_last && (claim.is_required || !claim.is_rare()) => {
                Judgement::Unknown(reason())
            }
            _ => Judgement::Skipped,
        }
    }

    /// A round counts for a claim only if it has tested it.
    fn held(&self, claim @ Claim { symptom, of, .. }: &Claim) -> Judgement {
        // With lag, only the work shows that a group has not stopped.
        let rests_on = |question| {
            claim.depends_on(question) || (*symptom == Blocked && self.is_violated(Stall, of))
        };
        match symptom {
            _ if self.unjudged.iter().any(rests_on) => {
                Judgement::Vacuous("a total is not known after an unusual record".to_owned())
            }
            Blocked if !self.has_bad_record(of) => {
                Judgement::Vacuous("no bad record has reached it".to_owned())
            }
            Loss if self.is_last && self.is_stalled(of) => Judgement::Skipped,
            _ => Judgement::Holds,
        }
    }

    /// Returns why the trial has ended before it could show whether a claim holds.
    fn doubt(&self, claim: &Claim, result: &ExpectationResult) -> Option<String> {
        if let TrialEnd::SetupFailed { client, what, .. } = &self.trial.end {
            return (self.is_last && claim.is_required).then(|| format!("{client}: {what}"));
        }
        let mut missing = violations(result).into_iter().filter(|_| claim.symptom == Loss);
        missing.find_map(|missing| self.ambiguity(&claim.of, missing)).map(str::to_owned)
    }

    /// Returns why missing work may be lost as well as waiting behind a bad record. Elsewhere both fail a check.
    fn ambiguity(&self, of: &str, missing: &Violation) -> Option<&'static str> {
        self.blocked().filter(|_| self.is_last)?;
        let model = self.model();
        if self.waits(of, missing) {
            let mut records = missing.records.iter();
            return records
                .any(|record| model.has_first_reader_passed(of, &record.partition, record.offset))
                .then_some(TWO_READERS);
        }
        let has_no_lag = self
            .result(Stall, of)
            .is_some_and(|lag| matches!(lag.verdict, Some(Verdict::Unknown { .. })));
        if has_no_lag && !self.is_unexpected(missing) && self.is_ahead(of, missing) {
            return Some(NO_PROGRESS);
        }
        let groups = model.history.setup.with_additional(of);
        let keeps_failing = groups.flat_map(|group| &model.group(group).errors).any(|error| {
            error.kind.is_error(PROGRAM_FAILED) && model.last_receipt(&error.node) < Some(error.id)
        });
        ((self.is_own)(missing) && keeps_failing && self.is_stalled(of)).then_some(CRASH_LOOP)
    }

    /// Missing work is lost if its group has moved past it. Otherwise it still waits.
    fn waits(&self, of: &str, missing: &Violation) -> bool {
        if self.is_unexpected(missing) || !self.is_violated(Stall, of) {
            return false;
        }
        if !missing.records.is_empty() {
            return self.is_ahead(of, missing);
        }
        let model = self.model();
        // A total names no record. A group that never commits always has lag, so it takes more to show that it has stopped.
        let has_stopped = |group: &str| {
            let topics = model.topics_of(group);
            let mut logs = model.logs.iter().filter(|(own, _)| topics.contains(&own.topic.0));
            logs.any(|(partition, log)| {
                let mut records = log.records.iter();
                let last = records.rfind(|record| model.may_read(group, partition, record.offset));
                last.is_some_and(|last| {
                    let entry =
                        model.consumption.entry(group, partition, last.offset, last.id.as_ref());
                    entry.is_none_or(|entry| entry.processed.is_empty())
                })
            })
        };
        let mut groups = model.history.setup.with_additional(of);
        self.blocked().is_some()
            || self.is_violated(Hang, of)
            || groups
                .any(|group| !model.group(group).offset_writes.is_empty() || has_stopped(group))
    }

    /// True if a violation names records, and the group has moved past none of them.
    fn is_ahead(&self, of: &str, Violation { records, .. }: &Violation) -> bool {
        let model = self.model();
        !records.is_empty()
            && !records.iter().any(|own| model.has_passed(of, &own.partition, own.offset))
    }

    fn is_stalled(&self, of: &str) -> bool {
        let missing = self.result(Loss, of).map(violations).unwrap_or_default();
        missing.iter().any(|missing| self.waits(of, missing))
            || (missing.is_empty() && self.is_violated(Stall, of) && self.is_violated(Hang, of))
    }

    fn has_stall(&self) -> bool {
        self.trial.plan.groups.keys().any(|group| self.is_stalled(group))
    }

    /// True if a caller's claim is violated only at outputs for which a group has a finding that counts as much. A request owes
    /// the outputs of all services, and a finding should name the one that went wrong.
    fn is_downstream(&self, whole: &Claim) -> bool {
        let plan = &self.trial.plan;
        // The caller may have a violation of its own there too, so the group's finding must be certain to count.
        let may_be_excused = self.stage.accepts_findings || self.blocked().is_some();
        if may_be_excused || !plan.callers.contains_key(&whole.of) || whole.output().is_some() {
            return false;
        }
        let violated = self.results().filter(|(part, result)| {
            // Work that waits is reported as a stall, in the last round.
            let waits = |found| self.is_last && part.symptom == Loss && self.waits(&part.of, found);
            part.symptom == whole.symptom
                && part.output().is_some()
                && violations(result).into_iter().any(|found| (self.is_own)(found) || waits(found))
        });
        let (own, mut others): (Vec<_>, Vec<_>) =
            violated.map(|(part, _)| part).partition(|part| part.of == whole.of);
        others.retain(|part| {
            let is_required =
                self.stage.claims.iter().any(|claim| claim.is_required && claim.covers(part));
            plan.groups.contains_key(&part.of) && (is_required || !whole.is_required)
        });
        !own.is_empty()
            && own.iter().all(|part| others.iter().any(|other| other.output() == part.output()))
    }

    /// True if a record that is not owed has reached this group. A service upstream may have dropped all of those.
    fn has_bad_record(&self, of: &str) -> bool {
        let model = self.model();
        let groups = model.history.setup.with_additional(of);
        let seen = groups.flat_map(|group| model.consumption.seen_by(group));
        let mut records = seen.filter_map(|seen| seen.entry.record.as_ref());
        records.any(|record| model.waived.iter().any(|(_, waived, _)| *waived == record))
    }

    /// Returns what a stall is called, if the round has a record at which a program may stop on purpose.
    fn blocked(&self) -> Option<Symptom> {
        self.tolerated.filter(|own| matches!(own, Blocked | BlockedByNull | BlockedByRejection))
    }

    /// Returns what every violation is called, if an operator has acted in this round.
    fn operation(&self) -> Option<Symptom> {
        self.tolerated.filter(|symptom| matches!(symptom, AfterRecreation | AfterRewind))
    }

    fn is_unexpected(&self, violation: &Violation) -> bool {
        matches!(deviation(self.trial, violation), Some((_, Deviation::Unexpected)))
    }

    /// True if a record of a violation has caused an output with another value in this round.
    fn has_other_value(&self, Violation { records, .. }: &Violation) -> bool {
        let events = self.trial.history.events.iter().filter(|event| event.id >= self.start);
        events.filter_map(|event| event.kind.program()).any(|event| {
            let ProgramEvent::Differed { of, .. } = event else { return false };
            records.iter().any(|own| own.partition == of.partition && own.offset == of.offset)
        })
    }

    fn is_violated(&self, symptom: Symptom, of: &str) -> bool {
        self.result(symptom, of).is_some_and(|result| !violations(result).is_empty())
    }

    fn result(&self, symptom: Symptom, of: &str) -> Option<&'t ExpectationResult> {
        let mut all = self.results().filter(|(claim, _)| claim.is_required || symptom != Hang);
        all.find(|(claim, _)| claim.symptom == symptom && claim.of == of).map(|(_, result)| result)
    }

    fn results(&self) -> impl Iterator<Item = (&'t Claim, &'t ExpectationResult)> {
        self.stage.claims.iter().zip(&self.trial.expectation_results)
    }

    fn model(&self) -> &Model<'t> {
        self.model.get_or_init(|| Model::of(&self.trial.history))
    }
}
