//! Checks that a group gets no record before its transaction is committed, and none of an aborted one.

use retrial_history::{Delivery, Event, Fate, TransactionResult};
use retrial_plan::Cause;
use rustc_hash::FxHashSet as HashSet;

use crate::verdict::{Breaches, Verdict, Violation, at};
use crate::{causes::why_it_counts, index::Index};
use retrial_model::{Promise, Transaction};

pub(crate) fn only_committed(index: &Index<'_>, group: &str) -> Verdict {
    let mut examined = 0;
    let mut breaches = Breaches::new();
    let mut seen = HashSet::default();
    for (event, delivery, id) in index.delivered_to(group) {
        let Some(transaction) = index.transactions.of_record(id) else { continue };
        let Delivery { partition, offset, .. } = delivery;
        examined += 1;
        // A truncated record has no fate.
        let is_there = index.transactions.places(id).contains(&(partition, *offset));
        let fate = index.fates.of_record(partition, *offset).filter(|_| is_there);
        let early = transaction.commit_asked.is_none_or(|asked| event.id < asked);
        let (anomaly, word) = match fate {
            Some(Fate::Aborted) => ("aborted-read", "is aborted"),
            Some(Fate::Open) => ("uncommitted-read", "was never committed"),
            _ if transaction.promise() == Promise::Aborted => ("aborted-read", "is aborted"),
            _ if early => ("uncommitted-read", "was still open"),
            _ => continue,
        };
        if seen.insert((partition, *offset)) {
            let place = at(partition, *offset);
            breaches.add((transaction.begun, anomaly), place, || {
                too_early(index, group, event, delivery, transaction, anomaly, word)
            });
        }
    }
    let nothing = "the group got no record of a transaction";
    Verdict::of(index, examined, breaches.into_violations(), nothing)
}

fn too_early(
    index: &Index<'_>,
    group: &str,
    poll: &Event,
    delivery: &Delivery,
    transaction: &Transaction<'_>,
    anomaly: &str,
    word: &str,
) -> Violation {
    let Delivery { partition, offset, .. } = delivery;
    let place = at(partition, *offset);
    let is_committed = index.history.setup.groups.get(group).is_some_and(|it| it.read_committed);
    let mut reason = match is_committed {
        true => why_it_counts(index, transaction, (partition, *offset)),
        false => Cause::ReadUncommitted.into(),
    };
    if reason.cause == Cause::Unexplained {
        let marker = index.transactions.marker_behind(partition, *offset);
        reason.cause = match marker.filter(|it| it.event < poll.id).and_then(|it| it.marker()) {
            Some(TransactionResult::Abort) => Cause::AbortNotSkipped,
            Some(TransactionResult::Commit) => Cause::WrongOutcome,
            None => Cause::Unexplained,
        };
    }
    let what = format!("{group} got {place}, but {} {word}", transaction.name());
    Violation::new(anomaly, what, reason)
        .with(crate::transactions::evidence(transaction))
        .because(poll.id, format!("{} got {place}, which is part of it", poll.node))
        .of([place])
}
