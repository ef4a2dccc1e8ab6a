//! A producer as its requests show it: records on their way, their acknowledgements and retries.

use bytes::Bytes;
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::{ProduceRequest, ProduceResponse};
use retrial_history::{
    ClientEvent, EventKind, Failure, Outcome, ProducerSetup, ProgramEvent, RecordId,
};
use retrial_protocol::ResponseError;
use retrial_protocol::batch::{Batch, Batches};
use retrial_types::{Offset, TopicPartition};

use crate::Wire;
use crate::identity::{Stored, Transmission};
use crate::wire::{About, failure};

#[derive(Default)]
pub(crate) struct Producing {
    /// Batches whose outcome the program does not know yet.
    open: Vec<Sending>,
    /// The values of the records that were sent last.
    pub values: Vec<(RecordId, Bytes)>,
}

/// A batch on its way.
#[derive(Clone, Debug)]
pub(crate) struct Sending {
    partition: TopicPartition,
    checksum: u32,
    base_sequence: i32,
    records: Vec<Transmission>,
    /// How often it was sent.
    attempt: u32,
    /// Why the last attempt failed.
    failed: Option<Failure>,
}

impl Sending {
    fn is_same(&self, other: &Sending) -> bool {
        self.checksum == other.checksum && self.partition == other.partition
    }

    /// Returns the ends of its records, whose offsets begin at `base`.
    fn ended(&self, outcome: Outcome, base: Option<Offset>) -> impl Iterator<Item = EventKind> {
        (0..).zip(self.records.clone()).map(move |(index, Transmission { id: record, .. })| {
            let partition = Some(self.partition.clone());
            let offset = base.map_or(Offset(-1), |base| base + index);
            ProgramEvent::SendEnded { record, outcome: outcome.clone(), partition, offset }.into()
        })
    }
}

impl Producing {
    /// Notes that these batches have no answer, because their connection is gone. The client may send them again.
    pub(crate) fn broke_off(&mut self, sendings: &[Sending]) {
        for open in &mut self.open {
            if sendings.iter().any(|sending| sending.is_same(open)) {
                open.failed = Some("NetworkException".into());
            }
        }
    }

    /// Returns the sends whose outcome the program never learnt.
    pub(crate) fn ended(&mut self) -> Vec<EventKind> {
        let mut events = Vec::new();
        for sending in std::mem::take(&mut self.open) {
            let error = sending.failed.clone().unwrap_or_else(|| "TimeoutException".into());
            events.extend(sending.ended(Outcome::Unknown { error }, None));
        }
        events
    }
}

impl Wire {
    pub(crate) fn produce(&mut self, request: &ProduceRequest) -> Option<About> {
        if request.transactional_id.is_some() {
            self.begin_transaction();
        }
        let mut sendings = Vec::new();
        for topic in &request.topic_data {
            for data in &topic.partition_data {
                let partition = self.topics.partition(&topic.name, topic.topic_id, data.index);
                let (Some(partition), Some(records)) = (partition, &data.records) else { continue };
                for batch in Batches::new(records.clone()).flatten() {
                    let values = self.producing.values.len();
                    sendings.extend(self.send(&partition, &batch));
                    let acks = if request.acks == -1 { "all" } else { &request.acks.to_string() };
                    let setup = ProducerSetup {
                        tombstones: self.producing.values.len() == values,
                        topic: partition.topic.0.clone(),
                        idempotent: batch.header.has_producer_id(),
                        acks: acks.into(),
                    };
                    self.written.note_producer(&self.machine, setup);
                }
            }
        }
        if request.acks != 0 {
            return Some(About::Produce(sendings));
        }
        // Nobody answers, and the client counts them as sent.
        for sending in sendings {
            self.events.extend(sending.ended(Outcome::Ok, None));
            self.producing.open.retain(|open| !open.is_same(&sending));
        }
        None
    }

    /// Notes a batch that is sent, perhaps not for the first time.
    fn send(&mut self, partition: &TopicPartition, batch: &Batch) -> Option<Sending> {
        let checksum = batch.header.crc;
        let mut open = self.producing.open.iter_mut();
        let known = open.find(|it| it.checksum == checksum && it.partition == *partition);
        if let Some(known) = known {
            known.attempt += 1;
            let Sending { base_sequence, attempt, .. } = *known;
            let error = known.failed.take().unwrap_or_else(|| "TimeoutException".into());
            let partition = partition.clone();
            let retry = ClientEvent::BatchRetried { partition, base_sequence, attempt, error };
            self.events.push(retry.into());
            known.records.iter().for_each(|it| self.written.sent(&known.partition, it.clone()));
            return Some(known.clone());
        }
        let mut records = Vec::new();
        for record in batch.records().ok()?.flatten() {
            let id = self.written.next(&self.machine);
            let content = Stored::from(&record).content();
            let key = record.key.as_deref().and_then(|key| str::from_utf8(key).ok());
            let topic = partition.topic.0.clone();
            let sent = ProgramEvent::Sent { record: id.clone(), topic, key: key.map(Into::into) };
            self.events.push(sent.into());
            self.producing.values.extend(record.value.map(|value| (id.clone(), value)));
            let sent = Transmission { id, content, timestamp: record.timestamp };
            self.written.sent(partition, sent.clone());
            records.push(sent);
        }
        let sending = Sending {
            partition: partition.clone(),
            checksum,
            base_sequence: batch.header.base_sequence.0,
            records,
            attempt: 1,
            failed: None,
        };
        self.producing.open.push(sending.clone());
        Some(sending)
    }

    pub(crate) fn produced(&mut self, sendings: Vec<Sending>, response: &ProduceResponse) {
        for topic in &response.responses {
            for answer in &topic.partition_responses {
                let partition = self.topics.partition(&topic.name, topic.topic_id, answer.index);
                for sending in &sendings {
                    if Some(&sending.partition) == partition.as_ref() {
                        self.answered(sending, answer);
                    }
                }
            }
        }
    }

    fn answered(&mut self, sending: &Sending, answer: &PartitionProduceResponse) {
        let open = self.producing.open.iter().position(|open| open.is_same(sending));
        let Some(open) = open else { return };
        let code = ResponseError::try_from_code(answer.error_code);
        if code.is_some_and(|code| code.is_retriable()) {
            // The client decides whether it tries again.
            self.producing.open[open].failed = failure(answer.error_code);
            return;
        }
        self.producing.open.remove(open);
        match failure(answer.error_code) {
            Some(error) => self.events.extend(sending.ended(Outcome::Failed { error }, None)),
            None => {
                let base = Offset(answer.base_offset);
                for (index, sent) in (0..).zip(&sending.records) {
                    self.written.acknowledged(&sending.partition, sent, base + index);
                }
                self.events.extend(sending.ended(Outcome::Ok, Some(base)));
            }
        }
    }
}
