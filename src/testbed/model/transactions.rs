//! The transactions of a history, as the programs ran them.

use std::ops::RangeBounds;

use retrial_history::{
    BatchAt, ClientEvent, DecisionReason, Delivery, Event, EventId, EventKind, Failure, FinalEvent,
    GroupChange, History, LogChange, MachineEvent, NodeName, Outcome, PartitionOffset,
    ProgramEvent, RecordId, TransactionChange, TransactionOutcomes, TransactionPart,
    TransactionResult,
};
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::clients::machine_of;
use crate::{records::Acked, timelines::OFFSETS_TOPIC};

/// The calls of one transaction.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Transaction<'a> {
    pub node: &'a NodeName,
    /// Its number among the machine's transactions, starting at 1.
    pub number: usize,
    pub transactional_id: &'a str,
    /// The event at which `initTransactions()` returned in the same process.
    pub initialised: EventId,
    pub begun: EventId,
    /// The records that the program had received and not yet put into a transaction.
    pub received: Vec<&'a Delivery>,
    pub sent: Vec<&'a RecordId>,
    /// Offsets that are committed with it.
    pub offsets: Vec<&'a PartitionOffset>,
    /// The first call to commit it.
    pub commit_requested: Option<EventId>,
    /// The last time that such a call returned an error.
    pub commit_failure: Option<(EventId, &'a Failure)>,
    /// The event at which a commit or abort returned successfully.
    pub confirmed_end: Option<(EventId, TransactionResult)>,
    /// The last event of the process that belongs to it. No batch of the transaction may be appended after that.
    pub last_event: EventId,
}

/// The outcome of a transaction, as its program knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportedOutcome {
    /// The commit succeeded.
    Committed,
    /// The abort succeeded, or the program never requested a commit.
    Aborted,
    /// The program requested the commit and got no confirmation.
    Unknown,
}

impl Transaction<'_> {
    /// Returns its outcome, as its program knows it.
    pub fn reported_outcome(&self) -> ReportedOutcome {
        match (self.confirmed_end, self.commit_requested) {
            (Some((_, TransactionResult::Commit)), _) => ReportedOutcome::Committed,
            (Some((_, TransactionResult::Abort)), _) | (None, None) => ReportedOutcome::Aborted,
            (None, Some(_)) => ReportedOutcome::Unknown,
        }
    }

    /// True if it commits an offset past the record.
    pub fn covers(&self, partition: &TopicPartition, offset: Offset) -> bool {
        self.offsets.iter().any(|reach| reach.partition == *partition && reach.offset > offset)
    }

    /// Returns its name in reports: `transaction 3 of shop`.
    pub fn name(&self) -> String {
        format!("transaction {} of {}", self.number, self.node)
    }
}

/// All transactions of a history.
#[derive(Debug, Default)]
#[allow(missing_docs)]
pub struct Transactions<'a> {
    pub all: Vec<Transaction<'a>>,
    of_record: HashMap<&'a RecordId, usize>,
    /// The locations of their records in the final logs.
    places: HashMap<&'a RecordId, Vec<(&'a TopicPartition, Offset)>>,
    /// The transactions of each machine, in order.
    of_node: HashMap<&'a NodeName, Vec<usize>>,
    /// The events at which a process acquired a transactional id, in order.
    pub initialised: Vec<(EventId, &'a NodeName, &'a str)>,
    /// The events of coordinators, in order.
    pub coordinated: Vec<&'a Event>,
    /// The events at which offsets were added to a transaction, by client: at the coordinator, and when the client's
    /// call returned.
    pending: HashMap<&'a str, Vec<EventId>>,
    /// The appends to each partition that no later leader has replaced, in order.
    appended: HashMap<&'a TopicPartition, Vec<Append>>,
}

/// A batch as a leader appended it.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct Append {
    pub event: EventId,
    pub batch: BatchAt,
    pub producer: i64,
    pub base_sequence: i32,
    pub part: Option<TransactionPart>,
}

/// The state of a process while its events are read.
#[derive(Default)]
struct Process<'a> {
    identity: Option<(EventId, &'a str)>,
    received: Vec<&'a Delivery>,
    open: Option<usize>,
}

impl<'a> Transactions<'a> {
    /// True if the producer's first marker in `__consumer_offsets` after this event is an abort.
    pub fn are_offsets_aborted(&self, producer: i64, pending: EventId) -> bool {
        let logs = self.appended.iter().filter(|(it, _)| it.topic.as_str() == OFFSETS_TOPIC);
        let markers = logs.filter_map(|(_, log)| {
            let later = &log[log.partition_point(|it| it.event < pending)..];
            later.iter().find(|it| it.producer == producer && it.marker().is_some())
        });
        markers.min_by_key(|marker| marker.event).and_then(Append::marker)
            == Some(TransactionResult::Abort)
    }

    pub(crate) fn of(history: &'a History) -> Self {
        let mut transactions = Transactions::default();
        let has_any = history.events.iter().any(|event| {
            matches!(event.kind.program(), Some(ProgramEvent::TransactionsInitialised { .. }))
        });
        // Most histories have no transactions.
        if !has_any {
            return transactions;
        }
        let mut processes: HashMap<&NodeName, Process<'a>> = HashMap::default();
        for event in &history.events {
            match &event.kind {
                EventKind::Transaction { .. } => transactions.coordinated.push(event),
                EventKind::Group { change: GroupChange::OffsetsPending { client, .. }, .. } => {
                    transactions.pending.entry(machine_of(client)).or_default().push(event.id);
                }
                EventKind::Log { partition, .. } => {
                    let Some(append) = Append::of(event) else { continue };
                    let kept = transactions.appended.entry(partition).or_default();
                    if kept.last().is_none_or(|last| last.batch.epoch <= append.batch.epoch) {
                        kept.truncate(kept.partition_point(|it| it.batch.base < append.batch.base));
                        kept.push(append);
                    }
                }
                EventKind::Final(FinalEvent::Log { partition, records, .. }) => {
                    for record in records {
                        let Some(id) = &record.id else { continue };
                        if transactions.of_record.contains_key(id) {
                            let places = transactions.places.entry(id).or_default();
                            places.push((partition, record.offset));
                        }
                    }
                }
                _ => transactions.apply(event, processes.entry(&event.node).or_default()),
            }
        }
        transactions
    }

    /// True if the record is in a transaction whose commit was not confirmed to its program.
    pub fn may_be_aborted(&self, record: &RecordId) -> bool {
        self.of_record(record).is_some_and(|it| it.reported_outcome() != ReportedOutcome::Committed)
    }

    fn apply(&mut self, event: &'a Event, process: &mut Process<'a>) {
        let open = process.open;
        match event.kind.program() {
            Some(ProgramEvent::TransactionsInitialised {
                transactional_id,
                outcome: Outcome::Ok,
            }) => {
                self.initialised.push((event.id, &event.node, transactional_id));
                process.identity = Some((event.id, transactional_id));
            }
            Some(ProgramEvent::Polled { records }) => process.received.extend(records),
            Some(ProgramEvent::TransactionBegun) => {
                let Some((initialised, transactional_id)) = process.identity else { return };
                let of_node = self.of_node.entry(&event.node).or_default();
                of_node.push(self.all.len());
                process.open = Some(self.all.len());
                self.all.push(Transaction {
                    node: &event.node,
                    number: of_node.len(),
                    transactional_id,
                    initialised,
                    begun: event.id,
                    received: std::mem::take(&mut process.received),
                    sent: Vec::new(),
                    offsets: Vec::new(),
                    commit_requested: None,
                    commit_failure: None,
                    confirmed_end: None,
                    last_event: event.id,
                });
            }
            _ => {}
        }
        if let Some(MachineEvent::Stopped { .. }) = event.kind.machine() {
            *process = Process::default();
        }

        let Some(transaction) = open.map(|open| &mut self.all[open]) else { return };
        match &event.kind {
            EventKind::Program(ProgramEvent::Sent { record, .. }) => {
                transaction.sent.push(record);
                self.of_record.insert(record, open.unwrap_or_default());
            }
            EventKind::Program(ProgramEvent::OffsetsSent { offsets, outcome: Outcome::Ok }) => {
                transaction.offsets.extend(offsets);
                self.pending.entry(machine_of(&event.node)).or_default().push(event.id);
            }
            EventKind::Program(ProgramEvent::TransactionEnding {
                result: TransactionResult::Commit,
            }) => {
                transaction.commit_requested.get_or_insert(event.id);
            }
            EventKind::Program(ProgramEvent::TransactionEnded { result, outcome: Outcome::Ok }) => {
                transaction.confirmed_end = Some((event.id, *result));
                process.open = None;
            }
            EventKind::Program(ProgramEvent::TransactionEnded {
                result: TransactionResult::Commit,
                outcome: Outcome::Failed { error } | Outcome::Unknown { error },
            }) if transaction.commit_requested.is_some() => {
                transaction.commit_failure = Some((event.id, error));
            }
            EventKind::Program(ProgramEvent::SendEnded { .. })
            | EventKind::Client(ClientEvent::BatchRetried { .. })
            | EventKind::Program(ProgramEvent::TransactionEnded { .. })
            | EventKind::Machine(MachineEvent::Stopped { .. }) => {}
            _ => return,
        }
        transaction.last_event = event.id;
    }

    /// Returns the machine's last successful `initTransactions()` before the event, and the transactional id.
    pub fn identity(&self, node: &str, before: EventId) -> Option<(EventId, &'a str)> {
        let own = self.initialised.iter().rfind(|(event, by, _)| *event < before && ***by == *node);
        own.map(|(event, _, id)| (*event, *id))
    }

    /// Returns the event at which the next process took over the transaction's id.
    pub fn replacement(&self, transaction: &Transaction<'_>) -> Option<EventId> {
        let mut later = self.initialised.iter().filter(|it| it.0 > transaction.initialised);
        later.find(|(.., id)| *id == transaction.transactional_id).map(|(event, ..)| *event)
    }

    /// Returns what coordinators decided for the transaction's id during these events.
    pub fn decisions(
        &self,
        transaction: &Transaction<'_>,
        during: impl RangeBounds<EventId>,
    ) -> impl Iterator<Item = (&'a Event, TransactionResult, DecisionReason)> {
        let events = self.coordinated.iter().filter(move |event| during.contains(&event.id));
        events.filter_map(|&event| match event.kind.transaction()? {
            (id, TransactionChange::Decided { result, reason })
                if **id == *transaction.transactional_id =>
            {
                Some((event, *result, *reason))
            }
            _ => None,
        })
    }

    /// Returns the transaction in which the record was sent.
    pub fn of_record(&self, record: &RecordId) -> Option<&Transaction<'a>> {
        self.writer_of(record).map(|index| &self.all[index])
    }

    /// Returns the index in `all` of the transaction in which the record was sent.
    pub fn writer_of(&self, record: &RecordId) -> Option<usize> {
        self.of_record.get(record).copied()
    }

    /// Returns the locations of the record in the final logs.
    pub fn places(&self, record: &RecordId) -> &[(&'a TopicPartition, Offset)] {
        self.places.get(record).map_or(&[], |places| places)
    }

    /// True if the transaction is committed: as reported to its program or, if that is unknown, as the logs show.
    pub fn is_committed(
        &self,
        transaction: &Transaction<'_>,
        outcomes: &TransactionOutcomes<'_>,
    ) -> bool {
        match transaction.reported_outcome() {
            ReportedOutcome::Committed => true,
            ReportedOutcome::Aborted => false,
            ReportedOutcome::Unknown => {
                let mut places = transaction.sent.iter().flat_map(|record| self.places(record));
                places.any(|(partition, offset)| outcomes.is_visible(partition, *offset))
            }
        }
    }

    /// True if a coordinator had offsets of the transaction before `then`.
    pub fn has_sent_offsets(&self, transaction: &Transaction<'_>, then: EventId) -> bool {
        let mut pending = self.pending.get(machine_of(transaction.node)).into_iter().flatten();
        pending.any(|sent| transaction.begun < *sent && *sent < then)
    }

    /// Returns the transaction into which a program put the record that it received in this poll.
    pub fn of_delivery(
        &self,
        node: &NodeName,
        delivered: EventId,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<&Transaction<'a>> {
        let of_node = self.of_node.get(node)?;
        let next = of_node.partition_point(|index| self.all[*index].begun <= delivered);
        let transaction = &self.all[*of_node.get(next)?];
        let mut received = transaction.received.iter();
        let there = received.any(|it| it.partition == *partition && it.offset == offset);
        there.then_some(transaction)
    }

    /// Returns the transaction that the machine had open at the event.
    pub fn at(&self, node: &NodeName, event: EventId) -> Option<&Transaction<'a>> {
        let of_node = self.of_node.get(node)?;
        let after = of_node.partition_point(|index| self.all[*index].begun <= event);
        let last = &self.all[of_node[after.checked_sub(1)?]];
        last.confirmed_end.is_none_or(|(end, _)| event <= end).then_some(last)
    }

    /// Returns the batches of the partition, without those that later leaders have replaced. Unlike the final log, it
    /// includes those that compaction has removed.
    pub fn uncompacted(&self, partition: &TopicPartition) -> &[Append] {
        self.appended.get(partition).map_or(&[], Vec::as_slice)
    }

    /// Returns the marker that aborted the record in the log, regardless of the outcome reported to its program.
    pub fn abort_of(&self, acked: &Acked<'_>) -> Option<Append> {
        self.of_record(acked.record)?;
        let marker = self.marker_after(acked.partition, acked.offset)?;
        (marker.marker() == Some(TransactionResult::Abort)).then_some(marker)
    }

    /// Returns the uncompacted batches from the one with this offset on.
    fn batches_from(&self, partition: &TopicPartition, offset: Offset) -> &[Append] {
        let log = self.uncompacted(partition);
        &log[log.partition_point(|it| it.batch.last < offset)..]
    }

    /// Returns the append of the batch with this offset.
    pub fn batch_at(&self, partition: &TopicPartition, offset: Offset) -> Option<Append> {
        self.batches_from(partition, offset).first().copied()
    }

    /// Returns the first marker of the record's producer after the record.
    pub fn marker_after(&self, partition: &TopicPartition, offset: Offset) -> Option<Append> {
        let (own, later) = self.batches_from(partition, offset).split_first()?;
        later.iter().copied().find(|it| it.producer == own.producer && it.marker().is_some())
    }
}

impl Append {
    /// Returns `None` unless the event is the append of a batch by a leader.
    pub fn of(event: &Event) -> Option<Append> {
        let (_, change) = event.kind.log()?;
        let LogChange::Appended { producer_id: producer, base_sequence, transaction: part, .. } =
            *change
        else {
            return None;
        };
        Some(Append { event: event.id, batch: change.batch()?, producer, base_sequence, part })
    }

    /// True if the batch includes the offset.
    pub fn has(&self, offset: Offset) -> bool {
        (self.batch.base..=self.batch.last).contains(&offset)
    }

    /// Returns how it ends its transaction, if it is a marker.
    pub fn marker(&self) -> Option<TransactionResult> {
        Some(self.part?.marker?.0)
    }
}
