//! Checks that a write is confirmed only when the followers have it, and that a failed one is in no log.

use std::collections::VecDeque;

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, LogChange, NodeName, OffsetReach, Outcome,
    ProgramEvent, RecordId, ReplicaChange, TransactionResult,
};
use retrial_plan::Cause;
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::mistake::{Checked, may_have_losses};
use super::watermarks::Watermarks;
use crate::{Violation, index::Index, verdict::at};
use crate::{
    loads::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC},
    replicas::METADATA,
};

/// The appends to the topic of one kind of coordinators.
#[derive(Default)]
struct Appends<'a> {
    /// Those that no high watermark has passed yet, by partition.
    waiting: SortedMap<&'a TopicPartition, VecDeque<(Offset, EventId)>>,
    /// The last one that is committed.
    committed: Option<EventId>,
    /// The last one of all.
    last: Option<EventId>,
}

impl<'a> Appends<'a> {
    fn take(&mut self, event: &'a Event, partition: &'a TopicPartition, marks: &Watermarks<'_>) {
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
            _ => {}
        }
    }

    /// True if nothing that was appended after this event is committed.
    fn has_none_since(&self, event: EventId) -> bool {
        self.last.is_some() && self.committed.is_none_or(|committed| committed < event)
    }
}

#[derive(Default)]
struct Answers<'a> {
    marks: Watermarks<'a>,
    offsets: Appends<'a>,
    transactions: Appends<'a>,
    /// The commits of each consumer that have no answer yet.
    committing: HashMap<&'a NodeName, Vec<(&'a [OffsetReach], EventId)>>,
    /// The last acknowledgement in the open transaction of each program.
    acked: HashMap<&'a NodeName, EventId>,
    /// The sends that failed for certain.
    failed: HashMap<&'a RecordId, EventId>,
    /// The first request of each leader for another ISR that has no answer yet.
    asking: HashMap<(&'a NodeName, &'a TopicPartition), EventId>,
    /// The last request of each leader, with the partition epoch that it names.
    asked_last: HashMap<(&'a NodeName, &'a TopicPartition), (EventId, i32)>,
    /// The last partition epoch that the committed metadata has shown.
    partition_epochs: HashMap<&'a TopicPartition, i32>,
    /// The last time that a high watermark of the metadata log rose.
    metadata_committed: Option<EventId>,
}

pub(super) fn check(index: &Index<'_>, checked: &mut Checked) {
    let mut answers = Answers::default();
    for event in &index.history.events {
        answers.marks.take(event);
        if let Some((partition, change)) = event.kind.replica() {
            answers.of_controller(event, partition, change, checked);
        }
        match &event.kind {
            EventKind::Log { partition, .. } | EventKind::Replica { partition, .. } => {
                match partition.topic.as_str() {
                    OFFSETS_TOPIC => answers.offsets.take(event, partition, &answers.marks),
                    TRANSACTIONS_TOPIC => {
                        answers.transactions.take(event, partition, &answers.marks)
                    }
                    _ => {}
                }
            }
            EventKind::Partition { partition, change } => {
                answers.partition_epochs.extend(change.partition_epoch().map(|it| (partition, it)));
            }
            EventKind::Program(of_program) => {
                answers.of_producer(index, event, of_program, checked)
            }
            EventKind::Client(of_client) => answers.of_consumer(index, event, of_client, checked),
            _ => {}
        }
    }
    if !answers.failed.is_empty() {
        answers.failed_and_written(index, checked);
    }
}

impl<'a> Answers<'a> {
    fn of_producer(
        &mut self,
        index: &Index<'_>,
        event: &'a Event,
        of_program: &'a ProgramEvent,
        checked: &mut Checked,
    ) {
        let node = &event.node;
        match of_program {
            ProgramEvent::SendEnded { record, outcome: Outcome::Ok, partition, offset } => {
                self.acked.insert(node, event.id);
                checked.examined += 1;
                let setup = index.history.setup.producers.get(&record.producer);
                let Some(partition) = partition else { return };
                if setup.is_none_or(|producer| &*producer.acks != "all") {
                    return;
                }
                if *offset < Offset(0) {
                    return without_offset(index, event, record, partition, checked);
                }
                if let Some(behind) = self.marks.lacks(partition, *offset) {
                    let place = at(partition, *offset);
                    let mut logged =
                        index.logs.get(partition).into_iter().flat_map(|log| log.records);
                    // Another offset is no early answer if the record was committed there.
                    let other = logged.find(|it| it.id.as_ref() == Some(record));
                    let other = other.filter(|it| self.marks.lacks(partition, it.offset).is_none());
                    let (cause, but) = match other {
                        Some(other) => {
                            (Cause::WrongAnswer, format!("and is at offset {}", other.offset))
                        }
                        None => (Cause::AnsweredEarly, "above the high watermark".to_owned()),
                    };
                    let what = format!("{record} was acked at {place}, {but}");
                    let violation = Violation::new("early-answer", &*what, cause);
                    checked.add(None, violation.with([behind]).because(event.id, what).of([place]));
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
                self.committed(index, event, checked);
            }
            _ => {}
        }
    }

    /// Checks that the outcome of a confirmed transaction is replicated.
    fn committed(&mut self, index: &Index<'_>, event: &'a Event, checked: &mut Checked) {
        let node = &event.node;
        let Some(acked) = self.acked.remove(node) else { return };
        checked.examined += 1;
        if !self.transactions.has_none_since(acked) {
            return;
        }
        let (cause, lacks) = match self.transactions.last > Some(acked) {
            true => (Cause::AnsweredEarly, "replicated"),
            false => (Cause::WrongOutcome, "written"),
        };
        let what = format!("a transaction of {node} was confirmed, and no outcome is {lacks}");
        let violation = Violation::new("early-answer", &*what, cause)
            .because(acked, "its last write was acked")
            .because(event.id, what);
        checked.add(index.group_of(node), violation);
    }

    /// Checks that the controller confirms a new ISR only when it has committed something since the request.
    fn of_controller(
        &mut self,
        event: &'a Event,
        partition: &'a TopicPartition,
        change: &ReplicaChange,
        checked: &mut Checked,
    ) {
        let replica = (&event.node, partition);
        match change {
            ReplicaChange::HighWatermark { .. } if partition.topic.as_str() == METADATA => {
                self.metadata_committed = Some(event.id);
            }
            ReplicaChange::IsrChangeAsked { partition_epoch, .. } => {
                self.asking.entry(replica).or_insert(event.id);
                self.asked_last.insert(replica, (event.id, *partition_epoch));
            }
            ReplicaChange::IsrConfirmed { partition_epoch, .. } => {
                if let Some((asked, known)) = self.asked_last.remove(&replica)
                    && *partition_epoch > known + 1
                {
                    checked.add(None, outdated_isr(event, partition, asked, known));
                }
                let Some(asked) = self.asking.remove(&replica) else { return };
                let is_new =
                    self.partition_epochs.get(partition).is_some_and(|it| it < partition_epoch);
                checked.examined += 1;
                if is_new && self.metadata_committed.is_some_and(|committed| committed < asked) {
                    let node = &event.node;
                    let what = format!(
                        "the controller confirmed an ISR of {partition}, and has not committed it"
                    );
                    let violation = Violation::new("early-answer", &*what, Cause::AnsweredEarly)
                        .because(asked, format!("{node} asked for another ISR"))
                        .because(event.id, what);
                    checked.add(None, violation.of([at(partition, Offset(0))]));
                }
            }
            _ => {}
        }
    }

    fn of_consumer(
        &mut self,
        index: &Index<'_>,
        event: &'a Event,
        of_client: &'a ClientEvent,
        checked: &mut Checked,
    ) {
        let node = &event.node;
        match of_client {
            ClientEvent::CommitInvoked { offsets, .. } if !offsets.is_empty() => {
                self.committing.entry(node).or_default().push((offsets, event.id));
            }
            ClientEvent::CommitEnded { offsets, outcome, .. } => {
                let Some(open) = self.committing.get_mut(node) else { return };
                // Of equal commits the last one counts as ended, so that each is judged by the earliest call.
                let Some(first) = open.iter().position(|(its, _)| its == offsets) else { return };
                let asked = open[first].1;
                let last = open.iter().rposition(|(its, _)| its == offsets).unwrap_or(first);
                open.remove(last);
                checked.examined += 1;
                if *outcome == Outcome::Ok && self.offsets.has_none_since(asked) {
                    let what = format!("a commit of {node} was confirmed, and is not replicated");
                    let violation = Violation::new("early-answer", &*what, Cause::AnsweredEarly)
                        .because(asked, format!("{node} sent a commit"))
                        .because(event.id, what);
                    checked.add(index.group_of(node), violation);
                }
            }
            _ => {}
        }
    }

    fn failed_and_written(&self, index: &Index<'_>, checked: &mut Checked) {
        for (partition, log) in &index.logs {
            for record in log.records {
                let Some((id, failed)) =
                    record.id.as_ref().and_then(|id| self.failed.get_key_value(id))
                else {
                    continue;
                };
                // The records of an aborted transaction fail, wherever they are.
                if index.fates.counts(partition, record.offset) {
                    let place = at(partition, record.offset);
                    let what = format!("{id} has failed for certain, and is at {place}");
                    let violation = Violation::new("failed-write", what, Cause::WrongAnswer)
                        .because(*failed, format!("the program was told that {id} is not written"))
                        .because(log.event, format!("the log holds it at {place}"));
                    checked.add_at(*failed, None, violation.of([place]));
                }
            }
        }
    }
}

/// Returns the mistake of a controller that confirmed an ISR although the partition had changed since its leader asked.
fn outdated_isr(
    answer: &Event,
    partition: &TopicPartition,
    asked: EventId,
    epoch: i32,
) -> Violation {
    let what = format!("the controller took an outdated request for another ISR of {partition}");
    Violation::new("outdated-isr", &*what, Cause::NotFenced)
        .because(asked, format!("{} asked in partition epoch {epoch}", answer.node))
        .because(answer.id, what)
        .of([at(partition, Offset(0))])
}

/// Checks that a record that was acknowledged without an offset is in its log. Kafka answers so to an old duplicate.
fn without_offset(
    index: &Index<'_>,
    ack: &Event,
    record: &RecordId,
    partition: &TopicPartition,
    checked: &mut Checked,
) {
    let incarnation = index.incarnations.at(partition, ack.id);
    let is_kept = !incarnation.is_deleted() && ack.id < index.read_back && !may_have_losses(index);
    let Some(log) = index.logs.get(partition).filter(|log| is_kept && log.is_whole()) else {
        return;
    };
    if log.records.iter().all(|it| it.id.as_ref() != Some(record)) {
        let what = format!("{record} was acked without an offset, and is not in {partition}");
        let violation =
            Violation::new("lost-write", &*what, Cause::WrongAnswer).because(ack.id, what);
        checked.add(None, violation.of([at(partition, Offset(0))]));
    }
}
