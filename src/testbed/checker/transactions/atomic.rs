//! Checks that each transaction counts with all of its records or with none, as its program was told.

use retrial_history::RecordId;
use retrial_plan::Cause;
use retrial_types::{Offset, TopicPartition};

use crate::causes::{Reason, why_it_counts, why_it_is_aborted, why_vanished};
use crate::compaction::may_remove;
use crate::index::{Acked, Index};
use crate::verdict::{Evidence, Verdict, Violation, at};
use retrial_model::{Promise, Transaction};

type Place<'a> = (&'a TopicPartition, Offset);

/// The records of a transaction, by what consumers with `read_committed` get.
#[derive(Default)]
struct Records<'a> {
    counted: Vec<Place<'a>>,
    /// Acknowledged records that do not count, or that are in no log.
    missing: Vec<Place<'a>>,
}

/// Judges the transactions of a producer or group, or all that wrote to a topic.
pub(crate) fn whole_or_not_at_all(index: &Index<'_>, of: &str) -> Verdict {
    let mut examined = 0;
    let mut violations = Vec::new();
    for transaction in index.transactions.all.iter().filter(|it| is_of(index, it, of)) {
        let Records { counted, missing } = records(index, transaction);
        let promise = transaction.promise();
        let failed = transaction.sent.iter().find_map(|record| index.given_up(record));
        let (anomaly, what, records, reason) = match (promise, failed) {
            (Promise::Committed, Some(failed)) => {
                let why = Evidence::new(failed, "the client gave up one of its records");
                let what = "was committed without one of its records";
                ("lost-write", what, Vec::new(), Reason::new(Cause::WrongOutcome, [why]))
            }
            _ if counted.is_empty() && missing.is_empty() => continue,
            (Promise::Committed, _) if !missing.is_empty() => {
                let why = why_missing(index, transaction, missing[0]);
                ("lost-write", "was committed, but these records are missing", missing, why)
            }
            (Promise::Aborted, _) if !counted.is_empty() => {
                let why = why_it_counts(index, transaction, counted[0]);
                ("aborted-read", "was not committed, but these records count", counted, why)
            }
            (Promise::Unknown, _) if !counted.is_empty() && !missing.is_empty() => {
                let why = why_missing(index, transaction, missing[0]);
                ("torn-transaction", "counts without these records", missing, why)
            }
            _ => {
                examined += 1;
                continue;
            }
        };
        examined += 1;
        violations.push(
            Violation::new(anomaly, format!("{} {what}", transaction.name()), reason)
                .of(records.into_iter().map(|(partition, offset)| at(partition, offset)))
                .with(crate::transactions::evidence(transaction)),
        );
    }
    Verdict::of(index, examined, violations, "no transaction wrote a record")
}

fn is_of(index: &Index<'_>, transaction: &Transaction<'_>, of: &str) -> bool {
    let mut places = transaction.sent.iter().flat_map(|record| index.transactions.places(record));
    **transaction.node == *of
        || index.group_of(transaction.node) == Some(of)
        || places.any(|(partition, _)| Index::is_of(partition, of))
}

fn records<'a>(index: &Index<'a>, transaction: &Transaction<'a>) -> Records<'a> {
    let mut records = Records::default();
    for record in &transaction.sent {
        let places = index.transactions.places(record);
        match places.iter().find(|(partition, offset)| index.fates.counts(partition, *offset)) {
            Some(place) => records.counted.push(*place),
            None => records.missing.extend(places.first().copied().or_else(|| gone(index, record))),
        }
    }
    records
}

/// Returns the place of an acknowledged record that its log lost. Retention, compaction and operators may delete records.
fn gone<'a>(index: &Index<'a>, record: &RecordId) -> Option<Place<'a>> {
    let acked = index.ack_of(record)?;
    let Acked { partition, offset, event, .. } = acked;
    let was_deleted = index.incarnations.at(partition, event).deletion_of(offset).is_some()
        || may_remove(index, &acked);
    (index.logs.contains_key(partition) && !was_deleted).then_some((partition, offset))
}

fn why_missing(
    index: &Index<'_>,
    transaction: &Transaction<'_>,
    (partition, offset): Place<'_>,
) -> Reason {
    if index.fates.of_record(partition, offset).is_some() {
        return why_it_is_aborted(index, transaction);
    }
    why_vanished(index, partition, offset, transaction.over)
}
