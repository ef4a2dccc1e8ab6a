//! Diagnoses why a transaction's outcome differs from the one reported to its program, and how its end affected a
//! group.

use retrial_history::{
    ClientEvent, DecisionReason, Event, EventId, NodeName, TransactionOutcome, TransactionResult,
};
use retrial_invariants::{Evidence, Reason, at, of_unfenced_append};
use retrial_model::{ReportedOutcome, Transaction};
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use crate::diagnosis::case::Case;

/// Returns why a record is visible, or keeps its transaction open, although its program never committed it.
pub(crate) fn why_visible(
    case: &Case<'_>,
    transaction: &Transaction<'_>,
    (partition, offset): (&TopicPartition, Offset),
) -> Reason {
    let appended = case.append_of(partition, offset);
    let place = at(partition, offset);
    let replaced = case.transactions.replacement(transaction);
    if let Some(late) = appended {
        let before = match replaced.filter(|event| *event < late) {
            Some(event) => {
                let node = &case.history.event(event).node;
                let id = transaction.transactional_id;
                let says = format!("{node} became the producer with transactional.id {id}");
                let may_forget = case.partitions.have_deletions()
                    || of_unfenced_append(case, partition, late).is_some();
                let cause = if may_forget { Cause::ProducerForgotten } else { Cause::LateAppend };
                Some((cause, event, says))
            }
            None if late > transaction.last_event => {
                let says = format!("{} was over", transaction.name());
                Some((Cause::LateAppend, transaction.last_event, says))
            }
            None => None,
        };
        if let Some((cause, event, says)) = before {
            let leader = &case.history.event(late).node;
            let appended = format!("{leader} appended {place}, which is part of it");
            return Reason::new(cause, [Evidence::new(event, says), Evidence::new(late, appended)]);
        }
    }
    let (cause, event, says) = match decision(case, transaction, TransactionResult::Commit) {
        Some((event, _)) => {
            let node = &case.history.event(event).node;
            let name = transaction.name();
            let says =
                format!("{node} committed {name}, although its program had not requested that");
            (Cause::LateEnd, event, says)
        }
        None => {
            (Cause::Unexplained, transaction.last_event, format!("{} was over", transaction.name()))
        }
    };
    Reason::new(cause, [Evidence::new(event, says)])
}

/// Returns why a record is not visible, although the commit of its transaction succeeded.
pub(crate) fn why_aborted_despite_commit(case: &Case<'_>, transaction: &Transaction<'_>) -> Reason {
    let Some((event, reason)) = decision(case, transaction, TransactionResult::Abort) else {
        return Cause::Unexplained.into();
    };
    let cause = match reason {
        DecisionReason::Timeout => Cause::TransactionTimeout,
        DecisionReason::Requested => Cause::LateEnd,
        DecisionReason::Replaced => Cause::Unexplained,
    };
    let node = &case.history.event(event).node;
    let says = format!("{node} aborted {}: {reason}", transaction.name());
    Reason::new(cause, [Evidence::new(event, says)])
}

/// Returns the coordinator's decision with this result during the transaction. A commit counts only if it preceded the
/// program's request. Later decisions concern the process that took over the transactional id.
fn decision(
    case: &Case<'_>,
    transaction: &Transaction<'_>,
    wanted: TransactionResult,
) -> Option<(EventId, DecisionReason)> {
    let until = match (wanted, transaction.commit_requested) {
        (TransactionResult::Commit, Some(requested)) => requested,
        _ => transaction.last_event,
    };
    // The coordinator aborts the open transaction before the new process has the id.
    let until = match wanted {
        TransactionResult::Commit => {
            case.transactions.replacement(transaction).map_or(until, |at| at.min(until))
        }
        TransactionResult::Abort => until,
    };
    let mut decisions = case.transactions.decisions(transaction, transaction.begun..=until);
    decisions.find(|(_, result, _)| *result == wanted).map(|(event, _, reason)| (event.id, reason))
}

/// Returns the event that separated the work on a record from its offset commit: their transaction was aborted, or was
/// committed without the offset. `done` is the event that completed the record.
pub(super) fn separated_from_offset<'a>(
    case: &Case<'a>,
    (partition, offset): (&TopicPartition, Offset),
    done: EventId,
) -> Option<(Cause, &'a Event)> {
    let transaction = case.transactions.at(&case.history.event(done).node, done)?;
    if case.transactions.is_committed(transaction, &case.transaction_outcomes) {
        let over = case.history.event(transaction.last_event);
        return (!transaction.covers(partition, offset))
            .then_some((Cause::OffsetsOutsideTransaction, over));
    }
    let decided = decision(case, transaction, TransactionResult::Abort).map(|(event, _)| event);
    let reported = transaction.confirmed_end.map(|(end, _)| end);
    let ended = decided.into_iter().chain(reported).min()?;
    Some((Cause::ReprocessedAfterAbort, case.history.event(ended)))
}

/// True if a member set its position while the record's offset was in an open transaction, which was committed later.
pub(super) fn is_pending(
    case: &Case<'_>,
    (partition, offset): (&TopicPartition, Offset),
    done: EventId,
    position: EventId,
) -> bool {
    let transaction = case.transactions.at(&case.history.event(done).node, done);
    transaction.is_some_and(|transaction| {
        case.transactions.is_committed(transaction, &case.transaction_outcomes)
            && transaction.covers(partition, offset)
            && case.transactions.has_sent_offsets(transaction, position)
    })
}

/// Returns why a record that a member had received got no effect, if the end of its transaction is the reason.
pub(super) fn why_without_effect(
    case: &Case<'_>,
    (partition, offset): (&TopicPartition, Offset),
    delivered: EventId,
    passed: Option<EventId>,
) -> Option<(Cause, EventId)> {
    let node = &case.history.event(delivered).node;
    let transaction = case.transactions.of_delivery(node, delivered, partition, offset)?;
    if transaction.reported_outcome() == ReportedOutcome::Committed {
        let Reason { cause, why } = why_aborted_despite_commit(case, transaction);
        return Some((cause, why.first().map_or(transaction.last_event, |first| first.event)));
    }
    let passed = passed?;
    let mut later = case.transactions.all.iter().filter(|other| other.begun > transaction.begun);
    let Some(covering) = later.find(|other| other.covers(partition, offset)) else {
        return Some((Cause::OffsetsOutsideTransaction, transaction.last_event.min(passed)));
    };
    Some(match rewound_past(case, (partition, offset), transaction, covering) {
        Some(position) => (Cause::WrongCommittedOffset, position),
        None => (Cause::NotRewound, transaction.last_event.min(passed)),
    })
}

/// Returns the position that a member got from its coordinator between the two transactions, if it is past the record.
/// In that case the program rewound correctly, and the committed offset was wrong.
fn rewound_past(
    case: &Case<'_>,
    (partition, offset): (&TopicPartition, Offset),
    aborted: &Transaction<'_>,
    covering: &Transaction<'_>,
) -> Option<EventId> {
    let group = case.group_of(covering.node)?;
    let positions = case.positions.get(&(group, partition))?.iter();
    let mut own = positions.filter(|it| it.node == *covering.node && it.id < covering.last_event);
    let last = own.next_back().filter(|it| it.id > aborted.begun)?;
    let is_past = matches!(last.kind.client(), Some(ClientEvent::PositionSet { offset: at, why, .. })
        if *at > offset && !why.is_reset());
    let is_simulated = !case.runs_programs(group);
    (is_past && is_simulated).then_some(last.id)
}

/// Returns why Kafka fenced a process: a coordinator ended its transaction, or another program took its
/// `transactional.id`.
pub(super) fn why_outdated(
    case: &Case<'_>,
    node: &NodeName,
    error: EventId,
) -> Option<(Cause, Evidence)> {
    if let Some(ended) = ended_before(case, node, error) {
        return Some(ended);
    }
    let (own, id) = case.transactions.identity(node, error)?;
    let next = case.transactions.initialised.iter().find(|it| it.0 > own && it.2 == id);
    if let Some((next, other, _)) = next.filter(|(_, other, _)| *other != node) {
        let says = format!("{other} became the producer with transactional.id {id}");
        return Some((Cause::Fenced, Evidence::new(*next, says)));
    }
    // The other program may never have learnt that it had the id, because a third process took it.
    let transaction = case.transactions.at(node, error)?;
    let (event, reason) = decision(case, transaction, TransactionResult::Abort)?;
    let says = format!("another program requested transactional.id {id}");
    let is_replaced = reason == DecisionReason::Replaced && event < error;
    is_replaced.then(|| (Cause::Fenced, Evidence::new(event, says)))
}

/// Returns how a coordinator ended the transaction in which a program had an error, before the program requested that.
fn ended_before(case: &Case<'_>, node: &NodeName, error: EventId) -> Option<(Cause, Evidence)> {
    let transaction = case.transactions.at(node, error)?;
    let results = [TransactionResult::Abort, TransactionResult::Commit];
    let ends = results.into_iter().filter_map(|result| decision(case, transaction, result));
    let (event, reason) =
        ends.min_by_key(|(event, _)| *event).filter(|(event, _)| *event < error)?;
    let (cause, says) = match reason {
        DecisionReason::Timeout => {
            (Cause::TransactionTimeout, "its transaction was aborted after its timeout")
        }
        DecisionReason::Requested => {
            (Cause::LateEnd, "a delayed EndTxn request for the previous transaction ended this one")
        }
        DecisionReason::Replaced => return None,
    };
    Some((cause, Evidence::new(event, says)))
}

/// Returns why a consumer with `read_committed` stops before the record: a transaction at or before it is still open.
pub(crate) fn why_unreadable(
    case: &Case<'_>,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<Reason> {
    let mut open = case
        .transaction_outcomes
        .batches(partition)
        .iter()
        .filter(|(_, outcome)| *outcome == TransactionOutcome::Open);
    let (first, _) = open.next().filter(|(batch, _)| batch.base <= offset)?;
    Some(why_open(case, partition, first.base))
}

/// Returns why no marker follows the record.
pub(crate) fn why_open(case: &Case<'_>, partition: &TopicPartition, offset: Offset) -> Reason {
    match case.transaction_at(partition, offset) {
        Some(transaction) => why_visible(case, transaction, (partition, offset)),
        None => Cause::Unexplained.into(),
    }
}
