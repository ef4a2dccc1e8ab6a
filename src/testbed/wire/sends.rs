//! Decides whether a record in a produce request is a new send, a retry, or the application's own resend.
//!
//! 1. The same producer id, epoch, sequence number and content is a retry.
//! 2. The same topic and content (key, value, headers) as a send that has failed, or has long waited for its response, is
//!    that record again. Clients may encode it again, in another batch or for another partition.
//! 3. Anything else is a new send, also under a sequence number that was used before.
//!
//! Rule 2 is a guess if the program also sends that content on purpose more than once. The wire then says so.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use retrial_history::{Failure, RecordId};
use retrial_types::{Timestamp, TopicName, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::identity::Content;

/// A client or an application may time out on a send that has no response after this time.
const SLOW: Duration = Duration::from_secs(1);

/// No client waits this long with a retry while it sends later records to the same partition.
const LONGEST_BACKOFF: Duration = Duration::from_secs(60);

/// The producer id, the epoch and the sequence number of a record.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Numbered {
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
    pub numbered: Option<Numbered>,
    /// True if its client is known to retry a batch as it is. Others may set the timestamps, the order and the partitions
    /// of its records again.
    pub keeps_batches: bool,
}

/// Sends with equal content are compared only within one scope.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Scope {
    /// The client id. A producer may get a new producer id and new connections between two tries.
    Client(Arc<str>),
    Transaction(u64),
}

/// One call of the application's `send()`.
pub(crate) struct Attempt {
    pub id: RecordId,
    /// Its last transmission.
    pub last: Outgoing,
    pub transmissions: u32,
    /// Why its last transmission failed.
    pub failed: Option<Failure>,
    /// True while a request with it waits for a response.
    is_in_flight: bool,
    /// When it was first sent.
    began: Duration,
    /// When it was last sent or failed.
    touched: Duration,
    status: Status,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Open,
    Acknowledged { after: Duration },
    GivenUp,
}

/// The sends with one content.
#[derive(Default)]
struct Equals {
    last: Option<usize>,
    /// Those that are not acknowledged and not sent again by the application, oldest first.
    unacknowledged: Vec<usize>,
    /// True if the program has sent the content again although nothing had gone wrong.
    is_repeated: bool,
    /// True if the content may have been sent again because something had gone wrong.
    is_suspect: bool,
}

/// The relation of a record to the earlier sends, which it names by their index.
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
    by_number: HashMap<(TopicPartition, Numbered, Content), usize>,
    by_content: HashMap<(Scope, TopicName, Content), Equals>,
}

impl Outgoing {
    fn session(&self) -> Option<(i64, i16)> {
        self.numbered.map(|numbered| numbered.session)
    }
}

impl Attempt {
    /// Returns how long the application had waited for this send, at most, when it sent `next`.
    fn waited(&self, next: &Outgoing, now: Duration) -> Duration {
        if let Status::Acknowledged { after } = self.status {
            return after;
        }
        // Both may have been in the client's buffer for a long time.
        let apart = next.timestamp.0.saturating_sub(self.last.timestamp.0);
        Duration::from_millis(u64::try_from(apart).unwrap_or(0)).max(now - self.began)
    }

    /// True if the client cannot be trying this send any more, because it has moved on to a later one.
    fn is_passed_by(&self, later: &Outgoing, now: Duration) -> bool {
        match self.last.numbered.zip(later.numbered).filter(|_| later.keeps_batches) {
            Some((own, later)) => own.session != later.session || own.sequence >= later.sequence,
            None => !self.is_in_flight && now - self.touched >= LONGEST_BACKOFF,
        }
    }
}

impl Sends {
    /// Returns the send that has had this sequence number and content.
    pub(crate) fn numbered(&self, record: &Outgoing) -> Option<usize> {
        let key = (record.partition.clone(), record.numbered?, record.content);
        self.by_number.get(&key).copied().filter(|it| self.all[*it].status != Status::GivenUp)
    }

    /// Compares a record with the sends of equal content. Also returns true if the result is a guess.
    ///
    /// Timestamps decide only whether it was the client or the application that has sent a record again.
    pub(crate) fn compare(
        &mut self,
        scope: &Scope,
        record: &Outgoing,
        now: Duration,
    ) -> (Relation, bool) {
        let key = (scope.clone(), record.partition.topic.clone(), record.content);
        let equals = self.by_content.entry(key).or_default();
        let all = &self.all;
        let failed = equals.unacknowledged.iter().copied().find(|it| !all[*it].is_in_flight);
        let slow =
            equals.last.filter(|it| !equals.is_repeated && all[*it].waited(record, now) >= SLOW);
        let earlier = failed.or(slow.filter(|it| all[*it].status == Status::Open));
        equals.is_suspect |= failed.or(slow).is_some();
        equals.is_repeated |= earlier.is_none() && equals.last.is_some();
        let relation = earlier.map_or(Relation::New, |index| {
            let Attempt { last, status, .. } = &all[index];
            let is_other_call = last.timestamp != record.timestamp
                && (record.keeps_batches || last.session() != record.session());
            if is_other_call || *status == Status::GivenUp {
                Relation::Resend(index)
            } else {
                Relation::Retry(index)
            }
        });
        equals.unacknowledged.retain(|it| relation != Relation::Resend(*it));
        (relation, equals.is_suspect && equals.is_repeated)
    }

    /// Adds a send, and returns its index.
    pub(crate) fn add(
        &mut self,
        id: RecordId,
        scope: Scope,
        last: Outgoing,
        now: Duration,
    ) -> usize {
        let index = self.all.len();
        let key = (scope, last.partition.topic.clone(), last.content);
        let equals = self.by_content.entry(key).or_default();
        equals.last = Some(index);
        equals.unacknowledged.push(index);
        self.open.insert(index);
        self.all.push(Attempt {
            id,
            last,
            transmissions: 0,
            failed: None,
            is_in_flight: false,
            began: now,
            touched: now,
            status: Status::Open,
        });
        index
    }

    pub(crate) fn transmitted(&mut self, index: usize, record: Outgoing, now: Duration) {
        if let Some(numbered) = record.numbered {
            self.by_number.insert((record.partition.clone(), numbered, record.content), index);
        }
        let attempt = &mut self.all[index];
        attempt.last = record;
        attempt.transmissions += 1;
        attempt.failed = None;
        attempt.is_in_flight = true;
        attempt.touched = now;
    }

    /// Notes that the send's last transmission has failed. The client decides whether it tries again.
    pub(crate) fn failed(&mut self, index: usize, error: Failure, now: Duration) {
        let attempt = &mut self.all[index];
        attempt.failed = Some(error);
        attempt.is_in_flight = false;
        attempt.touched = now;
    }

    /// Ends a send with success. Returns false if it had ended before.
    pub(crate) fn acknowledged(&mut self, index: usize, scope: &Scope, now: Duration) -> bool {
        let attempt = &mut self.all[index];
        if !self.open.remove(&index) {
            return false;
        }
        attempt.status = Status::Acknowledged { after: now - attempt.began };
        let key = (scope.clone(), attempt.last.partition.topic.clone(), attempt.last.content);
        if let Some(equals) = self.by_content.get_mut(&key) {
            equals.unacknowledged.retain(|it| *it != index);
        }
        true
    }

    /// Ends a send without success. Returns false if it had ended before.
    pub(crate) fn give_up(&mut self, index: usize) -> bool {
        let was_open = self.open.remove(&index);
        if was_open {
            self.all[index].status = Status::GivenUp;
            self.all[index].is_in_flight = false;
        }
        was_open
    }

    pub(crate) fn open(&self) -> impl Iterator<Item = (usize, &Attempt)> {
        self.open.iter().map(|index| (*index, &self.all[*index]))
    }

    /// Returns the open sends that the client must have given up, since this later one is acknowledged.
    pub(crate) fn passed_by(&self, index: usize, now: Duration) -> Vec<usize> {
        let later = &self.all[index].last;
        let earlier = self.open.range(..index).copied().filter(|it| {
            let attempt = &self.all[*it];
            attempt.last.producer == later.producer
                && attempt.last.partition == later.partition
                && attempt.is_passed_by(later, now)
        });
        earlier.collect()
    }
}
