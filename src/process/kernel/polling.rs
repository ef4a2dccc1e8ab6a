//! I/O multiplexing: poll(2), select(2) and epoll(7).

use retrial_trap::Syscall;

use crate::{
    abi::time::SECOND,
    descriptors::{Object, ObjectId, PipeEnd},
    errno::Errno,
    kernel::Kernel,
    wait::{On, Outcome, SyscallResult, Wait},
};

pub(crate) const IN: u32 = (libc::EPOLLIN | libc::EPOLLRDNORM) as u32;
pub(crate) const OUT: u32 = (libc::EPOLLOUT | libc::EPOLLWRNORM) as u32;
pub(crate) const URGENT: u32 = libc::EPOLLPRI as u32;
pub(crate) const ERROR: u32 = libc::EPOLLERR as u32;
pub(crate) const HANG_UP: u32 = libc::EPOLLHUP as u32;
pub(crate) const READ_HANG_UP: u32 = libc::EPOLLRDHUP as u32;
const INVALID: u32 = libc::POLLNVAL as u32;

/// The limit on the descriptors of one poll(2) or select(2).
const MAX_POLLED: usize = 1 << 16;

/// How deeply epoll instances may be nested (`EP_MAX_NESTS`).
const MAX_NESTING: usize = 4;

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
    /// The most levels of other instances that have ever contained this one.
    above: usize,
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
        let now = self.clock.now;
        match &mut self.opened(id).object {
            &mut Object::Socket(socket) => self.net().readiness(socket),
            Object::Pipe(end) => pipe_readiness(end),
            Object::Eventfd(eventfd) => {
                let readable = if eventfd.value > 0 { IN } else { 0 };
                let writable = if eventfd.value < u64::MAX - 1 { OUT } else { 0 };
                Readiness { events: readable | writable, edge: eventfd.writes }
            }
            Object::Timerfd(timer) => {
                let has_ended = timer.countdown.deadline.is_some_and(|deadline| deadline <= now);
                let edge = timer.countdown.deadline.unwrap_or(0);
                Readiness { events: if has_ended { IN } else { 0 }, edge }
            }
            &mut Object::Signalfd(set) => self.signalfd_readiness(set),
            &mut Object::Pidfd(pid) => self.pidfd_readiness(pid),
            Object::Output(_) => Readiness { events: OUT, edge: 0 },
            Object::Random | Object::Text(_) => Readiness { events: IN | OUT, edge: 0 },
            Object::Epoll(_) => self.epoll_readiness(id),
            Object::Inotify(inotify) => inotify.lock().readiness(),
            Object::Stub => Readiness::default(),
        }
    }

    /// An epoll instance is readable if it has an event to report.
    fn epoll_readiness(&mut self, id: ObjectId) -> Readiness {
        let mut ready = Readiness::default();
        for mut interest in self.epoll(id).map(|epoll| epoll.interests.clone()).unwrap_or_default()
        {
            if self.event_of(&mut interest).is_some() {
                ready.events = IN;
                ready.edge = ready.edge.wrapping_add(interest.reported_edge.unwrap_or(0));
            }
        }
        ready
    }

    /// Returns the `revents` of a descriptor. Host descriptors are files, which are always ready.
    fn poll_one(&mut self, number: i32, wanted: u32) -> u32 {
        if number < 0 {
            return 0;
        }
        if self.is_open_on_host(number as u64) {
            return wanted & (IN | OUT);
        }
        match self.object(number as u64) {
            Ok(object) => self.readiness(object).events & (wanted | ERROR | HANG_UP),
            Err(_) => INVALID,
        }
    }

    #[cfg(target_arch = "x86_64")]
    pub fn poll(&mut self, call: &Syscall) -> SyscallResult {
        let deadline = self.deadline_in(call.arguments[2]);
        self.poll_all(call, deadline)
    }

    pub fn ppoll(&mut self, call: &Syscall) -> SyscallResult {
        let deadline = self.deadline(call.arguments[2])?;
        let outcome = self.poll_all(call, deadline)?;
        Ok(self.with_time_left(outcome, call.arguments[2], deadline, 1))
    }

    /// The common part of poll(2) and ppoll(2): fills in an array of `struct pollfd`.
    fn poll_all(&mut self, call: &Syscall, deadline: Option<u64>) -> SyscallResult {
        let [address, count, ..] = call.arguments;
        let count = count as u32 as usize;
        if count > MAX_POLLED {
            return Err(Errno(libc::EINVAL));
        }
        let before = match self.thread().previous_wait {
            Some(_) => std::mem::take(&mut self.thread_mut().polled),
            None => self.read_bytes(address, 8 * count)?,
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

    /// If the call returns, stores the rest of its timeout at `address`, with the fraction in units of so many
    /// nanoseconds. As on Linux, a timeout in read-only memory is no error.
    fn with_time_left(
        &self,
        outcome: Outcome,
        address: u64,
        deadline: Option<u64>,
        unit: u64,
    ) -> Outcome {
        let earlier = self.thread().previous_wait.as_ref();
        // Otherwise no time has passed.
        if let (Outcome::Return(_), Some(earlier)) = (&outcome, earlier)
            && let Some(deadline) = deadline.and(earlier.deadline)
        {
            let left = deadline.saturating_sub(self.clock.now);
            let _ = self.write_words(address, &[left / SECOND, left % SECOND / unit]);
        }
        outcome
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
    pub fn select(&mut self, call: &Syscall) -> SyscallResult {
        let deadline = match call.arguments[4] {
            0 => None,
            address => {
                let [seconds, micros] = self.read_words(address)?;
                if (seconds | micros) as i64 <= -1 {
                    return Err(Errno(libc::EINVAL));
                }
                let timeout =
                    seconds.saturating_mul(SECOND).saturating_add(micros.saturating_mul(1000));
                Some(self.clock.now.saturating_add(timeout))
            }
        };
        let outcome = self.select_all(call, deadline)?;
        Ok(self.with_time_left(outcome, call.arguments[4], deadline, 1000))
    }

    pub fn pselect(&mut self, call: &Syscall) -> SyscallResult {
        let deadline = self.deadline(call.arguments[4])?;
        let outcome = self.select_all(call, deadline)?;
        Ok(self.with_time_left(outcome, call.arguments[4], deadline, 1))
    }

    /// The common part of select(2) and pselect(2): fills in `readfds`, `writefds` and `exceptfds`.
    fn select_all(&mut self, call: &Syscall, deadline: Option<u64>) -> SyscallResult {
        let [count, sets @ .., _, _] = call.arguments;
        let count = usize::try_from(count as i32).map_err(|_| Errno(libc::EINVAL))?.min(MAX_POLLED);
        // Programs pass their limit on open files with sets of `FD_SETSIZE` bits. Linux reads only as far as its table.
        let descriptors = &self.process().descriptors;
        let highest =
            (libc::FD_SETSIZE..count).rfind(|number| descriptors.get(*number as i32).is_some());
        let count = count.min(highest.map_or(libc::FD_SETSIZE, |highest| highest + 1));
        let length = count.div_ceil(64) * 8;
        let mut ready = 0;
        let mut results = Vec::new();
        for (set, wanted) in sets.into_iter().zip([IN | HANG_UP | ERROR, OUT | ERROR, URGENT]) {
            if set == 0 {
                continue;
            }
            let requested = self.read_bytes(set, length)?;
            let mut found = vec![0; length];
            for number in (0..count).filter(|number| requested[number / 8] >> (number % 8) & 1 == 1)
            {
                let events = self.poll_one(number as i32, wanted);
                if events == INVALID {
                    return Err(Errno(libc::EBADF));
                }
                if events & wanted != 0 {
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

    pub fn epoll_create(&mut self, flags: u64) -> SyscallResult {
        if flags as i32 & !libc::EPOLL_CLOEXEC != 0 {
            return Err(Errno(libc::EINVAL));
        }
        self.open_object(Object::Epoll(Epoll::default()), flags)
    }

    fn epoll(&mut self, id: ObjectId) -> Result<&mut Epoll, Errno> {
        match &mut self.opened(id).object {
            Object::Epoll(epoll) => Ok(epoll),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    /// Looks up the descriptor that should be an epoll instance; `EINVAL` if it is a host file.
    fn epoll_at(&mut self, number: u64) -> Result<ObjectId, Errno> {
        if self.is_open_on_host(number) { Err(Errno(libc::EINVAL)) } else { self.object(number) }
    }

    /// Returns how many levels of epoll instances begin at this object; `ELOOP` if `outer` is among them.
    fn nesting(&mut self, object: ObjectId, outer: ObjectId) -> Result<usize, Errno> {
        if object == outer {
            return Err(Errno(libc::ELOOP));
        }
        let Ok(epoll) = self.epoll(object) else { return Ok(0) };
        let inner: Vec<ObjectId> = epoll.interests.iter().map(|interest| interest.object).collect();
        inner.into_iter().try_fold(1, |deepest, one| Ok(deepest.max(1 + self.nesting(one, outer)?)))
    }

    /// Records that an epoll instance now has `above` levels of others above it.
    fn nest(&mut self, object: ObjectId, above: usize) {
        let Ok(epoll) = self.epoll(object) else { return };
        if epoll.above < above {
            epoll.above = above;
            for interest in epoll.interests.clone() {
                self.nest(interest.object, above + 1);
            }
        }
    }

    pub fn epoll_ctl(&mut self, call: &Syscall) -> SyscallResult {
        let [epoll, operation, number, event, ..] = call.arguments;
        let epoll = self.epoll_at(epoll)?;
        let descriptor = number as i32;
        if self.is_open_on_host(number) {
            return Err(Errno(libc::EPERM));
        }
        let object = self.object(number)?;
        if object == epoll {
            return Err(Errno(libc::EINVAL));
        }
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
        if operation == libc::EPOLL_CTL_ADD {
            let above = self.epoll(epoll)?.above;
            if above + self.nesting(object, epoll)? > MAX_NESTING {
                return Err(Errno(libc::ELOOP));
            }
            self.nest(object, above + 1);
        }
        let interests = &mut self.epoll(epoll)?.interests;
        // A number may have been closed and reused while a duplicate keeps its first object open.
        let known =
            interests.iter().position(|one| (one.descriptor, one.object) == (descriptor, object));
        match (operation, known) {
            (libc::EPOLL_CTL_ADD, Some(_)) => return Err(Errno(libc::EEXIST)),
            (libc::EPOLL_CTL_ADD, None) => interests.push(interest),
            (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, None) => return Err(Errno(libc::ENOENT)),
            (libc::EPOLL_CTL_MOD, Some(known)) => interests[known] = interest,
            (libc::EPOLL_CTL_DEL, Some(known)) => drop(interests.remove(known)),
            _ => return Err(Errno(libc::EINVAL)),
        }
        self.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    pub fn epoll_wait(&mut self, call: &Syscall) -> SyscallResult {
        let deadline = self.deadline_in(call.arguments[3]);
        self.epoll_events(call, deadline)
    }

    pub fn epoll_pwait2(&mut self, call: &Syscall) -> SyscallResult {
        let deadline = self.deadline(call.arguments[3])?;
        self.epoll_events(call, deadline)
    }

    fn epoll_events(&mut self, call: &Syscall, deadline: Option<u64>) -> SyscallResult {
        let [epoll, address, max_events, ..] = call.arguments;
        let id = self.epoll_at(epoll)?;
        let epoll = self.epoll(id)?;
        let start = epoll.next;
        let max_events = usize::try_from(max_events as i32).ok().filter(|most| *most > 0);
        let max_events = max_events.ok_or(Errno(libc::EINVAL))?;
        // No instance contains itself, so the scan does not miss its list.
        let mut interests = std::mem::take(&mut epoll.interests);
        let count = interests.len();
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
            let mut event = [0; EVENT.0];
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
        if !incoming.bytes.is_empty() {
            ready.events |= IN;
        }
        if incoming.is_write_closed && !incoming.awaits_writer {
            ready.events |= HANG_UP;
        }
        ready.edge += incoming.writes + u64::from(incoming.is_write_closed);
    }
    if let Some(outgoing) = &end.outgoing {
        let outgoing = outgoing.lock();
        if outgoing.is_read_closed {
            ready.events |= ERROR;
        }
        if outgoing.bytes.len() + libc::PIPE_BUF <= outgoing.capacity() {
            ready.events |= OUT;
        }
        ready.edge += outgoing.reads + u64::from(outgoing.is_read_closed);
    }
    ready
}
