//! Lists the values that the entries of serial runs have before their last one.

use std::collections::{BTreeMap, BTreeSet};

use indexmap::IndexMap;

use retrial_attribution::judge::{
    ids::has_digit,
    serial::SerialRun,
    spec::Destination,
    template::{ANY, MAX_VALUE_BYTES, generalise, has_placeholder, words},
};

/// The most values that are listed for one field.
const MAX_VALUES: usize = 8;

/// Returns the entry of a destination in [`ContractPlan::intermediate`](retrial_plan::ContractPlan).
pub(super) fn values(
    destination: &Destination,
    runs: &[SerialRun; 2],
) -> IndexMap<String, Vec<String>> {
    // Serial runs have only some of the merged values, and an entry that is removed again is judged by what becomes of it.
    if destination.templates.is_empty() || destination.is_merged || destination.needs_whole_input()
    {
        let is_overwritten =
            runs[0].ledger.writes_to(&destination.name).any(|write| write.next.is_some());
        return IndexMap::from_iter(
            (is_overwritten || destination.is_merged).then(|| ("*".into(), vec![ANY.into()])),
        );
    }
    // Each value, with the runs that have it and the inputs during which they do.
    let mut seen = BTreeMap::<String, BTreeMap<String, [BTreeSet<_>; 2]>>::new();
    for (index, run @ SerialRun { ledger, .. }) in runs.iter().enumerate() {
        let overwritten = ledger.writes_to(&destination.name).filter(|write| write.next.is_some());
        for write in overwritten {
            for item in write.items(&ledger.ids, &destination.layout) {
                let input =
                    item.named.first().map(|work| (&run.classes[*work], &ledger.inputs[*work]));
                for (name, value) in destination.difference(&item, input) {
                    let value =
                        input.map_or(value.clone(), |(_, input)| generalise(&value, input.slots()));
                    seen.entry(name).or_default().entry(value).or_default()[index]
                        .insert(write.during);
                }
            }
        }
    }
    let listed = seen.into_iter().map(|(name, values)| {
        let varies = values.iter().any(|(value, runs)| {
            value.len() > MAX_VALUE_BYTES
                || (has_digit(value) && runs.iter().any(|during| during.len() < 2))
        });
        (
            name,
            if varies || values.len() > MAX_VALUES {
                vec![ANY.into()]
            } else {
                values.into_keys().collect()
            },
        )
    });
    let mut listed = IndexMap::from_iter(listed);
    // A total that each sample leaves at another value passes through further ones if work is repeated.
    let contents = destination
        .templates
        .iter()
        .map(|cause| &cause.content)
        .filter(|_| destination.entries.is_some());
    for (name, value) in contents.clone().flatten().filter(|(_, value)| !has_placeholder(value)) {
        if (has_digit(value) || words(value).len() > 1)
            && contents.clone().any(|other| other.get(name).is_some_and(|other| other != value))
        {
            listed.insert(name.clone(), vec![ANY.into()]);
        }
    }
    // So does a list.
    let lists = contents.flat_map(IndexMap::keys).filter_map(|name| name.split_once('['));
    listed.extend(lists.map(|(list, _)| (format!("{list}[*"), vec![ANY.into()])));
    listed
}
