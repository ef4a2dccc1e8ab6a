//! Recognizes a running total that has counted redelivered records again.
//!
//! At-least-once delivery permits that, so it is a duplicate and no loss. The total must differ from the serial run by exactly
//! the shares of records of its key, each at most as often as it was redelivered. Any other value counts for nothing.

use std::{collections::BTreeSet, iter::repeat_n};

use crate::judge::{
    ids::InputIndex,
    items::Item,
    ledger::Input,
    serial::Class,
    spec::{Destination, Expected},
    template::{Fields, SERIAL, differences, has_placeholder, increment, number},
};

/// The most sums of shares that are tried for one number.
const MAX_SUMS: usize = 10_000;

/// Returns the input and the effect that an item is, apart from repeated shares. One that is still missing comes first.
pub(crate) fn repeated(
    inputs: &[Input],
    class: impl Fn(InputIndex) -> Class,
    destination: &Destination,
    item: &Item,
) -> Option<(InputIndex, usize)> {
    let candidates = match item.named[..] {
        _ if destination.owed.is_empty() || inputs.iter().all(|input| input.receipts.len() < 2) => {
            return None;
        }
        [] => 0..inputs.len(),
        [work] => work..work + 1,
        _ => return None,
    };
    let owed = |work: InputIndex| destination.owed.get(&class(work)).map_or(&[][..], Vec::as_slice);
    let is_repeated = |&(work, index): &(InputIndex, usize)| {
        let own = &owed(work)[index];
        let Some(expected) = &own.fields else { return false };
        let excesses: Option<Vec<_>> = differences(&item.fields, expected)
            .into_iter()
            .map(|name| {
                Some((name, increment(number(expected, name)?, number(&item.fields, name)?)))
            })
            .collect();
        let is_sum = |&(name, excess): &(&String, i64)| {
            let of_key = (0..inputs.len())
                .filter(|other| inputs[*other].key_values().eq(inputs[work].key_values()));
            let again = of_key.flat_map(|other| {
                let share = owed(other).get(index).and_then(|own| own.shares.get(name));
                repeat_n(share.copied(), inputs[other].receipts.len().saturating_sub(1)).flatten()
            });
            excess != 0 && varies(destination, own, name) && sums(again).contains(&excess)
        };
        excesses.is_some_and(|all| !all.is_empty() && all.iter().all(is_sum))
    };
    let keyed = candidates.filter(|work| inputs[*work].key().next().is_some());
    let all = keyed.flat_map(|work| (0..owed(work).len()).map(move |index| (work, index)));
    let effects =
        all.filter(is_repeated).map(|(work, index)| (work, destination.first_effect + index));
    effects.min_by_key(|&(work, effect)| inputs[work].count(effect))
}

/// Why a number is beyond its value in the serial run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Growth {
    /// It has the shares of some records again.
    Repeated,
    /// Repeated work may have led to it, and so may a bug.
    Unexplained,
}

/// True if the fields differ only in numbers that are at most this many times as expected.
pub(crate) fn is_multiple(actual: &Fields, expected: &Fields, most: usize) -> bool {
    let names = differences(actual, expected);
    !names.is_empty()
        && names.into_iter().all(|name| {
            let numbers =
                number(actual, name).zip(number(expected, name)).filter(|(new, old)| new != old);
            numbers.is_some_and(|(new, old)| {
                (2..=most).any(|times| increment(old * times as f64, new) == 0)
            })
        })
}

/// True if adding at most `times` shares, which may recur, to one of the `starts` gives the goal. False if the sums are too many
/// to find it.
pub(crate) fn is_reachable(
    starts: BTreeSet<i64>,
    shares: &BTreeSet<i64>,
    times: usize,
    goal: i64,
) -> bool {
    let (mut newest, mut seen) = (Vec::from_iter(starts.iter().copied()), starts);
    for _ in 0..times {
        let next =
            newest.iter().flat_map(|sum| shares.iter().map(|share| sum.saturating_add(*share)));
        let may_lead_there =
            |sum: &i64| *sum == goal || shares.iter().any(|share| share.cmp(&0) == goal.cmp(sum));
        newest =
            next.filter(|sum| may_lead_there(sum) && seen.insert(*sum)).take(MAX_SUMS).collect();
        if seen.contains(&goal) || seen.len() > MAX_SUMS {
            break;
        }
    }
    seen.contains(&goal)
}

/// True if the contract gives a field of an output different values.
fn varies(destination: &Destination, owed: &Expected, name: &str) -> bool {
    let mut patterns = destination.templates.iter().filter_map(|cause| cause.content.get(name));
    destination.templates[owed.template].content.get(name).is_some_and(|pattern| {
        pattern == SERIAL || (!has_placeholder(pattern) && patterns.any(|other| other != pattern))
    })
}

/// Returns the sums of all subsets of some shares.
pub(crate) fn sums(shares: impl Iterator<Item = i64>) -> BTreeSet<i64> {
    let mut sums = BTreeSet::from([0_i64]);
    for share in shares {
        let more = Vec::from_iter(
            sums.iter().map(|sum| sum.saturating_add(share)).take(MAX_SUMS - sums.len()),
        );
        sums.extend(more);
    }
    sums
}
