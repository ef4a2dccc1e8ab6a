//! Diagnoses why a log lost a record, or a coordinator lost a commit that it had accepted.
//!
//! The possible causes: a leader was elected without the record, every disk that had it was wiped, its bytes were
//! corrupted, or the log was shorter after a power loss.

use retrial_history::{Event, EventId, FaultKind, GroupChange, LogChange, Loss as Stop, NodeName};
use retrial_invariants::{
    Evidence, Invariant, InvariantViolation, LostByElection, Reason, Violation, at,
};
use retrial_model::{METADATA_TOPIC, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, damage_before};
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use super::evidence::{describe_event, evidence_of, reason};
use crate::diagnosis::case::Case;

/// The loss of a record.
pub(crate) struct Loss {
    pub reason: Reason,
    /// The event that removed the record. Records that were lost at the same event share their evidence.
    pub by: Option<EventId>,
}

/// Returns why the record that was at this offset at event `since` is gone.
pub(crate) fn why_lost(
    case: &Case<'_>,
    partition: &TopicPartition,
    offset: Offset,
    since: EventId,
) -> Loss {
    let election = case.invariants.replicas.lost_by_election(case, partition, offset, since);
    if let Some(LostByElection { cause, election, why }) = election {
        // The new leader may have had the record, and lost it to corruption.
        let leader = &case.history.event(election).node;
        let damage = cut_short(case, partition, offset, since).filter(|loss| {
            let is_own =
                loss.by.is_some_and(|by| by < election && case.history.event(by).node == *leader);
            is_own && loss.reason.cause == Cause::DamagedLog
        });
        return damage.unwrap_or(Loss { reason: Reason::new(cause, why), by: Some(election) });
    }
    wiped(case, partition, since)
        .or_else(|| cut_short(case, partition, offset, since))
        .unwrap_or_else(|| Loss { reason: Cause::Unexplained.into(), by: None })
}

/// Returns the last wipe, if every disk with a replica was wiped after `since`.
pub(crate) fn wiped(case: &Case<'_>, partition: &TopicPartition, since: EventId) -> Option<Loss> {
    let wipes = case.wipes(partition, since)?;
    let last = wipes.iter().max().copied()?;
    let why = wipes.into_iter().map(|wipe| {
        Evidence::new(wipe, format!("{}'s disk was wiped", case.history.event(wipe).node))
    });
    Some(Loss { reason: Reason::new(Cause::WipedDisk, why), by: Some(last) })
}

/// Returns the corruption of the record, or the recovery that cut the log before it, with its cause.
fn cut_short(
    case: &Case<'_>,
    partition: &TopicPartition,
    offset: Offset,
    since: EventId,
) -> Option<Loss> {
    let recoveries = case.recoveries.get(partition).map_or(&[][..], |all| all);
    let later = &recoveries[recoveries.partition_point(|(id, _)| *id <= since)..];
    let Some((recovery, end)) = later.iter().copied().find(|(_, end)| *end <= offset) else {
        let damage = damage_before(case, partition, offset, None)?;
        return Some(Loss { reason: reason(case, Cause::DamagedLog, damage), by: Some(damage.id) });
    };
    let node = &case.history.event(recovery).node;
    let mut why = Vec::new();
    let lie = case.fault_on(node, FaultKind::LyingDisk, EventId::default());
    let power = power_loss_between(case, node, since, recovery);
    if let Some(power) = power {
        why.push(Evidence::new(power, format!("{node} lost power")));
    }
    if let Some(lie) = lie {
        let says = format!("{node}'s disk began to acknowledge syncs without performing them");
        why.push(Evidence::new(lie, says));
    }
    let damage = damage_before(case, partition, offset, Some(node)).filter(|_| power.is_none());
    why.extend(damage.map(|event| Evidence::new(event.id, describe_event(case, event))));
    let says = format!("{node} came back with {partition} ending at {end}");
    why.push(Evidence::new(recovery, says));
    let cause = match (lie, power, damage) {
        (Some(_), ..) => Cause::LyingDisk,
        (None, Some(_), _) => Cause::UnflushedPowerLoss,
        (None, None, Some(_)) => Cause::DamagedLog,
        (None, None, None) => Cause::Unexplained,
    };
    Some(Loss { reason: Reason::new(cause, why), by: Some(recovery) })
}

/// Returns why a record disappeared that a client had read or seen acknowledged. A replica may have exposed it before
/// it was committed.
pub(crate) fn why_vanished(
    case: &Case<'_>,
    partition: &TopicPartition,
    offset: Offset,
    since: EventId,
) -> Reason {
    let shown = case.invariants.replicas.violations().iter().find(
        |InvariantViolation { invariant, violation, .. }| {
            *invariant == Invariant::ReplicasAgree
                && violation.cause == Cause::ShownBeforeTruncation
                && violation.records.contains(&at(partition, offset))
                && violation.why.iter().any(|evidence| evidence.event <= since)
        },
    );
    match shown {
        Some(InvariantViolation { violation, .. }) => {
            Reason::new(violation.cause, violation.why.clone())
        }
        None => why_lost(case, partition, offset, since).reason,
    }
}

/// Returns why a group's coordinator lost a commit that it had accepted.
pub(crate) fn why_commit_lost(
    case: &Case<'_>,
    group: &str,
    partition: &TopicPartition,
    accepted: EventId,
    then: EventId,
) -> Reason {
    let loss = loss_of_commit(case, group, partition, accepted, then);
    loss.map_or(Cause::Unexplained.into(), |(cause, event)| reason(case, cause, event))
}

/// Returns the event at which a coordinator lost a commit: it deleted the offset, its log lost the record, or it lost
/// power.
pub(super) fn loss_of_commit<'a>(
    case: &Case<'a>,
    group: &str,
    partition: &TopicPartition,
    accepted: EventId,
    then: EventId,
) -> Option<(Cause, &'a Event)> {
    // `accepted` may be the member's event, which comes after the coordinator's.
    let mut until = case.group_changes(group, ..=accepted);
    let (commit, _) = until.rfind(|(_, it)| matches!(it, GroupChange::OffsetsCommitted { .. }))?;
    let accepted = commit.id;
    let coordinator = &commit.node;
    let deleted = case.group_changes(group, accepted..then).find(|(_, change)| {
        matches!(change, GroupChange::OffsetsRemoved { partitions } if partitions.contains(partition))
    });
    if let Some((deleted, _)) = deleted {
        let is_requested =
            case.offset_deletions(group).any(|step| (accepted..deleted.id).contains(&step.id));
        return Some((
            if is_requested { Cause::OffsetsReset } else { Cause::OffsetsExpired },
            deleted,
        ));
    }
    if let Some(restart) = case.last_move_of(group, then) {
        return Some((Cause::OffsetsTopicGrown, case.history.event(restart)));
    }
    let kept = record_of_commit(case, coordinator, accepted);
    let loss = kept.map(|(partition, at)| why_lost(case, partition, at, accepted));
    match loss {
        Some(Loss { reason, by: Some(by) })
            if by < then
                && !matches!(reason.cause, Cause::Unexplained | Cause::UnflushedPowerLoss) =>
        {
            Some((reason.cause, case.history.event(by)))
        }
        _ => {
            let (power, _) = case
                .stops(coordinator)
                .find(|(stop, loss)| *loss == Stop::Power && (accepted..then).contains(stop))?;
            Some((Cause::UnflushedPowerLoss, case.history.event(power)))
        }
    }
}

/// Returns where a commit is stored in `__consumer_offsets`: the coordinator's last append before it accepted the
/// commit.
fn record_of_commit<'a>(
    case: &Case<'a>,
    coordinator: &NodeName,
    accepted: EventId,
) -> Option<(&'a TopicPartition, Offset)> {
    case.events_on(coordinator, ..accepted).rev().find_map(|event| match event.kind.log() {
        Some((partition, LogChange::Appended { base_offset, .. }))
            if partition.topic.as_str() == OFFSETS_TOPIC =>
        {
            Some((partition, *base_offset))
        }
        _ => None,
    })
}

/// Attributes an unexplained violation to an earlier loss of committed records: in the metadata log, in its own
/// partition, or in a coordinator's topic. The lost record may be a marker or a coordinator's decision, of which the
/// history has no other trace.
pub(crate) fn or_earlier_loss(case: &Case<'_>, violation: Violation) -> Violation {
    if violation.cause != Cause::Unexplained {
        return violation;
    }
    let violations = case.invariants.replicas.violations().iter();
    let mut losses =
        violations.filter(|violation| violation.invariant == Invariant::CommittedStays);
    let found = losses.find_map(|loss| {
        let evidence = loss.violation.why.last()?;
        let is_earlier = violation.why.iter().any(|it| it.event > evidence.event);
        let first = loss.violation.records.first()?.offset;
        let mut own = violation.records.iter().filter(|it| it.partition == loss.partition);
        let is_related = match loss.partition.topic.as_str() {
            METADATA_TOPIC => return is_earlier.then(|| (Cause::MetadataLost, evidence.clone())),
            internal if internal.starts_with("__") => is_earlier,
            _ => own.any(|record| record.offset >= first),
        };
        (is_related && loss.exemption.is_some()).then(|| (loss.violation.cause, evidence.clone()))
    });
    match found {
        Some((cause, evidence)) => Violation { cause, ..violation }.with([evidence]),
        None => violation,
    }
}

/// Returns the power loss in which the coordinators lost a transactional producer's id, if it happened between
/// `initTransactions()` and `then`.
pub(super) fn loss_of_identity(
    case: &Case<'_>,
    producer: &NodeName,
    then: EventId,
) -> Option<(Cause, Evidence)> {
    let (since, _) = case.transactions.identity(producer, then)?;
    let state = TopicPartition::new(TRANSACTIONS_TOPIC, 0);
    let replicas = case.partitions.at(&state, then).replicas().iter();
    let losses: Option<Vec<EventId>> =
        replicas.map(|node| power_loss_between(case, node, since, then)).collect();
    let last = case.history.event(losses?.into_iter().max()?);
    Some((Cause::UnflushedPowerLoss, evidence_of(case, last)))
}

/// Returns the last time between `from` and `to` that the machine lost power.
fn power_loss_between(
    case: &Case<'_>,
    node: &NodeName,
    from: EventId,
    to: EventId,
) -> Option<EventId> {
    let last = case.stops(node).rfind(|(id, stop)| *stop == Stop::Power && *id > from && *id < to);
    last.map(|(id, _)| id)
}
