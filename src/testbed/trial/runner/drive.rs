//! Drives a trial through its phases: set up, load and faults, heal, drain, check.

mod drain;
mod rounds;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::LocalBoxFuture;
use retrial_env::Instant;
use retrial_history::{
    Deviation, EventId, EventKind, FinalEvent, LogChange, NodeName, Phase, ProgramEvent,
    TransactionalBatch, TrialEvent,
};
use retrial_machines::{
    Machines, Placement, Program, add_brokers, bootstrap, contents, transactions,
};
use retrial_model::Timelines;
use retrial_plan::{End, Plan, Start};
use retrial_sim::{Digest, DiskControl, Message, World};
use retrial_types::{Offset, SortedMap, TopicPartition};
use retrial_verdicts::{TrialEnd, UnfiredStep};

use super::links::link_options;
use crate::nemesis::Nemesis;
use crate::workload::{
    Actors, Auditor, FinalState, Progress, RealClients, Schedule, Simulated, add_clients,
    audit_program,
};

/// How often the driver checks whether the trial is quiescent. It affects only when the trial ends.
pub const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How long after the heal the replicas have to get back in sync: sessions and `replica.lag.time.max.ms` must expire,
/// and followers must catch up. A partition that may have lost records permanently stays leaderless, and the rest of
/// the trial is still checked.
pub const CLUSTER_HEALS_WITHIN: Duration = Duration::from_secs(120);

/// How long a real program waits for a new cluster before its first start. A step may keep a broker away for longer.
pub const CLUSTER_STARTS_WITHIN: Duration = Duration::from_secs(10);

/// The timeout for reading everything back from the healed, quiescent cluster.
const READ_BACK_LIMIT: Duration = Duration::from_secs(120);

/// The results of driving a trial, apart from its history.
#[derive(Default)]
pub struct Driven {
    pub(super) unfired: Vec<UnfiredStep>,
    /// The digest of the simulator's events.
    pub(super) digest: Option<Digest>,
    pub(super) messages: u64,
    /// The messages themselves, if the simulation records them.
    pub(super) kept: Vec<Message>,
    /// The part of the model that was folded during the trial, if it ran to its end.
    pub(super) timelines: Option<Timelines>,
    /// See [`Trial::store`](retrial_verdicts::Trial::store).
    pub(super) store: BTreeMap<String, String>,
    /// Why the trial ended before its last phase.
    pub(super) aborted: Option<TrialEnd>,
}

impl Driven {
    /// Ends a trial before it has begun, because of this machine and for this reason.
    pub fn not_set_up(machines: &Machines, (client, what): (NodeName, String)) -> Self {
        let event = TrialEvent::SetupFailed { client: client.clone(), what: what.as_str().into() };
        machines.recorder.record(0, &"trial".into(), None, event);
        let end = TrialEnd::SetupFailed { client: client.to_string(), what, output: Vec::new() };
        Driven { aborted: Some(end), ..Driven::default() }
    }
}

/// The scenario keys that end a trial while clients may have work pending.
const LIMIT_KEY: &str = "run.limit";
const END_KEY: &str = "run.end";

/// How a phase ended, if the trial continues.
enum PhaseEnd {
    Quiescent,
    /// The trial stalled with this pending.
    Stalled(String),
    /// The trial had stopped making progress with this pending, but reached its limit before the stall timeout.
    Limit(String),
    /// The trial reached the plan's fixed end time.
    End,
}

/// The result of a phase: the error ends the trial at once.
pub type Ended<T> = Result<T, TrialEnd>;

/// The text of a final state, or why it could not be read, by the index of its expectation.
type States = SortedMap<usize, Result<String, String>>;

/// What real programs and servers add to the phases of a trial.
#[allow(unused_variables)]
pub trait Host {
    /// Ends the trial if one of them is misconfigured. `is_final` is true once the trial has stopped waiting for it.
    fn check_setup(&self, driver: &Driver<'_>, is_final: bool) -> Ended<()> {
        Ok(())
    }

    /// True while one that has nothing pending may still have an effect. In the drain phase that includes late outputs.
    fn lingers(&self, driver: &Driver<'_>, phase: Phase) -> bool {
        false
    }

    /// Returns how their outputs differ from those without faults so far.
    fn deviations(&self) -> Vec<Deviation> {
        Vec::new()
    }

    /// Returns the first input that lacks an output which should need no further input.
    fn first_overdue(&self) -> Option<EventId> {
        None
    }

    /// True if an entry is left that a program should remove without further input, such as a lock.
    fn awaits_removal(&self) -> bool {
        false
    }

    /// Returns an output whose totals could hide the damage of a further fault.
    fn inexact_total(&self) -> Option<Arc<str>> {
        None
    }

    /// Describes a server that has not recovered yet.
    fn unhealed(&self) -> Option<String> {
        None
    }

    /// True if the remaining rounds are to be left out, because the wall-clock time for the trial is up.
    fn is_out_of_time(&self) -> bool {
        false
    }

    /// Records which of them have stopped working, after a round has timed out.
    fn record_hangs(&self, driver: &Driver<'_>) {}

    /// Records what they had pending, when the trial stops waiting.
    fn record_pending(&self, driver: &Driver<'_>) {}

    /// Waits for servers, until the deadline at most. Returns true if they have done anything to which a program may react.
    fn await_servers<'a>(
        &'a self,
        driver: &'a Driver<'_>,
        deadline: Instant,
    ) -> LocalBoxFuture<'a, bool> {
        Box::pin(async { false })
    }

    /// Observes them for the last time, and returns the final states that are not those of topics.
    fn final_states<'a>(&'a self, driver: &'a Driver<'_>) -> LocalBoxFuture<'a, Ended<States>> {
        Box::pin(async { Ok(States::new()) })
    }
}

impl Host for Simulated {}

/// Runs the phases of one trial. Dropping it drops the programs of all machines.
#[allow(missing_docs)]
pub struct Driver<'h> {
    pub world: World,
    pub plan: Arc<Plan>,
    pub machines: Machines,
    pub progress: Arc<Progress>,
    host: &'h dyn Host,
    actors: Arc<Actors>,
    nemesis: Arc<Nemesis>,
    auditor: Arc<Auditor>,
    placement: Placement,
    trial: NodeName,
}

impl Drop for Driver<'_> {
    fn drop(&mut self) {
        self.machines.clear();
    }
}

impl<'h> Driver<'h> {
    /// Adds the plan's simulated clients to the machines, and starts nothing. `schedule` paces the producers.
    ///
    /// If the host has added the nodes of the cluster itself, `create_topics` runs first on the operator's machine.
    /// Otherwise the nodes are Retrial's own.
    pub fn new(
        plan: Arc<Plan>,
        machines: Machines,
        host: &'h dyn Host,
        real: Arc<dyn RealClients>,
        schedule: Option<Schedule>,
        create_topics: Option<Program>,
    ) -> Self {
        let Machines { world, recorder, .. } = machines.clone();
        let trial: NodeName = "trial".into();
        let (actors, operations) = Actors::new(&plan);
        let actors = Arc::new(actors);
        let (placement, addresses) = (Placement::of(&plan), bootstrap(&plan));
        let progress = Arc::new(recorder.with(|history| {
            Progress::new(Arc::clone(&plan), &history.setup, Arc::clone(&real), schedule.is_some())
        }));
        let nemesis = Arc::new(Nemesis::new(
            Arc::clone(&plan),
            machines.clone(),
            Arc::clone(&actors),
            Arc::clone(&progress),
            placement.clone(),
            link_options(&plan),
        ));
        recorder.watch(Arc::clone(&progress) as _);
        recorder.watch(Arc::clone(&nemesis) as _);
        if create_topics.is_none() {
            // Scenario files and campaigns are checked against the same table before they get here.
            add_brokers(&plan, &machines, &placement)
                .expect("the plan's broker settings are checked");
        }
        let auditor = Auditor::new(Arc::clone(&plan), addresses.clone(), real, create_topics);
        add_clients(&plan, &machines, &actors, &addresses, &progress, schedule)
            .expect("the plan's client settings are checked");
        let audit = audit_program(Arc::clone(&auditor), operations, &machines, &trial);
        machines.add(trial.clone(), audit);
        Driver { world, plan, machines, progress, host, actors, nemesis, auditor, placement, trial }
    }

    /// Begins the load phase: starts the steps, the cluster and the operator.
    pub fn start_cluster(&self) {
        self.record(TrialEvent::Phase { phase: Phase::Load });
        self.world.spawn(Box::pin(Arc::clone(&self.nemesis).run_timers()));
        for node in self.placement.controllers().chain(self.placement.brokers()) {
            self.machines.start(&node, None);
        }
        self.machines.start(&self.trial, None);
    }

    /// Records the last events. `aborted` is the error of a phase.
    pub fn finish(&self, aborted: Option<TrialEnd>) -> Driven {
        self.record_log_histories();
        if let Some(TrialEnd::NoProgress { what }) = &aborted {
            self.record(TrialEvent::NoProgress { what: what.as_str().into() });
        }
        let trace = self.world.trace();
        Driven {
            digest: Some(trace.digest()),
            messages: trace.messages(),
            kept: self.world.take_messages(),
            unfired: self.nemesis.unfired(),
            timelines: Some(self.progress.take_timelines()),
            store: self.progress.user.store.lock().clone(),
            aborted,
        }
    }

    /// Runs all phases in turn, once the cluster and the actors have been started.
    pub async fn phases(&self) -> Ended<()> {
        let limit = self.plan.limit().0;
        let loaded = self.load(self.world.now() + limit).await?;
        self.record_stall(&loaded);
        if !self.plan.run.heal {
            return self.stop_waiting(&loaded);
        }
        self.heal();
        let heals_by = self.world.now() + CLUSTER_HEALS_WITHIN;
        let limit = self.world.now() + limit;
        let mut servers_end_by = None;
        loop {
            self.record(TrialEvent::Phase { phase: Phase::Drain });
            let drained = self.drain(limit, heals_by).await?;
            let deadline =
                *servers_end_by.get_or_insert(self.world.now() + self.plan.idle_timeout());
            if self.host.await_servers(self, deadline).await {
                continue;
            }
            self.record_stall(&drained);
            self.stop_waiting(&drained)?;
            self.record(TrialEvent::Phase { phase: Phase::Check });
            let findings = self.read_back().await.map_err(|error| TrialEnd::NoProgress {
                what: format!("the cluster could not be read back: {error}"),
            })?;
            // A fault may have delayed effects that appear only now: a session expires, or a follower leaves the ISR.
            if self.unhealed(heals_by).is_none() {
                let states = self.inspect(&findings).await?;
                self.record_findings(findings);
                states.into_iter().for_each(|state| self.record(state));
                return Ok(());
            }
        }
    }

    /// Returns the states that expectations are about.
    async fn inspect(&self, findings: &FinalState) -> Ended<Vec<FinalEvent>> {
        let mut of_host = self.host.final_states(self).await?;
        let mut states = Vec::new();
        for (expectation, state) in self.plan.final_states() {
            let result = of_host
                .remove(&expectation)
                .unwrap_or_else(|| findings.state_of(&state.of, &*self.progress.real));
            let result = result.map(Into::into).map_err(Into::into);
            states.push(FinalEvent::State { expectation, is_reference: false, result });
        }
        Ok(states)
    }

    /// Records an event of the trial itself.
    pub fn record(&self, event: impl Into<EventKind>) {
        self.machines.record(&self.trial, None, event);
    }

    /// Starts each client at its planned time. A real program also waits for the cluster to come up: it starts within a
    /// few virtual milliseconds, and many client libraries fail if no broker is listening.
    pub fn start_actors(&self) {
        let Plan { producers, groups, readers, callers, .. } = &*self.plan;
        let producers = producers.iter().map(|(name, plan)| (name, &plan.start, plan.is_program()));
        let groups = groups.iter().map(|(name, plan)| (name, &plan.start, plan.is_program()));
        let readers = readers.iter().map(|(name, plan)| (name, &plan.start, false));
        let callers = callers.iter().map(|(name, plan)| (name, &plan.start, true));
        let deadline = Instant::default() + CLUSTER_STARTS_WITHIN;
        for (name, start, is_program) in producers.chain(groups).chain(readers).chain(callers) {
            let Start::At(at) = start else { continue };
            let mut started = self.actors.machines(name);
            started.retain(|node| !self.plan.is_spare(node));
            let machines = self.machines.clone();
            let progress = Arc::clone(&self.progress);
            let at = Instant::default() + at.0;
            self.world.spawn(Box::pin(async move {
                machines.world.sleep_until(at).await;
                while is_program && !progress.has_cluster() && machines.world.now() < deadline {
                    machines.world.sleep(POLL_INTERVAL).await;
                }
                started.iter().for_each(|machine| machines.start(machine, None));
            }));
        }
    }

    /// Records a stall. The trial is still checked, since a client may have a valid reason for its unfinished work.
    fn record_stall(&self, phase_end: &PhaseEnd) {
        match phase_end {
            // The plan does not bound how long a real program may pause.
            PhaseEnd::Limit(_) if self.plan.has_programs() => {}
            PhaseEnd::Stalled(what) | PhaseEnd::Limit(what) => {
                self.record(TrialEvent::Stalled { what: what.as_str().into() });
            }
            PhaseEnd::Quiescent | PhaseEnd::End => {}
        }
    }

    /// Records why the trial stops waiting for clients with pending work.
    fn stop_waiting(&self, phase_end: &PhaseEnd) -> Ended<()> {
        self.host
            .check_setup(self, matches!(phase_end, PhaseEnd::Quiescent | PhaseEnd::Stalled(_)))?;
        match phase_end {
            PhaseEnd::Limit(_) => self.cut_off(LIMIT_KEY),
            // Without a heal no log is read back, so the work of simulated clients is unknown anyway.
            PhaseEnd::End if self.plan.has_programs() => self.cut_off(END_KEY),
            PhaseEnd::Quiescent | PhaseEnd::Stalled(_) | PhaseEnd::End => {}
        }
        self.record_pauses();
        self.host.record_pending(self);
        Ok(())
    }

    /// Records the partitions that the user's code has left paused.
    fn record_pauses(&self) {
        let all = self.progress.user.paused.lock().clone();
        for (member, own) in all.into_iter().filter(|(member, _)| self.machines.is_up(member)) {
            for (partition, since) in own {
                let paused = ProgramEvent::Paused { partition, since: since.as_nanos() };
                self.machines.record(&member, None, paused);
            }
        }
    }

    fn cut_off(&self, key: &str) {
        self.progress.cut_offs(&self.machines, key).into_iter().for_each(|it| self.record(it));
    }

    /// Decides whether the phase ends although `open` is still pending; `None` if it continues.
    fn phase_end(&self, open: &str, limit: Instant) -> Ended<Option<PhaseEnd>> {
        let now = self.world.now();
        if self.progress.is_stalled(now) {
            return Ok(Some(PhaseEnd::Stalled(open.to_owned())));
        }
        let awaits_sleeper =
            || self.plan.run.limit.is_none() && now < self.progress.account.lock().awaited_until;
        if now < limit || awaits_sleeper() {
            return Ok(None);
        }
        if !self.progress.is_progressing(now) {
            return Ok(Some(PhaseEnd::Limit(open.to_owned())));
        }
        self.cut_off(LIMIT_KEY);
        let what = format!("{open}, and the trial was over after {}", self.plan.limit());
        Err(TrialEnd::NoProgress { what })
    }

    /// True if a fault has not lasted as long as it says. If the limit would cut it short, the trial has no result.
    fn has_timed_faults(&self, limit: Instant) -> Ended<bool> {
        let is_active = self.nemesis.has_timed_faults();
        if is_active && self.world.now() >= limit {
            self.cut_off(LIMIT_KEY);
            let limit = self.plan.limit();
            let what = format!("a fault has not ended, and the trial was over after {limit}");
            return Err(TrialEnd::NoProgress { what });
        }
        Ok(is_active)
    }

    /// Waits until the plan's end, while load and faults run.
    async fn load(&self, limit: Instant) -> Ended<PhaseEnd> {
        if let End::At(at) = self.plan.run.end {
            let end = Instant::default() + at.0;
            // It wakes as often as without a fixed end, so that the end changes nothing before its time.
            while self.world.now() + POLL_INTERVAL < end {
                self.host.check_setup(self, false)?;
                self.world.sleep(POLL_INTERVAL).await;
            }
            self.world.sleep_until(end).await;
            self.nemesis.retire();
            while self.plan.run.heal && self.has_timed_faults(limit)? {
                self.world.sleep(POLL_INTERVAL).await;
            }
            return Ok(PhaseEnd::End);
        }
        if let Some(end) = self.rounds(limit).await? {
            return Ok(end);
        }
        let repair = self.plan.repair_after_clicks().map(|at| Instant::default() + at);
        loop {
            self.host.check_setup(self, false)?;
            let now = self.world.now();
            let pending = self.progress.pending(&self.machines);
            let called = self.nemesis.is_done() && self.actors.all_triggered();
            tracing::debug!(at = ?now, ?pending, called, "load");
            if self.has_timed_faults(limit)? {
                // However idle the clients are, the cluster has yet to react to the rest of the fault.
            } else if let Some(repair) = repair.filter(|_| now < limit) {
                // A fault that stops all work would otherwise be repaired at once, or keep a step waiting until the limit.
                let progressed = self.progress.with_timelines(|model| model.advance.last_change);
                let is_stuck = !self.nemesis.is_busy() && now >= progressed + Plan::AFTER_CLICK;
                if now >= repair && (called || is_stuck) {
                    return Ok(PhaseEnd::End);
                }
            } else if let Some(open) = pending {
                if let Some(phase_end) = self.phase_end(&open, limit)? {
                    return Ok(phase_end);
                }
            } else {
                // Without a heal there is no drain, in which members linger and the operator finishes.
                let lingers = !self.plan.run.heal
                    && (self.actors.is_operating() || self.host.lingers(self, Phase::Load));
                // A step that never fired shows in the report.
                if (called && !lingers) || now >= limit || self.progress.is_stalled(now) {
                    return Ok(PhaseEnd::Quiescent);
                }
            }
            self.world.sleep(POLL_INTERVAL).await;
        }
    }

    /// True if a total lacks some work so far.
    pub fn is_short(&self) -> bool {
        self.host.deviations().contains(&Deviation::Shortfall)
    }

    /// Describes what in the cluster has not healed yet; `None` after the deadline.
    fn unhealed(&self, heals_by: Instant) -> Option<String> {
        self.progress
            .unhealed()
            .or_else(|| self.host.unhealed())
            .filter(|_| self.world.now() < heals_by)
    }

    async fn read_back(&self) -> Result<FinalState, String> {
        // Equal records of a real program get their ids in the order in which they are read, so removed ones must come first.
        if self.plan.has_programs() {
            for (partition, archive) in self.machines.archives.lock().iter() {
                self.auditor.appended(partition, archive, self.world.start_time());
            }
        }
        let limit = self.world.now() + READ_BACK_LIMIT;
        tokio::select! {
            biased;
            findings = self.auditor.read(self.progress.leaderless()) => findings,
            () = self.world.sleep_until(limit) => Err("no answer within the limit".into()),
        }
    }

    fn record_findings(&self, findings: FinalState) {
        self.record_replica_logs(findings.logs.keys().chain(&findings.leaderless));
        for (partition, last_stable) in findings.last_stable {
            let batches = self.transactions_of(&partition);
            self.record(FinalEvent::Transactions { partition, batches, last_stable });
        }
        for (partition, (start, end, records)) in findings.logs {
            self.machines.forget_if_complete(&partition, records.len());
            self.record(FinalEvent::Log { partition, start, end, records });
        }
        for partition in findings.leaderless {
            self.record(FinalEvent::Leaderless { partition });
        }
        for (group, committed) in findings.committed {
            for (partition, offset) in committed {
                let offset = offset.filter(|offset| *offset >= Offset(0));
                self.record(FinalEvent::Committed {
                    group: group.as_str().into(),
                    partition,
                    offset,
                });
            }
        }
        for (group, state) in self.progress.group_states(&self.machines) {
            self.record(FinalEvent::Group { group, state: state.into() });
        }
    }

    /// Records the past of each partition whose final log does not show it all, or was not read.
    fn record_log_histories(&self) {
        let archives = std::mem::take(&mut *self.machines.archives.lock());
        for (partition, archive) in archives {
            let records = self.auditor.appended(&partition, &archive, self.world.start_time());
            self.record(FinalEvent::LogHistory {
                partition,
                records,
                cleanings: archive.cleanings,
            });
        }
    }

    /// Returns the transactional batches of the partition's longest log and of its leader's, whose records were read back.
    fn transactions_of(&self, partition: &TopicPartition) -> Vec<TransactionalBatch> {
        let disks = self.leaders_disk(partition).into_iter().chain(self.longest_log(partition));
        let mut batches: Vec<_> = disks.flat_map(|disk| transactions(&disk, partition)).collect();
        batches.sort_by_key(|batch| batch.base);
        batches.dedup_by_key(|batch| batch.base);
        batches
    }

    fn leaders_disk(&self, partition: &TopicPartition) -> Option<DiskControl> {
        Some(self.world.disk(&self.progress.leader(partition)?))
    }

    /// Returns the disk of the broker with the longest log of the partition.
    fn longest_log(&self, partition: &TopicPartition) -> Option<DiskControl> {
        let brokers = self.placement.brokers().filter(|it| !self.may_have_stray(it, partition));
        brokers.map(|broker| self.world.disk(&broker)).max_by_key(|disk| {
            let batches = contents(disk, partition);
            // Each replica compacts its log independently.
            (batches.last().map(|batch| batch.last), batches.len())
        })
    }

    /// True if the broker's directory of this name may belong to a deleted topic. A broker that was down during the
    /// deletion keeps the directory until it gets a replica of the new topic.
    fn may_have_stray(&self, broker: &NodeName, partition: &TopicPartition) -> bool {
        self.progress.with_timelines(|timelines| {
            let partitions = &timelines.partitions;
            partitions.was_recreated(partition)
                && !partitions.last(partition).replicas().contains(broker)
        })
    }

    /// Records the batches of these partitions on each replica's disk.
    fn record_replica_logs<'a>(
        &self,
        partitions: impl Iterator<Item = &'a TopicPartition> + Clone,
    ) {
        let added = self.plan.added_brokers().into_iter().map(|(name, _)| NodeName::from(name));
        for broker in self.placement.brokers().chain(added) {
            let disk = self.world.disk(&broker);
            for partition in partitions.clone().filter(|it| !self.may_have_stray(&broker, it)) {
                let batches = contents(&disk, partition);
                if !batches.is_empty() {
                    let found = LogChange::Found { batches }.of(partition.clone());
                    self.machines.record(&broker, None, found);
                }
            }
        }
    }
}
