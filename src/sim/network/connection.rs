//! One TCP connection: a byte queue per direction, and the segments in flight.
//!
//! Each direction keeps all of its bytes in one buffer: first the readable ones, then those in flight. A byte is
//! therefore copied once in and once out, and delivering a segment only moves the boundary. Segments in flight are
//! tracked in a separate queue, with one timer each. They arrive in order, so a direction's n-th timer always belongs
//! to its n-th segment.
//!
//! Invariants of a direction:
//! - `buffer.len()` = `readable` + the total size of the `Data` segments in `flight`;
//! - the first `stalled` segments of `flight` hit a blocked link and await retransmission; the timers of the others
//!   have not fired yet;
//! - once the receiver has closed, nothing is readable, and arriving data triggers an RST;
//! - data received before an RST can still be read; later data never can.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, IoSlice};
use std::sync::{Arc, OnceLock, Weak};
use std::task::{Context, Poll, Wake, Waker};

use retrial_env::{Address, Lock};
use tokio::io::ReadBuf;

use super::fabric::{Fabric, KernelWork};
use super::link::Link;
use super::messages::{Message, head_of};
use super::timeouts::{Expiry, Liveness, TcpTimeouts};
use crate::machine::Process;
use crate::trace::{Event, fingerprint};

/// Bytes that a direction buffers before the writer blocks: a 64 KiB send buffer plus a 64 KiB receive buffer.
pub(super) const CAPACITY: usize = 128 * 1024;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Payload {
    Syn,
    SynAck,
    Data(u32),
    Fin,
    Reset,
    /// The segment was lost when its sender lost power. Its timer may still fire.
    Lost,
}

impl Payload {
    fn bytes(self) -> usize {
        match self {
            Payload::Data(bytes) => bytes as usize,
            _ => 0,
        }
    }

    fn code(self) -> u64 {
        match self {
            Payload::Data(bytes) => u64::from(bytes),
            Payload::Syn => 1 << 32,
            Payload::SynAck => 2 << 32,
            Payload::Fin => 3 << 32,
            Payload::Reset => 4 << 32,
            Payload::Lost => 5 << 32,
        }
    }
}

struct Segment {
    payload: Payload,
    sent: u64,
    due: u64,
    /// The index of the recorded message that this segment completes, if messages are being recorded.
    message: Option<u32>,
}

/// How the receiving end treats packets.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Receiver {
    #[default]
    Open,
    /// The process closed the socket. The kernel waits for the peer's FIN, and responds to data with an RST.
    Closed,
    /// The kernel has no state for the connection, and responds to data or a FIN with an RST.
    Unknown,
    /// An RST has been sent or received; further segments are dropped.
    Silent,
}

#[derive(Default)]
struct Direction {
    buffer: VecDeque<u8>,
    readable: usize,
    in_flight: VecDeque<Segment>,
    last_due: u64,
    stalled: usize,
    /// When the first stalled segment should have arrived.
    stalled_since: u64,
    retransmission_scheduled: bool,
    /// When the last retransmission arrives.
    last_retransmission: u64,
    finished: bool,
    end_of_file: bool,
    receiver: Receiver,
    read_error: Option<ErrorKind>,
    write_error: Option<ErrorKind>,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl Direction {
    fn wake_reader(&mut self) {
        if let Some(waker) = self.reader.take() {
            waker.wake();
        }
    }

    fn wake_writer(&mut self) {
        if let Some(waker) = self.writer.take() {
            waker.wake();
        }
    }

    fn drop_readable(&mut self) {
        self.buffer.drain(..self.readable);
        self.readable = 0;
    }

    /// Asserts the invariants listed in the module documentation.
    fn check_invariants(&self) {
        let in_flight_bytes: usize =
            self.in_flight.iter().map(|segment| segment.payload.bytes()).sum();
        let held = self.buffer.len();
        let readable = self.readable;
        assert_eq!(
            held,
            readable + in_flight_bytes,
            "{readable} bytes are readable and {in_flight_bytes} sent"
        );
        let stalled = self.stalled;
        let sent = self.in_flight.len();
        assert!(stalled <= sent, "{stalled} segments stalled of {sent}");
        let is_closed = self.receiver == Receiver::Closed;
        assert!(!is_closed || readable == 0, "{readable} bytes readable at a closed end");
    }

    /// Drops the segments from index `first` onwards, with their data. Their timers become no-ops.
    fn lose_from(&mut self, first: usize) {
        let lost: usize =
            self.in_flight.range(first..).map(|segment| segment.payload.bytes()).sum();
        self.buffer.truncate(self.buffer.len() - lost);
        for segment in self.in_flight.range_mut(first..) {
            segment.payload = Payload::Lost;
        }
    }
}

type WriteObserver = Box<dyn Fn(&[u8]) + Send + Sync>;

pub(super) struct Connection {
    pub id: u64,
    /// The addresses of the connecting side and of the accepting side.
    pub addresses: [Address; 2],
    /// `links[side]` is the link from that side to the other.
    pub links: [Arc<Link>; 2],
    /// `observers[side]` is shown what that side writes.
    pub observers: [OnceLock<WriteObserver>; 2],
    fabric: Arc<Fabric>,
    /// For work deferred to the kernel task.
    this: Weak<Connection>,
    state: Lock<Ends>,
}

/// The two ends of a connection, and the bytes between them.
#[derive(Default)]
struct Ends {
    established: bool,
    /// True once a middlebox has dropped its state for the connection: every packet is blackholed.
    blackholed: bool,
    owners: [Option<Arc<Process>>; 2],
    /// `directions[side]` has the bytes that this side sends.
    directions: [Direction; 2],
    liveness: [Liveness; 2],
    /// The side of another connection to which the timeouts of each side apply.
    delegates: [Option<(Weak<Connection>, usize)>; 2],
}

/// The waker for the timeouts of one side. It may be hours away, so it does not keep the connection.
struct Timeout(Weak<Connection>, usize);

impl Wake for Timeout {
    fn wake(self: Arc<Self>) {
        if let Some(connection) = self.0.upgrade() {
            connection.defer(|connection| KernelWork::Timeouts(connection, self.1));
        }
    }
}

/// The waker for the timers of one direction.
pub(super) struct Arrival {
    connection: Arc<Connection>,
    direction: usize,
}

impl Wake for Arrival {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.connection.on_arrival(self.direction);
    }
}

/// The waker for a retransmission of stalled segments.
struct Retransmission {
    connection: Arc<Connection>,
    direction: usize,
}

impl Wake for Retransmission {
    fn wake(self: Arc<Self>) {
        self.connection.retransmit(self.direction);
    }
}

impl Connection {
    pub(crate) fn new(
        id: u64,
        addresses: [Address; 2],
        links: [Arc<Link>; 2],
        fabric: Arc<Fabric>,
        client: Arc<Process>,
    ) -> Arc<Self> {
        let state = Lock::new(Ends { owners: [Some(client), None], ..Ends::default() });
        Arc::new_cyclic(|this| Connection {
            id,
            addresses,
            links,
            observers: Default::default(),
            fabric,
            this: this.clone(),
            state,
        })
    }

    /// Returns the waker for the timers of packets from `side`.
    pub(crate) fn arrivals(self: &Arc<Self>, side: usize) -> Waker {
        Waker::from(Arc::new(Arrival { connection: self.clone(), direction: side }))
    }

    pub(crate) fn set_owner(&self, side: usize, owner: Arc<Process>) {
        self.state.lock().owners[side] = Some(owner);
    }

    pub(crate) fn is_owned_by(&self, side: usize, process: &Arc<Process>) -> bool {
        self.state.lock().owners[side].as_ref().is_some_and(|owner| Arc::ptr_eq(owner, process))
    }

    /// Sends a packet without data.
    pub(crate) fn send(&self, side: usize, payload: Payload, arrivals: &Waker) {
        self.transmit(&mut self.state.lock().directions[side], side, payload, arrivals);
    }

    /// Sends a segment over the link.
    fn transmit(&self, direction: &mut Direction, side: usize, payload: Payload, arrivals: &Waker) {
        let timers = &self.fabric.timers;
        let now = timers.now();
        let transmission = self.links[side].transmit(now, HEADER_BYTES + payload.bytes() as u64);
        let due = transmission.due.max(direction.last_due + 1).max(now + 1);
        direction.last_due = due;
        direction.in_flight.push_back(Segment {
            payload,
            sent: transmission.sent,
            due,
            message: None,
        });
        timers.wake_at(due, arrivals);
    }

    /// Handles a timer of `direction`: its next segment arrives. Runs under madsim's timer lock.
    fn on_arrival(&self, side: usize) {
        let state = &mut *self.state.lock();
        let direction = &mut state.directions[side];
        let due = direction.in_flight[direction.stalled].due;
        if direction.stalled > 0 || state.blackholed || self.links[side].is_blocked() {
            if direction.stalled == 0 {
                direction.stalled_since = due;
                if state.liveness[side].timeouts.is_some() {
                    self.defer(|connection| KernelWork::Timeouts(connection, side));
                }
            }
            direction.stalled += 1;
            self.fabric.trace.record(due, Event::Stalled, self.id, side as u64, 0);
        } else {
            self.deliver(state, side, due);
        }
        state.directions[side].check_invariants();
    }

    /// Delivers the first segment in flight from `side`.
    fn deliver(&self, state: &mut Ends, side: usize, time: u64) {
        let direction = &mut state.directions[side];
        let segment = direction.in_flight.pop_front().expect("a delivery has its segment");
        let payload = segment.payload;
        self.fabric.trace.record(time, Event::Delivered, self.id, side as u64, payload.code());
        if let (Some(message), Payload::Data(_)) = (segment.message, payload) {
            self.fabric.messages.on_arrival(message, time.max(direction.last_retransmission));
        }
        if payload != Payload::Lost {
            let now = time.max(direction.last_retransmission);
            state.liveness[1 - side].on_heard(now);
            // The sender hears the acknowledgement.
            if !self.links[1 - side].is_blocked() {
                state.liveness[side].on_heard(now);
            }
        }
        match payload {
            Payload::Syn => self.defer(KernelWork::Connect),
            Payload::SynAck => {
                state.established = true;
                direction.wake_reader();
            }
            Payload::Data(bytes) if direction.receiver == Receiver::Open => {
                direction.readable += bytes as usize;
                direction.wake_reader();
            }
            Payload::Data(bytes) => {
                let unread = direction.readable;
                direction.buffer.drain(unread..unread + bytes as usize);
                direction.wake_writer();
                if direction.receiver != Receiver::Silent {
                    self.respond_with_reset(direction, side);
                }
            }
            Payload::Fin => match direction.receiver {
                Receiver::Open => {
                    direction.end_of_file = true;
                    direction.wake_reader();
                }
                Receiver::Unknown => self.respond_with_reset(direction, side),
                Receiver::Closed | Receiver::Silent => {}
            },
            Payload::Reset => Self::apply_reset(state, side),
            Payload::Lost => {}
        }
    }

    /// Sends one RST back to `side`.
    fn respond_with_reset(&self, direction: &mut Direction, side: usize) {
        direction.receiver = Receiver::Silent;
        self.defer(|connection| KernelWork::Reset(connection, 1 - side));
    }

    /// Defers work to the kernel task, because a timer's waker must not send packets.
    fn defer(&self, work: impl FnOnce(Arc<Connection>) -> KernelWork) {
        if let Some(connection) = self.this.upgrade() {
            self.fabric.kernel.push(work(connection));
        }
    }

    /// Applies an RST at the receiver of `side`'s packets.
    fn apply_reset(state: &mut Ends, side: usize) {
        let refused = side == 1 && !state.established;
        let kind = if refused { ErrorKind::ConnectionRefused } else { ErrorKind::ConnectionReset };
        let inbound = &mut state.directions[side];
        inbound.read_error.get_or_insert(kind);
        inbound.receiver = Receiver::Silent;
        inbound.wake_reader();
        // As on Linux, a write fails with `EPIPE` if a FIN was received before the RST.
        let kind = if inbound.end_of_file { ErrorKind::BrokenPipe } else { kind };
        let outbound = &mut state.directions[1 - side];
        outbound.write_error.get_or_insert(kind);
        outbound.wake_writer();
    }

    /// Retransmits stalled segments, which arrive unless the link is blocked. Runs under madsim's timer lock.
    fn retransmit(&self, side: usize) {
        let state = &mut *self.state.lock();
        state.directions[side].retransmission_scheduled = false;
        if state.blackholed || self.links[side].is_blocked() {
            return;
        }
        let mut waiting = std::mem::take(&mut state.directions[side].stalled);
        if waiting > 0 && state.liveness[side].timeouts.is_some() {
            // Keep-alive resumes.
            self.defer(|connection| KernelWork::Timeouts(connection, side));
        }
        while waiting > 0 {
            let due = state.directions[side].in_flight[0].due;
            self.deliver(state, side, due);
            waiting -= 1;
        }
        state.directions[side].check_invariants();
    }

    /// Schedules TCP's next retransmission after the link from `side` was healed.
    pub(crate) fn schedule_retransmission(self: &Arc<Self>, side: usize) {
        let state = &mut *self.state.lock();
        let direction = &mut state.directions[side];
        if state.blackholed || direction.stalled == 0 || direction.retransmission_scheduled {
            return;
        }
        direction.retransmission_scheduled = true;
        let retry =
            self.links[side].next_retransmission(direction.stalled_since, self.fabric.timers.now());
        direction.last_retransmission = retry;
        let waker =
            Waker::from(Arc::new(Retransmission { connection: self.clone(), direction: side }));
        self.fabric.timers.wake_at(retry, &waker);
    }

    /// Delivers held packets at once after the link from `side` was released.
    pub(crate) fn release(&self, side: usize) {
        self.state.lock().directions[side].last_retransmission = self.fabric.timers.now();
        self.retransmit(side);
    }

    /// Waits for the handshake at the connecting side.
    pub(crate) fn poll_established(&self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let state = &mut *self.state.lock();
        let inbound = &mut state.directions[1];
        match inbound.read_error {
            Some(kind) => Poll::Ready(Err(io::Error::new(kind, "nobody listens there"))),
            None if state.established => Poll::Ready(Ok(())),
            None => {
                inbound.reader = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }

    pub(crate) fn poll_read(
        &self,
        side: usize,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let state = &mut *self.state.lock();
        let inbound = &mut state.directions[1 - side];
        if inbound.readable > 0 {
            let bytes = inbound.readable.min(into.remaining());
            let (front, back) = inbound.buffer.as_slices();
            let from_front = bytes.min(front.len());
            into.put_slice(&front[..from_front]);
            into.put_slice(&back[..bytes - from_front]);
            inbound.buffer.drain(..bytes);
            inbound.readable -= bytes;
            self.update_window(inbound, side);
            inbound.check_invariants();
            return Poll::Ready(Ok(()));
        }
        // Once a FIN has arrived, every read returns end of file, even if an RST follows.
        if inbound.end_of_file {
            return Poll::Ready(Ok(()));
        }
        if let Some(kind) = inbound.read_error {
            return Poll::Ready(Err(kind.into()));
        }
        match &mut inbound.reader {
            Some(waker) => waker.clone_from(context.waker()),
            none => *none = Some(context.waker().clone()),
        }
        Poll::Pending
    }

    /// Models a window update: once a quarter of the capacity is free, wakes a blocked writer after the latency of the
    /// reverse link.
    fn update_window(&self, inbound: &mut Direction, reader: usize) {
        if inbound.writer.is_some()
            && CAPACITY - inbound.buffer.len() >= CAPACITY / 4
            && let Some(writer) = inbound.writer.take()
        {
            let now = self.fabric.timers.now();
            let delay = self.links[reader].min_latency();
            self.fabric.timers.wake_at(now + delay, &writer);
        }
    }

    pub(crate) fn poll_write(
        &self,
        side: usize,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
        arrivals: &Waker,
    ) -> Poll<io::Result<usize>> {
        let state = &mut *self.state.lock();
        let outbound = &mut state.directions[side];
        if let Some(kind) = outbound.write_error {
            return Poll::Ready(Err(kind.into()));
        }
        if outbound.finished {
            return Poll::Ready(Err(ErrorKind::BrokenPipe.into()));
        }
        let mut available = CAPACITY - outbound.buffer.len();
        if available == 0 {
            match &mut outbound.writer {
                Some(waker) => waker.clone_from(context.waker()),
                none => *none = Some(context.waker().clone()),
            }
            return Poll::Pending;
        }
        let mut written = 0;
        let mut content = 0;
        for part in parts {
            let taken = &part[..available.min(part.len())];
            outbound.buffer.extend(taken);
            content = fingerprint(taken) ^ u64::rotate_left(content, 1);
            written += taken.len();
            available -= taken.len();
        }
        if written > 0 {
            let now = self.fabric.timers.now();
            let end = (self.id << 1) | side as u64;
            self.fabric.trace.record(now, Event::Sent, end, written as u64, content);
            match self.links[side].split(written) {
                None => self.transmit(outbound, side, Payload::Data(written as u32), arrivals),
                Some(first) => {
                    self.transmit(outbound, side, Payload::Data(first as u32), arrivals);
                    self.transmit(
                        outbound,
                        side,
                        Payload::Data((written - first) as u32),
                        arrivals,
                    );
                }
            }
            let message = self.fabric.messages.add(|| self.message(side, now, written, parts));
            outbound.in_flight.back_mut().expect("a segment was just sent").message = message;
            outbound.check_invariants();
        }
        Poll::Ready(Ok(written))
    }

    fn message(&self, side: usize, sent: u64, bytes: usize, parts: &[IoSlice<'_>]) -> Message {
        Message {
            connection: self.id,
            from: self.addresses[side].host.as_str().into(),
            to: self.addresses[1 - side].host.as_str().into(),
            from_client: side == 0,
            sent,
            arrived: None,
            bytes: bytes as u32,
            head: head_of(parts.iter().map(|part| &**part)),
        }
    }

    /// Half-closes the connection, like shutdown(2) with `SHUT_WR`: sends a FIN from `side`.
    pub(crate) fn shutdown(&self, side: usize, arrivals: &Waker) -> io::Result<()> {
        let outbound = &mut self.state.lock().directions[side];
        if let Some(kind) = outbound.write_error {
            return Err(kind.into());
        }
        if !outbound.finished {
            outbound.finished = true;
            self.transmit(outbound, side, Payload::Fin, arrivals);
        }
        Ok(())
    }

    /// Closes the socket at `side`, on close(2) or process death. Sends a FIN, or an RST if there was unread data.
    pub(crate) fn close(&self, side: usize, arrivals: &Waker) {
        let state = &mut *self.state.lock();
        state.owners[side] = None;
        let [outbound, inbound] = ends(&mut state.directions, side);
        outbound.writer = None;
        inbound.reader = None;
        let unread = inbound.readable > 0;
        inbound.drop_readable();
        match inbound.receiver {
            Receiver::Open => inbound.receiver = Receiver::Closed,
            Receiver::Closed | Receiver::Unknown | Receiver::Silent => return,
        }
        let abandoned = side == 0 && !state.established;
        if abandoned {
            // TCP does not retransmit the handshake of an abandoned connect.
            let stalled = outbound.stalled;
            for segment in outbound.in_flight.range_mut(..stalled) {
                segment.payload = Payload::Lost;
            }
        }
        if unread || abandoned {
            inbound.receiver = Receiver::Silent;
            outbound.finished = true;
            self.transmit(outbound, side, Payload::Reset, arrivals);
        } else if !outbound.finished {
            outbound.finished = true;
            self.transmit(outbound, side, Payload::Fin, arrivals);
        }
    }

    /// Handles a power loss at `side`: its unsent data is lost, and the peer gets neither a FIN nor an RST.
    pub(crate) fn lose_power(&self, side: usize) {
        let state = &mut *self.state.lock();
        state.owners[side] = None;
        let [outbound, inbound] = ends(&mut state.directions, side);
        let now = self.fabric.timers.now();
        // Stalled segments are lost too, and the receiver cannot use any bytes after the gap.
        let first = match outbound.stalled {
            0 => outbound.in_flight.partition_point(|segment| segment.sent <= now),
            _ => 0,
        };
        outbound.lose_from(first);
        outbound.check_invariants();
        outbound.writer = None;
        outbound.finished = true;
        inbound.reader = None;
        inbound.drop_readable();
        // While the machine is off its links are blocked, so it does not respond. After it restarts, it responds with
        // an RST.
        inbound.receiver = Receiver::Unknown;
    }

    /// Sends an RST from `side`, whose kernel has no state for the connection.
    pub(crate) fn send_reset(&self, side: usize, arrivals: &Waker) {
        let state = &mut *self.state.lock();
        state.directions[1 - side].receiver = Receiver::Silent;
        self.transmit(&mut state.directions[side], side, Payload::Reset, arrivals);
    }

    pub(crate) fn set_timeouts(self: &Arc<Self>, side: usize, timeouts: TcpTimeouts) {
        let delegate = self.state.lock().delegates[side].clone();
        if let Some((outer, side)) = delegate {
            if let Some(outer) = outer.upgrade() {
                outer.set_timeouts(side, timeouts);
            }
        } else {
            self.state.lock().liveness[side].timeouts = Some(timeouts);
            self.run_timeouts(side);
        }
    }

    pub(crate) fn delegate_timeouts(self: &Arc<Self>, side: usize, to: (Weak<Connection>, usize)) {
        self.state.lock().delegates[side] = Some(to);
        let timeouts = self.state.lock().liveness[side].timeouts.take();
        if let Some(timeouts) = timeouts {
            self.set_timeouts(side, timeouts);
        }
    }

    /// Probes or gives up at `side` if that is due, and sets its next timer.
    pub(crate) fn run_timeouts(self: &Arc<Self>, side: usize) {
        let state = &mut *self.state.lock();
        let now = self.fabric.timers.now();
        while state.directions[1 - side].receiver == Receiver::Open {
            let (outbound, liveness) = (&state.directions[side], &mut state.liveness[side]);
            let is_cut = state.blackholed || self.links.iter().any(|link| link.is_blocked());
            match liveness.next((outbound.stalled > 0).then_some(outbound.stalled_since)) {
                None => return,
                Some((due, _)) if due > now => {
                    if liveness.timer.is_none_or(|timer| timer <= now || due < timer) {
                        liveness.timer = Some(due);
                        let waker = Waker::from(Arc::new(Timeout(self.this.clone(), side)));
                        self.fabric.timers.wake_at(due, &waker);
                    }
                    return;
                }
                Some((_, Expiry::GiveUp)) => self.give_up(state, side),
                Some((_, Expiry::Probe)) if is_cut => liveness.on_unanswered_probe(now),
                Some((_, Expiry::Probe)) => match outbound.receiver {
                    Receiver::Open | Receiver::Closed => liveness.on_heard(now),
                    Receiver::Unknown | Receiver::Silent => Self::apply_reset(state, 1 - side),
                },
            }
        }
    }

    /// Fails the socket at `side` with `ETIMEDOUT`. Nothing is retransmitted any more, not even its RST.
    fn give_up(self: &Arc<Self>, state: &mut Ends, side: usize) {
        let [outbound, inbound] = ends(&mut state.directions, side);
        inbound.read_error = Some(ErrorKind::TimedOut);
        inbound.receiver = Receiver::Unknown;
        inbound.wake_reader();
        outbound.write_error = Some(ErrorKind::TimedOut);
        outbound.lose_from(0);
        outbound.wake_writer();
        if !self.links[side].is_blocked() {
            self.transmit(outbound, side, Payload::Reset, &self.arrivals(side));
        }
    }

    /// Blackholes the connection from now on. Neither end is notified.
    pub(crate) fn blackhole(&self) {
        self.state.lock().blackholed = true;
    }

    /// Injects a forged RST at the receiver of `side`'s packets, whose kernel then drops its state for the connection.
    pub(crate) fn forge_reset(&self, side: usize) {
        let state = &mut *self.state.lock();
        Self::apply_reset(state, side);
        state.directions[side].receiver = Receiver::Unknown;
    }
}

/// Per-packet overhead of Ethernet, IP and TCP headers, which counts against bandwidth.
const HEADER_BYTES: u64 = 66;

/// Returns the direction from `side` and the direction to it.
fn ends(directions: &mut [Direction; 2], side: usize) -> [&mut Direction; 2] {
    let [first, second] = directions;
    if side == 0 { [first, second] } else { [second, first] }
}
