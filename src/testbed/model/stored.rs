//! Every record that a log has ever stored, and what became of it.
//!
//! The final logs show only what is left. Verdicts rest on this table instead, so that no deletion, compaction or
//! truncation hides what happened before it.

use std::{cell::OnceCell, ops::Range};

use retrial_history::{EventId, RecordId, TransactionOutcome};
use retrial_plan::Exemption;
use retrial_types::{Offset, SortedMap, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use crate::records::Acked;

/// What became of a record. Only its first removal from the leader's log counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    /// It is in the final log, and was never deleted.
    Present,
    /// Nothing removed it, but its log was not read back, or was read before it arrived.
    Unread,
    /// Retention or an operator deleted it, or its topic, at this event.
    Deleted(EventId),
    /// Compaction removed it, as Kafka permits.
    Compacted(Compaction),
    /// The leader's log went on without it from this event: an election, a recovery, a wipe, or its own append by a
    /// deposed leader.
    Truncated(EventId),
    /// The log kept its offset, but could not return it from this event on: it was corrupted, or wrongly compacted.
    Destroyed(EventId),
}

impl Fate {
    /// Returns the event at which Kafka lost the record, if it did.
    pub fn loss(self) -> Option<EventId> {
        match self {
            Fate::Truncated(event) | Fate::Destroyed(event) => Some(event),
            _ => None,
        }
    }

    /// Returns the event at which the record left the log, for any reason.
    pub fn removal(self) -> Option<EventId> {
        match self {
            Fate::Deleted(event) | Fate::Compacted(Compaction { event, .. }) => Some(event),
            _ => self.loss(),
        }
    }
}

/// A cleaning that removed a record from a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Compaction {
    /// The `Cleaned` event, or the recovery that completed the cleaning.
    pub event: EventId,
    /// Why Kafka permits it: the record was superseded, an expired tombstone, or aborted.
    pub reason: Exemption,
}

/// One version of a partition's log. A truncation ends a version, and the next shares the records before the cut.
/// Records have an order, or duplicate each other, only within a branch.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Branch {
    /// What was never truncated, in the topic that followed this many deletions of its name.
    Main(usize),
    /// The log of a leader just after this append, which was truncated later.
    Truncated(EventId),
}

/// One copy of a record in a log.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct StoredRecord<'a> {
    pub id: &'a RecordId,
    pub key: Option<&'a str>,
    pub partition: &'a TopicPartition,
    pub offset: Offset,
    /// Its append. If the history lacks that, the first event that shows the record.
    pub since: EventId,
    /// How often a topic of this name had been deleted before its own was created.
    pub generation: usize,
    pub fate: Fate,
    /// The first cleaning that removed it from any replica. Replicas compact independently, so it may still be present.
    pub compaction: Option<Compaction>,
    /// How its transaction ended in this log; `None` if it is not transactional.
    pub outcome: Option<TransactionOutcome>,
    /// The last earlier append at its offset, which a truncation had removed.
    pub replaces: Option<EventId>,
    /// True if `since` is its append.
    pub(crate) has_append: bool,
    pub is_tombstone: bool,
    /// Its timestamp, in milliseconds since the start of the trial. It is known if its log has ever removed a record.
    pub(crate) created_ms: Option<i64>,
    /// True if it is not on the main branch.
    pub(crate) is_truncated: bool,
    pub(crate) truncated_branches: Vec<EventId>,
}

impl<'a> StoredRecord<'a> {
    /// Returns its partition and offset.
    pub fn place(&self) -> (&'a TopicPartition, Offset) {
        (self.partition, self.offset)
    }

    /// True if consumers with `read_committed` could receive it while it was in the log.
    pub fn is_visible(&self) -> bool {
        matches!(self.outcome, None | Some(TransactionOutcome::Committed))
    }

    /// True if Kafka lost it.
    pub fn is_lost(&self) -> bool {
        self.fate.loss().is_some()
    }

    /// Returns the versions of the log that contain it.
    pub fn branches(&self) -> impl Iterator<Item = Branch> + Clone {
        let main = (!self.is_truncated).then_some(Branch::Main(self.generation));
        main.into_iter().chain(self.truncated_branches.iter().copied().map(Branch::Truncated))
    }

    /// True if one version of the log contained both.
    pub fn shares_branch(&self, other: &StoredRecord<'_>) -> bool {
        self.branches().any(|branch| other.branches().any(|theirs| theirs == branch))
    }

    /// True if neither record was appended in place of the other, after a truncation or in a recreated topic.
    pub fn coexisted(&self, other: &StoredRecord<'_>) -> bool {
        if self.partition == other.partition {
            return self.shares_branch(other);
        }
        let mut losses = [self.fate, other.fate].into_iter().filter_map(Fate::loss);
        self.generation == other.generation && losses.all(|loss| loss > self.since.max(other.since))
    }
}

/// The records of one lifetime of a partition.
#[derive(Debug)]
pub struct StoredLog<'a> {
    /// The creation of the partition.
    pub created: EventId,
    /// In offset order. Truncated records share their offsets with others.
    pub records: Vec<StoredRecord<'a>>,
}

impl<'a> StoredLog<'a> {
    pub(crate) fn indices(&self, from: Offset, to: Offset) -> Range<usize> {
        let first = self.records.partition_point(|record| record.offset < from);
        let count = self.records[first..].iter().take_while(|record| record.offset < to).count();
        first..first + count
    }

    /// Returns the records with offsets in `from..to`.
    pub fn between(&self, from: Offset, to: Offset) -> &[StoredRecord<'a>] {
        &self.records[self.indices(from, to)]
    }
}

/// The partition, lifetime and index of a record in the table.
type Slot = (TopicPartition, usize, usize);

/// All records that logs have stored. Each acknowledgement with an offset and each delivery has one.
#[derive(Debug, Default)]
pub struct StoredRecords<'a> {
    pub(crate) logs: SortedMap<&'a TopicPartition, Vec<StoredLog<'a>>>,
    /// Few checks need it, so it is filled on first use. A borrow in the cell would make the model invariant in `'a`.
    by_id: OnceCell<HashMap<RecordId, Vec<Slot>>>,
}

impl<'a> StoredRecords<'a> {
    /// Returns them by partition, lifetime and offset.
    pub fn all(&self) -> impl Iterator<Item = &StoredRecord<'a>> {
        self.logs.values().flatten().flat_map(|log| &log.records)
    }

    /// Returns each lifetime of the partition, in order.
    pub fn logs(&self, partition: &TopicPartition) -> &[StoredLog<'a>] {
        self.logs.get(partition).map_or(&[], Vec::as_slice)
    }

    /// Returns the record that a client saw at this place and event. If a retry has put it back at the offset from which it
    /// was truncated, that is the later copy: no client can tell them apart.
    pub fn seen(
        &self,
        (partition, offset): (&TopicPartition, Offset),
        id: &RecordId,
        event: EventId,
    ) -> Option<&StoredRecord<'a>> {
        let logs = self.logs(partition).iter();
        let copies = logs.flat_map(|log| {
            let copies = log.between(offset, offset + 1).iter().filter(|copy| copy.id == id);
            let existed = copies.clone().any(|copy| copy.since <= event);
            copies.map(move |copy| (existed, copy))
        });
        let best = copies.max_by_key(|(existed, copy)| {
            (*existed, copy.generation, !copy.is_lost(), copy.since <= event)
        });
        best.map(|(_, copy)| copy)
    }

    /// Returns the record of an acknowledgement; `None` if that has no offset.
    pub fn of(&self, acked: &Acked<'_>) -> Option<&StoredRecord<'a>> {
        self.seen((acked.partition, acked.offset), acked.record, acked.event)
    }

    /// Returns the number of committed copies of one attempt at a record that Kafka has not lost.
    pub fn surviving_copies(&self, id: &RecordId) -> usize {
        self.surviving(id).count()
    }

    /// Returns those copies.
    pub fn surviving<'s>(
        &'s self,
        id: &RecordId,
    ) -> impl Iterator<Item = &'s StoredRecord<'a>> + use<'s, 'a> {
        self.copies(id).filter(|copy| copy.is_visible() && !copy.is_lost())
    }

    /// Returns all copies of one attempt at a record, including lost ones.
    pub fn copies<'s>(
        &'s self,
        id: &RecordId,
    ) -> impl Iterator<Item = &'s StoredRecord<'a>> + Clone + use<'s, 'a> {
        let by_id = self.by_id.get_or_init(|| {
            let mut by_id: HashMap<_, Vec<_>> = HashMap::default();
            for (lifetime, log) in self.logs.values().flat_map(|logs| logs.iter().enumerate()) {
                for (index, record) in log.records.iter().enumerate() {
                    by_id.entry(record.id.clone()).or_default().push((
                        record.partition.clone(),
                        lifetime,
                        index,
                    ));
                }
            }
            by_id
        });
        let slots = by_id.get(id).into_iter().flatten();
        slots.map(|(partition, lifetime, index)| &self.logs(partition)[*lifetime].records[*index])
    }
}
