//! TCP between machines, over the network of the `Env`.

use std::{
    collections::BTreeSet,
    mem::MaybeUninit,
    net::{Ipv4Addr, SocketAddr},
    pin::Pin,
    task::{Context, Poll, Waker},
};

use retrial_env::{Address, Stream};
use retrial_sim::Endpoint;
use tokio::io::{AsyncRead as _, AsyncWrite as _, ReadBuf};

use super::{Kind, Remote, Socket, SocketId, Stack, State, address::Name, inbox::Envelope};
use crate::errno::Errno;

/// How many bytes a socket reads ahead of the program.
const READ_AHEAD_BYTES: usize = 64 << 10;

/// Replaces [`READ_AHEAD_BYTES`] if the observer looks ahead: the largest buffer that `net.ipv4.tcp_rmem` allows.
const LOOK_AHEAD_BYTES: usize = 6 << 20;

/// A read of this size is a piece of a message, and not just its header.
const PIECE_BYTES: usize = 1 << 10;

/// The most bytes per read from the stream.
const READ_BYTES: usize = 16 << 10;

impl Remote {
    fn new(endpoint: Option<Endpoint>, stream: Stream) -> Remote {
        Remote { stream, endpoint, is_full: false, has_ended: false }
    }

    /// Returns the number of bytes that the stream took; `None` if it is full.
    pub fn write(&mut self, waker: &Waker, bytes: &[u8]) -> Result<Option<usize>, Errno> {
        let context = &mut Context::from_waker(waker);
        let written = match Pin::new(&mut self.stream).poll_write(context, bytes) {
            Poll::Ready(written) => Some(written?),
            Poll::Pending => None,
        };
        self.is_full = written != Some(bytes.len());
        Ok(written)
    }

    /// Sends a FIN.
    pub fn shut_down(&mut self, waker: &Waker) {
        // An error surfaces on the next read or write.
        let _ = Pin::new(&mut self.stream).poll_shutdown(&mut Context::from_waker(waker));
    }
}

impl Socket {
    /// Passes its options for detecting a dead peer on to the network.
    pub fn apply_timeouts(&self) {
        if let State::Remote(Remote { endpoint: Some(endpoint), .. }) = &self.state {
            endpoint.set_timeouts(self.tcp_timeouts());
        }
    }

    /// Reads what has arrived from another machine, and notices room for writing.
    fn exchange(&mut self, waker: &Waker) -> Result<(), Errno> {
        let State::Remote(remote) = &mut self.state else { return Ok(()) };
        let context = &mut Context::from_waker(waker);
        let mut buffer = [MaybeUninit::uninit(); READ_BYTES];
        let limit = if self.looks_ahead { LOOK_AHEAD_BYTES } else { READ_AHEAD_BYTES };
        while !remote.has_ended && self.inbox.bytes() < limit {
            let mut read = ReadBuf::uninit(&mut buffer);
            let Poll::Ready(result) = Pin::new(&mut remote.stream).poll_read(context, &mut read)
            else {
                break;
            };
            result?;
            remote.has_ended = read.filled().is_empty();
            self.is_read_shut |= remote.has_ended;
            self.inbox.append(read.filled(), Envelope::default());
            self.edge += 1;
        }
        // An empty write sends nothing, and waits for room. An error is left for the next real write, because there may
        // be more to read before it.
        if remote.is_full && remote.write(waker, &[]) != Ok(None) {
            remote.is_full = false;
            self.edge += 1;
        }
        Ok(())
    }
}

impl Stack<'_> {
    /// Tells the observer of a read, so that it gets each byte once.
    pub(super) fn report_receipt(&mut self, id: SocketId, connection: u64, read: &[u8]) {
        let socket = &mut self.sockets[id];
        let known = socket.reported.min(read.len());
        socket.reported -= known;
        let mut bytes = read[known..].to_vec();
        if socket.looks_ahead && read.len() >= PIECE_BYTES && socket.inbox.bytes() > socket.reported
        {
            let unread = socket.inbox.peek_stream(usize::MAX, false).unwrap_or_default().bytes;
            bytes.extend(&unread[std::mem::replace(&mut socket.reported, unread.len())..]);
        }
        if !bytes.is_empty() || read.is_empty() {
            self.observer.on_receive(connection, &bytes);
        }
    }

    /// Does what a real kernel does in the background for this socket: accepts connections, completes a connect, or
    /// receives data. Registers the kernel's waker for more.
    pub fn make_progress(&mut self, id: SocketId) {
        let socket = &mut self.sockets[id];
        match &mut socket.state {
            State::Listening { .. } => {
                if let Some(local) = socket.local_address() {
                    self.accept_from_network(local.port());
                }
                return;
            }
            &mut State::Queued(to) => return self.connect_locally(id, to),
            State::Connecting(attempt) => {
                let Poll::Ready(result) =
                    attempt.as_mut().poll(&mut Context::from_waker(self.waker))
                else {
                    return;
                };
                socket.edge += 1;
                match result {
                    Ok(mut stream) => {
                        let endpoint = Endpoint::of(&mut stream);
                        if let Some(connection) = socket.observed {
                            stream = self.observer.interpose(connection, stream);
                        }
                        socket.looks_ahead =
                            socket.observed.is_some_and(|it| self.observer.looks_ahead(it));
                        socket.state = State::Remote(Remote::new(endpoint, stream));
                        socket.apply_timeouts();
                    }
                    Err(error) => socket.fail(error.into()),
                }
            }
            _ => {}
        }
        if let Err(error) = socket.exchange(self.waker) {
            socket.fail(error);
        }
    }

    /// Opens a port to other machines. Sockets with `SO_REUSEPORT` share it.
    pub(super) fn listen_on_network(&mut self, port: u16) -> Result<(), Errno> {
        if self.sockets.listeners.contains_key(&port) {
            return Ok(());
        }
        let mut listening = self.network.listen(Address::new("0.0.0.0", port));
        match listening.as_mut().poll(&mut Context::from_waker(self.waker)) {
            Poll::Ready(listener) => drop(self.sockets.listeners.insert(port, listener?)),
            Poll::Pending => return Err(Errno(libc::EADDRNOTAVAIL)),
        }
        Ok(())
    }

    /// Closes the ports on which no socket listens for other machines any more.
    pub(super) fn close_unused_ports(&mut self) {
        let own = self.own_ip().into();
        let listening = self.sockets.table.values().filter(|socket| socket.is_listening());
        let used: BTreeSet<u16> = listening
            .filter_map(|socket| {
                let port = socket.local_address()?.port();
                socket.is_at(SocketAddr::new(own, port)).then_some(port)
            })
            .collect();
        self.sockets.listeners.retain(|port, _| used.contains(port));
    }

    /// Moves the connections that have arrived at a port to the queues of its listeners. The network has completed
    /// their handshakes, so the backlog does not apply.
    fn accept_from_network(&mut self, port: u16) {
        while let Some(listener) = self.sockets.listeners.get_mut(&port) {
            let polled = listener.accept().as_mut().poll(&mut Context::from_waker(self.waker));
            let Poll::Ready(accepted) = polled else { return };
            // An error affects only that connection.
            let Ok((mut stream, origin)) = accepted else { continue };
            let ip = self.hosts.address_of(&origin.host).unwrap_or(Ipv4Addr::LOCALHOST);
            let from = SocketAddr::new(ip.into(), origin.port);
            let to = SocketAddr::new(self.own_ip().into(), port);
            if let Some(listener) = self.sockets.receiver(Kind::Stream, from, to) {
                let state = State::Remote(Remote::new(Endpoint::of(&mut stream), stream));
                let mut socket =
                    self.sockets[listener].offspring(state, Some(Name::Inet(to)), Name::Inet(from));
                socket.origin = Some(origin);
                socket.apply_timeouts();
                // At the limit on sockets, the connection is closed.
                let _ = self.sockets.enqueue(listener, socket);
                *self.needs_retry = true;
            }
        }
    }
}
