//! Names the mistake behind violations that no setting, fault or program explains.

use retrial_history::{
    ClientEvent, EventId, EventKind, GroupChange, LogChange, MachineEvent, NodeName, ProgramEvent,
};
use retrial_plan::{Cause, Guarantee, RecordAt};
use retrial_types::{SortedMap, TopicPartition};

use super::mistake::{Checked, may_have_losses};
use super::stuck::stuck_owner;
use crate::index::{Acked, Index};
use crate::{
    Evidence, Verdict, Violation, liveness, positions, shares, survival, transactions, verdict::at,
};
use crate::{causes::refused_marker, compaction::covers, delivery::Ledger};

/// With these a partition may rightly have no owner.
const LEAVE_NO_OWNER: [Cause; 5] = {
    use Cause::*;
    [NeverAssigned, NoLeader, ProgramFailed, PollTimeout, RebalanceLoop]
};

pub(super) fn check(index: &Index<'_>, checked: &mut Checked) {
    if may_have_losses(index) {
        return;
    }
    let setup = &index.history.setup;
    for (group, _) in setup.groups.iter().filter(|(_, group)| group.delivery_limit.is_none()) {
        for wrong in violations(positions::follow_commits(index, group)) {
            match wrong.cause {
                Cause::Unexplained => checked
                    .add(Some(group), Violation { cause: Cause::WrongCommittedOffset, ..wrong }),
                // The commit makes all count that its client did since it was no member.
                Cause::UnfencedCommit => {
                    checked.add_at(removal_before(index, &wrong), Some(group), wrong)
                }
                _ => {}
            }
        }
    }
    for (group, _) in
        setup.groups.iter().filter(|(_, it)| !it.reader && it.delivery_limit.is_none())
    {
        if let Some(violation) = stuck_owner(index, group) {
            checked.add(Some(group), violation);
        }
    }
    if index.no_end().is_some() {
        return;
    }
    for topic in setup.topics.keys() {
        of_topic(index, topic, checked);
    }
    for (group, _) in setup.groups.iter().filter(|(_, group)| group.delivery_limit.is_some()) {
        of_share_group(index, group, checked);
    }
    if let Some(violation) = marker_never_written(index) {
        checked.add(None, violation);
    }
    for (group, _) in
        setup.groups.iter().filter(|(_, it)| !it.reader && it.delivery_limit.is_none())
    {
        let lags = violations(liveness::lag_drains(index, group));
        for lag in lags.filter(|lag| !LEAVE_NO_OWNER.contains(&lag.cause)) {
            if let Some((since, violation)) = without_owner(index, group, &lag.records[0]) {
                checked.add_at(since, Some(group), violation);
            }
        }
    }
}

/// Returns the event by which the coordinator had removed the client of this commit, or else the commit.
fn removal_before(index: &Index<'_>, foreign: &Violation) -> EventId {
    let commit = index.history.event(foreign.why[0].event);
    let Some((_, GroupChange::OffsetsPending { client, .. })) = commit.kind.group() else {
        return commit.id;
    };
    let removal = index.history.events[..commit.id.0 as usize].iter().rfind(|event| {
        matches!(event.kind.group(), Some((_, GroupChange::MemberLeft { client: left, .. })) if left == client)
    });
    removal.unwrap_or(commit).id
}

/// Checks why acknowledged records of the topic are not in its logs.
pub(super) fn of_lost_records(index: &Index<'_>, topic: &str, checked: &mut Checked) {
    for lost in violations(survival::acked_records(index, topic)) {
        let Some(place) = lost.records.first() else { continue };
        let acked = index
            .acked
            .iter()
            .find(|it| at(it.partition, it.offset) == *place && !index.is_in_log(it));
        // No partition has lost committed records, so the power loss of one replica explains nothing with acks=all.
        let acked = acked.filter(|acked| {
            let producer = index.history.setup.producers.get(&acked.record.producer);
            let is_committed = producer.is_some_and(|producer| &*producer.acks == "all");
            lost.cause == Cause::Unexplained
                || is_committed && lost.cause == Cause::UnflushedPowerLoss
        });
        if let Some((acked, (cause, why))) = acked.and_then(|it| Some((it, why_gone(index, it)?))) {
            checked.add_at(acked.event, None, Violation { cause, ..lost }.with([why]));
        }
    }
}

fn of_topic(index: &Index<'_>, topic: &str, checked: &mut Checked) {
    of_lost_records(index, topic, checked);
    let lost = positions::commits_forgotten(index, topic).into_iter();
    for lost in lost.filter(|it| it.cause == Cause::Unexplained) {
        let since = lost.why.first().map(|first| first.event).unwrap_or_default();
        checked.add_at(since, None, Violation { cause: Cause::WrongCommittedOffset, ..lost });
    }
    let open = unexplained(transactions::none_left_open(index, topic));
    for open in open.chain(unexplained(transactions::last_stable_offset_advances(index, topic))) {
        let since = open.why.first().map(|first| first.event).unwrap_or_default();
        checked.add_at(since, None, Violation { cause: Cause::TransactionNotEnded, ..open });
    }
    for torn in unexplained(transactions::whole_or_not_at_all(index, topic)) {
        checked.add(None, Violation { cause: Cause::WrongOutcome, ..torn });
    }
}

fn of_share_group(index: &Index<'_>, group: &str, checked: &mut Checked) {
    let processed = Ledger::processed(index, group).at_least_once();
    let drained = index.stood_still.map(|_| liveness::lag_drains(index, group));
    add_wrong_share_states([processed].into_iter().chain(drained), group, checked);
}

/// Checks the locks of all share groups. A campaign cannot claim that acknowledgements are final: a leader that does not know
/// of its successor gives the records out again.
pub(super) fn of_locks(index: &Index<'_>, checked: &mut Checked) {
    let groups = index.history.setup.groups.iter();
    for (group, _) in groups.filter(|(_, group)| group.delivery_limit.is_some()) {
        let guarantees = [Guarantee::OneHolder, Guarantee::AcknowledgedIsFinal];
        let verdicts = guarantees.into_iter().filter_map(|it| shares::judge(index, it, group));
        add_wrong_share_states(verdicts, group, checked);
    }
}

fn add_wrong_share_states(
    verdicts: impl Iterator<Item = Verdict>,
    group: &str,
    checked: &mut Checked,
) {
    for wrong in verdicts.flat_map(unexplained) {
        let since = wrong.why.first().map(|first| first.event).unwrap_or_default();
        checked.add_at(since, Some(group), Violation { cause: Cause::WrongShareState, ..wrong });
    }
}

/// Checks whether the trial hangs while a producer waits for a marker that its partition has refused.
fn marker_never_written(index: &Index<'_>) -> Option<Violation> {
    let end = index.stood_still.filter(|_| liveness::hangs(index).is_some())?;
    let mut running = index.history.setup.producers.keys().filter(|it| index.is_running(it));
    running.find_map(|producer| {
        let (refused, error) = refused_marker(index, producer, end)?;
        let what = format!("a marker of {producer} was refused with {error}, and never written");
        Some(
            Violation::new("hanging-transaction", &*what, Cause::TransactionNotEnded)
                .because(refused.id, what),
        )
    })
}

/// Returns why an acknowledged record is not at its offset, although no replica has lost it.
fn why_gone(index: &Index<'_>, acked: &Acked<'_>) -> Option<(Cause, Evidence)> {
    let Acked { record, partition, offset, event } = *acked;
    let sent = index.sent(record)?;
    let log = index.logs.get(partition)?;
    if let Some(there) = log.records.iter().find(|it| it.id.as_ref() == Some(record)) {
        let says = format!("{record} is at {}", at(partition, there.offset));
        return Some((Cause::WrongAnswer, Evidence::new(log.event, says)));
    }
    // The marker is not about it if the offset holds another record.
    let is_other = log.at(offset).is_some_and(|it| it.id.as_ref() != Some(record));
    if let Some(marker) = index.transactions.abort_of(acked).filter(|_| !is_other) {
        let says = format!("the marker at offset {} aborts it", marker.batch.base);
        return Some((Cause::WrongOutcome, Evidence::new(marker.event, says)));
    }
    let mut meanwhile = index.history.events.get(sent.0 as usize..event.0 as usize)?.iter();
    let duplicate = meanwhile.rfind(|it| match it.kind.log() {
        Some((of, LogChange::Deduplicated { base_offset, .. })) => {
            of == partition && *base_offset <= offset
        }
        _ => false,
    });
    let cleaning = index.cleanings.iter().find(|it| covers(it, acked));
    match (cleaning.filter(|_| log.at(offset).is_none()), duplicate) {
        (Some(cleaning), _) => {
            let says = format!("{} compacted {partition}", cleaning.node);
            Some((Cause::RemovedByCompaction, Evidence::new(cleaning.id, says)))
        }
        (None, Some(duplicate)) => {
            let says = format!("{} took its batch for a retry", duplicate.node);
            Some((Cause::TakenForDuplicate, Evidence::new(duplicate.id, says)))
        }
        (None, None) => None,
    }
}

/// Checks whether members ran at the end and none of them read the partition. Returns since when.
fn without_owner(
    index: &Index<'_>,
    group: &str,
    behind: &RecordAt,
) -> Option<(EventId, Violation)> {
    let partition: &TopicPartition = &behind.partition;
    let end = index.stood_still.unwrap_or(index.logs.get(partition)?.event);
    // The members that run, each with true if it reads the partition.
    let mut members: SortedMap<&NodeName, bool> = SortedMap::new();
    let mut since = index.incarnations.last(partition).created();
    let mut says = format!("{partition} was created");
    for event in index.history.events.iter().take_while(|event| event.id < end) {
        if index.group_of(&event.node) != Some(group) {
            continue;
        }
        let node = &event.node;
        let had_it = match &event.kind {
            EventKind::Machine(MachineEvent::Started { .. })
            | EventKind::Client(ClientEvent::LeftGroup { .. }) => members.insert(node, false),
            EventKind::Machine(MachineEvent::Stopped { .. })
            | EventKind::Program(ProgramEvent::ConsumerClosed) => members.remove(node),
            EventKind::Client(
                ClientEvent::Revoked { partitions } | ClientEvent::Lost { partitions },
            ) if partitions.contains(partition) => members.insert(node, false),
            EventKind::Client(ClientEvent::Joined { partitions, .. })
                if partitions.contains(partition) =>
            {
                members.insert(node, true);
                None
            }
            _ => None,
        };
        if had_it == Some(true) {
            since = event.id;
            says = format!("{node} stopped to read {partition}");
        }
    }
    if index.incarnations.last(partition).is_deleted()
        || !members.keys().any(|member| has_joined(index, member, end))
        || members.values().any(|reads| *reads)
        || may_keep_member(index, group, end)
    {
        return None;
    }
    let what = format!("{group} has members, and none of them got {partition}");
    let violation = Violation::new("no-owner", &*what, Cause::NoOwner).because(since, says);
    Some((since, violation.because(end, what).of([behind.clone()])))
}

/// True if a member has stopped, and its session may not be over at this event. A new coordinator begins it again.
fn may_keep_member(index: &Index<'_>, group: &str, then: EventId) -> bool {
    let history = index.history;
    let mut earlier = history.events[..then.0 as usize].iter().rev();
    let last = earlier.find(|event| match event.kind.group() {
        Some((of, GroupChange::Loaded { .. })) => **of == *group,
        _ => event.kind.is_stop() && index.group_of(&event.node) == Some(group),
    });
    let session = history.setup.longest_session.as_nanos();
    last.is_some_and(|last| u128::from(history.event(then).at - last.at) < session)
}

/// True if the member's last process has joined its group before this event, and has not left it since.
fn has_joined(index: &Index<'_>, member: &NodeName, before: EventId) -> bool {
    let own =
        index.history.events[..before.0 as usize].iter().rev().filter(|it| it.node == *member);
    let mut of_process = own.take_while(|event| {
        !event.kind.is_stop() && !matches!(event.kind.client(), Some(ClientEvent::LeftGroup { .. }))
    });
    of_process.any(|event| matches!(event.kind.client(), Some(ClientEvent::Joined { .. })))
}

/// Returns the violations of a verdict that have no cause yet.
fn unexplained(verdict: Verdict) -> impl Iterator<Item = Violation> {
    violations(verdict).filter(|violation| violation.cause == Cause::Unexplained)
}

fn violations(verdict: Verdict) -> impl Iterator<Item = Violation> {
    match verdict {
        Verdict::Violated { violations } => violations.into_iter(),
        _ => Vec::new().into_iter(),
    }
}
