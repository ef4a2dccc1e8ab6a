//! Rewrites batches for compaction, keeping some of their records or none.
//!
//! Records keep their offsets. The batch keeps its offset range, producer and sequence numbers, so that the producer
//! state derived from the log stays valid (`MemoryRecords.filterTo`).

use bytes::{Bytes, BytesMut};
use retrial_types::Timestamp;

use super::{
    builder::put_body,
    compression::Compression,
    error::BatchError,
    header::{BatchHeader, HEADER_LEN, TimestampType, seal},
    records::Record,
    varint,
};

/// Returns the batch with only `records`, compressed with the same codec. `horizon` sets the delete horizon; without it
/// the batch keeps the one it has.
///
/// # Panics
/// If `records` is empty: see [`retain_none`].
pub fn retain(
    header: &BatchHeader,
    records: &[Record],
    horizon: Option<Timestamp>,
) -> Result<Bytes, BatchError> {
    let first = records.first().expect("a record is retained");
    let horizon = horizon.or(header.delete_horizon());
    let base = horizon.unwrap_or(first.timestamp);
    let mut plain = BytesMut::zeroed(HEADER_LEN);
    let mut body = BytesMut::new();
    for record in records {
        body.clear();
        let timestamp = record.timestamp.0.wrapping_sub(base.0);
        let offset = record.offset - header.base_offset;
        let key = record.key.as_deref();
        let value = record.value.as_deref();
        put_body(&mut body, timestamp, offset, key, value, &record.headers);
        varint::put(&mut plain, body.len() as i64);
        plain.extend_from_slice(&body);
    }
    let batch = match header.attributes.compression()? {
        Compression::None => plain,
        codec => {
            let mut batch = plain.split_to(HEADER_LEN);
            codec.compress(plain, &mut batch);
            batch
        }
    };
    let latest = records.iter().map(|record| record.timestamp).max().unwrap_or(Timestamp::NONE);
    let append_time = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
    let attributes = match horizon {
        Some(_) => header.attributes.with_delete_horizon(),
        None => header.attributes,
    };
    let changed = BatchHeader {
        attributes,
        base_timestamp: base,
        max_timestamp: if append_time { header.max_timestamp } else { latest },
        record_count: i32::try_from(records.len())
            .expect("at most as many records as the original batch"),
        ..*header
    };
    Ok(finish(changed, batch))
}

/// Returns the batch without records. It keeps its offsets and its producer's last sequence
/// (`DefaultRecordBatch.writeEmptyHeader`).
pub fn retain_none(header: &BatchHeader) -> Bytes {
    let changed = BatchHeader {
        attributes: header.attributes.plain(),
        base_timestamp: Timestamp::NONE,
        record_count: 0,
        ..*header
    };
    finish(changed, BytesMut::zeroed(HEADER_LEN))
}

fn finish(header: BatchHeader, mut batch: BytesMut) -> Bytes {
    let length = i32::try_from(batch.len() - 12).expect("a batch is smaller than 2 GiB");
    BatchHeader { length, ..header }.write(&mut batch);
    seal(&mut batch);
    batch.freeze()
}
