//! Moves data into and out of a socket, without blocking.

use std::net::SocketAddr;

use super::{
    Kind, SocketId, Sockets, Stack, State,
    address::{Family, Name},
    control::Control,
    inbox::{Envelope, IpHeader, Received},
};
use crate::{errno::Errno, streams::CopyOut};

const DNS_PORT: u16 = 53;

/// The largest UDP payload over IPv4 and over IPv6, in bytes.
const MAX_UDP_BYTES: (usize, usize) = (65_507, 65_527);

/// What a TCP connection within the machine buffers unless the program sets the sizes: about where Linux's autotuning
/// ends.
const TCP_BUFFER_BYTES: usize = 2_560 << 10;

/// The memory that all sockets share, and the least that each gets. Buffers shrink when there are many sockets, as
/// under Linux's memory pressure.
const SHARED_BUFFER_BYTES: usize = 256 << 20;
const MIN_SHARE_BYTES: usize = 64 << 10;

/// The arguments of a send, apart from its data.
#[derive(Default)]
pub(crate) struct Sending {
    pub to: Option<Name>,
    pub control: Control,
}

impl Sockets {
    /// Returns how many bytes may be queued at `to` before `from` has to wait, or its datagrams are dropped.
    fn capacity(&self, from: SocketId, to: SocketId) -> usize {
        let (from, to) = (&self[from], &self[to]);
        let wanted = if from.family == Family::Unix {
            from.buffer_bytes(libc::SO_SNDBUF)
        } else if !from.is_tcp() {
            to.buffer_bytes(libc::SO_RCVBUF)
        } else if from.options.is_set(libc::SOL_SOCKET, libc::SO_SNDBUF) {
            from.buffer_bytes(libc::SO_SNDBUF) + to.buffer_bytes(libc::SO_RCVBUF)
        } else {
            TCP_BUFFER_BYTES
        };
        wanted.min((SHARED_BUFFER_BYTES / self.table.len()).max(MIN_SHARE_BYTES))
    }

    pub(super) fn room(&self, from: SocketId, to: SocketId) -> usize {
        self.capacity(from, to).saturating_sub(self[to].inbox.footprint())
    }

    /// True if poll(2) reports the socket as writable: a good part of its buffer is free, or a write would fail.
    pub(super) fn is_writable(&self, id: SocketId) -> bool {
        match (&self[id].state, self.peer_of(id)) {
            _ if self[id].is_write_shut => true,
            (State::Remote(remote), _) => !remote.is_full,
            (_, Some(peer)) => self.room(id, peer) >= self.capacity(id, peer) / 2,
            _ => true,
        }
    }

    /// Appends to the stream that `to` receives. Returns the number of bytes; `None` for none.
    pub(super) fn append(
        &mut self,
        to: SocketId,
        bytes: &[u8],
        envelope: Envelope,
    ) -> Option<usize> {
        let length = Some(bytes.len()).filter(|length| *length > 0)?;
        let to = &mut self[to];
        to.inbox.append(bytes, envelope);
        to.edge += 1;
        Some(length)
    }

    pub(super) fn push_datagram(&mut self, to: SocketId, bytes: &[u8], envelope: Envelope) {
        let to = &mut self[to];
        to.inbox.push(bytes, envelope);
        to.edge += 1;
    }

    /// Adds a datagram unless the receive buffer is full.
    pub(super) fn offer_datagram(&mut self, to: SocketId, bytes: &[u8], envelope: Envelope) {
        if self.room(to, to) > 0 {
            self.push_datagram(to, bytes, envelope);
        }
    }

    /// Keeps the error that cut a write short for the next call.
    pub fn postpone_error(&mut self, id: SocketId, error: Errno) {
        if error == Errno(libc::ECONNRESET) {
            self[id].error = Some(error);
        }
    }
}

impl Stack<'_> {
    /// Sends a datagram, or as much of a stream as fits. Returns the number of bytes; `None` if it would block.
    /// Unix sockets use [`Self::send_unix`] instead.
    pub fn try_send(
        &mut self,
        id: SocketId,
        bytes: &[u8],
        sending: &Sending,
        pid: i32,
    ) -> Result<Option<usize>, Errno> {
        let sent = match &self.sockets[id] {
            socket if socket.family == Family::Netlink => Some(self.send_netlink(id, bytes, pid)),
            socket if socket.is_tcp() => self.send_tcp(id, bytes)?,
            _ => Some(self.send_udp(id, bytes, sending)?),
        };
        *self.needs_retry |= sent.is_some();
        Ok(sent)
    }

    fn send_tcp(&mut self, id: SocketId, bytes: &[u8]) -> Result<Option<usize>, Errno> {
        let observed = self.sockets[id].observed;
        if let Some(connection) = observed {
            self.observer.before_send(connection);
            if !self.observer.is_alive() {
                // A fault triggered by this send has stopped the machine.
                return Ok(None);
            }
        }
        self.make_progress(id);
        let peer = self.sockets.peer_of(id);
        let socket = &mut self.sockets[id];
        socket.check_error()?;
        let sent = match (&mut socket.state, peer) {
            (State::Queued(_) | State::Connecting(_), _) => None,
            _ if socket.is_write_shut => return Err(Errno(libc::EPIPE)),
            (State::Remote(remote), _) => remote.write(self.waker, bytes)?,
            (State::Local(_), _) if bytes.is_empty() => Some(0),
            (State::Local(_), Some(peer)) => {
                let length = self.sockets.room(id, peer).min(bytes.len());
                self.sockets.append(peer, &bytes[..length], Envelope::default())
            }
            // The peer has closed its socket, and responds with an RST.
            (State::Local(_), None) => {
                socket.fail(Errno(libc::EPIPE));
                Some(bytes.len())
            }
            _ => return Err(Errno(libc::EPIPE)),
        };
        if let (Some(length), Some(connection)) = (sent, observed) {
            self.observer.on_send(connection, &bytes[..length]);
        }
        Ok(sent)
    }

    /// Sends a UDP datagram. One for another machine is dropped, unless it is a DNS query.
    fn send_udp(&mut self, id: SocketId, bytes: &[u8], sending: &Sending) -> Result<usize, Errno> {
        let socket = &mut self.sockets[id];
        let to = sending.to.as_ref().or(socket.peer.as_ref()).and_then(Name::inet);
        let to = to.ok_or(Errno(libc::EDESTADDRREQ))?;
        if bytes.len() > if to.is_ipv4() { MAX_UDP_BYTES.0 } else { MAX_UDP_BYTES.1 } {
            return Err(Errno(libc::EMSGSIZE));
        }
        if to.port() == 0 {
            return Err(Errno(libc::EINVAL));
        }
        socket.check_error()?;
        if socket.is_write_shut {
            return Err(Errno(libc::EPIPE));
        }
        let (from, to) = self.route(id, to)?;
        let header = self.sockets[id].ip_header(to.ip(), &sending.control);
        let envelope =
            Envelope { from: Some(Name::Inet(from)), header: Some(header), ..Envelope::default() };
        let is_here = self.is_own_ip(to.ip());
        if self.is_broadcast(to.ip()) {
            if !self.sockets[id].options.is_set(libc::SOL_SOCKET, libc::SO_BROADCAST) {
                return Err(Errno(libc::EACCES));
            }
            let all = self.sockets.receivers(Kind::Datagram, from, to).map(|(id, _)| id);
            for receiver in all.collect::<Vec<_>>() {
                self.sockets.offer_datagram(receiver, bytes, envelope.clone());
            }
        } else if is_here && let Some(receiver) = self.sockets.receiver(Kind::Datagram, from, to) {
            self.sockets.offer_datagram(receiver, bytes, envelope);
        } else if to.port() == DNS_PORT {
            self.answer_dns_query(id, bytes, to, IpHeader { to: from.ip(), ..header });
        } else if is_here && self.sockets[id].peer == Some(Name::Inet(to)) {
            // ICMP's "port unreachable", which only a connected socket reports.
            self.sockets[id].error = Some(Errno(libc::ECONNREFUSED));
            self.sockets[id].edge += 1;
        }
        Ok(bytes.len())
    }

    fn answer_dns_query(
        &mut self,
        id: SocketId,
        query: &[u8],
        server: SocketAddr,
        header: IpHeader,
    ) {
        let Some(response) = self.hosts.respond(query, self.observer.fails_lookups()) else {
            return;
        };
        if let Some(name) = self.hosts.unknown_name(query) {
            self.observer.on_unreachable(&name, None);
        }
        let from = Some(Name::Inet(server));
        self.sockets.offer_datagram(
            id,
            &response,
            Envelope { from, header: Some(header), ..Envelope::default() },
        );
    }

    /// Receives a datagram or up to `limit` bytes of a stream. Returns no bytes at the end; `None` if it would block.
    /// A stream keeps its bytes if `copy_out` fails. Unless it peeks, the caller must release the rights.
    pub fn try_receive(
        &mut self,
        id: SocketId,
        limit: usize,
        peeks: bool,
        copy_out: impl CopyOut,
    ) -> Result<Option<Received>, Errno> {
        self.make_progress(id);
        let blocked_peer = self.sockets.peer_of(id).filter(|peer| !self.sockets.is_writable(*peer));
        let socket = &mut self.sockets[id];
        let received = if socket.kind == Kind::Stream {
            let by_sender = socket.options.is_set(libc::SOL_SOCKET, libc::SO_PASSCRED);
            let received = socket.inbox.peek_stream(limit, by_sender);
            if let Some(Received { bytes, .. }) = &received {
                copy_out(bytes)?;
                if !peeks {
                    socket.inbox.consume(bytes.len());
                }
            }
            received
        } else {
            socket.check_error()?;
            let received = socket.inbox.read_datagram(limit, peeks);
            received.map(|datagram| Received { fault: copy_out(&datagram.bytes).err(), ..datagram })
        };
        let Some(received) = received else {
            // After a FIN, TCP reports the end of the stream, even if an RST has followed.
            if socket.error != Some(Errno(libc::EPIPE)) {
                socket.check_error()?;
            }
            return match socket.state {
                State::Idle | State::Listening { .. } if socket.needs_connection() => {
                    let is_unix_stream = socket.kind == Kind::Stream && !socket.is_tcp();
                    Err(Errno(if is_unix_stream { libc::EINVAL } else { libc::ENOTCONN }))
                }
                _ => Ok(socket.is_read_shut.then(Received::default)),
            };
        };
        if !peeks {
            if let Some(connection) = socket.observed {
                self.report_receipt(id, connection, &received.bytes);
            }
            if let Some(peer) = blocked_peer {
                self.sockets[peer].edge += 1;
            }
            *self.needs_retry = true;
        }
        Ok(Some(received))
    }

    /// `FIONREAD`: the size of the next datagram, or of all that a connection has received.
    pub fn readable(&mut self, id: SocketId) -> Result<usize, Errno> {
        self.make_progress(id);
        match &self.sockets[id] {
            socket if socket.is_listening() => Err(Errno(libc::EINVAL)),
            socket if socket.needs_connection() => Ok(socket.inbox.bytes()),
            socket => Ok(socket.inbox.next_length()),
        }
    }
}
