//! Finds the aborted sends of a serial run that its program seems to have retried. Any other aborted send remains owed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{EventId, Output, RecordId};
use retrial_plan::ContractPlan;

use crate::judge::{
    ids::{InputIndex, is_time, is_unmistakable, words},
    items::is_masked,
    ledger::{Ledger, Write},
};

/// An aborted send after which the work on this input has committed an equal one.
pub(crate) struct Retried {
    pub work: InputIndex,
    pub send: Arc<Output>,
    /// True if that went to another partition.
    pub has_moved: bool,
}

impl Retried {
    pub fn new([send, retry]: [&Write; 2]) -> Option<Self> {
        let has_moved = send.partition.zip(retry.partition).is_some_and(|(from, to)| from != to);
        Some(Retried { work: send.during?, send: Arc::clone(&send.output), has_moved })
    }
}

/// Returns each aborted send after which the work on the same input has committed an equal one, and that retry. The fields of
/// `mask` are left out, and the others are compared by what `compared` returns for their values. A committed send is the retry of
/// at most one send of each transaction.
pub(crate) fn retries<'l>(
    ledger: &'l Ledger,
    aborted: &BTreeMap<RecordId, EventId>,
    contract: Option<&ContractPlan>,
    compared: fn(&str) -> String,
) -> Vec<[&'l Write; 2]> {
    if aborted.is_empty() {
        return Vec::new();
    }
    let received =
        ledger.inputs.iter().flat_map(|input| input.slots().values()).map(String::as_str);
    let ids = BTreeSet::from_iter(received.filter(|word| is_unmistakable(word) && !is_time(word)));
    // The committed sends, each with the transactions that it has retried.
    let mut committed = BTreeMap::<_, Vec<(&Write, BTreeSet<EventId>)>>::new();
    let mut retries = Vec::new();
    for write in ledger.writes.iter().rev() {
        let output = &write.output;
        let Some(record) = &output.record else { continue };
        let mask = contract.map_or(&[][..], |contract| contract.mask_of(&output.destination));
        let fields = output.content.fields.iter();
        // Even in a masked field, these say which input a send is for.
        let named =
            fields.clone().flat_map(|field| words(&field.value)).filter(|word| ids.contains(word));
        let fields = fields
            .filter(|field| !is_masked(mask, &field.name))
            .map(|field| (&field.name, compared(&field.value)));
        let content = (BTreeSet::from_iter(named), BTreeSet::from_iter(fields));
        let equal = committed.entry((write.during, &output.destination, content)).or_default();
        match aborted.get(record) {
            None => equal.push((write, BTreeSet::new())),
            Some(transaction) => {
                equal.sort_by_key(|(retry, _)| retry.partition != write.partition);
                retries.extend(equal.iter_mut().find_map(|(retry, retried)| {
                    retried.insert(*transaction).then_some([write, *retry])
                }));
            }
        }
    }
    retries
}
