//! Identifies a batch in a log, and says what a log knows of the batches of producers.

use retrial_types::{Offset, TransactionResult};
use serde::Serialize;

/// A batch in a log, with the epoch and checksum that identify it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[allow(missing_docs)]
pub struct BatchAt {
    pub base: Offset,
    pub last: Offset,
    /// The epoch of the leader that appended it first.
    pub epoch: i32,
    pub checksum: u32,
}

/// The part that a batch has in a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct TransactionPart {
    /// The epoch of its producer.
    pub producer_epoch: i16,
    /// If it ends the transaction: how, and the epoch of the coordinator that sent it.
    pub marker: Option<(TransactionResult, i32)>,
}

/// The state that a log keeps of one producer.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct KnownProducer {
    /// The producer id.
    pub id: i64,
    /// The offset of its last record; `None` if its epoch has none.
    pub last: Option<Offset>,
    /// The first offset of its open transaction.
    pub open_from: Option<Offset>,
}
