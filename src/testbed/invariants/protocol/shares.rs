//! Checks the locks of share groups: a record has one lock holder at a time, its acknowledgement is final, and it is
//! redelivered until it is acknowledged.

use retrial_history::{Event, EventId, GroupChange, Outcome, PositionReason, Settlement};
use retrial_model::{A_MINUTE, Fate, Model, RecordLock, ShareGroup};
use retrial_plan::{Cause, Exemption, RecordAt};
use retrial_types::TopicPartition;

use super::violation::ProtocolViolations;
use crate::exemptions::of_lag;
use crate::violation::{Evidence, Violation, at};

pub(super) fn of_locks(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for (group, share) in &model.shares {
        let mut records: Vec<_> = share.locks.iter().collect();
        records.sort_unstable_by_key(|(place, _)| **place);
        for (&(partition, offset), locks) in records {
            let place = at(partition, offset);
            locked_twice(group, share.limit, &place, locks, violations);
            let mut finals = share.finals.get(&(partition, offset)).into_iter().flatten();
            if let Some((reported, ..)) = finals.find(|(.., outcome)| **outcome == Outcome::Ok) {
                delivered_again(model, group, (&place, reported), locks, violations);
            }
        }
    }
}

fn locked(place: &RecordAt, lock: &RecordLock<'_>) -> Evidence {
    let RecordLock { acquired, client, delivery, .. } = lock;
    Evidence::new(
        acquired.id,
        format!("{} locked {place} for {client}, delivery {delivery}", acquired.node),
    )
}

fn locked_twice(
    group: &str,
    limit: i16,
    place: &RecordAt,
    locks: &[RecordLock<'_>],
    violations: &mut ProtocolViolations,
) {
    for (number, lock) in locks.iter().enumerate() {
        let load = lock.load.map(|it| it.id);
        let earlier = locks[..number].iter().rfind(|it| it.load.map(|it| it.id) == load);
        if earlier.is_some_and(|it| it.end.is_none()) || lock.delivery > limit {
            let what = format!("{place} was locked when it was not available");
            let violation = Violation::new("double-lock", what, Cause::WrongShareState)
                .with(earlier.into_iter().chain([lock]).map(|it| locked(place, it)))
                .of([place.clone()]);
            violations.add(Some(group), violation).since(earlier.unwrap_or(lock).acquired.id);
        }
    }
}

fn delivered_again(
    model: &Model<'_>,
    group: &str,
    (place, reported): (&RecordAt, &Event),
    locks: &[RecordLock<'_>],
    violations: &mut ProtocolViolations,
) {
    let Some(again) = locks.iter().find(|it| it.acquired.id > reported.id) else { return };
    let mut loads = locks.iter().filter_map(|it| it.load);
    let is_deposed =
        loads.any(|it| it.id < reported.id && again.load.is_some_and(|own| own.id < it.id));
    // An operator's client retries for a minute.
    let is_reset = model.offset_deletions(group).any(|step| {
        again.load.is_some_and(|load| step.id < load.id) && step.at + A_MINUTE > reported.at
    });
    let acknowledged = locks.iter().rfind(|it| it.acquired.id < reported.id);
    let is_cleared = acknowledged
        .is_some_and(|it| is_initialised_late(model, group, &place.partition, [it, again]));
    let what = format!("{group} got {place} again after its acknowledgement");
    let violation = Violation::new("redelivery", what, Cause::WrongShareState)
        .because(reported.id, format!("{} acknowledged {place}", reported.node))
        .with([locked(place, again)])
        .of([place.clone()]);
    violations
        .add(Some(group), violation)
        .since(reported.id)
        .exempt_if(is_reset, Exemption::OffsetsRemoved)
        .exempt_if(is_deposed, Exemption::DeposedLeader)
        .exempt_if(is_cleared, Exemption::LateShareStateInitialisation);
}

/// True if a share coordinator initialised the partition again between one lock and the load that led to another, for a
/// request that the group coordinator had made before the first lock's leader loaded the state.
fn is_initialised_late(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
    [first, again]: [&RecordLock<'_>; 2],
) -> bool {
    let (Some(loaded), Some(reloaded)) = (first.load, again.load) else { return false };
    for (event, change) in model.group_changes(group, loaded.id..reloaded.id) {
        match change {
            GroupChange::ShareInitialising { partition: own } if own == partition => return false,
            GroupChange::ShareInitialised { partition: own }
                if own == partition && event.id > first.acquired.id =>
            {
                return true;
            }
            _ => {}
        }
    }
    false
}

/// Checks that each committed record was processed, acknowledged or archived, and that a group that stalled has finished all.
pub(super) fn at_end(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for (group, share) in model.shares.iter().filter(|_| model.missing_final_state().is_none()) {
        let topics = model.topics_of(group);
        for (partition, log) in model.logs.iter().filter(|(it, _)| topics.contains(&it.topic.0)) {
            let mut acked = model.acked.iter().filter(|it| it.partition == *partition);
            let skipped = acked.find(|acked| {
                let entry =
                    model.consumption.entry(group, partition, acked.offset, Some(acked.record));
                entry.is_none_or(|entry| entry.processed.is_empty())
                    && model.fate_of(acked) == Some(Fate::Present)
                    && model.transaction_outcomes.is_visible(partition, acked.offset)
                    && model.cleaning_of(acked).is_none()
                    && !is_settled(model, group, share, &at(partition, acked.offset))
            });
            let skipped = skipped.map(|acked| at(partition, acked.offset));
            let open = unfinished(model, group, partition).filter(|_| model.stalled.is_some());
            for (place, since) in [(skipped, EventId::default()), (open, log.event)] {
                let Some(place) = place else { continue };
                let exemptions = of_lag(model, group, &place);
                let what = format!("{group} has not finished {place}");
                let violation = Violation::new("lag", what, Cause::WrongShareState)
                    .because(log.event, format!("{partition} ends at {}", log.end))
                    .of([place]);
                violations
                    .add(Some(group), violation)
                    .since(since)
                    .exempt_if_real(model, group)
                    .exempt_by(exemptions);
            }
        }
    }
}

/// Returns the first record of the partition that the group can read and has not finished.
pub(super) fn unfinished(
    model: &Model<'_>,
    group: &str,
    partition: &TopicPartition,
) -> Option<RecordAt> {
    let log = model.logs.get(partition)?;
    let start = model.share_start(group, partition).unwrap_or_default();
    let mut open = log.between(start, log.end).iter().map(|record| record.offset);
    open.find(|offset| model.may_read(group, partition, *offset)).map(|it| at(partition, it))
}

/// True if a member accepted or rejected the record, it reached the delivery limit, or the group began after it.
fn is_settled(model: &Model<'_>, group: &str, share: &ShareGroup<'_>, place: &RecordAt) -> bool {
    let RecordAt { partition, offset } = place;
    let has_ended = share.locks_of(partition, *offset).iter().any(|lock| {
        lock.is_archived
            || matches!(lock.end, Some((_, Settlement::Accepted | Settlement::Rejected)))
    });
    let mut loads = model.share_loads.get(&(group, partition)).into_iter().flatten();
    has_ended
        || share.finals.contains_key(&(partition, *offset))
        || loads.any(|load| {
            matches!(load.kind.group(), Some((_, GroupChange::ShareLoaded { start, why, .. }))
                if start > offset && matches!(why, PositionReason::ResetToLatest | PositionReason::Seek))
        })
}
