//! Collects the writes about which only their owner can decide, and leaves out those that the contract waives.

use std::collections::BTreeSet;

use retrial_plan::Untested;

use crate::judge::{Judge, ledger::Write, order, unexpected::Remains};

/// Why a write is unexpected unless its owner has intended it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Doubt {
    /// It counts for nothing.
    Further,
    /// See [`bad_records`](crate::judge::bad_records).
    OfBadRecord,
    /// See [`order::after_alternative`].
    AfterAlternative,
    /// See [`order::reversed`].
    Reversed,
}

impl Doubt {
    /// Returns the name under which a contract waives it at an output.
    pub fn waiver(self, output: &str) -> String {
        let name = match self {
            Doubt::Further => Untested::Unexpected(output),
            Doubt::OfBadRecord => Untested::OfBadRecords(output),
            Doubt::AfterAlternative => Untested::AfterAlternative(output),
            Doubt::Reversed => Untested::Order(output),
        };
        name.to_string()
    }

    /// True if the contract waives it at an output. A waiver of all further writes covers those for a bad record and after an
    /// alternative, but not the order of the usual ones.
    pub fn is_waived(self, judge: &Judge<'_>, output: &str) -> bool {
        let contract = &judge.spec.setup.contract;
        let has = |doubt: Doubt| contract.waive.contains_key(&doubt.waiver(output));
        // `waive."*"` does not reach into an output that is required.
        contract.waiver(output).is_some()
            || has(self)
            || (self != Doubt::Reversed && has(Doubt::Further))
    }
}

/// Returns the writes that are unexpected unless their owner has intended them. `reads` has the group's own topics.
pub(crate) fn doubtful<'r>(
    remains: &Remains<'r>,
    reads: impl Fn(&str) -> bool,
) -> Vec<(&'r Write, Doubt)> {
    let kinds = [
        (remains.further(reads), Doubt::Further),
        (remains.of_bad_records(), Doubt::OfBadRecord),
        (order::after_alternative(remains), Doubt::AfterAlternative),
        (order::reversed(remains), Doubt::Reversed),
    ];
    let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
    for (writes, doubt) in kinds {
        let open = writes.into_iter().filter(|write| {
            !doubt.is_waived(remains.judge, &write.output.destination) && seen.insert(write.event)
        });
        all.extend(open.map(|write| (write, doubt)));
    }
    all
}
