//! Finds the numbers to which records add, and names their amounts: `{+25}`, `{+value.amount}`.

use std::collections::{BTreeMap, BTreeSet};

use retrial_attribution::judge::{
    items::payload,
    serial::SerialRun,
    spec::{Destination, SerialOutput, in_order},
    template::{SERIAL, amount, increment, number},
};
use retrial_history::Content;
use retrial_plan::CausedOutput;

/// A number of an output: its cause, its record, and what it has grown by, unless it is the first of its entry or key.
struct Step<'s> {
    cause: usize,
    record: &'s Content,
    value: i64,
    growth: Option<i64>,
}

/// Gives each field that looks like a sum the pattern of its amounts. `matches` has the outputs of each cause.
pub(super) fn add(
    causes: &mut [CausedOutput],
    matches: &[Vec<SerialOutput>],
    destination: &Destination,
    run: &SerialRun,
) {
    let outputs = in_order(matches);
    let names = BTreeSet::from_iter(causes.iter().flat_map(|cause| cause.content.keys().cloned()));
    for name in names {
        let mut patterns = causes.iter().filter_map(|cause| cause.content.get(&name));
        let varies = patterns.clone().any(|pattern| pattern == SERIAL);
        if !patterns.all(|pattern| pattern == SERIAL || pattern.parse::<f64>().is_ok()) {
            continue;
        }
        let mut latest = BTreeMap::new();
        let steps =
            outputs.iter().filter(|it| it.1.fields.contains_key(&name)).map(|&(cause, output)| {
                let input = &run.ledger.inputs[output.work];
                let value = increment(0.0, number(&output.fields, &name)?);
                let key = Vec::from_iter(input.key_values().filter(|_| output.entry.is_none()));
                let before = latest.insert((output.entry, key), value);
                Some(Step {
                    cause,
                    record: &input.content,
                    value,
                    growth: before.map(|it| value.saturating_sub(it)),
                })
            });
        let Some(steps) = steps.collect::<Option<Vec<_>>>() else { continue };
        let patterns = match destination.hides_inputs() {
            _ if steps.iter().all(|step| has_amount(step.record, step.value))
                && !destination.is_merged =>
            {
                None
            }
            true => of_total(latest.values().map(|it| i128::from(*it)).sum(), run)
                .map(|it| vec![it; causes.len()]),
            false => of_steps(&steps, causes.len(), varies),
        };
        for (cause, pattern) in causes.iter_mut().zip(patterns.into_iter().flatten()) {
            cause.content.get_mut(&name).into_iter().for_each(|old| old.clone_from(&pattern));
        }
    }
}

/// Returns the patterns that may name the amount of a record.
fn candidates(record: &Content) -> impl Iterator<Item = String> {
    payload(record).flat_map(|field| ["", "-"].map(|sign| format!("{{+{sign}{}}}", field.name)))
}

fn constant(amount: i64) -> String {
    format!("{{+{}}}", amount as f64 / 1e6)
}

fn has_amount(record: &Content, wanted: i64) -> bool {
    candidates(record).any(|pattern| amount(&pattern, record) == Some(wanted))
}

/// Returns the pattern by which all records together add up to a total.
fn of_total(total: i128, run: &SerialRun) -> Option<String> {
    let records = || run.ledger.inputs.iter().map(|input| &input.content);
    let mut patterns = [constant(1_000_000)].into_iter().chain(candidates(records().next()?));
    patterns.find(|pattern| {
        records().map(|record| amount(pattern, record).map(i128::from)).sum::<Option<i128>>()
            == Some(total)
    })
}

/// Returns the pattern of each cause. A number that is constant for each sample may be a code, unless it grows by 1 or by a field.
fn of_steps(steps: &[Step<'_>], causes: usize, varies: bool) -> Option<Vec<String>> {
    let growths = BTreeSet::from_iter(steps.iter().filter_map(|step| step.growth));
    let is_explained = |step: &Step<'_>| {
        step.growth.is_none_or(|it| {
            [0, 1_000_000].contains(&it.saturating_abs()) || has_amount(step.record, it)
        })
    };
    growths.iter().find(|growth| **growth != 0 && (varies || steps.iter().all(is_explained)))?;
    let patterns = (0..causes).map(|cause| {
        let mut all = steps.iter().filter(|step| step.cause == cause);
        let later =
            Vec::from_iter(all.clone().filter_map(|step| Some((step.record, step.growth?))));
        let Some(&(record, growth)) = later.first() else {
            // The first value may include an opening balance.
            let first = all
                .next()
                .filter(|it| has_amount(it.record, it.value) || growths.contains(&it.value));
            return Some(constant(first.map_or(0, |step| step.value)));
        };
        let mut patterns = [constant(growth)].into_iter().chain(candidates(record));
        let fits =
            |it: &String| later.iter().all(|(record, growth)| amount(it, record) == Some(*growth));
        patterns.find(fits).or((growths.first() >= Some(&0)).then(|| "{+serial}".into()))
    });
    patterns.collect()
}
