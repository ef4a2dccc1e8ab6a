//! Diagnoses why a log has two copies of a record, or has it after a record that was sent later.

use retrial_history::{ClientEvent, Event, EventId, RecordId};
use retrial_invariants::{Evidence, Reason};
use retrial_model::machine_of;
use retrial_plan::Cause;
use retrial_types::TopicPartition;

use crate::diagnosis::case::Case;

/// Returns why the log, or a group's sink, has both of these attempts at a record. If they are equal, a single attempt
/// was duplicated.
pub(crate) fn why_duplicated(
    case: &Case<'_>,
    [one, other]: [&RecordId; 2],
    retry: Option<&Event>,
) -> Reason {
    if one != other {
        let sent = [one, other].into_iter().filter_map(|id| {
            let says = format!("the application sent the record, as {id}");
            Some(Evidence::new(case.sent(id)?, says))
        });
        let Some(stop) = stop_between(case, [one, other]) else {
            // Without sequence numbers, the wire does not tell an application's second send from its library's retry. After a
            // fault, a library may also retry a batch whose acknowledgement it has discarded.
            let setup = case.history.setup.producers.get(&one.producer);
            let may_be_retry = case.is_real(&one.producer)
                && setup.is_some_and(|setup| !setup.idempotent)
                && case
                    .all_faults()
                    .iter()
                    .any(|fault| Some(fault.began) < case.sent(one).max(case.sent(other)));
            let cause = match (may_be_retry, case.ack_of(one).and(case.ack_of(other))) {
                (false, _) => Cause::Resent,
                (true, None) => Cause::RetryDuplicate,
                (true, Some(_)) => Cause::Unexplained,
            };
            return Reason::new(cause, sent);
        };
        let stopped = Evidence::new(stop, format!("{} stopped", machine_of(&one.producer)));
        return Reason::new(Cause::ResentAfterRestart, sent.chain([stopped]));
    }
    let sent = case.sent(one).map(|sent| Evidence::new(sent, format!("{one} was sent, once")));
    let retry = retry.and_then(|event| match event.kind.client() {
        Some(ClientEvent::BatchRetried { error, .. }) => {
            let says = format!("{} retried its batch after {error}", event.node);
            Some(Evidence::new(event.id, says))
        }
        _ => None,
    });
    let cause = if retry.is_some() { Cause::RetryDuplicate } else { Cause::Unexplained };
    Reason::new(cause, sent.into_iter().chain(retry))
}

/// Returns the end of the real program's process that made the earlier of two attempts, if a later process made the other.
fn stop_between(case: &Case<'_>, [one, other]: [&RecordId; 2]) -> Option<EventId> {
    let machine = Some(machine_of(&one.producer)).filter(|it| case.is_program(it))?;
    let (one, other) = (case.sent(one)?, case.sent(other)?);
    case.stop_after(machine, one.min(other)).filter(|stop| *stop < one.max(other))
}

/// Returns why a record follows one that was sent later, with the retry or the process exit that explains it.
pub(crate) fn why_out_of_order<'a>(
    case: &Case<'a>,
    partition: &TopicPartition,
    record: &RecordId,
    before: &RecordId,
) -> (Cause, Option<&'a Event>) {
    if record.attempt > 1 && case.sent(record) > case.sent(before) {
        return (Cause::Resent, None);
    }
    let retry = case.retry_of(record, partition);
    if retry.is_some() {
        return (Cause::RetryReorder, retry);
    }
    let stop = case.sent(record).and_then(|sent| case.stop_after(&record.producer, sent));
    match stop.filter(|stop| Some(*stop) < case.sent(before)) {
        Some(stop) => (Cause::OvertakenAfterRestart, Some(case.history.event(stop))),
        None => (Cause::Unexplained, None),
    }
}
