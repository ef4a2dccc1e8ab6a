//! Accounts for what is left at the end, and counts for no record (after Jepsen's `set` checker).
//!
//! At a destination that the contract describes, it is a violation. Elsewhere it may be an alert as well as a refund, so it is a
//! question. The same goes for what a record leaves that was diverted, because no serial run shows that path.

use std::{cell::LazyCell, collections::BTreeSet};

use retrial_history::{Deviation, Medium, Standing};
use retrial_plan::Untested;

use crate::{
    ids::Work,
    items::{Fields, Item},
    judge::Judge,
    ledger::{DELETED, FinalLogs, Write},
    repeats::repeated,
    serial::Class,
    terms::Destination,
};

/// What an item is that has the id of a record, and counts for none.
pub(crate) enum Leftover {
    /// The verdicts need nothing further: its record is lost, or nothing is specified for that.
    Covered,
    /// Work that was done or begun a second time.
    Repetition,
    /// A second output whose record may have met a later state, which shows in these fields.
    Restated(Vec<String>),
    /// Its record does not owe its usual outputs.
    Unspecified,
    Unexpected,
}

/// The writes of a group or a caller that have remained.
pub(crate) struct Remains<'r> {
    pub judge: &'r Judge<'r>,
    pub of: &'r str,
    pub logs: &'r dyn FinalLogs,
}

impl<'r> Remains<'r> {
    /// Returns the writes that exist, and that no later one has replaced.
    pub fn writes(&self) -> impl Iterator<Item = &'r Write> {
        let writes = &self.judge.ledger.writes;
        writes.iter().filter(|write| {
            let mut later = std::iter::successors(write.next, |next| writes[*next].next);
            write.copies(self.logs) > 0 && later.all(|next| writes[next].copies(self.logs) == 0)
        })
    }

    /// Returns the effects that exist, each with its input.
    pub fn effects(&self) -> BTreeSet<(Work, usize)> {
        let writes = self.judge.ledger.writes.iter().filter(|write| write.copies(self.logs) > 0);
        writes.flat_map(|write| &write.credits).map(|credit| (credit.work, credit.effect)).collect()
    }

    /// False for a request that was not accepted, and for a record that the group did not have to process.
    pub fn is_owed(&self, class: &Class) -> bool {
        let Class::Generated(source, number) = class else { return true };
        let Judge { plan, ledger, .. } = self.judge;
        match plan.callers.contains_key(&**source) {
            true => self.judge.work(class).is_some_and(|work| ledger.inputs[work].is_accepted),
            false => self.logs.is_required(self.of, source, *number),
        }
    }

    /// True for a malformed or rejected input, for which a contract says nothing.
    fn is_bad(&self, work: Work) -> bool {
        self.judge.ledger.is_waived(work) || self.judge.ledger.inputs[work].rejection.is_some()
    }

    /// Classifies the items with an id at a destination that is compared for each record.
    pub fn leftovers(&self, destination: &Destination) -> Vec<(&'r Write, Leftover)> {
        let (judge @ Judge { terms, ledger, .. }, mut all) = (self.judge, Vec::new());
        let effects = LazyCell::new(|| self.effects());
        let intermediate = LazyCell::new(|| self.intermediate(destination));
        let classify = |write: &Write, item: &Item, work: Work| {
            let (class, has) = (judge.class(work), |effect| effects.contains(&(work, effect)));
            if self.is_bad(work) || !terms.reached.contains_key(&class) {
                return Leftover::Covered;
            }
            let difference = judge.difference(destination, item, work);
            // Some of the records in a running total may have been redelivered only after the write.
            let is_known = judge.is_permitted(&write.output, item, work)
                || difference.as_ref().is_some_and(|fields| intermediate.contains(fields))
                || repeated(&ledger.inputs, |work| judge.class(work), destination, item).is_some();
            if !destination.effects(&class).all(has) {
                let is_lost = self.is_owed(&class) && !has(terms.alternative());
                return if is_lost || is_known { Leftover::Covered } else { Leftover::Unspecified };
            }
            let is_restated = item.is_expected
                && ledger.inputs[work].receipts.len() > 1
                && terms.setup.stateful.contains(&destination.name);
            match difference.filter(|_| is_restated) {
                _ if is_known => Leftover::Repetition,
                Some(fields) => Leftover::Restated(fields.into_keys().collect()),
                None => Leftover::Unexpected,
            }
        };
        for write in self.writes().filter(|write| write.output.destination == destination.name) {
            for item in &write.unmatched {
                all.extend(
                    item.named.iter().map(|(work, _)| (write, classify(write, item, *work))),
                );
            }
        }
        all
    }

    /// Returns how entries have differed on their way to the right value, like a row that is pending. A kill can leave one so.
    fn intermediate(&self, destination: &Destination) -> BTreeSet<Fields> {
        let entries = self.judge.ledger.entries(&destination.name);
        let early = entries.iter().flat_map(|writes| {
            &writes[..writes.iter().position(|write| write.unmatched.is_empty()).unwrap_or(0)]
        });
        let items = early.flat_map(|write| &write.unmatched);
        items
            .filter_map(|item| self.judge.difference(destination, item, item.named.first()?.0))
            .collect()
    }

    /// Returns the writes that are unexpected unless their owner has intended them. `reads` has the group's own topics.
    pub fn doubtful(&self, reads: impl Fn(&str) -> bool) -> Vec<&'r Write> {
        let terms = self.judge.terms;
        let compared = terms.destinations.values().filter(|own| own.entries.is_none());
        let leftovers = compared.flat_map(|destination| {
            self.leftovers(destination).into_iter().filter_map(|(write, leftover)| match leftover {
                Leftover::Covered | Leftover::Repetition => None,
                Leftover::Unspecified => Some(write),
                _ => destination.asked.is_some().then_some(write),
            })
        });
        let others = self.writes().filter(|write| {
            let topic = write.output.destination.strip_prefix("topic ");
            !topic.is_some_and(&reads) && self.is_uncompared(write)
        });
        let all = leftovers.chain(others);
        all.filter(|write| !is_waived(self.judge, &write.output.destination)).collect()
    }

    /// True if no entry of the contract and no comparison covers a write.
    fn is_uncompared(&self, write: &Write) -> bool {
        let (Judge { terms, ledger, plan, .. }, output) = (self.judge, &write.output);
        let name = &output.destination;
        // A caller has the writes of all programs.
        let is_delegated = plan
            .group_of(&output.by)
            .is_some_and(|(group, _)| group != self.of && plan.has_contract(group));
        if !terms.has_serial_run
            || is_delegated
            || matches!(output.medium, Medium::Printed | Medium::View)
            || terms.declared.iter().any(|entry| entry.is_match(output))
        {
            return false;
        }
        // Without an id, it may be for the bad record, or be the program's own state, like a checkpoint or a lease.
        let needs_id =
            write.follows_bad_record || matches!(output.medium, Medium::File | Medium::Expiring);
        if let Some(destination) = terms.destinations.get(name) {
            // Totals leave out the removal of an entry that is older than the trial.
            let is_left_out = |item: &Item| item.named.is_empty() || destination.entries.is_some();
            return write.is_bare_removal()
                && write.unmatched.iter().any(is_left_out)
                && !(needs_id || destination.has_background || destination.is_merged)
                && destination.templates.iter().all(|cause| !cause.content.contains_key(DELETED));
        }
        let standing = terms.setup.select(Some(name)).next().map(|known| &known.standing);
        let is_covered = |item: &Item, work: Work| {
            // A kill can leave an entry that the serial run has removed again, such as a lock.
            let reached = terms.reached.get(&self.judge.class(work));
            self.is_bad(work)
                || write.credits.iter().any(|credit| credit.work == work)
                || self.judge.is_permitted(output, item, work)
                || reached.is_some_and(|all| output.change.key().is_some() && all.contains(name))
        };
        let is_unexpected = |item: &Item| match &self.judge.mentioned(output, item)[..] {
            [] => standing.is_none() && !needs_id,
            works => works.iter().any(|work| !is_covered(item, *work)),
        };
        !matches!(standing, Some(Standing::NotJudged(_)))
            && write.items(&ledger.ids, false, &[]).iter().any(is_unexpected)
    }
}

/// True if the contract lets a program write anything further to a destination.
pub(crate) fn is_waived(judge: &Judge<'_>, output: &str) -> bool {
    let contract = &judge.terms.setup.contract;
    // `waive."*"` does not reach into an output that is required.
    contract.waiver(output).is_some()
        || contract.waive.contains_key(&Untested::Unexpected(output).to_string())
}

/// Returns what an output is that no record owes, given whether it equals one that the program writes without faults.
pub(crate) fn surplus(is_repetition: bool) -> Deviation {
    if is_repetition { Deviation::Excess } else { Deviation::Unexpected }
}
