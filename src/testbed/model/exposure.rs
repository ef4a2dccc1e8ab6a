//! When the work behind a verdict could be harmed, and by which faults.
//!
//! This changes no verdict, only the evidence that a verdict claims. So in doubt a fault does not count.

use retrial_history::{
    ClientEvent, Delivery, Event, EventId, FaultKind, NodeName, ProgramEvent, RecordId,
};
use retrial_plan::{Guarantee, Reference, Subject};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition, node_id};

use crate::timelines::{END, OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use crate::{clients::machine_of, groups::first_after, model::Model};

/// Periods of a history, each with its first and its last event.
#[derive(Default)]
struct Periods(Vec<(EventId, EventId)>);

impl Periods {
    fn add(&mut self, from: EventId, to: EventId) {
        match self.0.last_mut() {
            Some((first, last)) if (*first..=*last).contains(&from) => *last = to.max(*last),
            _ => self.0.push((from, to)),
        }
    }

    fn overlap(&self, from: EventId, to: EventId) -> bool {
        self.0.iter().any(|(first, last)| *first <= to && from <= *last)
    }
}

/// The periods in which the work that one guarantee covers was open to faults.
pub struct Exposure<'m> {
    model: &'m Model<'m>,
    /// When each client's machine had unfinished work. It is open to faults of that machine, and of what it uses.
    clients: SortedMap<&'m str, Periods>,
    /// When the cluster had work of its own, such as a record that a replica still lacked.
    cluster: Periods,
    /// When a record was stored and still needed. Once all replicas have it, only a loss of storage can harm it.
    stored: Periods,
    /// The same for a record with a single replica, which also depends on that broker's recovery from a crash.
    stored_once: Periods,
    /// The topics of the work. It is empty if the work may be in any.
    topics: SortedSet<&'m str>,
}

impl<'m> Exposure<'m> {
    /// Finds them for the guarantee of a group, topic or client.
    pub fn of(model: &'m Model<'m>, guarantee: Guarantee, of: &'m str) -> Self {
        use Guarantee::*;
        let (clients, cluster, stored, stored_once, topics) = Default::default();
        let mut exposure = Exposure { model, clients, cluster, stored, stored_once, topics };
        let setup = &model.history.setup;
        match guarantee {
            ReplicasAgree | QuorumAgrees | ClusterHeals => exposure.cluster.add(EventId(0), END),
            ProtocolConformance | NoReadCycle | NoWriteCycle => {
                exposure.cluster.add(EventId(0), END);
                setup.topics.keys().for_each(|topic| exposure.add_sends(guarantee, topic));
                setup.groups.keys().for_each(|group| exposure.add_deliveries(guarantee, group));
            }
            KeepsWorking if !setup.groups.contains_key(of) => {
                model.starts(of).for_each(|start| exposure.add_work(of, start, END));
            }
            OneOwner
            | ZombiesCannotCommit
            | OnlyMovedPartitionsStop
            | StaticMembersKeepPartitions
            | PositionsFollowCommits
            | GroupSettles
            | KeepsWorking => {
                for join in &model.group(of).joins {
                    exposure.add_work(&join.event.node, join.event.id, END);
                }
            }
            _ if guarantee == WritesAccepted || guarantee.applies_to_topics() => {
                exposure.add_sends(guarantee, of);
            }
            _ if setup.callers.contains_key(of) => exposure.add_requests(of),
            _ => setup
                .with_additional(of)
                .for_each(|group| exposure.add_deliveries(guarantee, group)),
        }
        exposure
    }

    /// True if the fault, while it lasted, was in a place on which unfinished work depended.
    pub fn is_hit_by(&self, fault: &Event, kind: FaultKind) -> bool {
        use FaultKind::*;
        let end = match kind {
            // These are over at once, but what they leave behind meets later work.
            MovedClock | ForgottenConnections => END,
            _ => self.model.end_of_fault(fault),
        };
        let meets = |periods: &Periods| periods.overlap(fault.id, end);
        // Both ends of a link must matter: the isolation of an unrelated client has a broker at the other end.
        let node = machine_of(&fault.node);
        let places = [node, Model::peer_in_fault(fault).unwrap_or(node)];
        let harms_storage = match kind {
            BrokerPowerLoss | WipedDisk | DamagedLog | FailingDisk => meets(&self.stored),
            BrokerCrash => meets(&self.stored_once),
            _ => false,
        };
        let is_in_cluster = places.iter().all(|place| self.is_served_by(place));
        (is_in_cluster && (harms_storage || meets(&self.cluster)))
            || self.clients.iter().any(|(client, work)| {
                places.iter().all(|place| self.depends_on(client, place)) && meets(work)
            })
    }

    /// True for a node of the cluster, unless it is no controller and has had no replica that the work needs.
    fn is_served_by(&self, node: &str) -> bool {
        let is_needed = |topic: &str| {
            self.topics.contains(topic) || [OFFSETS_TOPIC, TRANSACTIONS_TOPIC].contains(&topic)
        };
        let mut needed = self
            .model
            .partitions
            .all()
            .filter(|(partition, _)| is_needed(partition.topic.as_str()));
        let is_among = |nodes: &[NodeName]| nodes.iter().any(|other| **other == *node);
        node_id(node).is_some()
            && (self.topics.is_empty()
                || is_among(&self.model.history.setup.voters)
                || needed.any(|(_, timeline)| {
                    timeline.logs.contains_key(node) || is_among(timeline.replicas())
                }))
    }

    /// True for the client's own machine, a node that serves it, and a machine to which it has sent a request.
    fn depends_on(&self, client: &str, machine: &str) -> bool {
        let is_request = |event: &Event| matches!(event.kind.program(), Some(ProgramEvent::PeerRequested { peer, .. }) if **peer == *machine);
        let model = self.model;
        let is_real = || {
            model.is_program(client)
                || model.history.setup.servers.iter().any(|server| **server == *client)
        };
        client == machine
            || self.is_served_by(machine)
            || (is_real() && model.events_on(client, ..).any(is_request))
    }

    /// Adds work of a client, which ends with its process at the latest.
    fn add_work(&mut self, client: &'m str, from: EventId, to: EventId) {
        let machine = machine_of(client);
        let stop = self.model.stop_after(machine, from);
        self.clients.entry(machine).or_default().add(from, to.min(stop.unwrap_or(END)));
    }

    /// A send is unfinished until its outcome is known, and that of its transaction.
    fn add_sends(&mut self, guarantee: Guarantee, of: &str) {
        use Guarantee::*;
        let model = self.model;
        let needs_log =
            !matches!(guarantee, WritesAccepted | NoDuplicateAppend | PartitionOrder | KeyOrder);
        let group = Reference::parse(of).as_kind(Subject::Group);
        let mut writers = SortedMap::new();
        for end in &model.send_ends {
            let is_writer = || {
                model.writes_to(&end.node, of)
                    || group.is_some_and(|group| model.works_for(&end.node, group))
            };
            if *writers.entry(&*end.node).or_insert_with(is_writer)
                && needs_log
                && let Some(ProgramEvent::SendEnded {
                    record,
                    partition: Some(partition),
                    offset,
                    ..
                }) = end.kind.program()
            {
                self.add_record(record, partition, *offset, END);
            }
        }
        for (writer, _) in writers.into_iter().filter(|(_, is_writer)| *is_writer) {
            self.add_calls(writer);
        }
    }

    fn add_calls(&mut self, producer: &'m str) {
        let (mut sends, mut is_in_transaction, mut since) = (0_u64, false, None);
        for event in self.model.events_on(producer, ..) {
            match event.kind.program() {
                Some(ProgramEvent::Sent { topic, .. }) => {
                    self.topics.insert(topic);
                    sends += 1;
                }
                Some(ProgramEvent::SendEnded { .. }) => sends = sends.saturating_sub(1),
                Some(ProgramEvent::TransactionBegun) => is_in_transaction = true,
                Some(ProgramEvent::TransactionEnded { .. }) => is_in_transaction = false,
                _ if event.kind.is_stop() => (sends, is_in_transaction) = (0, false),
                _ => continue,
            }
            if sends > 0 || is_in_transaction {
                since.get_or_insert(event.id);
            } else if let Some(from) = since.take() {
                self.add_work(producer, from, event.id);
            }
        }
        if let Some(from) = since {
            self.add_work(producer, from, END);
        }
    }

    /// Adds a record that the cluster has to keep until the event.
    fn add_record(
        &mut self,
        record: &RecordId,
        partition: &TopicPartition,
        offset: Offset,
        until: EventId,
    ) {
        let Some(sent) = self.model.sent(record) else { return };
        let timeline = self.model.partitions.at(partition, sent);
        self.stored.add(sent, until);
        if timeline.replicas().len() <= 1 {
            self.stored_once.add(sent, until);
        }
        let copies = timeline.replicas().iter().filter_map(|replica| {
            let mut ends = timeline.logs.get(replica)?.end.during(sent..).iter();
            ends.find(|(_, end)| *end > offset).map(|(copied, _)| *copied)
        });
        self.cluster.add(sent, copies.max().unwrap_or(sent).min(until));
    }

    /// A delivery is unfinished until it is both processed and committed.
    fn add_deliveries(&mut self, guarantee: Guarantee, group: &'m str) {
        use Guarantee::*;
        let model = self.model;
        let setup = &model.history.setup;
        let outputs =
            setup.producers.iter().filter(|(producer, _)| model.works_for(producer, group));
        let topics = model.topics_of(group).iter().chain(outputs.map(|(_, output)| &output.topic));
        self.topics.extend(topics.map(|topic| &**topic));
        // A record that has not been delivered yet can be lost or delayed, but not repeated.
        let covers_waiting = !matches!(
            guarantee,
            ProcessedAtMostOnce | EffectAtMostOnce | NoCommitPassesUnprocessed
        );
        for poll in &model.group(group).polls {
            for batch in poll.kind.polled().chunk_by(|one, next| one.partition == next.partition) {
                let (first, last) = (&batch[0], &batch[batch.len() - 1]);
                let mut from = poll.id;
                if let Some(record) = first.record.as_ref().filter(|_| covers_waiting) {
                    let until = if guarantee == CommittedReadsStable { END } else { poll.id };
                    self.add_record(record, &first.partition, first.offset, until);
                    let joined = model.joined_or_started(group, &poll.node, poll.id);
                    from = model.sent(record).map_or(from, |sent| sent.max(joined));
                }
                let handled = batch.iter().map(|delivery| self.handled(group, poll, delivery));
                let finished = handled.fold(self.committed(group, poll, last), EventId::max);
                self.add_work(&poll.node, from, finished);
            }
        }
    }

    /// Returns the last event of the work on a delivery. It is the poll if the history shows none.
    fn handled(&self, group: &str, poll: &Event, delivery: &Delivery) -> EventId {
        let Delivery { partition, offset, record } = delivery;
        let Some(entry) = self.model.consumption.entry(group, partition, *offset, record.as_ref())
        else {
            return poll.id;
        };
        let again = first_after(&entry.delivered, poll.id).unwrap_or(END);
        let events = entry.processed.iter().chain(&entry.effects).copied();
        let last = events.filter(|event| (poll.id..again).contains(event)).max();
        // A real program may owe nothing for a record. A simulated one has it in hand until it polls again.
        let next_poll =
            || first_after(&self.model.activity[&*poll.node].polls, poll.id).unwrap_or(END);
        last.unwrap_or_else(
            || if self.model.is_program(&poll.node) { poll.id } else { next_poll() },
        )
    }

    /// Returns the event from which a restart would not repeat a delivery.
    fn committed(&self, group: &'m str, poll: &Event, delivery: &'m Delivery) -> EventId {
        let model = self.model;
        if model.shares.contains_key(group) {
            let mut later = model.events_on(&poll.node, poll.id..);
            let acknowledged = later.find(|event| {
                matches!(event.kind.client(), Some(ClientEvent::Acknowledged { .. }))
            });
            return acknowledged.map_or(END, |event| event.id);
        }
        let commits =
            model.commits.get(&(group, &delivery.partition)).map_or(&[][..], Vec::as_slice);
        let later = &commits[commits.partition_point(|commit| commit.event < poll.id)..];
        later.iter().find(|commit| commit.upto > delivery.offset).map_or(END, |commit| commit.event)
    }

    /// A request is unfinished until its last effect, on each machine that has one.
    fn add_requests(&mut self, caller: &'m str) {
        for request in self.model.requests.of(caller) {
            let effects = request.traces.iter().map(|trace| trace.event);
            let events = request.attempts.iter().copied().chain(request.accepted).chain(effects);
            let Some((from, to)) = events.clone().min().zip(events.max()) else { continue };
            for machine in request.traces.iter().map(|trace| &*trace.by).chain([caller]) {
                self.clients.entry(machine).or_default().add(from, to);
            }
        }
    }
}
