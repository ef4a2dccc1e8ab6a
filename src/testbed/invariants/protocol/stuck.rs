//! Finds clients that remain stuck after all faults have healed: a partition that no member owns, an owner that does
//! not get its next record, and a producer that no longer sends.
//!
//! The last two checks do not need the final logs, because the client that reads them back may hang in the same way.

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, GroupChange, Outcome, Phase, ProgramEvent,
};
use retrial_model::{A_MINUTE, Model};
use retrial_plan::{Cause, RecordAt};
use retrial_types::{Offset, TopicPartition};

use super::violation::ProtocolViolations;
use crate::exemptions::{of_lag, of_ownership};
use crate::violation::{Violation, at};

/// How long after the last change in the cluster a producer has reconnected and knows its leaders, in nanoseconds.
const RECONNECTED: u64 = 4_000_000_000;
/// This many consecutive failed sends are not a coincidence.
const FAILURES_OF_A_STUCK_PRODUCER: usize = 5;

pub(super) fn of_producers(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for producer in model.history.setup.producers.keys() {
        if let Some(violation) = stuck_producer(model, producer) {
            violations.add(None, violation).exempt_if_real(model, producer);
        }
    }
}

pub(super) fn of_groups(model: &Model<'_>, violations: &mut ProtocolViolations) {
    let groups = model.history.setup.groups.iter();
    for (group, _) in groups.filter(|(_, it)| !it.reader && it.delivery_limit.is_none()) {
        for violation in stuck_owners(model, group) {
            let exemptions = of_lag(model, group, &violation.records[0]);
            violations
                .add(Some(group), violation)
                .exempt_if_real(model, group)
                .exempt_by(exemptions);
        }
        let partitions =
            model.logs.keys().filter(|it| model.topics_of(group).contains(&it.topic.0));
        for partition in partitions.filter(|_| model.missing_final_state().is_none()) {
            let unowned =
                lag(model, group, partition).and_then(|it| without_owner(model, group, &it));
            let Some((since, violation)) = unowned else { continue };
            let exemptions = of_ownership(model, group, partition);
            violations
                .add(Some(group), violation)
                .since(since)
                .exempt_if_real(model, group)
                .exempt_by(exemptions);
        }
    }
}

/// Returns the positions that the group's members have set in the partition, in order.
fn positions<'m>(
    model: &'m Model<'_>,
    group: &'m str,
    partition: &'m TopicPartition,
) -> impl Iterator<Item = Offset> {
    let all = model.positions_in(group, partition, model.partitions.last(partition));
    all.filter_map(|event| match event.kind.client()? {
        ClientEvent::PositionSet { offset, .. } => Some(*offset),
        _ => None,
    })
}

/// Returns the first record that the group can read and has not committed.
fn lag(model: &Model<'_>, group: &str, partition: &TopicPartition) -> Option<RecordAt> {
    let log = model.logs.get(partition)?;
    let reached =
        model.last_commit(group, partition).or_else(|| positions(model, group, partition).last());
    let mut later = log.between(reached.unwrap_or_default(), log.end).iter();
    later.find(|it| model.may_read(group, partition, it.offset)).map(|it| at(partition, it.offset))
}

/// Like [`lag`], but `None` if the group has processed the partition's last record or moved past it, so that only a
/// commit is missing.
pub(super) fn unprocessed(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<RecordAt> {
    let first = lag(model, group, partition)?;
    let mut records = model.logs.get(partition)?.records.iter();
    let last = records.rfind(|record| model.may_read(group, partition, record.offset))?;
    let entry = model.consumption.entry(group, partition, last.offset, last.id.as_ref());
    let is_done = entry.is_some_and(|entry| !entry.processed.is_empty())
        || positions(model, group, partition).last() > Some(last.offset);
    (!is_done).then_some(first)
}

/// Returns the start of the heal phase, or the last change of a partition if that is later.
pub(super) fn healed<'a>(model: &Model<'a>) -> Option<&'a Event> {
    let heal = model.phase(Phase::Heal)?.id;
    let decisions = model.partitions.all().filter_map(|(_, timeline)| timeline.last_decision());
    Some(model.history.event(decisions.fold(heal, EventId::max)))
}

/// Checks whether all of a producer's records since the heal phase have expired unsent, although earlier ones were
/// acknowledged.
fn stuck_producer(model: &Model<'_>, producer: &str) -> Option<Violation> {
    let calm = healed(model)?;
    let mut failures = Vec::new();
    for event in model.events_on(producer, calm.id..) {
        match &event.kind {
            EventKind::Program(ProgramEvent::SendEnded { record, outcome, partition, .. }) => {
                let sent = model.history.event(model.sent(record)?);
                match outcome {
                    _ if sent.at < calm.at + RECONNECTED => {}
                    Outcome::Failed { error } if &*error.name == "TimeoutException" => {
                        failures.push((event, partition.as_ref()?));
                    }
                    _ => return None,
                }
            }
            EventKind::Client(_) if event.at >= calm.at + RECONNECTED => return None,
            _ => {}
        }
    }
    let (failed, partition) = *failures.get(FAILURES_OF_A_STUCK_PRODUCER - 1)?;
    let mut acked = model.acked.iter();
    let last = acked.rfind(|it| *it.record.producer == *producer && it.partition == partition)?;
    let what = format!("{producer} never sends to {partition} again");
    let violation = Violation::new("stuck-send", what, Cause::SendStuck)
        .because(last.event, format!("{} was acked", last.record))
        .because(calm.id, "the cluster has healed")
        .because(failed.id, "consecutive records expire unsent");
    let is_there =
        !model.partitions.last(partition).is_deleted() && !model.is_leaderless(partition);
    is_there.then(|| violation.of([at(partition, last.offset)]))
}

/// Returns the members that had not got the next record of their partition for a minute when the trial stalled.
fn stuck_owners(model: &Model<'_>, group: &str) -> Vec<Violation> {
    let Some(end) = model.stalled.map(|end| model.history.event(end)) else {
        return Vec::new();
    };
    // A transaction that may still be open blocks the records after it.
    if model.logs.is_empty() && model.transactions.all.iter().any(|it| it.confirmed_end.is_none()) {
        return Vec::new();
    }
    let ownerships = model.group(group).ownerships.until(end.id);
    let stuck = ownerships.iter().filter_map(|(&partition, ownerships)| {
        let ownership = ownerships.iter().find(|it| it.ended.is_none())?;
        let member = &ownership.began.node;
        let cursor = model.position(member, partition, end.id);
        let log = model.logs.get(partition);
        let next = model.acked.iter().find(|it| {
            it.partition == partition
                && cursor.is_none_or(|(cursor, _)| cursor <= it.offset)
                && !model.transactions.may_be_aborted(it.record)
        })?;
        let mut records = log.into_iter().flat_map(|log| log.records);
        let last = records.rfind(|record| model.may_read(group, partition, record.offset));
        let entry = last
            .and_then(|it| model.consumption.entry(group, partition, it.offset, it.id.as_ref()));
        let since = cursor.map_or(ownership.began.id, |(_, since)| since);
        let is_due = end.at.saturating_sub(model.history.event(since.max(next.event)).at)
            >= A_MINUTE
            && log.is_none_or(|_| last.is_some_and(|last| last.offset >= next.offset))
            && entry.is_none_or(|entry| entry.processed.is_empty())
            && model.partitions.at(partition, next.event).deletion_of(next.offset).is_none()
            && !model.partitions.was_recreated(partition);
        is_due.then(|| {
            let place = at(partition, next.offset);
            let what = format!("{member} has {partition}, and never gets {place}");
            let (cause, says) = match cursor {
                Some((offset, _)) => {
                    (Cause::WrongRecordsPolled, format!("{member} is at {offset}"))
                }
                None => (why_no_position(model, group), format!("{member} never finds a position")),
            };
            Violation::new("stuck-poll", &*what, cause)
                .because(since, says)
                .because(end.id, what)
                .of([place])
        })
    });
    stuck.collect()
}

/// A consumer waits for its committed offset as long as an open transaction may replace it.
fn why_no_position(model: &Model<'_>, group: &str) -> Cause {
    let mut changes = model.group_changes(group, ..);
    match changes.any(|(_, change)| matches!(change, GroupChange::OffsetsPending { .. })) {
        true => Cause::TransactionNotEnded,
        false => Cause::NoOwner,
    }
}

/// Checks whether members ran at the end and none of them read the partition. Returns since when.
fn without_owner(
    model: &Model<'_>,
    group: &str,
    unread: &RecordAt,
) -> Option<(EventId, Violation)> {
    let partition: &TopicPartition = &unread.partition;
    let end = model.stalled.unwrap_or(model.logs.get(partition)?.event);
    let timeline = model.partitions.last(partition);
    let members = &model.history.setup.groups.get(group)?.members;
    if timeline.is_deleted() || !members.iter().any(|member| has_joined(model, member, end)) {
        return None;
    }
    let ownerships = model.group(group).ownerships.until(end);
    // A member that leaves its group stops reading, even if it revokes nothing.
    let ends = ownerships.get(partition).into_iter().flatten().map(|ownership| {
        let member = &ownership.began.node;
        let until = ownership.ended.map_or(end, |ended| ended.id);
        let joined = model.joined_or_started(group, member, until);
        model.events_on(member, joined..until).find(|it| is_departure(it)).or(ownership.ended)
    });
    let (since, says) = match ends.collect::<Option<Vec<_>>>()?.into_iter().max_by_key(|it| it.id) {
        Some(last) => (last.id, format!("{} stopped reading {partition}", last.node)),
        None => (timeline.created(), format!("{partition} was created")),
    };
    let what = format!("{group} has members, and none of them got {partition}");
    let violation = Violation::new("no-owner", &*what, Cause::NoOwner).because(since, says);
    Some((since, violation.because(end, what).of([unread.clone()])))
}

/// True if the member's last process has joined its group before this event, and has not left it since.
fn has_joined(model: &Model<'_>, member: &str, before: EventId) -> bool {
    let mut since = model.events_on(member, ..before).rev().take_while(|it| !is_departure(it));
    since.any(|event| matches!(event.kind.client(), Some(ClientEvent::Joined { .. })))
}

fn is_departure(event: &Event) -> bool {
    event.kind.is_stop()
        || matches!(event.kind.client(), Some(ClientEvent::LeftGroup { .. }))
        || matches!(event.kind.program(), Some(ProgramEvent::ConsumerClosed))
}
