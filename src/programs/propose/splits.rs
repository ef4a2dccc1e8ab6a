//! Finds the fields by which a contract may split the records of a real producer into samples.

use std::collections::{BTreeMap, BTreeSet};

use retrial_attribution::judge::{
    ids::has_digit,
    serial::{Class, SerialRun},
};

/// The most values of such a field, and the most fields that are tried.
const MAX_VALUES: usize = 8;
const MAX_CANDIDATES: usize = 12;

/// Returns topics with a field that has few values, each as often in both runs. Words come before numbers.
pub(super) fn candidates(runs: &[SerialRun; 2]) -> Vec<(String, String)> {
    let [first, second] = runs.each_ref().map(|run| {
        let inputs = run.ledger.inputs.iter().zip(&run.classes);
        let foreign = inputs.filter(|(_, class)| matches!(class, Class::Other(_)));
        Vec::from_iter(foreign.filter_map(|(input, _)| Some((input.topic()?, input.slots()))))
    });
    let fields =
        first.iter().flat_map(|(topic, slots)| slots.keys().map(move |field| (*topic, field)));
    let ranked = BTreeSet::from_iter(fields).into_iter().filter_map(|(topic, field)| {
        let [counts, others] = [&first, &second].map(|records| {
            let mut counts = BTreeMap::<_, usize>::new();
            for (_, slots) in records.iter().filter(|(it, _)| *it == topic) {
                *counts.entry(slots.get(field)).or_default() += 1;
            }
            counts
        });
        let is_number = counts.keys().flatten().any(|value| has_digit(value));
        (counts == others
            && (2..=MAX_VALUES).contains(&counts.len())
            && counts.values().all(|count| *count > 1))
        .then(|| {
            (
                counts.contains_key(&None),
                is_number,
                counts.len(),
                (topic.to_string(), field.clone()),
            )
        })
    });
    BTreeSet::from_iter(ranked)
        .into_iter()
        .map(|(.., candidate)| candidate)
        .take(MAX_CANDIDATES)
        .collect()
}
