//! Checks that each transaction ends, with the outcome that was reported to the application.

use retrial_history::{DecisionReason, EventId, TransactionOutcome, TransactionResult};
use retrial_model::{Model, ReportedOutcome, Transaction};
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, TopicPartition};

use super::fencing::lifetime;
use super::violation::{ProtocolViolations, is_real};
use crate::exemptions::of_unfenced_append;
use crate::violation::{Evidence, Violation, at};

type Place<'a> = (&'a TopicPartition, Offset);

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    if model.missing_final_state().is_some() {
        return;
    }
    for (partition, (event, stable)) in &model.last_stable {
        left_open(model, (partition, *stable), *event, violations);
    }
    for transaction in &model.transactions.all {
        wrong_outcome(model, transaction, violations);
    }
}

/// Checks that consumers with `read_committed` can read the log to its end.
fn left_open(
    model: &Model<'_>,
    (partition, stable): Place<'_>,
    end: EventId,
    violations: &mut ProtocolViolations,
) {
    let batches = model.transaction_outcomes.batches(partition);
    let Some(log) = model.logs.get(partition).filter(|_| !batches.is_empty()) else { return };
    let open = batches
        .iter()
        .filter(|(_, outcome)| *outcome == TransactionOutcome::Open)
        .map(|(batch, _)| batch.base);
    let open = open.chain([stable]).filter(|offset| *offset < log.end).map(|offset| {
        let record = log.at(offset).and_then(|record| record.id.as_ref());
        (offset, record.and_then(|record| model.transactions.of_record(record)))
    });
    // An application may still be busy with its transaction while the logs are read back.
    let over = open.filter(|(_, it)| it.is_none_or(|it| it.last_event <= model.read_back));
    let Some((offset, transaction)) = over.min_by_key(|(offset, _)| *offset) else { return };
    let place = at(partition, offset);
    let late = transaction.and_then(|it| late_append(model, it, (partition, offset)));
    let is_unverified = late.is_some() && model.history.setup.skips_verification;
    // Only its epoch fences a producer that was replaced.
    let replaced = transaction.and_then(|transaction| model.transactions.replacement(transaction));
    let unfenced = late.as_ref().filter(|late| replaced.is_some_and(|event| event < late.event));
    let unfenced = unfenced.and_then(|late| of_unfenced_append(model, partition, late.event));
    let cause = if late.is_some() { Cause::LateAppend } else { Cause::TransactionNotEnded };
    let was_over =
        transaction.map(|it| Evidence::new(it.last_event, format!("{} was over", it.name())));
    let since = late.as_ref().or(was_over.as_ref()).map_or(end, |it| it.event);
    let violation = Violation::new(
        "hanging-transaction",
        format!("the transaction with {place} never ended"),
        cause,
    )
    .with(was_over.into_iter().chain(late))
    .because(end, format!("no marker follows {place}"))
    .of([place]);
    let found = violations.add(None, violation).since(since);
    found.exempt_if(is_unverified, Exemption::LateTransactionRequest);
    found.exempt_by(unfenced);
    // A real program may end with an open transaction whose timeout is longer than the trial.
    let setup = &model.history.setup;
    let has_programs =
        !setup.programs.is_empty() || setup.groups.values().any(|group| group.program);
    found.exempt_if(
        transaction.map_or(has_programs, |it| is_real(model, it.node)),
        Exemption::RealClient,
    );
}

/// Returns the append of a record, if it came when its transaction was over or its producer replaced.
fn late_append(
    model: &Model<'_>,
    transaction: &Transaction<'_>,
    (partition, offset): Place<'_>,
) -> Option<Evidence> {
    let append = model.append_of(partition, offset)?;
    let leader = &model.history.event(append).node;
    (append > last_moment(model, transaction)).then(|| {
        Evidence::new(append, format!("{leader} appended {} only then", at(partition, offset)))
    })
}

/// Returns the transaction's last event, or the event at which another process took over its transactional id if that
/// is earlier.
fn last_moment(model: &Model<'_>, transaction: &Transaction<'_>) -> EventId {
    model
        .transactions
        .replacement(transaction)
        .map_or(transaction.last_event, |event| transaction.last_event.min(event))
}

/// Checks that a transaction's records in the logs are all committed or all aborted, as reported to the application.
fn wrong_outcome(
    model: &Model<'_>,
    transaction: &Transaction<'_>,
    violations: &mut ProtocolViolations,
) {
    let counts =
        |(partition, offset): &Place<'_>| model.transaction_outcomes.is_visible(partition, *offset);
    let places = transaction.sent.iter().map(|record| model.transactions.places(record));
    let committed = places.clone().find_map(|places| places.iter().copied().find(counts));
    let mut hidden =
        places.filter(|places| !places.iter().any(counts)).filter_map(|it| it.first().copied());
    let (place, result, what) = match (transaction.reported_outcome(), committed, hidden.next()) {
        (ReportedOutcome::Aborted, Some(place), _) => {
            (place, TransactionResult::Commit, "was not committed, but this record is")
        }
        (ReportedOutcome::Committed, _, Some(place))
        | (ReportedOutcome::Unknown, Some(_), Some(place)) => {
            (place, TransactionResult::Abort, "was committed, but this record is not")
        }
        _ => return,
    };
    let until = match result {
        TransactionResult::Commit => transaction
            .commit_requested
            .unwrap_or(transaction.last_event)
            .min(last_moment(model, transaction)),
        TransactionResult::Abort => transaction.last_event,
    };
    let mut during = model.transactions.decisions(transaction, transaction.begun..=until);
    let decision = during.find(|(_, it, _)| *it == result);
    // `fencing` checks the commits that follow a timeout.
    if decision.is_some_and(|(.., why)| why == DecisionReason::Timeout) {
        return;
    }
    let unrequested = decision.filter(|(.., why)| *why == DecisionReason::Requested);
    let unrequested = unrequested.map(|(event, ..)| {
        Evidence::new(
            event.id,
            format!("{} ended it on a request that was not meant for it", event.node),
        )
    });
    let late =
        late_append(model, transaction, place).filter(|_| result == TransactionResult::Commit);
    let (cause, request) = match (late, unrequested) {
        (Some(late), _) => (Cause::LateAppend, Some(late)),
        (None, Some(unrequested)) => (Cause::LateEnd, Some(unrequested)),
        (None, None) => (Cause::WrongOutcome, None),
    };
    let is_permitted = request.is_some()
        && (model.history.setup.skips_verification || may_keep_epoch(model, transaction));
    let violation =
        Violation::new("wrong-outcome", format!("{} {what}", transaction.name()), cause)
            .with(lifetime(transaction).chain(request))
            .of([at(place.0, place.1)]);
    violations
        .add(None, violation)
        .exempt_if(is_permitted, Exemption::LateTransactionRequest)
        .exempt_if_real(model, transaction.node);
}

/// True if a marker of the transaction has the epoch of its records, as with transaction version 1.
fn may_keep_epoch(model: &Model<'_>, transaction: &Transaction<'_>) -> bool {
    let mut places = transaction.sent.iter().flat_map(|record| model.transactions.places(record));
    places.any(|(partition, offset)| {
        let batch = model.transactions.batch_at(partition, *offset);
        let epochs = [batch, model.transactions.marker_after(partition, *offset)]
            .map(|append| Some(append?.part?.producer_epoch));
        epochs[0] == epochs[1]
    })
}
