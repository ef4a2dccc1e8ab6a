//! Which of the records that programs have sent are in Kafka's logs, and in what order.
//!
//! The logs are read only at the end of a trial. Until then [`Sends`] gives bounds, from the responses to the programs.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{
    ClientEvent, Event, EventId, EventKind, History, MachineEvent, NodeName, Outcome, ProgramEvent,
    RecordId, TransactionChange, TransactionResult, TrialEvent,
};
use retrial_types::{Offset, TopicPartition};
use rustc_hash::FxHashMap as HashMap;
use serde::{Deserialize, Serialize};

/// The records of programs in the logs. By default, each is there once, in the order of the sends.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Logs {
    /// The number of committed copies of each record that does not have exactly one.
    pub copies: BTreeMap<RecordId, usize>,
    /// The records without a copy that were acknowledged and committed. With `acks=0`, each send counts as acknowledged.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub lost: BTreeSet<RecordId>,
    /// The records whose last copy follows one that was sent later. Each has the latest such send, and its distance from that in the log.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub late: BTreeMap<RecordId, (EventId, usize)>,
    /// The committed records whose transaction was still open at a milestone, each with the last such milestone.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub open_at: BTreeMap<RecordId, EventId>,
    /// By group and producer, the numbers of the records that had to be processed; `None` for all.
    pub required: Option<BTreeMap<String, BTreeMap<String, BTreeSet<u64>>>>,
}

/// Where a copy of a record is.
type Place<'p> = (&'p TopicPartition, Offset);

impl Logs {
    /// Returns the final logs. `copies` returns the places of the committed copies of a record. `required` has the group, the producer and
    /// the number of each record that had to be processed.
    pub fn new<'h>(
        history: &History,
        copies: impl Fn(&RecordId) -> Vec<Place<'h>>,
        required: impl Iterator<Item = (&'h str, (&'h str, u64))>,
    ) -> Self {
        let mut by_group = BTreeMap::<String, BTreeMap<String, BTreeSet<u64>>>::new();
        for (group, (producer, number)) in required {
            let of_group = by_group.entry(group.into()).or_default();
            of_group.entry(producer.into()).or_default().insert(number);
        }
        let mut sends = Sends::default();
        history.events.iter().for_each(|event| _ = sends.observe(event));
        let logs = sends.logs(|record, _| {
            let places = copies(record);
            (places.len(), places.into_iter().max())
        });
        Logs { required: Some(by_group), ..logs }
    }

    pub fn copies(&self, record: &RecordId) -> usize {
        self.copies.get(record).copied().unwrap_or(1)
    }

    pub fn is_required(&self, group: &str, producer: &str, number: u64) -> bool {
        self.required.as_ref().is_none_or(|groups| {
            let numbers = groups.get(group).and_then(|producers| producers.get(producer));
            numbers.is_some_and(|numbers| numbers.contains(&number))
        })
    }
}

/// Whether a send or a commit has taken effect.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Success {
    No,
    Maybe,
    Yes,
}

struct Send {
    /// That of its output.
    event: EventId,
    success: Success,
    /// How often it may have been transmitted without a sequence number, and so be stored.
    transmissions: usize,
    /// From its acknowledgement.
    place: Option<(TopicPartition, Offset)>,
    /// An index into [`Sends::transactions`].
    transaction: Option<usize>,
}

impl Send {
    fn place(&self) -> Option<Place<'_>> {
        self.place.as_ref().map(|(partition, offset)| (partition, *offset))
    }
}

#[derive(Default)]
struct Transaction {
    is_commit_requested: bool,
    result: Option<TransactionResult>,
    /// The last milestone before its result.
    open_at: Option<EventId>,
}

/// What is known during a trial about the records that programs have sent.
#[derive(Default)]
pub struct Sends {
    records: BTreeMap<RecordId, Send>,
    transactions: Vec<Transaction>,
    /// The transactional id of each producer, and its open transaction.
    producers: HashMap<NodeName, (Arc<str>, Option<usize>)>,
    /// The last transaction of each transactional id.
    latest: HashMap<Arc<str>, usize>,
    /// The transaction of the last send, whose output is the next event.
    sending: Option<usize>,
}

impl Sends {
    /// Folds the next event of the history. Returns true if what is known may have changed.
    pub fn observe(&mut self, event: &Event) -> bool {
        let open = || self.producers.get(&event.node)?.1;
        match &event.kind {
            EventKind::Program(ProgramEvent::Sent { .. }) => self.sending = open(),
            EventKind::Program(ProgramEvent::Output(output)) => {
                let Some(record) = output.record.clone() else { return false };
                let (event, transaction) = (event.id, self.sending.take());
                let send = Send {
                    event,
                    success: Success::Maybe,
                    transmissions: 1,
                    place: None,
                    transaction,
                };
                self.records.insert(record, send);
                return true;
            }
            EventKind::Program(ProgramEvent::SendEnded { record, outcome, partition, offset }) => {
                let Some(send) = self.records.get_mut(record) else { return false };
                match outcome {
                    Outcome::Ok => send.success = Success::Yes,
                    Outcome::Failed { .. } => send.success = Success::No,
                    Outcome::Unknown { .. } => {}
                }
                send.place = partition.clone().zip(Some(*offset).filter(|offset| offset.0 >= 0));
                return true;
            }
            // The event does not name the records of the batch.
            EventKind::Client(ClientEvent::BatchRetried { base_sequence: ..0, .. }) => {
                for (record, send) in &mut self.records {
                    let is_open = record.producer == event.node && send.success == Success::Maybe;
                    send.transmissions += usize::from(is_open);
                }
                return true;
            }
            // A program that has crashed before the acknowledgement may find its record in the log, and not send it again.
            EventKind::Program(ProgramEvent::Polled { records }) => {
                let mut has_changed = false;
                for record in records.iter().filter_map(|delivery| delivery.record.as_ref()) {
                    let Some(send) = self.records.get_mut(record) else { continue };
                    has_changed |= send.success != Success::Yes;
                    send.success = Success::Yes;
                }
                return has_changed;
            }
            EventKind::Program(ProgramEvent::TransactionsInitialised {
                transactional_id,
                outcome: Outcome::Ok,
            }) => _ = self.producers.insert(event.node.clone(), (transactional_id.clone(), None)),
            EventKind::Program(ProgramEvent::TransactionBegun) => {
                let Some((id, open)) = self.producers.get_mut(&event.node) else { return false };
                *open = Some(self.transactions.len());
                self.latest.insert(id.clone(), self.transactions.len());
                self.transactions.push(Transaction::default());
            }
            EventKind::Program(ProgramEvent::TransactionEnding {
                result: TransactionResult::Commit,
            }) => {
                let Some(open) = open() else { return false };
                self.transactions[open].is_commit_requested = true;
                return true;
            }
            EventKind::Program(ProgramEvent::TransactionEnded { result, outcome: Outcome::Ok }) => {
                let open = self.producers.get_mut(&event.node).and_then(|(_, open)| open.take());
                return self.end(open, *result);
            }
            EventKind::Trial(TrialEvent::Milestone { .. }) => {
                let open = self.transactions.iter_mut().filter(|it| it.result.is_none());
                open.for_each(|transaction| transaction.open_at = Some(event.id));
            }
            EventKind::Machine(MachineEvent::Stopped { .. }) => {
                _ = self.producers.remove(&event.node)
            }
            other => {
                if let Some((id, TransactionChange::Decided { result, .. })) = other.transaction() {
                    return self.end(self.latest.get(id).copied(), *result);
                }
            }
        }
        false
    }

    /// The first result stays, since a coordinator may also decide a later transaction that no request of a program has shown.
    fn end(&mut self, transaction: Option<usize>, result: TransactionResult) -> bool {
        transaction.map(|index| self.transactions[index].result.get_or_insert(result)).is_some()
    }

    fn success(&self, send: &Send) -> Success {
        let of_commit = send.transaction.map(|index| match self.transactions[index] {
            Transaction { result: Some(TransactionResult::Commit), .. } => Success::Yes,
            Transaction { result: None, is_commit_requested: true, .. } => Success::Maybe,
            _ => Success::No,
        });
        send.success.min(of_commit.unwrap_or(Success::Yes))
    }

    /// Returns the logs with the fewest copies of each record and, if they differ, with the most. Neither shows a record that Kafka has
    /// lost after its acknowledgement, or a transmission that has arrived after a later record.
    pub fn bounds(&self) -> Vec<Logs> {
        let mut bounds = vec![self.lower_bound(), self.upper_bound()];
        bounds.dedup();
        bounds
    }

    pub fn lower_bound(&self) -> Logs {
        self.logs(|_, send| match self.success(send) {
            Success::Yes => (1, send.place()),
            Success::Maybe | Success::No => (0, None),
        })
    }

    fn upper_bound(&self) -> Logs {
        self.logs(|_, send| match self.success(send) {
            Success::Yes | Success::Maybe => (send.transmissions, send.place()),
            Success::No => (0, None),
        })
    }

    /// `copies` returns the number of the copies of a record, and the place of the last if that is known.
    fn logs<'s, 'p>(
        &'s self,
        copies: impl Fn(&RecordId, &'s Send) -> (usize, Option<Place<'p>>),
    ) -> Logs {
        let (mut logs, mut stored) = (Logs::default(), Vec::new());
        for (record, send) in &self.records {
            let (count, last) = copies(record, send);
            let is_lost = count == 0 && self.success(send) == Success::Yes;
            logs.copies.extend((count != 1).then(|| (record.clone(), count)));
            logs.lost.extend(is_lost.then(|| record.clone()));
            let transaction = send.transaction.map(|index| &self.transactions[index]);
            let committed = transaction.filter(|it| it.result == Some(TransactionResult::Commit));
            logs.open_at.extend(committed.and_then(|it| Some((record.clone(), it.open_at?))));
            stored.extend(last.map(|place| (place, send.event, record)));
        }
        stored.sort();
        for log in stored.chunk_by(|((one, _), ..), ((other, _), ..)| one == other) {
            let mut newest = (EventId(0), 0);
            for (_, event, record) in log {
                if *event < newest.0 {
                    newest.1 += 1;
                    logs.late.insert(RecordId::clone(record), newest);
                } else {
                    newest = (*event, 0);
                }
            }
        }
        logs
    }
}
