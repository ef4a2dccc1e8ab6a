//! Infers a producer's sends, acknowledgements and retries from its Produce requests and responses.

use std::sync::Arc;

use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::{ProduceRequest, ProduceResponse};
use retrial_history::{
    ClientEvent, EventKind, Failure, Outcome, ProducerSetup, ProgramEvent, RecordId, Uncertainty,
    key_text,
};
use retrial_protocol::ResponseError;
use retrial_protocol::batch::{Batch, Batches, Record};
use retrial_types::{Offset, TopicPartition};

use crate::identity::{Stored, Transmission};
use crate::sends::{Outgoing, Relation, Scope, Sender, Sequenced};
use crate::wire::{Origin, RequestContext, Wire, failure};

/// A batch in flight.
pub(crate) struct Sending {
    partition: TopicPartition,
    records: Vec<InFlight>,
}

struct InFlight {
    /// The index of its send, and which transmission of the send it is.
    send: usize,
    count: u32,
    transmission: Transmission,
}

impl Wire {
    pub(crate) fn on_produce_request(
        &mut self,
        origin: &Origin,
        request: &ProduceRequest,
    ) -> Option<RequestContext> {
        let mut sendings = Vec::new();
        for topic in &request.topic_data {
            for data in &topic.partition_data {
                let partition = self.topics.partition(&topic.name, topic.topic_id, data.index);
                let (Some(partition), Some(records)) = (partition, &data.records) else { continue };
                for batch in Batches::new(records.clone()).flatten() {
                    sendings.extend(self.send_batch(origin, request, &partition, &batch));
                }
            }
        }
        if request.acks != 0 {
            return Some(RequestContext::Produce(sendings));
        }
        // With acks=0 there is no response, and the client considers the records sent.
        for sending in &sendings {
            self.acknowledge(sending, None);
        }
        None
    }

    fn send_batch(
        &mut self,
        origin: &Origin,
        request: &ProduceRequest,
        partition: &TopicPartition,
        batch: &Batch,
    ) -> Option<Sending> {
        let header = &batch.header;
        let session =
            header.has_producer_id().then_some((header.producer_id.0, header.producer_epoch.0));
        let producer = match request.transactional_id.as_ref().filter(|id| !id.is_empty()) {
            Some(id) => self.transactional_producer(origin, id),
            None => self.producer(origin, session.map(|(id, _)| id), request.acks),
        };
        if let Some(session) = session {
            self.check_sequence(producer, (session, partition.clone()), batch);
        }
        let mut records = Vec::new();
        let mut retried = None;
        let mut tombstones = true;
        for record in batch.records().ok()?.flatten() {
            tombstones &= record.value.is_none();
            let outgoing = Outgoing {
                producer,
                partition: partition.clone(),
                content: crate::identity::Content::of(Stored::from(&record)),
                timestamp: record.timestamp,
                sequenced: session
                    .map(|session| Sequenced { session, sequence: record.sequence.0 }),
                keeps_batches: origin.keeps_batches,
            };
            let send = match self.sends.sequenced(&outgoing) {
                Some(send) => send,
                None => self.send_of(origin, &outgoing, &record),
            };
            let attempt = &self.sends.all[send];
            let count = attempt.transmissions + 1;
            if count > 1 && retried.is_none() {
                let retry = ClientEvent::BatchRetried {
                    partition: partition.clone(),
                    base_sequence: session.map_or(-1, |_| header.base_sequence.0),
                    attempt: count,
                    error: last_error(attempt.failed.as_ref()),
                };
                retried = Some((Arc::clone(&attempt.node), retry.into()));
            }
            let Outgoing { content, timestamp, .. } = outgoing;
            let transmission = Transmission { id: attempt.id.clone(), content, timestamp };
            self.written.on_send(partition, transmission.clone());
            self.sends.mark_transmitted(send, outgoing, self.now());
            records.push(InFlight { send, count, transmission });
        }
        self.events.extend(retried);
        let acks = if request.acks == -1 { "all" } else { &request.acks.to_string() };
        let setup = ProducerSetup {
            tombstones,
            topic: partition.topic.0.clone(),
            idempotent: session.is_some(),
            acks: acks.into(),
        };
        self.written.record_producer(&self.producers[producer].node, setup);
        Some(Sending { partition: partition.clone(), records })
    }

    /// Reports a gap in a producer's sequence numbers, which means that it dropped records before sending them.
    fn check_sequence(
        &mut self,
        producer: usize,
        line: ((i64, i16), TopicPartition),
        batch: &Batch,
    ) {
        let first = batch.header.base_sequence.0;
        let after = first.saturating_add(batch.header.last_offset_delta).saturating_add(1);
        let partition = line.1.clone();
        let next = self.sequences.entry(line).or_insert(first);
        let expected = std::mem::replace(next, after.max(*next));
        if first > expected {
            let node = Arc::clone(&self.producers[producer].node);
            let reason = format!(
                "{node} skipped the sequence numbers {expected}..{} of {partition}, so its client library dropped \
                 records before it sent them. Expect the fact `records` to see whether the program sent them again",
                first - 1
            );
            let about = Uncertainty::Drops;
            self.emit(&node, ProgramEvent::Uncertain { about, reason: reason.into() });
        }
    }

    fn scope(&self, origin: &Origin, producer: usize) -> Scope {
        let transaction = self.producers[producer].transaction;
        transaction.map_or_else(|| Scope::Client(Arc::clone(&origin.client)), Scope::Transaction)
    }

    /// Finds the send for a record that its sequence number does not identify, and reports the send if it is new.
    fn send_of(&mut self, origin: &Origin, outgoing: &Outgoing, record: &Record) -> usize {
        if self.producers[outgoing.producer].is_transactional() {
            self.begin_transaction(outgoing.producer);
        }
        let scope = self.scope(origin, outgoing.producer);
        let now = self.now();
        let (relation, is_guess) = self.sends.compare(&scope, outgoing, now);
        let topic = &outgoing.partition.topic.0;
        let node = Arc::clone(&self.producers[outgoing.producer].node);
        if is_guess && self.ambiguous.insert((Arc::clone(&node), Arc::clone(topic))) {
            let reason = format!(
                "{node} sent equal records to {topic} around a failed or slow request, so a retry \
                 cannot be distinguished from a new record. Put a unique id into each record's value or \
                 headers, and set `unique = true` for the program"
            );
            let about = Uncertainty::Sends;
            self.emit(&node, ProgramEvent::Uncertain { about, reason: reason.into() });
        }
        let resent = match relation {
            Relation::Retry(send) => return send,
            Relation::Resend(send) => {
                // A request that is still in flight may yet be acknowledged.
                if self.sends.all[send].failed.is_some() {
                    self.abandon(send);
                }
                Some(self.sends.all[send].id.clone())
            }
            Relation::New => None,
        };
        let (id, equal) = self.identify_send(&scope, outgoing, resent);
        let key = record.key.as_deref().map(key_text);
        self.emit(&node, ProgramEvent::Sent { record: id.clone(), topic: Arc::clone(topic), key });
        self.sent_topics.entry(Arc::clone(topic)).or_default();
        self.events.extend(equal.map(|equal| (Arc::clone(&node), equal.into())));
        self.seen.sent.insert(id.clone(), (record.into(), record.timestamp));
        self.sends.add(id, node, scope, outgoing.clone(), now)
    }

    /// Returns the id of a send, and the `SentEqual` event of a new record whose content the machine has sent before.
    /// `resent` is the attempt within the scope that the send repeats.
    fn identify_send(
        &self,
        scope: &Scope,
        outgoing: &Outgoing,
        resent: Option<RecordId>,
    ) -> (RecordId, Option<ProgramEvent>) {
        let next_attempt = |earlier: RecordId| RecordId { attempt: earlier.attempt + 1, ..earlier };
        // Another scope may have made later attempts at a unique record, so only the machine's last one counts.
        if let Some(earlier) = resent.filter(|_| !self.sends.are_unique) {
            return (next_attempt(earlier), None);
        }
        let topic = Arc::clone(&outgoing.partition.topic.0);
        let content = (Arc::clone(&self.machine), topic, outgoing.content);
        let sender = Sender {
            process: self.process,
            scope: scope.clone(),
            producer: outgoing.producer,
            producer_id: outgoing.sequenced.map(|it| it.session.0),
        };
        let (id, equal) = match self.written.last_equal(&content) {
            Some((earlier, _)) if self.sends.are_unique => (next_attempt(earlier), None),
            last => {
                let id = self.written.next_record_id(&self.producers[outgoing.producer].node);
                let equal = last.map(|(previous, from)| ProgramEvent::SentEqual {
                    record: id.clone(),
                    previous,
                    is_other_sender: from != sender,
                });
                (id, equal)
            }
        };
        self.written.record_content(content, id.clone(), sender);
        (id, equal)
    }

    pub(crate) fn on_produce_response(&mut self, sendings: &[Sending], response: &ProduceResponse) {
        for topic in &response.responses {
            for result in &topic.partition_responses {
                let partition = self.topics.partition(&topic.name, topic.topic_id, result.index);
                for sending in sendings {
                    if Some(&sending.partition) == partition.as_ref() {
                        self.on_partition_response(sending, result);
                    }
                }
            }
        }
    }

    fn on_partition_response(&mut self, sending: &Sending, result: &PartitionProduceResponse) {
        use ResponseError::{
            DuplicateSequenceNumber, InvalidProducerEpoch, MessageTooLarge,
            OutOfOrderSequenceNumber, UnknownProducerId,
        };
        let code = ResponseError::try_from_code(result.error_code);
        let Some((code, error)) = code.zip(failure(result.error_code)) else {
            return self.acknowledge(sending, Some(Offset(result.base_offset)));
        };
        let may_retry = match code {
            DuplicateSequenceNumber => return self.acknowledge(sending, None),
            // Clients retry these with a new epoch, or in smaller batches.
            OutOfOrderSequenceNumber | UnknownProducerId | InvalidProducerEpoch => true,
            MessageTooLarge => sending.records.len() > 1,
            code => code.is_retriable(),
        };
        self.fail(sending, &error);
        if may_retry {
            return;
        }
        for InFlight { send, .. } in &sending.records {
            if self.sends.all[*send].transmissions > 1 {
                // An earlier transmission may be in the log.
                self.abandon(*send);
            } else if self.sends.abandon(*send) {
                self.end_send(*send, Outcome::Failed { error: error.clone() }, Offset(-1));
            }
        }
    }

    /// Marks a batch as failed after an error or a disconnect, except for records that have been retransmitted since.
    pub(crate) fn fail(&mut self, sending: &Sending, error: &Failure) {
        for InFlight { send, count, .. } in &sending.records {
            if self.sends.all[*send].transmissions == *count {
                self.sends.mark_failed(*send, error.clone(), self.now());
            }
        }
    }

    fn acknowledge(&mut self, sending: &Sending, base: Option<Offset>) {
        let now = self.now();
        let mut is_first = true;
        for (index, InFlight { send, transmission, .. }) in (0..).zip(&sending.records) {
            let offset = base.filter(|base| base.0 >= 0).map(|base| base + index);
            if let Some(offset) = offset {
                self.written.on_acknowledgement(&sending.partition, transmission, offset);
            }
            if !self.sends.mark_acknowledged(*send, now) {
                continue;
            }
            self.sends.all[*send].last.partition = sending.partition.clone();
            if std::mem::take(&mut is_first) {
                self.sends.superseded_by(*send, now).into_iter().for_each(|it| self.abandon(it));
            }
            self.end_send(*send, Outcome::Ok, offset.unwrap_or(Offset(-1)));
        }
    }

    /// Ends the open sends of one producer, or of all.
    pub(crate) fn abandon_all(&mut self, producer: Option<usize>) {
        let open = self.sends.open();
        let open = open.filter(|(_, it)| producer.is_none_or(|only| it.last.producer == only));
        for send in open.map(|(send, _)| send).collect::<Vec<_>>() {
            self.abandon(send);
        }
    }

    /// Ends a send with an unknown outcome.
    fn abandon(&mut self, send: usize) {
        if self.sends.abandon(send) {
            let error = last_error(self.sends.all[send].failed.as_ref());
            self.end_send(send, Outcome::Unknown { error }, Offset(-1));
        }
    }

    fn end_send(&mut self, send: usize, outcome: Outcome, offset: Offset) {
        let attempt = &self.sends.all[send];
        let partition = Some(attempt.last.partition.clone());
        let ended =
            ProgramEvent::SendEnded { record: attempt.id.clone(), outcome, partition, offset };
        self.events.push((Arc::clone(&attempt.node), EventKind::from(ended)));
    }
}

/// Returns the error of the last attempt, or a timeout if it got no response.
fn last_error(failed: Option<&Failure>) -> Failure {
    failed.cloned().unwrap_or_else(|| "TimeoutException".into())
}
