//! Observes what a real program waits for and which addresses it fails to reach.
//!
//! None of this is in the history. The runner uses it to decide whether a program may still act, and whether it is
//! misconfigured.

use std::{borrow::Cow, collections::BTreeMap, sync::Arc, time::Duration};

use retrial_env::{Address, BoxFuture, Instant, Lock, Stream};
use retrial_history::NodeName;
use retrial_kernel::{FileObserver, Observer, Output, StackDump, Timer, Writer};
use retrial_machines::bootstrap;
use retrial_plan::{Plan, ServiceKind};
use retrial_sim::World;
use retrial_sinks::Context;
use retrial_types::{SortedMap, SortedSet};
use retrial_wire::CreatedTopic;

use crate::catch_all::{Route, Routes, is_undeclared, substitute};
use crate::handshake::{Handshake, MAX_OPENING_BYTES, Protocol, TLS_HANDSHAKE};
use crate::inspection::Inspector;
use crate::security::{Security, Tap};

/// A longer timeout is treated as infinite.
const MAX_TIMER: Duration = Duration::from_secs(23 * 3600);

/// The time that a new thread takes to reach its first wait.
const THREAD_START: Duration = Duration::from_millis(50);

/// The most unreachable targets, and the most contacted addresses, that are kept for one machine.
const MAX_TARGETS: usize = 32;

/// The observations about all real programs of a trial; cheap to clone.
#[derive(Clone, Default)]
pub struct Probes {
    machines: Arc<Lock<BTreeMap<NodeName, Probe>>>,
    /// In a discovery, where connections to databases go.
    pub routes: Routes,
    /// Set if the trial is run for an inspection.
    pub inspector: Option<Arc<Inspector>>,
}

/// The observations about one machine. Connections and timers are those of its current process.
#[derive(Default)]
pub struct Probe {
    /// True if it has tried to open any connection.
    pub has_connected: bool,
    /// True if it has tried to connect to a broker.
    pub has_found_broker: bool,
    /// The first broker or simulated service with which it tried TLS, although that is not enabled.
    pub wants_tls: Option<String>,
    /// True if it has begun a TLS handshake with Retrial.
    uses_tls: bool,
    /// Why its first handshake that was bound to fail has failed. It is a clause with the remedy.
    pub failed_handshake: Option<String>,
    /// The number of connections to brokers that it closed after a response.
    closed: usize,
    /// What it has tried and failed to reach.
    pub unreachable: Vec<Target>,
    /// The addresses to which it has tried to connect, after aliases are resolved.
    contacted: Vec<Address>,
    /// Those of them to which it has sent a byte.
    requested: Vec<Address>,
    /// Those of them from which it has received a byte.
    answered: Vec<Address>,
    /// The timed waits of its threads, as of the last time that all were blocked.
    pub timers: Vec<TimedWait>,
    connections: BTreeMap<u64, Connection>,
    handshakes: SortedMap<(String, u16), Handshake>,
    ports: SortedSet<u16>,
    /// When a discovery first saw that it needs a peer at each of these addresses, for which there is no substitute.
    unserved: SortedMap<Address, Instant>,
    /// When a discovery first served one of its connections with a substitute.
    pub substituted_since: Option<Instant>,
}

/// What the real programs of a trial asked of their environment, whether or not it exists. It is not in the history.
#[derive(Clone, Default, Debug)]
pub struct Observations {
    /// In a discovery, what was spoken at each host and port other than the brokers', after aliases are resolved.
    pub handshakes: SortedMap<(String, u16), Handshake>,
    /// In a discovery, the TCP ports on which the programs have listened.
    pub ports: SortedSet<u16>,
    /// The addresses that a client tried, other than brokers, each with whether any client has received a byte from it. A
    /// name that the plan lacks has no port.
    pub peers: SortedMap<(String, Option<u16>), bool>,
    /// The topics that did not exist when a program requested their metadata.
    pub unknown_topics: SortedSet<String>,
    /// The topics that programs have created, or would have created had they not existed.
    pub created_topics: SortedMap<Arc<str>, CreatedTopic>,
    /// True if a program has requested the metadata of all topics.
    pub lists_topics: bool,
    /// A request whose version Kafka 4 has removed, such as `Fetch v0`.
    pub obsolete_request: Option<String>,
    /// True if a program tried TLS although it is not enabled.
    pub wants_tls: bool,
    /// True if a program used TLS, which is enabled.
    pub uses_tls: bool,
    /// True if a program tried SASL although it is not enabled.
    pub wants_sasl: bool,
    /// Why a handshake of TLS or SASL has failed. It is a clause with the remedy.
    pub failed_handshake: Option<String>,
    /// The longest session timeout of any member of a group, simulated or real.
    pub longest_session: Duration,
    /// The longest rebalance timeout, or `max.poll.interval.ms`, of any real member.
    pub longest_poll_interval: Duration,
}

/// True for the ports on which brokers usually listen: 9092 to 9098, also with a leading digit as in 29092.
pub fn is_kafka_port(port: u16) -> bool {
    (9092..=9098).contains(&(port % 10_000))
}

/// A name that does not resolve, or an address at which nothing listens.
pub struct Target {
    /// The name that the program has used.
    pub host: String,
    /// `None` for a name, whose lookup fails before the port is used.
    pub port: Option<u16>,
    /// The time of the first attempt.
    pub since: Instant,
}

/// A thread that waits with a timeout.
pub struct TimedWait {
    /// When the wait began.
    pub began: Instant,
    /// When it times out.
    pub due: Instant,
    /// True for a plain sleep, which no other thread can end.
    pub is_sleep: bool,
    /// True if the thread has waited since its start, as that of a one-shot timer does.
    pub has_own_thread: bool,
}

struct Connection {
    to: Address,
    has_sent: bool,
    has_received: bool,
    /// When the program first sent something after it last received.
    waits_since: Option<Instant>,
    /// `None` unless the connection may use TLS or SASL.
    tap: Option<Tap>,
    /// What has been sent to an undeclared address, until a substitute takes the connection.
    opening: Option<Vec<u8>>,
    begins_with_tls: bool,
}

impl Probes {
    /// Returns an observer for a new process of the machine, which forwards everything to `inner`, but without TLS and
    /// SASL.
    pub(crate) fn attach(
        &self,
        node: &NodeName,
        brokers: &[Address],
        security: &Arc<Security>,
        world: &World,
        discovery: Option<Arc<Plan>>,
        inner: Arc<dyn Requests>,
    ) -> Arc<dyn Observer> {
        self.with(node, |probe| {
            probe.connections.clear();
            probe.timers.clear();
        });
        let probes = self.clone();
        let node = node.clone();
        let world = world.clone();
        let security = Arc::clone(security);
        Arc::new(Probing {
            probes,
            node,
            brokers: brokers.to_vec(),
            security,
            world,
            discovery,
            inner,
        })
    }

    /// Returns what the programs have asked for.
    pub fn observations(&self, Context { plan, written, .. }: &Context) -> Observations {
        let brokers = bootstrap(plan);
        let added = plan.added_brokers();
        let is_broker =
            |it: &Address| brokers.contains(it) || added.iter().any(|(name, _)| **name == *it.host);
        let mut all = Observations {
            longest_session: written.longest_session(),
            longest_poll_interval: written.longest_rebalance_timeout(),
            lists_topics: written.lists_topics(),
            created_topics: written.created_topics(),
            obsolete_request: written.obsolete_request(),
            ..Observations::default()
        };
        for (node, probe) in self.machines.lock().iter() {
            for (address, handshake) in &probe.handshakes {
                all.handshakes.entry(address.clone()).or_default().merge(handshake.clone());
            }
            all.ports.extend(probe.ports.iter().copied());
            all.wants_sasl |= written.uses_sasl(node)
                || (probe.abandons_brokers() && !written.has_metadata(node));
            all.failed_handshake =
                all.failed_handshake.take().or_else(|| probe.failed_handshake.clone());
            all.unknown_topics.extend(written.unknown_topics(node));
            all.wants_tls |= probe.wants_tls.is_some();
            all.uses_tls |= probe.uses_tls;
            if plan.has_sink_at(node)
                || (plan.servers.contains_key(&**node) && plan.run.discovery.is_none())
            {
                continue;
            }
            for target in &probe.unreachable {
                all.peers.entry((target.host.clone(), target.port)).or_default();
            }
            // A pool opens connections that it may never need.
            let is_idle = |it: &Address| {
                plan.servers
                    .get(&it.host)
                    .is_some_and(|server| server.kind.is_some() && server.port() == it.port)
                    && !probe.requested.contains(it)
            };
            for peer in probe.contacted.iter().filter(|it| !is_broker(it) && !is_idle(it)) {
                *all.peers.entry((peer.host.clone(), Some(peer.port))).or_default() |=
                    probe.answered.contains(peer);
            }
        }
        all
    }

    /// Returns when a machine first needed a peer that only another trial can supply.
    pub fn unserved_since(&self, node: &NodeName) -> Option<Instant> {
        self.with(node, |probe| {
            let unserved = probe.unserved.iter();
            let unserved =
                unserved.filter(|(to, _)| !matches!(self.routes.get(to), Some(Route::To(_))));
            unserved.map(|(_, since)| *since).min()
        })
    }

    /// Calls `access` with the observations about a machine.
    pub fn with<T>(&self, node: &NodeName, access: impl FnOnce(&mut Probe) -> T) -> T {
        access(self.machines.lock().entry(node.clone()).or_default())
    }
}

impl Probe {
    /// Returns the peer of each request without a response, with the time at which it was sent.
    pub fn open_requests(&self) -> impl Iterator<Item = (&Address, Instant)> {
        self.connections.values().filter_map(|it| Some((&it.to, it.waits_since?)))
    }

    /// True if it keeps closing its connections to brokers after a response. librdkafka does so before the SASL handshake,
    /// if the brokers do not list that API.
    pub fn abandons_brokers(&self) -> bool {
        self.closed >= 6
    }

    fn add_handshake(&mut self, to: &Address, handshake: Handshake) {
        let address = (to.host.clone(), to.port);
        if self.handshakes.len() < MAX_TARGETS || self.handshakes.contains_key(&address) {
            self.handshakes.entry(address).or_default().merge(handshake);
        }
    }

    fn add_unreachable(&mut self, host: &str, port: Option<u16>, since: Instant) {
        let is_known = self.unreachable.iter().any(|it| it.host == host && it.port == port);
        if !is_known && self.unreachable.len() < MAX_TARGETS {
            self.unreachable.push(Target { host: host.to_owned(), port, since });
        }
    }
}

/// An observer that follows the protocols of connections.
pub(crate) trait Requests: Observer {
    /// False if no work waits for a response to what was last sent on the connection.
    fn is_awaited(&self, connection: u64) -> bool;
}

struct Probing {
    probes: Probes,
    node: NodeName,
    brokers: Vec<Address>,
    security: Arc<Security>,
    world: World,
    /// The plan, if the addresses of this program are being discovered.
    discovery: Option<Arc<Plan>>,
    inner: Arc<dyn Requests>,
}

impl Probing {
    fn update(&self, change: impl FnOnce(&mut Probe, Instant)) {
        self.probes.with(&self.node, |probe| change(probe, self.world.now()));
    }

    fn is_undeclared(&self, to: &Address) -> bool {
        self.discovery.as_ref().is_some_and(|plan| is_undeclared(plan, to))
    }

    /// True while the inner observer does not know of the connection.
    fn is_held(&self, connection: u64) -> bool {
        self.discovery.is_some()
            && self.probes.with(&self.node, |it| {
                it.connections.get(&connection).is_some_and(|it| it.opening.is_some())
            })
    }

    /// Notes the protocol of what a program has sent. If a substitute now takes the connection, returns its address and all
    /// that has been sent.
    fn recognise(&self, connection: u64, bytes: &[u8]) -> Option<(Address, Vec<u8>)> {
        let plan = self.discovery.as_ref()?;
        self.probes.with(&self.node, |probe| {
            let open = probe
                .connections
                .get_mut(&connection)
                .filter(|it| !self.brokers.contains(&it.to))?;
            let (to, is_tls) = (open.to.clone(), open.begins_with_tls);
            let Some(opening) = &mut open.opening else {
                // Only a later request may show which API an HTTP service has, or which database a client uses.
                let (later, known) =
                    (Handshake::of(bytes), plan.servers.get(&to.host).and_then(|it| it.kind));
                let is_http = |it: &Protocol| *it == Protocol::Service(ServiceKind::Http);
                let was_http =
                    plan.services.get(&to.host).is_some_and(|it| it.kind == ServiceKind::Http)
                        || probe
                            .handshakes
                            .get(&(to.host.clone(), to.port))
                            .is_some_and(|it| is_http(&it.protocol));
                let fits = match later.protocol {
                    Protocol::Service(kind) => was_http && kind != ServiceKind::Smtp,
                    Protocol::Server(kind) => known == Some(kind) && later.user.is_some(),
                    _ => false,
                };
                fits.then(|| probe.add_handshake(&to, later));
                return None;
            };
            if opening.len() < MAX_OPENING_BYTES {
                opening.extend(bytes);
            }
            let mut handshake = Handshake::of(opening);
            handshake.needs_tls |= is_tls;
            let taken = substitute(plan, &handshake.protocol)
                .and_then(|it| Some((it, open.opening.take()?)));
            if let Some((address, _)) = &taken {
                probe.substituted_since.get_or_insert(self.world.now());
                if self.brokers.contains(address) {
                    open.to = address.clone();
                    // It may belong to another cluster, and a mirror would then feed itself without end.
                    let is_other_broker = |((host, port), known): (&(String, u16), &Handshake)| {
                        known.protocol == Protocol::Kafka && (host, *port) != (&to.host, to.port)
                    };
                    if probe.handshakes.iter().any(is_other_broker) {
                        probe.unserved.entry(to.clone()).or_insert(self.world.now());
                    }
                }
            } else if probe.unserved.len() < MAX_TARGETS
                && matches!(
                    handshake.protocol,
                    Protocol::Tls | Protocol::Service(_) | Protocol::Server(_)
                )
            {
                probe.unserved.entry(to.clone()).or_insert(self.world.now());
            }
            probe.add_handshake(&to, handshake);
            taken
        })
    }

    /// Returns what the program's bytes amount to without TLS and SASL; `None` if that is nothing. No bytes stay no
    /// bytes, because they mean the end of a stream.
    fn plaintext<'b>(
        &self,
        connection: u64,
        bytes: &'b [u8],
        take: impl FnOnce(&Tap) -> Vec<u8>,
    ) -> Option<Cow<'b, [u8]>> {
        self.probes.with(&self.node, |probe| {
            let tap = probe.connections.get(&connection).and_then(|it| it.tap.as_ref());
            let Some(tap) = tap.filter(|_| !bytes.is_empty()) else { return Some(bytes.into()) };
            probe.failed_handshake = probe.failed_handshake.take().or_else(|| tap.failure());
            probe.uses_tls |= tap.uses_tls();
            Some(take(tap)).filter(|it| !it.is_empty()).map(Cow::Owned)
        })
    }
}

impl Observer for Probing {
    fn is_alive(&self) -> bool {
        self.inner.is_alive()
    }

    fn on_output(&self, by: Writer, output: Output, bytes: &[u8]) {
        let inspector = self.probes.inspector.as_ref();
        if !inspector.is_some_and(|inspector| inspector.take_report(&self.node, bytes)) {
            self.inner.on_output(by, output, bytes);
        }
    }

    fn on_connect(&self, connection: u64, to: &Address) {
        self.update(|probe, now| {
            probe.has_connected = true;
            if !probe.contacted.contains(to) && probe.contacted.len() < MAX_TARGETS {
                probe.contacted.push(to.clone());
            }
            if self.brokers.contains(to) {
                probe.has_found_broker = true;
            } else if to.host == "localhost" || self.brokers.iter().any(|it| it.host == to.host) {
                // Presumed unreachable until the program manages to send on the connection.
                probe.add_unreachable(&to.host, Some(to.port), now);
            }
            if self.security.is_closed_https_port(to) {
                probe.wants_tls.get_or_insert_with(|| to.host.clone());
            }
            let opened = Connection {
                to: to.clone(),
                has_sent: false,
                has_received: false,
                waits_since: None,
                tap: None,
                opening: self.is_undeclared(to).then(Vec::new),
                begins_with_tls: false,
            };
            if opened.opening.is_some() {
                probe.add_handshake(to, Protocol::PortCheck.into());
            }
            probe.connections.insert(connection, opened);
        });
        if !self.is_held(connection) {
            self.inner.on_connect(connection, to);
        }
    }

    fn on_listen(&self, port: u16) {
        self.update(|probe, now| {
            probe.ports.extend(self.discovery.as_ref().map(|_| port));
            // A substitute has taken what was meant for the program itself.
            if probe.handshakes.contains_key(&("localhost".to_owned(), port)) {
                probe.unserved.entry(Address::new("localhost", port)).or_insert(now);
            }
        });
    }

    fn is_local_port(&self, port: u16) -> bool {
        !self.is_undeclared(&Address::new("localhost", port))
    }

    fn interpose(&self, connection: u64, stream: Stream) -> Stream {
        let stream = self.inner.interpose(connection, stream);
        self.probes.with(&self.node, |probe| {
            let Some(open) = probe.connections.get_mut(&connection) else { return stream };
            let (stream, tap) = self.security.terminate(&open.to, stream);
            open.tap = tap;
            stream
        })
    }

    fn on_send(&self, connection: u64, bytes: &[u8]) {
        self.update(|probe, _| {
            if let Some(Connection { to, has_sent: false, .. }) = probe.connections.get(&connection)
                && probe.contacted.contains(to)
                && !probe.requested.contains(to)
            {
                probe.requested.push(to.clone());
            }
        });
        if bytes.starts_with(&TLS_HANDSHAKE) && self.is_held(connection) {
            self.update(|probe, _| {
                _ = probe.connections.entry(connection).and_modify(|it| it.begins_with_tls = true)
            });
        }
        let Some(bytes) = &self.plaintext(connection, bytes, Tap::take_sent) else { return };
        self.update(|probe, now| {
            let Some(open) = probe.connections.get_mut(&connection) else { return };
            open.waits_since.get_or_insert(now);
            if !std::mem::replace(&mut open.has_sent, true) {
                let to = &open.to;
                if bytes.starts_with(&TLS_HANDSHAKE) && self.security.is_terminated(to) {
                    probe.wants_tls.get_or_insert_with(|| to.host.clone());
                }
                probe.unreachable.retain(|it| it.host != to.host || it.port != Some(to.port));
            }
        });
        if let Some((substitute, opening)) = self.recognise(connection, bytes) {
            self.inner.on_connect(connection, &substitute);
            self.inner.on_send(connection, &opening);
        } else if !self.is_held(connection) {
            self.inner.on_send(connection, bytes);
        }
        if !self.inner.is_awaited(connection) {
            self.update(|probe, _| {
                probe.connections.entry(connection).and_modify(|it| it.waits_since = None);
            });
        }
    }

    fn looks_ahead(&self, connection: u64) -> bool {
        !self.is_held(connection) && self.inner.looks_ahead(connection)
    }

    fn on_receive(&self, connection: u64, bytes: &[u8]) {
        // A write that would block may still have sent the request to which this is the response.
        let sent = self.probes.with(&self.node, |probe| {
            Some(probe.connections.get(&connection)?.tap.as_ref()?.take_sent())
        });
        if let Some(sent) = sent.filter(|it| !it.is_empty()) {
            self.inner.on_send(connection, &sent);
        }
        let take = |tap: &Tap| tap.take_received(bytes.len());
        let Some(bytes) = &self.plaintext(connection, bytes, take) else { return };
        if self.is_held(connection) {
            return self.update(|probe, _| {
                probe.add_handshake(
                    &probe.connections[&connection].to.clone(),
                    Protocol::Silent.into(),
                )
            });
        }
        self.update(|probe, _| {
            if let Some(open) = probe.connections.get_mut(&connection) {
                open.waits_since = None;
                open.has_received |= !bytes.is_empty();
                if open.has_received
                    && !probe.answered.contains(&open.to)
                    && probe.contacted.contains(&open.to)
                {
                    probe.answered.push(open.to.clone());
                }
            }
        });
        self.inner.on_receive(connection, bytes);
    }

    fn on_disconnect(&self, connection: u64) {
        self.update(|probe, _| {
            let closed = probe.connections.remove(&connection);
            probe.closed += usize::from(
                closed.is_some_and(|it| it.has_received && self.brokers.contains(&it.to)),
            );
        });
        self.inner.on_disconnect(connection);
    }

    fn runs_on_after_wake(&self) -> bool {
        self.inner.runs_on_after_wake()
    }

    fn fails_lookups(&self) -> bool {
        self.inner.fails_lookups()
    }

    fn on_unreachable(&self, host: &str, port: Option<u16>) {
        self.update(|probe, now| probe.add_unreachable(host, port, now));
    }

    fn on_idle(&self, timers: &mut dyn Iterator<Item = Timer>) {
        self.update(|probe, now| {
            let finite = timers.filter(|timer| timer.remaining < MAX_TIMER);
            probe.timers.clear();
            probe.timers.extend(finite.map(|timer| TimedWait {
                began: Instant::default() + now.since(Instant::default() + timer.elapsed),
                due: now + timer.remaining,
                is_sleep: timer.is_sleep,
                has_own_thread: timer.thread_age <= timer.elapsed + THREAD_START,
            }));
        });
    }

    fn on_unsupported(&self, call: &str) {
        self.inner.on_unsupported(call);
    }

    fn on_deadlock(&self, how: &str) {
        self.inner.on_deadlock(how);
    }

    fn file_observer(&self) -> Option<Arc<dyn FileObserver>> {
        self.inner.file_observer()
    }

    fn traces(&self) -> bool {
        self.inner.traces()
    }

    fn on_system_call(&self, line: &str) {
        self.inner.on_system_call(line);
    }

    fn on_load(&self, path: &str, hash: u64) {
        self.inner.on_load(path, hash);
    }

    fn inspection_signal(&self) -> Option<BoxFuture<'static, ()>> {
        self.probes.inspector.as_ref()?.signal_for(&self.node)
    }

    fn on_stacks(&self, dumps: Vec<StackDump>) {
        if let Some(inspector) = &self.probes.inspector {
            inspector.inspected.lock().dumps = dumps;
        }
    }

    fn on_escape(&self, how: &str) {
        self.inner.on_escape(how);
    }
}
