//! Queries about committed offsets: which one is in effect, and which others may be.

use std::ops::Range;

use retrial_history::{Event, EventId, GroupChange, Outcome, PartitionOffset};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use crate::clients::machine_of;
use crate::groups::{Commit, CommitCall};
use crate::timelines::{AcceptedCommit, END, PartitionTimeline};
use crate::{model::Model, transactions::Transaction};

/// An accepted commit that was not in effect at a later event, although no other had replaced it.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct LostCommit<'a> {
    pub group: &'a str,
    pub partition: &'a TopicPartition,
    pub accepted: (EventId, Offset),
    /// The offset that a coordinator had instead, and the event that shows it.
    pub found: (Option<Offset>, &'a Event),
    /// A commit of that offset with an unknown outcome. If there is one, nothing need have been lost.
    pub in_doubt: Option<EventId>,
}

fn has(offsets: &[PartitionOffset], partition: &TopicPartition, offset: Offset) -> bool {
    offsets.iter().any(|it| it.partition == *partition && it.offset == offset)
}

impl<'a> Model<'a> {
    /// Returns the commits of all consumers. Those of each consumer are in order.
    pub fn commit_calls(&self) -> impl Iterator<Item = &CommitCall<'a>> {
        self.group_logs.values().chain([&self.undeclared]).flat_map(|log| &log.commit_calls)
    }

    /// Returns the commits that took effect during this lifetime of the partition, in order.
    pub fn commits_in<'i>(
        &'i self,
        group: &'i str,
        partition: &'i TopicPartition,
        timeline: &'i PartitionTimeline,
    ) -> impl Iterator<Item = &'i Commit<'a>> + use<'i, 'a> {
        let all = self.commits.get(&(group, partition)).into_iter().flatten();
        all.filter(|commit| timeline.existed_at(commit.event))
    }

    /// Returns a group's committed offset at the end: as it was read back, or else its last commit.
    pub fn last_commit(&self, group: &str, partition: &TopicPartition) -> Option<Offset> {
        match self.final_commits.get(&(group, partition)) {
            Some((_, offset)) => *offset,
            None => Some(self.commits.get(&(group, partition))?.last()?.upto),
        }
    }

    /// Returns the commits that coordinators reported until the event, since the last deletion of the topic.
    fn reported_commits(
        &self,
        group: &str,
        partition: &TopicPartition,
        until: EventId,
    ) -> &[(EventId, AcceptedCommit)] {
        let commits = self.groups.get(group).and_then(|it| it.commits.get(partition));
        let commits = commits.map_or(&[][..], |it| it.until(until));
        let timeline = self.partitions.at(partition, until);
        let mut since = timeline.deleted_before(until);
        if self.partitions.is_recreated(partition, timeline) {
            // A coordinator may learn of the deletion when the topic is already recreated.
            let removal = self.offset_removal(group, partition, timeline.created()..until);
            let before = self.partitions.at(partition, EventId(timeline.created().0 - 1));
            since = since.max(before.deleted_before(until)).max(removal);
        }
        &commits[commits.partition_point(|(event, _)| Some(*event) <= since)..]
    }

    /// Returns the last event in the range at which a coordinator removed the group's offset of the partition.
    pub fn offset_removal(
        &self,
        group: &str,
        partition: &TopicPartition,
        range: Range<EventId>,
    ) -> Option<EventId> {
        let removal = self.group_changes(group, range).rfind(|(_, change)| {
            matches!(change, GroupChange::OffsetsRemoved { partitions } if partitions.contains(partition))
        });
        removal.map(|(event, _)| event.id)
    }

    /// True if a reported commit may never have taken effect: its coordinator was replaced, or its topic deleted.
    fn is_in_doubt(&self, partition: &TopicPartition, commit: EventId) -> bool {
        let timeline = self.partitions.at(partition, commit);
        self.is_stale(commit) || timeline.deleted_before(commit).is_some()
    }

    /// Returns the commits that definitely took effect up to the event, in order.
    pub fn accepted_commits(
        &self,
        group: &str,
        partition: &TopicPartition,
        until: EventId,
    ) -> impl DoubleEndedIterator<Item = (EventId, Offset)> {
        let reported = self.reported_commits(group, partition, until).iter();
        let certain = reported.filter(move |(event, _)| !self.is_in_doubt(partition, *event));
        certain.map(|(event, commit)| (*event, commit.offset))
    }

    /// Returns the commits that a new coordinator did not load.
    pub fn commits_lost_at_loads(
        &self,
        is_wanted: impl Fn(&TopicPartition) -> bool,
    ) -> Vec<LostCommit<'a>> {
        let (mut lost, mut loads) = (Vec::new(), SortedMap::new());
        for &(group, partition) in self.commits.keys().filter(|(_, it)| is_wanted(it)) {
            for &mut (load, offsets) in loads.entry(group).or_insert_with(|| self.loads(group)) {
                // A coordinator may still have the offsets of the earlier topic.
                if self.partitions.is_recreated(partition, self.partitions.at(partition, load.id)) {
                    continue;
                }
                let own = offsets.iter().find(|loaded| loaded.partition == *partition);
                lost.extend(self.lost_commit(group, partition, (own.map(|own| own.offset), load)));
            }
        }
        lost
    }

    /// Returns the commits that are not in effect at the end.
    pub fn commits_lost_at_end(
        &self,
        is_wanted: impl Fn(&TopicPartition) -> bool,
    ) -> impl Iterator<Item = LostCommit<'a>> {
        let wanted = self.final_commits.iter().filter(move |((_, it), _)| is_wanted(it));
        wanted.filter_map(|(&(group, partition), &(end, offset))| {
            let lost = self.lost_commit(group, partition, (offset, self.history.event(end)))?;
            let unconfirmed = || self.unconfirmed_commit(group, (partition, offset?), end);
            Some(LostCommit { in_doubt: lost.in_doubt.or_else(unconfirmed), ..lost })
        })
    }

    fn lost_commit(
        &self,
        group: &'a str,
        partition: &'a TopicPartition,
        found @ (offset, event): (Option<Offset>, &'a Event),
    ) -> Option<LostCommit<'a>> {
        let last = self
            .accepted_commits(group, partition, event.id)
            .rfind(|(commit, _)| *commit < event.id);
        let accepted = last.filter(|(_, last)| offset != Some(*last))?;
        let in_doubt =
            offset.and_then(|offset| self.commit_in_doubt(group, (partition, offset), event.id));
        Some(LostCommit { group, partition, accepted, found, in_doubt })
    }

    /// Returns the committed offsets with which each coordinator of the group began.
    ///
    /// A coordinator that finds nothing of a group in its log reports no load. Its first decision shows that, or else the end of
    /// the trial, by when it must have loaded its log.
    fn loads(&self, group: &str) -> Vec<(&'a Event, &'a [PartitionOffset])> {
        let mut loads = Vec::new();
        if self.history.setup.apache_kafka {
            return loads;
        }
        let start = |node: &str, at| self.starts(node).rfind(|start| *start <= at);
        let mut processes = SortedSet::new();
        for (event, change) in self.group_changes(group, ..) {
            let is_new = processes.insert((&event.node, start(&event.node, event.id)));
            match change {
                _ if self.is_stale(event.id) => {}
                GroupChange::Loaded { offsets, .. } => {
                    loads.extend(offsets.as_ref().map(|loaded| (event, &loaded.committed[..])));
                }
                _ => loads.extend(is_new.then_some((event, &[][..]))),
            }
        }
        let timeline = self.partitions.last(&self.offsets_partition(group));
        if let Some(leader) = timeline.leader_at(END)
            && self.final_states.contains_key(group)
            && !processes.contains(&(leader, start(leader, END)))
        {
            let elections = timeline.leaders.changes().iter().rev();
            let own = elections.take_while(|(_, elected)| elected.leader.as_ref() == Some(leader));
            let since = own.last().map(|(election, _)| *election).max(start(leader, END));
            loads.extend(since.map(|since| (self.history.event(since), &[][..])));
        }
        loads
    }

    /// Returns a commit by which the offset may be in effect at the event although it is not among the accepted ones: its request
    /// got no response, a replaced coordinator accepted it, or it is in a transaction whose commit was requested.
    pub fn commit_in_doubt(
        &self,
        group: &str,
        (partition, offset): (&TopicPartition, Offset),
        at: EventId,
    ) -> Option<EventId> {
        let calls = self.group(group).commit_calls.iter().take_while(|call| call.invoked < at);
        let unanswered = calls.filter(|call| {
            let ended = call.ended.filter(|(event, _)| *event < at);
            has(call.offsets, partition, offset)
                && ended.is_none_or(|(_, outcome)| matches!(outcome, Outcome::Unknown { .. }))
        });
        let reported = self.reported_commits(group, partition, at).iter();
        let stale = reported.filter(|(event, commit)| {
            commit.offset == offset && self.is_in_doubt(partition, *event)
        });
        let requested = self.transactions.all.iter().filter_map(|transaction| {
            let mut offsets = transaction.offsets.iter();
            transaction.commit_requested.filter(|&requested| {
                requested < at
                    && self.works_for(transaction.node, group)
                    && offsets.any(|sent| sent.partition == *partition && sent.offset == offset)
                    && !self.is_reached(group, (partition, offset), requested, at)
                    && !self.are_offsets_aborted(group, transaction)
            })
        });
        unanswered
            .map(|call| call.invoked)
            .chain(stale.map(|(event, _)| *event))
            .chain(requested)
            .next()
    }

    /// Returns a commit of the offset that returned an error, which its coordinator may have appended before being replaced,
    /// or the offsets of a transaction whose end no coordinator has reported.
    fn unconfirmed_commit(
        &self,
        group: &str,
        place @ (partition, offset): (&TopicPartition, Offset),
        end: EventId,
    ) -> Option<EventId> {
        let log = self.group(group);
        let failed = log.commit_calls.iter().rfind(|call| {
            !matches!(call.ended, Some((_, Outcome::Ok))) && has(call.offsets, partition, offset)
        });
        let pending =
            log.coordinator_events.iter().rev().find_map(|event| match event.kind.group()? {
                (_, GroupChange::OffsetsPending { producer_id, offsets, .. }) => {
                    let own = offsets.iter().find(|sent| sent.partition == *partition)?;
                    let is_aborted = self.transactions.are_offsets_aborted(*producer_id, event.id);
                    (!is_aborted).then_some((event.id, own.offset))
                }
                _ => None,
            });
        let pending = pending
            .filter(|&(event, sent)| sent == offset && !self.is_reached(group, place, event, end));
        failed.map(|call| call.invoked).or(pending.map(|(event, _)| event))
    }

    /// True if a commit of at least this offset took effect between the two events.
    fn is_reached(
        &self,
        group: &str,
        (partition, offset): (&TopicPartition, Offset),
        from: EventId,
        to: EventId,
    ) -> bool {
        let accepted = self.accepted_commits(group, partition, to).rev();
        accepted.take_while(|(event, _)| *event > from).any(|(_, upto)| upto >= offset)
    }

    /// True if the log of the group's coordinator has aborted the offsets of the transaction.
    fn are_offsets_aborted(&self, group: &str, transaction: &Transaction<'_>) -> bool {
        let during =
            transaction.begun..transaction.commit_requested.unwrap_or(transaction.last_event);
        self.group_changes(group, during).any(|(event, change)| {
            matches!(change, GroupChange::OffsetsPending { client, producer_id, .. }
                if machine_of(client) == machine_of(transaction.node) && self.transactions.are_offsets_aborted(*producer_id, event.id))
        })
    }
}
