//! Checks that each poll returns the records at the consumer's position, and only those that the consumer may see.

use retrial_history::{
    ClientEvent, Delivery, Event, EventId, LoggedRecord, NodeName, OUT_OF_RANGE, PositionReason,
    ReplicaChange, TransactionOutcome,
};
use retrial_model::{Model, may_remove};
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use super::copies::is_missing_on_some_replica;
use super::violation::{ProtocolViolations, is_real};
use super::watermarks::Watermarks;
use crate::violation::{Violation, at};

struct Reads<'i, 'a> {
    model: &'i Model<'a>,
    marks: Watermarks<'a>,
    /// The last offset-out-of-range error of each consumer.
    out_of_range: SortedMap<&'a NodeName, EventId>,
    /// The events at which a consumer set a position above the high watermark.
    too_far: SortedSet<EventId>,
    /// The brokers that believe they are leaders.
    leaders: SortedSet<(&'a TopicPartition, &'a NodeName)>,
    /// The first offset of each transaction in the final logs, and that of its marker. Ascending.
    transactions: SortedMap<&'a TopicPartition, Vec<(Offset, Offset)>>,
}

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    let mut reads = Reads {
        model,
        marks: Watermarks::default(),
        out_of_range: SortedMap::new(),
        too_far: SortedSet::new(),
        leaders: SortedSet::new(),
        transactions: model.logs.keys().map(|it| (*it, transactions(model, it))).collect(),
    };
    for event in &model.history.events {
        reads.marks.apply(event);
        reads.follow_leaders(event);
        // The wire does not show a real consumer's position, nor which records it drops.
        if let Some(group) = model.group_of(&event.node).filter(|it| !is_real(model, it)) {
            reads.apply(event, group, violations);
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
    let mut marks = Watermarks::default();
    model.history.events.iter().find_map(|event| {
        marks.apply(event);
        let records = event.kind.polled();
        records.first().filter(|_| model.group_of(&event.node) == Some(group))?;
        records.iter().find_map(|record| uncommitted(&marks, event, group, record))
    })
}

fn uncommitted(
    marks: &Watermarks<'_>,
    poll: &Event,
    group: &str,
    record: &Delivery,
) -> Option<Violation> {
    let watermark = marks.uncommitted_at(&record.partition, record.offset)?;
    let place = at(&record.partition, record.offset);
    let what = format!("{group} got {place}, which is above the high watermark");
    let violation = Violation::new("uncommitted-read", what, Cause::ReadAboveHighWatermark);
    Some(
        violation
            .with([watermark])
            .because(poll.id, format!("{} got {place}", poll.node))
            .of([place]),
    )
}

impl<'a> Reads<'_, 'a> {
    fn follow_leaders(&mut self, event: &'a Event) {
        match event.kind.replica() {
            Some((partition, ReplicaChange::Leads { .. })) => {
                _ = self.leaders.insert((partition, &event.node))
            }
            Some((partition, ReplicaChange::Follows { .. })) => {
                _ = self.leaders.remove(&(partition, &event.node))
            }
            None if event.kind.is_stop() => self.leaders.retain(|(_, node)| **node != event.node),
            _ => {}
        }
    }

    fn apply(&mut self, event: &'a Event, group: &str, violations: &mut ProtocolViolations) {
        if event.kind.is_error(OUT_OF_RANGE) {
            self.out_of_range.insert(&event.node, event.id);
        }
        if let Some(violation) = self.false_reset(event) {
            // A deposed leader lacks the latest records, and a position from `seek()` has no leader epoch that would
            // reveal this.
            let leaders = self
                .leaders
                .iter()
                .filter(|(led, _)| **led == violation.records[0].partition)
                .count();
            violations.add(Some(group), violation).exempt_if(leaders > 1, Exemption::DeposedLeader);
        }
        if let Some(ClientEvent::PositionSet { partition, offset, .. }) = event.kind.client()
            && self.marks.of(partition).is_none_or(|(shown, _)| shown < *offset)
        {
            self.too_far.insert(event.id);
        }
        let setup = &self.model.history.setup.groups[group];
        let mut cursors = SortedMap::new();
        for record in event.kind.polled() {
            let Delivery { partition, offset, .. } = record;
            let position = cursors.insert(partition, (*offset + 1, event.id));
            let position =
                position.or_else(|| self.model.position(&event.node, partition, event.id));
            // `committed_only` reports a record above the high watermark.
            if self.marks.uncommitted_at(partition, *offset).is_some()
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
        let (shown, _) = self.marks.of(partition)?;
        let all = self.transactions.get(partition)?;
        let before = &all[..all.partition_point(|(first, _)| first <= offset)];
        let (first, marker) = before.iter().find(|(_, marker)| *marker >= shown)?;
        let place = at(partition, *offset);
        let what =
            format!("{} got {place} while the transaction from offset {first} was open", poll.node);
        let violation = Violation::new("uncommitted-read", &*what, Cause::ReadPastOpenTransaction);
        Some(
            violation
                .with(self.marks.uncommitted_at(partition, *marker))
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
            passed.find(|it| self.is_required(group, partition, it))?.offset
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

    /// True if the record must be on every replica. Replicas compact independently.
    fn is_required(&self, group: &str, partition: &TopicPartition, record: &LoggedRecord) -> bool {
        let acked = record.id.as_ref().and_then(|id| self.model.ack_of(id));
        self.model.may_read(group, partition, record.offset)
            && acked.is_some_and(|acked| !may_remove(self.model, &acked))
    }

    /// Checks that a consumer resets its position only if that is out of range.
    fn false_reset(&self, event: &'a Event) -> Option<Violation> {
        let ClientEvent::PositionSet { partition, offset, why } = event.kind.client()? else {
            return None;
        };
        let node = &event.node;
        let (cursor, since) = self.model.position(node, partition, event.id)?;
        let is_out_of_range = why.is_reset() && self.out_of_range.get(node) > Some(&since);
        let start = self.model.partitions.at(partition, event.id).start_at(event.id);
        let (shown, _) = self.marks.of(partition)?;
        // A consumer fetches the committed offset only if it has no position.
        let is_requested = matches!(why, PositionReason::LogTruncated | PositionReason::Committed);
        let is_false = (is_out_of_range || is_requested)
            && (start..=shown).contains(&cursor)
            && *offset != cursor
            && !self.too_far.contains(&since)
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
