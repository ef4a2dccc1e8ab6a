//! Events of programs: the records that they send, get and process, and what else they do.

use std::sync::Arc;

use retrial_events::{NodeName, OffsetReach, Outcome};
use retrial_types::{Offset, TopicPartition, TransactionResult};
use serde::Serialize;

use super::RecordId;

/// The error of a machine whose program has ended by itself, and not in good order.
pub const PROGRAM_FAILED: &str = "ProgramFailed";

/// The error of a program that got no answer from a service to its call.
pub const NO_ANSWER: &str = "NoAnswer";

/// A record as a poll returned it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[allow(missing_docs)]
pub struct Delivery {
    pub partition: TopicPartition,
    pub offset: Offset,
    pub record: Option<RecordId>,
}

/// State of a real program that could not be observed. Verdicts that depend on it are unknown.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Uncertainty {
    /// Which record an effect belongs to.
    Effects,
    /// Which records the client returned to the application, and why it fetched from an offset.
    Positions,
    /// Whether equal records are one send or several.
    Sends,
    /// Which records the client library dropped before they left it, and whether the program sent them again.
    Drops,
}

/// An act of the program around a client.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[allow(missing_docs)]
pub enum ProgramEvent {
    /// The program called `send()`.
    Sent { record: RecordId, topic: Arc<str>, key: Option<Arc<str>> },
    /// The outcome of a send, with the partition if one was chosen. The offset is -1 unless the outcome is `Ok`, and
    /// always with acks=0.
    SendEnded {
        record: RecordId,
        outcome: Outcome,
        partition: Option<TopicPartition>,
        offset: Offset,
    },
    /// All outcomes are known and the client is closed (or abandoned).
    ProducerDone { abandoned: u64 },
    /// `poll()` returned. An empty poll is an event only if it follows one with records.
    Polled { records: Vec<Delivery> },
    /// The handler began the record.
    Processing { partition: TopicPartition, offset: Offset, record: Option<RecordId> },
    /// The handler finished the record.
    Processed { partition: TopicPartition, offset: Offset, record: Option<RecordId> },
    /// The handler failed on the record.
    ProcessingFailed { partition: TopicPartition, offset: Offset, error: Arc<str> },
    /// The sink shows the record's effect.
    Effect { group: Arc<str>, partition: TopicPartition, offset: Offset, record: Option<RecordId> },
    /// The loop gave the record to a worker.
    HandedOff { partition: TopicPartition, offset: Offset },
    /// The member's program ended by itself.
    ConsumerClosed,
    /// A real program printed a line.
    Printed { line: Arc<str> },
    /// A service got a call: `POST /charges`. `has_worked` is false if it failed before it did the work.
    Called { caller: NodeName, request: Arc<str>, has_worked: bool },
    /// A real program did something that is not simulated, so the run may not be repeatable. `how` ends a sentence that
    /// begins with the program: `made the system call mq_open, which is not simulated`.
    Escaped { how: Arc<str> },
    /// `initTransactions()` ended.
    TransactionsInitialised { transactional_id: Arc<str>, outcome: Outcome },
    /// The program called `beginTransaction()`. The calls of a process between two begins belong to one transaction.
    TransactionBegun,
    /// `sendOffsetsToTransaction()` ended.
    OffsetsSent { offsets: Vec<OffsetReach>, outcome: Outcome },
    /// The program called `commitTransaction()` or `abortTransaction()`.
    TransactionEnding { result: TransactionResult },
    /// The call ended.
    TransactionEnded { result: TransactionResult, outcome: Outcome },
    /// A real program showed one of its group's effects for a record that it had received.
    ///
    /// `effect` indexes [`GroupSetup::effects`](crate::GroupSetup::effects). If the effect is a record in a topic, `output`
    /// identifies that record, and the effect counts once for each committed copy of it in the log.
    Observed { effect: usize, of: Delivery, output: Option<RecordId> },
    /// A real program sent `copy` to a topic that it consumes itself, such as a retry topic. It is the same piece of work
    /// as the record `of`.
    Forwarded { of: Delivery, copy: RecordId },
    /// Retrial would have to guess something about a real program. `reason` says what, and ends with the remedy.
    Uncertain { about: Uncertainty, reason: Arc<str> },
}

impl ProgramEvent {
    /// Returns the partition of an event that is about one.
    pub fn partition(&self) -> Option<&TopicPartition> {
        match self {
            ProgramEvent::SendEnded { partition, .. } => partition.as_ref(),
            ProgramEvent::Processing { partition, .. }
            | ProgramEvent::Processed { partition, .. }
            | ProgramEvent::ProcessingFailed { partition, .. }
            | ProgramEvent::Effect { partition, .. }
            | ProgramEvent::HandedOff { partition, .. } => Some(partition),
            ProgramEvent::Observed { of, .. } | ProgramEvent::Forwarded { of, .. } => {
                Some(&of.partition)
            }
            _ => None,
        }
    }
}
