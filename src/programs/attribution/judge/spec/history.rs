//! Finds the outputs that depend on earlier work, so that a check chooses faults and input that it can judge.

use super::{Destination, Spec};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{Field, Medium};
use retrial_plan::ContractPlan;

use crate::judge::{
    ids::{InputIndex, is_time},
    ledger::Write,
    serial::{Class, SerialRun},
    template::{self},
};

impl Spec {
    /// True if the work on an input stores something, whatever its name or its lifetime, and then has a required output elsewhere.
    pub(super) fn stores_before_work(&self, run: &SerialRun) -> bool {
        let by_input = run.ledger.writes.chunk_by(|one, other| one.during == other.during);
        by_input.filter(|writes| writes[0].during.is_some()).any(|writes| {
            let mut stored = BTreeSet::new();
            writes.iter().any(|Write { output, .. }| {
                let is_stored = output.is_stored() || output.medium == Medium::File;
                stored.extend(is_stored.then_some(&output.destination));
                self.requires(output) && stored.iter().any(|name| **name != output.destination)
            })
        })
    }

    /// Returns [`ContractSetup::stateful`]. Two consecutive samples of one key show such an output, if they are equal apart
    /// from their ids and numbers, and their outputs differ in more than copies of those. So do equal records of a key that recurs.
    pub(super) fn stateful(&self, contract: &ContractPlan, run: &SerialRun) -> Vec<Arc<str>> {
        let shape = |work: InputIndex| {
            let ids = contract.ids.get(&run.samples[work]).map_or(&[][..], Vec::as_slice);
            let slots = run.ledger.inputs[work].slots().iter().filter_map(|(slot, word)| {
                let is_varied = ids.contains(slot) || word.parse::<u32>().is_ok();
                let is_key = slot.starts_with(Field::KEY);
                (is_key || slot.starts_with(Field::VALUE))
                    .then_some((slot, (is_key || !is_varied).then_some(word)))
            });
            Vec::from_iter(slots)
        };
        let contents = |destination: &Destination, work: InputIndex| {
            let (sample, input) = (&run.samples[work], run.ledger.inputs[work].slots());
            let causes = destination.templates.iter();
            let causes = causes.filter(|cause| cause.sample.as_ref() == Some(sample));
            let values = causes.flat_map(|cause| cause.content.values());
            let computed = values.map(|value| {
                let value = template::fill(value, input);
                let is_copy = input.values().any(|word| *word == value);
                (!is_copy).then(|| template::generalise(&value, input))
            });
            Vec::from_iter(computed)
        };
        let works: BTreeMap<_, InputIndex> = run.classes.iter().zip(0..).collect();
        let works = Vec::from_iter(works.into_values());
        let mut pairs = Vec::from_iter(works.windows(2).map(|pair| (pair[0], pair[1])));
        pairs.retain(|&(first, second)| {
            let has_key = shape(first).iter().any(|(slot, _)| slot.starts_with(Field::KEY));
            has_key && run.samples[first] != run.samples[second] && shape(first) == shape(second)
        });
        let mut equals: BTreeMap<_, Vec<&Class>> = BTreeMap::new();
        for &work in works.iter().filter(|work| run.ledger.inputs[**work].key().next().is_some()) {
            let (sample, slots) = (&run.samples[work], run.ledger.inputs[work].slots());
            let is_id =
                |slot: &String| contract.ids.get(sample).is_some_and(|ids| ids.contains(slot));
            let words = slots.iter().filter(|(slot, word)| {
                slot.starts_with(Field::KEY) || !(is_id(slot) || is_time(word))
            });
            equals.entry((sample, Vec::from_iter(words))).or_default().push(&run.classes[work]);
        }

        let stateful = self.required().filter(|destination| {
            let differs =
                |&(first, second)| contents(destination, first) != contents(destination, second);
            let has_total = destination.entries.is_none() && !destination.amounts.is_empty();
            has_total || pairs.iter().any(differs) || destination.has_running_value(equals.values())
        });
        stateful.map(|destination| destination.name.clone()).collect()
    }
}

impl Destination {
    /// True if a `{serial}` field differs between equal records of one key, and some value of it occurs for two keys. One that
    /// is computed from an id, such as a signature, never recurs.
    fn has_running_value<'c>(&self, equals: impl Iterator<Item = &'c Vec<&'c Class>>) -> bool {
        let mut seen = BTreeSet::new();
        let changing = equals.flat_map(|classes| {
            let mut values: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
            for (index, owed) in classes
                .iter()
                .filter_map(|class| self.owed.get(*class))
                .flat_map(|it| it.iter().enumerate())
            {
                let content = self.templates[owed.template].content.iter();
                for (name, _) in content.filter(|(_, pattern)| pattern.contains(template::SERIAL)) {
                    values
                        .entry((index, name))
                        .or_default()
                        .extend(owed.fields.as_ref().and_then(|fields| fields.get(name)));
                }
            }
            values.into_iter().filter(|(_, values)| values.len() > 1)
        });
        changing
            .flat_map(|(field, values)| values.into_iter().map(move |value| (field, value)))
            .any(|value| !seen.insert(value))
    }
}
