//! Aggregates the results of one variant of a scenario over its seeds.
//!
//! A [`Tally`] is the one result from which every front end takes whether a run has passed, and why not. It does not depend on the order in which trials are added.

use std::{sync::Arc, time::Duration};

use retrial_plan::{Plan, Tolerance};
use retrial_types::SortedMap;
use retrial_verdicts::{FaultImpact, Problem, Trial, TrialEnd};

use super::reasons::{Reasons, SeedGroup, Severity};
use super::{Charset, Layout, Notices, text, verdicts};
use super::{selection::Report, situations::Situations};

const AIM_FAULTS: &str = "Inject them while records are in progress, with `when` or with `chaos` without a window. If they are \
    meant to find the clients idle, set `run.faults-may-miss = true`.";

/// A trial that failed, and the reasons.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Failure {
    pub seed: u64,
    pub digest: String,
    /// One line per reason, starting with `✗`.
    pub lines: Vec<String>,
}

/// The result of an expectation over the seeds.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Count {
    pub met: usize,
    /// The smallest seed that did not meet it, and its result.
    pub unmet: Option<(u64, String)>,
}

/// Two runs of one seed that differ.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Difference {
    pub seed: u64,
    pub digests: (String, String),
}

/// The results of one scenario and variant over all seeds so far.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Tally {
    pub name: String,
    pub variant: Option<String>,
    pub(super) plan: Arc<Plan>,
    /// True if the run only shows what happens, and so needs no expectations; set by the caller.
    pub is_exploratory: bool,
    /// True if a single seed is run in order to look at it. What needs a sweep is then not judged; set by the caller.
    pub is_repetition: bool,
    pub runs: usize,
    /// The smallest and the largest seed.
    pub(super) seeds: Option<(u64, u64)>,
    /// The most that the faults of any trial have done.
    impact: FaultImpact,
    pub(super) situations: Situations,
    /// The number of seeds that failed individually; unmet rates do not count here.
    pub failed: usize,
    pub stuck: usize,
    pub crashed: usize,
    /// Number of seeds that ended with a set-up error.
    pub misconfigured: usize,
    /// The smallest failing seed.
    pub first_failure: Option<Failure>,
    /// The smallest seed whose report shows why the tally fails, and its verdicts with their evidence.
    pub(super) evidence: Option<(u64, String)>,
    counts: SortedMap<usize, Count>,
    /// Why seeds failed.
    reasons: Reasons,
    /// The verdicts of the reports that were added.
    found: Reasons,
    /// Number of unknown verdicts among these.
    pub(super) unknown: usize,
    pub difference: Option<Difference>,
    /// The limits of the simulation that any seed met.
    pub notices: Notices,
    pub virtual_time: Duration,
    /// The wall-clock time of its runs; set by the caller.
    pub wall: Duration,
}

impl Tally {
    /// Makes the report of one trial that of the whole run, which may fail although this trial has passed.
    pub fn conclude(&self, report: &mut Report) {
        let mut problems = if self.failed == 0 { self.problems() } else { Vec::new() };
        problems.extend(self.difference.iter().map(|difference| Problem {
            what: format!("not deterministic: two runs of seed {} differ", difference.seed),
            remedy: String::new(),
        }));
        let seeds = self.seeds.filter(|_| !problems.is_empty());
        report.of_sweep = seeds.map(|(first, last)| (first..=last, problems));
    }

    /// Returns a tally without runs.
    pub fn new(plan: Arc<Plan>, variant: Option<String>) -> Self {
        Tally {
            name: plan.name.clone(),
            variant,
            is_repetition: false,
            runs: 0,
            seeds: None,
            impact: FaultImpact::NoFaults,
            situations: Situations::default(),
            failed: 0,
            stuck: 0,
            crashed: 0,
            misconfigured: 0,
            is_exploratory: false,
            first_failure: None,
            evidence: None,
            counts: (0..plan.expectations.len()).map(|index| (index, Count::default())).collect(),
            reasons: Reasons::default(),
            found: Reasons::default(),
            unknown: 0,
            difference: None,
            notices: Notices::default(),
            virtual_time: Duration::ZERO,
            wall: Duration::ZERO,
            plan,
        }
    }

    /// Counts a trial by its expectations. The order of trials does not matter.
    pub fn add(&mut self, trial: &Trial) {
        self.runs += 1;
        let (first, last) = self.seeds.unwrap_or((trial.seed, trial.seed));
        self.seeds = Some((first.min(trial.seed), last.max(trial.seed)));
        self.impact = self.impact.max(trial.impact);
        self.situations.add(trial);
        self.notices.merge(Notices::of(trial));
        self.virtual_time += trial.virtual_time;
        match &trial.end {
            TrialEnd::Finished => {}
            TrialEnd::NoProgress { .. } => self.stuck += 1,
            TrialEnd::SetupFailed { .. } => self.misconfigured += 1,
            TrialEnd::Crashed { .. } | TrialEnd::Broken(_) => self.crashed += 1,
        }
        for judgement in &trial.expectation_results {
            let count = self.counts.entry(judgement.expectation).or_default();
            if judgement.met {
                count.met += 1;
            } else if count.unmet.as_ref().is_none_or(|(seed, _)| trial.seed < *seed) {
                count.unmet = Some((trial.seed, verdicts::outcome(trial, judgement)));
            }
        }
        if trial.passed() {
            return;
        }
        self.failed += 1;
        self.reasons.add(trial);
        if self.first_failure.as_ref().is_none_or(|first| trial.seed < first.seed) {
            self.first_failure = Some(failure(trial));
        }
    }

    /// True if the scenario has no expectations, so that no verdict can fail it.
    pub fn expects_nothing(&self) -> bool {
        self.plan.expectations.is_empty()
    }

    /// True if it fails because it is a test that no verdict could fail.
    pub(super) fn lacks_expectations(&self) -> bool {
        self.expects_nothing() && !self.is_exploratory
    }

    /// True if the expectation with this index was met on as many seeds as it requires.
    pub(super) fn is_met(&self, index: usize) -> bool {
        let met = self.counts.get(&index).map_or(0, |it| it.met);
        match self.plan.expectations[index].tolerance() {
            Tolerance::EverySeed => met == self.runs,
            _ if self.is_repetition => true,
            Tolerance::SomeSeed => met > 0,
            Tolerance::Rate(rate) => met as f64 >= rate * self.runs as f64,
        }
    }

    /// True if a trial runs real programs, whose system calls can be compared.
    pub(super) fn has_programs(&self) -> bool {
        self.plan.has_programs()
    }

    /// Counts a trial like [`Tally::add`], and keeps all of its verdicts for the lines of a sweep.
    pub fn add_report(&mut self, report: &Report) {
        self.add(&report.trial);
        self.found.add_verdicts(report);
        self.unknown += report.entries.iter().filter(|entry| entry.is_unknown()).count();
        let seed = report.trial.seed;
        let is_evidence = !report.trial.passed()
            || (self.lacks_expectations() && report.violations().next().is_some());
        if is_evidence && self.evidence.as_ref().is_none_or(|(first, _)| seed < *first) {
            let layout = Layout::new(Layout::DEFAULT_WIDTH, Charset::Unicode);
            self.evidence = Some((seed, verdicts::verdicts(report, &layout)));
        }
    }

    /// Returns the reasons why seeds failed, the worst first, each with its seeds.
    pub(super) fn reasons(&self) -> Vec<(Severity, &SeedGroup)> {
        self.reasons.worst_first()
    }

    /// Returns the verdicts, each with its seeds: violations, unknowns, and those that hold.
    pub(super) fn verdicts(&self) -> Vec<(Severity, &SeedGroup)> {
        self.found.worst_first()
    }

    /// Records that the same seed gave two digests. The smallest such seed is kept.
    pub fn record_difference(&mut self, seed: u64, first: &str, second: &str) {
        self.notices.escapes.insert("two runs of one seed differed".to_owned());
        if self.difference.as_ref().is_none_or(|kept| seed < kept.seed) {
            let digests = (first.to_owned(), second.to_owned());
            self.difference = Some(Difference { seed, digests });
        }
    }

    /// Returns the expectations that need not hold on every seed. Each has a description with its rate, the result of
    /// the first unmet seed if the rate is too low, and whether the rate suffices.
    pub fn rates(&self) -> Vec<(String, String, bool)> {
        let mut rates = Vec::new();
        for (index, count) in &self.counts {
            let expectation = &self.plan.expectations[*index];
            let needed = match expectation.tolerance() {
                Tolerance::EverySeed => continue,
                _ if self.is_repetition => continue,
                Tolerance::SomeSeed => "some seed".to_owned(),
                Tolerance::Rate(rate) => format!("rate >= {rate}"),
            };
            let enough = self.is_met(*index);
            let (what, of) = text::subject(expectation);
            let share = count.met as f64 / self.runs.max(1) as f64;
            let seen =
                format!("{} on {} of {} seeds", text::expected(expectation), count.met, self.runs);
            let text = format!("{what} {of}: {seen}, rate {share:.2} (needed: {needed})");
            let unmet = count.unmet.as_ref().filter(|_| !enough);
            let unmet =
                unmet.map(|(seed, seen)| format!("seed {seed}: {seen}")).unwrap_or_default();
            rates.push((text, unmet, enough));
        }
        rates
    }

    /// True if it is a sweep with faults, of which it is worth saying what they reached.
    pub fn is_sweep_of_faults(&self) -> bool {
        self.runs > 1 && (self.impact != FaultImpact::NoFaults || self.has_chaos())
    }

    /// True if its seeds choose faults.
    pub fn has_chaos(&self) -> bool {
        self.plan.chaos.is_some()
    }

    /// Returns what the trials reached, and what they never did.
    pub fn coverage(&self) -> Vec<String> {
        self.situations.lines(&self.plan)
    }

    /// Returns why the seeds fail together, whatever each of them did: a rate is not met, or no fault has met any work.
    pub fn problems(&self) -> Vec<Problem> {
        let rates = self.rates().into_iter().filter(|(_, _, enough)| !enough);
        let mut all = Vec::from_iter(rates.map(|(what, remedy, _)| Problem { what, remedy }));
        // The rounds of a paced plan aim each fault themselves, and some at a program that is idle.
        let may_miss = self.plan.run.faults_may_miss || self.plan.run.paced;
        if self.runs > 1 && self.failed == 0 && self.impact == FaultImpact::Missed && !may_miss {
            let what = format!("no fault met any work in {}", text::count(self.runs, "trial"));
            all.push(Problem { what, remedy: AIM_FAULTS.to_owned() });
        }
        all
    }

    /// True if there were runs and expectations, no run failed or differed when repeated, and the seeds have no problem together.
    pub fn passed(&self) -> bool {
        self.runs > 0
            && !self.lacks_expectations()
            && self.failed == 0
            && self.difference.is_none()
            && self.problems().is_empty()
    }
}

fn failure(trial: &Trial) -> Failure {
    let mut lines = Vec::new();
    for judgement in trial.unmet() {
        let (what, of) = text::subject(&trial.plan.expectations[judgement.expectation]);
        lines.push(format!("✗ {what}  {of}   {}", verdicts::outcome(trial, judgement)));
    }
    lines.extend(verdicts::other_failures(trial).map(|reason| format!("✗ {reason}")));
    Failure { seed: trial.seed, digest: trial.digest(), lines }
}
