//! The accumulator and idempotence together, under random responses: ordering, exactly-once completion and memory.

use std::{pin::pin, task::Context};

use kafka_protocol::messages::metadata_response::*;
use proptest::prelude::*;
use retrial_config::{RenumberedBatches, Settings, Side};
use retrial_env::Rng;
use retrial_protocol::batch::Batches;

use super::{
    accumulator::{Accumulator, Appended},
    batch::BatchId,
    delivery::{AppendOutcome, BatchOutcome, SendError, SendFuture},
    idempotence::{EpochOwner, Idempotence, SentBatch, SequenceGap},
    record::ProducerRecord,
};
use crate::prelude::*;
use crate::{
    error::ClientError,
    network::{AutoCreate, Metadata, MissingTopics, WantedTopics},
    retry::Backoff,
};

const LEADER: BrokerId = BrokerId(1);

fn backoff() -> Backoff {
    Backoff::new(Duration::from_millis(10), Duration::from_millis(10))
}

fn accumulator(buffer_memory: usize) -> Accumulator {
    let pairs = [("batch.size", "200"), ("retry.backoff.ms", "10"), ("retry.backoff.max.ms", "10")];
    let settings = Settings::from_pairs(Side::Producer, pairs).unwrap();
    let config =
        ProducerConfig { buffer_memory, ..ProducerConfig::from_settings(&settings).unwrap() };
    Accumulator::new(config.into(), Rng::new(5))
}

/// Returns the metadata of topic `t` with this many partitions, all led by [`LEADER`].
fn metadata(partitions: i32) -> Metadata {
    let named = WantedTopics::Named([TopicName::from("t")].into());
    let mut metadata = Metadata::new(
        named,
        AutoCreate::Allowed,
        MissingTopics::RetrySoon,
        Duration::from_secs(300),
        backoff(),
    );
    let leader = kafka_protocol::messages::BrokerId(LEADER.0);
    let partition = |number| {
        MetadataResponsePartition::default().with_partition_index(number).with_leader_id(leader)
    };
    let topic = MetadataResponseTopic::default()
        .with_name(Some(StrBytes::from_static_str("t").into()))
        .with_partitions((0..partitions).map(partition).collect());
    let response = MetadataResponse::default()
        .with_brokers(vec![MetadataResponseBroker::default().with_node_id(leader)])
        .with_topics(vec![topic]);
    metadata.update(response, Instant::default(), &mut Rng::new(5).stream("metadata"));
    metadata
}

fn at(millis: u64) -> Instant {
    Instant::default() + Duration::from_millis(millis)
}

fn record(number: u32) -> ProducerRecord {
    let value = Bytes::from(format!("{number:08}"));
    ProducerRecord::new(TopicName::from("t"), None, Some(value))
}

fn append(
    accumulator: &mut Accumulator,
    metadata: &Metadata,
    number: u32,
    now: Instant,
) -> SendFuture {
    match accumulator.append(&record(number), Some(0), Timestamp(0), metadata, &mut None, now) {
        Appended::To(future, _) => future,
        Appended::MemoryFull => panic!("memory for record {number}"),
    }
}

/// Appends a record to a partition, and returns false if there is no memory for it.
fn append_to(accumulator: &mut Accumulator, metadata: &Metadata, partition: i32) -> bool {
    let appended =
        accumulator.append(&record(0), Some(partition), Timestamp(0), metadata, &mut None, at(0));
    matches!(appended, Appended::To(..))
}

fn poll(future: &mut SendFuture) -> Poll<Result<Option<Offset>, SendError>> {
    let polled = pin!(future).poll(&mut Context::from_waker(Waker::noop()));
    polled.map(|result| result.map(|metadata| metadata.offset))
}

#[test]
fn a_batch_is_due_when_it_is_full_or_has_lingered() {
    let (mut accumulator, metadata) = (accumulator(1 << 20), metadata(1));
    append(&mut accumulator, &metadata, 0, at(0));
    let ready = accumulator.ready(&metadata, at(1));
    assert!(ready.nodes.is_empty());
    assert_eq!(ready.next_check, Some(at(5)));
    assert!(accumulator.ready(&metadata, at(5)).nodes.contains(&LEADER));
    for number in 1..20 {
        append(&mut accumulator, &metadata, number, at(1));
    }
    assert!(accumulator.ready(&metadata, at(1)).nodes.contains(&LEADER), "a second batch began");
}

#[test]
fn memory_is_taken_by_batches_and_released_on_completion() {
    let (mut accumulator, metadata) = (accumulator(400), metadata(3));
    for partition in 0..2 {
        assert!(append_to(&mut accumulator, &metadata, partition));
    }
    let (mut first, mut second) = (None, None);
    let try_append = |accumulator: &mut Accumulator, ticket: &mut Option<u64>| {
        let record = record(1);
        let appended = accumulator.append(&record, Some(2), Timestamp(0), &metadata, ticket, at(0));
        matches!(appended, Appended::To(..))
    };
    assert!(!try_append(&mut accumulator, &mut first));
    assert!(!try_append(&mut accumulator, &mut second));
    assert!(accumulator.ready(&metadata, at(0)).nodes.contains(&LEADER), "all is due at once");
    let drained = accumulator.drain(LEADER, &metadata, 1 << 20, None, at(0));
    accumulator.finish(drained[0]);
    assert!(!try_append(&mut accumulator, &mut second), "first come, first served");
    assert!(try_append(&mut accumulator, &mut first));
}

/// The result of one request on the wire.
#[derive(Clone, Copy, Debug)]
enum RequestOutcome {
    Acked,
    /// The batch is appended, but the response is lost.
    ResponseLost,
    /// The batch is not appended.
    RequestLost,
}

fn outcome() -> impl Strategy<Value = RequestOutcome> {
    prop_oneof![
        Just(RequestOutcome::Acked),
        Just(RequestOutcome::ResponseLost),
        Just(RequestOutcome::RequestLost)
    ]
}

/// A leader's log that checks sequences as Kafka does.
#[derive(Default)]
struct Leader {
    log: Vec<u32>,
    next: i32,
    epoch: i16,
    places: SortedMap<(i16, i32), i64>,
}

impl Leader {
    fn append(&mut self, bytes: Bytes) -> Result<i64, ResponseError> {
        let batch = Batches::new(bytes).next().unwrap().unwrap();
        batch.check_crc().unwrap();
        let key = (batch.header.producer_epoch.0, batch.header.base_sequence.0);
        if let Some(place) = self.places.get(&key) {
            return Ok(*place);
        }
        if key.0 > self.epoch {
            (self.epoch, self.next) = (key.0, 0);
        }
        if key.1 != self.next {
            return Err(ResponseError::OutOfOrderSequenceNumber);
        }
        self.next += batch.header.record_count;
        let place = self.log.len() as i64;
        self.places.insert(key, place);
        for record in batch.records().unwrap() {
            let value = record.unwrap().value.unwrap();
            self.log.push(String::from_utf8(value.to_vec()).unwrap().parse().unwrap());
        }
        Ok(place)
    }
}

/// The producer's side without a network: requests wait in `wire` for their result.
struct Rig {
    accumulator: Accumulator,
    metadata: Metadata,
    idempotence: Idempotence,
    wire: VecDeque<(SentBatch, Bytes)>,
    leader: Leader,
    now: Instant,
}

impl Rig {
    fn new(owner: EpochOwner, renumbered: RenumberedBatches) -> Self {
        let mut idempotence = Idempotence::new(owner, renumbered);
        idempotence.set_identity(ProducerIdAndEpoch { id: ProducerId(1), epoch: ProducerEpoch(0) });
        Rig {
            accumulator: accumulator(1 << 20),
            metadata: metadata(1),
            idempotence,
            wire: VecDeque::new(),
            leader: Leader::default(),
            now: at(0),
        }
    }

    /// Appends that many records, and sends them.
    fn send_records(&mut self, count: u32) {
        for number in 0..count {
            append(&mut self.accumulator, &self.metadata, number, self.now);
        }
        self.send();
    }

    fn renumber(&mut self) {
        self.idempotence.resolve();
        let accumulator = &mut self.accumulator;
        self.idempotence.renumber(&mut |id, identity, sequence| {
            let batch = accumulator.batch_mut(id).unwrap();
            batch.set_sequence(identity, sequence);
            batch.sequence_reset = true;
            batch.count
        });
    }

    /// Sends all due batches, with up to five requests on the wire.
    fn send(&mut self) {
        self.renumber();
        while self.wire.len() < 5 {
            self.accumulator.ready(&self.metadata, self.now);
            let idempotence = Some(&mut self.idempotence);
            let ids =
                self.accumulator.drain(LEADER, &self.metadata, 1 << 20, idempotence, self.now);
            if ids.is_empty() {
                return;
            }
            for id in ids {
                let batch = self.accumulator.batch_mut(id).unwrap();
                let (partition, sequence) = (batch.partition.clone(), batch.sequence);
                let sent = SentBatch { id, partition, sequence, count: batch.count };
                self.wire.push_back((sent, batch.bytes()));
            }
        }
    }

    /// Completes the oldest request, because a connection's responses arrive in order.
    fn complete(&mut self, outcome: RequestOutcome) {
        let Some((sent, bytes)) = self.wire.pop_front() else { return };
        let client_response = match outcome {
            RequestOutcome::RequestLost => Err(ResponseError::NetworkException),
            RequestOutcome::ResponseLost => {
                let _ = self.leader.append(bytes);
                Err(ResponseError::NetworkException)
            }
            RequestOutcome::Acked => self.leader.append(bytes),
        };
        match client_response {
            Ok(base) => self.acked(&sent, Offset(base)),
            Err(error) => self.failed(sent.id, error),
        }
    }

    fn acked(&mut self, sent: &SentBatch, base: Offset) {
        self.idempotence.on_ack(sent, self.accumulator.batch(sent.id), Some(base));
        if let Some(batch) = self.accumulator.finish(sent.id) {
            let base_offset = Some(base);
            batch.delivery.resolve(BatchOutcome::Acked { base_offset, log_append_time: None });
        }
    }

    fn failed(&mut self, id: BatchId, error: ResponseError) {
        let Some(batch) = self.accumulator.batch(id) else { return };
        if self.idempotence.can_retry(batch, error, Offset(-1)) {
            return self.accumulator.reenqueue(id, self.now);
        }
        let batch = self.accumulator.finish(id).unwrap();
        self.idempotence.on_failure(&batch, Some(error), SequenceGap::Left);
        let error =
            SendError { error: ClientError::Broker(error), outcome: AppendOutcome::NotAppended };
        batch.delivery.resolve(BatchOutcome::Failed(error));
    }
}

fn idempotent() -> Rig {
    Rig::new(EpochOwner::Producer, RenumberedBatches::AffectedPartition)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// Losses neither duplicate nor reorder records, given idempotence and enough retries. Each send returns the offset
    /// of its record.
    #[test]
    fn retries_neither_duplicate_nor_reorder_records(
        bursts in prop::collection::vec(1..15u32, 1..8),
        outcomes in prop::collection::vec(outcome(), 0..60),
    ) {
        let mut rig = idempotent();
        let mut futures = Vec::new();
        let mut outcomes = outcomes.into_iter();
        for burst in bursts {
            for _ in 0..burst {
                let number = futures.len() as u32;
                futures.push(append(&mut rig.accumulator, &rig.metadata, number, rig.now));
            }
            rig.now = rig.now + Duration::from_millis(20);
            rig.send();
            for outcome in outcomes.by_ref().take(4) {
                rig.complete(outcome);
            }
        }
        let mut rounds = 0;
        while rig.accumulator.has_incomplete() {
            rig.now = rig.now + Duration::from_millis(20);
            rig.send();
            rig.complete(outcomes.next().unwrap_or(RequestOutcome::Acked));
            rounds += 1;
            prop_assert!(rounds < 2000, "no end with {} on the wire", rig.wire.len());
        }
        let expected: Vec<u32> = (0..futures.len() as u32).collect();
        prop_assert_eq!(&rig.leader.log, &expected);
        for (number, future) in (0..).zip(&mut futures) {
            let resolved = poll(future);
            prop_assert!(matches!(resolved, Poll::Ready(Ok(Some(Offset(at)))) if at == number));
        }
    }
}

#[test]
fn a_retry_waits_for_its_turn_in_sequence_order() {
    let mut rig = idempotent();
    rig.send_records(60);
    assert!(rig.wire.len() >= 3, "several batches are in flight");
    // All requests fail, and their batches return out of order.
    let mut batches: Vec<_> = rig.wire.drain(..).map(|(sent, _)| sent.id).collect();
    batches.rotate_left(1);
    for id in batches {
        rig.failed(id, ResponseError::NotLeaderOrFollower);
    }
    rig.now = rig.now + Duration::from_millis(50);
    rig.send();
    let first = rig.wire.front().unwrap().0.sequence.unwrap().1;
    assert_eq!(first.0, 0);
    assert_eq!(rig.wire.len(), 1, "the others wait until the first is through");
}

#[test]
fn an_epoch_bump_renumbers_queued_batches_from_0() {
    let mut rig = idempotent();
    rig.send_records(40);
    let (rejected, _) = rig.wire.pop_front().unwrap();
    rig.failed(rejected.id, ResponseError::InvalidRecord);
    rig.renumber();
    let next = rig.wire.front().unwrap().0.id;
    let (identity, sequence) = rig.accumulator.batch(next).unwrap().sequence.unwrap();
    assert_eq!(identity.epoch, ProducerEpoch(1));
    assert_eq!(sequence.0, 0);
}

/// The transaction has failed, but it can only be aborted promptly if its other batches are accepted.
#[test]
fn later_batches_of_a_transaction_are_renumbered_when_one_is_rejected() {
    let mut rig = Rig::new(EpochOwner::Coordinator, RenumberedBatches::AffectedPartition);
    rig.send_records(60);
    let sent: Vec<_> = rig.wire.iter().map(|(sent, _)| (sent.id, sent.count)).collect();
    assert!(sent.len() >= 4, "several batches are in flight");
    // The first two are rejected together. The broker finds the others out of order.
    for (sent, _) in std::mem::take(&mut rig.wire).into_iter().take(2) {
        rig.failed(sent.id, ResponseError::InvalidRecord);
    }
    for (id, _) in &sent[2..] {
        rig.failed(*id, ResponseError::OutOfOrderSequenceNumber);
    }
    rig.renumber();
    let sequence = |id| rig.accumulator.batch(id).unwrap().sequence.unwrap();
    let first = sequence(sent[2].0);
    assert_eq!((first.0.epoch, first.1.0), (ProducerEpoch(0), 0), "the epoch stays");
    assert_eq!(sequence(sent[3].0).1.0, sent[2].1);
    rig.now = rig.now + Duration::from_millis(50);
    while rig.accumulator.has_incomplete() {
        rig.now = rig.now + Duration::from_millis(50);
        rig.send();
        rig.complete(RequestOutcome::Acked);
    }
}

/// Loses a batch in partition 0, while the leader of partition 1 has appended a batch but its response is lost.
fn numbers_in_another_partition(renumbered: RenumberedBatches) -> (i16, i32) {
    let mut rig = Rig::new(EpochOwner::Producer, renumbered);
    rig.metadata = metadata(2);
    for partition in [1, 0] {
        append_to(&mut rig.accumulator, &rig.metadata, partition);
        rig.now = rig.now + Duration::from_millis(20);
        rig.send();
    }
    let wire: Vec<_> = rig.wire.drain(..).map(|(sent, _)| sent).collect();
    let [other, rejected] = wire.as_slice() else { panic!("two requests: {wire:?}") };
    rig.failed(other.id, ResponseError::NetworkException);
    rig.failed(rejected.id, ResponseError::InvalidRecord);
    rig.renumber();
    let (identity, sequence) = rig.accumulator.batch(other.id).unwrap().sequence.unwrap();
    (identity.epoch.0, sequence.0)
}

#[test]
fn a_gap_in_one_partition_changes_the_numbers_of_others_only_as_in_librdkafka() {
    assert_eq!(numbers_in_another_partition(RenumberedBatches::AffectedPartition), (0, 0));
    assert_eq!(numbers_in_another_partition(RenumberedBatches::AllPartitions), (1, 0));
}
