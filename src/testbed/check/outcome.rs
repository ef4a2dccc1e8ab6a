//! The result of a check: the trials counted by claim, and the violations grouped by cause.

use std::{cmp::Reverse, sync::Arc};

use retrial_history::BaselineSetup;
use retrial_hunt::{Anomaly, Find};
use retrial_plan::{Expectation, Guarantee, Plan};
use retrial_report::Notices;
use retrial_types::{SortedMap, SortedSet};
use serde::Serialize;

use crate::attempt::{Attempt, Tried};
use crate::claims::{Claim, Judgement, Symptom};
use crate::coverage::Coverage;
use crate::options::Options;
use crate::outputs::{Remark, Remarks, rejection};
use crate::reference::Reference;
use crate::rounds::{Round, plan_of};
use crate::space::Fault;

/// The result of a claim, or of a whole check. A later one is worse.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    /// No trial had anything to check.
    NotChecked,
    /// It held in every trial.
    Holds,
    /// It was never violated, but some trials could not be judged.
    Unknown,
    /// A trial violated it.
    Violated,
    /// A trial ended with a bug in the simulation.
    Crashed,
}

/// On how many seeds the trial of a finding was run, and on how many it failed.
#[derive(Clone, Copy, Default, Debug, Serialize)]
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
#[derive(Debug)]
pub(crate) struct Tally {
    pub claim: Claim,
    /// The number of rounds in which it held.
    pub held: usize,
    /// The number of rounds that had nothing to check.
    pub unchecked: usize,
    /// Why the first of those had nothing.
    pub vacuous: Option<String>,
    /// The worst result of a claim that has no findings of its own.
    worst: Status,
}

/// The rounds in which one claim was violated for one cause, or could not be judged.
#[derive(Clone, Debug)]
pub struct Finding {
    /// An index into the tallies; `None` for a bug in the simulation.
    pub(crate) claim: Option<usize>,
    /// What its trial shows; `None` if its verdict is unknown.
    pub(crate) find: Option<Find>,
    /// The remedy if one is known, or why the verdict is unknown.
    pub(crate) advice: Option<String>,
    pub(crate) rounds: usize,
    /// The faults of those rounds. A pair is listed only if neither of its faults suffices.
    pub(crate) under: Vec<Vec<Fault>>,
    /// A trial that shows it in its last round.
    pub(crate) attempt: Attempt,
    /// The rounds that followed, in case the violation was put down to the wrong one.
    pub(crate) later: Vec<Round>,
    pub(crate) rate: Rate,
}

/// The result of a check.
#[derive(Debug)]
pub struct Outcome {
    pub(crate) tallies: Vec<Tally>,
    /// Those that fail the check first, then the worst first, and otherwise in the order in which they were found.
    pub findings: Vec<Finding>,
    pub(crate) coverage: Coverage,
    pub(crate) options: Options,
    /// By group.
    pub(crate) baselines: SortedMap<String, Arc<BaselineSetup>>,
    pub(crate) remarks: Remarks,
    /// The faults after which a member of each group exited as if it had finished.
    pub(crate) exits: SortedMap<String, SortedSet<Fault>>,
    /// Why the check cannot pass whatever its trials show, each with the remedy.
    pub(crate) doubts: Vec<String>,
    /// What may have made the trials differ from a real run.
    pub notices: Notices,
    /// What discovery took from where.
    pub(crate) sources: Vec<String>,
}

impl Finding {
    /// Returns the plan of its trial, which expects only that the claim holds, on enough seeds to fail again.
    pub fn plan(&self) -> Plan {
        let Attempt { stage, rounds, seed } = &self.attempt;
        let mut plan = plan_of(stage, rounds, false);
        plan.expectations =
            Vec::from_iter(self.claim.map(|it| stage.claims[it].expectation.clone()));
        // The lag of a group that does not commit would remain after the fix.
        if let Some(Claim {
            symptom: Symptom::Stall | Symptom::Blocked | Symptom::BlockedByNull,
            of,
            ..
        }) = self.claim.map(|it| &stage.claims[it])
            && stage.uncommitted.contains(of)
        {
            plan.expectations = [Guarantee::EffectAtLeastOnce, Guarantee::KeepsWorking]
                .map(|it| Expectation::holds(it, of))
                .into();
        }
        (plan.run.seed, plan.run.trials) = (*seed, Some(self.rate.seeds()));
        plan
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
    pub fn add_discovery(&mut self, found: crate::discover::Discovered) {
        self.sources = found.notes;
        self.doubts.extend(found.doubt);
        self.coverage.gaps.splice(..0, found.gaps);
    }

    pub(crate) fn new(reference: &Reference, singles: &[Round], options: &Options) -> Self {
        let Reference { stage, points, silent, unpaced, .. } = reference;
        let tallies = stage.claims.iter().map(|claim| Tally {
            claim: claim.clone(),
            held: 0,
            unchecked: 0,
            vacuous: None,
            worst: Status::NotChecked,
        });
        let mut coverage = Coverage {
            points: points.iter().map(ToString::to_string).collect(),
            ..Coverage::default()
        };
        singles
            .iter()
            .filter_map(Round::fault)
            .for_each(|it| coverage.faults.entry(it).or_default().planned += 1);
        coverage.add_input(stage, *unpaced);
        Outcome {
            sources: Vec::new(),
            tallies: tallies.collect(),
            findings: Vec::new(),
            coverage,
            exits: SortedMap::new(),
            baselines: stage
                .baselines()
                .map(|(name, it)| (name.to_string(), Arc::clone(it)))
                .collect(),
            remarks: silent
                .iter()
                .map(|it| ((String::new(), it.clone()), Remark::BestEffort("it never responded")))
                .collect(),
            doubts: stage
                .baselines()
                .filter_map(|(name, it)| rejection(&stage.plan, name, it))
                .collect(),
            options: options.clone(),
            notices: Notices::default(),
        }
    }

    /// Adds a round. Those without faults must come first, and all single faults before the pairs.
    pub(crate) fn add(&mut self, mut tried: Tried) {
        let attempt = &tried.attempt;
        let finding = |claim, find, advice| {
            let under = vec![attempt.round().faults.iter().map(|it| it.fault).collect()];
            Finding {
                claim,
                find,
                advice,
                rounds: 1,
                under,
                attempt: attempt.clone(),
                later: tried.later.clone(),
                rate: Rate { failures: 1, trials: 1 },
            }
        };
        self.coverage
            .seconds
            .extend(attempt.round().faults.get(1).filter(|_| tried.has_fired).map(|it| it.fault));
        for (group, fault) in
            tried.exited.iter().filter_map(|it| Some((it, attempt.round().fault()?)))
        {
            self.exits.entry(group.clone()).or_default().insert(fault);
        }
        self.notices.merge(std::mem::take(&mut tried.notices));
        for (output, remark) in std::mem::take(&mut tried.remarks) {
            let known = self.remarks.entry(output).or_insert_with(|| remark.clone());
            *known = remark.max(known.clone());
        }
        if let Some(bug) = tried.bug.take() {
            let advice = "This is a bug in Retrial, not in your program. Report it with this file.";
            self.add_finding(finding(None, Some(bug), Some(advice.to_owned())));
        }
        for (index, judgement) in std::mem::take(&mut tried.judgements).into_iter().enumerate() {
            match judgement {
                Judgement::Holds => self.tallies[index].held += usize::from(tried.has_fired),
                Judgement::Vacuous(reason) => {
                    self.tallies[index].unchecked += usize::from(tried.has_fired);
                    self.tallies[index].vacuous.get_or_insert(reason);
                }
                Judgement::Skipped => {}
                other if self.tallies[index].claim.is_detail() => {
                    let status = if matches!(other, Judgement::Unknown(_)) {
                        Status::Unknown
                    } else {
                        Status::Violated
                    };
                    self.tallies[index].worst = status.max(self.tallies[index].worst);
                }
                Judgement::Unknown(reason) => {
                    self.add_finding(finding(Some(index), None, Some(reason)))
                }
                Judgement::Violated(finds) => {
                    let causes =
                        if self.tallies[index].claim.is_required || !attempt.stage.plan.run.paced {
                            finds.len()
                        } else {
                            1
                        };
                    for (find, advice) in finds.into_iter().take(causes) {
                        self.add_finding(finding(Some(index), Some(find), advice));
                    }
                }
            }
        }
    }

    /// Each cause that fails the check needs a fix and so a finding of its own. An allowed violation gets only one example,
    /// if each would cost a further trial to reduce.
    pub(crate) fn add_finding(&mut self, new: Finding) {
        let is_by_cause = self.is_required(&new) || !new.attempt.stage.plan.run.paced;
        let is_same = |it: &&mut Finding| {
            (it.claim, it.status()) == (new.claim, new.status())
                && (!is_by_cause || it.anomaly() == new.anomaly())
        };
        if let Some(known) = self.findings.iter_mut().find(is_same) {
            known.rounds += new.rounds;
            return new.under.into_iter().for_each(|it| add_condition(&mut known.under, it));
        }
        self.findings.push(new);
        let mut findings = std::mem::take(&mut self.findings);
        findings.sort_by_key(|finding| Reverse((self.is_required(finding), finding.status())));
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
        finding.claim.is_none_or(|claim| self.tallies[claim].claim.is_required)
    }

    /// Returns the worst result among the required claims. Only [`Status::Holds`] passes.
    pub fn status(&self) -> Status {
        // A symptom that is forbidden must have been looked for, in at least one of the programs.
        let is_checked = |symptom| {
            let mut claims = self.tallies.iter().enumerate();
            claims.any(|(index, it)| {
                it.claim.symptom == symptom && self.status_of(index) != Status::NotChecked
            })
        };
        // Only one shard sends the malformed record, and a trial with a fixed end is never quiescent.
        let is_elsewhere = |symptom| {
            matches!(symptom, Symptom::Hang | Symptom::BlockedByNull)
                || (symptom == Symptom::Blocked
                    && (self.options.shard.count > 1 || !self.options.allows(Fault::Malformed)))
        };
        let mut required = self
            .tallies
            .iter()
            .filter(|it| it.claim.is_required && !is_elsewhere(it.claim.symptom));
        let is_complete = required.all(|tally| is_checked(tally.claim.symptom));
        let least = if self.coverage.singles().tried > 0 && is_complete {
            Status::Holds
        } else {
            Status::NotChecked
        };
        let least = if self.doubts.is_empty() { least } else { Status::Unknown };
        let failures = self.findings.iter().filter(|finding| self.is_required(finding));
        failures.map(Finding::status).fold(least, Status::max)
    }
}

/// Adds these faults to a list of conditions, unless a part of them is listed already.
pub(crate) fn add_condition(conditions: &mut Vec<Vec<Fault>>, faults: Vec<Fault>) {
    let suffices = |known: &Vec<Fault>| {
        known.len() <= faults.len() && known.iter().all(|it| faults.contains(it))
    };
    if !conditions.iter().any(suffices) {
        conditions.push(faults);
    }
}
