//! One connection to one broker: bytes in and out, frames, and the requests in flight.

use std::{
    io,
    pin::{Pin, pin},
    sync::atomic::{AtomicBool, Ordering},
    task::{Context, Wake},
};

use bytes::Buf;
use retrial_env::Stream;
use retrial_protocol::frame::FrameReader;
use tokio::io::AsyncWrite;

use super::versions::BrokerVersions;
use crate::prelude::*;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FailureCause {
    /// The connection closed before the response arrived.
    Disconnected,
    /// The broker did not respond within the request's timeout, so the client closed the connection.
    TimedOut,
    /// The client and the broker have no version of the request in common.
    UnsupportedVersion,
}

/// The failure of a request that got no response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Failure {
    pub(crate) cause: FailureCause,
    /// True if the whole request was written to the socket. If not, no broker can have processed it.
    pub(crate) was_sent: bool,
}

pub(super) struct InFlight<C> {
    pub(super) correlation: i32,
    pub(super) version: i16,
    pub(super) response_header_version: i16,
    /// `None` for the connection's own ApiVersions request.
    pub(super) context: Option<C>,
    pub(super) deadline: Instant,
    /// Stream position after the request's frame.
    pub(super) end: u64,
}

/// An established connection.
pub(super) struct Wire {
    stream: Stream,
    inbound: FrameReader,
    outbound: VecDeque<Bytes>,
    /// Total bytes queued, and total bytes written to the stream.
    queued: u64,
    written: u64,
    /// `None` until the ApiVersions response has arrived.
    pub(super) versions: Option<BrokerVersions>,
}

impl Wire {
    pub(super) fn new(stream: Stream) -> Self {
        Wire {
            stream,
            inbound: FrameReader::new(FrameReader::LARGEST_RESPONSE),
            outbound: VecDeque::new(),
            queued: 0,
            written: 0,
            versions: None,
        }
    }

    /// Queues a frame and returns the stream position after it.
    pub(super) fn queue(&mut self, frame: Bytes) -> u64 {
        self.queued += frame.len() as u64;
        self.outbound.push_back(frame);
        self.queued
    }

    /// Writes as much as the stream accepts.
    pub(super) fn flush(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        while let Some(chunk) = self.outbound.front_mut() {
            match Pin::new(&mut self.stream).poll_write(cx, chunk) {
                Poll::Pending => return Ok(()),
                Poll::Ready(Ok(0)) => return Err(io::ErrorKind::WriteZero.into()),
                Poll::Ready(Ok(count)) => {
                    self.written += count as u64;
                    chunk.advance(count);
                    if chunk.is_empty() {
                        self.outbound.pop_front();
                    }
                }
                Poll::Ready(Err(error)) => return Err(error),
            }
        }
        // Real sockets need no flush; a buffering stream would.
        match Pin::new(&mut self.stream).poll_flush(cx) {
            Poll::Ready(Err(error)) => Err(error),
            _ => Ok(()),
        }
    }

    pub(super) fn has_written(&self, end: u64) -> bool {
        self.written >= end
    }

    /// Returns the next whole frame, without its length; `Pending` until there is one.
    pub(super) fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Bytes>> {
        let next = pin!(self.inbound.next(&mut self.stream)).poll(cx);
        next.map(|read| match read {
            Ok(Some(frame)) => Ok(frame),
            Ok(None) => Err(io::ErrorKind::UnexpectedEof.into()),
            Err(error) => Err(io::Error::new(io::ErrorKind::InvalidData, error)),
        })
    }
}

/// A per-connection readiness flag, set by the connection's waker. Every packet wakes the client's one task, and the
/// flags save it from polling all the idle connections.
pub(super) struct ReadyFlag {
    is_set: AtomicBool,
    task: Lock<Waker>,
}

impl ReadyFlag {
    fn new() -> Arc<Self> {
        Arc::new(ReadyFlag {
            is_set: AtomicBool::new(true),
            task: Lock::new(Waker::noop().clone()),
        })
    }

    fn set_task(&self, task: &Waker) {
        self.task.lock().clone_from(task);
    }

    fn take(&self) -> bool {
        self.is_set.swap(false, Ordering::AcqRel)
    }
}

impl Wake for ReadyFlag {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_set.store(true, Ordering::Release);
        let task = self.task.lock().clone();
        task.wake();
    }
}

pub(super) enum ConnectionState {
    Idle,
    Connecting { attempt: BoxFuture<'static, io::Result<Stream>>, deadline: Instant },
    Connected(Wire),
}

/// A node's address and its connection, if it has one.
pub(super) struct Channel<C> {
    pub(super) address: Address,
    pub(super) state: ConnectionState,
    /// Failed connection attempts and lost connections since the connection was last ready.
    pub(super) failures: u32,
    /// No new attempt before this instant.
    pub(super) retry_at: Instant,
    pub(super) in_flight: VecDeque<InFlight<C>>,
    ready_flag: Arc<ReadyFlag>,
    /// Sets `ready_flag` and wakes the polling task.
    waker: Waker,
}

impl<C> Channel<C> {
    /// Returns an idle channel. `task` is the task that polls it.
    pub(super) fn new(address: Address, task: &Waker) -> Self {
        let ready_flag = ReadyFlag::new();
        ready_flag.set_task(task);
        Channel {
            waker: Waker::from(Arc::clone(&ready_flag)),
            ready_flag,
            address,
            state: ConnectionState::Idle,
            failures: 0,
            retry_at: Instant::default(),
            in_flight: VecDeque::new(),
        }
    }

    pub(super) fn set_task(&self, task: &Waker) {
        self.ready_flag.set_task(task);
    }

    /// Returns a waker that wakes the polling task for this channel.
    pub(super) fn waker(&self) -> Waker {
        self.waker.clone()
    }

    /// True if the channel may have made progress since the last call.
    pub(super) fn take_ready(&self) -> bool {
        self.ready_flag.take()
    }

    pub(super) fn is_ready(&self) -> bool {
        matches!(&self.state, ConnectionState::Connected(wire) if wire.versions.is_some())
    }

    /// Returns the instant at which the first request or the connection attempt times out.
    pub(super) fn deadline(&self) -> Instant {
        match &self.state {
            ConnectionState::Idle => Instant::FAR_FUTURE,
            ConnectionState::Connecting { deadline, .. } => *deadline,
            ConnectionState::Connected(_) => {
                // Timeouts differ by request (JoinGroup waits for a whole rebalance), so the oldest
                // request is not always the first to expire.
                let deadlines = self.in_flight.iter().map(|request| request.deadline);
                deadlines.min().unwrap_or(Instant::FAR_FUTURE)
            }
        }
    }
}
