//! Checks that no records are appended to a transaction after its end, and that a partition accepts nothing from a
//! replaced producer or coordinator.

use retrial_history::{DecisionReason, EventId, TransactionResult};
use retrial_model::{Append, Model, Transaction};
use retrial_plan::{Cause, Exemption};
use retrial_types::{SortedMap, TopicPartition};

use super::violation::ProtocolViolations;
use crate::exemptions::of_unfenced;
use crate::violation::{Evidence, Violation, at};

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for transaction in &model.transactions.all {
        violations.examined += 1;
        if let Some(violation) = not_fenced(model, transaction) {
            violations.add(None, violation).exempt_if_real(model, transaction.node);
        }
        let aborts =
            [aborted_in_same_epoch, committed_after_abort].map(|it| it(model, transaction));
        for violation in aborts.into_iter().flatten() {
            violations
                .add(model.group_of(transaction.node), violation)
                .exempt_if_real(model, transaction.node);
        }
    }
    for (partition, log) in &model.logs {
        // The last batch of each producer, and its last marker.
        let mut last = SortedMap::new();
        let mut markers = SortedMap::new();
        for &append in model.transactions.uncompacted(partition) {
            let before = last.insert(append.producer, append);
            let marker = append.marker().and_then(|_| markers.insert(append.producer, append));
            let earlier =
                [before, marker].into_iter().flatten().filter(|it| it.batch.base >= log.start);
            for first in earlier {
                let Some(violation) = of_older_epoch(model, partition, [first, append]) else {
                    continue;
                };
                violations.add(None, violation).exempt_by(of_unfenced(
                    model,
                    partition,
                    [first, append],
                ));
            }
            if let Some(marker) = before.filter(|it| it.marker().is_some())
                && let Some(record) = log.at(append.batch.base).and_then(|it| it.id.as_ref())
                && let Some(transaction) = model.transactions.of_record(record)
                && let Some(violation) =
                    after_its_marker(model, transaction, partition, [marker, append])
            {
                violations
                    .add(None, violation)
                    .exempt_if(
                        model.history.setup.skips_verification,
                        Exemption::LateTransactionRequest,
                    )
                    .exempt_if_real(model, transaction.node);
            }
        }
    }
}

/// Checks that the epochs of a producer and of its coordinator do not decrease from one batch to a later one.
fn of_older_epoch(
    model: &Model<'_>,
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
    let [since, taken] = [first, second].map(|append| model.history.event(append.event));
    let place = at(partition, second.batch.base);
    let what = format!("{} appended {place} for a {whose} that was replaced", taken.node);
    let says = format!("offset {} has a later epoch of that {whose}", first.batch.base);
    let violation =
        Violation::new("zombie-write", &*what, Cause::NotFenced).because(since.id, says);
    Some(violation.because(taken.id, what).of([place]))
}

/// Returns the event at which a successor acquired the transactional id. Only a process counts that started after the
/// transaction's own had acquired the id: of two that start together, the one whose response arrives first may still
/// have the higher epoch.
fn successor(model: &Model<'_>, transaction: &Transaction<'_>) -> Option<EventId> {
    let own = transaction.initialised;
    model.transactions.initialised.iter().find_map(|(event, node, id)| {
        let is_other = *event > own && *id == transaction.transactional_id;
        if !is_other || *node == transaction.node || *event > transaction.last_event {
            return None;
        }
        model.starts(node).any(|start| (own..*event).contains(&start)).then_some(*event)
    })
}

fn not_fenced(model: &Model<'_>, transaction: &Transaction<'_>) -> Option<Violation> {
    let replaced = successor(model, transaction)?;
    let mut acks = transaction.sent.iter().filter_map(|record| model.ack_of(record));
    let (acked, event, what) = match acks.clone().find(|it| model.sent(it.record) > Some(replaced))
    {
        Some(acked) => (acked, acked.event, format!("{} was sent and acked", acked.record)),
        None => {
            let (reported, _) =
                transaction.confirmed_end.filter(|(_, it)| *it == TransactionResult::Commit)?;
            transaction.commit_requested.filter(|requested| *requested > replaced)?;
            (acks.next()?, reported, format!("{} was committed", transaction.name()))
        }
    };
    let other = &model.history.event(replaced).node;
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

/// Checks that a coordinator that aborts a transaction on its own also bumps the producer epoch. Otherwise the producer
/// would continue, and commit the rest of its records.
fn aborted_in_same_epoch(model: &Model<'_>, transaction: &Transaction<'_>) -> Option<Violation> {
    let acked = transaction.sent.iter().find_map(|record| model.ack_of(record))?;
    let batch = model.transactions.batch_at(acked.partition, acked.offset)?;
    let marker = model.transactions.abort_of(&acked)?;
    let (decided, _, reason) =
        model.transactions.decisions(transaction, batch.event..marker.event).next()?;
    let is_same = batch.part?.producer_epoch == marker.part?.producer_epoch;
    let is_known = !model.partitions.was_recreated(acked.partition);
    (is_same && is_known && reason != DecisionReason::Requested).then(|| {
        let what = format!("{} was aborted, and its producer keeps its epoch", transaction.name());
        Violation::new("zombie-write", &*what, Cause::NotFenced)
            .because(decided.id, format!("{} aborted it: {reason}", decided.node))
            .because(marker.event, what)
            .of([at(acked.partition, acked.offset)])
    })
}

/// Checks that no commit is confirmed after the coordinator has aborted the transaction on its own.
fn committed_after_abort(model: &Model<'_>, transaction: &Transaction<'_>) -> Option<Violation> {
    let (reported, _) =
        transaction.confirmed_end.filter(|(_, result)| *result == TransactionResult::Commit)?;
    let acked = transaction.sent.iter().find_map(|record| model.ack_of(record))?;
    let (aborted, result, reason) =
        model.transactions.decisions(transaction, acked.event..reported).last()?;
    // A commit whose response is slow may be followed by the transaction of a successor.
    let has_successor = model.transactions.replacement(transaction).is_some();
    let is_aborted = result == TransactionResult::Abort
        && reason != DecisionReason::Requested
        && (transaction.commit_requested > Some(aborted.id) || !has_successor);
    // Records that were accepted after the abort started a new transaction, which the commit ends.
    let mut later = transaction.sent.iter().filter(|record| model.sent(record) > Some(aborted.id));
    let is_begun_again = later.any(|record| model.ack_of(record).is_some());
    (is_aborted && !is_begun_again).then(|| {
        let what = format!("{} was aborted, and its commit was confirmed", transaction.name());
        Violation::new("lost-write", what, Cause::WrongOutcome)
            .because(aborted.id, format!("{} aborted it: {reason}", aborted.node))
            .with(lifetime(transaction))
            .of([at(acked.partition, acked.offset)])
    })
}

/// Checks that the marker before a batch is not that of the batch's own transaction. With transaction version 1 a batch
/// may legitimately slip into the producer's next one.
fn after_its_marker(
    model: &Model<'_>,
    transaction: &Transaction<'_>,
    partition: &TopicPartition,
    [marker, late]: [Append; 2],
) -> Option<Violation> {
    if marker.event < transaction.begun {
        return None;
    }
    let (decided, result, _) =
        model.transactions.decisions(transaction, transaction.begun..marker.event).next()?;
    let is_another_open = model.transactions.all.iter().any(|other| {
        other.transactional_id == transaction.transactional_id
            && other.begun != transaction.begun
            && other.begun < late.event
            && other.last_event > decided.id
    });
    if is_another_open {
        return None;
    }
    let name = transaction.name();
    let place = at(partition, late.batch.base);
    let what = format!("{place} of {name} was appended after its marker");
    let violation = Violation::new("late-write", what, Cause::LateAppend)
        .because(decided.id, format!("{} decided on {name}: {result}", decided.node))
        .because(marker.event, format!("its marker was appended at offset {}", marker.batch.base))
        .because(late.event, format!("{} appended {place}", model.history.event(late.event).node));
    Some(violation.of([place]))
}

/// Returns the start of a transaction, and its outcome as its program knows it.
pub(super) fn lifetime(transaction: &Transaction<'_>) -> impl Iterator<Item = Evidence> + use<> {
    let began = Evidence::new(transaction.begun, format!("{} began", transaction.name()));
    let reported = transaction.confirmed_end;
    let reported = reported
        .map(|(end, it)| Evidence::new(end, format!("the outcome reported to its program: {it}")));
    [began].into_iter().chain(reported)
}
