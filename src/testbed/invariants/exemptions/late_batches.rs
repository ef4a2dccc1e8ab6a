//! Recognises the records of a transactional batch that reached its leader after its request had timed out.

use retrial_history::{EventId, Outcome, ProgramEvent, RecordId};
use retrial_model::{Model, ReportedOutcome, StoredRecord, Transaction};
use retrial_plan::{Exemption, RecordAt};

/// Returns the exemption that explains why the log has had a record here.
pub(crate) fn of_late_batch(model: &Model<'_>, place: &RecordAt) -> Option<Exemption> {
    let log = model.stored.logs(&place.partition).last()?;
    let stored =
        log.between(place.offset, place.offset + 1).iter().min_by_key(|copy| copy.is_lost())?;
    let record = stored.id;
    let transaction = model.transactions.of_record(record)?;
    if transaction.reported_outcome() == ReportedOutcome::Committed {
        return None;
    }
    if stored.is_visible() {
        next_transaction_joined(model, transaction, place)
            .map(|_| Exemption::LateTransactionRequest)
    } else {
        renumbering(model, transaction, record, place).map(|_| Exemption::BatchRenumbered)
    }
}

/// Returns the later transaction of the same process in which the record was appended, if that had written to the
/// partition itself and has the record's epoch. With transaction version 1 not even verification tells the two apart.
fn next_transaction_joined<'m, 'a>(
    model: &'m Model<'a>,
    transaction: &Transaction<'_>,
    RecordAt { partition, offset }: &RecordAt,
) -> Option<&'m Transaction<'a>> {
    let late = model.transactions.batch_at(partition, *offset)?;
    let marker = model.transactions.marker_after(partition, *offset)?;
    if late.part?.producer_epoch != marker.part?.producer_epoch {
        return None;
    }
    let ends_with_marker = |copy: &StoredRecord<'_>| {
        let own = model.transactions.marker_after(copy.partition, copy.offset);
        !copy.is_lost() && own.is_some_and(|own| own.event == marker.event)
    };
    model.transactions.all.iter().find(|next| {
        let mut sent = next.sent.iter().filter(|it| model.sent(it) < Some(late.event));
        next.initialised == transaction.initialised
            && next.begun > transaction.begun
            && sent.any(|record| model.stored.copies(record).any(ends_with_marker))
    })
}

/// Returns the failure after which the producer gave the record a lower sequence number, if its first copy has that
/// number and this one the original. A broker's error renumbers the batches after the failed one; an expiry does not.
fn renumbering(
    model: &Model<'_>,
    transaction: &Transaction<'_>,
    record: &RecordId,
    RecordAt { partition, offset }: &RecordAt,
) -> Option<EventId> {
    let copy = model.stored.copies(record).find(|copy| !copy.is_lost())?;
    let (its, first) = copy.place();
    let (renumbered, late) = (
        model.transactions.batch_at(its, first)?,
        model.transactions.batch_at(partition, *offset)?,
    );
    let is_renumbered = its == partition
        && !copy.is_visible()
        && renumbered.part?.producer_epoch == late.part?.producer_epoch
        && renumbered.base_sequence < late.base_sequence;
    let sent = model.sent(record).filter(|_| is_renumbered)?;
    let mut ends = model.send_ends.iter().filter(|it| (sent..renumbered.event).contains(&it.id));
    let failure = ends.find(|event| match event.kind.program() {
        Some(ProgramEvent::SendEnded {
            record: earlier,
            outcome: Outcome::Failed { error } | Outcome::Unknown { error },
            partition: Some(its),
            ..
        }) => {
            its == partition
                && &*error.name != "TimeoutException"
                && transaction.sent.iter().take_while(|it| **it != record).any(|it| *it == earlier)
        }
        _ => false,
    });
    failure.map(|event| event.id)
}
