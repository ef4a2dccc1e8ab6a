//! The calls that create, name, connect and shut down a socket.

use std::collections::VecDeque;

use retrial_trap::Syscall;

use super::{
    Family, Kind, Socket, SocketId, State,
    address::{Name, family_of},
};
use crate::{
    descriptors::Object,
    errno::Errno,
    kernel::Kernel,
    streams::Direction,
    wait::{Outcome, SyscallResult},
};

/// The flags that may be combined with a socket's type.
const TYPE_FLAGS: i32 = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;

/// The largest backlog (`net.core.somaxconn`).
const MAX_BACKLOG: usize = 4096;

/// Checks the first three arguments of socket(2) or socketpair(2).
fn family_and_kind(call: &Syscall) -> Result<(Family, Kind), Errno> {
    let [family, kind, protocol, ..] = call.arguments.map(|argument| argument as i32);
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

impl Kernel {
    pub fn socket(&mut self, call: &Syscall) -> SyscallResult {
        let (family, kind) = family_and_kind(call)?;
        let id = self.sockets.add(Socket::new(family, kind))?;
        self.open_socket(id, call.arguments[1]).inspect_err(|_| self.close_socket(id))
    }

    /// Returns the first descriptor for a socket. A failure leaves the socket as it is.
    fn open_socket(&mut self, id: SocketId, flags: u64) -> SyscallResult {
        let outcome = self.open_object(Object::Stub, flags & TYPE_FLAGS as u64)?;
        if let Outcome::Return(number) = outcome {
            self.attach(number as u64, id)?;
        }
        Ok(outcome)
    }

    /// Puts a socket behind a descriptor that was opened for a stub.
    fn attach(&mut self, number: u64, id: SocketId) -> Result<(), Errno> {
        let object = self.object(number)?;
        self.opened(object).object = Object::Socket(id);
        Ok(())
    }

    pub fn socketpair(&mut self, call: &Syscall) -> SyscallResult {
        let [_, flags, _, address, ..] = call.arguments;
        let (Family::Unix, kind) = family_and_kind(call)? else {
            return Err(Errno(libc::EOPNOTSUPP));
        };
        let one = self.sockets.add(Socket::new(Family::Unix, kind))?;
        let other = self.sockets.add(Socket::new(Family::Unix, kind));
        let other = other.inspect_err(|_| self.close_socket(one))?;
        let credentials = self.credentials();
        for (id, peer) in [(one, other), (other, one)] {
            let socket = &mut self.sockets[id];
            socket.state = State::Local(peer);
            socket.peer = Some(Name::unbound(Family::Unix));
            socket.peer_credentials = Some(credentials);
        }
        let opened =
            self.open_pair([Object::Stub, Object::Stub], flags & TYPE_FLAGS as u64, address);
        let numbers =
            opened.and_then(|_| Ok([self.read_int(address)?, self.read_int(address + 4)?]));
        let numbers = numbers
            .inspect_err(|_| [one, other].into_iter().for_each(|id| self.close_socket(id)))?;
        self.attach(numbers[0] as u64, one)?;
        self.attach(numbers[1] as u64, other)?;
        Ok(Outcome::Return(0))
    }

    pub fn bind(&mut self, call: &Syscall) -> SyscallResult {
        let [number, address, length, ..] = call.arguments;
        let (object, id) = self.socket_at(number)?;
        let permissions = self.opened(object).permissions.unwrap_or(0o777);
        let name = Name::decode(self.sockets[id].family, &self.read_address(address, length)?)?;
        if self.sockets[id].local.is_some() {
            return Err(Errno(libc::EINVAL));
        }
        match name {
            Name::Inet(address) => self.bind_inet(id, address)?,
            Name::Unix(name) => self.bind_unix(id, name, permissions)?,
            Name::Netlink(port) => drop(self.bind_netlink(id, port)),
        }
        Ok(Outcome::Return(0))
    }

    pub fn listen(&mut self, call: &Syscall) -> SyscallResult {
        let (_, id) = self.socket_at(call.arguments[0])?;
        let wanted = (call.arguments[1] as u32 as usize).min(MAX_BACKLOG);
        let credentials = self.credentials();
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
        self.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    /// accept(2) and accept4(2). `flags` apply to the new socket.
    pub fn accept(&mut self, call: &Syscall, flags: u64) -> SyscallResult {
        let [number, address, length, ..] = call.arguments;
        let (object, id) = self.socket_at(number)?;
        if flags as i32 & !TYPE_FLAGS != 0 {
            return Err(Errno(libc::EINVAL));
        }
        self.make_progress(id);
        let listener = &mut self.sockets[id];
        if !listener.needs_connection() {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        let State::Listening { queue, .. } = &mut listener.state else {
            return Err(Errno(libc::EINVAL));
        };
        let Some(&accepted) = queue.front() else {
            if listener.is_read_shut {
                return Err(Errno(libc::EINVAL));
            }
            return self.wait_for(object, Direction::Read, 0, 0);
        };
        let socket = &self.sockets[accepted];
        let peer = socket.peer.clone().unwrap_or(Name::unbound(socket.family));
        if address != 0 {
            self.write_address(&peer.encode(socket.family), address, length)?;
        }
        // Without a free descriptor, the connection stays in the queue.
        let outcome = self.open_socket(accepted, flags)?;
        if let State::Listening { queue, .. } = &mut self.sockets[id].state {
            queue.pop_front();
        }
        self.tasks.needs_retry = true;
        if let Some(origin) = self.sockets[accepted].origin.take() {
            let connection = self.sockets.next_connection();
            let is_observed = self.observer.on_accept(connection, &origin);
            self.sockets[accepted].observed = is_observed.then_some(connection);
        }
        Ok(outcome)
    }

    pub fn connect(&mut self, call: &Syscall) -> SyscallResult {
        let [number, address, length, ..] = call.arguments;
        let (object, id) = self.socket_at(number)?;
        let bytes = self.read_address(address, length)?;
        if family_of(&bytes)? == libc::AF_UNSPEC && !self.sockets[id].needs_connection() {
            self.sockets[id].disconnect();
            return Ok(Outcome::Return(0));
        }
        match self.sockets[id].destination(&bytes)? {
            Name::Unix(name) => {
                if !self.connect_unix(id, &name)? {
                    return self.wait_for(object, Direction::Write, 0, 0);
                }
            }
            Name::Inet(peer) if self.sockets[id].is_tcp() => {
                return self.connect_tcp(object, id, peer);
            }
            Name::Inet(peer) => self.connect_udp(id, peer)?,
            name @ Name::Netlink(_) => self.sockets[id].peer = Some(name),
        }
        Ok(Outcome::Return(0))
    }

    pub fn getsockname(&mut self, call: &Syscall) -> SyscallResult {
        let [number, address, length, ..] = call.arguments;
        let (_, id) = self.socket_at(number)?;
        let socket = &self.sockets[id];
        let name = socket.local.clone().unwrap_or(Name::unbound(socket.family));
        self.write_address(&name.encode(socket.family), address, length)?;
        Ok(Outcome::Return(0))
    }

    pub fn getpeername(&mut self, call: &Syscall) -> SyscallResult {
        let [number, address, length, ..] = call.arguments;
        let (_, id) = self.socket_at(number)?;
        self.make_progress(id);
        let socket = &self.sockets[id];
        let peer = socket.peer.as_ref().filter(|_| socket.is_connected() || !socket.is_tcp());
        let peer = peer.ok_or(Errno(libc::ENOTCONN))?;
        self.write_address(&peer.encode(socket.family), address, length)?;
        Ok(Outcome::Return(0))
    }

    pub fn shutdown(&mut self, call: &Syscall) -> SyscallResult {
        let (_, id) = self.socket_at(call.arguments[0])?;
        let (reading, writing) = match call.arguments[1] as i32 {
            libc::SHUT_RD => (true, false),
            libc::SHUT_WR => (false, true),
            libc::SHUT_RDWR => (true, true),
            _ => return Err(Errno(libc::EINVAL)),
        };
        self.make_progress(id);
        self.tasks.needs_retry = true;
        let waker = self.waker();
        let socket = &mut self.sockets[id];
        socket.edge += 1;
        let is_tcp = socket.is_tcp();
        match &mut socket.state {
            State::Listening { .. } if is_tcp => {
                if reading {
                    let state = std::mem::replace(&mut socket.state, State::Idle);
                    self.stop_listening(state);
                }
                return Ok(Outcome::Return(0));
            }
            State::Queued(_) | State::Connecting(_) => socket.fail(Errno(libc::ECONNRESET)),
            State::Idle | State::Broken if is_tcp => return Err(Errno(libc::ENOTCONN)),
            State::Remote(remote) if writing => remote.shut_down(&waker),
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
        Ok(Outcome::Return(0))
    }
}

impl Socket {
    /// Decodes an address to connect or send to. An IPv6 UDP socket takes IPv4 addresses, too.
    pub(super) fn destination(&self, bytes: &[u8]) -> Result<Name, Errno> {
        let is_ipv4 = self.is_inet() && !self.is_tcp() && family_of(bytes)? == libc::AF_INET;
        Name::decode(if is_ipv4 { Family::Ipv4 } else { self.family }, bytes)
    }

    /// Dissolves the association of a datagram socket with its peer.
    pub(super) fn disconnect(&mut self) {
        self.state = State::Idle;
        self.peer = None;
        self.forget_source();
    }
}
