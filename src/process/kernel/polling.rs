//! I/O multiplexing: poll(2), select(2) and epoll(7).

use std::task::Context;

use retrial_trap::Syscall;

use crate::{
    descriptors::{Object, ObjectId, PIPE_BYTES, PipeEnd},
    errno::Errno,
    kernel::{Kernel, On, Outcome, Wait},
};

const IN: u32 = libc::EPOLLIN as u32;
const OUT: u32 = libc::EPOLLOUT as u32;
const ERROR: u32 = libc::EPOLLERR as u32;
const HANG_UP: u32 = libc::EPOLLHUP as u32;
const READ_HANG_UP: u32 = libc::EPOLLRDHUP as u32;

/// The size of `struct epoll_event` and the offset of its `data`. The struct is packed only on x86-64.
#[cfg(target_arch = "x86_64")]
const EVENT: (usize, usize) = (12, 4);
#[cfg(not(target_arch = "x86_64"))]
const EVENT: (usize, usize) = (16, 8);

/// The readiness of an object.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Readiness {
    /// The `EPOLL*` bits.
    pub events: u32,
    /// Changes with every new event, which is how `EPOLLET` detects an edge.
    pub edge: u64,
}

/// An epoll instance.
#[derive(Default)]
pub(crate) struct Epoll {
    interests: Vec<Interest>,
    /// Where the next scan of the interest list starts, so that no descriptor starves.
    next: usize,
}

#[derive(Clone, Copy)]
struct Interest {
    descriptor: i32,
    object: ObjectId,
    events: u32,
    data: u64,
    /// The edge that was last reported; `None` after `EPOLL_CTL_ADD` or `EPOLL_CTL_MOD`.
    reported_edge: Option<u64>,
    /// False once an `EPOLLONESHOT` event has been reported.
    is_armed: bool,
}

impl Epoll {
    /// Removes a closed object from the interest list.
    pub fn forget(&mut self, object: ObjectId) {
        self.interests.retain(|interest| interest.object != object);
    }
}

impl Kernel {
    /// Returns the object's readiness, and registers the kernel's waker for changes to it.
    pub fn readiness(&mut self, id: ObjectId) -> Readiness {
        let waker = self.waker();
        let now = self.clock.now;
        let context = &mut Context::from_waker(&waker);
        match &mut self.opened(id).object {
            Object::Tcp(tcp) => tcp.readiness(context),
            Object::Udp(udp) => udp.readiness(),
            Object::Pipe(end) => pipe_readiness(end),
            Object::Eventfd(eventfd) => {
                let readable = if eventfd.value > 0 { IN } else { 0 };
                Readiness { events: readable | OUT, edge: eventfd.writes }
            }
            Object::Timerfd(timer) => {
                let has_ended = timer.deadline.is_some_and(|deadline| deadline <= now);
                let edge = timer.deadline.unwrap_or(0);
                Readiness { events: if has_ended { IN } else { 0 }, edge }
            }
            Object::Output(_) => Readiness { events: OUT, edge: 0 },
            Object::Random | Object::Text(_) => Readiness { events: IN | OUT, edge: 0 },
            Object::Epoll(epoll) => {
                let interests = epoll.interests.clone();
                let mut ready = interests.into_iter().filter(|one| self.is_wanted(one));
                Readiness { events: if ready.next().is_some() { IN } else { 0 }, edge: 0 }
            }
            Object::Stub => Readiness::default(),
        }
    }

    fn is_wanted(&mut self, interest: &Interest) -> bool {
        self.readiness(interest.object).events & (interest.events | ERROR | HANG_UP) != 0
    }

    /// Returns the `revents` of a descriptor. Host descriptors are files, which are always ready.
    fn poll_one(&mut self, number: i32, wanted: u32) -> u32 {
        if number < 0 {
            return 0;
        }
        if self.is_host_fd(number as u64) {
            return wanted & (IN | OUT);
        }
        match self.object(number as u64) {
            Ok(object) => self.readiness(object).events & (wanted | ERROR | HANG_UP),
            Err(_) => libc::POLLNVAL as u32,
        }
    }

    #[cfg(target_arch = "x86_64")]
    pub fn poll(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let deadline = self.deadline_in(call.arguments[2]);
        self.poll_all(call, deadline)
    }

    pub fn ppoll(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let deadline = self.deadline(call.arguments[2])?;
        self.poll_all(call, deadline)
    }

    /// The common part of poll(2) and ppoll(2): fills in an array of `struct pollfd`.
    fn poll_all(&mut self, call: &Syscall, deadline: Option<u64>) -> Result<Outcome, Errno> {
        let [address, count, ..] = call.arguments;
        if count > 1 << 16 {
            return Err(Errno(libc::EINVAL));
        }
        let before = match self.thread().previous_wait {
            Some(_) => std::mem::take(&mut self.thread_mut().polled),
            None => self.read_bytes(address, 8 * count as usize)?,
        };
        let mut bytes = before.clone();
        let mut ready = 0;
        for one in bytes.as_chunks_mut::<8>().0 {
            let number = i32::from_ne_bytes([one[0], one[1], one[2], one[3]]);
            let wanted = u16::from_ne_bytes([one[4], one[5]]);
            let found = self.poll_one(number, wanted.into()) as u16;
            one[6..].copy_from_slice(&found.to_ne_bytes());
            ready += i64::from(found != 0);
        }
        // Written even if the call blocks, so that no stale `revents` remain when it times out.
        if bytes != before {
            self.write_bytes(address, &bytes)?;
        }
        self.thread_mut().polled = bytes;
        Ok(self.return_or_block(ready, deadline))
    }

    /// Returns the number of ready descriptors, or blocks if there is none and the deadline has not passed.
    fn return_or_block(&self, ready: i64, deadline: Option<u64>) -> Outcome {
        let deadline = match &self.thread().previous_wait {
            Some(earlier) => earlier.deadline,
            None => deadline,
        };
        let is_over = deadline.is_some_and(|deadline| deadline <= self.clock.now);
        if ready > 0 || is_over {
            return Outcome::Return(ready);
        }
        Outcome::Block(Wait { on: On::Io, deadline, timeout_result: 0 })
    }

    /// select(2), whose timeout is a `struct timeval`.
    #[cfg(target_arch = "x86_64")]
    pub fn select(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let deadline = match call.arguments[4] {
            0 => None,
            address => {
                let [seconds, micros] = self.read_words(address)?;
                Some(self.clock.now + seconds * 1_000_000_000 + micros * 1000)
            }
        };
        self.select_all(call, deadline)
    }

    pub fn pselect(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let deadline = self.deadline(call.arguments[4])?;
        self.select_all(call, deadline)
    }

    /// The common part of select(2) and pselect(2): fills in `readfds`, `writefds` and `exceptfds`.
    fn select_all(&mut self, call: &Syscall, deadline: Option<u64>) -> Result<Outcome, Errno> {
        let [count, sets @ .., _, _] = call.arguments;
        let count = (count as usize).min(libc::FD_SETSIZE);
        let length = count.div_ceil(64) * 8;
        let mut ready = 0;
        let mut results = Vec::new();
        for (set, wanted) in sets.into_iter().zip([IN | HANG_UP | ERROR, OUT | ERROR, 0]) {
            if set == 0 {
                continue;
            }
            let requested = self.read_bytes(set, length)?;
            let mut found = vec![0; length];
            for number in (0..count).filter(|number| requested[number / 8] >> (number % 8) & 1 == 1)
            {
                if self.poll_one(number as i32, wanted) & wanted != 0 {
                    found[number / 8] |= 1 << (number % 8);
                    ready += 1;
                }
            }
            results.push((set, found));
        }
        let outcome = self.return_or_block(ready, deadline);
        // A blocked call is retried and needs its input sets, so they are overwritten only when it returns.
        if matches!(outcome, Outcome::Return(_)) {
            for (set, found) in results {
                self.write_bytes(set, &found)?;
            }
        }
        Ok(outcome)
    }

    pub fn epoll_create(&mut self, _call: &Syscall, flags: u64) -> Result<Outcome, Errno> {
        self.open_object(Object::Epoll(Epoll::default()), flags)
    }

    fn epoll(&mut self, id: ObjectId) -> Result<&mut Epoll, Errno> {
        match &mut self.opened(id).object {
            Object::Epoll(epoll) => Ok(epoll),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    pub fn epoll_ctl(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [epoll, operation, number, event, ..] = call.arguments;
        let epoll = self.object(epoll)?;
        let descriptor = number as i32;
        if self.is_host_fd(number) {
            return Err(Errno(libc::EPERM));
        }
        let object = self.object(number)?;
        let operation = operation as i32;
        let mut interest = Interest {
            descriptor,
            object,
            events: 0,
            data: 0,
            reported_edge: None,
            is_armed: true,
        };
        if operation != libc::EPOLL_CTL_DEL {
            let (size, data) = EVENT;
            let bytes = self.read_bytes(event, size)?;
            let events = bytes.first_chunk().expect("an event has 12 bytes or more");
            interest.events = u32::from_ne_bytes(*events);
            let data = bytes[data..].first_chunk().expect("its data have 8 bytes");
            interest.data = u64::from_ne_bytes(*data);
        }
        let interests = &mut self.epoll(epoll)?.interests;
        let known = interests.iter().position(|one| one.descriptor == descriptor);
        match (operation, known) {
            (libc::EPOLL_CTL_ADD, Some(_)) => return Err(Errno(libc::EEXIST)),
            (libc::EPOLL_CTL_ADD, None) => interests.push(interest),
            (_, None) => return Err(Errno(libc::ENOENT)),
            (libc::EPOLL_CTL_MOD, Some(known)) => interests[known] = interest,
            (libc::EPOLL_CTL_DEL, Some(known)) => drop(interests.remove(known)),
            _ => return Err(Errno(libc::EINVAL)),
        }
        self.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    pub fn epoll_wait(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let deadline = self.deadline_in(call.arguments[3]);
        self.epoll_events(call, deadline)
    }

    pub fn epoll_pwait2(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let deadline = self.deadline(call.arguments[3])?;
        self.epoll_events(call, deadline)
    }

    fn epoll_events(&mut self, call: &Syscall, deadline: Option<u64>) -> Result<Outcome, Errno> {
        let [epoll, address, max_events, ..] = call.arguments;
        let id = self.object(epoll)?;
        let epoll = self.epoll(id)?;
        let start = epoll.next;
        let mut interests = epoll.interests.clone();
        let count = interests.len();
        let max_events = usize::try_from(max_events as i32).map_err(|_| Errno(libc::EINVAL))?;
        let (size, data) = EVENT;
        let mut events = Vec::new();
        let mut next = start;
        for step in 0..count {
            if events.len() == max_events * size {
                break;
            }
            next = start + step + 1;
            let interest = &mut interests[(start + step) % count];
            let Some(found) = self.event_of(interest) else { continue };
            let mut event = vec![0; size];
            event[..4].copy_from_slice(&found.to_ne_bytes());
            event[data..data + 8].copy_from_slice(&interest.data.to_ne_bytes());
            events.extend(event);
        }
        let epoll = self.epoll(id)?;
        epoll.next = next.checked_rem(count).unwrap_or(0);
        epoll.interests = interests;
        self.write_bytes(address, &events)?;
        Ok(self.return_or_block((events.len() / size) as i64, deadline))
    }

    /// Returns the events to report for one descriptor; `None` if it is not ready, or is edge-triggered and unchanged.
    fn event_of(&mut self, interest: &mut Interest) -> Option<u32> {
        if !interest.is_armed {
            return None;
        }
        let ready = self.readiness(interest.object);
        let found = ready.events & (interest.events | ERROR | HANG_UP);
        let is_edge_triggered = interest.events & libc::EPOLLET as u32 != 0;
        if found == 0 || is_edge_triggered && interest.reported_edge == Some(ready.edge) {
            return None;
        }
        interest.reported_edge = Some(ready.edge);
        interest.is_armed = interest.events & libc::EPOLLONESHOT as u32 == 0;
        Some(found)
    }
}

fn pipe_readiness(end: &PipeEnd) -> Readiness {
    let mut ready = Readiness::default();
    if let Some(incoming) = &end.incoming {
        let incoming = incoming.lock();
        if !incoming.bytes.is_empty() || incoming.is_write_closed && end.is_socket {
            ready.events |= IN;
        }
        if incoming.is_write_closed {
            ready.events |= if end.is_socket { READ_HANG_UP | HANG_UP } else { HANG_UP };
        }
        ready.edge += incoming.writes;
    }
    if let Some(outgoing) = &end.outgoing {
        let outgoing = outgoing.lock();
        if outgoing.is_read_closed && !end.is_socket {
            ready.events |= ERROR;
        }
        if outgoing.bytes.len() < PIPE_BYTES {
            ready.events |= OUT;
        }
        ready.edge += outgoing.reads;
    }
    ready
}
