//! The world: starts and stops processes on machines, and returns handles for faults.

use std::future::{Future, poll_fn};
use std::{collections::BTreeMap, sync::Arc, task::Poll, time::Duration};

use madsim::runtime::{Handle, NodeHandle, Runtime};
use retrial_env::{BoxFuture, Env, Instant, Lock, Rng, WallTime};

use super::clock::{SimClock, WallClock};
use super::crash::{self, Crash, CrashSlot, Driver, Guarded};
use super::disk::{DiskControl, SimDisk, Storage};
use super::machine::{Machine, MachineOptions, MachineState, Process, Termination};
use super::network::{Fabric, LinkControl, LinkOptions, Message, SimNetwork};
use super::tasks::{KilledByPanic, SimTasks};
use super::trace::{Event, Trace, fingerprint};
use super::{standstill::Standstill, timers::Timers, tokio_rng};

/// The options that all machines of a world share.
#[derive(Clone, Debug, Default)]
pub struct WorldOptions {
    /// The initial options of links between different machines. A machine's link to itself uses
    /// [`LinkOptions::loopback`].
    pub link: LinkOptions,
    /// Whether to record all network writes; see [`World::take_messages`].
    pub keeps_messages: bool,
    /// The wall time at the start; 2026-01-01T00:00:00Z by default.
    pub start_time: Option<WallTime>,
    /// The run is aborted once its tasks have been polled this often while virtual time stood still.
    pub standstill_limit: Option<u64>,
    /// True if machines run the user's code, which may spawn tasks through madsim, and use tokio's random choices.
    pub has_user_code: bool,
}

/// A handle to the world on this thread. Cheap to clone; for the driver of a trial, never for processes on machines.
#[derive(Clone)]
pub struct World {
    shared: Arc<Shared>,
}

struct Shared {
    handle: Handle,
    timers: Arc<Timers>,
    trace: Trace,
    rng: Rng,
    fabric: Arc<Fabric>,
    machines: Lock<BTreeMap<String, Arc<Machine>>>,
    /// Runs the driver's own tasks and the network's kernel task.
    driver: NodeHandle,
    crash_slot: Arc<CrashSlot>,
    start_time: WallTime,
    has_user_code: bool,
}

impl World {
    /// Runs `body` in a new world on the current thread until it returns. Tasks that are still running are then
    /// dropped, which does not affect the digest.
    ///
    /// **The same `seed`, `options` and `body` produce the same run on a fresh OS thread.** The caller must create one
    /// thread per trial, because hash map iteration order depends on thread-local state.
    ///
    /// # Errors
    /// If a task panics, on a machine or in `body` itself, if `body` deadlocks, or if virtual time stands still.
    pub fn run<T, F>(
        seed: u64,
        options: WorldOptions,
        body: impl FnOnce(World) -> F,
    ) -> Result<T, Crash>
    where
        F: Future<Output = T>,
    {
        let mut returned = None;
        let slot = &mut returned;
        let driver = Box::new(|world| {
            let body = body(world);
            let driver: Driver = Box::pin(async { *slot = Some(body.await) });
            driver
        });
        World::run_driver(seed, options, driver)?;
        Ok(returned.expect("a driver that ended has returned its value"))
    }

    /// Takes a boxed driver, so that the executor is monomorphised only once.
    fn run_driver<'a>(
        seed: u64,
        options: WorldOptions,
        driver: Box<dyn FnOnce(World) -> Driver<'a> + 'a>,
    ) -> Result<(), Crash> {
        let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
        let mut created = None;
        let has_user_code = options.has_user_code;
        let run = || {
            runtime.block_on(async {
                let world = World::new(seed, options);
                created = Some(world.clone());
                let crash_slot = world.shared.crash_slot.clone();
                crash_slot.watch(driver(world)).await
            })
        };
        let result =
            crash::catch_crash(|| if has_user_code { tokio_rng::seeded(seed, run) } else { run() });
        let cleaned = crash::catch_crash(|| {
            if let Some(world) = created {
                world.tear_down(&runtime);
            }
        });
        result??;
        cleaned
    }

    fn new(seed: u64, options: WorldOptions) -> World {
        let handle = Handle::current();
        let timers = Arc::new(Timers::new(Standstill::after(options.standstill_limit)));
        let trace = Trace::new(timers.clone());
        let rng = Rng::new(seed);
        let network = rng.child("network");
        let WorldOptions { link, keeps_messages, start_time, has_user_code, .. } = options;
        let fabric = Fabric::new(timers.clone(), trace.clone(), network, link, keeps_messages);
        let fabric = Arc::new(fabric);
        let driver = handle.create_node().name("driver").build();
        let shared = Shared {
            handle,
            timers: timers.clone(),
            trace,
            rng,
            fabric: fabric.clone(),
            machines: Lock::default(),
            driver,
            crash_slot: Arc::new(CrashSlot::new(timers)),
            start_time: start_time.unwrap_or(WallTime::SIMULATION_START),
            has_user_code,
        };
        let world = World { shared: Arc::new(shared) };
        world.spawn(Box::pin(fabric.run_kernels()));
        world
    }

    /// Takes the log of network writes. It is empty unless [`WorldOptions::keeps_messages`] is set.
    pub fn take_messages(&self) -> Vec<Message> {
        self.shared.fabric.messages.take()
    }

    /// Kills all tasks and fires all timers, to break their reference cycles with the world.
    fn tear_down(self, runtime: &Runtime) {
        let shared = &self.shared;
        runtime.block_on(async {
            for machine in shared.machines() {
                if let Some(process) = machine.state.lock().process.clone() {
                    process.mark_dead();
                    shared.handle.kill(process.node.id());
                }
            }
            shared.handle.kill(shared.driver.id());
        });
        shared.timers.fire_all();
        shared.fabric.tear_down();
    }

    /// Adds a machine, whose name is also its host name. No process runs on it yet, so connections to it are refused.
    ///
    /// # Panics
    /// If the name is taken.
    pub fn add_machine(&self, name: &str, options: MachineOptions) {
        let shared = &self.shared;
        let mut machines = shared.machines.lock();
        assert!(!machines.contains_key(name), "machine {name} exists already");
        let host = shared.fabric.add_host(name);
        let rng = shared.rng.child(name).stream("disk");
        let timers = shared.timers.clone();
        let trace = shared.trace.clone();
        let storage = Arc::new(Storage::new(timers, trace, host.id, options.disk, rng));
        let wall =
            WallClock::new(shared.trace.clone(), host.id, shared.start_time, options.skew_ms);
        shared.record(Event::MachineAdded, &host, fingerprint(name.as_bytes()));
        let machine = Machine { host, storage, wall, state: Lock::default() };
        machines.insert(name.to_owned(), Arc::new(machine));
    }

    /// Starts the next incarnation of a machine's process, with the same disk. It runs until `main` returns or it is
    /// stopped, and its tasks die with it. Its random streams are in the namespace `NAME/INCARNATION`.
    ///
    /// # Panics
    /// If the machine is unknown or already running.
    pub fn start(&self, name: &str, main: impl FnOnce(Env) -> BoxFuture<'static, ()>) {
        let (machine, process) = self.begin(name);
        let main = main(self.shared.env(&machine, &process));
        self.run_process(machine, &process, main);
    }

    fn begin(&self, name: &str) -> (Arc<Machine>, Arc<Process>) {
        let shared = &self.shared;
        let machine = shared.machine(name);
        let process = {
            let mut state = machine.state.lock();
            assert!(state.process.is_none(), "machine {name} is already running");
            state.starts += 1;
            let node = shared.handle.create_node().name(name);
            // With this, madsim kills a node whose own task panics, which `KilledByPanic` notices.
            let node = if shared.has_user_code { node.restart_on_panic() } else { node }.build();
            let process = Arc::new(Process::new(machine.host.clone(), state.starts, node));
            *state = MachineState {
                starts: state.starts,
                process: Some(process.clone()),
                ..MachineState::default()
            };
            process
        };
        machine.storage.set_in_use(true);
        shared.record(Event::MachineStarted, &machine.host, u64::from(process.incarnation));
        shared.fabric.power_on(&machine.host);
        (machine, process)
    }

    fn run_process(
        &self,
        machine: Arc<Machine>,
        process: &Arc<Process>,
        main: BoxFuture<'static, ()>,
    ) {
        let name = Some(machine.host.name.clone());
        let ended = self.shared.clone();
        let of_process = process.clone();
        let watch = ended
            .has_user_code
            .then(|| KilledByPanic { process: process.clone(), slot: ended.crash_slot.clone() });
        let future = Box::pin(async move {
            let _watch = watch;
            main.await;
            ended.stop(&machine, &of_process, Termination::Exited);
        });
        process.node.spawn(Guarded {
            machine: name,
            crash_slot: self.shared.crash_slot.clone(),
            future,
        });
    }

    /// Kills a machine's process as `SIGKILL` does, even if it is paused. The page cache survives and the kernel closes
    /// the sockets, so peers see a FIN or an RST. Does nothing if no process is running.
    pub fn kill(&self, name: &str) {
        self.stop(name, Termination::Killed);
    }

    /// Cuts a machine's power. Unsynced pages may be lost, and peers are not notified: packets to the machine are
    /// dropped until it restarts, and then trigger RSTs. On a stopped machine, this affects the pages that the last
    /// process left unsynced.
    pub fn power_loss(&self, name: &str) {
        let machine = self.shared.machine(name);
        if self.is_running(name) {
            self.stop(name, Termination::PowerLoss);
        } else {
            machine.state.lock().termination = Some(Termination::PowerLoss);
            self.shared.record(Event::MachineEnded, &machine.host, Termination::PowerLoss as u64);
            self.shared.power_off(&machine);
        }
    }

    fn stop(&self, name: &str, termination: Termination) {
        let machine = self.shared.machine(name);
        let process = machine.state.lock().process.clone();
        if let Some(process) = process {
            self.shared.stop(&machine, &process, termination);
        }
    }

    /// Pauses a process as `SIGSTOP` does: its kernel keeps accepting connections and filling socket buffers. Does
    /// nothing if no process is running.
    pub fn pause(&self, name: &str) {
        self.set_paused(name, true);
    }

    /// Resumes a paused process, as `SIGCONT` does.
    pub fn resume(&self, name: &str) {
        self.set_paused(name, false);
    }

    fn set_paused(&self, name: &str, paused: bool) {
        let shared = &self.shared;
        let machine = shared.machine(name);
        let mut state = machine.state.lock();
        if let Some(process) = &state.process
            && state.paused != paused
        {
            let node = process.node.id();
            if paused {
                shared.record(Event::MachinePaused, &machine.host, 0);
                shared.handle.pause(node);
            } else {
                shared.record(Event::MachineResumed, &machine.host, 0);
                shared.handle.resume(node);
            }
            state.paused = paused;
        }
    }

    /// True if the machine has a process, even a paused one.
    pub fn is_running(&self, name: &str) -> bool {
        self.shared.machine(name).state.lock().process.is_some()
    }

    /// True if the machine's process is paused.
    pub fn is_paused(&self, name: &str) -> bool {
        self.shared.machine(name).state.lock().paused
    }

    /// Returns how many times the machine has been started.
    pub fn incarnation(&self, name: &str) -> u32 {
        self.shared.machine(name).state.lock().starts
    }

    /// Returns how the machine's last process terminated; `None` while one is running, and before the first start.
    pub fn termination(&self, name: &str) -> Option<Termination> {
        self.shared.machine(name).state.lock().termination
    }

    /// Waits for the machine's process to terminate, and returns how it did. Returns immediately if none is running.
    ///
    /// # Panics
    /// If the machine was never started.
    pub async fn wait_for_exit(&self, name: &str) -> Termination {
        let machine = self.shared.machine(name);
        poll_fn(|context| {
            let mut state = machine.state.lock();
            match (&state.process, state.termination) {
                (None, Some(termination)) => Poll::Ready(termination),
                (None, None) => panic!("machine {name} was never started"),
                (Some(_), _) => {
                    if !state.waiting.iter().any(|waker| waker.will_wake(context.waker())) {
                        state.waiting.push(context.waker().clone());
                    }
                    Poll::Pending
                }
            }
        })
        .await
    }

    /// Returns the names of all machines, sorted.
    pub fn machines(&self) -> Vec<String> {
        self.shared.machines.lock().keys().cloned().collect()
    }

    /// Returns the link from one machine to another, or to itself.
    pub fn link(&self, from: &str, to: &str) -> LinkControl {
        let from = self.shared.machine(from);
        let to = self.shared.machine(to);
        self.shared.fabric.link(&from.host, &to.host)
    }

    /// Returns the links between two machines, in both directions.
    pub fn links(&self, one: &str, other: &str) -> [LinkControl; 2] {
        [self.link(one, other), self.link(other, one)]
    }

    /// Calls `restore`, which sets a link's latency and ends its faults, for the links between a machine and each of the others.
    /// It leaves out those that were never used: among hundreds of clients, that is nearly all.
    pub fn restore_links<'n>(
        &self,
        name: &str,
        others: impl Iterator<Item = &'n str>,
        restore: impl Fn(&LinkControl),
    ) {
        let own = &self.shared.machine(name).host;
        for other in others.filter(|other| *other != name) {
            let other = &self.shared.machine(other).host;
            for (from, to) in [(own, other), (other, own)] {
                self.shared.fabric.link_to_restore(from, to).inspect(&restore);
            }
        }
    }

    /// Starts a network partition between this machine and all others, in both directions.
    pub fn isolate(&self, name: &str) {
        for other in self.machines() {
            if other != name {
                self.links(name, &other).iter().for_each(LinkControl::start_network_partition);
            }
        }
    }

    /// Heals the links between the machine and all others, in both directions.
    pub fn rejoin(&self, name: &str) {
        for other in self.machines() {
            if other != name {
                self.links(name, &other).iter().for_each(LinkControl::heal);
            }
        }
    }

    /// Heals all network partitions, releases all held links and removes all disk faults. Latency, bandwidth, packet
    /// loss, clock skew and stopped machines are left as they are.
    pub fn heal_all(&self) {
        for link in self.shared.fabric.links() {
            link.heal();
            link.release();
        }
        for machine in self.shared.machines() {
            DiskControl::new(machine.storage.clone()).heal();
        }
    }

    /// Returns a handle for inspecting the machine's disk and injecting faults into it.
    pub fn disk(&self, name: &str) -> DiskControl {
        DiskControl::new(self.shared.machine(name).storage.clone())
    }

    /// Returns the machine's wall clock.
    pub fn wall_clock(&self, name: &str) -> WallClock {
        self.shared.machine(name).wall.clone()
    }

    /// Returns the virtual time.
    pub fn now(&self) -> Instant {
        Instant::from_nanos(self.shared.timers.now())
    }

    /// Returns the wall time at which the simulation began, on a clock without skew.
    pub fn start_time(&self) -> WallTime {
        self.shared.start_time
    }

    /// Sleeps in virtual time.
    pub async fn sleep(&self, duration: Duration) {
        self.shared.timers.sleep_until(self.now() + duration).await;
    }

    /// Sleeps until a virtual time. Completes immediately if it has passed.
    pub async fn sleep_until(&self, deadline: Instant) {
        self.shared.timers.sleep_until(deadline).await;
    }

    /// Spawns a task that belongs to the driver rather than to a machine.
    pub fn spawn(&self, future: BoxFuture<'static, ()>) {
        let crash_slot = self.shared.crash_slot.clone();
        self.shared.driver.spawn(Guarded { machine: None, crash_slot, future });
    }

    /// Returns the running digest of the world's events.
    pub fn trace(&self) -> &Trace {
        &self.shared.trace
    }

    /// Returns the root namespace of this world's random streams. `network` and the machines' names are taken.
    pub fn rng(&self) -> Rng {
        self.shared.rng.clone()
    }
}

impl Shared {
    fn machine(&self, name: &str) -> Arc<Machine> {
        match self.machines.lock().get(name) {
            Some(machine) => machine.clone(),
            None => panic!("no machine is named {name}"),
        }
    }

    fn machines(&self) -> Vec<Arc<Machine>> {
        self.machines.lock().values().cloned().collect()
    }

    fn env(&self, machine: &Machine, process: &Arc<Process>) -> Env {
        let timers = self.timers.clone();
        let wall = machine.wall.clone();
        let fabric = self.fabric.clone();
        let crash_slot = self.crash_slot.clone();
        let storage = machine.storage.clone();
        Env {
            clock: Arc::new(SimClock { timers, wall }),
            network: Arc::new(SimNetwork { fabric, process: process.clone() }),
            disk: Arc::new(SimDisk { storage, process: process.clone() }),
            tasks: Arc::new(SimTasks { process: process.clone(), crash_slot }),
            rng: self.rng.child(&format!("{}/{}", process.host.name, process.incarnation)),
        }
    }

    /// Ends `process`, unless it has ended already.
    fn stop(&self, machine: &Machine, process: &Arc<Process>, termination: Termination) {
        if !process.is_alive() {
            return;
        }
        process.mark_dead();
        self.record(Event::MachineEnded, &machine.host, termination as u64);
        match termination {
            Termination::PowerLoss => self.power_off(machine),
            Termination::Exited | Termination::Killed => self.fabric.close_all(process),
        }
        // No lock may be held here, because this drops futures and all they own.
        self.handle.kill(process.node.id());
        machine.storage.set_in_use(false);
        let waiting = {
            let mut state = machine.state.lock();
            state.process = None;
            state.paused = false;
            state.termination = Some(termination);
            std::mem::take(&mut state.waiting)
        };
        waiting.into_iter().for_each(|waker| waker.wake());
    }

    fn power_off(&self, machine: &Machine) {
        self.fabric.power_off(&machine.host);
        machine.storage.lose_power();
    }

    fn record(&self, event: Event, host: &super::network::Host, detail: u64) {
        self.trace.record_now(event, u64::from(host.id), detail, 0);
    }
}
