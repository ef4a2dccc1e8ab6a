//! Recognizes an aborted send that a program may have built again, with a new time or id. Losing one of two outputs that differ in
//! only those gives the same history, so its owner has to decide.

use std::collections::BTreeSet;

use retrial_plan::ContractPlan;

use super::mask_line;
use crate::judge::{
    ids::has_digit,
    items::{is_masked, without_indices},
    retries::retries,
    serial::SerialRun,
    template::{MASKED, map_words},
};

/// The length from which a word with a digit may be generated: that of a Unix time.
const MIN_GENERATED_LENGTH: usize = 10;

fn without_generated(value: &str) -> String {
    map_words(value, |_, word| {
        if word.len() >= MIN_GENERATED_LENGTH && has_digit(word) { MASKED } else { word }.to_owned()
    })
}

/// Returns why it is unknown whether the run has lost an aborted send, with the remedy.
pub(super) fn possible_retry(run: &SerialRun, name: &str, given: &ContractPlan) -> Option<String> {
    let pairs = retries(&run.ledger, &run.aborted, Some(given), without_generated);
    pairs.into_iter().rev().find_map(|[send, retry]| {
        let (send, retry) = (&send.output, &retry.output);
        let output = &send.destination;
        let mask = given.mask_of(output);
        let changed = send.content.fields.iter().filter(|field| !retry.content.fields.contains(field));
        let changed = changed.map(|field| without_indices(&field.name));
        let changed = BTreeSet::from_iter(changed.filter(|field| !is_masked(mask, field)));
        (!changed.is_empty() && given.waiver(output).is_none()).then(|| {
            format!(
                "it aborts `{}` at {output}, and then commits `{}`. If that is a retry, add `{}` to \
                 [contract.{name}]. Otherwise the aborted record is lost",
                send.content,
                retry.content,
                mask_line(output, mask, &Vec::from_iter(changed)),
            )
        })
    })
}
