//! The ways in which guarantees are violated, as plain data.

#![allow(missing_docs, reason = "the doc comment of each type describes its fields")]

use retrial_history::{Delivery, Event, EventId, Failure, RecordId};
use retrial_model::{Acked, Commit, Entry, Hold, Holding, Join, OffsetWrite, Seen, Transaction};
use retrial_types::{Offset, TopicPartition};

/// The place of a record in a log.
pub type Place<'a> = (&'a TopicPartition, Offset);

/// The evidence that counts as doing a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Measure {
    /// A handler finished it.
    Processing,
    /// It has its effects.
    Effects,
}

impl Measure {
    /// Returns the events that did the record of a ledger's entry.
    pub fn of(self, entry: &Entry) -> &[EventId] {
        match self {
            Measure::Processing => &entry.processed,
            Measure::Effects => &entry.effects,
        }
    }
}

/// The state of an acknowledged record at the end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Survival {
    /// The log has it at the end.
    InLog,
    /// Retention, compaction or an operator deleted it by this event.
    Deleted(EventId),
    /// Kafka lost it, or aborted it although its producer was told that it is committed.
    Lost,
}

/// A record that a group must do.
#[derive(Clone, Copy, Debug)]
pub struct Required<'a> {
    pub acked: &'a Acked<'a>,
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

/// A record at a place of a log at the end.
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
    /// A required record is not done. `effect` is the first of the group's effects that it lacks.
    Unprocessed { record: Required<'a>, measure: Measure, effect: usize }
    /// The record at one place was done by both of these events.
    Repeated { record: Seen<'a>, measure: Measure, done: [EventId; 2] }
    /// One piece of work was done from two places, each by its event.
    CopyRepeated { measure: Measure, copies: [(Seen<'a>, EventId); 2] }
    /// A commit covers these offsets, whose records were not finished.
    CommitAhead { partition: &'a TopicPartition, commit: Commit<'a>, offsets: Vec<Offset> }
    /// A record was first done after a later one, each by its event.
    DoneOutOfOrder { late: (Seen<'a>, EventId), overtaking: (Seen<'a>, EventId) }
    /// A poll returned a record after one that was sent later.
    DeliveredOutOfOrder { poll: &'a Event, late: Logged<'a>, overtaking: Logged<'a> }
    /// A poll returned a record below the position that its consumer had had since an event.
    Rewound { poll: &'a Event, record: &'a Delivery, position: (Offset, EventId) }
    /// A poll returned a record above the position, and left out these readable offsets.
    Skipped { poll: &'a Event, record: &'a Delivery, position: (Offset, EventId), offsets: Vec<Offset> }
    /// The group never received the record, and a member took up this position after it.
    StartedPast { record: Required<'a>, position: &'a Event }
    /// An offset showed one record since an event, and another at a later event.
    OffsetReused { place: Place<'a>, first: (&'a RecordId, EventId), second: (&'a RecordId, EventId) }
    /// A poll returned a record, and a later event showed another one at its offset, or none.
    ReadVanished { read: Logged<'a>, poll: &'a Event, now: (Option<&'a RecordId>, EventId) }
    /// A coordinator accepted offsets from a client that is not a member.
    ForeignCommit { write: &'a OffsetWrite<'a> }
    /// An accepted commit was not in force later: at a member's start, or at the end.
    CommitLost { group: &'a str, commit: Place<'a>, accepted: EventId, found: (Option<Offset>, &'a Event) }
    /// The group has only reached `reached`, and has not finished the readable record at `next`.
    Lagging { next: Place<'a>, reached: Offset }
    /// The group ended in this state.
    Unsettled { state: &'a str, event: EventId }
    /// A decision of a coordinator leaves a partition with two members.
    AssignedTwice { decision: &'a Event, partition: &'a TopicPartition, owners: [&'a str; 2] }
    /// Two members joined one generation with the same partition.
    OwnedTwice { partition: &'a TopicPartition, joins: [Join<'a>; 2] }
    /// A member of a generation revoked a partition only after that generation had given it to `owner`.
    RevokedLate { partition: &'a TopicPartition, assigned: EventId, generation: i32, owner: &'a str, revoked: &'a Event }
    /// A commit succeeded although another member had joined with the partition before it was sent.
    ZombieCommit { partition: &'a TopicPartition, winner: &'a Event, sent: EventId, accepted: &'a Event }
    /// A member revoked a partition that stayed its own, and got it back.
    NeedlessStop { partition: &'a TopicPartition, revoked: &'a Event, next: Holding<'a> }
    /// A static member had another assignment after an undisturbed restart.
    StaticRebalance { before: &'a Event, stop: &'a Event, after: &'a Event }
    /// An acknowledged record is not at its offset at the end.
    LostWrite { acked: &'a Acked<'a> }
    /// An acknowledged record was deleted before its time.
    DeletedEarly { acked: &'a Acked<'a> }
    /// A record is in the logs twice.
    DuplicateAppend { first: Logged<'a>, again: Logged<'a> }
    /// A record stands in its log after one that was sent later.
    AppendedOutOfOrder { late: Logged<'a>, overtaking: Logged<'a> }
    /// An idempotent producer's record is in no log, although a later one was acknowledged before it was given up.
    SequenceGap { missing: &'a RecordId, sent: EventId, given_up: EventId, later: &'a Acked<'a> }
    /// The records of a key are in two partitions.
    KeySplit { key: &'a str, home: Logged<'a>, other: Logged<'a> }
    /// The client gave a record up by this event.
    SendFailed { record: &'a RecordId, event: &'a Event, error: &'a Failure }
    /// The program ended by this event while its client still had the record.
    NeverSent { record: &'a RecordId, sent: EventId, end: &'a Event }
    /// A transaction with these records was aborted, and its program had not asked for that.
    AbortedUnasked { transaction: &'a Transaction<'a>, records: Vec<&'a RecordId> }
    /// The last `initTransactions()` of a producer failed.
    NotStarted { event: &'a Event, error: &'a Failure }
    /// A transaction was committed although its client had given up a record by this event.
    CommittedWithFailure { transaction: &'a Transaction<'a>, failed: EventId }
    /// These acknowledged records of a transaction do not count, although it is committed or others count.
    Torn { transaction: &'a Transaction<'a>, missing: Vec<Place<'a>> }
    /// These records count, although their transaction was not committed.
    AbortedCounts { transaction: &'a Transaction<'a>, counted: Vec<Place<'a>> }
    /// A poll returned a record of a transaction that was not committed then.
    DirtyRead { poll: &'a Event, record: &'a Delivery, transaction: &'a Transaction<'a>, state: Dirty }
    /// A record of a transaction stands after one of a later transaction with the same `transactional.id`.
    TransactionOvertaken { late: (&'a Transaction<'a>, Place<'a>), overtaking: (&'a Transaction<'a>, Offset) }
    /// No marker follows the batch of this producer.
    Hanging { place: Place<'a>, producer: i64 }
    /// The last stable offset is here, before the end of the log.
    StuckStableOffset { place: Place<'a> }
    /// These transactions depend on each other in a cycle: by reads (G1c), or else by writes (G0).
    Cycle { transactions: Vec<&'a Transaction<'a>>, by_reads: bool }
    /// A leader locked a record that was still locked, or more often than the limit allows.
    LockedTwice { place: Place<'a>, earlier: Option<&'a Hold<'a>>, hold: &'a Hold<'a> }
    /// A record was locked again after this event had confirmed its acknowledgement.
    Redelivered { place: Place<'a>, confirmed: &'a Event, hold: &'a Hold<'a> }
}

/// The state of a transaction of which a consumer got a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dirty {
    Aborted,
    /// No marker ever ended it.
    NeverEnded,
    /// Its program had not yet asked to commit it.
    StillOpen,
}
