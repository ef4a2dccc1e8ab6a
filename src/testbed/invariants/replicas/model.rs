//! Follows all partitions event by event.

use retrial_history::{
    BatchAt, BrokerEvent, ClusterEvent, Event, EventId, EventKind, FaultKind, History, LogChange,
    MachineEvent, NodeName, PartitionChange, Phase, ReplicaChange, Setup, TrialEvent,
};
use retrial_model::StaleReplicas;
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, SortedMap, SortedSet, TopicPartition};

use super::divergence::{DivergedFrom, Divergence, Followed};
use super::invariant::{Detected, Invariant, InvariantViolation};
use super::losses::{Loss, MachineState, Machines};
use super::partition::{Partition, Reported, Takeover, Truncation};
use super::producers::{Author, Rebuilt};
use super::{METADATA, heal, historical_bugs, log::StoredBatch};
use crate::violation::{Evidence, Violation};

/// The state of all replicas, and the violations so far.
#[derive(Debug)]
pub struct Replicas<'a> {
    setup: &'a Setup,
    events: &'a [Event],
    /// By topic and number.
    partitions: SortedMap<&'a str, SortedMap<i32, Partition<'a>>>,
    machines: Machines<'a>,
    /// The last vote of each voter: its epoch, its candidate and its event.
    votes: SortedMap<&'a str, (i32, &'a NodeName, EventId)>,
    violations: Vec<InvariantViolation>,
    /// Unexplained violations, by index, with the records that differ there.
    divergences: Vec<(usize, &'a TopicPartition, Divergence)>,
    /// True once the quorum has lost committed records with an exemption. Epochs and ISRs may then repeat.
    has_lost_metadata: bool,
    /// The event at which the final check began. Partitions must be healed then.
    checking: Option<EventId>,
}

impl<'a> Replicas<'a> {
    pub(crate) fn of(history: &'a History) -> Self {
        let mut model = Replicas {
            setup: &history.setup,
            events: &history.events,
            partitions: SortedMap::new(),
            machines: SortedMap::new(),
            votes: SortedMap::new(),
            violations: Vec::new(),
            divergences: Vec::new(),
            has_lost_metadata: false,
            checking: None,
        };
        let mut stale = StaleReplicas::default();
        history.events.iter().filter(|it| !stale.apply(it)).for_each(|event| model.apply(event));
        if let Some(event) = model.checking {
            model.check_end(event);
        }
        model.explain_divergences();
        model
    }

    /// Returns the violations in order, also the exempted ones.
    pub fn violations(&self) -> &[InvariantViolation] {
        &self.violations
    }

    /// Returns the number of checks of these invariants in some partitions, and all violations there.
    pub fn select(
        &self,
        wanted: &[Invariant],
        of: impl Fn(&TopicPartition) -> bool,
    ) -> (u64, Vec<Violation>) {
        let partitions = self.partitions().filter(|partition| of(partition.id));
        let examined = partitions.flat_map(|it| wanted.iter().map(|one| it.examined(*one))).sum();
        let found =
            self.violations.iter().filter(|it| wanted.contains(&it.invariant) && of(&it.partition));
        (examined, found.map(|it| it.violation.clone()).collect())
    }

    /// Returns an exemption for each time that it was used.
    pub(crate) fn exempted(&self) -> impl Iterator<Item = Exemption> {
        let skipped = self.partitions().flat_map(|partition| &partition.exempted).copied();
        self.violations.iter().filter_map(|it| it.exemption).chain(skipped)
    }

    /// Returns all partitions, sorted by name.
    pub fn partitions(&self) -> impl Iterator<Item = &Partition<'a>> {
        self.partitions.values().flat_map(SortedMap::values)
    }

    fn partitions_mut(&mut self) -> impl Iterator<Item = &mut Partition<'a>> {
        self.partitions.values_mut().flat_map(SortedMap::values_mut)
    }

    /// Returns `None` for a partition of which the history has nothing.
    pub fn partition(&self, id: &TopicPartition) -> Option<&Partition<'a>> {
        self.partitions.get(id.topic.as_str())?.get(&id.partition)
    }

    fn entry(&mut self, id: &'a TopicPartition) -> &mut Partition<'a> {
        let setup = self.setup;
        let of_topic = self.partitions.entry(id.topic.as_str()).or_default();
        of_topic.entry(id.partition).or_insert_with(|| {
            let own = setup.topics.get(id.topic.as_str()).map(|topic| topic.min_insync_replicas);
            Partition::new(id, own.unwrap_or(setup.min_insync_replicas))
        })
    }

    /// Runs a check on the partition, and records each violation with its cause.
    fn run_check(
        &mut self,
        id: &'a TopicPartition,
        check: impl FnOnce(&mut Partition<'a>, &Setup) -> Vec<Detected>,
    ) {
        let setup = self.setup;
        let partition = self.entry(id);
        let detected = check(partition, setup);
        if !detected.is_empty() {
            let of_topic = self.partitions.get_mut(id.topic.as_str());
            let partition = of_topic.and_then(|topic| topic.get_mut(&id.partition));
            let partition = partition.expect("made above");
            for mut detected in detected {
                let divergence = detected.divergence.take();
                let mut violation = partition.classify(detected, &self.machines);
                let is_metadata = partition.is_metadata();
                violation.exemption = (violation.exemption)
                    .or(self.has_lost_metadata.then_some(Exemption::MetadataLost))
                    .or_else(|| {
                        historical_bugs::exemption(setup, violation.invariant, is_metadata)
                    });
                self.has_lost_metadata |= is_metadata
                    && violation.invariant == Invariant::CommittedStays
                    && violation.exemption.is_some();
                if violation.violation.cause == Cause::Unexplained {
                    self.divergences.extend(
                        divergence.map(|divergence| (self.violations.len(), id, divergence)),
                    );
                }
                self.violations.push(violation);
            }
        }
    }

    fn apply(&mut self, event: &'a Event) {
        match &event.kind {
            EventKind::Replica { partition, change } => self.apply_role(event, partition, change),
            EventKind::Log { partition, change } => self.apply_log(event, partition, change),
            EventKind::Partition { partition, change } => {
                self.apply_decision(event, partition, change)
            }
            EventKind::Cluster(ClusterEvent::TopicDeleted { topic }) => {
                let gone = self.partitions.get_mut(&**topic).into_iter();
                gone.flat_map(SortedMap::values_mut).for_each(|it| it.reported = None);
            }
            EventKind::Machine(MachineEvent::Started { .. } | MachineEvent::Stopped { .. }) => {
                self.apply_machine(event)
            }
            EventKind::Machine(MachineEvent::Fault { fault, .. }) => {
                self.apply_fault(event, *fault)
            }
            EventKind::Broker(BrokerEvent::Voted { epoch, candidate }) => {
                self.apply_vote(event, *epoch, candidate)
            }
            EventKind::Broker(BrokerEvent::ElectionRead { epoch, chosen }) => {
                self.apply_election_state(event, *epoch, chosen.is_some())
            }
            EventKind::Trial(TrialEvent::Phase { phase: Phase::Check }) => {
                self.checking = Some(event.id)
            }
            EventKind::Trial(TrialEvent::Phase { .. })
            | EventKind::Machine(MachineEvent::Crashed { .. }) => self.checking = None,
            _ => {}
        }
    }

    fn apply_machine(&mut self, event: &'a Event) {
        let machine = self.machines.entry(&event.node).or_default();
        if let Some(MachineEvent::Stopped { loss }) = event.kind.machine() {
            machine.stop = Some((event.id, *loss));
            machine.is_up = false;
            for partition in self.partitions_mut() {
                if let Some(replica) = partition.replicas.get_mut(&*event.node) {
                    replica.leads = None;
                    replica.confirmed = None;
                }
            }
        } else {
            machine.is_up = true;
        }
    }

    fn apply_vote(&mut self, event: &'a Event, epoch: i32, candidate: &'a NodeName) {
        let node = &event.node;
        let before = self.votes.insert(node, (epoch, candidate, event.id));
        let Some((_, other, first)) =
            before.filter(|(then, other, _)| *then == epoch && *other != candidate)
        else {
            return;
        };
        let what = format!("{node} votes for {other} and for {candidate} in epoch {epoch}");
        let why = vec![
            Evidence::new(first, format!("{node} votes for {other}")),
            Evidence::new(event.id, format!("{node} votes for {candidate}")),
        ];
        self.report_double_vote(node, what, why);
    }

    /// Checks that a restarted voter still has its last vote. A second candidate rarely appears in time to reveal a
    /// lost one.
    fn apply_election_state(&mut self, event: &'a Event, epoch: i32, has_chosen: bool) {
        let node = &event.node;
        let Some(&(then, candidate, vote)) = self.votes.get(&**node) else { return };
        let has_forgotten = epoch < then || epoch == then && !has_chosen;
        if has_forgotten {
            let what = format!("{node} has forgotten its vote for {candidate} in epoch {then}");
            let why = vec![
                Evidence::new(vote, format!("{node} votes for {candidate}")),
                Evidence::new(event.id, format!("{node} starts without that vote")),
            ];
            self.report_double_vote(node, what, why);
        }
    }

    fn report_double_vote(&mut self, voter: &str, what: String, why: Vec<Evidence>) {
        let quorum = self.partitions.get(METADATA).and_then(|topic| topic.get(&0));
        if let Some(id) = quorum.map(|quorum| quorum.id) {
            match self.is_honest(voter) {
                true => self.run_check(id, |_, _| {
                    vec![Detected::new(Invariant::OneVotePerEpoch, what, why)]
                }),
                false => self.entry(id).exempted.push(Exemption::LyingDisk),
            }
        }
    }

    fn apply_fault(&mut self, event: &'a Event, fault: FaultKind) {
        match fault {
            FaultKind::LyingDisk => {
                self.machines.entry(&event.node).or_default().lies.get_or_insert(event.id);
            }
            FaultKind::WipedDisk => {
                self.votes.remove(&*event.node);
                for partition in self.partitions_mut() {
                    let Some(replica) = partition.replicas.get_mut(&*event.node) else { continue };
                    partition.wiped.insert(&event.node);
                    replica.log.restart(Offset(0));
                    replica.compared = Offset(0);
                    replica.high_watermark = Offset(0);
                    replica.synced = Offset(0);
                    replica.loss = Some(Loss { cause: Cause::WipedDisk, event: event.id });
                }
            }
            _ => {}
        }
    }

    fn apply_role(&mut self, event: &'a Event, id: &'a TopicPartition, change: &'a ReplicaChange) {
        match change {
            ReplicaChange::Leads { topic_id, epoch, start } => {
                let stops = self.machines.clone();
                self.entry(id).of_topic(topic_id);
                self.run_check(id, |partition, _| partition.leads(event, *epoch, *start, &stops));
            }
            ReplicaChange::Follows { topic_id, leader, epoch } => {
                let partition = self.entry(id);
                partition.of_topic(topic_id);
                let replica = partition.replica(&event.node);
                let leader = leader.as_ref();
                replica.followed.push(Followed { event: event.id, leader, epoch: *epoch });
                replica.pending_sync = None;
                replica.leads = None;
                replica.confirmed = None;
            }
            ReplicaChange::Diverged { leader, end, .. } => {
                let replica = self.entry(id).replica(&event.node);
                replica.divergence_reports.push(DivergedFrom {
                    event: event.id,
                    leader,
                    end: *end,
                });
            }
            ReplicaChange::HighWatermark { offset } => {
                self.run_check(id, |partition, setup| {
                    partition.high_watermark(event, *offset, setup)
                });
            }
            ReplicaChange::IsrChangeRequested { joining, .. } => {
                self.entry(id).proposed.extend(joining.iter().map(|member| &**member));
            }
            ReplicaChange::IsrConfirmed { isr, partition_epoch } => {
                self.run_check(id, |it, _| it.confirmed(event, names(isr), *partition_epoch));
            }
            _ => {}
        }
    }

    fn apply_log(&mut self, event: &'a Event, id: &'a TopicPartition, change: &'a LogChange) {
        if let Some(batch) = change.batch() {
            let LogChange::Appended { producer_id, transaction, .. } = change else {
                self.run_check(id, |it, _| it.has_synced(event).into_iter().collect());
                if self.setup.topics.get(id.topic.as_str()).is_some_and(|it| it.syncs_each_append) {
                    self.expect_sync(event, id);
                }
                return self.entry(id).append(&event.node, batch, event.id);
            };
            self.entry(id)
                .authors
                .insert(batch, Author { producer: *producer_id, part: *transaction });
            return self.run_check(id, |partition, _| partition.appended_by_leader(event, batch));
        }
        match change {
            LogChange::Truncated { from, to } => {
                let truncation =
                    Truncation { event: event.id, node: &event.node, from: *from, to: *to };
                self.run_check(id, |partition, _| {
                    partition.keeps_committed(&truncation).into_iter().collect()
                });
                // A voter syncs it with the next records.
                if to < from && id.topic.as_str() != METADATA {
                    self.expect_sync(event, id);
                }
                self.entry(id).truncate(truncation);
            }
            LogChange::Restarted { offset: at } => {
                let replica = self.entry(id).replica(&event.node);
                replica.log.restart(*at);
                replica.may_be_new = false;
                replica.compared = *at;
                // The snapshot that replaces the metadata log was synced before.
                replica.synced = if id.topic.as_str() == METADATA { *at } else { Offset(0) };
            }
            LogChange::Damaged { .. } => self.entry(id).damaged = Some(event.id),
            LogChange::Cleaned { upto } => {
                let partition = self.entry(id);
                partition.compared_from = partition.compared_from.max(*upto);
            }
            LogChange::StartMoved { offset } => {
                let partition = self.entry(id);
                if partition.replica(&event.node).leads.is_some() {
                    partition.compared_from = partition.compared_from.max(*offset);
                }
            }
            LogChange::Recovered { end, .. } => {
                let loss = self.machines.get(&*event.node).and_then(MachineState::loss);
                self.check_disk(event, id, |it, _| it.keeps_synced(event, *end));
                self.entry(id).recovered(&event.node, *end, loss);
            }
            LogChange::ProducersRebuilt { start, producers, aborted } => {
                let state = Rebuilt { start: *start, producers, aborted };
                self.check_disk(event, id, |it, _| it.producers_rebuilt(event, &state));
            }
            LogChange::Found { batches } => {
                let loss = self.machines.get(&*event.node).and_then(MachineState::loss);
                self.check_disk(event, id, |it, setup| {
                    it.has_no_gap(event, batches, setup, loss.is_some())
                });
                self.entry(id).found(event, batches, loss);
            }
            LogChange::Flushed { upto } => {
                let replica = self.entry(id).replica(&event.node);
                replica.synced = replica.synced.max(*upto).min(replica.log.end());
                replica.pending_sync = None;
            }
            _ => {}
        }
    }

    fn expect_sync(&mut self, event: &'a Event, id: &'a TopicPartition) {
        // Apache Kafka does not show its syncs.
        if !self.setup.apache_kafka {
            self.entry(id).replica(&event.node).pending_sync = Some(event);
        }
    }

    /// False if the machine's disk has lied.
    fn is_honest(&self, node: &str) -> bool {
        self.machines.get(node).is_none_or(|machine| machine.lies.is_none())
    }

    /// Checks what a replica has read from its disk. A disk that has lied, or a corrupted log, may contain anything.
    fn check_disk(
        &mut self,
        event: &Event,
        id: &'a TopicPartition,
        check: impl FnOnce(&mut Partition<'a>, &Setup) -> Option<Detected>,
    ) {
        let lie = (!self.is_honest(&event.node)).then_some(Exemption::LyingDisk);
        self.run_check(id, |partition, setup| {
            let exemption = lie.or(partition.damaged.map(|_| Exemption::DamagedLog));
            let detected = check(partition, setup);
            Vec::from_iter(
                detected.and_then(|detected| {
                    exemption.map_or(Some(detected), |it| partition.exempt(it))
                }),
            )
        });
    }

    fn apply_decision(
        &mut self,
        event: &'a Event,
        id: &'a TopicPartition,
        of: &'a PartitionChange,
    ) {
        match of {
            PartitionChange::Created {
                topic_id,
                replicas,
                leader,
                isr,
                epoch,
                partition_epoch,
            } => {
                let partition = self.entry(id);
                partition.of_topic(topic_id);
                partition.reported = Some(Reported {
                    leader: leader.as_ref(),
                    epoch: *epoch,
                    partition_epoch: *partition_epoch,
                    isr: names(isr),
                    replicas: names(replicas),
                    event: event.id,
                });
                partition.granted.insert(*epoch, leader.as_ref());
                partition.isrs.insert(*partition_epoch, names(isr));
            }
            PartitionChange::Elected { leader, epoch, partition_epoch, how, .. } => {
                let partition = self.entry(id);
                partition.granted.insert(*epoch, leader.as_ref());
                partition.elections.insert(*epoch, (*how, event.id));
                let reported =
                    partition.reported.get_or_insert_with(|| Reported::unknown(event.id));
                reported.event = event.id;
                reported.leader = leader.as_ref();
                reported.epoch = *epoch;
                reported.partition_epoch = *partition_epoch;
            }
            PartitionChange::IsrShrunk { isr, partition_epoch, .. }
            | PartitionChange::IsrExpanded { isr, partition_epoch, .. } => {
                self.run_check(id, |it, _| it.isr_changed(event, names(isr), *partition_epoch));
            }
            PartitionChange::ReplicasChanged { replicas } => {
                // The decision that ends a reassignment may also add the last new replica to the ISR.
                let later = self.events[event.id.0 as usize + 1..].iter();
                let mut at_once = later.take_while(|next| next.at == event.at);
                let isr = at_once.find_map(|next| match next.kind.partition_change()? {
                    (of, PartitionChange::IsrExpanded { isr, .. }) if of == id => Some(names(isr)),
                    _ => None,
                });
                self.run_check(id, |it, _| {
                    it.reassigned(event, names(replicas), isr).into_iter().collect()
                });
            }
        }
    }

    /// Explains divergences, once the whole history is known.
    fn explain_divergences(&mut self) {
        for (violation, id, divergence) in std::mem::take(&mut self.divergences) {
            let partition = self.partition(id);
            let Some((cause, why)) = partition.and_then(|partition| partition.why(&divergence))
            else {
                continue;
            };
            let violation = &mut self.violations[violation].violation;
            violation.cause = cause;
            violation.why.extend(why);
            violation.why.sort_by_key(|evidence| evidence.event);
        }
    }

    /// Checks that all partitions are healed, once everything has settled.
    fn check_end(&mut self, event: EventId) {
        let ids: Vec<_> = self.partitions().map(|partition| partition.id).collect();
        let recent = heal::first_recent(self.events);
        for id in ids.into_iter().filter(|id| id.topic.as_str() != METADATA) {
            self.run_check(id, |partition, _| heal::check(partition, event, recent));
        }
    }
}

fn names(names: &[NodeName]) -> SortedSet<&str> {
    names.iter().map(|name| &**name).collect()
}

impl<'a> Partition<'a> {
    fn append(&mut self, node: &'a NodeName, batch: BatchAt, event: EventId) {
        let committed = self.committed.end();
        let author = self.authors.get(&batch).copied();
        let replica = self.replica(node);
        replica.may_be_new = false;
        replica.markers.retain(|_, marker| marker.batch.base < batch.base);
        if let Some(author) = author.filter(Author::is_marker) {
            replica.markers.insert(author.producer, StoredBatch { batch, event });
        }
        replica.log.append(batch, event);
        replica.synced = replica.synced.min(batch.base);
        // The replica has every committed record again.
        if replica.log.end() >= committed {
            replica.loss = None;
        }
    }

    fn appended_by_leader(&mut self, event: &'a Event, batch: BatchAt) -> Vec<Detected> {
        self.appends.push(StoredBatch { batch, event: event.id });
        let led = self.leaders.values().any(|(node, _)| **node == event.node);
        let leads = self.replicas.get(&*event.node).and_then(|replica| replica.leads);
        self.append(&event.node, batch, event.id);
        // A single replica does not report its epochs.
        if !led
            || self.had_single_replica
            || self.reported.as_ref().is_some_and(|it| it.replicas.len() == 1)
        {
            return Vec::new();
        }
        self.examine(Invariant::ServesInEpoch);
        if leads.is_some_and(|(epoch, _)| epoch == batch.epoch) {
            return Vec::new();
        }
        let what = format!("{} took records of epoch {} for {}", event.node, batch.epoch, self.id);
        let says = match leads {
            Some((epoch, _)) => format!("{what}, which it leads in epoch {epoch}"),
            None => format!("{what}, which it does not lead"),
        };
        vec![Detected::new(
            Invariant::ServesInEpoch,
            says.clone(),
            vec![Evidence::new(event.id, says)],
        )]
    }

    fn truncate(&mut self, truncation: Truncation<'a>) {
        let replica = self.replica(truncation.node);
        replica.log.truncate(truncation.to);
        replica.synced = replica.synced.min(truncation.to);
        replica.compared = replica.compared.min(truncation.to);
        replica.high_watermark = replica.high_watermark.min(truncation.to);
        self.truncations.push(truncation);
    }

    fn recovered(&mut self, node: &'a NodeName, end: Offset, loss: Option<Loss>) {
        let replica = self.replica(node);
        if end < replica.log.end() {
            replica.log.truncate(end);
            replica.loss = loss.or(replica.loss);
        }
        replica.may_be_new = false;
        replica.pending_sync = None;
        replica.synced = replica.synced.min(end);
        replica.compared = replica.compared.min(end);
        replica.high_watermark = replica.high_watermark.min(end);
    }

    /// Replaces the known batches of a log by those found on the disk.
    fn found(&mut self, event: &'a Event, batches: &[BatchAt], loss: Option<Loss>) {
        let replica = self.replica(&event.node);
        let before = replica.log.end();
        replica.may_be_new = false;
        replica.log.replace(batches, event.id);
        replica.synced = replica.synced.min(replica.log.end());
        if replica.log.end() < before {
            replica.loss = loss.or(replica.loss);
        }
    }

    /// Records a takeover: the previous leader, and the records that the new one has and lacks.
    pub(super) fn record_takeover(
        &mut self,
        event: &'a Event,
        epoch: i32,
        start: Offset,
        machines: &Machines<'a>,
    ) {
        let before = self.leaders.range(..epoch).next_back().map(|(_, (node, _))| *node);
        let stop = before.and_then(|node| machines.get(&**node));
        let stop = stop.filter(|machine| !machine.is_up || before == Some(&event.node));
        let excluded = [&*event.node, before.map_or("", |node| &**node)];
        let loss = self.replicas.get(&*event.node).and_then(|replica| replica.loss);
        self.takeovers.push(Takeover {
            event: event.id,
            leader: &event.node,
            epoch,
            start,
            previous: before,
            stop: stop.and_then(|machine| machine.stop).map(|(stop, _)| stop),
            how: self.elections.get(&epoch).map(|(how, _)| *how),
            loss,
            fetched: self.ends_without(&excluded),
        });
    }
}
