//! Finds transactions that were aborted although their program did not want it.

use retrial_history::MachineEvent;

use crate::index::Index;
use retrial_model::{Promise, Transaction};

/// Returns these transactions of a producer. The members of a group are left out: they do the work of such a transaction
/// again.
pub(crate) fn uncommitted<'i, 'a>(
    index: &'i Index<'a>,
    producer: &'i str,
) -> impl Iterator<Item = &'i Transaction<'a>> {
    let own = index.transactions.all.iter().filter(move |it| **it.node == *producer);
    let is_program = index.group_of(producer).is_none();
    own.filter(move |it| is_program && is_wanted(index, it) && is_aborted(index, it))
}

/// True if the program asked to commit it, or died before it could ask for anything.
fn is_wanted(index: &Index<'_>, transaction: &Transaction<'_>) -> bool {
    let over = &index.history.event(transaction.over).kind;
    let has_died = matches!(over.machine(), Some(MachineEvent::Stopped { .. }));
    transaction.commit_asked.is_some() || (transaction.told.is_none() && has_died)
}

/// True if none of its records counts, as its program was told or as the logs show.
fn is_aborted(index: &Index<'_>, transaction: &Transaction<'_>) -> bool {
    let mut places =
        transaction.sent.iter().flat_map(|it| index.transactions.places(it)).peekable();
    let is_known = transaction.promise() == Promise::Aborted || places.peek().is_some();
    transaction.promise() != Promise::Committed
        && is_known
        && !places.any(|(partition, offset)| index.fates.counts(partition, *offset))
}
