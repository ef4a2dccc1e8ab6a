//! Says why a transaction did not end as its program was told, and what its end did to a group.

use retrial_history::{
    ClientEvent, DecisionReason, Event, EventId, NodeName, TransactionChange, TransactionResult,
};
use retrial_invariants::may_forget_producer;
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use super::Reason;
use crate::index::Index;
use crate::transactions::{Promise, Transaction};
use crate::verdict::{Evidence, at};

/// Returns why a record counts, or keeps its transaction open, although its program never committed it.
pub(crate) fn why_it_counts(
    index: &Index<'_>,
    transaction: &Transaction<'_>,
    (partition, offset): (&TopicPartition, Offset),
) -> Reason {
    let appended = index.transactions.append_of(partition, offset.0);
    let place = at(partition, offset);
    let replaced = replacement(index, transaction);
    if let Some(late) = appended {
        let before = match replaced.filter(|event| *event < late) {
            Some(event) => {
                let node = &index.history.event(event).node;
                let id = transaction.transactional_id;
                let says = format!("{node} became the producer with transactional.id {id}");
                let may_forget = index.incarnations.have_deletions()
                    || may_forget_producer(index, partition, index.history.event(late).at);
                let cause = if may_forget { Cause::ProducerForgotten } else { Cause::LateAppend };
                Some((cause, event, says))
            }
            None if late > transaction.over => {
                let says = format!("{} was over", transaction.name());
                Some((Cause::LateAppend, transaction.over, says))
            }
            None => None,
        };
        if let Some((cause, event, says)) = before {
            let leader = &index.history.event(late).node;
            let appended = format!("{leader} appended {place}, which is part of it");
            return Reason::new(cause, [Evidence::new(event, says), Evidence::new(late, appended)]);
        }
    }
    let (cause, event, says) = match decision(index, transaction, TransactionResult::Commit) {
        Some((event, _)) => {
            let node = &index.history.event(event).node;
            let name = transaction.name();
            let says = format!("{node} committed {name}, whose program had not asked for it");
            (Cause::LateEnd, event, says)
        }
        None => (Cause::Unexplained, transaction.over, format!("{} was over", transaction.name())),
    };
    Reason::new(cause, [Evidence::new(event, says)])
}

/// Returns why a record does not count, although its program was told that it is committed.
pub(crate) fn why_it_is_aborted(index: &Index<'_>, transaction: &Transaction<'_>) -> Reason {
    let Some((event, reason)) = decision(index, transaction, TransactionResult::Abort) else {
        return Cause::Unexplained.into();
    };
    let cause = match reason {
        DecisionReason::Timeout => Cause::TransactionTimeout,
        DecisionReason::Asked => Cause::LateEnd,
        DecisionReason::Replaced => Cause::Unexplained,
    };
    let node = &index.history.event(event).node;
    let says = format!("{node} aborted {}: {reason}", transaction.name());
    Reason::new(cause, [Evidence::new(event, says)])
}

/// Returns the first process that took the transactional id over from the transaction's own.
fn replacement(index: &Index<'_>, transaction: &Transaction<'_>) -> Option<EventId> {
    let mut later = index.transactions.initialised.iter().filter(|(event, _, id)| {
        *event > transaction.initialised && *id == transaction.transactional_id
    });
    later.next().map(|(event, ..)| *event)
}

/// Returns the coordinator's decision of this kind during the transaction, before its program asked to commit it. Later
/// decisions are about the process that took its transactional id over.
fn decision(
    index: &Index<'_>,
    transaction: &Transaction<'_>,
    wanted: TransactionResult,
) -> Option<(EventId, DecisionReason)> {
    let until = match (wanted, transaction.commit_asked) {
        (TransactionResult::Commit, Some(asked)) => asked,
        _ => transaction.over,
    };
    // The new process lets the coordinator abort the transaction before it has the id.
    let until = match wanted {
        TransactionResult::Commit => {
            replacement(index, transaction).map_or(until, |at| at.min(until))
        }
        TransactionResult::Abort => until,
    };
    index.transactions.coordinated.iter().find_map(|event| match event.kind.transaction() {
        Some((transactional_id, TransactionChange::Decided { result, reason }))
            if **transactional_id == *transaction.transactional_id
                && *result == wanted
                && event.id > transaction.begun
                && event.id <= until =>
        {
            Some((event.id, *reason))
        }
        _ => None,
    })
}

/// Returns the event by which the work on a record and its offset came apart: their transaction was aborted, or it was
/// committed without the offset. `done` is the event that did the record.
pub(super) fn parted_from_offset<'a>(
    index: &Index<'a>,
    (partition, offset): (&TopicPartition, Offset),
    done: EventId,
) -> Option<(Cause, &'a Event)> {
    let transaction = index.transactions.at(&index.history.event(done).node, done)?;
    if index.transactions.is_committed(transaction, &index.fates) {
        let over = index.history.event(transaction.over);
        return (!transaction.covers(partition, offset)).then_some((Cause::OffsetsApart, over));
    }
    let decided = decision(index, transaction, TransactionResult::Abort).map(|(event, _)| event);
    let told = transaction.told.map(|(end, _)| end);
    let ended = decided.into_iter().chain(told).min()?;
    Some((Cause::ReprocessedAfterAbort, index.history.event(ended)))
}

/// True if a member took up its position while the record's offset was in an open transaction, which was committed later.
pub(super) fn is_pending(
    index: &Index<'_>,
    (partition, offset): (&TopicPartition, Offset),
    done: EventId,
    position: EventId,
) -> bool {
    let transaction = index.transactions.at(&index.history.event(done).node, done);
    transaction.is_some_and(|transaction| {
        index.transactions.is_committed(transaction, &index.fates)
            && transaction.covers(partition, offset)
            && index.transactions.has_sent_offsets(transaction, position)
    })
}

/// Returns why a record that a member had received got no effect, if the end of its transaction is the reason.
pub(super) fn why_without_effect(
    index: &Index<'_>,
    (partition, offset): (&TopicPartition, Offset),
    delivered: EventId,
    passed: Option<EventId>,
) -> Option<(Cause, EventId)> {
    let node = &index.history.event(delivered).node;
    let transaction = index.transactions.of_delivery(node, delivered, partition, offset)?;
    if transaction.promise() == Promise::Committed {
        let Reason { cause, why } = why_it_is_aborted(index, transaction);
        return Some((cause, why.first().map_or(transaction.over, |first| first.event)));
    }
    let passed = passed?;
    let mut later = index.transactions.all.iter().filter(|other| other.begun > transaction.begun);
    let Some(covering) = later.find(|other| other.covers(partition, offset)) else {
        return Some((Cause::OffsetsApart, transaction.over.min(passed)));
    };
    Some(match rewound_behind(index, (partition, offset), transaction, covering) {
        Some(position) => (Cause::WrongCommittedOffset, position),
        None => (Cause::NotRewound, transaction.over.min(passed)),
    })
}

/// Returns the position that a member took from its coordinator between the two transactions, if it is behind the record.
/// The program has done its part then.
fn rewound_behind(
    index: &Index<'_>,
    (partition, offset): (&TopicPartition, Offset),
    aborted: &Transaction<'_>,
    covering: &Transaction<'_>,
) -> Option<EventId> {
    let group = index.group_of(covering.node)?;
    let positions = index.positions.get(&(group, partition))?.iter();
    let mut own = positions.filter(|it| it.node == *covering.node && it.id < covering.over);
    let last = own.next_back().filter(|it| it.id > aborted.begun)?;
    let is_behind = matches!(last.kind.client(), Some(ClientEvent::PositionSet { offset: at, why, .. })
        if *at > offset && !why.is_reset());
    let is_simulated = !index.history.setup.groups.get(group)?.program;
    (is_behind && is_simulated).then_some(last.id)
}

/// Returns why Kafka refused a process as outdated: a coordinator ended its transaction, or another program got its
/// `transactional.id`.
pub(super) fn why_outdated(
    index: &Index<'_>,
    node: &NodeName,
    error: EventId,
) -> Option<(Cause, Evidence)> {
    if let Some(ended) = ended_before(index, node, error) {
        return Some(ended);
    }
    let initialised = &index.transactions.initialised;
    let own = initialised.iter().rposition(|(event, by, _)| *event < error && *by == node)?;
    let id = initialised[own].2;
    let next = initialised[own + 1..].iter().find(|(.., its)| *its == id);
    if let Some((next, other, _)) = next.filter(|(_, other, _)| *other != node) {
        let says = format!("{other} became the producer with transactional.id {id}");
        return Some((Cause::Fenced, Evidence::new(*next, says)));
    }
    // The other program may not have learnt that it had the id, because a third process took it.
    let transaction = index.transactions.at(node, error)?;
    let (event, reason) = decision(index, transaction, TransactionResult::Abort)?;
    let says = format!("another program asked for transactional.id {id}");
    let is_replaced = reason == DecisionReason::Replaced && event < error;
    is_replaced.then(|| (Cause::Fenced, Evidence::new(event, says)))
}

/// Returns how a coordinator ended the transaction in which a program had an error, before the program asked for that.
fn ended_before(index: &Index<'_>, node: &NodeName, error: EventId) -> Option<(Cause, Evidence)> {
    let transaction = index.transactions.at(node, error)?;
    let results = [TransactionResult::Abort, TransactionResult::Commit];
    let ends = results.into_iter().filter_map(|result| decision(index, transaction, result));
    let (event, reason) =
        ends.min_by_key(|(event, _)| *event).filter(|(event, _)| *event < error)?;
    let (cause, says) = match reason {
        DecisionReason::Timeout => {
            (Cause::TransactionTimeout, "its transaction was aborted after its timeout")
        }
        DecisionReason::Asked => {
            (Cause::LateEnd, "a delayed request to end the transaction before ended this one")
        }
        DecisionReason::Replaced => return None,
    };
    Some((cause, Evidence::new(event, says)))
}
