//! One iteration of the producer's background task (`Sender`): handle responses, obtain a producer id, drive the
//! transaction and send batches.
//!
//! Everything here runs under the producer's lock and never blocks. The task itself is in `api.rs`.

use super::{
    batches::Batches, idempotence::SentBatch, producer_id::ProducerIdRequest,
    transactions::Transactions,
};
use crate::prelude::*;
use crate::{
    error::ClientError,
    network::{Cluster, Event, NodeKey, Readiness},
};

/// The kind of a producer's request.
pub(crate) enum Sent {
    Produce(Vec<SentBatch>),
    InitProducerId,
    /// The transactional request in flight; there is at most one.
    Transaction,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Lifecycle {
    Running,
    /// Sends the remaining batches, then ends.
    Closing,
    Closed,
}

pub(crate) struct Sender {
    pub(crate) cluster: Cluster<Sent>,
    pub(crate) batches: Batches,
    id_request: ProducerIdRequest,
    /// `None` without `transactional.id`.
    pub(crate) transactions: Option<Transactions>,
    pub(crate) lifecycle: Lifecycle,
    /// An error after which no batch can be sent.
    fatal: Option<ClientError>,
    /// Wakes the background task.
    pub(crate) waker: Waker,
    seen_metadata: u64,
}

impl Sender {
    pub(crate) fn new(
        cluster: Cluster<Sent>,
        batches: Batches,
        id_request: ProducerIdRequest,
        transactions: Option<Transactions>,
    ) -> Self {
        Sender {
            cluster,
            batches,
            id_request,
            transactions,
            lifecycle: Lifecycle::Running,
            fatal: None,
            waker: Waker::noop().clone(),
            seen_metadata: 0,
        }
    }

    pub(crate) fn fatal(&self) -> Option<&ClientError> {
        self.fatal.as_ref()
    }

    /// Runs one iteration, and returns when the next is due unless a response arrives first.
    pub(crate) fn run_once(&mut self, now: Instant) -> Instant {
        let next = self.turn(now);
        self.batches.accumulator.check_invariants();
        next
    }

    fn turn(&mut self, now: Instant) -> Instant {
        while let Some(event) = self.cluster.next_event() {
            self.handle(event, now);
        }
        if self.cluster.metadata().version() != self.seen_metadata {
            self.seen_metadata = self.cluster.metadata().version();
            self.batches.waiters.wake();
        }
        self.batches.renumber();
        if self.batches.config.library == ClientLibrary::Kafkajs {
            let chosen = self.batches.repartition(self.cluster.metadata(), now);
            if let Some(transactions) = &mut self.transactions {
                chosen.iter().for_each(|partition| transactions.add_partition(partition));
            }
        }
        let batches_wait = self.run_transactions(now);
        self.batches.expire(now);
        if self.transactions.is_some() && self.batches.has_failures() {
            // The transaction may have to be aborted before anything else is sent.
            return now;
        }
        let mut deadline = self.request_producer_id(now);
        deadline = deadline.min(match batches_wait {
            Some(until) => until,
            None => self.send_batches(now),
        });
        deadline = deadline.min(self.close_if_done(now));
        deadline.min(self.batches.accumulator.next_expiry()).min(self.cluster.next_deadline(now))
    }

    fn handle(&mut self, event: Event<Sent>, now: Instant) {
        match event.context {
            Sent::InitProducerId => {
                match self.id_request.handle_response(event.client_response, now) {
                    Ok(None) => {}
                    Ok(Some(identity)) => {
                        if let Some(idempotence) = &mut self.batches.idempotence {
                            idempotence.set_identity(identity);
                        }
                    }
                    Err(error) => {
                        self.batches.abort(&error);
                        self.fatal = Some(error);
                    }
                }
            }
            Sent::Transaction => {
                let Some(transactions) = &mut self.transactions else { return };
                let identity = transactions.handle_response(event.client_response, now);
                if let (Some(identity), Some(idempotence)) =
                    (identity, &mut self.batches.idempotence)
                {
                    idempotence.restart_all(identity);
                }
            }
            Sent::Produce(batches) => {
                if self.batches.handle_response(batches, event.client_response, now) {
                    self.cluster.metadata_mut().request_update();
                }
            }
        }
    }

    /// Requests a producer id if one is needed. Returns when to call again.
    fn request_producer_id(&mut self, now: Instant) -> Instant {
        let idempotence = self.batches.idempotence.as_ref();
        let has_none = idempotence.is_some_and(|idempotence| idempotence.identity().is_none());
        if !has_none || self.transactions.is_some() || self.fatal.is_some() {
            return Instant::FAR_FUTURE;
        }
        let due = self.id_request.due_at();
        if due > now {
            return due;
        }
        if self.lifecycle != Lifecycle::Running && !self.batches.accumulator.has_incomplete() {
            return Instant::FAR_FUTURE;
        }
        if let Some(node) = self.cluster.any_ready_node(now) {
            let request = self.id_request.begin();
            self.cluster.send(node, Sent::InitProducerId, now, |_| request);
        }
        Instant::FAR_FUTURE
    }

    /// Sends the next transactional request. As in Kafka, batches wait while one is pending; in that case this returns
    /// when to call again.
    fn run_transactions(&mut self, now: Instant) -> Option<Instant> {
        let failures = self.batches.take_failures();
        let transactions = self.transactions.as_mut()?;
        failures.into_iter().for_each(|error| transactions.on_batch_failed(error));
        if let Some(error) = transactions.fatal_error() {
            self.batches.abort(error);
        } else if let Some(error) = transactions.reason_to_abort() {
            self.batches.abort_unsent(&error);
        }
        let accumulator = &mut self.batches.accumulator;
        accumulator.ends_transaction = transactions.is_ending();
        let open_batches = accumulator.has_incomplete();
        let next = transactions.run(&mut self.cluster, Sent::Transaction, open_batches, now);
        if transactions.take_call_completed() {
            self.batches.waiters.wake();
        }
        next
    }

    /// Sends to every broker that has a due batch. Returns when another partition becomes due.
    fn send_batches(&mut self, now: Instant) -> Instant {
        loop {
            let (next, progress) = self.send_ready(now);
            if progress == Progress::None {
                return next;
            }
        }
    }

    fn send_ready(&mut self, now: Instant) -> (Instant, Progress) {
        let mut deadline = Instant::FAR_FUTURE;
        let mut progress = Progress::None;
        let ready = self.batches.accumulator.ready(self.cluster.metadata(), now);
        for topic in &ready.leaderless {
            self.cluster.metadata_mut().add_topic(topic);
            self.cluster.metadata_mut().request_update();
        }
        for broker in ready.nodes {
            let node = NodeKey::Broker(broker);
            match self.cluster.ready(node, now) {
                Readiness::Ready if self.cluster.can_send(node) => {
                    if self.send_to(broker, now) == Progress::Some {
                        progress = Progress::Some;
                    }
                }
                Readiness::Ready | Readiness::Connecting => {}
                Readiness::BackingOff(until) => deadline = deadline.min(until),
            }
        }
        (deadline.min(ready.next_check.unwrap_or(Instant::FAR_FUTURE)), progress)
    }

    fn send_to(&mut self, broker: BrokerId, now: Instant) -> Progress {
        let next = self.batches.next_request(broker, self.cluster.metadata(), now);
        let Some((sent, request)) = next else { return Progress::None };
        let versions = match &self.transactions {
            Some(transactions) => transactions.produce_versions(),
            None => ProduceRequest::VERSIONS,
        };
        let node = NodeKey::Broker(broker);
        let context = Sent::Produce(sent);
        match self.batches.config.acks {
            Acks::None => self.cluster.send_without_response(node, context, now, |_| request),
            Acks::Leader | Acks::All => {
                self.cluster.send_within(node, versions, context, now, |_| request);
            }
        }
        Progress::Some
    }

    /// Finishes closing the producer once all records are delivered and its transaction has ended. Returns when to call
    /// again.
    fn close_if_done(&mut self, now: Instant) -> Instant {
        let drained = !self.batches.accumulator.has_incomplete() && !self.cluster.has_in_flight();
        if self.lifecycle != Lifecycle::Closing || !drained {
            return Instant::FAR_FUTURE;
        }
        if let Some(transactions) = &mut self.transactions
            && transactions.is_ending()
        {
            return Instant::FAR_FUTURE;
        }
        let features = self.cluster.features();
        if let Some(transactions) = &mut self.transactions
            && transactions.abort_open(features)
        {
            return now;
        }
        self.lifecycle = Lifecycle::Closed;
        self.batches.waiters.wake();
        Instant::FAR_FUTURE
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Progress {
    Some,
    None,
}
