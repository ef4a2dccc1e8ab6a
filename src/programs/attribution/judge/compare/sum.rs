//! The comparison `sum`: a number lies between what was owed and what was delivered (after Jepsen's `counter`).
//!
//! It cannot tell a loss and a duplicate that cancel out from neither.

use std::ops::RangeInclusive;

use super::Duty;

/// What one input adds to a number.
#[derive(Clone, Copy, Debug)]
pub struct Term {
    pub amount: i64,
    pub duty: Duty,
    /// How often it may count again: once for each further delivery.
    pub repetitions: usize,
}

/// How a number relates to its terms.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sum {
    Right,
    /// It is further than what was owed, and no further than what was delivered.
    Repeated,
    /// It lacks some of what was owed.
    Short,
    /// It is further than what was delivered.
    Beyond,
}

/// The law. `difference` is the number of the trial less that of the serial run, in which each term counts once.
pub fn law(difference: i64, terms: &[Term]) -> Sum {
    let range = |with_repetitions: bool| -> RangeInclusive<i128> {
        let bounds = terms.iter().map(|&Term { amount, duty, repetitions }| {
            let further = if with_repetitions { repetitions as i128 } else { 0 };
            let times = match duty {
                Duty::Required => [0, further],
                Duty::Optional => [-1, further],
                Duty::Forbidden => [-1, -1],
            };
            let [one, other] = times.map(|times| times * i128::from(amount));
            [one.min(other), one.max(other)]
        });
        let [least, most] = bounds.fold([0, 0], |sum, term| [sum[0] + term[0], sum[1] + term[1]]);
        least..=most
    };
    let (difference, delivered) = (i128::from(difference), range(true));
    let is_lacking = |term: &Term| {
        term.duty == Duty::Required
            && term.amount != 0
            && (term.amount > 0) == (difference < *delivered.start())
    };
    match () {
        () if range(false).contains(&difference) => Sum::Right,
        () if delivered.contains(&difference) => Sum::Repeated,
        () if terms.iter().any(is_lacking) => Sum::Short,
        () => Sum::Beyond,
    }
}
