//! I/O multiplexing: poll(2), select(2) and epoll(7).

use zerocopy::{Immutable, IntoBytes};

#[cfg(target_arch = "x86_64")]
use crate::abi::time::{MICROSECOND, SECOND, Timeval};
use crate::{
    abi::{
        arguments::{Fd, Ptr},
        poll::{EpollEvent, Pollfd},
        time::Timespec,
    },
    descriptors::ObjectId,
    epoll::Epoll,
    errno::Errno,
    kernel::Kernel,
    objects::Object,
    polling::{self, ERROR, HANG_UP, IN, INVALID, OUT, Readiness, URGENT},
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The limit on the descriptors of one poll(2) or select(2).
const MAX_POLLED: usize = 1 << 16;

impl Kernel {
    #[cfg(target_arch = "x86_64")]
    pub(super) fn poll(&mut self, fds: Ptr<Pollfd>, count: u32, timeout: i32) -> SyscallResult {
        let deadline = self.clock.deadline_in(timeout);
        self.poll_all(fds, count as usize, deadline)
    }

    pub(super) fn ppoll(
        &mut self,
        fds: Ptr<Pollfd>,
        count: u32,
        timeout: Ptr<Timespec>,
    ) -> SyscallResult {
        let deadline = self.deadline(timeout)?;
        let outcome = self.poll_all(fds, count as usize, deadline)?;
        Ok(self.with_time_left(outcome, timeout, deadline, Timespec::from_nanos))
    }

    /// The common part of poll(2) and ppoll(2): fills in an array of `struct pollfd`.
    fn poll_all(&mut self, fds: Ptr<Pollfd>, count: usize, deadline: Option<u64>) -> SyscallResult {
        if count > MAX_POLLED {
            return Err(Errno(libc::EINVAL));
        }
        let before = match self.thread().previous_wait {
            Some(_) => std::mem::take(&mut self.thread_mut().polled),
            None => self.memory().read_array(fds, count)?,
        };
        let mut polled = before.clone();
        let mut ready = 0;
        for one in &mut polled {
            one.revents = self.poll_one(one.fd, one.events.into()) as u16;
            ready += i64::from(one.revents != 0);
        }
        // Written even if the call blocks, so that no stale `revents` remain when it times out.
        if polled != before {
            self.memory().write_array(fds, &polled)?;
        }
        self.thread_mut().polled = polled;
        Ok(self.return_or_block(ready, deadline))
    }

    /// Unlike other calls, this accepts a million microseconds or more.
    #[cfg(target_arch = "x86_64")]
    pub(super) fn select(
        &mut self,
        count: i32,
        read: Ptr<u8>,
        write: Ptr<u8>,
        except: Ptr<u8>,
        timeout: Ptr<Timeval>,
    ) -> SyscallResult {
        let deadline = match self.memory().read_optional(timeout)? {
            None => None,
            Some(Timeval { tv_sec, tv_usec }) if tv_sec < 0 || tv_usec < 0 => {
                return Err(Errno(libc::EINVAL));
            }
            Some(Timeval { tv_sec, tv_usec }) => {
                let fraction = (tv_usec as u64).saturating_mul(MICROSECOND);
                let timeout = (tv_sec as u64).saturating_mul(SECOND).saturating_add(fraction);
                Some(self.clock.now.saturating_add(timeout))
            }
        };
        let outcome = self.select_all(count, [read, write, except], deadline)?;
        Ok(self.with_time_left(outcome, timeout, deadline, Timeval::from_nanos))
    }

    pub(super) fn pselect6(
        &mut self,
        count: i32,
        read: Ptr<u8>,
        write: Ptr<u8>,
        except: Ptr<u8>,
        timeout: Ptr<Timespec>,
    ) -> SyscallResult {
        let deadline = self.deadline(timeout)?;
        let outcome = self.select_all(count, [read, write, except], deadline)?;
        Ok(self.with_time_left(outcome, timeout, deadline, Timespec::from_nanos))
    }

    /// The common part of select(2) and pselect(2): fills in `readfds`, `writefds` and `exceptfds`.
    fn select_all(
        &mut self,
        count: i32,
        sets: [Ptr<u8>; 3],
        deadline: Option<u64>,
    ) -> SyscallResult {
        let count = usize::try_from(count).map_err(|_| Errno(libc::EINVAL))?.min(MAX_POLLED);
        // Programs pass their limit on open files with sets of `FD_SETSIZE` bits. Linux reads only as far as its table.
        let descriptors = &self.process().descriptors;
        let highest =
            (libc::FD_SETSIZE..count).rfind(|number| descriptors.get(Fd(*number as i32)).is_some());
        let count = count.min(highest.map_or(libc::FD_SETSIZE, |highest| highest + 1));
        let length = count.div_ceil(64) * 8;
        let mut ready = 0;
        let mut results = Vec::new();
        for (set, wanted) in sets.into_iter().zip([IN | HANG_UP | ERROR, OUT | ERROR, URGENT]) {
            if set.is_null() {
                continue;
            }
            let requested = self.memory().read_bytes(set, length)?;
            let found = polling::select(&requested, count, wanted, |fd| self.poll_one(fd, wanted))?;
            ready += found.iter().map(|bits| i64::from(bits.count_ones())).sum::<i64>();
            results.push((set, found));
        }
        let outcome = self.return_or_block(ready, deadline);
        // A blocked call is retried and needs its input sets, so they are overwritten only when it returns.
        if matches!(outcome, Outcome::Return(_)) {
            for (set, found) in results {
                self.memory().write_bytes(set, &found)?;
            }
        }
        Ok(outcome)
    }

    #[cfg(target_arch = "x86_64")]
    pub(super) fn epoll_create(&mut self, size: i32) -> SyscallResult {
        if size <= 0 { Err(Errno(libc::EINVAL)) } else { self.epoll_create1(0) }
    }

    pub(super) fn epoll_create1(&mut self, flags: i32) -> SyscallResult {
        if flags & !libc::EPOLL_CLOEXEC != 0 {
            return Err(Errno(libc::EINVAL));
        }
        self.open_object(Object::Epoll(Epoll::default()), flags)
    }

    pub(super) fn epoll_ctl(
        &mut self,
        epoll: Fd,
        operation: i32,
        fd: Fd,
        event: Ptr<EpollEvent>,
    ) -> SyscallResult {
        let epoll = self.epoll_at(epoll)?;
        if self.is_open_on_host(fd) {
            return Err(Errno(libc::EPERM));
        }
        let object = self.object(fd)?;
        if object == epoll {
            return Err(Errno(libc::EINVAL));
        }
        let event = match operation {
            libc::EPOLL_CTL_DEL => EpollEvent::default(),
            _ => self.memory().read(event)?,
        };
        if operation == libc::EPOLL_CTL_ADD {
            self.objects.nest_in(epoll, object)?;
        }
        self.objects.epoll(epoll)?.control(operation, fd, object, event)?;
        self.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    pub(super) fn epoll_pwait(
        &mut self,
        epoll: Fd,
        events: Ptr<EpollEvent>,
        max_events: i32,
        timeout: i32,
    ) -> SyscallResult {
        let deadline = self.clock.deadline_in(timeout);
        self.epoll_events(epoll, events, max_events, deadline)
    }

    pub(super) fn epoll_pwait2(
        &mut self,
        epoll: Fd,
        events: Ptr<EpollEvent>,
        max_events: i32,
        timeout: Ptr<Timespec>,
    ) -> SyscallResult {
        let deadline = self.deadline(timeout)?;
        self.epoll_events(epoll, events, max_events, deadline)
    }

    fn epoll_events(
        &mut self,
        epoll: Fd,
        events: Ptr<EpollEvent>,
        max_events: i32,
        deadline: Option<u64>,
    ) -> SyscallResult {
        let id = self.epoll_at(epoll)?;
        let epoll = self.objects.epoll(id)?;
        let max_events = usize::try_from(max_events).ok().filter(|most| *most > 0);
        let max_events = max_events.ok_or(Errno(libc::EINVAL))?;
        // No instance contains itself, so the scan does not miss its list.
        let mut epoll = std::mem::take(epoll);
        let memory = self.memory();
        let reported = epoll.report_events(
            max_events,
            |object, wanted| self.readiness(object, wanted),
            |found| memory.write_leading(events, found),
        );
        *self.objects.epoll(id)? = epoll;
        Ok(self.return_or_block(reported? as i64, deadline))
    }

    /// Looks up the descriptor that should be an epoll instance; `EINVAL` if it is a host file.
    fn epoll_at(&self, fd: Fd) -> Result<ObjectId, Errno> {
        if self.is_open_on_host(fd) { Err(Errno(libc::EINVAL)) } else { self.object(fd) }
    }

    /// Returns the object's readiness, and registers the kernel's waker for changes to it. Its edge may depend on
    /// the `wanted` events.
    pub(super) fn readiness(&mut self, id: ObjectId, wanted: u32) -> Readiness {
        let now = self.clock.now;
        match &self.objects[id].object {
            &Object::Socket(socket) => self.net().readiness(socket),
            Object::Pipe(end) => end.readiness(),
            Object::Eventfd(eventfd) => eventfd.readiness(wanted),
            Object::Timerfd(timer) => {
                let has_ended = timer.countdown.deadline.is_some_and(|deadline| deadline <= now);
                let edge = timer.countdown.deadline.unwrap_or(0);
                Readiness { events: if has_ended { IN } else { 0 }, edge }
            }
            &Object::Signalfd(set) => {
                let (is_ready, edge) = self.tasks.poll_signalfd(set);
                Readiness { events: if is_ready { libc::EPOLLIN as u32 } else { 0 }, edge }
            }
            &Object::Pidfd(pid) => self.pidfd_readiness(pid),
            Object::Output(_) => Readiness { events: OUT, edge: 0 },
            Object::Random | Object::Text(_) => Readiness { events: IN | OUT, edge: 0 },
            Object::Epoll(epoll) => {
                epoll.clone().readiness(|object, wanted| self.readiness(object, wanted))
            }
            Object::Inotify(inotify) => inotify.lock().readiness(),
            Object::Stub => Readiness::default(),
        }
    }

    /// Returns the `revents` of a descriptor. Host descriptors are files, which are always ready.
    fn poll_one(&mut self, fd: Fd, wanted: u32) -> u32 {
        if fd.0 < 0 {
            return 0;
        }
        if self.is_open_on_host(fd) {
            return wanted & (IN | OUT);
        }
        match self.object(fd) {
            Ok(object) => self.readiness(object, wanted).events & (wanted | ERROR | HANG_UP),
            Err(_) => INVALID,
        }
    }

    /// If the call returns, stores the rest of its timeout at `address`. As on Linux, a timeout in read-only memory is
    /// no error.
    fn with_time_left<T: IntoBytes + Immutable>(
        &self,
        outcome: Outcome,
        address: Ptr<T>,
        deadline: Option<u64>,
        from_nanos: fn(u64) -> T,
    ) -> Outcome {
        let earlier = self.thread().previous_wait.as_ref();
        // Otherwise no time has passed.
        if let (Outcome::Return(_), Some(earlier)) = (&outcome, earlier)
            && let Some(deadline) = deadline.and(earlier.deadline)
        {
            let left = deadline.saturating_sub(self.clock.now);
            let _ = self.memory().write(address, &from_nanos(left));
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
}
