//! Conversations as clients and brokers have them, and the events that they are.

use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::{
    messages::{
        ConsumerProtocolAssignment, FetchRequest, FetchResponse, JoinGroupRequest,
        ListOffsetsRequest, ListOffsetsResponse, OffsetCommitRequest, OffsetCommitResponse,
        ProduceRequest, ProduceResponse, SyncGroupRequest, SyncGroupResponse,
        consumer_protocol_assignment as assignment,
        fetch_request::{FetchPartition, FetchTopic},
        fetch_response::{FetchableTopicResponse, PartitionData},
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
        list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse},
        offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic},
        produce_request::{PartitionProduceData, TopicProduceData},
        produce_response::{PartitionProduceResponse, TopicProduceResponse},
    },
    protocol::{HeaderVersion, StrBytes},
};
use retrial_history::{ClientEvent, EventKind, Outcome, PositionReason, ProgramEvent};
use retrial_protocol::ResponseError;
use retrial_protocol::batch::{BatchBuilder, BatchOptions, Compression};
use retrial_protocol::codecs::{Codec, Request};
use retrial_protocol::message::{encode_request, encode_response};
use retrial_types::{Offset, Timestamp, TopicPartition};

use crate::{Mention, Wire, Written};

/// Versions that all clients still speak.
const PRODUCE: i16 = 7;
const FETCH: i16 = 11;
const COMMIT: i16 = 7;
const SYNC: i16 = 3;

fn wire(written: &Arc<Written>) -> Wire {
    Wire::new("billing/1".into(), Arc::clone(written))
}

impl Wire {
    fn asks(&mut self, correlation: i32, version: i16, request: &impl Request) -> Vec<EventKind> {
        let bytes = encode_request(correlation, "client", version, request).unwrap();
        // A connection may bring a request in any number of parts.
        let mut events = self.sent(1, &bytes[..5]);
        events.extend(self.sent(1, &bytes[5..]));
        events
    }

    fn learns<M: Codec + HeaderVersion>(
        &mut self,
        correlation: i32,
        version: i16,
        response: &M,
    ) -> Vec<EventKind> {
        self.received(1, &encode_response(correlation, version, response).unwrap())
    }
}

fn topic(name: &str) -> kafka_protocol::messages::TopicName {
    StrBytes::from_string(name.to_owned()).into()
}

fn batch(base: i64, keys: &[&'static str]) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    for key in keys {
        let key = Bytes::from_static(key.as_bytes());
        builder.append(Timestamp(5), Some(&key), Some(&key), &[]);
    }
    builder.build(&BatchOptions { base_offset: Offset(base), ..BatchOptions::default() })
}

fn produce(records: &Bytes) -> ProduceRequest {
    let data = PartitionProduceData::default().with_records(Some(records.clone()));
    let topic =
        TopicProduceData::default().with_name(topic("orders")).with_partition_data(vec![data]);
    ProduceRequest::default().with_acks(-1).with_topic_data(vec![topic])
}

fn produced(error: i16, base: i64) -> ProduceResponse {
    let answer = PartitionProduceResponse::default().with_error_code(error).with_base_offset(base);
    let topic = TopicProduceResponse::default()
        .with_name(topic("orders"))
        .with_partition_responses(vec![answer]);
    ProduceResponse::default().with_responses(vec![topic])
}

fn fetch(offset: i64) -> FetchRequest {
    let partition = FetchPartition::default().with_fetch_offset(offset);
    let topic = FetchTopic::default().with_topic(topic("orders")).with_partitions(vec![partition]);
    FetchRequest::default().with_topics(vec![topic])
}

fn fetched(records: Bytes) -> FetchResponse {
    let data = PartitionData::default().with_records(Some(records));
    let topic =
        FetchableTopicResponse::default().with_topic(topic("orders")).with_partitions(vec![data]);
    FetchResponse::default().with_responses(vec![topic])
}

/// Returns the one event, which is a client's.
#[track_caller]
fn of_client(events: &[EventKind]) -> &ClientEvent {
    let [EventKind::Client(event)] = events else { panic!("{events:?}") };
    event
}

/// Returns the outcome of the one event, which is the end of a commit.
#[track_caller]
fn of_commit(events: &[EventKind]) -> &Outcome {
    let ClientEvent::CommitEnded { outcome, .. } = of_client(events) else { panic!("{events:?}") };
    outcome
}

#[test]
fn a_retry_is_the_same_record_and_its_offset_is_known() {
    let written = Arc::default();
    let mut wire = wire(&written);
    let records = batch(0, &["anna", "ben"]);
    let sent = wire.asks(1, PRODUCE, &produce(&records));
    assert_eq!(sent.len(), 2, "two records: {sent:?}");
    let refused = produced(ResponseError::NotEnoughReplicas.code(), -1);
    assert_eq!(wire.learns(1, PRODUCE, &refused), [], "the client may try again");
    let retried = wire.asks(2, PRODUCE, &produce(&records));
    assert!(
        matches!(&retried[..], [EventKind::Client(ClientEvent::BatchRetried { attempt: 2, error, .. })]
            if &*error.name == "NotEnoughReplicasException"),
        "{retried:?}"
    );
    let ended = wire.learns(2, PRODUCE, &produced(0, 17));
    let is_ok = |event: &EventKind| {
        matches!(event, EventKind::Program(ProgramEvent::SendEnded { outcome: Outcome::Ok, .. }))
    };
    assert_eq!(ended.iter().filter(|event| is_ok(event)).count(), 2);
    let stored = retrial_protocol::batch::Batches::new(batch(17, &["anna", "ben"])).next();
    let second = stored.unwrap().unwrap().records().unwrap().nth(1).unwrap().unwrap();
    let second = written.identify(&TopicPartition::new("orders", 0), (&second).into()).unwrap();
    assert_eq!(second.to_string(), "billing/1#1");
}

#[test]
fn a_reader_knows_the_records_of_another_program() {
    let written = Arc::default();
    let records = batch(0, &["anna", "ben"]);
    Wire::new("shop".into(), Arc::clone(&written)).asks(1, PRODUCE, &produce(&records));
    let mut reader = wire(&written);
    let began = reader.asks(1, FETCH, &fetch(0));
    let position = of_client(&began);
    assert!(matches!(position, ClientEvent::PositionSet { why: PositionReason::Seek, .. }));
    let polled = reader.learns(1, FETCH, &fetched(records));
    let [EventKind::Program(ProgramEvent::Polled { records })] = &polled[..] else {
        panic!("{polled:?}")
    };
    assert_eq!(records[1].record.as_ref().unwrap().to_string(), "shop#1");
    assert_eq!(reader.worked_on(Mention::Within("ben")).unwrap().offset, Offset(1));
    // It goes on behind them, which is no new position.
    assert_eq!(reader.asks(2, FETCH, &fetch(2)), []);
    assert_eq!(reader.asks(3, FETCH, &fetch(0)).len(), 1, "it went back");
}

fn commit(offset: i64) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
    let of_topic = OffsetCommitRequestTopic::default()
        .with_name(topic("orders"))
        .with_partitions(vec![partition]);
    OffsetCommitRequest::default().with_topics(vec![of_topic])
}

#[test]
fn a_reset_comes_before_the_commit_of_its_offset() {
    let mut wire = wire(&Arc::default());
    let latest = ListOffsetsPartition::default().with_timestamp(-1);
    let asked =
        ListOffsetsTopic::default().with_name(topic("orders")).with_partitions(vec![latest]);
    wire.asks(1, 1, &ListOffsetsRequest::default().with_topics(vec![asked]));
    let end = ListOffsetsPartitionResponse::default().with_offset(4);
    let told =
        ListOffsetsTopicResponse::default().with_name(topic("orders")).with_partitions(vec![end]);
    wire.learns(1, 1, &ListOffsetsResponse::default().with_topics(vec![told]));
    let events = wire.asks(2, COMMIT, &commit(4));
    assert!(
        matches!(
            events[0].client(),
            Some(ClientEvent::PositionSet { why: PositionReason::ResetToLatest, .. })
        ),
        "{events:?}"
    );
    assert_eq!(wire.asks(3, FETCH, &fetch(4)), []);
    // From now on that offset is the committed one.
    wire.learns(2, COMMIT, &OffsetCommitResponse::default());
    wire.learns(3, FETCH, &fetched(batch(4, &["anna"])));
    let again = wire.asks(4, FETCH, &fetch(4));
    assert!(
        matches!(
            again[0].client(),
            Some(ClientEvent::PositionSet { why: PositionReason::Committed, .. })
        ),
        "{again:?}"
    );
}

#[test]
fn a_program_in_another_group_is_told_once() {
    let mut wire = wire(&Arc::default());
    wire.expect_group(Some("billing".into()));
    let join = JoinGroupRequest::default().with_group_id(StrBytes::from("payments").into());
    let events = wire.asks(1, 5, &join);
    assert!(
        matches!(events[0].client(), Some(ClientEvent::Error { message, .. }) if message.contains("[groups.payments]")),
        "{events:?}"
    );
    assert_eq!(wire.asks(2, 5, &join), []);
}

#[test]
fn a_commit_without_an_answer_has_an_unknown_outcome() {
    let mut wire = wire(&Arc::default());
    let commit = commit(5);
    let answer = OffsetCommitResponseTopic::default()
        .with_name(topic("orders"))
        .with_partitions(vec![OffsetCommitResponsePartition::default()]);
    assert!(matches!(of_client(&wire.asks(1, COMMIT, &commit)), ClientEvent::CommitInvoked { .. }));
    let ended = wire.learns(1, COMMIT, &OffsetCommitResponse::default().with_topics(vec![answer]));
    assert_eq!(*of_commit(&ended), Outcome::Ok);
    wire.asks(2, COMMIT, &commit);
    assert!(matches!(of_commit(&wire.closed(1)), Outcome::Unknown { .. }));
}

#[test]
fn a_refused_reader_that_is_no_member_leaves_no_group() {
    let mut reader = wire(&Arc::default());
    reader.asks(1, COMMIT, &OffsetCommitRequest::default());
    let unknown = OffsetCommitResponsePartition::default()
        .with_error_code(ResponseError::UnknownMemberId.code());
    let answer = OffsetCommitResponseTopic::default().with_partitions(vec![unknown]);
    let refused = OffsetCommitResponse::default().with_topics(vec![answer]);
    assert!(matches!(of_commit(&reader.learns(1, COMMIT, &refused)), Outcome::Failed { .. }));
}

#[test]
fn a_member_that_joins_again_gives_its_partitions_up() {
    let mut wire = wire(&Arc::default());
    let owned = assignment::TopicPartition::default()
        .with_topic(topic("orders"))
        .with_partitions(vec![0, 1]);
    let mut bytes = bytes::BytesMut::from(&[0, 0][..]);
    let given = ConsumerProtocolAssignment::default().with_assigned_partitions(vec![owned]);
    given.write(&mut bytes, 0).unwrap();
    wire.asks(1, SYNC, &SyncGroupRequest::default().with_generation_id(4));
    let response = SyncGroupResponse::default().with_assignment(bytes.freeze());
    let joined = wire.learns(1, SYNC, &response);
    let partitions = vec![TopicPartition::new("orders", 0), TopicPartition::new("orders", 1)];
    let expected = ClientEvent::Joined { generation: 4, partitions: partitions.clone() };
    assert_eq!(*of_client(&joined), expected);
    let again = wire.asks(2, 5, &JoinGroupRequest::default());
    assert_eq!(*of_client(&again), ClientEvent::Revoked { partitions });
}

/// Plays a heartbeat of KIP-848 and its answer, each with an epoch and partitions. Returns the events of both.
fn beats(
    wire: &mut Wire,
    said: (i32, &[i32]),
    answered: Result<(i32, &[i32]), ResponseError>,
) -> Vec<ClientEvent> {
    use kafka_protocol::messages::{
        ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
        consumer_group_heartbeat_request as request, consumer_group_heartbeat_response as response,
    };
    let owned = request::TopicPartitions::default().with_partitions(said.1.to_vec());
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_member_epoch(said.0)
        .with_topic_partitions(Some(vec![owned]));
    let response = match answered {
        Err(error) => ConsumerGroupHeartbeatResponse::default().with_error_code(error.code()),
        Ok((epoch, given)) => {
            let given = response::TopicPartitions::default().with_partitions(given.to_vec());
            let assignment = response::Assignment::default().with_topic_partitions(vec![given]);
            ConsumerGroupHeartbeatResponse::default()
                .with_member_epoch(epoch)
                .with_assignment(Some(assignment))
        }
    };
    let events = [wire.asks(1, 1, &request), wire.learns(1, 1, &response)].concat();
    events.iter().map(|event| event.client().unwrap().clone()).collect()
}

#[test]
fn heartbeats_of_the_new_protocol_show_a_members_partitions() {
    use ClientEvent::{Joined, LeftGroup, Lost, Revoked};
    use kafka_protocol::messages::{
        MetadataRequest, MetadataResponse, metadata_response::MetadataResponseTopic,
    };
    let of =
        |numbers: &[i32]| numbers.iter().map(|it| TopicPartition::new("orders", *it)).collect();
    let joined = |generation, numbers| Joined { generation, partitions: of(numbers) };
    let wire = &mut wire(&Arc::default());
    assert_eq!(beats(wire, (0, &[]), Ok((2, &[0, 1]))), [], "the topic has no name");
    wire.asks(2, 12, &MetadataRequest::default());
    let orders = MetadataResponseTopic::default().with_name(Some(topic("orders")));
    let named = wire.learns(2, 12, &MetadataResponse::default().with_topics(vec![orders]));
    assert_eq!(*of_client(&named), joined(2, &[0, 1]));
    assert_eq!(beats(wire, (2, &[]), Ok((2, &[0, 1]))), [], "the client is taking them over");
    assert_eq!(beats(wire, (2, &[0, 1]), Ok((2, &[0]))), [], "it still has both");
    let moved = beats(wire, (2, &[0]), Ok((3, &[0])));
    assert_eq!(moved, [Revoked { partitions: of(&[1]) }, joined(3, &[0])]);
    let fenced = beats(wire, (3, &[0]), Err(ResponseError::FencedMemberEpoch));
    assert!(
        matches!(&fenced[..], [Lost { partitions }, LeftGroup { .. }] if *partitions == of(&[0]))
    );
    assert_eq!(beats(wire, (0, &[]), Ok((5, &[1]))), [joined(5, &[1])]);
    let left = beats(wire, (-1, &[]), Ok((-1, &[])));
    assert!(matches!(left[..], [Revoked { .. }, LeftGroup { .. }]), "{left:?}");
}

#[test]
fn bytes_of_another_protocol_give_no_events() {
    let mut wire = wire(&Arc::default());
    assert_eq!(wire.sent(1, b"GET / HTTP/1.1\r\n\r\n"), []);
    assert_eq!(wire.received(1, b"HTTP/1.1 200 OK\r\n\r\n"), []);
}
