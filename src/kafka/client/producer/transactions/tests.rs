//! The state machine against a scripted coordinator: the order of requests, the states, and each kind of error.

use bytes::BytesMut;
use kafka_protocol::{
    messages::{
        BrokerId as WireBroker, ProducerId as WireId, add_partitions_to_txn_response::*,
        find_coordinator_response::Coordinator, txn_offset_commit_response::*,
    },
    protocol::Encodable,
};
use retrial_config::{Settings, Side};
use retrial_protocol::batch::TransactionResult::{Abort, Commit};

use super::{
    calls::Outcome,
    machine::Transactions,
    queue::Next,
    requests::{Protocol, Request},
};
use crate::prelude::*;
use crate::{
    error::ClientError,
    group_metadata::ConsumerGroupMetadata,
    network::{ClientResponse, Failure, FailureCause, FinalizedFeatures},
    observer::OffsetsByPartition,
};

const V1: FinalizedFeatures = FinalizedFeatures { epoch: 1, transaction_version: 1 };
const V2: FinalizedFeatures = FinalizedFeatures { epoch: 2, transaction_version: 2 };

/// A producer and its scripted coordinator.
struct Rig {
    transactions: Transactions,
    now: Instant,
    /// The request in flight.
    sent: Option<Request>,
    /// True if the coordinator supports KIP-360.
    gives_epochs: bool,
}

fn offsets() -> OffsetsByPartition {
    [(TopicPartition::new("in", 0), Offset(5))].into()
}

fn group() -> ConsumerGroupMetadata {
    ConsumerGroupMetadata {
        group: GroupId::from("g"),
        generation: GenerationId(3),
        member: MemberId::from("m"),
        instance: None,
    }
}

fn identity(epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id: ProducerId(7), epoch: ProducerEpoch(epoch) }
}

fn respond(message: &impl Encodable, version: i16) -> ClientResponse {
    let mut body = BytesMut::new();
    message.encode(&mut body, version).unwrap();
    ClientResponse::Received { version, body: body.freeze() }
}

impl Rig {
    fn new() -> Self {
        let settings = Settings::from_pairs(Side::Producer, [("transactional.id", "shop")]);
        let config = ProducerConfig::from_settings(&settings.unwrap()).unwrap();
        let transactions = Transactions::new(config.into()).unwrap();
        let now = Instant::default();
        Rig { transactions, now, sent: None, gives_epochs: true }
    }

    /// Returns a producer that has begun a transaction.
    fn in_transaction(features: FinalizedFeatures) -> Self {
        let mut rig = Rig::new();
        let init = rig.transactions.init().unwrap();
        rig.run(0);
        rig.take(&init).unwrap();
        rig.transactions.update_protocol(features);
        rig.transactions.begin().unwrap();
        rig
    }

    /// Returns a producer of version 1 whose coordinator knows a partition of its transaction.
    fn with_a_partition() -> Self {
        let mut rig = Rig::in_transaction(V1);
        rig.write(0);
        rig.run(0);
        rig
    }

    /// Sends the next request, after its backoff, and returns its name.
    fn send(&mut self, open_batches: bool) -> Option<&'static str> {
        loop {
            match self.transactions.next(open_batches, self.now) {
                Next::Batches => return None,
                Next::Wait(until) => {
                    assert!(until < Instant::FAR_FUTURE, "{:?} is in flight", self.sent);
                    self.now = until;
                }
                Next::Lookup | Next::Due(..) => break,
            }
        }
        let (request, _) = self.transactions.start_request(self.gives_epochs).unwrap();
        let name = request.name();
        self.sent = Some(request);
        Some(name)
    }

    /// Responds to the request in flight. `epoch` is the producer's next one.
    fn respond_with(&mut self, code: i16, epoch: i16) -> Option<ProducerIdAndEpoch> {
        let client_response = match self.sent.take().unwrap() {
            Request::FindCoordinator { .. } => {
                let found = Coordinator::default()
                    .with_error_code(code)
                    .with_node_id(WireBroker(1))
                    .with_host(StrBytes::from_static_str("b1"))
                    .with_port(9092);
                respond(&FindCoordinatorResponse::default().with_coordinators(vec![found]), 4)
            }
            Request::InitProducerId { .. } => {
                let response = InitProducerIdResponse::default()
                    .with_error_code(code)
                    .with_producer_id(WireId(7))
                    .with_producer_epoch(epoch);
                respond(&response, 4)
            }
            Request::AddPartitions { partitions } => {
                let result = |partition: &TopicPartition| {
                    AddPartitionsToTxnPartitionResult::default()
                        .with_partition_index(partition.partition)
                        .with_partition_error_code(code)
                };
                let topic = AddPartitionsToTxnTopicResult::default()
                    .with_name(StrBytes::from_static_str("t").into())
                    .with_results_by_partition(partitions.iter().map(result).collect());
                let response = AddPartitionsToTxnResponse::default()
                    .with_results_by_topic_v3_and_below(vec![topic]);
                respond(&response, 3)
            }
            Request::AddOffsets { .. } => {
                respond(&AddOffsetsToTxnResponse::default().with_error_code(code), 3)
            }
            Request::CommitOffsets { .. } => {
                let partition = TxnOffsetCommitResponsePartition::default().with_error_code(code);
                let topic = TxnOffsetCommitResponseTopic::default()
                    .with_name(StrBytes::from_static_str("in").into())
                    .with_partitions(vec![partition]);
                respond(&TxnOffsetCommitResponse::default().with_topics(vec![topic]), 4)
            }
            Request::End { .. } => {
                let response = EndTxnResponse::default().with_error_code(code);
                match epoch {
                    0 => respond(&response, 4),
                    _ => {
                        let id = WireId(7);
                        let response = response.with_producer_id(id).with_producer_epoch(epoch);
                        respond(&response, 5)
                    }
                }
            }
        };
        self.transactions.handle_response(client_response, self.now)
    }

    fn reject(&mut self, error: ResponseError) {
        self.respond_with(error.code(), 0);
    }

    fn lose(&mut self) {
        self.sent = None;
        let failure = Failure { cause: FailureCause::Disconnected, was_sent: true };
        self.transactions.handle_response(ClientResponse::Failed(failure), self.now);
    }

    /// Responds to all requests with success, and returns their names.
    fn run(&mut self, epoch: i16) -> Vec<&'static str> {
        let mut names = Vec::new();
        while let Some(name) = self.send(false) {
            names.push(name);
            self.respond_with(0, epoch);
        }
        names
    }

    /// Returns a call's result to the application.
    fn take(&mut self, outcome: &Outcome) -> Result<(), ClientError> {
        self.transactions.on_returned(outcome);
        outcome.get().expect("the call has ended").clone()
    }

    fn write(&mut self, partition: i32) {
        self.transactions.check_send().unwrap();
        self.transactions.add_partition(&TopicPartition::new("t", partition));
    }

    /// Aborts and returns the requests.
    fn abort(&mut self, epoch: i16) -> Vec<&'static str> {
        let abort = self.transactions.end(Abort, V1).unwrap();
        let names = self.run(epoch);
        self.take(&abort).unwrap();
        names
    }
}

#[test]
fn version_1_adds_partitions_and_offsets_before_it_ends() {
    let mut rig = Rig::in_transaction(V1);
    rig.write(0);
    rig.write(1);
    assert_eq!(rig.run(0), ["AddPartitionsToTxn"]);
    rig.write(1);
    let sent = rig.transactions.send_offsets(offsets(), group()).unwrap();
    rig.write(2);
    let requests = ["AddOffsetsToTxn", "AddPartitionsToTxn", "FindCoordinator", "TxnOffsetCommit"];
    assert_eq!(rig.run(0), requests);
    rig.take(&sent).unwrap();
    let commit = rig.transactions.end(Commit, V1).unwrap();
    assert_eq!(rig.run(0), ["EndTxn"]);
    rig.take(&commit).unwrap();
    rig.transactions.begin().unwrap();
}

#[test]
fn version_2_sends_only_offsets_and_the_end_and_gets_an_epoch_each_time() {
    let mut rig = Rig::in_transaction(V2);
    for epoch in [1, 2] {
        rig.write(0);
        assert_eq!(rig.run(0), [""; 0]);
        let sent = rig.transactions.send_offsets(offsets(), group()).unwrap();
        assert_eq!(rig.run(0).last(), Some(&"TxnOffsetCommit"));
        rig.take(&sent).unwrap();
        let commit = rig.transactions.end(Commit, V2).unwrap();
        assert_eq!(rig.send(false), Some("EndTxn"));
        assert_eq!(rig.respond_with(0, epoch), Some(identity(epoch)));
        rig.take(&commit).unwrap();
        rig.transactions.begin().unwrap();
    }
}

#[test]
fn the_end_waits_for_all_batches_and_needs_no_request_without_any() {
    let mut rig = Rig::with_a_partition();
    let commit = rig.transactions.end(Commit, V1).unwrap();
    assert_eq!(rig.send(true), None);
    assert_eq!(rig.send(false), Some("EndTxn"));
    rig.respond_with(0, 0);
    rig.take(&commit).unwrap();
    rig.transactions.begin().unwrap();
    assert_eq!(rig.abort(0), [""; 0]);
}

#[test]
fn calls_in_the_wrong_state_are_rejected_and_change_nothing() {
    let illegal = |result: Result<(), ClientError>| {
        assert_eq!(result.unwrap_err().exception_name(), "IllegalStateException");
    };
    let mut rig = Rig::new();
    illegal(rig.transactions.begin());
    illegal(rig.transactions.end(Commit, V1).map(drop));
    illegal(rig.transactions.check_send());
    let init = rig.transactions.init().unwrap();
    illegal(rig.transactions.begin());
    rig.run(0);
    rig.take(&init).unwrap();
    illegal(rig.transactions.init().map(drop));
    illegal(rig.transactions.check_send());
    illegal(rig.transactions.send_offsets(offsets(), group()).map(drop));
    illegal(rig.transactions.end(Abort, V1).map(drop));
    rig.transactions.begin().unwrap();
    illegal(rig.transactions.begin());
    rig.write(0);
    assert_eq!(rig.abort(0), [""; 0], "the coordinator knows no partition");
}

#[test]
fn a_call_that_timed_out_is_retried_and_no_other_is_allowed() {
    let mut rig = Rig::with_a_partition();
    let first = rig.transactions.end(Commit, V1).unwrap();
    assert_eq!(rig.send(false), Some("EndTxn"));
    let rejected = rig.transactions.end(Abort, V1).unwrap_err();
    assert!(rejected.to_string().contains("`commitTransaction` timed out"), "{rejected}");
    assert!(rig.transactions.begin().is_err() && rig.transactions.check_send().is_err());
    rig.respond_with(0, 0);
    let second = rig.transactions.end(Commit, V1).unwrap();
    assert!(second.is(&first));
    rig.take(&second).unwrap();
    rig.transactions.begin().unwrap();
}

/// Brings each request into flight and returns its name.
fn with_each_request(mut act: impl FnMut(&mut Rig, &'static str)) {
    let mut names = Vec::new();
    for stop in 0..7 {
        let mut rig = Rig::new();
        rig.transactions.init().unwrap();
        let mut sent = 0;
        let mut step = |rig: &mut Rig| {
            while let Some(name) = rig.send(false) {
                if sent == stop {
                    return Some(name);
                }
                sent += 1;
                rig.respond_with(0, 0);
            }
            None
        };
        let found = step(&mut rig).or_else(|| {
            let init = rig.transactions.init().unwrap();
            rig.take(&init).unwrap();
            rig.transactions.begin().unwrap();
            rig.write(0);
            rig.transactions.send_offsets(offsets(), group()).unwrap();
            step(&mut rig).or_else(|| {
                rig.transactions.end(Commit, V1).unwrap();
                step(&mut rig)
            })
        });
        names.push(found.unwrap());
        act(&mut rig, found.unwrap());
    }
    let expected = [
        "FindCoordinator",
        "InitProducerId",
        "AddOffsetsToTxn",
        "AddPartitionsToTxn",
        "FindCoordinator",
        "TxnOffsetCommit",
        "EndTxn",
    ];
    assert_eq!(names, expected);
}

#[test]
fn every_request_is_retried_after_a_lost_response() {
    with_each_request(|rig, name| {
        let request = rig.sent.clone();
        rig.lose();
        if name != "FindCoordinator" {
            assert_eq!(rig.send(false), Some("FindCoordinator"));
            rig.respond_with(0, 0);
        }
        let before = rig.now;
        assert_eq!(rig.send(false), Some(name));
        assert_eq!(rig.sent, request);
        assert_eq!(rig.now.since(before), Duration::from_millis(100), "{name} backs off");
    });
}

#[test]
fn every_request_is_retried_after_a_retriable_error() {
    with_each_request(|rig, name| {
        rig.reject(ResponseError::CoordinatorLoadInProgress);
        assert_eq!(rig.send(false), Some(name));
    });
}

#[test]
fn a_fenced_producer_can_only_be_closed() {
    with_each_request(|rig, name| {
        if name == "FindCoordinator" {
            return;
        }
        rig.reject(ResponseError::InvalidProducerEpoch);
        let fenced = Err(ClientError::Broker(ResponseError::ProducerFenced));
        assert_eq!(rig.send(false), None);
        assert_eq!(rig.transactions.fatal_error(), fenced.as_ref().err(), "{name}");
        assert_eq!(rig.transactions.init().map(drop), fenced, "{name}");
        assert!(!rig.transactions.abort_open(V1));
    });
}

#[test]
fn a_member_that_left_its_group_must_abort() {
    let mut rig = Rig::in_transaction(V2);
    let sent = rig.transactions.send_offsets(offsets(), group()).unwrap();
    assert_eq!(rig.send(false), Some("FindCoordinator"));
    rig.respond_with(0, 0);
    rig.send(false);
    rig.reject(ResponseError::IllegalGeneration);
    assert_eq!(rig.take(&sent), Err(ClientError::CommitFailed));
    let rejected = rig.transactions.end(Commit, V2).unwrap_err();
    assert_eq!(rejected, ClientError::TransactionFailed(Box::new(ClientError::CommitFailed)));
    assert_eq!(rig.abort(1), ["EndTxn"]);
    rig.transactions.begin().unwrap();
}

#[test]
fn after_an_abortable_error_version_1_requests_a_new_epoch() {
    let mut rig = Rig::with_a_partition();
    rig.transactions.on_batch_failed(ClientError::Timeout("delivery.timeout.ms".into()));
    let reason = rig.transactions.reason_to_abort().unwrap();
    assert_eq!(reason.exception_name(), "TransactionAbortableException");
    let abort = rig.transactions.end(Abort, V1).unwrap();
    assert_eq!(rig.send(false), Some("EndTxn"));
    rig.respond_with(0, 0);
    assert!(abort.get().is_none(), "the call waits for the epoch");
    assert_eq!(rig.send(false), Some("InitProducerId"));
    assert_eq!(rig.sent, Some(Request::InitProducerId { current: Some(identity(0)) }));
    assert_eq!(rig.respond_with(0, 1), Some(identity(1)));
    rig.take(&abort).unwrap();
    rig.transactions.begin().unwrap();
}

#[test]
fn lost_records_are_fatal_without_new_epochs() {
    let mut rig = Rig::new();
    rig.gives_epochs = false;
    let init = rig.transactions.init().unwrap();
    rig.run(0);
    rig.take(&init).unwrap();
    rig.transactions.begin().unwrap();
    rig.write(0);
    rig.run(0);
    rig.transactions.on_batch_failed(ClientError::Unacknowledged);
    assert_eq!(rig.transactions.fatal_error(), Some(&ClientError::Unacknowledged));
}

#[test]
fn a_batch_that_fails_during_the_commit_fails_the_commit() {
    let mut rig = Rig::in_transaction(V2);
    rig.write(0);
    let commit = rig.transactions.end(Commit, V2).unwrap();
    assert_eq!(rig.send(true), None);
    rig.transactions.on_batch_failed(ClientError::Broker(ResponseError::InvalidRecord));
    assert_eq!(rig.send(false), None);
    let error = rig.take(&commit).unwrap_err();
    assert_eq!(error, ClientError::Broker(ResponseError::InvalidRecord));
    assert_eq!(rig.abort(1), ["EndTxn"]);
}

#[test]
fn a_transaction_ends_in_the_protocol_in_which_it_began() {
    let mut rig = Rig::with_a_partition();
    let commit = rig.transactions.end(Commit, V2).unwrap();
    rig.transactions.next(false, rig.now);
    let (request, protocol) = rig.transactions.start_request(true).unwrap();
    assert_eq!(protocol, Protocol::V1);
    rig.sent = Some(request);
    rig.respond_with(0, 0);
    assert_eq!(rig.run(1), ["InitProducerId"], "requests of the old protocol are fenced");
    rig.take(&commit).unwrap();
    rig.transactions.begin().unwrap();
    rig.write(0);
    assert_eq!(rig.run(0), [""; 0]);
}

#[test]
fn the_first_partitions_wait_only_shortly_for_the_end_of_the_last_transaction() {
    let mut rig = Rig::in_transaction(V1);
    rig.write(0);
    rig.send(false);
    rig.reject(ResponseError::ConcurrentTransactions);
    let before = rig.now;
    assert_eq!(rig.run(0), ["AddPartitionsToTxn"]);
    assert_eq!(rig.now.since(before), Duration::from_millis(20));
}

#[test]
fn a_producer_without_permission_may_try_again() {
    let mut rig = Rig::new();
    let init = rig.transactions.init().unwrap();
    rig.send(false);
    rig.respond_with(0, 0);
    rig.send(false);
    rig.reject(ResponseError::TransactionalIdAuthorizationFailed);
    let error = rig.take(&init).unwrap_err();
    assert_eq!(error.exception_name(), "TransactionalIdAuthorizationException");
    let init = rig.transactions.init().unwrap();
    assert_eq!(rig.run(0), ["InitProducerId"]);
    rig.take(&init).unwrap();
}
