//! Finds what delayed a failed send, because a timeout does not say why it expired.

use retrial_history::{ClientEvent, Event, EventId, Failure, MachineEvent, RecordId};
use retrial_invariants::Evidence;
use retrial_model::{MachineState, Term};
use retrial_types::TopicPartition;

use crate::diagnosis::case::Case;

/// How soon after a pause a client expires its old batches, in nanoseconds.
const EXPIRY_AFTER_PAUSE: u64 = 1_000_000_000;

/// A send that failed, or ended with an unknown outcome.
pub(crate) struct FailedSend<'a> {
    pub record: &'a RecordId,
    /// The event that reported the failure to the program.
    pub event: &'a Event,
    pub error: &'a Failure,
    pub sent: EventId,
}

impl FailedSend<'_> {
    pub(super) fn partition(&self) -> Option<&TopicPartition> {
        self.event.kind.partition()
    }
}

/// A batch retry, and the error of the previous attempt.
#[derive(Clone, Copy)]
pub(super) struct Retry<'a> {
    pub event: EventId,
    pub error: &'a Failure,
}

/// Returns the last retry that delayed the record: of its own batch, or of an earlier one. The latter counts until the
/// partition's next acknowledgement. A record without a partition waited for all partitions.
pub(super) fn retry<'a>(case: &Case<'a>, send: &FailedSend<'_>) -> Option<Retry<'a>> {
    let (producer, then) = (&send.record.producer, send.event.id);
    let event = case.last_retry(producer, send.partition(), then)?;
    let ClientEvent::BatchRetried { partition, error, .. } = event.kind.client()? else {
        return None;
    };
    let is_over = case.last_ack(producer, Some(partition), then) > Some(event.id);
    (event.id > send.sent || !is_over).then_some(Retry { event: event.id, error })
}

/// Returns the pause that made the record expire, if it took up most of the record's lifetime. A record that is sent
/// right after the program resumes may join a batch that was created before the pause.
pub(super) fn pause(case: &Case<'_>, send: &FailedSend<'_>) -> Option<Evidence> {
    let (sent, ended) = (case.history.event(send.sent), send.event);
    let changes = case.machines.get(&send.record.producer)?.until(ended.id);
    let last = |wanted: MachineEvent| {
        let mut events = changes.iter().map(|(event, _)| case.history.event(*event));
        events.rfind(|event| event.kind.machine() == Some(&wanted))
    };
    let paused = last(MachineEvent::Paused)?;
    let until = last(MachineEvent::Resumed).map_or(paused.at, |it| it.at.max(paused.at));
    let is_reason = match sent.id < paused.id {
        true => (until - paused.at) * 2 > ended.at - sent.at,
        false => ended.at - until < EXPIRY_AFTER_PAUSE,
    };
    is_reason.then(|| Evidence::new(paused.id, format!("{} was paused", ended.node)))
}

/// Returns the disk failure that had left the partition without a leader at the event.
pub(super) fn failed_disk<'a>(
    case: &Case<'a>,
    partition: &TopicPartition,
    then: EventId,
) -> Option<&'a Event> {
    let mut elections = case.partitions.at(partition, then).leaders.until(then).iter().rev();
    let leader = elections.find_map(|(_, it)| it.leader.as_ref())?;
    let (since, failure) = case.disk_failures.get(leader)?.until(then).last()?;
    failure.as_ref().map(|_| case.history.event(*since))
}

/// Returns since when the partition's leader had been waiting for a replica, provided that the producer could reach the
/// leader. `is_linked` is true if there was no network fault between the two.
pub(super) fn missing_copy(
    case: &Case<'_>,
    send: &FailedSend<'_>,
    is_linked: bool,
) -> Option<Evidence> {
    let (partition, then) = (send.partition()?, send.event.id);
    let retried =
        |before| Some(case.last_retry(&send.record.producer, Some(partition), before)?.id);
    // A record that was sent only once waited at the leader of that time, whose response may arrive after its
    // successor has taken over.
    let successors = case.terms(partition, then).iter().rev().map(|term| term.began.id);
    let deposed = successors
        .take_while(|next| *next > send.sent && retried(then) < Some(send.sent))
        .find_map(|next| Some((case.term(partition, next)?, next)));
    let current = case.term(partition, then).map(|term| (term, then));
    let mut leaders = deposed.into_iter().chain(current);
    let (Term { began, batches, .. }, since, until) = leaders.find_map(|(term, until)| {
        let (since, is_waiting) = term.awaits_replica.until(until).last()?;
        is_waiting.then_some((term, *since, until))
    })?;
    let state = case.machines.get(&began.node).and_then(|it| it.during(began.id..until).last());
    let is_paused = matches!(state, Some((_, MachineState::Paused)));
    // A batch that arrived after a retry shows that the producer did reach the leader.
    let mut arrivals = batches.iter().filter(|batch| (since..until).contains(batch));
    let is_reached =
        (is_linked && !is_paused) || arrivals.any(|batch| retried(*batch) > Some(since));
    let says = format!("{} waited for a replica in the ISR from here on", began.node);
    is_reached.then(|| Evidence::new(since, says))
}
