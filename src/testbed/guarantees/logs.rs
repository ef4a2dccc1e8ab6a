//! Guarantees about the records that leaders appended. The subject is a topic, a partition or a producer.
//!
//! A record *was in a log* if a leader appended it, whatever removed it later. Two records were in the same log unless a
//! truncation or the deletion of their topic removed one before the other was appended.

use retrial_history::{Outcome, ProgramEvent, RecordId};
use retrial_model::{Compaction, Fate, Likeness, Model, StoredRecord};
use retrial_plan::Exemption;
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::anomalies::{AppendedOutOfOrder, DeletedEarly, DuplicateAppend, KeySplit};
use crate::anomalies::{LostWrite, SequenceGap};
use crate::check::{Check, Exclusion, Unknown};
use crate::order::Order;

/// Returns the subject's records that were in a log, by partition and offset.
fn appended<'a>(model: &'a Model<'a>, of: &'a str) -> impl Iterator<Item = &'a StoredRecord<'a>> {
    model.stored_of(of).filter(|record| record.branches().next().is_some())
}

/// `acked-records-survive`: every acknowledged record stays in the log, at its offset.
///
/// *Examines* every acknowledgement. A deletion also counts as a loss if it happened before `retention.ms` had elapsed,
/// or went beyond the offset that an operator requested. In a partition without a leader, a record is lost if no replica
/// has it.
///
/// *Excludes* `acks-zero`, `after-read-back`, and the records that the leader still had when a deletion or a cleaning
/// removed them: `deleted-by-policy`, `superseded-by-compaction`, `tombstone-expired`, `uncommitted-transaction`.
///
/// *Does not check* the copies on followers, or whether a record's transaction is committed.
pub(crate) fn acked_records_survive<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let mut check = Check::of_logs(model);
    let (mut early, mut lost) = (Vec::new(), Vec::new());
    for acked in model.acked_of(of) {
        let Some(stored) = model.stored.of(acked) else {
            check.exclude(Exclusion::of(acked.record, Exemption::AcksZero, acked.event));
            continue;
        };
        if let Some(deletion) = model.early_deletion(acked) {
            check.checked += 1;
            early.push(DeletedEarly { acked, deletion });
        } else if let Some(is_lost) = check.examine(is_lost(model, stored)) {
            check.cover(acked.record);
            lost.extend(is_lost.then_some(LostWrite { acked }));
        }
    }
    check.with(early).with(lost)
}

/// True if Kafka lost the record. Returns the exclusion as an error if Kafka was not required to keep it.
pub(crate) fn is_lost(model: &Model<'_>, record: &StoredRecord<'_>) -> Result<bool, Exclusion> {
    let (exemption, event) = match record.fate {
        Fate::Unread if model.logs.contains_key(record.partition) => {
            (Exemption::AfterReadBack, model.read_back)
        }
        Fate::Present | Fate::Unread => return Ok(false),
        Fate::Truncated(_) | Fate::Destroyed(_) => return Ok(true),
        Fate::Deleted(event) => (Exemption::DeletedByPolicy, event),
        Fate::Compacted(Compaction { reason, event }) => (reason, event),
    };
    Err(Exclusion::of(record.id, exemption, event))
}

/// `no-duplicate-append`: each send results in at most one record in the log.
///
/// *Examines* every record that was in a log. On the wire, a real program's own resend cannot be distinguished from one
/// by its client library, so for real programs two committed attempts at a record are also a duplicate. If its records
/// are declared `unique`, all records of its machine with the same topic and content are attempts at one record.
/// Otherwise the verdict is unknown if the logs have two such records, both committed, from different processes,
/// producers or transactions.
///
/// *Excludes* `application-resend`. *Does not check* copies that another machine sent, or whose content differs, for
/// example by a time in the value.
pub(crate) fn no_duplicate_append<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let mut check = Check::of_logs(model);
    let mut copies: HashMap<_, Vec<&StoredRecord<'_>>> = HashMap::default();
    let mut duplicates = Vec::new();
    for again @ StoredRecord { id, .. } in appended(model, of) {
        let earlier = copies.entry((&*id.producer, id.number)).or_default();
        let mut others = earlier.iter().copied().filter(|first| first.coexisted(again));
        let retried = others.clone().find(|first| first.id == *id);
        let resent = others.find(|first| first.is_visible() && again.is_visible());
        let subject = match (retried, resent) {
            (None, Some(first)) if !model.is_program(&id.producer) => {
                let sent = model.sent(first.id.max(id)).unwrap_or(again.since);
                Err(Exclusion::of(id, Exemption::ApplicationResend, sent))
            }
            _ => Ok(retried.or(resent)),
        };
        check.cover(id);
        let first = check.examine(subject).flatten();
        duplicates.extend(first.map(|first| DuplicateAppend { first, again }));
        earlier.push(again);
    }
    check.with(duplicates).or_unknown(possible_resend(model, of))
}

/// Returns the first two committed records that may be copies of one, because different senders wrote equal content.
fn possible_resend<'a>(model: &'a Model<'a>, of: &'a str) -> Option<Unknown<'a>> {
    if !model.has_equal_records() {
        return None;
    }
    let mut firsts = HashMap::default();
    appended(model, of).filter(|record| record.is_visible()).find_map(|record| {
        let Likeness { first, sender_changes } = model.likeness(record.id);
        let place = record.place();
        record.branches().find_map(|branch| {
            let (other, changes) =
                *firsts.entry((branch, first)).or_insert((place, sender_changes));
            (changes != sender_changes).then_some(Unknown::EqualRecords([other, place]))
        })
    })
}

/// `partition-order`: in each partition, a producer's records are in the order in which they were first sent.
///
/// *Examines* the first copy of every send that was in a log with another of its producer. If a simulated producer or the
/// library's sends a record again, that copy must not follow a later record either. It also examines each record of a
/// simulated idempotent producer that is missing from the log: no later record may have been acknowledged before its send failed.
///
/// *Does not check* the order between producers, or gaps in a real program's records: the wire does not show when a
/// client library abandons a record.
pub(crate) fn partition_order<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    in_send_order(model, of, false).with(sequence_gaps(model, of))
}

fn in_send_order<'a>(model: &'a Model<'a>, of: &'a str, by_key: bool) -> Check<'a> {
    let mut check = Check::of_logs(model);
    let mut order = Order::new();
    let mut seen = HashSet::default();
    let mut late = Vec::new();
    for record @ &StoredRecord { id, key, partition, .. } in appended(model, of) {
        let Some(sent) = model.first_sent(id) else { continue };
        if (by_key && key.is_none()) || is_second_copy(model, record) {
            continue;
        }
        let stream = (partition, &*model.history.event(sent).node, key.filter(|_| by_key));
        let unseen = record.branches().filter(|branch| seen.insert((*branch, partition, id)));
        let overtaken_by = order.append(unseen.map(|branch| (branch, stream)), sent, record);
        late.extend(overtaken_by.map(|overtaking| AppendedOutOfOrder { late: record, overtaking }));
    }
    check.examine_records(order.compared().map(|record| record.id));
    check.with(late)
}

/// True if a real program resent a record that is in a log already, which is a duplicate and not a reordering.
fn is_second_copy(model: &Model<'_>, record @ &StoredRecord { id, .. }: &StoredRecord<'_>) -> bool {
    let attempts = (1..id.attempt).map(|attempt| RecordId { attempt, ..id.clone() });
    let mut earlier = attempts.flat_map(|attempt| model.stored.copies(&attempt));
    id.attempt > 1
        && model.is_program(&id.producer)
        && model.transactions.of_record(id).is_none()
        && earlier.any(|first| first.coexisted(record))
}

fn sequence_gaps<'a>(model: &'a Model<'a>, of: &'a str) -> Vec<SequenceGap<'a>> {
    let failed = model.send_ends_near(of).filter_map(|event| match event.kind.program()? {
        ProgramEvent::SendEnded { record, outcome, partition: Some(partition), .. }
            if *outcome != Outcome::Ok =>
        {
            Some((record, partition, event.id))
        }
        _ => None,
    });
    let gaps = failed.filter_map(|(missing, partition, failed_at)| {
        let producer = &missing.producer;
        let is_checked = Model::concerns(of, missing, partition)
            && model.history.setup.producers.get(producer)?.idempotent
            && !model.is_program(producer)
            && !model.is_logged(missing);
        let sent = model.sent(missing).filter(|_| is_checked)?;
        let after = model.acked.iter().skip_while(|acked| acked.event < sent);
        let later = after.take_while(|acked| acked.event < failed_at).find(|acked| {
            acked.record.producer == *producer
                && acked.partition == partition
                && model.sent(acked.record) > Some(sent)
                && model.stored.of(acked).is_some_and(|later| {
                    later.branches().next().is_some()
                        && !model.stored.copies(missing).any(|copy| copy.shares_branch(later))
                })
        })?;
        Some(SequenceGap { missing, sent, failed_at, later })
    });
    gaps.collect()
}

/// `key-order`: the records of a key are in one partition of their topic, each producer's in the order in which they
/// were first sent.
///
/// *Examines* every record that was in a log, if its topic has had another with its key. *Does not check* the order between producers.
pub(crate) fn key_order<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let mut check = Check::default();
    let mut homes = HashMap::default();
    let mut split = Vec::new();
    let mut keys = Order::new();
    for other in appended(model, of) {
        let Some(key) = other.key else { continue };
        let stream = (&other.partition.topic, other.generation, key);
        keys.append([stream], (&*other.id.producer, other.id.number), other.id);
        let home = *homes.entry(stream).or_insert(other);
        split.extend((home.partition != other.partition).then_some(KeySplit { key, home, other }));
    }
    check.examine_records(keys.compared());
    check.with(split).and(in_send_order(model, of, true))
}
