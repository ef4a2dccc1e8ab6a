//! Reduces a finding to the fewest faults that show it, and measures how often they do.

use std::cell::Cell;

use crate::attempt::{Attempt, Tried};
use crate::claims::{Judgement, Origin, Sighting};
use crate::outcome::{Finding, Outcome, Rate};
use crate::rounds::{Round, WITHOUT_FAULTS};
use crate::space::add_condition;

/// The seeds on which the failure rate of a finding that fails the check is measured.
const SEEDS: u64 = 4;
/// The most seeds on which its last round is tried alone.
const MAX_SEEDS: u64 = 10;
/// The same for a finding that does not fail the check.
const MAX_SEEDS_IF_ALLOWED: u64 = 3;
/// The most earlier rounds that are tried alone, because their records went wrong later.
const MAX_SUSPECTS: usize = 3;
/// The most rounds at the end of a trial that are tried without those before them.
const MAX_ROUNDS: usize = 4;
/// The most faults of a trial that are each left out. With more, a change of timing would make innocent ones look guilty.
pub(crate) const MAX_BLAMED: usize = 2;

/// Returns the finding with a minimal trial. One that does not fail the check usually takes only one further trial.
/// `run` runs a trial, hurried or not, and records it, so that a fault which fails alone is blamed.
pub(crate) fn reduce(
    finding: &Finding,
    outcome: &Outcome,
    run: impl Fn(&Attempt, bool) -> Vec<Tried>,
) -> Finding {
    if finding.claim.is_none() || finding.find.is_none() {
        return finding.clone();
    }
    let is_required = outcome.is_required(finding);
    let reduction =
        Reduction { finding, outcome, run: &run, is_required, needs_patience: Cell::new(false) };
    let suspects = finding.blame.suspects.iter();
    let suspects = suspects.filter(|suspect| !finding.blame.explains(&suspect.round().kinds()));
    let guilty = suspects.take(MAX_SUSPECTS).filter_map(|suspect| reduction.example(suspect));
    let guilty = Vec::from_iter(guilty);
    let found = guilty.first().filter(|_| !finding.attempt.is_isolated()).unwrap_or(finding);
    reduction.fewest_faults(reduction.fewest_rounds(found))
}

struct Reduction<'r> {
    finding: &'r Finding,
    outcome: &'r Outcome,
    run: &'r dyn Fn(&Attempt, bool) -> Vec<Tried>,
    is_required: bool,
    /// A program with a long timer has no verdict if its trial waits less. That must not count as a seed that passes.
    needs_patience: Cell<bool>,
}

impl Reduction<'_> {
    /// Tries the last round of an example alone, and otherwise other parts of its trial.
    fn fewest_rounds(&self, found: &Finding) -> Finding {
        let Finding { attempt, later, .. } = found;
        let last = |rounds: usize, seed| Attempt {
            rounds: attempt.rounds[attempt.rounds.len() - rounds..].to_vec(),
            seed,
            ..attempt.clone()
        };
        let (least, enough, most) =
            if self.measures_rate() { (SEEDS, 2, MAX_SEEDS) } else { (1, 1, MAX_SEEDS_IF_ALLOWED) };
        let (mut rate, mut example) = (Rate::default(), None);
        // A warm-up depends on the rounds that were to follow it, for example in its number of members.
        let is_alone =
            attempt.rounds.len() == 1 && (later.is_empty() || !attempt.round().faults.is_empty());
        while rate.trials < least
            || ((rate.failures < enough || example.is_none()) && rate.trials < most)
        {
            let alone = last(1, attempt.seed.wrapping_add(rate.trials));
            let again = if rate.trials == 0 && is_alone {
                Some(found.clone())
            } else {
                self.repeat(&alone, !self.is_required || rate.failures > 0)
            };
            rate.trials += 1;
            // Its file fails for any cause, so all count for the rate.
            rate.failures += u64::from(again.is_some());
            example = example.or(again.filter(|again| self.is_example(again)));
        }
        if let Some(example) = example {
            return Finding { rate, ..example };
        }
        // Another round has caused it, or it needs what earlier ones have left behind. Only the whole trial is known to fail.
        let mut whole = found.clone();
        whole.attempt.rounds.extend(later.clone());
        let others = later.iter().chain(attempt.rounds.iter().rev().nth(1));
        let alone = others.map(|round| Attempt { rounds: vec![round.clone()], ..attempt.clone() });
        let longer =
            (2..attempt.rounds.len().min(MAX_ROUNDS + 1)).filter(|rounds| rounds.is_power_of_two());
        let parts = alone.chain(longer.map(|rounds| last(rounds, attempt.seed)));
        let part = parts.filter(|_| self.is_required).find_map(|part| self.example(&part));
        self.with_rate(part.unwrap_or(whole))
    }

    /// Leaves out each fault of an example in turn, and blames those without which the violation goes away. In a trial with
    /// many, it does so only in the round that had the record.
    fn fewest_faults(&self, mut best: Finding) -> Finding {
        if !self.measures_rate() && is_like_reference(&best.attempt) {
            return best;
        }
        let (faults, Origin { round, age }) = (best.attempt.injections().count(), best.origin);
        let rounds =
            if faults > MAX_BLAMED { round..round + 1 } else { 0..best.attempt.rounds.len() };
        for round in rounds.clone().rev() {
            for fault in (0..best.attempt.rounds[round].faults.len()).rev() {
                // A fault that only lets time pass is not the cause, so the trial lasts as long without it.
                let mut control = best.attempt.waiting(age);
                control.rounds[round] = control.rounds[round].without(fault);
                best = self.example(&control).unwrap_or(best);
            }
        }
        let needed = Vec::from_iter(best.attempt.rounds[rounds].iter().flat_map(Round::kinds));
        let left = best.attempt.injections().count();
        if !needed.is_empty() || left == 0 {
            add_condition(&mut best.blame.under, needed);
        }
        if left < faults { self.with_rate(best) } else { best }
    }

    /// With `--fail-fast`, the first seed that shows a finding suffices.
    fn measures_rate(&self) -> bool {
        self.is_required && !self.outcome.options.fails_fast
    }

    /// Measures the failure rate of an example, unless its trial is long.
    fn with_rate(&self, example: Finding) -> Finding {
        let is_small = example.attempt.injections().count() <= MAX_BLAMED;
        let trials = if self.measures_rate() && is_small { SEEDS } else { 1 };
        let others = (1..trials).filter_map(|index| {
            let seed = example.attempt.seed.wrapping_add(index);
            self.repeat(&Attempt { seed, ..example.attempt.clone() }, true)
        });
        Finding { rate: Rate { failures: 1 + others.count() as u64, trials }, ..example }
    }

    /// Runs a trial with its whole idle timeout, and returns the finding as that shows it.
    fn example(&self, attempt: &Attempt) -> Option<Finding> {
        self.repeat(attempt, false).filter(|again| self.is_example(again))
    }

    /// The title of the finding has been announced, and names its file.
    fn is_example(&self, again: &Finding) -> bool {
        self.outcome.stable_title(again) == self.outcome.stable_title(self.finding)
    }

    /// Runs a trial, and returns a violation of the finding's claim.
    fn repeat(&self, attempt: &Attempt, is_hurried: bool) -> Option<Finding> {
        let is_hurried = is_hurried && !self.needs_patience.get();
        let rounds = (self.run)(attempt, is_hurried);
        let again = shown_by(self.finding, attempt, &rounds);
        if again.is_none()
            && is_hurried
            && self.is_required
            && rounds.iter().any(Tried::is_undecided)
        {
            self.needs_patience.set(true);
            return self.repeat(attempt, false);
        }
        again
    }
}

/// True if the reference has had the input of this trial without its one brief fault.
fn is_like_reference(attempt: &Attempt) -> bool {
    matches!(&attempt.rounds[..], [round]
        if round.faults.len() == 1 && WITHOUT_FAULTS.contains(&round.load) && !round.is_long())
        && attempt.wait.is_none()
}

/// Returns the finding as the rounds of another trial show it; `None` if those do not violate its claim.
fn shown_by(finding: &Finding, attempt: &Attempt, rounds: &[Tried]) -> Option<Finding> {
    rounds.iter().find_map(|tried| {
        let Judgement::Violated(sightings) = tried.judgements.get(finding.claim_in_trial?)? else {
            return None;
        };
        let Sighting { find, advice, origin } = sightings
            .iter()
            .find(|seen| Some(&seen.find.anomaly) == finding.anomaly())
            .or(sightings.first().filter(|_| finding.accepted.is_none()))?
            .clone();
        Some(Finding {
            find: Some(find),
            advice,
            origin,
            attempt: attempt.clone(),
            ..finding.clone()
        })
    })
}
