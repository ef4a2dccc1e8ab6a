//! Runs a real program on a machine, and records what it does.

use std::{
    ffi::OsString,
    io,
    path::{Path, PathBuf},
    sync::{Arc, MutexGuard},
    time::Duration,
};

use retrial_env::{Address, Env, Instant, Lock, Stream};
use retrial_history::{
    Change, ClientEvent, Content, Delivery, Event, EventId, EventKind, Input, Medium, NO_RESPONSE,
    NodeName, PROGRAM_FAILED, ProgramEvent, Source, Watcher,
};
use retrial_kernel::{FileObserver, Hosts, MachineFiles, Observer, Output, Termination, Writer};
use retrial_machines::{Deployment, Exit};
use retrial_model::machine_of;
use retrial_plan::{
    Alias, Command, Environment, Plan, RealServer, Resolved, Span, expand_member, host_name,
};
use retrial_processes::{
    StderrTail, TrialDirectories, Writers, failure,
    java::{AgentError, switch_threads},
    shortened, with_host_names,
};
use retrial_sinks::{Context, Line, Process, SentRecord, Sinks};
use retrial_types::SortedMap;
use retrial_wire::{Seen, Wire};

use crate::catch_all::with_catch_all;
use crate::exchanges::{Budget, Exchanges};
use crate::probe::{Probes, Requests};
use crate::{own_files::own_files, security::Security, trust::trust};

/// A program that fails this many times in a row without connecting is in a crash loop. Its restart delay then doubles
/// each time, up to the maximum below, because every start costs real time.
const CRASH_LOOP_FAILURES: u32 = 3;
const MAX_RESTART_DELAY: Duration = Duration::from_secs(30);

/// A client that closes its connection to a server this soon after a message expects no response to it, as with
/// MySQL's `COM_QUIT`.
const FAREWELL: Duration = Duration::from_millis(1);

/// A write this long after the last begins a new request, even if that has had no response: not every protocol has any.
const REQUEST_GAP: Duration = Duration::from_millis(1);

/// What all real programs of a trial share.
pub(super) struct Shared {
    pub trial: Context,
    pub sinks: Sinks,
    pub brokers: Vec<Address>,
    pub watches: ProgramObservers,
    pub probes: Probes,
    pub exchanges: Arc<Lock<Budget>>,
    pub security: Arc<Security>,
}

/// The real program of one machine, as the plan specifies it.
pub struct RealProgram {
    pub(super) context: Arc<Shared>,
    pub(super) node: NodeName,
    pub(super) command: Command,
    /// Its number among the members of its group, from 1.
    pub(super) index: usize,
    pub(super) environment: Environment,
    pub(super) role: Role,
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

/// Returns the argument of [`Wire::expect_tables`].
fn tables(plan: &Plan, is_member: bool) -> SortedMap<String, bool> {
    let simulated = plan.producers.values().filter(|producer| !producer.is_program());
    let inputs = plan.groups.values().flat_map(|group| plan.inputs_of(group));
    let inputs = Vec::from_iter(inputs.chain(simulated.map(|producer| producer.topic.clone())));
    let all = plan.topics.iter().map(|(name, topic)| {
        let policy = topic.config.get("cleanup.policy");
        let is_compacted = policy.is_some_and(|own| own.contains("compact"));
        // A discovery does not know the inputs yet.
        let has_known_inputs = is_member && plan.run.discovery.is_none();
        (name.clone(), (is_compacted || has_known_inputs) && !inputs.contains(name))
    });
    all.collect()
}

/// Returns a program's environment. It is built from scratch so that it is the same on every host.
fn variables(
    node: &str,
    host: String,
    index: usize,
    given: &Environment,
    resolved: &[Resolved],
    bootstrap: &[Address],
) -> Vec<(OsString, OsString)> {
    let servers: Vec<String> = bootstrap.iter().map(ToString::to_string).collect();
    let usual = [
        ("KAFKA_BOOTSTRAP_SERVERS", servers.join(",")),
        ("HOSTNAME", host),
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
        // A Compose file or an env file was written for other tools, so its `{i}` is no placeholder.
        let is_literal = resolved.iter().any(|it| {
            (&it.name, &it.value) == (name, value)
                && !it.written.contains("${env:")
                && expand_member(&it.written, node, index) == it.written
        });
        let value = if is_literal { value.clone() } else { expand_member(value, node, index) };
        all.retain(|(known, _)| known != name.as_str());
        all.push((name.into(), value.into()));
    }
    all
}

/// True for a command such as `docker run`. The container would be a process of the engine, outside of the simulation.
fn starts_container(program: &retrial_kernel::Program) -> bool {
    ["docker", "podman", "nerdctl"].iter().any(|tool| program.file.ends_with(tool))
        && program.arguments.first().is_some_and(|verb| verb == "run")
}

impl RealProgram {
    /// Returns the command and the environment of the plan, with the changes of the latest `deploy`.
    pub(super) fn current_version(
        &self,
    ) -> Result<(Command, Vec<(OsString, OsString)>), AgentError> {
        let Deployment { program, env } = self.context.trial.machines.deployment(&self.node);
        let mut given = self.environment.clone();
        given.extend(env);
        let mut environment = variables(
            &self.node,
            self.host_name(),
            self.index,
            &given,
            &self.context.trial.plan.resolved,
            &self.context.brokers,
        );
        let run = &self.context.trial.plan.run;
        if run.thread_switches > 0.0 {
            switch_threads(run.thread_switches, &mut environment)?;
        }
        Ok((program.unwrap_or_else(|| self.command.clone()), environment))
    }

    /// Returns the name that the program sees as its own.
    fn host_name(&self) -> String {
        let given =
            self.context.trial.plan.group_of(&self.node).and_then(|(_, it)| it.hostname.clone());
        given.unwrap_or_else(|| host_name(&self.node))
    }

    /// True if the addresses that it uses are being discovered.
    fn is_discovered(&self) -> bool {
        let trial = &self.context.trial;
        trial.plan.run.discovery.is_some() && trial.is_observed(&self.node)
    }

    fn directories(&self) -> &Arc<TrialDirectories> {
        self.context.trial.directories.as_ref().expect("a plan with programs has directories")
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
        let Shared { trial: Context { plan, machines, .. }, brokers, .. } = &*self.context;
        let mut names = machines.names();
        // A command's machine is not one of the plan's.
        names.extend(machines.status(&self.node).is_none().then(|| self.node.clone()));
        let groups = plan.groups.keys().filter(|name| plan.is_host_of_group(name));
        let names =
            names.iter().map(|it| if *it == self.node { self.host_name() } else { host_name(it) });
        let mut hosts = Hosts::new(names.chain(groups.cloned()));
        if self.is_discovered() {
            hosts.add_wildcard();
        }
        for (alias, of) in aliases(plan, brokers) {
            hosts.add_alias(alias, of);
        }
        hosts
    }

    /// Creates the machine's directories, and says what to run there.
    pub(super) fn prepare(&self) -> Result<retrial_kernel::Program, String> {
        let no_folder = |error: io::Error| format!("it has no folder: {error}");
        let (directory, files) = self.directories().of_machine(&self.node).map_err(no_folder)?;
        let source =
            Path::new(&self.context.trial.plan.folder).canonicalize().map_err(no_folder)?;
        let files = match self.role {
            Role::Server { has_kind: true } => files,
            _ => MachineFiles { unlisted: own_files(&source), source: Some(source), ..files },
        };
        let (command, environment) = self.current_version().map_err(|error| error.to_string())?;
        let mut program = retrial_kernel::Program {
            file: command.first().map(PathBuf::from).unwrap_or_default(),
            arguments: command.iter().skip(1).cloned().collect(),
            environment,
            directory,
            files,
            host: self.host_name(),
            disk: retrial_processes::mounted_disk(&self.context.trial.machines, &self.node),
            timer_slack: self.context.trial.plan.run.timer_slack.map(|Span(it)| it),
        };
        if !matches!(self.role, Role::Server { has_kind: true }) {
            let tuning = &self.context.trial.tuning;
            tuning.apply(&command, &mut program, self.directories()).map_err(no_folder)?;
            if let Some(inspector) = &self.context.probes.inspector {
                inspector.prepare(&mut program).map_err(no_folder)?;
            }
        }
        if let Some(authority) = self.context.security.authority() {
            trust(authority, &mut program);
        }
        if starts_container(&program) {
            return Err("a container cannot be simulated: name the program's own command".into());
        }
        Ok(program)
    }

    fn shutdown_signal(&self) -> retrial_env::BoxFuture<'static, ()> {
        let Context { servers, machines, .. } = &self.context.trial;
        if servers.get(&*self.node).is_some_and(|it| it.is_stopped_by_sink()) {
            return Box::pin(std::future::pending());
        }
        Box::pin(machines.shutdown_signal(&self.node))
    }

    /// Runs the program once. `start` is the start count of its machine.
    pub(crate) async fn run(self: Arc<Self>, env: Env, start: u32) -> Exit {
        let program = match self.prepare() {
            Ok(program) => program,
            Err(why) => return self.on_exit(&Termination::Failed(why), ""),
        };
        let names = Arc::new(self.hosts());
        let shutdown_signal = self.shutdown_signal();
        let world = self.context.trial.machines.world.clone();
        let mut wire =
            Wire::new(Arc::clone(&self.node), Arc::clone(&self.context.trial.written), move || {
                Duration::from_nanos(world.now().as_nanos())
            });
        let group =
            if let Role::Member(group) = &self.role { Some(Arc::clone(group)) } else { None };
        let shows_work = self.context.trial.machines.recorder.with(|history| {
            group
                .as_ref()
                .and_then(|it| history.setup.groups.get(it))
                .is_some_and(|it| it.shows_work)
        });
        wire.expect_group(group, shows_work);
        wire.expect_tables(tables(&self.context.trial.plan, matches!(self.role, Role::Member(_))));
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
        let observer = Arc::clone(&watch) as Arc<dyn Requests>;
        let observer = self.context.probes.attach(
            &self.node,
            &self.context.brokers,
            &self.context.security,
            &self.context.trial.machines.world,
            self.is_discovered().then(|| Arc::clone(&self.context.trial.plan)),
            observer,
        );
        let env = with_host_names(env, &self.context.trial.plan, &self.context.trial.machines);
        let env = if self.is_discovered() {
            with_catch_all(env, &self.context.trial.plan, &self.context.probes.routes)
        } else {
            env
        };
        let ending = retrial_kernel::run(&env, &program, names, observer, shutdown_signal).await;
        watch.finish(&ending);
        let stderr = watch.streams().stderr_tail.to_string();
        self.on_exit(&ending, &stderr)
    }

    fn record(&self, cause: Option<EventId>, kind: impl Into<EventKind>) -> EventId {
        self.context.trial.machines.record_of_program(&self.node, cause, kind)
    }

    /// Sets the delay before the program restarts after a failure, if the plan enables restarts.
    fn plan_restart(&self) {
        let Some(Span(time)) = self.restart_after else { return };
        let mut failures = self.failures.lock();
        *failures += 1;
        let factor = 2_u32.saturating_pow(failures.saturating_sub(CRASH_LOOP_FAILURES));
        let slower = time.saturating_mul(factor).min(MAX_RESTART_DELAY);
        self.context.trial.machines.set_restart_delay(&self.node, time.max(slower));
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

/// The observers of all processes, by machine.
#[derive(Clone, Default)]
pub struct ProgramObservers(Arc<Lock<SortedMap<NodeName, Vec<Arc<ProgramObserver>>>>>);

impl ProgramObservers {
    fn add(&self, node: &NodeName, watch: Arc<ProgramObserver>) {
        let mut all = self.0.lock();
        all.entry(node.clone()).or_default().push(watch);
    }

    /// Returns the observer of a machine's latest process.
    fn of(&self, machine: &str) -> Option<Arc<ProgramObserver>> {
        self.0.lock().get(machine)?.last().cloned()
    }

    /// Shows the sinks what each process has left unterminated, at the end of the trial.
    pub fn finish(&self) {
        let all: Vec<Arc<ProgramObserver>> = self.0.lock().values().flatten().cloned().collect();
        for watch in &all {
            let rests = watch.streams().writers.take_unterminated();
            watch.sinks().iter().for_each(|sink| sink.on_end(&watch.process(), &rests));
        }
    }

    /// Drops all observers, whose reference cycles would otherwise leak the trial.
    pub fn clear(&self) {
        self.0.lock().clear();
    }
}

/// Tells the wire which records are done, by which it distinguishes a retry from a replay.
impl Watcher for ProgramObservers {
    fn wants(&self, event: &Event) -> bool {
        matches!(
            event.kind.program(),
            Some(ProgramEvent::Processed { .. } | ProgramEvent::Forwarded { .. })
        )
    }

    fn on_event(&self, event: &Event) {
        if let Some(
            ProgramEvent::Processed { partition, offset, .. }
            | ProgramEvent::Forwarded { of: Delivery { partition, offset, .. }, .. },
        ) = event.kind.program()
            && let Some(watch) = self.of(machine_of(&event.node))
            && !watch.has_totals()
        {
            watch.streams().wire.on_processed(partition, *offset);
        }
    }
}

/// Observes one run of a program.
pub struct ProgramObserver {
    real: Arc<RealProgram>,
    start: u32,
    /// Nothing may be recorded while it is locked, because a watcher locks it too.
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
    /// `None` until it is established, and if its exchanges are not recorded.
    exchanges: Option<Arc<Exchanges>>,
}

impl ProgramObserver {
    /// True if its group is judged by totals. A record then counts as processed before its share of those is written.
    fn has_totals(&self) -> bool {
        let Role::Member(group) = &self.real.role else { return false };
        self.real
            .context
            .trial
            .machines
            .recorder
            .with(|it| it.setup.contracts.get(group).is_some_and(|it| it.has_totals()))
    }

    fn streams(&self) -> MutexGuard<'_, Streams> {
        self.streams.lock()
    }

    fn sinks(&self) -> &Sinks {
        &self.real.context.sinks
    }

    /// Records the events of the process's Kafka clients, with the records that they have sent and received.
    fn record_all(&self, kinds: Vec<(NodeName, EventKind)>) {
        let (trial, node) = (&self.real.context.trial, &self.real.node);
        let Seen { received, sent: payloads } = self.streams().wire.take_seen();
        for (client, kind) in kinds {
            let sent = match kind.program() {
                Some(ProgramEvent::Sent { record, topic, .. }) => {
                    payloads.get_key_value(record).zip(Some(topic.clone()))
                }
                _ => None,
            };
            let Some(((id, (payload, timestamp)), topic)) = sent else {
                trial.machines.record_of_client(node, &client, kind);
                continue;
            };
            let [key, value] = payload.key_and_value();
            if let Some(event) = trial.schemas.decode(&topic, key, value).event(id) {
                trial.machines.record_of_client(node, &client, event.into());
            }
            let sent = trial.machines.record_of_client(node, &client, kind);
            let record = SentRecord { id, topic: &topic, payload, timestamp: *timestamp };
            self.sinks().iter().for_each(|sink| sink.on_record(&self.process(), &record, sent));
        }
        if matches!(self.real.role, Role::Member(_)) {
            for (delivery, payload) in received {
                let topic = delivery.partition.topic.as_str();
                let content = trial.decoder().record(topic, &payload).finish();
                let input = Input { source: Source::Record(delivery), content };
                trial.machines.record(node, None, ProgramEvent::Input(Arc::new(input)));
            }
        }
    }

    /// Returns the run that it observes.
    fn process(&self) -> Process {
        Process { machine: self.real.node.clone(), start: self.start }
    }

    /// Records a request as an unknown change, unless a sink reads what is sent to this host.
    fn on_request(&self, host: &str) {
        let (trial, node) = (&self.real.context.trial, &self.real.node);
        // Which member is called may differ between trials.
        let group_of = |machine: &str| Some(trial.plan.group_of(machine)?.0);
        let group = trial.plan.programs_at(host).first().and_then(|machine| group_of(machine));
        // Whatever another member does about it is an output of the same group.
        let is_own = host == host_name(node) || (group.is_some() && group == group_of(node));
        if !trial.is_observed(node)
            || is_own
            || self.sinks().iter().any(|sink| sink.understands(host))
        {
            return;
        }
        let output = retrial_history::Output {
            destination: format!("server {}", group.map_or(host, String::as_str)).into(),
            medium: Medium::Request,
            by: node.clone(),
            change: Change::Unknown("Retrial cannot read what is sent to it".into()),
            content: Content::default(),
            record: None,
            effects: Vec::new(),
        };
        trial.record(node, None, output);
    }

    fn record_no_response(&self, service: &NodeName) {
        let message = format!("{service} did not answer its call").into();
        self.real.record(None, ClientEvent::Error { name: NO_RESPONSE.into(), message });
    }

    fn finish(&self, ending: &Termination) {
        // A kill may truncate a line so that it identifies the wrong record. `ProgramObservers::finish` handles those lines.
        if matches!(ending, Termination::ShutDown | Termination::Exited(_)) {
            let rests = self.streams().writers.take_unterminated();
            rests.iter().for_each(|line| self.on_line(line));
            let unfinished = self.streams().wire.on_exit();
            self.record_all(unfinished);
        }
    }

    /// Records a line, and shows it to the sinks.
    fn on_line(&self, line: &Line) {
        let (output, text) = line;
        let without_colours =
            text.contains('\x1b').then(|| anstream::adapter::strip_str(text).to_string());
        let text = without_colours.as_ref().unwrap_or(text);
        if *output == Output::Stderr {
            self.streams().stderr_tail.add(text);
        }
        let printed =
            self.real.record(None, ProgramEvent::Printed { line: shortened(text).into() });
        self.sinks().iter().for_each(|sink| sink.on_line(&self.process(), line, printed));
    }
}

impl Requests for ProgramObserver {
    fn is_awaited(&self, connection: u64) -> bool {
        let exchanges = self.streams().calls.get(&connection).and_then(|it| it.exchanges.clone());
        exchanges.is_none_or(|it| !it.is_in_background())
    }
}

impl Observer for ProgramObserver {
    fn is_alive(&self) -> bool {
        self.real.context.trial.machines.runs(&self.real.node, self.start)
    }

    fn on_output(&self, by: Writer, output: Output, bytes: &[u8]) {
        // All lines of one write count, even if a step kills the program on the first.
        if !self.is_alive() {
            return;
        }
        let lines = self.streams().writers.add(by, output, bytes);
        lines.into_iter().for_each(|line| self.on_line(&(output, line)));
    }

    fn on_connect(&self, connection: u64, to: &Address) {
        *self.real.failures.lock() = 0;
        let plan = &self.real.context.trial.plan;
        if plan.is_callable(&to.host) {
            let call =
                Call { service: to.host.as_str().into(), waits_since: None, exchanges: None };
            self.streams().calls.insert(connection, call);
        } else {
            self.streams().wire.on_connect(connection, to);
        }
    }

    fn interpose(&self, connection: u64, mut stream: Stream) -> Stream {
        let Shared { trial, sinks, exchanges, .. } = &*self.real.context;
        if let Some(call) = self.streams().calls.get_mut(&connection)
            && trial.is_observed(&self.real.node)
        {
            let dialogue = sinks.dialogue(&call.service);
            call.exchanges = Exchanges::observe(
                &mut stream,
                dialogue,
                self.process(),
                &trial.machines,
                exchanges,
            );
        }
        stream
    }

    fn on_send(&self, connection: u64, bytes: &[u8]) {
        let mut streams = self.streams();
        if let Some(call) = streams.calls.get_mut(&connection) {
            if self.sinks().iter().any(|sink| sink.is_one_way(bytes)) {
                return;
            }
            let now = self.real.context.trial.machines.world.now();
            let is_new = call.waits_since.replace(now).is_none_or(|last| last + REQUEST_GAP <= now);
            let (host, exchanges) = (call.service.clone(), call.exchanges.clone());
            drop(streams);
            if is_new {
                self.on_request(&host);
            }
            if let Some(exchanges) = exchanges.filter(|_| !bytes.is_empty()) {
                exchanges.on_send(bytes);
                if exchanges.is_in_background()
                    && let Some(call) = self.streams().calls.get_mut(&connection)
                {
                    call.waits_since = None;
                }
            }
            return;
        }
        let kinds = streams.wire.on_send(connection, bytes);
        drop(streams);
        self.record_all(kinds);
    }

    // kafka-go returns the first records of a Fetch response before it has read the last.
    fn looks_ahead(&self, connection: u64) -> bool {
        !self.streams().calls.contains_key(&connection)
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
        let Context { plan, machines, .. } = &self.real.context.trial;
        let is_farewell = |sent| {
            !plan.services.contains_key(&*call.service) && machines.world.now() < sent + FAREWELL
        };
        if call.waits_since.is_some_and(|sent| !is_farewell(sent)) {
            self.record_no_response(&call.service);
        }
    }

    fn runs_on_after_wake(&self) -> bool {
        self.sinks().iter().any(|sink| sink.runs_on_after_wake(&self.real.node))
    }

    fn fails_lookups(&self) -> bool {
        self.real
            .context
            .trial
            .machines
            .with_failures(&self.real.node, |it, now| it.fails_lookup(now))
    }

    fn on_unsupported(&self, call: &str) {
        self.real.record(None, ProgramEvent::Unsupported { call: call.into() });
    }

    fn on_deadlock(&self, how: &str) {
        self.real.record(None, ProgramEvent::Stuck { how: how.into() });
    }

    fn file_observer(&self) -> Option<Arc<dyn FileObserver>> {
        self.sinks().file_observer(&self.real.node)
    }

    fn traces(&self) -> bool {
        self.real.context.trial.machines.recorder.with_system_log(|_| ()).is_some()
    }

    fn on_system_call(&self, line: &str) {
        self.real
            .context
            .trial
            .machines
            .recorder
            .with_system_log(|log| log.add_call(&self.real.node, line));
    }

    fn on_load(&self, path: &str, hash: u64) {
        self.real.context.trial.machines.recorder.with_system_log(|log| log.add_file(path, hash));
    }

    fn on_escape(&self, how: &str) {
        self.real.record(None, ProgramEvent::Escaped { how: how.into() });
    }
}
