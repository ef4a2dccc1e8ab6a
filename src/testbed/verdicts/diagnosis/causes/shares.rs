//! Diagnoses why a share group completed a record twice, or never.
//!
//! Each delivery of a record is a lock at a leader. A record is redelivered if the previous lock ended without an
//! acknowledgement. It is never completed if its last delivery was settled although the work was not done.

use std::ops::Deref;

use retrial_guarantees::Required;
use retrial_history::{
    ClientEvent, Event, EventId, EventKind, FaultKind, GroupChange, PositionReason, Settlement,
};
use retrial_invariants::{Evidence, Reason, ranges};
use retrial_model::{A_MINUTE, RecordLock, ShareGroup};
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use super::unprocessed::{Missed, lost_before, why_lost_first};
use super::{evidence::describe_event, stalled::why_stalled};
use crate::diagnosis::case::Case;

/// A share group, with the rest of the model.
pub(crate) struct ShareCase<'i, 'a> {
    pub case: &'i Case<'a>,
    pub group: &'i str,
    deliveries: &'i ShareGroup<'a>,
}

impl<'a> Deref for ShareCase<'_, 'a> {
    type Target = ShareGroup<'a>;

    fn deref(&self) -> &ShareGroup<'a> {
        self.deliveries
    }
}

impl<'i, 'a> ShareCase<'i, 'a> {
    /// Returns `None` if the name is not that of a share group.
    pub(crate) fn of(case: &'i Case<'a>, group: &'i str) -> Option<Self> {
        Some(ShareCase { case, group, deliveries: case.shares.get(group)? })
    }

    fn loads(&self, partition: &TopicPartition) -> Vec<&'a Event> {
        self.case.share_loads.get(&(self.group, partition)).cloned().unwrap_or_default()
    }

    pub(crate) fn reason<'e>(
        &self,
        cause: Cause,
        events: impl IntoIterator<Item = &'e Event>,
    ) -> Reason {
        Reason::new(
            cause,
            events
                .into_iter()
                .map(|event| Evidence::new(event.id, describe_of_share(self.case, event))),
        )
    }

    /// Returns why the record was delivered again after the delivery that this poll returned.
    pub(crate) fn why_repeated_work(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        poll: EventId,
    ) -> Reason {
        let locks = self.locks_of(partition, offset);
        let member = &self.case.history.event(poll).node;
        let own = locks.iter().rposition(|it| it.acquired.id < poll && *it.client == **member);
        // A member may get a record from its buffer after the next delivery has begun.
        let Some(own) = own.map(|own| own.min(locks.len().saturating_sub(2))) else {
            return Cause::Unexplained.into();
        };
        let Some(next) = locks.get(own + 1) else { return Cause::Unexplained.into() };
        let lock = locks[own];
        let new_load = next.load.filter(|load| Some(load.id) != lock.load.map(|it| it.id));
        let stop = self.case.stop_after(lock.client, lock.acquired.id);
        let stop = stop.map(|stop| (Cause::ReprocessedAfterRestart, self.case.history.event(stop)));
        let end = lock.end.and_then(|(event, how)| match how {
            Settlement::LockExpired => Some((Cause::LockExpired, event)),
            Settlement::SessionEnded => Some((Cause::LockLost, event)),
            Settlement::Released => Some((Cause::Redelivered, event)),
            Settlement::Accepted | Settlement::Rejected | Settlement::Gap => None,
        });
        // A leader that was loaded after the acknowledgement must know of it.
        let is_open_at =
            |load: &&Event| lock.end.is_none_or(|(end, how)| how.releases() || load.id < end.id);
        let moved = new_load.filter(is_open_at).map(|load| (Cause::LockLost, load));
        let is_accepted = lock.end.is_some_and(|(_, how)| !how.releases());
        let stop = stop.filter(|(_, stop)| stop.id < next.acquired.id && !is_accepted);
        let first = [stop, end, moved].into_iter().flatten().min_by_key(|(_, event)| event.id);
        match first.or_else(|| Some((Cause::OffsetsReset, self.reset_step_before(new_load?)?))) {
            Some((cause, event)) => self.reason(cause, [lock.acquired, event, next.acquired]),
            None => self.reason(Cause::Unexplained, [lock.acquired, next.acquired]),
        }
    }

    /// Returns the last step before a load in which an operator deleted or set the group's offsets.
    pub(crate) fn reset_step_before(&self, load: &Event) -> Option<&'a Event> {
        self.case.offset_deletions(self.group).rfind(|step| step.id < load.id)
    }

    /// Returns why the group never completed the record.
    pub(crate) fn why_unprocessed(&self, required: Required<'a>) -> Reason {
        let case = self.case;
        if let Some(lost) = why_lost_first(case, required, &Missed::default()) {
            return lost;
        }
        let place @ (partition, offset) = (required.acked.partition, required.acked.offset);
        let failure =
            case.failed.get(&(self.group, partition, offset)).map(|id| case.history.event(*id));
        let locks = self.locks_of(partition, offset);
        if let Some(RecordLock { acquired, end, .. }) = locks.iter().find(|lock| lock.is_archived) {
            let events = [Some(*acquired), failure, end.map(|(event, _)| event)];
            return self.reason(Cause::DeliveryLimit, events.into_iter().flatten());
        }
        let ends = locks.iter().filter_map(|lock| lock.end).filter(|(_, how)| !how.releases());
        let reported =
            self.finals.get(&place).into_iter().flatten().map(|(event, how, _)| (*event, *how));
        if let Some((end, how)) = ends.chain(reported).next() {
            // That delivery had another record, which the log has lost.
            if let Some(lost) = lost_before(case, required.acked, end.id) {
                return self.reason(lost.cause, [end]);
            }
            let cause = match (how, failure.filter(|failure| failure.id < end.id)) {
                (Settlement::Rejected, _) => Cause::Rejected,
                (Settlement::Accepted, Some(_)) => Cause::SkippedAfterError,
                (Settlement::Accepted, None) => Cause::CommittedBeforeProcessing,
                _ => Cause::Unexplained,
            };
            let stop = locks.last().and_then(|lock| case.stop_after(lock.client, lock.acquired.id));
            let stop = stop.filter(|_| cause == Cause::CommittedBeforeProcessing);
            let events = [Some(end), failure, stop.map(|stop| case.history.event(stop))];
            return self.reason(cause, events.into_iter().flatten());
        }
        let reset = self.loads(partition).into_iter().find(|load| {
            matches!(load.kind.group(), Some((_, GroupChange::ShareLoaded { start, why, .. }))
                if *start > offset && matches!(why, PositionReason::ResetToLatest | PositionReason::Seek))
        });
        match (reset, required.deleted()) {
            (Some(load), _) => self.reason(Cause::ResetToLatest, [load]),
            (None, Some(deleted)) => {
                self.reason(Cause::DeletedBeforeRead, [case.history.event(deleted)])
            }
            (None, None) => self.why_stalled(partition, offset),
        }
    }

    /// Returns why the group does not reach the record. Share groups commit no offsets, and their rebalances do not
    /// stop consumption.
    pub(crate) fn why_stalled(&self, partition: &TopicPartition, offset: Offset) -> Reason {
        let reason = why_stalled(self.case, self.group, (partition, offset));
        match reason.cause {
            Cause::NotCommitted | Cause::RebalanceLoop => Cause::Unexplained.into(),
            Cause::HandlerFails if self.is_idle() => Cause::Unexplained.into(),
            _ => reason,
        }
    }

    /// True if members are running and no handler failed in the minute before the trial stalled. A record that failed
    /// earlier should have been redelivered or archived by then.
    fn is_idle(&self) -> bool {
        let history = self.case.history;
        let Some(end) = self.case.stalled.map(|end| history.event(end)) else { return false };
        let mut faults = self.case.injected.iter();
        let last = faults.rfind(|(event, it)| *event < end.id && *it == FaultKind::FailingHandler);
        !self.case.has_no_member(self.group)
            && last.is_none_or(|(failure, _)| end.at - history.event(*failure).at >= A_MINUTE)
    }
}

/// Describes an event of a share group.
fn describe_of_share(case: &Case<'_>, event: &Event) -> String {
    let node = &event.node;
    match &event.kind {
        EventKind::Group { group, change: GroupChange::ShareLoaded { partition, start, why } } => {
            let why = why.to_string().replace('-', " ");
            format!("{node} took over {partition} for {group} at {start} ({why}), without locks")
        }
        EventKind::Group { change: GroupChange::Acquired { client, records }, .. } => {
            format!("{node} locked {records} for {client}, delivery {}", records.delivery)
        }
        EventKind::Group {
            change: GroupChange::Settled { client, records, how, is_archived },
            ..
        } => {
            let end = if *is_archived { ", and the delivery limit is reached" } else { "" };
            format!("{client} no longer has {records}: {how}{end}")
        }
        EventKind::Client(ClientEvent::Acknowledged { partition, offsets, how, .. }) => {
            format!(
                "{node} acknowledged {partition}@{}: {how}",
                ranges(offsets.iter().map(|it| it.0))
            )
        }
        _ => describe_event(case, event),
    }
}
