//! Adds real programs, their servers and Apache Kafka to the phases of a trial.

mod commands;
mod late;

use std::{
    cell::{Cell, RefCell},
    ops::Deref,
    sync::Arc,
    time::Duration,
};

use futures_util::future::LocalBoxFuture;
use retrial_apache::{Apache, add_apache_kafka};
use retrial_attribution::Awaited;
use retrial_env::Instant;
use retrial_history::{Deviation, EventId, Phase, TrialEvent, cut_off_reason};
use retrial_machines::{Exit, Machines, Placement, Program};
use retrial_plan::{Plan, ServiceCall};
use retrial_processes::Tuning;
use retrial_sinks::{Context, Pending, Prepared, SetupError, Sink, Sinks};
use retrial_trial::plugin::{
    CLUSTER_HEALS_WITHIN, CLUSTER_STARTS_WITHIN, Driven, Driver, Ended, Host, POLL_INTERVAL,
    Schedule, broker_config, longest_session,
};
use retrial_types::SortedMap;
use retrial_verdicts::TrialEnd;
use retrial_wire::Written;

pub(super) use self::{
    commands::{SETUP, Scope, Stage},
    late::LateServers,
};
use super::attribute::Attributor;
use super::waiting::{Clients, IDLE_TIMEOUT_KEY, Waiting};
use super::watch::{Deadline, count_simulated};
use crate::{
    Inspection, Inspector, Observations, Probes, Programs, Servers, add_callers, read_state,
};

/// How long clients wait for a server at its first start.
const SERVER_STARTS_WITHIN: Duration = Duration::from_secs(120);

/// What the real programs of a trial are run with.
pub(super) struct Surroundings {
    pub sinks: Prepared,
    pub stage: Stage,
    pub tuning: Tuning,
    pub late: Option<LateServers>,
    pub inspector: Option<Arc<Inspector>>,
    pub attributor: Option<Arc<Attributor>>,
    pub deadline: Deadline,
}

/// What a trial has revealed about them, apart from its history.
#[derive(Default)]
pub(super) struct Seen {
    pub written: Arc<Written>,
    pub observations: Observations,
}

pub(super) async fn drive(
    machines: Machines,
    plan: &Arc<Plan>,
    seed: u64,
    surroundings: Result<Surroundings, SetupError>,
    schedule: Option<Schedule>,
    seen: &RefCell<Seen>,
) -> Driven {
    let add = |given| Real::add(&machines, plan, seed, given, schedule.as_ref());
    let real = match surroundings.and_then(add) {
        Ok(real) => real,
        Err(error) => return Driven::not_set_up(&machines, error),
    };
    let (clients, topics) = (Arc::clone(&real.clients), real.apache.clone().map(create_topics));
    let driver = Driver::new(Arc::clone(plan), machines, &real, clients, schedule, topics);
    let ended = match &real.probes.inspector {
        Some(inspector) => real.with(&driver).phases_until_inspected(inspector).await,
        None => real.with(&driver).phases().await,
    };
    real.programs.finish();
    let driven = driver.finish(ended.err());
    let mut observations = real.probes.observations(&real.context);
    observations.longest_session = observations.longest_session.max(longest_session(plan));
    seen.replace(Seen { written: Arc::clone(&real.context.written), observations });
    driven
}

fn create_topics(apache: Arc<Apache>) -> Program {
    Arc::new(move |env, _| {
        let apache = Arc::clone(&apache);
        Box::pin(async move {
            apache.create_topics(&env).await;
            Exit::Graceful
        })
    })
}

/// Attributes an error to the trial as a whole, since no single machine has caused it.
fn of_trial(error: impl std::error::Error) -> SetupError {
    ("trial".into(), error.to_string())
}

/// The parts of a trial that are not simulated, and their observers.
struct Real {
    clients: Arc<Clients>,
    probes: Probes,
    context: Context,
    sinks: Sinks,
    servers: Servers,
    programs: Programs,
    /// In a serial run, how long the trial goes on after the last input.
    tail: Duration,
    attributor: Option<Arc<Attributor>>,
    /// Present if the nodes are those of Apache Kafka.
    apache: Option<Arc<Apache>>,
    /// Present if this is the trial of `[setup]`.
    scope: Option<Scope>,
    /// Present if this is a discovery that may add servers.
    late: Option<LateServers>,
    deadline: Deadline,
    /// How much of the trial's time is in [`simulated_time`](crate::simulated_time).
    counted: Cell<Instant>,
}

impl Real {
    fn add(
        machines: &Machines,
        plan: &Arc<Plan>,
        seed: u64,
        Surroundings { sinks, stage, tuning, late, inspector, attributor, deadline }: Surroundings,
        schedule: Option<&Schedule>,
    ) -> Result<Real, SetupError> {
        let tail = schedule.map_or(Duration::ZERO, |schedule| schedule.tail);
        let needs_directories = plan.has_programs() || plan.run.apache_kafka.is_some();
        let directories = needs_directories.then(|| stage.directories(plan, seed)).transpose();
        let directories = directories.map_err(of_trial)?;
        let mut probes = Probes::default();
        probes.inspector = inspector;
        let scope = stage.scope();
        let mut context = Context::new(plan, machines, directories.clone());
        (context.is_setup, context.tuning) = (scope.is_some(), tuning);
        context.is_serial = schedule.is_some();
        let sinks = sinks.start(&context).map_err(of_trial)?;
        let programs = Programs::add(&context, &sinks, &probes).map_err(of_trial)?;
        let servers = Servers::add(&programs).map_err(of_trial)?;
        add_callers(&context);
        let apache =
            plan.run.apache_kafka.as_deref().zip(directories).map(|(release, directories)| {
                let (config, placement) = (broker_config(plan), Placement::of(plan));
                add_apache_kafka(plan, release, config, machines, &placement, &directories)
            });
        let apache = apache.transpose().map_err(of_trial)?.map(Arc::new);
        let clients = Arc::new(Clients::new(&context, probes.clone()));
        Ok(Real {
            clients,
            probes,
            context,
            sinks,
            servers,
            programs,
            tail,
            attributor,
            apache,
            scope,
            late,
            deadline,
            counted: Cell::default(),
        })
    }

    fn with<'a>(&'a self, driver: &'a Driver<'a>) -> Hosted<'a> {
        Hosted { driver, real: self }
    }
}

impl Host for Real {
    fn check_setup(&self, driver: &Driver<'_>, is_final: bool) -> Ended<()> {
        let now = driver.world.now();
        count_simulated(now.since(self.counted.replace(now)));
        self.with(driver).waiting().await_sleeper(&driver.machines);
        self.with(driver).check_setup(is_final)
    }

    fn is_out_of_time(&self) -> bool {
        self.deadline.has_passed()
    }

    fn lingers(&self, driver: &Driver<'_>, phase: Phase) -> bool {
        let hosted = self.with(driver);
        hosted.waiting().lingers(&driver.machines)
            || (phase == Phase::Drain && hosted.awaits_outputs())
    }

    fn deviations(&self) -> Vec<Deviation> {
        self.attributor.as_ref().map(|it| it.deviations()).unwrap_or_default()
    }

    fn first_overdue(&self) -> Option<EventId> {
        self.attributor.as_ref()?.first_overdue()
    }

    fn awaits_removal(&self) -> bool {
        self.attributor.as_ref().is_some_and(|it| it.awaits_removal())
    }

    fn inexact_total(&self) -> Option<Arc<str>> {
        self.attributor.as_ref()?.inexact_total()
    }

    fn unhealed(&self) -> Option<String> {
        self.servers.unready().map(|name| format!("{name} accepts no connections"))
    }

    fn record_hangs(&self, driver: &Driver<'_>) {
        let may_be_short = driver.is_short()
            || self.attributor.as_ref().is_some_and(|own| own.has_obscured_totals());
        for (node, hang) in self.with(driver).waiting().hangs(&driver.machines, may_be_short) {
            driver.machines.record(&node, None, hang);
        }
    }

    fn record_pending(&self, driver: &Driver<'_>) {
        let (waiting, machines) = (self.clients.with(&driver.progress), &driver.machines);
        waiting.idle_events(machines).into_iter().for_each(|event| driver.record(event));
        for (node, event) in [waiting.pauses(machines), waiting.unseen_retries(machines)].concat() {
            machines.record(&node, None, event);
        }
    }

    fn await_servers<'a>(
        &'a self,
        driver: &'a Driver<'_>,
        deadline: Instant,
    ) -> LocalBoxFuture<'a, bool> {
        Box::pin(async move { self.with(driver).await_servers(deadline).await })
    }

    fn final_states<'a>(
        &'a self,
        driver: &'a Driver<'_>,
    ) -> LocalBoxFuture<'a, Ended<SortedMap<usize, Result<String, String>>>> {
        Box::pin(async move {
            if let Some(error) = self.sinks.finish().await {
                return Err(self.with(driver).fail_setup(error));
            }
            let mut states = SortedMap::new();
            for (expectation, state) in driver.plan.final_states() {
                let result = read_state(&self.programs, expectation, state).await;
                states.extend(result.map(|result| (expectation, result)));
            }
            Ok(states)
        })
    }
}

/// A driver, to which it dereferences, with the real parts of its trial.
struct Hosted<'a> {
    driver: &'a Driver<'a>,
    real: &'a Real,
}

impl<'a> Deref for Hosted<'a> {
    type Target = Driver<'a>;

    fn deref(&self) -> &Driver<'a> {
        self.driver
    }
}

impl Hosted<'_> {
    fn waiting(&self) -> Waiting<'_> {
        self.real.clients.with(&self.progress)
    }

    /// Starts all machines, each after those that it needs, and runs the phases.
    async fn phases(&self) -> Ended<()> {
        self.start_cluster();
        for name in self.plan.services.keys() {
            self.machines.start(&name.as_str().into(), None);
        }
        self.await_topics().await.map_err(|what| TrialEnd::NoProgress { what })?;
        self.start_servers().await?;
        self.start_actors();
        match self.real.scope {
            Some(scope) => self.await_commands(scope).await,
            None => self.driver.phases().await,
        }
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
            let result = read_state(&self.real.programs, index, query).await;
            inspector.inspected.lock().results.extend(result);
        }
        Err(TrialEnd::NoProgress { what: "a program was inspected".into() })
    }

    /// Waits until the plan's topics exist, if the brokers are Apache Kafka's.
    async fn await_topics(&self) -> Result<(), String> {
        let Some(apache) = &self.real.apache else { return Ok(()) };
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
            while !self.real.servers.has_listened(name) && !is_disturbed() {
                self.check_servers((self.world.now() >= deadline).then_some(name))?;
                self.world.sleep(POLL_INTERVAL).await;
            }
        }
        self.check_servers(None)
    }

    /// Ends the trial if a server or a sink is misconfigured. `due` names one that should have been ready by now.
    fn check_servers(&self, due: Option<&str>) -> Ended<()> {
        self.add_late_servers();
        let of_sinks = || self.real.sinks.iter().find_map(Sink::setup_error);
        let error = self
            .real
            .servers
            .setup_error(due)
            .or_else(of_sinks)
            .or_else(|| self.waiting().missing_peer(&self.machines, false));
        error.map_or(Ok(()), |error| Err(self.fail_setup(error)))
    }

    /// Waits until no server has pending work, whose client may have given up on it. Returns true if one had some
    /// for a while, since programs may react to its result. At the deadline it cuts that server off instead.
    async fn await_servers(&self, deadline: Instant) -> bool {
        let began = self.world.now();
        while let Some(Pending { server, what }) = self.real.sinks.pending().await {
            if self.world.now() >= deadline {
                let Some(what) = what else { break };
                let reason = cut_off_reason(&server, &what, IDLE_TIMEOUT_KEY);
                self.real.sinks.iter().for_each(|sink| sink.on_cut_off(&server, &reason));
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

    /// Ends the trial if a real program is misconfigured. `is_final` is true once the trial has stopped waiting for it.
    fn check_setup(&self, is_final: bool) -> Ended<()> {
        self.check_servers(None)?;
        let error = self
            .waiting()
            .missing_peer(&self.machines, is_final)
            .or_else(|| self.waiting().setup_error(&self.machines, is_final));
        error.map_or(Ok(()), |error| Err(self.fail_setup(error)))
    }

    fn fail_setup(&self, (client, what): SetupError) -> TrialEnd {
        self.record(TrialEvent::SetupFailed { client: client.clone(), what: what.as_str().into() });
        let output = self.waiting().last_output(&client);
        TrialEnd::SetupFailed { client: client.to_string(), what, output }
    }

    /// True while outputs may come that no record is known to wait for: at the end of a serial run, for as long after a
    /// trial if one with a proposed waiver is missing, and until the idle timeout if a total is short or a retry may follow.
    fn awaits_outputs(&self) -> bool {
        let now = self.world.now();
        let [input, progress] = self.progress.with_timelines(|it| {
            let callers = it.requests.callers.values().map(|caller| caller.last_progress);
            [it.work.last_input, callers.fold(it.work.last_progress, Instant::max)]
        });
        let awaited = || self.real.attributor.as_ref()?.awaited();
        now < input + self.real.tail
            || (now < input + super::serial::TAIL && awaited().is_some())
            || (now < progress + self.plan.idle_timeout()
                && (self.is_short() || awaited() == Some(Awaited::Retry)))
    }
}
