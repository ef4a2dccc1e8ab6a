//! Diagnoses why a group completed a record twice.
//!
//! The record was delivered in two ownership intervals of its partition. The later one started at or before the record
//! because no commit past it was in effect: either the commit was undone, or the earlier interval ended before the
//! commit was made.

use std::time::Duration;

use retrial_history::{
    ClientEvent, Event, EventId, LeaveReason, Loss, MachineEvent, NO_RESPONSE, PositionReason,
};
use retrial_invariants::{Evidence, Reason};
use retrial_model::{EffectiveOwnership, Entry, first_after, withdrawal};
use retrial_plan::{Cause, Span};
use retrial_types::{Offset, TopicPartition};

use super::evidence::describe_instance;
use super::evidence::{describe_event, describe_fault, describe_rebalance, evidence_of};
use super::lost::loss_of_commit;
use super::transactions::{is_pending, separated_from_offset};
use crate::diagnosis::case::Case;

/// One completion of a record by a member.
#[derive(Clone, Copy)]
pub(crate) struct Completion {
    pub event: EventId,
    /// The poll that had given the record to the member.
    pub poll: EventId,
}

impl Completion {
    /// Pairs the event that completed a record with the last poll that had returned the record to the same member.
    pub(crate) fn of(case: &Case<'_>, entry: &Entry, event: EventId) -> Self {
        let node = &case.history.event(event).node;
        let mut before = entry.delivered.iter().rev().copied().filter(|id| *id < event);
        Completion {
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
    pub done: [Completion; 2],
}

/// A completion of the record, with the ownership interval in which it was delivered.
#[derive(Clone, Copy)]
struct Attempt<'i, 'a> {
    ownership: &'i EffectiveOwnership<'a>,
    done: EventId,
    poll: EventId,
}

impl Attempt<'_, '_> {
    /// True if the member has left its group without a reason, while it had been working on the record for longer than its
    /// client allows between two polls.
    fn has_timed_out(&self, case: &Case<'_>) -> bool {
        let limit = case.history.setup.longest_poll_interval;
        self.ownership.ended.is_some_and(|left| {
            let held = left.at.saturating_sub(case.history.event(self.poll).at);
            withdrawal(left) == Some(&LeaveReason::Unstated)
                && left.id < self.done
                && Duration::from_nanos(held) >= limit
        })
    }
}

/// The cause of a repetition, and the event that made it inevitable.
type TurningPoint<'a> = (Cause, &'a Event);

/// The diagnosis of a repetition. Evidence is built lazily, because only the first record of a violation needs it.
pub(crate) struct RepetitionCause<'i, 'a> {
    pub cause: Cause,
    /// The event that made it inevitable, and the earlier and the later completion.
    events: Option<(&'a Event, [Attempt<'i, 'a>; 2])>,
}

pub(crate) fn why_repeated_work<'i, 'a>(
    case: &'i Case<'a>,
    record: Repetition<'i>,
) -> RepetitionCause<'i, 'a> {
    let Repetition { group, partition, mut done, .. } = record;
    if done[0].event == done[1].event {
        // There was one completion, whose output was appended twice.
        return RepetitionCause { cause: Cause::RetryDuplicate, events: None };
    }
    if done[0].poll == done[1].poll && lost_response(case, group, &done).is_none() {
        done[0].poll = unfinished_delivery(case, record).unwrap_or(done[0].poll);
    }
    let unexplained = RepetitionCause { cause: Cause::Unexplained, events: None };
    let attempts = done.map(|completion| {
        let member = &case.history.event(completion.event).node;
        let ownership = case.effective_ownerships.of(group, partition, member, completion.poll)?;
        Some(Attempt { ownership, done: completion.event, poll: completion.poll })
    });
    let [Some(one), Some(other)] = attempts else { return unexplained };
    let (earlier, later) = match one.ownership.began.id <= other.ownership.began.id {
        true => (one, other),
        false => (other, one),
    };
    if earlier.ownership.began.id == later.ownership.began.id {
        return match lost_response(case, group, &done) {
            Some(event) => RepetitionCause {
                cause: Cause::ResponseLost,
                events: Some((event, [earlier, later])),
            },
            None if case.runs_programs(group) => match done[0].poll == done[1].poll {
                true => RepetitionCause { cause: Cause::RepeatedByProgram, events: None },
                false => RepetitionCause {
                    cause: Cause::Rewound,
                    events: Some((case.history.event(done[1].poll), [earlier, later])),
                },
            },
            None => unexplained,
        };
    }
    let turn = undone_commit(case, record, earlier, later).or_else(|| {
        let separated = separated_from_offset(case, (partition, record.offset), earlier.done);
        let separated = separated.filter(|(_, event)| event.id < later.done);
        let turns = [separated, lost_partition(case, record, earlier, later)];
        turns.into_iter().flatten().min_by_key(|(_, event)| event.id)
    });
    let Some((cause, event)) = turn else { return unexplained };
    RepetitionCause { cause, events: Some((event, [earlier, later])) }
}

/// Returns an earlier poll of the record whose work the same process may have had in progress when it received the record
/// again.
fn unfinished_delivery(case: &Case<'_>, record: Repetition<'_>) -> Option<EventId> {
    let Repetition { group, partition, offset, done: [first, _] } = record;
    let entries = case.consumption.group(group)?.get(partition)?.get(&offset)?;
    let entry = entries.iter().find(|it| it.delivered.contains(&first.poll))?;
    let node = &case.history.event(first.poll).node;
    let mut own =
        entry.delivered.iter().copied().filter(|it| case.history.event(*it).node == *node);
    own.rfind(|poll| *poll < first.poll).filter(|poll| {
        case.stop_after(node, *poll).is_none_or(|stop| stop > first.event)
            && !entry.processed.iter().any(|it| (*poll..first.poll).contains(it))
    })
}

/// Returns the failed call that made the program retry, although the service had done the work.
fn lost_response<'a>(case: &Case<'a>, group: &str, done: &[Completion; 2]) -> Option<&'a Event> {
    let caller = &case.history.event(done[0].event).node;
    let errors = case.group(group).errors.iter().copied();
    let mut between = errors.filter(|error| (done[0].event..done[1].event).contains(&error.id));
    between.find(|error| error.node == *caller && error.kind.is_error(NO_RESPONSE))
}

impl RepetitionCause<'_, '_> {
    pub(crate) fn reason(&self, case: &Case<'_>, group: &str) -> Reason {
        let Some((event, attempts)) = self.events else { return self.cause.into() };
        let [earlier, later] = attempts.map(|attempt| attempt.ownership);
        let is_end = earlier.ended.is_some_and(|ended| ended.id == event.id);
        let shared = describe_instance(case, group, [earlier.member, later.member]);
        let shared = shared.filter(|_| self.cause == Cause::Fenced);
        let timeout = (is_end && attempts[0].has_timed_out(case)).then(|| {
            let (node, limit) = (&event.node, Span(case.history.setup.longest_poll_interval));
            format!("{node} left the group, still at work after max.poll.interval.ms ({limit})")
        });
        let says = shared.or(timeout).unwrap_or_else(|| describe_event(case, event));
        let mut why = vec![Evidence::new(event.id, says)];
        if later.began.id != earlier.began.id {
            why.push(evidence_of(case, later.began));
        }
        if is_end {
            why.extend(describe_fault(case, earlier));
            why.extend(describe_rebalance(case, group, earlier));
        }
        Reason::new(self.cause, why)
    }
}

/// Returns how a commit past the record was undone, or hidden from the later owner.
fn undone_commit<'a>(
    case: &Case<'a>,
    record: Repetition<'_>,
    earlier: Attempt<'_, 'a>,
    later: Attempt<'_, 'a>,
) -> Option<TurningPoint<'a>> {
    let Repetition { group, partition, offset, .. } = record;
    let began = later.ownership.began;
    let timeline = case.partitions.at(partition, began.id);
    let commits = case.commits_in(group, partition, timeline);
    let commits: Vec<_> = commits.take_while(|commit| commit.event < began.id).collect();
    let passed = commits.iter().rposition(|it| it.upto > offset && it.event > earlier.done);
    if passed.is_none() && is_pending(case, (partition, offset), earlier.done, began.id) {
        return Some((Cause::PendingOffsets, began));
    }
    let last = commits.last()?;
    if !case.is_member(group, last.member) {
        return Some((Cause::OffsetsReset, case.history.event(last.event)));
    }
    let back = passed.and_then(|passed| commits.get(passed + 1));
    if let Some(back) = back.filter(|_| case.runs_programs(group)) {
        return Some((Cause::StaleCommit, case.history.event(back.event)));
    }
    let is_reset = matches!(
        began.kind.client(),
        Some(ClientEvent::PositionSet {
            why: PositionReason::ResetToEarliest | PositionReason::ResetByDuration,
            ..
        })
    );
    // The committed offset had expired, or its record was deleted.
    if is_reset && last.upto > Offset(0) && case.last_move_of(group, began.id).is_none() {
        return Some((Cause::ResetToEarliest, began));
    }
    let lost = loss_of_commit(case, group, partition, last.event, began.id);
    lost.filter(|_| last.upto > offset)
}

/// Returns how the earlier member lost the partition before the group had committed the record.
fn lost_partition<'a>(
    case: &Case<'a>,
    record: Repetition<'_>,
    earlier: Attempt<'_, 'a>,
    later: Attempt<'_, 'a>,
) -> Option<TurningPoint<'a>> {
    let (group, ended) = (record.group, earlier.ownership.ended?);
    let activity = case.activity.get(&**earlier.ownership.member);
    let failed = activity.and_then(|activity| first_after(&activity.failures, earlier.done));
    // The member still owns the partition, and its client redelivers the whole batch.
    if let Some(ClientEvent::PositionSet { why: PositionReason::Unhandled, .. }) =
        ended.kind.client()
        && let Some(failed) = failed.filter(|failed| *failed < ended.id)
    {
        return Some((Cause::HandlerFails, case.history.event(failed)));
    }
    let is_moved = matches!(ended.kind.client(), Some(ClientEvent::PositionSet { why, .. }) if !why.is_reset());
    if is_moved && case.runs_programs(group) && ended.node == *earlier.ownership.member {
        return Some((Cause::Rewound, ended));
    }
    let members = [earlier, later].map(|attempt| &**attempt.ownership.member);
    let has_stopped = matches!(ended.kind.machine(), Some(MachineEvent::Stopped { .. }));
    let stop = stop_before_rejoining(case, group, ended);
    let closed = match withdrawal(ended) {
        Some(LeaveReason::Closed | LeaveReason::Unsubscribed) => true,
        Some(LeaveReason::Unstated) => stop.is_some() && !earlier.has_timed_out(case),
        _ => false,
    };
    let is_revoked = matches!(ended.kind.client(), Some(ClientEvent::Revoked { .. }));
    let has_tried_to_commit = case.group(group).commit_calls.iter().any(|call| {
        **call.member == *members[0]
            && (earlier.ownership.began.id..later.ownership.began.id).contains(&call.invoked)
            && call
                .offsets
                .iter()
                .any(|upto| upto.partition == *record.partition && upto.offset > record.offset)
    });
    // A program that fails may close its consumer too, and a library leaves the group after a poll timeout.
    let is_orderly = match stop {
        Some(loss) => loss == Loss::Nothing && (has_stopped || closed || is_revoked),
        None => is_revoked,
    };
    let cause = if is_orderly && !has_tried_to_commit {
        Cause::ReprocessedAfterHandover
    } else if has_stopped || closed {
        Cause::ReprocessedAfterRestart
    } else if describe_instance(case, group, members).is_some() {
        Cause::Fenced
    } else {
        Cause::ReprocessedAfterRebalance
    };
    Some((cause, ended))
}

/// Returns how a member stops at this event of its own or after it, unless it joins its group again first.
fn stop_before_rejoining(case: &Case<'_>, group: &str, ended: &Event) -> Option<Loss> {
    let mut joins = case.group(group).joins.iter().map(|join| join.event);
    let rejoined = joins.find(|join| join.id > ended.id && join.node == ended.node);
    let (stop, loss) = case.stops(&ended.node).find(|(stop, _)| *stop >= ended.id)?;
    rejoined.is_none_or(|join| stop < join.id).then_some(loss)
}
