//! Decides whether a record in a Produce request is a new send, a client retry, or a resend by the application.
//!
//! 1. The same producer id, epoch, sequence number and content is a retry.
//! 2. The same topic and content (key, value, headers) as a failed or slow send is the same record. Clients may
//!    re-encode it, in another batch or for another partition. So is a record with the content and the timestamp of a
//!    slow or retried send that was acknowledged: a client may discard the response and retry its batch unchanged.
//!    Unless the send has failed, one with another partition or sequence number is a resend, which has its own outcome.
//! 3. Anything else is a new send, even if it reuses a sequence number.
//!
//! Rule 2 is a guess if the program also sends that content repeatedly on purpose, or if the send has no sequence
//! number and has not failed. Then both keep their own outcome. Each guess is reported as uncertain.
//!
//! These rules compare sends within one process and one [`Scope`]. If the scenario declares a program's records
//! `unique`, equal content on one topic is always the same record, from whichever process, producer or transaction of
//! the machine. Otherwise it is a new record, and a `SentEqual` event says whether it has another [`Sender`].

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use retrial_history::{Failure, NodeName, RecordId};
use retrial_types::{Timestamp, TopicName, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::identity::Content;

/// A client or an application may time out on a send that has no response after this time.
const SLOW: Duration = Duration::from_secs(1);

/// No client delays a retry this long while it sends later records to the same partition.
const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// The producer id, the epoch and the sequence number of a record.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Sequenced {
    pub session: (i64, i16),
    pub sequence: i32,
}

/// A record in a produce request.
#[derive(Clone)]
pub(crate) struct Outgoing {
    /// The index of its producer.
    pub producer: usize,
    pub partition: TopicPartition,
    pub content: Content,
    pub timestamp: Timestamp,
    pub sequenced: Option<Sequenced>,
    /// True if its client is known to retry batches unchanged. Other clients may reassign the timestamps, order and
    /// partitions of their records.
    pub keeps_batches: bool,
}

/// Sends with equal content are compared only within one scope.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Scope {
    /// The client id. A producer may get a new producer id and new connections between two attempts.
    Client(Arc<str>),
    Transaction(u64),
}

/// Where a record came from. When any of this changes, a program may start over without a visible failure.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Sender {
    pub process: u64,
    pub scope: Scope,
    /// The index of its producer.
    pub producer: usize,
    pub producer_id: Option<i64>,
}

/// One call of the application's `send()`.
pub(crate) struct Attempt {
    pub id: RecordId,
    /// The producer that was called. The id names the one that first sent the record, which may be another.
    pub node: NodeName,
    /// Its last transmission.
    pub last: Outgoing,
    pub transmissions: u32,
    /// Why its last transmission failed.
    pub failed: Option<Failure>,
    /// True while a request that contains it awaits a response.
    is_in_flight: bool,
    /// When it was first sent.
    began: Duration,
    /// When it was last sent or failed.
    touched: Duration,
    status: Status,
    /// The index of the sends with its content.
    equals: usize,
    /// True if the application has sent the record again.
    is_resent: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Open,
    Acknowledged { after: Duration },
    Abandoned,
}

/// The sends that have the same content.
#[derive(Default)]
struct Equals {
    last: Option<usize>,
    /// Those that have failed and were not sent again since.
    failed: BTreeSet<usize>,
    /// True if the program has sent the content again although nothing had gone wrong.
    is_repeated: bool,
    /// True if the content may have been sent again because something had gone wrong.
    is_suspect: bool,
}

/// How a record relates to an earlier send, which is given by its index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Relation {
    New,
    Retry(usize),
    Resend(usize),
}

/// All sends of a process.
#[derive(Default)]
pub(crate) struct Sends {
    pub all: Vec<Attempt>,
    open: BTreeSet<usize>,
    by_number: HashMap<(TopicPartition, Sequenced, Content), usize>,
    by_content: HashMap<(Scope, TopicName, Content), usize>,
    equals: Vec<Equals>,
    /// True if the program never sends two different records with equal content.
    pub are_unique: bool,
}

impl Outgoing {
    /// True if the other has another partition, or another sequence number of the same session.
    fn has_other_place(&self, other: &Outgoing) -> bool {
        self.partition != other.partition
            || (self.session() == other.session() && self.sequenced != other.sequenced)
    }

    fn session(&self) -> Option<(i64, i16)> {
        self.sequenced.map(|sequenced| sequenced.session)
    }
}

impl Attempt {
    /// True if the client or the application may have timed out on this send.
    fn is_slow(&self, now: Duration) -> bool {
        match self.status {
            Status::Acknowledged { after } => after >= SLOW,
            _ => now - self.began >= SLOW,
        }
    }

    /// True if `next` is this send in a batch whose acknowledgement the client has discarded.
    fn is_retried_after_ack(&self, next: &Outgoing, now: Duration) -> bool {
        matches!(self.status, Status::Acknowledged { .. })
            && (self.transmissions > 1 || self.is_slow(now))
            && now - self.began >= SLOW
            && next.keeps_batches
            && next.sequenced.is_none()
            && next.timestamp == self.last.timestamp
    }

    /// True if this send may have been buffered in the client for a long time before the application sent `next`.
    fn was_buffered(&self, next: &Outgoing) -> bool {
        let apart = u64::try_from(next.timestamp.0.saturating_sub(self.last.timestamp.0));
        self.status == Status::Open && apart.is_ok_and(|it| Duration::from_millis(it) >= SLOW)
    }

    /// True if the client can no longer be retrying this send, because it has moved on to a later one.
    fn is_superseded_by(&self, later: &Outgoing, now: Duration) -> bool {
        match self.last.sequenced.zip(later.sequenced).filter(|_| later.keeps_batches) {
            Some((own, later)) => own.session != later.session || own.sequence >= later.sequence,
            None => !self.is_in_flight && now - self.touched >= MAX_BACKOFF,
        }
    }
}

impl Sends {
    /// Returns the send with this sequence number and content.
    pub(crate) fn sequenced(&self, record: &Outgoing) -> Option<usize> {
        let key = (record.partition.clone(), record.sequenced?, record.content);
        self.by_number.get(&key).copied().filter(|it| self.all[*it].status != Status::Abandoned)
    }

    /// Compares a record with the sends of equal content. Also returns true if the result is a guess.
    ///
    /// Timestamps decide only between a client retry and a resend by the application.
    pub(crate) fn compare(
        &mut self,
        scope: &Scope,
        record: &Outgoing,
        now: Duration,
    ) -> (Relation, bool) {
        let equals = self.equals_of(scope.clone(), record);
        let equals = &mut self.equals[equals];
        let all = &mut self.all;
        let only = equals.last.filter(|_| !equals.is_repeated);
        let slow = only.filter(|it| all[*it].is_slow(now));
        let failed = equals.failed.pop_first();
        let earlier = failed
            .or(slow.filter(|it| all[*it].status == Status::Open))
            .or(only.filter(|it| self.are_unique || all[*it].is_retried_after_ack(record, now)));
        let was_buffered = only.is_some_and(|it| all[it].was_buffered(record));
        equals.is_suspect |=
            failed.or(slow).is_some() || (was_buffered && matches!(scope, Scope::Client(_)));
        equals.is_repeated |= earlier.is_none() && equals.last.is_some();
        // Nothing on the wire says whether the client has given up on that request, or has discarded its response.
        let may_be_other =
            !self.are_unique && failed.is_none() && record.sequenced.is_none() && earlier.is_some();
        let relation = earlier.map_or(Relation::New, |index| {
            let Attempt { last, status, began, .. } = &all[index];
            let is_other_call = last.timestamp != record.timestamp
                && (record.keeps_batches || last.session() != record.session());
            // Nothing has happened yet that would make a client retry.
            let is_too_soon = failed.is_none() && now - *began < SLOW;
            // The broker may acknowledge both in different places, and must then keep both. A send has only one outcome.
            let is_beside = may_be_other || (failed.is_none() && last.has_other_place(record));
            if is_other_call || is_too_soon || is_beside || *status == Status::Abandoned {
                Relation::Resend(index)
            } else {
                Relation::Retry(index)
            }
        });
        if let Relation::Resend(index) = relation {
            all[index].is_resent = true;
        }
        (relation, may_be_other || (equals.is_suspect && equals.is_repeated))
    }

    fn equals_of(&mut self, scope: Scope, record: &Outgoing) -> usize {
        let key = (scope, record.partition.topic.clone(), record.content);
        *self.by_content.entry(key).or_insert_with(|| {
            self.equals.push(Equals::default());
            self.equals.len() - 1
        })
    }

    /// Adds a send, and returns its index.
    pub(crate) fn add(
        &mut self,
        id: RecordId,
        node: NodeName,
        scope: Scope,
        last: Outgoing,
        now: Duration,
    ) -> usize {
        let index = self.all.len();
        let equals = self.equals_of(scope, &last);
        self.equals[equals].last = Some(index);
        self.open.insert(index);
        self.all.push(Attempt {
            id,
            node,
            last,
            transmissions: 0,
            failed: None,
            is_in_flight: false,
            began: now,
            touched: now,
            status: Status::Open,
            equals,
            is_resent: false,
        });
        index
    }

    pub(crate) fn mark_transmitted(&mut self, index: usize, record: Outgoing, now: Duration) {
        if let Some(sequenced) = record.sequenced {
            self.by_number.insert((record.partition.clone(), sequenced, record.content), index);
        }
        let attempt = &mut self.all[index];
        attempt.last = record;
        attempt.transmissions += 1;
        attempt.failed = None;
        attempt.is_in_flight = true;
        self.equals[attempt.equals].failed.remove(&index);
        attempt.touched = now;
    }

    /// Records that the send's last transmission failed. The client may still retry.
    pub(crate) fn mark_failed(&mut self, index: usize, error: Failure, now: Duration) {
        let attempt = &mut self.all[index];
        attempt.failed = Some(error);
        attempt.is_in_flight = false;
        attempt.touched = now;
        if !attempt.is_resent && !matches!(attempt.status, Status::Acknowledged { .. }) {
            self.equals[attempt.equals].failed.insert(index);
        }
    }

    /// Ends a send with success. Returns false if it had ended before.
    pub(crate) fn mark_acknowledged(&mut self, index: usize, now: Duration) -> bool {
        let attempt = &mut self.all[index];
        if !self.open.remove(&index) {
            return false;
        }
        attempt.status = Status::Acknowledged { after: now - attempt.began };
        self.equals[attempt.equals].failed.remove(&index);
        true
    }

    /// Ends a send without success. Returns false if it had ended before.
    pub(crate) fn abandon(&mut self, index: usize) -> bool {
        let was_open = self.open.remove(&index);
        let attempt = &mut self.all[index];
        if was_open {
            attempt.status = Status::Abandoned;
            if !attempt.is_resent {
                self.equals[attempt.equals].failed.insert(index);
            }
        }
        was_open
    }

    pub(crate) fn open(&self) -> impl Iterator<Item = (usize, &Attempt)> {
        self.open.iter().map(|index| (*index, &self.all[*index]))
    }

    /// Returns the open sends that the client must have abandoned, given that this later one was acknowledged.
    pub(crate) fn superseded_by(&self, index: usize, now: Duration) -> Vec<usize> {
        let later = &self.all[index].last;
        let earlier = self.open.range(..index).copied().filter(|it| {
            let attempt = &self.all[*it];
            attempt.last.producer == later.producer
                && attempt.last.partition == later.partition
                && attempt.is_superseded_by(later, now)
        });
        earlier.collect()
    }
}
