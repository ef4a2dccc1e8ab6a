//! Tells a final value that lacks work from one that an older value has overwritten.
//!
//! At-least-once delivery allows a zombie to repeat a write late. So if an entry would be right without the writes of zombies, only
//! the order is violated. A write may set only some fields, so each field is followed on its own.
//!
//! That holds only if the late write equals a repetition of its record. A program that reads a value, changes it and stores it again
//! erases what later records have done. Its writes look the same, so one serial run sends each record again after the later ones.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
};

use retrial_history::{Deviation, EventId};
use retrial_plan::{Plan, Untested};

use crate::judge::{
    Judge,
    items::joined,
    ledger::{Input, Receipt, Write},
    serial::{Class, SerialRun},
    spec::{Destination, Place, Repetition, Spec, Version},
    template::Fields,
};

impl Spec {
    /// Notes what a repeated record does to each field, unless that is known. The run must send its records in order, and then again
    /// in reverse order. After each repetition, it should send the last record of that key, so that the next one has a value to set
    /// back. It is made only if an entry has several values.
    pub fn learn_repetitions(&self, plan: &Plan, run: impl FnOnce() -> SerialRun) {
        self.repetitions.get_or_init(|| {
            let is_shared =
                |own: &&Destination| own.entries.iter().flatten().any(|entry| entry.len() > 1);
            let run = LazyCell::new(|| {
                let mut run = run();
                run.identify(plan, &self.setup.contract);
                run.ledger.merge(&self.setup.contract);
                run
            });
            let mut all = BTreeMap::new();
            for destination in self.destinations.values().filter(is_shared) {
                compare_repetitions(destination, &run, &mut all);
            }
            all
        });
    }
}

impl Judge<'_> {
    /// Returns what the repetition of a record of this sample does to a field; `None` if no run has repeated one.
    pub(super) fn repetition(
        &self,
        class: &Class,
        destination: &Destination,
        name: &str,
    ) -> Option<Repetition> {
        let place = (class.sample(self.plan), destination.name.clone(), name.to_owned());
        self.spec.repetitions.get()?.get(&place).copied()
    }
}

/// Compares the entries that each record has written with their values after its further deliveries.
fn compare_repetitions(
    destination: &Destination,
    run: &SerialRun,
    all: &mut BTreeMap<Place, Repetition>,
) {
    let ledger = &run.ledger;
    let receipts = ledger.inputs.iter().flat_map(|input| &input.receipts);
    let receipts = BTreeSet::from_iter(receipts.map(|receipt| receipt.event));
    for writes in ledger.entries(&destination.name) {
        let values =
            writes.iter().map(|write| Some(joined(&destination.value(write, &ledger.ids)?)));
        let values = Vec::from_iter(values);
        let names = BTreeSet::from_iter(values.iter().flatten().flat_map(Fields::keys));
        // Each is a number of writes.
        let before = |event: &EventId| writes.partition_point(|write| write.event < *event);
        let after =
            |receipt: &Receipt| receipts.range(receipt.event..).nth(1).map_or(writes.len(), before);
        for (input, sample) in ledger.inputs.iter().zip(&run.samples) {
            let [first, second, ..] = &input.receipts[..] else { continue };
            for name in names.iter().filter(|_| after(first) > before(&first.event)) {
                let value = |count: usize| field(values[count - 1].as_ref(), name);
                let old = value(after(first));
                let repetition = if input.receipts.iter().any(|again| value(after(again)) != old) {
                    Repetition::Differs
                } else if value(before(&second.event)) != old {
                    Repetition::Restores
                } else {
                    Repetition::Untested
                };
                let place = (sample.clone(), destination.name.clone(), String::clone(name));
                let known = all.entry(place).or_insert(repetition);
                *known = repetition.max(*known);
            }
        }
    }
}

/// True if these fields have the values that an input of the trial gives them in the serial run.
pub(super) fn is_older(
    judge: &Judge<'_>,
    entry: &[Version],
    actual: Option<&Fields>,
    names: &[&String],
) -> bool {
    entry.iter().any(|version| {
        input(judge, version).is_some()
            && actual.is_some() == version.1.is_some()
            && names.iter().all(|name| field(version.1.as_ref(), name) == field(actual, name))
    })
}

/// True unless a repetition of the zombie's own record sets each of these fields back as the zombie has. Another record may well do so,
/// such as one that creates the entry with its defaults.
pub(super) fn may_lose_update(
    judge: &Judge<'_>,
    destination: &Destination,
    entry: &[Version],
    found: &[(&Write, Option<&Fields>)],
    names: &[&String],
) -> bool {
    let is_restored = |name: &&String| {
        let runs = found.chunk_by(|(_, one), (_, other)| field(*one, name) == field(*other, name));
        let Some(&[(write, value), ..]) = runs.last() else { return false };
        let records = records_of(judge, entry, (write, value), name);
        !records.is_empty()
            && records.iter().all(|class| {
                judge.repetition(class, destination, name) == Some(Repetition::Restores)
            })
    };
    !judge.spec.setup.contract.waives(Untested::LateWrites(&destination.name))
        && !names.iter().all(is_restored)
}

/// Returns the records for which a zombie may have made a write that sets this field. Of those that it had lost to a successor, they
/// leave the field like that in the serial run. If some leave the whole entry like that, only those count.
fn records_of<'e>(
    judge: &Judge<'_>,
    entry: &'e [Version],
    (write, value): (&Write, Option<&Fields>),
    name: &str,
) -> Vec<&'e Class> {
    let is_lost = |input: &Input| {
        let mut own = input.receipts.iter().filter(|own| own.machine == write.output.by);
        own.any(|own| own.event < write.event && judge.ledger.is_zombie(input, own, write.event))
    };
    let candidates = entry.iter().filter(|version| {
        field(version.1.as_ref(), name) == field(value, name)
            && input(judge, version).is_some_and(is_lost)
    });
    let (equal, others): (Vec<_>, Vec<_>) = candidates.partition(|(_, old)| old.as_ref() == value);
    let records = if equal.is_empty() { others } else { equal };
    records.into_iter().filter_map(|(by, _)| by.as_ref()).collect()
}

/// Says how these fields of an entry are wrong, which have not gone further than in the serial run. `found` has its values in the trial.
pub(super) fn deviations(
    judge: &Judge<'_>,
    destination: &Destination,
    entry: &[Version],
    found: &[(&Write, Option<&Fields>)],
    names: &[&String],
) -> Vec<Deviation> {
    let (Some((write, actual)), Some((_, goal))) = (found.last(), entry.last()) else {
        return vec![Deviation::Shortfall];
    };
    let is_by_program =
        write.output.by != write.store || destination.is_topic || destination.is_local;
    if !is_by_program || names.is_empty() || !is_older(judge, entry, *actual, names) {
        return vec![Deviation::Shortfall];
    }
    // A send may take effect only after a later one.
    let moment = |index: usize| found[..=index].iter().map(|(own, _)| own.event).max();
    // An entry may pass through its final value, so an equal one before the input that sets it does not show the work on that.
    let delivery = |version| input(judge, version).map(|input| input.event);
    let complete = entry.last().and_then(delivery);
    let is_right_without_zombies = |name: &&String| {
        let expected = field(goal.as_ref(), name);
        let versions = entry.iter().rev();
        let setter =
            versions.take_while(|(_, value)| field(value.as_ref(), name) == expected).last();
        let is_late = |index: usize| {
            moment(index) > setter.and_then(delivery)
                && moment(index).is_some_and(|at| is_by_zombie(judge, entry, found[index].0, at))
        };
        // The owner's write of another field keeps what a zombie has left in this one.
        let is_kept = |index: usize| {
            let (value, previous) = (found[index].1, index.checked_sub(1).map(|at| found[at].1));
            previous.is_some_and(|own| own != value && field(own, name) == field(value, name))
        };
        let of_owner = (0..found.len()).rfind(|index| !is_late(*index) && !is_kept(*index));
        of_owner.is_some_and(|index| field(found[index].1, name) == expected)
    };
    if moment(found.len() - 1) > complete && names.iter().all(is_right_without_zombies) {
        vec![Deviation::Stale]
    } else if found.iter().any(|(own, value)| *value == goal.as_ref() && Some(own.event) > complete)
    {
        vec![Deviation::Stale, Deviation::Shortfall]
    } else {
        vec![Deviation::Shortfall]
    }
}

fn field<'f>(value: Option<&'f Fields>, name: &str) -> Option<&'f String> {
    value?.get(name)
}

fn input<'j>(judge: &Judge<'j>, (by, _): &Version) -> Option<&'j Input> {
    Some(&judge.ledger.inputs[judge.work(by.as_ref()?)?])
}

/// True if the writer had lost the last record of this entry that it had received, by the event at which its write took effect.
fn is_by_zombie(judge: &Judge<'_>, entry: &[Version], write: &Write, at: EventId) -> bool {
    let inputs = entry.iter().filter_map(|version| input(judge, version));
    let receipts = inputs.flat_map(|input| {
        let own = input.receipts.iter().filter(|own| own.machine == write.output.by);
        own.filter(|own| own.event < write.event).map(move |own| (input, own))
    });
    let last = receipts.max_by_key(|(_, own)| own.event);
    last.is_some_and(|(input, own)| judge.ledger.is_zombie(input, own, at))
}
