//! Replays the logs of all partitions event by event, and runs the checks.

use retrial_history::{
    BatchAt, BrokerEvent, Event, EventId, EventKind, FaultKind, LogChange, MachineEvent, NodeName,
    PartitionChange, Phase, ReplicaChange, Setup,
};
use retrial_model::{END, METADATA_TOPIC, Model};
use retrial_plan::{Cause, Exemption};
use retrial_types::{Offset, SortedMap, TopicPartition};

use super::invariant::{Detected, Invariant, InvariantViolation};
use super::partition::{Partition, Takeover, Truncation};
use super::producers::{Author, Rebuilt};
use super::view::{View, names};
use super::{divergence::Divergence, heal, historical_bugs, log::StoredBatch, losses::Loss};
use crate::violation::{Evidence, Violation};

/// The state of all replicas, and the violations so far.
#[derive(Debug)]
pub struct Replicas<'a> {
    setup: &'a Setup,
    /// By topic and number.
    partitions: SortedMap<&'a str, SortedMap<i32, Partition<'a>>>,
    /// The last vote of each voter: its epoch, its candidate and its event.
    votes: SortedMap<&'a str, (i32, &'a NodeName, EventId)>,
    violations: Vec<InvariantViolation>,
    /// Unexplained violations, by index, with the records that differ there.
    divergences: Vec<(usize, &'a TopicPartition, Divergence)>,
    /// True once the quorum has lost committed records with an exemption. Epochs and ISRs may then repeat.
    has_lost_metadata: bool,
}

impl<'a> Replicas<'a> {
    pub(crate) fn of(model: &Model<'a>) -> Self {
        let mut replicas = Replicas {
            setup: &model.history.setup,
            partitions: SortedMap::new(),
            votes: SortedMap::new(),
            violations: Vec::new(),
            divergences: Vec::new(),
            has_lost_metadata: false,
        };
        let events = model.history.events.iter().filter(|it| !model.partitions.is_stale(it.id));
        events.for_each(|event| replicas.apply(model, event));
        replicas.check_end(model);
        replicas.explain_divergences(model);
        replicas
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

    /// Returns the exemptions that [`Invariant::Heals`] used for these partitions.
    pub fn unhealed(
        &self,
        of: impl Fn(&TopicPartition) -> bool,
    ) -> impl Iterator<Item = Exemption> {
        let partitions = self.partitions().filter(move |partition| of(partition.id));
        let used = partitions.flat_map(|partition| &partition.exempted).copied();
        used.filter(|used| matches!(used, Exemption::LastReplicaWiped | Exemption::RecentAppend))
    }

    /// Returns an exemption for each time that it was used.
    pub(crate) fn exempted(&self) -> impl Iterator<Item = Exemption> {
        let skipped = self.partitions().flat_map(|partition| &partition.exempted).copied();
        self.violations.iter().filter_map(|it| it.exemption).chain(skipped)
    }

    /// Returns all partitions, sorted by name.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = &Partition<'a>> {
        self.partitions.values().flat_map(SortedMap::values)
    }

    fn partitions_mut(&mut self) -> impl Iterator<Item = &mut Partition<'a>> {
        self.partitions.values_mut().flat_map(SortedMap::values_mut)
    }

    /// Returns `None` for a partition of which the history has nothing.
    pub(super) fn partition(&self, id: &TopicPartition) -> Option<&Partition<'a>> {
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

    /// Runs a check on the partition as it is before the event, and records each violation with its cause.
    fn run_check<D: IntoIterator<Item = Detected>>(
        &mut self,
        model: &Model<'a>,
        event: EventId,
        id: &'a TopicPartition,
        check: impl FnOnce(&mut Partition<'a>, &View<'_, 'a>) -> D,
    ) {
        let partition = self.entry(id);
        let view = partition.view(model, event);
        for detected in check(partition, &view) {
            self.report(&view, detected);
        }
    }

    fn report(&mut self, view: &View<'_, 'a>, mut detected: Detected) {
        let divergence = detected.divergence.take();
        let partition = self.entry(view.id);
        let mut violation = partition.classify(detected, view);
        let is_metadata = partition.is_metadata();
        violation.exemption = (violation.exemption)
            .or(self.has_lost_metadata.then_some(Exemption::MetadataLost))
            .or_else(|| historical_bugs::exemption(self.setup, violation.invariant, is_metadata));
        self.has_lost_metadata |= is_metadata
            && violation.invariant == Invariant::CommittedStays
            && violation.exemption.is_some();
        if violation.violation.cause == Cause::Unexplained {
            self.divergences.extend(divergence.map(|it| (self.violations.len(), view.id, it)));
        }
        self.violations.push(violation);
    }

    fn apply(&mut self, model: &Model<'a>, event: &'a Event) {
        match &event.kind {
            EventKind::Replica { partition, change } => {
                self.apply_role(model, event, partition, change)
            }
            EventKind::Log { partition, change } => self.apply_log(model, event, partition, change),
            EventKind::Partition { partition, change } => {
                self.apply_decision(model, event, partition, change)
            }
            EventKind::Machine(MachineEvent::Stopped { .. }) => {
                let own = self.partitions_mut().filter_map(|it| it.replicas.get_mut(&*event.node));
                own.for_each(|replica| replica.confirmed = None);
            }
            EventKind::Machine(MachineEvent::Fault { fault: FaultKind::WipedDisk, .. }) => {
                self.wipe(event)
            }
            EventKind::Broker(BrokerEvent::Voted { epoch, candidate }) => {
                self.apply_vote(model, event, *epoch, candidate)
            }
            EventKind::Broker(BrokerEvent::ElectionRead { epoch, chosen }) => {
                self.apply_election_state(model, event, *epoch, chosen.is_some())
            }
            _ => {}
        }
    }

    fn apply_vote(
        &mut self,
        model: &Model<'a>,
        event: &'a Event,
        epoch: i32,
        candidate: &'a NodeName,
    ) {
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
        self.report_double_vote(model, event, what, why);
    }

    /// Checks that a restarted voter still has its last vote. A second candidate rarely appears in time to reveal a
    /// lost one.
    fn apply_election_state(
        &mut self,
        model: &Model<'a>,
        event: &'a Event,
        epoch: i32,
        has_chosen: bool,
    ) {
        let node = &event.node;
        let Some(&(then, candidate, vote)) = self.votes.get(&**node) else { return };
        let has_forgotten = epoch < then || epoch == then && !has_chosen;
        if has_forgotten {
            let what = format!("{node} has forgotten its vote for {candidate} in epoch {then}");
            let why = vec![
                Evidence::new(vote, format!("{node} votes for {candidate}")),
                Evidence::new(event.id, format!("{node} starts without that vote")),
            ];
            self.report_double_vote(model, event, what, why);
        }
    }

    fn report_double_vote(
        &mut self,
        model: &Model<'a>,
        event: &Event,
        what: String,
        why: Vec<Evidence>,
    ) {
        let Some(quorum) = self.partitions.get(METADATA_TOPIC).and_then(|topic| topic.get(&0))
        else {
            return;
        };
        self.run_check(model, event.id, quorum.id, |quorum, view| match view.lie(&event.node) {
            Some(_) => quorum.exempt(Exemption::LyingDisk),
            None => Some(Detected::new(Invariant::OneVotePerEpoch, what, why)),
        });
    }

    fn wipe(&mut self, event: &'a Event) {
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

    fn apply_role(
        &mut self,
        model: &Model<'a>,
        event: &'a Event,
        id: &'a TopicPartition,
        change: &'a ReplicaChange,
    ) {
        match change {
            ReplicaChange::Leads { topic_id, epoch, start } => {
                self.entry(id).of_topic(topic_id, event.id);
                self.run_check(model, event.id, id, |it, view| {
                    it.leads(event, *epoch, *start, view)
                });
            }
            ReplicaChange::Follows { topic_id, .. } => {
                let partition = self.entry(id);
                partition.of_topic(topic_id, event.id);
                let replica = partition.replica(&event.node);
                replica.pending_sync = None;
                replica.confirmed = None;
            }
            ReplicaChange::HighWatermark { offset } => {
                self.run_check(model, event.id, id, |it, view| {
                    it.high_watermark(event, *offset, view)
                });
            }
            ReplicaChange::IsrChangeRequested { joining, .. } => {
                self.entry(id).proposed.extend(joining.iter().map(|member| &**member));
            }
            ReplicaChange::IsrConfirmed { isr, partition_epoch } => {
                self.run_check(model, event.id, id, |it, view| {
                    it.confirmed(view, event, isr, *partition_epoch)
                });
            }
            _ => {}
        }
    }

    fn apply_log(
        &mut self,
        model: &Model<'a>,
        event: &'a Event,
        id: &'a TopicPartition,
        change: &'a LogChange,
    ) {
        if let Some(batch) = change.batch() {
            let LogChange::Appended { producer_id, transaction, .. } = change else {
                self.run_check(model, event.id, id, |it, _| it.has_synced(event));
                if self.setup.topics.get(id.topic.as_str()).is_some_and(|it| it.syncs_each_append) {
                    self.expect_sync(event, id);
                }
                return self.entry(id).append(&event.node, batch, event.id);
            };
            self.entry(id)
                .authors
                .insert(batch, Author { producer: *producer_id, part: *transaction });
            return self.run_check(model, event.id, id, |it, view| it.appended(view, event, batch));
        }
        match change {
            LogChange::Truncated { from, to } => {
                let truncation =
                    Truncation { event: event.id, node: &event.node, from: *from, to: *to };
                self.run_check(model, event.id, id, |it, view| {
                    it.keeps_committed(view, &truncation)
                });
                // A voter syncs it with the next records.
                if to < from && id.topic.as_str() != METADATA_TOPIC {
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
                replica.synced = if id.topic.as_str() == METADATA_TOPIC { *at } else { Offset(0) };
            }
            LogChange::Cleaned { upto } => {
                let partition = self.entry(id);
                partition.compared_from = partition.compared_from.max(*upto);
            }
            LogChange::StartMoved { offset } => {
                let partition = self.entry(id);
                if partition.view(model, event.id).leads(&event.node).is_some() {
                    partition.compared_from = partition.compared_from.max(*offset);
                }
            }
            LogChange::Recovered { end, .. } => {
                let loss = self.entry(id).view(model, event.id).loss(&event.node);
                self.check_disk(model, event, id, |it, _| it.keeps_synced(event, *end));
                self.entry(id).recovered(&event.node, *end, loss);
            }
            LogChange::ProducersRebuilt { start, producers, aborted } => {
                let state = Rebuilt { start: *start, producers, aborted };
                self.check_disk(model, event, id, |it, _| it.producers_rebuilt(event, &state));
            }
            LogChange::Found { batches } => {
                let loss = self.entry(id).view(model, event.id).loss(&event.node);
                self.check_disk(model, event, id, |it, view| it.has_no_gap(event, batches, view));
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

    /// Checks what a replica has read from its disk. A disk that has lied, or a corrupted log, may contain anything.
    fn check_disk(
        &mut self,
        model: &Model<'a>,
        event: &Event,
        id: &'a TopicPartition,
        check: impl FnOnce(&mut Partition<'a>, &View<'_, 'a>) -> Option<Detected>,
    ) {
        self.run_check(model, event.id, id, |partition, view| {
            let detected = check(partition, view)?;
            let lie = view.lie(&event.node).map(|_| Exemption::LyingDisk);
            let exemption = lie.or(view.damage().map(|_| Exemption::DamagedLog));
            exemption.map_or(Some(detected), |it| partition.exempt(it))
        });
    }

    fn apply_decision(
        &mut self,
        model: &Model<'a>,
        event: &'a Event,
        id: &'a TopicPartition,
        change: &'a PartitionChange,
    ) {
        match change {
            PartitionChange::Created { topic_id, .. } => {
                self.entry(id).of_topic(topic_id, event.id)
            }
            PartitionChange::Elected { .. } => _ = self.entry(id),
            PartitionChange::IsrShrunk { isr, partition_epoch, .. }
            | PartitionChange::IsrExpanded { isr, partition_epoch, .. } => {
                self.run_check(model, event.id, id, |it, view| {
                    it.isr_changed(view, event, isr, *partition_epoch)
                });
            }
            PartitionChange::ReplicasChanged { replicas } => {
                self.run_check(model, event.id, id, |it, view| {
                    it.reassigned(event, view, names(replicas))
                });
            }
        }
    }

    /// Explains divergences, once the whole history is known.
    fn explain_divergences(&mut self, model: &Model<'a>) {
        for (violation, id, divergence) in std::mem::take(&mut self.divergences) {
            let reason =
                self.partition(id).and_then(|it| it.why(&it.view(model, END), &divergence));
            let Some((cause, why)) = reason else {
                continue;
            };
            let violation = &mut self.violations[violation].violation;
            violation.cause = cause;
            violation.why.extend(why);
            violation.why.sort_by_key(|evidence| evidence.event);
        }
    }

    /// Checks that all partitions are healed, once everything has settled.
    fn check_end(&mut self, model: &Model<'a>) {
        let Some(check) = model.phase(Phase::Check) else { return };
        // A panic during the check leaves the cluster in any state.
        if model.aborted_by.is_some_and(|it| it.id > check.id && it.kind.machine().is_some()) {
            return;
        }
        let ids: Vec<_> = self.partitions().map(|partition| partition.id).collect();
        for id in ids.into_iter().filter(|id| id.topic.as_str() != METADATA_TOPIC) {
            self.run_check(model, END, id, |it, view| heal::check(it, view, check.id));
        }
    }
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

    /// Applies a leader's append, and checks that it leads in the batch's epoch.
    fn appended(
        &mut self,
        view: &View<'_, 'a>,
        event: &'a Event,
        batch: BatchAt,
    ) -> Option<Detected> {
        self.append(&event.node, batch, event.id);
        let led = self.leaders.values().any(|(node, _)| **node == event.node);
        if !led || view.had_single_replica() {
            return None;
        }
        let leads = view.leads(&event.node);
        self.examine(Invariant::ServesInEpoch);
        if leads.is_some_and(|(epoch, _)| epoch == batch.epoch) {
            return None;
        }
        let what = format!("{} took records of epoch {} for {}", event.node, batch.epoch, self.id);
        let says = match leads {
            Some((epoch, _)) => format!("{what}, which it leads in epoch {epoch}"),
            None => format!("{what}, which it does not lead"),
        };
        let why = vec![Evidence::new(event.id, says.clone())];
        Some(Detected::new(Invariant::ServesInEpoch, says, why))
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
        view: &View<'_, 'a>,
    ) {
        let before = self.leaders.range(..epoch).next_back().map(|(_, (node, _))| *node);
        let stopped = before.filter(|node| view.is_down(node) || **node == event.node);
        let excluded = [&*event.node, before.map_or("", |node| &**node)];
        let loss = self.replicas.get(&*event.node).and_then(|replica| replica.loss);
        self.takeovers.push(Takeover {
            event: event.id,
            leader: &event.node,
            epoch,
            start,
            previous: before,
            stop: stopped.and_then(|node| view.last_stop(node)).map(|(stop, _)| stop),
            how: view.election(epoch).and_then(|it| it.how),
            loss,
            fetched: self.ends_without(&excluded),
        });
    }
}
