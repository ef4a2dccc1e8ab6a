//! Tells a final value that lacks work from one that an older value has overwritten.
//!
//! At-least-once delivery allows a zombie to repeat a write late. So if an entry would be right without the writes of zombies, only
//! the order is violated. A write may set only some fields, so each field is followed on its own.

use std::collections::BTreeSet;

use retrial_history::{Deviation, EventId};

use crate::judge::{
    Judge,
    ledger::{Input, Write},
    spec::{Destination, Version},
    template::{Fields, differences},
};

/// Says how an entry is wrong that has not gone further than in the serial run. `found` has its values in the trial.
pub(super) fn deviations(
    judge: &Judge<'_>,
    destination: &Destination,
    entry: &[Version],
    found: &[(&Write, Option<&Fields>)],
) -> Vec<Deviation> {
    let (Some((write, actual)), Some((_, goal))) = (found.last(), entry.last()) else {
        return vec![Deviation::Shortfall];
    };
    let names = match (actual, goal) {
        (Some(actual), Some(goal)) => BTreeSet::from_iter(differences(actual, goal)),
        _ => actual.iter().copied().chain(goal).flat_map(Fields::keys).collect(),
    };
    let is_older = |version: &Version| {
        input(judge, version).is_some()
            && actual.is_some() == version.1.is_some()
            && names.iter().all(|name| field(version.1.as_ref(), name) == field(*actual, name))
    };
    let is_by_program =
        write.output.by != write.store || destination.is_topic || destination.is_local;
    if !is_by_program || names.is_empty() || !entry.iter().any(is_older) {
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
