//! Queries about committed offsets: which one is in effect, and which others may be.

use std::ops::Range;

use retrial_history::{EventId, GroupChange, Outcome, PartitionOffset};
use retrial_types::{Offset, TopicPartition};

use crate::clients::machine_of;
use crate::groups::{Commit, CommitCall};
use crate::timelines::{AcceptedCommit, PartitionTimeline};
use crate::{model::Model, transactions::Transaction};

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

    /// True if the offset may be in effect at the event although it is not among the accepted commits: its request got
    /// no response, a replaced coordinator accepted it, or it is in a transaction whose commit was requested.
    pub fn may_be_committed(
        &self,
        group: &str,
        (partition, offset): (&TopicPartition, Offset),
        at: EventId,
    ) -> bool {
        let mut calls = self.group(group).commit_calls.iter().take_while(|it| it.invoked < at);
        let mut reported = self.reported_commits(group, partition, at).iter();
        let mut transactions = self.transactions.all.iter();
        calls.any(|call| {
            let ended = call.ended.filter(|(event, _)| *event < at);
            has(call.offsets, partition, offset)
                && ended.is_none_or(|(_, outcome)| matches!(outcome, Outcome::Unknown { .. }))
        }) || reported.any(|(event, it)| it.offset == offset && self.is_in_doubt(partition, *event))
            || transactions.any(|transaction| {
                let Some(requested) = transaction.commit_requested.filter(|it| *it < at) else {
                    return false;
                };
                self.works_for(transaction.node, group)
                    && transaction
                        .offsets
                        .iter()
                        .any(|it| it.partition == *partition && it.offset == offset)
                    && !self.is_reached(group, (partition, offset), requested, at)
                    && !self.are_offsets_aborted(group, transaction)
            })
    }

    /// Like [`Self::may_be_committed`], for the end of the trial. By then a commit that returned an error may also be
    /// in effect, because the coordinator may have appended it before being replaced. So may the offsets of a
    /// transaction whose end no coordinator has reported.
    pub fn may_be_committed_last(
        &self,
        group: &str,
        place @ (partition, offset): (&TopicPartition, Offset),
        end: EventId,
    ) -> bool {
        let log = self.group(group);
        let mut failed =
            log.commit_calls.iter().filter(|it| !matches!(it.ended, Some((_, Outcome::Ok))));
        let pending =
            log.coordinator_events.iter().rev().find_map(|event| match event.kind.group()? {
                (_, GroupChange::OffsetsPending { producer_id, offsets, .. }) => {
                    let own = offsets.iter().find(|it| it.partition == *partition)?;
                    let is_aborted = self.transactions.are_offsets_aborted(*producer_id, event.id);
                    (!is_aborted).then_some((event.id, own.offset))
                }
                _ => None,
            });
        failed.any(|call| has(call.offsets, partition, offset))
            || self.may_be_committed(group, place, end)
            || pending.is_some_and(|(event, it)| {
                it == offset && !self.is_reached(group, place, event, end)
            })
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
