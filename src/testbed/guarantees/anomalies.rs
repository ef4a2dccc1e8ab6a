//! The ways in which guarantees are violated, as plain data.

#![allow(missing_docs, reason = "the doc comment of each type describes its fields")]

use retrial_history::{Delivery, Deviation, Event, EventId, Failure, RecordId};
use retrial_model::{
    Acked, Commit, Entry, Join, OffsetWrite, Ownership, RecordLock, Request, SeenRecord,
    StoredRecord, Transaction,
};
use retrial_types::{Offset, TopicPartition};

/// The location of a record: its partition and offset.
pub type Place<'a> = (&'a TopicPartition, Offset);

/// What counts as completing a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Measure {
    /// A handler finished it.
    Processing,
    /// Its effects were observed.
    Effects,
}

impl Measure {
    /// Returns the events that completed the entry's record by this measure.
    pub fn of(self, entry: &Entry) -> &[EventId] {
        match self {
            Measure::Processing => &entry.processed,
            Measure::Effects => &entry.effects,
        }
    }
}

/// Whether a group could have read a record that it must process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Survival {
    /// It is in the final log, or was compacted only after the group had come to it.
    Available,
    /// Retention, compaction or an operator deleted it at this event.
    Deleted(EventId),
    /// Kafka lost it, or aborted it although the producer's commit had succeeded.
    Lost,
}

/// A record that a group must process.
#[derive(Clone, Copy, Debug)]
pub struct Required<'a> {
    pub acked: &'a Acked<'a>,
    pub stored: &'a StoredRecord<'a>,
    pub survival: Survival,
}

impl Required<'_> {
    /// Returns the event that deleted the record, if one did.
    pub fn deleted(&self) -> Option<EventId> {
        match self.survival {
            Survival::Deleted(event) => Some(event),
            _ => None,
        }
    }
}

/// A record and the location at which a poll returned it.
#[derive(Clone, Copy, Debug)]
pub struct Logged<'a> {
    pub place: Place<'a>,
    pub id: &'a RecordId,
}

macro_rules! anomalies {
    ($($(#[$doc:meta])* $name:ident { $($field:ident: $type:ty),* })*) => {
        $($(#[$doc])* pub struct $name<'a> { $(pub $field: $type,)* })*

        /// The anomalies of one kind that a check found.
        pub enum Anomalies<'a> {
            $($name(Vec<$name<'a>>),)*
        }

        $(impl<'a> From<Vec<$name<'a>>> for Anomalies<'a> {
            fn from(all: Vec<$name<'a>>) -> Self {
                Anomalies::$name(all)
            }
        })*
    };
}

anomalies! {
    /// A required record was not completed. `effect` is the index of the first effect that is missing.
    /// It is stalled, and not lost, if it waits in the log and the group has not passed it.
    Unprocessed { record: Required<'a>, measure: Measure, effect: usize, is_stalled: bool }
    /// The record at one offset was completed twice, by these two events.
    Repeated { record: SeenRecord<'a>, measure: Measure, done: [EventId; 2] }
    /// A request that was accepted, or that has another of its effects, lacks this one.
    RequestLost { request: &'a Request, hop: usize }
    /// A request has the caller's effect more than once.
    RequestRepeated { request: &'a Request, hop: usize }
    /// The record of a request follows that of a later request with the same key. Each comes with its `Reached` event.
    /// Without a key, both are of one story.
    RequestOvertaken { key: Option<&'a str>, late: (&'a Request, EventId), overtaking: (&'a Request, EventId) }
    /// A number or a final value at an output differs from the serial run.
    Deviated { event: &'a Event, output: &'a str, how: Deviation, what: &'a str }
    /// The output records of one key are in two partitions. Each comes with its event.
    /// Without a key, they are of one story of requests.
    OutputsSplit { key: Option<&'a str>, outputs: [(&'a TopicPartition, EventId); 2] }
    /// One piece of work was completed from two copies. Each copy comes with the event that completed it.
    CopyRepeated { measure: Measure, copies: [(SeenRecord<'a>, EventId); 2] }
    /// A commit covers these records, which were not finished.
    CommitAhead { partition: &'a TopicPartition, commit: Commit<'a>, records: Vec<&'a StoredRecord<'a>> }
    /// A record was first completed after a later record. Each comes with the event that completed it.
    DoneOutOfOrder { late: (SeenRecord<'a>, EventId), overtaking: (SeenRecord<'a>, EventId) }
    /// A poll returned a record after one that was sent later.
    DeliveredOutOfOrder { poll: &'a Event, late: Logged<'a>, overtaking: Logged<'a> }
    /// A poll returned a record below the consumer's position. `position` includes the event that set it.
    Rewound { poll: &'a Event, record: &'a Delivery, position: (Offset, EventId) }
    /// A poll returned a record above the consumer's position, skipping these readable offsets.
    Skipped { poll: &'a Event, record: &'a Delivery, position: (Offset, EventId), offsets: Vec<Offset> }
    /// The group never received the record, and a member set this position past it.
    StartedPast { record: Required<'a>, position: &'a Event }
    /// The group never received the record, and a member was past it after this event, without having started there.
    StayedPast { record: Required<'a>, position: &'a Event }
    /// Two different records were observed at one offset, each at its event.
    OffsetReused { place: Place<'a>, first: (&'a RecordId, EventId), second: (&'a RecordId, EventId) }
    /// A poll returned a record that existed at `since`, and a later event showed another one at its offset, or none.
    ReadVanished { read: Logged<'a>, since: EventId, poll: &'a Event, now: (Option<&'a RecordId>, EventId) }
    /// A coordinator accepted offsets from a client that is not a member.
    ForeignCommit { write: &'a OffsetWrite<'a> }
    /// An accepted commit was later not in effect: when a member started, or at the end of the trial.
    CommitLost { group: &'a str, commit: Place<'a>, accepted: EventId, found: (Option<Offset>, &'a Event) }
    /// The group has only reached `reached`, and has not finished the readable record at `next`.
    Lagging { next: Place<'a>, reached: Offset }
    /// A real program stopped working.
    Hung { event: &'a Event, how: &'a str }
    /// The group ended in this state.
    Unsettled { state: &'a str, event: EventId }
    /// A coordinator assigned one partition to two members.
    AssignedTwice { decision: &'a Event, partition: &'a TopicPartition, owners: [&'a str; 2] }
    /// Two members joined one generation with the same partition.
    OwnedTwice { partition: &'a TopicPartition, joins: [Join<'a>; 2] }
    /// A member of a generation revoked a partition only after that generation had given it to `owner`.
    RevokedLate { partition: &'a TopicPartition, assigned: EventId, generation: i32, owner: &'a str, revoked: &'a Event }
    /// A commit succeeded although another member had joined with the partition before it was sent.
    ZombieCommit { partition: &'a TopicPartition, winner: &'a Event, sent: EventId, accepted: &'a Event }
    /// A member revoked a partition that was still assigned to it, and then got it back.
    NeedlessRevocation { partition: &'a TopicPartition, revoked: &'a Event, next: Ownership<'a> }
    /// A static member had a different assignment after an undisturbed restart.
    StaticRebalance { before: &'a Event, stop: &'a Event, after: &'a Event }
    /// An acknowledged record is not at its offset in the final log.
    LostWrite { acked: &'a Acked<'a> }
    /// An acknowledged record was deleted earlier than retention or a `DeleteRecords` request allows.
    DeletedEarly { acked: &'a Acked<'a>, deletion: EventId }
    /// A record is in the logs twice.
    DuplicateAppend { first: &'a StoredRecord<'a>, again: &'a StoredRecord<'a> }
    /// A record was appended after one that was sent later.
    AppendedOutOfOrder { late: &'a StoredRecord<'a>, overtaking: &'a StoredRecord<'a> }
    /// An idempotent producer's record is in no log, although a later record was acknowledged before its send failed.
    SequenceGap { missing: &'a RecordId, sent: EventId, failed_at: EventId, later: &'a Acked<'a> }
    /// The records of a key are in two partitions.
    KeySplit { key: &'a str, home: &'a StoredRecord<'a>, other: &'a StoredRecord<'a> }
    /// The send failed at this event.
    SendFailed { record: &'a RecordId, event: &'a Event, error: &'a Failure }
    /// The client took the record for written at this event, because of `acks=0`, and no log has had it.
    NeverAppended { record: &'a RecordId, event: &'a Event }
    /// The program ended at this event while the record was still buffered in its client.
    NeverSent { record: &'a RecordId, sent: EventId, end: &'a Event }
    /// A transaction with these records was aborted, although its program had not requested that.
    AbortedUnrequested { transaction: &'a Transaction<'a>, records: Vec<&'a RecordId> }
    /// The last `initTransactions()` of a producer failed.
    NotStarted { event: &'a Event, error: &'a Failure }
    /// A transaction was committed although the send of one of its records had failed, at this event.
    CommittedWithFailure { transaction: &'a Transaction<'a>, failed: EventId }
    /// These acknowledged records are not visible, although their transaction is committed or its other records are
    /// visible.
    Torn { transaction: &'a Transaction<'a>, missing: Vec<Place<'a>> }
    /// These records are visible, although their transaction was not committed.
    AbortedButVisible { transaction: &'a Transaction<'a>, counted: Vec<Place<'a>> }
    /// A poll returned a record of a transaction that was not committed at that time.
    DirtyRead { poll: &'a Event, record: &'a Delivery, transaction: &'a Transaction<'a>, state: DirtyState }
    /// A record of a transaction follows a record of a later transaction with the same `transactional.id`.
    TransactionOvertaken { late: (&'a Transaction<'a>, Place<'a>), overtaking: (&'a Transaction<'a>, Offset) }
    /// No marker follows the batch of this producer.
    Hanging { place: Place<'a>, producer: i64 }
    /// The last stable offset is stuck here, below the log end offset.
    StuckStableOffset { place: Place<'a> }
    /// These transactions depend on each other in a cycle: by reads (G1c), or else by writes (G0).
    Cycle { transactions: Vec<&'a Transaction<'a>>, by_reads: bool }
    /// A leader locked a record that was still locked, or more often than the limit allows.
    LockedTwice { place: Place<'a>, earlier: Option<&'a RecordLock<'a>>, hold: &'a RecordLock<'a> }
    /// A record was locked again after this event had confirmed its acknowledgement.
    Redelivered { place: Place<'a>, confirmed: &'a Event, hold: &'a RecordLock<'a> }
}

/// The state of the transaction in a dirty read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DirtyState {
    Aborted,
    /// No marker ever ended it.
    NeverEnded,
    /// Its program had not yet requested the commit.
    StillOpen,
}
