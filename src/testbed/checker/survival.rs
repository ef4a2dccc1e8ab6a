//! Checks that acked records survive in the log, and that one send is one record.

use retrial_history::{Event, EventId, History, RecordId};
use retrial_invariants::deleted_too_early;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::causes::{Loss, Reason, why_doubled, why_lost, wiped};
use super::compaction::may_remove;
use super::index::{Acked, FinalLog, Index};
use super::verdict::{Breaches, Verdict, Violation, at};

/// Checks that every acked record of a producer or topic is in the log at the end, at its offset:
/// - With one replica a power loss may take unflushed records; the violation then names it.
/// - Records that retention or an operator deleted are not counted, unless retention came before its time.
/// - On a compacted topic only the last value of a key must survive, and a tombstone for `delete.retention.ms`.
/// - A send with acks=0 was promised nothing.
pub(super) fn acked_records(index: &Index<'_>, of: &str) -> Verdict {
    let mut violations = deleted_too_early(index, |acked| is_of(acked, of));
    let mut examined = violations.len() as u64;
    let mut breaches = Breaches::new();
    for (acked, log) in owed(index).filter(|(acked, _)| is_of(acked, of)) {
        examined += 1;
        let there = found(log, acked);
        if there != Some(acked.record) && !may_remove(index, acked) {
            let Loss { reason, by } = why_lost(index, acked.partition, acked.offset, acked.event);
            let key = (acked.partition, reason.cause, by);
            breaches.add(key, at(acked.partition, acked.offset), || {
                let end = instead(acked.partition, acked.offset, there);
                lost_write(acked, reason).because(log.event, end)
            });
        }
    }
    for (acked, Loss { reason, by }) in gone(index).filter(|(acked, _)| is_of(acked, of)) {
        examined += 1;
        let key = (acked.partition, reason.cause, by);
        let place = at(acked.partition, acked.offset);
        breaches.add(key, place, || lost_write(acked, reason));
    }
    let any = index.acked.iter().any(|acked| is_of(acked, of) && acked.offset.0 >= 0);
    let deleted =
        (any && examined == 0).then(|| "every acknowledged record was deleted".to_owned());
    let nothing = "no record was acked at an offset";
    violations.extend(breaches.into_violations());
    Verdict::of(index, examined, violations, nothing).besides(deleted)
}

/// True if `of` names the record's producer, topic or partition.
fn is_of(acked: &Acked<'_>, of: &str) -> bool {
    *acked.record.producer == *of || Index::is_of(acked.partition, of)
}

/// Returns the acked records that retention, an operator or a topic's deletion did not remove, with their logs.
fn owed<'i, 'a>(index: &'i Index<'a>) -> impl Iterator<Item = (&'i Acked<'a>, &'i FinalLog<'a>)> {
    index.acked.iter().filter_map(|acked| {
        let log = index.logs.get(acked.partition)?;
        let incarnation = index.incarnations.at(acked.partition, acked.event);
        // It may have been written after the log was read.
        let is_late = acked.offset >= log.end && acked.event > index.read_back;
        let is_owed = acked.offset >= log.start && !incarnation.is_deleted() && !is_late;
        is_owed.then_some((acked, log))
    })
}

/// Returns the record that the log holds at the acked record's offset.
fn found<'a>(log: &FinalLog<'a>, acked: &Acked<'_>) -> Option<&'a RecordId> {
    log.at(acked.offset).and_then(|record| record.id.as_ref())
}

/// Returns the offsets of acked records that their logs lost, by partition.
pub fn lost_records(history: &History) -> SortedMap<TopicPartition, SortedSet<Offset>> {
    let index = Index::of(history);
    let mut lost: SortedMap<TopicPartition, SortedSet<Offset>> = SortedMap::new();
    for (acked, log) in owed(&index) {
        if found(log, acked) != Some(acked.record) && !may_remove(&index, acked) {
            lost.entry(acked.partition.clone()).or_default().insert(acked.offset);
        }
    }
    lost
}

/// Returns the acked records of partitions without a leader, if every disk that had them was wiped. The others may come
/// back with an operator's election.
fn gone<'i, 'a>(index: &'i Index<'a>) -> impl Iterator<Item = (&'i Acked<'a>, Loss)> {
    let of_leaderless = index.acked.iter().filter(|it| index.is_leaderless(it.partition));
    of_leaderless.filter_map(|acked| Some((acked, wiped(index, acked.partition, acked.event)?)))
}

fn lost_write(acked: &Acked<'_>, reason: Reason) -> Violation {
    let Acked { record, partition, offset, event } = acked;
    let place = at(partition, *offset);
    let what = format!("{record} was acked at {place} and is not in the log");
    Violation::new("lost-write", what, reason)
        .because(*event, format!("{record} was acked at {place}"))
        .of([place])
}

/// Describes the content of a log at the offset where a record was expected.
pub(super) fn instead(
    partition: &TopicPartition,
    offset: Offset,
    there: Option<&RecordId>,
) -> String {
    match there {
        Some(other) => format!("{partition}@{offset} holds {other}"),
        None => format!("{partition} holds nothing at {offset}"),
    }
}

/// Checks that each attempt at sending a record is in the log at most once. An application that sends a record again
/// makes a second attempt, which is a record of its own.
pub(super) fn no_duplicate_append(index: &Index<'_>, of: &str) -> Verdict {
    let by_producer = index.history.setup.producers.contains_key(of);
    let mut examined = 0;
    let mut breaches = Breaches::new();
    let mut places: HashMap<&RecordId, (&TopicPartition, Offset)> = HashMap::default();
    for (partition, log) in &index.logs {
        if !by_producer && !Index::is_of(partition, of) {
            continue;
        }
        for record in log.records {
            let Some(id) = &record.id else { continue };
            if by_producer && &*id.producer != of {
                continue;
            }
            examined += 1;
            let here = (*partition, record.offset);
            let first = *places.entry(id).or_insert(here);
            if first != here {
                let retry = index.retry_of(id, partition);
                let key = (*partition, retry.map(|event| event.id));
                breaches.add(key, at(partition, record.offset), || {
                    doubled(index, id, first, here, retry, log.event)
                });
            }
        }
    }
    Verdict::of(index, examined, breaches.into_violations(), "no record is in the log")
}

fn doubled(
    index: &Index<'_>,
    id: &RecordId,
    first: (&TopicPartition, Offset),
    again: (&TopicPartition, Offset),
    retry: Option<&Event>,
    log: EventId,
) -> Violation {
    let [first, again] = [first, again].map(|(partition, offset)| at(partition, offset));
    let what = format!("{id} is at {first} and at {again}");
    Violation::new("duplicate", what, why_doubled(index, [id, id], retry))
        .because(log, format!("the log holds it at {first} and {again}"))
        .of([again])
}
