//! Sockets (socket(7)). None of them is a socket of the host.
//!
//! Traffic within the machine never leaves this module: a sender appends to the receiver's [`Inbox`], so it arrives at
//! once and network faults do not touch it. Only TCP connections to other machines use the network of the `Env`.
//!
//! | module | contents |
//! |---|---|
//! | `address` | `struct sockaddr` |
//! | `connections` | creating, naming, connecting and shutting down a socket |
//! | `unix`, `inet` | binding and routing in each family |
//! | `remote` | TCP connections and listeners on the simulated network |
//! | `messages`, `control` | the flags of recv(2); ancillary data |
//! | `delivery`, `inbox` | moving data to a socket; its receive queue |
//! | `options` | getsockopt(2) and setsockopt(2) |
//! | `interfaces` | the list of network interfaces, by netlink and by ioctl(2) |

mod address;
mod connections;
mod control;
mod delivery;
mod inbox;
mod inet;
mod interfaces;
mod messages;
mod options;
mod remote;
mod unix;

pub(crate) use self::{
    address::{Family, Name, read_address, write_address},
    connections::{TYPE_FLAGS, family_and_kind},
    delivery::Sending,
    inbox::Right,
    messages::{Delivered, Progress, Transfer},
    unix::Recipient,
};

use std::{
    collections::{BTreeMap, VecDeque},
    fs::File,
    net::SocketAddr,
    task::Waker,
};

use retrial_env::{Address, BoxFuture, Listener, Network, Stream};
use retrial_sim::Endpoint;

use self::inbox::Inbox;
use crate::{
    Hosts, Observer,
    abi::socket::Ucred,
    errno::Errno,
    polling::{ERROR, HANG_UP, IN, OUT, READ_HANG_UP, Readiness, URGENT},
};

/// The limit on sockets, including connections that wait to be accepted.
const MAX_SOCKETS: usize = 20_000;

/// Identifies a socket. An id is never reused, so a stale one means that the socket has been closed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct SocketId(u64);

/// All sockets of a machine.
#[derive(Default)]
pub(crate) struct Sockets {
    table: BTreeMap<SocketId, Socket>,
    /// The ports that are open to other machines.
    listeners: BTreeMap<u16, Box<dyn Listener>>,
    /// The last socket id, connection number, ephemeral port and autobind name that were allocated.
    last_id: u64,
    last_connection: u64,
    last_port: u16,
    last_name: u32,
    /// The number of descriptors that have been sent and not yet received.
    rights_in_flight: usize,
}

/// A machine's network stack: its sockets, with what they need in order to reach other machines and to wake threads.
pub(crate) struct Stack<'a> {
    pub sockets: &'a mut Sockets,
    /// The name of this machine.
    pub host: &'a str,
    pub hosts: &'a Hosts,
    pub network: &'a dyn Network,
    pub observer: &'a dyn Observer,
    pub waker: &'a Waker,
    /// Set when a blocked call may be able to complete.
    pub needs_retry: &'a mut bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Stream,
    Datagram,
    Seqpacket,
    /// Only for netlink, where it means the same as `Datagram`.
    Raw,
}

enum State {
    /// Neither connected nor listening. A UDP socket stays so, even with a peer.
    Idle,
    /// The queue holds the connections that have not been accepted yet.
    Listening { backlog: usize, queue: VecDeque<SocketId> },
    /// TCP: waiting for room in the backlog of this machine's listener at this address.
    Queued(SocketAddr),
    /// TCP: waiting for another machine's response.
    Connecting(BoxFuture<'static, std::io::Result<Stream>>),
    /// Connected to a socket of this machine, which may have been closed since.
    Local(SocketId),
    /// Connected to another machine.
    Remote(Remote),
    /// TCP: the connection was refused or reset.
    Broken,
}

/// A connection to another machine. The stream is its send buffer, so what was written is sent even after a close.
struct Remote {
    stream: Stream,
    endpoint: Option<Endpoint>,
    /// True from a short write until the stream has room again.
    is_full: bool,
    /// True once the peer's FIN has arrived.
    has_ended: bool,
}

/// The options that a program has set, by level and name.
#[derive(Clone, Default)]
struct Options(BTreeMap<(i32, i32), Vec<u8>>);

/// The file that a socket is bound to.
pub(crate) struct SocketFile {
    /// The host's device and inode number.
    identity: (u64, u64),
    /// Keeps the host from reusing the inode after the file is unlinked.
    _handle: File,
}

pub(crate) struct Socket {
    family: Family,
    kind: Kind,
    state: State,
    local: Option<Name>,
    peer: Option<Name>,
    /// True if the program chose the IP address in `local`. Otherwise it lasts only as long as the connection.
    is_ip_bound: bool,
    /// True if a listener created this socket.
    is_accepted: bool,
    /// The file that a Unix socket is bound to.
    file: Option<SocketFile>,
    inbox: Inbox,
    /// TCP's out-of-band byte.
    urgent: Option<u8>,
    /// True once nothing more will arrive, and once nothing more may be sent.
    is_read_shut: bool,
    is_write_shut: bool,
    /// True until connect(2) has reported the result of its attempt.
    is_connecting: bool,
    /// `SO_ERROR`.
    error: Option<Errno>,
    options: Options,
    /// See [`Observer::looks_ahead`].
    looks_ahead: bool,
    /// The unread bytes that the observer has been given.
    reported: usize,
    /// `SO_PEERCRED`. For a listener, those of the process that called listen(2).
    peer_credentials: Option<Ucred>,
    /// The machine that a connection came from, for the observer to hear of when it is accepted.
    origin: Option<Address>,
    /// The number by which the observer knows the connection; `None` if it is not observed.
    observed: Option<u64>,
    /// See [`Readiness::edge`].
    edge: u64,
}

impl Socket {
    pub fn new(family: Family, kind: Kind) -> Socket {
        Socket {
            family,
            kind,
            state: State::Idle,
            local: None,
            peer: None,
            is_ip_bound: false,
            is_accepted: false,
            file: None,
            inbox: Inbox::default(),
            urgent: None,
            is_read_shut: false,
            is_write_shut: false,
            is_connecting: false,
            error: None,
            options: Options::default(),
            looks_ahead: false,
            reported: 0,
            peer_credentials: None,
            origin: None,
            observed: None,
            edge: 0,
        }
    }

    /// Creates this listener's end of a new connection.
    fn offspring(&self, state: State, local: Option<Name>, peer: Name) -> Socket {
        let options = self.options.clone();
        Socket {
            state,
            local,
            peer: Some(peer),
            options,
            is_accepted: true,
            ..Socket::new(self.family, self.kind)
        }
    }

    pub fn family(&self) -> Family {
        self.family
    }

    pub fn is_stream(&self) -> bool {
        self.kind == Kind::Stream
    }

    fn is_inet(&self) -> bool {
        matches!(self.family, Family::Ipv4 | Family::Ipv6)
    }

    pub fn is_tcp(&self) -> bool {
        self.is_inet() && self.kind == Kind::Stream
    }

    fn needs_connection(&self) -> bool {
        matches!(self.kind, Kind::Stream | Kind::Seqpacket)
    }

    fn is_listening(&self) -> bool {
        matches!(self.state, State::Listening { .. })
    }

    fn is_connected(&self) -> bool {
        matches!(self.state, State::Local(_) | State::Remote(_))
    }

    /// True if this is a listener with room for another connection. As on Linux, it takes one more than its backlog.
    fn has_room(&self) -> bool {
        matches!(&self.state, State::Listening { backlog, queue } if queue.len() <= *backlog)
    }

    /// Returns and clears the pending error.
    fn check_error(&mut self) -> Result<(), Errno> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// Ends a TCP connection, or the attempt to make one, with an error.
    fn fail(&mut self, error: Errno) {
        self.state = State::Broken;
        self.error = Some(error);
        self.is_read_shut = true;
        self.is_write_shut = true;
        self.edge += 1;
    }
}

impl Sockets {
    pub fn add(&mut self, socket: Socket) -> Result<SocketId, Errno> {
        if self.table.len() >= MAX_SOCKETS {
            return Err(Errno(libc::ENFILE));
        }
        self.last_id += 1;
        self.table.insert(SocketId(self.last_id), socket);
        Ok(SocketId(self.last_id))
    }

    /// Allocates a number by which the observer knows a connection.
    fn next_connection(&mut self) -> u64 {
        self.last_connection += 1;
        self.last_connection
    }

    /// Adds a connection to a listener's queue.
    fn enqueue(&mut self, listener: SocketId, socket: Socket) -> Result<SocketId, Errno> {
        let id = self.add(socket)?;
        let listener = &mut self[listener];
        if let State::Listening { queue, .. } = &mut listener.state {
            queue.push_back(id);
        }
        listener.edge += 1;
        Ok(id)
    }

    /// Returns the socket of this machine that this one is connected to; `None` if there is none, or it was closed.
    fn peer_of(&self, id: SocketId) -> Option<SocketId> {
        let State::Local(peer) = self[id].state else { return None };
        self.table.contains_key(&peer).then_some(peer)
    }
}

impl std::ops::Index<SocketId> for Sockets {
    type Output = Socket;

    fn index(&self, id: SocketId) -> &Socket {
        self.table.get(&id).expect("a socket lives as long as its descriptors")
    }
}

impl std::ops::IndexMut<SocketId> for Sockets {
    fn index_mut(&mut self, id: SocketId) -> &mut Socket {
        self.table.get_mut(&id).expect("a socket lives as long as its descriptors")
    }
}

impl Stack<'_> {
    /// Returns the readiness of a socket, and registers the kernel's waker for changes to it.
    pub fn readiness(&mut self, id: SocketId) -> Readiness {
        self.make_progress(id);
        let socket = &self.sockets[id];
        let is_closed = socket.is_read_shut && socket.is_write_shut;
        let mut events = match &socket.state {
            State::Listening { queue, .. } if queue.is_empty() => 0,
            State::Listening { .. } => IN,
            State::Idle if socket.needs_connection() => OUT | HANG_UP,
            State::Queued(_) | State::Connecting(_) => 0,
            _ if self.sockets.is_writable(id) => OUT,
            _ => 0,
        };
        for (applies, bits) in [
            (!socket.inbox.is_empty(), IN),
            (socket.urgent.is_some(), URGENT),
            (socket.is_read_shut, IN | READ_HANG_UP),
            (is_closed, HANG_UP),
            (socket.error.is_some(), ERROR),
        ] {
            events |= if applies { bits } else { 0 };
        }
        Readiness { events, edge: socket.edge }
    }

    /// Closes a socket whose last descriptor is gone. The caller must release the rights that were on their way to it.
    pub fn close(&mut self, id: SocketId) -> Vec<Right> {
        let peer = self.sockets.peer_of(id).filter(|_| self.sockets[id].needs_connection());
        let Some(mut socket) = self.sockets.table.remove(&id) else { return Vec::new() };
        if let Some(peer) = peer {
            let peer = &mut self.sockets[peer];
            let has_unread = !socket.inbox.is_empty();
            if socket.is_tcp() && (has_unread || socket.options.resets_on_close()) {
                // As on Linux, the error is `EPIPE` if a FIN came before the RST.
                peer.fail(Errno(if socket.is_write_shut { libc::EPIPE } else { libc::ECONNRESET }));
            } else if !socket.is_tcp() {
                peer.is_write_shut = true;
                peer.error = has_unread.then_some(Errno(libc::ECONNRESET));
            }
            peer.is_read_shut = true;
            peer.edge += 1;
        }
        if let Some(connection) = socket.observed {
            self.observer.on_disconnect(connection);
        }
        let mut rights = self.stop_listening(std::mem::replace(&mut socket.state, State::Idle));
        rights.extend(socket.inbox.into_rights());
        rights
    }

    /// Resets the connections that a socket in this state had not accepted, and closes its port. Returns their rights.
    fn stop_listening(&mut self, state: State) -> Vec<Right> {
        let mut rights = Vec::new();
        let State::Listening { queue, .. } = state else { return rights };
        for waiting in queue {
            let peer = self.sockets.peer_of(waiting);
            rights.extend(self.close(waiting));
            match peer.map(|peer| &mut self.sockets[peer]) {
                Some(peer) if peer.is_tcp() => peer.fail(Errno(libc::ECONNRESET)),
                Some(peer) => peer.error = Some(Errno(libc::ECONNRESET)),
                None => {}
            }
        }
        self.close_unused_ports();
        rights
    }
}
