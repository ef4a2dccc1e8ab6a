//! Queries the model about one partition: what the controller has decided, and the state of its brokers.

use std::ops::Range;

use retrial_history::{ElectionKind, EventId, FaultKind, Loss as Stop, NodeName, Setup};
use retrial_model::{Leadership, MachineState, Model, PartitionTimeline, Role, Timeline};
use retrial_plan::Cause;
use retrial_types::{SortedSet, TopicPartition};

use super::losses::Loss;

/// A partition just before an event.
pub(super) struct View<'m, 'a> {
    pub model: &'m Model<'a>,
    pub id: &'a TopicPartition,
    /// From the first event with the current topic id up to that event.
    pub during: Range<EventId>,
}

/// The state of the partition that the controller reported last.
pub(super) struct Reported<'m> {
    pub leader: Option<&'m NodeName>,
    pub epoch: i32,
    pub partition_epoch: i32,
    pub isr: &'m [NodeName],
    pub replicas: &'m [NodeName],
    pub event: EventId,
}

impl<'m, 'a> View<'m, 'a> {
    pub(super) fn setup(&self) -> &'a Setup {
        &self.model.history.setup
    }

    /// True if an event with the partition's name is in view, and not of the topic's predecessor.
    pub(super) fn includes(&self, event: EventId) -> bool {
        self.during.contains(&event) && !self.model.partitions.is_stale(event)
    }

    fn timeline(&self) -> &'m PartitionTimeline {
        self.model.partitions.at(self.id, self.during.end)
    }

    fn changes<T>(&self, timeline: &'m Timeline<T>) -> &'m [(EventId, T)] {
        timeline.during(self.during.clone())
    }

    /// Returns `None` if the controller has reported nothing, or has deleted the topic.
    pub(super) fn reported(&self) -> Option<Reported<'m>> {
        let timeline = self.timeline();
        let &(event, partition_epoch) = self.changes(&timeline.partition_epochs).last()?;
        let leadership = self.changes(&timeline.leaders).last();
        let [isr, replicas] = [&timeline.isr, &timeline.assigned]
            .map(|nodes| self.changes(nodes).last().map_or(&[][..], |(_, nodes)| nodes));
        let leader = leadership.and_then(|(_, it)| it.leader.as_ref());
        let epoch = leadership.map_or(-1, |(_, it)| it.epoch);
        let reported = Reported { leader, epoch, partition_epoch, isr, replicas, event };
        timeline.deleted_before(self.during.end).is_none().then_some(reported)
    }

    /// Returns the election that began the leader epoch.
    pub(super) fn election(&self, epoch: i32) -> Option<&'m Leadership> {
        self.changes(&self.timeline().leaders).iter().map(|it| &it.1).rfind(|it| it.epoch == epoch)
    }

    /// Returns the unclean elections of later leader epochs, in order.
    pub(super) fn unclean_elections(&self, after: i32) -> impl DoubleEndedIterator<Item = EventId> {
        self.changes(&self.timeline().leaders).iter().filter_map(move |(event, it)| {
            (it.epoch > after && it.how == Some(ElectionKind::Unclean)).then_some(*event)
        })
    }

    /// Returns the ISRs that the controller has reported, newest first, each with its partition epoch.
    pub(super) fn isrs(&self) -> impl Iterator<Item = (i32, &'m [NodeName])> {
        let timeline = self.timeline();
        let isrs = self.changes(&timeline.isr).iter().rev();
        isrs.filter_map(|(event, isr)| Some((*timeline.partition_epochs.at(*event)?, &isr[..])))
    }

    /// Returns the replica assignments, in order.
    pub(super) fn assignments(&self) -> &'m [(EventId, Vec<NodeName>)] {
        self.changes(&self.timeline().assigned)
    }

    /// True if it has had a single replica, which reports neither epochs nor high watermarks.
    pub(super) fn had_single_replica(&self) -> bool {
        self.assignments().iter().any(|(_, replicas)| replicas.len() == 1)
    }

    fn roles(&self, node: &str) -> &'m [(EventId, Role)] {
        self.model.roles.of(self.id, node).map_or(&[], |roles| self.changes(roles))
    }

    /// Returns the epoch in which the broker leads, and since when.
    pub(super) fn leads(&self, node: &str) -> Option<(i32, EventId)> {
        let (since, Role::Leader { epoch }) = self.roles(node).last()? else { return None };
        Some((*epoch, *since))
    }

    /// Returns the last time before the event that the broker began to follow, with the leader and the epoch.
    pub(super) fn followed(
        &self,
        node: &str,
        before: EventId,
    ) -> Option<(EventId, Option<&'m NodeName>, i32)> {
        self.roles(node).iter().rev().find_map(|(event, role)| match role {
            Role::Follower { leader, epoch } if *event < before => {
                Some((*event, leader.as_ref(), *epoch))
            }
            _ => None,
        })
    }

    /// Returns the last corruption of one of its logs.
    pub(super) fn damage(&self) -> Option<EventId> {
        let own = self.model.damages.iter().filter(|it| it.kind.partition() == Some(self.id));
        own.map(|event| event.id).rfind(|event| self.includes(*event))
    }

    /// Returns the event at which the machine's disk began to lie.
    pub(super) fn lie(&self, node: &str) -> Option<EventId> {
        let first = self.model.fault_on(node, FaultKind::LyingDisk, EventId::default());
        first.filter(|event| *event < self.during.end)
    }

    pub(super) fn is_down(&self, node: &str) -> bool {
        let state = self.model.machines.get(node).and_then(|it| it.at(self.during.end));
        matches!(state, Some(MachineState::Stopped(_)))
    }

    pub(super) fn last_stop(&self, node: &str) -> Option<(EventId, Stop)> {
        self.model.stops(node).rfind(|(event, _)| *event < self.during.end)
    }

    /// Returns the loss that explains why a recovery found fewer records than before.
    pub(super) fn loss(&self, node: &str) -> Option<Loss> {
        let (event, _) = self.last_stop(node).filter(|(_, stop)| *stop == Stop::Power)?;
        let lie = self.lie(node).map(|event| Loss { cause: Cause::LyingDisk, event });
        lie.or(Some(Loss { cause: Cause::UnflushedPowerLoss, event }))
    }
}

/// Returns the brokers as a sorted set.
pub(super) fn names(names: &[NodeName]) -> SortedSet<&str> {
    names.iter().map(|name| &**name).collect()
}
