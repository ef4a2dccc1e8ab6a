//! The events of applications: the records that they send, receive and process, and their other activity.

use std::sync::Arc;

use retrial_types::events::{NodeName, Outcome, PartitionOffset};
use retrial_types::{Offset, TopicPartition, TransactionResult};
use serde::Serialize;

use super::RecordId;
use crate::{Delivery, Deviation, Input, Output, Question};

/// The name of the error that is recorded when a program exits abnormally.
pub const PROGRAM_FAILED: &str = "ProgramFailed";

/// The name of the error that is recorded when a program's call to a service gets no response.
pub const NO_RESPONSE: &str = "NoAnswer";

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
    /// Which records the client library dropped before sending them, and whether the program resent them.
    Drops,
    /// Whether an effect is the second of a request, under an id that no response gave.
    Repeats,
    /// Whether the program has stopped working, or has done its work wrongly.
    Progress,
}

/// An action of the application that uses a client.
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
    /// The handler started processing the record.
    Processing { partition: TopicPartition, offset: Offset, record: Option<RecordId> },
    /// The handler finished the record.
    Processed { partition: TopicPartition, offset: Offset, record: Option<RecordId> },
    /// The handler failed on the record.
    ProcessingFailed { partition: TopicPartition, offset: Offset, error: Arc<str> },
    /// The record's effect is visible in the sink.
    Effect { group: Arc<str>, partition: TopicPartition, offset: Offset, record: Option<RecordId> },
    /// The poll loop handed the record to a worker.
    HandedOff { partition: TopicPartition, offset: Offset },
    /// The member's program exited normally.
    ConsumerClosed,
    /// A real program printed a line.
    Printed { line: Arc<str> },
    /// A service received a call, such as `POST /charges`. `has_worked` is false if it did not execute the call.
    Called { caller: NodeName, request: Arc<str>, has_worked: bool },
    /// A real program did something that is not simulated, so the run may not be reproducible. `how` completes a
    /// sentence whose subject is the program: `passes a connection on to the real server at db:5432`.
    Escaped { how: Arc<str> },
    /// `initTransactions()` returned.
    TransactionsInitialised { transactional_id: Arc<str>, outcome: Outcome },
    /// The program called `beginTransaction()`. The process's calls until the next such event belong to this
    /// transaction.
    TransactionBegun,
    /// `sendOffsetsToTransaction()` returned.
    OffsetsSent { offsets: Vec<PartitionOffset>, outcome: Outcome },
    /// The program called `commitTransaction()` or `abortTransaction()`.
    TransactionEnding { result: TransactionResult },
    /// `commitTransaction()` or `abortTransaction()` returned.
    TransactionEnded { result: TransactionResult, outcome: Outcome },
    /// One of a group's effects was observed for a record that a real program had received.
    ///
    /// `effect` indexes [`GroupSetup::effects`](crate::GroupSetup::effects). If the effect is a record in a topic,
    /// `output` identifies that record, and the effect counts once for each committed copy of it in the log.
    Observed { effect: usize, of: Delivery, output: Option<RecordId> },
    /// A real program sent `copy` to a topic that it consumes itself, such as a retry topic. It is the same piece of work
    /// as the record `of`.
    Forwarded { of: Delivery, copy: RecordId },
    /// Something about a real program cannot be inferred reliably. `reason` says what, and ends with the remedy.
    Uncertain { about: Uncertainty, reason: Arc<str> },
    /// A real program sent a new record with the topic and content of `previous`, the last such record of its machine.
    ///
    /// `is_other_sender` is true if the two are from different processes, producers or transactions. The record may then
    /// be a resend, which the traffic does not show.
    SentEqual { record: RecordId, previous: RecordId, is_other_sender: bool },
    /// A real program was sent SIGTERM, and has this many milliseconds to exit.
    Terminating { grace_period_ms: u64 },
    /// It was still running after those, and is sent SIGKILL.
    GracePeriodExpired { grace_period_ms: u64 },
    /// A real program made a system call that is not simulated, so the call failed. The run is still reproducible.
    Unsupported { call: Arc<str> },
    /// No thread of a real program can run again: it is deadlocked or stopped. `how` completes a sentence whose subject is
    /// the program.
    Stuck { how: Arc<str> },
    /// A server accepts connections on its port.
    Listening { port: u16 },
    /// An output for the record is not what it owes: `state is failed instead of paid`. Its cause is the `Output`.
    Differed { of: Delivery, how: Arc<str> },
    /// After a fault, an alternative output took the place of the record's usual ones.
    Diverted { of: Delivery, to: Arc<str> },
    /// The latest such effect that was observed for the record no longer exists. Its cause is the `Output` that removed it.
    Retracted { effect: usize, of: Delivery },
    /// A caller sent its request with this number, such as `POST /orders`. Attempts count from 1.
    Requested { request: u64, attempt: u32, line: Arc<str> },
    /// An attempt ended with this HTTP status, or for this reason without one.
    Responded { request: u64, status: Result<u16, Arc<str>> },
    /// The program of the machine `by` had an effect for a request. The event is the caller's, and `hop` indexes its
    /// entry in [`Setup::callers`](crate::Setup::callers). `output` is as in `Observed`.
    Reached { request: u64, hop: usize, by: NodeName, output: Option<RecordId> },
    /// The latest such effect no longer exists. Its cause is an `Output`, and `is_lost` is true if its store lost it.
    Withdrawn { request: u64, hop: usize, is_lost: bool },
    /// The record that the program is about to send was encoded with a schema. `content` is the beginning of its value as
    /// JSON, after its key if that has a schema.
    Serialised { record: RecordId, content: Arc<str> },
    /// The program of the machine `by` declared for the first time that it has accepted the item with this id. The event is
    /// the input's, and its items count as requests, in the order of their declarations.
    Accepted { request: u64, id: Arc<str>, by: NodeName },
    /// A real program was given something to work on.
    Input(Arc<Input>),
    /// A real program wrote something.
    Output(Arc<Output>),
    /// No work is owed for the record: it is about to be sent with this irregularity or, without one, a service has rejected
    /// its request for good.
    Waived { record: RecordId, with: Option<retrial_plan::Irregularity> },
    /// A real program has not worked for `run.idle-timeout`, although it had work and no fault was active. `how` completes a
    /// sentence whose subject is the program.
    Hung { how: Arc<str> },
    /// At the end of the trial, a number or a final value at this output of a group or caller differs from the serial run.
    Deviated { output: Arc<str>, how: Deviation, what: Arc<str> },
    /// A real program wrote a request to a machine that is no broker. `what` is its kind, which is the same for all records,
    /// members and trials: `POST payments/charges`, `INSERT outbox`, `SET seen:*`, or `request` in an unknown protocol.
    PeerRequested { peer: NodeName, what: Arc<str> },
    /// The peer wrote its response, which has not arrived yet. The event is the program's.
    PeerResponded { peer: NodeName, what: Arc<str> },
    /// A verdict depends on something that the contract does not permit yet. Its cause shows that, unless it concerns the
    /// whole trial.
    Asked(Arc<Question>),
    /// A member received a record with which another program has repeated its output `first`. The two are one piece of work,
    /// even if they differ in a masked field. Its cause is the repeated output.
    Repeats { of: Delivery, first: RecordId },
    /// A contract splits the topic of this record. `class` is its key in [`ContractSetup::owed_by_topic`](crate::ContractSetup).
    Classified { record: RecordId, class: Arc<str> },
    /// A service accepts a call without executing it, because an earlier call had its idempotency key.
    CallDeduplicated { caller: NodeName },
    /// A real program has read from one of its own outputs: it has opened a file for reading, or has fetched a topic outside of
    /// any group. This is recorded once for each process.
    ReadBack { output: Arc<str> },
    /// When the trial stopped waiting, a running member had a partition that it had not fetched since this time, in nanoseconds.
    Paused { partition: TopicPartition, since: u64 },
    /// The record is about to be sent with an unusual value. `how` completes a sentence whose subject is the record.
    Unusual { record: RecordId, how: Arc<str> },
    /// A store has executed an update or a deletion of a real program, named as in `PeerRequested`. Those of a kind are recorded
    /// until the first that changes something.
    Updated { what: Arc<str>, has_changed: bool },
}

impl ProgramEvent {
    /// True for a response that accepts a caller's request, and for the declaration of an input's item.
    pub fn accepts(&self) -> bool {
        matches!(
            self,
            ProgramEvent::Responded { status: Ok(200..300), .. } | ProgramEvent::Accepted { .. }
        )
    }

    /// Returns the partition that the event concerns, if any.
    pub fn partition(&self) -> Option<&TopicPartition> {
        match self {
            ProgramEvent::SendEnded { partition, .. } => partition.as_ref(),
            ProgramEvent::Processing { partition, .. }
            | ProgramEvent::Processed { partition, .. }
            | ProgramEvent::ProcessingFailed { partition, .. }
            | ProgramEvent::Effect { partition, .. }
            | ProgramEvent::HandedOff { partition, .. } => Some(partition),
            ProgramEvent::Observed { of, .. }
            | ProgramEvent::Forwarded { of, .. }
            | ProgramEvent::Retracted { of, .. } => Some(&of.partition),
            _ => None,
        }
    }
}
