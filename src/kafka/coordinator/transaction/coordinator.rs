//! The state of one coordinator, its deadlines and its appends.

use retrial_config::TransactionConfig;

use super::{
    effect::{Effect, MarkersToSend, PendingReply, TransactionResponse},
    events::{observe, of_change},
    metadata::TransactionMetadata,
    policy::TransactionPolicy,
    records,
};
use crate::prelude::*;
use crate::{
    deadlines::Deadlines,
    fields::{Record, RecordError},
    interface::{AppendToken, Content, Coordinator, Now, client_error},
};

/// Delay before retrying a marker or the final append of a transaction. Kafka retries immediately.
pub(super) const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// A source of unused producer ids (`ProducerIdManager`).
pub trait ProducerIdSource: Send + Sync {
    /// Returns the next id; `None` while the controller has not allocated more.
    fn next_producer_id(&self) -> Option<ProducerId>;
}

/// The state of one transactional id. Its invariants:
///
/// - Only a prepared transaction has unsent markers, at most one for each of its partitions.
/// - A prepared transaction always makes progress: it is waiting for a marker's response, its final append, or a retry
///   deadline.
pub(super) struct Transaction {
    /// The committed state.
    pub metadata: TransactionMetadata,
    /// True while an append may change the state.
    pub is_appending: bool,
    /// The partitions whose marker still has to be sent, or resent after an error.
    pub unsent: SortedSet<TopicPartition>,
    /// The last error of each marker that had to be sent again.
    pub marker_errors: SortedMap<TopicPartition, ResponseError>,
}

impl Transaction {
    pub(super) fn new(metadata: TransactionMetadata) -> Self {
        let is_prepared = metadata.state.prepared().is_some();
        let unsent = if is_prepared { metadata.partitions.clone() } else { SortedSet::new() };
        Transaction { metadata, is_appending: false, unsent, marker_errors: SortedMap::new() }
    }

    /// True while a state transition is in progress (`pendingTransitionInProgress`).
    pub(super) fn is_busy(&self) -> bool {
        self.is_appending || self.metadata.state.prepared().is_some()
    }
}

/// The purpose of a deadline.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Deadline {
    /// The end of a client's wait for an append.
    Append(AppendToken),
    /// The next attempt to end a prepared transaction.
    Resume(TransactionalId),
    /// The check for timed-out transactions.
    Timeouts,
    /// The check for expired transactional ids.
    Expiration,
}

/// The purpose of an append.
enum Write {
    Change(Box<Change>),
    /// Removes expired ids.
    Tombstones(Vec<TransactionalId>),
}

/// The next state of a transactional id.
pub(super) struct Change {
    pub id: TransactionalId,
    pub next: TransactionMetadata,
    /// Matters only if the change ends a transaction.
    pub reason: DecisionReason,
    pub reply: Option<PendingReply>,
}

/// The transactional ids of one partition of `__transaction_state`.
///
/// [`TransactionCoordinator::new`] creates it, and `replay` fills it with the partition's records in order. It is ready
/// after `loaded`.
pub struct TransactionCoordinator {
    pub(super) config: TransactionConfig,
    pub(super) policy: TransactionPolicy,
    pub(super) transactions: BTreeMap<TransactionalId, Transaction>,
    pub(super) deadlines: Deadlines<Deadline>,
    /// The leader epoch of the partition, used as the coordinator epoch. Logs reject markers from an earlier one.
    pub(super) epoch: LeaderEpoch,
    producer_ids: Arc<dyn ProducerIdSource>,
    writes: SortedMap<AppendToken, Write>,
    next_append: u64,
}

impl TransactionCoordinator {
    /// Creates an empty coordinator, ready to replay its partition.
    pub fn new(
        config: TransactionConfig,
        policy: TransactionPolicy,
        producer_ids: Arc<dyn ProducerIdSource>,
    ) -> Self {
        TransactionCoordinator {
            config,
            policy,
            transactions: BTreeMap::new(),
            deadlines: Deadlines::new(),
            epoch: LeaderEpoch(0),
            producer_ids,
            writes: SortedMap::new(),
            next_append: 0,
        }
    }

    pub(super) fn new_producer_id(&self) -> Result<ProducerId, ResponseError> {
        self.producer_ids.next_producer_id().ok_or(ResponseError::CoordinatorLoadInProgress)
    }

    /// Returns a transactional id that a producer must have initialised before.
    pub(super) fn known(&self, id: &TransactionalId) -> Result<&Transaction, ResponseError> {
        if id.as_str().is_empty() {
            return Err(ResponseError::InvalidRequest);
        }
        self.transactions.get(id).ok_or(ResponseError::InvalidProducerIdMapping)
    }

    /// Responds to a request from `producer`: immediately on an error or if nothing changes, otherwise once the next
    /// state is committed.
    pub(super) fn respond(
        &mut self,
        now: Now,
        id: TransactionalId,
        producer: ProducerIdAndEpoch,
        reply: PendingReply,
        next: Result<Option<TransactionMetadata>, ResponseError>,
        effects: &mut Vec<Effect>,
    ) {
        match next {
            Ok(None) => effects.push(reply.succeeded()),
            Ok(Some(next)) => {
                let reason = match reply.response {
                    TransactionResponse::InitProducerId(_) => DecisionReason::Replaced,
                    _ => DecisionReason::Requested,
                };
                self.append(now, Change { id, next, reason, reply: Some(reply) }, effects);
            }
            Err(error) => {
                if error == ResponseError::ProducerFenced {
                    effects.push(observe(&id, TransactionChange::Fenced { producer }));
                }
                effects.push(reply.failed(error));
            }
        }
    }

    /// Appends the next state of a transactional id. As in Kafka, the client waits for at most the transaction timeout.
    /// The state still changes if the append takes longer.
    pub(super) fn append(&mut self, now: Now, change: Change, effects: &mut Vec<Effect>) {
        let Change { id, next, reply, .. } = &change;
        let transaction = self.transactions.get_mut(id).expect("only known ids change");
        transaction.metadata.check_next(id, next);
        transaction.is_appending = true;
        let record = records::encode(id, Some(next), self.policy.transaction_version);
        let timeout = Duration::from_millis(u64::try_from(next.timeout_ms).unwrap_or(0));
        let is_awaited = reply.is_some();
        let append = self.begin(Write::Change(Box::new(change)), vec![record], effects);
        if is_awaited {
            self.deadlines.set(Deadline::Append(append), now.instant + timeout);
        }
    }

    pub(super) fn append_tombstones(
        &mut self,
        ids: Vec<TransactionalId>,
        effects: &mut Vec<Effect>,
    ) {
        for id in &ids {
            self.transactions.get_mut(id).expect("only known ids expire").is_appending = true;
        }
        let version = self.policy.transaction_version;
        let records = ids.iter().map(|id| records::encode(id, None, version)).collect();
        self.begin(Write::Tombstones(ids), records, effects);
    }

    fn begin(
        &mut self,
        write: Write,
        records: Vec<Record>,
        effects: &mut Vec<Effect>,
    ) -> AppendToken {
        let append = AppendToken(self.next_append);
        self.next_append += 1;
        self.writes.insert(append, write);
        effects.push(Effect::Append { append, content: Content::Records(records) });
        append
    }

    fn on_change_written(
        &mut self,
        now: Now,
        change: Change,
        result: Result<(), ResponseError>,
        effects: &mut Vec<Effect>,
    ) {
        let Change { id, next, reason, reply } = change;
        let transaction = self.transactions.get_mut(&id).expect("an id is kept during its append");
        if let Err(error) = result {
            transaction.is_appending = false;
            if transaction.metadata.is_new() {
                self.transactions.remove(&id);
            } else if transaction.metadata.state.prepared().is_some() {
                self.deadlines.set(Deadline::Resume(id.clone()), now.instant + RETRY_BACKOFF);
            }
            effects.extend(reply.map(|reply| reply.failed(client_error(error))));
            return self.check_invariants(&id);
        }
        let changes = of_change(&transaction.metadata, &next, reason);
        *transaction = Transaction::new(next);
        effects.extend(changes.into_iter().map(|change| observe(&id, change)));
        effects.extend(reply.map(PendingReply::succeeded));
        self.resume(now, &id, effects);
        self.check_invariants(&id);
    }

    /// Checks the markers of an id that an input has changed. [`TransactionMetadata::check_next`] checks its states.
    pub(super) fn check_invariants(&self, id: &TransactionalId) {
        let Some(transaction) = self.transactions.get(id) else { return };
        let Transaction { metadata, unsent, is_appending, .. } = transaction;
        let state = metadata.state;
        let unsent = unsent.len();
        let due = state.prepared().map_or(0, |_| metadata.partitions.len());
        assert!(unsent <= due, "{id} is {state} with {unsent} unsent markers of {due}");
        let awaits_completion = state.prepared().is_some() && due == 0 && !is_appending;
        if unsent > 0 || awaits_completion {
            let continues = self.deadlines.contains(&Deadline::Resume(id.clone()));
            assert!(continues, "{id} is {state}, and nothing will complete it");
        }
    }

    fn on_tombstones_written(
        &mut self,
        ids: Vec<TransactionalId>,
        result: Result<(), ResponseError>,
        effects: &mut Vec<Effect>,
    ) {
        for id in ids {
            if result.is_ok() {
                self.transactions.remove(&id);
                effects.push(observe(&id, TransactionChange::Expired));
            } else if let Some(transaction) = self.transactions.get_mut(&id) {
                transaction.is_appending = false;
            }
        }
    }
}

impl Coordinator for TransactionCoordinator {
    type Response = TransactionResponse;
    type Task = MarkersToSend;

    fn replay(
        &mut self,
        _now: Now,
        _producer: Option<ProducerIdAndEpoch>,
        key: Bytes,
        value: Option<Bytes>,
    ) -> Result<(), RecordError> {
        match records::decode(key, value)? {
            Some((id, Some(metadata))) => {
                self.transactions.insert(id, Transaction::new(metadata));
            }
            Some((id, None)) => {
                self.transactions.remove(&id);
            }
            // A later release may write other records.
            None => {}
        }
        Ok(())
    }

    /// No transaction writes to this partition.
    fn replay_marker(&mut self, _: Now, _: ProducerIdAndEpoch, _: TransactionResult) {}

    fn loaded(&mut self, now: Now, epoch: LeaderEpoch, effects: &mut Vec<Effect>) {
        self.epoch = epoch;
        self.deadlines.set(Deadline::Timeouts, now.instant + self.config.abort_interval);
        self.deadlines.set(Deadline::Expiration, now.instant + self.config.expiration_interval);
        let ids: Vec<_> = self.transactions.keys().cloned().collect();
        reached!(
            self.transactions.values().any(Transaction::is_busy),
            "transactions: loads a transaction that is decided and not complete"
        );
        reached!(
            self.transactions.values().any(|it| it.metadata.is_ongoing()),
            "transactions: loads an open transaction"
        );
        for id in ids {
            self.resume(now, &id, effects);
        }
    }

    fn resign(self, effects: &mut Vec<Effect>) {
        reached!(!self.writes.is_empty(), "transactions: resigns while a change is being written");
        for write in self.writes.into_values() {
            if let Write::Change(change) = write {
                let reply = change.reply;
                effects.extend(reply.map(|reply| reply.failed(ResponseError::NotCoordinator)));
            }
        }
    }

    fn next_deadline(&self) -> Instant {
        self.deadlines.next()
    }

    fn handle_deadline(&mut self, now: Now, effects: &mut Vec<Effect>) {
        while let Some(due) = self.deadlines.pop_due(now.instant) {
            match due {
                Deadline::Append(append) => {
                    if let Some(Write::Change(change)) = self.writes.get_mut(&append) {
                        let error = ResponseError::CoordinatorNotAvailable;
                        effects.extend(change.reply.take().map(|reply| reply.failed(error)));
                    }
                }
                Deadline::Resume(id) => self.resume(now, &id, effects),
                Deadline::Timeouts => self.abort_timed_out(now, effects),
                Deadline::Expiration => self.remove_expired(now, effects),
            }
        }
    }

    fn handle_append_done(
        &mut self,
        now: Now,
        append: AppendToken,
        result: Result<(), ResponseError>,
        effects: &mut Vec<Effect>,
    ) {
        self.deadlines.cancel(&Deadline::Append(append));
        match self.writes.remove(&append) {
            Some(Write::Change(change)) => self.on_change_written(now, *change, result, effects),
            Some(Write::Tombstones(ids)) => self.on_tombstones_written(ids, result, effects),
            None => {}
        }
    }
}
