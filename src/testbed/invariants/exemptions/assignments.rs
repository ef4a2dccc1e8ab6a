//! Detects the known ways in which Apache Kafka and its clients leave a partition of a stable group with no owner, or
//! with two.

use std::sync::Arc;

use retrial_history::{Event, EventId, FaultKind, GroupChange, MachineEvent};
use retrial_model::{END, Model};
use retrial_plan::Exemption;
use retrial_types::TopicPartition;

use crate::violation::{Evidence, Violation};

/// The two events that show an exemption.
type ExemptionEvidence = Option<[Evidence; 2]>;

/// How long after a link was delayed a timed-out request may still arrive, in nanoseconds.
const MAX_REQUEST_DELAY: u64 = 10_000_000_000;

/// Returns why no member of the stable group gets the partition, if Kafka is known to do that.
pub fn unassigned(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<(Exemption, [Evidence; 2])> {
    type Check = fn(&Model<'_>, &str, &TopicPartition) -> ExemptionEvidence;
    let checks: [(Exemption, Check); 5] = [
        (Exemption::StaticLeaderMissedPartitions, added_unnoticed),
        (Exemption::StaticMemberSkippedRejoin, never_reassigned),
        (Exemption::DowngradeInterrupted, rebalance_forgotten),
        (Exemption::AssignmentLost, sent_to_late_heartbeat),
        (Exemption::PatternMatchedOnce, never_matched),
    ];
    checks
        .into_iter()
        .find_map(|(exemption, check)| Some((exemption, check(model, group, partition)?)))
}

fn creation(event: &Event, partition: &TopicPartition) -> Evidence {
    Evidence::new(event.id, format!("{partition} was created"))
}

/// Checks whether a static member came back after the partition was created, and its group has not rebalanced since.
fn added_unnoticed(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
) -> ExemptionEvidence {
    let statics = &model.history.setup.groups.get(group)?.instance_ids;
    let created = model.history.event(model.partitions.last(partition).created());
    created.kind.partition_change()?;
    let mut returned = None;
    for (event, change) in model.group_changes(group, created.id..) {
        match change {
            GroupChange::RebalanceStarted { .. } | GroupChange::Generation { .. } => return None,
            GroupChange::MemberJoined { client, .. } if statics.contains_key(client) => {
                let says = format!("{client} came back as a static member, without a rebalance");
                returned.get_or_insert(Evidence::new(event.id, says));
            }
            _ => {}
        }
    }
    Some([creation(created, partition), returned?])
}

/// Returns what the group's coordinators have decided, newest first.
fn last_changes<'a>(
    model: &Model<'a>,
    group: &str,
) -> impl Iterator<Item = (&'a Event, &'a GroupChange)> {
    model.group_changes(group, ..).rev().filter(|(event, _)| !model.is_stale(event.id))
}

/// Returns the partition's owner in each assignment that the group's coordinators have reported, newest first.
fn last_owners<'a>(
    model: &Model<'a>,
    group: &str,
    partition: &TopicPartition,
) -> impl Iterator<Item = (&'a Event, Option<&'a Arc<str>>)> {
    last_changes(model, group).filter_map(move |(event, change)| {
        let owner = change.owners()?.iter().find(|(it, _)| it == partition);
        Some((event, owner.map(|(_, owner)| owner)))
    })
}

/// Checks whether a group was downgraded to the classic protocol with no owner for the partition, and its coordinator
/// moved before the rebalance finished. The new coordinator loads that group as stable.
fn rebalance_forgotten(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
) -> ExemptionEvidence {
    let mut load = None;
    let mut rebalance = None;
    let (last, _) = last_changes(model, group).find_map(|(event, change)| {
        match change {
            GroupChange::Loaded { .. } => load = Some(event),
            GroupChange::RebalanceStarted { .. } => rebalance = Some(event),
            _ => {}
        }
        Some((event, change.owners()?))
    })?;
    // Apache Kafka does not show that a classic group begins to rebalance.
    let is_rebalance_due = model.history.setup.apache_kafka
        || rebalance.is_some_and(|it| it.at == last.at)
        || is_downgrade_cut_short(model, group, last);
    let is_downgrade = is_rebalance_due
        && matches!(last.kind.group()?.1, GroupChange::Generation { .. })
        && last_changes(model, group)
            .any(|(_, it)| matches!(it, GroupChange::Reconciling { is_mixed: true, .. }));
    let load = load.filter(|_| is_downgrade)?;
    let why = [
        Evidence::new(last.id, format!("{group} became a classic group, and had to rebalance")),
        Evidence::new(load.id, format!("{} loaded it as stable", load.node)),
    ];
    // The stored assignment may also name a member that never received it.
    let held = &model.group(group).ownerships;
    let is_read = held.get(partition).into_iter().flatten().any(|it| it.ended.is_none());
    (!is_read).then_some(why)
}

/// True if the coordinator removed a member, reported this assignment and stopped, all in one instant, so that it could
/// not report the rebalance. Only a downgrade puts an assignment right after a removal: otherwise a new epoch or a
/// rebalance lies between them.
fn is_downgrade_cut_short(model: &Model<'_>, group: &str, assignment: &Event) -> bool {
    let before = last_changes(model, group).find(|(event, _)| event.id < assignment.id);
    let stop = model.stop_after(&assignment.node, assignment.id);
    matches!(before, Some((event, GroupChange::MemberLeft { .. })) if event.at == assignment.at)
        && stop.is_some_and(|stop| model.history.event(stop).at == assignment.at)
}

/// Checks whether the last generation took the partition from a static member, and a new process replaced that member
/// before it could rejoin. The new process has nothing to revoke, so the second phase of the cooperative rebalance
/// never starts.
fn never_reassigned(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
) -> ExemptionEvidence {
    let statics = &model.history.setup.groups.get(group).filter(|it| !it.is_eager)?.instance_ids;
    let (last, owner) = withheld(model, group, partition)?;
    let instance = statics.get(owner)?;
    let later = last_changes(model, group).take_while(|(event, _)| event.id > last.id);
    let returns = later.filter(|(_, change)| {
        matches!(change, GroupChange::MemberJoined { client, .. } if statics.get(client) == Some(instance))
    });
    let (returned, _) = returns.last()?;
    Some([
        Evidence::new(last.id, format!("{owner} had to revoke {partition} and rejoin")),
        Evidence::new(returned.id, "another process took its place, without a rebalance"),
    ])
}

/// If the last generation assigns the partition to no member, returns the first event that shows this generation, and
/// the partition's owner in the one before.
fn withheld<'a>(
    model: &Model<'a>,
    group: &str,
    partition: &TopicPartition,
) -> Option<(&'a Event, &'a Arc<str>)> {
    let mut owners = last_owners(model, group, partition);
    let (reported, owner) = owners.next()?;
    let Some(owner) = owner else { return Some((reported, owners.next()?.1?)) };
    // A coordinator reports an assignment once it is committed. If it is replaced before that, its successor may still
    // load the assignment, and only the members show what it says.
    let timeline = model.groups.get(group)?;
    let known = timeline.assignments.now()?.generation;
    let later = last_changes(model, group).take_while(|(event, _)| event.id > reported.id);
    let loads = later.filter_map(|(event, change)| match change {
        GroupChange::Loaded { generation, .. } if *generation > known => Some((event, *generation)),
        _ => None,
    });
    let (load, generation) = loads.last()?;
    let mut joins = model.group(group).joins.iter().filter(|it| it.event.id > load.id);
    let is_withheld = joins.clone().all(|it| !it.partitions.contains(partition))
        && joins.any(|it| it.event.node == *owner && it.generation == generation)
        && timeline.is_rebalancing.now() != Some(&true);
    is_withheld.then_some((load, owner))
}

/// Checks whether the members had evaluated their subscription pattern before the partition's topic was created.
fn never_matched(model: &Model<'_>, group: &str, partition: &TopicPartition) -> ExemptionEvidence {
    model.history.setup.groups.get(group).filter(|it| it.matches_once)?;
    let created = model.history.event(model.partitions.last(partition).created());
    let joins = &model.group(group).joins;
    let is_matched =
        joins.iter().flat_map(|it| it.partitions).any(|it| it.topic == partition.topic);
    let first = joins.first().map(|it| it.event).filter(|it| !is_matched && it.id < created.id)?;
    let says = format!("{} joined with the topics that its pattern had matched", first.node);
    Some([Evidence::new(first.id, says), creation(created, partition)])
}

/// Checks whether a KIP-848 member never learnt of a partition that it was assigned soon after its link was delayed. A
/// coordinator sends an assignment only once, even in response to a heartbeat that timed out long ago.
fn sent_to_late_heartbeat(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
) -> ExemptionEvidence {
    last_changes(model, group).find(|(_, it)| matches!(it, GroupChange::Reconciling { .. }))?;
    let mut owners = last_owners(model, group, partition).peekable();
    let member = owners.peek()?.1?;
    let (given, _) = owners.take_while(|(_, owner)| *owner == Some(member)).last()?;
    let mut later = model.group(group).joins.iter().filter(|it| it.event.id > given.id);
    let has_learnt = later.any(|it| it.event.node == *member && it.partitions.contains(partition));
    let before = model.events_on(member, ..given.id).rev();
    let mut lately = before.take_while(|event| given.at - event.at < MAX_REQUEST_DELAY);
    let slowed = lately.find_map(|event| match event.kind.machine()? {
        MachineEvent::Fault { fault: FaultKind::Delay, what } => {
            Some(Evidence::new(event.id, &**what))
        }
        _ => None,
    })?;
    let says = format!(
        "{} gave {partition} to {member}, which never received that assignment",
        given.node
    );
    (!has_learnt).then(|| [slowed, Evidence::new(given.id, says)])
}

/// True if the violation lies between the upgrade of a classic group that was rebalancing, and the first rebalance after the
/// group was stable again. A rebalance that restarts empties the stored assignments, so the upgrade hands out partitions that
/// cooperative members still own.
pub(crate) fn is_in_upgrade(model: &Model<'_>, group: &str, violation: &Violation) -> bool {
    let (Some(first), Some(last)) = (violation.why.first(), violation.why.last()) else {
        return false;
    };
    let changes = model.group_changes(group, ..).filter(|(event, _)| !model.is_stale(event.id));
    // The start of the rebalance in progress, and whether the group has reconciled since it was stable.
    let mut rebalance: Option<&Event> = None;
    let mut is_reconciling = false;
    let mut upgrades: Vec<(EventId, EventId)> = Vec::new();
    for (event, change) in changes {
        match change {
            GroupChange::RebalanceStarted { .. } if rebalance.is_none() && !is_reconciling => {
                rebalance = Some(event);
                upgrades.iter_mut().for_each(|(_, end)| *end = event.id.min(*end));
            }
            GroupChange::Reconciling { is_mixed, .. } => {
                if !is_reconciling && *is_mixed && rebalance.is_some_and(|it| it.at < event.at) {
                    upgrades.push((event.id, END));
                }
                is_reconciling = true;
            }
            GroupChange::Generation { .. } => {
                rebalance = None;
                is_reconciling = false;
            }
            _ => {}
        }
    }
    upgrades.iter().any(|(start, end)| *start <= last.event && first.event < *end)
}
