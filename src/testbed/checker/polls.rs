//! Checks that the offsets of each consumer rise, and that it passes over no record.

use retrial_history::{
    ClientEvent, Delivery, Event, EventId, MachineEvent, NodeName, PositionReason, ProgramEvent,
};
use retrial_plan::{Cause, RecordAt};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use super::causes::{shown, why_begun_behind};
use super::index::{Acked, Index};
use super::owed;
use super::verdict::{Breaches, Verdict, Violation, at, ranges};

/// The lowest offset that each consumer may read next in each of its partitions, and since when.
#[derive(Default)]
pub(super) struct Cursors<'a>(SortedMap<(&'a NodeName, &'a TopicPartition), (Offset, EventId)>);

impl<'a> Cursors<'a> {
    /// Records events that set or end positions.
    pub(super) fn follow(&mut self, event: &'a Event) {
        match event.kind.client() {
            Some(ClientEvent::PositionSet { partition, offset, .. }) => {
                self.0.insert((&event.node, partition), (*offset, event.id));
            }
            Some(ClientEvent::Revoked { partitions } | ClientEvent::Lost { partitions }) => {
                for partition in partitions {
                    self.0.remove(&(&event.node, partition));
                }
            }
            _ => {}
        }
        if let Some(MachineEvent::Stopped { .. }) = event.kind.machine() {
            self.0.retain(|(node, _), _| *node != &event.node);
        }
    }

    /// Moves the consumer behind a record of this poll. Returns where it was, and since when.
    pub(super) fn advance(
        &mut self,
        poll: &'a Event,
        record: &'a Delivery,
    ) -> Option<(Offset, EventId)> {
        self.0.insert((&poll.node, &record.partition), (record.offset + 1, poll.id))
    }
}

/// Checks that the offsets a consumer receives rise between assignments and seeks.
pub(super) fn rise(index: &Index<'_>, group: &str) -> Verdict {
    walk(index, group, |cursor, partition, offset, event, since| {
        (offset < cursor).then(|| {
            let node = &event.node;
            let what = format!("{node} received {partition}@{offset} after {}", cursor + -1);
            Violation::new("nonmonotonic-poll", what, Cause::Unexplained)
                .of([at(partition, offset)])
                .because(since, format!("{node} was at {partition}@{cursor}"))
                .because(event.id, format!("{node} received offset {offset}"))
        })
    })
}

/// Checks that a group passes over no record, by a gap in a consumer's reading or by a reset to the end. A seek is the
/// application's own choice.
pub(super) fn none_skipped(index: &Index<'_>, group: &str) -> Verdict {
    let gaps = walk(index, group, |cursor, partition, offset, event, since| {
        let log = index.logs.get(partition)?;
        let passed = log.between(cursor, offset).iter().map(|record| record.offset);
        let passed: Vec<_> =
            passed.filter(|passed| index.may_read(group, partition, *passed)).collect();
        (offset > cursor && !passed.is_empty()).then(|| {
            let node = &event.node;
            let offsets = ranges(passed.iter().map(|offset| offset.0));
            let what = format!("{node} skipped {partition}@{offsets}");
            Violation::new("poll-skip", what, Cause::Unexplained)
                .of(passed.iter().map(|offset| at(partition, *offset)))
                .because(since, format!("{node} was at {partition}@{cursor}"))
                .because(event.id, format!("{node} received offset {offset} next"))
        })
    });
    let told: SortedSet<RecordAt> = match &gaps {
        Verdict::Violated { violations } => {
            violations.iter().flat_map(|violation| &violation.records).cloned().collect()
        }
        _ => SortedSet::new(),
    };
    let passed = never_given(index, group, &told);
    if passed.is_empty() {
        return gaps;
    }
    Verdict::Violated { violations: passed }.and(gaps)
}

/// Returns records that are owed to the group and that it never received, although a member began behind them. Records
/// that a seek passed are the application's own choice.
fn never_given(index: &Index<'_>, group: &str, told: &SortedSet<RecordAt>) -> Vec<Violation> {
    let mut breaches = Breaches::new();
    for owed in owed::to_group(index, group) {
        let Acked { partition, offset, record, event: acked } = *owed.acked;
        let here = at(partition, offset);
        if index.ledgers.entry(group, partition, offset, Some(record)).is_some()
            || told.contains(&here)
        {
            continue;
        }
        let incarnation = index.incarnations.at(partition, acked);
        let mut positions = index.positions_in(group, partition, incarnation).filter_map(place_of);
        let Some((event, start, why)) = positions.find(|(_, start, _)| *start > offset) else {
            continue;
        };
        if why == PositionReason::Seek {
            continue;
        }
        let cause = why_begun_behind(index, group, owed, (event, start, why));
        let place = here.clone();
        breaches.add((partition, event.id, cause), place, || {
            let turn = match cause {
                Cause::DeletedBeforeRead => owed.deleted,
                Cause::TopicDeleted => Some(incarnation.created()),
                _ => None,
            };
            let turn = turn.map(|id| shown(index, index.history.event(id)));
            passed_over(group, here, cause, event, acked).with(turn)
        });
    }
    breaches.into_violations()
}

fn place_of(event: &Event) -> Option<(&Event, Offset, PositionReason)> {
    match event.kind.client() {
        Some(ClientEvent::PositionSet { offset, why, .. }) => Some((event, *offset, *why)),
        _ => None,
    }
}

fn passed_over(
    group: &str,
    record: RecordAt,
    cause: Cause,
    event: &Event,
    acked: EventId,
) -> Violation {
    let place = place_of(event).map(|(_, offset, why)| format!(" at offset {offset} ({why})"));
    let says = format!("{} started {}{}", event.node, record.partition, place.unwrap_or_default());
    Violation::new("poll-skip", format!("{group} skipped {record}"), cause)
        .because(acked, format!("{record} was acknowledged"))
        .because(event.id, says)
        .of([record])
}

/// Passes every delivery to `judge`, with its consumer's position.
fn walk<'a>(
    index: &'a Index<'a>,
    group: &str,
    judge: impl Fn(Offset, &'a TopicPartition, Offset, &'a Event, EventId) -> Option<Violation>,
) -> Verdict {
    let mut examined = 0;
    let mut violations = Vec::new();
    let mut cursors = Cursors::default();
    for event in &index.history.events {
        cursors.follow(event);
        let Some(ProgramEvent::Polled { records }) = event.kind.program() else { continue };
        if index.group_of(&event.node) != Some(group) {
            continue;
        }
        for record in records {
            examined += 1;
            if let Some((cursor, since)) = cursors.advance(event, record) {
                violations.extend(judge(cursor, &record.partition, record.offset, event, since));
            }
        }
    }
    Verdict::of(index, examined, violations, "no record was delivered")
}
