//! Diagnoses why a group makes no progress in a partition, or does not become stable.
//!
//! A cause must have arisen after the group's last commit and still apply. A member that crashed and restarted blocks
//! nothing.

use retrial_history::{
    ClientEvent, DecisionReason, Event, EventId, EventKind, LeaveReason, MachineEvent, NO_RESPONSE,
    NodeName, PROGRAM_FAILED, PositionReason, ProgramEvent, TransactionChange,
};
use retrial_invariants::{Evidence, Reason, stale_commit, unassigned};
use retrial_model::{OFFSETS_TOPIC, is_stopped_by_damage, withdrawal};
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use super::transactions::why_unreadable;
use super::{
    evidence::{evidence_of, reason},
    lost::why_commit_lost,
    members::{absent_static_member, dead_member, silent_member},
    transactions::why_outdated,
    unprocessed::reset_past,
};
use crate::case::Case;

/// More joins than a group needs at startup, when its members and topics appear one at a time.
const JOINS_OF_A_LOOP: usize = 10;

/// Returns why the group does not get past the record at `offset`.
pub(crate) fn why_stalled(
    case: &Case<'_>,
    group: &str,
    (partition, offset): (&TopicPartition, Offset),
) -> Reason {
    let timeline = case.partitions.last(partition);
    let mut since = timeline.created();
    let mut reached = Offset(0);
    for commit in case.commits_in(group, partition, timeline) {
        // Auto-commit keeps committing the same offset.
        if commit.upto != reached {
            since = commit.event;
            reached = commit.upto;
        }
    }
    // A reset skips records, and there may be no new ones for the group to commit.
    let reset = reset_past(case, group, (partition, offset), timeline, since);
    let reset = reset.map(|event| reason(case, Cause::ResetToLatest, event));
    why_unreadable(case, partition, offset)
        .or_else(|| without_leader(case, partition))
        .or_else(|| dead_member(case, group))
        .or_else(|| silent_member(case, group))
        .or_else(|| stale_commit(case, group, partition))
        .or_else(|| Some(Reason::new(Cause::NeverAssigned, unassigned(case, group, partition)?.1)))
        .or_else(|| {
            let reasons = [reset, obstacle(case, group, since)].into_iter().flatten();
            reasons.min_by_key(|reason| reason.why.first().map(|first| first.event))
        })
        .or_else(|| lost_commit(case, group, partition, offset))
        .or_else(|| not_committed(case, group, partition))
        .or_else(|| joins_in_a_loop(case, group))
        .or_else(|| absent_static_member(case, group))
        .or_else(|| position_of_deleted_topic(case, group, partition))
        .unwrap_or_else(|| Cause::Unexplained.into())
}

/// Checks whether the group started a recreated topic at an offset committed for the old one, and has received no
/// record since. That commit has a leader epoch of the old topic, and the consumer ignores all metadata with a lower
/// epoch.
fn position_of_deleted_topic(
    case: &Case<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<Reason> {
    let timeline = case.partitions.last(partition);
    let position = case.positions_in(group, partition, timeline).last()?;
    let Some(ClientEvent::PositionSet { offset, why: PositionReason::Committed, .. }) =
        position.kind.client()
    else {
        return None;
    };
    let mut polls =
        case.delivered_to(group).filter(|(_, record, _)| record.partition == *partition);
    let is_stuck = case.partitions.was_recreated(partition)
        && *offset > Offset(0)
        && !polls.any(|(poll, ..)| timeline.existed_at(poll.id));
    let created = case.history.event(timeline.created());
    is_stuck.then(|| {
        Reason::new(Cause::TopicDeleted, [evidence_of(case, created), evidence_of(case, position)])
    })
}

/// Returns why the group has no generation with all of its members.
pub(crate) fn why_unsettled(case: &Case<'_>, group: &str) -> Reason {
    let of_group = case.commits.iter().filter(|((name, _), _)| *name == group);
    let last = of_group.filter_map(|(_, commits)| commits.last()).map(|commit| commit.event).max();
    let coordinator = TopicPartition::new(OFFSETS_TOPIC, 0);
    without_leader(case, &coordinator)
        .or_else(|| dead_member(case, group))
        .or_else(|| silent_member(case, group))
        .or_else(|| obstacle(case, group, last.unwrap_or_default()))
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
    let later = &case.history.events[since.0 as usize..];
    later
        .iter()
        .find_map(|event| Some(reason(case, blocking_cause(case, group, later, event)?, event)))
}

/// Returns the cause that the event represents, if it still blocks a member. `later` has all events since the group's
/// last commit.
fn blocking_cause(case: &Case<'_>, group: &str, later: &[Event], event: &Event) -> Option<Cause> {
    if let Some((id, TransactionChange::Decided { reason, .. })) = event.kind.transaction() {
        let is_own = case.transactions.initialised.iter().any(|(_, node, initialised)| {
            **initialised == **id && case.group_of(node) == Some(group)
        });
        return (*reason == DecisionReason::Timeout && is_own).then_some(Cause::TransactionTimeout);
    }
    if case.group_of(&event.node) != Some(group) {
        return None;
    }
    if withdrawal(event) == Some(&LeaveReason::PollTimeout) {
        return still_times_out(later, event).then_some(Cause::PollTimeout);
    }
    match &event.kind {
        EventKind::Program(ProgramEvent::ProcessingFailed { partition, offset, .. }) => {
            let done = later.iter().any(|it| is_done(it, event.id, partition, *offset));
            (!done).then_some(Cause::HandlerFails)
        }
        EventKind::Client(ClientEvent::Error { name, .. }) => {
            blocking_cause_of_error(case, later, event, name)
        }
        EventKind::Machine(MachineEvent::Stopped { .. }) => {
            case.has_no_member(group).then_some(Cause::NoMember)
        }
        _ => None,
    }
}

/// False if `max.poll.interval.ms` expired only this once, and the member has rejoined.
fn still_times_out(later: &[Event], timeout: &Event) -> bool {
    let mut own = later.iter().filter(|event| event.node == timeout.node && event.id > timeout.id);
    let has_joined =
        own.any(|event| matches!(event.kind.client(), Some(ClientEvent::Joined { .. })));
    let timeouts =
        later.iter().filter(|event| withdrawal(event) == Some(&LeaveReason::PollTimeout));
    !has_joined || timeouts.count() > 1
}

/// Returns the cause that a client error represents, if it still blocks the member.
fn blocking_cause_of_error(
    case: &Case<'_>,
    later: &[Event],
    event: &Event,
    name: &str,
) -> Option<Cause> {
    match name {
        PROGRAM_FAILED => still_fails(later, &event.node).then_some(Cause::ProgramFailed),
        // The program may continue without the response.
        NO_RESPONSE => None,
        // The member's transactions fail from then on, although it keeps reading.
        "InvalidProducerEpochException" | "ProducerFencedException" => {
            why_outdated(case, &event.node, event.id).map(|(cause, _)| cause)
        }
        _ if later.iter().any(|it| it.node == event.node && has_received(it)) => None,
        "FencedInstanceIdException" => Some(Cause::Fenced),
        _ if is_stopped_by_damage(event) => Some(Cause::DamagedLog),
        _ => Some(Cause::CouldNotStart),
    }
}

/// True if a poll returned records at this event.
fn has_received(event: &Event) -> bool {
    matches!(event.kind.program(), Some(ProgramEvent::Polled { records }) if !records.is_empty())
}

/// True if the member's program has received no record since it last failed.
fn still_fails(events: &[Event], member: &NodeName) -> bool {
    let mut own = events.iter().rev().filter(|event| event.node == *member);
    let last = own.find(|event| event.kind.is_error(PROGRAM_FAILED) || has_received(event));
    last.is_some_and(|event| !has_received(event))
}

/// True if the event shows that the record was processed after `since`.
fn is_done(event: &Event, since: EventId, partition: &TopicPartition, offset: Offset) -> bool {
    event.id > since
        && matches!(event.kind.program(), Some(ProgramEvent::Processed { partition: at, offset: done, .. })
            if at == partition && *done == offset)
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
    let of_group = case.history.events.iter().filter(|it| case.group_of(&it.node) == Some(group));
    let mut joins: Vec<&Event> = of_group
        .rev()
        .take_while(|event| !has_received(event) && event.kind.machine().is_none())
        .filter(|event| matches!(event.kind.client(), Some(ClientEvent::Joined { .. })))
        .collect();
    // A client that only repeats its assignment has not joined again.
    joins.dedup_by(|one, other| one.node == other.node && one.kind == other.kind);
    let first = joins.last()?;
    let times = joins.iter().filter(|join| join.node == first.node).count();
    let says = format!("{} joined {times} times from here on, and got no record", first.node);
    (times >= JOINS_OF_A_LOOP)
        .then(|| Reason::new(Cause::RebalanceLoop, [Evidence::new(first.id, says)]))
}
