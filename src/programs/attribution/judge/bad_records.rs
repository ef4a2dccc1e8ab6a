//! Accounts for what a program writes for a *bad record*: a malformed one, a tombstone, or one without a key.
//!
//! Nothing is owed for such a record, and no serial run has one. The program may skip it, pass it on or put it aside, since none
//! of that makes anything up. Any other output has content that the record cannot have given it, as when a handler goes on with
//! the value of the record before. That may also be how the program reports an error, so it is a question.

use retrial_history::{Field, Medium};
use retrial_plan::{Irregularity, longest_match};

use crate::judge::{
    Judge, ids::InputIndex, items::payload, ledger::Write, template::is_null, unexpected::Remains,
};

/// Returns the remaining writes that are for a bad record, and have more than that record explains.
pub(crate) fn unaccounted<'r>(remains: &Remains<'r>) -> Vec<&'r Write> {
    let judge @ Judge { ledger, spec, .. } = remains.judge;
    let bad = Vec::from_iter(ledger.inputs.iter().enumerate().filter_map(|(work, input)| {
        let with = (*ledger.waived.get(&input.origin)?)?;
        (with != Irregularity::Expiring).then_some((work, with))
    }));
    let writes = remains.writes().filter(|Write { output, .. }| {
        spec.has_serial_run
            && !bad.is_empty()
            && !matches!(output.medium, Medium::Printed | Medium::View)
    });
    let unaccounted = writes.filter(|write| {
        write.is_lasting()
            && !remains.is_delegated(write)
            && bad.iter().any(|&(work, with)| {
                is_for(judge, write, work) && !is_explained(judge, write, work, with)
            })
    });
    unaccounted.collect()
}

/// True if a write has an id of this input or, after its delivery, its key.
fn is_for(Judge { ledger, .. }: &Judge<'_>, write: &Write, work: InputIndex) -> bool {
    let input = &ledger.inputs[work];
    ledger.named_in(&write.output.content).contains(&work)
        || (write.event > input.event && write.quotes(input.key()))
}

fn is_explained(judge: &Judge<'_>, write: &Write, work: InputIndex, with: Irregularity) -> bool {
    let (Judge { ledger, spec, .. }, output) = (judge, &write.output);
    let (input, name) = (&ledger.inputs[work], &output.destination);
    let Some(destination) = spec.destinations.get(name) else {
        // The dead letter of a tombstone has nothing to copy but its key.
        return (with == Irregularity::Tombstone && output.medium == Medium::Topic)
            || longest_match(&spec.setup.contract.permit, name).is_some()
            || spec.setup.select(Some(name)).next().is_some()
            || write.quotes(payload(&input.content));
    };
    match with {
        Irregularity::Tombstone => {
            let mut values =
                output.content.fields.iter().filter(|field| field.name.starts_with(Field::VALUE));
            output.medium == Medium::Topic && values.all(|field| is_null(&field.value))
        }
        Irregularity::MissingKey => {
            let (items, class) = (judge.items(write), judge.class(work));
            let mut own = items.iter().filter(|item| item.named.contains(&work));
            own.all(|item| {
                let difference = destination.difference(item, Some((&class, input)));
                difference.values().all(|value| is_null(value))
                    || judge.is_permitted(output, item, work)
            })
        }
        _ => write.quotes(payload(&input.content)),
    }
}
