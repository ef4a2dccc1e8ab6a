//! Checks that each poll returns the records at the consumer's position, and only those that the consumer may see.

use retrial_history::{
    ClientEvent, Delivery, Event, EventId, LoggedRecord, OUT_OF_RANGE, PositionReason,
    TransactionOutcome,
};
use retrial_model::{Acked, Model, Role};
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::copies::is_missing_on_some_replica;
use super::violation::{ProtocolViolations, is_real};
use crate::violation::{Evidence, Violation, at};

struct Reads<'i, 'a> {
    model: &'i Model<'a>,
    /// The first offset of each transaction in the final logs, and that of its marker. Ascending.
    transactions: SortedMap<&'a TopicPartition, Vec<(Offset, Offset)>>,
}

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    let transactions = model.logs.keys().map(|it| (*it, transactions(model, it))).collect();
    let reads = Reads { model, transactions };
    // The wire does not show a real consumer's position, nor which records it drops.
    for group in model.history.setup.groups.keys().filter(|it| !is_real(model, it)) {
        model.group(group).polls.iter().for_each(|poll| reads.of_poll(poll, group, violations));
    }
    for ((group, partition), positions) in
        model.positions.iter().filter(|it| !is_real(model, it.0.0))
    {
        for event in positions {
            let Some(violation) = reads.false_reset(event) else { continue };
            // A deposed leader lacks the latest records, and a position from `seek()` has no leader epoch that would
            // reveal this.
            let roles = model.roles.all(partition).filter_map(|it| it.at(event.id));
            let leaders = roles.filter(|it| matches!(it, Role::Leader { .. })).count();
            violations.add(Some(group), violation).exempt_if(leaders > 1, Exemption::DeposedLeader);
        }
    }
}

fn transactions(model: &Model<'_>, partition: &TopicPartition) -> Vec<(Offset, Offset)> {
    let mut open = SortedMap::new();
    let mut all = Vec::new();
    for (batch, _) in model.transaction_outcomes.batches(partition) {
        match batch.marker {
            None => drop(open.entry(batch.producer_id).or_insert(batch.base)),
            Some(_) => all.extend(open.remove(&batch.producer_id).map(|first| (first, batch.base))),
        }
    }
    all.sort_unstable();
    all
}

/// Checks that no fetch returns a record before some broker has exposed it as committed.
pub(super) fn committed_only(model: &Model<'_>, violations: &mut ProtocolViolations) {
    for group in model.history.setup.groups.keys() {
        let polls = model.group(group).polls.iter();
        violations.examined += polls.map(|poll| poll.kind.polled().len() as u64).sum::<u64>();
        if let Some(violation) = above_high_watermark(model, group) {
            violations.add(Some(group), violation);
        }
    }
}

/// Returns the first record that the group received before any broker had exposed it as committed. Such a record is
/// rarely lost afterwards, so the final logs hardly ever show this.
pub fn above_high_watermark(model: &Model<'_>, group: &str) -> Option<Violation> {
    // The high watermarks of Apache Kafka show only in some of its responses.
    if model.history.setup.apache_kafka {
        return None;
    }
    let mut received = model
        .group(group)
        .polls
        .iter()
        .flat_map(|poll| poll.kind.polled().iter().map(move |it| (poll, it)));
    received.find_map(|(poll, record)| {
        let watermark = uncommitted(model, &record.partition, record.offset, poll.id)?;
        let place = at(&record.partition, record.offset);
        let what = format!("{group} got {place}, which is above the high watermark");
        let violation = Violation::new("uncommitted-read", what, Cause::ReadAboveHighWatermark);
        Some(
            violation
                .with([watermark])
                .because(poll.id, format!("{} got {place}", poll.node))
                .of([place]),
        )
    })
}

/// Returns the high watermark as evidence, if the record at this offset is not committed at the event.
pub(super) fn uncommitted(
    model: &Model<'_>,
    partition: &TopicPartition,
    offset: Offset,
    event: EventId,
) -> Option<Evidence> {
    let (shown, since) = model.partitions.high_watermark(partition, event)?;
    (shown <= offset)
        .then(|| Evidence::new(since, format!("the high watermark of {partition} is {shown}")))
}

impl<'a> Reads<'_, 'a> {
    fn of_poll(&self, event: &'a Event, group: &str, violations: &mut ProtocolViolations) {
        let setup = &self.model.history.setup.groups[group];
        let mut cursors = SortedMap::new();
        for record in event.kind.polled() {
            let Delivery { partition, offset, .. } = record;
            let position = cursors.insert(partition, (*offset + 1, event.id));
            let position =
                position.or_else(|| self.model.position(&event.node, partition, event.id));
            // `committed_only` reports a record above the high watermark.
            if uncommitted(self.model, partition, *offset, event.id).is_some()
                || !self.matches_final_log(partition, event.id)
            {
                continue;
            }
            let mut found = None;
            if setup.read_committed {
                found = self.not_stable(event, record).or_else(|| self.aborted(event, record));
            }
            // A share group has no position.
            if let Some(position) = position.filter(|_| setup.delivery_limit.is_none()) {
                found = found.or_else(|| self.misplaced(event, group, record, position));
            }
            if let Some(violation) = found {
                violations.add(Some(group), violation);
            }
        }
    }

    /// True if the partition's committed records at this event are those of its final log, apart from deletions.
    fn matches_final_log(&self, partition: &TopicPartition, event: EventId) -> bool {
        let timelines = &self.model.partitions;
        let timeline = timelines.at(partition, event);
        !timeline.is_deleted() && !timelines.is_recreated(partition, timeline)
    }

    /// Checks that each transaction that began before the record has a committed marker.
    fn not_stable(&self, poll: &Event, record: &Delivery) -> Option<Violation> {
        let Delivery { partition, offset, .. } = record;
        let (shown, _) = self.model.partitions.high_watermark(partition, poll.id)?;
        let all = self.transactions.get(partition)?;
        let before = &all[..all.partition_point(|(first, _)| first <= offset)];
        let (first, marker) = before.iter().find(|(_, marker)| *marker >= shown)?;
        let place = at(partition, *offset);
        let what =
            format!("{} got {place} while the transaction from offset {first} was open", poll.node);
        let violation = Violation::new("uncommitted-read", &*what, Cause::ReadPastOpenTransaction);
        Some(
            violation
                .with(uncommitted(self.model, partition, *marker, poll.id))
                .because(poll.id, what)
                .of([place]),
        )
    }

    fn aborted(&self, poll: &Event, record: &Delivery) -> Option<Violation> {
        let outcome = self.model.transaction_outcomes.of_record(&record.partition, record.offset);
        outcome.filter(|outcome| *outcome == TransactionOutcome::Aborted)?;
        let place = at(&record.partition, record.offset);
        let what = format!("{} got {place}, whose transaction is aborted", poll.node);
        let violation = Violation::new("aborted-read", &*what, Cause::AbortNotSkipped);
        Some(violation.because(poll.id, what).of([place]))
    }

    /// Checks that the record is the first one at or after the consumer's position.
    fn misplaced(
        &self,
        poll: &Event,
        group: &str,
        record: &Delivery,
        (cursor, since): (Offset, EventId),
    ) -> Option<Violation> {
        let Delivery { partition, offset, .. } = record;
        if *offset == cursor {
            return None;
        }
        let mut passed = self.model.logs.get(partition)?.between(cursor, *offset).iter();
        let wrong = if *offset < cursor {
            *offset
        } else {
            passed.find(|it| self.is_required(group, it, poll.id))?.offset
        };
        let node = &poll.node;
        let what = format!("{node} was at {}, and got offset {offset} next", at(partition, cursor));
        let is_gone =
            *offset > cursor && is_missing_on_some_replica(self.model, partition, wrong, poll.id);
        let cause = if is_gone { Cause::RemovedByCompaction } else { Cause::WrongRecordsPolled };
        let violation = Violation::new("misplaced-poll", what, cause)
            .because(since, format!("{node} was at {}", at(partition, cursor)))
            .because(poll.id, format!("{node} received offset {offset}"));
        Some(violation.of([at(partition, wrong)]))
    }

    /// True if the record had to be on every replica at the poll. Replicas compact independently.
    fn is_required(&self, group: &str, record: &LoggedRecord, poll: EventId) -> bool {
        let LoggedRecord { partition, offset, .. } = record;
        let acked = record.id.as_ref().and_then(|id| self.model.ack_of(id));
        self.model.may_read(group, partition, *offset)
            && acked.is_some_and(|acked| {
                let copy = Acked { partition, offset: *offset, ..acked };
                self.model.cleaning_of(&copy).is_none_or(|cleaning| cleaning > poll)
            })
    }

    /// Checks that a consumer resets its position only if that is out of range.
    fn false_reset(&self, event: &'a Event) -> Option<Violation> {
        let ClientEvent::PositionSet { partition, offset, why } = event.kind.client()? else {
            return None;
        };
        let node = &event.node;
        let (cursor, since) = self.model.position(node, partition, event.id)?;
        let partitions = &self.model.partitions;
        let is_out_of_range = why.is_reset()
            && self.model.events_on(node, since..event.id).any(|it| it.kind.is_error(OUT_OF_RANGE));
        let start = partitions.at(partition, event.id).start_at(event.id);
        let (shown, _) = partitions.high_watermark(partition, event.id)?;
        let was_set_too_far = self.model.history.event(since).kind.client().is_some()
            && partitions.high_watermark(partition, since).is_none_or(|(then, _)| then < cursor);
        // A consumer fetches the committed offset only if it has no position.
        let is_requested = matches!(why, PositionReason::LogTruncated | PositionReason::Committed);
        let is_false = (is_out_of_range || is_requested)
            && (start..=shown).contains(&cursor)
            && *offset != cursor
            && !was_set_too_far
            && self.matches_final_log(partition, event.id);
        is_false.then(|| {
            let place = at(partition, cursor);
            let what = format!("{node} reset its position {place}, which is in the log");
            Violation::new("false-reset", what, Cause::SpuriousReset)
                .because(since, format!("{node} was at {place}"))
                .because(event.id, format!("{node} went to offset {offset} ({why})"))
                .of([place])
        })
    }
}
