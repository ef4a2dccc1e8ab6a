//! The guarantee that Kafka accepts a producer's records.

use retrial_history::{Event, NodeName, Outcome, ProgramEvent, RecordId, TransactionOutcome};
use retrial_model::{Fate, Model, ReportedOutcome, Transaction, machine_of};
use retrial_plan::Exemption;
use retrial_types::{Offset, SortedSet};
use rustc_hash::FxHashSet as HashSet;

use crate::anomalies::{AbortedUnrequested, NeverAppended, NeverSent, NotStarted, SendFailed};
use crate::check::{Check, Exclusion, Unknown};

/// `writes-accepted`: every record is acknowledged, and every transaction whose commit the program requests is committed.
///
/// *Examines* every record that was sent. Unless another attempt at it was acknowledged, it is a violation if its send failed,
/// if the program ended while it was still in its client, or if it was sent with `acks=0` and no log has had it. So is a
/// transaction that was aborted without the program requesting it, if its records were not sent again, and a failure of the
/// last `initTransactions()`. The verdict is unknown if the trial stopped waiting for a real producer.
///
/// *Excludes* `acks-zero`, `aborted-by-program` and `append-unconfirmed`.
///
/// *Does not check* records that a real program's client library drops before sending them (skipped sequence numbers
/// make the verdict unknown), or aborted transactions of group members, which repeat that work.
pub(crate) fn writes_accepted<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let senders = model.history.setup.producers.keys();
    let all = senders.chain(model.producer_events.keys().copied()).map(|name| &**name);
    let own: SortedSet<&str> = all.filter(|it| machine_of(it) == of).chain([of]).collect();
    let check = Check::default().or_unknown(model.cut_off_program(of).map(Unknown::CutOff));
    let mut check = own.into_iter().fold(check, |check, name| add_producer(model, name, check));
    check.checked = check.covered.as_ref().map_or(0, |records| records.len() as u64);
    check
}

fn add_producer<'a>(model: &'a Model<'a>, producer: &'a str, mut check: Check<'a>) -> Check<'a> {
    let ends = model.send_ends_near(producer).filter_map(|event| match event.kind.program()? {
        ProgramEvent::SendEnded { record, outcome, offset, .. }
            if *record.producer == *producer =>
        {
            Some((event, record, outcome, is_unacknowledged(model, record, *offset)))
        }
        _ => None,
    });
    let accepted = ends.clone().filter(|(_, record, outcome, is_unacknowledged)| {
        **outcome == Outcome::Ok && !is_unacknowledged && !model.transactions.may_be_aborted(record)
    });
    let accepted: HashSet<u64> = accepted.map(|(_, record, ..)| record.number).collect();
    let (mut failed, mut never_appended) = (Vec::new(), Vec::new());
    for (event, record, outcome, is_unacknowledged) in ends {
        match outcome {
            _ if accepted.contains(&record.number) => {}
            Outcome::Ok if !is_unacknowledged => {}
            Outcome::Ok if was_appended(model, record) || model.missing_final_state().is_some() => {
                check.exclude(Exclusion::of(record, Exemption::AcksZero, event.id));
                continue;
            }
            Outcome::Ok => never_appended.push(NeverAppended { record, event }),
            Outcome::Failed { error } if &*error.name == "TransactionAbortedException" => {
                check.exclude(Exclusion::of(record, Exemption::AbortedByProgram, event.id));
                continue;
            }
            Outcome::Failed { error } | Outcome::Unknown { error } => {
                failed.push(SendFailed { record, event, error });
            }
        }
        check.cover(record);
    }
    let own = model
        .transactions
        .all
        .iter()
        .filter(|it| **it.node == *producer && model.group_of(machine_of(producer)).is_none());
    let aborted = own.filter(|it| is_aborted_unrequested(model, it)).filter_map(|transaction| {
        let mut records = transaction.sent.clone();
        records.retain(|record| {
            let again = RecordId { attempt: record.attempt + 1, ..(*record).clone() };
            model.sent(&again).is_none() && failed.iter().all(|it| it.record != *record)
        });
        (!records.is_empty()).then_some(AbortedUnrequested { transaction, records })
    });
    let aborted = aborted.collect();
    let left = never_sent(model, producer, &accepted, &mut check);
    let not_started = Vec::from_iter(not_started(model, producer));
    check.with(failed).with(never_appended).with(aborted).with(not_started).with_unfinished(
        model,
        machine_of(producer),
        left,
    )
}

/// True if the client has not waited for a response, and so knows no offset.
fn is_unacknowledged(model: &Model<'_>, record: &RecordId, offset: Offset) -> bool {
    let setup = model.history.setup.producers.get(&record.producer);
    offset < Offset(0) && setup.is_some_and(|producer| &*producer.acks == "0")
}

fn was_appended(model: &Model<'_>, record: &RecordId) -> bool {
    model.stored.copies(record).next().is_some()
}

fn events_of<'a>(model: &'a Model<'a>, producer: &str) -> &'a [&'a Event] {
    model.producer_events.get(&NodeName::from(producer)).map_or(&[], |events| events)
}

/// True if none of the transaction's records is visible, although the program requested the commit or died before it
/// could.
fn is_aborted_unrequested(model: &Model<'_>, transaction: &Transaction<'_>) -> bool {
    let has_died = transaction.confirmed_end.is_none()
        && model.history.event(transaction.last_event).kind.is_stop();
    let mut copies = transaction.sent.iter().flat_map(|record| model.stored.copies(record));
    let is_aborted = copies.clone().any(|copy| {
        copy.fate == Fate::Present || copy.outcome == Some(TransactionOutcome::Aborted)
    });
    (transaction.commit_requested.is_some() || has_died)
        && transaction.reported_outcome() != ReportedOutcome::Committed
        && (transaction.reported_outcome() == ReportedOutcome::Aborted || is_aborted)
        && !copies.any(|copy| copy.is_visible())
}

fn not_started<'a>(model: &'a Model<'a>, producer: &str) -> Option<NotStarted<'a>> {
    let (event, outcome) =
        events_of(model, producer).iter().rev().find_map(|event| match event.kind.program() {
            Some(ProgramEvent::TransactionsInitialised { outcome, .. }) => Some((*event, outcome)),
            _ => None,
        })?;
    match outcome {
        Outcome::Ok => None,
        Outcome::Failed { error } | Outcome::Unknown { error } => Some(NotStarted { event, error }),
    }
}

/// Returns the non-transactional records that have no outcome and are in no log, although their program has ended.
fn never_sent<'a>(
    model: &'a Model<'a>,
    producer: &str,
    accepted: &HashSet<u64>,
    check: &mut Check<'a>,
) -> Vec<NeverSent<'a>> {
    let sends = model.sends_of(producer);
    let mut left = Vec::from_iter(sends.filter_map(|(id, _)| Some((model.sent(id)?, id))));
    left.retain(|(_, record)| {
        *record.producer == *producer
            && !accepted.contains(&record.number)
            && !model.has_ended(record)
            && !model.is_logged(record)
            && model.transactions.of_record(record).is_none()
    });
    if left.is_empty() || model.missing_final_state().is_some() {
        return Vec::new();
    }
    left.sort_unstable();
    let done = events_of(model, producer)
        .iter()
        .filter(|it| matches!(it.kind.program(), Some(ProgramEvent::ProducerDone { .. })));
    let never = left.into_iter().filter_map(|(sent, record)| {
        let done = done.clone().map(|it| it.id).find(|it| *it > sent);
        let end =
            model.history.event(done.into_iter().chain(model.stop_after(producer, sent)).min()?);
        check.examine(match model.stored.copies(record).next() {
            Some(lost) => Err(Exclusion::of(record, Exemption::AppendUnconfirmed, lost.since)),
            _ => Ok(NeverSent { record, sent, end }),
        })
    });
    never.collect()
}
