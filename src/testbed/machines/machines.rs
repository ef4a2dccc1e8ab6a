//! The machines of a trial: starts, stops and pauses their programs, and records these events.

use std::{any::Any, path::Path, sync::Arc, time::Duration};

use retrial_env::{BoxFuture, Env, Instant, Lock};
use retrial_history::{
    Cleaning, EventId, EventKind, Loss, MachineEvent, NodeName, ProgramEvent, Recorder,
};
use retrial_plan::{Command, Environment, Irregularity, SpanRange};
use retrial_protocol::batch::Batch;
use retrial_sim::{MachineOptions, World};
use retrial_types::{SortedMap, TopicPartition};
use tokio::sync::Notify;

use crate::failures::Failures;

/// How a program ended by itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Exit {
    /// It closed its resources and returned.
    Graceful,
    /// It closed its resources after an error, and returned.
    Failed,
    /// It ended without closing anything, as a process with an unhandled error does.
    Died,
}

/// The program that a machine runs at each start. Its second argument is the start count, from 1.
pub type Program = Arc<dyn Fn(Env, u32) -> BoxFuture<'static, Exit> + Send + Sync>;

/// The state of a machine's program.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Status {
    /// Not started yet.
    Waiting,
    /// Started, and not paused.
    Running,
    /// Started, and frozen by a step.
    Paused,
    /// Killed, without power, or ended by its own error.
    Down,
    /// Shut down, gracefully or at the end of its grace period.
    Ended,
}

impl Status {
    /// True if there is a process, paused or not.
    fn is_up(self) -> bool {
        matches!(self, Status::Running | Status::Paused)
    }
}

/// What the latest `deploy` changed about a real program.
#[derive(Clone, Default)]
pub struct Deployment {
    /// The new command, if any.
    pub program: Option<Command>,
    /// The variables that are added or replaced.
    pub env: Environment,
}

/// What a `send` step asks of a producer or a caller. The step documents the fields.
#[allow(missing_docs)]
pub struct Order {
    pub records: u64,
    pub every: Option<SpanRange>,
    pub with: Option<Irregularity>,
    pub value: Option<String>,
    /// The number of partitions that a producer's topic has now; at least 1.
    pub partitions: u32,
}

/// Files outside of the simulation that mirror a machine's disk.
pub trait RealFiles: Any + Send + Sync {
    /// Called before the disk loses what was not synced.
    fn before_power_loss(&self);
    /// Called after the disk was wiped.
    fn after_wipe(&self);
    /// Called after a fault has overwritten bytes of a log segment. `path` is relative to the log directory.
    fn after_damage(&self, path: &Path, position: u64, bytes: &[u8]);
}

struct Machine {
    orders: std::collections::VecDeque<Order>,
    program: Program,
    status: Status,
    starts: u32,
    /// Signals a shutdown request to the current run.
    shutdown_signal: Arc<Notify>,
    /// True if a shutdown has been requested.
    is_shutting_down: bool,
    /// True if the machine restarts once it has stopped.
    restarts: bool,
    /// The delay after which a failed program is restarted.
    restart_after: Option<Duration>,
    /// The time after which a real program that was asked to shut down is killed.
    grace_period: Option<Duration>,
    deployment: Deployment,
    failures: Failures,
    /// Ties its real files to its simulated disk; `None` if it has none, or no fault is aimed at them.
    files: Option<Arc<dyn RealFiles>>,
    /// The names of the additional clients in its process, such as `billing/1+audit`.
    clients: Vec<NodeName>,
}

/// The minimum delay before a supervisor restarts a program.
const MIN_RESTART_DELAY: Duration = Duration::from_millis(1);

/// The past of the partitions of one name. Internal topics have none.
#[derive(Clone, Default)]
pub struct Archive {
    /// Each batch of records that a leader appended, with its `Appended` event. Most trials never decode them.
    pub batches: Vec<(EventId, Batch)>,
    /// The compactions that left gaps in a log.
    pub cleanings: Vec<Cleaning>,
}

/// Handle to all machines of the trial; cheap to clone.
#[derive(Clone)]
pub struct Machines {
    /// The simulation that they are in.
    pub world: World,
    /// The history of the trial.
    pub recorder: Recorder,
    /// What leaders have appended and cleaners have removed, by partition.
    pub archives: Arc<Lock<SortedMap<TopicPartition, Archive>>>,
    by_name: Arc<Lock<SortedMap<NodeName, Machine>>>,
}

impl Machines {
    /// Starts without any machine.
    pub fn new(world: World, recorder: Recorder) -> Self {
        Machines { world, recorder, archives: Arc::default(), by_name: Arc::default() }
    }

    /// Drops the programs of all machines. They hold this handle, and the reference cycle would otherwise leak.
    pub fn clear(&self) {
        let machines = std::mem::take(&mut *self.by_name.lock());
        // The programs may use this handle while they are dropped.
        drop(machines);
    }

    /// Adds a machine, without starting it.
    pub fn add(&self, node: NodeName, program: Program) {
        self.world.add_machine(&node, MachineOptions::default());
        let machine = Machine {
            program,
            status: Status::Waiting,
            starts: 0,
            orders: Default::default(),
            shutdown_signal: Arc::default(),
            is_shutting_down: false,
            restarts: false,
            restart_after: None,
            grace_period: None,
            deployment: Deployment::default(),
            failures: Failures::default(),
            files: None,
            clients: Vec::new(),
        };
        self.by_name.lock().insert(node, machine);
    }

    /// Changes a machine, if it exists.
    fn change(&self, node: &str, change: impl FnOnce(&mut Machine)) {
        if let Some(machine) = self.by_name.lock().get_mut(node) {
            change(machine);
        }
    }

    /// Makes a supervisor restart the machine after this delay whenever its program fails.
    pub fn set_restart_delay(&self, node: &str, time: Duration) {
        self.change(node, |machine| machine.restart_after = Some(time.max(MIN_RESTART_DELAY)));
    }

    /// Makes a supervisor kill the machine's program if a shutdown takes longer than this.
    pub fn set_grace_period(&self, node: &str, period: Option<Duration>) {
        self.change(node, |machine| machine.grace_period = period);
    }

    /// Changes the machine's real program from its next start.
    pub fn deploy(&self, node: &str, deployment: Deployment) {
        self.change(node, |machine| machine.deployment = deployment);
    }

    /// Gives an order to the machine's program, and starts it unless it runs.
    pub fn order(&self, node: &NodeName, order: Order, cause: Option<EventId>) {
        self.change(node, |machine| machine.orders.push_back(order));
        self.start(node, cause);
    }

    /// Removes the machine's oldest order.
    pub fn take_order(&self, node: &str) -> Option<Order> {
        self.by_name.lock().get_mut(node)?.orders.pop_front()
    }

    /// Returns what the latest `deploy` has changed.
    pub fn deployment(&self, node: &str) -> Deployment {
        self.by_name.lock().get(node).map(|it| it.deployment.clone()).unwrap_or_default()
    }

    /// Calls `access` with the machine's failures and the time. It must not record.
    pub fn with_failures<T: Default>(
        &self,
        node: &str,
        access: impl FnOnce(&mut Failures, Instant) -> T,
    ) -> T {
        let now = self.world.now();
        self.by_name
            .lock()
            .get_mut(node)
            .map(|it| access(&mut it.failures, now))
            .unwrap_or_default()
    }

    /// Makes the machine's calls and lookups work again. True if any were failing.
    pub fn end_failures(&self, node: &str) -> bool {
        self.with_failures(node, Failures::end)
    }

    /// Makes the faults of the machine's disk reach these files too.
    pub fn set_real_files(&self, node: &str, files: Arc<dyn RealFiles>) {
        self.change(node, |machine| machine.files = Some(files));
    }

    /// Returns the real files that mirror the machine's disk, if it has any.
    pub fn real_files(&self, node: &str) -> Option<Arc<dyn RealFiles>> {
        self.by_name.lock().get(node)?.files.clone()
    }

    /// Returns `None` for a machine that does not exist.
    pub fn status(&self, node: &str) -> Option<Status> {
        self.by_name.lock().get(node).map(|machine| machine.status)
    }

    /// True if the machine has a process; false for an unknown machine.
    pub fn is_up(&self, node: &str) -> bool {
        self.status(node).is_some_and(Status::is_up)
    }

    /// True if the machine is up and has not been restarted since this start.
    pub fn runs(&self, node: &str, start: u32) -> bool {
        let machines = self.by_name.lock();
        machines.get(node).is_some_and(|machine| machine.starts == start && machine.status.is_up())
    }

    /// Returns how often the machine has started.
    pub fn starts(&self, node: &str) -> u32 {
        self.by_name.lock().get(node).map_or(0, |machine| machine.starts)
    }

    /// Returns the names of all machines.
    pub fn names(&self) -> Vec<NodeName> {
        self.by_name.lock().keys().cloned().collect()
    }

    /// Records an event of a machine at the current time.
    pub fn record(
        &self,
        node: &NodeName,
        cause: Option<EventId>,
        kind: impl Into<EventKind>,
    ) -> EventId {
        self.recorder.record(self.world.now().as_nanos(), node, cause, kind)
    }

    /// Records an event of a client's program, unless its machine is down. A step triggered by an event may kill the
    /// program, which still runs until its next await. Its events until then are dropped, and the last recorded event's
    /// id is returned.
    pub fn record_of_program(
        &self,
        node: &NodeName,
        cause: Option<EventId>,
        kind: impl Into<EventKind>,
    ) -> EventId {
        let is_down = self.status(node) == Some(Status::Down);
        match is_down.then(|| self.recorder.last_of(node)).flatten() {
            Some(last) => last,
            None => self.record(node, cause, kind),
        }
    }

    /// Records an event of one of the clients in a machine's process. A client with its own name starts at its first
    /// event, and stops and pauses with the machine. Returns an id as [`Self::record_of_program`] does.
    pub fn record_of_client(&self, node: &NodeName, client: &NodeName, kind: EventKind) -> EventId {
        if client == node {
            return self.record_of_program(node, None, kind);
        }
        let mut started = None;
        self.change(node, |machine| {
            if machine.status.is_up() && !machine.clients.contains(client) {
                machine.clients.push(client.clone());
                started = Some(MachineEvent::Started { incarnation: machine.starts });
            }
        });
        if let Some(started) = started {
            self.record(client, self.recorder.last_of(node), started);
        }
        match self.is_up(node) {
            true => self.record(client, None, kind),
            false => self.recorder.last_of(node).unwrap_or_default(),
        }
    }

    /// Records an event of a machine, preceded by a copy for each additional client in its process.
    fn record_of_all(
        &self,
        node: &NodeName,
        cause: Option<EventId>,
        event: MachineEvent,
    ) -> EventId {
        let clients = self.by_name.lock().get(node).map(|machine| machine.clients.clone());
        for client in clients.iter().flatten() {
            self.record(client, cause, event.clone());
        }
        self.record(node, cause, event)
    }

    /// Starts a machine that is not running. A machine that is shutting down restarts once it has stopped; other
    /// running machines are unaffected.
    pub fn start(&self, node: &NodeName, cause: Option<EventId>) {
        let (program, starts) = {
            let mut locked = self.by_name.lock();
            let Some(machine) = locked.get_mut(node) else { return };
            if machine.status.is_up() {
                if machine.is_shutting_down && !machine.restarts {
                    machine.restarts = true;
                    let machines = self.clone();
                    let name = node.clone();
                    self.world
                        .spawn(Box::pin(async move { machines.start_after(&name, cause).await }));
                }
                return;
            }
            machine.status = Status::Running;
            machine.shutdown_signal = Arc::default();
            machine.is_shutting_down = false;
            machine.restarts = false;
            machine.starts += 1;
            machine.clients.clear();
            (Arc::clone(&machine.program), machine.starts)
        };
        let machines = self.clone();
        let name = node.clone();
        self.world.start(node, move |env| {
            Box::pin(async move {
                let exit = program(env, starts).await;
                machines.on_exit(&name, exit);
            })
        });
        // A step may wait for this event and crash the machine, which must exist by then.
        self.record(node, cause, MachineEvent::Started { incarnation: starts });
    }

    /// Requests a graceful shutdown. Does nothing if the machine is not up.
    pub fn shut_down(&self, node: &NodeName, cause: Option<EventId>) {
        let (period, start) = {
            let mut locked = self.by_name.lock();
            let Some(machine) = locked.get_mut(node).filter(|it| it.status.is_up()) else { return };
            let is_first = !std::mem::replace(&mut machine.is_shutting_down, true);
            machine.restarts = false;
            machine.shutdown_signal.notify_one();
            (machine.grace_period.filter(|_| is_first), machine.starts)
        };
        let Some(period) = period else { return };
        let grace_period_ms = u64::try_from(period.as_millis()).unwrap_or(u64::MAX);
        let asked = self.record(node, cause, ProgramEvent::Terminating { grace_period_ms });
        let machines = self.clone();
        let node = node.clone();
        // The timer is not the machine's own, because a paused program is killed too.
        self.world.spawn(Box::pin(async move {
            machines.world.sleep(period).await;
            if machines.runs(&node, start) {
                let expired = ProgramEvent::GracePeriodExpired { grace_period_ms };
                let expired = machines.record(&node, Some(asked), expired);
                // It was meant to end, so neither its supervisor nor the heal phase restarts it.
                let loss = Loss::Process;
                machines.change(&node, |machine| machine.status = Status::Ended);
                machines.world.kill(&node);
                machines.record_of_all(&node, Some(expired), MachineEvent::Stopped { loss });
            }
        }));
    }

    /// True if a shutdown has been requested and the machine is still up.
    pub fn is_shutting_down(&self, node: &str) -> bool {
        self.by_name.lock().get(node).is_some_and(|it| it.is_shutting_down && it.status.is_up())
    }

    /// True if a supervisor is about to restart the machine's program.
    pub fn is_restarting(&self, node: &str) -> bool {
        self.by_name.lock().get(node).is_some_and(|it| it.restarts && it.status == Status::Down)
    }

    /// Returns a future that completes when a shutdown of the current run is requested.
    pub fn shutdown_signal(&self, node: &NodeName) -> impl Future<Output = ()> + use<> {
        let signal =
            self.by_name.lock().get(node).map(|machine| Arc::clone(&machine.shutdown_signal));
        async move {
            match signal {
                Some(signal) => signal.notified().await,
                None => std::future::pending().await,
            }
        }
    }

    async fn start_after(&self, node: &NodeName, cause: Option<EventId>) {
        self.world.wait_for_exit(node).await;
        if self.by_name.lock().get(node).is_some_and(|machine| machine.restarts) {
            self.start(node, cause);
        }
    }

    fn on_exit(&self, node: &NodeName, exit: Exit) {
        let (status, loss) = match exit {
            Exit::Graceful | Exit::Failed => (Status::Ended, Loss::Nothing),
            Exit::Died => (Status::Down, Loss::Process),
        };
        self.change(node, |machine| machine.status = status);
        let stopped = self.record_of_all(node, None, MachineEvent::Stopped { loss });
        let supervised = self.by_name.lock().get(node).and_then(|machine| machine.restart_after);
        // An order may arrive while the program closes its client.
        let has_orders = self
            .by_name
            .lock()
            .get(node)
            .is_some_and(|it| !it.orders.is_empty() && !it.is_shutting_down);
        let delay = if exit == Exit::Graceful {
            has_orders.then_some(MIN_RESTART_DELAY)
        } else {
            supervised
        };
        if let Some(time) = delay {
            self.by_name.lock().get_mut(node).expect("the machine exists").restarts = true;
            let machines = self.clone();
            let node = node.clone();
            self.world.spawn(Box::pin(async move {
                machines.world.sleep(time).await;
                machines.start(&node, Some(stopped));
            }));
        }
    }

    /// Kills the process or cuts the power. Does nothing if the machine is not up.
    pub fn stop(&self, node: &NodeName, loss: Loss, cause: Option<EventId>) {
        if !self.is_up(node) {
            return;
        }
        self.change(node, |machine| {
            machine.status = Status::Down;
            // Cancel any pending shutdown and restart.
            machine.is_shutting_down = false;
            machine.restarts = false;
        });
        match loss {
            Loss::Power => {
                self.real_files(node).inspect(|files| files.before_power_loss());
                self.world.power_loss(node);
            }
            Loss::Process | Loss::Nothing => self.world.kill(node),
        }
        self.record_of_all(node, cause, MachineEvent::Stopped { loss });
    }

    /// Freezes a running machine.
    pub fn pause(&self, node: &NodeName, cause: Option<EventId>) {
        if self.status(node) == Some(Status::Running) {
            self.change(node, |machine| machine.status = Status::Paused);
            self.world.pause(node);
            self.record_of_all(node, cause, MachineEvent::Paused);
        }
    }

    /// Lets a paused machine continue.
    pub fn resume(&self, node: &NodeName, cause: Option<EventId>) {
        if self.status(node) == Some(Status::Paused) {
            self.change(node, |machine| machine.status = Status::Running);
            self.world.resume(node);
            self.record_of_all(node, cause, MachineEvent::Resumed);
        }
    }
}
