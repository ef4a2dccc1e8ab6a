//! Finds causes within a real program. Its internal state is hidden, so they are inferred from what it received and
//! sent, and from its effects.

use std::ops::Range;

use retrial_guarantees::{CopyRepeated, DoneOutOfOrder, Place};
use retrial_history::{
    Change, Event, EventId, FaultKind, LogChange, MachineEvent, NodeName, ProgramEvent, RecordId,
    TransactionOutcome,
};
use retrial_invariants::{Evidence, Reason, at};
use retrial_model::{Acked, Commit, END, Entry, ReportedOutcome, Transaction, machine_of};
use retrial_plan::{Cause, EffectKind};
use retrial_types::{SortedMap, TopicPartition};

use super::evidence::evidence_of;
use super::failed_sends::{failed_sends, why_never_sent, why_send_failed};
use super::repeated::{Completion, Repetition, why_repeated_work};
use super::{
    lost::why_lost,
    order::why_duplicated,
    stalled::why_stalled,
    transactions::why_aborted_despite_commit,
    unprocessed::{Missed, why_passed},
};
use crate::diagnosis::case::Case;

/// Returns why a record is not completed although the group sent an output for it: the output was lost, aborted or
/// never accepted.
pub(crate) fn why_output_missing(
    case: &Case<'_>,
    group: &str,
    entry: &Entry,
    commit: Option<EventId>,
) -> Option<Reason> {
    let output = entry.outputs.iter().rfind(|output| !is_visible(case, output))?;
    let sent = case.history.event(case.sent(output)?);
    let transaction = case.transactions.of_record(output);
    let mut reason = match (why_acked_in_vain(case, output), transaction) {
        (Some(reason), _) => reason,
        // Without a commit the record would be redelivered, so the cause is that the group stalled.
        _ if !case.is_judged_by_effects(group) || commit.is_none() => return None,
        (_, Some(transaction))
            if case.ack_of(output).is_some()
                || case.is_logged(output)
                || transaction.reported_outcome() != ReportedOutcome::Committed =>
        {
            why_aborted(case, group, transaction, commit?)
        }
        _ => why_passed_unaccepted(case, group, entry, output, sent, commit?),
    };
    reason.why.push(Evidence::new(sent.id, format!("{} sent its output, {output}", sent.node)));
    reason
        .why
        .extend(commit.map(|commit| Evidence::new(commit, format!("{group} committed past it"))));
    Some(Reason::new(reason.cause, reason.why))
}

/// Returns how a record was lost that its client considered delivered, if it was.
pub(crate) fn why_acked_in_vain(case: &Case<'_>, output: &RecordId) -> Option<Reason> {
    let acked = case.ack_of(output).filter(|acked| case.is_lost(acked))?;
    if acked.offset.0 < 0 {
        let setup = case.history.setup.producers.get(&output.producer)?;
        let says =
            format!("{output} went to {} with acks=0, and is not in the log", acked.partition);
        return (&*setup.acks == "0" && case.is_real(&output.producer) && !case.is_logged(output))
            .then(|| Reason::new(Cause::AcksZero, [Evidence::new(acked.event, says)]));
    }
    if case.transactions.may_be_aborted(output) {
        return None;
    }
    let mut reason = why_lost(case, acked.partition, acked.offset, acked.event).reason;
    if reason.cause == Cause::Unexplained {
        reason = reused_sequence(case, &acked).unwrap_or(reason);
    }
    let says = format!("{output} was acked at {}", at(acked.partition, acked.offset));
    reason.why.push(Evidence::new(acked.event, says));
    Some(reason)
}

/// Checks whether the leader dropped the record because another batch had had its sequence number.
fn reused_sequence(case: &Case<'_>, acked: &Acked<'_>) -> Option<Reason> {
    let Acked { record, partition, offset, event } = *acked;
    let sent = case.sent(record)?;
    let there = case.logs.get(partition).and_then(|log| log.at(offset)?.id.as_ref());
    case.events_of_partition(partition, sent..event).rev().find_map(|retry| {
        let LogChange::Deduplicated { base_offset, base_sequence } = *retry.kind.log()?.1 else {
            return None;
        };
        let first = case.appends(partition, ..retry.id).rfind(|it| {
            it.batch.base == base_offset && it.base_sequence == base_sequence && it.has(offset)
        })?;
        let place = at(partition, base_offset);
        let why = [
            Evidence::new(
                first.event,
                format!("{place} was appended with sequence number {base_sequence}"),
            ),
            Evidence::new(
                retry.id,
                format!(
                    "{} dropped {record} as a retry: its batch had that number too",
                    retry.node
                ),
            ),
        ];
        (first.event < sent || there.is_some()).then(|| Reason::new(Cause::FalseDuplicate, why))
    })
}

/// Returns why a record that a program sent is in no log; `None` if it is in one.
pub(crate) fn why_not_logged(case: &Case<'_>, output: &RecordId) -> Option<Reason> {
    let sent = case.history.event(case.sent(output).filter(|_| !case.is_logged(output))?);
    why_acked_in_vain(case, output).or_else(|| Some(why_unaccepted(case, output, sent)))
}

/// Returns why a record is not completed although the group committed a row for it: the row is gone.
pub(crate) fn why_row_missing(
    case: &Case<'_>,
    entry: &Entry,
    commit: Option<EventId>,
) -> Option<Reason> {
    let [added, removed] = entry.retracted.last()?.map(|it| case.history.event(it));
    let removed = case.history.event(removed.cause?);
    let (row, change) =
        (&case.history.event(added.cause?).kind.output()?.content, &removed.kind.output()?.change);
    let is_lost = matches!(change, Change::Lost(_));
    let server = &removed.node;
    let place = if *server == added.node { String::new() } else { format!(" in {server}") };
    let mut why = vec![Evidence::new(added.id, format!("{} stored `{row}`{place}", added.node))];
    why.extend(commit.map(|it| Evidence::new(it, "its group committed past the record")));
    if is_lost {
        let stop = case.stop_after(server, added.id).filter(|stop| *stop < removed.id);
        why.extend(stop.map(|stop| evidence_of(case, case.history.event(stop))));
    }
    let (cause, how) = match change {
        Change::Lost(_) => (Cause::LostByDatabase, "recovered without it".to_owned()),
        Change::Set(_) => {
            (Cause::RowDeleted, format!("replaced it with `{}`", removed.kind.output()?.content))
        }
        _ => (Cause::RowDeleted, "removed it".to_owned()),
    };
    why.push(Evidence::new(removed.id, format!("{server} {how}")));
    Some(Reason::new(cause, why))
}

/// Returns why a record lacks this effect although the group wrote to its destination: the content is not the contract's.
/// If the member stopped before it had moved on, an entry of a store may only have been in an intermediate state.
pub(crate) fn why_output_differs(
    case: &Case<'_>,
    group: &str,
    (place, entry): (Place<'_>, &Entry),
    effect: usize,
    missed: &Missed<'_>,
) -> Option<Reason> {
    case.contract(group)?;
    let differing = case.events_of_members(group, ..).filter_map(|event| {
        let ProgramEvent::Differed { of, .. } = event.kind.program()? else { return None };
        let (of, output) = (
            case.consumption.original_delivery(group, of),
            case.history.event(event.cause?).kind.output()?,
        );
        ((&of.partition, of.offset) == place
            && case.is_at(group, effect, Some(&output.destination)))
        .then_some((event, output))
    });
    let (event, output) = differing.max_by_key(|(event, _)| event.id)?;
    // A right output that is in no log explains more, unless the program has sent this one in its place.
    let has_replaced = entry.outputs.iter().all(|right| case.sent(right) < Some(event.id))
        && output.record.as_ref().is_none_or(|record| is_visible(case, record));
    if !has_replaced && why_output_missing(case, group, entry, missed.passed).is_some() {
        return None;
    }
    if is_intermediate(case, group, event) {
        let Reason { cause, why } = why_dropped_by_program(case, group, place, entry, missed)?;
        return Some(Reason::new(
            cause,
            why.into_iter().chain(describe_difference(case, group, event)),
        ));
    }
    let is_last_word = output.change == Change::Append
        || output.record.as_ref().is_some_and(|record| is_visible(case, record))
        || case.stop_after(&event.node, event.id).is_none()
        || (missed.delivered < Some(event.id)
            && why_dropped_by_program(case, group, place, entry, missed).is_some());
    (is_last_word && case.has_passed(group, place.0, place.1))
        .then(|| Reason::new(Cause::OutputDiffers, describe_difference(case, group, event)))
}

/// True if an entry passes through the value of this `Differed` event on its way to the right one, like a row that is pending:
/// before any fault, a record that was then completed had the same difference.
fn is_intermediate(case: &Case<'_>, group: &str, difference: &Event) -> bool {
    let Some(ProgramEvent::Differed { how: own, .. }) = difference.kind.program() else {
        return false;
    };
    let first_fault = case.all_faults().first().map_or(END, |fault| fault.began);
    case.events_of_members(group, ..first_fault).any(|event| {
        matches!(event.kind.program(), Some(ProgramEvent::Differed { of, how })
            if how == own && case.is_processed_after(group, &of.partition, of.offset, event.id))
    })
}

/// Returns the wrong value of a `Differed` event, with the expected one.
fn describe_difference(case: &Case<'_>, group: &str, event: &Event) -> Option<Evidence> {
    let ProgramEvent::Differed { of, how } = event.kind.program()? else { return None };
    let of = case.consumption.original_delivery(group, of);
    let destination = &case.history.event(event.cause?).kind.output()?.destination;
    let place = at(&of.partition, of.offset);
    Some(Evidence::new(
        event.id,
        format!("{} wrote {place} to {destination}, but {how}", event.node),
    ))
}

/// Returns why a record counts as completed at both events, if a value is behind that and not a second write: a total that
/// is too high, or the wrong value of another record.
pub(crate) fn why_value_recurs(
    case: &Case<'_>,
    group: &str,
    [first, done]: [EventId; 2],
) -> Option<Reason> {
    let stateful = &case.contract(group)?.stateful;
    let write = case.history.write_behind(done)?;
    let output = write.kind.output()?;
    let is_one_write = first != done && case.history.write_behind(first) == Some(write);
    if is_one_write && stateful.contains(&output.destination) {
        let says = format!("a redelivered record was counted again: {output}");
        return Some(Reason::new(Cause::TotalDiffers, [Evidence::new(write.id, says)]));
    }
    let mut later = case.events_of_members(group, write.id..done);
    let difference = later.find_map(|event| {
        describe_difference(case, group, event).filter(|_| event.cause == Some(write.id))
    })?;
    Some(Reason::new(Cause::OutputDiffers, [difference]))
}

/// Replaces the reason why a program has dropped a record, if a record that it follows was not processed by then.
pub(crate) fn or_overtaking(
    case: &Case<'_>,
    group: &str,
    entry: &Entry,
    passed: Option<EventId>,
    reason: Reason,
) -> Reason {
    let setup = &case.history.setup;
    let is_open = matches!(reason.cause, Cause::SkippedByProgram | Cause::OutputDiffers);
    let Some((record, passed)) = entry.record.as_ref().zip(passed).filter(|_| is_open) else {
        return reason;
    };
    let mut producers =
        std::iter::successors(setup.follows.get(&record.producer), |name| setup.follows.get(*name));
    let late = producers.find_map(|producer| {
        let groups = setup.with_additional(setup.main_group(group));
        let earlier = groups.flat_map(|group| case.consumption.seen_by(group)).find(|seen| {
            seen.entry
                .record
                .as_ref()
                .is_some_and(|id| id.producer == *producer && id.number == record.number)
        })?;
        let done = *earlier.entry.processed.first().filter(|done| **done > passed)?;
        let place = at(earlier.partition, earlier.offset);
        Some(Evidence::new(
            done,
            format!("{place}, which comes first in its story, was processed only now"),
        ))
    });
    match late {
        Some(late) => Reason::new(Cause::OvertookPredecessor, reason.why.into_iter().chain([late])),
        None => reason,
    }
}

/// True if the output is in a log and visible to `read_committed` consumers.
fn is_visible(case: &Case<'_>, output: &RecordId) -> bool {
    let mut places = case.transactions.places(output).iter();
    case.is_logged(output)
        && !places.any(|(partition, offset)| {
            matches!(
                case.transaction_outcomes.of_record(partition, *offset),
                Some(TransactionOutcome::Aborted | TransactionOutcome::Open)
            )
        })
}

fn why_aborted(
    case: &Case<'_>,
    group: &str,
    transaction: &Transaction<'_>,
    commit: EventId,
) -> Reason {
    if transaction.reported_outcome() == ReportedOutcome::Committed {
        return why_aborted_despite_commit(case, transaction);
    }
    let mut calls = case.group(group).commit_calls.iter();
    let is_outside_transaction =
        calls.any(|call| call.invoked < commit && call.ended.is_none_or(|(end, _)| commit <= end));
    let cause =
        if is_outside_transaction { Cause::OffsetsOutsideTransaction } else { Cause::NotRewound };
    let says = format!("{} ended without a commit", transaction.name());
    Reason::new(cause, [Evidence::new(transaction.last_event, says)])
}

/// Returns why work is lost whose record was sent and is in no log. Any send can fail, however often it is retried, so
/// a transient failure is only evidence: the cause is that the program went on.
fn why_unaccepted(case: &Case<'_>, output: &RecordId, sent: &Event) -> Reason {
    if case.ack_of(output).is_some() {
        return Cause::Unexplained.into();
    }
    let Some(send) = failed_sends(case, &output.producer).rfind(|it| it.record == output) else {
        let stop = case.stop_after(machine_of(&sent.node), sent.id);
        return stop
            .map_or(Cause::DeliveryNotChecked.into(), |it| why_never_sent(case.history.event(it)));
    };
    let Reason { cause, mut why } = why_send_failed(case, &send);
    why.extend(send.describe_obstacle(case, cause));
    why.push(Evidence::new(
        send.event.id,
        format!("the send of {output} failed with {}", send.error),
    ));
    match cause {
        Cause::RecordTooLarge | Cause::InvalidRecord | Cause::NeverSent => Reason::new(cause, why),
        _ => Reason::new(Cause::DeliveryNotChecked, why),
    }
}

/// Returns why a commit passed a record whose output was never accepted.
fn why_passed_unaccepted(
    case: &Case<'_>,
    group: &str,
    entry: &Entry,
    output: &RecordId,
    sent: &Event,
    commit: EventId,
) -> Reason {
    let mut reason = why_unaccepted(case, output, sent);
    // The program was right not to commit at first, and had a second chance.
    if let Some(again) = entry.delivered.iter().rfind(|it| (sent.id..commit).contains(it)) {
        let says = format!(
            "{} received the record again, and sent nothing",
            case.history.event(*again).node
        );
        reason.why.push(Evidence::new(*again, says));
        let node = &case.history.event(*again).node;
        let mut faults = case.all_faults().iter();
        if !faults.any(|it| it.overlaps(*again, commit) && it.hinders_sends_of(node))
            && has_worked_since(case, group, case.history.event(*again))
        {
            reason.cause = Cause::SkippedAsDuplicate;
        }
    }
    if reason.cause == Cause::NeverSent {
        reason.cause = Cause::DeliveryNotChecked;
    }
    // No check of the result could have undone a commit that precedes the send.
    if reason.cause == Cause::DeliveryNotChecked && commit < sent.id {
        reason.cause = Cause::CommittedBeforeProcessing;
    }
    reason
}

/// Returns why a real program committed past a record that it had received but not completed. Returns `None` if it
/// worked on the record later, or stopped while it may still have been processing it: in those cases the commit was
/// premature.
pub(crate) fn why_dropped_by_program(
    case: &Case<'_>,
    group: &str,
    (partition, offset): Place<'_>,
    entry: &Entry,
    missed: &Missed<'_>,
) -> Option<Reason> {
    if !case.runs_programs(group) || missed.cause != Some(Cause::CommittedBeforeProcessing) {
        return None;
    }
    let poll = case.history.event(missed.delivered?);
    let commit = missed.passed?;
    let node = &poll.node;
    let place = at(partition, offset);
    let stop = case.stop_after(node, poll.id).unwrap_or(END);
    // A process that finishes records received after the commit has moved on.
    let has_moved_on = case.consumption.seen_by(group).any(|later| {
        let mut done =
            later.entry.processed.iter().filter(|it| case.history.event(**it).node == *node);
        later.partition == partition
            && later.entry.delivered.first().is_some_and(|received| *received > commit)
            && done.any(|done| *done < stop)
    });
    let has_tried_later = case.failed.get(&(group, partition, offset)) > Some(&commit);
    let mut copies = entry.outputs.iter().filter(|it| case.consumption.original(group, it) != *it);
    let copy = copies.find_map(|it| case.ack_of(it));
    // A commit is not premature once a retry topic has the record.
    let is_handed_on = copy.as_ref().is_some_and(|copy| copy.event < commit);
    if !entry.processed.is_empty()
        || (!is_handed_on && (has_tried_later || (stop != END && !has_moved_on)))
    {
        return None;
    }
    let mut why = vec![
        Evidence::new(poll.id, format!("{node} received {place}")),
        Evidence::new(commit, format!("{node} committed past {place}")),
    ];
    let mut earlier =
        entry.delivered.iter().filter(|it| **it < poll.id).map(|it| case.history.event(*it));
    let interrupted = earlier.find_map(|first| {
        Some((first, case.stop_after(&first.node, first.id).filter(|stop| *stop < poll.id)?))
    });
    let turn = turn_of(case, group, (partition, offset), poll.id..commit);
    // With a running total, the work may have been done, and look like that of another record.
    let is_skipped = || {
        case.contract(group).is_none_or(|it| it.stateful.is_empty())
            && has_worked_since(case, group, poll)
    };
    let cause = if let Some(copy) = copy {
        let says = format!("{node} forwarded it to {}", at(copy.partition, copy.offset));
        why.push(Evidence::new(copy.event, says));
        if !case.has_passed(group, copy.partition, copy.offset)
            && let stall = why_stalled(case, group, (copy.partition, copy.offset))
            && stall.cause != Cause::Unexplained
        {
            return Some(Reason::new(stall.cause, why.into_iter().chain(stall.why)));
        }
        let failure = failure_on_copy(case, group, &copy);
        let cause = failure.as_ref().map_or(Cause::SkippedByProgram, |_| Cause::SkippedAfterError);
        why.extend(failure);
        cause
    } else if let Some(call) = call_in(case, &case.deduplicated_calls, node, &turn) {
        let says = format!(
            "{} treated a call of {node} as a duplicate, by its idempotency key",
            call.node
        );
        why.push(Evidence::new(call.id, says));
        Cause::CallDeduplicated
    } else if let Some(failure) = failure_in(case, node, &turn) {
        why.push(failure);
        Cause::SkippedAfterError
    } else if let Some((first, stop)) = interrupted.filter(|_| is_skipped()) {
        why[0].says = format!("{node} received {place} again, and did not work on it").into();
        why.push(Evidence::new(first.id, format!("{} received {place}", first.node)));
        why.push(evidence_of(case, case.history.event(stop)));
        Cause::SkippedAsDuplicate
    } else if let Some(fault) = fault_on_output(case, group, partition, entry, poll, commit) {
        why.push(evidence_of(case, fault));
        why[1].says = format!("{node} committed past {place}, whose output never left it").into();
        Cause::DeliveryNotChecked
    } else {
        Cause::SkippedByProgram
    };
    Some(Reason::new(cause, why))
}

/// True if a member has completed some record after a poll. Otherwise it may not have skipped any, but be keeping all in a buffer.
fn has_worked_since(case: &Case<'_>, group: &str, poll: &Event) -> bool {
    let mut done = case.consumption.seen_by(group).flat_map(|seen| &seen.entry.processed);
    done.any(|done| *done > poll.id && case.history.event(*done).node == poll.node)
}

/// Returns a fault that kept the member from sending while it had the record, if only records are missing of its work.
fn fault_on_output<'a>(
    case: &Case<'a>,
    group: &str,
    partition: &TopicPartition,
    entry: &Entry,
    poll: &Event,
    commit: EventId,
) -> Option<&'a Event> {
    let setup = &case.history.setup.groups[group];
    let missing = case.missing_effects(group, (partition, entry.record.as_ref()), &entry.effects);
    let is_record = |effect: &usize| match &setup.effects[..] {
        [_] if setup.effect == EffectKind::Produce => true,
        all => all.get(*effect).is_some_and(|it| it.name.starts_with("topic")),
    };
    let mut faults = case.all_faults().iter();
    let fault =
        faults.rfind(|it| it.overlaps(poll.id, commit) && it.hinders_sends_of(&poll.node))?;
    (!missing.is_empty() && missing.iter().all(is_record)).then_some(fault.event)
}

/// Returns the part of `held` in which a record was being processed: after the earlier records of its partition were finished,
/// and before a later one was.
fn turn_of(
    case: &Case<'_>,
    group: &str,
    (partition, offset): Place<'_>,
    held: Range<EventId>,
) -> Range<EventId> {
    let mut turn = held.clone();
    for seen in case.consumption.seen_by(group).filter(|seen| seen.partition == partition) {
        for done in seen.entry.processed.iter().filter(|done| held.contains(done)) {
            match seen.offset < offset {
                true => turn.start = turn.start.max(*done),
                false => turn.end = turn.end.min(*done),
            }
        }
    }
    turn
}

/// Returns the member's last such call in a record's turn, unless an id shows that it failed on another record meanwhile.
fn call_in<'a>(
    case: &Case<'a>,
    calls: &SortedMap<&'a NodeName, Vec<&'a Event>>,
    member: &'a NodeName,
    turn: &Range<EventId>,
) -> Option<&'a Event> {
    let mut failures = case.activity.get(&**member)?.failures.iter();
    let call = calls.get(member)?.iter().copied().rfind(|call| turn.contains(&call.id));
    call.filter(|_| !failures.any(|failure| turn.contains(failure)))
}

/// Returns a call without an id, such as a lookup or a statement, that failed in a record's turn and was not retried.
fn failure_in<'a>(
    case: &Case<'a>,
    member: &'a NodeName,
    turn: &Range<EventId>,
) -> Option<Evidence> {
    let rejected = call_in(case, &case.rejected_calls, member, turn);
    let rejected = rejected.and_then(|call| Some((call.id, &call.kind.output()?.destination)));
    // A database records no error response, but the request that triggers this fault is the first to get one.
    let statement = |fault: &&Event| {
        let MachineEvent::Fault { fault: FaultKind::FailingService, .. } = fault.kind.machine()?
        else {
            return None;
        };
        let request = case.history.causes(fault.id).find(|cause| cause.kind.trial().is_none())?;
        let ProgramEvent::PeerRequested { peer, what } = request.kind.program()? else {
            return None;
        };
        (request.node == *member && *peer == fault.node && case.is_real(peer))
            .then_some((request.id, what))
    };
    let mut faults = case.faults.iter().filter(|fault| turn.contains(&fault.id));
    let (failure, kind) = rejected.or_else(|| faults.find_map(statement))?;
    // Each record that was finished meanwhile accounts for one further such call.
    let later = case.events_on(member, failure..).skip_while(|event| event.id == failure);
    let later = later.take_while(|event| event.id <= turn.end);
    let retries = later.map(|event| match event.kind.program() {
        Some(ProgramEvent::PeerRequested { what, .. }) if what == kind => 1,
        Some(ProgramEvent::Processed { .. }) => -1,
        _ => 0,
    });
    (retries.sum::<i64>() <= 0)
        .then(|| Evidence::new(failure, format!("{member} got an error for {kind}")))
}

/// Returns the failure after which the group committed past a record's copy in a retry topic.
fn failure_on_copy(case: &Case<'_>, group: &str, copy: &Acked<'_>) -> Option<Evidence> {
    let Acked { record, partition, offset, .. } = *copy;
    let entry = case.consumption.entry(group, partition, offset, Some(record))?;
    let poll = case.history.event(*entry.delivered.last()?);
    let mut commits = case.commits_in(group, partition, case.partitions.last(partition));
    let commit = commits.find(|commit| commit.event > poll.id && commit.upto > offset)?;
    let turn = turn_of(case, group, (partition, offset), poll.id..commit.event);
    let own = case.failed.get(&(group, partition, offset)).filter(|own| turn.contains(own));
    own.map(|own| evidence_of(case, case.history.event(*own)))
        .or_else(|| failure_in(case, &poll.node, &turn))
}

/// Returns evidence that a program had stored this record as pending, as in an outbox, before it committed past it.
pub(crate) fn stored_as_pending(
    case: &Case<'_>,
    group: &str,
    (partition, offset): Place<'_>,
) -> Option<Evidence> {
    let mut commits = case.commits_in(group, partition, case.partitions.last(partition));
    let commit = commits.find(|commit| commit.upto > offset)?;
    let stored = case.events_of_members(group, ..commit.event).find(|event| {
        matches!(event.kind.program(), Some(ProgramEvent::Differed { of, .. }) if (&of.partition, of.offset) == (partition, offset))
            && is_intermediate(case, group, event)
    })?;
    let destination = &case.history.write_behind(stored.id)?.kind.output()?.destination;
    let says = format!(
        "{} stored {} in {destination}, to finish it later",
        stored.node,
        at(partition, offset)
    );
    Some(Evidence::new(stored.id, says))
}

/// Returns evidence that a program stores records and finishes them later, so that it may commit before their work: a process
/// has finished a record that only an earlier one had received.
pub(crate) fn stored_work(case: &Case<'_>, group: &str) -> Option<Evidence> {
    case.consumption.seen_by(group).find_map(|seen| {
        let poll = case.history.event(*seen.entry.delivered.last()?);
        let restart = case.starts(&poll.node).find(|start| *start > poll.id)?;
        let done = *seen.entry.processed.last().filter(|done| **done > restart)?;
        // A request of the earlier process may arrive late.
        let write = case.history.write_behind(done)?;
        let is_request = |event: &Event| {
            matches!(event.kind.program(), Some(ProgramEvent::PeerRequested { peer, .. }) if *peer == write.node)
        };
        let is_own = machine_of(&write.node) == machine_of(&poll.node)
            || case.events_on(&poll.node, restart..done).any(is_request);
        let (node, place) = (&poll.node, at(seen.partition, seen.offset));
        is_own.then(|| {
            Evidence::new(done, format!("{node} finished {place}, which it had stored before its restart"))
        })
    })
}

/// Returns why a commit passed a record that was not finished yet.
pub(crate) fn why_committed(
    case: &Case<'_>,
    group: &str,
    place: Place<'_>,
    entry: Option<&Entry>,
    commit: &Commit<'_>,
) -> Reason {
    let delivered =
        entry.and_then(|entry| entry.delivered.iter().copied().rfind(|it| *it < commit.event));
    let cause = why_passed(case, group, place, delivered, commit);
    let passed = Some(commit.event);
    let missed =
        Missed { cause: Some(cause), delivered, passed, by: Some(commit.member), replaced: false };
    let of_program = entry.filter(|_| case.runs_programs(group)).and_then(|entry| {
        let is_started = entry.processed.first().is_some_and(|first| *first < commit.event);
        let aborted = is_started.then(|| why_output_missing(case, group, entry, passed)).flatten();
        aborted.or_else(|| why_dropped_by_program(case, group, place, entry, &missed))
    });
    of_program.unwrap_or(cause.into())
}

/// Returns why a group completed one piece of work from two copies: its producer wrote it twice, or the group forwarded
/// it twice.
pub(crate) fn why_copies_done(case: &Case<'_>, group: &str, anomaly: &CopyRepeated<'_>) -> Reason {
    let ids =
        anomaly.copies.map(|(it, _)| it.entry.record.as_ref().expect("copies have an identity"));
    let originals = ids.map(|id| case.consumption.original(group, id));
    let retry = case.retry_of(ids[1], anomaly.copies[1].0.partition);
    if (&ids[0].producer, ids[0].number) == (&ids[1].producer, ids[1].number) {
        return why_duplicated(case, ids, retry);
    }
    if (&originals[0].producer, originals[0].number)
        != (&originals[1].producer, originals[1].number)
    {
        let mut sends =
            Vec::from_iter(originals.iter().filter_map(|id| Some((case.sent(id)?, id))));
        sends.sort_unstable_by_key(|(event, _)| *event);
        let evidence =
            sends.into_iter().zip(["", " for the same input"]).map(|((event, id), how)| {
                Evidence::new(event, format!("{} sent {id}{how}", id.producer))
            });
        return Reason::new(Cause::RepeatedUpstream, evidence);
    }
    if originals[0] != originals[1] {
        return why_duplicated(case, originals, None);
    }
    let mut seen = case.consumption.seen_by(group);
    let Some(original) = seen.find(|it| it.entry.record.as_ref() == Some(originals[0])) else {
        return Cause::Unexplained.into();
    };
    // Sending the copy completed the original.
    let mut done = [0, 1].map(|copy| match case.sent(ids[copy]) {
        Some(sent) if ids[copy] != originals[copy] => sent,
        _ => anomaly.copies[copy].1,
    });
    done.sort_unstable();
    let done = done.map(|event| Completion::of(case, original.entry, event));
    let partition = original.partition;
    let offset = original.offset;
    why_repeated_work(case, Repetition { group, partition, offset, done }).reason(case, group)
}

/// Returns why a group finished a record after a later one.
pub(crate) fn why_done_late(case: &Case<'_>, group: &str, anomaly: &DoneOutOfOrder<'_>) -> Reason {
    let DoneOutOfOrder { late: (record, done), overtaking: (_, overtaking) } = *anomaly;
    let place = at(record.partition, record.offset);
    let mut copies =
        record.entry.outputs.iter().filter(|it| case.consumption.original(group, it) != *it);
    if let Some(sent) = copies.find_map(|copy| case.sent(copy)) {
        let says = format!("{} sent {place} to a retry topic", case.history.event(sent).node);
        return Reason::new(Cause::RetryTopic, [Evidence::new(sent, says)]);
    }
    let poll = case.history.event(Completion::of(case, record.entry, done).poll);
    let cause = if case.failed.contains_key(&(group, record.partition, record.offset)) {
        Cause::RetriedLater
    } else if poll.id > overtaking {
        Cause::Redelivered
    } else if poll.node == case.history.event(overtaking).node {
        Cause::ReorderedByProgram
    } else {
        Cause::ReprocessedAfterRebalance
    };
    Reason::new(cause, [Evidence::new(poll.id, format!("{} received {place}", poll.node))])
}
