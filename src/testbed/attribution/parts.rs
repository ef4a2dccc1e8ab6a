//! Finds the part that an output pays for, or else the record that it diverts.

use retrial_history::{Output, Purpose};
use retrial_plan::{GroupPlan, OutputLevel, Plan};

use crate::{
    baseline::{Baseline, Class, Destination, Part},
    diversion,
    ids::Work,
    items::{Fields, Item, contrast, differences, similarity, values},
    ledger::{Ledger, Origin, Write},
};

/// What a write means.
#[derive(Default)]
pub(crate) struct Reading {
    /// The effects that it is, each with its input.
    pub effects: Vec<(Work, usize)>,
    pub strays: Vec<Item>,
    /// The inputs for which it is not what they owe, each with the difference.
    pub differing: Vec<(Work, String)>,
    pub diverted: Vec<Work>,
}

/// Reads the writes of a group against its baseline.
pub(crate) struct Reader<'r> {
    pub plan: &'r Plan,
    pub group: &'r GroupPlan,
    pub baseline: &'r Baseline,
    pub ledger: &'r Ledger,
}

impl Reader<'_> {
    /// `may_divert` is false before the first fault, and for a topic that the group reads itself.
    pub fn read(&self, write: &Write, may_divert: bool) -> Reading {
        let mut reading = Reading::default();
        let destination = self.baseline.destinations.get(&write.output.destination);
        let may_divert = may_divert && self.is_durable(&write.output);
        if destination.is_none() && !may_divert {
            tracing::debug!("not attributed: the destination is not judged");
            return reading;
        }
        for item in write.items(&self.ledger.ids, false) {
            let before = reading.effects.len();
            if let Some(destination) = destination {
                self.pay(destination, write, &item, &mut reading);
            }
            if may_divert {
                self.divert(write, &item, &mut reading);
            }
            if reading.effects.len() == before {
                tracing::debug!(ids = ?item.named, "not attributed: no record owes this content by itself");
                reading.strays.push(item);
            }
        }
        reading
    }

    pub fn class(&self, work: Work) -> Class {
        Class::of(&self.ledger.inputs[work], self.plan)
    }

    /// Returns the input of a generated record, if the group has received it.
    pub fn work(&self, class: &Class) -> Option<Work> {
        let Class::Generated(producer, number) = class else { return None };
        self.ledger.works.get(&Origin::Numbered(producer.clone(), *number)).copied()
    }

    /// Returns the inputs that an item is for, each with the number of its ids.
    pub fn owners(&self, destination: &Destination, item: &Item) -> Vec<(Work, usize)> {
        if !item.named.is_empty() {
            return item.named.clone();
        }
        let owner = destination.owner(&destination.project(&item.fields));
        owner.and_then(|it| Some((self.work(it)?, 0))).into_iter().collect()
    }

    fn pay(&self, destination: &Destination, write: &Write, item: &Item, reading: &mut Reading) {
        let actual = destination.project(&item.fields);
        let held = write.previous.map_or(&[][..], |it| &self.ledger.writes[it].credits);
        for (work, ids) in self.owners(destination, item) {
            let parts = destination.parts.get(&self.class(work)).into_iter().flatten();
            let parts: Vec<_> = (destination.first_effect..)
                .zip(parts)
                .filter(|it| (it.1.ids == 0) == (ids == 0))
                .collect();
            let in_entry = |effect: usize| {
                held.iter().filter(|it| (it.work, it.effect) == (work, effect)).count()
            };
            // Equal parts are paid in turn. What the entry held before this write is replaced by it.
            let count = |effect: usize| {
                let new = reading.effects.iter().filter(|it| **it == (work, effect)).count();
                self.ledger.inputs[work].count(effect) + new - in_entry(effect)
            };
            let fitting = parts.iter().filter(|(_, part)| fits(part, item, &actual, ids));
            if let Some((effect, part)) = fitting.min_by_key(|(effect, _)| count(*effect)) {
                reading.effects.extend(vec![(work, *effect); (ids / part.ids.max(1)).max(1)]);
                continue;
            }
            let known =
                parts.iter().filter_map(|(effect, part)| Some((*effect, part.fields.as_ref()?)));
            match known.max_by_key(|(_, expected)| similarity(expected, &actual)) {
                // The entry was right, and a counter in it has grown since: the work was done again.
                Some((effect, expected))
                    if in_entry(effect) > 0 && has_grown(&actual, expected) =>
                {
                    reading.effects.extend([(work, effect); 2]);
                }
                Some((_, expected)) if !destination.is_log => {
                    reading.differing.push((work, contrast(&actual, expected)))
                }
                _ => {}
            }
        }
    }

    /// True if a record could be recovered from the destination of this output.
    fn is_durable(&self, output: &Output) -> bool {
        output.purpose == Purpose::Work
            && self.group.level_of(&output.destination) != Some(OutputLevel::BestEffort)
    }

    /// True if it matters that an output cannot be read: its destination is judged, or the baseline says nothing about it.
    pub fn may_hide_work(&self, output: &Output) -> bool {
        let is_listed = self.baseline.setup.outputs.iter().any(|it| it.name == output.destination);
        self.baseline.destinations.contains_key(&output.destination)
            || (!is_listed && self.is_durable(output))
    }

    /// A record is diverted if a destination that it does not reach in the baseline gets enough to redo its work.
    fn divert(&self, write: &Write, item: &Item, reading: &mut Reading) {
        let output = &*write.output;
        let copied = || self.ledger.copied_in(&output.content);
        let mut works: Vec<_> = item.named.iter().map(|it| it.0).collect();
        works.extend(works.is_empty().then(copied).flatten());
        works.retain(|it| !reading.diverted.contains(it));
        for work in works {
            if let Some(effect) = diversion::effect(
                self.baseline,
                self.ledger,
                (work, &self.class(work)),
                output,
                item,
            ) {
                reading.effects.push((work, effect));
                reading.diverted.push(work);
            }
        }
    }

    /// Returns the inputs whose output a destination has rejected.
    pub fn failed(&self, output: &Output) -> Vec<Work> {
        let Some(destination) = self.baseline.destinations.get(&output.destination) else {
            return Vec::new();
        };
        let items = crate::items::items(output, &self.ledger.ids, false);
        items.iter().flat_map(|it| self.owners(destination, it)).map(|it| it.0).collect()
    }
}

fn fits(part: &Part, item: &Item, actual: &Fields, ids: usize) -> bool {
    let is_alone = ids == 0 || (item.named.len() == 1 && ids < 2 * part.ids);
    match part.fields.as_ref().filter(|_| is_alone) {
        Some(expected) => {
            differences(actual, expected).iter().all(|it| item.of_batch.contains(*it))
        }
        None => {
            let has = values(&item.fields);
            part.words.iter().all(|it| has.contains(&**it))
        }
    }
}

/// Returns the value of a field that is one number.
pub(crate) fn number(fields: &Fields, name: &str) -> Option<f64> {
    if let [one] = &fields.get(name)?[..] { one.parse().ok() } else { None }
}

fn has_grown(actual: &Fields, expected: &Fields) -> bool {
    let mut names = differences(actual, expected).into_iter();
    names.all(|it| {
        number(actual, it).zip(number(expected, it)).is_some_and(|(new, old)| new.abs() > old.abs())
    })
}
