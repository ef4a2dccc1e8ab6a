//! TCP and UDP over IPv4 and IPv6 (ip(7), ipv6(7)): ports, routes and connections.
//!
//! A machine has 127.0.0.0/8, `::1` and one IPv4 address on the simulated network.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use retrial_env::Address;

use super::{
    Kind, Socket, SocketId, Sockets, Stack, State,
    address::{Family, Name},
};
use crate::{dns::LOCALHOST, errno::Errno};

/// The range of ephemeral ports, as in Linux (`net.ipv4.ip_local_port_range`).
const FIRST_EPHEMERAL_PORT: u16 = 32_768;
const EPHEMERAL_PORTS: u16 = 61_000 - FIRST_EPHEMERAL_PORT;

impl Socket {
    pub(super) fn local_address(&self) -> Option<SocketAddr> {
        self.local.as_ref()?.inet()
    }

    fn is_ipv6_only(&self) -> bool {
        self.options.is_set(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY)
    }

    /// True if this socket, when bound to `bound`, receives what is sent to `to`.
    fn covers(&self, bound: IpAddr, to: IpAddr) -> bool {
        let is_dual_stack = bound.is_ipv6() && !self.is_ipv6_only();
        bound == to || bound.is_unspecified() && (bound.is_ipv4() == to.is_ipv4() || is_dual_stack)
    }

    /// True if this socket receives what is sent to this address.
    pub(super) fn is_at(&self, to: SocketAddr) -> bool {
        let local = self.local_address();
        local.is_some_and(|local| local.port() == to.port() && self.covers(local.ip(), to.ip()))
    }

    /// Gives up the source address that connect(2) chose.
    pub(super) fn forget_source(&mut self) {
        if let (Some(Name::Inet(local)), false) = (&mut self.local, self.is_ip_bound) {
            local.set_ip(self.family.any());
        }
    }
}

impl Sockets {
    /// True if another socket keeps `id` from using this address (socket(7), `SO_REUSEADDR` and `SO_REUSEPORT`).
    fn is_taken(&self, id: SocketId, address: SocketAddr) -> bool {
        let socket = &self[id];
        self.table.iter().any(|(other_id, other)| {
            let Some(bound) = other.local_address() else { return false };
            let both =
                |name| [socket, other].iter().all(|it| it.options.is_set(libc::SOL_SOCKET, name));
            *other_id != id
                && other.kind == socket.kind
                && bound.port() == address.port()
                && (other.covers(bound.ip(), address.ip())
                    || socket.covers(address.ip(), bound.ip()))
                && !both(libc::SO_REUSEPORT)
                && (!both(libc::SO_REUSEADDR) || other.is_listening())
        })
    }

    /// Allocates an ephemeral port that no socket of this kind has.
    fn allocate_port(&mut self, kind: Kind) -> Result<u16, Errno> {
        for _ in 0..EPHEMERAL_PORTS {
            self.last_port = (self.last_port + 1) % EPHEMERAL_PORTS;
            let port = FIRST_EPHEMERAL_PORT + self.last_port;
            let same_kind = self.table.values().filter(|socket| socket.kind == kind);
            if same_kind.filter_map(Socket::local_address).all(|local| local.port() != port) {
                return Ok(port);
            }
        }
        Err(Errno(libc::EADDRINUSE))
    }

    /// Returns a socket's address. An unbound socket is first bound to the wildcard address and an ephemeral port.
    pub(super) fn ensure_bound(&mut self, id: SocketId) -> Result<SocketAddr, Errno> {
        if let Some(local) = self[id].local_address() {
            return Ok(local);
        }
        let local = SocketAddr::new(self[id].family.any(), self.allocate_port(self[id].kind)?);
        self[id].local = Some(Name::Inet(local));
        Ok(local)
    }

    /// Finds the TCP listener or UDP socket that receives what `from` sends to `to`. The most specific one wins;
    /// equals, which share the port, are chosen by the source port.
    pub(super) fn receiver(
        &self,
        kind: Kind,
        from: SocketAddr,
        to: SocketAddr,
    ) -> Option<SocketId> {
        let candidates = self.receivers(kind, from, to).map(|(id, socket)| {
            let bound = socket.local_address().map(|local| local.ip());
            let is_same_family = (socket.family == Family::Ipv4) == to.is_ipv4();
            ((socket.peer.is_some(), bound == Some(to.ip()), is_same_family), id)
        });
        let mut candidates: Vec<_> = candidates.collect();
        let best = candidates.iter().map(|(score, _)| *score).max()?;
        candidates.retain(|(score, _)| *score == best);
        Some(candidates[usize::from(from.port()) % candidates.len()].1)
    }

    /// Returns all sockets that could receive what `from` sends to `to`.
    pub(super) fn receivers(
        &self,
        kind: Kind,
        from: SocketAddr,
        to: SocketAddr,
    ) -> impl Iterator<Item = (SocketId, &Socket)> {
        self.table.iter().map(|(id, socket)| (*id, socket)).filter(move |(_, socket)| {
            let is_open = match kind {
                Kind::Stream => socket.is_listening(),
                _ => socket.peer.as_ref().is_none_or(|peer| *peer == Name::Inet(from)),
            };
            socket.kind == kind && is_open && socket.is_at(to)
        })
    }
}

fn loopback_like(ip: IpAddr) -> IpAddr {
    if ip.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() }
}

impl Stack<'_> {
    /// Returns this machine's address on the simulated network.
    pub(super) fn own_ip(&self) -> Ipv4Addr {
        self.hosts.address_of(self.host).unwrap_or(Ipv4Addr::LOCALHOST)
    }

    pub(super) fn is_own_ip(&self, ip: IpAddr) -> bool {
        ip.is_loopback() || ip == self.own_ip()
    }

    pub fn bind_inet(&mut self, id: SocketId, mut address: SocketAddr) -> Result<(), Errno> {
        let socket = &self.sockets[id];
        let ip = address.ip();
        if ip.is_ipv4() && socket.is_ipv6_only() {
            return Err(Errno(libc::EINVAL));
        }
        let is_group = ip.is_multicast() || self.is_broadcast(ip);
        if !(ip.is_unspecified() || self.is_own_ip(ip) || is_group) {
            // An alias of this machine is another name for its address.
            if self.hosts.machine_at(address).is_none_or(|machine| machine.host != self.host) {
                return Err(Errno(libc::EADDRNOTAVAIL));
            }
            address.set_ip(self.own_ip().into());
        }
        // Other machines know this port by an alias of localhost, so they have to reach it.
        if ip == Ipv4Addr::LOCALHOST
            && self.hosts.machine_at(address) == Some(Address::new(self.host, address.port()))
        {
            address.set_ip(Ipv4Addr::UNSPECIFIED.into());
        }
        if address.port() == 0 {
            address.set_port(self.sockets.allocate_port(socket.kind)?);
        } else if self.sockets.is_taken(id, address) {
            return Err(Errno(libc::EADDRINUSE));
        }
        let socket = &mut self.sockets[id];
        socket.local = Some(Name::Inet(address));
        socket.is_ip_bound = !ip.is_unspecified();
        Ok(())
    }

    /// Prepares a TCP socket for listening. Other machines reach it only if it is bound to this machine's address.
    pub(super) fn open_port(&mut self, id: SocketId) -> Result<(), Errno> {
        let local = self.sockets.ensure_bound(id)?;
        if self.sockets.is_taken(id, local) {
            return Err(Errno(libc::EADDRINUSE));
        }
        self.observer.on_listen(local.port());
        if self.sockets[id].is_at(SocketAddr::new(self.own_ip().into(), local.port())) {
            self.listen_on_network(local.port())?;
        }
        Ok(())
    }

    /// Returns the source and destination of what a socket sends to `to`, and binds it if need be.
    pub(super) fn route(
        &mut self,
        id: SocketId,
        mut to: SocketAddr,
    ) -> Result<(SocketAddr, SocketAddr), Errno> {
        let mut from = self.sockets.ensure_bound(id)?;
        if to.ip().is_unspecified() {
            let is_bound = !from.ip().is_unspecified() && from.is_ipv4() == to.is_ipv4();
            to.set_ip(if is_bound { from.ip() } else { loopback_like(to.ip()) });
        }
        let has_route = match to.ip() {
            IpAddr::V4(_) => !self.sockets[id].is_ipv6_only(),
            IpAddr::V6(ip) => ip.is_loopback(),
        };
        if !has_route {
            return Err(Errno(libc::ENETUNREACH));
        }
        if !self.is_own_ip(from.ip()) {
            let is_loopback = to.ip().is_loopback();
            from.set_ip(if is_loopback { loopback_like(to.ip()) } else { self.own_ip().into() });
        }
        if from.is_ipv4() != to.is_ipv4() {
            return Err(Errno(libc::ENETUNREACH));
        }
        if from.ip().is_loopback() && !self.is_own_ip(to.ip()) && !self.is_broadcast(to.ip()) {
            return Err(Errno(libc::EINVAL));
        }
        Ok((from, to))
    }

    pub(super) fn connect_udp(&mut self, id: SocketId, to: SocketAddr) -> Result<(), Errno> {
        self.sockets[id].forget_source();
        let (from, to) = self.route(id, to)?;
        let socket = &mut self.sockets[id];
        socket.local = Some(Name::Inet(from));
        socket.peer = Some(Name::Inet(to));
        Ok(())
    }

    /// Returns false if the caller must wait for the result.
    pub(super) fn connect_tcp(
        &mut self,
        id: SocketId,
        to: SocketAddr,
        is_nonblocking: bool,
    ) -> Result<bool, Errno> {
        let is_new = matches!(self.sockets[id].state, State::Idle);
        if is_new {
            self.begin_connection(id, to)?;
        } else if !self.sockets[id].is_connecting {
            return Err(Errno(libc::EISCONN));
        }
        self.make_progress(id);
        let socket = &mut self.sockets[id];
        match socket.state {
            // Even on the loopback interface, the result is not known at once.
            _ if is_new && is_nonblocking => Err(Errno(libc::EINPROGRESS)),
            State::Queued(_) | State::Connecting(_) if is_nonblocking => Err(Errno(libc::EALREADY)),
            State::Queued(_) | State::Connecting(_) => Ok(false),
            State::Broken => {
                // The socket may try again.
                let error = socket.error.take().unwrap_or(Errno(libc::ECONNABORTED));
                socket.disconnect();
                (socket.is_connecting, socket.is_read_shut, socket.is_write_shut) =
                    Default::default();
                if let Some(connection) = socket.observed.take() {
                    self.observer.on_disconnect(connection);
                }
                Err(error)
            }
            _ => {
                socket.is_connecting = false;
                Ok(true)
            }
        }
    }

    fn begin_connection(&mut self, id: SocketId, to: SocketAddr) -> Result<(), Errno> {
        let Some(machine) = self.hosts.machine_at(to) else {
            self.observer.on_unreachable(&to.ip().to_string(), Some(to.port()));
            return Err(Errno(libc::ENETUNREACH));
        };
        let (from, to) = self.route(id, to)?;
        let listens =
            |at| self.is_own_ip(to.ip()) && self.sockets.receiver(Kind::Stream, from, at).is_some();
        // A listener of this machine takes precedence over an alias such as `localhost:9092`.
        let is_served_here = listens(to);
        let is_local = machine.host == LOCALHOST
            && machine.port == to.port()
            && self.observer.is_local_port(to.port());
        let state = if is_served_here || is_local {
            State::Queued(to)
        } else if machine.host == self.host {
            State::Queued(SocketAddr::new(self.own_ip().into(), machine.port))
        } else {
            State::Connecting(self.network.connect(machine.clone()))
        };
        let socket = &mut self.sockets[id];
        socket.state = state;
        socket.local = Some(Name::Inet(from));
        socket.peer = Some(Name::Inet(to));
        socket.is_connecting = true;
        // What the program's processes say to each other over the loopback interface is their own business.
        if !(is_served_here && to.ip().is_loopback()) {
            self.observe_connection(id, &machine);
        }
        Ok(())
    }

    fn observe_connection(&mut self, id: SocketId, to: &Address) {
        let connection = self.sockets.next_connection();
        self.sockets[id].observed = Some(connection);
        self.observer.on_connect(connection, to);
    }

    /// Completes a connection to this machine's address `to`, unless the listener's backlog is full.
    pub(super) fn connect_locally(&mut self, id: SocketId, to: SocketAddr) {
        let Some(mut from) = self.sockets[id].local_address() else { return };
        if from.is_ipv4() != to.is_ipv4() {
            // An alias has led from `::1` to the machine's IPv4 address.
            from.set_ip(to.ip());
        }
        let accepted = match self.sockets.receiver(Kind::Stream, from, to) {
            Some(listener) if !self.sockets[listener].has_room() => return,
            Some(listener) => {
                let (local, peer) = (Some(Name::Inet(to)), Name::Inet(from));
                let mut accepted = self.sockets[listener].offspring(State::Local(id), local, peer);
                accepted.origin =
                    self.sockets[id].observed.map(|_| Address::new(self.host, from.port()));
                self.sockets.enqueue(listener, accepted).ok()
            }
            None => None,
        };
        let socket = &mut self.sockets[id];
        match accepted {
            Some(accepted) => socket.state = State::Local(accepted),
            None => socket.fail(Errno(libc::ECONNREFUSED)),
        }
        socket.edge += 1;
        *self.needs_retry = true;
    }
}
