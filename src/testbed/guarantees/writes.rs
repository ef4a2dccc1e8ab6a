//! The guarantee that Kafka accepts a producer's records.

use retrial_history::{Event, Outcome, ProgramEvent, RecordId, TransactionOutcome};
use retrial_model::{Fate, Model, ReportedOutcome, Transaction, machine_of};
use retrial_plan::Exemption;
use retrial_types::SortedSet;

use crate::anomalies::{AbortedUnrequested, NeverSent, NotStarted, SendFailed};
use crate::check::{Check, Exclusion, Unknown};

/// `writes-accepted`: every send is acknowledged, and every transaction whose commit the program requests is committed.
///
/// *Examines* every send. It is a violation if the send failed, if the program ended while the record was still in its
/// client, or if its transaction was aborted without the program requesting it and the record was not sent again. It is
/// also a violation if the last `initTransactions()` failed. The verdict is unknown if the trial stopped waiting for a
/// real producer.
///
/// *Excludes* `aborted-by-program` and `append-unconfirmed`.
///
/// *Does not check* records that a real program's client library drops before sending them (skipped sequence numbers
/// make the verdict unknown), or aborted transactions of group members, which repeat that work.
pub(crate) fn writes_accepted<'a>(model: &'a Model<'a>, of: &'a str) -> Check<'a> {
    let senders = model.history.setup.producers.keys();
    let all = senders.chain(model.producer_events.keys().copied()).map(|name| &**name);
    let own: SortedSet<&str> = all.filter(|it| machine_of(it) == of).chain([of]).collect();
    let check = Check::default().or_unknown(model.cut_off_program(of).map(Unknown::CutOff));
    own.into_iter().fold(check, |check, producer| add_producer(model, producer, check))
}

fn add_producer<'a>(model: &'a Model<'a>, producer: &'a str, mut check: Check<'a>) -> Check<'a> {
    let mut failed = Vec::new();
    for event in model.send_ends.iter().copied() {
        let Some(ProgramEvent::SendEnded { record, outcome, .. }) = event.kind.program() else {
            continue;
        };
        let subject = match outcome {
            _ if *record.producer != *producer => continue,
            Outcome::Ok => Ok(None),
            Outcome::Failed { error } if &*error.name == "TransactionAbortedException" => {
                Err(Exclusion::of(record, Exemption::AbortedByProgram, event.id))
            }
            Outcome::Failed { error } | Outcome::Unknown { error } => {
                Ok(Some(SendFailed { record, event, error }))
            }
        };
        failed.extend(check.examine(subject).flatten());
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
    let left = never_sent(model, producer, &mut check);
    let not_started = Vec::from_iter(not_started(model, producer));
    check.with(failed).with(aborted).with(not_started).with_unfinished(
        model,
        machine_of(producer),
        left,
    )
}

fn events_of<'a>(model: &'a Model<'a>, producer: &str) -> &'a [&'a Event] {
    let mut all = model.producer_events.iter();
    all.find(|(node, _)| ****node == *producer).map_or(&[], |(_, events)| events)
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
    check: &mut Check<'a>,
) -> Vec<NeverSent<'a>> {
    let mut left: Vec<_> = model.sent.iter().map(|(record, sent)| (*sent, *record)).collect();
    left.retain(|(_, record)| {
        *record.producer == *producer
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
