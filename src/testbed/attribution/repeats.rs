//! Recognizes a running total that has counted redelivered records again.
//!
//! At-least-once delivery permits that, so it is a duplicate and no loss. The total must differ from the serial run by exactly
//! the shares of records of its key, each at most as often as it was redelivered. Any other value counts for nothing.

use std::collections::BTreeSet;

use retrial_plan::Plan;

use crate::{
    ids::Work,
    items::Item,
    ledger::Given,
    serial::Class,
    template::{SERIAL, differences, has_placeholder, increment, number},
    terms::Destination,
};

/// The most sums of shares that are tried for one number.
const MAX_SUMS: usize = 10_000;

/// Returns the input and the effect that an item is, apart from repeated shares. One that is still missing comes first.
pub(crate) fn repeated(
    plan: &Plan,
    inputs: &[Given],
    destination: &Destination,
    item: &Item,
) -> Option<(Work, usize)> {
    let candidates = match item.named[..] {
        _ if destination.owed.is_empty() => return None,
        [] => 0..inputs.len(),
        [(work, _)] => work..work + 1,
        _ => return None,
    };
    let owed = |work: Work| {
        destination.owed.get(&Class::of(&inputs[work], plan)).map_or(&[][..], Vec::as_slice)
    };
    let is_repeated = |&(work, index): &(Work, usize)| {
        let own = &owed(work)[index];
        let Some(expected) = &own.fields else { return false };
        let differing = differences(&item.fields, expected);
        let excesses: Option<Vec<_>> = differing
            .iter()
            .map(|name| {
                Some((*name, increment(number(expected, name)?, number(&item.fields, name)?)))
            })
            .collect();
        let is_sum = |&(name, excess): &(&String, i64)| {
            let mut patterns =
                destination.templates.iter().filter_map(|cause| cause.content.get(name));
            let is_total =
                destination.templates[own.template].content.get(name).is_some_and(|pattern| {
                    pattern == SERIAL
                        || (!has_placeholder(pattern) && patterns.any(|other| other != pattern))
                });
            let story =
                (0..inputs.len()).filter(|other| inputs[*other].key().eq(inputs[work].key()));
            let totals = story.filter_map(|other| {
                let total = number(owed(other).get(index)?.fields.as_ref()?, name)?;
                Some((total, inputs[other].receipts.len().saturating_sub(1)))
            });
            let shares = totals.scan(0.0, |before, (total, redeliveries)| {
                Some(vec![increment(std::mem::replace(before, total), total); redeliveries])
            });
            is_total && excess != 0 && sums(shares.flatten()).contains(&excess)
        };
        excesses.is_some_and(|all| !all.is_empty() && all.iter().all(is_sum))
    };
    let keyed = candidates.filter(|work| inputs[*work].key().next().is_some());
    let all = keyed.flat_map(|work| (0..owed(work).len()).map(move |index| (work, index)));
    let effects =
        all.filter(is_repeated).map(|(work, index)| (work, destination.first_effect + index));
    effects.min_by_key(|&(work, effect)| inputs[work].count(effect))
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
