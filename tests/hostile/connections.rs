//! Connections that violate the protocol, or abuse it without violating it.

use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    ApiKey, ApiVersionsRequest, FetchRequest, HeartbeatRequest, MetadataRequest, ProduceRequest,
    TopicName,
};
use kafka_protocol::protocol::StrBytes;
use rand::Rng as _;
use retrial_protocol::batch::{BatchBuilder, BatchOptions, Compression};
use retrial_types::Timestamp;
use tokio::io::AsyncWriteExt;

use super::both_worlds;
use super::fixture::{Fixture, TOPIC};
use super::untrusted::{Outcome, UntrustedClient, bare_frame, frame_of};

both_worlds! {
    nonsense_closes_its_connection with &[];
    a_slow_writer_gets_a_response_in_the_end with &[];
    half_closed_connections_get_what_they_asked_for with &[];
    a_client_that_never_reads_is_closed_as_idle with &[("connections.max.idle.ms", "3000")];
    a_silent_crowd_disturbs_no_other_client with &[("connections.max.idle.ms", "20000")];
    a_flood_of_pipelined_requests_gets_a_response_in_order with &[];
    waiting_requests_hold_no_connection_for_ever with &[("connections.max.idle.ms", "3000")];
}

/// Returns frames after which Kafka closes the connection.
fn nonsense() -> Vec<(&'static str, Bytes)> {
    let key = ApiKey::Metadata as i16;
    let absurd_array = [255, 255, 0x7f, 255, 255, 255];
    let cut_client_id = [0x7f, 255, b'a'];
    vec![
        ("a negative length", Bytes::from_static(&[255, 255, 255, 255])),
        ("an absurd length", Bytes::from_static(&[0x7f, 255, 255, 255, 0, 3])),
        ("a length of nothing", Bytes::from_static(&[0, 0, 0, 0])),
        ("half a head", Bytes::from_static(&[0, 0, 0, 3, 0, 3, 0])),
        ("an unknown API", bare_frame(9999, 0, 1, &[0; 8])),
        ("a negative API", bare_frame(-1, 0, 1, &[0; 8])),
        ("an API that is not served", bare_frame(ApiKey::SaslHandshake as i16, 1, 1, &[0; 8])),
        ("an unknown version", bare_frame(key, 99, 1, &[255, 255, 0, 0, 0, 0])),
        ("a negative version", bare_frame(key, -1, 1, &[255, 255, 0, 0, 0, 0])),
        ("an array of two thousand million topics", bare_frame(key, 4, 1, &absurd_array)),
        ("a client id that is cut off", bare_frame(key, 4, 1, &cut_client_id)),
        ("no body", bare_frame(key, 4, 1, &[255, 255])),
        ("another protocol", Bytes::from_static(b"GET / HTTP/1.1\r\nHost: broker\r\n\r\n")),
    ]
}

async fn nonsense_closes_its_connection(fixture: &Fixture) {
    for (what, bytes) in nonsense() {
        let mut untrusted = UntrustedClient::open(fixture).await;
        untrusted.send(&bytes).await;
        assert_eq!(untrusted.outcome(fixture.soon()).await, Outcome::Closed, "{what}");
    }
    let whole = frame_of(1, 1, &MetadataRequest::default());
    for cut in 1..whole.len() {
        let mut untrusted = UntrustedClient::open(fixture).await;
        untrusted.send(&whole[..cut]).await;
        untrusted.stream.shutdown().await.unwrap();
        assert_eq!(untrusted.outcome(fixture.soon()).await, Outcome::Closed, "cut after {cut}");
    }
    let mut rng = fixture.untrusted_env.rng.stream("noise");
    for round in 0..200 {
        let mut noise = vec![0; 4 + rng.next_u32() as usize % 300];
        rng.fill_bytes(&mut noise);
        let mut untrusted = UntrustedClient::open(fixture).await;
        untrusted.send(&noise).await;
        untrusted.stream.shutdown().await.unwrap_or(());
        assert_eq!(untrusted.outcome(fixture.soon()).await, Outcome::Closed, "noise {round}");
    }
}

async fn a_slow_writer_gets_a_response_in_the_end(fixture: &Fixture) {
    let between = fixture.pick(Duration::from_secs(1), Duration::from_millis(5));
    let mut untrusted = UntrustedClient::open(fixture).await;
    for correlation in 0..3 {
        for byte in frame_of(correlation, 0, &ApiVersionsRequest::default()) {
            untrusted.send(&[byte]).await;
            fixture.pause(between).await;
        }
        assert_eq!(untrusted.correlation(fixture.soon()).await, correlation);
    }
}

async fn half_closed_connections_get_what_they_asked_for(fixture: &Fixture) {
    for _ in 0..20 {
        let mut untrusted = UntrustedClient::open(fixture).await;
        let mut both = BytesMut::from(&frame_of(1, 1, &MetadataRequest::default())[..]);
        both.extend(frame_of(2, 0, &ApiVersionsRequest::default()));
        untrusted.send(&both).await;
        untrusted.stream.shutdown().await.unwrap();
        assert_eq!(untrusted.correlation(fixture.soon()).await, 1);
        assert_eq!(untrusted.correlation(fixture.soon()).await, 2);
        assert_eq!(untrusted.outcome(fixture.soon()).await, Outcome::Closed);
    }
}

fn topic() -> TopicName {
    TopicName(StrBytes::from_static_str(TOPIC))
}

fn fetch(offset: i64, min_bytes: i32, wait: i32) -> FetchRequest {
    let partition = FetchPartition::default().with_partition(1).with_fetch_offset(offset);
    let partition = partition.with_partition_max_bytes(1 << 20);
    let topic = FetchTopic::default().with_topic(topic()).with_partitions(vec![partition]);
    let waiting = FetchRequest::default().with_max_wait_ms(wait).with_min_bytes(min_bytes);
    waiting.with_max_bytes(1 << 20).with_topics(vec![topic])
}

/// Returns a request with one record of half a megabyte.
fn produce() -> ProduceRequest {
    let mut batch = BatchBuilder::new(Compression::None, 1 << 20);
    batch.append(Timestamp(1), None, Some(&[7; 1 << 19]), &[]);
    let records = batch.build(&BatchOptions::default());
    let data = PartitionProduceData::default().with_index(1).with_records(Some(records));
    let data = TopicProduceData::default().with_name(topic()).with_partition_data(vec![data]);
    ProduceRequest::default().with_acks(1).with_timeout_ms(1000).with_topic_data(vec![data])
}

async fn a_client_that_never_reads_is_closed_as_idle(fixture: &Fixture) {
    const REQUESTS: i32 = 100;
    let mut untrusted = UntrustedClient::open(fixture).await;
    let response = untrusted.call(9, &produce()).await;
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    // These are fifty megabytes of responses, more than any socket buffer holds.
    for correlation in 0..REQUESTS {
        untrusted.send(&frame_of(correlation, 12, &fetch(0, 1, 0))).await;
    }
    fixture.pause(Duration::from_secs(5)).await;
    let mut responses = 0;
    while let Outcome::Response(_) = untrusted.outcome(fixture.soon()).await {
        responses += 1;
    }
    assert!(responses < REQUESTS, "the broker waited for its reader");
}

async fn a_silent_crowd_disturbs_no_other_client(fixture: &Fixture) {
    let size = fixture.pick(10_000, connections_to_spare());
    let mut crowd = UntrustedClient::crowd(fixture, size).await;
    fixture.pause(fixture.pick(Duration::from_secs(10), Duration::from_secs(1))).await;
    for index in [0, size / 2, size - 1] {
        crowd[index].call(0, &ApiVersionsRequest::default()).await;
    }
    if fixture.simulated {
        fixture.pause(Duration::from_secs(21)).await;
        for untrusted in &mut crowd {
            assert_eq!(untrusted.outcome(fixture.soon()).await, Outcome::Closed);
        }
    }
}

/// Returns how many connections the process can open with half of its file descriptors; each needs two.
fn connections_to_spare() -> usize {
    let limits = std::fs::read_to_string("/proc/self/limits").unwrap_or_default();
    let line = limits.lines().find(|line| line.starts_with("Max open files"));
    let soft = line.and_then(|line| line.split_whitespace().nth(3)?.parse::<usize>().ok());
    (soft.unwrap_or(1024) / 4).min(10_000)
}

async fn a_flood_of_pipelined_requests_gets_a_response_in_order(fixture: &Fixture) {
    const REQUESTS: i32 = 5_000;
    let UntrustedClient { stream, .. } = UntrustedClient::open(fixture).await;
    let (reading, mut writing) = tokio::io::split(stream);
    let mut flood = BytesMut::new();
    for correlation in 0..REQUESTS {
        let frame = match correlation % 2 {
            0 => frame_of(correlation, 1, &MetadataRequest::default()),
            _ => frame_of(correlation, 4, &HeartbeatRequest::default()),
        };
        flood.put_slice(&frame);
    }
    let mut reader = retrial_protocol::frame::FrameReader::new(1 << 20);
    let mut reading = reading;
    let written = async { writing.write_all(&flood).await.unwrap() };
    let responded = async {
        for correlation in 0..REQUESTS {
            let frame = reader.next(&mut reading).await.unwrap().unwrap();
            assert_eq!(frame[..4], correlation.to_be_bytes());
        }
    };
    tokio::join!(written, responded);
}

async fn waiting_requests_hold_no_connection_for_ever(fixture: &Fixture) {
    let mut crowd = UntrustedClient::crowd(fixture, 20).await;
    // The request waits for more bytes than there will ever be, for up to three weeks.
    for untrusted in &mut crowd {
        untrusted.send(&frame_of(1, 12, &fetch(0, i32::MAX, i32::MAX))).await;
    }
    for untrusted in &mut crowd {
        assert_eq!(untrusted.outcome(fixture.soon()).await, Outcome::Closed);
    }
}
