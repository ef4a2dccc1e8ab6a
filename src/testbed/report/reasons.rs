//! Groups the seeds of a sweep by result: violations by cause, unknown verdicts by reason, and guarantees that hold.

use indexmap::IndexMap;
use retrial_types::{SortedMap, SortedSet};
use retrial_verdicts::{ExpectationResult, Trial, TrialEnd, Verdict, Violation};

use super::selection::{Report, ReportedVerdict, names};
use super::{advice::advice, text, verdicts};

/// The severity of a reason; the most severe sorts first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Severity {
    /// Simulated code panicked, an invariant was violated, or the set-up failed.
    Bug,
    NoProgress,
    /// A guarantee is violated.
    Violated,
    /// Something else is not as expected, a step never fired, or the trial has a problem.
    Unexpected,
    /// A guarantee's verdict is unknown.
    Unknown,
    Holds,
}

/// The trials that share a reason.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct SeedGroup {
    /// `acked-records-survive shop (unclean-election)`
    pub reason: String,
    /// The result of the smallest seed, if it adds detail to the reason.
    pub first: String,
    /// For a violation: what to change.
    pub advice: Option<String>,
    /// For a guarantee that holds: the seeds on which a fault hit its work.
    pub hit: SortedSet<u64>,
    seeds: SortedSet<u64>,
}

/// Reasons by severity and text. Digits are removed from the key, because seeds that fail for the same reason differ in
/// times and offsets.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Reasons(SortedMap<(Severity, String), SeedGroup>);

impl Reasons {
    /// Adds a failed trial with all of its reasons.
    pub(crate) fn add(&mut self, trial: &Trial) {
        let seed = trial.seed;
        let severity = match &trial.end {
            TrialEnd::NoProgress { .. } => Severity::NoProgress,
            _ => Severity::Bug,
        };
        if let Some(end) = verdicts::end(trial) {
            let output = match &trial.end {
                TrialEnd::SetupFailed { output, .. } => output.join(" / "),
                _ => String::new(),
            };
            self.add_seed(severity, end, seed, output);
        }
        for judgement in trial.unmet() {
            self.add_judgement(trial, judgement);
        }
        for unfired in &trial.unfired {
            let step = trial.plan.steps[unfired.step].name(unfired.step);
            let name = format!("step {step} never fired");
            self.add_seed(Severity::Unexpected, name, seed, unfired.progress.clone());
        }
        for problem in &trial.problems {
            self.add_seed(Severity::Unexpected, problem.what.clone(), seed, problem.remedy.clone());
        }
    }

    fn add_judgement(&mut self, trial: &Trial, judgement: &ExpectationResult) {
        let (what, of) = text::subject(&trial.plan.expectations[judgement.expectation]);
        let outcome = verdicts::outcome(trial, judgement);
        if let Some(Verdict::Violated { violations, .. }) = &judgement.verdict {
            self.add_violations(&format!("{what} {of}"), violations, trial, &outcome);
        } else if trial.end == TrialEnd::Finished {
            // If the trial ended early, that is the reason, and it has been recorded.
            self.add_seed(Severity::Unexpected, format!("{what} {of}"), trial.seed, outcome);
        }
    }

    /// Adds the verdicts of a trial. The violations that fail it are left to [`Reasons::add`].
    pub(crate) fn add_verdicts(&mut self, report: &Report) {
        let trial = &report.trial;
        let mut unknown: IndexMap<&str, Vec<&ReportedVerdict>> = IndexMap::new();
        for entry in report.entries.iter().filter(|entry| entry.is_prominent()) {
            let what = format!("{} {}", entry.guarantee, entry.of);
            let judgement = entry.expectation_result(trial);
            let mark = if judgement.is_some_and(|it| it.met) { " [expected]" } else { "" };
            match &entry.verdict {
                Verdict::Unknown { .. } => unknown.entry(&entry.actual).or_default().push(entry),
                Verdict::Holds { under, .. } => {
                    let name = format!("{what} holds{mark}");
                    let seen = self.insert(
                        (Severity::Holds, name.clone()),
                        trial.seed,
                        name,
                        entry.actual.clone(),
                    );
                    seen.hit.extend((!under.survived.is_empty()).then_some(trial.seed));
                }
                Verdict::Violated { .. } if trial.unmet().any(|it| Some(it) == judgement) => {}
                Verdict::Violated { violations, .. } => {
                    self.add_violations(&format!("{what}{mark}"), violations, trial, &entry.actual);
                }
            }
        }
        for (reason, entries) in unknown {
            let name = format!("unknown: {}", names(entries));
            // Quoted lines differ from seed to seed.
            let unquoted: String = reason.split('`').step_by(2).collect();
            let key = (Severity::Unknown, format!("{name} {}", without_digits(&unquoted)));
            self.insert(key, trial.seed, name, reason.to_owned());
        }
    }

    /// Adds the violations of a guarantee, by cause.
    fn add_violations(&mut self, what: &str, violations: &[Violation], trial: &Trial, says: &str) {
        for (cause, same) in verdicts::by_cause(violations) {
            let name = format!("{what} ({cause})");
            let seen =
                self.insert((Severity::Violated, name.clone()), trial.seed, name, says.to_owned());
            if seen.seed() == trial.seed {
                seen.advice = advice(trial, same[0]);
            }
        }
    }

    fn add_seed(&mut self, severity: Severity, reason: String, seed: u64, first: String) {
        self.insert((severity, without_digits(&reason)), seed, reason, first);
    }

    /// Adds the seed under this key, and keeps the texts of the smallest seed.
    fn insert(
        &mut self,
        key: (Severity, String),
        seed: u64,
        reason: String,
        first: String,
    ) -> &mut SeedGroup {
        let seen = self.0.entry(key).or_default();
        if seen.seeds.first().is_none_or(|first| seed < *first) {
            seen.reason = reason;
            seen.first = first;
        }
        seen.seeds.insert(seed);
        seen
    }

    /// Returns the reasons: the worst first, and of equal ones the most frequent.
    pub(crate) fn worst_first(&self) -> Vec<(Severity, &SeedGroup)> {
        let mut all: Vec<_> = self.0.iter().collect();
        all.sort_by_key(|((severity, _), seen)| (*severity, std::cmp::Reverse(seen.seeds.len())));
        all.into_iter().map(|((severity, _), seen)| (*severity, seen)).collect()
    }
}

fn without_digits(text: &str) -> String {
    text.replace(|letter: char| letter.is_ascii_digit(), "")
}

impl SeedGroup {
    /// Returns the smallest seed.
    pub(crate) fn seed(&self) -> u64 {
        self.seeds.first().copied().unwrap_or_default()
    }

    /// Returns `a fault hit its work in 3 of 20 trials`.
    pub(crate) fn hits(&self) -> String {
        let trials = text::count(self.seeds.len(), "trial");
        format!("a fault hit its work in {} of {trials}", text::thousands(self.hit.len()))
    }

    /// Returns all seeds: `seed 7`, `5 seeds: 1..=3, 9, 12`.
    pub(crate) fn list(&self) -> String {
        let mut runs: Vec<(u64, u64)> = Vec::new();
        for &seed in &self.seeds {
            match runs.last_mut() {
                Some((_, last)) if last.checked_add(1) == Some(seed) => *last = seed,
                _ => runs.push((seed, seed)),
            }
        }
        let runs = runs.into_iter().map(|(first, last)| match last - first {
            0 => first.to_string(),
            1 => format!("{first}, {last}"),
            _ => format!("{first}..={last}"),
        });
        let runs: Vec<String> = runs.collect();
        match self.seeds.len() {
            1 => format!("seed {}", runs[0]),
            count => format!("{} seeds: {}", text::thousands(count), runs.join(", ")),
        }
    }
}
