//! Records of `__transaction_state`, in Kafka's binary format.
//!
//! The schemas are `TransactionLogKey.json` and `TransactionLogValue.json` of Kafka's `transaction-coordinator`.

use bytes::Buf;
use retrial_types::{TransactionResult, partitions_by_topic};

use super::{metadata::TransactionMetadata, policy::TransactionVersion, state::TransactionState};
use crate::fields::{Reader, Record, RecordError, Schema, Writer};
use crate::prelude::*;

/// The only version of a key.
const KEY: i16 = 0;
const VALUE: Schema = Schema { name: "transaction log value", latest: 1, flexible: 1 };
/// The tags of fields that version 0 does not have. Tag 3, `NextProducerEpoch`, is in the schema of 4.4 and unused.
const PREVIOUS_PRODUCER_ID: usize = 0;
const NEXT_PRODUCER_ID: usize = 1;
const CLIENT_VERSION: usize = 2;

/// Returns the record of a transactional id; without metadata it removes the id.
pub(super) fn encode(
    id: &TransactionalId,
    metadata: Option<&TransactionMetadata>,
    version: TransactionVersion,
) -> Record {
    let mut key = Writer::key(KEY);
    key.text(id.as_str());
    // `TransactionVersion.transactionLogValueVersion`
    let value_version = i16::from(version >= TransactionVersion::V1);
    let value = metadata.map(|metadata| encode_value(metadata, value_version));
    Record { key: key.bytes.freeze(), value }
}

fn encode_value(metadata: &TransactionMetadata, version: i16) -> Bytes {
    let mut out = Writer::value(&VALUE, version);
    out.bytes.put_i64(metadata.producer.id.0);
    out.bytes.put_i16(metadata.producer.epoch.0);
    out.bytes.put_i32(metadata.timeout_ms);
    out.bytes.put_i8(metadata.state as i8);
    if metadata.state == TransactionState::Empty {
        out.null_array();
    } else {
        let topics = partitions_by_topic(&metadata.partitions);
        out.count(topics.len());
        for (topic, partitions) in topics {
            out.text(topic.as_str());
            out.count(partitions.len());
            partitions.into_iter().for_each(|partition| out.bytes.put_i32(partition));
            out.end_struct();
        }
    }
    out.bytes.put_i64(metadata.updated_at.0);
    out.bytes.put_i64(metadata.started_at.0);
    let previous = metadata.previous_producer_id.map(|id| id.0.to_be_bytes());
    let next = metadata.next_producer_id.map(|id| id.0.to_be_bytes());
    let client_version = metadata.client_version.level().to_be_bytes();
    let mut tagged: Vec<(usize, &[u8])> = Vec::with_capacity(3);
    tagged.extend(previous.iter().map(|id| (PREVIOUS_PRODUCER_ID, &id[..])));
    tagged.extend(next.iter().map(|id| (NEXT_PRODUCER_ID, &id[..])));
    if metadata.client_version > TransactionVersion::V0 {
        tagged.push((CLIENT_VERSION, &client_version));
    }
    out.end_struct_with(&tagged);
    out.bytes.freeze()
}

/// Returns a transactional id and its metadata, which a tombstone lacks; `None` for a record of another kind.
pub(super) fn decode(
    key: Bytes,
    value: Option<Bytes>,
) -> Result<Option<(TransactionalId, Option<TransactionMetadata>)>, RecordError> {
    let mut key = Reader::key(key)?;
    if key.version != KEY {
        return Ok(None);
    }
    let id = TransactionalId::from(key.text()?.as_str());
    Ok(Some((id, value.map(decode_value).transpose()?)))
}

/// Decodes a PrepareCommit or PrepareAbort record into its id, producer and outcome; `None` for any other record.
pub fn decided(
    key: Bytes,
    value: Bytes,
) -> Option<(TransactionalId, ProducerId, TransactionResult)> {
    let (id, metadata) = decode(key, Some(value)).ok()??;
    let metadata = metadata?;
    Some((id, metadata.producer.id, metadata.state.prepared()?))
}

fn decode_value(bytes: Bytes) -> Result<TransactionMetadata, RecordError> {
    let mut value = Reader::value(&VALUE, bytes)?;
    let id = ProducerId(value.i64()?);
    let epoch = ProducerEpoch(value.i16()?);
    let mut metadata = TransactionMetadata::new(id);
    metadata.producer = ProducerIdAndEpoch { id, epoch };
    metadata.timeout_ms = value.i32()?;
    let state = value.i8()?;
    metadata.state = TransactionState::from_id(state)
        .ok_or(RecordError::Value { what: "transaction state", value: i64::from(state) })?;
    for _ in 0..value.nullable_count()?.unwrap_or(0) {
        let topic = TopicName::from(value.text()?.as_str());
        for _ in 0..value.count()? {
            metadata.partitions.insert(TopicPartition::new(topic.clone(), value.i32()?));
        }
        value.end_struct()?;
    }
    metadata.updated_at = Timestamp(value.i64()?);
    metadata.started_at = Timestamp(value.i64()?);
    for (tag, mut field) in value.end_struct()? {
        match usize::try_from(tag) {
            Ok(PREVIOUS_PRODUCER_ID) => {
                let id = field.try_get_i64().map_err(|_| RecordError::Truncated)?;
                metadata.previous_producer_id = producer_id(id);
            }
            Ok(NEXT_PRODUCER_ID) => {
                let id = field.try_get_i64().map_err(|_| RecordError::Truncated)?;
                metadata.next_producer_id = producer_id(id);
            }
            Ok(CLIENT_VERSION) => {
                let level = field.try_get_i16().map_err(|_| RecordError::Truncated)?;
                metadata.client_version = TransactionVersion::from_level(level);
            }
            _ => {}
        }
    }
    Ok(metadata)
}

/// Returns a producer id; -1 means none.
fn producer_id(id: i64) -> Option<ProducerId> {
    (id >= 0).then_some(ProducerId(id))
}
