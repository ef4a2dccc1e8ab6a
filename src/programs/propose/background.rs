//! Lists the content of the writes that no record causes: those at the start, and those of a timer.

use std::collections::{BTreeMap, BTreeSet};

use super::hints::{is_credential, is_secret};
use retrial_attribution::judge::{
    ids::has_digit,
    items::{Item, Layout},
    ledger::Write,
    serial::SerialRun,
    template::{ANY, Fields, MASKED, MAX_VALUE_BYTES, Template, is_null, map_words},
};

/// If an output has more contents, each field that has several values is masked.
const MAX_CONTENTS: usize = 16;

/// Returns the entry that permits any content.
pub(super) fn anything() -> Vec<Template> {
    vec![[("*".into(), MASKED.into())].into()]
}

/// Returns the content of the selected writes without an id. Each word with a digit is masked, because a later start has another
/// time, process or count, and so is each field on which the runs disagree. A number that a timer never changes is kept.
pub(super) fn contents(
    runs: &[SerialRun; 2],
    layout: &Layout,
    is_timer: bool,
    is_selected: impl Fn(&Write) -> bool,
) -> Vec<Template> {
    // By the names of their fields, the contents in each run.
    let mut shapes = BTreeMap::<Vec<String>, [BTreeSet<Fields>; 2]>::new();
    let items = runs.each_ref().map(|SerialRun { ledger, .. }| {
        let writes = ledger.writes.iter().filter(|write| is_selected(write));
        let items = writes.flat_map(|write| write.items(&ledger.ids, layout));
        Vec::from_iter(items.filter(|item| item.named.is_empty()))
    });
    let mut values = BTreeMap::<_, Vec<_>>::new();
    for (name, value) in items.iter().flatten().flat_map(Item::own_fields) {
        values.entry(name).or_default().push(value);
    }
    values.retain(|name, all| {
        let is_number = all[0].parse::<f64>().is_ok() && !is_secret(name) && !is_credential(name);
        is_timer && is_number && all.iter().all(|value| *value == all[0])
    });
    for (index, items) in items.iter().enumerate() {
        for item in items {
            let own = item.own_fields().map(|(name, value)| {
                (
                    name.clone(),
                    if values.contains_key(name) { value.clone() } else { pattern(name, value) },
                )
            });
            let own = Fields::from_iter(own);
            shapes.entry(own.keys().cloned().collect()).or_default()[index].insert(own);
        }
    }
    let is_many = shapes.values().map(|[first, second]| first.union(second).count()).sum::<usize>()
        > MAX_CONTENTS;
    let mut all = BTreeSet::new();
    for runs in shapes.values() {
        let varies = |name: &String| {
            let [first, second] = runs
                .each_ref()
                .map(|run| BTreeSet::from_iter(run.iter().map(|fields| &fields[name])));
            (first != second && !first.is_empty() && !second.is_empty())
                || (is_many && first.union(&second).count() > 1)
        };
        for mut fields in runs.iter().flatten().cloned() {
            fields
                .iter_mut()
                .filter(|(name, _)| varies(name))
                .for_each(|(_, value)| *value = ANY.into());
            all.insert(fields);
        }
    }
    all.into_iter().map(Template::from_iter).collect()
}

fn pattern(name: &str, value: &str) -> String {
    if !is_null(value) && (is_secret(name) || is_credential(name) || value.len() > MAX_VALUE_BYTES)
    {
        return MASKED.into();
    }
    // Only the punctuation is kept between two spaces, because a part of a secret would not be recognised when the contract is saved.
    let pieces = value.split(' ').map(|piece| match has_digit(piece) {
        true => map_words(piece, |_, word| if is_null(word) { word } else { MASKED }.to_owned()),
        false => piece.to_owned(),
    });
    Vec::from_iter(pieces).join(" ")
}
