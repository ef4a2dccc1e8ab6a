//! Defines which records a group must process.

use retrial_history::{
    ClientEvent, Event, EventId, ProgramEvent, TransactionOutcome, TransactionResult,
};
use retrial_model::{Acked, Compaction, END, Fate, Model, StoredRecord, is_part_of};
use retrial_plan::Exemption;
use retrial_types::Offset;

use crate::anomalies::{Place, Required, Survival};
use crate::check::Exclusion;

/// Returns each acknowledged record of the group's topics, either as required or with the exemption that excludes it.
///
/// A record remains required if Kafka lost it, or if it was deleted after the group had started reading: the producer
/// received an acknowledgement, and the group never saw the record. Compaction excuses only a record that a cleaning
/// removed before the group came to it, or came back to it after a restart.
///
/// A record that reached the log without an acknowledgement, as with `acks=0` or after a timeout, is required if the
/// group received it or committed past it. A real program owes all such records of real programs: each counts as its
/// sender's output, so no other verdict would show its loss.
///
/// *Excludes* `acks-zero`, `waived`, `outside-assignment`, `copy-in-retry-topic`, `superseded-by-compaction`, `tombstone-expired`
/// (unless the group has an older value of the key), `uncommitted-transaction`, `deleted-before-start`,
/// `after-read-back`, and `lost-by-kafka` for an unacknowledged record that the group had not passed.
pub(crate) fn records<'a>(
    model: &'a Model<'a>,
    group: &'a str,
) -> impl Iterator<Item = Result<Required<'a>, Exclusion>> {
    let setup = &model.history.setup;
    let is_program = model.runs_programs(group);
    let all = with_unconfirmed(model, group, move |logged| {
        let Some(record) = model.stored.of(logged) else { return false };
        let producer = &record.id.producer;
        let is_server = || setup.servers.iter().any(|server| is_part_of(producer, server));
        let timeline = model.partitions.at(record.partition, record.since);
        let mut commits = model.commits_in(group, record.partition, timeline);
        let end = record.fate.loss().unwrap_or(END);
        (is_program && !record.is_lost() && (model.is_program(producer) || is_server()))
            || last_delivery(model, group, record).is_some()
            || commits.any(|commit| {
                commit.upto > record.offset && (record.since..end).contains(&commit.event)
            })
    });
    all.map(move |required| {
        let required @ Required { stored, .. } = required?;
        let is_acked = || model.ack_of(stored.id).is_some_and(|acked| acked.offset >= Offset(0));
        match stored.fate.loss() {
            Some(loss) if !is_acked() && !was_passed_before_loss(model, group, stored) => {
                Err(Exclusion::of(stored.id, Exemption::LostByKafka, loss))
            }
            _ => Ok(required),
        }
    })
}

/// True if Kafka lost the record only when the group had passed it.
pub(crate) fn was_passed_before_loss(
    model: &Model<'_>,
    group: &str,
    record: &StoredRecord<'_>,
) -> bool {
    record.fate.loss().is_some_and(|loss| was_passed(model, group, record, loss))
}

/// True if the group had committed or started past the record before the event, and had not gone back. At a reused offset, a
/// commit is for this record only once the group has received it.
fn was_passed(model: &Model<'_>, group: &str, record: &StoredRecord<'_>, before: EventId) -> bool {
    let StoredRecord { partition, offset, .. } = *record;
    let received = deliveries(model, group, record).first().copied();
    let since = if record.replaces.is_some() { received } else { Some(record.since) };
    let Some(during) = since.map(|since| since..before) else { return false };
    let timeline = model.partitions.of_replica(partition, record.since);
    let commits =
        model.commits_in(group, partition, timeline).map(|commit| (commit.event, commit.upto));
    let starts = model.positions_in(group, partition, timeline);
    let moves = commits.chain(starts.filter_map(|start| Some((start.id, offset_of(start)?))));
    // The start offset of a share group is both its position and its commit.
    let of_shares = model.groups.get(group).and_then(|group| group.share_starts.get(partition));
    let of_shares = of_shares.into_iter().flat_map(|starts| starts.changes()).copied();
    let moves = moves.chain(of_shares.filter(|(event, _)| timeline.existed_at(*event)));
    moves.filter(|(event, _)| during.contains(event)).max().is_some_and(|(_, to)| to > offset)
}

/// Like [`records`], with those unacknowledged records of the logs for which `counts` is true.
pub(crate) fn with_unconfirmed<'a>(
    model: &'a Model<'a>,
    group: &'a str,
    counts: impl Fn(&Acked<'a>) -> bool,
) -> impl Iterator<Item = Result<Required<'a>, Exclusion>> {
    let topics = model.topics_of(group);
    let is_read = move |acked: &&Acked<'a>| {
        topics.contains(&acked.partition.topic.0) && !model.is_second_reader(group, acked.partition)
    };
    let unconfirmed: Vec<_> =
        model.unconfirmed.iter().filter(is_read).filter(|logged| counts(logged)).collect();
    let located: rustc_hash::FxHashSet<_> =
        unconfirmed.iter().map(|logged| logged.record).collect();
    let others = model.acked.iter().filter(move |acked| !located.contains(acked.record));
    others.filter(is_read).chain(unconfirmed).map(move |acked| {
        let excluded = |(exemption, event)| Exclusion::of(acked.record, exemption, event);
        let stored = model.stored.of(acked).ok_or((Exemption::AcksZero, acked.event));
        let stored = stored.map_err(excluded)?;
        let survival = survival(model, group, acked, stored).map_err(excluded)?;
        Ok(Required { acked, stored, survival })
    })
}

/// An exemption, and the event on which it rests.
type Excuse = (Exemption, EventId);

fn survival(
    model: &Model<'_>,
    group: &str,
    acked: &Acked<'_>,
    record: &StoredRecord<'_>,
) -> Result<Survival, Excuse> {
    if let Some(excuse) = outside_scope(model, group, acked, record) {
        return Err(excuse);
    }
    // A transactional record is required if it is committed in the log, or if the producer's commit succeeded.
    if !record.is_visible() {
        let transaction = model.transactions.of_record(record.id);
        match transaction.and_then(|transaction| transaction.confirmed_end) {
            Some((_, TransactionResult::Commit))
                if record.outcome == Some(TransactionOutcome::Aborted) =>
            {
                return Ok(Survival::Lost);
            }
            Some((confirmed, TransactionResult::Commit)) if confirmed < model.read_back => {}
            _ => {
                let end = transaction.map_or(record.since, |transaction| transaction.last_event);
                return Err((Exemption::UncommittedTransaction, end));
            }
        }
    }
    if let Some(Compaction { event, reason }) = record.compaction
        && was_cleaned_in_time(model, group, record, event)
    {
        let is_needed =
            reason == Exemption::TombstoneExpired && has_old_value(model, group, record);
        return if is_needed { Ok(Survival::Deleted(event)) } else { Err((reason, event)) };
    }
    match record.fate {
        Fate::Unread if model.logs.contains_key(record.partition) => {
            Err((Exemption::AfterReadBack, model.read_back))
        }
        Fate::Present | Fate::Unread | Fate::Compacted(_) => Ok(Survival::Available),
        Fate::Truncated(_) | Fate::Destroyed(_) => Ok(Survival::Lost),
        Fate::Deleted(event) => {
            let timeline = model.partitions.of_replica(record.partition, record.since);
            let is_owed = last_delivery(model, group, record).is_some()
                || model.has_started(group, record.partition, timeline, event)
                || was_passed(model, group, record, event)
                || model.early_deletion(acked).is_some();
            is_owed
                .then_some(Survival::Deleted(event))
                .ok_or((Exemption::DeletedBeforeStart, event))
        }
    }
}

/// Returns why the record is not the group's to process, whatever became of it.
fn outside_scope(
    model: &Model<'_>,
    group: &str,
    acked: &Acked<'_>,
    record: &StoredRecord<'_>,
) -> Option<Excuse> {
    let StoredRecord { id, partition, offset, .. } = *record;
    if model.history.setup.groups[group].reader && last_delivery(model, group, record).is_none() {
        let timeline = model.partitions.of_replica(partition, record.since);
        let first = model.positions_in(group, partition, timeline).next();
        let is_outside = first.is_none_or(|first| {
            offset_of(first) > Some(offset) && is_in_log_of(model, record, first.id)
        });
        if is_outside && !model.carries_position(group, partition, timeline) {
            return Some((
                Exemption::OutsideAssignment,
                first.map_or(acked.event, |first| first.id),
            ));
        }
    }
    if model.consumption.original(group, id) != id {
        return Some((Exemption::CopyInRetryTopic, acked.event));
    }
    // A simulated application skips nothing for its content.
    let mut waivers =
        model.waived.iter().filter(|_| model.history.setup.groups[group].has_user_code);
    let waiver =
        waivers.find(|(of, waived, _)| *waived == id && of.is_none_or(|of| of == group))?;
    Some((Exemption::Waived, waiver.2))
}

/// True if a position that was set at the event refers to the record's log, and not to one in which another record had its
/// offset.
pub(crate) fn is_in_log_of(model: &Model<'_>, record: &StoredRecord<'_>, event: EventId) -> bool {
    let timeline = model.partitions.of_replica(record.partition, record.since);
    timeline.existed_at(event)
        && timeline.reuse_of(record.offset, event).is_none_or(|reuse| reuse > record.since)
}

/// Returns the offset of a `PositionSet` event.
pub(crate) fn offset_of(position: &Event) -> Option<Offset> {
    match position.kind.client()? {
        ClientEvent::PositionSet { offset, .. } => Some(*offset),
        _ => None,
    }
}

/// Returns the polls that returned the record to the group, in order.
pub(crate) fn deliveries<'m>(
    model: &'m Model<'_>,
    group: &str,
    record: &StoredRecord<'_>,
) -> &'m [EventId] {
    let entry = model.consumption.entry(group, record.partition, record.offset, Some(record.id));
    entry.map_or(&[], |entry| &entry.delivered)
}

fn last_delivery(model: &Model<'_>, group: &str, record: &StoredRecord<'_>) -> Option<EventId> {
    deliveries(model, group, record).last().copied()
}

/// True if the record was still ahead of the group when the cleaning removed it, so that the group would have received it
/// otherwise. A member that crashes with the record in hand has not passed it, if its successor starts before it.
fn was_cleaned_in_time(
    model: &Model<'_>,
    group: &str,
    record: &StoredRecord<'_>,
    cleaning: EventId,
) -> bool {
    let StoredRecord { partition, offset, .. } = *record;
    if let Some(share) = model.shares.get(group) {
        let starts = model.groups.get(group).and_then(|group| group.share_starts.get(partition));
        let last = share.locks_of(partition, offset).last();
        let is_settled = last.is_some_and(|lock| {
            lock.is_archived || lock.end.is_some_and(|(_, how)| !how.releases())
        });
        return !is_settled && starts.and_then(|starts| starts.at(cleaning)) <= Some(&offset);
    }
    let timeline = model.partitions.of_replica(partition, record.since);
    let entry = model.consumption.entry(group, partition, offset, Some(record.id));
    let is_done = entry
        .is_some_and(|entry| !entry.processed.is_empty() && model.completes(group, &entry.effects));
    if is_done || was_passed(model, group, record, cleaning) || was_skipped(model, group, record) {
        return false;
    }
    let delivered = deliveries(model, group, record);
    let positions = || model.positions_of_members(group, partition);
    let mut moves = positions().flat_map(|position| {
        let from = position.until(cleaning).len().saturating_sub(1);
        position.changes()[from..].windows(2)
    });
    let has_read_the_gap = moves.any(|pair| {
        let &[(_, Some(from)), (event, Some(to))] = pair else { return false };
        (from..to).contains(&offset)
            && timeline.existed_at(event)
            && !delivered.contains(&event)
            && !model.history.event(event).kind.polled().is_empty()
    });
    if has_read_the_gap || record.fate == Fate::Present {
        return has_read_the_gap;
    }
    let since = delivered.last().copied().unwrap_or(record.since);
    let starts = model.positions_in(group, partition, timeline);
    let rewind = starts.filter(|start| start.id > since && offset_of(start) <= Some(offset)).last();
    let is_past = |position: &Option<Offset>| *position > Some(offset);
    if rewind.is_none() && positions().any(|position| position.at(since).is_some_and(is_past)) {
        return false;
    }
    let waiting = rewind.map_or(since, |rewind| rewind.id).min(cleaning)..cleaning;
    let mut commits = model.commits_in(group, partition, timeline);
    !commits.any(|commit| commit.upto > offset && waiting.contains(&commit.event))
        && !positions()
            .flat_map(|position| position.during(waiting.clone()))
            .any(|(_, to)| is_past(to))
}

/// True if a simulated application has failed on the record, and has gone on without it.
fn was_skipped(model: &Model<'_>, group: &str, record: &StoredRecord<'_>) -> bool {
    let failure = model.failed.get(&(group, record.partition, record.offset)).copied();
    !model.history.setup.groups[group].has_user_code
        && failure > last_delivery(model, group, record)
        && overtaking(model, group, record).is_some()
}

/// Returns the event at which the member that last received a record took up a later one of the same assignment.
fn overtaking(model: &Model<'_>, group: &str, record: &StoredRecord<'_>) -> Option<EventId> {
    use ProgramEvent::{Processed, Processing};
    let poll = model.history.event(last_delivery(model, group, record)?);
    let ends_assignment = |event: &Event| {
        event.kind.is_stop()
            || (offset_of(event).is_some() && event.kind.partition() == Some(record.partition))
    };
    let mut later =
        model.events_on(&poll.node, poll.id..).take_while(|event| !ends_assignment(event));
    let overtaking = later.find(|event| {
        matches!(event.kind.program(), Some(Processing { partition, offset, .. } | Processed { partition, offset, .. })
            if partition == record.partition && *offset > record.offset)
    });
    overtaking.map(|event| event.id)
}

/// Returns a record that compaction seems to excuse, although its member had gone on to a later one. The member may have skipped
/// it, or may still have had it in a worker or a buffer. Only a second delivery would have shown which. There is no such doubt
/// if a simulated application has finished the record: its effects did not last, as after an abort, and no commit has passed it.
/// Kafka resumes a group at its committed offset, so only the cleaning kept the record from being delivered again.
pub(crate) fn overtaken<'a>(
    model: &'a Model<'a>,
    group: &str,
    excluded: &[Exclusion],
) -> Option<Place<'a>> {
    use Exemption::{SupersededByCompaction, TombstoneExpired};
    let cleaned = excluded.iter().filter(|exclusion| {
        matches!(exclusion.exemption, SupersededByCompaction | TombstoneExpired)
    });
    let is_finished = |record: &StoredRecord<'_>| {
        let entry =
            model.consumption.entry(group, record.partition, record.offset, Some(record.id));
        !model.history.setup.groups[group].has_user_code
            && entry.is_some_and(|entry| entry.processed.last() > entry.delivered.last())
    };
    cleaned
        .flat_map(|exclusion| &exclusion.record)
        .flat_map(|id| model.stored.copies(id))
        .find(|record| overtaking(model, group, record).is_some() && !is_finished(record))
        .map(StoredRecord::place)
}

/// True if the group has processed an earlier record with the same key, whose value it must now delete.
fn has_old_value(model: &Model<'_>, group: &str, tombstone: &StoredRecord<'_>) -> bool {
    let logs = model.stored.logs(tombstone.partition).iter();
    let earlier = logs.flat_map(|log| log.between(Offset(0), tombstone.offset));
    earlier.filter(|old| old.key == tombstone.key && !old.is_tombstone).any(|old| {
        let entry = model.consumption.entry(group, old.partition, old.offset, Some(old.id));
        entry.is_some_and(|entry| !entry.processed.is_empty())
    })
}

/// Returns the records that a group must process, by producer and number.
pub fn required_records<'a>(
    model: &'a Model<'a>,
    group: &'a str,
) -> impl Iterator<Item = (&'a str, u64)> {
    let ids = records(model, group).flatten().map(|required| required.acked.record);
    ids.map(|id| (&*id.producer, id.number))
}
