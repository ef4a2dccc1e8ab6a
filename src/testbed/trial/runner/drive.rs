//! Drives a trial through its phases: set up, load and faults, heal, drain, check.

mod commands;
mod late;
mod rounds;

use std::{sync::Arc, time::Duration};

use retrial_apache::{Apache, add_apache_kafka};
use retrial_checker::{TrialEnd, UnfiredStep};
use retrial_env::{Address, Instant};
use retrial_history::{
    Deviation, EventKind, FinalEvent, LogChange, NodeName, Phase, Recorder, TransactionalBatch,
    TrialEvent, cut_off_reason,
};
use retrial_machines::{
    Machines, Placement, Status, Tuning, add_brokers, bootstrap, contents, transactions,
};
use retrial_model::Timelines;
use retrial_plan::{Action, End, Plan, ServiceCall, Start};
use retrial_programs::{
    Inspection, Inspector, Observations, Probes, Programs, Servers, add_callers, read_state,
};
use retrial_sim::{Digest, DiskControl, Message, World};
use retrial_sinks::{Context, Pending, Prepared, SetupError, Sink, Sinks};
use retrial_types::{Offset, TopicPartition};
use retrial_wire::Written;

pub(super) use self::{
    commands::{SETUP, Scope, Stage},
    late::LateServers,
};
use super::{
    attribute::Attributor,
    links::link_options,
    setup::{broker_config, longest_session},
};
use crate::nemesis::Nemesis;
use crate::workload::{
    Actors, Auditor, FinalState, IDLE_TIMEOUT_KEY, Progress, Schedule, add_clients, audit_program,
    is_harmless,
};

/// How often the driver checks whether the trial is quiescent. It affects only when the trial ends.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How long after the heal the replicas have to get back in sync: sessions and `replica.lag.time.max.ms` must expire,
/// and followers must catch up. A partition that may have lost records permanently stays leaderless, and the rest of
/// the trial is still checked.
const CLUSTER_HEALS_WITHIN: Duration = Duration::from_secs(120);

/// How long a real program waits for a new cluster before its first start. A step may keep a broker away for longer.
const CLUSTER_STARTS_WITHIN: Duration = Duration::from_secs(10);

/// How long clients wait for a server at its first start.
const SERVER_STARTS_WITHIN: Duration = Duration::from_secs(120);

/// The timeout for reading everything back from the healed, quiescent cluster.
const READ_BACK_LIMIT: Duration = Duration::from_secs(120);

/// The results of driving a trial, apart from its history.
#[derive(Default)]
pub(super) struct Driven {
    pub unfired: Vec<UnfiredStep>,
    /// The digest of the simulator's events.
    pub digest: Option<Digest>,
    pub messages: u64,
    /// The messages themselves, if the simulation records them.
    pub kept: Vec<Message>,
    /// What the requests of real programs have revealed.
    pub written: Arc<Written>,
    pub observations: Observations,
    /// The part of the model that was folded during the trial, if it ran to its end.
    pub timelines: Option<Timelines>,
    /// Why the trial ended before its last phase.
    pub aborted: Option<TrialEnd>,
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
type Ended<T> = Result<T, TrialEnd>;

struct Driver {
    world: World,
    plan: Arc<Plan>,
    machines: Machines,
    actors: Arc<Actors>,
    nemesis: Arc<Nemesis>,
    progress: Arc<Progress>,
    auditor: Arc<Auditor>,
    placement: Placement,
    probes: Probes,
    context: Context,
    sinks: Sinks,
    servers: Servers,
    programs: Programs,
    /// In a serial run, how long the trial goes on after the last input.
    tail: Duration,
    attributor: Option<Arc<Attributor>>,
    trial: NodeName,
    /// Present if the nodes are those of Apache Kafka.
    apache: Option<Arc<Apache>>,
    /// Present if this is the trial of `[setup]`.
    scope: Option<Scope>,
    /// Present if this is a discovery that may add servers.
    late: Option<LateServers>,
}

/// What the real programs of a trial are run with.
pub(super) struct Surroundings {
    pub sinks: Prepared,
    pub stage: Stage,
    pub tuning: Tuning,
    pub late: Option<LateServers>,
    pub inspector: Option<Arc<Inspector>>,
}

pub(super) async fn drive(
    world: World,
    plan: Arc<Plan>,
    seed: u64,
    sinks: Result<Surroundings, SetupError>,
    recorder: Recorder,
    schedule: Option<Schedule>,
    attributor: Option<Arc<Attributor>>,
) -> Driven {
    let drive = sinks.and_then(|it| {
        Driver::set_up(world, plan, seed, it, recorder.clone(), schedule, attributor)
    });
    let drive = match drive {
        Ok(drive) => drive,
        Err((client, what)) => {
            let event =
                TrialEvent::SetupFailed { client: client.clone(), what: what.as_str().into() };
            recorder.record(0, &"trial".into(), None, event);
            let end =
                TrialEnd::SetupFailed { client: client.to_string(), what, output: Vec::new() };
            return Driven { aborted: Some(end), ..Driven::default() };
        }
    };
    let aborted = match &drive.probes.inspector {
        Some(inspector) => drive.phases_until_inspected(inspector).await.err(),
        None => drive.phases().await.err(),
    };
    drive.programs.finish();
    drive.record_log_histories();
    if let Some(TrialEnd::NoProgress { what }) = &aborted {
        drive.record(TrialEvent::NoProgress { what: what.as_str().into() });
    }
    let trace = drive.world.trace();
    let mut observations = drive.probes.observations(&drive.context);
    observations.longest_session = observations.longest_session.max(longest_session(&drive.plan));
    Driven {
        observations,
        digest: Some(trace.digest()),
        messages: trace.messages(),
        kept: drive.world.take_messages(),
        written: Arc::clone(drive.auditor.written()),
        unfired: drive.nemesis.unfired(),
        timelines: Some(drive.progress.take_timelines()),
        aborted,
    }
}

/// Attributes an error to the trial as a whole, since no single machine has caused it.
fn of_trial(error: impl std::error::Error) -> SetupError {
    ("trial".into(), error.to_string())
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.machines.clear();
    }
}

impl Driver {
    fn set_up(
        world: World,
        plan: Arc<Plan>,
        seed: u64,
        Surroundings { sinks, stage, tuning, late, inspector }: Surroundings,
        recorder: Recorder,
        schedule: Option<Schedule>,
        attributor: Option<Arc<Attributor>>,
    ) -> Result<Driver, SetupError> {
        let trial: NodeName = "trial".into();
        let machines = Machines::new(world.clone(), recorder.clone());
        let (actors, operations) = Actors::new(&plan);
        let actors = Arc::new(actors);
        let placement = Placement::of(&plan);
        let addresses: Vec<Address> = bootstrap(&plan);
        let needs_directories = plan.has_programs() || plan.run.apache_kafka.is_some();
        let directories = needs_directories.then(|| stage.directories(&plan, seed)).transpose();
        let directories = directories.map_err(of_trial)?;
        let mut probes = Probes::default();
        probes.inspector = inspector;
        let mut context = Context::new(&plan, &machines, directories.clone());
        (context.is_setup, context.tuning) = (stage.scope().is_some(), tuning);
        let sinks = sinks.start(&context).map_err(of_trial)?;
        let programs = Programs::add(&context, &sinks, &probes).map_err(of_trial)?;
        let servers = Servers::add(&programs).map_err(of_trial)?;
        add_callers(&context);
        let written = Arc::clone(&context.written);
        let progress = Arc::new(recorder.with(|history| {
            Progress::new(Arc::clone(&plan), &history.setup, probes.clone(), Arc::clone(&written))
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
        let apache = match plan.run.apache_kafka.as_deref().zip(directories.as_ref()) {
            Some((release, directories)) => {
                let config = broker_config(&plan);
                let apache =
                    add_apache_kafka(&plan, release, config, &machines, &placement, directories)
                        .map_err(of_trial)?;
                Some(Arc::new(apache))
            }
            None => {
                // Scenario files and campaigns are checked against the same table before they get here.
                add_brokers(&plan, &machines, &placement)
                    .expect("the plan's broker settings are checked");
                None
            }
        };
        let auditor = Auditor::new(Arc::clone(&plan), addresses.clone(), written, apache.clone());
        let tail = schedule.as_ref().map_or(Duration::ZERO, |it| it.tail);
        add_clients(
            &plan,
            &machines,
            &actors,
            &addresses,
            auditor.written(),
            &context.schemas,
            (&progress, schedule),
        )
        .expect("the plan's client settings are checked");
        let audit = audit_program(Arc::clone(&auditor), operations, &machines, &trial);
        machines.add(trial.clone(), audit);
        Ok(Driver {
            world,
            plan,
            machines,
            actors,
            nemesis,
            progress,
            auditor,
            placement,
            probes,
            context,
            sinks,
            servers,
            programs,
            tail,
            attributor,
            trial,
            apache,
            scope: stage.scope(),
            late,
        })
    }

    /// Runs the phases up to the event of an inspection, if that has one, and then its queries.
    async fn phases_until_inspected(&self, inspector: &Arc<Inspector>) -> Ended<()> {
        self.machines.recorder.watch(Arc::clone(inspector) as _);
        let Inspection::At { queries, .. } = &inspector.inspection else {
            return self.phases().await;
        };
        tokio::select! {
            biased;
            () = Arc::clone(inspector).reached() => {}
            ended = self.phases() => return ended,
        }
        // The program is woken at the same instant, and needs no virtual time.
        self.world.sleep(Duration::from_micros(1)).await;
        for (index, query) in queries.iter().enumerate() {
            let result = read_state(&self.programs, index, query).await;
            inspector.inspected.lock().results.extend(result);
        }
        Err(TrialEnd::NoProgress { what: "a program was inspected".into() })
    }

    /// Runs all phases in turn.
    async fn phases(&self) -> Ended<()> {
        let limit = self.plan.limit().0;
        self.record(TrialEvent::Phase { phase: Phase::Load });
        self.world.spawn(Box::pin(Arc::clone(&self.nemesis).run_timers()));
        for node in self.placement.controllers().chain(self.placement.brokers()) {
            self.machines.start(&node, None);
        }
        self.machines.start(&self.trial, None);
        for name in self.plan.services.keys() {
            self.machines.start(&name.as_str().into(), None);
        }
        self.await_topics().await.map_err(|what| TrialEnd::NoProgress { what })?;
        self.start_servers().await?;
        self.start_actors();
        if let Some(scope) = self.scope {
            return self.await_commands(scope).await;
        }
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
            if self.await_servers(deadline).await {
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

    /// Waits until the plan's topics exist, if the brokers are Apache Kafka's.
    async fn await_topics(&self) -> Result<(), String> {
        let Some(apache) = &self.apache else { return Ok(()) };
        let deadline = self.world.now() + CLUSTER_HEALS_WITHIN;
        while self.world.now() < deadline {
            if let Some(created) = apache.topics() {
                return created.map_err(|error| error.to_string());
            }
            self.world.sleep(POLL_INTERVAL).await;
        }
        let ended = self.progress.with_timelines(|timelines| {
            let failures = timelines.disk_failures.iter();
            let firsts = failures.filter_map(|(node, it)| Some((it.changes().first()?, node)));
            let ((_, error), node) = firsts.min()?;
            Some(format!(". On {node} {}", error.as_ref()?))
        });
        Err(format!("Apache Kafka does not have the plan's topics{}", ended.unwrap_or_default()))
    }

    /// Starts each server once the one before it accepts connections, unless a fault keeps that one from it.
    async fn start_servers(&self) -> Ended<()> {
        let is_disturbed = || {
            self.progress.has_faults()
                && self.world.now() >= Instant::default() + CLUSTER_STARTS_WITHIN
        };
        for name in self.plan.servers.keys() {
            // A web service is a client of Kafka too.
            let is_called = self
                .plan
                .callers
                .values()
                .any(|it| it.call.0.parse().is_ok_and(|it: ServiceCall| it.service == *name));
            while is_called
                && !self.progress.has_cluster()
                && self.world.now() < Instant::default() + CLUSTER_STARTS_WITHIN
            {
                self.world.sleep(POLL_INTERVAL).await;
            }
            self.machines.start(&name.as_str().into(), None);
            let deadline = self.world.now() + SERVER_STARTS_WITHIN;
            while !self.servers.has_listened(name) && !is_disturbed() {
                self.check_servers((self.world.now() >= deadline).then_some(name))?;
                self.world.sleep(POLL_INTERVAL).await;
            }
        }
        self.check_servers(None)
    }

    /// Ends the trial if a server or a sink is misconfigured. `due` names one that should have been ready by now.
    fn check_servers(&self, due: Option<&str>) -> Ended<()> {
        self.add_late_servers();
        let of_sinks = || self.sinks.iter().find_map(Sink::setup_error);
        let error = self
            .servers
            .setup_error(due)
            .or_else(of_sinks)
            .or_else(|| self.progress.missing_peer(&self.machines, false));
        error.map_or(Ok(()), |error| Err(self.fail_setup(error)))
    }

    /// Waits until no server has pending work, whose client may have given up on it. Returns true if one had some
    /// for a while, since programs may react to its result. At the deadline it cuts that server off instead.
    async fn await_servers(&self, deadline: Instant) -> bool {
        let began = self.world.now();
        while let Some(Pending { server, what }) = self.sinks.pending().await {
            if self.world.now() >= deadline {
                let Some(what) = what else { break };
                let reason = cut_off_reason(&server, &what, IDLE_TIMEOUT_KEY);
                self.sinks.iter().for_each(|sink| sink.on_cut_off(&server, &reason));
                self.record(TrialEvent::CutOff {
                    client: server,
                    what: what.into(),
                    key: IDLE_TIMEOUT_KEY.into(),
                });
                return false;
            }
            // Each look costs real time, and a standby usually waits until the deadline.
            let intervals = if what.is_none() { 50 } else { 1 };
            self.world.sleep(intervals * POLL_INTERVAL).await;
        }
        self.world.now() >= began + POLL_INTERVAL
    }

    /// Lets the sinks observe for the last time, and returns the states that expectations are about.
    async fn inspect(&self, findings: &FinalState) -> Ended<Vec<FinalEvent>> {
        if let Some(error) = self.sinks.finish().await {
            return Err(self.fail_setup(error));
        }
        let mut states = Vec::new();
        for (expectation, state) in self.plan.final_states() {
            let result = read_state(&self.programs, expectation, state).await;
            let result =
                result.unwrap_or_else(|| findings.state_of(&state.of, &self.context.schemas));
            let result = result.map(Into::into).map_err(Into::into);
            states.push(FinalEvent::State { expectation, is_reference: false, result });
        }
        Ok(states)
    }

    fn record(&self, event: impl Into<EventKind>) {
        self.machines.record(&self.trial, None, event);
    }

    /// Starts each client at its planned time. A real program also waits for the cluster to come up: it starts within a
    /// few virtual milliseconds, and many client libraries fail if no broker is listening.
    fn start_actors(&self) {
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
        self.check_setup(matches!(phase_end, PhaseEnd::Quiescent | PhaseEnd::Stalled(_)))?;
        match phase_end {
            PhaseEnd::Limit(_) => self.cut_off(LIMIT_KEY),
            // Without a heal no log is read back, so the work of simulated clients is unknown anyway.
            PhaseEnd::End if self.plan.has_programs() => self.cut_off(END_KEY),
            PhaseEnd::Quiescent | PhaseEnd::Stalled(_) | PhaseEnd::End => {}
        }
        self.progress.idle_events(&self.machines).into_iter().for_each(|it| self.record(it));
        for (node, event) in self.progress.unseen_retries(&self.machines) {
            self.machines.record(&node, None, event);
        }
        Ok(())
    }

    fn cut_off(&self, key: &str) {
        self.progress.cut_offs(&self.machines, key).into_iter().for_each(|it| self.record(it));
    }

    /// Ends the trial if a real program is misconfigured. `is_final` is true once the trial has stopped waiting for it.
    fn check_setup(&self, is_final: bool) -> Ended<()> {
        self.check_servers(None)?;
        let error = self
            .progress
            .missing_peer(&self.machines, is_final)
            .or_else(|| self.progress.setup_error(&self.machines, is_final));
        error.map_or(Ok(()), |error| Err(self.fail_setup(error)))
    }

    fn fail_setup(&self, (client, what): SetupError) -> TrialEnd {
        self.record(TrialEvent::SetupFailed { client: client.clone(), what: what.as_str().into() });
        let output = self.progress.last_output(&client);
        TrialEnd::SetupFailed { client: client.to_string(), what, output }
    }

    /// Decides whether the phase ends although `open` is still pending; `None` if it continues.
    fn phase_end(&self, open: &str, limit: Instant) -> Ended<Option<PhaseEnd>> {
        let now = self.world.now();
        if self.progress.is_stalled(now) {
            return Ok(Some(PhaseEnd::Stalled(open.to_owned())));
        }
        if now < limit {
            return Ok(None);
        }
        if !self.progress.is_progressing(now) {
            return Ok(Some(PhaseEnd::Limit(open.to_owned())));
        }
        self.cut_off(LIMIT_KEY);
        let what = format!("{open}, and the trial was over after {}", self.plan.limit());
        Err(TrialEnd::NoProgress { what })
    }

    /// Waits until the plan's end, while load and faults run.
    async fn load(&self, limit: Instant) -> Ended<PhaseEnd> {
        if let End::At(at) = self.plan.run.end {
            let end = Instant::default() + at.0;
            while self.plan.has_programs() && self.world.now() + POLL_INTERVAL < end {
                self.check_setup(false)?;
                self.world.sleep(POLL_INTERVAL).await;
            }
            self.world.sleep_until(end).await;
            return Ok(PhaseEnd::End);
        }
        if let Some(end) = self.rounds(limit).await? {
            return Ok(end);
        }
        loop {
            self.check_setup(false)?;
            let now = self.world.now();
            let pending = self.progress.pending(&self.machines);
            let called = self.nemesis.is_done() && self.actors.all_triggered();
            tracing::debug!(at = ?now, ?pending, called, "load");
            if let Some(open) = pending {
                if let Some(phase_end) = self.phase_end(&open, limit)? {
                    return Ok(phase_end);
                }
            } else {
                // Without a heal there is no drain, in which members linger.
                let lingers = !self.plan.run.heal && self.progress.lingers(&self.machines);
                // A step that never fired shows in the report.
                if (called && !lingers) || now >= limit || self.progress.is_stalled(now) {
                    return Ok(PhaseEnd::Quiescent);
                }
            }
            self.world.sleep(POLL_INTERVAL).await;
        }
    }

    /// Ends every fault, and starts every machine that a fault or an error took down.
    fn heal(&self) {
        self.record(TrialEvent::Phase { phase: Phase::Heal });
        let mut ends_fault = self.nemesis.has_open_faults();
        self.nemesis.retire();
        self.world.heal_all();
        for name in self.machines.names() {
            self.nemesis.heal_links_of(&name);
            ends_fault |= self.machines.end_failures(&name);
            if self.actors.has(&name) {
                self.actors.control(&name).stall_until(Instant::default());
            }
        }
        for name in self.machines.names() {
            self.machines.resume(&name, None);
            let status = self.machines.status(&name);
            // Clients that have exited stay down; brokers and controllers restart.
            let is_ended_server = status == Some(Status::Ended) && !self.actors.has(&name);
            let is_shutting_down_server =
                self.machines.is_shutting_down(&name) && !self.actors.has(&name);
            if status == Some(Status::Down) || is_ended_server || is_shutting_down_server {
                self.machines.start(&name, None);
                ends_fault = true;
            }
        }
        if ends_fault {
            self.progress.on_healed(self.world.now());
        }
    }

    /// Waits until the trial is quiescent and its groups have been stable for as long as a dead member can go
    /// unnoticed.
    async fn drain(&self, limit: Instant, heals_by: Instant) -> Ended<PhaseEnd> {
        let mut settled_since = None;
        loop {
            self.check_setup(false)?;
            let now = self.world.now();
            let pending = self.progress.pending(&self.machines);
            let pending = pending.or_else(|| self.progress.unsettled(&self.machines));
            let pending = pending.or_else(|| self.unhealed(heals_by));
            match pending {
                None => {
                    let window = notice_window(&self.plan, self.auditor.written());
                    let lingers = (self.progress.lingers(&self.machines) || self.awaits_outputs())
                        && now < limit;
                    let loaded = self
                        .progress
                        .with_timelines(|model| model.advance.last_group_load)
                        .min(limit);
                    if loaded.max(*settled_since.get_or_insert(now)) + window <= now && !lingers {
                        return Ok(PhaseEnd::Quiescent);
                    }
                }
                Some(open) => {
                    tracing::debug!(at = ?now, open, "not quiescent");
                    if let Some(phase_end) = self.phase_end(&open, limit)? {
                        return Ok(phase_end);
                    }
                    settled_since = None;
                }
            }
            self.world.sleep(POLL_INTERVAL).await;
        }
    }

    /// True while outputs may come that no record is known to wait for: at the end of a serial run, for as long after a
    /// trial if one with a proposed waiver is missing, and until the idle timeout if a total is short.
    fn awaits_outputs(&self) -> bool {
        let now = self.world.now();
        let [input, output, progress] = self.progress.with_timelines(|it| {
            let callers = it.requests.callers.values().map(|caller| caller.last_progress);
            [
                it.work.last_input,
                it.work.last_output,
                callers.fold(it.work.last_progress, Instant::max),
            ]
        });
        let lacks_asked =
            || self.attributor.as_ref().is_some_and(|it| it.lacks_asked(input.max(output)));
        now < input + self.tail
            || (now < input + super::serial::TAIL && lacks_asked())
            || (now < progress + self.plan.idle_timeout() && self.is_short())
    }

    fn is_short(&self) -> bool {
        self.deviations().contains(&Deviation::Shortfall)
    }

    /// Returns how the totals differ from the serial runs so far.
    fn deviations(&self) -> Vec<Deviation> {
        let changed = self.progress.with_timelines(|it| {
            let callers = it.requests.callers.values().map(|caller| caller.last_progress);
            callers.fold(it.work.last_input.max(it.work.last_output), Instant::max)
        });
        self.attributor.as_ref().map(|it| it.deviations(changed)).unwrap_or_default()
    }

    /// Describes what in the cluster has not healed yet; `None` after the deadline.
    fn unhealed(&self, heals_by: Instant) -> Option<String> {
        let server = || self.servers.unready().map(|name| format!("{name} accepts no connections"));
        self.progress.unhealed().or_else(server).filter(|_| self.world.now() < heals_by)
    }

    async fn read_back(&self) -> Result<FinalState, String> {
        // Equal records of a real program get their ids in the order in which they are read, so removed ones must come first.
        if self.plan.has_programs() {
            for (partition, archive) in self.machines.archives.lock().iter() {
                self.auditor.appended(partition, archive);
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
            let records = self.auditor.appended(&partition, &archive);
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

/// Returns how long a dead member can go unnoticed: the longest session timeout of the plan's groups. A plan without
/// faults has no dead members.
fn notice_window(plan: &Plan, written: &Written) -> Duration {
    let mut actions = plan.steps.iter().map(|step| &step.action);
    // A real program that is stopped may end without leaving its group.
    let leaves = |action: &Action| matches!(action, Action::Stop { .. }) && !plan.has_programs();
    // Fresh input has shown that every partition has a live owner, or the idle timeout has passed.
    let is_probed = plan.run.paced && plan.milestones() > 0;
    if is_probed || actions.all(|action| is_harmless(action) || leaves(action)) {
        return Duration::ZERO;
    }
    longest_session(plan).max(written.longest_session())
}
