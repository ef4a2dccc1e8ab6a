//! Guarantees about partition ownership in a group, and about rebalances.

use std::{sync::Arc, time::Duration};

use retrial_history::RemovalReason;
use retrial_history::{ClientEvent, Event, EventId, GroupChange, Outcome, PartitionOffset};
use retrial_model::{Assignment, CommitCall, Join, Model, Ownership};
use retrial_plan::Exemption;
use retrial_types::{SortedMap, TopicPartition};

use crate::anomalies::{AssignedTwice, NeedlessRevocation, OwnedTwice, RevokedLate};
use crate::anomalies::{StaticRebalance, ZombieCommit};
use crate::check::{Check, Exclusion};

/// `one-owner`: in each generation, a partition has one owner.
///
/// *Examines* each partition in each assignment that a coordinator made, and in each assignment that a member received.
/// With KIP-848 a member owns a partition until it has revoked it. In a classic group, a member of a generation must
/// also have revoked a partition before that generation assigns it to another member (KIP-429).
///
/// *Excludes* `static-member-absent`.
///
/// *Does not check* when a real program revokes a partition, which the wire does not show, or members of older
/// generations that are still processing: `zombies-cannot-commit` covers those.
pub(crate) fn one_owner<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let log = model.group(group);
    let mut check = Check::default();
    let mut assigned = Vec::new();
    for decision in log.coordinator_events.iter().copied() {
        let (owners, revoking) = match decision.kind.group() {
            Some((_, GroupChange::Generation { owners, .. })) => (owners, &[][..]),
            Some((_, GroupChange::Reconciling { owners, revoking, .. })) => (owners, &revoking[..]),
            _ => continue,
        };
        check.checked += owners.len() as u64;
        let mut given = SortedMap::new();
        for (partition, owner) in revoking.iter().chain(owners) {
            let other = given.insert(partition, &**owner);
            assigned.extend(other.map(|other| AssignedTwice {
                decision,
                partition,
                owners: [other, owner],
            }));
        }
    }
    let mut firsts: SortedMap<(i32, &TopicPartition), Join<'_>> = SortedMap::new();
    let mut owned = Vec::new();
    for (join, partition) in
        log.joins.iter().flat_map(|join| join.partitions.iter().map(move |it| (*join, it)))
    {
        check.checked += 1;
        let first = firsts.entry((join.generation, partition)).or_insert(join);
        let from = first.event.id;
        let to = join.event.id;
        let has_stopped = model.stop_after(&first.event.node, from).is_some_and(|stop| stop < to);
        if has_stopped || model.was_emptied(group, from, to) {
            *first = join;
        } else if first.event.node != join.event.node {
            owned.push(OwnedTwice { partition, joins: [*first, join] });
        }
    }
    let late = late_revocations(model, group, &mut check);
    check.with(late).with(assigned).with(owned)
}

fn assignments<'a>(
    model: &'a Model<'a>,
    group: &str,
    until: EventId,
) -> &'a [(EventId, Assignment)] {
    model.groups.get(group).map_or(&[], |it| it.assignments.until(until))
}

fn is_revocation(event: &Event) -> bool {
    matches!(event.kind.client(), Some(ClientEvent::Revoked { .. }))
}

fn late_revocations<'a>(
    model: &'a Model<'a>,
    group: &'a str,
    check: &mut Check<'a>,
) -> Vec<RevokedLate<'a>> {
    let Some(setup) = model.history.setup.groups.get(group).filter(|it| !it.program) else {
        return Vec::new();
    };
    let log = model.group(group);
    let ownerships = log
        .ownerships
        .iter()
        .flat_map(|(partition, all)| all.iter().map(move |it| (*partition, it)));
    let late = ownerships.filter_map(|(partition, ownership)| {
        let revoked = ownership.ended.filter(|it| is_revocation(it))?;
        let (assigned, assignment) =
            assignments(model, group, revoked.id).iter().rfind(|(_, it)| it.is_complete)?;
        let (_, owner) = assignment
            .owners
            .iter()
            .find(|(it, owner)| it == partition && *owner != revoked.node)?;
        // It was a member of that generation only if it later receives its assignment for it.
        let join = log
            .joins
            .iter()
            .find(|it| it.event.id > revoked.id && it.event.node == revoked.node)?;
        let mut withdrawals = log.withdrawals.iter().filter(|it| it.node == revoked.node);
        let has_left = withdrawals.any(|it| (revoked.id..join.event.id).contains(&it.id));
        let generation = assignment.generation;
        (join.generation == generation && !has_left).then_some(RevokedLate {
            partition,
            assigned: *assigned,
            generation,
            owner,
            revoked,
        })
    });
    let mut late: Vec<_> = late.collect();
    late.retain(|late| {
        let is_static = setup.instance_ids.contains_key(&late.revoked.node);
        let timeout = timed_out_rebalance(model, group, late.assigned).filter(|_| is_static);
        check
            .excluded
            .extend(timeout.map(|start| Exclusion::at(Exemption::StaticMemberAbsent, start)));
        timeout.is_none()
    });
    late
}

/// Returns the start of the rebalance that led to an assignment, if it lasted for the rebalance timeout. Only then can it have
/// ended without a member. Apache Kafka does not show the start, which is not before the previous assignment.
fn timed_out_rebalance(model: &Model<'_>, group: &str, assigned: EventId) -> Option<EventId> {
    let mut earlier = assignments(model, group, assigned).iter();
    let previous = earlier.rfind(|(event, assignment)| *event < assigned && assignment.is_complete);
    let previous = previous.map(|(event, _)| *event).unwrap_or_default();
    let mut changes = model.group_changes(group, previous..assigned);
    let start = changes.find(|(_, change)| matches!(change, GroupChange::RebalanceStarted { .. }));
    let start = start.map_or(model.history.event(previous), |(event, _)| event);
    let lasted = Duration::from_nanos(model.history.event(assigned).at - start.at);
    (lasted >= model.history.setup.groups[group].rebalance_timeout).then_some(start.id)
}

/// `zombies-cannot-commit`: a member cannot commit for a partition that it still believes it owns, once a member of a
/// later generation has joined with that partition.
///
/// *Examines* every commit that returned. *Excludes* `empty-group`. *Does not check* offsets in transactions.
pub(crate) fn zombies_cannot_commit<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let mut check = Check::default();
    let mut zombies = Vec::new();
    for call in &model.group(group).commit_calls {
        let Some((ended, outcome)) = call.ended else { continue };
        let lost = (*outcome == Outcome::Ok).then(|| lost_partition(model, group, call)).flatten();
        let subject = match lost.and_then(|_| emptying(model, group, call.invoked, ended)) {
            Some(emptied) => Err(Exclusion::at(Exemption::EmptyGroup, emptied)),
            None => Ok(lost),
        };
        zombies.extend(check.examine(subject).flatten().map(|(partition, winner)| ZombieCommit {
            partition,
            winner,
            sent: call.invoked,
            accepted: model.history.event(ended),
        }));
    }
    check.with(zombies)
}

/// Returns the event at which the group became empty, if it was empty at any time between the two events.
fn emptying(model: &Model<'_>, group: &str, from: EventId, to: EventId) -> Option<EventId> {
    let first = assignments(model, group, from).len().saturating_sub(1);
    let mut current = assignments(model, group, to)[first..].iter();
    current.find(|(_, assignment)| assignment.members.is_empty()).map(|(event, _)| *event)
}

/// Returns a partition of the commit that the member had lost without noticing, with the new owner's join.
fn lost_partition<'a>(
    model: &'a Model<'a>,
    group: &str,
    call: &CommitCall<'a>,
) -> Option<(&'a TopicPartition, &'a Event)> {
    let log = model.group(group);
    let before = &log.joins[..log.joins.partition_point(|it| it.event.id < call.invoked)];
    let (own, later) =
        before[before.iter().rposition(|it| it.event.node == *call.member)?..].split_first()?;
    call.offsets.iter().find_map(|PartitionOffset { partition, .. }| {
        let winner = later
            .iter()
            .find(|it| it.generation > own.generation && it.partitions.contains(partition))?;
        let mut ownerships = log.ownerships.get(partition)?.iter();
        let is_held =
            ownerships.any(|it| it.began.node == *call.member && it.includes(call.invoked));
        is_held.then_some((partition, winner.event))
    })
}

/// `only-moved-partitions-stop`: in a rebalance, a member revokes only the partitions that it does not keep. The eager
/// protocol does not guarantee this.
///
/// *Examines* each time that a member kept a partition through a rebalance, or acquired one that had an owner before. It is a violation if the same
/// process had revoked the partition while the coordinator still assigned it to that member, and had stayed in the
/// group.
pub(crate) fn only_moved_partitions_stop<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let mut check = Check::default();
    let mut needless = Vec::new();
    for (partition, ownerships) in model.group(group).ownerships.iter() {
        for pair in ownerships.windows(2) {
            check.checked += 1;
            needless.extend(needless_revocation(model, group, partition, [pair[0], pair[1]]));
        }
        check.checked +=
            ownerships.iter().map(|it| rebalances_within(model, group, it)).sum::<u64>();
    }
    check.with(needless)
}

/// Returns how many generations the group has begun while a member had a partition without a break.
fn rebalances_within(model: &Model<'_>, group: &str, ownership: &Ownership<'_>) -> u64 {
    let Some(timeline) = model.groups.get(group).map(|group| &group.assignments) else { return 0 };
    let first = timeline.at(ownership.began.id).map(|assignment| assignment.generation);
    let during = timeline.during(ownership.began.id..).iter();
    let kept = during.filter(|(event, assignment)| {
        ownership.includes(*event) && assignment.is_complete && Some(assignment.generation) > first
    });
    kept.count() as u64
}

fn needless_revocation<'a>(
    model: &'a Model<'a>,
    group: &str,
    partition: &'a TopicPartition,
    [earlier, next]: [Ownership<'a>; 2],
) -> Option<NeedlessRevocation<'a>> {
    let revoked = earlier.ended.filter(|it| it.node == next.began.node && is_revocation(it))?;
    let between = revoked.id..next.began.id;
    let mut withdrawals =
        model.group(group).withdrawals.iter().filter(|it| it.node == revoked.node);
    let has_left = withdrawals.any(|it| between.contains(&it.id))
        || model.stops(&revoked.node).any(|(stop, _)| between.contains(&stop));
    let is_needless = !has_left && was_still_assigned(model, group, partition, revoked);
    is_needless.then_some(NeedlessRevocation { partition, revoked, next })
}

/// True if the coordinator assigned the partition to the member when it revoked it.
///
/// A coordinator reports a step of a KIP-848 reconciliation once it is committed. Its successor may load a step that
/// was never reported, and act on it. So after a load the last report may be out of date, and the next one must agree.
fn was_still_assigned(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
    revoked: &Event,
) -> bool {
    let is_own = |owners: &[(TopicPartition, Arc<str>)]| {
        owners.iter().any(|(it, owner)| it == partition && *owner == revoked.node)
    };
    let Some((reported, assignment)) = assignments(model, group, revoked.id).last() else {
        return false;
    };
    let events = &model.group(group).coordinator_events;
    let since = |from: EventId| {
        let later = events[events.partition_point(|it| it.id <= from)..].iter();
        later.filter_map(|event| Some((event.id, model.decided(event, group)?)))
    };
    let mut before = since(*reported).take_while(|(id, _)| *id < revoked.id);
    let was_loaded = before.any(|(_, it)| matches!(it, GroupChange::Loaded { .. }));
    is_own(&assignment.owners)
        && (!was_loaded || since(revoked.id).find_map(|(_, it)| it.owners()).is_none_or(is_own))
}

/// `static-members-keep-partitions`: a static member that restarts within its session timeout gets the same generation
/// and partitions again (KIP-345).
///
/// *Examines* each restart between two joins of such a member. *Excludes* `disturbed-restart`.
pub(crate) fn static_members_keep_partitions<'a>(
    model: &'a Model<'a>,
    group: &'a str,
) -> Check<'a> {
    let mut check = Check::default();
    let mut moved = Vec::new();
    let statics =
        model.history.setup.groups.get(group).into_iter().flat_map(|it| it.instance_ids.keys());
    for member in statics {
        for (stop, _) in model.stops(member) {
            let joins = model.group(group).joins.iter().filter(|it| it.event.node == *member);
            let before = joins.clone().rfind(|it| it.event.id < stop);
            let Some((before, after)) = before.zip(joins.clone().find(|it| it.event.id > stop))
            else {
                continue;
            };
            let restart = StaticRebalance {
                before: before.event,
                stop: model.history.event(stop),
                after: after.event,
            };
            let subject = match disturbance(model, group, before.generation, &restart) {
                Some(event) => Err(Exclusion::at(Exemption::DisturbedRestart, event)),
                None => Ok(restart),
            };
            moved.extend(check.examine(subject).filter(|it| it.before.kind != it.after.kind));
        }
    }
    check.with(moved)
}

/// Returns an event other than this restart that may have changed the group since the member's last join.
fn disturbance(
    model: &Model<'_>,
    group: &str,
    generation: i32,
    restart: &StaticRebalance<'_>,
) -> Option<EventId> {
    let StaticRebalance { before, stop, after } = *restart;
    let settled = assignments(model, group, stop.id).iter().rfind(|(_, it)| it.is_complete);
    let Some((since, _)) = settled.filter(|(_, it)| it.generation == generation) else {
        return Some(settled.map_or(before.id, |(other_generation, _)| *other_generation));
    };
    let window = before.id.min(*since)..after.id;
    let setup = &model.history.setup;
    // A rolling deployment reaches this member some time after the step fires.
    let started = model.stops(&stop.node).rfind(|(it, _)| *it < stop.id).map(|(it, _)| it);
    let deploys = started.unwrap_or_default().min(window.start)..window.end;
    let deployment = model
        .reconfiguration(&setup.groups[group].members, deploys.end)
        .filter(|step| deploys.contains(step));
    let mut partitions =
        model.partitions.all().filter(|(it, _)| model.topics_of(group).contains(&it.topic.0));
    let topic_change = partitions.find_map(|(_, timeline)| {
        let creation = timeline.assigned.now().map(|_| timeline.created());
        creation
            .into_iter()
            .chain(timeline.deleted_before(window.end))
            .find(|event| window.contains(event))
    });
    // The time at which the coordinator last handled this restart.
    let mut own = None;
    let mut decisions =
        model.group(group).coordinator_events.iter().filter(|it| window.contains(&it.id));
    let decision = decisions.find(|event| match model.decided(event, group) {
        Some(GroupChange::MemberJoined { client, .. })
            if *client == stop.node && event.id > stop.id =>
        {
            own = Some(event.at);
            false
        }
        Some(GroupChange::MemberLeft { client, reason: RemovalReason::Left(_), .. })
            if *client == stop.node && event.id > *since =>
        {
            own = Some(event.at);
            false
        }
        Some(GroupChange::RebalanceStarted { .. }) => own != Some(event.at),
        Some(
            GroupChange::MemberJoined { .. }
            | GroupChange::MemberLeft { .. }
            | GroupChange::Loaded { .. },
        ) => true,
        // The logs of Apache Kafka do not show why a group rebalances.
        Some(GroupChange::Generation { .. }) => setup.apache_kafka && event.id > *since,
        _ => false,
    });
    deployment.or(topic_change).or(decision.map(|event| event.id))
}
