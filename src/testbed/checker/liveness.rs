//! Checks that groups settle and do everything after the heal.

use retrial_history::{ClientEvent, FinalEvent, GroupChange};
use retrial_types::{Offset, TopicPartition};

use super::causes::{Queue, why_behind, why_unsettled};
use super::index::Index;
use super::verdict::{Verdict, Violation, at};

/// Checks that every partition of a group's topics is committed to its end. What a member has read and not committed, it
/// may have to read again.
pub(super) fn lag_drains(index: &Index<'_>, group: &str) -> Verdict {
    if let Some(queue) = Queue::of(index, group) {
        return queue.drains();
    }
    if reads_alone(index, group) {
        return Verdict::unknown(format!("{group} reads without a group, so it commits nothing"));
    }
    let mut examined = 0;
    let mut violations = Vec::new();
    for (partition, log) in &index.logs {
        if !index.topics_of(group).contains(&partition.topic.0) {
            continue;
        }
        examined += 1;
        let reached = reached(index, group, partition);
        let end = log.end;
        let mut behind = log.between(reached, end).iter().map(|record| record.offset);
        if let Some(unread) = behind.find(|offset| index.may_read(group, partition, *offset)) {
            let what =
                format!("{group} committed up to {reached} of {partition}, which ends at {end}");
            let violation =
                Violation::new("lag", what, why_behind(index, group, (partition, unread)))
                    .because(log.event, format!("{partition} ends at {end}"))
                    .of([at(partition, reached)]);
            violations.push(violation);
        }
    }
    Verdict::of(index, examined, violations, "the logs were not read back")
}

/// True if a real program has received records, and has neither joined its group nor committed anything.
fn reads_alone(index: &Index<'_>, group: &str) -> bool {
    let is_program = index.history.setup.groups.get(group).is_some_and(|group| group.program);
    is_program
        && index.ledgers.group(group).is_some()
        && !index.history.events.iter().any(|event| match event.kind.group() {
            Some((of, GroupChange::MemberJoined { .. } | GroupChange::OffsetsCommitted { .. })) => {
                **of == *group
            }
            _ => false,
        })
}

/// Returns the group's committed offset. A group without one has only reached the offset at which it began.
fn reached(index: &Index<'_>, group: &str, partition: &TopicPartition) -> Offset {
    if let Some(committed) = index.last_commit(group, partition) {
        return committed;
    }
    let incarnation = index.incarnations.last(partition);
    let position = index.positions_in(group, partition, incarnation).last();
    match position.and_then(|event| event.kind.client()) {
        Some(ClientEvent::PositionSet { offset, .. }) => *offset,
        _ => Offset::default(),
    }
}

/// Checks that the group ended stable, or empty after all members left in order.
pub(super) fn group_settles(index: &Index<'_>, group: &str) -> Verdict {
    let last = index.history.events.iter().rev().find_map(|event| match event.kind.final_event() {
        Some(FinalEvent::Group { group: named, state }) if &**named == group => {
            Some((event.id, state))
        }
        _ => None,
    });
    match last {
        None => {
            Verdict::unknown(index.no_end().unwrap_or_else(|| "the group was never formed".into()))
        }
        Some((_, state)) if matches!(&**state, "Stable" | "Empty" | "Dead") => {
            Verdict::of(index, 1, Vec::new(), "")
        }
        Some((_, state)) if &**state == "Unknown" => {
            Verdict::unknown("a member is outside, and Apache Kafka shows no rebalance")
        }
        Some((event, state)) => {
            let what = format!("{group} ended as {state}");
            let violation = Violation::new("unsettled-group", what, why_unsettled(index, group));
            let violation = violation.because(event, format!("{group} is {state}"));
            Verdict::Violated { violations: vec![violation] }
        }
    }
}
