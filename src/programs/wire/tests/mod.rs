//! Feeds a `Wire` requests and responses, and checks the events that it infers.

mod members;
mod reading;
mod sending;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::{
    consumer_protocol_assignment as assignment, fetch_request::*, fetch_response::*,
    list_offsets_request::*, list_offsets_response::*, offset_commit_request::*,
    offset_commit_response::*, offset_fetch_response::*, *,
};
use kafka_protocol::protocol::{HeaderVersion, StrBytes};
use retrial_history::{ClientEvent, EventKind, NodeName, Outcome, ProgramEvent};
use retrial_protocol::ResponseError;
use retrial_protocol::batch::{BatchBuilder, BatchOptions, Compression};
use retrial_protocol::codecs::{Codec, Request};
use retrial_protocol::message::{encode_request, encode_response};
use retrial_types::{Offset, Timestamp, TopicPartition};

use crate::{Wire, Written};

/// The process `app`, whose scenario gives it the group `billing`.
struct Process {
    wire: Wire,
    written: Arc<Written>,
    millis: Arc<AtomicU64>,
    /// The connection and the client id of the next requests.
    connection: u64,
    client: &'static str,
    correlation: i32,
    events: Vec<String>,
}

/// A request without a response: its connection, correlation id and version.
#[derive(Clone, Copy)]
struct Pending(u64, i32, i16);

impl Process {
    fn new() -> Self {
        Process::start(Arc::default())
    }

    /// Returns the next process of the same machine.
    fn restart(self) -> Self {
        let mut next = Process::start(self.written);
        next.wire.expect_unique_records(self.wire.sends.are_unique);
        next
    }

    fn start(written: Arc<Written>) -> Self {
        let millis = Arc::<AtomicU64>::default();
        let clock = Arc::clone(&millis);
        let mut wire = Wire::new("app".into(), Arc::clone(&written), move || {
            Duration::from_millis(clock.load(Ordering::Relaxed))
        });
        wire.expect_group(Some("billing".into()), true);
        Process {
            wire,
            written,
            millis,
            connection: 1,
            client: "c",
            correlation: 0,
            events: vec![],
        }
    }

    fn on(&mut self, connection: u64) -> &mut Self {
        self.connection = connection;
        self
    }

    fn wait(&self, seconds: u64) {
        self.millis.fetch_add(seconds * 1000, Ordering::Relaxed);
    }

    fn note(&mut self, events: &[(NodeName, EventKind)]) {
        for (node, event) in events {
            let node = node.strip_prefix("app").unwrap();
            self.events.push(format!("{node} {}", text(event)).trim().to_owned());
        }
    }

    /// Returns the events since the last call.
    fn take_events(&mut self) -> String {
        std::mem::take(&mut self.events).join("; ")
    }

    fn request(&mut self, version: i16, request: &impl Request) -> Pending {
        self.correlation += 1;
        let bytes = encode_request(self.correlation, self.client, version, request).unwrap();
        // A request may arrive in any number of fragments.
        for part in [&bytes[..5], &bytes[5..]] {
            let events = self.wire.on_send(self.connection, part);
            self.note(&events);
        }
        Pending(self.connection, self.correlation, version)
    }

    fn respond<M: Codec + HeaderVersion>(&mut self, to: Pending, response: &M) {
        let events = self.wire.on_receive(to.0, &encode_response(to.1, to.2, response).unwrap());
        self.note(&events);
    }

    fn disconnect(&mut self) {
        let events = self.wire.on_disconnect(self.connection);
        self.note(&events);
        self.connection += 1;
    }

    fn rejoin(&mut self, group: &'static str, member: &'static str) -> Pending {
        let join = JoinGroupRequest::default()
            .with_group_id(StrBytes::from(group).into())
            .with_member_id(member.into())
            .with_protocol_type("consumer".into());
        self.request(5, &join)
    }

    fn join(&mut self, group: &'static str, member: &'static str, generation: i32, given: &[i32]) {
        self.rejoin(group, member);
        let sync = SyncGroupRequest::default()
            .with_group_id(StrBytes::from(group).into())
            .with_member_id(member.into())
            .with_generation_id(generation);
        let sync = self.request(3, &sync);
        let owned = assignment::TopicPartition::default()
            .with_topic(orders())
            .with_partitions(given.into());
        let mut bytes = BytesMut::from(&[0, 0][..]);
        let given = ConsumerProtocolAssignment::default().with_assigned_partitions(vec![owned]);
        given.write(&mut bytes, 0).unwrap();
        self.respond(sync, &SyncGroupResponse::default().with_assignment(bytes.freeze()));
    }

    fn learn_commit(&mut self, group: &'static str, offset: i64) {
        let request = OffsetFetchRequest::default().with_group_id(StrBytes::from(group).into());
        let request = self.request(5, &request);
        let partition = OffsetFetchResponsePartition::default().with_committed_offset(offset);
        let topic = OffsetFetchResponseTopic::default()
            .with_name(orders())
            .with_partitions(vec![partition]);
        self.respond(request, &OffsetFetchResponse::default().with_topics(vec![topic]));
    }

    fn look_up(&mut self, timestamp: i64, offset: i64) {
        let asked = ListOffsetsPartition::default().with_timestamp(timestamp);
        let asked = ListOffsetsTopic::default().with_name(orders()).with_partitions(vec![asked]);
        let request = self.request(1, &ListOffsetsRequest::default().with_topics(vec![asked]));
        let found = ListOffsetsPartitionResponse::default().with_offset(offset);
        let found =
            ListOffsetsTopicResponse::default().with_name(orders()).with_partitions(vec![found]);
        self.respond(request, &ListOffsetsResponse::default().with_topics(vec![found]));
    }

    fn commit(&mut self, group: &'static str, offset: i64) -> Pending {
        let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(orders())
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default().with_group_id(StrBytes::from(group).into());
        self.request(7, &request.with_topics(vec![topic]))
    }

    fn committed(&mut self, commit: Pending, error: i16) {
        let partition = OffsetCommitResponsePartition::default().with_error_code(error);
        let topic = OffsetCommitResponseTopic::default().with_partitions(vec![partition]);
        self.respond(commit, &OffsetCommitResponse::default().with_topics(vec![topic]));
    }

    fn fetch(&mut self, offset: i64) -> Pending {
        self.request(11, &fetch_request(offset))
    }

    fn respond_with(&mut self, fetch: Pending, data: PartitionData) {
        let topic =
            FetchableTopicResponse::default().with_topic(orders()).with_partitions(vec![data]);
        self.respond(fetch, &FetchResponse::default().with_responses(vec![topic]));
    }

    fn fetched(&mut self, fetch: Pending, base: i64, count: usize) {
        let options = BatchOptions { base_offset: Offset(base), ..BatchOptions::default() };
        let records = batch(&vec!["x"; count], 5, &options);
        self.respond_with(fetch, PartitionData::default().with_records(Some(records)));
    }

    fn read(&mut self, from: i64, count: usize) {
        let fetch = self.fetch(from);
        self.fetched(fetch, from, count);
    }
}

fn fetch_request(offset: i64) -> FetchRequest {
    let partition = FetchPartition::default().with_fetch_offset(offset);
    let topic = FetchTopic::default().with_topic(orders()).with_partitions(vec![partition]);
    FetchRequest::default().with_topics(vec![topic])
}

fn orders() -> TopicName {
    StrBytes::from("orders").into()
}

fn batch(values: &[&'static str], timestamp: i64, options: &BatchOptions) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    for value in values {
        builder.append(Timestamp(timestamp), None, Some(&Bytes::from(*value)), &[]);
    }
    builder.build(options)
}

fn numbers(partitions: &[TopicPartition]) -> Vec<i32> {
    partitions.iter().map(|it| it.partition).collect()
}

fn word(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Ok => "ok",
        Outcome::Failed { .. } => "failed",
        Outcome::Unknown { .. } => "unknown",
    }
}

fn text(event: &EventKind) -> String {
    use {ClientEvent as C, EventKind::Client, EventKind::Program, ProgramEvent as P};
    match event {
        Program(P::Sent { record, .. }) => format!("sent {record}"),
        Program(P::SendEnded { record, outcome, .. }) => format!("{} {record}", word(outcome)),
        Program(P::Polled { records }) => {
            format!("polled {:?}", records.iter().map(|it| it.offset.0).collect::<Vec<_>>())
        }
        Program(P::Uncertain { about, .. }) => format!("uncertain {about:?}"),
        Program(P::SentEqual { previous, is_other_sender, .. }) => {
            format!("{} {previous}", if *is_other_sender { "perhaps again" } else { "like" })
        }
        Program(P::TransactionBegun) => "begun".into(),
        Program(P::TransactionsInitialised { .. }) => "initialised".into(),
        Program(P::TransactionEnding { result }) => format!("{result:?}"),
        Program(P::TransactionEnded { outcome, .. }) => format!("ended {}", word(outcome)),
        Client(C::BatchRetried { attempt, error, .. }) => format!("try {attempt} after {error}"),
        Client(C::PositionSet { offset, why, .. }) => format!("at {offset} {why}"),
        Client(C::Joined { generation, partitions }) => {
            format!("joined {generation} {:?}", numbers(partitions))
        }
        Client(C::Revoked { partitions }) => format!("revoked {:?}", numbers(partitions)),
        Client(C::Lost { partitions }) => format!("lost {:?}", numbers(partitions)),
        Client(C::LeftGroup { .. }) => "left".into(),
        Client(C::CommitInvoked { offsets, .. }) => format!("commit {}", offsets[0].offset),
        Client(C::CommitEnded { outcome, .. }) => word(outcome).into(),
        Client(C::Error { name, .. }) => name.to_string(),
        other => format!("{other:?}"),
    }
}

#[test]
fn bytes_of_another_protocol_give_no_events() {
    let mut wire = Process::new().wire;
    assert_eq!(wire.on_send(1, b"GET / HTTP/1.1\r\n\r\n"), []);
    assert_eq!(wire.on_receive(1, b"HTTP/1.1 200 OK\r\n\r\n"), []);
}
