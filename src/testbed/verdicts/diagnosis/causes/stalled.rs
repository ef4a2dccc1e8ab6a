//! Diagnoses why a group makes no progress in a partition, or does not become stable.
//!
//! A cause must have arisen after the group's last commit and still apply. A member that crashed and restarted blocks
//! nothing.

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, MachineEvent, NO_RESPONSE, PROGRAM_FAILED, ProgramEvent,
};
use retrial_invariants::{Evidence, Reason, stale_commit, unassigned};
use retrial_model::{OFFSETS_TOPIC, is_stopped_by_damage};
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use super::transactions::why_unreadable;
use super::{
    evidence::{evidence_of, reason},
    lost::why_commit_lost,
    members::{
        absent_static_member, blocked_owner, dead_member, departed_member, idle_owner,
        silent_member,
    },
    transactions::why_outdated,
    unprocessed::reset_past,
};
use crate::diagnosis::case::Case;

/// Returns why the group does not get past the record at `offset`.
pub(crate) fn why_stalled(
    case: &Case<'_>,
    group: &str,
    (partition, offset): (&TopicPartition, Offset),
) -> Reason {
    let timeline = case.partitions.last(partition);
    let since = case.last_progress(group, partition);
    // A reset skips records, and there may be no new ones for the group to commit.
    let reset = reset_past(case, group, (partition, offset), timeline, since);
    let reset = reset.map(|event| reason(case, Cause::ResetToLatest, event));
    why_unreadable(case, partition, offset)
        .or_else(|| without_leader(case, partition))
        .or_else(|| dead_member(case, group))
        .or_else(|| silent_member(case, group))
        .or_else(|| departed_member(case, group, partition))
        .or_else(|| stale_commit(case, group, partition))
        .or_else(|| Some(Reason::new(Cause::NeverAssigned, unassigned(case, group, partition)?.1)))
        .or_else(|| {
            // A handler that has failed and then makes no further attempt does not keep failing.
            let obstacle = match obstacle(case, group, since) {
                known @ (None | Some(Reason { cause: Cause::HandlerFails, .. })) => {
                    blocked_owner(case, group, partition)
                        .or_else(|| idle_after_one_failure(case, group, partition, known.as_ref()?))
                        .or(known)
                }
                other => other,
            };
            let reasons = [reset, obstacle].into_iter().flatten();
            reasons.min_by_key(|reason| reason.why.first().map(|first| first.event))
        })
        .or_else(|| lost_commit(case, group, partition, offset))
        .or_else(|| not_committed(case, group, partition))
        .or_else(|| joins_in_a_loop(case, group))
        .or_else(|| absent_static_member(case, group))
        .or_else(|| position_of_deleted_topic(case, group, partition))
        .or_else(|| idle_owner(case, group, partition))
        .or_else(|| added_unnoticed(case, group, partition))
        .unwrap_or_else(|| Cause::Unexplained.into())
}

/// Checks whether the owner has stopped reading the partition, and the record in `failing` was attempted only once.
fn idle_after_one_failure(
    case: &Case<'_>,
    group: &str,
    partition: &TopicPartition,
    failing: &Reason,
) -> Option<Reason> {
    let failure = failing.why.first()?;
    if failures_on(case, group, failed_record(case.history.event(failure.event))?) != 1 {
        return None;
    }
    let idle = idle_owner(case, group, partition)?;
    Some(Reason::new(idle.cause, idle.why.into_iter().chain([failure.clone()])))
}

/// Returns the record on which the work has failed at this event.
pub(crate) fn failed_record(event: &Event) -> Option<(&TopicPartition, Offset)> {
    let ProgramEvent::ProcessingFailed { partition, offset, .. } = event.kind.program()? else {
        return None;
    };
    Some((partition, *offset))
}

/// Returns how often the group has failed on this record.
pub(crate) fn failures_on(
    case: &Case<'_>,
    group: &str,
    record: (&TopicPartition, Offset),
) -> usize {
    case.events_of_members(group, ..).filter(|event| failed_record(event) == Some(record)).count()
}

/// Checks whether the partition was added after a real program had joined, and no member has ever owned it.
fn added_unnoticed(case: &Case<'_>, group: &str, partition: &TopicPartition) -> Option<Reason> {
    let (log, created) = (case.group(group), case.partitions.last(partition).created());
    let is_added = log.joins.first()?.event.id < created;
    let says = format!("{partition} was added, and no member of {group} was ever assigned it");
    (case.runs_programs(group) && is_added && !log.ownerships.contains_key(partition))
        .then(|| Reason::new(Cause::NeverAssigned, [Evidence::new(created, says)]))
}

/// Checks whether the group is stuck at an offset that it committed before the topic was recreated.
fn position_of_deleted_topic(
    case: &Case<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<Reason> {
    let position = case.position_of_deleted_topic(group, partition)?;
    let created = case.history.event(case.partitions.last(partition).created());
    Some(Reason::new(Cause::TopicDeleted, [created, position].map(|it| evidence_of(case, it))))
}

/// Returns why the group has no generation with all of its members.
pub(crate) fn why_unsettled(case: &Case<'_>, group: &str) -> Reason {
    let coordinator = TopicPartition::new(OFFSETS_TOPIC, 0);
    without_leader(case, &coordinator)
        .or_else(|| dead_member(case, group))
        .or_else(|| silent_member(case, group))
        .or_else(|| obstacle(case, group, case.last_commit_event(group)))
        .or_else(|| joins_in_a_loop(case, group))
        .unwrap_or_else(|| Cause::Unexplained.into())
}

/// Checks whether the partition, or a partition of `__consumer_offsets`, has no leader.
fn without_leader(case: &Case<'_>, partition: &TopicPartition) -> Option<Reason> {
    let mut all = case.partitions.leaderless();
    let (id, since) = all.find(|(it, _)| *it == partition || it.topic.as_str() == OFFSETS_TOPIC)?;
    Some(Reason::new(Cause::NoLeader, [Evidence::new(since, format!("{id} had no leader"))]))
}

/// Checks whether the group had committed the record, and its coordinator has lost the commit.
fn lost_commit(
    case: &Case<'_>,
    group: &str,
    partition: &TopicPartition,
    offset: Offset,
) -> Option<Reason> {
    let last = case.commits_in(group, partition, case.partitions.last(partition)).last()?;
    let end = case.logs.get(partition).filter(|_| last.upto > offset)?.event;
    let reason = why_commit_lost(case, group, partition, last.event.min(end), end);
    (reason.cause != Cause::Unexplained).then_some(reason)
}

/// Returns the first problem after `since` that still blocks a member.
fn obstacle(case: &Case<'_>, group: &str, since: EventId) -> Option<Reason> {
    let of_member = case
        .events_of_members(group, since..)
        .find_map(|event| Some((blocking_cause(case, group, since, event)?, event)));
    let timeout = case.transaction_timeout(group, since);
    let problems = of_member.into_iter().chain(timeout.map(|it| (Cause::TransactionTimeout, it)));
    problems.min_by_key(|(_, event)| event.id).map(|(cause, event)| reason(case, cause, event))
}

/// Returns the cause that a member's event represents, if it still blocks the member. `since` is the group's last commit.
fn blocking_cause(case: &Case<'_>, group: &str, since: EventId, event: &Event) -> Option<Cause> {
    if case.keeps_timing_out(group, event, since) {
        return Some(Cause::PollTimeout);
    }
    match &event.kind {
        EventKind::Program(ProgramEvent::ProcessingFailed { partition, offset, .. }) => (!case
            .is_processed_after(group, partition, *offset, event.id))
        .then_some(Cause::HandlerFails),
        EventKind::Client(ClientEvent::Error { name, .. }) => {
            let received = case.last_receipt(&event.node);
            match &**name {
                PROGRAM_FAILED => {
                    let mut errors = case.group(group).errors.iter();
                    let last =
                        errors.rfind(|it| it.node == event.node && it.kind.is_error(name))?;
                    (received < Some(last.id)).then_some(Cause::ProgramFailed)
                }
                // The program may continue without the response.
                NO_RESPONSE => None,
                // The member's transactions fail from then on, although it keeps reading.
                "InvalidProducerEpochException" | "ProducerFencedException" => {
                    why_outdated(case, &event.node, event.id).map(|(cause, _)| cause)
                }
                _ if received >= Some(since) => None,
                "FencedInstanceIdException" => Some(Cause::Fenced),
                _ if is_stopped_by_damage(event) => Some(Cause::DamagedLog),
                _ => Some(Cause::CouldNotStart),
            }
        }
        EventKind::Machine(MachineEvent::Stopped { .. }) => {
            case.has_no_member(group).then_some(Cause::NoMember)
        }
        _ => None,
    }
}

/// Checks whether a member has processed everything and only the commit is missing. If a program's work cannot be
/// observed, received records count as processed.
fn not_committed(case: &Case<'_>, group: &str, partition: &TopicPartition) -> Option<Reason> {
    let mut records = case.logs.get(partition)?.records.iter().rev();
    let last = records.find(|record| case.may_read(group, partition, record.offset))?;
    let entry = case.consumption.entry(group, partition, last.offset, last.id.as_ref())?;
    let (events, verb) = match case.hidden_work(group) {
        Some(_) => (&entry.delivered, "received"),
        None => (&entry.processed, "processed"),
    };
    let done = *events.last()?;
    let says = format!("{} had {verb} all records", case.history.event(done).node);
    Some(Reason::new(Cause::NotCommitted, [Evidence::new(done, says)]))
}

/// Checks whether one process has only kept rejoining since the group's last record.
fn joins_in_a_loop(case: &Case<'_>, group: &str) -> Option<Reason> {
    let (first, times) = case.join_loop(group)?;
    let says = format!("{} joined {times} times from here on, and got no record", first.node);
    Some(Reason::new(Cause::RebalanceLoop, [Evidence::new(first.id, says)]))
}
