//! read(2), write(2) and related calls on virtual descriptors, and the calls that create pipes, eventfds and timerfds.

use retrial_env::Lock;
use std::{sync::Arc, task::Context};

use retrial_trap::Syscall;

use crate::{
    descriptors::{Eventfd, Object, ObjectId, PIPE_BYTES, PipeBuffer, PipeEnd, Text, Timerfd},
    errno::Errno,
    files,
    kernel::{Kernel, On, Outcome, Wait},
    memory::Iovec,
};

/// The most bytes that one call transfers.
pub(crate) const MAX_TRANSFER_BYTES: usize = 1 << 20;

impl Kernel {
    /// Returns the buffers of a read or write call, whether vectored or not.
    fn iovecs(&self, call: &Syscall) -> Result<Vec<Iovec>, Errno> {
        let [_, address, length, ..] = call.arguments;
        let is_list = [libc::SYS_readv, libc::SYS_writev, libc::SYS_preadv, libc::SYS_pwritev];
        if is_list.contains(&i64::from(call.number)) {
            return self.read_iovecs(address, length);
        }
        Ok(vec![Iovec { address, length: length as usize }])
    }

    pub fn read(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        if self.is_host_fd(call.arguments[0]) {
            return Ok(Outcome::PassThrough);
        }
        let object = self.object(call.arguments[0])?;
        let iovecs = self.iovecs(call)?;
        self.receive(object, &iovecs, 0)
    }

    /// Reads from an object into the caller's buffers. `flags` are those of recv(2).
    pub fn receive(
        &mut self,
        object: ObjectId,
        iovecs: &[Iovec],
        flags: i32,
    ) -> Result<Outcome, Errno> {
        let limit = iovecs.iter().map(|iovec| iovec.length).sum::<usize>().min(MAX_TRANSFER_BYTES);
        match self.try_read(object, limit, flags & libc::MSG_PEEK != 0)? {
            Some(bytes) => {
                self.scatter(iovecs, &bytes)?;
                Ok(Outcome::Return(bytes.len() as i64))
            }
            None => self.wait_for(object, flags),
        }
    }

    /// Blocks until the object may be ready; `EAGAIN` if the descriptor or the call is non-blocking.
    pub fn wait_for(&mut self, object: ObjectId, flags: i32) -> Result<Outcome, Errno> {
        let now = self.clock.now;
        let opened = self.opened(object);
        if opened.is_nonblocking || flags & libc::MSG_DONTWAIT != 0 {
            return Err(Errno(libc::EAGAIN));
        }
        let timeout = match &opened.object {
            Object::Tcp(tcp) => tcp.timeout,
            Object::Udp(udp) => udp.timeout,
            _ => None,
        };
        let deadline = match &self.thread().previous_wait {
            Some(earlier) => earlier.deadline,
            None => timeout.map(|timeout| now + timeout),
        };
        Ok(Outcome::Block(Wait { on: On::Io, deadline, timeout_result: -i64::from(libc::EAGAIN) }))
    }

    /// Reads up to `limit` bytes from an object. Returns no bytes at end of file, and `None` if the read would block.
    fn try_read(
        &mut self,
        id: ObjectId,
        limit: usize,
        peeks: bool,
    ) -> Result<Option<Vec<u8>>, Errno> {
        let waker = self.waker();
        let now = self.clock.now;
        let taken = match &mut self.opened(id).object {
            Object::Random => return Ok(Some(self.random_bytes(limit))),
            Object::Text(text) => {
                let rest = &text.content.as_bytes()[text.position..];
                let bytes = rest[..limit.min(rest.len())].to_vec();
                text.position += bytes.len();
                Some(bytes)
            }
            Object::Pipe(end) => {
                let incoming = end.incoming.as_ref().ok_or(Errno(libc::EBADF))?;
                take_from(&mut incoming.lock(), limit, peeks)
            }
            Object::Eventfd(eventfd) => match eventfd.value {
                _ if limit < 8 => return Err(Errno(libc::EINVAL)),
                0 => None,
                value => {
                    let taken = if eventfd.is_semaphore { 1 } else { value };
                    eventfd.value -= taken;
                    Some(taken.to_ne_bytes().to_vec())
                }
            },
            Object::Timerfd(timer) => {
                timer.take_expirations(now).map(|ends| ends.to_ne_bytes().to_vec())
            }
            Object::Tcp(tcp) => {
                let received = tcp.receive(&mut Context::from_waker(&waker), limit, peeks)?;
                if let (Some(bytes), Some(connection), false) = (&received, tcp.number, peeks) {
                    let observer = Arc::clone(&self.observer);
                    observer.on_receive(connection, bytes);
                }
                received
            }
            Object::Udp(udp) => udp.receive(limit),
            Object::Stub => None,
            Object::Output(_) | Object::Epoll(_) => return Err(Errno(libc::EINVAL)),
        };
        if taken.as_ref().is_some_and(|bytes| !bytes.is_empty()) {
            self.needs_retry = true;
        }
        Ok(taken)
    }

    pub fn write(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        if self.is_host_fd(call.arguments[0]) {
            let length = self.iovecs(call)?.iter().map(|iovec| iovec.length).sum();
            return self.write_file(call, length);
        }
        let object = self.object(call.arguments[0])?;
        let iovecs = self.iovecs(call)?;
        let bytes = self.gather(&iovecs, MAX_TRANSFER_BYTES)?;
        self.send(object, &bytes, 0)
    }

    /// Writes to an object, and raises `SIGPIPE` on `EPIPE`. `flags` are those of send(2).
    pub fn send(&mut self, object: ObjectId, bytes: &[u8], flags: i32) -> Result<Outcome, Errno> {
        match self.try_write(object, bytes) {
            Ok(Some(written)) => Ok(Outcome::Return(written as i64)),
            Ok(None) => self.wait_for(object, flags),
            Err(Errno(libc::EPIPE)) if flags & libc::MSG_NOSIGNAL == 0 => {
                self.signal_caller(libc::SIGPIPE)?;
                Err(Errno(libc::EPIPE))
            }
            Err(error) => Err(error),
        }
    }

    /// Writes to an object and returns the number of bytes written; `None` if the write would block.
    fn try_write(&mut self, id: ObjectId, bytes: &[u8]) -> Result<Option<usize>, Errno> {
        let waker = self.waker();
        if let Object::Tcp(tcp) = &self.opened(id).object
            && let Some(connection) = tcp.number
        {
            self.observer.before_send(connection);
            if !self.observer.is_alive() {
                // A fault triggered by this send has stopped the machine.
                return Ok(None);
            }
        }
        let put = match &mut self.opened(id).object {
            Object::Output(output) => {
                let output = *output;
                self.print(output, bytes);
                Some(bytes.len())
            }
            Object::Pipe(end) => {
                let outgoing = end.outgoing.as_ref().ok_or(Errno(libc::EBADF))?;
                put_into(&mut outgoing.lock(), bytes)?
            }
            Object::Eventfd(eventfd) => {
                let number = bytes.first_chunk().ok_or(Errno(libc::EINVAL))?;
                let sum = eventfd.value.checked_add(u64::from_ne_bytes(*number));
                sum.filter(|sum| *sum < u64::MAX).map(|sum| {
                    eventfd.value = sum;
                    eventfd.writes += 1;
                    8
                })
            }
            Object::Tcp(tcp) => {
                let sent = tcp.send(&mut Context::from_waker(&waker), bytes)?;
                if let (Some(length), Some(connection)) = (sent, tcp.number) {
                    let observer = Arc::clone(&self.observer);
                    observer.on_send(connection, &bytes[..length]);
                }
                sent
            }
            Object::Udp(udp) => {
                let server = udp.peer.ok_or(Errno(libc::EDESTADDRREQ))?;
                return self.send_datagram(id, bytes, server).map(Some);
            }
            Object::Random => Some(bytes.len()),
            Object::Text(_) | Object::Timerfd(_) | Object::Epoll(_) | Object::Stub => {
                return Err(Errno(libc::EINVAL));
            }
        };
        self.needs_retry = true;
        Ok(put)
    }

    pub fn pread(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let object = self.object(call.arguments[0])?;
        let position = call.arguments[3] as usize;
        let Object::Text(text) = &mut self.opened(object).object else {
            return Err(Errno(libc::ESPIPE));
        };
        let before = std::mem::replace(&mut text.position, position.min(text.content.len()));
        let result = self.read(call);
        if let Object::Text(text) = &mut self.opened(object).object {
            text.position = before;
        }
        result
    }

    pub fn lseek(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [number, offset, whence, ..] = call.arguments;
        let object = self.object(number)?;
        let Object::Text(Text { content, position }) = &mut self.opened(object).object else {
            return Err(Errno(libc::ESPIPE));
        };
        let from = match whence as i32 {
            libc::SEEK_SET => 0,
            libc::SEEK_CUR => *position,
            libc::SEEK_END => content.len(),
            _ => return Err(Errno(libc::EINVAL)),
        };
        let to = from.checked_add_signed(offset as isize).ok_or(Errno(libc::EINVAL))?;
        *position = to.min(content.len());
        Ok(Outcome::Return(to as i64))
    }

    pub fn ioctl(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [number, request, argument, ..] = call.arguments;
        if self.is_host_fd(number) {
            return Ok(Outcome::PassThrough);
        }
        let object = self.object(number)?;
        match request as libc::Ioctl {
            libc::FIONBIO => {
                self.opened(object).is_nonblocking = self.read_int(argument)? != 0;
            }
            libc::FIONREAD => {
                let readable = self.readable(object);
                self.write_int(argument, readable as i32)?;
            }
            libc::FIOCLEX | libc::FIONCLEX => {
                if let Some(descriptor) = self.process_mut().descriptors.get_mut(number as i32) {
                    descriptor.closes_on_exec = request as libc::Ioctl == libc::FIOCLEX;
                }
            }
            // No virtual descriptor is a terminal.
            _ => return Err(Errno(libc::ENOTTY)),
        }
        Ok(Outcome::Return(0))
    }

    /// Returns the number of bytes that can be read without blocking (`FIONREAD`).
    fn readable(&mut self, id: ObjectId) -> usize {
        let waker = self.waker();
        match &mut self.opened(id).object {
            Object::Text(text) => text.content.len() - text.position,
            Object::Pipe(PipeEnd { incoming: Some(incoming), .. }) => incoming.lock().bytes.len(),
            Object::Tcp(tcp) => tcp.readable(&mut Context::from_waker(&waker)),
            Object::Udp(udp) => udp.readable(),
            _ => 0,
        }
    }

    /// pipe(2) and pipe2(2).
    pub fn pipe(&mut self, call: &Syscall, flags: u64) -> Result<Outcome, Errno> {
        let queue = Some(Arc::new(Lock::new(PipeBuffer::default())));
        let reader = PipeEnd { incoming: queue.clone(), outgoing: None, is_socket: false };
        let writer = PipeEnd { incoming: None, outgoing: queue, is_socket: false };
        self.open_pair([Object::Pipe(reader), Object::Pipe(writer)], flags, call.arguments[0])
    }

    pub fn eventfd(&mut self, call: &Syscall, flags: u64) -> Result<Outcome, Errno> {
        let is_semaphore = flags as i32 & libc::EFD_SEMAPHORE != 0;
        let value = u64::from(call.arguments[0] as u32);
        self.open_object(Object::Eventfd(Eventfd { value, is_semaphore, writes: 0 }), flags)
    }

    pub fn timerfd_create(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let timer = Timerfd { clock: call.arguments[0], ..Timerfd::default() };
        self.open_object(Object::Timerfd(timer), call.arguments[1])
    }

    fn timer(&mut self, number: u64) -> Result<&mut Timerfd, Errno> {
        let object = self.object(number)?;
        match &mut self.opened(object).object {
            Object::Timerfd(timer) => Ok(timer),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    pub fn timerfd_settime(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [number, flags, new, old, ..] = call.arguments;
        if old != 0 {
            self.write_timer(number, old)?;
        }
        let interval = self.read_time(new)?;
        let first = self.read_time(new + 16)?;
        let clock = self.timer(number)?.clock;
        let is_absolute = flags as i32 & libc::TFD_TIMER_ABSTIME != 0;
        let deadline =
            if is_absolute { self.to_env_time(clock, first) } else { self.clock.now + first };
        let timer = self.timer(number)?;
        timer.deadline = (first != 0).then_some(deadline);
        timer.interval = interval;
        self.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    pub fn timerfd_gettime(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        self.write_timer(call.arguments[0], call.arguments[1])?;
        Ok(Outcome::Return(0))
    }

    /// Writes a timerfd's interval and remaining time as a `struct itimerspec`.
    fn write_timer(&mut self, number: u64, address: u64) -> Result<(), Errno> {
        let now = self.clock.now;
        let timer = self.timer(number)?;
        let interval = timer.interval;
        let left = timer.deadline.map_or(0, |deadline| deadline.saturating_sub(now).max(1));
        self.write_time(address, interval)?;
        self.write_time(address + 16, left)
    }

    /// inotify_init(2). The instance never reports an event.
    pub fn inotify_init(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        self.open_object(Object::Stub, call.arguments[0])
    }

    /// sendfile(2).
    pub fn sendfile(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [to, from, offset, length, ..] = call.arguments;
        if self.is_host_fd(to) && self.is_host_fd(from) {
            return Ok(Outcome::PassThrough);
        }
        // A null offset would require updating the file offset. On `EINVAL`, programs fall back to read and write.
        if offset == 0 || !self.is_host_fd(from) {
            return Err(Errno(libc::EINVAL));
        }
        let [position] = self.read_words(offset)?;
        let length = (length as usize).min(MAX_TRANSFER_BYTES);
        let bytes = files::read_open_file(self.process().id, from as i32, position, length)?;
        let object = self.object(to)?;
        let outcome = self.send(object, &bytes, 0)?;
        if let Outcome::Return(sent) = outcome {
            self.write_words(offset, &[position + sent as u64])?;
        }
        Ok(outcome)
    }
}

impl Timerfd {
    /// Returns the number of expirations since the last read and rearms the timer; `None` if there were none.
    fn take_expirations(&mut self, now: u64) -> Option<u64> {
        let deadline = self.deadline.filter(|deadline| *deadline <= now)?;
        let more = (now - deadline).checked_div(self.interval);
        self.deadline = more.map(|more| deadline + (more + 1) * self.interval);
        Some(more.unwrap_or(0) + 1)
    }
}

/// Reads up to `limit` bytes from a pipe's buffer; `None` if the read would block.
fn take_from(queue: &mut PipeBuffer, limit: usize, peeks: bool) -> Option<Vec<u8>> {
    if queue.bytes.is_empty() {
        return queue.is_write_closed.then(Vec::new);
    }
    let length = limit.min(queue.bytes.len());
    if peeks {
        return Some(queue.bytes.range(..length).copied().collect());
    }
    queue.reads += 1;
    Some(queue.bytes.drain(..length).collect())
}

/// Writes as many bytes as fit into a pipe's buffer; `None` if it is full.
fn put_into(queue: &mut PipeBuffer, bytes: &[u8]) -> Result<Option<usize>, Errno> {
    if queue.is_read_closed {
        return Err(Errno(libc::EPIPE));
    }
    let capacity = PIPE_BYTES.saturating_sub(queue.bytes.len()).min(bytes.len());
    if capacity == 0 && !bytes.is_empty() {
        return Ok(None);
    }
    queue.bytes.extend(&bytes[..capacity]);
    queue.writes += 1;
    Ok(Some(capacity))
}
