//! Finds the record for which a running total was written, if the output has only the key and no id.
//!
//! A wrong total belongs to no record, or even equals what an earlier one owes. But a process works on the records of a key in
//! turn, so the order shows which value was expected. That only explains a missing output, and no verdict depends on it.

use crate::judge::{
    Judge,
    ids::InputIndex,
    ledger::{Input, Write},
    template::contrast,
};

/// The delivery for which a write was made.
pub(crate) struct Turn {
    /// Its input and its receipt, after those of the key that the process has skipped.
    pub receipts: Vec<(InputIndex, usize)>,
    /// The first effect of the destination.
    pub effect: usize,
    /// How the write differs from what it owes, if it does.
    pub difference: Option<String>,
}

/// `owner` is the input for which the write counts.
pub(crate) fn turn(judge: &Judge<'_>, write: &Write, owner: Option<InputIndex>) -> Option<Turn> {
    let (Judge { spec, ledger, .. }, output) = (judge, &write.output);
    let destination = spec.destinations.get(&output.destination).filter(|destination| {
        destination.entries.is_none() && spec.setup.stateful.contains(&output.destination)
    })?;
    let items = write.items(&ledger.ids, &destination.layout);
    let [item] = &items[..] else { return None };
    let actual = destination.compared(&item.fields).filter(|_| item.named.is_empty())?;
    let has_key = |input: &Input| {
        input.key().next().is_some()
            && input.key().all(|key| item.fields.values().any(|value| **value == *key.value))
    };
    let (effect, mut waiting, mut last_right) = (destination.first_effect, Vec::new(), None);
    for (work, input) in ledger.inputs.iter().enumerate().filter(|(_, input)| has_key(input)) {
        let receipt = input
            .receipts
            .iter()
            .rposition(|receipt| receipt.is_open && receipt.machine == output.by);
        let Some(receipt) = receipt.filter(|_| !destination.effects(&judge.class(work)).is_empty())
        else {
            continue;
        };
        match input.receipts[receipt].turns.get(&effect) {
            Some(is_right) => last_right = is_right.then_some(work),
            None => waiting.push((work, receipt)),
        }
    }
    if let Some(at) = waiting.iter().position(|(work, _)| Some(*work) == owner) {
        return Some(Turn { receipts: waiting[..=at].to_vec(), effect, difference: None });
    }
    // A retry takes no turn.
    let next = *waiting.first().filter(|_| owner.is_none() || owner != last_right)?;
    let [owed] = &destination.owed.get(&judge.class(next.0))?[..] else { return None };
    let expected = owed.fields.as_ref()?;
    let difference = (actual != *expected).then(|| contrast(&actual, expected));
    Some(Turn { receipts: vec![next], effect, difference })
}
