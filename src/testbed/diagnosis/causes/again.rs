//! Diagnoses why a group completed a record twice.
//!
//! The record was delivered in two ownership intervals of its partition. The later one started at or before the record
//! because no commit past it was in effect: either the commit was undone, or the earlier interval ended before the
//! commit was made.

use retrial_history::{
    ClientEvent, Event, EventId, LeaveReason, MachineEvent, NO_ANSWER, PositionReason,
};
use retrial_invariants::{Evidence, Reason};
use retrial_model::{Entry, Tenure, first_after, withdrawal};
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use super::lost::loss_of_commit;
use super::transactions::{is_pending, parted_from_offset};
use super::words::said_instance;
use super::words::{said, said_fault, said_rebalance, shown};
use crate::case::Case;

/// One completion of a record by a member.
#[derive(Clone, Copy)]
pub(crate) struct Doing {
    pub event: EventId,
    /// The poll that had given the record to the member.
    pub poll: EventId,
}

impl Doing {
    /// Pairs the event that completed a record with the last poll that had returned the record to the same member.
    pub(crate) fn of(case: &Case<'_>, entry: &Entry, event: EventId) -> Self {
        let node = &case.history.event(event).node;
        let mut before = entry.delivered.iter().rev().copied().filter(|id| *id < event);
        Doing {
            event,
            poll: before.find(|id| case.history.event(*id).node == *node).unwrap_or(event),
        }
    }
}

/// A record that a group completed twice.
#[derive(Clone, Copy)]
pub(crate) struct Repetition<'r> {
    pub group: &'r str,
    pub partition: &'r TopicPartition,
    pub offset: Offset,
    pub done: [Doing; 2],
}

/// A completion of the record, with the ownership interval in which it was delivered.
#[derive(Clone, Copy)]
struct Hand<'i, 'a> {
    tenure: &'i Tenure<'a>,
    done: EventId,
}

/// The cause of a repetition, and the event that made it inevitable.
type Turn<'a> = (Cause, &'a Event);

/// The diagnosis of a repetition. Evidence is built lazily, because only the first record of a violation needs it.
pub(crate) struct Again<'i, 'a> {
    pub cause: Cause,
    /// The event that made it inevitable, and the earlier and the later ownership interval.
    story: Option<(&'a Event, [&'i Tenure<'a>; 2])>,
}

pub(crate) fn why_again<'i, 'a>(case: &'i Case<'a>, record: Repetition<'i>) -> Again<'i, 'a> {
    let Repetition { group, partition, done, .. } = record;
    if done[0].event == done[1].event {
        // There was one completion, whose output was appended twice.
        return Again { cause: Cause::RetryDuplicate, story: None };
    }
    let unexplained = Again { cause: Cause::Unexplained, story: None };
    let hands = done.map(|doing| {
        let member = &case.history.event(doing.event).node;
        let tenure = case.tenures.of(group, partition, member, doing.poll)?;
        Some(Hand { tenure, done: doing.event })
    });
    let [Some(one), Some(other)] = hands else { return unexplained };
    let (earlier, later) = match one.tenure.began.id <= other.tenure.began.id {
        true => (one, other),
        false => (other, one),
    };
    if earlier.tenure.began.id == later.tenure.began.id {
        return match lost_answer(case, &done) {
            Some(event) => Again {
                cause: Cause::ResponseLost,
                story: Some((event, [earlier.tenure, later.tenure])),
            },
            None if case.runs_programs(group) => match done[0].poll == done[1].poll {
                true => Again { cause: Cause::RepeatedByProgram, story: None },
                false => Again {
                    cause: Cause::Rewound,
                    story: Some((case.history.event(done[1].poll), [earlier.tenure, later.tenure])),
                },
            },
            None => unexplained,
        };
    }
    let turn = undone_commit(case, record, earlier, later).or_else(|| {
        let parted = parted_from_offset(case, (partition, record.offset), earlier.done);
        let parted = parted.filter(|(_, event)| event.id < later.done);
        let turns = [parted, lost_partition(case, group, earlier, later)];
        turns.into_iter().flatten().min_by_key(|(_, event)| event.id)
    });
    let Some((cause, event)) = turn else { return unexplained };
    Again { cause, story: Some((event, [earlier.tenure, later.tenure])) }
}

/// Returns the failed call that made the program retry, although the service had done the work.
fn lost_answer<'a>(case: &Case<'a>, done: &[Doing; 2]) -> Option<&'a Event> {
    let [first, again] = done.map(|doing| doing.event.0 as usize);
    let caller = &case.history.event(done[0].event).node;
    let between = case.history.events.get(first..again)?;
    between.iter().find(|event| event.node == *caller && event.kind.is_error(NO_ANSWER))
}

impl Again<'_, '_> {
    pub(crate) fn reason(&self, case: &Case<'_>, group: &str) -> Reason {
        let Some((event, [earlier, later])) = self.story else { return self.cause.into() };
        let shared = said_instance(case, group, [earlier.member, later.member]);
        let shared = shared.filter(|_| self.cause == Cause::Fenced);
        let mut why = vec![Evidence::new(event.id, shared.unwrap_or_else(|| said(case, event)))];
        if later.began.id != earlier.began.id {
            why.push(shown(case, later.began));
        }
        if earlier.ended.is_some_and(|ended| ended.id == event.id) {
            why.extend(said_fault(case, earlier));
            why.extend(said_rebalance(case, group, earlier));
        }
        Reason::new(self.cause, why)
    }
}

/// Returns how a commit past the record was undone, or hidden from the later owner.
fn undone_commit<'a>(
    case: &Case<'a>,
    record: Repetition<'_>,
    earlier: Hand<'_, 'a>,
    later: Hand<'_, 'a>,
) -> Option<Turn<'a>> {
    let Repetition { group, partition, offset, .. } = record;
    let began = later.tenure.began;
    if is_pending(case, (partition, offset), earlier.done, began.id) {
        return Some((Cause::PendingOffsets, began));
    }
    let incarnation = case.incarnations.at(partition, began.id);
    let commits = case.commits_in(group, partition, incarnation);
    let last = commits.take_while(|commit| commit.event < began.id).last()?;
    if !case.is_member(group, last.member) {
        return Some((Cause::OffsetsReset, case.history.event(last.event)));
    }
    let is_reset = matches!(
        began.kind.client(),
        Some(ClientEvent::PositionSet { why: PositionReason::ResetToEarliest, .. })
    );
    // The committed offset had expired, or its record was deleted.
    if is_reset && last.upto > Offset(0) {
        return Some((Cause::ResetToEarliest, began));
    }
    let lost = loss_of_commit(case, group, partition, last.event, began.id);
    lost.filter(|_| last.upto > offset)
}

/// Returns how the earlier member lost the partition before the group had committed the record.
fn lost_partition<'a>(
    case: &Case<'a>,
    group: &str,
    earlier: Hand<'_, 'a>,
    later: Hand<'_, 'a>,
) -> Option<Turn<'a>> {
    let ended = earlier.tenure.ended?;
    let doings = case.doings.get(&**earlier.tenure.member);
    let failed = doings.and_then(|doings| first_after(&doings.failures, earlier.done));
    // The member still owns the partition, and its client redelivers the whole batch.
    if let Some(ClientEvent::PositionSet { why: PositionReason::Unhandled, .. }) =
        ended.kind.client()
        && let Some(failed) = failed.filter(|failed| *failed < ended.id)
    {
        return Some((Cause::HandlerFails, case.history.event(failed)));
    }
    let is_moved = matches!(ended.kind.client(), Some(ClientEvent::PositionSet { why, .. }) if !why.is_reset());
    if is_moved && case.runs_programs(group) && ended.node == *earlier.tenure.member {
        return Some((Cause::Rewound, ended));
    }
    let members = [earlier, later].map(|hand| &**hand.tenure.member);
    let has_stopped = matches!(ended.kind.machine(), Some(MachineEvent::Stopped { .. }));
    let closed = matches!(withdrawal(ended), Some(LeaveReason::Closed | LeaveReason::Unsubscribed));
    let cause = if has_stopped || closed {
        Cause::ReprocessedAfterRestart
    } else if said_instance(case, group, members).is_some() {
        Cause::Fenced
    } else {
        Cause::ReprocessedAfterRebalance
    };
    Some((cause, ended))
}
