//! The marker that ends a transaction in a partition: a batch with one control record, which applications never see.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use retrial_types::{ProducerIdAndEpoch, Timestamp, TransactionResult};

use super::{
    builder::{BatchBuilder, BatchOptions},
    compression::Compression,
    error::BatchError,
    header::Batch,
};

/// `EndTransactionMarker.CURRENT_END_TXN_MARKER_VERSION`, and the version of a `ControlRecordType` key.
const VERSION: i16 = 0;
/// The types of a control record's key (`ControlRecordType`).
const ABORT: i16 = 0;
const COMMIT: i16 = 1;

/// The content of a marker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EndTransactionMarker {
    /// Commit or abort.
    pub result: TransactionResult,
    /// The leader epoch of the coordinator's `__transaction_state` partition, which fences earlier coordinators.
    pub coordinator_epoch: i32,
}

impl EndTransactionMarker {
    /// Returns the batch that ends the transaction of `producer` (`MemoryRecords.withEndTransactionMarker`).
    pub fn to_batch(self, producer: ProducerIdAndEpoch, timestamp: Timestamp) -> Bytes {
        let mut key = BytesMut::with_capacity(4);
        key.put_i16(VERSION);
        key.put_i16(match self.result {
            TransactionResult::Abort => ABORT,
            TransactionResult::Commit => COMMIT,
        });
        let mut value = BytesMut::with_capacity(6);
        value.put_i16(VERSION);
        value.put_i32(self.coordinator_epoch);
        let mut batch = BatchBuilder::new(Compression::None, 0);
        batch.append(timestamp, Some(&key), Some(&value), &[]);
        batch.build(&BatchOptions {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            transactional: true,
            control: true,
            ..BatchOptions::default()
        })
    }

    /// Reads the marker of a control batch; `None` if the batch is of another kind, such as a leader change.
    pub fn read(batch: &Batch) -> Result<Option<Self>, BatchError> {
        if !batch.header.attributes.is_control() {
            return Ok(None);
        }
        let Some(record) = batch.records()?.next().transpose()? else { return Ok(None) };
        let mut key = record.key.ok_or(bad("a control record has no key"))?;
        let _version = key.try_get_i16().map_err(|_| bad("its control key is cut off"))?;
        let result = match key.try_get_i16().map_err(|_| bad("its control key is cut off"))? {
            ABORT => TransactionResult::Abort,
            COMMIT => TransactionResult::Commit,
            _ => return Ok(None),
        };
        let mut value = record.value.ok_or(bad("a marker has no value"))?;
        let _version = value.try_get_i16().map_err(|_| bad("its marker is cut off"))?;
        let coordinator_epoch = value.try_get_i32().map_err(|_| bad("its marker is cut off"))?;
        Ok(Some(EndTransactionMarker { result, coordinator_epoch }))
    }
}

fn bad(reason: &'static str) -> BatchError {
    BatchError::BadRecord { index: 0, reason }
}
