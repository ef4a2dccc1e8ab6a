//! Defines which records a group must process.

use retrial_history::{TransactionOutcome, TransactionResult};
use retrial_model::{Acked, Model, has_old_value, is_part_of, tombstone_removal};
use retrial_plan::Exemption;
use retrial_types::Offset;
use rustc_hash::FxHashSet as HashSet;

use crate::anomalies::{Required, Survival};

/// Returns each acknowledged record of the group's topics, either as required or with the exemption that excludes it.
///
/// A record remains required if Kafka lost it, or if it was deleted after the group had started reading: the producer
/// received an acknowledgement, and the group never saw the record.
///
/// A real program also owes each record of a real program that is in the log without an acknowledgement, as with `acks=0`
/// or after a timeout. That record counts as its sender's output, so no other verdict would show its loss.
///
/// *Excludes* `acks-zero`, `waived`, `outside-assignment`, `copy-in-retry-topic`, `superseded-by-compaction`, `tombstone-expired`
/// (unless the group has an older value of the key), `uncommitted-transaction`, `deleted-before-start` and
/// `after-read-back`.
///
/// *Does not check* other records whose producer received no acknowledgement, even if they are in the log.
pub(crate) fn records<'a>(
    model: &'a Model<'a>,
    group: &'a str,
) -> impl Iterator<Item = Result<Required<'a>, Exemption>> {
    let setup = &model.history.setup;
    let is_program = setup.groups.get(group).is_some_and(|group| group.program);
    with_unconfirmed(model, group, move |producer| {
        let is_server = || setup.servers.iter().any(|server| is_part_of(producer, server));
        is_program && (model.is_program(producer) || is_server())
    })
}

/// Like [`records`], with the unacknowledged records in the logs of those producers for which `counts` is true.
pub(crate) fn with_unconfirmed<'a>(
    model: &'a Model<'a>,
    group: &'a str,
    counts: impl Fn(&str) -> bool,
) -> impl Iterator<Item = Result<Required<'a>, Exemption>> {
    let topics = model.topics_of(group);
    let unconfirmed: Vec<_> =
        model.unconfirmed.iter().filter(|logged| counts(&logged.record.producer)).collect();
    let located: HashSet<_> = unconfirmed.iter().map(|logged| logged.record).collect();
    let others = model.acked.iter().filter(move |acked| !located.contains(acked.record));
    let in_topics = others.chain(unconfirmed).filter(move |acked| {
        topics.contains(&acked.partition.topic.0)
            && !model.is_leaderless(acked.partition)
            && !model.is_second_reader(group, acked.partition)
    });
    in_topics.map(move |acked| Ok(Required { acked, survival: survival(model, group, acked)? }))
}

fn survival(model: &Model<'_>, group: &str, acked: &Acked<'_>) -> Result<Survival, Exemption> {
    let Acked { record, partition, offset, event } = *acked;
    let timeline = model.partitions.at(partition, event);
    if offset < Offset(0) {
        return Err(Exemption::AcksZero);
    }
    if model.history.setup.groups[group].reader
        && model.first_position(group, partition, timeline).is_none_or(|first| offset < first)
        && !model.carries_position(group, partition, timeline)
    {
        return Err(Exemption::OutsideAssignment);
    }
    if model.consumption.original(group, record) != record {
        return Err(Exemption::CopyInRetryTopic);
    }
    if model.waived.iter().any(|(of, it)| *it == record && of.is_none_or(|of| of == group)) {
        return Err(Exemption::Waived);
    }
    // In rounds, fresh input supersedes nearly every record, so that alone would excuse any loss.
    if model.is_superseded(acked) && (model.quiescences == 0 || !model.is_in_log(acked)) {
        return Err(Exemption::SupersededByCompaction);
    }
    if model.is_in_log(acked) {
        return of_logged(model, acked);
    }
    if model.transactions.may_be_aborted(record) {
        return Err(Exemption::UncommittedTransaction);
    }
    if let Some(removal) = tombstone_removal(model, acked) {
        let is_needed = has_old_value(model, group, acked);
        return is_needed.then_some(Survival::Deleted(removal)).ok_or(Exemption::TombstoneExpired);
    }
    match timeline.deletion_of(offset) {
        Some(_) if model.is_truncated(acked) => Ok(Survival::Lost),
        Some(deletion) if model.carries_position(group, partition, timeline) => {
            Ok(Survival::Deleted(deletion))
        }
        Some(deletion) => match model.log_start_at_first_position(group, partition, timeline) {
            Some(began) if offset >= began => Ok(Survival::Deleted(deletion)),
            _ => Err(Exemption::DeletedBeforeStart),
        },
        None if model.is_after_read_back(acked) => Err(Exemption::AfterReadBack),
        None => Ok(Survival::Lost),
    }
}

/// A transactional record is required if it is committed in the log, or if the producer's commit succeeded.
fn of_logged(model: &Model<'_>, acked: &Acked<'_>) -> Result<Survival, Exemption> {
    let outcome = match model.transaction_outcomes.of_record(acked.partition, acked.offset) {
        None | Some(TransactionOutcome::Committed) => return Ok(Survival::InLog),
        Some(outcome) => outcome,
    };
    match model.transactions.of_record(acked.record).and_then(|it| it.confirmed_end) {
        Some((_, TransactionResult::Commit)) if outcome == TransactionOutcome::Aborted => {
            Ok(Survival::Lost)
        }
        Some((confirmed, TransactionResult::Commit)) if confirmed < model.read_back => {
            Ok(Survival::InLog)
        }
        _ => Err(Exemption::UncommittedTransaction),
    }
}

/// Returns the records that a group must process, by producer and number.
pub fn required_records<'a>(
    model: &'a Model<'a>,
    group: &'a str,
) -> impl Iterator<Item = (&'a str, u64)> {
    records(model, group).flatten().map(|it| (&*it.acked.record.producer, it.acked.record.number))
}
