//! Guarantees about the records in the final logs. The subject is a topic, a partition or a producer.

use retrial_history::{Outcome, ProgramEvent, RecordId};
use retrial_model::{Acked, Likeness, Model, is_part_of, may_remove, tombstone_removal};
use retrial_plan::Exemption;
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::anomalies::{AppendedOutOfOrder, DeletedEarly, DuplicateAppend, KeySplit, Logged};
use crate::anomalies::{LostWrite, SequenceGap};
use crate::check::{Check, Unknown};

fn concerns(of: &str, id: &RecordId, partition: &TopicPartition) -> bool {
    is_part_of(&id.producer, of) || Model::matches_partition(partition, of)
}

/// Returns the subject's records in the final logs, each with its key.
fn logged<'a>(
    model: &'a Model<'a>,
    of: &'a str,
) -> impl Iterator<Item = (Logged<'a>, Option<&'a str>)> {
    model.logs.iter().flat_map(move |(partition, log)| {
        log.records.iter().filter_map(move |record| {
            let id = record.id.as_ref().filter(|id| concerns(of, id, partition))?;
            Some((Logged { place: (partition, record.offset), id }, record.key.as_deref()))
        })
    })
}

/// `acked-records-survive`: every acknowledged record is in the final log, at its offset.
///
/// *Examines* every acknowledgement. A deletion also counts as a loss if it happened before `retention.ms` had elapsed,
/// or went beyond the offset that an operator requested. In a partition without a leader, a record is lost if the disks
/// of all its replicas were wiped.
///
/// *Excludes* `acks-zero`, `deleted-by-policy`, `after-read-back`, and the records that compaction may remove:
/// `superseded-by-compaction`, `tombstone-expired`, `uncommitted-transaction`. Neither a deletion nor a compaction
/// excuses a record that a truncation had removed.
///
/// *Does not check* the copies on followers, or whether a record's transaction is committed.
pub(crate) fn acked_records_survive<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    Check::at_end(model, || {
        let mut check = Check::default();
        let mut early = Vec::new();
        let mut lost = Vec::new();
        for acked in model.acked.iter().filter(|it| concerns(of, it.record, it.partition)) {
            if model.early_deletion(acked).is_some() {
                check.checked += 1;
                early.push(DeletedEarly { acked });
            } else if check.examine(is_lost(model, acked)) == Some(true) {
                lost.push(LostWrite { acked });
            }
        }
        check.with(early).with(lost)
    })
}

/// True if Kafka lost the record. Returns the exemption as an error if Kafka was not required to keep it.
pub(crate) fn is_lost(model: &Model<'_>, acked: &Acked<'_>) -> Result<bool, Exemption> {
    if acked.offset < Offset(0) {
        return Err(Exemption::AcksZero);
    }
    if model.is_leaderless(acked.partition) {
        return Ok(model.wipes(acked.partition, acked.event).is_some());
    }
    if model.is_truncated(acked) && !model.is_after_read_back(acked) {
        return Ok(true);
    }
    let is_deleted = model.partitions.at(acked.partition, acked.event).is_deleted();
    if is_deleted || model.logs.get(acked.partition).is_none_or(|log| acked.offset < log.start) {
        Err(Exemption::DeletedByPolicy)
    } else if model.is_in_log(acked) {
        Ok(false)
    } else if model.is_after_read_back(acked) {
        Err(Exemption::AfterReadBack)
    } else if model.is_superseded(acked) {
        Err(Exemption::SupersededByCompaction)
    } else if tombstone_removal(model, acked).is_some() {
        Err(Exemption::TombstoneExpired)
    } else if may_remove(model, acked) {
        Err(Exemption::UncommittedTransaction)
    } else {
        Ok(true)
    }
}

/// `no-duplicate-append`: each send results in at most one record in the log.
///
/// *Examines* every record in the final logs. On the wire, a real program's own resend cannot be distinguished from one
/// by its client library, so for real programs two committed attempts at a record are also a duplicate. If its records
/// are declared `unique`, all records of its machine with the same topic and content are attempts at one record.
/// Otherwise the verdict is unknown if the logs have two such records, both committed, from different processes,
/// producers or transactions.
///
/// *Excludes* `application-resend`. *Does not check* copies that are no longer in the log, that another machine sent, or
/// whose content differs, for example by a time in the value.
pub(crate) fn no_duplicate_append<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    Check::at_end(model, || {
        let mut check = Check::default();
        let mut attempts: HashMap<&RecordId, Logged<'_>> = HashMap::default();
        let mut committed: HashMap<(&str, u64), Logged<'_>> = HashMap::default();
        let mut duplicates = Vec::new();
        for (again @ Logged { place: (partition, offset), id }, _) in logged(model, of) {
            let retried =
                Some(*attempts.entry(id).or_insert(again)).filter(|it| it.place != again.place);
            let counted = model
                .transaction_outcomes
                .is_visible(partition, offset)
                .then(|| *committed.entry((&id.producer, id.number)).or_insert(again));
            let subject = match (retried, counted.filter(|it| it.place != again.place)) {
                (None, Some(_)) if !model.is_program(&id.producer) => {
                    Err(Exemption::ApplicationResend)
                }
                (retried, resent) => Ok(retried.or(resent)),
            };
            duplicates.extend(
                check.examine(subject).flatten().map(|first| DuplicateAppend { first, again }),
            );
        }
        check.with(duplicates).or_unknown(possible_resend(model, of))
    })
}

/// Returns the first two committed records that may be copies of one, because different senders wrote equal content.
fn possible_resend<'a>(model: &'a Model<'a>, of: &'a str) -> Option<Unknown<'a>> {
    if !model.has_equal_records() {
        return None;
    }
    let mut firsts = HashMap::default();
    logged(model, of).find_map(|(Logged { place, id }, _)| {
        if !model.transaction_outcomes.is_visible(place.0, place.1) {
            return None;
        }
        let Likeness { first, sender_changes } = model.likeness(id);
        let (other, changes) = *firsts.entry(first).or_insert((place, sender_changes));
        (changes != sender_changes).then_some(Unknown::EqualRecords([other, place]))
    })
}

/// `partition-order`: in each partition, a producer's records are in the order in which they were first sent.
///
/// *Examines* the first copy of every record in the final logs. It also examines each record of a simulated idempotent
/// producer that is missing from a complete log: no later record may have been acknowledged before its send failed.
///
/// *Does not check* the order between producers, or gaps in a real program's records: the wire does not show when a
/// client library abandons a record.
pub(crate) fn partition_order<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    Check::at_end(model, || in_send_order(model, of, false).with(sequence_gaps(model, of)))
}

fn in_send_order<'a>(model: &'a Model<'a>, of: &'a str, by_key: bool) -> Check<'a> {
    let mut check = Check::default();
    let mut latest = HashMap::default();
    let mut seen = HashSet::default();
    let mut late = Vec::new();
    for (record @ Logged { place: (partition, _), id }, key) in logged(model, of) {
        let Some(sent) = model.first_sent(id) else { continue };
        if !seen.insert((partition, id)) || (by_key && key.is_none()) || is_second_copy(model, id) {
            continue;
        }
        check.checked += 1;
        let stream = (partition, &*model.history.event(sent).node, key.filter(|_| by_key));
        let (last, overtaking) = latest.entry(stream).or_insert((sent, record));
        if sent < *last {
            late.push(AppendedOutOfOrder { late: record, overtaking: *overtaking });
        } else {
            (*last, *overtaking) = (sent, record);
        }
    }
    check.with(late)
}

/// True if a real program resent a record that is in a log already, which is a duplicate and not a reordering.
fn is_second_copy(model: &Model<'_>, id: &RecordId) -> bool {
    id.attempt > 1
        && model.is_program(&id.producer)
        && model.transactions.of_record(id).is_none()
        && (1..id.attempt).any(|attempt| model.is_logged(&RecordId { attempt, ..id.clone() }))
}

fn sequence_gaps<'a>(model: &'a Model<'a>, of: &'a str) -> Vec<SequenceGap<'a>> {
    let failed = model.send_ends.iter().filter_map(|event| match event.kind.program()? {
        ProgramEvent::SendEnded { record, outcome, partition: Some(partition), .. }
            if *outcome != Outcome::Ok =>
        {
            Some((record, partition, event.id))
        }
        _ => None,
    });
    let gaps = failed.filter_map(|(missing, partition, failed_at)| {
        let producer = &missing.producer;
        let is_checked = concerns(of, missing, partition)
            && model.history.setup.producers.get(producer)?.idempotent
            && !model.is_program(producer)
            && model.logs.get(partition)?.is_complete()
            && !model.is_logged(missing);
        let sent = model.sent(missing).filter(|_| is_checked)?;
        let mut between = model
            .acked
            .iter()
            .skip_while(|it| it.event < sent)
            .take_while(|it| it.event < failed_at);
        let later = between.find(|it| {
            it.record.producer == *producer
                && it.partition == partition
                && model.sent(it.record) > Some(sent)
                && model.is_in_log(it)
        })?;
        Some(SequenceGap { missing, sent, failed_at, later })
    });
    gaps.collect()
}

/// `key-order`: the records of a key are in one partition of their topic, each producer's in the order in which they
/// were first sent.
///
/// *Examines* every record with a key in the final logs. *Does not check* the order between producers.
pub(crate) fn key_order<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    Check::at_end(model, || {
        let mut check = Check::default();
        let mut homes = HashMap::default();
        let mut split = Vec::new();
        for (other, key) in logged(model, of) {
            let Some(key) = key else { continue };
            check.checked += 1;
            let home: Logged<'_> = *homes.entry((&other.place.0.topic, key)).or_insert(other);
            split.extend((home.place.0 != other.place.0).then_some(KeySplit { key, home, other }));
        }
        check.with(split).and(in_send_order(model, of, true))
    })
}

/// Returns the offsets of acknowledged records that their logs lost, by partition.
pub fn lost_records(model: &Model<'_>) -> SortedMap<TopicPartition, SortedSet<Offset>> {
    let mut lost: SortedMap<TopicPartition, SortedSet<Offset>> = SortedMap::new();
    for acked in model.acked.iter().filter(|acked| is_lost(model, acked) == Ok(true)) {
        lost.entry(acked.partition.clone()).or_default().insert(acked.offset);
    }
    lost
}
