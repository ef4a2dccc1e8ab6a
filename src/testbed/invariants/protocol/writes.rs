//! Checks that an acknowledged record stays in its log until a replica loses it or its retention expires.

use retrial_history::EventId;
use retrial_history::{Event, LogChange};
use retrial_model::{Acked, FinalLog, Model};
use retrial_plan::{Cause, Exemption};
use retrial_types::Offset;
use retrial_types::SortedMap;

use super::copies::covers;
use super::violation::{ProtocolViolations, is_real};
use crate::replicas::Replicas;
use crate::violation::{Evidence, GroupedViolations, Violation, at};

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for acked in model.acked.iter().filter(|it| it.offset < Offset(0) && awaits_replicas(model, it))
    {
        if let Some(violation) = without_offset(model, acked) {
            violations.add(None, violation).exempt_if_real(model, &acked.record.producer);
        }
    }
    if !model.partitions.have_deletions() {
        return;
    }
    let mut by_exemption: SortedMap<_, Vec<_>> = SortedMap::new();
    for acked in &model.acked {
        let Some(deletion) = first_deletion(model, acked) else { continue };
        let Some(remaining) = model.remaining_retention(acked, deletion) else { continue };
        // Real programs set their own timestamps, on which retention is based.
        let is_of_program = is_real(model, &acked.record.producer);
        let is_skewed = remaining <= model.clock_skew(acked.partition, deletion);
        by_exemption.entry((is_of_program, is_skewed)).or_default().push((acked, deletion));
    }
    for ((is_of_program, is_skewed), deletions) in by_exemption {
        for violation in deleted_too_early(model, deletions) {
            let found = violations.add(None, violation);
            found.exempt_if(is_of_program, Exemption::RealClient);
            found.exempt_if(is_skewed, Exemption::ClockSkew);
        }
    }
}

/// Returns the first deletion of the record by any replica. At a reused offset a follower may have had another record, so only
/// the leader counts there.
fn first_deletion(model: &Model<'_>, acked: &Acked<'_>) -> Option<EventId> {
    let record = model.stored.of(acked).filter(|record| !record.is_lost())?;
    let by_any =
        model.partitions.of_replica(record.partition, record.since).expiry_of(record.offset);
    let by_any = by_any.filter(|deletion| record.replaces.is_none() && *deletion > record.since);
    by_any.or_else(|| model.early_deletion(acked))
}

fn awaits_replicas(model: &Model<'_>, acked: &Acked<'_>) -> bool {
    model.history.setup.producers.get(&acked.record.producer).is_some_and(|it| &*it.acks == "all")
}

/// Checks that a record that was acknowledged without an offset is in its log. Kafka responds this way to an old
/// duplicate.
fn without_offset(model: &Model<'_>, acked: &Acked<'_>) -> Option<Violation> {
    let Acked { record, partition, event, .. } = *acked;
    let is_kept = !model.partitions.at(partition, event).is_deleted() && event < model.read_back;
    let log = model.logs.get(partition).filter(|log| is_kept && log.is_complete())?;
    log.records.iter().all(|it| it.id.as_ref() != Some(record)).then(|| {
        let what = format!("{record} was acked without an offset, and is not in {partition}");
        let violation = Violation::new("lost-write", &*what, Cause::WrongSendResult);
        violation.because(event, what).of([at(partition, Offset(0))])
    })
}

/// Returns a violation for each deletion that removed some of these records too early: before `retention.ms` had
/// elapsed since they were sent, or beyond the offset that an operator requested.
pub fn deleted_too_early<'a>(
    model: &Model<'_>,
    deletions: impl IntoIterator<Item = (&'a Acked<'a>, EventId)>,
) -> Vec<Violation> {
    let mut violations = GroupedViolations::new();
    for (acked, deletion) in deletions {
        let place = at(acked.partition, acked.offset);
        violations.add(deletion, place.clone(), || {
            let node = &model.history.event(deletion).node;
            let says = format!("{} was acked at {place}", acked.record);
            Violation::new(
                "lost-write",
                format!("{says} and deleted too early"),
                Cause::DeletedEarly,
            )
            .because(acked.event, says)
            .because(deletion, format!("{node} deleted it too early"))
            .of([place])
        });
    }
    violations.into_violations()
}

/// Checks the acknowledged records that are not at their offsets in the final log, although no leader was elected
/// without them.
pub(super) fn at_end<'a>(
    model: &Model<'a>,
    replicas: &Replicas<'a>,
    violations: &mut ProtocolViolations,
) {
    if model.missing_final_state().is_some() {
        return;
    }
    for acked in &model.acked {
        let Acked { record, partition, offset, event } = *acked;
        let Some(log) = model.logs.get(partition) else { continue };
        let is_due = offset >= log.start
            && (offset < log.end || event < model.read_back)
            && !model.partitions.at(partition, event).is_deleted();
        if !is_due || !model.is_lost(acked) {
            continue;
        }
        if was_truncated(model, replicas, acked) {
            continue;
        }
        let Some((cause, why)) = why_gone(model, log, acked) else { continue };
        let is_reuse = cause == Cause::FalseDuplicate
            && (is_real(model, &record.producer) || model.history.setup.apache_kafka)
            && repeats_a_sequence(model, model.history.event(why.event));
        let place = at(partition, offset);
        let says = format!("{record} was acked at {place}");
        let now = match log.at(offset).and_then(|it| it.id.as_ref()) {
            Some(other) => format!("{place} holds {other}"),
            None => format!("{partition} holds nothing at {offset}"),
        };
        let violation =
            Violation::new("lost-write", format!("{says} and is not in the log"), cause)
                .because(event, says)
                .because(log.event, now)
                .with([why])
                .of([place]);
        violations
            .add(None, violation)
            .since(event)
            .exempt_if(is_reuse, Exemption::SequenceReused)
            .exempt_if(model.history.setup.apache_kafka, Exemption::NotObservable)
            .exempt_if_real(model, &record.producer);
    }
}

/// True if an election or a recovery removed the record. `replicas` checks whether they were allowed to.
fn was_truncated<'a>(model: &Model<'a>, replicas: &Replicas<'a>, acked: &Acked<'_>) -> bool {
    let Acked { partition, offset, event, .. } = *acked;
    let election = replicas.lost_by_election(model, partition, offset, event);
    if awaits_replicas(model, acked) {
        // The power loss of one replica must not lose a replicated record.
        return election.is_some_and(|it| it.cause != Cause::UnflushedPowerLoss);
    }
    let mut recoveries = model.recoveries.get(partition).into_iter().flatten();
    election.is_some() || recoveries.any(|(recovery, end)| *recovery > event && *end <= offset)
}

/// True if the batch that the leader matched as the original has the same sequence number as the supposed retry.
fn repeats_a_sequence(model: &Model<'_>, duplicate: &Event) -> bool {
    let Some((partition, LogChange::Deduplicated { base_offset, base_sequence })) =
        duplicate.kind.log()
    else {
        return false;
    };
    let mut earlier = model.appends(partition, ..duplicate.id);
    earlier.any(|it| it.batch.base == *base_offset && it.base_sequence == *base_sequence)
}

/// Returns why an acknowledged record is not at its offset, although no replica has lost it.
fn why_gone(model: &Model<'_>, log: &FinalLog<'_>, acked: &Acked<'_>) -> Option<(Cause, Evidence)> {
    let Acked { record, partition, offset, event } = *acked;
    let sent = model.sent(record)?;
    if let Some(there) = log.records.iter().find(|it| it.id.as_ref() == Some(record)) {
        let says = format!("{record} is at {}", at(partition, there.offset));
        return Some((Cause::WrongSendResult, Evidence::new(log.event, says)));
    }
    // The marker does not apply to the record if the offset holds a different one.
    let is_other = log.at(offset).is_some_and(|it| it.id.as_ref() != Some(record));
    if let Some(marker) = model.transactions.abort_of(acked).filter(|_| !is_other) {
        let says = format!("the marker at offset {} aborts it", marker.batch.base);
        return Some((Cause::WrongOutcome, Evidence::new(marker.event, says)));
    }
    let duplicate = model.events_of_partition(partition, sent..event).rfind(|it| {
        matches!(it.kind.log(), Some((_, LogChange::Deduplicated { base_offset, .. })) if *base_offset <= offset)
    });
    let cleaning = model.cleanings.iter().find(|it| covers(it, acked));
    match (cleaning.filter(|_| log.at(offset).is_none()), duplicate) {
        (Some(cleaning), _) => {
            let says = format!("{} compacted {partition}", cleaning.node);
            Some((Cause::RemovedByCompaction, Evidence::new(cleaning.id, says)))
        }
        (None, Some(duplicate)) => {
            let says = format!("{} treated its batch as a retry", duplicate.node);
            Some((Cause::FalseDuplicate, Evidence::new(duplicate.id, says)))
        }
        (None, None) => None,
    }
}
