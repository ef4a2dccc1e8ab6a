//! Checks that a trial stalls only for a reason: every simulated client has done its work by then, or has an exemption.

use retrial_history::{Event, EventId, Failure, Outcome, ProgramEvent, TransactionChange};
use retrial_model::{A_MINUTE, Model};
use retrial_plan::Cause;
use retrial_types::SortedMap;

use super::violation::{ProtocolViolations, is_real};
use super::{shares, stuck};
use crate::exemptions::{of_lag, of_producer, of_settling};
use crate::replicas::Replicas;
use crate::violation::Violation;

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    let Some(end) = model.stalled else { return };
    for (group, _) in model.history.setup.groups.iter().filter(|(_, it)| !it.reader) {
        for partition in model.logs.keys().filter(|it| model.topics_of(group).contains(&it.topic.0))
        {
            let next = match model.shares.contains_key(&**group) {
                true => shares::unfinished(model, group, partition),
                false => stuck::unprocessed(model, group, partition),
            };
            let Some(next) = next else { continue };
            let exemptions = of_lag(model, group, &next);
            let violation =
                hang(end, format!("{group} never gets past {next}"), Cause::NoOwner).of([next]);
            violations
                .add(Some(group), violation)
                .exempt_if_real(model, group)
                .exempt_by(exemptions);
        }
        if is_rebalancing(model, group) {
            let violation = hang(end, format!("{group} never ends its rebalance"), Cause::NoOwner);
            let exemption = of_settling(model, group);
            violations
                .add(Some(group), violation)
                .exempt_if_real(model, group)
                .exempt_by(exemption);
        }
    }
    for producer in unfinished_producers(model).filter(|it| model.group_of(it).is_none()) {
        let violation = hang(end, format!("{producer} never finishes"), Cause::SendStuck);
        let exemption = of_producer(model, producer);
        violations.add(None, violation).exempt_if_real(model, producer).exempt_by(exemption);
    }
}

fn hang(end: EventId, what: String, kind: Cause) -> Violation {
    Violation::new("hang", &*what, kind).because(end, what)
}

fn is_rebalancing(model: &Model<'_>, group: &str) -> bool {
    let state = model.final_states.get(group);
    state.is_some_and(|(_, state)| !matches!(*state, "Stable" | "Empty" | "Dead" | "Unknown"))
}

fn unfinished_producers<'m>(model: &'m Model<'_>) -> impl Iterator<Item = &'m str> {
    let producers = model.history.setup.producers.keys();
    producers.map(|name| &**name).filter(|name| model.is_running(name))
}

/// Checks that no producer waits, when the trial stalls, for a marker that a healthy partition has rejected.
pub(super) fn of_markers(
    model: &Model<'_>,
    stalls: &ProtocolViolations,
    violations: &mut ProtocolViolations,
) {
    let Some(end) = model.stalled else { return };
    if stalls.all.iter().all(|it| it.exemption.is_some()) {
        return;
    }
    for producer in unfinished_producers(model).filter(|it| !is_real(model, it)) {
        let Some((rejection, error)) = rejected_marker(model, producer, end) else { continue };
        let what = format!("a marker of {producer} was rejected with {error}, and never written");
        let violation = Violation::new("hanging-transaction", &*what, Cause::TransactionNotEnded);
        violations.add(None, violation.because(rejection.id, what));
    }
}

/// Checks that a coordinator completes each transaction that it has decided, once the cluster is healthy.
///
/// A coordinator that stops may leave a completion unreported. So the evidence is a call of the transaction's producer
/// that still times out a minute later.
pub(super) fn of_decisions<'a>(
    model: &Model<'a>,
    replicas: &Replicas<'a>,
    violations: &mut ProtocolViolations,
) {
    use TransactionChange::{Decided, Fenced, MarkerRejected, MarkerWritten};
    if model.stalled.is_none() || !replicas.partitions().all(|it| it.accepts_writes(model)) {
        return;
    }
    let Some(healed) = stuck::healed(model) else { return };
    let mut undone = SortedMap::new();
    for &event in &model.transactions.coordinated {
        match event.kind.transaction() {
            Some((id, Decided { .. })) => drop(undone.insert(&**id, event)),
            Some((_, Fenced { .. } | MarkerRejected { .. } | MarkerWritten { .. })) | None => {}
            Some((id, _)) => drop(undone.remove(&**id)),
        }
    }
    for (id, decision) in undone {
        let due = decision.at.max(healed.at) + A_MINUTE;
        let timeouts = model.producer_events.keys().filter_map(|producer| {
            let mut later = model.events_on(producer, decision.id..);
            later.find(|it| it.at >= due && timed_out_id(model, it) == Some(id))
        });
        let Some(timeout) = timeouts.min_by_key(|it| it.id) else { continue };
        let what = format!("the last transaction of {id} was decided, and never completed");
        let violation = Violation::new("hanging-transaction", what, Cause::TransactionNotEnded)
            .because(decision.id, format!("{} decided it", decision.node))
            .because(timeout.id, format!("{} still waits for it", timeout.node));
        violations.add(None, violation);
    }
}

/// Returns the transactional id, if the event is the timeout of `initTransactions()`, a commit or an abort.
fn timed_out_id<'a>(model: &Model<'a>, event: &'a Event) -> Option<&'a str> {
    let (id, outcome) = match event.kind.program()? {
        ProgramEvent::TransactionsInitialised { transactional_id, outcome } => {
            (&**transactional_id, outcome)
        }
        ProgramEvent::TransactionEnded { outcome, .. } => {
            (model.transactions.identity(&event.node, event.id)?.1, outcome)
        }
        _ => return None,
    };
    let (Outcome::Failed { error } | Outcome::Unknown { error }) = outcome else { return None };
    (&*error.name == "TimeoutException").then_some(id)
}

/// Returns the error that has kept the producer's previous transaction without a marker until `then`. The records of
/// its next transaction have to wait for that marker.
pub fn rejected_marker<'a>(
    model: &Model<'a>,
    node: &str,
    then: EventId,
) -> Option<(&'a Event, &'a Failure)> {
    let (_, id) = model.transactions.identity(node, then)?;
    let mut rejected = SortedMap::new();
    for event in model.transactions.coordinated.iter().take_while(|event| event.id < then) {
        match event.kind.transaction().filter(|(of, _)| ***of == *id) {
            Some((_, TransactionChange::MarkerRejected { partition, error })) => {
                rejected.insert(partition, (*event, error));
            }
            Some((_, TransactionChange::MarkerWritten { partition })) => {
                rejected.remove(partition);
            }
            _ => {}
        }
    }
    rejected.into_values().min_by_key(|(event, _)| event.id)
}
