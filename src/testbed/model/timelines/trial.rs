//! Holds the timelines of a whole trial.

use std::sync::Arc;

use retrial_env::Instant;
use retrial_history::{
    BrokerEvent, ClusterEvent, Event, EventId, EventKind, History, LogChange, Loss, MachineEvent,
    NodeName, PartitionChange, ProgramEvent, ReplicaChange, Setup,
};
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::groups::{ConsumerTimeline, GroupTimeline};
use super::{advance::Advance, consumption::Consumption, requests::Requests, work::Work};
use super::{coordinators::Coordinators, partitions::PartitionTimelines};
use super::{producers::ProducerTimeline, roles::Roles, timeline::Timeline};
use crate::clients::machine_of;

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
    /// Each transactional producer, as it sees itself.
    pub producers: SortedMap<NodeName, ProducerTimeline>,
    /// Deliveries, processing and effects of each record.
    pub consumption: Consumption,
    /// The requests of callers.
    pub requests: Requests,
    /// The work that real programs have in hand.
    pub work: Work,
    /// The last progress of the trial.
    pub advance: Advance,
    /// The error of each broker's disk, until the broker appends or is elected again.
    pub disk_failures: SortedMap<NodeName, Timeline<Option<Arc<str>>>>,
    /// True once a leader has appended a batch of a transaction.
    pub has_transactional_batches: bool,
    starts: SortedMap<NodeName, Vec<EventId>>,
    coordinators: Coordinators,
    /// Events of coordinators that another one had replaced, ascending.
    stale: Vec<EventId>,
    /// The number of events folded so far, and the last of them.
    folded: (usize, Option<EventId>),
}

impl Timelines {
    /// Returns the state of a trial before its first event.
    pub fn new(setup: &Setup) -> Self {
        Timelines {
            consumption: Consumption::new(setup),
            requests: Requests::new(setup),
            work: Work::new(setup),
            advance: Advance::new(setup),
            ..Timelines::default()
        }
    }

    /// Folds a whole history.
    pub fn of(history: &History) -> Self {
        Timelines::new(&history.setup).completed(history)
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

    /// Returns the last start of a broker that looks for the group in another partition, because `__consumer_offsets` has grown.
    pub fn last_move_of(&self, group: &str, before: EventId) -> Option<EventId> {
        self.coordinators.last_move(group, before)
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
            EventKind::Log { change: LogChange::Appended { transaction, .. }, .. } => {
                self.has_transactional_batches |= transaction.is_some();
                self.end_disk_failure(event, &event.node);
            }
            EventKind::Partition {
                change:
                    PartitionChange::Created { leader: Some(leader), .. }
                    | PartitionChange::Elected { leader: Some(leader), .. },
                ..
            } => self.end_disk_failure(event, leader),
            EventKind::Broker(BrokerEvent::StorageFailed { error }) => {
                let failures = self.disk_failures.entry(event.node.clone()).or_default();
                failures.set(event.id, Some(Arc::clone(error)));
            }
            EventKind::Program(act) => self.apply_to_program(event, act),
            EventKind::Client(_) => self.apply_to_consumer(event),
            _ => {}
        }
        self.work.apply(event, &self.consumption);
        self.advance.apply(event);
    }

    fn apply_to_program(&mut self, event: &Event, act: &ProgramEvent) {
        if ProducerTimeline::is_changed_by(act) {
            self.producers.entry(event.node.clone()).or_default().apply(event.id, act);
        }
        self.apply_to_consumer(event);
        self.consumption.apply(event, act);
        self.requests.apply(event, act);
    }

    fn apply_to_consumer(&mut self, event: &Event) {
        if let Some(consumer) = self.consumers.get_mut(&event.node) {
            consumer.apply(event);
        } else if ConsumerTimeline::is_begun_by(&event.kind) {
            self.consumers.entry(event.node.clone()).or_default().apply(event);
        }
    }

    fn end_disk_failure(&mut self, event: &Event, broker: &NodeName) {
        if let Some(failures) = self.disk_failures.get_mut(broker)
            && matches!(failures.now(), Some(Some(_)))
        {
            failures.set(event.id, None);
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
        if let MachineEvent::Started { .. } = change {
            self.starts.entry(event.node.clone()).or_default().push(event.id);
        }
        if let MachineEvent::Started { .. } | MachineEvent::Stopped { .. } = change
            && let Some(broker) = self.brokers.get_mut(&event.node)
        {
            broker.set(event.id, BrokerState::Gone);
        }
        self.apply_to_consumer(event);
    }

    /// True if a group coordinator reported this event after another one had loaded the group. Its commits precede all
    /// that its successor accepted, and take effect only if the successor accepted none.
    pub fn is_stale(&self, event: EventId) -> bool {
        self.stale.binary_search(&event).is_ok()
    }

    /// Replaces the coordinator-assigned member ids in a text with the names of their clients.
    pub fn with_names(&self, text: &str) -> String {
        let members = self.groups.values().flat_map(|group| &group.memberships);
        members.fold(text.to_owned(), |text, member| text.replace(&*member.id, &member.client))
    }

    /// Returns when the consumer invoked the last commit that has succeeded.
    pub fn last_confirmed_commit(&self, consumer: &str) -> Option<Instant> {
        self.consumers.get(consumer)?.commit_confirmed
    }

    /// Returns the consumer's last poll that returned records.
    pub fn last_receipt(&self, consumer: &str) -> Option<EventId> {
        self.consumers.get(consumer)?.received.values().map(|(poll, _)| *poll).max()
    }

    /// Returns the offset after the last record that the machine's latest process received, by consumer and partition.
    pub fn received_by(
        &self,
        machine: &str,
    ) -> impl Iterator<Item = (&NodeName, &TopicPartition, Offset)> {
        let own = self.consumers.iter().filter(move |(client, _)| machine_of(client) == machine);
        let started = self.starts(machine).next_back();
        own.flat_map(move |(client, consumer)| {
            let since = consumer.received.iter().filter(move |(_, it)| Some(it.0) > started);
            since.map(move |(partition, (_, next))| (client, partition, *next))
        })
    }

    /// True if the machine's latest process has begun a transaction, and has ended none since.
    pub fn is_in_transaction(&self, machine: &str) -> bool {
        let own = self.producers.iter().filter(|(client, _)| machine_of(client) == machine);
        let last = own.filter_map(|(_, it)| it.in_transaction.changes().last()).max();
        let started = self.starts(machine).next_back();
        last.is_some_and(|(event, is_open)| *is_open && Some(*event) > started)
    }

    /// Returns the starts of a machine, in order.
    pub fn starts(&self, node: &str) -> impl DoubleEndedIterator<Item = EventId> {
        self.starts.get(node).into_iter().flatten().copied()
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

#[cfg(test)]
mod tests {
    use retrial_script::history_of;

    use super::*;

    #[test]
    fn a_new_process_has_received_nothing_and_has_no_transaction() {
        let state = |script: &str| {
            let timelines = Timelines::of(&history_of(script));
            let received = timelines.received_by("billing/1").map(|(.., next)| next.0);
            (received.collect::<Vec<_>>(), timelines.is_in_transaction("billing/1"))
        };
        let open = "billing/1 initialises till\n billing/1 polls 0..4\n billing/1 opens";
        assert_eq!(state(open), (vec![5], true));
        assert_eq!(state(&format!("{open}\n billing/1 fails-to commit")), (vec![5], true));
        assert_eq!(state(&format!("{open}\n billing/1 ends commit")), (vec![5], false));
        assert_eq!(
            state(&format!("{open}\n billing/1 crashes\n billing/1 boots")),
            (vec![], false)
        );
    }
}
