//! Finds the aborted sends of a serial run that its program has retried. Nothing is lost with those. Any other aborted send
//! remains owed.

use std::collections::{BTreeMap, BTreeSet};

use retrial_history::{EventId, Output, RecordId};
use retrial_plan::{ContractPlan, longest_match, matches_masked};

use crate::{
    ids::{self, has_digit, is_unmistakable},
    items::{MASKED, is_masked, without_indices},
    ledger::Ledger,
    template::{map_words, words},
};

/// The length from which a word with a digit may be a time or a generated id. A status or an amount that depends on a random
/// abort would be masked too, and must not excuse that abort.
const MIN_GENERATED_LENGTH: usize = 10;

/// Returns the aborted sends after which the work on the same input has committed an equal one. A committed send is the retry of
/// at most one send of each transaction.
pub(crate) fn retried(
    ledger: &Ledger,
    contract: &ContractPlan,
    aborted_in: &dyn Fn(&RecordId) -> Option<EventId>,
) -> BTreeSet<EventId> {
    let received = ledger.inputs.iter().flat_map(|input| input.slots().values());
    let received =
        BTreeSet::from_iter(received.map(String::as_str).filter(|word| is_unmistakable(word)));
    // For each committed send, the transactions that it has retried.
    let mut committed = BTreeMap::<_, Vec<BTreeSet<EventId>>>::new();
    let mut retried = BTreeSet::new();
    for write in ledger.writes.iter().rev() {
        let output = &write.output;
        let Some(record) = &output.record else { continue };
        // Even in a masked field, these say which input a send is for.
        let written = output.content.fields.iter().flat_map(|field| ids::words(&field.value));
        let copied = BTreeSet::from_iter(written.filter(|word| received.contains(word)));
        let send = (write.during, &output.destination, copied, compared(output, contract));
        let equal = committed.entry(send).or_default();
        let Some(transaction) = aborted_in(record) else {
            equal.push(BTreeSet::new());
            continue;
        };
        if equal.iter_mut().any(|transactions| transactions.insert(transaction)) {
            retried.insert(write.event);
        }
    }
    retried
}

/// Returns the fields that a retry has to repeat: all but those of the contract's `mask`, and without the times and generated
/// ids that none of its outputs at this destination compares.
fn compared<'o>(output: &'o Output, contract: &ContractPlan) -> BTreeSet<(&'o str, String)> {
    let mask = longest_match(&contract.mask, &output.destination);
    let causes =
        contract.causes.iter().filter(|cause| matches_masked(&cause.output, &output.destination));
    let fields = output.content.fields.iter().filter_map(|field| {
        let name = without_indices(&field.name);
        if mask.is_some_and(|(_, mask)| is_masked(mask, &name)) {
            return None;
        }
        let value = map_words(&field.value, |position, word| {
            let mut patterns =
                causes.clone().filter_map(|cause| longest_match(&cause.content, &name));
            let is_generated = word.len() >= MIN_GENERATED_LENGTH
                && has_digit(word)
                && patterns.all(|(_, pattern)| {
                    pattern == MASKED || words(pattern).get(position) == Some(&MASKED)
                });
            if is_generated { MASKED } else { word }.to_owned()
        });
        Some((&*field.name, value))
    });
    fields.collect()
}
