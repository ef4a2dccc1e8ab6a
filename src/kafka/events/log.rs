//! Changes of a broker's log of one partition.

use std::sync::Arc;

use retrial_types::Offset;
use serde::Serialize;

use super::{BatchAt, KnownProducer, TransactionPart};

/// A change of one partition's log on one broker.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum LogChange {
    /// Recovery read the log and removed `cut_bytes` of a torn tail.
    Recovered {
        end: Offset,
        cut_bytes: u64,
    },
    /// A leader appended one batch from a producer. `base_sequence` is -1 if the producer is not idempotent.
    Appended {
        base_offset: Offset,
        records: u32,
        /// The leader's epoch and the batch's checksum identify the batch at its offset.
        epoch: i32,
        checksum: u32,
        producer_id: i64,
        base_sequence: i32,
        #[serde(skip_serializing_if = "Option::is_none")]
        transaction: Option<TransactionPart>,
    },
    /// A leader recognised a retry and answered with the offsets of the first append.
    Deduplicated {
        base_offset: Offset,
        base_sequence: i32,
    },
    AppendRejected {
        error: Arc<str>,
    },
    /// A batch that is not from a producer came into the log: from the leader's log, or into the metadata log.
    Replicated {
        base_offset: Offset,
        records: u32,
        epoch: i32,
        checksum: u32,
    },
    Flushed {
        upto: Offset,
    },
    Truncated {
        from: Offset,
        to: Offset,
    },
    /// The log is empty and continues at `offset`.
    Restarted {
        offset: Offset,
    },
    StartMoved {
        offset: Offset,
    },
    /// Compaction rewrote batches before `upto`.
    Cleaned {
        upto: Offset,
    },
    /// All batches of the log, as read from its disk after a recovery and at the end.
    Found {
        batches: Vec<BatchAt>,
    },
    /// Bytes of a batch were changed on the disk.
    Damaged {
        base: Offset,
        last: Offset,
        how: Arc<str>,
    },
    /// A recovery or a truncation has built the state of the producers again. The log starts at `start`, and `aborted` has
    /// the offsets of the markers in its index of aborted transactions.
    ProducersRebuilt {
        start: Offset,
        producers: Vec<KnownProducer>,
        aborted: Vec<Offset>,
    },
}

impl LogChange {
    /// Returns the batch that came into the log, if one did.
    pub fn batch(&self) -> Option<BatchAt> {
        let (LogChange::Appended { base_offset, records, epoch, checksum, .. }
        | LogChange::Replicated { base_offset, records, epoch, checksum }) = *self
        else {
            return None;
        };
        let last = base_offset + (i64::from(records) - 1);
        Some(BatchAt { base: base_offset, last, epoch, checksum })
    }
}
