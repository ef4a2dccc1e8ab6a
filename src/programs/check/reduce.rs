//! Reduces a finding to the fewest rounds that show it, and measures how often they do.

use std::cell::Cell;

use crate::attempt::{Attempt, Tried};
use crate::claims::Judgement;
use crate::outcome::{Finding, Outcome, Rate};

/// The seeds on which the failure rate of a finding that fails the check is measured.
const SEEDS: u64 = 4;
/// The most seeds on which its last round is tried alone.
const MAX_SEEDS: u64 = 10;

/// Returns the finding with a minimal trial. One that does not fail the check is worth only one further trial.
/// `run` runs a trial, hurried or not.
pub(crate) fn reduce(
    finding: &Finding,
    outcome: &Outcome,
    run: impl Fn(&Attempt, bool) -> Vec<Tried>,
) -> Finding {
    let is_required = outcome.is_required(finding);
    let (mut best, found) = (finding.clone(), &finding.attempt);
    if finding.claim.is_none() || finding.find.is_none() {
        return best;
    }
    let last = |rounds: usize, seed| Attempt {
        rounds: found.rounds[found.rounds.len() - rounds..].to_vec(),
        seed,
        ..found.clone()
    };
    let (least, most) = if is_required { (SEEDS, MAX_SEEDS) } else { (1, 1) };
    // A program with a long timer has no verdict if its trial waits less. That must not count as a seed that passes.
    let needs_patience = Cell::new(false);
    let repeat = |attempt: Attempt, is_hurried: bool| {
        let is_hurried = is_hurried && !needs_patience.get();
        let rounds = run(&attempt, is_hurried);
        let again = shown_by(finding, &attempt, &rounds);
        if again.is_none() && is_hurried && is_required && rounds.iter().any(Tried::is_undecided) {
            needs_patience.set(true);
            return shown_by(finding, &attempt, &run(&attempt, false));
        }
        again
    };
    // Its file fails for any cause, so all count for the rate. But its title has been announced, and names that file.
    let is_example = |again: &Finding| outcome.stable_title(again) == outcome.stable_title(finding);
    let (mut rate, mut example) = (Rate::default(), None);
    // A warm-up depends on the rounds that were to follow it, for example in its number of members.
    let is_alone =
        found.rounds.len() == 1 && (finding.later.is_empty() || !found.round().faults.is_empty());
    while rate.trials < least || ((rate.failures < 2 || example.is_none()) && rate.trials < most) {
        let alone = last(1, found.seed.wrapping_add(rate.trials));
        let is_known = rate.trials == 0 && is_alone;
        let again = if is_known {
            Some(finding.clone())
        } else {
            repeat(alone, !is_required || rate.failures > 0)
        };
        rate.trials += 1;
        rate.failures += u64::from(again.is_some());
        example = example.or(again.filter(is_example));
    }
    if let Some(example) = example {
        best = example;
    } else {
        // Another round has caused it, or it needs what earlier ones have left behind. Only the whole trial is known to fail.
        best.attempt.rounds.extend(finding.later.clone());
        let others = finding.later.iter().chain(found.rounds.iter().rev().nth(1));
        let alone = others.map(|it| Attempt { rounds: vec![it.clone()], ..found.clone() });
        let longer = (2..found.rounds.len())
            .filter(|it| it.is_power_of_two())
            .map(|it| last(it, found.seed));
        best = alone
            .chain(longer)
            .filter(|_| is_required)
            .find_map(|attempt| repeat(attempt, false).filter(is_example))
            .unwrap_or(best);
        let others = (1..least).filter_map(|it| {
            repeat(Attempt { seed: found.seed.wrapping_add(it), ..best.attempt.clone() }, true)
        });
        rate = Rate { failures: 1 + others.count() as u64, trials: least };
    }
    Finding { rate, ..best }
}

/// Returns the finding as the rounds of another trial show it; `None` if those do not violate its claim.
fn shown_by(finding: &Finding, attempt: &Attempt, rounds: &[Tried]) -> Option<Finding> {
    rounds.iter().find_map(|tried| {
        let Judgement::Violated(finds) = tried.judgements.get(finding.claim_in_trial?)? else {
            return None;
        };
        let (find, advice) = finds
            .iter()
            .find(|it| Some(&it.0.anomaly) == finding.anomaly())
            .or(finds.first().filter(|_| finding.accepted.is_none()))?
            .clone();
        Some(Finding { find: Some(find), advice, attempt: attempt.clone(), ..finding.clone() })
    })
}
