//! Checks that an entry keeps the time or the generated id that it has got first, like the start of a trial period or an API key.
//!
//! Such a value is masked, so the final value of the entry does not show that it was replaced.

use retrial_history::Deviation;

use crate::judge::{
    template::is_null,
    totals::{Finding, Totals},
};

/// Describes a write that replaces such a value, unless it repeats the work of the record that sets it. That may be intended.
pub(crate) fn check(totals: &Totals<'_>) -> Option<Finding> {
    let Totals { judge, destination, .. } = *totals;
    let entries = destination.entries.as_ref().filter(|_| !destination.kept.is_empty())?;
    totals.pair(entries).0.into_iter().find_map(|(entry, found)| {
        destination.kept.iter().find_map(|name| {
            let (setter, first) = entry.iter().find(|(_, fields)| {
                fields.as_ref().and_then(|fields| fields.get(name)).is_some_and(|own| !is_null(own))
            })?;
            let setter = &judge.ledger.inputs[judge.work(setter.as_ref()?)?];
            // An entry that the serial run removes may get a new value afterwards.
            let is_removed = entry.iter().any(|(_, fields)| fields.is_none());
            let values = found.iter().map(|(write, fields)| (*write, *fields, write.value(name)));
            let values = Vec::from_iter(values.filter(|(.., own)| is_removed || own.is_some()));
            values.windows(2).filter(|_| setter.receipts.len() < 2).find_map(|pair| {
                let [(.., before), (new, fields, after)] = [pair[0], pair[1]];
                let (before, after) = before.zip(after)?;
                (before != after && fields != first.as_ref()).then(|| {
                    let what = format!(
                        "`{}` replaces the {name} {before}, which later records usually keep,",
                        new.output.content
                    );
                    Finding::new(Some(Deviation::Unexpected), what, Some(new.event))
                        .unless_masked(vec![name.clone()])
                })
            })
        })
    })
}
