//! Finds the legitimate reasons for a client to make no progress.
//!
//! A reason must have arisen after the group's last progress and still apply. A member that crashed and restarted
//! blocks nothing.

use retrial_history::{
    ClientEvent, DecisionReason, Event, EventId, EventKind, GroupChange, LeaveReason, MachineEvent,
    NO_RESPONSE, Outcome, PROGRAM_FAILED, PositionReason, ProgramEvent, TransactionChange,
    TransactionOutcome, TransactionResult,
};
use retrial_model::{A_MINUTE, END, Model, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, withdrawal};
use retrial_plan::{Cause, Exemption, RecordAt};
use retrial_types::{Offset, TopicPartition};

use super::assignments::unassigned;
use crate::violation::{Evidence, Reason};

/// More joins than a group needs at startup, when its members and topics appear one at a time.
const JOINS_OF_A_LOOP: usize = 10;

/// Returns the exemptions for a group that has not committed this record.
pub(crate) fn of_lag(model: &Model<'_>, group: &str, record: &RecordAt) -> Vec<Exemption> {
    let RecordAt { partition, offset } = record;
    let reads_committed = model.history.setup.groups.get(group).is_some_and(|it| it.read_committed);
    let mut batches = model.transaction_outcomes.batches(partition).iter();
    let is_blocked = batches
        .any(|(batch, outcome)| *outcome == TransactionOutcome::Open && batch.base <= *offset);
    let mut all = of_ownership(model, group, partition);
    all.extend(applying([
        (reads_committed && is_blocked, Exemption::OpenTransaction),
        (stale_commit(model, group, partition).is_some(), Exemption::StaleCommit),
        (
            has_failed(model, group, last_progress(model, group, partition)),
            Exemption::ApplicationFailed,
        ),
        (is_at_deleted_topic(model, group, partition), Exemption::CommitOfDeletedTopic),
        (may_have_lost_share_state(model, group, partition), Exemption::LateShareStateDeletion),
    ]));
    all
}

/// True if a member joined the share group while the deletion of its offsets could still be in flight, and the partition has
/// not advanced since. The deletion then removes the new state, and the group coordinator never initialises it again.
fn may_have_lost_share_state(model: &Model<'_>, group: &str, partition: &TopicPartition) -> bool {
    model.shares.contains_key(group)
        && model.offset_deletions(group).any(|deletion| {
            let after = model.group_changes(group, deletion.id..);
            let mut changes = after.map(|(it, change)| (it.at - deletion.at < A_MINUTE, change));
            changes.clone().any(|it| matches!(it, (true, GroupChange::MemberJoined { .. })))
                && !changes.any(|it| {
                    matches!(it, (false, GroupChange::ShareAdvanced { partition: own, .. }) if own == partition)
                })
        })
}

/// Returns the exemptions for a partition that no member of the group owns at the end.
pub(crate) fn of_ownership(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Vec<Exemption> {
    let is_needed = |it: &TopicPartition| it == partition || it.topic.as_str() == OFFSETS_TOPIC;
    let since = last_progress(model, group, partition);
    let mut all = Vec::from_iter(unassigned(model, group, partition).map(|(it, _)| it));
    all.extend(applying([
        (lacks_leader(model, is_needed), Exemption::NoLeader),
        (
            model.events_of_members(group, since..).any(|it| keeps_out(model, since, it)),
            Exemption::ApplicationFailed,
        ),
        (joins_in_a_loop(model, group), Exemption::RebalanceLoop),
        (may_keep_member(model, group), Exemption::SessionNotExpired),
    ]));
    all
}

/// Returns the exemption for a group that is still rebalancing at the end.
pub(crate) fn of_settling(model: &Model<'_>, group: &str) -> Option<Exemption> {
    let of_group = model.commits.iter().filter(|((name, _), _)| *name == group);
    let last = of_group.filter_map(|(_, commits)| commits.last()).map(|commit| commit.event).max();
    applying([
        (lacks_leader(model, |it| it.topic.as_str() == OFFSETS_TOPIC), Exemption::NoLeader),
        (has_failed(model, group, last.unwrap_or_default()), Exemption::ApplicationFailed),
        (joins_in_a_loop(model, group), Exemption::RebalanceLoop),
        (may_keep_member(model, group), Exemption::SessionNotExpired),
    ])
    .next()
}

/// Returns the exemption for a producer that has not finished.
pub(crate) fn of_producer(model: &Model<'_>, producer: &str) -> Option<Exemption> {
    let topic = &model.history.setup.producers.get(producer)?.topic;
    let is_needed =
        |it: &TopicPartition| [&**topic, TRANSACTIONS_TOPIC].contains(&it.topic.as_str());
    applying([
        (lacks_leader(model, is_needed), Exemption::NoLeader),
        (has_failed_to_send(model, producer), Exemption::ApplicationFailed),
    ])
    .next()
}

/// True if a call of the producer failed between its last progress and the stall. Progress is a commit or, without
/// transactions, an acknowledgement.
fn has_failed_to_send(model: &Model<'_>, producer: &str) -> bool {
    use ProgramEvent::{SendEnded, TransactionEnded, TransactionsInitialised};
    let is_transactional =
        model.transactions.initialised.iter().any(|(_, node, _)| ***node == *producer);
    let calls = model
        .events_on(producer, ..model.stalled.unwrap_or(END))
        .filter_map(|it| it.kind.program());
    let mut idle = calls.rev().take_while(|call| match call {
        SendEnded { outcome: Outcome::Ok, .. } => is_transactional,
        TransactionEnded { result: TransactionResult::Commit, outcome: Outcome::Ok } => false,
        _ => true,
    });
    idle.any(|call| match call {
        SendEnded { outcome, .. }
        | TransactionsInitialised { outcome, .. }
        | TransactionEnded { outcome, .. } => match outcome {
            Outcome::Ok => false,
            // The application aborted the transaction itself.
            Outcome::Failed { error } => &*error.name != "TransactionAbortedException",
            Outcome::Unknown { .. } => true,
        },
        _ => false,
    })
}

fn applying<const N: usize>(all: [(bool, Exemption); N]) -> impl Iterator<Item = Exemption> {
    all.into_iter().filter_map(|(applies, exemption)| applies.then_some(exemption))
}

fn lacks_leader(model: &Model<'_>, is_needed: impl Fn(&TopicPartition) -> bool) -> bool {
    model.partitions.leaderless().any(|(partition, _)| is_needed(partition))
}

/// Returns the last commit that changed the group's offset. Auto-commit keeps committing the same offset.
fn last_progress(model: &Model<'_>, group: &str, partition: &TopicPartition) -> EventId {
    let timeline = model.partitions.last(partition);
    let mut last = (timeline.created(), Offset(0));
    for commit in model.commits_in(group, partition, timeline) {
        if commit.upto != last.1 {
            last = (commit.event, commit.upto);
        }
    }
    last.0
}

/// True if the group's application failed after `since`, and that still blocks a member.
fn has_failed(model: &Model<'_>, group: &str, since: EventId) -> bool {
    let mut later = model.events_of_members(group, since..);
    let mut decisions = model.transactions.coordinated.iter().filter(|it| it.id >= since);
    later.any(|it| keeps_out(model, since, it) || blocks(model, group, since, it))
        || decisions.any(|it| is_transaction_timeout(model, group, it))
}

/// True if a member's event is a failure that keeps it out of its group.
fn keeps_out(model: &Model<'_>, since: EventId, event: &Event) -> bool {
    is_poll_timeout(event) && still_times_out(model, since, event)
        // Its program has received no record since.
        || event.kind.is_error(PROGRAM_FAILED) && !model.events_on(&event.node, event.id..).any(has_received)
}

/// True if a coordinator aborted the transaction of a member because it took too long.
fn is_transaction_timeout(model: &Model<'_>, group: &str, event: &Event) -> bool {
    let Some((id, TransactionChange::Decided { reason: DecisionReason::Timeout, .. })) =
        event.kind.transaction()
    else {
        return false;
    };
    let mut processes = model.transactions.initialised.iter();
    processes.any(|(_, node, own)| **own == **id && model.group_of(node) == Some(group))
}

/// True if a member's event is a failure that keeps it from making progress in its partitions.
fn blocks(model: &Model<'_>, group: &str, since: EventId, event: &Event) -> bool {
    match &event.kind {
        EventKind::Client(ClientEvent::Error { name, .. }) => match &**name {
            // The program may restart, or continue without the response.
            PROGRAM_FAILED | NO_RESPONSE => false,
            // The member's transactions fail from then on, although it keeps reading.
            "InvalidProducerEpochException" | "ProducerFencedException" => true,
            _ => !model.events_on(&event.node, since..).any(has_received),
        },
        EventKind::Program(ProgramEvent::ProcessingFailed { partition, offset, .. }) => {
            !is_redelivery_overdue(model, group, event) && !model.events_of_partition(partition, event.id..).any(|it| {
                matches!(it.kind.program(), Some(ProgramEvent::Processed { offset: done, .. }) if done == offset)
            })
        }
        EventKind::Machine(MachineEvent::Stopped { .. }) => model.has_no_member(group),
        _ => false,
    }
}

/// True if a member of a share group failed on a record a minute before the trial stalled. The record should have been
/// delivered again since, or archived.
fn is_redelivery_overdue(model: &Model<'_>, group: &str, failure: &Event) -> bool {
    model.history.setup.groups.get(group).is_some_and(|it| it.delivery_limit.is_some())
        && model.stalled.is_some_and(|end| failure.at + A_MINUTE <= model.history.event(end).at)
}

fn is_poll_timeout(event: &Event) -> bool {
    withdrawal(event) == Some(&LeaveReason::PollTimeout)
}

/// False if `max.poll.interval.ms` expired only this once, and the member has rejoined.
fn still_times_out(model: &Model<'_>, since: EventId, timeout: &Event) -> bool {
    let all = model.history.setup.groups.keys().flat_map(|group| &model.group(group).withdrawals);
    !model.events_on(&timeout.node, timeout.id..).any(is_join)
        || all.filter(|event| event.id >= since && is_poll_timeout(event)).count() > 1
}

fn is_join(event: &Event) -> bool {
    matches!(event.kind.client(), Some(ClientEvent::Joined { .. }))
}

fn has_received(event: &Event) -> bool {
    matches!(event.kind.program(), Some(ProgramEvent::Polled { records }) if !records.is_empty())
}

/// True if one process has only kept rejoining since the group's last record. The rebalances of a share group do not
/// stop consumption.
fn joins_in_a_loop(model: &Model<'_>, group: &str) -> bool {
    let of_group = model.events_of_members(group, ..);
    let idle = of_group.rev().take_while(|it| !has_received(it) && it.kind.machine().is_none());
    let mut joins: Vec<&Event> = idle.filter(|event| is_join(event)).collect();
    // A client that only repeats its assignment has not joined again.
    joins.dedup_by(|one, other| one.node == other.node && one.kind == other.kind);
    let Some(first) = joins.last() else { return false };
    joins.iter().filter(|join| join.node == first.node).count() >= JOINS_OF_A_LOOP
        && model.history.setup.groups.get(group).is_some_and(|it| it.delivery_limit.is_none())
}

/// True if a member has stopped and its session may not have expired by the end. A new coordinator restarts the session
/// timer.
fn may_keep_member(model: &Model<'_>, group: &str) -> bool {
    let history = model.history;
    let end = model.stalled.or_else(|| model.logs.values().map(|log| log.event).min());
    let Some(end) = end.map(|end| history.event(end)) else { return false };
    let last = model.events_of_group(group, ..end.id).rfind(|event| {
        event.kind.is_stop() || matches!(event.kind.group(), Some((_, GroupChange::Loaded { .. })))
    });
    last.is_some_and(|last| u128::from(end.at - last.at) < history.setup.longest_session.as_nanos())
}

/// True if the group started a recreated topic at an offset committed for the old one, and has received no record
/// since.
fn is_at_deleted_topic(model: &Model<'_>, group: &str, partition: &TopicPartition) -> bool {
    let timeline = model.partitions.last(partition);
    let position = model.positions_in(group, partition, timeline).last();
    let mut polls = model.delivered_to(group).filter(|(_, it, _)| it.partition == *partition);
    model.partitions.was_recreated(partition)
        && matches!(position.and_then(|it| it.kind.client()),
            Some(ClientEvent::PositionSet { offset, why: PositionReason::Committed, .. }) if *offset > Offset(0))
        && !polls.any(|(poll, ..)| timeline.existed_at(poll.id))
}

/// Checks whether the last commit undid a higher one, although its sender had not read the partition since. If both are
/// from the same member, a request was delayed.
pub fn stale_commit(model: &Model<'_>, group: &str, partition: &TopicPartition) -> Option<Reason> {
    let commits: Vec<_> =
        model.commits_in(group, partition, model.partitions.last(partition)).collect();
    let last = commits.last()?;
    let undone = commits.iter().rfind(|commit| commit.upto > last.upto)?;
    let has_read = |event: &Event| match (event.kind.program(), event.kind.client()) {
        (Some(ProgramEvent::Polled { records }), _) => {
            records.iter().any(|it| it.partition == *partition)
        }
        (_, Some(ClientEvent::PositionSet { partition: of, offset, .. })) => {
            of == partition && *offset == last.upto
        }
        // A member that undoes its own commit with a later call does so on purpose.
        (_, Some(ClientEvent::CommitInvoked { offsets, .. })) if undone.member == last.member => {
            offsets.iter().any(|it| it.partition == *partition && it.offset == last.upto)
        }
        _ => false,
    };
    let is_stale = model.group_of(last.member) == Some(group)
        && !model.events_on(last.member, undone.event..last.event).any(has_read);
    let why = [
        Evidence::new(undone.event, format!("{} committed offset {}", undone.member, undone.upto)),
        Evidence::new(
            last.event,
            format!("{} committed the older offset {}", last.member, last.upto),
        ),
    ];
    is_stale.then(|| Reason::new(Cause::StaleCommit, why))
}
