//! Reduces a finding to the fewest rounds that show it, and measures how often they do.

use std::cell::Cell;

use crate::attempt::{Attempt, Tried};
use crate::claims::Judgement;
use crate::outcome::{Finding, Rate};

/// The seeds on which the failure rate of a finding that fails the check is measured.
const SEEDS: u64 = 4;
/// The most seeds on which its last round is tried alone.
const MAX_SEEDS: u64 = 10;

/// Returns the finding with a minimal trial. One that does not fail the check is worth only one further trial.
pub(crate) fn reduce(finding: &Finding, is_required: bool) -> Finding {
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
        let rounds = attempt.run(is_hurried);
        let again = shown_by(finding, &attempt, &rounds);
        if again.is_none() && is_hurried && is_required && rounds.iter().any(Tried::is_undecided) {
            needs_patience.set(true);
            return shown_by(finding, &attempt, &attempt.run(false));
        }
        again
    };
    let mut rate = Rate::default();
    while rate.trials < least || (rate.failures < 2 && rate.trials < most) {
        let alone = last(1, found.seed.wrapping_add(rate.trials));
        let is_known = rate.trials == 0 && found.rounds.len() == 1;
        let again = if is_known {
            Some(finding.clone())
        } else {
            repeat(alone, !is_required || rate.failures > 0)
        };
        rate.trials += 1;
        rate.failures += u64::from(again.is_some());
        best = again.filter(|_| rate.failures == 1).unwrap_or(best);
    }
    if rate.failures == 0 {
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
            .find_map(|it| repeat(it, false))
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
        let Judgement::Violated(finds) = tried.judgements.get(finding.claim?)? else { return None };
        let (find, advice) = finds
            .iter()
            .find(|it| Some(&it.0.anomaly) == finding.anomaly())
            .or(finds.first().filter(|_| finding.accepted.is_none()))?
            .clone();
        Some(Finding { find: Some(find), advice, attempt: attempt.clone(), ..finding.clone() })
    })
}
