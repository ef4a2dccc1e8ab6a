//! Checks that a write is acknowledged only when the followers have it, and that a failed one is in no log.

use std::ops::Range;

use retrial_history::{
    Event, EventId, LogChange, Outcome, ProgramEvent, RecordId, ReplicaChange, TransactionResult,
};
use retrial_model::{END, METADATA_TOPIC, Model, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, Transaction};
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, SortedMap, TopicName, TopicPartition, partition_of_key};
use rustc_hash::FxHashMap as HashMap;

use super::{reads::uncommitted, violation::ProtocolViolations};
use crate::violation::{Violation, at};

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    let mut failed = HashMap::default();
    for event in &model.send_ends {
        let Some(ProgramEvent::SendEnded { record, outcome, .. }) = event.kind.program() else {
            continue;
        };
        if *outcome == Outcome::Ok {
            violations.examined += 1;
            if let Some(violation) = acked_early(model, event) {
                violations.add(None, violation);
            }
        } else if let Outcome::Failed { .. } = outcome {
            failed.insert(record, event.id);
        }
    }
    if !failed.is_empty() {
        failed_and_written(model, &failed, violations);
    }
    model.transactions.all.iter().for_each(|it| of_transaction(model, it, violations));
    of_commits(model, violations);
    for partition in model.partitions.names() {
        of_controller(model, partition, violations);
    }
}

/// Checks that a record that was acknowledged with `acks=all` is below the high watermark.
fn acked_early(model: &Model<'_>, event: &Event) -> Option<Violation> {
    let ProgramEvent::SendEnded { record, partition, offset, .. } = event.kind.program()? else {
        return None;
    };
    model.history.setup.producers.get(&record.producer).filter(|it| &*it.acks == "all")?;
    let partition = partition.as_ref().filter(|_| *offset >= Offset(0))?;
    let watermark = uncommitted(model, partition, *offset, event.id)?;
    let place = at(partition, *offset);
    let mut logged = model.logs.get(partition).into_iter().flat_map(|log| log.records);
    // If the record was committed at another offset, the response was wrong rather than early.
    let other = logged.find(|it| it.id.as_ref() == Some(record));
    let other = other.filter(|it| uncommitted(model, partition, it.offset, event.id).is_none());
    let (cause, but) = match other {
        Some(other) => (Cause::WrongSendResult, format!("and is at offset {}", other.offset)),
        None => (Cause::AcknowledgedEarly, "above the high watermark".to_owned()),
    };
    let what = format!("{record} was acked at {place}, {but}");
    let violation = Violation::new("early-response", &*what, cause);
    Some(violation.with([watermark]).because(event.id, what).of([place]))
}

/// Returns the appends to any partition of the topic during these events, each with its first offset.
fn appends<'a>(
    model: &Model<'a>,
    topic: &str,
    during: Range<EventId>,
) -> impl Iterator<Item = (EventId, &'a TopicPartition, Offset)> {
    model.events_of_topic(topic, during).filter_map(|event| match event.kind.log()? {
        (partition, LogChange::Appended { base_offset, .. }) => {
            Some((event.id, partition, *base_offset))
        }
        _ => None,
    })
}

/// Returns what the partition's replicas reported during these events.
fn reports<'a>(
    model: &Model<'a>,
    partition: &TopicPartition,
    during: Range<EventId>,
) -> impl Iterator<Item = (&'a Event, &'a ReplicaChange)> {
    let events = model.events_of_partition(partition, during);
    events.filter_map(|event| Some((event, event.kind.replica()?.1)))
}

/// True if a coordinator's topic is in use, and nothing was both appended to it and committed during these events.
fn commits_nothing(model: &Model<'_>, topic: &str, during: Range<EventId>) -> bool {
    let has_committed = appends(model, topic, during.clone()).any(|(append, partition, base)| {
        model.partitions.high_watermark(partition, append).is_none()
            || reports(model, partition, append..during.end).any(
                |(_, it)| matches!(it, ReplicaChange::HighWatermark { offset } if *offset > base),
            )
    });
    !has_committed && appends(model, topic, EventId::default()..during.end).next().is_some()
}

/// Checks that the outcome of a confirmed transaction is replicated.
fn of_transaction(
    model: &Model<'_>,
    transaction: &Transaction<'_>,
    violations: &mut ProtocolViolations,
) {
    use ProgramEvent::{OffsetsSent, SendEnded};
    let Some((confirmed, TransactionResult::Commit)) = transaction.confirmed_end else { return };
    let node = transaction.node;
    let acked = model.events_on(node, transaction.begun..confirmed).rfind(|it| {
        matches!(
            it.kind.program(),
            Some(SendEnded { outcome: Outcome::Ok, .. } | OffsetsSent { outcome: Outcome::Ok, .. })
        )
    });
    let Some(acked) = acked.map(|it| it.id) else { return };
    violations.examined += 1;
    if !commits_nothing(model, TRANSACTIONS_TOPIC, acked..confirmed) {
        return;
    }
    let (cause, lacks) = match appends(model, TRANSACTIONS_TOPIC, acked..confirmed).next() {
        Some(_) => (Cause::AcknowledgedEarly, "replicated"),
        None => (Cause::WrongOutcome, "written"),
    };
    let is_loaded = is_outcome_loaded(model, transaction.transactional_id, acked..confirmed);
    let what = format!("a transaction of {node} was confirmed, and no outcome is {lacks}");
    let violation = Violation::new("early-response", &*what, cause)
        .because(acked, "its last write was acked")
        .because(confirmed, what);
    // The wire does not show to which transaction a repeated EndTxn belongs.
    violations
        .add(model.group_of(node), violation)
        .exempt_if_real(model, node)
        .exempt_if(is_loaded, Exemption::OutcomeLoaded);
}

/// True if a new coordinator of the transactional id found two appends of these events in its log, which it loads whether
/// or not they are committed. It confirms a commit only if it finds the completion as well as the decision.
fn is_outcome_loaded(model: &Model<'_>, transactional_id: &str, during: Range<EventId>) -> bool {
    let partitions = model.partitions.topics().get(&TopicName::from(TRANSACTIONS_TOPIC));
    let own = partition_of_key(transactional_id, partitions.map_or(0, |it| it.len() as i32));
    let written = appends(model, TRANSACTIONS_TOPIC, during.clone());
    written.filter(|(_, partition, _)| partition.partition == own).skip(1).any(
        |(append, partition, base)| {
            reports(model, partition, append..during.end)
                .any(|(_, it)| matches!(it, ReplicaChange::Leads { start, .. } if *start > base))
        },
    )
}

/// Checks that a confirmed offset commit is replicated.
fn of_commits(model: &Model<'_>, violations: &mut ProtocolViolations) {
    // The responses to identical calls that overlap cannot be told apart, so each is checked against the earliest call.
    let mut overlapping = HashMap::default();
    for call in model.commit_calls().filter(|it| !it.offsets.is_empty()) {
        let node = call.member;
        let end = call.ended.map_or(END, |(end, _)| end);
        let calls = overlapping.entry((node, call.offsets)).or_insert(call.invoked..end);
        let requested = if calls.contains(&call.invoked) { calls.start } else { call.invoked };
        *calls = requested..calls.end.max(end);
        let Some((_, outcome)) = call.ended else { continue };
        violations.examined += 1;
        if *outcome == Outcome::Ok && commits_nothing(model, OFFSETS_TOPIC, requested..end) {
            let what = format!("a commit of {node} was confirmed, and is not replicated");
            let violation = Violation::new("early-response", &*what, Cause::AcknowledgedEarly)
                .because(requested, format!("{node} sent a commit"))
                .because(end, what);
            violations.add(model.group_of(node), violation);
        }
    }
}

/// Checks that the controller confirms a new ISR only when it has committed something since the request.
fn of_controller(
    model: &Model<'_>,
    partition: &TopicPartition,
    violations: &mut ProtocolViolations,
) {
    // Each leader's first request without a response, and its last one with the partition epoch that it names.
    let mut pending: SortedMap<_, (EventId, EventId, i32)> = SortedMap::new();
    for (event, change) in reports(model, partition, EventId::default()..END) {
        let node = &event.node;
        if let ReplicaChange::IsrChangeRequested { partition_epoch, .. } = change {
            let first = pending.get(node).map_or(event.id, |(first, ..)| *first);
            pending.insert(node, (first, event.id, *partition_epoch));
        }
        let ReplicaChange::IsrConfirmed { partition_epoch, .. } = change else { continue };
        let Some((requested, last, known)) = pending.remove(node) else { continue };
        if *partition_epoch > known + 1 {
            violations.add(None, outdated_isr(event, partition, last, known));
        }
        violations.examined += 1;
        let shown = model.partitions.at(partition, event.id).partition_epochs.at(event.id);
        let committed = model.events_of_topic(METADATA_TOPIC, ..event.id).rfind(|it| {
            matches!(it.kind.replica(), Some((_, ReplicaChange::HighWatermark { .. })))
        });
        if shown.is_some_and(|it| it < partition_epoch)
            && committed.is_some_and(|it| it.id < requested)
        {
            let what =
                format!("the controller confirmed an ISR of {partition}, and has not committed it");
            let violation = Violation::new("early-response", &*what, Cause::AcknowledgedEarly)
                .because(requested, format!("{node} requested an ISR change"))
                .because(event.id, what);
            violations.add(None, violation.of([at(partition, Offset(0))]));
        }
    }
}

/// Checks that no record is visible whose send failed for certain.
fn failed_and_written(
    model: &Model<'_>,
    failed: &HashMap<&RecordId, EventId>,
    violations: &mut ProtocolViolations,
) {
    for (partition, log) in &model.logs {
        for record in log.records {
            let Some((id, failed)) = record.id.as_ref().and_then(|id| failed.get_key_value(id))
            else {
                continue;
            };
            // The sends of an aborted transaction fail even if their records are in the log.
            if model.transaction_outcomes.is_visible(partition, record.offset) {
                let place = at(partition, record.offset);
                let what = format!("{id} definitely failed, but is at {place}");
                let violation = Violation::new("failed-write", what, Cause::WrongSendResult)
                    .because(*failed, format!("the client reported that {id} is not written"))
                    .because(log.event, format!("the log holds it at {place}"));
                violations
                    .add(None, violation.of([place]))
                    .since(*failed)
                    .exempt_if_real(model, &id.producer);
            }
        }
    }
}

/// Returns the violation of a controller that confirmed an ISR although the partition had changed since its leader's
/// request.
fn outdated_isr(
    response: &Event,
    partition: &TopicPartition,
    requested: EventId,
    epoch: i32,
) -> Violation {
    let what = format!("the controller accepted a stale ISR change for {partition}");
    Violation::new("outdated-isr", &*what, Cause::NotFenced)
        .because(
            requested,
            format!("{} sent the request in partition epoch {epoch}", response.node),
        )
        .because(response.id, what)
        .of([at(partition, Offset(0))])
}
