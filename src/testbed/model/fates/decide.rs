//! Decides what became of each record of one lifetime of a partition.
//!
//! A deletion or a cleaning accounts for a record only if the leader still held that record then. A record that is not in
//! the final log, and for which none accounts, is lost. No setting takes the place of such an event.

use std::{cmp::Reverse, time::Duration};

use retrial_history::{Cleaning, EventId, LogChange, TransactionOutcome, TransactionResult};
use retrial_plan::Exemption;
use retrial_types::TopicPartition;
use rustc_hash::FxHashMap as HashMap;

use super::replicas::Replicas;
use crate::stored::{Compaction, Fate, StoredLog, StoredRecord};
use crate::transactions::{Append, ReportedOutcome};
use crate::{model::Model, timelines::END};

/// Sets the outcome, the compaction, the fate and the branches of each record. Those of the final log are `Present` already.
pub(super) fn decide<'a>(
    model: &Model<'a>,
    partition: &TopicPartition,
    replicas: &Replicas<'_, 'a>,
    log: &mut StoredLog<'a>,
) {
    let cleanings = model.log_histories.get(partition).map_or(&[][..], |(_, all)| all).iter();
    let cleanings = cleanings.filter(|cleaning| {
        model.partitions.of_replica(partition, cleaning.event).created() == log.created
            // In any other topic, a gap after a recovery is a loss.
            && (model.is_compacted(partition) || !is_recovery(model, cleaning.event))
    });
    let cleanings = cleanings.collect();
    let past = Past { model, replicas, cleanings, turning_points: replicas.turning_points() };
    // From the end, so that the later records of each key are known.
    let mut later: HashMap<&str, Vec<usize>> = HashMap::default();
    for index in (0..log.records.len()).rev() {
        log.records[index].outcome = past.outcome(log, &log.records[index]);
        let record = &log.records[index];
        let key = record.key.filter(|_| !past.cleanings.is_empty());
        let of_key = key.and_then(|key| later.get(key)).map_or(&[][..], Vec::as_slice);
        let compaction = past.compaction(log, record, of_key);
        let fate = past.fate(log, record, compaction);
        if let Some(key) = key.filter(|_| record.is_visible()) {
            later.entry(key).or_default().push(index);
        }
        (log.records[index].compaction, log.records[index].fate) = (compaction, fate);
    }
    past.add_branches(log);
}

fn is_recovery(model: &Model<'_>, event: EventId) -> bool {
    matches!(model.history.event(event).kind.log(), Some((_, LogChange::Recovered { .. })))
}

/// What happened to the replicas of the partition.
struct Past<'m, 'a> {
    model: &'m Model<'a>,
    replicas: &'m Replicas<'m, 'a>,
    cleanings: Vec<&'a Cleaning>,
    turning_points: Vec<EventId>,
}

impl Past<'_, '_> {
    fn fate(
        &self,
        log: &StoredLog<'_>,
        record: &StoredRecord<'_>,
        compaction: Option<Compaction>,
    ) -> Fate {
        // A power loss or an election may bring a deleted record back. Clients have missed it all the same, and the fate must not
        // depend on whether it is deleted once more.
        if record.fate == Fate::Present {
            let deletion =
                self.model.partitions.have_deletions().then(|| self.deletion(log, record));
            let deletion = deletion.flatten().filter(|(at, made)| {
                self.model.sent(record.id) < Some(*made) && *at < self.model.read_back
            });
            return deletion.map_or(Fate::Present, |(_, event)| Fate::Deleted(event));
        }
        // A broker may serve a topic until it learns of the deletion.
        if let Some(deleted) = self.replicas.timeline.deleted_before(record.since) {
            return Fate::Deleted(deleted);
        }
        let deletion = self.deletion(log, record).map(|(at, event)| (at, Fate::Deleted(event)));
        let permitted = compaction.map(|cleaning| (cleaning.event, Fate::Compacted(cleaning)));
        let by_leader = self.cleanings_of(log, record).find(|&cleaning| {
            let node = &self.model.history.event(cleaning).node;
            self.replicas.timeline.leader_at(cleaning) == Some(node)
                && !is_recovery(self.model, cleaning)
        });
        // Of two at one event, the first counts.
        let removals = [deletion, permitted, by_leader.map(|at| (at, Fate::Destroyed(at)))];
        match removals.into_iter().flatten().min_by_key(|(at, _)| *at) {
            Some((at, fate)) => self.damage(record, at).map_or(fate, Fate::Destroyed),
            None => self.fate_without_removal(log, record),
        }
    }

    fn fate_without_removal(&self, log: &StoredLog<'_>, record: &StoredRecord<'_>) -> Fate {
        let model = self.model;
        let deleted = self.replicas.timeline.deleted_before(END);
        let read = model.logs.get(record.partition).filter(|_| deleted.is_none());
        let known = model.ack_of(record.id).map_or(record.since, |acked| acked.event);
        if read.is_some_and(|read| record.offset >= read.end) && known > model.read_back {
            return Fate::Unread;
        }
        let last = model.last_event().map_or(record.since, |event| event.id);
        let deletion = self.replicas.deletions(record.offset, record.since).min();
        let end = deletion.map(|(_, made)| made).or(read.map(|read| read.event)).unwrap_or(last);
        if !self.is_held(log, record, end) {
            let later = self.turning_points.iter().copied().filter(|event| *event > record.since);
            let mut chances = std::iter::once(record.since).chain(later);
            return Fate::Truncated(
                chances.find(|at| !self.is_held(log, record, *at)).unwrap_or(end),
            );
        }
        match read {
            None => Fate::Unread,
            Some(read) if record.offset >= read.end => Fate::Truncated(end),
            // The leader's own deletion may be missing from the history, if it stopped at that moment.
            Some(read) if record.offset < read.start => {
                Fate::Deleted(self.replicas.timeline.expiry_of(record.offset).unwrap_or(end))
            }
            Some(_) => Fate::Destroyed(self.damage(record, end).unwrap_or(end)),
        }
    }

    /// True if no truncation had taken the record from the leader's log at the event.
    fn is_held(&self, log: &StoredLog<'_>, record: &StoredRecord<'_>, at: EventId) -> bool {
        if record.has_append {
            return self.replicas.leader_holds((record.offset, record.since), at);
        }
        // Only clients speak of this record. An append or a later sighting of another one at its offset refutes them.
        let mut others = log.between(record.offset, record.offset + 1).iter();
        let wipes = self.model.wipes(record.partition, record.since);
        !others.any(|other| other.since <= at && (other.has_append || other.since > record.since))
            && wipes.is_none_or(|wipes| wipes.iter().any(|wipe| *wipe > at))
    }

    /// Returns the first deletion of the record's offset, as in [`Replicas::deletions`], if the leader had the record then.
    fn deletion(
        &self,
        log: &StoredLog<'_>,
        record: &StoredRecord<'_>,
    ) -> Option<(EventId, EventId)> {
        // A replica need not truncate what diverges below its leader's log start offset, so later deletions prove nothing.
        let first = self.replicas.deletions(record.offset, record.since).min();
        first.filter(|(_, made)| self.is_held(log, record, *made))
    }

    /// Returns the cleanings after which a replica had a gap in place of the record.
    fn cleanings_of(
        &self,
        log: &StoredLog<'_>,
        record: &StoredRecord<'_>,
    ) -> impl Iterator<Item = EventId> {
        let first = self.cleanings.partition_point(|cleaning| cleaning.event < record.since);
        let lacking =
            self.cleanings[first..].iter().filter(|cleaning| cleaning.lacks(record.offset));
        lacking.map(|cleaning| cleaning.event).filter(|event| self.is_held(log, record, *event))
    }

    /// Returns the first cleaning that removed the record and was permitted to. `later` has the indices of the visible records
    /// of its key from its offset on, descending.
    fn compaction(
        &self,
        log: &StoredLog<'_>,
        record: &StoredRecord<'_>,
        later: &[usize],
    ) -> Option<Compaction> {
        self.cleanings_of(log, record).find_map(|event| {
            let mut later = later.iter().rev().map(|index| &log.records[*index]);
            let reason = if !record.is_visible() {
                Exemption::UncommittedTransaction
            } else if later.any(|next| next.since < event && self.is_held(log, next, event)) {
                Exemption::SupersededByCompaction
            } else if record.is_tombstone && self.has_expired(record, event) {
                Exemption::TombstoneExpired
            } else {
                return None;
            };
            Some(Compaction { event, reason })
        })
    }

    /// True if `delete.retention.ms` has elapsed since the append. The invariants check that it starts with a cleaning.
    fn has_expired(&self, tombstone: &StoredRecord<'_>, at: EventId) -> bool {
        let history = self.model.history;
        let age = Duration::from_nanos(history.event(at).at - history.event(tombstone.since).at);
        age >= self.model.retention(tombstone.partition, at).tombstones
    }

    /// Returns the corruption of the record on the broker that led at the event, unless that has fetched it again since.
    fn damage(&self, record: &StoredRecord<'_>, at: EventId) -> Option<EventId> {
        let timeline = self.replicas.timeline;
        let leader = timeline.leader_at(at)?;
        let damage = self.model.damages.iter().rfind(|event| {
            let Some((partition, LogChange::Damaged { base, last, .. })) = event.kind.log() else {
                return false;
            };
            (partition, &event.node) == (record.partition, leader)
                && (record.since..at).contains(&event.id)
                && (*base..=*last).contains(&record.offset)
        })?;
        let mut ends = timeline.logs.get(leader)?.end.during(damage.id..at).iter();
        ends.all(|(_, end)| *end > record.offset).then_some(damage.id)
    }

    /// Returns how the record's transaction ended: in the final log, or else by the marker that followed it in the leader's log.
    fn outcome(
        &self,
        log: &StoredLog<'_>,
        record: &StoredRecord<'_>,
    ) -> Option<TransactionOutcome> {
        use TransactionOutcome::{Aborted, Committed, Open};
        let Past { model, replicas, .. } = self;
        if record.fate == Fate::Present {
            return model.transaction_outcomes.of_record(record.partition, record.offset);
        }
        let transaction = model.transactions.of_record(record.id)?;
        let producer = Append::of(model.history.event(record.since)).map(|append| append.producer);
        let first = replicas.markers.partition_point(|marker| {
            (Some(marker.producer), marker.batch.base) <= (producer, record.offset)
        });
        let own =
            replicas.markers[first..].iter().take_while(|marker| Some(marker.producer) == producer);
        let mut following = own.filter(|marker| {
            let leader = &model.history.event(marker.event).node;
            replicas.holds(leader, (record.offset, record.since), marker.event)
        });
        // A marker that was truncated while the record stayed has ended nothing.
        let deletion = self.deletion(log, record).map(|(_, made)| made);
        let removal = deletion.into_iter().chain(self.cleanings_of(log, record).next()).min();
        let marker = following.find(|marker| {
            let batch = (marker.batch.base, marker.event);
            removal.is_none_or(|removal| replicas.leader_holds(batch, removal.max(marker.event)))
        });
        Some(match (marker.and_then(Append::marker), transaction.reported_outcome()) {
            (Some(TransactionResult::Commit), _) => Committed,
            (Some(TransactionResult::Abort), _) | (None, ReportedOutcome::Aborted) => Aborted,
            // The marker follows the response to the commit, so it may find the topic deleted.
            (None, ReportedOutcome::Committed) => Committed,
            (None, ReportedOutcome::Unknown) => Open,
        })
    }

    /// True if the log was cut before the record. That may follow its deletion or compaction.
    fn is_truncated(&self, log: &StoredLog<'_>, record: &StoredRecord<'_>) -> bool {
        let Some(removal) = record.fate.removal() else { return false };
        let end = self.replicas.timeline.deleted_before(END).unwrap_or(END).max(record.since);
        let mut others = log.between(record.offset, record.offset + 1).iter();
        matches!(record.fate, Fate::Truncated(_))
            || !self.is_held(log, record, end)
            || others.any(|other| other.since > removal.max(record.since) && !other.is_lost())
    }

    /// Gives each truncated record a branch: the longest log of a leader that contained it.
    fn add_branches(&self, log: &mut StoredLog<'_>) {
        let mut truncated: Vec<_> = (0..log.records.len()).collect();
        truncated.retain(|index| self.is_truncated(log, &log.records[*index]));
        truncated.iter().for_each(|index| log.records[*index].is_truncated = true);
        truncated.sort_by_key(|index| Reverse(log.records[*index].since));
        for index in truncated {
            let last = &log.records[index];
            if !last.has_append || !last.truncated_branches.is_empty() {
                continue;
            }
            let append = self.model.history.event(last.since);
            for record in &mut log.records {
                if self.replicas.holds(&append.node, (record.offset, record.since), append.id) {
                    record.truncated_branches.push(append.id);
                }
            }
        }
    }
}
