//! Finds records whose marker is missing from a compacted log. The producer's next marker, if there is one, then
//! determines their outcome.
//!
//! The cleaner removes a marker `delete.retention.ms` after the last record of its transaction. Removing it earlier is
//! a bug. A replica that is down for that long never gets the marker but keeps the records, which Kafka permits.

use std::time::Duration;

use retrial_history::NodeName;
use retrial_model::{Append, Model};
use retrial_plan::Cause;
use retrial_types::{SortedMap, TopicPartition};

use super::violation::ProtocolViolations;
use crate::violation::{Violation, at};

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for (partition, log) in &model.logs {
        let is_compacted = model.is_compacted(partition);
        let is_recreated = model.partitions.was_recreated(partition);
        if !is_compacted || is_recreated || model.transactions.all.is_empty() {
            continue;
        }
        // The first batch of each producer since its last marker.
        let mut open = SortedMap::new();
        for &append in model.transactions.uncompacted(partition) {
            if !(log.start..log.end).contains(&append.batch.base) {
                continue;
            }
            if append.marker().is_none() {
                open.entry(append.producer).or_insert(append);
                continue;
            }
            let Some(first) = open.remove(&append.producer) else { continue };
            violations.examined += 1;
            let Some((cause, what)) = why_gone(model, partition, [first, append]) else {
                continue;
            };
            let place = at(partition, first.batch.base);
            let says =
                format!("the marker of {place} was appended at offset {}", append.batch.base);
            let violation = Violation::new("lost-marker", &*what, cause)
                .because(append.event, says)
                .because(log.event, what);
            violations.add(None, violation.of([place])).since(first.event);
        }
    }
}

/// Returns why a replica has records of the transaction that begins with `first`, and lacks its marker.
fn why_gone(
    model: &Model<'_>,
    partition: &TopicPartition,
    [first, marker]: [Append; 2],
) -> Option<(Cause, String)> {
    let place = at(partition, first.batch.base);
    // Compaction changes a batch's checksum.
    let has = |replica: &NodeName, Append { event, batch, .. }| {
        let own = model.events_of_partition(partition, event..).filter(|it| it.node == *replica);
        let mut copies = own.filter_map(|copy| Some((copy, copy.kind.log()?.1.batch()?)));
        copies.find(|(_, it)| it.base == batch.base && it.epoch == batch.epoch)
    };
    let is_left = !model.transaction_outcomes.is_marker(partition, marker.batch.base)
        && model.transaction_outcomes.batches(partition).iter().any(|(batch, _)| {
            batch.producer_id == first.producer
                && (first.batch.base..marker.batch.base).contains(&batch.base)
        });
    let replicas = model.partitions.last(partition).replicas().iter();
    let away = replicas.filter(|replica| has(replica, first).is_some()).find(|replica| {
        // A marker that compaction has rewritten may be an empty batch, once `delete.retention.ms` has elapsed.
        has(replica, marker).is_none_or(|(copy, got)| {
            let age = Duration::from_nanos(copy.at - model.history.event(marker.event).at);
            got != marker.batch && age >= model.retention(partition, copy.id).tombstones
        })
    });
    match away {
        Some(away) => {
            Some((Cause::MarkerMissed, format!("{away} has {place}, and never got its marker")))
        }
        None => is_left.then(|| {
            (Cause::RemovedByCompaction, format!("compaction removed the marker of {place}"))
        }),
    }
}
