//! Queries about a group that makes no progress: since when, and what its members have done since.

use retrial_history::{
    ClientEvent, DecisionReason, Event, EventId, LeaveReason, PositionReason, TransactionChange,
};
use retrial_types::{Offset, TopicPartition};

use crate::{effective_ownership::withdrawal, model::Model};

/// More joins than a group needs at startup, when its members and topics appear one at a time.
const JOINS_OF_A_LOOP: usize = 10;

impl<'a> Model<'a> {
    /// Returns the last commit that changed the group's offset, or else the partition's creation. Auto-commit keeps
    /// committing the same offset.
    pub fn last_progress(&self, group: &str, partition: &TopicPartition) -> EventId {
        let timeline = self.partitions.last(partition);
        let mut last = (timeline.created(), Offset(0));
        for commit in self.commits_in(group, partition, timeline) {
            if commit.upto != last.1 {
                last = (commit.event, commit.upto);
            }
        }
        last.0
    }

    /// Returns the group's last commit of any partition, or else the first event.
    pub fn last_commit_event(&self, group: &str) -> EventId {
        let of_group = self.commits.iter().filter(|((name, _), _)| *name == group);
        of_group.filter_map(|(_, all)| Some(all.last()?.event)).max().unwrap_or_default()
    }

    /// Returns the first time from `since` on that a coordinator aborted a member's transaction after its timeout.
    pub fn transaction_timeout(&self, group: &str, since: EventId) -> Option<&'a Event> {
        let mut later = self.transactions.coordinated.iter().copied().filter(|it| it.id >= since);
        later.find(|event| match event.kind.transaction() {
            Some((id, TransactionChange::Decided { reason: DecisionReason::Timeout, .. })) => {
                let mut processes = self.transactions.initialised.iter();
                processes.any(|(_, node, own)| **own == **id && self.group_of(node) == Some(group))
            }
            _ => false,
        })
    }

    /// True if `max.poll.interval.ms` expired at this event of a member, unless that is the group's only expiry from
    /// `since` on and the member has rejoined.
    pub fn keeps_timing_out(&self, group: &str, event: &Event, since: EventId) -> bool {
        let is_timeout = |event: &Event| withdrawal(event) == Some(&LeaveReason::PollTimeout);
        let mut joins = self.group(group).joins.iter().map(|join| join.event);
        let all = self.group(group).withdrawals.iter();
        is_timeout(event)
            && (!joins.any(|join| join.node == event.node && join.id > event.id)
                || all.filter(|it| it.id >= since && is_timeout(it)).count() > 1)
    }

    /// True if the group processed the record at this offset after the event.
    pub fn is_processed_after(
        &self,
        group: &str,
        at: &TopicPartition,
        offset: Offset,
        event: EventId,
    ) -> bool {
        let entries = self.consumption.group(group).and_then(|it| it.get(at)?.get(&offset));
        entries.into_iter().flatten().any(|entry| entry.processed.last() > Some(&event))
    }

    /// Returns the first join and the number of joins of a process that has only kept rejoining since the group's last
    /// record.
    pub fn join_loop(&self, group: &str) -> Option<(&'a Event, usize)> {
        let mut of_members = self.events_of_members(group, ..);
        let since =
            of_members.rfind(|it| !it.kind.polled().is_empty() || it.kind.machine().is_some());
        let joins = self.group(group).joins.iter().map(|join| join.event);
        let joins = joins.rev().take_while(|it| since.is_none_or(|since| since.id < it.id));
        let mut joins: Vec<_> = joins.collect();
        // A client that only repeats its assignment has not joined again.
        joins.dedup_by(|one, other| one.node == other.node && one.kind == other.kind);
        let first = *joins.last()?;
        let times = joins.iter().filter(|join| join.node == first.node).count();
        (times >= JOINS_OF_A_LOOP).then_some((first, times))
    }

    /// Returns the event at which the group started a recreated topic at an offset committed for the old one, if it has
    /// received no record since. That commit has a leader epoch of the old topic, and the consumer ignores all metadata
    /// with a lower epoch.
    pub fn position_of_deleted_topic(
        &self,
        group: &str,
        partition: &TopicPartition,
    ) -> Option<&'a Event> {
        let timeline = self.partitions.last(partition);
        let mut polls = self.delivered_to(group).filter(|(_, it, _)| it.partition == *partition);
        self.positions_in(group, partition, timeline).last().filter(|position| {
            self.partitions.was_recreated(partition)
                && matches!(position.kind.client(),
                    Some(ClientEvent::PositionSet { offset, why: PositionReason::Committed, .. }) if *offset > Offset(0))
                && !polls.any(|(poll, ..)| timeline.existed_at(poll.id))
        })
    }
}
