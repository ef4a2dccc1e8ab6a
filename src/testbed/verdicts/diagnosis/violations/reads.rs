//! Describes anomalies of polls, and of the order in which a group works.

use retrial_guarantees::{
    DeliveredOutOfOrder, DoneOutOfOrder, Logged, OffsetReused, ReadVanished, Required, Rewound,
    Skipped, StartedPast, StayedPast,
};
use retrial_history::ClientEvent;
use retrial_invariants::{Evidence, GroupedViolations, Reason, Violation, at, ranges};
use retrial_model::Acked;
use retrial_plan::{Cause, RecordAt};

use super::logs::{actual_content, held_at, original};
use crate::diagnosis::case::Case;
use crate::diagnosis::causes::{
    evidence_of, why_done_late, why_out_of_order, why_started_past, why_stayed_past, why_vanished,
};

fn place_of(record: Logged<'_>) -> RecordAt {
    at(record.place.0, record.place.1)
}

pub(super) fn rewound(case: &Case<'_>, anomaly: &Rewound<'_>) -> Violation {
    let Rewound { poll, record, position: (next, since) } = *anomaly;
    let node = &poll.node;
    let partition = &record.partition;
    let offset = record.offset;
    let what = format!("{node} received {partition}@{offset} after {}", next + -1);
    let cause = if case.is_program(node) { Cause::Rewound } else { Cause::Unexplained };
    Violation::new("nonmonotonic-poll", what, cause)
        .of([at(partition, offset)])
        .because(since, format!("{node} was at {partition}@{next}"))
        .because(poll.id, format!("{node} received offset {offset}"))
}

pub(super) fn skipped(anomaly: &Skipped<'_>) -> Violation {
    let Skipped { poll, record, position: (next, since), offsets } = anomaly;
    let node = &poll.node;
    let partition = &record.partition;
    let what = format!("{node} skipped {partition}@{}", ranges(offsets.iter().map(|it| it.0)));
    Violation::new("poll-skip", what, Cause::Unexplained)
        .of(offsets.iter().map(|offset| at(partition, *offset)))
        .because(*since, format!("{node} was at {partition}@{next}"))
        .because(poll.id, format!("{node} received offset {} next", record.offset))
}

pub(super) fn started_past(
    case: &Case<'_>,
    group: &str,
    all: &[StartedPast<'_>],
) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &StartedPast { record, position } in all {
        let Some(&ClientEvent::PositionSet { offset: start, why, .. }) = position.kind.client()
        else {
            unreachable!("positions are such events")
        };
        let Acked { partition, offset, event: acked, .. } = *record.acked;
        let cause = why_started_past(case, group, record, (position, start, why));
        let place = at(partition, offset);
        grouped.add((partition, position.id, cause), place.clone(), || {
            let turn = match cause {
                Cause::DeletedBeforeRead => record.deleted(),
                Cause::TopicDeleted => Some(case.partitions.at(partition, acked).created()),
                _ => None,
            };
            let started =
                format!("{} started {partition} at offset {start} ({why})", position.node);
            Violation::new("poll-skip", format!("{group} skipped {place}"), cause)
                .with([existence(case, record)])
                .because(position.id, started)
                .with(turn.map(|id| evidence_of(case, case.history.event(id))))
                .of([place])
        });
    }
    grouped.into_violations()
}

pub(super) fn stayed_past(case: &Case<'_>, group: &str, all: &[StayedPast<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &StayedPast { record, position } in all {
        let Acked { partition, offset, event, .. } = *record.acked;
        let timeline = case.partitions.at(partition, event);
        let Reason { cause, why } = why_stayed_past(case, group, (partition, offset), timeline);
        let place = at(partition, offset);
        grouped.add((partition, position.id, cause), place.clone(), || {
            let node = &position.node;
            let mut polled = position.kind.polled().iter();
            let says =
                match polled.find(|read| read.partition == *partition && read.offset > offset) {
                    Some(read) if timeline.is_current(offset, position.id) => {
                        format!("{node} received offset {} next", read.offset)
                    }
                    _ => format!(
                        "{node} was past offset {offset} of the earlier log, and kept its position"
                    ),
                };
            Violation::new("poll-skip", format!("{group} skipped {place}"), cause)
                .with(why)
                .with([existence(case, record)])
                .because(position.id, says)
                .of([place])
        });
    }
    grouped.into_violations()
}

/// Returns the acknowledgement of a record, or its log if no acknowledgement gave its offset.
fn existence(case: &Case<'_>, Required { stored, .. }: Required<'_>) -> Evidence {
    let place = at(stored.partition, stored.offset);
    match case.ack_of(stored.id).filter(|acked| acked.offset == stored.offset) {
        Some(acked) => Evidence::new(acked.event, format!("{place} was acknowledged")),
        None => Evidence::new(held_at(case, &[stored]), format!("the log holds {place}")),
    }
}

pub(super) fn offsets_reused(case: &Case<'_>, all: &[OffsetReused<'_>]) -> Vec<Violation> {
    let (mut grouped, mut counted) = (GroupedViolations::new(), retrial_types::SortedSet::new());
    for &OffsetReused {
        place: (partition, offset),
        first: (first, since),
        second: (second, then),
    } in all
    {
        // Each client that sees the other record makes an anomaly of its own.
        if !counted.insert((partition, offset, first, second)) {
            continue;
        }
        let reason = why_vanished(case, partition, offset, since);
        let place = at(partition, offset);
        grouped.add((partition, reason.cause), place.clone(), || {
            Violation::new(
                "inconsistent-offsets",
                format!("{place} was {first}, then {second}"),
                reason,
            )
            .because(since, format!("{place} is {first}"))
            .because(then, format!("{place} is {second}"))
            .of([place])
        });
    }
    grouped.into_violations()
}

pub(super) fn vanished(case: &Case<'_>, all: &[ReadVanished<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &ReadVanished { read, since, poll, now: (there, then) } in all {
        let Logged { place: (partition, offset), id } = read;
        let reason = why_vanished(case, partition, offset, since);
        let place = place_of(read);
        grouped.add((partition, reason.cause), place.clone(), || {
            let now = actual_content(read.place, there);
            Violation::new(
                "inconsistent-offsets",
                format!("{id} was read at {place}; {now}"),
                reason,
            )
            .because(poll.id, format!("{} read {id} at {place}", poll.node))
            .because(then, now)
            .of([place])
        });
    }
    grouped.into_violations()
}

pub(super) fn delivered_out_of_order(
    case: &Case<'_>,
    all: &[DeliveredOutOfOrder<'_>],
) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &DeliveredOutOfOrder { poll, late, overtaking } in all {
        let ((here, id), (there, first)) =
            ((late.place.0, late.id), (overtaking.place.0, overtaking.id));
        let (cause, _) = why_out_of_order(case, here, id, first);
        let cause =
            if here == there || cause == Cause::Resent { cause } else { Cause::SeveralPartitions };
        grouped.add(cause, place_of(late), || {
            let sent = case.first_sent(id);
            let sends = [
                (sent, format!("{} was sent", original(id, cause))),
                (case.sent(id).filter(|again| Some(*again) != sent), format!("{id} was sent")),
                (case.first_sent(first), format!("{first} was sent after it")),
            ];
            Violation::new(
                "reordered",
                format!("{id} of {here} came after {first} of {there}"),
                cause,
            )
            .of([place_of(late)])
            .with(sends.into_iter().filter_map(|(event, says)| Some(Evidence::new(event?, says))))
            .because(poll.id, format!("{} got {id} after {first}", poll.node))
        });
    }
    grouped.into_violations()
}

pub(super) fn done_out_of_order(
    case: &Case<'_>,
    group: &str,
    all: &[DoneOutOfOrder<'_>],
) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for anomaly @ &DoneOutOfOrder { late, overtaking } in all {
        let reason = why_done_late(case, group, anomaly);
        let [place, later] = [late, overtaking].map(|(it, _)| at(it.partition, it.offset));
        grouped.add((late.0.partition, reason.cause), place.clone(), || {
            let finished = [(overtaking.1, &later), (late.1, &place)].map(|(event, place)| {
                Evidence::new(event, format!("{} finished {place}", case.history.event(event).node))
            });
            Violation::new("reordered", format!("{group} finished {place} after {later}"), reason)
                .with(finished)
                .of([place])
        });
    }
    grouped.into_violations()
}
