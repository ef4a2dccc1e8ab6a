//! A TCP socket, backed by an `env` stream.

use std::{
    collections::VecDeque,
    mem::MaybeUninit,
    net::SocketAddr,
    pin::Pin,
    task::{Context, Poll},
};

use retrial_env::{Address, BoxFuture, Listener, Stream};
use tokio::io::{AsyncRead as _, AsyncWrite as _, ReadBuf};

use crate::{errno::Errno, polling::Readiness};

const IN: u32 = libc::EPOLLIN as u32;
const OUT: u32 = libc::EPOLLOUT as u32;
const ERROR: u32 = libc::EPOLLERR as u32;
const HANG_UP: u32 = libc::EPOLLHUP as u32;
const READ_HANG_UP: u32 = libc::EPOLLRDHUP as u32;

/// The size of the receive buffer, in bytes.
const BUFFERED: usize = 64 << 10;

/// The most bytes per read from the stream.
const READ: usize = 16 << 10;

pub(crate) type Connecting = BoxFuture<'static, std::io::Result<Stream>>;

enum SocketState {
    /// Neither connected nor listening.
    New,
    Listening(Box<dyn Listener>, VecDeque<(Stream, Address)>),
    Connecting(Connecting),
    Connected(Stream),
    /// The connection attempt failed, or the connection broke.
    Broken,
}

pub(crate) struct Tcp {
    state: SocketState,
    /// The id by which the observer knows the connection; `None` if it is not observed.
    pub number: Option<u64>,
    pub local: Option<SocketAddr>,
    pub peer: Option<SocketAddr>,
    /// True for `AF_INET6`.
    pub is_ipv6: bool,
    /// `SO_RCVTIMEO`, in nanoseconds; `None` waits indefinitely.
    pub timeout: Option<u64>,
    incoming: VecDeque<u8>,
    outgoing: VecDeque<u8>,
    /// True once the peer has shut down its side.
    is_peer_closed: bool,
    /// True after shutdown(2) for writing.
    is_shut_down: bool,
    error: Option<Errno>,
    edge: u64,
}

impl Tcp {
    pub fn new(is_ipv6: bool) -> Self {
        Tcp {
            state: SocketState::New,
            number: None,
            local: None,
            peer: None,
            is_ipv6,
            timeout: None,
            incoming: VecDeque::new(),
            outgoing: VecDeque::new(),
            is_peer_closed: false,
            is_shut_down: false,
            error: None,
            edge: 0,
        }
    }

    /// Creates the socket for an accepted connection.
    pub fn accepted(stream: Stream, is_ipv6: bool) -> Self {
        Tcp { state: SocketState::Connected(stream), ..Tcp::new(is_ipv6) }
    }

    pub fn listen(&mut self, listener: Box<dyn Listener>) {
        self.state = SocketState::Listening(listener, VecDeque::new());
    }

    pub fn connect(&mut self, attempt: Connecting) {
        self.state = SocketState::Connecting(attempt);
    }

    pub fn is_new(&self) -> bool {
        matches!(self.state, SocketState::New)
    }

    pub fn is_listening(&self) -> bool {
        matches!(self.state, SocketState::Listening(..))
    }

    /// Returns whether the socket is connected; `None` while the attempt is in progress.
    pub fn is_connected(&mut self, context: &mut Context<'_>) -> Option<bool> {
        self.make_progress(context);
        match self.state {
            SocketState::Connecting(_) => None,
            SocketState::Connected(_) => Some(true),
            _ => Some(false),
        }
    }

    /// Returns and clears the pending error (`SO_ERROR`).
    pub fn take_error(&mut self) -> Option<Errno> {
        self.error.take()
    }

    pub fn accept(
        &mut self,
        context: &mut Context<'_>,
    ) -> Result<Option<(Stream, Address)>, Errno> {
        self.make_progress(context);
        match &mut self.state {
            SocketState::Listening(_, waiting) => Ok(waiting.pop_front()),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    /// Makes progress without blocking: accepts connections, completes a connect, or transfers buffered bytes.
    fn make_progress(&mut self, context: &mut Context<'_>) {
        match &mut self.state {
            SocketState::New | SocketState::Broken => {}
            SocketState::Listening(listener, waiting) => {
                while let Poll::Ready(accepted) = listener.accept().as_mut().poll(context) {
                    // An error affects only that connection.
                    waiting.extend(accepted.ok());
                    self.edge += 1;
                }
            }
            SocketState::Connecting(attempt) => {
                let Poll::Ready(result) = attempt.as_mut().poll(context) else { return };
                self.edge += 1;
                match result {
                    Ok(stream) => self.state = SocketState::Connected(stream),
                    Err(error) => self.fail(error.into()),
                }
            }
            SocketState::Connected(stream) => {
                if let Err(error) = move_bytes(
                    stream,
                    &mut self.incoming,
                    &mut self.outgoing,
                    &mut self.is_peer_closed,
                    &mut self.edge,
                    context,
                ) {
                    self.fail(error.into());
                }
            }
        }
    }

    fn fail(&mut self, error: Errno) {
        self.error = Some(error);
        self.state = SocketState::Broken;
        self.edge += 1;
    }

    /// Reads up to `limit` bytes. Returns no bytes at end of stream, and `None` if the read would block.
    pub fn receive(
        &mut self,
        context: &mut Context<'_>,
        limit: usize,
        peeks: bool,
    ) -> Result<Option<Vec<u8>>, Errno> {
        self.make_progress(context);
        let length = limit.min(self.incoming.len());
        if length > 0 {
            return Ok(Some(if peeks {
                self.incoming.range(..length).copied().collect()
            } else {
                self.incoming.drain(..length).collect()
            }));
        }
        if let Some(error) = self.take_error() {
            return Err(error);
        }
        match self.state {
            _ if self.is_peer_closed => Ok(Some(Vec::new())),
            SocketState::Connected(_) => Ok(None),
            SocketState::Broken => Ok(Some(Vec::new())),
            _ => Err(Errno(libc::ENOTCONN)),
        }
    }

    pub fn readable(&mut self, context: &mut Context<'_>) -> usize {
        self.make_progress(context);
        self.incoming.len()
    }

    /// Returns the number of bytes sent; `None` if the write would block.
    pub fn send(
        &mut self,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Result<Option<usize>, Errno> {
        self.make_progress(context);
        if let Some(error) = self.take_error() {
            return Err(error);
        }
        match self.state {
            _ if self.is_shut_down => return Err(Errno(libc::EPIPE)),
            SocketState::Connected(_) => {}
            SocketState::Broken => return Err(Errno(libc::EPIPE)),
            _ => return Err(Errno(libc::ENOTCONN)),
        }
        if !self.outgoing.is_empty() {
            return Ok(None);
        }
        self.outgoing.extend(bytes);
        self.make_progress(context);
        Ok(Some(bytes.len()))
    }

    /// Shuts down the sending side.
    pub fn shut_down(&mut self, context: &mut Context<'_>) {
        self.make_progress(context);
        if let SocketState::Connected(stream) = &mut self.state {
            // An error surfaces on the next read or write.
            let _ = Pin::new(stream).poll_shutdown(context);
        }
        self.is_shut_down = true;
    }

    pub fn readiness(&mut self, context: &mut Context<'_>) -> Readiness {
        self.make_progress(context);
        let mut events = match &self.state {
            SocketState::New => OUT | HANG_UP,
            SocketState::Listening(_, waiting) if waiting.is_empty() => 0,
            SocketState::Listening(..) => IN,
            SocketState::Connecting(_) => 0,
            SocketState::Connected(_) if self.outgoing.is_empty() => OUT,
            SocketState::Connected(_) => 0,
            SocketState::Broken => IN | OUT | HANG_UP,
        };
        if self.error.is_some() {
            events |= ERROR;
        }
        if !self.incoming.is_empty() {
            events |= IN;
        }
        if self.is_peer_closed {
            events |= IN | READ_HANG_UP;
            events |= if self.is_shut_down { HANG_UP } else { 0 };
        }
        Readiness { events, edge: self.edge }
    }
}

/// Transfers bytes in both directions until the stream would block.
fn move_bytes(
    stream: &mut Stream,
    incoming: &mut VecDeque<u8>,
    outgoing: &mut VecDeque<u8>,
    has_ended: &mut bool,
    edge: &mut u64,
    context: &mut Context<'_>,
) -> std::io::Result<()> {
    while !outgoing.is_empty() {
        let Poll::Ready(written) =
            Pin::new(&mut *stream).poll_write(context, outgoing.as_slices().0)
        else {
            break;
        };
        outgoing.drain(..written?);
        *edge += 1;
    }
    let mut buffer = [MaybeUninit::uninit(); READ];
    while !*has_ended && incoming.len() < BUFFERED {
        let mut read = ReadBuf::uninit(&mut buffer);
        let Poll::Ready(result) = Pin::new(&mut *stream).poll_read(context, &mut read) else {
            break;
        };
        result?;
        *has_ended = read.filled().is_empty();
        incoming.extend(read.filled());
        *edge += 1;
    }
    Ok(())
}
