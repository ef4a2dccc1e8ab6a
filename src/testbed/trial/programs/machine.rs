//! Runs a real program on a machine, and records what it does.

use std::{
    ffi::OsString,
    io,
    path::PathBuf,
    sync::{Arc, MutexGuard},
    time::Duration,
};

use retrial_effects::{Call as Request, Process, Tracker};
use retrial_env::{Address, Env, Lock};
use retrial_history::{
    ClientEvent, Delivery, EventId, EventKind, NO_RESPONSE, NodeName, PROGRAM_FAILED, ProgramEvent,
};
use retrial_kernel::{Hosts, MachineFiles, Observer, Output, Termination, Writer};
use retrial_plan::{Command, Environment, Plan, RealServer, Span};
use retrial_types::SortedMap;
use retrial_wire::{Content, Seen, Wire, Written};

use super::{
    directories::TrialDirectories,
    disk::is_disk_at_risk,
    effects::Effects,
    java::{add_jvm_option, switch_threads},
    own_files::own_files,
    printed::{StderrTail, Writers, shortened},
    probe::Probes,
};
use crate::{
    cluster::{Deployment, Exit, Machines, Program},
    real_time,
};

/// A program that fails this many times in a row without connecting is in a crash loop. Its restart delay then doubles
/// each time, up to the maximum below, because every start costs real time.
const CRASH_LOOP_FAILURES: u32 = 3;
const MAX_RESTART_DELAY: Duration = Duration::from_secs(30);

/// The real program of one machine, as the plan specifies it.
struct RealProgram {
    node: NodeName,
    command: Command,
    /// Its number among the members of its group, from 1.
    index: usize,
    environment: Environment,
    /// `run.thread-switches`; 0 in real time.
    thread_switches: f64,
    /// The group whose records it processes; `None` for a producer.
    group: Option<Arc<str>>,
    effects: Option<Arc<Effects>>,
    has_unique_records: bool,
    restart_after: Option<Span>,
    /// How often it has failed since its last connection.
    failures: Lock<u32>,
    brokers: Vec<Address>,
    services: Vec<NodeName>,
    in_real_time: bool,
    /// Address aliases of brokers and services.
    aliases: Vec<(Address, Address)>,
    scenario_directory: PathBuf,
    directories: Arc<TrialDirectories>,
    written: Arc<Written>,
    watches: ProgramObservers,
    probes: Probes,
    machines: Machines,
}

/// Installs every real program of the plan on its machine, without starting it. Returns their shared registry of
/// records.
///
/// # Errors
/// Fails if an effect pattern is invalid, or if the thread-switching agent cannot be built.
pub fn add_programs(
    plan: &Plan,
    directories: Option<&Arc<TrialDirectories>>,
    machines: &Machines,
    watches: &ProgramObservers,
    probes: &Probes,
    bootstrap: &[Address],
) -> Result<Arc<Written>, String> {
    let written = Arc::new(Written::default());
    let Some(directories) = directories.filter(|_| plan.has_programs()) else { return Ok(written) };
    let real =
        |node: &str, index: usize, command: &Command, environment: &Environment| RealProgram {
            node: node.into(),
            command: command.clone(),
            index,
            environment: environment.clone(),
            thread_switches: if plan.run.real_time { 0.0 } else { plan.run.thread_switches },
            group: None,
            effects: None,
            has_unique_records: false,
            restart_after: None,
            failures: Lock::new(0),
            watches: watches.clone(),
            probes: probes.clone(),
            brokers: bootstrap.to_vec(),
            services: plan.services.keys().map(|name| name.as_str().into()).collect(),
            in_real_time: plan.run.real_time,
            aliases: aliases(plan, bootstrap),
            scenario_directory: PathBuf::from(&plan.folder),
            directories: Arc::clone(directories),
            written: Arc::clone(&written),
            machines: machines.clone(),
        };
    for (name, producer) in &plan.producers {
        let Some(command) = &producer.program else { continue };
        let restart_after = producer.app.restart_after;
        let real = real(name, 1, command, &producer.env);
        add(plan, RealProgram { restart_after, has_unique_records: producer.unique, ..real })?;
    }
    for (name, group) in &plan.groups {
        let Some(command) = &group.program else { continue };
        let effects = Effects::new(plan, group, machines)?.map(Arc::new);
        for (index, member) in group.members.iter().enumerate() {
            add(
                plan,
                RealProgram {
                    group: Some(name.as_str().into()),
                    effects: effects.clone(),
                    has_unique_records: group.unique,
                    restart_after: group.app.restart_after,
                    ..real(member, index + 1, command, &group.env)
                },
            )?;
        }
    }
    Ok(written)
}

/// Returns the aliases of brokers and the addresses of real servers, each with the simulated address that it maps to.
fn aliases(plan: &Plan, brokers: &[Address]) -> Vec<(Address, Address)> {
    let names = plan.cluster.names.iter().filter_map(|name| {
        let (host, port) = name.rsplit_once(':').unwrap_or((name, "9092"));
        Some(Address::new(host, port.parse().ok()?))
    });
    let servers = plan.services.iter().filter_map(|(name, service)| {
        let RealServer { host, port } = service.real.as_ref()?;
        Some((Address::new(host, *port), Address::new(name, *port)))
    });
    names.zip(brokers.iter().cycle().cloned()).chain(servers).collect()
}

/// Returns a program's environment. It is built from scratch so that it is the same on every host.
fn variables(
    node: &str,
    index: usize,
    given: &Environment,
    bootstrap: &[Address],
) -> Vec<(OsString, OsString)> {
    let servers: Vec<String> = bootstrap.iter().map(ToString::to_string).collect();
    let usual = [
        ("KAFKA_BOOTSTRAP_SERVERS", servers.join(",")),
        ("LANG", "C.UTF-8".to_owned()),
        ("TZ", "UTC".to_owned()),
        // Printed lines may be effects, so they must not be held in a buffer.
        ("PYTHONUNBUFFERED", "1".to_owned()),
        // A trial must not see bytecode cached by an earlier one.
        ("PYTHONDONTWRITEBYTECODE", "1".to_owned()),
        // Otherwise Go's scheduler preempts goroutines based on real time.
        ("GODEBUG", "asyncpreemptoff=1".to_owned()),
    ];
    let mut all: Vec<(OsString, OsString)> =
        usual.map(|(name, value)| (name.into(), value.into())).into();
    for (name, value) in given {
        let value = value.replace("{member}", &node.replace('/', "-"));
        let value = value.replace("{i}", &index.to_string());
        all.retain(|(known, _)| known != name.as_str());
        all.push((name.into(), value.into()));
    }
    all
}

/// Prepares a program to run on the host's paths, as it does in real time or without namespaces.
fn use_host_paths(program: &mut retrial_kernel::Program) -> io::Result<()> {
    program.use_host_paths()?;
    // A JVM ignores `TMPDIR`.
    let temporary = program.files.private.join("tmp");
    add_jvm_option(&mut program.environment, &format!("-Djava.io.tmpdir={}", temporary.display()));
    Ok(())
}

fn add(plan: &Plan, real: RealProgram) -> Result<(), String> {
    // Builds the thread-switching agent, so that a failure is reported before the trial starts.
    real.current_version()?;
    let machines = real.machines.clone();
    let node = real.node.clone();
    let real = Arc::new(real);
    let program: Program = Arc::new(move |env, start| {
        let real = Arc::clone(&real);
        Box::pin(async move { real.run(env, start).await })
    });
    machines.add(node.clone(), program);
    if !plan.run.real_time && is_disk_at_risk(plan, &node) {
        machines.mount_disk(&node, None);
    }
    machines.set_grace_period(&node, plan.grace_period(&node));
    Ok(())
}

impl RealProgram {
    /// Returns the command and the environment of the plan, with the changes of the latest `deploy`.
    fn current_version(&self) -> Result<(Command, Vec<(OsString, OsString)>), String> {
        let Deployment { program, env } = self.machines.deployment(&self.node);
        let mut given = self.environment.clone();
        given.extend(env);
        let mut environment = variables(&self.node, self.index, &given, &self.brokers);
        if self.thread_switches > 0.0 {
            switch_threads(self.thread_switches, &mut environment)?;
        }
        Ok((program.unwrap_or_else(|| self.command.clone()), environment))
    }

    /// Creates the machine's directories, and says what to run there.
    fn prepare(&self) -> Result<retrial_kernel::Program, String> {
        let no_folder = |error: io::Error| format!("it has no folder: {error}");
        let (directory, files) = self.directories.of_machine(&self.node).map_err(no_folder)?;
        let source = self.scenario_directory.canonicalize().map_err(no_folder)?;
        let (command, environment) = self.current_version()?;
        let mut program = retrial_kernel::Program {
            file: command.first().map(PathBuf::from).unwrap_or_default(),
            arguments: command.iter().skip(1).cloned().collect(),
            environment,
            directory,
            files: MachineFiles { unlisted: own_files(&source), source: Some(source), ..files },
            host: self.node.to_string(),
            disk: self.machines.mounted_disk(&self.node),
        };
        if real_time::starts_container(&program.file, &program.arguments) {
            if !self.in_real_time {
                return Err("a container runs only in real time: add --real-time".into());
            }
            program.copy_source().map_err(no_folder)?;
        } else if self.in_real_time || retrial_kernel::missing_namespaces().is_some() {
            use_host_paths(&mut program).map_err(no_folder)?;
        }
        Ok(program)
    }

    async fn run(self: Arc<Self>, env: Env, start: u32) -> Exit {
        let program = match self.prepare() {
            Ok(program) => program,
            Err(why) => return self.on_exit(&Termination::Failed(why), ""),
        };
        let names = self.machines.names().into_iter().map(|name| name.to_string());
        let mut names = Hosts::new(names);
        for (alias, broker) in &self.aliases {
            names.add_alias(alias.clone(), broker.clone());
        }
        let names = Arc::new(names);
        let shutdown_signal = Box::pin(self.machines.shutdown_signal(&self.node));
        let world = self.machines.world.clone();
        let mut wire = Wire::new(Arc::clone(&self.node), Arc::clone(&self.written), move || {
            Duration::from_nanos(world.now().as_nanos())
        });
        wire.expect_group(self.group.clone(), self.effects.is_some());
        wire.expect_unique_records(self.has_unique_records);
        let streams = Streams {
            wire,
            writers: Writers::default(),
            stderr_tail: StderrTail::default(),
            calls: SortedMap::new(),
        };
        let watch = Arc::new(ProgramObserver {
            real: Arc::clone(&self),
            start,
            streams: Lock::new(streams),
        });
        self.watches.add(&self.node, Arc::clone(&watch));
        let observer = Arc::clone(&watch) as Arc<dyn Observer>;
        let observer =
            self.probes.attach(&self.node, &self.brokers, &self.machines.world, observer);
        let ending = if self.in_real_time {
            real_time::run(&env, &program, &self.brokers, observer, shutdown_signal, |handle| {
                self.machines.set_process(&self.node, handle)
            })
            .await
        } else {
            retrial_kernel::run(&env, &program, names, observer, shutdown_signal).await
        };
        watch.finish(&ending);
        let stderr = watch.streams().stderr_tail.to_string();
        self.on_exit(&ending, &stderr)
    }

    fn record(&self, cause: Option<EventId>, kind: impl Into<EventKind>) -> EventId {
        self.machines.record_of_program(&self.node, cause, kind)
    }

    /// Sets the delay before the program restarts after a failure, if the plan enables restarts.
    fn plan_restart(&self) {
        let Some(Span(time)) = self.restart_after else { return };
        let mut failures = self.failures.lock();
        *failures += 1;
        let factor = 2_u32.saturating_pow(failures.saturating_sub(CRASH_LOOP_FAILURES));
        let slower = time.saturating_mul(factor).min(MAX_RESTART_DELAY);
        self.machines.set_restart_delay(&self.node, time.max(slower));
    }

    /// Records how the program ended, with the tail of its stderr.
    fn on_exit(&self, ending: &Termination, stderr: &str) -> Exit {
        let failed = match ending {
            Termination::ShutDown | Termination::Exited(0) => None,
            Termination::Exited(code) => Some(format!("the program ended with exit code {code}")),
            Termination::Killed(signal) => {
                Some(format!("the program was ended by signal {signal}"))
            }
            Termination::Failed(why) => Some(why.clone()),
        };
        if let Some(mut message) = failed {
            if !stderr.is_empty() {
                message = format!("{message}: {stderr}");
            }
            self.record(
                None,
                ClientEvent::Error { name: PROGRAM_FAILED.into(), message: message.into() },
            );
            self.plan_restart();
            return Exit::Died;
        }
        self.record(
            None,
            match self.group {
                Some(_) => EventKind::Program(ProgramEvent::ConsumerClosed),
                None => EventKind::Program(ProgramEvent::ProducerDone { abandoned: 0 }),
            },
        );
        Exit::Graceful
    }
}

/// The observers of all programs, through which a service reports the calls of a machine.
#[derive(Clone, Default)]
pub struct ProgramObservers(Arc<Lock<SortedMap<NodeName, Vec<Arc<ProgramObserver>>>>>);

impl ProgramObservers {
    fn add(&self, node: &NodeName, watch: Arc<ProgramObserver>) {
        let mut all = self.0.lock();
        all.entry(node.clone()).or_default().push(watch);
    }

    /// Returns the observer of a machine's latest process.
    pub fn of(&self, machine: &str) -> Option<Arc<ProgramObserver>> {
        self.0.lock().get(machine)?.last().cloned()
    }

    /// Records the remaining uncertainties about effects, at the end of the trial.
    pub fn finish(&self) {
        let all: Vec<Arc<ProgramObserver>> = self.0.lock().values().flatten().cloned().collect();
        let mut groups = SortedMap::new();
        for watch in &all {
            let rests = watch.streams().writers.take_unterminated();
            for (_, rest) in rests {
                watch.track(None, |tracker, _| tracker.on_unterminated_line(&rest));
            }
            groups.extend(watch.real.effects.as_ref().map(|effects| (&watch.real.group, effects)));
        }
        groups.values().for_each(|effects| effects.finish());
    }

    /// Drops all observers, whose reference cycles would otherwise leak the trial.
    pub fn clear(&self) {
        self.0.lock().clear();
    }
}

/// Observes one run of a program.
pub struct ProgramObserver {
    real: Arc<RealProgram>,
    start: u32,
    streams: Lock<Streams>,
}

/// The decoding state of a program's output and connections.
struct Streams {
    wire: Wire,
    writers: Writers,
    stderr_tail: StderrTail,
    /// The connections to services, by connection id.
    calls: SortedMap<u64, Call>,
}

/// A connection to a service.
struct Call {
    service: NodeName,
    /// True from the first byte of a request until the first byte of its response.
    waits: bool,
}

impl ProgramObserver {
    fn streams(&self) -> MutexGuard<'_, Streams> {
        self.streams.lock()
    }

    /// Reports that a service has executed a call. Returns the last of the resulting effect events, if any.
    pub fn on_call(&self, request: Request<'_>) -> Option<EventId> {
        self.track(None, |tracker, by| tracker.on_call(by, request))
    }

    /// Reports that the program has received a rejection of its call with this HTTP status.
    pub fn on_rejected_call(&self, request: Request<'_>, status: u16) {
        if self.is_alive() {
            self.track(None, |tracker, by| tracker.on_rejected_call(by, request, status));
        }
    }

    fn record_all(&self, kinds: Vec<(NodeName, EventKind)>) {
        let Seen { received, sent: contents } = self.streams().wire.take_seen();
        for (client, kind) in kinds {
            let sent = match kind.program() {
                Some(ProgramEvent::Sent { record, topic, .. }) => {
                    contents.get_key_value(record).zip(Some(topic.clone()))
                }
                _ => None,
            };
            self.real.machines.record_of_client(&self.real.node, &client, kind);
            if let Some(((record, it), topic)) = sent {
                self.track(None, |tracker, by| {
                    tracker.on_send(by, record, &topic, &it.key, &it.value)
                });
            }
        }
        for (delivery, Content { key, value }) in &received {
            self.track(None, |tracker, by| tracker.on_receive(by, delivery, key, value));
        }
    }

    /// Passes an action of the program to its group's effect tracker, and records the resulting events.
    fn track(
        &self,
        cause: Option<EventId>,
        act: impl FnOnce(&mut Tracker, &Process) -> Vec<ProgramEvent>,
    ) -> Option<EventId> {
        let effects = self.real.effects.as_ref()?;
        let by = Process { machine: self.real.node.clone(), start: self.start };
        let events = effects.track(|tracker| act(tracker, &by));
        for event in &events {
            if let ProgramEvent::Processed { partition, offset, .. }
            | ProgramEvent::Forwarded { of: Delivery { partition, offset, .. }, .. } = event
            {
                self.streams().wire.on_processed(partition, *offset);
            }
        }
        effects.record(&by, cause, events)
    }

    fn record_no_response(&self, service: &NodeName) {
        let message = format!("{service} did not answer its call").into();
        self.real.record(None, ClientEvent::Error { name: NO_RESPONSE.into(), message });
    }

    fn finish(&self, ending: &Termination) {
        // A kill may truncate a line so that it identifies the wrong record. `ProgramObservers::finish` handles those lines.
        if matches!(ending, Termination::ShutDown | Termination::Exited(_)) {
            let rests = self.streams().writers.take_unterminated();
            rests.iter().for_each(|(output, line)| self.on_line(*output, line));
            let unfinished = self.streams().wire.on_exit();
            self.record_all(unfinished);
        }
    }

    /// Records a line, and the effects that it shows.
    fn on_line(&self, output: Output, line: &str) {
        if output == Output::Stderr {
            self.streams().stderr_tail.add(line);
        }
        let printed =
            self.real.record(None, ProgramEvent::Printed { line: shortened(line).into() });
        self.track(Some(printed), |tracker, by| tracker.on_line(by, line));
    }
}

impl Observer for ProgramObserver {
    fn is_alive(&self) -> bool {
        self.real.machines.runs(&self.real.node, self.start)
    }

    fn on_output(&self, by: Writer, output: Output, bytes: &[u8]) {
        // All lines of one write count, even if a step kills the program on the first.
        if !self.is_alive() {
            return;
        }
        let lines = self.streams().writers.add(by, output, bytes);
        lines.iter().for_each(|line| self.on_line(output, line));
    }

    fn on_connect(&self, connection: u64, to: &Address) {
        *self.real.failures.lock() = 0;
        let service = self.real.services.iter().find(|service| ***service == *to.host);
        if let Some(service) = service.cloned() {
            self.streams().calls.insert(connection, Call { service, waits: false });
        } else {
            self.streams().wire.on_connect(connection, to);
        }
    }

    fn on_send(&self, connection: u64, bytes: &[u8]) {
        let mut streams = self.streams();
        if let Some(call) = streams.calls.get_mut(&connection) {
            call.waits = true;
            return;
        }
        let kinds = streams.wire.on_send(connection, bytes);
        drop(streams);
        self.record_all(kinds);
    }

    fn on_receive(&self, connection: u64, bytes: &[u8]) {
        let mut streams = self.streams();
        if let Some(call) = streams.calls.get_mut(&connection) {
            // An empty read means that the peer closed the connection.
            let awaited_service = (call.waits && bytes.is_empty()).then(|| call.service.clone());
            call.waits = false;
            drop(streams);
            if let Some(service) = awaited_service {
                self.record_no_response(&service);
            }
            return;
        }
        let kinds = streams.wire.on_receive(connection, bytes);
        drop(streams);
        self.record_all(kinds);
    }

    fn on_disconnect(&self, connection: u64) {
        let mut streams = self.streams();
        let Some(call) = streams.calls.remove(&connection) else {
            let kinds = streams.wire.on_disconnect(connection);
            drop(streams);
            return self.record_all(kinds);
        };
        drop(streams);
        if call.waits {
            self.record_no_response(&call.service);
        }
    }

    fn on_unsupported(&self, call: &str) {
        self.real.record(None, ProgramEvent::Unsupported { call: call.into() });
    }

    fn on_deadlock(&self, how: &str) {
        self.real.record(None, ProgramEvent::Stuck { how: how.into() });
    }

    fn traces(&self) -> bool {
        self.real.machines.recorder.with_system_log(|_| ()).is_some()
    }

    fn on_system_call(&self, line: &str) {
        self.real.machines.recorder.with_system_log(|log| log.add_call(&self.real.node, line));
    }

    fn on_load(&self, path: &str, hash: u64) {
        self.real.machines.recorder.with_system_log(|log| log.add_file(path, hash));
    }

    fn on_escape(&self, how: &str) {
        self.real.record(None, ProgramEvent::Escaped { how: how.into() });
    }
}
