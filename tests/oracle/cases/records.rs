//! Records: writing, reading, finding and deleting them.

use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use kafka_protocol::messages::{
    DeleteRecordsRequest, FetchRequest, InitProducerIdRequest, ListOffsetsRequest,
    OffsetForLeaderEpochRequest, ProduceRequest,
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
    fetch_request::{FetchPartition, FetchTopic, ForgottenTopic},
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
    produce_request::{PartitionProduceData, TopicProduceData},
};
use retrial_protocol::batch::{BatchBuilder, BatchOptions, Compression};
use retrial_types::{ProducerEpoch, ProducerId, Sequence, Timestamp};
use uuid::Uuid;

use crate::hostile::bodies::with_header;
use crate::oracle::{message::message, session::Session};

/// The timestamp of the first record in a batch.
const TIME: i64 = 1_700_000_000_000;

/// Returns a batch whose records have that key and these values.
pub fn batch(
    codec: Compression,
    key: Option<&str>,
    values: &[&str],
    options: &BatchOptions,
) -> Bytes {
    let mut batch = BatchBuilder::new(codec, 1 << 20);
    for (time, value) in (TIME..).zip(values) {
        batch.append(Timestamp(time), key.map(str::as_bytes), Some(value.as_bytes()), &[]);
    }
    batch.build(options)
}

pub fn plain(values: &[&str]) -> Bytes {
    batch(Compression::None, Some("k"), values, &BatchOptions::default())
}

/// Returns a request with one batch. Both the name and the id are set: each version has one of them.
pub fn produce_to(topic: &'static str, id: Uuid, partition: i32, records: Bytes) -> ProduceRequest {
    let data = message!(PartitionProduceData { index: partition, records });
    let topic = message!(TopicProduceData { name: topic, topic_id: id, partition_data: [data] });
    message!(ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: [topic] })
}

pub fn fetch_from(topic: &'static str, id: Uuid, partition: FetchPartition) -> FetchRequest {
    let topic = message!(FetchTopic { topic, topic_id: id, partitions: [partition] });
    message!(FetchRequest { replica_id: -1, min_bytes: 1, max_bytes: 1 << 20, topics: [topic] })
}

/// Returns the partition 0 at that offset.
pub fn at(offset: i64) -> FetchPartition {
    message!(FetchPartition { fetch_offset: offset, partition_max_bytes: 1 << 20 })
}

pub fn produce(session: &mut Session<'_>) {
    let id = session.topic("produced", 1, &[]);
    session.about("in each version");
    session.call_all_versions(&produce_to("produced", id, 0, plain(&["a", "b"])));
    session.about("partitions and topics that do not exist");
    session.call_all_versions(&produce_to("produced", id, 7, plain(&["a"])));
    session.call_all_versions(&produce_to("produced-none", Uuid::from_u128(7), 0, plain(&["a"])));
    session.call(12, &produce_to("no topic", Uuid::nil(), 0, plain(&["a"])));
    session.call(13, &produce_to("", Uuid::nil(), 0, plain(&["a"])));
    session.about("acks");
    for acks in [1, 2, -2] {
        session.call(9, &produce_to("produced", id, 0, plain(&["a"])).with_acks(acks));
    }
    let mut silent = produce_to("produced", id, 0, plain(&["without an answer"])).with_acks(0);
    session.send(0, 9, silent.clone());
    session.about("an answer to a record without acks is a closed connection");
    silent.topic_data[0].partition_data[0].index = 7;
    let sent = session.send(0, 9, silent);
    session.receive(sent);
    session.about("internal topics");
    for topic in ["__consumer_offsets", "__cluster_metadata"] {
        session.call(9, &produce_to(topic, Uuid::nil(), 0, plain(&["a"])));
    }
    session.about("no batch, an empty one, and two");
    // Apache Kafka never responds to a request whose records are null.
    session.call(9, &produce_to("produced", id, 0, Bytes::new()));
    let two = [plain(&["a"]), plain(&["b"])].concat();
    session.call(9, &produce_to("produced", id, 0, two.into()));
    let mut damaged = plain(&["a"]).to_vec();
    *damaged.last_mut().unwrap() ^= 1;
    session.call(9, &produce_to("produced", id, 0, damaged.into()));
    let control = BatchOptions { control: true, ..BatchOptions::default() };
    session
        .call(9, &produce_to("produced", id, 0, batch(Compression::None, None, &["a"], &control)));
    session.about("settings of the topic");
    let id = session.topic("small", 1, &[("max.message.bytes", "100")]);
    session.call(9, &produce_to("small", id, 0, plain(&["a", &"x".repeat(100)])));
    let id = session.topic("keyed", 1, &[("cleanup.policy", "compact")]);
    let unkeyed = batch(Compression::None, None, &["a", "b"], &BatchOptions::default());
    session.call(9, &produce_to("keyed", id, 0, unkeyed));
    let id = session.topic("on-time", 1, &[("message.timestamp.before.max.ms", "1000")]);
    let late = produce_to("on-time", id, 0, plain(&["a", "b"]));
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
    let mut future = BatchBuilder::new(Compression::None, 1 << 20);
    future.append(Timestamp(i64::try_from(now).unwrap() + 7_200_000), None, Some(b"a"), &[]);
    let future = future.build(&BatchOptions::default());
    for (what, request) in [("late", late), ("early", produce_to("produced", id, 0, future))] {
        let response = session.call_unrecorded(9, &request);
        let response = &response.responses[0].partition_responses[0];
        // The error messages contain the current time.
        let records: Vec<_> =
            response.record_errors.iter().map(|record| record.batch_index).collect();
        session.note(&format!("{what}: {} for {records:?}", response.error_code));
    }
    session.disk("produced-0");
}

/// Batches with a valid checksum but invalid contents. A broker that accepted one would block every consumer at that
/// offset.
pub fn broken_batches(session: &mut Session<'_>) {
    let id = session.topic("broken", 1, &[]);
    let sound = plain(&["a", "b", "c"]).slice(61..);
    let zipped = batch(Compression::Gzip, Some("k"), &["a", "b", "c"], &BatchOptions::default());
    let zipped = zipped.slice(61..);
    let garbage = b"garbage".repeat(10);
    for (what, attributes, count, payload) in [
        ("sound", 0, 3, &sound[..]),
        ("sound, gzip", 1, 3, &zipped),
        ("gzip of garbage", 1, 3, &garbage),
        ("gzip of 3 that says 1000", 1, 1000, &zipped),
        ("gzip of 3 that says 1", 1, 1, &zipped),
        ("3 that say 1000", 0, 1000, &sound),
        ("3 that say 1", 0, 1, &sound),
        ("garbage", 0, 3, &garbage),
        ("codec 7", 7, 3, &sound),
        ("transactional without a producer id", 0x10, 3, &sound),
        ("control", 0x20, 3, &sound),
        ("with the broker's timestamps", 8, 3, &sound),
        ("no records", 0, 0, &[]),
    ] {
        let mut batch = with_header(attributes, count, payload);
        let last = (count - 1).max(0).to_be_bytes();
        batch[23..27].copy_from_slice(&last);
        let sum = crc32c::crc32c(&batch[21..]).to_be_bytes();
        batch[17..21].copy_from_slice(&sum);
        let request = produce_to("broken", id, 0, batch.into());
        let response = session.call_unrecorded(9, &request);
        let response = &response.responses[0].partition_responses[0];
        let code = session.names.replace("error_code", &response.error_code.to_string());
        session.note(&format!("{what}: {code}"));
    }
    session.disk("broken-0");
}

pub fn idempotence(session: &mut Session<'_>) {
    let id = session.topic("idempotent", 1, &[]);
    let init = message!(InitProducerIdRequest { transactional_id: None });
    session.call_all_versions(&init);
    let producer = session.call_unrecorded(4, &init);
    let mut send = |what: &str, producer: i64, epoch, sequence, count: usize| {
        session.about(what);
        let options = BatchOptions {
            producer_id: ProducerId(producer),
            producer_epoch: ProducerEpoch(epoch),
            base_sequence: Sequence(sequence),
            ..BatchOptions::default()
        };
        let records = batch(Compression::None, Some("k"), &vec!["a"; count], &options);
        session.call(9, &produce_to("idempotent", id, 0, records));
    };
    let own = producer.producer_id.0;
    send("first", own, 0, 0, 2);
    send("the same again", own, 0, 0, 2);
    send("a part of it", own, 0, 1, 1);
    send("after a gap", own, 0, 5, 1);
    send("next", own, 0, 2, 1);
    send("again the first of two", own, 0, 0, 2);
    send("a new epoch that does not begin at 0", own, 1, 3, 1);
    send("a new epoch", own, 1, 0, 1);
    send("the old epoch", own, 0, 3, 1);
    send("an unknown producer in the middle", 999_999, 0, 5, 1);
    send("an epoch below 0", own, -1, 0, 1);
    send("a sequence below 0", own, 2, -1, 1);
    session.disk("idempotent-0");
}

pub fn fetch(session: &mut Session<'_>) {
    let id = session.topic("fetched", 1, &[]);
    session.call_unrecorded(9, &produce_to("fetched", id, 0, plain(&["a", "b"])));
    session.call_unrecorded(9, &produce_to("fetched", id, 0, plain(&["c"])));
    session.about("from offset 1, in each version");
    session.call_all_versions(&fetch_from("fetched", id, at(1)));
    session.about("offsets outside of the log");
    for offset in [3, 4, -1] {
        session.call_all_versions(&fetch_from("fetched", id, at(offset)));
    }
    session.about("partitions and topics that do not exist");
    session.call_all_versions(&fetch_from("fetched", id, at(0).with_partition(7)));
    session.call_all_versions(&fetch_from("fetched-none", Uuid::from_u128(7), at(0)));
    session.about("leader epochs");
    for epoch in [0, 5] {
        session.call_all_versions(&fetch_from(
            "fetched",
            id,
            at(0).with_current_leader_epoch(epoch),
        ));
    }
    for diverging in [0, 4] {
        session.call(12, &fetch_from("fetched", id, at(3).with_last_fetched_epoch(diverging)));
    }
    session.about("several partitions, of which one does not fit");
    let other = session.topic("fetched-too", 1, &[]);
    session.call_unrecorded(9, &produce_to("fetched-too", other, 0, plain(&["d"])));
    let mut both = fetch_from("fetched", id, at(0));
    both.topics.extend(fetch_from("fetched-too", other, at(0)).topics);
    session.call(12, &both.with_max_bytes(100));
    session.about("few bytes");
    let few = fetch_from("fetched", id, at(0).with_partition_max_bytes(1));
    session.call(12, &few);
    session.call(12, &few.with_max_bytes(0));
    session.about("read committed");
    session.call(12, &fetch_from("fetched", id, at(0)).with_isolation_level(1));
}

/// A client pretends to be a replica.
pub fn fetch_as_a_follower(session: &mut Session<'_>) {
    let id = session.topic("followed", 1, &[]);
    session.call(12, &fetch_from("followed", id, at(0)).with_replica_id(7.into()));
}

pub fn fetch_sessions(session: &mut Session<'_>) {
    let id = session.topic("watched", 1, &[]);
    let other = session.topic("watched-too", 1, &[]);
    let fetch = |session_id, session_epoch, topics: Vec<FetchTopic>| {
        let fetch = message!(FetchRequest { replica_id: -1, session_id, session_epoch, topics });
        fetch.with_max_bytes(1 << 20)
    };
    let topic = |name: &'static str, id: Uuid| {
        message!(FetchTopic { topic: name, topic_id: id, partitions: [at(0)] })
    };
    let both = vec![topic("watched", id), topic("watched-too", other)];
    for version in [7, 13, 17] {
        session.about("a new session, and what changed");
        let opened = session.call(version, &fetch(0, 0, both.clone())).session_id;
        session.call(version, &fetch(opened, 1, vec![]));
        session.call_unrecorded(9, &produce_to("watched", id, 0, plain(&["a"])));
        session.call(version, &fetch(opened, 2, vec![]));
        session.about("the same epoch again, one too high, and a wrong id");
        session.call(version, &fetch(opened, 2, vec![]));
        session.call(version, &fetch(opened, 9, vec![]));
        session.call(version, &fetch(opened.wrapping_add(1), 3, vec![]));
        session.about("without one topic, and closed");
        let forgotten =
            message!(ForgottenTopic { topic: "watched", topic_id: id, partitions: [0] });
        session
            .call(version, &fetch(opened, 3, vec![]).with_forgotten_topics_data(vec![forgotten]));
        session.call(version, &fetch(opened, -1, vec![]));
        session.call(version, &fetch(opened, 4, vec![]));
    }
}

pub fn list_offsets(session: &mut Session<'_>) {
    let id = session.topic("listed", 1, &[]);
    session.call_unrecorded(9, &produce_to("listed", id, 0, plain(&["a", "b", "c"])));
    let ask = |name: &'static str, partition_index, timestamp, current_leader_epoch| {
        let partition =
            message!(ListOffsetsPartition { partition_index, timestamp, current_leader_epoch });
        let topic = message!(ListOffsetsTopic { name, partitions: [partition] });
        message!(ListOffsetsRequest { replica_id: -1, topics: [topic], timeout_ms: 1000 })
    };
    session.about("first, last, largest timestamp, local, tiered, and what does not exist");
    for timestamp in (-7..=-1).rev() {
        session.call_all_versions(&ask("listed", 0, timestamp, -1));
    }
    session.about("by timestamp");
    for timestamp in [0, TIME + 1, TIME + 9] {
        session.call_all_versions(&ask("listed", 0, timestamp, -1));
    }
    session.about("leader epochs, partitions and topics");
    session.call_all_versions(&ask("listed", 0, -1, 0));
    session.call_all_versions(&ask("listed", 0, -1, 5));
    session.call_all_versions(&ask("listed", 7, -1, -1));
    session.call_all_versions(&ask("listed-none", 0, -1, -1));
    let mut twice = ask("listed", 0, -1, -1);
    let again = twice.topics[0].partitions[0].clone();
    twice.topics[0].partitions.push(again);
    session.call(7, &twice);
    session.call_all_versions(&ask("listed", 0, -1, -1).with_isolation_level(1));
    session.about("ends of leader epochs");
    let epoch = |topic: &'static str, partition, current_leader_epoch, leader_epoch| {
        let partition =
            message!(OffsetForLeaderPartition { partition, current_leader_epoch, leader_epoch });
        let topic = message!(OffsetForLeaderTopic { topic, partitions: [partition] });
        message!(OffsetForLeaderEpochRequest { replica_id: -1, topics: [topic] })
    };
    session.call_all_versions(&epoch("listed", 0, -1, 0));
    session.call_all_versions(&epoch("listed", 0, 0, 5));
    session.call_all_versions(&epoch("listed", 0, 5, 0));
    session.call_all_versions(&epoch("listed", 0, -1, -1));
    session.call_all_versions(&epoch("listed", 7, -1, 0));
    session.call_all_versions(&epoch("listed-none", 0, -1, 0));
}

pub fn delete_records(session: &mut Session<'_>) {
    let id = session.topic("trimmed", 1, &[]);
    session.call_unrecorded(9, &produce_to("trimmed", id, 0, plain(&["a", "b", "c"])));
    let ask = |topic: &'static str, partition_index, offset| {
        let partition = message!(DeleteRecordsPartition { partition_index, offset });
        let topic = message!(DeleteRecordsTopic { name: topic, partitions: [partition] });
        message!(DeleteRecordsRequest { topics: [topic], timeout_ms: 10_000 })
    };
    for (topic, partition, offset) in [
        ("trimmed", 0, 1),
        ("trimmed", 0, 0),
        ("trimmed", 0, 4),
        ("trimmed", 0, -2),
        ("trimmed", 0, -1),
        ("trimmed", 7, 0),
        ("trimmed-none", 0, 0),
        ("__consumer_offsets", 0, 0),
    ] {
        session.call_all_versions(&ask(topic, partition, offset));
    }
    session.call_all_versions(&fetch_from("trimmed", id, at(0)));
    session.about("a compacted topic");
    session.topic("trimmed-never", 1, &[("cleanup.policy", "compact")]);
    session.call(2, &ask("trimmed-never", 0, 0));
}
