//! The result of a check: the trials counted by claim, and the violations grouped by cause.

use std::{cmp::Reverse, sync::Arc};

use retrial_harness::report::{Column, Severity, Status};
use retrial_history::{Breach, ContractSetup};
use retrial_plan::{Cause, Expectation, Guarantee, Plan};
use retrial_report::Notices;
use retrial_search::{Anomaly, Find};
use retrial_types::{SortedMap, SortedSet};

use crate::accept::Occurrence;
use crate::attempt::{Attempt, Tried};
use crate::blame::Blame;
use crate::claims::{Claim, Judgement, Origin, Sighting, Symptom, subject};
use crate::coverage::Coverage;
use crate::options::Options;
use crate::outputs::{Remark, Remarks};
use crate::questions::Questions;
use crate::reference::Reference;
use crate::rounds::Round;
use crate::space::{Fault, add_condition};
use crate::stage::Stage;
use crate::topology::Flows;

/// The results of the rounds that have the same faults.
#[derive(Clone, Debug, Default)]
pub(crate) struct FaultResults {
    /// The number of rounds in which they were injected.
    pub fired: usize,
    pub worst: SortedMap<Column, Status>,
}

/// On how many seeds the trial of a finding was run, and on how many it failed.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Rate {
    pub failures: u64,
    pub trials: u64,
}

impl Rate {
    /// Returns the number of seeds that all pass with a probability below 1 %. The sample is small, so two further trials
    /// are taken to have passed.
    fn seeds(self) -> u16 {
        const MAX_SEEDS: u16 = 50;
        let passes = 1.0 - self.failures.max(1) as f64 / (self.trials + 2) as f64;
        (1..MAX_SEEDS).find(|it| passes.powi((*it).into()) < 0.01).unwrap_or(MAX_SEEDS)
    }
}

/// The results of one claim over all trials.
#[derive(Clone, Debug)]
pub(crate) struct Tally {
    pub claim: Claim,
    /// The number of rounds in which it held.
    pub held: usize,
    /// The number of rounds that had nothing to check.
    pub unchecked: usize,
    /// Why the first of those had nothing.
    pub vacuous: Option<String>,
    /// The faults of the rounds in which it depended on a question.
    pub asked: Vec<Vec<Fault>>,
    /// The worst result of a claim that has no findings of its own.
    worst: Status,
}

impl Tally {
    fn new(claim: &Claim) -> Self {
        Tally {
            claim: claim.clone(),
            held: 0,
            unchecked: 0,
            vacuous: None,
            asked: Vec::new(),
            worst: Status::NotChecked,
        }
    }
}

/// The rounds in which one claim was violated for one cause, or could not be judged.
#[derive(Clone, Debug)]
pub struct Finding {
    /// An index into the tallies; `None` for a bug in the simulation.
    pub(crate) claim: Option<usize>,
    /// The same claim among those of its trial, which may have had other input and so other outputs.
    pub(crate) claim_in_trial: Option<usize>,
    /// What its trial shows; `None` if its verdict is unknown.
    pub(crate) find: Option<Find>,
    /// The remedy if one is known, or why the verdict is unknown.
    pub(crate) advice: Option<String>,
    pub(crate) rounds: usize,
    /// The causes in those rounds. An allowed finding stands for all causes of its symptom.
    pub(crate) causes: SortedSet<Cause>,
    pub(crate) blame: Blame,
    /// A trial that shows it in its last round.
    pub(crate) attempt: Attempt,
    pub(crate) origin: Origin,
    /// The rounds that followed, in case the violation was put down to the wrong one.
    pub(crate) later: Vec<Round>,
    pub(crate) rate: Rate,
    pub(crate) occurrences: SortedSet<Occurrence>,
    /// An index into the known findings.
    pub(crate) accepted: Option<usize>,
}

/// The result of a check.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub(crate) tallies: Vec<Tally>,
    /// Those that fail the check first, then the worst first, and otherwise in the order in which they were found.
    pub findings: Vec<Finding>,
    pub(crate) coverage: Coverage,
    pub(crate) results: SortedMap<Vec<Fault>, FaultResults>,
    /// True if the search ended before it had run all planned rounds.
    pub(crate) is_cut_short: bool,
    /// True if these are the results so far, and further rounds are planned.
    pub(crate) is_unfinished: bool,
    /// Set if a trial has outputs that brief serial runs lack, until full ones have confirmed the contracts.
    pub(crate) unconfirmed: Option<Arc<Stage>>,
    /// What longer serial runs have shown, if that has kept them from judging the findings again.
    pub(crate) of_longer_runs: Option<String>,
    /// The titles of the failures that a further trial has yet to confirm.
    pub(crate) suspected: SortedSet<String>,
    /// The titles of the violations that a further trial has explained, each with the reason.
    pub(crate) withdrawn: SortedMap<String, &'static str>,
    /// The number of single faults that the options select.
    pub(crate) selected: usize,
    /// The faults that they select only for other shards.
    pub(crate) of_other_shards: SortedSet<Fault>,
    /// The digest of the trial without faults, once it has run.
    pub reference: Option<String>,
    pub(crate) flows: Flows,
    pub(crate) name: String,
    pub(crate) seed: u64,
    pub(crate) options: Options,
    /// What reports call each caller.
    pub(crate) subjects: SortedMap<String, String>,
    /// By group or caller.
    pub(crate) contracts: SortedMap<String, Arc<ContractSetup>>,
    /// Set if this group or caller is wrong even in a serial run. No fault is tried then.
    pub(crate) breach: Option<(String, Breach)>,
    /// All topics, each with whether it was added because a program asked for it after a fault.
    pub(crate) topics: SortedMap<String, bool>,
    pub(crate) remarks: Remarks,
    /// The faults after which a member of each group exited as if it had finished.
    pub(crate) exits: SortedMap<String, SortedSet<Fault>>,
    pub(crate) questions: Questions,
    /// What may have made the trials differ from a real run.
    pub(crate) notices: Notices,
    /// What discovery took from where.
    pub(crate) sources: Vec<String>,
}

impl Finding {
    /// Returns the plan of its trial, which expects only that the claim holds, on enough seeds to fail again.
    pub fn plan(&self) -> Plan {
        let Attempt { stage, seed, .. } = &self.attempt;
        let mut plan = self.attempt.plan(false);
        plan.expectations = Vec::from_iter(
            self.claim_in_trial.map(|index| stage.claims[index].expectation.clone()),
        );
        // The lag of a group that does not commit would remain after the fix.
        if let Some(Claim {
            symptom: Symptom::Stall | Symptom::Blocked | Symptom::BlockedByNull,
            of,
            ..
        }) = self.claim_in_trial.map(|index| &stage.claims[index])
            && stage.uncommitted.contains(of)
        {
            plan.expectations = [Guarantee::EffectAtLeastOnce, Guarantee::KeepsWorking]
                .map(|it| Expectation::holds(it, of))
                .into();
        }
        (plan.run.seed, plan.run.trials) = (*seed, Some(self.rate.seeds()));
        // The fault has caused the finding, even if it came while the program was idle.
        plan.run.faults_may_miss = true;
        plan
    }

    /// True if one round shows it on every seed, with no more records than brief serial runs have.
    pub(crate) fn is_certain(&self) -> bool {
        let Attempt { stage, rounds, .. } = &self.attempt;
        self.claim.is_none()
            || (self.rate.failures == self.rate.trials
                && self.find.is_some()
                && matches!(&rounds[..], [round] if round.is_small(stage)))
    }

    pub(crate) fn status(&self) -> Status {
        match (self.claim, &self.find) {
            (None, _) => Status::Crashed,
            (_, None) => Status::Unknown,
            _ => Status::Violated,
        }
    }

    pub(crate) fn anomaly(&self) -> Option<&Anomaly> {
        self.find.as_ref().map(|find| &find.anomaly)
    }
}

impl Outcome {
    /// Adds what the discovery of its scenario has used and left out.
    pub fn add_discovery(&mut self, sources: Vec<String>, gaps: Vec<String>) {
        self.sources = sources;
        self.coverage.gaps.splice(..0, gaps);
    }

    /// Returns the results of a check that has tried nothing yet.
    pub fn unstarted(name: &str, seed: u64, options: &Options) -> Self {
        Outcome {
            tallies: Vec::new(),
            findings: Vec::new(),
            coverage: Coverage::default(),
            results: SortedMap::new(),
            is_cut_short: true,
            is_unfinished: true,
            unconfirmed: None,
            of_longer_runs: None,
            suspected: SortedSet::new(),
            withdrawn: SortedMap::new(),
            selected: 0,
            of_other_shards: SortedSet::new(),
            reference: None,
            flows: Flows::default(),
            name: name.to_owned(),
            seed,
            options: options.clone(),
            subjects: SortedMap::new(),
            contracts: SortedMap::new(),
            breach: None,
            topics: SortedMap::new(),
            remarks: Remarks::new(),
            exits: SortedMap::new(),
            questions: Questions::default(),
            notices: Notices::default(),
            sources: Vec::new(),
        }
    }

    pub(crate) fn empty(plan: &Plan, options: &Options) -> Self {
        let topics = plan.topics.keys().map(|name| (name.clone(), false)).collect();
        Outcome {
            topics,
            subjects: plan.callers.keys().map(|name| (name.clone(), subject(plan, name))).collect(),
            is_cut_short: false,
            is_unfinished: false,
            ..Outcome::unstarted(&plan.name, plan.run.seed, options)
        }
    }

    pub(crate) fn new(reference: &Reference, singles: &[Round], options: &Options) -> Self {
        let Reference { stage, points, silent, unpaced, .. } = reference;
        let mut coverage = Coverage {
            points: points.iter().map(ToString::to_string).collect(),
            ..Coverage::default()
        };
        singles
            .iter()
            .filter_map(Round::fault)
            .for_each(|it| coverage.faults.entry(it).or_default().planned += 1);
        coverage.add_input(stage, *unpaced);
        let contracts = stage.setup.contracts.iter();
        let silent = silent.iter().map(|name| (String::new(), name.clone()));
        Outcome {
            tallies: stage.claims.iter().map(Tally::new).collect(),
            coverage,
            flows: reference.flows.clone(),
            reference: Some(reference.digest.clone()),
            contracts: contracts.map(|(name, it)| (name.to_string(), Arc::clone(it))).collect(),
            remarks: silent
                .map(|it| (it, Remark::BestEffort("it never responded".into())))
                .collect(),
            questions: Questions::new(stage),
            withdrawn: reference.withdrawn.clone(),
            is_cut_short: true,
            is_unfinished: true,
            ..Outcome::empty(&stage.plan, options)
        }
    }

    /// Adds a round. Those without faults must come first, and all single faults before the pairs.
    pub(crate) fn add(&mut self, tried: &Tried) {
        self.add_results(tried);
        let gap = tried.gap.clone().filter(|gap| !self.coverage.gaps.contains(gap));
        self.coverage.gaps.extend(gap);
        if tried.is_surprising && tried.attempt.stage.has_brief_serial_runs() {
            self.unconfirmed.get_or_insert_with(|| Arc::clone(&tried.attempt.stage));
        }
        for (group, fault) in
            tried.exited.iter().filter_map(|it| Some((it, tried.round().fault()?)))
        {
            self.exits.entry(group.clone()).or_default().insert(fault);
        }
        for name in tried.attempt.stage.plan.topics.keys() {
            self.topics.entry(name.clone()).or_insert(true);
        }
        self.questions.add_sends(&tried.sends);
        if let Some(bug) = &tried.bug {
            let advice = "This is a bug in Retrial, not in your program. Report it with this file.";
            self.add_finding(self.finding(tried, None, Some(bug), Some(advice)));
        }
        for (own, judgement) in tried.judgements.iter().enumerate() {
            if matches!(judgement, Judgement::Skipped) {
                continue;
            }
            let index = self.tally_of(&tried.attempt.stage.claims, own);
            let (tally, claim) = (&mut self.tallies[index], Some((index, own)));
            match judgement {
                Judgement::Holds => tally.held += usize::from(tried.has_fired),
                Judgement::Vacuous(reason) => {
                    tally.unchecked += usize::from(tried.has_fired);
                    tally.vacuous.get_or_insert_with(|| reason.clone());
                }
                Judgement::Skipped => {}
                Judgement::Asked => {
                    tally.worst = Status::Unknown.max(tally.worst);
                    add_condition(&mut tally.asked, tried.faults());
                    let own = tried.questions.iter().filter(|it| tally.claim.depends_on(it));
                    for question in own.filter(|_| !tally.claim.is_detail()) {
                        self.questions.add(question, Some(tried.faults()), tally.claim.is_required);
                    }
                }
                other if tally.claim.is_detail() => tally.worst = other.status().max(tally.worst),
                Judgement::Unknown(reason) => {
                    self.add_finding(self.finding(tried, claim, None, Some(reason)))
                }
                Judgement::Violated(sightings) => {
                    let mut counted = SortedSet::new();
                    for Sighting { find, advice, origin } in sightings {
                        let mut finding = self.finding(tried, claim, Some(find), advice.as_deref());
                        (finding.origin, finding.blame) =
                            (*origin, Blame::of_violation(tried, *origin));
                        finding.rounds *=
                            usize::from(counted.insert(self.own_anomaly(&finding).cloned()));
                        self.add_finding(finding);
                    }
                }
            }
        }
        self.notices.merge(tried.notices.clone());
        for (output, remark) in tried.remarks.clone() {
            let known = self.remarks.entry(output).or_insert_with(|| remark.clone());
            *known = remark.max(known.clone());
        }
    }

    /// Returns the tally of one of a trial's claims. Those may differ from the others if the search has changed its input.
    fn tally_of(&mut self, claims: &[Claim], own: usize) -> usize {
        let claim = &claims[own];
        let is_same = |tally: &Tally| {
            (tally.claim.symptom, &tally.claim.expectation) == (claim.symptom, &claim.expectation)
        };
        let known = self.tallies.get(own).is_some_and(is_same).then_some(own);
        let index = known.or_else(|| self.tallies.iter().position(is_same)).unwrap_or_else(|| {
            self.tallies.push(Tally::new(claim));
            self.tallies.len() - 1
        });
        self.tallies[index].claim.is_required |= claim.is_required;
        index
    }

    fn add_results(&mut self, tried: &Tried) {
        let results = self.results.entry(tried.faults()).or_default();
        results.fired += usize::from(tried.is_evidence());
        let claims = &tried.attempt.stage.claims;
        for (claim, judgement) in claims.iter().zip(&tried.judgements) {
            let is_whole = claim.output().is_none();
            let has_parts =
                is_whole && claims.iter().any(|it| it.output().is_some() && claim.covers(it));
            // A stalled program duplicates nothing, so only the absence of loss shows that an output is intact.
            let is_evidence = tried.has_fired && (is_whole || claim.symptom == Symptom::Loss);
            let is_inherited = matches!(judgement, Judgement::Violated(sightings)
                if sightings.iter().all(|seen| tried.has_inherited(seen.origin)));
            if !has_parts && !is_inherited && (is_evidence || judgement.status() != Status::Holds) {
                let worst = results.worst.entry(claim.column()).or_insert(Status::NotChecked);
                *worst = judgement.status().max(*worst);
            }
        }
    }

    /// `claim` has an index into the tallies, and one into the claims of the trial.
    fn finding(
        &self,
        tried: &Tried,
        claim: Option<(usize, usize)>,
        find: Option<&Find>,
        advice: Option<&str>,
    ) -> Finding {
        let (claim, claim_in_trial) = claim.unzip();
        let occurrence = claim_in_trial.map(|own| Occurrence::new(tried, own, find));
        let is_required = claim.is_some_and(|it| self.tallies[it].claim.is_required);
        Finding {
            claim,
            claim_in_trial,
            find: find.cloned(),
            advice: advice.map(str::to_owned),
            rounds: usize::from(!tried.is_incidental),
            causes: find.and_then(cause_of).into_iter().collect(),
            blame: Blame::of_round(tried),
            attempt: tried.attempt.clone(),
            origin: Origin { round: tried.attempt.rounds.len() - 1, ..Origin::default() },
            later: tried.later.clone(),
            rate: Rate { failures: 1, trials: 1 },
            accepted: occurrence
                .as_ref()
                .filter(|_| is_required)
                .and_then(|it| it.accepted_by(&self.options.accepted)),
            occurrences: occurrence.into_iter().collect(),
        }
    }

    /// Returns the anomaly of a finding, unless it stands for several causes.
    ///
    /// Each cause that fails the check needs a fix and so a finding of its own. An allowed violation gets only one example, if
    /// each would cost a further trial to reduce. But any program repeats work after a crash, and none has to at an orderly stop.
    pub(crate) fn own_anomaly<'f>(&self, finding: &'f Finding) -> Option<&'f Anomaly> {
        finding.anomaly().filter(|anomaly| {
            self.severity(finding) != Severity::Allowed
                || !finding.attempt.stage.plan.run.paced
                || matches!(anomaly, Anomaly::Violated(_, Cause::ReprocessedAfterHandover))
        })
    }

    pub(crate) fn add_finding(&mut self, new: Finding) {
        let is_same = |known: &Finding| {
            (known.claim, known.status(), known.accepted) == (new.claim, new.status(), new.accepted)
                && self.own_anomaly(known) == self.own_anomaly(&new)
        };
        if let Some(index) = self.findings.iter().position(is_same) {
            let known = &mut self.findings[index];
            known.rounds += new.rounds;
            known.causes.extend(new.causes);
            known.occurrences.extend(new.occurrences);
            return known.blame.merge(new.blame);
        }
        self.findings.push(Finding { rounds: new.rounds.max(1), ..new });
        let mut findings = std::mem::take(&mut self.findings);
        findings.sort_by_key(|finding| Reverse((self.severity(finding), finding.status())));
        self.findings = findings;
    }

    pub(crate) fn findings_of(&self, claim: usize) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(move |finding| finding.claim == Some(claim))
    }

    pub(crate) fn status_of(&self, claim: usize) -> Status {
        let least = if self.tallies[claim].held > 0 { Status::Holds } else { Status::NotChecked };
        self.findings_of(claim)
            .map(Finding::status)
            .fold(least.max(self.tallies[claim].worst), Status::max)
    }

    /// True if the finding makes the check fail.
    pub(crate) fn is_required(&self, finding: &Finding) -> bool {
        self.severity(finding) == Severity::Failure
    }

    pub(crate) fn severity(&self, finding: &Finding) -> Severity {
        severity(
            finding.claim.is_none_or(|claim| self.tallies[claim].claim.is_required),
            finding.accepted,
        )
    }

    /// True if these results decide the check although its time is up: it has run all planned rounds, it has failed, it has
    /// a question, or it has held under at least this percentage of the selected faults.
    pub fn is_decided(&self, min_coverage: Option<u8>) -> bool {
        let is_enough = |percent: u8| {
            100 * self.coverage.singles().tried >= usize::from(percent) * self.selected
        };
        let is_covered = self.status() == Status::Holds && min_coverage.is_some_and(is_enough);
        self.findings.iter().any(|finding| self.is_required(finding))
            || (self.unconfirmed.is_none()
                && self.suspected.is_empty()
                && (!self.is_unfinished || is_covered || self.questions.is_open()))
    }

    /// Returns the worst result among the required claims. Only [`Status::Holds`] passes.
    pub fn status(&self) -> Status {
        if self.breach.is_some() {
            return Status::Violated;
        }
        // A symptom that is forbidden must have been looked for, in at least one of the programs.
        let is_checked = |symptom, of: Option<&String>| {
            let mut claims = self.tallies.iter().enumerate();
            claims.any(|(index, Tally { claim, .. })| {
                claim.symptom == symptom
                    && of.is_none_or(|of| claim.of == *of)
                    && self.status_of(index) != Status::NotChecked
            })
        };
        // Only one shard sends the malformed record, and a trial with a fixed end is never quiescent.
        let is_elsewhere = |symptom| {
            let fault = match symptom {
                Symptom::Blocked => Fault::Malformed,
                Symptom::AfterRecreation => Fault::RecreateTopic,
                Symptom::AfterRewind => Fault::Rewind,
                _ => return matches!(symptom, Symptom::Hang | Symptom::BlockedByNull),
            };
            self.of_other_shards.contains(&fault) || !self.options.allows(fault)
        };
        let mut required = self
            .tallies
            .iter()
            .filter(|it| it.claim.is_required && !is_elsewhere(it.claim.symptom));
        // Loss must have been looked for in each program that has done work.
        let is_overlooked = |Claim { symptom, of, .. }: &Claim| {
            *symptom == Symptom::Loss
                && is_checked(Symptom::Duplicate, Some(of))
                && !is_checked(Symptom::Loss, Some(of))
        };
        let is_complete = required
            .all(|Tally { claim, .. }| is_checked(claim.symptom, None) && !is_overlooked(claim));
        let least = if self.coverage.singles().tried > 0 && is_complete {
            Status::Holds
        } else {
            Status::NotChecked
        };
        let least = if self.questions.is_open() { Status::Unknown } else { least };
        let failures = self.findings.iter().filter(|finding| self.is_required(finding));
        failures.map(Finding::status).fold(least, Status::max)
    }
}

pub(crate) fn cause_of(find: &Find) -> Option<Cause> {
    match find.anomaly {
        Anomaly::Violated(_, cause) => Some(cause),
        _ => None,
    }
}

fn severity(is_required: bool, accepted: Option<usize>) -> Severity {
    match (is_required, accepted) {
        (false, _) => Severity::Allowed,
        (true, Some(_)) => Severity::Accepted,
        (true, None) => Severity::Failure,
    }
}
