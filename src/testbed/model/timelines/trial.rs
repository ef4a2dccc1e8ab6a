//! Holds the timelines of a whole trial.

use std::sync::Arc;

use retrial_history::{
    ClusterEvent, Event, EventId, EventKind, History, Loss, MachineEvent, NodeName, ReplicaChange,
};
use retrial_types::{SortedMap, TopicPartition};

use super::groups::{ConsumerTimeline, GroupTimeline};
use super::{coordinators::Coordinators, partitions::PartitionTimelines};
use super::{roles::Roles, timeline::Timeline};

/// The topic whose one partition is the log of the metadata quorum.
pub const METADATA_TOPIC: &str = "__cluster_metadata";

/// The state of a machine's process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MachineState {
    /// It runs.
    Up,
    /// It is suspended.
    Paused,
    /// It has stopped, with this kind of loss.
    Stopped(Loss),
}

/// The state of a broker at the controller.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BrokerState {
    /// Its machine has stopped or started since it registered.
    Gone,
    /// It is registered and fenced.
    Fenced,
    /// It is registered and unfenced.
    Serving,
}

/// The state of a trial after each of its events.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Timelines {
    /// Each machine that has started.
    pub machines: SortedMap<NodeName, Timeline<MachineState>>,
    /// Each broker that has registered.
    pub brokers: SortedMap<NodeName, Timeline<BrokerState>>,
    /// The node that last began to lead the metadata log.
    pub controller: Timeline<NodeName>,
    /// Leaders, ISRs and logs of all partitions.
    pub partitions: PartitionTimelines,
    /// The roles that brokers believe they have in them.
    pub roles: Roles,
    /// Each group, as its coordinators see it.
    pub groups: SortedMap<Arc<str>, GroupTimeline>,
    /// Each consumer, as it sees itself.
    pub consumers: SortedMap<NodeName, ConsumerTimeline>,
    coordinators: Coordinators,
    /// Events of coordinators that another one had replaced, ascending.
    stale: Vec<EventId>,
    /// The number of events folded so far, and the last of them.
    folded: (usize, Option<EventId>),
}

impl Timelines {
    /// Folds a whole history.
    pub fn of(history: &History) -> Self {
        Timelines::default().completed(history)
    }

    /// Folds the events of the history that these timelines have not seen yet.
    ///
    /// # Panics
    /// If they skipped an event.
    pub(crate) fn completed(mut self, history: &History) -> Self {
        let (seen, rest) = history.events.split_at(self.folded.0);
        assert_eq!(seen.last().map(|event| event.id), self.folded.1, "each event is folded once");
        rest.iter().for_each(|event| self.apply(event));
        self
    }

    /// Returns the partition of `__consumer_offsets` that stores the group.
    pub fn offsets_partition(&self, group: &str) -> TopicPartition {
        self.coordinators.partition_of(group)
    }

    /// Folds the next event of the history.
    pub fn apply(&mut self, event: &Event) {
        self.folded = (self.folded.0 + 1, Some(event.id));
        self.partitions.apply(event);
        if !self.partitions.is_stale(event.id) {
            self.roles.apply(event);
        }
        self.coordinators.apply(event, &self.roles);
        match &event.kind {
            EventKind::Machine(change) => self.apply_to_machine(event, change),
            EventKind::Cluster(decision) => self.apply_to_broker(event, decision),
            EventKind::Replica { partition, change: ReplicaChange::Leads { .. } }
                if partition.topic.as_str() == METADATA_TOPIC =>
            {
                self.controller.set(event.id, event.node.clone());
            }
            EventKind::Group { group, change } => {
                let is_stale = self.coordinators.is_replaced(group, &event.node);
                self.stale.extend(is_stale.then_some(event.id));
                self.groups.entry(Arc::clone(group)).or_default().apply(event, change, is_stale);
            }
            kind if ConsumerTimeline::is_changed_by(kind) => {
                self.consumers.entry(event.node.clone()).or_default().apply(event);
            }
            _ => {}
        }
    }

    fn apply_to_broker(&mut self, event: &Event, decision: &ClusterEvent) {
        let (broker, state) = match decision {
            ClusterEvent::BrokerRegistered { broker, .. } => {
                let known = self.brokers.entry(broker.clone()).or_default();
                return known.set(event.id, BrokerState::Fenced);
            }
            ClusterEvent::BrokerFenced { broker } => (broker, BrokerState::Fenced),
            ClusterEvent::BrokerUnfenced { broker } => (broker, BrokerState::Serving),
            ClusterEvent::TopicDeleted { .. } => return,
        };
        // The event may refer to the broker's previous process.
        if let Some(known) = self.brokers.get_mut(broker)
            && known.now() != Some(&BrokerState::Gone)
        {
            known.set(event.id, state);
        }
    }

    fn apply_to_machine(&mut self, event: &Event, change: &MachineEvent) {
        let state = match change {
            MachineEvent::Started { .. } | MachineEvent::Resumed => MachineState::Up,
            MachineEvent::Paused => MachineState::Paused,
            MachineEvent::Stopped { loss } => MachineState::Stopped(*loss),
            _ => return,
        };
        self.machines.entry(event.node.clone()).or_default().set(event.id, state);
        if let MachineEvent::Started { .. } | MachineEvent::Stopped { .. } = change
            && let Some(broker) = self.brokers.get_mut(&event.node)
        {
            broker.set(event.id, BrokerState::Gone);
        }
        if let Some(consumer) = self.consumers.get_mut(&event.node) {
            consumer.apply(event);
        }
    }

    /// True if a group coordinator reported this event after another one had loaded the group. Its commits precede all
    /// that its successor accepted, and take effect only if the successor accepted none.
    pub fn is_stale(&self, event: EventId) -> bool {
        self.stale.binary_search(&event).is_ok()
    }

    /// Returns the stops of a machine, in order.
    pub fn stops(&self, node: &str) -> impl DoubleEndedIterator<Item = (EventId, Loss)> {
        let changes = self.machines.get(node).map_or(&[][..], Timeline::changes);
        changes.iter().filter_map(|(event, state)| match state {
            MachineState::Stopped(loss) => Some((*event, *loss)),
            _ => None,
        })
    }
}
