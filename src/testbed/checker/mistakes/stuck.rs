//! Finds clients that stay stuck when all is healed: a member that has a partition and does not get its next record, and a
//! producer that sends no more.
//!
//! It needs no logs, because the client that reads them back may hang in the same way.

use retrial_history::{
    Event, EventId, EventKind, GroupChange, Outcome, Phase, ProgramEvent, TrialEvent,
};
use retrial_plan::Cause;

use crate::index::{A_MINUTE, Acked, Index};
use crate::{Violation, causes::why_behind, holdings::holdings, polls::Cursors, verdict::at};

/// By so many nanoseconds after the last change of the cluster a producer has connected and knows its leaders.
const RECONNECTED: u64 = 4_000_000_000;
/// So many records in a row are no bad luck.
const FAILURES_OF_A_STUCK_PRODUCER: usize = 5;

/// Checks whether a producer whose records were taken before has given up all those since the heal, without sending any.
pub(super) fn stuck_producer(index: &Index<'_>, producer: &str) -> Option<Violation> {
    let events = &index.history.events;
    let heal = events.iter().position(|event| {
        matches!(event.kind.trial(), Some(TrialEvent::Phase { phase: Phase::Heal }))
    })?;
    let changed = events[heal..].iter().rfind(|it| it.kind.partition_change().is_some());
    let calm = changed.unwrap_or(&events[heal]);
    let mut failures = Vec::new();
    for event in events[calm.id.0 as usize..].iter().filter(|event| *event.node == *producer) {
        match &event.kind {
            EventKind::Program(ProgramEvent::SendEnded { record, outcome, partition, .. }) => {
                let sent = index.history.event(index.sent(record)?);
                match outcome {
                    _ if sent.at < calm.at + RECONNECTED => {}
                    Outcome::Failed { error } if &*error.name == "TimeoutException" => {
                        failures.push((event, partition.as_ref()?));
                    }
                    _ => return None,
                }
            }
            EventKind::Client(_) if event.at >= calm.at + RECONNECTED => return None,
            _ => {}
        }
    }
    let (failed, partition) = *failures.get(FAILURES_OF_A_STUCK_PRODUCER - 1)?;
    let mut acked = index.acked.iter();
    let last = acked.rfind(|it| *it.record.producer == *producer && it.partition == partition)?;
    let what = format!("{producer} never sends to {partition} again");
    let violation = Violation::new("stuck-send", what, Cause::SendStuck)
        .because(last.event, format!("{} was acked", last.record))
        .because(calm.id, "the cluster has healed")
        .because(failed.id, "one record after the other expires unsent");
    let is_there =
        !index.incarnations.last(partition).is_deleted() && !index.is_leaderless(partition);
    is_there.then(|| violation.of([at(partition, last.offset)]))
}

/// Judges the last time that the trial stood still.
pub(super) fn stuck_owner(index: &Index<'_>, group: &str) -> Option<Violation> {
    let end = index.history.event(index.stood_still?);
    let events = &index.history.events[..end.id.0 as usize];
    // A transaction that may still be open holds up the records behind it.
    if index.logs.is_empty() && index.transactions.all.iter().any(|it| it.told.is_none()) {
        return None;
    }
    let cursors = cursors(index, group, events);
    for (partition, holdings) in holdings(index, events, group).iter() {
        let Some(holding) = holdings.iter().find(|it| it.ended.is_none()) else { continue };
        let member = &holding.began.node;
        let cursor = cursors.of(member, partition);
        let next = index.acked.iter().find(|it| {
            it.partition == *partition
                && cursor.is_none_or(|(cursor, _)| cursor <= it.offset)
                && !index.transactions.may_be_aborted(it.record)
        });
        let Some(next) = next else { continue };
        let since = cursor.map_or(holding.began.id, |(_, since)| since);
        if has_no_reason(index, group, next, since, end) {
            let place = at(partition, next.offset);
            let what = format!("{member} has {partition}, and never gets {place}");
            let (cause, says) = match cursor {
                Some((offset, _)) => {
                    (Cause::WrongRecordsPolled, format!("{member} is at {offset}"))
                }
                None => (why_no_position(events), format!("{member} never finds a position")),
            };
            let violation = Violation::new("stuck-poll", &*what, cause).because(since, says);
            return Some(violation.because(end.id, what).of([place]));
        }
    }
    None
}

fn cursors<'a>(index: &Index<'_>, group: &str, events: &'a [Event]) -> Cursors<'a> {
    let mut cursors = Cursors::default();
    for event in events.iter().filter(|event| index.group_of(&event.node) == Some(group)) {
        cursors.follow(event);
        if let Some(ProgramEvent::Polled { records }) = event.kind.program() {
            for record in records {
                cursors.advance(event, record);
            }
        }
    }
    cursors
}

fn has_no_reason(
    index: &Index<'_>,
    group: &str,
    next: &Acked<'_>,
    since: EventId,
    end: &Event,
) -> bool {
    let last = index.history.event(since.max(next.event));
    let incarnation = index.incarnations.at(next.partition, next.event);
    end.at.saturating_sub(last.at) >= A_MINUTE
        && incarnation.deletion_of(next.offset).is_none()
        && !index.incarnations.was_made_again(next.partition)
        && why_behind(index, group, (next.partition, next.offset)).cause == Cause::Unexplained
}

/// A consumer waits for its committed offset for as long as a transaction may replace that.
fn why_no_position(events: &[Event]) -> Cause {
    let mut changes = events.iter().filter_map(|event| event.kind.group());
    match changes.any(|(_, change)| matches!(change, GroupChange::OffsetsPending { .. })) {
        true => Cause::TransactionNotEnded,
        false => Cause::NoOwner,
    }
}
