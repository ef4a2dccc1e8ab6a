//! read(2), write(2) and related calls on virtual descriptors, and the calls that create pipes, eventfds and timerfds.

use retrial_env::Lock;
use std::{sync::Arc, task::Context};

use retrial_trap::Call;

use crate::{
    descriptors::{Counter, End, Object, ObjectId, PIPE_BYTES, Queue, Text, Timer},
    errno::Errno,
    files,
    kernel::{Kernel, On, Reply, Wait},
    memory::Part,
};

/// The most bytes that one call transfers.
pub(crate) const MOST_BYTES: usize = 1 << 20;

impl Kernel {
    /// Returns the buffers of a read or write call, whether vectored or not.
    fn parts(&self, call: &Call) -> Result<Vec<Part>, Errno> {
        let [_, address, length, ..] = call.arguments;
        let is_list = [libc::SYS_readv, libc::SYS_writev, libc::SYS_preadv, libc::SYS_pwritev];
        if is_list.contains(&i64::from(call.number)) {
            return self.read_parts(address, length);
        }
        Ok(vec![Part { address, length: length as usize }])
    }

    pub fn read(&mut self, call: &Call) -> Result<Reply, Errno> {
        if self.is_of_system(call.arguments[0]) {
            return Ok(Reply::Run);
        }
        let object = self.object(call.arguments[0])?;
        let parts = self.parts(call)?;
        self.receive(object, &parts, 0)
    }

    /// Reads from an object into the caller's buffers. `flags` are those of recv(2).
    pub fn receive(
        &mut self,
        object: ObjectId,
        parts: &[Part],
        flags: i32,
    ) -> Result<Reply, Errno> {
        let limit = parts.iter().map(|part| part.length).sum::<usize>().min(MOST_BYTES);
        match self.take(object, limit, flags & libc::MSG_PEEK != 0)? {
            Some(bytes) => {
                self.scatter(parts, &bytes)?;
                Ok(Reply::Value(bytes.len() as i64))
            }
            None => self.wait_for(object, flags),
        }
    }

    /// Blocks until the object may be ready; `EAGAIN` if the descriptor or the call is non-blocking.
    pub fn wait_for(&mut self, object: ObjectId, flags: i32) -> Result<Reply, Errno> {
        let now = self.clock.now;
        let opened = self.opened(object);
        if opened.is_nonblocking || flags & libc::MSG_DONTWAIT != 0 {
            return Err(Errno(libc::EAGAIN));
        }
        let patience = match &opened.object {
            Object::Tcp(tcp) => tcp.patience,
            Object::Udp(udp) => udp.patience,
            _ => None,
        };
        let deadline = match &self.thread().earlier {
            Some(earlier) => earlier.deadline,
            None => patience.map(|patience| now + patience),
        };
        Ok(Reply::Wait(Wait { on: On::News, deadline, late: -i64::from(libc::EAGAIN) }))
    }

    /// Reads up to `limit` bytes from an object. Returns no bytes at end of file, and `None` if the read would block.
    fn take(&mut self, id: ObjectId, limit: usize, peeks: bool) -> Result<Option<Vec<u8>>, Errno> {
        let waker = self.waker();
        let now = self.clock.now;
        let taken = match &mut self.opened(id).object {
            Object::Random => return Ok(Some(self.draw(limit))),
            Object::Text(text) => {
                let rest = &text.content.as_bytes()[text.position..];
                let bytes = rest[..limit.min(rest.len())].to_vec();
                text.position += bytes.len();
                Some(bytes)
            }
            Object::End(end) => {
                let incoming = end.incoming.as_ref().ok_or(Errno(libc::EBADF))?;
                take_from(&mut incoming.lock(), limit, peeks)
            }
            Object::Counter(counter) => match counter.value {
                _ if limit < 8 => return Err(Errno(libc::EINVAL)),
                0 => None,
                value => {
                    let taken = if counter.is_semaphore { 1 } else { value };
                    counter.value -= taken;
                    Some(taken.to_ne_bytes().to_vec())
                }
            },
            Object::Timer(timer) => timer.ends_until(now).map(|ends| ends.to_ne_bytes().to_vec()),
            Object::Tcp(tcp) => {
                let received = tcp.receive(&mut Context::from_waker(&waker), limit, peeks)?;
                if let (Some(bytes), Some(connection), false) = (&received, tcp.number, peeks) {
                    let observer = Arc::clone(&self.observer);
                    observer.received(connection, bytes);
                }
                received
            }
            Object::Udp(udp) => udp.receive(limit),
            Object::Silent => None,
            Object::Output(_) | Object::Epoll(_) => return Err(Errno(libc::EINVAL)),
        };
        if taken.as_ref().is_some_and(|bytes| !bytes.is_empty()) {
            self.news = true;
        }
        Ok(taken)
    }

    pub fn write(&mut self, call: &Call) -> Result<Reply, Errno> {
        if self.is_of_system(call.arguments[0]) {
            let length = self.parts(call)?.iter().map(|part| part.length).sum();
            return self.write_file(call, length);
        }
        let object = self.object(call.arguments[0])?;
        let parts = self.parts(call)?;
        let bytes = self.gather(&parts, MOST_BYTES)?;
        self.send(object, &bytes, 0)
    }

    /// Writes to an object, and raises `SIGPIPE` on `EPIPE`. `flags` are those of send(2).
    pub fn send(&mut self, object: ObjectId, bytes: &[u8], flags: i32) -> Result<Reply, Errno> {
        match self.put(object, bytes) {
            Ok(Some(written)) => Ok(Reply::Value(written as i64)),
            Ok(None) => self.wait_for(object, flags),
            Err(Errno(libc::EPIPE)) if flags & libc::MSG_NOSIGNAL == 0 => {
                self.signal_caller(libc::SIGPIPE)?;
                Err(Errno(libc::EPIPE))
            }
            Err(error) => Err(error),
        }
    }

    /// Writes to an object and returns the number of bytes written; `None` if the write would block.
    fn put(&mut self, id: ObjectId, bytes: &[u8]) -> Result<Option<usize>, Errno> {
        let waker = self.waker();
        if let Object::Tcp(tcp) = &self.opened(id).object
            && let Some(connection) = tcp.number
        {
            self.observer.sends(connection);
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
            Object::End(end) => {
                let outgoing = end.outgoing.as_ref().ok_or(Errno(libc::EBADF))?;
                put_into(&mut outgoing.lock(), bytes)?
            }
            Object::Counter(counter) => {
                let number = bytes.first_chunk().ok_or(Errno(libc::EINVAL))?;
                let sum = counter.value.checked_add(u64::from_ne_bytes(*number));
                sum.filter(|sum| *sum < u64::MAX).map(|sum| {
                    counter.value = sum;
                    counter.arrivals += 1;
                    8
                })
            }
            Object::Tcp(tcp) => {
                let sent = tcp.send(&mut Context::from_waker(&waker), bytes)?;
                if let (Some(length), Some(connection)) = (sent, tcp.number) {
                    let observer = Arc::clone(&self.observer);
                    observer.sent(connection, &bytes[..length]);
                }
                sent
            }
            Object::Udp(udp) => {
                let server = udp.peer.ok_or(Errno(libc::EDESTADDRREQ))?;
                return self.send_datagram(id, bytes, server).map(Some);
            }
            Object::Random => Some(bytes.len()),
            Object::Text(_) | Object::Timer(_) | Object::Epoll(_) | Object::Silent => {
                return Err(Errno(libc::EINVAL));
            }
        };
        self.news = true;
        Ok(put)
    }

    pub fn pread(&mut self, call: &Call) -> Result<Reply, Errno> {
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

    pub fn lseek(&mut self, call: &Call) -> Result<Reply, Errno> {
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
        Ok(Reply::Value(to as i64))
    }

    pub fn ioctl(&mut self, call: &Call) -> Result<Reply, Errno> {
        let [number, request, argument, ..] = call.arguments;
        if self.is_of_system(number) {
            return Ok(Reply::Run);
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
        Ok(Reply::Value(0))
    }

    /// Returns the number of bytes that can be read without blocking (`FIONREAD`).
    fn readable(&mut self, id: ObjectId) -> usize {
        let waker = self.waker();
        match &mut self.opened(id).object {
            Object::Text(text) => text.content.len() - text.position,
            Object::End(End { incoming: Some(incoming), .. }) => incoming.lock().bytes.len(),
            Object::Tcp(tcp) => tcp.readable(&mut Context::from_waker(&waker)),
            Object::Udp(udp) => udp.readable(),
            _ => 0,
        }
    }

    /// pipe(2) and pipe2(2).
    pub fn pipe(&mut self, call: &Call, flags: u64) -> Result<Reply, Errno> {
        let queue = Some(Arc::new(Lock::new(Queue::default())));
        let reader = End { incoming: queue.clone(), outgoing: None, is_socket: false };
        let writer = End { incoming: None, outgoing: queue, is_socket: false };
        self.open_both([Object::End(reader), Object::End(writer)], flags, call.arguments[0])
    }

    pub fn eventfd(&mut self, call: &Call, flags: u64) -> Result<Reply, Errno> {
        let is_semaphore = flags as i32 & libc::EFD_SEMAPHORE != 0;
        let value = u64::from(call.arguments[0] as u32);
        self.open_object(Object::Counter(Counter { value, is_semaphore, arrivals: 0 }), flags)
    }

    pub fn timerfd_create(&mut self, call: &Call) -> Result<Reply, Errno> {
        let timer = Timer { clock: call.arguments[0], ..Timer::default() };
        self.open_object(Object::Timer(timer), call.arguments[1])
    }

    fn timer(&mut self, number: u64) -> Result<&mut Timer, Errno> {
        let object = self.object(number)?;
        match &mut self.opened(object).object {
            Object::Timer(timer) => Ok(timer),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    pub fn timerfd_settime(&mut self, call: &Call) -> Result<Reply, Errno> {
        let [number, flags, new, old, ..] = call.arguments;
        if old != 0 {
            self.write_timer(number, old)?;
        }
        let interval = self.read_time(new)?;
        let first = self.read_time(new + 16)?;
        let clock = self.timer(number)?.clock;
        let is_absolute = flags as i32 & libc::TFD_TIMER_ABSTIME != 0;
        let deadline = if is_absolute { self.moment(clock, first) } else { self.clock.now + first };
        let timer = self.timer(number)?;
        timer.deadline = (first != 0).then_some(deadline);
        timer.interval = interval;
        self.news = true;
        Ok(Reply::Value(0))
    }

    pub fn timerfd_gettime(&mut self, call: &Call) -> Result<Reply, Errno> {
        self.write_timer(call.arguments[0], call.arguments[1])?;
        Ok(Reply::Value(0))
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
    pub fn inotify_init(&mut self, call: &Call) -> Result<Reply, Errno> {
        self.open_object(Object::Silent, call.arguments[0])
    }

    /// sendfile(2).
    pub fn sendfile(&mut self, call: &Call) -> Result<Reply, Errno> {
        let [to, from, offset, length, ..] = call.arguments;
        if self.is_of_system(to) && self.is_of_system(from) {
            return Ok(Reply::Run);
        }
        // A null offset would require updating the file offset. On `EINVAL`, programs fall back to read and write.
        if offset == 0 || !self.is_of_system(from) {
            return Err(Errno(libc::EINVAL));
        }
        let [position] = self.read_numbers(offset)?;
        let length = (length as usize).min(MOST_BYTES);
        let bytes = files::read_open_file(self.process().id, from as i32, position, length)?;
        let object = self.object(to)?;
        let reply = self.send(object, &bytes, 0)?;
        if let Reply::Value(sent) = reply {
            self.write_numbers(offset, &[position + sent as u64])?;
        }
        Ok(reply)
    }
}

impl Timer {
    /// Returns the number of expirations since the last read and rearms the timer; `None` if there were none.
    fn ends_until(&mut self, now: u64) -> Option<u64> {
        let deadline = self.deadline.filter(|deadline| *deadline <= now)?;
        let more = (now - deadline).checked_div(self.interval);
        self.deadline = more.map(|more| deadline + (more + 1) * self.interval);
        Some(more.unwrap_or(0) + 1)
    }
}

/// Reads up to `limit` bytes from a pipe's buffer; `None` if the read would block.
fn take_from(queue: &mut Queue, limit: usize, peeks: bool) -> Option<Vec<u8>> {
    if queue.bytes.is_empty() {
        return queue.is_finished.then(Vec::new);
    }
    let length = limit.min(queue.bytes.len());
    if peeks {
        return Some(queue.bytes.range(..length).copied().collect());
    }
    queue.departures += 1;
    Some(queue.bytes.drain(..length).collect())
}

/// Writes as many bytes as fit into a pipe's buffer; `None` if it is full.
fn put_into(queue: &mut Queue, bytes: &[u8]) -> Result<Option<usize>, Errno> {
    if queue.is_abandoned {
        return Err(Errno(libc::EPIPE));
    }
    let room = PIPE_BYTES.saturating_sub(queue.bytes.len()).min(bytes.len());
    if room == 0 && !bytes.is_empty() {
        return Ok(None);
    }
    queue.bytes.extend(&bytes[..room]);
    queue.arrivals += 1;
    Ok(Some(room))
}
