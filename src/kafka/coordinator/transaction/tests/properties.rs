//! The coordinator under random operations, with clients that write to partitions.
//!
//! Two clients share each transactional id. Clients restart at any time. Appends and markers are slow or fail, the
//! coordinator restarts or moves, and time jumps. Whatever happens, all partitions of a transaction must get the same
//! outcome, which is also the one reported to its client.

use std::collections::VecDeque;

use proptest::{collection::vec, prelude::*};

use super::*;
use super::{
    super::effect::Effect,
    driver::{Ids, adding, config},
};
use crate::{
    interface::{AppendToken, Caller, Now, Request, RequestToken},
    tests::{Handler, at},
};

const CLIENTS: usize = 4;
const PARTITIONS: [&str; 3] = ["p-0", "p-1", "q-0"];

#[derive(Clone, Debug)]
enum Step {
    /// A client restarts and initialises its producer.
    Init(usize),
    Add(usize, usize),
    Commit(usize),
    Abort(usize),
    /// The oldest append in flight completes.
    Finish(WriteOutcome),
    /// One of the markers in flight completes.
    Mark(usize, WriteOutcome),
    /// Milliseconds.
    Tick(u64),
    /// Another broker takes over. Some of the appends in flight are in the log.
    Crash(usize),
    Resign,
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum WriteOutcome {
    Done,
    /// The write does not happen, and an error is reported.
    Failed,
    /// A marker is written, but the response is lost.
    Unknown,
}

fn step() -> impl Strategy<Value = Step> {
    let client = || 0..CLIENTS;
    let outcome = prop_oneof![8 => Just(WriteOutcome::Done), 1 => Just(WriteOutcome::Failed), 1 => Just(WriteOutcome::Unknown)];
    prop_oneof![
        3 => client().prop_map(Step::Init),
        8 => (client(), 0..PARTITIONS.len()).prop_map(|(client, to)| Step::Add(client, to)),
        5 => client().prop_map(Step::Commit),
        2 => client().prop_map(Step::Abort),
        14 => Just(Step::Finish(WriteOutcome::Done)),
        1 => Just(Step::Finish(WriteOutcome::Failed)),
        10 => (0..6_usize, outcome).prop_map(|(marker, outcome)| Step::Mark(marker, outcome)),
        3 => (0..12_000_u64).prop_map(Step::Tick),
        1 => (0..3_usize).prop_map(Step::Crash),
        1 => Just(Step::Resign),
    ]
}

/// The protocols of cluster and clients.
fn protocol() -> impl Strategy<Value = (TransactionVersion, TransactionVersion)> {
    let cluster = prop_oneof![Just(TransactionVersion::V0), Just(TransactionVersion::V2)];
    prop_oneof![
        cluster.prop_map(|cluster| (cluster, TransactionVersion::V0)),
        Just((TransactionVersion::V2, TransactionVersion::V2)),
    ]
}

#[derive(Clone, Copy, Debug)]
enum SentRequest {
    Init,
    Add(usize),
    End(TransactionResult),
}

#[derive(Clone, Default, Debug)]
struct Client {
    producer: Option<(i64, i16)>,
    waiting: Option<RequestToken>,
    /// The number of its transaction in [`Harness::transactions`], once it has written.
    transaction: Option<usize>,
    /// The outcome that it has requested.
    ending: Option<TransactionResult>,
}

/// A transaction as its client and its partitions see it.
#[derive(Default, Debug)]
struct Written {
    reported: Option<TransactionResult>,
    outcomes: Vec<TransactionResult>,
}

/// The state of a producer in the log of a partition.
#[derive(Default, Debug)]
struct InLog {
    epoch: i16,
    coordinator_epoch: i32,
    open: SortedSet<usize>,
}

struct Harness {
    policy: TransactionPolicy,
    client_version: TransactionVersion,
    ids: Arc<Ids>,
    coordinator: TransactionCoordinator,
    epoch: i32,
    now: Instant,
    clients: Vec<Client>,
    requests: SortedMap<RequestToken, (usize, SentRequest)>,
    next: u64,
    appends: VecDeque<(AppendToken, Vec<Record>)>,
    log: Vec<Record>,
    /// The last committed state of each id.
    committed: SortedMap<TransactionalId, TransactionMetadata>,
    markers: Vec<(MarkersToSend, TopicPartition)>,
    partitions: SortedMap<(TopicPartition, i64), InLog>,
    transactions: Vec<Written>,
}

impl Harness {
    /// With `late`, the producers have few epochs left.
    fn new(
        (cluster, client_version): (TransactionVersion, TransactionVersion),
        late: bool,
    ) -> Self {
        let policy = TransactionPolicy { transaction_version: cluster, ..Default::default() };
        let ids = Ids::new();
        let mut harness = Harness {
            policy,
            client_version,
            coordinator: TransactionCoordinator::new(config(), policy, ids.clone()),
            ids,
            epoch: 0,
            now: Instant::from_nanos(0),
            clients: vec![Client::default(); CLIENTS],
            requests: SortedMap::new(),
            next: 0,
            appends: VecDeque::new(),
            log: Vec::new(),
            committed: SortedMap::new(),
            markers: Vec::new(),
            partitions: SortedMap::new(),
            transactions: Vec::new(),
        };
        for id in (0..2).filter(|_| late) {
            let mut metadata = TransactionMetadata::new(ProducerId(id));
            metadata.producer.epoch = ProducerEpoch(i16::MAX - 5);
            let name = TransactionalId::from(Self::id(id as usize));
            harness.commit(vec![encode(&name, Some(&metadata), cluster)]);
        }
        harness.load();
        harness
    }

    fn id(client: usize) -> &'static str {
        ["t", "u"][client % 2]
    }

    fn commit(&mut self, records: Vec<Record>) {
        for record in records {
            let (id, next) = decode(record.key.clone(), record.value.clone()).unwrap().unwrap();
            let next = next.expect("no id expires so soon");
            if let Some(before) = self.committed.get(&id) {
                assert!(next.state.may_follow(before.state), "{before:?} then {next:?}");
                let (before, after) = (before.producer, next.producer);
                assert!(before.id != after.id || before.epoch <= after.epoch, "epochs rise");
            }
            self.committed.insert(id, next);
            self.log.push(record);
        }
    }

    fn replayed(&self) -> TransactionCoordinator {
        let mut coordinator = TransactionCoordinator::new(config(), self.policy, self.ids.clone());
        for record in self.log.clone() {
            coordinator.replay(at(self.now), None, record.key, record.value).unwrap();
        }
        coordinator
    }

    fn load(&mut self) {
        self.coordinator = self.replayed();
        self.epoch += 1;
        let epoch = LeaderEpoch(self.epoch);
        self.with(|coordinator, now, effects| coordinator.loaded(now, epoch, effects));
    }

    fn handle<I>(&mut self, handle: Handler<TransactionCoordinator, I>, input: I) {
        self.with(|coordinator, now, effects| handle(coordinator, now, input, effects));
    }

    fn with(&mut self, act: impl FnOnce(&mut TransactionCoordinator, Now, &mut Vec<Effect>)) {
        let mut effects = Vec::new();
        act(&mut self.coordinator, at(self.now), &mut effects);
        self.execute(effects);
    }

    fn execute(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Reply { request, response } => {
                    let (client, sent) = self.requests.remove(&request).expect("one response each");
                    if self.clients[client].waiting == Some(request) {
                        self.clients[client].waiting = None;
                        self.learn(client, sent, &response);
                    }
                }
                Effect::Append { append, content: Content::Records(records) } => {
                    self.appends.push_back((append, records));
                }
                Effect::Append { .. } => unreachable!(),
                Effect::Observe(_) => {}
                Effect::Do(markers) => {
                    let partitions = markers.partitions.clone().into_iter();
                    self.markers.extend(partitions.map(|partition| (markers.clone(), partition)));
                }
            }
        }
    }

    fn learn(&mut self, client: usize, sent: SentRequest, response: &TransactionResponse) {
        let (code, producer) = match response {
            TransactionResponse::InitProducerId(init) => {
                (init.error_code, Some((init.producer_id.0, init.producer_epoch)))
            }
            TransactionResponse::AddPartitions(added) => {
                (added.topic_results[0].results_by_partition[0].partition_error_code, None)
            }
            TransactionResponse::EndTxn(end) => {
                let producer = (end.producer_id.0, end.producer_epoch);
                (end.error_code, (producer.0 >= 0).then_some(producer))
            }
            TransactionResponse::AddOffsets(_) => unreachable!(),
        };
        let retriable = [
            ResponseError::ConcurrentTransactions,
            ResponseError::CoordinatorNotAvailable,
            ResponseError::NotCoordinator,
        ];
        let known = &mut self.clients[client];
        match sent {
            _ if retriable.iter().any(|error| error.code() == code) => {}
            _ if code != 0 => known.producer = None,
            SentRequest::Init => known.producer = producer,
            SentRequest::Add(partition) => self.write(client, partition),
            SentRequest::End(result) => {
                known.ending = None;
                known.producer = producer.or(known.producer);
                if let Some(transaction) = known.transaction.take() {
                    self.transactions[transaction].reported = Some(result);
                }
            }
        }
    }

    /// Appends a record of the client's transaction to a partition.
    fn write(&mut self, client: usize, index: usize) {
        let client = &mut self.clients[client];
        let (id, epoch) = client.producer.expect("only a producer adds partitions");
        let transaction = *client.transaction.get_or_insert_with(|| {
            self.transactions.push(Written::default());
            self.transactions.len() - 1
        });
        let partition = partition(PARTITIONS[index]);
        let producer = self.partitions.entry((partition, id)).or_default();
        assert!(producer.epoch <= epoch, "the coordinator accepts {epoch}, {producer:?}");
        producer.epoch = epoch;
        producer.open.insert(transaction);
    }

    /// Appends a marker to a partition, with the checks of `ProducerAppendInfo`.
    fn mark(
        &mut self,
        markers: &MarkersToSend,
        partition: &TopicPartition,
    ) -> Result<(), ResponseError> {
        let (id, epoch) = (markers.producer.id.0, markers.producer.epoch.0);
        let producer = self.partitions.entry((partition.clone(), id)).or_default();
        let is_repeated = epoch == producer.epoch && producer.open.is_empty();
        let is_next = epoch > producer.epoch;
        let may_repeat_epoch = markers.transaction_version < 2 && epoch == producer.epoch;
        if !(is_next || is_repeated || may_repeat_epoch) {
            return Err(ResponseError::InvalidProducerEpoch);
        }
        if markers.marker.coordinator_epoch < producer.coordinator_epoch {
            return Err(ResponseError::TransactionCoordinatorFenced);
        }
        producer.epoch = epoch;
        producer.coordinator_epoch = markers.marker.coordinator_epoch;
        for transaction in std::mem::take(&mut producer.open) {
            self.transactions[transaction].outcomes.push(markers.marker.result);
        }
        Ok(())
    }

    fn finish_marker(&mut self, index: usize, outcome: WriteOutcome) {
        if self.markers.is_empty() {
            return;
        }
        let (markers, partition) = self.markers.remove(index % self.markers.len());
        let result = match outcome {
            WriteOutcome::Done => self.mark(&markers, &partition),
            WriteOutcome::Failed => Err(ResponseError::NotLeaderOrFollower),
            WriteOutcome::Unknown => {
                self.mark(&markers, &partition).and(Err(ResponseError::RequestTimedOut))
            }
        };
        self.with(|coordinator, now, effects| {
            coordinator.handle_marker_written(now, &markers, &partition, result, effects);
        });
    }

    fn finish(&mut self, outcome: WriteOutcome) {
        let Some((append, records)) = self.appends.pop_front() else { return };
        let result = if outcome == WriteOutcome::Done {
            self.commit(records);
            Ok(())
        } else {
            Err(ResponseError::NotEnoughReplicas)
        };
        self.with(|coordinator, now, effects| {
            coordinator.handle_append_done(now, append, result, effects);
        });
    }

    fn tick(&mut self, ms: u64) {
        let end = self.now + Duration::from_millis(ms);
        while self.coordinator.next_deadline() <= end {
            self.now = self.coordinator.next_deadline().max(self.now);
            self.with(|coordinator, now, effects| coordinator.handle_deadline(now, effects));
        }
        self.now = end;
    }

    fn new_request<R>(
        &mut self,
        client: usize,
        sent: SentRequest,
        body: R,
        version: i16,
    ) -> Request<R> {
        let token = RequestToken(self.next);
        self.next += 1;
        self.requests.insert(token, (client, sent));
        self.clients[client].waiting = Some(token);
        Request { token, caller: Caller { api_version: version, ..Caller::default() }, body }
    }

    fn init(&mut self, client: usize) {
        self.clients[client] = Client::default();
        let body = InitProducerIdRequest::default()
            .with_transactional_id(Some(text(Self::id(client)).into()))
            .with_transaction_timeout_ms(20_000);
        let request = self.new_request(client, SentRequest::Init, body, 5);
        self.handle(TransactionCoordinator::handle_init_producer_id, request);
    }

    fn add(&mut self, client: usize, partition: usize) {
        let Client { producer: Some(producer), waiting: None, ending: None, .. } =
            self.clients[client]
        else {
            return;
        };
        let body = adding(Self::id(client), producer, &[PARTITIONS[partition]]);
        let version = if self.client_version.increments_epoch() { 5 } else { 3 };
        let request = self.new_request(client, SentRequest::Add(partition), body, version);
        self.handle(TransactionCoordinator::handle_add_partitions, request);
    }

    /// Ends the client's transaction, or retries with the same outcome.
    fn end(&mut self, client: usize, result: TransactionResult) {
        let known = &mut self.clients[client];
        let (Some(producer), None) = (known.producer, known.waiting) else { return };
        if known.transaction.is_none() && known.ending.is_none() {
            return;
        }
        let result = *known.ending.get_or_insert(result);
        let body = EndTxnRequest::default()
            .with_transactional_id(text(Self::id(client)).into())
            .with_producer_id(producer.0.into())
            .with_producer_epoch(producer.1)
            .with_committed(result == TransactionResult::Commit);
        let version = if self.client_version.increments_epoch() { 5 } else { 4 };
        let request = self.new_request(client, SentRequest::End(result), body, version);
        self.handle(TransactionCoordinator::handle_end_txn, request);
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Init(client) => self.init(client),
            Step::Add(client, partition) => self.add(client, partition),
            Step::Commit(client) => self.end(client, TransactionResult::Commit),
            Step::Abort(client) => self.end(client, TransactionResult::Abort),
            Step::Finish(outcome) => self.finish(outcome),
            Step::Mark(index, outcome) => self.finish_marker(index, outcome),
            Step::Tick(ms) => self.tick(ms),
            Step::Crash(kept) => {
                for (_, records) in std::mem::take(&mut self.appends).into_iter().take(kept) {
                    self.commit(records);
                }
                self.requests.clear();
                self.clients.iter_mut().for_each(|client| client.waiting = None);
                self.load();
            }
            Step::Resign => {
                self.appends.clear();
                let fresh = self.replayed();
                let coordinator = std::mem::replace(&mut self.coordinator, fresh);
                let mut effects = Vec::new();
                coordinator.resign(&mut effects);
                self.execute(effects);
                assert!(self.requests.is_empty(), "{:?} wait", self.requests);
                self.load();
            }
        }
    }

    /// Completes everything in flight successfully, until every transaction has timed out.
    fn heal(&mut self) {
        for _ in 0..8 {
            while !self.appends.is_empty() || !self.markers.is_empty() {
                self.finish(WriteOutcome::Done);
                self.finish_marker(0, WriteOutcome::Done);
            }
            self.tick(10_000);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn transactions_are_atomic(
        protocol in protocol(),
        late in any::<bool>(),
        steps in vec(step(), 0..200),
    ) {
        let mut harness = Harness::new(protocol, late);
        for step in steps {
            harness.take(step);
        }
        harness.heal();
        prop_assert!(harness.requests.is_empty(), "{:?} wait", harness.requests);
        for (partition, producer) in &harness.partitions {
            prop_assert!(producer.open.is_empty(), "{:?} has open {:?}", partition, producer);
        }
        for written in &harness.transactions {
            let expected = written.reported.unwrap_or(written.outcomes[0]);
            prop_assert!(written.outcomes.iter().all(|outcome| *outcome == expected), "{:?}", written);
        }
        // The last epoch is never persisted, and value version 0 also lacks the previous producer id.
        for (id, replayed) in harness.replayed().transactions {
            let mut current = harness.coordinator.transactions[&id].metadata.clone();
            current.last_epoch = None;
            if protocol.0 == TransactionVersion::V0 {
                current.previous_producer_id = None;
            }
            prop_assert_eq!(replayed.metadata, current);
        }
    }
}
