//! Creates, names, connects and shuts down a socket.

use std::collections::VecDeque;

use super::{
    Kind, Socket, SocketId, Stack, State,
    address::{Family, Name, family_of},
};
use crate::{abi::socket::Ucred, errno::Errno};

/// The flags that may be combined with a socket's type.
pub(crate) const TYPE_FLAGS: i32 = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;

/// The largest backlog (`net.core.somaxconn`).
const MAX_BACKLOG: usize = 4096;

/// Checks the first three arguments of socket(2) or socketpair(2).
pub(crate) fn family_and_kind(
    family: i32,
    kind: i32,
    protocol: i32,
) -> Result<(Family, Kind), Errno> {
    let kind = kind & !TYPE_FLAGS;
    if !(0..=libc::SOCK_SEQPACKET * 2).contains(&kind) {
        return Err(Errno(libc::EINVAL));
    }
    let family = match family {
        libc::AF_UNIX => Family::Unix,
        libc::AF_INET => Family::Ipv4,
        libc::AF_INET6 => Family::Ipv6,
        libc::AF_NETLINK => Family::Netlink,
        _ => return Err(Errno(libc::EAFNOSUPPORT)),
    };
    let (kind, only_protocol) = match (family, kind) {
        (Family::Unix, libc::SOCK_STREAM) => (Kind::Stream, libc::PF_UNIX),
        (Family::Unix, libc::SOCK_DGRAM | libc::SOCK_RAW) => (Kind::Datagram, libc::PF_UNIX),
        (Family::Unix, libc::SOCK_SEQPACKET) => (Kind::Seqpacket, libc::PF_UNIX),
        (Family::Netlink, libc::SOCK_DGRAM) => (Kind::Datagram, libc::NETLINK_ROUTE),
        (Family::Netlink, libc::SOCK_RAW) => (Kind::Raw, libc::NETLINK_ROUTE),
        (Family::Ipv4 | Family::Ipv6, libc::SOCK_STREAM) => (Kind::Stream, libc::IPPROTO_TCP),
        (Family::Ipv4 | Family::Ipv6, libc::SOCK_DGRAM) => (Kind::Datagram, libc::IPPROTO_UDP),
        // An ordinary user lacks `CAP_NET_RAW`.
        (_, libc::SOCK_RAW) => return Err(Errno(libc::EPERM)),
        _ => return Err(Errno(libc::ESOCKTNOSUPPORT)),
    };
    if protocol != 0 && protocol != only_protocol {
        return Err(Errno(libc::EPROTONOSUPPORT));
    }
    Ok((family, kind))
}

impl Stack<'_> {
    /// Creates two Unix sockets that are connected to each other.
    pub fn add_pair(&mut self, kind: Kind, credentials: Ucred) -> Result<[SocketId; 2], Errno> {
        let one = self.sockets.add(Socket::new(Family::Unix, kind))?;
        let other = self.sockets.add(Socket::new(Family::Unix, kind));
        let other = other.inspect_err(|_| drop(self.close(one)))?;
        for (id, peer) in [(one, other), (other, one)] {
            let socket = &mut self.sockets[id];
            socket.state = State::Local(peer);
            socket.peer = Some(Name::unbound(Family::Unix));
            socket.peer_credentials = Some(credentials);
        }
        Ok([one, other])
    }

    pub fn listen(&mut self, id: SocketId, backlog: u32, credentials: Ucred) -> Result<(), Errno> {
        let wanted = (backlog as usize).min(MAX_BACKLOG);
        let socket = &mut self.sockets[id];
        if !socket.needs_connection() {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        match &mut socket.state {
            State::Listening { backlog, .. } => *backlog = wanted,
            State::Idle if socket.family == Family::Unix && socket.local.is_some() => {
                socket.peer_credentials = Some(credentials);
            }
            State::Idle if socket.family != Family::Unix => self.open_port(id)?,
            _ => return Err(Errno(libc::EINVAL)),
        }
        if !self.sockets[id].is_listening() {
            self.sockets[id].state = State::Listening { backlog: wanted, queue: VecDeque::new() };
        }
        *self.needs_retry = true;
        Ok(())
    }

    /// Returns the first connection in a listener's queue; `None` if the caller must wait for one.
    pub fn first_waiting(&mut self, id: SocketId) -> Result<Option<SocketId>, Errno> {
        self.make_progress(id);
        let listener = &self.sockets[id];
        if !listener.needs_connection() {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        let State::Listening { queue, .. } = &listener.state else {
            return Err(Errno(libc::EINVAL));
        };
        if queue.is_empty() && listener.is_read_shut {
            return Err(Errno(libc::EINVAL));
        }
        Ok(queue.front().copied())
    }

    /// Removes the connection that [`Self::first_waiting`] has returned from the queue.
    pub fn accept(&mut self, id: SocketId, accepted: SocketId) {
        if let State::Listening { queue, .. } = &mut self.sockets[id].state {
            queue.pop_front();
        }
        *self.needs_retry = true;
        if let Some(origin) = self.sockets[accepted].origin.take() {
            let connection = self.sockets.next_connection();
            let is_observed = self.observer.on_accept(connection, &origin);
            self.sockets[accepted].observed = is_observed.then_some(connection);
        }
    }

    /// Connects an IP or netlink socket. Returns false if the caller must wait for the result.
    pub fn connect(&mut self, id: SocketId, to: Name, is_nonblocking: bool) -> Result<bool, Errno> {
        match to {
            Name::Inet(peer) if self.sockets[id].is_tcp() => {
                return self.connect_tcp(id, peer, is_nonblocking);
            }
            Name::Inet(peer) => self.connect_udp(id, peer)?,
            name => self.sockets[id].peer = Some(name),
        }
        Ok(true)
    }

    pub fn shutdown(&mut self, id: SocketId, how: i32) -> Result<(), Errno> {
        let (reading, writing) = match how {
            libc::SHUT_RD => (true, false),
            libc::SHUT_WR => (false, true),
            libc::SHUT_RDWR => (true, true),
            _ => return Err(Errno(libc::EINVAL)),
        };
        self.make_progress(id);
        *self.needs_retry = true;
        let socket = &mut self.sockets[id];
        socket.edge += 1;
        let is_tcp = socket.is_tcp();
        match &mut socket.state {
            State::Listening { .. } if is_tcp => {
                if reading {
                    let state = std::mem::replace(&mut socket.state, State::Idle);
                    // TCP carries no rights.
                    self.stop_listening(state);
                }
                return Ok(());
            }
            State::Queued(_) | State::Connecting(_) => socket.fail(Errno(libc::ECONNRESET)),
            State::Idle | State::Broken if is_tcp => return Err(Errno(libc::ENOTCONN)),
            State::Remote(remote) if writing => remote.shut_down(self.waker),
            _ => {}
        }
        socket.is_read_shut |= reading;
        socket.is_write_shut |= writing;
        // An unconnected UDP socket is shut down in spite of the error, which servers use to wake their threads.
        if socket.is_inet() && socket.peer.is_none() {
            return Err(Errno(libc::ENOTCONN));
        }
        if socket.needs_connection()
            && let Some(peer) = self.sockets.peer_of(id)
        {
            let peer = &mut self.sockets[peer];
            peer.is_read_shut |= writing;
            peer.is_write_shut |= reading && !is_tcp;
            peer.edge += 1;
        }
        Ok(())
    }
}

impl Socket {
    /// Returns its own address, encoded.
    pub fn name(&self) -> Vec<u8> {
        self.local.as_ref().unwrap_or(&Name::unbound(self.family)).encode(self.family)
    }

    /// Returns its peer's address, encoded, even if the connection has been reset.
    pub fn peer_name(&self) -> Vec<u8> {
        self.peer.as_ref().unwrap_or(&Name::unbound(self.family)).encode(self.family)
    }

    pub fn is_bound(&self) -> bool {
        self.local.is_some()
    }

    pub fn has_peer(&self) -> bool {
        self.peer.is_some() && (self.is_connected() || !self.is_tcp())
    }

    /// True if connecting to this address means [`Self::disconnect`].
    pub fn is_disconnected_by(&self, address: &[u8]) -> Result<bool, Errno> {
        Ok(family_of(address)? == libc::AF_UNSPEC && !self.needs_connection())
    }

    /// Decodes an address to connect or send to. An IPv6 UDP socket takes IPv4 addresses, too.
    pub fn destination(&self, bytes: &[u8]) -> Result<Name, Errno> {
        let is_ipv4 = self.is_inet() && !self.is_tcp() && family_of(bytes)? == libc::AF_INET;
        Name::decode(if is_ipv4 { Family::Ipv4 } else { self.family }, bytes)
    }

    /// Dissolves the association of a datagram socket with its peer.
    pub fn disconnect(&mut self) {
        self.state = State::Idle;
        self.peer = None;
        self.forget_source();
    }
}
