//! The result of a check: the trials counted by claim, and the violations grouped by cause.

use std::{cmp::Reverse, sync::Arc};

use retrial_history::BaselineSetup;
use retrial_hunt::{Anomaly, Find};
use retrial_plan::Plan;
use retrial_report::Notices;
use retrial_types::SortedMap;
use serde::Serialize;

use crate::attempt::{Options, Remarks, Tried};
use crate::claims::{Claim, Judgement, Symptom};
use crate::faults::Fault;
use crate::points::Point;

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

/// How many faults, or pairs of faults, there are and were tried.
#[derive(Clone, Copy, Default, Debug, Serialize)]
pub(crate) struct Coverage {
    pub planned: usize,
    pub tried: usize,
}

/// The results of one claim over all trials.
#[derive(Debug)]
pub(crate) struct Tally {
    pub claim: Claim,
    /// The number of trials in which it held.
    pub held: usize,
    /// The number of trials that had nothing to check.
    pub unchecked: usize,
    /// Why the first of those had nothing.
    pub vacuous: Option<String>,
    /// The worst result of a claim that has no findings of its own.
    worst: Status,
}

/// The trials in which one claim was violated for one cause, or could not be judged.
#[derive(Debug)]
pub struct Finding {
    /// An index into the tallies; `None` for a bug in the simulation.
    pub(crate) claim: Option<usize>,
    /// What the first of these trials shows; `None` if its verdict is unknown.
    pub(crate) find: Option<Find>,
    /// The remedy, or why the verdict is unknown.
    pub(crate) advice: String,
    pub(crate) trials: usize,
    /// The faults of those trials. A pair is listed only if neither of its faults suffices.
    pub(crate) under: Vec<Vec<Fault>>,
    /// The faults of the first trial, each with the label of its point.
    pub(crate) first: Vec<(Fault, String)>,
    /// The plan of the first trial, which expects only that the claim holds.
    pub plan: Arc<Plan>,
}

/// The result of a check.
#[derive(Debug)]
pub struct Outcome {
    pub(crate) tallies: Vec<Tally>,
    /// Those that fail the check first, then the worst first, and otherwise in the order in which they were found.
    pub findings: Vec<Finding>,
    /// The labels of the points.
    pub(crate) points: Vec<String>,
    pub(crate) singles: Coverage,
    pub(crate) pairs: Coverage,
    /// The number of trials in which a fault could not be injected.
    pub(crate) missed: usize,
    /// The faults that were injected at least once.
    pub(crate) faults: Vec<Fault>,
    pub(crate) options: Options,
    /// By group.
    pub(crate) baselines: SortedMap<String, Arc<BaselineSetup>>,
    pub(crate) remarks: Remarks,
    /// Why the check cannot pass whatever its trials show, each with the remedy.
    pub(crate) doubts: Vec<String>,
    /// What may have made the trials differ from a real run.
    pub notices: Notices,
}

impl Finding {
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
    pub(crate) fn new(
        claims: &[Claim],
        points: &[Point],
        singles: usize,
        options: &Options,
    ) -> Self {
        let tallies = claims.iter().map(|claim| Tally {
            claim: claim.clone(),
            held: 0,
            unchecked: 0,
            vacuous: None,
            worst: Status::NotChecked,
        });
        Outcome {
            tallies: tallies.collect(),
            findings: Vec::new(),
            points: points.iter().map(|point| point.label.clone()).collect(),
            singles: Coverage { planned: singles, tried: 0 },
            pairs: Coverage::default(),
            missed: 0,
            baselines: SortedMap::new(),
            remarks: Remarks::new(),
            doubts: Vec::new(),
            faults: Vec::new(),
            options: options.clone(),
            notices: Notices::default(),
        }
    }

    /// Adds a trial. The reference must come first, and all single faults before the pairs.
    pub(crate) fn add(&mut self, mut tried: Tried) {
        if tried.has_fired {
            match &tried.attempt[..] {
                [] => {}
                [only] => {
                    self.singles.tried += 1;
                    self.faults.push(only.fault);
                    self.faults.dedup();
                }
                _ => self.pairs.tried += 1,
            }
        } else {
            self.missed += 1;
        }
        self.notices.merge(std::mem::take(&mut tried.notices));
        for (output, remark) in std::mem::take(&mut tried.remarks) {
            let known = self.remarks.entry(output).or_insert_with(|| remark.clone());
            *known = remark.max(known.clone());
        }
        if let Some(bug) = tried.bug.take() {
            let advice = "This is a bug in Retrial, not in your program. Report it with this file.";
            self.add_finding(&tried, None, Some(bug), advice.to_owned());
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
                Judgement::Unknown(reason) => self.add_finding(&tried, Some(index), None, reason),
                Judgement::Violated(finds) => {
                    for (find, advice) in finds {
                        self.add_finding(&tried, Some(index), Some(find), advice);
                    }
                }
            }
        }
    }

    fn add_finding(
        &mut self,
        tried: &Tried,
        claim: Option<usize>,
        find: Option<Find>,
        advice: String,
    ) {
        let faults: Vec<Fault> = tried.attempt.iter().map(|injection| injection.fault).collect();
        let anomaly = find.as_ref().map(|find| &find.anomaly);
        if let Some(known) =
            self.findings.iter_mut().find(|it| it.claim == claim && it.anomaly() == anomaly)
        {
            known.trials += 1;
            add_condition(&mut known.under, faults);
            return;
        }
        let mut plan = Plan::clone(&tried.plan);
        plan.expectations =
            claim.map(|it| self.tallies[it].claim.expectation.clone()).into_iter().collect();
        let first = tried.attempt.iter().map(|it| (it.fault, it.point.clone())).collect();
        let under = vec![faults];
        self.findings.push(Finding {
            claim,
            find,
            advice,
            trials: 1,
            under,
            first,
            plan: Arc::new(plan),
        });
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
        // Only one shard sends the malformed record.
        let is_elsewhere = |symptom| symptom == Symptom::Blocked && self.options.shard.count > 1;
        let mut required = self
            .tallies
            .iter()
            .filter(|it| it.claim.is_required && !is_elsewhere(it.claim.symptom));
        let is_complete = required.all(|tally| is_checked(tally.claim.symptom));
        let least =
            if self.singles.tried > 0 && is_complete { Status::Holds } else { Status::NotChecked };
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
