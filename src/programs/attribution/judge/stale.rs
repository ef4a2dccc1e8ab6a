//! Tells a final value that lacks work from one that an older value has overwritten.
//!
//! At-least-once delivery allows a zombie to repeat a write late. So if an entry would be right without the writes of zombies, only
//! the order is violated. A write may set only some fields, so each field is followed on its own.
//!
//! That holds only if the late write equals a repetition of its record. A program that reads a value, changes it and stores it again
//! erases what later records have done. Its writes look the same, so one serial run sends each record again after the later ones.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{Deviation, EventId};
use retrial_plan::{Plan, Untested};

use crate::judge::{
    Judge,
    items::joined,
    ledger::{Input, Receipt, Write},
    serial::{Class, SerialRun},
    spec::{Destination, Restored, Spec, Version},
    template::{Fields, differences},
};

impl Spec {
    /// Notes which fields a repeated record gives their old values, unless that is known. The run must send its records in order,
    /// and then again in reverse order. It is made only if an entry of a store has several values.
    pub fn learn_repetitions(&self, plan: &Plan, run: impl FnOnce() -> SerialRun) {
        self.restored.get_or_init(|| {
            let stores = Vec::from_iter(self.destinations.values().filter(|own| {
                !own.is_topic && own.entries.iter().flatten().any(|entry| entry.len() > 1)
            }));
            let mut all = Restored::new();
            if !stores.is_empty() {
                let mut run = run();
                run.identify(plan, &self.setup.contract);
                stores.into_iter().for_each(|store| compare_repetitions(store, &run, &mut all));
            }
            all
        });
    }
}

/// Compares the entries that each record has written with their values after its second delivery.
fn compare_repetitions(store: &Destination, run: &SerialRun, all: &mut Restored) {
    let ledger = &run.ledger;
    let receipts = ledger.inputs.iter().flat_map(|input| &input.receipts);
    let receipts = BTreeSet::from_iter(receipts.map(|receipt| receipt.event));
    for writes in ledger.entries(&store.name) {
        let values = Vec::from_iter(writes.iter().map(|write| {
            let item = write.items(&ledger.ids, &store.layout).pop()?;
            Some(joined(&store.compared(&item.fields).unwrap_or(item.fields)))
        }));
        let names = BTreeSet::from_iter(values.iter().flatten().flat_map(Fields::keys));
        let last_write = |receipt: &Receipt| {
            let next = receipts.range(receipt.event..).nth(1);
            writes.iter().rposition(|write| next.is_none_or(|next| write.event < *next))
        };
        for (input, sample) in ledger.inputs.iter().zip(&run.samples) {
            let [first, second] = &input.receipts[..] else { continue };
            let own = last_write(first).filter(|index| writes[*index].event > first.event);
            let Some((old, new)) = own.zip(last_write(second)) else { continue };
            for name in &names {
                let place = (sample.clone(), store.name.clone(), String::clone(name));
                let [old, new] = [old, new].map(|index| field(values[index].as_ref(), name));
                *all.entry(place).or_insert(true) &= old == new;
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
/// such as one that creates the entry with its defaults. A topic keeps the newer value too, and only their order is wrong.
pub(super) fn may_lose_update(
    judge @ Judge { plan, spec, .. }: &Judge<'_>,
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
            && records.into_iter().all(|class| {
                let place = (class.sample(plan), destination.name.clone(), String::clone(name));
                spec.restored.get().and_then(|all| all.get(&place)) == Some(&true)
            })
    };
    !destination.is_topic
        && !spec.setup.contract.waives(Untested::LateWrites(&destination.name))
        && !names.iter().all(is_restored)
}

/// Returns the records for which a zombie may have made a write that sets this field. Of those that it had lost to a successor, they
/// leave the field like that in the serial run, and the fewest others different.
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
    let mut by_distance = BTreeMap::<_, Vec<_>>::new();
    for version @ (by, old) in entry {
        if field(old.as_ref(), name) == field(value, name)
            && input(judge, version).is_some_and(is_lost)
        {
            let distance = value.zip(old.as_ref()).map(|(new, old)| differences(new, old).len());
            by_distance.entry(distance).or_default().extend(by);
        }
    }
    by_distance.into_values().next().unwrap_or_default()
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
