//! Checks that each replica of a compacted log has the last record of each key and every recent marker, whenever its
//! disk is read.
//!
//! Replicas compact independently, so their batches cannot be compared. The final log shows only the last leader's
//! copy, and only after later records have superseded most of the earlier ones.

use retrial_history::{BatchAt, END, Event, EventId, LogChange, ProgramEvent, RecordId};
use retrial_model::{Acked, Model};
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::violation::ProtocolViolations;
use crate::violation::{Violation, at};

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    if model.cleanings.is_empty() {
        return;
    }
    let needed = needed_until(model);
    let partitions = model.partitions.names().into_iter();
    for event in partitions.flat_map(|it| model.events_of_partition(it, ..)) {
        let Some((partition, LogChange::Found { batches })) = event.kind.log() else { continue };
        let start = model.partitions.last(partition).start_at(event.id);
        for (acked, until) in needed.iter().filter(|(acked, _)| acked.partition == partition) {
            if (acked.event..*until).contains(&event.id) && acked.offset >= start {
                violations.examined += 1;
                if is_in_gap(batches, acked.offset) {
                    violations
                        .add(None, lacking(event, acked))
                        .exempt_if_real(model, &acked.record.producer);
                }
            }
        }
        let stays = model.retention(partition, event.id).tombstones;
        let removed_within = |age| marker_removed_early(model, event, partition, batches, age);
        if let Some(violation) = removed_within(stays) {
            let certain =
                removed_within(stays.saturating_sub(model.clock_skew(partition, event.id)));
            let is_skewed = certain.is_none();
            violations
                .add(None, certain.unwrap_or(violation))
                .exempt_if(is_skewed, Exemption::ClockSkew);
        }
    }
}

/// Returns the records of compacted topics, each with the event after which compaction may remove it.
fn needed_until<'i, 'a>(model: &'i Model<'a>) -> Vec<(&'i Acked<'a>, EventId)> {
    let mut sends: HashMap<(&str, &str), Vec<(EventId, &RecordId)>> = HashMap::default();
    for (record, sent) in &model.sent {
        if let Some(ProgramEvent::Sent { topic, key: Some(key), .. }) =
            model.history.event(*sent).kind.program()
        {
            sends.entry((topic, key)).or_default().push((*sent, record));
        }
    }
    sends.values_mut().for_each(|of_key| of_key.sort_unstable_by_key(|(sent, _)| *sent));
    let mut needed = Vec::new();
    for acked in model.acked.iter().filter(|acked| is_checked(model, acked)) {
        let Some(key) = model.key_of(acked.record) else { continue };
        let mut of_key = sends.get(&(acked.partition.topic.as_str(), key)).into_iter().flatten();
        let replaced = of_key.find(|(_, other)| may_follow(model, other, acked));
        let ends = [replaced.map(|(sent, _)| *sent), tombstone_removal(model, acked)];
        needed.push((acked, ends.into_iter().flatten().min().unwrap_or(END)));
    }
    needed
}

/// If the record is a tombstone, returns the first compaction that could remove it. `delete.retention.ms` starts with
/// the first compaction that covers the tombstone.
fn tombstone_removal(model: &Model<'_>, acked: &Acked<'_>) -> Option<EventId> {
    model.stored.of(acked).filter(|record| record.is_tombstone)?;
    let stays =
        |cleaning: &Event| model.retention(acked.partition, cleaning.id).tombstones.as_nanos();
    let mut covering = model.cleanings.iter().filter(|event| covers(event, acked));
    let first = covering.next()?;
    covering.find(|event| u128::from(event.at - first.at) >= stays(event)).map(|event| event.id)
}

/// True if the event is a compaction that covered the record's offset.
pub(super) fn covers(event: &Event, acked: &Acked<'_>) -> bool {
    let Some((partition, LogChange::Cleaned { upto })) = event.kind.log() else { return false };
    event.id > acked.event && partition == acked.partition && *upto > acked.offset
}

/// True for a committed record of a compacted topic that was never recreated.
fn is_checked(model: &Model<'_>, acked: &Acked<'_>) -> bool {
    let producer = model.history.setup.producers.get(&acked.record.producer);
    model.is_compacted(acked.partition)
        && producer.is_some_and(|producer| &*producer.acks == "all")
        && !model.partitions.was_recreated(acked.partition)
        && model.transactions.abort_of(acked).is_none()
}

/// True if the other record may follow the acknowledged one in the log. A retried record may be anywhere.
fn may_follow(model: &Model<'_>, other: &RecordId, acked: &Acked<'_>) -> bool {
    model.retry_of(other, acked.partition).is_some()
        || model.ack_of(other).is_none_or(|it| it.offset > acked.offset || it.offset.0 < 0)
}

/// True if a replica that was compacted past the offset before the poll was found to lack it. The consumer may have
/// fetched from that replica.
pub(super) fn is_missing_on_some_replica(
    model: &Model<'_>,
    partition: &TopicPartition,
    offset: Offset,
    poll: EventId,
) -> bool {
    let mut cleanings = model.cleanings.iter().filter(|event| {
        matches!(event.kind.log(), Some((of, LogChange::Cleaned { upto })) if event.id < poll && of == partition && *upto > offset)
    });
    cleanings.any(|cleaning| {
        model.events_of_partition(partition, ..).any(|event| {
            matches!(event.kind.log(), Some((_, LogChange::Found { batches })) if event.node == cleaning.node && is_in_gap(batches, offset))
        })
    })
}

/// True if the log continues past the offset, but has no batch at it.
fn is_in_gap(batches: &[BatchAt], offset: Offset) -> bool {
    let next = batches.get(batches.partition_point(|batch| batch.last < offset));
    next.is_some_and(|batch| batch.base > offset)
}

/// Checks that the log has each marker for `delete.retention.ms`, so that a follower that was away still gets it.
fn marker_removed_early(
    model: &Model<'_>,
    found: &Event,
    partition: &TopicPartition,
    batches: &[BatchAt],
    stays: std::time::Duration,
) -> Option<Violation> {
    let start = model.partitions.last(partition).start_at(found.id);
    let marker = model.transactions.uncompacted(partition).iter().find(|it| {
        let age = found.at.checked_sub(model.history.event(it.event).at);
        it.marker().is_some()
            && age.is_some_and(|age| u128::from(age) < stays.as_nanos())
            && it.batch.base >= start
            && is_in_gap(batches, it.batch.base)
    })?;
    let place = at(partition, marker.batch.base);
    let what = format!("{} has removed the marker at {place} too early", found.node);
    let violation = Violation::new("lost-marker", &*what, Cause::RemovedByCompaction)
        .because(marker.event, format!("a marker was appended at {place}"));
    Some(violation.because(found.id, what).of([place]))
}

fn lacking(found: &Event, acked: &Acked<'_>) -> Violation {
    let place = at(acked.partition, acked.offset);
    let what = format!("{} lacks {place}, which is the last record of its key", found.node);
    Violation::new("lost-write", &*what, Cause::RemovedByCompaction)
        .because(acked.event, format!("{} was acked at {place}", acked.record))
        .because(found.id, what)
        .of([place])
}
