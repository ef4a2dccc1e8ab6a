//! Says why no member of a stable group gets a partition, where Apache Kafka and its clients do the same.

use retrial_history::{ClientEvent, Event, FaultKind, GroupChange, MachineEvent};
use retrial_plan::Cause;
use retrial_types::TopicPartition;

use super::{Reason, words::shown};
use crate::{Evidence, holdings::holdings, index::Index};

/// For so many nanoseconds after a link was slowed a request may still arrive that its sender has given up.
const STILL_LATE: u64 = 10_000_000_000;

pub(super) fn why_unassigned(
    index: &Index<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<Reason> {
    added_unnoticed(index, group, partition)
        .or_else(|| never_handed_over(index, group, partition))
        .or_else(|| rebalance_forgotten(index, group, partition))
        .or_else(|| told_to_late_heartbeat(index, group, partition))
        .or_else(|| never_matched(index, group, partition))
}

/// Checks whether a static member came back after the partition was created, and its group has not rebalanced since.
fn added_unnoticed(index: &Index<'_>, group: &str, partition: &TopicPartition) -> Option<Reason> {
    let statics = &index.history.setup.groups.get(group)?.instance_ids;
    let created = index.history.event(index.incarnations.last(partition).created());
    created.kind.partition_change()?;
    let later = index.history.events[created.id.0 as usize..].iter();
    let mut returned = None;
    for event in later {
        match event.kind.group().filter(|(of, _)| ***of == *group) {
            Some((_, GroupChange::RebalanceStarted { .. } | GroupChange::Generation { .. })) => {
                return None;
            }
            Some((_, GroupChange::MemberJoined { client, .. })) if statics.contains_key(client) => {
                let says = format!("{client} came back as a static member, without a rebalance");
                returned.get_or_insert(Evidence::new(event.id, says));
            }
            _ => {}
        }
    }
    Some(Reason::new(Cause::NeverAssigned, [shown(index, created), returned?]))
}

/// Returns what the group's coordinators have decided, the last first.
fn last_changes<'a>(
    index: &Index<'a>,
    group: &str,
) -> impl Iterator<Item = (&'a Event, &'a GroupChange)> {
    let events = index.history.events.iter().rev();
    events.filter_map(move |event| Some((event, index.decided(event, group)?)))
}

/// Checks whether a group went back to the classic protocol without an owner for the partition, and its coordinator moved before
/// the rebalance was over. The log has that group as stable.
fn rebalance_forgotten(
    index: &Index<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<Reason> {
    let mut load = None;
    let mut rebalance = None;
    let (last, _) = last_changes(index, group).find_map(|(event, change)| {
        match change {
            GroupChange::Loaded { .. } => load = Some(event),
            GroupChange::RebalanceStarted { .. } => rebalance = Some(event),
            _ => {}
        }
        Some((event, change.owners()?))
    })?;
    // Apache Kafka does not show that a classic group begins to rebalance.
    let is_downgrade = (index.history.setup.apache_kafka || rebalance?.at == last.at)
        && matches!(last.kind.group()?.1, GroupChange::Generation { .. })
        && last_changes(index, group)
            .any(|(_, it)| matches!(it, GroupChange::Reconciling { is_mixed: true, .. }));
    let load = load.filter(|_| is_downgrade)?;
    let why = [
        Evidence::new(last.id, format!("{group} became a classic group, and began to rebalance")),
        Evidence::new(load.id, format!("{} loaded it as stable", load.node)),
    ];
    // The stored assignment may also name a member that was never told of it.
    let held = holdings(index, &index.history.events, group);
    let is_read = held.get(partition).into_iter().flatten().any(|it| it.ended.is_none());
    (!is_read).then(|| Reason::new(Cause::NeverAssigned, why))
}

/// Checks whether the last generation took the partition from a static member, and another process took its place before it
/// could join again. That one has nothing to give up, so the second half of the cooperative rebalance never comes.
fn never_handed_over(index: &Index<'_>, group: &str, partition: &TopicPartition) -> Option<Reason> {
    let statics = &index.history.setup.groups.get(group).filter(|it| !it.is_eager)?.instance_ids;
    let mut changes = last_changes(index, group);
    let mut returns = Vec::new();
    let (last, owners) = changes.find_map(|(event, change)| {
        if let GroupChange::MemberJoined { client, .. } = change {
            returns.extend(statics.get(client).map(|id| (event, id)));
        }
        Some((event, change.owners()?))
    })?;
    let before = changes.find_map(|(_, change)| change.owners())?;
    let (_, owner) = before.iter().find(|(it, _)| it == partition)?;
    let (returned, _) = returns.into_iter().rfind(|(_, id)| statics.get(owner) == Some(id))?;
    let why = [
        Evidence::new(last.id, format!("{owner} had to give {partition} up, and to join again")),
        Evidence::new(returned.id, "another process took its place, without a rebalance"),
    ];
    owners.iter().all(|(it, _)| it != partition).then(|| Reason::new(Cause::NeverAssigned, why))
}

/// Checks whether the members had looked for the topics of their pattern before the partition's topic was created.
fn never_matched(index: &Index<'_>, group: &str, partition: &TopicPartition) -> Option<Reason> {
    index.history.setup.groups.get(group).filter(|it| it.matches_once)?;
    let created = index.history.event(index.incarnations.last(partition).created());
    let mut first = None;
    for event in index.history.events.iter().filter(|it| index.group_of(&it.node) == Some(group)) {
        let Some(ClientEvent::Joined { partitions, .. }) = event.kind.client() else { continue };
        if partitions.iter().any(|it| it.topic == partition.topic) {
            return None;
        }
        first.get_or_insert(event);
    }
    let first = first.filter(|joined| joined.id < created.id)?;
    let says = format!("{} joined with the topics that its pattern had matched", first.node);
    Some(Reason::new(Cause::NeverAssigned, [Evidence::new(first.id, says), shown(index, created)]))
}

/// Checks whether a member of KIP-848 never learnt of the partition, which it was given soon after its link was slowed. A
/// coordinator tells an assignment once, also to a heartbeat that has timed out long ago.
fn told_to_late_heartbeat(
    index: &Index<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<Reason> {
    last_changes(index, group).find(|(_, it)| matches!(it, GroupChange::Reconciling { .. }))?;
    let owners = last_changes(index, group).filter_map(|(event, change)| {
        let owner = change.owners()?.iter().find(|(it, _)| it == partition);
        Some((event, owner.map(|(_, owner)| owner)))
    });
    let mut owners = owners.peekable();
    let member = owners.peek()?.1?;
    let (given, _) = owners.take_while(|(_, owner)| *owner == Some(member)).last()?;
    let (before, after) = index.history.events.split_at(given.id.0 as usize);
    let has_learnt = after.iter().any(|event| {
        matches!(event.kind.client(), Some(ClientEvent::Joined { partitions, .. }) if event.node == *member && partitions.contains(partition))
    });
    let mut lately = before.iter().rev().take_while(|event| given.at - event.at < STILL_LATE);
    let slowed = lately.find(|event| {
        matches!(event.kind.machine(), Some(MachineEvent::Fault { fault: FaultKind::Delay, .. }) if event.node == *member)
    })?;
    let says = format!("{} gave {partition} to {member}, which never heard of that", given.node);
    (!has_learnt).then(|| {
        Reason::new(Cause::NeverAssigned, [shown(index, slowed), Evidence::new(given.id, says)])
    })
}
