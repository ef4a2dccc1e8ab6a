//! Checks the order among the outputs of one record. That between records is the guarantee `effects-in-key-order`.

use std::collections::BTreeMap;

use retrial_history::Field;

use crate::judge::{
    Judge,
    ids::InputIndex,
    ledger::{Match, Write},
    unexpected::FinalWrites,
};

/// Returns the usual outputs that a delivery has caused after its alternative or its rejection, for a record that has remained incomplete.
///
/// An alternative ends the work on its record, so it permits only what was done until then. An order that is shipped after its
/// charge went to a dead-letter topic, or was declined, may be neither of its two outcomes.
pub fn after_alternative<'r>(final_writes: &FinalWrites<'r>) -> Vec<&'r Write> {
    let judge @ Judge { spec, ledger, .. } = final_writes.judge;
    // The inputs that were put aside, each with its latest delivery then.
    let (mut diverted, mut later) = (BTreeMap::new(), Vec::new());
    for write in final_writes.writes() {
        let (alternatives, usual): (Vec<&Match>, Vec<_>) = write
            .matches
            .iter()
            .partition(|matched| spec.alternatives().any(|effect| effect == matched.effect));
        // A shared entry has no matches, so nothing shows for which of several deliveries it was written.
        let entries = write.unmatched.iter().filter(|item| item.is_expected);
        let entries = entries
            .flat_map(|item| &item.named)
            .map(|work| (*work, ledger.inputs[*work].receipts.len().checked_sub(1)));
        let mut deliveries =
            usual.iter().map(|matched| (matched.work, matched.receipt)).chain(entries);
        let has_ended = |work: InputIndex, receipt| {
            let rejection = ledger.inputs[work].rejection.as_ref();
            diverted.get(&work) == Some(&receipt)
                || rejection.is_some_and(|it| it.event < write.event && it.receipt == receipt)
        };
        if spec.of_work().any(|destination| destination.name == write.output.destination)
            && deliveries
                .any(|(work, receipt)| has_ended(work, receipt) && judge.lacks_effect(work))
        {
            later.push(write);
        }
        diverted.extend(alternatives.iter().map(|matched| (matched.work, matched.receipt)));
    }
    later
}

/// Returns the records of a topic that were stored only after another output of their input with the same key, although the serial
/// run sends them first. Its readers may rely on that order. A repetition of both restores it.
pub fn reversed<'r>(final_writes: &FinalWrites<'r>) -> Vec<&'r Write> {
    let (judge, mut all) = (final_writes.judge, Vec::new());
    for destination in judge.spec.required().filter(|destination| destination.is_topic) {
        // By input and key, and then by their position in the serial run, the first and the last write of each output.
        let mut sent = BTreeMap::<_, BTreeMap<_, [&Write; 2]>>::new();
        let mut writes = Vec::from_iter(
            final_writes.writes().filter(|write| write.output.destination == destination.name),
        );
        writes.sort_by_key(|write| write.position(final_writes.logs));
        for write in writes {
            let fields = write.output.content.fields.iter();
            let key = fields.filter(|field| field.name.starts_with(Field::KEY));
            let key = Vec::from_iter(key.map(|field| &field.value));
            for matched in write.matches.iter().filter(|_| !key.is_empty()) {
                let mut owed = judge.owed(destination, matched.work);
                let Some((_, expected)) =
                    owed.find(|(effect, expected)| *effect == matched.effect && expected.is_named)
                else {
                    continue;
                };
                let outputs = sent.entry((matched.work, key.clone())).or_default();
                outputs.entry(expected.position).or_insert([write; 2])[1] = write;
            }
        }
        for outputs in sent.into_values() {
            let pairs = outputs.values().zip(outputs.values().skip(1));
            let reversed = pairs.filter(|([first, _], [_, next])| {
                first.position(final_writes.logs) > next.position(final_writes.logs)
            });
            all.extend(reversed.map(|([first, _], _)| *first));
        }
    }
    all
}
