//! Partitions over time: leaders, ISRs and logs. Recreating a topic creates new partitions with the old names.

use retrial_history::{
    ClusterEvent, ElectionKind, Event, EventId, EventKind, FaultKind, LogChange, MachineEvent,
    NodeName, PartitionChange, ReplicaChange,
};
use retrial_types::{Offset, SortedMap, SortedSet, TopicName, TopicPartition};
use rustc_hash::FxHashMap as HashMap;

use super::{END, Timeline, stale_replicas::StaleReplicas};

/// The leader that the controller elected.
#[derive(Clone, PartialEq, Debug)]
pub struct Leadership {
    /// `None` if no replica could be elected.
    pub leader: Option<NodeName>,
    /// The leader epoch.
    pub epoch: i32,
    /// `None` for the first leader.
    pub how: Option<ElectionKind>,
}

/// The log of one replica. A wiped disk sets all offsets to 0.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ReplicaLog {
    /// The log start offset.
    pub start: Timeline<Offset>,
    /// The log end offset.
    pub end: Timeline<Offset>,
    /// The high watermark. A partition with one replica does not report it.
    pub high_watermark: Timeline<Offset>,
    /// Compaction has rewritten the log before this offset.
    pub cleaned: Timeline<Offset>,
}

/// One lifetime of a partition, from its creation to the deletion of its topic. It corresponds to one topic id.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct PartitionTimeline {
    created: EventId,
    deleted: Option<EventId>,
    /// Each election, beginning with the first leader.
    pub leaders: Timeline<Leadership>,
    /// The in-sync replicas, as the controller decided them.
    pub isr: Timeline<Vec<NodeName>>,
    /// The partition epoch, which each election and each change of the ISR raises.
    pub partition_epochs: Timeline<i32>,
    /// The replica assignment.
    pub assigned: Timeline<Vec<NodeName>>,
    /// The log of each broker that has had one.
    pub logs: SortedMap<NodeName, ReplicaLog>,
    /// The offset after each batch that a leader appended.
    pub appended: Timeline<Offset>,
    /// The highest high watermark that any replica has reported, each time that one reports it.
    pub committed: Timeline<Offset>,
    /// The highest leader epoch in which a broker has begun to lead. A single replica does not report it.
    pub led_epoch: Timeline<i32>,
    /// True while the leader waits for the controller's response to an ISR change.
    pub awaits_isr_change: Timeline<bool>,
    /// The start of the log each time that retention or an operator moved it, ascending.
    starts: Timeline<Offset>,
    /// The leader epoch and the end offset of the last batch that no deposed leader appended.
    head: Option<(i32, Offset)>,
    /// The base offset of each batch that was appended below that end, and so after a truncation.
    reuses: Timeline<Offset>,
}

impl PartitionTimeline {
    fn apply_decision(&mut self, event: EventId, change: &PartitionChange) {
        if let Some(epoch) = change.partition_epoch() {
            self.partition_epochs.set(event, epoch);
        }
        match change {
            PartitionChange::Created { replicas, leader, isr, epoch, .. } => {
                self.leaders
                    .set(event, Leadership { leader: leader.clone(), epoch: *epoch, how: None });
                self.isr.set(event, isr.clone());
                self.assigned.set(event, replicas.clone());
            }
            PartitionChange::Elected { leader, epoch, how, .. } => {
                self.awaits_isr_change.set(event, false);
                let how = Some(*how);
                self.leaders.set(event, Leadership { leader: leader.clone(), epoch: *epoch, how });
            }
            PartitionChange::IsrShrunk { isr, .. } | PartitionChange::IsrExpanded { isr, .. } => {
                // The leader's request has succeeded, or is now stale because it has an older partition epoch.
                self.awaits_isr_change.set(event, false);
                self.isr.set(event, isr.clone());
            }
            PartitionChange::ReplicasChanged { replicas } => {
                self.assigned.set(event, replicas.clone());
            }
        }
    }

    fn apply_to_replica(&mut self, event: &Event, change: &ReplicaChange) {
        match change {
            ReplicaChange::HighWatermark { offset } => {
                self.log(&event.node).high_watermark.set(event.id, *offset);
                self.commit(event.id, *offset);
            }
            ReplicaChange::Leads { epoch, .. } if self.led_epoch.now() < Some(epoch) => {
                self.led_epoch.set(event.id, *epoch);
            }
            ReplicaChange::IsrChangeRequested { .. } => self.awaits_isr_change.set(event.id, true),
            ReplicaChange::IsrConfirmed { .. } | ReplicaChange::IsrChangeRejected => {
                self.awaits_isr_change.set(event.id, false);
            }
            _ => {}
        }
    }

    fn commit(&mut self, event: EventId, offset: Offset) {
        if self.committed.now() <= Some(&offset) {
            self.committed.set(event, offset);
        }
    }

    fn apply_to_log(&mut self, event: &Event, change: &LogChange) {
        if let Some((_, end)) = event.kind.log_end() {
            self.log(&event.node).end.set(event.id, end);
            if let LogChange::Appended { base_offset, epoch, .. } = *change {
                self.appended.set(event.id, end);
                if self.head.is_none_or(|(latest, _)| latest <= epoch)
                    && let Some((_, earlier)) = self.head.replace((epoch, end))
                    && base_offset < earlier
                {
                    self.reuses.set(event.id, base_offset);
                }
            }
        }
        match change {
            LogChange::Restarted { offset } => self.log(&event.node).start.set(event.id, *offset),
            LogChange::StartMoved { offset } => {
                self.log(&event.node).start.set(event.id, *offset);
                // Followers repeat the start that their leader has reported.
                if self.starts.now().is_none_or(|start| start < offset) {
                    self.starts.set(event.id, *offset);
                }
            }
            LogChange::Cleaned { upto } => self.log(&event.node).cleaned.set(event.id, *upto),
            _ => {}
        }
    }

    fn log(&mut self, node: &NodeName) -> &mut ReplicaLog {
        self.logs.entry(node.clone()).or_default()
    }

    /// Returns the leader just after the event.
    pub fn leader_at(&self, event: EventId) -> Option<&NodeName> {
        self.leaders.at(event)?.leader.as_ref()
    }

    /// Returns the controller's last decision about it.
    pub fn last_decision(&self) -> Option<EventId> {
        self.partition_epochs.last_change().max(self.assigned.last_change())
    }

    /// Returns the start of the log when the event happened.
    pub fn start_at(&self, event: EventId) -> Offset {
        self.starts.at(event).copied().unwrap_or_default()
    }

    /// Returns the event at which the log start offset moved past the record, if it did.
    pub fn expiry_of(&self, offset: Offset) -> Option<EventId> {
        let starts = self.starts.changes();
        starts.get(starts.partition_point(|(_, start)| *start <= offset)).map(|(event, _)| *event)
    }

    /// Returns the event at which retention or an operator deleted the record, if one did.
    pub fn deletion_of(&self, offset: Offset) -> Option<EventId> {
        self.expiry_of(offset).or(self.deleted)
    }

    /// Returns the first append after `since` to a log that was truncated to the offset or below, unless the offset had
    /// been deleted by then.
    pub fn reuse_of(&self, offset: Offset, since: EventId) -> Option<EventId> {
        let (reuse, _) = *self.reuses.during(since..).iter().find(|(_, base)| *base <= offset)?;
        self.deletion_of(offset).is_none_or(|deletion| reuse < deletion).then_some(reuse)
    }

    /// True if it existed at the event, and the offset has not been reused since.
    pub fn is_current(&self, offset: Offset, event: EventId) -> bool {
        self.existed_at(event) && self.reuse_of(offset, event).is_none()
    }

    /// True if it existed at the event.
    pub fn existed_at(&self, event: EventId) -> bool {
        self.created <= event && self.deleted.is_none_or(|deleted| event <= deleted)
    }

    /// Returns the deletion of the topic, if that was before the event.
    pub fn deleted_before(&self, event: EventId) -> Option<EventId> {
        self.deleted.filter(|deleted| *deleted < event)
    }

    /// True if its topic was deleted.
    pub fn is_deleted(&self) -> bool {
        self.deleted.is_some()
    }

    /// Returns the event of its creation; the first event if the history does not have that.
    pub fn created(&self) -> EventId {
        self.created
    }

    /// Returns the brokers that the controller assigned last.
    pub fn replicas(&self) -> &[NodeName] {
        self.assigned.now().map_or(&[], Vec::as_slice)
    }

    /// True if it had a single replica at some time.
    pub fn had_single_replica(&self) -> bool {
        self.assigned.changes().iter().any(|(_, replicas)| replicas.len() == 1)
    }
}

/// Every lifetime of each partition, in order.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct PartitionTimelines {
    of: HashMap<TopicPartition, Vec<PartitionTimeline>>,
    topics: SortedMap<TopicName, SortedSet<TopicPartition>>,
    /// The deletions of topics.
    pub deletions: Timeline<TopicName>,
    /// Returned for partitions that the history does not mention.
    fallback: PartitionTimeline,
    stale_replicas: StaleReplicas,
    /// The events of replicas whose topic had already been recreated, ascending. Only their high watermarks are kept.
    stale: Vec<EventId>,
}

impl PartitionTimelines {
    pub(super) fn apply(&mut self, event: &Event) {
        if self.stale_replicas.apply(event) {
            if let Some((partition, ReplicaChange::HighWatermark { offset })) = event.kind.replica()
                && let Some([.., deleted, _]) = self.of.get_mut(partition).map(Vec::as_mut_slice)
            {
                deleted.commit(event.id, *offset);
            }
            return self.stale.push(event.id);
        }
        match &event.kind {
            EventKind::Partition { partition, change } => {
                if let PartitionChange::Created { .. } = change {
                    self.create(partition, event.id);
                }
                self.current(partition).apply_decision(event.id, change);
            }
            EventKind::Log { partition, change } => {
                self.current(partition).apply_to_log(event, change);
            }
            EventKind::Replica { partition, change } => {
                self.current(partition).apply_to_replica(event, change);
            }
            EventKind::Cluster(ClusterEvent::TopicDeleted { topic }) => {
                self.deletions.set(event.id, TopicName::from(&**topic));
                self.topics.insert(TopicName::from(&**topic), SortedSet::new());
                let of_topic = self.of.iter_mut().filter(|(it, _)| it.topic.as_str() == &**topic);
                for last in of_topic.filter_map(|(_, all)| all.last_mut()) {
                    last.deleted.get_or_insert(event.id);
                }
            }
            EventKind::Machine(MachineEvent::Fault { fault: FaultKind::WipedDisk, .. }) => {
                let current = self.of.values_mut().filter_map(|all| all.last_mut());
                for log in current.filter_map(|it| it.logs.get_mut(&event.node)) {
                    let ReplicaLog { start, end, high_watermark, cleaned } = log;
                    for offset in [start, end, high_watermark, cleaned] {
                        offset.set(event.id, Offset(0));
                    }
                }
            }
            _ => {}
        }
    }

    fn create(&mut self, partition: &TopicPartition, event: EventId) {
        self.topics.entry(partition.topic.clone()).or_default().insert(partition.clone());
        let all = self.of.entry(partition.clone()).or_default();
        match all.last_mut() {
            // A broker may open its log before the creation is reported.
            Some(early) if early.assigned.now().is_none() && !early.is_deleted() => {
                early.created = event;
            }
            _ => all.push(PartitionTimeline { created: event, ..PartitionTimeline::default() }),
        }
    }

    fn current(&mut self, partition: &TopicPartition) -> &mut PartitionTimeline {
        let all = self.of.entry(partition.clone()).or_default();
        if all.is_empty() {
            all.push(PartitionTimeline::default());
        }
        all.last_mut().expect("pushed above")
    }

    pub(crate) fn lifetimes(&self, partition: &TopicPartition) -> &[PartitionTimeline] {
        self.of.get(partition).map_or(&[], |all| all)
    }

    /// Returns the lifetime of the partition that was current at the event.
    pub fn at(&self, partition: &TopicPartition, event: EventId) -> &PartitionTimeline {
        let all = self.lifetimes(partition);
        let later = all.partition_point(|timeline| timeline.created <= event);
        all.get(later.saturating_sub(1)).unwrap_or(&self.fallback)
    }

    /// Like [`Self::at`], for an event of a broker that may not know yet that the topic was recreated.
    pub fn of_replica(&self, partition: &TopicPartition, event: EventId) -> &PartitionTimeline {
        let current = self.at(partition, event);
        match self.is_stale(event) {
            true => self.at(partition, EventId(current.created.0.saturating_sub(1))),
            false => current,
        }
    }

    /// True if the event is of a replica whose topic had already been recreated.
    pub fn is_stale(&self, event: EventId) -> bool {
        self.stale.binary_search(&event).is_ok()
    }

    /// Returns the latest lifetime, whose log is read back at the end.
    pub fn last(&self, partition: &TopicPartition) -> &PartitionTimeline {
        self.at(partition, END)
    }

    /// Returns the name of each partition that the history mentions, sorted.
    pub fn names(&self) -> SortedSet<&TopicPartition> {
        self.of.keys().collect()
    }

    /// Returns the partitions that have no leader at the end, sorted by name, each with its last election or ISR change.
    pub fn leaderless(&self) -> impl Iterator<Item = (&TopicPartition, EventId)> {
        self.names().into_iter().filter_map(|partition| {
            let timeline = self.last(partition);
            timeline.leaders.now().filter(|it| it.leader.is_none() && !timeline.is_deleted())?;
            Some((partition, timeline.partition_epochs.last_change()?))
        })
    }

    /// Returns the highest high watermark of a partition of this name until the event, and its last report. Earlier
    /// lifetimes count, because their responses may still arrive. Returns `None` once the partition has had a single
    /// replica, which reports none.
    pub fn high_watermark(
        &self,
        partition: &TopicPartition,
        event: EventId,
    ) -> Option<(Offset, EventId)> {
        let lifetimes = self.lifetimes(partition).iter();
        let mut assigned = lifetimes.clone().flat_map(|it| it.assigned.until(event));
        let initial = assigned.clone().next().map(|(created, _)| (Offset(0), *created));
        let reports = lifetimes.filter_map(|it| it.committed.until(event).last());
        let highest = reports.map(|(event, offset)| (*offset, *event)).max().or(initial);
        highest.filter(|_| assigned.all(|(_, replicas)| replicas.len() > 1))
    }

    /// Returns the partitions that the controller had created and not deleted just after the event, sorted by name.
    pub fn existing(&self, event: EventId) -> Vec<(&TopicPartition, &PartitionTimeline)> {
        let all = self.of.keys().map(|partition| (partition, self.at(partition, event)));
        let mut existing: Vec<_> = all
            .filter(|(_, it)| it.assigned.at(event).is_some())
            .filter(|(_, it)| it.deleted.is_none_or(|deleted| event < deleted))
            .collect();
        existing.sort_unstable_by_key(|(partition, _)| *partition);
        existing
    }

    /// Returns the latest partitions of each topic that exists or existed. A deleted topic has none.
    pub fn topics(&self) -> &SortedMap<TopicName, SortedSet<TopicPartition>> {
        &self.topics
    }

    /// Returns the latest deletion of a partition of this name.
    pub fn last_deletion(&self, partition: &TopicPartition) -> Option<EventId> {
        self.lifetimes(partition).iter().rev().find_map(|timeline| timeline.deleted)
    }

    /// Returns all lifetimes of all partitions, in arbitrary order.
    pub fn all(&self) -> impl Iterator<Item = (&TopicPartition, &PartitionTimeline)> {
        self.of.iter().flat_map(|(partition, all)| all.iter().map(move |it| (partition, it)))
    }

    /// True if this is a recreation: a partition of the same name existed before.
    pub fn is_recreated(&self, partition: &TopicPartition, timeline: &PartitionTimeline) -> bool {
        self.lifetimes(partition).first().is_some_and(|first| first.created < timeline.created)
    }

    /// True if the partition was recreated at any time.
    pub fn was_recreated(&self, partition: &TopicPartition) -> bool {
        self.is_recreated(partition, self.last(partition))
    }

    /// True if records or topics were deleted.
    pub fn have_deletions(&self) -> bool {
        self.all().any(|(_, it)| it.is_deleted() || it.starts.now().is_some())
    }

    /// True if there were topics, and all of them are deleted at the end.
    pub fn are_all_deleted(&self) -> bool {
        let mut own =
            self.of.iter().filter(|(it, _)| !it.topic.as_str().starts_with("__")).peekable();
        own.peek().is_some()
            && own.all(|(_, all)| all.last().is_some_and(PartitionTimeline::is_deleted))
    }
}
