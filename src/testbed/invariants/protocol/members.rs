//! Checks that group state does not outlive what it belongs to: a member's partitions end with its membership, a commit
//! with its generation, and an offset with its topic.
//!
//! These bugs usually only delay or repeat records, which most groups tolerate.

use retrial_history::{
    BrokerEvent, ClientEvent, ClusterEvent, CommitKind, Event, EventId, EventKind, GroupChange,
    Outcome, PartitionOffset, ReplicaChange,
};
use retrial_model::{Model, OFFSETS_TOPIC, changes_ownerships, ends_ownership};
use retrial_plan::Cause;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::violation::ProtocolViolations;
use crate::violation::{Violation, at};

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    let groups = model.history.setup.groups.iter();
    for (group, _) in groups.filter(|(_, it)| !it.reader && it.delivery_limit.is_none()) {
        for check in [removal_without_rebalance, removal_of_offset_in_use] {
            if let Some(violation) = check(model, group) {
                violations.add(Some(group), violation);
            }
        }
        // These rely on what members know, and on when their calls begin and end.
        for check in [
            kept_partition,
            taken_from_its_owner,
            commit_of_earlier_generation,
            offset_of_deleted_topic,
        ] {
            if let Some(violation) = check(model, group) {
                violations.add(Some(group), violation).exempt_if_real(model, group);
            }
        }
    }
}

/// Checks that a member that knows of its removal revokes its partitions before it rejoins.
fn kept_partition(model: &Model<'_>, group: &str) -> Option<Violation> {
    let events = &model.history.events;
    for (partition, ownerships) in model.group(group).ownerships.iter() {
        for ownership in ownerships {
            let member = &ownership.began.node;
            let end = ownership.ended.map_or(events.len(), |ended| ended.id.0 as usize + 1);
            let mut during = events[ownership.began.id.0 as usize..end].iter();
            let Some(left) = during.find(|event| {
                matches!(event.kind.client(), Some(ClientEvent::LeftGroup { .. }))
                    && event.node == *member
            }) else {
                continue;
            };
            // A response to an earlier request may still make it a member of its old generation.
            during.find(|event| {
                matches!(event.kind.group(), Some((_, GroupChange::MemberJoined { client, .. })) if client == member)
            });
            let joined = during.find(|event| {
                matches!(event.kind.client(), Some(ClientEvent::Joined { .. }))
                    && event.node == *member
            });
            if let Some(joined) = joined {
                let what =
                    format!("{member} kept {partition} while it was not a member of {group}");
                let violation = Violation::new("two-owners", what, Cause::NotRevoked)
                    .because(left.id, format!("{member} learnt that it is not a member"))
                    .because(joined.id, format!("{member} rejoined without having revoked it"));
                return Some(violation.of([at(partition, Offset(0))]));
            }
        }
    }
    None
}

/// Checks that a KIP-848 group assigns a partition to a member only when no other member still reads it.
fn taken_from_its_owner(model: &Model<'_>, group: &str) -> Option<Violation> {
    // Two machines may take turns as one static member.
    model.history.setup.groups.get(group).filter(|it| it.instance_ids.is_empty())?;
    // The event at which each member got each partition, since the coordinator last admitted it.
    let mut reading: SortedMap<(&str, &TopicPartition), EventId> = SortedMap::new();
    for event in &model.history.events {
        let node = &*event.node;
        if changes_ownerships(event) && model.group_of(node) == Some(group) {
            reading.retain(|(member, partition), _| {
                *member != node || !ends_ownership(event, partition)
            });
            if let Some(ClientEvent::Joined { partitions, .. }) = event.kind.client() {
                reading.extend(partitions.iter().map(|partition| ((node, partition), event.id)));
            }
        }
        match model.decided(event, group) {
            Some(GroupChange::MemberJoined { client, .. }) => {
                reading.retain(|(member, _), _| **member != **client)
            }
            Some(GroupChange::Reconciling { epoch, members, owners, is_mixed: false, .. }) => {
                for ((member, partition), since) in reading.iter() {
                    let other =
                        owners.iter().find(|(it, owner)| it == *partition && **owner != **member);
                    if let Some((_, other)) =
                        other.filter(|_| members.iter().any(|it| **it == **member))
                    {
                        let what = format!("{other} was given {partition} while {member} had it");
                        let violation = Violation::new("two-owners", what, Cause::NotRevoked)
                            .because(*since, format!("{member} has {partition}"))
                            .because(event.id, format!("epoch {epoch} gave it to {other}"));
                        return Some(violation.of([at(partition, Offset(0))]));
                    }
                }
            }
            _ => {}
        }
    }
    None
}

/// Checks that a stable classic group rebalances at once when it loses a member. The member's return would hide that later.
fn removal_without_rebalance(model: &Model<'_>, group: &str) -> Option<Violation> {
    // The coordinators at which the group is stable, each with the removal that has had no effect yet.
    let mut stable: SortedMap<&str, Option<&Event>> = SortedMap::new();
    for event in &model.history.events {
        let node = &*event.node;
        if event.kind.is_stop() {
            stable.remove(node);
        }
        let Some((_, change)) = event.kind.group().filter(|(of, _)| ***of == *group) else {
            continue;
        };
        if let Some(removal) = stable.get(node).copied().flatten().filter(|it| it.at < event.at) {
            let what = format!("{group} lost a member, and did not rebalance");
            let violation = Violation::new("no-owner", what, Cause::NoOwner);
            return Some(violation.because(removal.id, format!("{node} removed a member")));
        }
        match change {
            GroupChange::Generation { .. } => _ = stable.insert(node, None),
            GroupChange::MemberLeft { .. } if stable.contains_key(node) => {
                stable.insert(node, Some(event));
            }
            GroupChange::RebalanceStarted { .. } | GroupChange::Loaded { .. } => {
                stable.remove(node);
            }
            GroupChange::Reconciling { .. } => return None,
            _ => {}
        }
    }
    None
}

/// Checks that a classic group accepts no commit whose call had returned before the rebalance that led to the current
/// generation.
fn commit_of_earlier_generation(model: &Model<'_>, group: &str) -> Option<Violation> {
    // A coordinator keeps the name of a static member's first machine.
    let ids = &model.history.setup.groups.get(group)?.instance_ids;
    if SortedSet::from_iter(ids.values()).len() < ids.len() {
        return None;
    }
    // The number of open calls of each member with these offsets, and the end of the last one.
    let mut calls: HashMap<(&str, &[PartitionOffset]), (u32, EventId)> = HashMap::default();
    // For each coordinator: the start of the rebalance in progress, and of the one that led to its current generation.
    let mut rebalancing: SortedMap<&str, EventId> = SortedMap::new();
    let mut rebalanced: SortedMap<&str, EventId> = SortedMap::new();
    for event in &model.history.events {
        let node = &*event.node;
        match event.kind.client() {
            Some(ClientEvent::CommitInvoked { offsets, .. }) => {
                calls.entry((node, offsets)).or_default().0 += 1;
            }
            Some(ClientEvent::CommitEnded { offsets, .. }) => {
                let (open, ended) = calls.entry((node, offsets)).or_default();
                *open = open.saturating_sub(1);
                *ended = event.id;
            }
            _ => {}
        }
        match event.kind.group().filter(|(of, _)| ***of == *group).map(|(_, change)| change) {
            Some(GroupChange::RebalanceStarted { .. }) => {
                rebalancing.entry(node).or_insert(event.id);
            }
            // A generation without members takes effect immediately, so earlier writes may complete after it.
            Some(GroupChange::Generation { members, .. }) if !members.is_empty() => {
                rebalanced.extend(rebalancing.remove(node).map(|started| (node, started)));
            }
            // With KIP-848 a member keeps its epoch until it has changed its partitions.
            Some(GroupChange::Reconciling { .. }) => return None,
            Some(GroupChange::Loaded { .. }) => {
                rebalancing.remove(node);
                rebalanced.remove(node);
            }
            Some(GroupChange::OffsetsCommitted { client, offsets }) => {
                if let Some((0, ended)) = calls.get(&(&**client, &offsets[..]))
                    && let Some(started) = rebalanced.get(node).filter(|it| *it > ended)
                {
                    let what = format!("{group} accepted a commit of an earlier generation");
                    let violation = Violation::new("foreign-commit", what, Cause::UnfencedCommit)
                        .because(*ended, format!("the last such call of {client} ended"))
                        .because(*started, format!("{group} began another generation"));
                    return Some(violation.because(event.id, format!("{node} accepted it")));
                }
            }
            _ => {}
        }
    }
    None
}

/// Checks that a coordinator keeps the offsets of the partitions that it has assigned, unless their topic is deleted.
fn removal_of_offset_in_use(model: &Model<'_>, group: &str) -> Option<Violation> {
    let mut assignments: SortedMap<&str, &Event> = SortedMap::new();
    for event in &model.history.events {
        let Some((_, change)) = event.kind.group().filter(|(of, _)| ***of == *group) else {
            continue;
        };
        match change {
            GroupChange::Generation { .. } | GroupChange::Reconciling { .. } => {
                assignments.insert(&event.node, event);
            }
            GroupChange::MemberLeft { .. } | GroupChange::Loaded { .. } => {
                assignments.remove(&*event.node);
            }
            GroupChange::OffsetsRemoved { partitions } => {
                let Some(assigned) = assignments.get(&*event.node) else { continue };
                let in_use = assigned.kind.group()?.1.owners()?.iter().find(|(it, _)| {
                    partitions.contains(it)
                        && !model.partitions.last(it).is_deleted()
                        && !model.partitions.was_recreated(it)
                });
                let Some((partition, owner)) = in_use else { continue };
                let what = format!("{group} lost its offset of {partition}, which {owner} reads");
                let violation = Violation::new("lost-commit", &*what, Cause::WrongCommittedOffset)
                    .because(assigned.id, format!("{owner} got {partition}"));
                return Some(violation.because(event.id, what).of([at(partition, Offset(0))]));
            }
            _ => {}
        }
    }
    None
}

/// Checks that a coordinator removes the offsets of a topic when it learns of its deletion.
fn offset_of_deleted_topic(model: &Model<'_>, group: &str) -> Option<Violation> {
    let mut accepted: SortedMap<&TopicPartition, (&Event, Offset)> = SortedMap::new();
    for event in &model.history.events {
        if let Some((of, GroupChange::OffsetsCommitted { offsets, .. })) = event.kind.group()
            && **of == *group
        {
            accepted.extend(offsets.iter().map(|it| (&it.partition, (event, it.offset))));
        }
        let Some(ClusterEvent::TopicDeleted { topic }) = event.kind.cluster() else { continue };
        for (partition, (commit, offset)) in accepted.iter() {
            if partition.topic.0 == *topic
                && let Some(later) = commit_without_removal(model, group, commit, event)
            {
                let what = format!("{group} still has an offset of {partition}, which was deleted");
                let violation = Violation::new("stale-offset", what, Cause::WrongCommittedOffset)
                    .because(commit.id, format!("{} accepted offset {offset}", commit.node))
                    .because(event.id, format!("{topic} was deleted"))
                    .because(later, "a later commit is stored, and no offset was removed");
                return Some(violation.of([at(partition, *offset)]));
            }
        }
        accepted.retain(|partition, _| partition.topic.0 != *topic);
    }
    None
}

/// Returns the end of a commit that started after the coordinator of `commit` had learnt of the deletion. The
/// coordinator writes in order, so it must have removed the offsets by then. Returns `None` if it did, or if the state
/// of its partition changed: as in Kafka, it tries only once.
fn commit_without_removal(
    model: &Model<'_>,
    group: &str,
    commit: &Event,
    deletion: &Event,
) -> Option<EventId> {
    let coordinator = &commit.node;
    let known = applied(model, &deletion.node, deletion.id, Offset(0))?.1;
    let (knows, _) = applied(model, coordinator, deletion.id, known)?;
    let mut caller = None;
    for event in &model.history.events[commit.id.0 as usize..] {
        match &event.kind {
            EventKind::Partition { partition, .. }
            | EventKind::Replica {
                partition,
                change: ReplicaChange::Leads { .. } | ReplicaChange::Follows { .. },
            } if partition.topic.as_str() == OFFSETS_TOPIC => return None,
            EventKind::Group {
                change: GroupChange::OffsetsRemoved { .. } | GroupChange::CommitRejected { .. },
                group: of,
            } if **of == *group => return None,
            EventKind::Client(ClientEvent::CommitInvoked { kind: CommitKind::Sync, offsets })
                if event.id > knows
                    && !offsets.is_empty()
                    && model.group_of(&event.node) == Some(group) =>
            {
                caller = Some(&event.node);
            }
            EventKind::Client(ClientEvent::CommitEnded {
                kind: CommitKind::Sync,
                outcome: Outcome::Ok,
                offsets,
            }) if caller == Some(&event.node) && !offsets.is_empty() => return Some(event.id),
            kind if kind.is_stop() && event.node == *coordinator => return None,
            _ => {}
        }
    }
    None
}

/// Returns the first time after `since` that the node has applied the metadata at least up to this offset, and how far.
fn applied(
    model: &Model<'_>,
    node: &str,
    since: EventId,
    least: Offset,
) -> Option<(EventId, Offset)> {
    model.history.events[since.0 as usize..].iter().find_map(|event| match event.kind {
        EventKind::Broker(BrokerEvent::MetadataApplied { upto })
            if *event.node == *node && upto >= least =>
        {
            Some((event.id, upto))
        }
        _ => None,
    })
}
