//! Checks that a generated id has one value throughout the outputs of a record.
//!
//! Each attempt may generate another. One that is interrupted leaves its value in only the first outputs, and that is a duplicate.
//! So some value must be in all places, and each must have been written to the first, and not aborted there. Any other refers
//! to nothing.

use std::collections::{BTreeMap, BTreeSet};

use crate::judge::{
    ledger::Write,
    template::{Known, bind, read, words},
    unexpected::Remains,
};

/// Returns the writes that break that rule, each with a description.
pub(crate) fn dangling<'r>(remains: &Remains<'r>) -> Vec<(&'r Write, String)> {
    let (judge, ledger) = (remains.judge, remains.judge.ledger);
    // By input and variable, the values in each place. Places are in the order of the serial run.
    let mut all = BTreeMap::<_, BTreeMap<_, Vec<(String, &Write)>>>::new();
    let has_variable = |pattern: &String| pattern.contains("{$");
    let destinations = judge
        .spec
        .required()
        .filter(|own| own.templates.iter().any(|cause| cause.content.values().any(has_variable)));
    for destination in destinations {
        for write in ledger.writes_to(&destination.name) {
            for item in write.items(&ledger.ids, &destination.layout) {
                let owed = item
                    .named
                    .iter()
                    .flat_map(|work| judge.owed(destination, *work).map(|(_, owed)| (*work, owed)));
                for (work, owed) in owed {
                    let content = &destination.templates[owed.template].content;
                    let known =
                        Known { input: Some(ledger.inputs[work].slots_for(&item)), previous: None };
                    let is_match = read(content, &item.fields, known).is_some();
                    for (field, pattern) in content.iter().filter(|_| is_match) {
                        let pairs = words(pattern)
                            .into_iter()
                            .zip(item.fields.get(field).map_or(Vec::new(), |value| words(value)));
                        for (at, (variable, value)) in
                            pairs.filter_map(|(pattern, word)| bind(pattern, word)).enumerate()
                        {
                            let places = all.entry((work, variable.to_owned())).or_default();
                            places
                                .entry((owed.position, owed.template, field, at))
                                .or_default()
                                .push((value.to_owned(), write));
                        }
                    }
                }
            }
        }
    }
    let existing = BTreeSet::from_iter(remains.writes().map(|write| write.event));
    let exists = |(_, write): &&(String, &Write)| existing.contains(&write.event);
    let broken = all.into_iter().filter_map(|((work, variable), places)| {
        let mut first = places.values().next()?.clone();
        first.retain(|(_, write)| write.copies(remains.logs) > 0);
        // An output that is missing altogether is a loss.
        let places = Vec::from_iter(
            places
                .values()
                .map(|values| Vec::from_iter(values.iter().filter(exists)))
                .filter(|values| !values.is_empty()),
        );
        let is_everywhere = |(value, _): &&(String, _)| {
            places.iter().all(|values| values.iter().any(|(other, _)| other == value))
        };
        let unknown = places
            .iter()
            .flatten()
            .find(|(value, _)| !first.is_empty() && first.iter().all(|(other, _)| other != value));
        let (value, write) =
            unknown.or(places.last()?.last().filter(|_| !places[0].iter().any(is_everywhere)))?;
        let what = format!(
            "the outputs of {} disagree about {{${variable}}}: another lacks the {value} in `{}`",
            ledger.inputs[work], write.output.content
        );
        Some((*write, what))
    });
    broken.collect()
}
