//! Checks that a write is acknowledged only when the followers have it, and that a failed one is in no log.

use std::collections::VecDeque;

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, LogChange, NodeName, Outcome, PartitionOffset,
    ProgramEvent, RecordId, ReplicaChange, TransactionResult,
};
use retrial_model::{Model, OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::violation::ProtocolViolations;
use super::watermarks::Watermarks;
use crate::replicas::METADATA;
use crate::violation::{Violation, at};

/// The appends to a coordinator's internal topic.
#[derive(Default)]
struct Appends<'a> {
    /// Those that no high watermark has passed yet, by partition.
    waiting: SortedMap<&'a TopicPartition, VecDeque<(Offset, EventId)>>,
    /// The last one that is committed.
    committed: Option<EventId>,
    /// The last one that a new leader had in its log, and so loaded, before it was committed.
    loaded: Option<EventId>,
    /// The last one of all.
    last: Option<EventId>,
}

impl<'a> Appends<'a> {
    fn apply(&mut self, event: &'a Event, partition: &'a TopicPartition, marks: &Watermarks<'_>) {
        match &event.kind {
            EventKind::Log { change: LogChange::Appended { base_offset, .. }, .. } => {
                self.last = Some(event.id);
                match marks.of(partition) {
                    Some(_) => {
                        let waiting = self.waiting.entry(partition).or_default();
                        // An earlier leader's appends from here on are truncated.
                        waiting.retain(|(offset, _)| offset < base_offset);
                        waiting.push_back((*base_offset, event.id));
                    }
                    None => self.committed = Some(event.id),
                }
            }
            EventKind::Replica { change: ReplicaChange::HighWatermark { offset }, .. } => {
                let Some(waiting) = self.waiting.get_mut(partition) else { return };
                while let Some((_, append)) = waiting.front().filter(|(base, _)| base < offset) {
                    self.committed = self.committed.max(Some(*append));
                    waiting.pop_front();
                }
            }
            EventKind::Replica { change: ReplicaChange::Leads { start, .. }, .. } => {
                let mut waiting = self.waiting.get(partition).into_iter().flatten();
                let kept = waiting.rfind(|(base, _)| base < start);
                self.loaded = self.loaded.max(kept.map(|(_, append)| *append));
            }
            _ => {}
        }
    }

    /// True if nothing that was appended after this event is committed.
    fn has_none_since(&self, event: EventId) -> bool {
        self.last.is_some() && self.committed.is_none_or(|committed| committed < event)
    }
}

#[derive(Default)]
struct Responses<'a> {
    marks: Watermarks<'a>,
    offsets: Appends<'a>,
    transactions: Appends<'a>,
    /// The commits of each consumer that have no response yet.
    committing: HashMap<&'a NodeName, Vec<(&'a [PartitionOffset], EventId)>>,
    /// The last acknowledgement in the open transaction of each program.
    acked: HashMap<&'a NodeName, EventId>,
    /// The sends that failed for certain.
    failed: HashMap<&'a RecordId, EventId>,
    /// Each leader's first AlterPartition request that has no response yet.
    pending_isr_requests: HashMap<(&'a NodeName, &'a TopicPartition), EventId>,
    /// The last request of each leader, with the partition epoch that it names.
    last_isr_request: HashMap<(&'a NodeName, &'a TopicPartition), (EventId, i32)>,
    /// The last partition epoch that the committed metadata has shown.
    partition_epochs: HashMap<&'a TopicPartition, i32>,
    /// The last time that a high watermark of the metadata log rose.
    metadata_committed: Option<EventId>,
}

pub(super) fn check(model: &Model<'_>, violations: &mut ProtocolViolations) {
    let mut responses = Responses::default();
    for event in &model.history.events {
        responses.marks.apply(event);
        if let Some((partition, change)) = event.kind.replica() {
            responses.of_controller(event, partition, change, violations);
        }
        match &event.kind {
            EventKind::Log { partition, .. } | EventKind::Replica { partition, .. } => {
                match partition.topic.as_str() {
                    OFFSETS_TOPIC => responses.offsets.apply(event, partition, &responses.marks),
                    TRANSACTIONS_TOPIC => {
                        responses.transactions.apply(event, partition, &responses.marks)
                    }
                    _ => {}
                }
            }
            EventKind::Partition { partition, change } => {
                responses
                    .partition_epochs
                    .extend(change.partition_epoch().map(|it| (partition, it)));
            }
            EventKind::Program(of_program) => {
                responses.of_producer(model, event, of_program, violations)
            }
            EventKind::Client(of_client) => {
                responses.of_consumer(model, event, of_client, violations)
            }
            _ => {}
        }
    }
    if !responses.failed.is_empty() {
        responses.failed_and_written(model, violations);
    }
}

impl<'a> Responses<'a> {
    fn of_producer(
        &mut self,
        model: &Model<'_>,
        event: &'a Event,
        of_program: &'a ProgramEvent,
        violations: &mut ProtocolViolations,
    ) {
        let node = &event.node;
        match of_program {
            ProgramEvent::SendEnded { record, outcome: Outcome::Ok, partition, offset } => {
                self.acked.insert(node, event.id);
                violations.examined += 1;
                let setup = model.history.setup.producers.get(&record.producer);
                let Some(partition) = partition else { return };
                if setup.is_none_or(|producer| &*producer.acks != "all") || *offset < Offset(0) {
                    return;
                }
                if let Some(watermark) = self.marks.uncommitted_at(partition, *offset) {
                    let place = at(partition, *offset);
                    let mut logged =
                        model.logs.get(partition).into_iter().flat_map(|log| log.records);
                    // If the record was committed at another offset, the response was wrong rather than early.
                    let other = logged.find(|it| it.id.as_ref() == Some(record));
                    let other = other
                        .filter(|it| self.marks.uncommitted_at(partition, it.offset).is_none());
                    let (cause, but) = match other {
                        Some(other) => {
                            (Cause::WrongSendResult, format!("and is at offset {}", other.offset))
                        }
                        None => (Cause::AcknowledgedEarly, "above the high watermark".to_owned()),
                    };
                    let what = format!("{record} was acked at {place}, {but}");
                    let violation = Violation::new("early-response", &*what, cause);
                    violations
                        .add(None, violation.with([watermark]).because(event.id, what).of([place]));
                }
            }
            ProgramEvent::SendEnded { record, outcome: Outcome::Failed { .. }, .. } => {
                self.failed.insert(record, event.id);
            }
            ProgramEvent::OffsetsSent { outcome: Outcome::Ok, .. } => {
                self.acked.insert(node, event.id);
            }
            ProgramEvent::TransactionBegun => {
                self.acked.remove(node);
            }
            ProgramEvent::TransactionEnded {
                result: TransactionResult::Commit,
                outcome: Outcome::Ok,
            } => {
                self.committed(model, event, violations);
            }
            _ => {}
        }
    }

    /// Checks that the outcome of a confirmed transaction is replicated.
    fn committed(
        &mut self,
        model: &Model<'_>,
        event: &'a Event,
        violations: &mut ProtocolViolations,
    ) {
        let node = &event.node;
        let Some(acked) = self.acked.remove(node) else { return };
        violations.examined += 1;
        if !self.transactions.has_none_since(acked) {
            return;
        }
        let (cause, lacks) = match self.transactions.last > Some(acked) {
            true => (Cause::AcknowledgedEarly, "replicated"),
            false => (Cause::WrongOutcome, "written"),
        };
        let what = format!("a transaction of {node} was confirmed, and no outcome is {lacks}");
        let violation = Violation::new("early-response", &*what, cause)
            .because(acked, "its last write was acked")
            .because(event.id, what);
        // The wire does not show to which transaction a repeated EndTxn belongs.
        violations
            .add(model.group_of(node), violation)
            .exempt_if_real(model, node)
            .exempt_if(self.transactions.loaded > Some(acked), Exemption::OutcomeLoaded);
    }

    /// Checks that the controller confirms a new ISR only when it has committed something since the request.
    fn of_controller(
        &mut self,
        event: &'a Event,
        partition: &'a TopicPartition,
        change: &ReplicaChange,
        violations: &mut ProtocolViolations,
    ) {
        let replica = (&event.node, partition);
        match change {
            ReplicaChange::HighWatermark { .. } if partition.topic.as_str() == METADATA => {
                self.metadata_committed = Some(event.id);
            }
            ReplicaChange::IsrChangeRequested { partition_epoch, .. } => {
                self.pending_isr_requests.entry(replica).or_insert(event.id);
                self.last_isr_request.insert(replica, (event.id, *partition_epoch));
            }
            ReplicaChange::IsrConfirmed { partition_epoch, .. } => {
                if let Some((requested, known)) = self.last_isr_request.remove(&replica)
                    && *partition_epoch > known + 1
                {
                    violations.add(None, outdated_isr(event, partition, requested, known));
                }
                let Some(requested) = self.pending_isr_requests.remove(&replica) else { return };
                let is_new =
                    self.partition_epochs.get(partition).is_some_and(|it| it < partition_epoch);
                violations.examined += 1;
                if is_new && self.metadata_committed.is_some_and(|committed| committed < requested)
                {
                    let node = &event.node;
                    let what = format!(
                        "the controller confirmed an ISR of {partition}, and has not committed it"
                    );
                    let violation =
                        Violation::new("early-response", &*what, Cause::AcknowledgedEarly)
                            .because(requested, format!("{node} requested an ISR change"))
                            .because(event.id, what);
                    violations.add(None, violation.of([at(partition, Offset(0))]));
                }
            }
            _ => {}
        }
    }

    fn of_consumer(
        &mut self,
        model: &Model<'_>,
        event: &'a Event,
        of_client: &'a ClientEvent,
        violations: &mut ProtocolViolations,
    ) {
        let node = &event.node;
        match of_client {
            ClientEvent::CommitInvoked { offsets, .. } if !offsets.is_empty() => {
                self.committing.entry(node).or_default().push((offsets, event.id));
            }
            ClientEvent::CommitEnded { offsets, outcome, .. } => {
                let Some(open) = self.committing.get_mut(node) else { return };
                // Among identical commits the last one counts as ended, so that each is checked against the earliest
                // call.
                let Some(first) = open.iter().position(|(its, _)| its == offsets) else { return };
                let requested = open[first].1;
                let last = open.iter().rposition(|(its, _)| its == offsets).unwrap_or(first);
                open.remove(last);
                violations.examined += 1;
                if *outcome == Outcome::Ok && self.offsets.has_none_since(requested) {
                    let what = format!("a commit of {node} was confirmed, and is not replicated");
                    let violation =
                        Violation::new("early-response", &*what, Cause::AcknowledgedEarly)
                            .because(requested, format!("{node} sent a commit"))
                            .because(event.id, what);
                    violations.add(model.group_of(node), violation);
                }
            }
            _ => {}
        }
    }

    fn failed_and_written(&self, model: &Model<'_>, violations: &mut ProtocolViolations) {
        for (partition, log) in &model.logs {
            for record in log.records {
                let Some((id, failed)) =
                    record.id.as_ref().and_then(|id| self.failed.get_key_value(id))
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
