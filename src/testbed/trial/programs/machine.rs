//! Runs a real program on a machine, and records what it does.

use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    sync::{Arc, MutexGuard, Weak},
    time::Duration,
};

use retrial_effects::{Call as Request, InputEvents, InputTracker, Process, Sighting, Tracker};
use retrial_env::{Address, Env, Instant, Lock};
use retrial_history::{
    ClientEvent, Delivery, EventId, EventKind, NO_RESPONSE, NodeName, PROGRAM_FAILED, ProgramEvent,
};
use retrial_kernel::{FileObserver, Hosts, MachineFiles, Observer, Output, Termination, Writer};
use retrial_plan::{Alias, Command, Environment, Plan, RealServer, Span, expand_member, host_name};
use retrial_types::SortedMap;
use retrial_wire::{Content, Seen, Wire, Written};

use super::{
    directories::TrialDirectories,
    effects::Effects,
    follower::Follower,
    input::Input,
    java::switch_threads,
    network::with_host_names,
    own_files::own_files,
    printed::{StderrTail, Writers, failure, shortened},
    probe::Probes,
    trust::trust,
};
use crate::{
    cluster::{Deployment, Exit, Failing, Machines},
    jvm_options::add_jvm_option,
    real_time,
    schemas::SharedSchemas,
    security::Security,
};

/// A program that fails this many times in a row without connecting is in a crash loop. Its restart delay then doubles
/// each time, up to the maximum below, because every start costs real time.
const CRASH_LOOP_FAILURES: u32 = 3;
const MAX_RESTART_DELAY: Duration = Duration::from_secs(30);

/// A client that closes its connection to a server this soon after a message expects no response to it, as with
/// MySQL's `COM_QUIT`.
const FAREWELL: Duration = Duration::from_millis(1);

/// PostgreSQL's Terminate message. It has no response, and node-postgres waits for the server to close the connection.
const POSTGRES_TERMINATE: &[u8] = b"X\0\0\0\x04";

/// What all real programs of a trial share.
pub(super) struct Context {
    pub plan: Arc<Plan>,
    pub brokers: Vec<Address>,
    /// `None` if the plan has no programs.
    pub directories: Option<Arc<TrialDirectories>>,
    pub written: Arc<Written>,
    pub watches: ProgramObservers,
    pub probes: Probes,
    pub security: Arc<Security>,
    /// By machine. They are weak, because they hold this context.
    pub file_observers: Lock<SortedMap<NodeName, Weak<dyn FileObserver>>>,
    /// By caller.
    pub followers: SortedMap<String, Arc<Follower>>,
    /// Including the callers with `response-id`, which have no follower.
    pub inputs: Vec<Input>,
    pub schemas: SharedSchemas,
    pub machines: Machines,
}

/// The real program of one machine, as the plan specifies it.
pub struct RealProgram {
    pub(super) context: Arc<Context>,
    pub(super) node: NodeName,
    pub(super) command: Command,
    /// Its number among the members of its group, from 1.
    pub(super) index: usize,
    pub(super) environment: Environment,
    pub(super) role: Role,
    pub(super) effects: Option<Arc<Effects>>,
    pub(super) has_unique_records: bool,
    pub(super) restart_after: Option<Span>,
    /// How often it has failed since its last connection.
    pub(super) failures: Lock<u32>,
}

/// What a real program is in the plan.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Producer,
    /// A member of this group.
    Member(Arc<str>),
    /// A server. One with a kind does not see the scenario's files.
    Server {
        has_kind: bool,
    },
}

/// Returns the further addresses of brokers, services and servers, each with the simulated address that it maps to.
fn aliases(plan: &Plan, brokers: &[Address]) -> Vec<(Address, Address)> {
    let names = plan.broker_aliases().map(|it| Address::new(it.host, it.port));
    let services = plan.services.iter().filter_map(|(name, service)| {
        let RealServer { host, port } = service.real.as_ref()?;
        Some((Address::new(host, *port), Address::new(name, *port)))
    });
    let others = plan.aliases().map(|Alias { address, of, port }| {
        (Address::new(address.host, address.port), Address::new(of, port))
    });
    names.zip(brokers.iter().cycle().cloned()).chain(services).chain(others).collect()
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
        ("HOSTNAME", host_name(node)),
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
        let value = expand_member(value, node, index);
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

impl RealProgram {
    /// Returns the command and the environment of the plan, with the changes of the latest `deploy`.
    pub(super) fn current_version(&self) -> Result<(Command, Vec<(OsString, OsString)>), String> {
        let Deployment { program, env } = self.context.machines.deployment(&self.node);
        let mut given = self.environment.clone();
        given.extend(env);
        let mut environment = variables(&self.node, self.index, &given, &self.context.brokers);
        let run = &self.context.plan.run;
        if run.thread_switches > 0.0 && !run.real_time {
            switch_threads(run.thread_switches, &mut environment)?;
        }
        Ok((program.unwrap_or_else(|| self.command.clone()), environment))
    }

    fn directories(&self) -> &TrialDirectories {
        self.context.directories.as_ref().expect("a plan with programs has directories")
    }

    /// Returns the host's directory that stores the machine's working directory.
    ///
    /// # Errors
    /// Fails if it cannot be created.
    pub fn directory(&self) -> io::Result<PathBuf> {
        Ok(self.directories().of_machine(&self.node)?.0)
    }

    /// Returns the hosts that the program can reach.
    pub(super) fn hosts(&self) -> Hosts {
        let Context { plan, brokers, machines, .. } = &*self.context;
        let mut names = machines.names();
        // A command's machine is not one of the plan's.
        names.extend(machines.status(&self.node).is_none().then(|| self.node.clone()));
        let groups = plan.groups.iter().filter(|(_, it)| it.is_program()).map(|(name, _)| name);
        let mut hosts = Hosts::new(names.iter().map(|it| host_name(it)).chain(groups.cloned()));
        for (alias, of) in aliases(plan, brokers) {
            hosts.add_alias(alias, of);
        }
        hosts
    }

    /// Creates the machine's directories, and says what to run there.
    pub(super) fn prepare(&self) -> Result<retrial_kernel::Program, String> {
        let no_folder = |error: io::Error| format!("it has no folder: {error}");
        let (directory, files) = self.directories().of_machine(&self.node).map_err(no_folder)?;
        let source = Path::new(&self.context.plan.folder).canonicalize().map_err(no_folder)?;
        let files = match self.role {
            Role::Server { has_kind: true } => files,
            _ => MachineFiles { unlisted: own_files(&source), source: Some(source), ..files },
        };
        let (command, environment) = self.current_version()?;
        let mut program = retrial_kernel::Program {
            file: command.first().map(PathBuf::from).unwrap_or_default(),
            arguments: command.iter().skip(1).cloned().collect(),
            environment,
            directory,
            files,
            host: host_name(&self.node),
            disk: self.context.machines.mounted_disk(&self.node),
        };
        if let Some(authority) = self.context.security.authority() {
            trust(authority, &mut program).map_err(no_folder)?;
        }
        if real_time::starts_container(&program.file, &program.arguments) {
            if !self.context.plan.run.real_time {
                return Err("a container runs only in real time: add --real-time".into());
            }
            program.copy_source().map_err(no_folder)?;
        } else if self.context.plan.run.real_time || retrial_kernel::missing_namespaces().is_some()
        {
            use_host_paths(&mut program).map_err(no_folder)?;
        }
        Ok(program)
    }

    /// Runs the program once. `start` is the start count of its machine.
    pub(crate) async fn run(self: Arc<Self>, env: Env, start: u32) -> Exit {
        let program = match self.prepare() {
            Ok(program) => program,
            Err(why) => return self.on_exit(&Termination::Failed(why), ""),
        };
        let names = Arc::new(self.hosts());
        let shutdown_signal = Box::pin(self.context.machines.shutdown_signal(&self.node));
        let world = self.context.machines.world.clone();
        let mut wire =
            Wire::new(Arc::clone(&self.node), Arc::clone(&self.context.written), move || {
                Duration::from_nanos(world.now().as_nanos())
            });
        let group =
            if let Role::Member(group) = &self.role { Some(Arc::clone(group)) } else { None };
        wire.expect_group(group, self.effects.is_some());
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
        self.context.watches.add(&self.node, Arc::clone(&watch));
        let observer = Arc::clone(&watch) as Arc<dyn Observer>;
        let observer = self.context.probes.attach(
            &self.node,
            &self.context.brokers,
            &self.context.security,
            &self.context.machines.world,
            observer,
        );
        let ending = if self.context.plan.run.real_time {
            real_time::run(
                &env,
                &program,
                &self.context.brokers,
                observer,
                shutdown_signal,
                |handle| self.context.machines.set_process(&self.node, handle),
            )
            .await
        } else {
            let env = with_host_names(env, &self.context.plan, &self.context.machines);
            retrial_kernel::run(&env, &program, names, observer, shutdown_signal).await
        };
        watch.finish(&ending);
        let stderr = watch.streams().stderr_tail.to_string();
        self.on_exit(&ending, &stderr)
    }

    fn record(&self, cause: Option<EventId>, kind: impl Into<EventKind>) -> EventId {
        self.context.machines.record_of_program(&self.node, cause, kind)
    }

    /// Sets the delay before the program restarts after a failure, if the plan enables restarts.
    fn plan_restart(&self) {
        let Some(Span(time)) = self.restart_after else { return };
        let mut failures = self.failures.lock();
        *failures += 1;
        let factor = 2_u32.saturating_pow(failures.saturating_sub(CRASH_LOOP_FAILURES));
        let slower = time.saturating_mul(factor).min(MAX_RESTART_DELAY);
        self.context.machines.set_restart_delay(&self.node, time.max(slower));
    }

    /// Records how the program ended, with the tail of its stderr.
    fn on_exit(&self, ending: &Termination, stderr: &str) -> Exit {
        if let Some(message) = failure(ending, stderr) {
            self.record(
                None,
                ClientEvent::Error { name: PROGRAM_FAILED.into(), message: message.into() },
            );
            self.plan_restart();
            return Exit::Died;
        }
        match self.role {
            Role::Member(_) => _ = self.record(None, ProgramEvent::ConsumerClosed),
            Role::Producer => _ = self.record(None, ProgramEvent::ProducerDone { abandoned: 0 }),
            Role::Server { .. } => {}
        }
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
            let rests: Vec<&str> = rests.iter().map(|(_, rest)| rest.as_str()).collect();
            for rest in &rests {
                watch.track(None, |tracker, _| tracker.on_unterminated_line(rest));
            }
            watch.track_inputs(|tracker| {
                tracker.on_end(&watch.process(), &rests);
                Vec::new()
            });
            groups.extend(watch.real.effects.as_ref().map(|effects| (&watch.real.role, effects)));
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

/// A connection to a service or to another program.
struct Call {
    service: NodeName,
    /// The time of the last byte of a request, until the first byte of its response.
    waits_since: Option<Instant>,
}

impl ProgramObserver {
    fn streams(&self) -> MutexGuard<'_, Streams> {
        self.streams.lock()
    }

    /// Reports that a service has executed a call. Returns the last of the resulting effect events, if any.
    pub fn on_call(&self, request: Request<'_>) -> Option<EventId> {
        self.real.context.followers.values().for_each(|it| it.on_call(&self.real.node, request));
        self.track(None, |tracker, by| tracker.on_call(by, request))
    }

    /// Reports the event with which a service has recorded a call that it executed.
    pub fn after_call(&self, request: Request<'_>, event: EventId) {
        let seen = Sighting { by: self.real.node.clone(), event };
        self.track_inputs(|tracker| tracker.on_call(&seen, request));
    }

    /// Reports that the program has received a rejection of its call with this HTTP status.
    pub fn on_rejected_call(&self, request: Request<'_>, status: u16) {
        if self.is_alive() {
            self.track(None, |tracker, by| tracker.on_rejected_call(by, request, status));
        }
    }

    fn record_all(&self, kinds: Vec<(NodeName, EventKind)>) {
        let Context { machines, schemas, .. } = &*self.real.context;
        let Seen { received, sent: contents } = self.streams().wire.take_seen();
        for (client, kind) in kinds {
            let sent = match kind.program() {
                Some(ProgramEvent::Sent { record, topic, .. }) => {
                    contents.get_key_value(record).zip(Some(topic.clone()))
                }
                _ => None,
            };
            let sent = sent.map(|((record, it), topic)| {
                (record, it, schemas.decode(&topic, &it.key, &it.value), topic)
            });
            if let Some(event) =
                sent.as_ref().and_then(|(record, _, decoded, _)| decoded.event(record))
            {
                machines.record_of_client(&self.real.node, &client, event.into());
            }
            let event = machines.record_of_client(&self.real.node, &client, kind);
            if let Some((record, it, decoded, topic)) = sent {
                let [key, value] = decoded.or(&it.key, &it.value);
                for follower in self.real.context.followers.values() {
                    follower.on_send(&self.real.node, record, &topic, key, value);
                }
                self.track(None, |tracker, by| tracker.on_send(by, record, &topic, key, value));
                let seen = Sighting { by: self.real.node.clone(), event };
                self.track_inputs(|tracker| tracker.on_send(&seen, record, &topic, [key, value]));
            }
        }
        for (delivery, Content { key, value }) in &received {
            self.track(None, |tracker, by| {
                let decoded = schemas.decode(delivery.partition.topic.as_str(), key, value);
                let [key, value] = decoded.or(key, value);
                tracker.on_receive(by, delivery, key, value)
            });
        }
    }

    /// Passes an action of the program to its group's effect tracker, and records the resulting events.
    fn track(
        &self,
        cause: Option<EventId>,
        act: impl FnOnce(&mut Tracker, &Process) -> Vec<ProgramEvent>,
    ) -> Option<EventId> {
        let effects = self.real.effects.as_ref()?;
        let events = effects.track(|tracker| act(tracker, &self.process()));
        self.record_effects(cause, events)
    }

    /// Passes an action of the program to the tracker of each input.
    fn track_inputs(&self, act: impl Fn(&mut InputTracker) -> InputEvents) {
        self.real.context.inputs.iter().for_each(|input| input.track(&act));
    }

    /// Returns the run that it observes.
    pub(super) fn process(&self) -> Process {
        Process { machine: self.real.node.clone(), start: self.start }
    }

    /// Records events of the group's effect tracker, and returns the last.
    pub(super) fn record_effects(
        &self,
        cause: Option<EventId>,
        events: Vec<ProgramEvent>,
    ) -> Option<EventId> {
        for event in &events {
            if let ProgramEvent::Processed { partition, offset, .. }
            | ProgramEvent::Forwarded { of: Delivery { partition, offset, .. }, .. } = event
            {
                self.streams().wire.on_processed(partition, *offset);
            }
        }
        self.real.effects.as_ref()?.record(&self.process(), cause, events)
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
        self.track_inputs(|tracker| tracker.on_line(&self.process(), printed, line));
    }
}

impl Observer for ProgramObserver {
    fn is_alive(&self) -> bool {
        self.real.context.machines.runs(&self.real.node, self.start)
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
        let plan = &self.real.context.plan;
        if plan.is_callable(&to.host) {
            let call = Call { service: to.host.as_str().into(), waits_since: None };
            self.streams().calls.insert(connection, call);
        } else {
            self.streams().wire.on_connect(connection, to);
        }
    }

    fn on_send(&self, connection: u64, bytes: &[u8]) {
        let mut streams = self.streams();
        if let Some(call) = streams.calls.get_mut(&connection) {
            if bytes != POSTGRES_TERMINATE {
                call.waits_since = Some(self.real.context.machines.world.now());
            }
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
            let is_awaited = call.waits_since.take().is_some() && bytes.is_empty();
            let awaited_service = is_awaited.then(|| call.service.clone());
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
        let Context { plan, machines, .. } = &*self.real.context;
        let is_farewell = |sent| {
            !plan.services.contains_key(&*call.service) && machines.world.now() < sent + FAREWELL
        };
        if call.waits_since.is_some_and(|sent| !is_farewell(sent)) {
            self.record_no_response(&call.service);
        }
    }

    fn fails_lookups(&self) -> bool {
        self.real.context.machines.fails(&self.real.node, Failing::Lookups)
    }

    fn on_unsupported(&self, call: &str) {
        self.real.record(None, ProgramEvent::Unsupported { call: call.into() });
    }

    fn on_deadlock(&self, how: &str) {
        self.real.record(None, ProgramEvent::Stuck { how: how.into() });
    }

    fn file_observer(&self) -> Option<Arc<dyn FileObserver>> {
        self.real.context.file_observers.lock().get(&self.real.node)?.upgrade()
    }

    fn traces(&self) -> bool {
        self.real.context.machines.recorder.with_system_log(|_| ()).is_some()
    }

    fn on_system_call(&self, line: &str) {
        self.real
            .context
            .machines
            .recorder
            .with_system_log(|log| log.add_call(&self.real.node, line));
    }

    fn on_load(&self, path: &str, hash: u64) {
        self.real.context.machines.recorder.with_system_log(|log| log.add_file(path, hash));
    }

    fn on_escape(&self, how: &str) {
        self.real.record(None, ProgramEvent::Escaped { how: how.into() });
    }
}
