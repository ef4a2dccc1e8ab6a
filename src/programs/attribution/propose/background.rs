//! Lists the content of the writes that no record causes: those at the start, and those of a timer.

use std::collections::{BTreeMap, BTreeSet};

use super::hints::{is_credential, is_secret};
use crate::judge::{
    ids::has_digit,
    items::Layout,
    ledger::Write,
    serial::SerialRun,
    template::{ANY, Fields, MASKED, MAX_VALUE_BYTES, Template, is_null},
};

/// The most contents that are listed for one output.
const MAX_CONTENTS: usize = 16;

/// Returns the entry that permits any content.
pub(super) fn anything() -> Vec<Template> {
    vec![[("*".into(), MASKED.into())].into()]
}

/// Returns the content of the selected writes without an id. Each word with a digit is masked, because a later start has another
/// time, process or count, and so is each field on which the runs disagree.
pub(super) fn contents(
    runs: &[SerialRun; 2],
    layout: &Layout,
    is_selected: impl Fn(&Write) -> bool,
) -> Vec<Template> {
    // By the names of their fields, the contents in each run.
    let mut shapes = BTreeMap::<Vec<String>, [BTreeSet<Fields>; 2]>::new();
    for (index, SerialRun { ledger, .. }) in runs.iter().enumerate() {
        let writes = ledger.writes.iter().filter(|write| is_selected(write));
        let items = writes.flat_map(|write| write.items(&ledger.ids, layout));
        for item in items.filter(|item| item.named.is_empty()) {
            let own = item.fields.iter().filter(|(name, _)| !item.incidental.contains(*name));
            let own =
                Fields::from_iter(own.map(|(name, value)| (name.clone(), pattern(name, value))));
            shapes.entry(own.keys().cloned().collect()).or_default()[index].insert(own);
        }
    }
    let mut all = BTreeSet::new();
    for runs in shapes.values() {
        let agree = |name: &String| {
            let [first, second] = runs
                .each_ref()
                .map(|run| BTreeSet::from_iter(run.iter().map(|fields| &fields[name])));
            first == second || first.is_empty() || second.is_empty()
        };
        for mut fields in runs.iter().flatten().cloned() {
            fields
                .iter_mut()
                .filter(|(name, _)| !agree(name))
                .for_each(|(_, value)| *value = ANY.into());
            all.insert(fields);
        }
    }
    if all.len() > MAX_CONTENTS {
        anything()
    } else {
        all.into_iter().map(Template::from_iter).collect()
    }
}

fn pattern(name: &str, value: &str) -> String {
    if !is_null(value) && (is_secret(name) || is_credential(name) || value.len() > MAX_VALUE_BYTES)
    {
        return MASKED.into();
    }
    // All between two spaces is masked together, because a part of a secret would not be recognised when the contract is saved.
    let words = value.split(' ').map(|word| if has_digit(word) { ANY } else { word });
    Vec::from_iter(words).join(" ")
}
