//! Diagnoses why Kafka did not accept a record, or never received it.
//!
//! Most errors name their cause. For a timeout, the cause is whatever delayed the record. A fenced producer's error
//! does not say why it was fenced, so that is inferred from the coordinator's events.

use retrial_history::{
    Event, EventId, Failure, Loss, MachineEvent, Outcome, ProgramEvent, RecordId,
};
use retrial_invariants::{Evidence, Reason, rejected_marker};
use retrial_model::{MachineState, Transaction};
use retrial_plan::Cause;
use retrial_types::TopicPartition;
use rustc_hash::FxHashMap as HashMap;

use super::delays::{self, FailedSend, Retry};
use super::evidence::{describe_end, evidence_of, is_affected_by};
use super::lost::loss_of_identity;
use super::quorum::lost_quorum;
use super::transactions::why_outdated;
use crate::diagnosis::case::Case;

/// Returns the cause that an exception of the Java client implies, if any.
fn cause_of(error: &Failure) -> Option<Cause> {
    let name = error.root.as_ref().unwrap_or(&error.name);
    // The name may be followed by details in brackets.
    Some(match name.split(' ').next()? {
        "NotEnoughReplicasException" | "NotEnoughReplicasAfterAppendException" => {
            Cause::NotEnoughReplicas
        }
        "NotLeaderOrFollowerException"
        | "LeaderNotAvailableException"
        | "NetworkException"
        | "DisconnectException"
        | "TimeoutException" => Cause::NoLeader,
        "RecordTooLargeException" => Cause::RecordTooLarge,
        "InvalidRecordException" | "InvalidTimestampException" => Cause::InvalidRecord,
        "KafkaStorageException" => Cause::DiskFailed,
        "BufferExhaustedException" | "_QUEUE_FULL" => Cause::BufferFull,
        "InvalidPidMappingException" | "UnknownProducerIdException" => Cause::ProducerExpired,
        "InvalidProducerEpochException"
        | "ProducerFencedException"
        | "FencedInstanceIdException" => Cause::Fenced,
        _ => return None,
    })
}

/// Returns the failed sends of the producer, in order.
pub(crate) fn failed_sends<'a>(
    case: &Case<'a>,
    producer: &str,
) -> impl DoubleEndedIterator<Item = FailedSend<'a>> {
    case.send_ends.iter().filter_map(move |&event| match event.kind.program()? {
        ProgramEvent::SendEnded {
            record,
            outcome: Outcome::Failed { error } | Outcome::Unknown { error },
            ..
        } if *record.producer == *producer && &*error.name != "TransactionAbortedException" => {
            Some(FailedSend { record, event, error, sent: case.sent(record).unwrap_or(event.id) })
        }
        _ => None,
    })
}

pub(crate) fn why_send_failed(case: &Case<'_>, record: &FailedSend<'_>) -> Reason {
    let node = &record.event.node;
    let retry = delays::retry(case, record);
    let own = cause_of(record.error);
    // A process that exits closes its connections, which fails the sends in flight.
    let exit = case.stop_after(node, record.event.id).map(|stop| case.history.event(stop));
    let is_abandoned = case.is_program(node) && own == Some(Cause::NoLeader) && retry.is_none();
    if let Some(exit) = exit.filter(|exit| is_abandoned && exit.at == record.event.at) {
        return why_never_sent(exit);
    }
    let reported = match own {
        // The broker's last response may be more specific.
        None | Some(Cause::NoLeader | Cause::BufferFull) => {
            retry.and_then(|retry| cause_of(retry.error)).or(own)
        }
        certain => certain,
    };
    let place = record.out_of_reach(case);
    let then = record.event.id;
    // A recreated topic may have fewer partitions.
    let deleted = place.and_then(|it| case.partitions.at(&it, then).deleted_before(then));
    let found = match (reported, deleted) {
        (None | Some(Cause::NoLeader), Some(deleted)) => {
            Some((Cause::TopicDeleted, Evidence::new(deleted, "its topic was deleted")))
        }
        (Some(Cause::NoLeader), None) => {
            let delay = record.without_quorum(case).or_else(|| record.delay(case));
            delay.or_else(|| record.lost_connection(case))
        }
        (None | Some(Cause::Fenced), _) => {
            why_outdated(case, node, then).or_else(|| loss_of_identity(case, node, then))
        }
        (Some(Cause::ProducerExpired), _) => loss_of_identity(case, node, record.event.id),
        (Some(_), _) => None,
    };
    // A stale epoch does not always mean that another producer took over.
    let reported =
        reported.filter(|reported| *reported != Cause::Fenced).unwrap_or(Cause::Unexplained);
    let cause = found.as_ref().map_or(reported, |(cause, _)| *cause);
    let retry = retry.and_then(|retry| describe_retry(retry, node, record.sent, cause));
    Reason::new(cause, found.map(|(_, why)| why).into_iter().chain(retry))
}

/// Describes the retry of the record's own batch, or of an earlier one if that is why it had to wait.
fn describe_retry(
    retry: Retry<'_>,
    producer: &str,
    sent: EventId,
    cause: Cause,
) -> Option<Evidence> {
    let Retry { event, error } = retry;
    let says = match event > sent {
        true => format!("it was retried after {error}"),
        false if cause_of(error) != Some(cause) => return None,
        false => format!("{producer} retried an earlier batch after {error}"),
    };
    Some(Evidence::new(event, says))
}

impl FailedSend<'_> {
    /// Returns a partition that the producer could not reach. A client that reaches no broker forgets the partitions of
    /// its topic, so the record has none.
    fn out_of_reach(&self, case: &Case<'_>) -> Option<TopicPartition> {
        if let Some(partition) = self.partition() {
            return Some(partition.clone());
        }
        let producer = case.history.setup.producers.get(&*self.event.node)?;
        Some(TopicPartition::new(&*producer.topic, 0))
    }

    /// Returns the loss of the controller quorum, if the send waited for a leader or a follower that only the controllers could have
    /// replaced. The quorum may have returned too late, so the middle of the wait counts as well as its end.
    fn without_quorum(&self, case: &Case<'_>) -> Option<(Cause, Evidence)> {
        let place = self.out_of_reach(case)?;
        let middle = case.history.event(self.sent).at.midpoint(self.event.at);
        let mut moments = [case.event_at(middle)?.id, self.event.id].into_iter();
        let is_linked = link_fault(case, &self.event.node, self.sent, self.event.id).is_none();
        let lost = moments.find_map(|at| lost_quorum(case, &place, at)).filter(|_| is_linked)?;
        Some((Cause::NoQuorum, lost))
    }

    /// Returns what delayed the record: a missing marker, or a leader whose disk failed. If the leader was available,
    /// it is a replica that did not replicate, or a pause of the program itself.
    fn delay(&self, case: &Case<'_>) -> Option<(Cause, Evidence)> {
        if let Some(found) = self.missing_marker(case) {
            return Some(found);
        }
        let place = self.out_of_reach(case);
        if let Some(failed) =
            place.and_then(|place| delays::failed_disk(case, &place, self.event.id))
        {
            return Some((Cause::DiskFailed, evidence_of(case, failed)));
        }
        let is_linked = link_fault(case, &self.event.node, self.sent, self.event.id).is_none();
        if let Some(copy) = delays::missing_copy(case, self, is_linked) {
            return Some((Cause::NotReplicated, copy));
        }
        let pause = delays::pause(case, self)?;
        let is_first = delays::retry(case, self).is_none_or(|retry| retry.event > pause.event);
        is_first.then_some((Cause::Paused, pause))
    }

    /// Returns the fault on a real program's connection, if that hit the send before any fault of a broker did.
    fn lost_connection(&self, case: &Case<'_>) -> Option<(Cause, Evidence)> {
        let node = Some(&self.event.node).filter(|it| case.is_real(it))?;
        let faults = case.all_faults().iter();
        let mut faults =
            faults.filter(|it| it.overlaps(self.sent, self.event.id) && it.hinders_sends_of(node));
        let began = faults.clone().next()?.began;
        let fault = faults.find(|it| it.began == began && it.is_on_link_of(node))?;
        let is_answered = matches!(
            &*self.error.name,
            "NotLeaderOrFollowerException" | "LeaderNotAvailableException"
        );
        (!is_answered).then(|| (Cause::ConnectionLost, evidence_of(case, fault.event)))
    }

    /// Returns why the producer's previous transaction lacks a marker.
    fn missing_marker(&self, case: &Case<'_>) -> Option<(Cause, Evidence)> {
        let (rejected, error) = rejected_marker(case, &self.event.node, self.event.id)?;
        // A new coordinator does not report a marker that it wrote on the first attempt.
        if case.last_ack(&self.record.producer, None, self.event.id) > Some(rejected.id) {
            return None;
        }
        let cause = cause_of(error).filter(|cause| *cause != Cause::NoLeader)?;
        Some((cause, evidence_of(case, rejected)))
    }

    /// Returns what kept the producer from reaching the partition's leader: the topic did not exist yet, there was a
    /// network fault, or a broker was down.
    pub(crate) fn describe_obstacle(&self, case: &Case<'_>, cause: Cause) -> Option<Evidence> {
        if !matches!(cause, Cause::NoLeader | Cause::BufferFull) {
            return None;
        }
        let place = self.out_of_reach(case)?;
        if case.partitions.at(&place, self.event.id).created() > self.event.id {
            let says = format!("topic {} did not exist yet", place.topic);
            return Some(Evidence::new(self.event.id, says));
        }
        let obstacle = link_fault(case, &self.event.node, self.sent, self.event.id)
            .or_else(|| self.stopped_broker(case))?;
        Some(evidence_of(case, obstacle))
    }

    /// Returns the stop or pause of a replica's machine that was still down.
    fn stopped_broker<'a>(&self, case: &Case<'a>) -> Option<&'a Event> {
        let place = self.out_of_reach(case)?;
        let replicas = case.partitions.at(&place, self.event.id).replicas();
        let states = replicas.iter().filter_map(|node| case.machines.get(node));
        let changes = states.filter_map(|states| states.until(self.event.id).last());
        let (last, state) = changes.max_by_key(|(event, _)| *event)?;
        (*state != MachineState::Up).then(|| case.history.event(*last))
    }
}

/// Returns the last fault on the machine's links that had not ended when the record was sent.
fn link_fault<'a>(case: &Case<'a>, node: &str, sent: EventId, ended: EventId) -> Option<&'a Event> {
    let fault = case.faults.iter().copied().rfind(|event| {
        event.id < ended
            && matches!(event.kind.machine(), Some(MachineEvent::Fault { .. }))
            && is_affected_by(node, event)
    })?;
    let mut heals = case.heals.iter().filter(|(event, _)| (fault.id..sent).contains(&event.id));
    (!heals.any(|(_, what)| what.split(' ').any(|word| word == node))).then_some(fault)
}

/// Returns why the program's records are still in its client when it ends.
pub(crate) fn why_never_sent(end: &Event) -> Reason {
    let node = &end.node;
    let says = match end.kind.machine() {
        Some(MachineEvent::Stopped { loss: loss @ (Loss::Process | Loss::Power) }) => {
            format!("{node} {}", describe_end(*loss))
        }
        _ => format!("{node} ended without flush() or close()"),
    };
    Reason::new(Cause::NeverSent, [Evidence::new(end.id, says)])
}

/// Returns why the program never started sending: `initTransactions()` failed with this error.
pub(crate) fn why_not_started(case: &Case<'_>, event: &Event, error: &Failure) -> Reason {
    let says = format!("initTransactions() of {} failed with {error}", event.node);
    let failed = Evidence::new(event.id, says);
    match cause_of(error).and_then(|_| why_outdated(case, &event.node, event.id)) {
        Some((cause, why)) => Reason::new(cause, [why, failed]),
        None => Reason::new(Cause::CouldNotStart, [failed]),
    }
}

/// Returns why a transaction was aborted against its program's intent. `rejected` has the cause of each failed send.
pub(crate) fn why_uncommitted(
    case: &Case<'_>,
    transaction: &Transaction<'_>,
    rejected: &HashMap<&RecordId, Cause>,
) -> Reason {
    let node = transaction.node;
    let mut why = vec![Evidence::new(transaction.begun, format!("{} began", transaction.name()))];
    let requested = transaction.commit_requested;
    why.extend(
        requested.map(|requested| Evidence::new(requested, "its program requested the commit")),
    );
    let failure = transaction.commit_failure;
    let outdated =
        why_outdated(case, node, failure.map_or(transaction.last_event, |(event, _)| event));
    let cause = match failure {
        None => {
            let says = match requested {
                Some(_) => format!("{node} ended before it received a response"),
                None => format!("{node} ended before it requested the commit"),
            };
            why.push(Evidence::new(transaction.last_event, says));
            // Once a process has ended, another program may take its transactional id.
            match &outdated {
                Some((Cause::TransactionTimeout, _)) => Cause::TransactionTimeout,
                _ => Cause::NeverSent,
            }
        }
        Some((event, error)) => {
            let says = format!("commitTransaction() failed with {error}");
            why.push(Evidence::new(event, says));
            let failed_send =
                transaction.sent.iter().find_map(|record| rejected.get(record).copied());
            let reported = cause_of(error).filter(|cause| *cause != Cause::Fenced);
            let of_outdated = outdated.as_ref().map(|(cause, _)| *cause);
            failed_send.or(of_outdated).or(reported).unwrap_or(Cause::Unexplained)
        }
    };
    why.extend(outdated.filter(|(it, _)| *it == cause).map(|(_, evidence)| evidence));
    Reason::new(cause, why)
}
