//! Finds the fields that a contract lists under `ids` and `short-ids`.
//!
//! Those of simulated producers and callers are planted by their templates, so they are known before any trial. Only for the
//! records of a real program they have to be inferred, from serial runs.

use std::collections::{BTreeMap, BTreeSet};

use indexmap::IndexMap;
use retrial_history::Content;
use retrial_plan::{ContractPlan, Plan};
use rustc_hash::FxHashMap as HashMap;

use retrial_attribution::judge::{
    Judge,
    declared::Declared,
    ids::{Slots, is_time, is_unmistakable, slots, words},
    ledger::last_name,
    serial::{Class, SerialRun, sizes},
};

/// Fields, by the name of their sample.
type BySample = IndexMap<String, Vec<String>>;

/// The most inputs of a source that are rendered, unless it has more samples. A value that recurs only later ceases to be an id
/// then.
const MAX_INPUTS: u64 = 2_000;
/// Two times that differ in each of their words, in milliseconds since the Unix epoch.
const CLOCKS: [i64; 2] = [1_767_225_600_000, 1_767_316_033_250];

/// The fields into which the templates of a plan put another value for each record or request, whenever it is sent.
#[derive(Clone, Default, Debug, serde::Serialize, serde::Deserialize)]
pub struct PlantedIds {
    long: BySample,
    short: BySample,
}

impl PlantedIds {
    /// `render` returns the input with a number of a simulated producer or a caller, at a time in milliseconds since the Unix epoch.
    pub fn new(plan: &Plan, render: impl Fn(&str, u64, i64) -> Content) -> Self {
        let mut planted = PlantedIds::default();
        let mut by_topic: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for source in plan.producers.keys().chain(plan.callers.keys()) {
            let Some((count, samples)) = sizes(plan, source) else { continue };
            let inputs = Vec::from_iter((0..count.min(MAX_INPUTS).max(samples)).map(|number| {
                let [mut fixed, later] = CLOCKS.map(|now| slots(&render(source, number, now)));
                fixed.retain(|slot, word| later.get(slot) == Some(word));
                (Class::Generated(source.as_str().into(), number).sample(plan), fixed)
            }));
            let counts = occurrences(inputs.iter().map(|(_, slots)| slots));
            planted.long.extend(select(
                inputs.iter().map(|(sample, slots)| (sample, slots)),
                |_, slot, word| is_unmistakable(word) && counts[&(slot, word)] == 1,
            ));
            by_topic
                .entry(plan.producers.get(source).map(|producer| &producer.topic))
                .or_default()
                .extend(inputs);
        }
        for inputs in by_topic.values() {
            planted.short.extend(distinct(inputs.iter().map(|(sample, slots)| (sample, slots))));
        }
        planted
    }

    /// Returns the contract of a group or a caller without serial runs. Ids that the scenario lists for a sample take precedence.
    pub fn contract(&self, plan: &Plan, name: &str) -> ContractPlan {
        let mut contract = ContractPlan { ids: self.long.clone(), ..ContractPlan::default() };
        add_short(&mut contract, self.short.clone(), &Declared::all(plan, name));
        if let Some(given) = plan.contract.get(name) {
            contract.ids.extend(given.ids.clone());
            contract.short_ids.extend(given.short_ids.clone());
        }
        contract
    }

    /// Gives a contract the ids of the samples in its serial runs.
    pub(super) fn add_to(
        &self,
        contract: &mut ContractPlan,
        runs: &[SerialRun; 2],
        effects: &[Declared],
    ) {
        let owners = runs.each_ref().map(owners);
        let inputs = Vec::from_iter(
            (0..2).flat_map(|run| (0..runs[run].classes.len()).map(move |work| (run, work))),
        );
        let sampled = |&(run, work): &(usize, usize)| {
            (&runs[run].samples[work], runs[run].ledger.inputs[work].slots())
        };
        let is_foreign =
            |&(run, work): &(usize, usize)| matches!(runs[run].classes[work], Class::Other(_));
        contract.ids = select(inputs.iter().map(sampled), |index, slot, word| {
            let (run, work) = inputs[index];
            let is_candidate = match is_foreign(&inputs[index]) {
                true => !is_time(word),
                false => {
                    self.long.get(&runs[run].samples[work]).is_some_and(|ids| ids.contains(slot))
                }
            };
            is_candidate && owners[run].get(word) == Some(&Some(work))
        });
        if !effects.is_empty() {
            let mut short = distinct(
                inputs.iter().filter(|input| input.0 == 0 && is_foreign(input)).map(sampled),
            );
            // The words of a time or of a text may differ by chance.
            short.values_mut().for_each(|slots| slots.retain(|slot| !slot.contains('#')));
            short.extend(
                self.short
                    .clone()
                    .into_iter()
                    .filter(|(sample, _)| runs[0].samples.contains(sample)),
            );
            add_short(contract, short, effects);
        }
    }
}

/// Returns the one input of a run that has each unmistakable word; `None` if several do.
fn owners(run: &SerialRun) -> BTreeMap<&String, Option<usize>> {
    let mut owners = BTreeMap::new();
    for (work, input) in run.ledger.inputs.iter().enumerate() {
        for word in input.slots().values().filter(|word| is_unmistakable(word)) {
            let owner = owners.entry(word).or_insert(Some(work));
            // A reply of another service has the id of the input that has led to it.
            let is_reply = |first: usize| {
                matches!(run.classes[work], Class::Other(_))
                    && run.ledger.inputs[first].topic() != input.topic()
            };
            *owner = owner.filter(|owner| *owner == work || is_reply(*owner));
        }
    }
    owners
}

/// Counts the inputs that have each word in each field.
fn occurrences<'i>(
    inputs: impl Iterator<Item = &'i Slots>,
) -> HashMap<(&'i String, &'i String), usize> {
    let mut counts = HashMap::default();
    inputs.flatten().for_each(|field| *counts.entry(field).or_default() += 1);
    counts
}

/// Returns the fields of each sample that all of its inputs pass. `is_id` gets the index of an input, a field and its word.
fn select<'i>(
    inputs: impl Iterator<Item = (&'i String, &'i Slots)>,
    is_id: impl Fn(usize, &'i String, &'i String) -> bool,
) -> BySample {
    let mut passed: BTreeMap<_, bool> = BTreeMap::new();
    for (index, (sample, slots)) in inputs.enumerate() {
        for (slot, word) in slots {
            *passed.entry((sample, slot)).or_insert(true) &= is_id(index, slot, word);
        }
    }
    let mut selected = BySample::new();
    for ((sample, slot), _) in passed.into_iter().filter(|(_, has_passed)| *has_passed) {
        selected.entry(sample.clone()).or_default().push(slot.clone());
    }
    selected
}

/// Returns the fields in which no two of these inputs have the same word.
fn distinct<'i>(inputs: impl Iterator<Item = (&'i String, &'i Slots)> + Clone) -> BySample {
    let counts = occurrences(inputs.clone().map(|(_, slots)| slots));
    let repeated = BTreeSet::from_iter(
        counts.iter().filter(|(_, count)| **count > 1).map(|((slot, _), _)| *slot),
    );
    select(inputs, |_, slot, word| !repeated.contains(slot) && !is_time(word))
}

/// Lists those of these fields under `short-ids` that are not under `ids`. If effects name some of a sample's, it gets only those.
fn add_short(contract: &mut ContractPlan, candidates: BySample, effects: &[Declared]) {
    let is_named = |slot: &String| effects.iter().any(|effect| effect.id == Some(last_name(slot)));
    for (sample, mut slots) in candidates {
        if slots.iter().any(is_named) {
            slots.retain(is_named);
        }
        slots.retain(|slot| contract.ids.get(&sample).is_none_or(|ids| !ids.contains(slot)));
        contract.short_ids.extend((!slots.is_empty()).then_some((sample, slots)));
    }
}

/// Returns the line of a contract that gives ids to a sample without any, if this content has words of one of its records.
pub(crate) fn ids_line(judge: &Judge<'_>, content: &Content) -> Option<String> {
    let written = BTreeSet::from_iter(content.fields.iter().flat_map(|field| words(&field.value)));
    let contract = &judge.spec.setup.contract;
    let foreign =
        (0..judge.ledger.inputs.len()).filter(|work| matches!(judge.class(*work), Class::Other(_)));
    let mut inputs = Vec::from_iter(
        foreign
            .map(|work| (judge.class(work).sample(judge.plan), judge.ledger.inputs[work].slots())),
    );
    inputs.retain(|(sample, _)| {
        !contract.ids.contains_key(sample) && !contract.short_ids.contains_key(sample)
    });
    let counts = occurrences(inputs.iter().map(|(_, slots)| *slots));
    [("ids", true), ("short-ids", false)].into_iter().find_map(|(key, is_long)| {
        inputs.iter().find_map(|(sample, slots)| {
            let copied = slots.iter().filter(|&(slot, word)| {
                written.contains(&**word)
                    && counts[&(slot, word)] == 1
                    && is_unmistakable(word) == is_long
                    && !is_time(word)
            });
            let fields = Vec::from_iter(copied.map(|(slot, _)| slot));
            (!fields.is_empty()).then(|| format!("{key}.{sample:?} = {fields:?}"))
        })
    })
}
