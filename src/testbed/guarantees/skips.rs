//! The guarantee that a group skips no record.
//!
//! An offset does not identify a record: after a truncation, or in a recreated topic, another record gets it. So a
//! position is compared only with the log in which the member reached it.

use retrial_history::{ClientEvent, Delivery, Event, EventId, PositionReason};
use retrial_model::{Acked, Model};
use retrial_plan::Exemption;
use retrial_types::{Offset, TopicPartition};
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::anomalies::{Required, Skipped, StartedPast, StayedPast, Survival};
use crate::{check::Check, reads::reads, required};

/// `no-skip`: the group skips no record.
///
/// *Examines* every delivered record for a preceding gap in which the log has readable records. It also examines every
/// record that the group never received, and that is [required](required::records) or is in the log without an
/// acknowledgement. A member has skipped it if it started past it and did not go back, received a later record of the
/// same log, or is still past it at the end.
///
/// *Excludes* `application-seek`.
///
/// *Does not check* records that Kafka lost, or those that the group has not reached: `processed-at-least-once` does.
pub(crate) fn no_skip<'a>(model: &'a Model<'a>, group: &'a str) -> Check<'a> {
    Check::at_end(model, || {
        let mut check = Check::default();
        let mut skipped = Vec::new();
        let mut in_gaps = HashSet::default();
        for (poll, record, position) in reads(model, group) {
            check.checked += 1;
            let Some(position) = position.filter(|(next, _)| *next < record.offset) else {
                continue;
            };
            let offsets = gap(model, group, poll, record, position);
            in_gaps.extend(offsets.iter().map(|offset| (&record.partition, *offset)));
            skipped.extend((!offsets.is_empty()).then_some(Skipped {
                poll,
                record,
                position,
                offsets,
            }));
        }
        let (mut started_past, mut stayed_past) = (Vec::new(), Vec::new());
        let mut all_runs = HashMap::default();
        for record in required::with_unconfirmed(model, group, |_| true).flatten() {
            let Acked { partition, offset, record: id, .. } = *record.acked;
            if record.survival == Survival::Lost
                || model.consumption.entry(group, partition, offset, Some(id)).is_some()
                || in_gaps.contains(&(partition, offset))
            {
                continue;
            }
            let runs = all_runs.entry(partition).or_insert_with(|| runs(model, group, partition));
            let Some(first) = runs.iter().filter_map(|run| run.skip_of(model, record)).min() else {
                continue;
            };
            let position = model.history.event(first);
            match start_reason(model, record.acked, position) {
                Some(PositionReason::Seek) => check.exclude(Exemption::ApplicationSeek),
                Some(_) => started_past.push(StartedPast { record, position }),
                None => stayed_past.push(StayedPast { record, position }),
            }
        }
        started_past.sort_by_key(|skip| skip.record.acked.offset);
        stayed_past.sort_by_key(|skip| skip.record.acked.offset);
        check.with(started_past).with(stayed_past).with(skipped)
    })
}

/// Returns the readable offsets of the final log between a position and the next delivered record, if both are in that
/// log.
fn gap(
    model: &Model<'_>,
    group: &str,
    poll: &Event,
    record: &Delivery,
    (next, since): (Offset, EventId),
) -> Vec<Offset> {
    let partition = &record.partition;
    let timeline = model.partitions.last(partition);
    let log = model.logs.get(partition).filter(|log| is_from_log(model, poll, record, log.event));
    let between = log.into_iter().flat_map(|log| log.between(next, record.offset));
    between
        .map(|logged| logged.offset)
        .filter(|&offset| {
            timeline.is_current(offset, since) && model.may_read(group, partition, offset)
        })
        .collect()
}

/// True if a delivered record is of the topic that existed at `event`, and no truncation has removed it.
fn is_from_log(model: &Model<'_>, poll: &Event, delivery: &Delivery, event: EventId) -> bool {
    let Delivery { partition, offset, record, .. } = delivery;
    let since = record.as_ref().map_or(poll.id, |record| model.present_since(record, poll.id));
    let created = |event| model.partitions.at(partition, event).created();
    created(since) == created(event)
        && record.as_ref().is_none_or(|record| {
            !model.is_truncated(&Acked { record, partition, offset: *offset, event: since })
        })
}

/// Returns why a position was set, if the event set one in the log that has the record.
fn start_reason(model: &Model<'_>, record: &Acked<'_>, event: &Event) -> Option<PositionReason> {
    let ClientEvent::PositionSet { why, .. } = event.kind.client()? else { return None };
    let timeline = model.partitions.at(record.partition, record.event);
    timeline.is_current(record.offset, event.id).then_some(*why)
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
    fn skip_of(&self, model: &Model<'_>, record: Required<'_>) -> Option<EventId> {
        let Acked { partition, offset, event: acked, .. } = *record.acked;
        let first = self.positions.partition_point(|(_, next)| *next <= Some(offset));
        let past = || self.positions[first..].iter().map(|(event, _)| model.history.event(*event));
        // A fetch may pass a tombstone that compaction has removed.
        let is_undeleted =
            |event: &Event| record.deleted().is_none_or(|deleted| event.id < deleted);
        let reads_on = |poll: &Event| {
            is_undeleted(poll)
                && poll.kind.polled().iter().any(|later| {
                    later.partition == *partition
                        && later.offset > offset
                        && is_from_log(model, poll, later, acked)
                })
        };
        let goes_back = matches!(self.end, Some((_, Some(next))) if next <= offset);
        if goes_back && !past().any(reads_on) {
            return None;
        }
        let stays = self.end.is_none_or(|(end, _)| end > model.read_back)
            && !model.partitions.at(partition, acked).is_deleted();
        past()
            .find(|event| start_reason(model, record.acked, event).is_some() || reads_on(event))
            .or_else(|| past().next_back().filter(|last| stays && is_undeleted(last)))
            .map(|event| event.id)
    }
}
