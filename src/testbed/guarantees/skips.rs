//! The guarantee that a group skips no record.
//!
//! An offset does not identify a record: after a truncation, or in a recreated topic, another record gets it. So a
//! position is compared only with the log in which the member reached it.

use std::cell::LazyCell;

use retrial_history::{ClientEvent, Delivery, Event, EventId, PositionReason, TransactionOutcome};
use retrial_model::{END, Model, StoredRecord};
use retrial_plan::Exemption;
use retrial_types::{Offset, TopicPartition};
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::anomalies::{Required, Skipped, StartedPast, StayedPast};
use crate::check::{Check, Exclusion};
use crate::reads::{reads, stored};
use crate::required::{self, is_in_log_of};

/// `no-skip`: the group skips no record.
///
/// *Examines* every delivered record for a preceding gap in which the log then had readable records. It also examines every
/// record that the group never received, and that is [required](required::records) or reached the log without an
/// acknowledgement. A member has skipped it if it received a later record of the same log, or was past it and did not go
/// back in time.
///
/// *Excludes* `application-seek`, the records that are not required, and `lost-by-kafka` unless a member had skipped the record
/// before the loss.
///
/// *Does not check* records that the group has not reached: `processed-at-least-once` does.
pub(crate) fn no_skip<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    let mut check = Check::of_logs(model);
    let mut skipped = Vec::new();
    let mut in_gaps = HashSet::default();
    for (poll, record, position) in reads(model, group) {
        check.checked += 1;
        let Some(position) = position.filter(|(next, _)| *next < record.offset) else { continue };
        let gap = gap(model, group, poll, record, position);
        in_gaps.extend(gap.iter().map(|missed| (missed.place(), missed.id)));
        let offsets = gap.iter().map(|missed| missed.offset).collect();
        skipped.extend((!gap.is_empty()).then_some(Skipped { poll, record, position, offsets }));
    }
    let received: LazyCell<HashSet<_>, _> =
        LazyCell::new(|| model.delivered_to(group).map(|(.., id)| id).collect());
    let (mut started_past, mut stayed_past) = (Vec::new(), Vec::new());
    let mut all_runs = HashMap::default();
    for record in required::with_unconfirmed(model, group, |_| true) {
        let record = match record {
            Ok(record) => record,
            Err(exclusion) => {
                let is_used = exclusion.record.as_ref().is_none_or(|id| !received.contains(id));
                check.excluded.extend(is_used.then_some(exclusion));
                continue;
            }
        };
        let StoredRecord { id, partition, offset, fate, .. } = *record.stored;
        if model.consumption.entry(group, partition, offset, Some(id)).is_some()
            || in_gaps.contains(&((partition, offset), id))
        {
            continue;
        }
        let runs = all_runs.entry(partition).or_insert_with(|| runs(model, group, partition));
        // Kafka has aborted it, although its producer's commit succeeded.
        let is_hidden = record.stored.outcome == Some(TransactionOutcome::Aborted)
            && model.reads_committed(group);
        let abort = is_hidden.then_some(record.acked.event);
        let first = runs.iter().filter_map(|run| run.skip_of(model, record)).min();
        let Some(first) = first.filter(|_| abort.is_none()) else {
            let cleaning = record.stored.compaction;
            check.excluded.extend(
                cleaning.map(|cleaning| Exclusion::of(id, cleaning.reason, cleaning.event)),
            );
            let loss = fate.loss().or(abort);
            check.excluded.extend(loss.map(|loss| Exclusion::of(id, Exemption::LostByKafka, loss)));
            continue;
        };
        let position = model.history.event(first);
        match start_reason(model, record.stored, position) {
            Some(PositionReason::Seek) => {
                check.exclude(Exclusion::of(id, Exemption::ApplicationSeek, first))
            }
            Some(_) => started_past.push(StartedPast { record, position }),
            None => stayed_past.push(StayedPast { record, position }),
        }
    }
    started_past.sort_by_key(|skip| skip.record.acked.offset);
    stayed_past.sort_by_key(|skip| skip.record.acked.offset);
    check.with(started_past).with(stayed_past).with(skipped)
}

/// Returns the readable records that a log had between a position and the next delivered record, if both are of that log.
fn gap<'a>(
    model: &'a Model<'a>,
    group: &str,
    poll: &Event,
    read: &Delivery,
    (next, since): (Offset, EventId),
) -> Vec<&'a StoredRecord<'a>> {
    let logs = model.stored.logs(&read.partition).iter();
    let between = logs.flat_map(|log| log.between(next, read.offset));
    let readable = between.filter(|record| {
        let removals = [record.fate.removal(), record.compaction.map(|cleaning| cleaning.event)];
        precedes(model, record, poll, read)
            && is_in_log_of(model, record, since)
            && removals.into_iter().flatten().all(|removal| removal > poll.id)
            && (record.is_visible() || !model.reads_committed(group))
    });
    readable.collect()
}

/// True if the log from which a record was delivered had this one before it.
fn precedes(model: &Model<'_>, record: &StoredRecord<'_>, poll: &Event, read: &Delivery) -> bool {
    // A record without an id is taken to be from the log as it was at the poll.
    let was_there =
        || record.since < poll.id && record.fate.removal().is_none_or(|removal| removal > poll.id);
    read.partition == *record.partition
        && read.offset > record.offset
        && stored(model, poll, read).map_or_else(was_there, |later| later.shares_branch(record))
}

/// Returns why a position was set, if the event set one in the log that has the record.
fn start_reason(
    model: &Model<'_>,
    record: &StoredRecord<'_>,
    event: &Event,
) -> Option<PositionReason> {
    let ClientEvent::PositionSet { why, .. } = event.kind.client()? else { return None };
    is_in_log_of(model, record, event.id).then_some(*why)
}

/// Successive positions of one member in one partition that do not decrease.
struct Run<'a> {
    positions: &'a [(EventId, Option<Offset>)],
    /// The change that ended it: to a lower position, or to none.
    end: Option<(EventId, Option<Offset>)>,
}

fn runs<'a>(model: &'a Model<'a>, group: &str, partition: &TopicPartition) -> Vec<Run<'a>> {
    let mut runs = Vec::new();
    for timeline in model.positions_of_members(group, partition) {
        let mut chunks = timeline.changes().chunk_by(|(_, from), (_, to)| from <= to).peekable();
        while let Some(positions) = chunks.next() {
            runs.push(Run { positions, end: chunks.peek().map(|next| next[0]) });
        }
    }
    runs
}

impl Run<'_> {
    /// Returns the first event that shows that the member skipped a record which the group never received.
    fn skip_of<'a>(&self, model: &'a Model<'a>, required: Required<'_>) -> Option<EventId> {
        let record @ &StoredRecord { offset, since, fate, .. } = required.stored;
        let first = self.positions.partition_point(|(_, next)| *next <= Some(offset));
        // Starting past a deleted record skips it, but nobody can skip a record that Kafka has lost.
        let loss = fate.loss().unwrap_or(END);
        let events = self.positions[first..].iter().map(|(event, _)| model.history.event(*event));
        let past = events.filter(|event| event.id < loss && since < loss);
        let removal = required.deleted().unwrap_or(loss);
        let reads_on = |poll: &Event| {
            let mut reads = poll.kind.polled().iter();
            // A fetch may pass a tombstone that compaction has removed.
            poll.id < removal && reads.any(|read| precedes(model, record, poll, read))
        };
        let (end, next) = self.end.unwrap_or((END, None));
        let goes_back = next.is_some_and(|next| next <= offset) && end < removal;
        if goes_back && !past.clone().any(reads_on) {
            return None;
        }
        // Until a member notices a truncation, it is past records that the next election may lose again.
        let stays = end > since && model.missing_final_state().is_none() && !record.is_lost();
        past.clone()
            .find(|event| start_reason(model, record, event).is_some() || reads_on(event))
            .or_else(|| past.clone().rfind(|event| stays && event.id < removal))
            .map(|event| event.id)
    }
}
