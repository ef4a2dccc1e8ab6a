//! Checks the format against bytes hand-encoded from Kafka's schemas, and by round trips.

use proptest::{collection::btree_set, option, prelude::*};

use super::{super::state::TransactionState, *};
use crate::fields::RecordError;

fn metadata() -> TransactionMetadata {
    let partitions = [("a", 1), ("a", 2), ("b", 0)];
    TransactionMetadata {
        producer: ProducerIdAndEpoch { id: ProducerId(258), epoch: ProducerEpoch(3) },
        previous_producer_id: Some(ProducerId(258)),
        next_producer_id: Some(ProducerId(259)),
        last_epoch: None,
        timeout_ms: 60_000,
        state: TransactionState::PrepareCommit,
        partitions: partitions.map(|(topic, index)| TopicPartition::new(topic, index)).into(),
        started_at: Timestamp(5),
        updated_at: Timestamp(7),
        client_version: TransactionVersion::V2,
    }
}

const KEY: &[u8] = &[0, 0, 0, 1, b't'];

#[test]
fn version_0_is_written_as_kafka_writes_it() {
    let record = encode(&TransactionalId::from("t"), Some(&metadata()), TransactionVersion::V0);
    assert_eq!(&record.key[..], KEY);
    let value: &[u8] = &[
        0, 0, // version
        0, 0, 0, 0, 0, 0, 1, 2, // producer id
        0, 3, // producer epoch
        0, 0, 0xea, 0x60, // timeout
        2,    // status
        0, 0, 0, 2, // topics
        0, 1, b'a', 0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 2, //
        0, 1, b'b', 0, 0, 0, 1, 0, 0, 0, 0, //
        0, 0, 0, 0, 0, 0, 0, 7, // last update
        0, 0, 0, 0, 0, 0, 0, 5, // start
    ];
    assert_eq!(record.value.as_deref(), Some(value));
    assert_eq!(encode(&TransactionalId::from("t"), None, TransactionVersion::V0).value, None);
}

#[test]
fn version_1_has_tagged_fields() {
    let record = encode(&TransactionalId::from("t"), Some(&metadata()), TransactionVersion::V1);
    let value: &[u8] = &[
        0, 1, // version
        0, 0, 0, 0, 0, 0, 1, 2, // producer id
        0, 3, // producer epoch
        0, 0, 0xea, 0x60, // timeout
        2,    // status
        3,    // topics, their number plus one
        2, b'a', 3, 0, 0, 0, 1, 0, 0, 0, 2, 0, //
        2, b'b', 2, 0, 0, 0, 0, 0, //
        0, 0, 0, 0, 0, 0, 0, 7, // last update
        0, 0, 0, 0, 0, 0, 0, 5, // start
        3, // tagged fields
        0, 8, 0, 0, 0, 0, 0, 0, 1, 2, // previous producer id
        1, 8, 0, 0, 0, 0, 0, 0, 1, 3, // next producer id
        2, 2, 0, 2, // client transaction version
    ];
    assert_eq!(record.value.as_deref(), Some(value));
}

#[test]
fn an_empty_transaction_has_null_for_its_partitions() {
    let empty = TransactionMetadata::new(ProducerId(1));
    let value = |version| encode(&TransactionalId::from("t"), Some(&empty), version).value.unwrap();
    assert_eq!(&value(TransactionVersion::V0)[17..21], &[0xff; 4]);
    assert_eq!(value(TransactionVersion::V2)[17], 0);
}

#[test]
fn records_of_later_releases_are_skipped() {
    assert_eq!(decode(Bytes::from_static(&[0, 1, 0, 1, b't']), None), Ok(None));
    let value = |bytes| decode(Bytes::from_static(KEY), Some(Bytes::from_static(bytes)));
    let error = RecordError::Version { what: "transaction log value", version: 2 };
    assert_eq!(value(&[0, 2]), Err(error));
    let dead: &[u8] = &[0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 0, 3, 0, 0, 0, 0, 6];
    assert_eq!(value(dead), Err(RecordError::Value { what: "transaction state", value: 6 }));
    assert_eq!(value(&dead[..9]), Err(RecordError::Truncated));
}

prop_compose! {
    fn any_metadata()(
        ids in (0..i64::MAX, option::of(0..i64::MAX), option::of(0..i64::MAX)),
        epoch in any::<i16>(),
        timeout_ms in any::<i32>(),
        state in 1..6_i8,
        partitions in btree_set(("[a-c]{1,2}", any::<i32>()), 0..6),
        times in any::<(i64, i64)>(),
        level in 0..3_i16,
    ) -> TransactionMetadata {
        TransactionMetadata {
            producer: ProducerIdAndEpoch { id: ProducerId(ids.0), epoch: ProducerEpoch(epoch) },
            previous_producer_id: ids.1.map(ProducerId),
            next_producer_id: ids.2.map(ProducerId),
            last_epoch: None,
            timeout_ms,
            state: TransactionState::from_id(state).unwrap(),
            partitions: partitions.into_iter().map(|(t, p)| TopicPartition::new(t, p)).collect(),
            started_at: Timestamp(times.0),
            updated_at: Timestamp(times.1),
            client_version: TransactionVersion::from_level(level),
        }
    }
}

proptest! {
    #[test]
    fn transaction_metadata_survives_encoding(metadata in any_metadata()) {
        let id = TransactionalId::from("t");
        let record = encode(&id, Some(&metadata), TransactionVersion::V1);
        prop_assert_eq!(decode(record.key, record.value), Ok(Some((id.clone(), Some(metadata.clone())))));
        let record = encode(&id, Some(&metadata), TransactionVersion::V0);
        let (_, old) = decode(record.key, record.value).unwrap().unwrap();
        let expected = TransactionMetadata {
            previous_producer_id: None,
            next_producer_id: None,
            client_version: TransactionVersion::V0,
            ..metadata
        };
        prop_assert_eq!(old, Some(expected));
    }

    #[test]
    fn arbitrary_bytes_do_no_harm(mut value in prop::collection::vec(any::<u8>(), 0..60)) {
        value.splice(0..value.len().min(2), [0, 1]);
        let _ = decode(Bytes::from_static(KEY), Some(value.into()));
    }
}
