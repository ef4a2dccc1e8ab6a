//! The life cycle of the producer's batches: sending, acknowledgement, retries, splitting and expiry.

use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use retrial_config::InFlightLimit;

use super::{
    accumulator::Accumulator,
    batch::{BatchId, ProducerBatch},
    delivery::{AppendOutcome, BatchOutcome, Delivery, Part, SendError},
    idempotence::{Idempotence, SentBatch, SequenceGap},
    responses::{AttemptFailure, PartitionResponse},
    waiters::Waiters,
};
use crate::prelude::*;
use crate::{
    error::{ClientError, is_retriable},
    network::{ClientResponse, Failure, FailureCause, Metadata, decode, is_stale_metadata},
    observer::Events,
};

pub(crate) struct Batches {
    pub(crate) config: Arc<ProducerConfig>,
    pub(crate) accumulator: Accumulator,
    pub(crate) idempotence: Option<Idempotence>,
    /// Batches on the wire, per partition in the order of sending.
    on_wire: SortedMap<TopicPartition, Vec<BatchId>>,
    /// Batch errors since the last [`Self::take_failures`].
    failures: Vec<ClientError>,
    pub(crate) waiters: Waiters,
    events: Events,
}

impl Batches {
    pub(crate) fn new(
        config: Arc<ProducerConfig>,
        accumulator: Accumulator,
        idempotence: Option<Idempotence>,
        events: Events,
    ) -> Self {
        Batches {
            config,
            accumulator,
            idempotence,
            on_wire: SortedMap::new(),
            failures: Vec::new(),
            waiters: Waiters::default(),
            events,
        }
    }

    /// True if a partition is muted while it has a batch in flight. With one request in flight, this preserves order
    /// across leader changes.
    fn mutes_partitions(&self) -> bool {
        self.config.max_in_flight == 1
            && self.config.policy.in_flight_limit == InFlightLimit::PerPartition
    }

    /// Takes the errors of failed batches. Any of them fails the open transaction, if there is one.
    pub(crate) fn take_failures(&mut self) -> Vec<ClientError> {
        std::mem::take(&mut self.failures)
    }

    pub(crate) fn has_failures(&self) -> bool {
        !self.failures.is_empty()
    }

    /// Resolves unresolved sequences and renumbers batches if an error requires it.
    pub(crate) fn renumber(&mut self) {
        let Some(idempotence) = &mut self.idempotence else { return };
        if idempotence.resolve() {
            self.failures.push(ClientError::Unacknowledged);
        }
        let accumulator = &mut self.accumulator;
        let bumped = idempotence.renumber(&mut |id, identity, sequence| {
            let batch = accumulator.batch_mut(id).expect("batches in flight are stored");
            batch.set_sequence(identity, sequence);
            batch.sequence_reset = true;
            batch.count
        });
        if let Some((identity, partitions)) = bumped {
            let epoch = identity.epoch.0;
            self.events.emit(|| ClientEvent::EpochBumped { epoch, partitions });
        }
    }

    pub(crate) fn expire(&mut self, now: Instant) {
        if self.accumulator.next_expiry() > now {
            return;
        }
        let timeout = self.config.delivery_timeout;
        let mut expired = self.accumulator.expire(now);
        for batches in self.on_wire.values_mut() {
            batches.retain(|id| {
                let Some(batch) = self.accumulator.batch_mut(*id) else { return false };
                let over = id.expires_at(timeout) <= now;
                if over {
                    reached!("producer: gives up a batch that is still in flight");
                    batch.maybe_appended = true;
                    expired.push(*id);
                }
                !over
            });
        }
        for id in expired {
            let error = ClientError::Timeout("delivery.timeout.ms has passed".into());
            self.fail(id, error, None, AttemptFailure::Expired, SequenceGap::Undecided);
        }
    }

    /// Fails a batch, which must not be in a queue.
    fn fail(
        &mut self,
        id: BatchId,
        error: ClientError,
        code: Option<ResponseError>,
        cause: AttemptFailure,
        gap: SequenceGap,
    ) {
        let expired = cause == AttemptFailure::Expired;
        let Some(batch) = self.accumulator.finish(id) else { return };
        if let Some(idempotence) = &mut self.idempotence {
            idempotence.on_failure(&batch, code, gap);
            if expired && batch.in_retry() {
                idempotence.mark_unresolved(&batch);
            }
        }
        if cause != AttemptFailure::Aborted {
            self.failures.push(error.clone());
        }
        let outcome =
            if batch.maybe_appended { AppendOutcome::Unknown } else { AppendOutcome::NotAppended };
        batch.delivery.resolve(BatchOutcome::Failed(SendError { error, outcome }));
        self.waiters.wake();
    }

    /// Fails all batches, because the producer was closed or dropped, or had a fatal error.
    pub(crate) fn abort(&mut self, error: &ClientError) {
        for batch in self.on_wire.values().flatten() {
            if let Some(batch) = self.accumulator.batch_mut(*batch) {
                batch.maybe_appended = true;
            }
        }
        let all: Vec<BatchId> = self.accumulator.incomplete().map(|batch| batch.id).collect();
        self.abort_these(&all, error);
    }

    /// Fails the batches that were never sent, because their transaction is being aborted (`abortUndrainedBatches`).
    pub(crate) fn abort_unsent(&mut self, error: &ClientError) {
        let unsent: Vec<BatchId> = self
            .accumulator
            .incomplete()
            .filter(|batch| batch.sequence.is_none())
            .map(|batch| batch.id)
            .collect();
        self.abort_these(&unsent, error);
    }

    fn abort_these(&mut self, batches: &[BatchId], error: &ClientError) {
        for id in batches {
            self.accumulator.dequeue(*id);
            let cause = AttemptFailure::Aborted;
            self.fail(*id, error.clone(), None, cause, SequenceGap::Undecided);
        }
    }

    /// Takes the due batches for a broker, and returns their request; `None` if there are none.
    pub(crate) fn next_request(
        &mut self,
        broker: BrokerId,
        metadata: &Metadata,
        now: Instant,
    ) -> Option<(Vec<SentBatch>, ProduceRequest)> {
        let ids = self.accumulator.drain(
            broker,
            metadata,
            self.config.max_request_size,
            self.idempotence.as_mut(),
            now,
        );
        if ids.is_empty() {
            return None;
        }
        let mut sent = Vec::with_capacity(ids.len());
        let mut topics: Vec<TopicProduceData> = Vec::new();
        for id in ids {
            let batch = self.accumulator.batch_mut(id).expect("drained batches are stored");
            let data = PartitionProduceData::default()
                .with_index(batch.partition.partition)
                .with_records(Some(batch.bytes()));
            let topic = batch.partition.topic.as_str();
            match topics.iter_mut().find(|data| data.name.as_str() == topic) {
                Some(known) => known.partition_data.push(data),
                None => topics.push(
                    TopicProduceData::default()
                        .with_name(text(topic).into())
                        .with_partition_data(vec![data]),
                ),
            }
            sent.push(SentBatch {
                id,
                partition: batch.partition.clone(),
                sequence: batch.sequence,
                count: batch.count,
            });
            let partition = batch.partition.clone();
            self.on_wire.entry(partition.clone()).or_default().push(id);
            if self.mutes_partitions() {
                self.accumulator.mute(&partition);
            }
        }
        let transactional_id = self.config.transactional_id.clone();
        let request = ProduceRequest::default()
            .with_transactional_id(transactional_id.map(|id| StrBytes::from_string(id).into()))
            .with_acks(acks_code(self.config.acks))
            .with_timeout_ms(
                i32::try_from(self.config.common.request_timeout.as_millis()).unwrap_or(i32::MAX),
            )
            .with_topic_data(topics);
        Some((sent, request))
    }

    /// Handles the result of a request. Returns true if it shows that the metadata is stale.
    pub(crate) fn handle_response(
        &mut self,
        batches: Vec<SentBatch>,
        client_response: ClientResponse,
        now: Instant,
    ) -> bool {
        let acks = self.config.acks;
        let decoded = match client_response {
            ClientResponse::NoneExpected => Ok(None),
            ClientResponse::Failed(failure) => Err(failure),
            ClientResponse::Received { version, body } => decode::<ProduceResponse>(body, version)
                .map(Some)
                .map_err(|_| Failure { cause: FailureCause::Disconnected, was_sent: true }),
        };
        let mut stale = false;
        for sent in batches {
            let client_response = match &decoded {
                Ok(None) => PartitionResponse::unconfirmed(),
                Ok(Some(response)) => PartitionResponse::of(response, &sent.partition, acks),
                Err(failure) => PartitionResponse::missing(*failure),
            };
            stale |= self.complete(&sent, &client_response, now);
        }
        stale
    }

    /// Handles the result of one attempt at one batch (`Sender.completeBatch`).
    fn complete(
        &mut self,
        sent: &SentBatch,
        client_response: &PartitionResponse,
        now: Instant,
    ) -> bool {
        if let Some(batches) = self.on_wire.get_mut(&sent.partition) {
            batches.retain(|id| *id != sent.id);
        }
        if self.mutes_partitions() {
            self.accumulator.unmute(&sent.partition);
        }
        let duplicate = client_response.error == Some(ResponseError::DuplicateSequenceNumber);
        match client_response.error {
            Some(error) if !duplicate => {
                self.on_failed_attempt(sent, client_response, error, now);
                is_stale_metadata(error)
            }
            _ => {
                self.on_ack(sent, client_response);
                false
            }
        }
    }

    fn on_ack(&mut self, sent: &SentBatch, client_response: &PartitionResponse) {
        if let Some(idempotence) = &mut self.idempotence {
            idempotence.on_ack(sent, self.accumulator.batch(sent.id), client_response.base_offset);
        }
        // A batch that has expired in the meantime is already complete, so the application never sees a late response.
        let Some(batch) = self.accumulator.finish(sent.id) else { return };
        batch.delivery.resolve(BatchOutcome::Acked {
            base_offset: client_response.base_offset,
            log_append_time: client_response.log_append_time,
        });
        self.waiters.wake();
    }

    fn on_failed_attempt(
        &mut self,
        sent: &SentBatch,
        client_response: &PartitionResponse,
        error: ResponseError,
        now: Instant,
    ) {
        let timeout = self.config.delivery_timeout;
        let Some(batch) = self.accumulator.batch_mut(sent.id) else { return };
        batch.maybe_appended |= client_response.maybe_appended;
        let cause = client_response.cause.clone().unwrap_or(AttemptFailure::Rejected(error));
        if error == ResponseError::MessageTooLarge && batch.count > 1 {
            return self.split(sent.id);
        }
        let attempts_left = batch.attempts < self.config.retries;
        let in_time = sent.id.expires_at(timeout) > now;
        let should_retry = in_time
            && attempts_left
            && match &mut self.idempotence {
                Some(idempotence) => idempotence.can_retry(batch, error, client_response.log_start),
                None => is_retriable(error),
            };
        if should_retry {
            self.events.emit(|| ClientEvent::BatchRetried {
                partition: batch.partition.clone(),
                base_sequence: batch.sequence.map_or(-1, |(_, sequence)| sequence.0),
                attempt: batch.attempts + 1,
                error: cause.failure(),
            });
            self.accumulator.reenqueue(sent.id, now);
            return;
        }
        // If the retries are exhausted, the batch may have been appended, so a sequence gap is not certain. The same
        // holds after `delivery.timeout.ms`, but the Java client overlooks that and reuses the sequence numbers for the
        // transaction's next batch (KAFKA-14397).
        let may_be_in_log =
            !in_time && batch.maybe_appended && self.config.transactional_id.is_some();
        if let Some(idempotence) = self.idempotence.as_mut().filter(|_| may_be_in_log) {
            idempotence.mark_unresolved(batch);
        }
        let is_gap = attempts_left && !may_be_in_log;
        let gap = if is_gap { SequenceGap::Left } else { SequenceGap::Undecided };
        let failure = match (&cause, error) {
            (AttemptFailure::TimedOut, _) => {
                ClientError::Timeout("request.timeout.ms has passed".into())
            }
            (_, ResponseError::MessageTooLarge) => ClientError::RecordTooLarge {
                size: batch.estimated_size(),
                limit: "max.message.bytes",
            },
            (_, error) => ClientError::Broker(error),
        };
        self.fail(sent.id, failure, Some(error), cause, gap);
    }

    /// Splits a batch that is too large for the broker. Java splits by `batch.size`, and halves a part that is rejected
    /// again (KAFKA-8350). Departure: if `batch.size` gives one part, the size is halved at once.
    fn split(&mut self, id: BatchId) {
        let compression = self.accumulator.compression;
        let limit = self.config.batch_size;
        let Some(mut whole) = self.accumulator.finish(id) else { return };
        reached!("producer: splits a batch that is too large");
        reached!(whole.transactional, "producer: splits a batch of a transaction");
        let halved = limit.min(whole.estimated_size() / 2);
        let parts = whole.split(compression, limit).and_then(|parts| match parts.len() {
            0 | 1 => whole.split(compression, halved),
            _ => Ok(parts),
        });
        let parts = parts.expect("the producer's own batch is valid");
        let delivery = self.forget(&whole);
        let ids = self.accumulator.replace(whole, parts, self.idempotence.as_mut());
        delivery.resolve(BatchOutcome::Split(self.parts(&ids)));
    }

    /// Repartitions batches, as kafkajs does for each attempt (`sendMessages`). Returns the partitions that receive
    /// records.
    ///
    /// Departure: a batch that has a sequence number stays in its partition as long as that exists.
    pub(crate) fn repartition(&mut self, metadata: &Metadata, now: Instant) -> Vec<TopicPartition> {
        let mut chosen = Vec::new();
        for id in self.accumulator.to_repartition(metadata, now) {
            let Some(parts) = self.accumulator.repartition(id, metadata) else { continue };
            self.accumulator.dequeue(id);
            let whole = self.accumulator.finish(id).expect("queued batches are stored");
            let delivery = self.forget(&whole);
            let ids = self.accumulator.move_to(&whole, parts);
            let parts = self.parts(&ids);
            chosen.extend(parts.iter().map(|part| part.partition.clone()));
            delivery.resolve(BatchOutcome::Split(parts));
        }
        chosen
    }

    /// Stops tracking the sequence number of a batch that is being replaced, and returns its delivery.
    fn forget(&mut self, whole: &ProducerBatch) -> Arc<Delivery> {
        if let Some(idempotence) = &mut self.idempotence {
            idempotence.forget(whole);
        }
        Arc::clone(&whole.delivery)
    }

    /// Maps the records of a replaced batch to the batches that now hold them.
    fn parts(&self, ids: &[BatchId]) -> Vec<Part> {
        let mut first = 0;
        let mut parts = Vec::with_capacity(ids.len());
        for batch in ids.iter().filter_map(|id| self.accumulator.batch(*id)) {
            let partition = batch.partition.clone();
            parts.push(Part { first, partition, delivery: Arc::clone(&batch.delivery) });
            first += batch.count;
        }
        parts
    }
}

fn acks_code(acks: Acks) -> i16 {
    match acks {
        Acks::None => 0,
        Acks::Leader => 1,
        Acks::All => -1,
    }
}
