//! Observes what a real program waits for and which addresses it fails to reach.
//!
//! None of this is in the history. The runner uses it to decide whether a program may still act, and whether it is
//! misconfigured.

use std::{borrow::Cow, collections::BTreeMap, sync::Arc, time::Duration};

use retrial_env::{Address, Instant, Lock, Stream};
use retrial_history::NodeName;
use retrial_kernel::{FileObserver, Observer, Output, Timer, Writer};
use retrial_machines::bootstrap;
use retrial_sim::World;
use retrial_sinks::Context;
use retrial_types::{SortedMap, SortedSet};

use crate::security::{Security, TLS_HANDSHAKE, Tap};

/// A longer timeout is treated as infinite.
const MAX_TIMER: Duration = Duration::from_secs(23 * 3600);

/// The time that a new thread takes to reach its first wait.
const THREAD_START: Duration = Duration::from_millis(50);

/// The most unreachable targets, and the most contacted addresses, that are kept for one machine.
const MAX_TARGETS: usize = 32;

/// The observations about all real programs of a trial; cheap to clone.
#[derive(Clone, Default)]
pub struct Probes(Arc<Lock<BTreeMap<NodeName, Probe>>>);

/// The observations about one machine. Connections and timers are those of its current process.
#[derive(Default)]
pub struct Probe {
    /// True if it has tried to open any connection.
    pub has_connected: bool,
    /// True if it has tried to connect to a broker.
    pub has_found_broker: bool,
    /// The first broker or simulated service with which it tried TLS, although that is not enabled.
    pub wants_tls: Option<String>,
    /// Why its first handshake that was bound to fail has failed. It is a clause with the remedy.
    pub failed_handshake: Option<String>,
    /// The number of connections to brokers that it closed after a response.
    pub closed: usize,
    /// What it has tried and failed to reach.
    pub unreachable: Vec<Target>,
    /// The addresses to which it has tried to connect, after aliases are resolved.
    contacted: Vec<Address>,
    /// Those of them from which it has received a byte.
    answered: Vec<Address>,
    /// The timed waits of its threads, as of the last time that all were blocked.
    pub timers: Vec<TimedWait>,
    connections: BTreeMap<u64, Connection>,
}

/// What the real programs of a trial asked of their environment, whether or not it exists. It is not in the history.
#[derive(Clone, Default, Debug)]
pub struct Observations {
    /// The host and port of each attempt to connect, after aliases are resolved. A name that did not resolve has no port.
    pub addresses: SortedSet<(String, Option<u16>)>,
    /// Those that a client tried, other than brokers, each with whether any client has received a byte from it.
    pub peers: SortedMap<(String, Option<u16>), bool>,
    /// The topics that did not exist when a program requested their metadata.
    pub unknown_topics: SortedSet<String>,
    /// True if a program tried TLS although it is not enabled.
    pub wants_tls: bool,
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
        Arc::new(Probing { probes, node, brokers: brokers.to_vec(), security, world, inner })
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
            ..Observations::default()
        };
        for (node, probe) in self.0.lock().iter() {
            all.addresses.extend(probe.unreachable.iter().map(|it| (it.host.clone(), it.port)));
            all.addresses.extend(probe.contacted.iter().map(|it| (it.host.clone(), Some(it.port))));
            all.unknown_topics.extend(written.unknown_topics(node));
            all.wants_tls |= probe.wants_tls.is_some();
            if plan.servers.contains_key(&**node) {
                continue;
            }
            for target in &probe.unreachable {
                all.peers.entry((target.host.clone(), target.port)).or_default();
            }
            for peer in probe.contacted.iter().filter(|it| !is_broker(it)) {
                *all.peers.entry((peer.host.clone(), Some(peer.port))).or_default() |=
                    probe.answered.contains(peer);
            }
        }
        all
    }

    /// Calls `access` with the observations about a machine.
    pub fn with<T>(&self, node: &NodeName, access: impl FnOnce(&mut Probe) -> T) -> T {
        access(self.0.lock().entry(node.clone()).or_default())
    }
}

impl Probe {
    /// Returns the peer of each request without a response, with the time at which it was sent.
    pub fn open_requests(&self) -> impl Iterator<Item = (&Address, Instant)> {
        self.connections.values().filter_map(|it| Some((&it.to, it.waits_since?)))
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
    inner: Arc<dyn Requests>,
}

impl Probing {
    fn update(&self, change: impl FnOnce(&mut Probe, Instant)) {
        self.probes.with(&self.node, |probe| change(probe, self.world.now()));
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
            Some(take(tap)).filter(|it| !it.is_empty()).map(Cow::Owned)
        })
    }
}

impl Observer for Probing {
    fn is_alive(&self) -> bool {
        self.inner.is_alive()
    }

    fn on_output(&self, by: Writer, output: Output, bytes: &[u8]) {
        self.inner.on_output(by, output, bytes);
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
            };
            probe.connections.insert(connection, opened);
        });
        self.inner.on_connect(connection, to);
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
        self.inner.on_send(connection, bytes);
        if !self.inner.is_awaited(connection) {
            self.update(|probe, _| {
                probe.connections.entry(connection).and_modify(|it| it.waits_since = None);
            });
        }
    }

    fn looks_ahead(&self, connection: u64) -> bool {
        self.inner.looks_ahead(connection)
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

    fn on_escape(&self, how: &str) {
        self.inner.on_escape(how);
    }
}
