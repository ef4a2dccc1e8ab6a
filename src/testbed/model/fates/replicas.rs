//! Reconstructs which replica held which batch at which event, for one lifetime of a partition.

use std::ops::Range;

use retrial_history::{BatchAt, Event, EventId, LogChange, NodeName};
use retrial_types::{Offset, TopicPartition};

use crate::timelines::{END, PartitionTimeline};
use crate::{model::Model, transactions::Append};

/// Batches, each with the event that showed it on a replica.
struct Batches<'a> {
    /// Sorted by base offset.
    all: Vec<(BatchAt, &'a Event)>,
    /// The greatest distance between the first and the last offset of a batch.
    span: i64,
}

impl<'a> Batches<'a> {
    fn new(mut all: Vec<(BatchAt, &'a Event)>) -> Self {
        all.sort_by_key(|(batch, _)| batch.base);
        let span = all.iter().map(|(batch, _)| batch.last - batch.base).max().unwrap_or_default();
        Batches { all, span }
    }

    /// Returns the leader epoch and the event of the latest batch with this offset whose event is `wanted`.
    fn latest(
        &self,
        offset: Offset,
        wanted: impl Fn(i32, &Event) -> bool,
    ) -> Option<(i32, EventId)> {
        let before = &self.all[..self.all.partition_point(|(batch, _)| batch.base <= offset)];
        let near = before.iter().rev().take_while(|(batch, _)| offset - batch.base <= self.span);
        near.filter(|(batch, event)| offset <= batch.last && wanted(batch.epoch, event))
            .map(|(batch, event)| (batch.epoch, event.id))
            .max_by_key(|(_, event)| *event)
    }
}

/// Returns the leader whose log a follower continues at this event of its own.
fn source_of<'t>(timeline: &'t PartitionTimeline, event: &Event) -> Option<&'t NodeName> {
    let leaders = timeline.leaders.during(..event.id).iter();
    leaders
        .filter_map(|(_, elected)| elected.leader.as_ref())
        .rfind(|leader| **leader != event.node)
}

/// Returns the first offset that a follower passes when it continues at `to`.
///
/// If the leader's log starts there, that is every offset. The leader no longer has the epochs by which the follower would find
/// a divergence, so the follower deletes its own records without truncating them, and its log becomes the leader's.
fn first_skipped(timeline: &PartitionTimeline, event: &Event, to: Offset) -> Offset {
    let source = source_of(timeline, event).and_then(|leader| timeline.logs.get(leader));
    if source.is_some_and(|log| log.start.at(event.id) >= Some(&to)) {
        return Offset(0);
    }
    let ends = timeline.logs.get(&event.node).map(|log| log.end.during(..event.id));
    ends.and_then(<[_]>::last).map_or(Offset(0), |(_, end)| *end)
}

pub(super) struct Replicas<'m, 'a> {
    pub timeline: &'m PartitionTimeline,
    /// The transaction markers, by producer and offset.
    pub markers: Vec<Append>,
    /// The batches that leaders appended.
    appends: Batches<'a>,
    /// The batches that any replica appended, fetched, or was found to have.
    writes: Batches<'a>,
    /// The offsets that a follower passed without fetching them, each with the event.
    skips: Vec<(Range<Offset>, &'a Event)>,
}

impl<'m, 'a> Replicas<'m, 'a> {
    pub(super) fn of(
        model: &'m Model<'a>,
        partition: &TopicPartition,
        timeline: &'m PartitionTimeline,
    ) -> Self {
        let (mut appends, mut writes, mut markers) = (Vec::new(), Vec::new(), Vec::new());
        let mut skips = Vec::new();
        let was_recreated = model.partitions.was_recreated(partition);
        for event in model.events_of_partition(partition, ..) {
            let Some((_, change)) = event.kind.log() else { continue };
            if was_recreated
                && model.partitions.of_replica(partition, event.id).created() != timeline.created()
            {
                continue;
            }
            if let LogChange::Found { batches } = change {
                writes.extend(batches.iter().map(|batch| (*batch, event)));
            }
            if let LogChange::Replicated { base_offset: to, .. }
            | LogChange::Restarted { offset: to } = *change
            {
                let from = first_skipped(timeline, event, to);
                skips.extend((from < to).then_some((from..to, event)));
            }
            writes.extend(change.batch().map(|batch| (batch, event)));
            if let Some(append) = Append::of(event) {
                appends.push((append.batch, event));
                markers.extend(append.marker().map(|_| append));
            }
        }
        markers.sort_by_key(|marker| (marker.producer, marker.batch.base));
        let [appends, writes] = [appends, writes].map(Batches::new);
        Replicas { timeline, markers, appends, writes, skips }
    }

    /// Returns the last append at the offset before the event, by any leader.
    pub(super) fn append_before(&self, offset: Offset, before: EventId) -> Option<EventId> {
        self.appends.latest(offset, |_, event| event.id < before).map(|(_, append)| append)
    }

    /// True if the replica's log had reached the offset just after the event `at`, with the batch of this append and no
    /// other. Retention and compaction do not change that.
    pub(super) fn holds(
        &self,
        node: &NodeName,
        (offset, append): (Offset, EventId),
        at: EventId,
    ) -> bool {
        let Some(log) = self.timeline.logs.get(node) else { return false };
        if append > at || log.end.at(at) <= Some(&offset) {
            return false;
        }
        let write = self.writes.latest(offset, |_, event| event.id <= at && event.node == *node);
        let skip = self.skips.iter().rfind(|(offsets, event)| {
            offsets.contains(&offset) && event.id <= at && event.node == *node
        });
        match (write, skip) {
            // A follower that skips what its leader has deleted or compacted continues that leader's log all the same.
            (_, Some((_, skip))) if write.is_none_or(|(_, written)| written < skip.id) => {
                let before = EventId(skip.id.0 - 1);
                source_of(self.timeline, skip)
                    .is_some_and(|leader| self.holds(leader, (offset, append), before))
            }
            // An epoch has one leader, so it identifies a batch, unless that leader lost power and reused the offset.
            (Some((epoch, written)), _) => {
                let is_origin = |of, event: &Event| of == epoch && event.id <= written;
                self.appends.latest(offset, is_origin).is_some_and(|(_, origin)| origin == append)
            }
            (None, _) => self.append_before(offset, at) == Some(append),
        }
    }

    /// Like [`Self::holds`], for the leader at that event. Without a leader, any replica may become the next.
    pub(super) fn leader_holds(&self, batch: (Offset, EventId), at: EventId) -> bool {
        match self.timeline.leader_at(at) {
            Some(leader) => self.holds(leader, batch, at),
            None => self.timeline.logs.keys().any(|node| self.holds(node, batch, at)),
        }
    }

    /// Returns the events at which the leader's log may have changed other than by growing, in order.
    pub(super) fn turning_points(&self) -> Vec<EventId> {
        let elections = self.timeline.leaders.changes().iter().map(|(event, _)| *event);
        let ends = self.timeline.logs.values().flat_map(|log| log.end.changes().windows(2));
        let cuts = ends.filter(|ends| ends[1].1 < ends[0].1).map(|ends| ends[1].0);
        let mut all: Vec<_> = elections.chain(cuts).collect();
        all.sort_unstable();
        all
    }

    /// Returns the deletions of the offset after `since`: each with the event from which it was in effect for clients,
    /// and the event that made it. A follower's own retention is in effect only once that broker leads.
    pub(super) fn deletions(
        &self,
        offset: Offset,
        since: EventId,
    ) -> impl Iterator<Item = (EventId, EventId)> {
        let timeline = self.timeline;
        let expiries = timeline.logs.iter().filter_map(move |(node, log)| {
            let &(moved, _) =
                log.start.during(since..).iter().find(|(_, start)| *start > offset)?;
            let elections = timeline.leaders.during(moved..).iter().map(|(event, _)| *event);
            let mut chances = std::iter::once(moved).chain(elections);
            Some((chances.find(|event| timeline.leader_at(*event) == Some(node))?, moved))
        });
        expiries.chain(timeline.deleted_before(END).map(|deleted| (deleted, deleted)))
    }
}
