//! Describes anomalies of the logs.

use retrial_guarantees::{
    AppendedOutOfOrder, DeletedEarly, DuplicateAppend, KeySplit, LostWrite, Place, SequenceGap,
};
use retrial_history::{Event, EventId, RecordId};
use retrial_invariants::{Evidence, GroupedViolations, Violation, at, deleted_too_early};
use retrial_model::{Acked, Fate, StoredRecord};
use retrial_plan::{Cause, RecordAt};

use crate::diagnosis::case::Case;
use crate::diagnosis::causes::{Loss, why_duplicated, why_lost, why_out_of_order, wiped};

fn place_of(record: &StoredRecord<'_>) -> RecordAt {
    at(record.partition, record.offset)
}

/// Returns an event at which the logs had these records: the final read if all are left, and otherwise the last append.
pub(super) fn held_at(case: &Case<'_>, records: &[&StoredRecord<'_>]) -> EventId {
    let is_left = records.iter().all(|record| record.fate == Fate::Present);
    let event = |record: &&StoredRecord<'_>| match is_left {
        true => case.logs[record.partition].event,
        false => record.since,
    };
    records.iter().map(event).max().unwrap_or_default()
}

/// Describes the content of a log at the offset where a record was expected.
pub(super) fn actual_content((partition, offset): Place<'_>, there: Option<&RecordId>) -> String {
    match there {
        Some(other) => format!("{partition}@{offset} holds {other}"),
        None => format!("{partition} holds nothing at {offset}"),
    }
}

pub(super) fn lost(case: &Case<'_>, all: &[LostWrite<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &Acked { record, partition, offset, event } in all.iter().map(|it| it.acked) {
        let is_deleted = case.partitions.at(partition, event).is_deleted();
        let log = case.logs.get(partition).filter(|_| !is_deleted);
        let wipe = log.is_none().then(|| wiped(case, partition, event)).flatten();
        let Loss { reason, by } = wipe.unwrap_or_else(|| why_lost(case, partition, offset, event));
        let place = at(partition, offset);
        grouped.add((partition, reason.cause, by), place.clone(), || {
            let end = log.map(|log| {
                let there = log.at(offset).and_then(|record| record.id.as_ref());
                Evidence::new(log.event, actual_content((partition, offset), there))
            });
            let what = format!("{record} was acked at {place} and is not in the log");
            Violation::new("lost-write", what, reason)
                .because(event, format!("{record} was acked at {place}"))
                .with(end)
                .of([place])
        });
    }
    grouped.into_violations()
}

pub(super) fn deleted_early(case: &Case<'_>, all: &[DeletedEarly<'_>]) -> Vec<Violation> {
    deleted_too_early(case, all.iter().map(|early| (early.acked, early.deletion)))
}

pub(super) fn duplicates(case: &Case<'_>, all: &[DuplicateAppend<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &DuplicateAppend { first, again } in all {
        let id = again.id;
        let partition = again.partition;
        let retry = case.retry_of(id, partition);
        let [one, other] = [first, again].map(place_of);
        let key = (partition, first.id == id, retry.map(|event| event.id));
        grouped.add(key, other.clone(), || {
            let what = format!("{} is at {one} and at {other}", first.id);
            Violation::new("duplicate", what, why_duplicated(case, [first.id, id], retry))
                .because(
                    held_at(case, &[first, again]),
                    format!("the log holds it at {one} and {other}"),
                )
                .of([other])
        });
    }
    grouped.into_violations()
}

pub(super) fn out_of_order(case: &Case<'_>, all: &[AppendedOutOfOrder<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for anomaly @ &AppendedOutOfOrder { late, overtaking } in all {
        let partition = late.partition;
        let (cause, retry) = why_out_of_order(case, partition, late.id, overtaking.id);
        let key = (partition, &*late.id.producer, cause, retry.map(|event| event.id));
        grouped.add(key, place_of(late), || overtaken(case, anomaly, cause, retry));
    }
    grouped.into_violations()
}

/// Returns the attempt whose send determines the record's position in the send order.
pub(super) fn original(id: &RecordId, cause: Cause) -> RecordId {
    RecordId { attempt: if cause == Cause::Resent { 1 } else { id.attempt }, ..id.clone() }
}

fn overtaken(
    case: &Case<'_>,
    anomaly: &AppendedOutOfOrder<'_>,
    cause: Cause,
    retry: Option<&Event>,
) -> Violation {
    let StoredRecord { partition, offset, id, .. } = *anomaly.late;
    let StoredRecord { offset: before, id: first, .. } = *anomaly.overtaking;
    let original = original(id, cause);
    let what = format!("{original} was sent before {first} but follows it in {partition}");
    let sent = [&original, first].into_iter().chain((cause == Cause::Resent).then_some(id));
    let sent = sent.filter_map(|id| Some(Evidence::new(case.sent(id)?, format!("{id} was sent"))));
    let did = match cause {
        Cause::OvertakenAfterRestart => "stopped before it received a response",
        _ => "retried a batch",
    };
    let holds = format!("{partition} holds {first} at {before} and {id} at {offset}");
    Violation::new("reordered", what, cause)
        .of([at(partition, offset)])
        .with(sent)
        .with(retry.map(|event| Evidence::new(event.id, format!("{} {did}", event.node))))
        .because(held_at(case, &[anomaly.late, anomaly.overtaking]), holds)
}

pub(super) fn gaps(all: &[SequenceGap<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &SequenceGap { missing, sent, failed_at, later: acked } in all {
        let Acked { record: later, partition, offset, event } = *acked;
        let place = at(partition, offset);
        grouped.add((partition, &*missing.producer), place.clone(), || {
            let what = format!("{missing} is missing before {later} in {partition}");
            Violation::new("gap", what, Cause::SequenceGap)
                .because(sent, format!("{missing} was sent before {later}"))
                .because(event, format!("{later} was acked at {place}"))
                .because(failed_at, format!("{missing} failed, and is in no log"))
                .of([place])
        });
    }
    grouped.into_violations()
}

pub(super) fn split_keys(case: &Case<'_>, all: &[KeySplit<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &KeySplit { key, home, other } in all {
        let first = home.partition;
        let second = other.partition;
        let place = place_of(other);
        grouped.add((first, second), place.clone(), || {
            let here = format!("and {}, with the same key, in {place}", other.id);
            Violation::new(
                "key-split",
                format!("key {key} is in {first} and in {second}"),
                Cause::KeyMoved,
            )
            .because(
                held_at(case, &[home]).min(held_at(case, &[home, other])),
                format!("key {key} is at {}", place_of(home)),
            )
            .because(held_at(case, &[home, other]), here)
            .of([place])
        });
    }
    grouped.into_violations()
}
