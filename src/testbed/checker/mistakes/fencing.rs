//! Checks that a transaction takes no records after its end, and a partition nothing from a producer or a coordinator
//! that was replaced.

use std::ops::Range;

use retrial_history::{
    DecisionReason, Event, EventId, MachineEvent, TransactionChange, TransactionResult,
};
use retrial_plan::Cause;
use retrial_types::{SortedMap, TopicPartition};

use super::mistake::Checked;
use crate::causes::may_forget_producer;
use crate::transactions::{Append, Transaction};
use crate::{Violation, index::Index, verdict::at};

pub(super) fn check(index: &Index<'_>, checked: &mut Checked) {
    for transaction in &index.transactions.all {
        checked.examined += 1;
        if let Some(violation) = not_fenced(index, transaction) {
            checked.add(None, violation);
        }
        if let Some(violation) = aborted_in_same_epoch(index, transaction) {
            checked.add(index.group_of(transaction.node), violation);
        }
        if let Some(violation) = committed_after_abort(index, transaction) {
            checked.add(index.group_of(transaction.node), violation);
        }
    }
    for (partition, log) in &index.logs {
        // The last batch of each producer, and its last marker.
        let mut last = SortedMap::new();
        let mut markers = SortedMap::new();
        for &append in index.transactions.uncompacted(partition) {
            let before = last.insert(append.producer, append);
            let marker = append.marker().and_then(|_| markers.insert(append.producer, append));
            let earlier =
                [before, marker].into_iter().flatten().filter(|it| it.batch.base >= log.start);
            for violation in earlier.filter_map(|it| of_older_epoch(index, partition, [it, append]))
            {
                checked.add(None, violation);
            }
            if let Some(marker) = before.filter(|it| it.marker().is_some())
                && let Some(record) = log.at(append.batch.base).and_then(|it| it.id.as_ref())
                && let Some(transaction) = index.transactions.of_record(record)
                && let Some(violation) =
                    behind_its_marker(index, transaction, partition, [marker, append])
            {
                checked.add(None, violation);
            }
        }
    }
}

/// Checks that the epochs of a producer and of its coordinator do not fall from one batch to a later one, unless the leader
/// may have forgotten the producer.
fn of_older_epoch(
    index: &Index<'_>,
    partition: &TopicPartition,
    [first, second]: [Append; 2],
) -> Option<Violation> {
    let (earlier, later) = first.part.zip(second.part)?;
    let coordinators = earlier.marker.zip(later.marker);
    let whose = match coordinators {
        _ if later.producer_epoch < earlier.producer_epoch => "producer",
        Some(((_, earlier), (_, later))) if later < earlier => "coordinator",
        _ => return None,
    };
    let [since, taken] = [first, second].map(|append| index.history.event(append.event));
    let may_forget = may_forget_producer(index, partition, taken.at - since.at);
    let place = at(partition, second.batch.base);
    let what = format!("{} appended {place} for a {whose} that was replaced", taken.node);
    let says = format!("offset {} has a later epoch of that {whose}", first.batch.base);
    let violation =
        Violation::new("zombie-write", &*what, Cause::NotFenced).because(since.id, says);
    (!may_forget).then(|| violation.because(taken.id, what).of([place]))
}

/// Returns the event by which a process got the transactional id that had started after the transaction's own had got it.
/// Of two processes that start together, the one that hears first may still be the later one.
fn successor(index: &Index<'_>, transaction: &Transaction<'_>) -> Option<EventId> {
    let own = transaction.initialised;
    index.transactions.initialised.iter().find_map(|(event, node, id)| {
        let is_other = *event > own && *id == transaction.transactional_id;
        if !is_other || *node == transaction.node || *event > transaction.over {
            return None;
        }
        let mut between = index.history.events[own.0 as usize..event.0 as usize].iter();
        let has_started = between.any(|it| {
            it.node == **node && matches!(it.kind.machine(), Some(MachineEvent::Started { .. }))
        });
        has_started.then_some(*event)
    })
}

fn not_fenced(index: &Index<'_>, transaction: &Transaction<'_>) -> Option<Violation> {
    let replaced = successor(index, transaction)?;
    let mut acks = transaction.sent.iter().filter_map(|record| index.ack_of(record));
    let (acked, event, what) = match acks.clone().find(|it| index.sent(it.record) > Some(replaced))
    {
        Some(acked) => (acked.clone(), acked.event, format!("{} was sent and acked", acked.record)),
        None => {
            let (told, _) = transaction.told.filter(|(_, it)| *it == TransactionResult::Commit)?;
            transaction.commit_asked.filter(|asked| *asked > replaced)?;
            (acks.next()?, told, format!("{} was committed", transaction.name()))
        }
    };
    let other = &index.history.event(replaced).node;
    let id = transaction.transactional_id;
    let violation = Violation::new(
        "zombie-write",
        format!("{what} after {other} had replaced its producer"),
        Cause::NotFenced,
    )
    .because(replaced, format!("{other} became the producer with transactional.id {id}"))
    .because(event, what);
    Some(violation.of([at(acked.partition, acked.offset)]))
}

/// Checks that a coordinator that aborts a transaction by itself also raises its producer's epoch. The producer would otherwise go
/// on, and commit the rest of its records.
fn aborted_in_same_epoch(index: &Index<'_>, transaction: &Transaction<'_>) -> Option<Violation> {
    let acked = transaction.sent.iter().find_map(|record| index.ack_of(record))?;
    let log = index.transactions.uncompacted(acked.partition);
    let batch = log.get(log.partition_point(|it| it.batch.last < acked.offset))?;
    let marker = index.transactions.abort_of(&acked)?;
    let (decided, _, reason) = decisions(index, transaction, batch.event..marker.event).next()?;
    let is_same = batch.part?.producer_epoch == marker.part?.producer_epoch;
    let is_known = !index.incarnations.was_made_again(acked.partition);
    (is_same && is_known && reason != DecisionReason::Asked).then(|| {
        let what = format!("{} was aborted, and its producer keeps its epoch", transaction.name());
        Violation::new("zombie-write", &*what, Cause::NotFenced)
            .because(decided.id, format!("{} aborted it: {reason}", decided.node))
            .because(marker.event, what)
            .of([at(acked.partition, acked.offset)])
    })
}

/// Checks that no commit is confirmed after the coordinator has aborted the transaction by itself.
fn committed_after_abort(index: &Index<'_>, transaction: &Transaction<'_>) -> Option<Violation> {
    let (told, _) = transaction.told.filter(|(_, result)| *result == TransactionResult::Commit)?;
    let acked = transaction.sent.iter().find_map(|record| index.ack_of(record))?;
    let (aborted, result, reason) = decisions(index, transaction, acked.event..told).last()?;
    // A commit whose answer is slow may be followed by the transaction of a successor.
    let mut processes = index.transactions.initialised.iter();
    let has_successor = processes.any(|(event, _, id)| {
        *event > transaction.initialised && *id == transaction.transactional_id
    });
    let is_aborted = result == TransactionResult::Abort
        && reason != DecisionReason::Asked
        && (transaction.commit_asked > Some(aborted.id) || !has_successor);
    // Records that were taken after the abort have begun another transaction, which the commit ends.
    let mut later = transaction.sent.iter().filter(|record| index.sent(record) > Some(aborted.id));
    let is_begun_again = later.any(|record| index.ack_of(record).is_some());
    (is_aborted && !is_begun_again).then(|| {
        let what = format!("{} was aborted, and its commit was confirmed", transaction.name());
        Violation::new("lost-write", what, Cause::WrongOutcome)
            .because(aborted.id, format!("{} aborted it: {reason}", aborted.node))
            .with(crate::transactions::evidence(transaction))
            .of([at(acked.partition, acked.offset)])
    })
}

/// Returns what coordinators decided for the transaction's id during these events.
fn decisions<'a>(
    index: &Index<'a>,
    transaction: &Transaction<'_>,
    during: Range<EventId>,
) -> impl Iterator<Item = (&'a Event, TransactionResult, DecisionReason)> {
    index.transactions.coordinated.iter().filter_map(move |event| {
        match event.kind.transaction()? {
            (id, TransactionChange::Decided { result, reason })
                if **id == *transaction.transactional_id && during.contains(&event.id) =>
            {
                Some((*event, *result, *reason))
            }
            _ => None,
        }
    })
}

/// Checks that the marker before a batch is not that of the batch's own transaction. With transaction version 1 a batch may
/// rightly slip into the producer's next one.
fn behind_its_marker(
    index: &Index<'_>,
    transaction: &Transaction<'_>,
    partition: &TopicPartition,
    [marker, late]: [Append; 2],
) -> Option<Violation> {
    if marker.event < transaction.begun || index.history.setup.skips_verification {
        return None;
    }
    let (decided, result, _) =
        decisions(index, transaction, transaction.begun..marker.event).next()?;
    let is_another_open = index.transactions.all.iter().any(|other| {
        other.transactional_id == transaction.transactional_id
            && other.begun != transaction.begun
            && other.begun < late.event
            && other.over > decided.id
    });
    if is_another_open {
        return None;
    }
    let name = transaction.name();
    let place = at(partition, late.batch.base);
    let what = format!("{place} of {name} was appended behind its marker");
    let violation = Violation::new("late-write", what, Cause::LateAppend)
        .because(decided.id, format!("{} decided on {name}: {result}", decided.node))
        .because(marker.event, format!("its marker was appended at offset {}", marker.batch.base))
        .because(late.event, format!("{} appended {place}", index.history.event(late.event).node));
    Some(violation.of([place]))
}
