//! All hosts, links and connections of a world.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Poll, Waker};

use retrial_env::{Address, Lock, Rng};

use super::connection::{Connection, Payload};
use super::link::{LATENCY_SET, Link, LinkControl, LinkOptions};
use super::{listener::Port, messages::Messages, stream::SimStream};
use crate::trace::{Event, Trace};
use crate::{machine::Process, timers::Timers};

/// A machine's name, power and ports in the network.
pub(crate) struct Host {
    pub id: u32,
    pub name: Arc<str>,
    powered: AtomicBool,
    ports: Lock<Ports>,
}

struct Ports {
    bound: BTreeMap<u16, Arc<Port>>,
    next: u16,
}

/// The start of the ephemeral port range, as on Linux.
const FIRST_EPHEMERAL: u16 = 32768;

impl Host {
    pub(crate) fn has_power(&self) -> bool {
        self.powered.load(Ordering::Relaxed)
    }

    fn ephemeral(ports: &mut Ports) -> u16 {
        loop {
            let port = ports.next;
            ports.next = port.checked_add(1).unwrap_or(FIRST_EPHEMERAL);
            if !ports.bound.contains_key(&port) {
                return port;
            }
        }
    }

    /// Binds `number`, or a free port if it is 0.
    pub(super) fn bind(&self, number: u16, port: Arc<Port>) -> io::Result<u16> {
        let ports = &mut *self.ports.lock();
        let number = if number == 0 { Self::ephemeral(ports) } else { number };
        if ports.bound.contains_key(&number) {
            let reason = format!("port {number} of {} is taken", self.name);
            return Err(io::Error::new(ErrorKind::AddrInUse, reason));
        }
        ports.bound.insert(number, port);
        Ok(number)
    }

    pub(super) fn unbind(&self, number: u16) {
        self.ports.lock().bound.remove(&number);
    }
}

/// Work triggered by a packet's arrival. It sends packets, which a timer's waker must not do, so it runs in the kernel
/// task.
pub(super) enum KernelWork {
    /// A SYN arrived for this connection.
    Connect(Arc<Connection>),
    /// Data arrived at a side that has closed this connection or has no state for it.
    Reset(Arc<Connection>, usize),
    /// A timeout of this side may have expired, or begun.
    Timeouts(Arc<Connection>, usize),
}

#[derive(Default)]
pub(super) struct Kernel {
    state: Lock<(VecDeque<KernelWork>, Option<Waker>)>,
}

impl Kernel {
    pub(crate) fn push(&self, work: KernelWork) {
        let mut state = self.state.lock();
        state.0.push_back(work);
        if let Some(task) = state.1.take() {
            task.wake();
        }
    }

    async fn next(&self) -> KernelWork {
        poll_fn(|context| {
            let mut state = self.state.lock();
            match state.0.pop_front() {
                Some(work) => Poll::Ready(work),
                None => {
                    state.1 = Some(context.waker().clone());
                    Poll::Pending
                }
            }
        })
        .await
    }
}

pub(crate) struct Fabric {
    pub(super) timers: Arc<Timers>,
    pub(super) trace: Trace,
    pub(super) kernel: Kernel,
    pub(crate) messages: Messages,
    rng: Rng,
    options: LinkOptions,
    state: Lock<Topology>,
}

#[derive(Default)]
struct Topology {
    hosts: BTreeMap<Arc<str>, Arc<Host>>,
    links: BTreeMap<(u32, u32), Arc<Link>>,
    connections: BTreeMap<u64, Weak<Connection>>,
    opened: u64,
    /// Entries of dropped connections are purged when the table reaches this size.
    sweep_at: usize,
}

impl Fabric {
    pub(crate) fn new(
        timers: Arc<Timers>,
        trace: Trace,
        rng: Rng,
        options: LinkOptions,
        keeps_messages: bool,
    ) -> Self {
        let kernel = Kernel::default();
        let messages = Messages::new(keeps_messages);
        Fabric { timers, trace, kernel, messages, rng, options, state: Lock::default() }
    }

    pub(crate) fn add_host(&self, name: &str) -> Arc<Host> {
        let mut state = self.state.lock();
        let host = Arc::new(Host {
            id: state.hosts.len() as u32,
            name: Arc::from(name),
            powered: AtomicBool::new(true),
            ports: Lock::new(Ports { bound: BTreeMap::new(), next: FIRST_EPHEMERAL }),
        });
        state.hosts.insert(host.name.clone(), host.clone());
        host
    }

    /// Runs the kernel task, which serves all machines until the world ends.
    pub(crate) async fn run_kernels(self: Arc<Self>) {
        loop {
            match self.kernel.next().await {
                KernelWork::Connect(connection) => self.accept(&connection),
                KernelWork::Timeouts(connection, side) => connection.run_timeouts(side),
                KernelWork::Reset(connection, side) => {
                    connection.send_reset(side, &connection.arrivals(side));
                }
            }
        }
    }

    /// Handles a SYN: queues the connection in the listener's backlog, or refuses it.
    fn accept(&self, connection: &Arc<Connection>) {
        let host = &connection.links[0].to;
        let port = host.ports.lock().bound.get(&connection.addresses[1].port).cloned();
        let arrivals = connection.arrivals(1);
        let Some(port) = port else {
            connection.send_reset(1, &arrivals);
            return;
        };
        connection.set_owner(1, port.process.clone());
        let stream = SimStream::new(connection.clone(), 1, port.process.clone());
        match port.offer(stream, connection.addresses[0].clone()) {
            Ok(()) => connection.send(1, Payload::SynAck, &arrivals),
            Err(refused) => {
                connection.send_reset(1, &arrivals);
                drop(refused);
            }
        }
    }

    /// Sends the SYN of a new connection to `address`, whose host is a machine name.
    pub(super) fn connect(
        self: &Arc<Self>,
        process: Arc<Process>,
        address: Address,
    ) -> io::Result<SimStream> {
        let state = &mut *self.state.lock();
        let Some(to) = state.hosts.get(&*address.host).cloned() else {
            let reason = format!("no machine is named {}", address.host);
            return Err(io::Error::new(ErrorKind::NotFound, reason));
        };
        let from = process.host.clone();
        let own_port = Host::ephemeral(&mut from.ports.lock());
        let addresses = [Address::new(&*from.name, own_port), address];
        let links = [self.link_between(state, &from, &to), self.link_between(state, &to, &from)];
        state.opened += 1;
        let id = state.opened;
        let connection = Connection::new(id, addresses, links, self.clone(), process.clone());
        if state.connections.len() >= state.sweep_at {
            state.connections.retain(|_, connection| connection.strong_count() > 0);
            state.sweep_at = 64 + 2 * state.connections.len();
        }
        state.connections.insert(id, Arc::downgrade(&connection));
        let stream = SimStream::new(connection, 0, process);
        stream.connection().send(0, Payload::Syn, stream.arrivals());
        Ok(stream)
    }

    fn link_between(&self, state: &mut Topology, from: &Arc<Host>, to: &Arc<Host>) -> Arc<Link> {
        let link = state.links.entry((from.id, to.id)).or_insert_with(|| {
            let options = match from.id == to.id {
                true => LinkOptions::loopback(),
                false => self.options.clone(),
            };
            let rng = self.rng.stream(&format!("{}-{}", from.name, to.name));
            Arc::new(Link::new(from.clone(), to.clone(), options, rng))
        });
        link.clone()
    }

    pub(crate) fn link(self: &Arc<Self>, from: &Arc<Host>, to: &Arc<Host>) -> LinkControl {
        let link = self.link_between(&mut self.state.lock(), from, to);
        LinkControl { fabric: self.clone(), link }
    }

    /// Returns the link if it was ever used or requested. Otherwise it has the world's options and no fault, and the trace only
    /// records that its latency was restored.
    pub(crate) fn link_to_restore(self: &Arc<Self>, from: &Host, to: &Host) -> Option<LinkControl> {
        let link = self.state.lock().links.get(&(from.id, to.id)).cloned();
        if link.is_none() {
            self.trace.record_now(Event::LinkChanged, from.id.into(), to.id.into(), LATENCY_SET);
        }
        Some(LinkControl { fabric: self.clone(), link: link? })
    }

    /// Returns every link that was used or requested, in the order of host ids.
    pub(crate) fn links(self: &Arc<Self>) -> Vec<LinkControl> {
        let state = self.state.lock();
        let links = state.links.values();
        links.map(|link| LinkControl { fabric: self.clone(), link: link.clone() }).collect()
    }

    /// Returns the live connections, oldest first. They are collected into a vector because the caller may drop some.
    fn live_connections(&self) -> Vec<Arc<Connection>> {
        self.state.lock().connections.values().filter_map(Weak::upgrade).collect()
    }

    /// Returns the sides of connections whose packets use `link`.
    fn connections_over(&self, link: &Arc<Link>) -> Vec<(Arc<Connection>, usize)> {
        let live = self.live_connections().into_iter();
        let sides = live.flat_map(|connection| [0, 1].map(|side| (connection.clone(), side)));
        sides.filter(|(connection, side)| Arc::ptr_eq(&connection.links[*side], link)).collect()
    }

    pub(super) fn on_link_healed(&self, link: &Arc<Link>) {
        if !link.is_blocked() {
            for (connection, side) in self.connections_over(link) {
                connection.schedule_retransmission(side);
            }
        }
    }

    pub(super) fn on_link_released(&self, link: &Arc<Link>) {
        for (connection, side) in self.connections_over(link) {
            connection.release(side);
        }
    }

    pub(super) fn blackhole_over(&self, link: &Arc<Link>) {
        self.connections_over(link).iter().for_each(|(connection, _)| connection.blackhole());
    }

    pub(super) fn reset_over(&self, link: &Arc<Link>) {
        for (connection, side) in self.connections_over(link) {
            connection.forge_reset(side);
        }
    }

    /// Cleans up after a dead process, as its kernel would: frees its ports and closes its sockets.
    pub(crate) fn close_all(&self, process: &Arc<Process>) {
        let bound = std::mem::take(&mut process.host.ports.lock().bound);
        for (connection, side) in self.owned_by(process) {
            connection.close(side, &connection.arrivals(side));
        }
        drop(bound);
    }

    /// Handles a power loss. The host goes silent without notifying its peers.
    pub(crate) fn power_off(&self, host: &Arc<Host>) {
        host.powered.store(false, Ordering::Relaxed);
        let bound = std::mem::take(&mut host.ports.lock().bound);
        for connection in self.live_connections() {
            for side in [0, 1] {
                if connection.links[side].from.id == host.id {
                    connection.lose_power(side);
                }
            }
        }
        drop(bound);
    }

    /// Handles a boot after a power loss. The new kernel responds to retransmitted packets with RSTs.
    pub(crate) fn power_on(&self, host: &Arc<Host>) {
        if host.powered.swap(true, Ordering::Relaxed) {
            return;
        }
        for connection in self.live_connections() {
            for side in [0, 1] {
                let link = &connection.links[side];
                if link.to.id == host.id && !link.is_blocked() {
                    connection.schedule_retransmission(side);
                }
            }
        }
    }

    /// Drops listeners and pending work when the world ends, to break their reference cycles with the fabric.
    pub(crate) fn tear_down(&self) {
        self.kernel.state.lock().0.clear();
        let hosts: Vec<Arc<Host>> = self.state.lock().hosts.values().cloned().collect();
        for host in hosts {
            let bound = std::mem::take(&mut host.ports.lock().bound);
            drop(bound);
        }
    }

    fn owned_by(&self, process: &Arc<Process>) -> Vec<(Arc<Connection>, usize)> {
        let mut owned = Vec::new();
        for connection in self.live_connections() {
            for side in [0, 1] {
                if connection.is_owned_by(side, process) {
                    owned.push((connection.clone(), side));
                }
            }
        }
        owned
    }
}
