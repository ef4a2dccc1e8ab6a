//! Checks that group state does not outlive what it belongs to: a member's partitions end with its membership, a commit
//! with its generation, and an offset with its topic.
//!
//! These bugs usually only delay or repeat records, which most groups tolerate.

use retrial_history::{
    BrokerEvent, ClientEvent, CommitKind, Event, EventId, EventKind, GroupChange, Outcome,
    ReplicaChange,
};
use retrial_model::{END, Model, OFFSETS_TOPIC, Ownership};
use retrial_plan::Cause;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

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
    ownerships(model, group).find_map(|(partition, ownership)| {
        let member = &ownership.began.node;
        let end = ownership.ended.map_or(END, |ended| ended.id);
        let left = model.group(group).withdrawals.iter().find(|it| {
            matches!(it.kind.client(), Some(ClientEvent::LeftGroup { .. }))
                && it.node == *member
                && ownership.includes(it.id)
        })?;
        // A response to an earlier request may still make it a member of its old generation.
        let (admitted, _) =
            model.group_changes(group, left.id..end).find(|(_, it)| admits(it, member))?;
        let mut later = model.events_on(member, admitted.id..=end);
        let joined =
            later.find(|it| matches!(it.kind.client(), Some(ClientEvent::Joined { .. })))?;
        let what = format!("{member} kept {partition} while it was not a member of {group}");
        let violation = Violation::new("two-owners", what, Cause::NotRevoked)
            .because(left.id, format!("{member} learnt that it is not a member"))
            .because(joined.id, format!("{member} rejoined without having revoked it"));
        Some(violation.of([at(partition, Offset(0))]))
    })
}

fn ownerships<'a>(
    model: &Model<'a>,
    group: &str,
) -> impl Iterator<Item = (&'a TopicPartition, Ownership<'a>)> {
    let partitions = model.group(group).ownerships.iter();
    partitions.flat_map(|(partition, all)| all.iter().map(|ownership| (*partition, *ownership)))
}

fn admits(change: &GroupChange, member: &str) -> bool {
    matches!(change, GroupChange::MemberJoined { client, .. } if **client == *member)
}

/// Checks that a KIP-848 group assigns a partition to a member only when no other member still reads it.
fn taken_from_its_owner(model: &Model<'_>, group: &str) -> Option<Violation> {
    // Two machines may take turns as one static member.
    model.history.setup.groups.get(group).filter(|it| it.instance_ids.is_empty())?;
    let decisions =
        |range| model.group_changes(group, range).filter(|(it, _)| !model.is_stale(it.id));
    let taken = ownerships(model, group).filter_map(|(partition, Ownership { began, ended })| {
        let member = &began.node;
        decisions(began.id..ended.map_or(END, |ended| ended.id)).find_map(|(event, change)| {
            let GroupChange::Reconciling { epoch, members, owners, is_mixed: false, .. } = change
            else {
                return None;
            };
            let (_, other) =
                owners.iter().find(|(it, owner)| it == partition && owner != member)?;
            let since = model.joined_or_started(group, member, event.id);
            // A member that the coordinator admits again has no partitions.
            let is_reading = members.contains(member)
                && !decisions(since..event.id).any(|(_, it)| admits(it, member));
            is_reading.then_some((event.id, member, partition, since, epoch, other))
        })
    });
    let (event, member, partition, since, epoch, other) = taken.min()?;
    let what = format!("{other} was given {partition} while {member} had it");
    let violation = Violation::new("two-owners", what, Cause::NotRevoked)
        .because(since, format!("{member} has {partition}"))
        .because(event, format!("epoch {epoch} gave it to {other}"));
    Some(violation.of([at(partition, Offset(0))]))
}

/// Checks that a stable classic group rebalances at once when it loses a member. The member's return would hide that later.
fn removal_without_rebalance(model: &Model<'_>, group: &str) -> Option<Violation> {
    // The coordinators at which the group is stable, each with its generation or a removal that has had no effect yet.
    let mut stable: SortedMap<&str, (&Event, &GroupChange)> = SortedMap::new();
    for (event, change) in model.group_changes(group, ..) {
        let node = &*event.node;
        let last = stable
            .get(node)
            .copied()
            .filter(|(last, _)| model.stop_after(node, last.id).is_none_or(|stop| stop > event.id));
        if let Some((removal, GroupChange::MemberLeft { .. })) =
            last.filter(|(it, _)| it.at < event.at)
        {
            let what = format!("{group} lost a member, and did not rebalance");
            let violation = Violation::new("no-owner", what, Cause::NoOwner);
            return Some(violation.because(removal.id, format!("{node} removed a member")));
        }
        match change {
            GroupChange::Generation { .. } => _ = stable.insert(node, (event, change)),
            GroupChange::MemberLeft { .. } if last.is_some() => {
                _ = stable.insert(node, (event, change))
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
    // For each coordinator: the start of the rebalance in progress, and of the one that led to its current generation.
    let mut rebalancing: SortedMap<&str, EventId> = SortedMap::new();
    let mut rebalanced: SortedMap<&str, EventId> = SortedMap::new();
    for (event, change) in model.group_changes(group, ..) {
        let node = &*event.node;
        match change {
            GroupChange::RebalanceStarted { .. } => _ = rebalancing.entry(node).or_insert(event.id),
            // A generation without members takes effect immediately, so earlier writes may complete after it.
            GroupChange::Generation { members, .. } if !members.is_empty() => {
                rebalanced.extend(rebalancing.remove(node).map(|started| (node, started)));
            }
            // With KIP-848 a member keeps its epoch until it has changed its partitions.
            GroupChange::Reconciling { .. } => return None,
            GroupChange::Loaded { .. } => {
                rebalancing.remove(node);
                rebalanced.remove(node);
            }
            GroupChange::OffsetsCommitted { client, offsets } => {
                let Some(&started) = rebalanced.get(node) else { continue };
                let calls = &model.group(model.group_of(client).unwrap_or(group)).commit_calls;
                let earlier = calls[..calls.partition_point(|it| it.invoked < event.id)].iter();
                let same = earlier.rev().filter(|it| it.member == client && it.offsets == offsets);
                let ends = same.map(|call| call.ended.map(|it| it.0).filter(|end| *end < started));
                if let Some(ended) = ends.collect::<Option<Vec<_>>>().into_iter().flatten().max() {
                    let what = format!("{group} accepted a commit of an earlier generation");
                    let violation = Violation::new("foreign-commit", what, Cause::UnfencedCommit)
                        .because(ended, format!("the last such call of {client} ended"))
                        .because(started, format!("{group} began another generation"));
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
    model.group_changes(group, ..).find_map(|(event, change)| {
        let GroupChange::OffsetsRemoved { partitions } = change else { return None };
        let mut own =
            model.group_changes(group, ..event.id).filter(|(it, _)| it.node == event.node);
        let (assigned, last) = own.rfind(|(_, it)| {
            it.owners().is_some()
                || matches!(it, GroupChange::MemberLeft { .. } | GroupChange::Loaded { .. })
        })?;
        let (partition, owner) = last.owners()?.iter().find(|(it, _)| {
            partitions.contains(it)
                && !model.partitions.last(it).is_deleted()
                && !model.partitions.was_recreated(it)
        })?;
        let what = format!("{group} lost its offset of {partition}, which {owner} reads");
        let violation = Violation::new("lost-commit", &*what, Cause::WrongCommittedOffset)
            .because(assigned.id, format!("{owner} got {partition}"));
        Some(violation.because(event.id, what).of([at(partition, Offset(0))]))
    })
}

/// Checks that a coordinator removes the offsets of a topic when it learns of its deletion.
fn offset_of_deleted_topic(model: &Model<'_>, group: &str) -> Option<Violation> {
    let deletions = &model.partitions.deletions;
    deletions.changes().iter().find_map(|(deletion, topic)| {
        let previous = deletions.during(..*deletion).iter().rfind(|(_, it)| it == topic);
        let since = previous.map_or(EventId::default(), |(event, _)| *event);
        let mut of_topic =
            model.groups.get(group)?.commits.iter().filter(|(it, _)| it.topic == *topic);
        of_topic.find_map(|(partition, commits)| {
            let (event, accepted) = commits.during(since..*deletion).last()?;
            let [commit, deletion] = [event, deletion].map(|it| model.history.event(*it));
            let later = commit_without_removal(model, group, commit, deletion)?;
            let what = format!("{group} still has an offset of {partition}, which was deleted");
            let violation = Violation::new("stale-offset", what, Cause::WrongCommittedOffset)
                .because(commit.id, format!("{} accepted offset {}", commit.node, accepted.offset))
                .because(deletion.id, format!("{topic} was deleted"))
                .because(later, "a later commit is stored, and no offset was removed");
            Some(violation.of([at(partition, accepted.offset)]))
        })
    })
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
    let change = model.events_of_topic(OFFSETS_TOPIC, commit.id..).find(|it| {
        it.kind.partition_change().is_some()
            || matches!(
                it.kind.replica(),
                Some((_, ReplicaChange::Leads { .. } | ReplicaChange::Follows { .. }))
            )
    });
    let stop = model.stop_after(coordinator, commit.id).unwrap_or(END);
    let mut caller = None;
    for event in model.events_of_group(group, commit.id..change.map_or(stop, |it| it.id.min(stop)))
    {
        match &event.kind {
            EventKind::Group {
                change: GroupChange::OffsetsRemoved { .. } | GroupChange::CommitRejected { .. },
                ..
            } => return None,
            EventKind::Client(ClientEvent::CommitInvoked { kind: CommitKind::Sync, offsets })
                if event.id > knows && !offsets.is_empty() =>
            {
                caller = Some(&event.node);
            }
            EventKind::Client(ClientEvent::CommitEnded {
                kind: CommitKind::Sync,
                outcome: Outcome::Ok,
                offsets,
            }) if caller == Some(&event.node) && !offsets.is_empty() => return Some(event.id),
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
    model.events_on(node, since..).find_map(|event| match event.kind {
        EventKind::Broker(BrokerEvent::MetadataApplied { upto }) if upto >= least => {
            Some((event.id, upto))
        }
        _ => None,
    })
}
