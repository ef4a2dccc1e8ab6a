//! Describes anomalies of transactions.

use retrial_guarantees::{
    AbortedButVisible, CommittedWithFailure, Cycle, DirtyRead, DirtyState, Hanging, Place,
    StuckStableOffset, Torn, TransactionOvertaken,
};
use retrial_history::{Delivery, TransactionResult};
use retrial_invariants::{Evidence, GroupedViolations, Reason, Violation, at};
use retrial_model::{ReportedOutcome, Transaction};
use retrial_plan::Cause;

use crate::diagnosis::case::Case;
use crate::diagnosis::causes::{why_aborted_despite_commit, why_open, why_vanished, why_visible};

/// Returns the start of a transaction, and its outcome as its program knows it.
fn evidence(transaction: &Transaction<'_>) -> impl Iterator<Item = Evidence> {
    let began = Evidence::new(transaction.begun, format!("{} began", transaction.name()));
    let reported = transaction
        .confirmed_end
        .map(|(end, it)| Evidence::new(end, format!("the outcome reported to its program: {it}")));
    [began].into_iter().chain(reported)
}

fn of_transaction(
    transaction: &Transaction<'_>,
    (anomaly, what): (&str, &str),
    records: &[Place<'_>],
    reason: Reason,
) -> Violation {
    Violation::new(anomaly, format!("{} {what}", transaction.name()), reason)
        .of(records.iter().map(|(partition, offset)| at(partition, *offset)))
        .with(evidence(transaction))
}

pub(super) fn with_failure(anomaly: &CommittedWithFailure<'_>) -> Violation {
    let why = Evidence::new(anomaly.failed, "the send of one of its records failed");
    let what = ("lost-write", "was committed without one of its records");
    of_transaction(anomaly.transaction, what, &[], Reason::new(Cause::WrongOutcome, [why]))
}

pub(super) fn torn(case: &Case<'_>, Torn { transaction, missing }: &Torn<'_>) -> Violation {
    let (partition, offset) = missing[0];
    let mut copies = transaction.sent.iter().flat_map(|record| case.stored.copies(record));
    let reason = match copies.any(|copy| copy.place() == missing[0] && !copy.is_lost()) {
        true => why_aborted_despite_commit(case, transaction),
        false => why_vanished(case, partition, offset, transaction.last_event),
    };
    let what = match transaction.reported_outcome() {
        ReportedOutcome::Committed => {
            ("lost-write", "was committed, but these records are missing")
        }
        _ => ("torn-transaction", "is visible without these records"),
    };
    of_transaction(transaction, what, missing, reason)
}

pub(super) fn aborted_counts(case: &Case<'_>, anomaly: &AbortedButVisible<'_>) -> Violation {
    let AbortedButVisible { transaction, counted } = anomaly;
    let what = ("aborted-read", "was not committed, but these records are visible");
    of_transaction(transaction, what, counted, why_visible(case, transaction, counted[0]))
}

pub(super) fn dirty_reads(case: &Case<'_>, group: &str, all: &[DirtyRead<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for read @ &DirtyRead { poll, record, transaction, state } in all {
        let (anomaly, state) = match state {
            DirtyState::Aborted => ("aborted-read", "is aborted"),
            DirtyState::NeverEnded => ("uncommitted-read", "was never committed"),
            DirtyState::StillOpen => ("uncommitted-read", "was still open"),
        };
        let place = at(&record.partition, record.offset);
        grouped.add((transaction.begun, anomaly), place.clone(), || {
            let what = format!("{group} got {place}, but {} {state}", transaction.name());
            Violation::new(anomaly, what, why_read(case, group, read))
                .with(evidence(transaction))
                .because(poll.id, format!("{} got {place}, which is part of it", poll.node))
                .of([place])
        });
    }
    grouped.into_violations()
}

fn why_read(case: &Case<'_>, group: &str, read: &DirtyRead<'_>) -> Reason {
    let Delivery { partition, offset, .. } = read.record;
    if !case.reads_committed(group) {
        return Cause::ReadUncommitted.into();
    }
    let mut reason = why_visible(case, read.transaction, (partition, *offset));
    if reason.cause == Cause::Unexplained {
        let marker = case.transactions.marker_after(partition, *offset);
        reason.cause = match marker.filter(|it| it.event < read.poll.id).and_then(|it| it.marker())
        {
            Some(TransactionResult::Abort) => Cause::AbortNotSkipped,
            Some(TransactionResult::Commit) => Cause::WrongOutcome,
            None => Cause::Unexplained,
        };
    }
    reason
}

pub(super) fn overtaken(case: &Case<'_>, all: &[TransactionOvertaken<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &TransactionOvertaken { late: (own, (partition, offset)), overtaking: (later, there) } in
        all
    {
        let [first, second] = [there, offset].map(|offset| at(partition, offset));
        grouped.add((partition, own.begun), second.clone(), || {
            let name = own.name();
            let other = later.name();
            let what = format!("{second} of {name} follows {first} of {other}, which began later");
            Violation::new("reordered", what, why_visible(case, own, (partition, offset)))
                .of([second])
                .because(own.begun, format!("{name} began"))
                .because(later.begun, format!("{other} began after it"))
        });
    }
    grouped.into_violations()
}

pub(super) fn hanging(case: &Case<'_>, all: &[Hanging<'_>]) -> Vec<Violation> {
    let mut grouped = GroupedViolations::new();
    for &Hanging { place: (partition, offset), producer } in all {
        let place = at(partition, offset);
        grouped.add((partition, producer), place.clone(), || {
            let what = format!("the transaction with {place} never ended");
            Violation::new("hanging-transaction", what, why_open(case, partition, offset))
                .because(case.last_stable[&partition].0, format!("no marker follows {place}"))
                .of([place])
        });
    }
    grouped.into_violations()
}

pub(super) fn stuck(case: &Case<'_>, anomaly: &StuckStableOffset<'_>) -> Violation {
    let (partition, offset) = anomaly.place;
    let what = format!("consumers with read_committed cannot read {partition} past {offset}");
    let says =
        format!("{partition} ends at {}, and is stable up to {offset}", case.logs[&partition].end);
    Violation::new("stuck-last-stable-offset", what, why_open(case, partition, offset))
        .because(case.last_stable[&partition].0, says)
        .of([at(partition, offset)])
}

pub(super) fn cycle(Cycle { transactions, by_reads }: &Cycle<'_>) -> Violation {
    let (anomaly, did) = match by_reads {
        true => ("G1c", "read each other's records"),
        false => ("G0", "wrote before each other"),
    };
    let names: Vec<_> = transactions.iter().map(|transaction| transaction.name()).collect();
    Violation::new(anomaly, format!("{} {did}", names.join(" and ")), Cause::Unexplained)
        .with(transactions.iter().filter_map(|transaction| evidence(transaction).next()))
}
