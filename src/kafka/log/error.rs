//! Log errors. There is one variant for each way the caller reacts, documented with its Kafka error code.

use crate::prelude::*;

pub(crate) type Result<T, E = LogError> = std::result::Result<T, E>;

/// The log is unusable, so the broker reports it and stops. Clients get `KAFKA_STORAGE_ERROR` (56).
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum LogError {
    #[error("failed to {action} {path}: {source}")]
    Io { action: &'static str, path: String, source: io::Error },
    #[error("{path} is corrupt at byte {position}: {source}")]
    Corrupt { path: String, position: u64, source: BatchError },
    /// An earlier write or sync failed, so the contents of the disk are unknown.
    #[error("log {dir} is unusable since an earlier write failed")]
    Poisoned { dir: String },
}

impl LogError {
    /// Returns a closure for `map_err` that adds the failed action and the file's path.
    pub(super) fn io(action: &'static str, path: &str) -> impl FnOnce(io::Error) -> LogError {
        move |source| LogError::Io { action, path: path.into(), source }
    }
}

/// A record that failed validation, as listed in a Produce response (KIP-467).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordError {
    /// Its zero-based index in the batch.
    pub index: i32,
    /// The error message for the producer.
    pub reason: String,
}

/// Why a batch was not appended. Each variant names its Kafka error code.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum AppendError {
    /// `CORRUPT_MESSAGE` (2).
    #[error(transparent)]
    Corrupt(BatchError),
    /// `MESSAGE_TOO_LARGE` (10).
    #[error("batch of {size} bytes exceeds max.message.bytes = {max}")]
    MessageTooLarge { size: usize, max: u32 },
    /// `RECORD_LIST_TOO_LARGE` (18).
    #[error("batch of {size} bytes exceeds segment.bytes = {max}")]
    LargerThanSegment { size: usize, max: u32 },
    /// `UNKNOWN_SERVER_ERROR` (-1), because Kafka throws an unmapped exception while reading the records.
    #[error("the records cannot be read: {0}")]
    Unreadable(BatchError),
    /// `INVALID_TIMESTAMP` (32).
    #[error("{0}")]
    InvalidTimestamp(String),
    /// `INVALID_TIMESTAMP` (32) if a timestamp is among the reasons, otherwise `INVALID_RECORD` (87).
    #[error("{} of the batch's records are refused; the first: {}", records.len(), records[0].reason)]
    RejectedRecords { records: Vec<RecordError>, for_timestamp: bool },
    /// `OUT_OF_ORDER_SEQUENCE_NUMBER` (45).
    #[error("producer {producer} sent sequence {got} where its last was {last}")]
    OutOfOrderSequence { producer: ProducerId, last: Sequence, got: Sequence },
    /// `INVALID_PRODUCER_EPOCH` (47).
    #[error("epoch {got} of producer {producer} is older than {current}")]
    InvalidProducerEpoch { producer: ProducerId, current: ProducerEpoch, got: ProducerEpoch },
    /// `INVALID_TXN_STATE` (48).
    #[error("producer {producer}: {reason}")]
    InvalidTransactionState { producer: ProducerId, reason: &'static str },
    /// `TRANSACTION_COORDINATOR_FENCED` (52).
    #[error("a marker for producer {producer} has coordinator epoch {got}, older than {current}")]
    TransactionCoordinatorFenced { producer: ProducerId, current: i32, got: i32 },
    /// `INVALID_RECORD` (87).
    #[error("{0}")]
    InvalidRecord(String),
    /// Followers only: the fetched records start before the log end offset.
    #[error("records start at offset {got}, the log ends at {end}")]
    UnexpectedOffset { got: Offset, end: Offset },
    /// `KAFKA_STORAGE_ERROR` (56).
    #[error(transparent)]
    Log(#[from] LogError),
}

/// Why a read failed.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum ReadError {
    /// `OFFSET_OUT_OF_RANGE` (1).
    #[error("offset {requested} is outside of {start}..={end}")]
    OutOfRange { requested: Offset, start: Offset, end: Offset },
    /// `KAFKA_STORAGE_ERROR` (56).
    #[error(transparent)]
    Log(#[from] LogError),
}
