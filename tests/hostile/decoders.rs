//! Property tests of everything that decodes untrusted bytes: requests, record batches and data directories.
//!
//! Some inputs are random bytes. Most are mutations of valid ones: bit flips, truncations, insertions, and huge lengths
//! and counts.

use std::io::Write;
use std::sync::mpsc::{self, RecvTimeoutError};

use kafka_protocol::messages::{self, ApiKey, TopicName};
use kafka_protocol::protocol::StrBytes;
use proptest::{collection::vec, prelude::*, sample::Index};
use retrial_protocol::batch::{BatchBuilder, BatchOptions, Compression};
use retrial_protocol::codecs::Codec;
use retrial_types::Timestamp;

use super::bodies::{self, Attempt, Change, Edit, Ended, reseal, with_header};
use super::fixture::{TOPIC, simulated};
use super::untrusted::UntrustedClient;

/// Generates numbers that are invalid as lengths or counts, in all encodings.
fn invalid_length() -> impl Strategy<Value = Vec<u8>> {
    prop::sample::select(vec![
        vec![0x7f, 0xff, 0xff, 0xff],
        vec![0x80, 0, 0, 0],
        vec![255, 255, 255, 255],
        vec![0x7f, 0xff],
        vec![0x80, 0],
        vec![255, 255, 255, 255, 15],
        vec![255, 255, 255, 255, 255, 255, 255, 255, 255, 1],
        vec![0x7f, 255, 255, 255, 255, 255, 255, 255],
    ])
}

#[derive(Clone, Debug)]
enum Damage {
    Flip(Index, u8),
    Truncate(Index),
    Insert(Index, Vec<u8>),
    Overwrite(Index, Vec<u8>),
    /// Copies a piece to another position.
    Splice(Index, Index, Index),
}

fn damage() -> impl Strategy<Value = Damage> {
    let bytes = || prop_oneof![invalid_length(), vec(any::<u8>(), 1..9)];
    prop_oneof![
        4 => (any::<Index>(), 1..=255_u8).prop_map(|(at, bits)| Damage::Flip(at, bits)),
        1 => any::<Index>().prop_map(Damage::Truncate),
        2 => (any::<Index>(), bytes()).prop_map(|(at, bytes)| Damage::Insert(at, bytes)),
        4 => (any::<Index>(), bytes()).prop_map(|(at, bytes)| Damage::Overwrite(at, bytes)),
        1 => any::<(Index, Index, Index)>().prop_map(|(from, to, at)| Damage::Splice(from, to, at)),
    ]
}

fn damaged(mut bytes: Vec<u8>, damages: &[Damage]) -> Vec<u8> {
    for damage in damages {
        let place = |index: &Index, bytes: &[u8]| index.index(bytes.len() + 1);
        match damage {
            Damage::Flip(at, bits) => {
                let at = place(at, &bytes);
                bytes.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= bits);
            }
            Damage::Truncate(at) => bytes.truncate(place(at, &bytes)),
            Damage::Insert(at, piece) => {
                let at = place(at, &bytes);
                bytes.splice(at..at, piece.iter().copied());
            }
            Damage::Overwrite(at, piece) => {
                let at = place(at, &bytes);
                let end = (at + piece.len()).min(bytes.len());
                bytes.splice(at..end, piece.iter().copied());
            }
            Damage::Splice(from, to, at) => {
                let (from, to) = (place(from, &bytes), place(to, &bytes));
                let (piece, at) = (bytes[from.min(to)..from.max(to)].to_vec(), place(at, &bytes));
                bytes.splice(at..at, piece);
            }
        }
    }
    bytes
}

fn codec() -> impl Strategy<Value = Compression> {
    prop::sample::select(Compression::ALL.to_vec())
}

/// Generates a valid batch.
fn valid_batch() -> impl Strategy<Value = Vec<u8>> {
    (codec(), vec(vec(any::<u8>(), 0..40), 1..5)).prop_map(|(codec, values)| {
        let mut batch = BatchBuilder::new(codec, 1 << 16);
        for value in &values {
            batch.append(Timestamp(1), Some(b"key"), Some(value), &[]);
        }
        batch.build(&BatchOptions::default()).to_vec()
    })
}

/// Generates a corrupted batch, half of the time with a valid checksum.
fn damaged_batch() -> impl Strategy<Value = Vec<u8>> {
    let edits = vec((any::<u16>(), prop_oneof![invalid_length(), vec(any::<u8>(), 1..4)]), 0..4);
    prop_oneof![
        (valid_batch(), edits).prop_map(|(mut batch, edits)| {
            edits.iter().for_each(|(at, bytes)| reseal(&mut batch, *at, bytes));
            batch
        }),
        (valid_batch(), vec(damage(), 1..5)).prop_map(|(batch, damages)| damaged(batch, &damages)),
    ]
}

/// Generates bytes from the usual parts of requests, in both of their encodings.
fn plausible() -> impl Strategy<Value = Vec<u8>> {
    let text = prop::sample::select(vec!["", "t", "g", "__consumer_offsets", "range", "consumer"]);
    let text = (text, any::<bool>()).prop_map(|(text, compact)| {
        let length = text.len() as u8;
        let head = if compact { vec![length + 1] } else { vec![0, length] };
        [head, text.as_bytes().to_vec()].concat()
    });
    let records = (damaged_batch(), any::<bool>()).prop_map(|(batch, compact)| {
        let length = batch.len() as u32;
        let compact_length = length + 1;
        let head = match compact {
            true => vec![compact_length as u8 | 0x80, (compact_length >> 7) as u8],
            false => length.to_be_bytes().to_vec(),
        };
        [head, batch].concat()
    });
    let piece = prop_oneof![
        6 => vec(0..4_u8, 1..9),
        4 => text,
        1 => invalid_length(),
        1 => vec(any::<u8>(), 1..9),
        1 => records,
    ];
    vec(piece, 0..12).prop_map(|pieces| pieces.concat())
}

fn encoded<R: Codec>(version: i16, request: R) -> Option<Vec<u8>> {
    let mut bytes = bytes::BytesMut::new();
    request.write(&mut bytes, version).ok()?;
    Some(bytes.to_vec())
}

/// Returns a valid request that makes the broker act, for some of the APIs.
fn valid_request(key: i16, version: i16, batch: &[u8]) -> Option<Vec<u8>> {
    let topic = || TopicName(StrBytes::from_static_str(TOPIC));
    let group = || StrBytes::from_static_str("g").into();
    let text = StrBytes::from_static_str;
    match ApiKey::try_from(key).ok()? {
        ApiKey::Produce => {
            use messages::produce_request::{PartitionProduceData, TopicProduceData};
            let data = PartitionProduceData::default().with_records(Some(batch.to_vec().into()));
            let data =
                TopicProduceData::default().with_name(topic()).with_partition_data(vec![data]);
            let request = messages::ProduceRequest::default().with_acks(1).with_timeout_ms(100);
            encoded(version, request.with_topic_data(vec![data]))
        }
        ApiKey::Fetch => {
            use messages::fetch_request::{FetchPartition, FetchTopic};
            let partition = FetchPartition::default().with_partition_max_bytes(1 << 20);
            let topic = FetchTopic::default().with_topic(topic()).with_partitions(vec![partition]);
            let request = messages::FetchRequest::default().with_max_bytes(1 << 20);
            encoded(version, request.with_topics(vec![topic]))
        }
        ApiKey::ListOffsets => {
            use messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
            let partition = ListOffsetsPartition::default().with_timestamp(1);
            let topic = ListOffsetsTopic::default().with_name(topic());
            let topic = topic.with_partitions(vec![partition]);
            encoded(version, messages::ListOffsetsRequest::default().with_topics(vec![topic]))
        }
        ApiKey::JoinGroup => {
            use messages::join_group_request::JoinGroupRequestProtocol;
            let protocol = JoinGroupRequestProtocol::default()
                .with_name(text("range"))
                .with_metadata(vec![0, 0, 0, 0, 0, 1, 0, 1, b't', 0, 0, 0, 0].into());
            let request = messages::JoinGroupRequest::default()
                .with_group_id(group())
                .with_session_timeout_ms(10_000)
                .with_rebalance_timeout_ms(10_000)
                .with_protocol_type(text("consumer"));
            encoded(version, request.with_protocols(vec![protocol]))
        }
        ApiKey::OffsetCommit => {
            use messages::offset_commit_request::*;
            let partition = OffsetCommitRequestPartition::default().with_committed_offset(1);
            let topic = OffsetCommitRequestTopic::default().with_name(topic());
            let topic = topic.with_partitions(vec![partition]);
            let request = messages::OffsetCommitRequest::default()
                .with_group_id(group())
                .with_generation_id_or_member_epoch(-1);
            encoded(version, request.with_topics(vec![topic]))
        }
        ApiKey::FindCoordinator => {
            let request = messages::FindCoordinatorRequest::default();
            match version {
                4.. => encoded(version, request.with_coordinator_keys(vec![text("g")])),
                _ => encoded(version, request.with_key(text("g"))),
            }
        }
        ApiKey::CreateTopics => {
            use messages::create_topics_request::CreatableTopic;
            let topic = CreatableTopic::default().with_num_partitions(1).with_replication_factor(1);
            let topic = topic.with_name(TopicName(text("new")));
            encoded(version, messages::CreateTopicsRequest::default().with_topics(vec![topic]))
        }
        _ => None,
    }
}

/// Generates a request to any API, with bytes that match none in particular.
fn attempt() -> impl Strategy<Value = Attempt> {
    (any::<u16>(), plausible()).prop_map(|(api, body)| Attempt { api, body })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn the_broker_outlives_plausible_requests(attempts in vec(attempt(), 1..60)) {
        bodies::requests(attempts);
    }

    #[test]
    fn the_broker_outlives_damaged_requests(
        batch in damaged_batch(),
        damages in vec((any::<u16>(), vec(damage(), 0..3)), 1..60),
    ) {
        simulated(&[], move |fixture| async move {
            let mut untrusted = UntrustedClient::open(&fixture).await;
            let served = bodies::served(&mut untrusted).await;
            let valid: Vec<_> = served
                .iter()
                .filter_map(|&(key, version)| Some((key, version, valid_request(key, version, &batch)?)))
                .collect();
            for (correlation, (pick, damages)) in (100..).zip(&damages) {
                let (key, version, body) = &valid[usize::from(*pick) % valid.len()];
                let body = damaged(body.clone(), damages);
                let head = (*key, *version, correlation);
                bodies::try_request(&fixture, &mut untrusted, head, &body).await;
            }
        });
    }
}

/// Sends bodies with one repeated byte, so that every API is tested in every version at least once.
#[test]
fn every_served_version_of_every_api_takes_plain_nonsense() {
    for body in [vec![], vec![0; 200], vec![1; 200], vec![2; 200], vec![0x7f; 200], vec![255; 200]]
    {
        let all = 0..400;
        bodies::requests(all.map(|api| Attempt { api, body: body.clone() }).collect());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1024))]

    #[test]
    fn damaged_batches_are_opened_or_rejected(batches in vec(damaged_batch(), 1..3)) {
        bodies::batches(&batches.concat());
    }

    #[test]
    fn any_bytes_after_a_header_are_opened_or_rejected(
        codec in codec(),
        count in any::<i32>(),
        payload in vec(any::<u8>(), 0..200),
    ) {
        bodies::batches(&with_header(codec.id(), count, &payload));
    }
}

fn edit() -> impl Strategy<Value = Edit> {
    let bytes = || prop_oneof![invalid_length(), vec(any::<u8>(), 0..20)];
    let change = prop_oneof![
        1 => Just(Change::Remove),
        1 => any::<u16>().prop_map(|at| Change::Truncate { at }),
        3 => (any::<u16>(), 1..=255_u8).prop_map(|(at, bits)| Change::Flip { at, bits }),
        2 => (any::<u16>(), bytes()).prop_map(|(at, bytes)| Change::Insert { at, bytes }),
        1 => vec(any::<u8>(), 0..100).prop_map(|bytes| Change::Replace { bytes }),
        6 => (any::<u8>(), any::<u16>(), bytes())
            .prop_map(|(batch, at, bytes)| Change::Reseal { batch, at, bytes }),
        2 => prop_oneof![any::<u64>(), 0..100_u64, Just(i64::MAX as u64)]
            .prop_map(|offset| Change::Copy { offset }),
    ];
    (any::<u8>(), change).prop_map(|(file, change)| Edit { file, change })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn a_broker_opens_or_rejects_any_directory(
        ended in prop::sample::select(vec![Ended::Killed, Ended::Clean]),
        mut edits in vec(edit(), 0..8),
        only_file in prop::option::of(any::<u8>()),
    ) {
        // Some defects need several edits of one file.
        for edit in &mut edits {
            edit.file = only_file.unwrap_or(edit.file);
        }
        directory(ended, &edits);
    }
}

/// Runs [`bodies::directory`], and ends the process if it hangs: a thread in an endless loop cannot be stopped.
fn directory(ended: Ended, edits: &[Edit]) {
    let (_running, finished) = mpsc::channel::<()>();
    let input = format!("{ended:?}, {edits:?}");
    std::thread::spawn(move || {
        if finished.recv_timeout(crate::HANG_GUARD) == Err(RecvTimeoutError::Timeout) {
            // The test harness would capture `eprintln!`.
            let _ = writeln!(std::io::stderr(), "the broker hangs on this directory: {input}");
            std::process::abort();
        }
    });
    bodies::directory(ended, edits);
}

const METADATA_LOG: &str = "__cluster_metadata-0/00000000000000000000.log";

/// Changes one file after a clean shutdown.
fn directory_with(path: &str, changes: impl IntoIterator<Item = Change>) {
    let file = bodies::file_number(Ended::Clean, path);
    let edits: Vec<_> = changes.into_iter().map(|change| Edit { file, change }).collect();
    directory(Ended::Clean, &edits);
}

/// This edit makes the leader epoch of a partition negative.
#[test]
fn a_damaged_leader_epoch_fails_no_assertion() {
    directory_with(METADATA_LOG, [Change::Reseal { batch: 235, at: 205, bytes: vec![255; 4] }]);
}

/// This edit replaces the last segment of a log by a copy of an earlier one.
#[test]
fn a_segment_under_the_wrong_name_fails_no_assertion() {
    directory_with("t-0/00000000000000000010.log", [Change::Copy { offset: 25 }]);
}

/// These edits put a leader outside the ISR, and give a leader epoch and a partition epoch the largest value.
#[test]
fn an_inconsistent_partition_fails_no_assertion() {
    let largest = i32::MAX.to_be_bytes();
    for (batch, at, bytes) in [(9, 120, &[127][..]), (4, 208, &largest), (4, 212, &largest)] {
        directory_with(METADATA_LOG, [Change::Reseal { batch, at, bytes: bytes.to_vec() }]);
    }
}

/// These edits raise the offset of the first batch above the others, and add a segment so that this one is not checked.
#[test]
fn a_coordinator_loads_a_log_whose_offsets_go_back() {
    let changes = [Change::Flip { at: 4, bits: 64 }, Change::Copy { offset: 31 }];
    directory_with("__consumer_offsets-1/00000000000000000000.log", changes);
}
