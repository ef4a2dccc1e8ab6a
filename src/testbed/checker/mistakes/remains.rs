//! Names the mistake behind violations that no setting, fault or program explains.

use retrial_history::{
    ClientEvent, EventId, EventKind, GroupChange, LogChange, MachineEvent, NodeName, ProgramEvent,
};
use retrial_plan::{Cause, RecordAt};
use retrial_types::{SortedMap, TopicPartition};

use super::mistake::{Checked, may_have_losses};
use crate::compaction::covers;
use crate::index::{Acked, Index};
use crate::{
    Evidence, Verdict, Violation, liveness, positions, survival, transactions, verdict::at,
};

/// With these a partition may rightly have no owner.
const LEAVE_NO_OWNER: [Cause; 6] = {
    use Cause::*;
    [NeverAssigned, NoLeader, ProgramFailed, PollTimeout, RebalanceLoop, Fenced]
};

pub(super) fn check(index: &Index<'_>, checked: &mut Checked) {
    if may_have_losses(index) {
        return;
    }
    let setup = &index.history.setup;
    for (group, _) in setup.groups.iter().filter(|(_, group)| group.delivery_limit.is_none()) {
        for wrong in violations(positions::follow_commits(index, group)) {
            let cause = match wrong.cause {
                Cause::Unexplained => Cause::WrongCommittedOffset,
                Cause::UnfencedCommit => Cause::UnfencedCommit,
                _ => continue,
            };
            checked.add(Some(group), Violation { cause, ..wrong });
        }
    }
    if index.no_end().is_some() {
        return;
    }
    for topic in setup.topics.keys() {
        of_topic(index, topic, checked);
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

fn of_topic(index: &Index<'_>, topic: &str, checked: &mut Checked) {
    for lost in unexplained(survival::acked_records(index, topic)) {
        let Some(place) = lost.records.first() else { continue };
        let acked = index
            .acked
            .iter()
            .find(|it| at(it.partition, it.offset) == *place && !index.is_in_log(it));
        if let Some((acked, (cause, why))) = acked.and_then(|it| Some((it, why_gone(index, it)?))) {
            checked.add_at(acked.event, None, Violation { cause, ..lost }.with([why]));
        }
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

/// Returns why an acknowledged record is not at its offset, although no replica has lost it.
fn why_gone(index: &Index<'_>, acked: &Acked<'_>) -> Option<(Cause, Evidence)> {
    let Acked { record, partition, offset, event } = *acked;
    let sent = index.sent(record)?;
    let log = index.logs.get(partition)?;
    if let Some(there) = log.records.iter().find(|it| it.id.as_ref() == Some(record)) {
        let says = format!("{record} is at {}", at(partition, there.offset));
        return Some((Cause::WrongAnswer, Evidence::new(log.event, says)));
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
            EventKind::Machine(MachineEvent::Started { .. }) => members.insert(node, false),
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
    if !members.keys().any(|member| has_joined(index, member, end))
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

/// True if the member's last process has joined its group before this event.
fn has_joined(index: &Index<'_>, member: &NodeName, before: EventId) -> bool {
    let own =
        index.history.events[..before.0 as usize].iter().rev().filter(|it| it.node == *member);
    let mut of_process = own.take_while(|event| !event.kind.is_stop());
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
