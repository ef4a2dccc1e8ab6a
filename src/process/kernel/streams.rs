//! read(2), write(2) and related calls on virtual descriptors, and the calls that create pipes and eventfds.

use std::{collections::VecDeque, sync::Arc};

use retrial_env::Lock;
use retrial_trap::Syscall;

use crate::{
    descriptors::{Eventfd, Object, ObjectId, PipeBuffer, PipeEnd, Text},
    errno::Errno,
    kernel::Kernel,
    memory::{Iovec, total_length, without_first},
    polling::{ERROR, HANG_UP, OUT},
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The most bytes that one read transfers, and the largest datagram.
pub(crate) const MAX_TRANSFER_BYTES: usize = 1 << 20;

/// How many bytes of a long write are copied at a time.
pub(crate) const CHUNK_BYTES: usize = 128 << 10;

/// What a blocked call wants to do with an object.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Direction {
    Read,
    Write,
}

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

    pub fn read(&mut self, call: &Syscall) -> SyscallResult {
        if self.is_host_fd(call.arguments[0]) {
            return Ok(Outcome::PassThrough);
        }
        let object = self.object(call.arguments[0])?;
        let iovecs = self.iovecs(call)?;
        let limit = total_length(&iovecs)?.min(MAX_TRANSFER_BYTES);
        if limit == 0 && matches!(self.opened(object).object, Object::Pipe(_) | Object::Socket(_)) {
            return Ok(Outcome::Return(0));
        }
        match self.try_read(object, limit, false)? {
            Some(bytes) => {
                self.scatter(&iovecs, &bytes)?;
                Ok(Outcome::Return(bytes.len() as i64))
            }
            None => self.wait_for(object, Direction::Read, 0, 0),
        }
    }

    /// Blocks until the object may be ready, unless the descriptor or the call's `MSG_*` flags forbid that or the
    /// socket's timeout has passed. A call that ends so returns `done`, what it has transferred, or else `EAGAIN`.
    pub fn wait_for(
        &mut self,
        object: ObjectId,
        direction: Direction,
        flags: i32,
        done: usize,
    ) -> SyscallResult {
        let now = self.clock.now;
        let timeout = self.as_socket(object).and_then(|id| self.sockets[id].timeout(direction));
        let deadline = match &self.thread().previous_wait {
            Some(earlier) => earlier.deadline,
            None => timeout.and_then(|timeout| now.checked_add(timeout)),
        };
        let may_wait = !self.opened(object).is_nonblocking
            && flags & libc::MSG_DONTWAIT == 0
            && deadline.is_none_or(|deadline| deadline > now);
        let timeout_result = if done > 0 { done as i64 } else { -i64::from(libc::EAGAIN) };
        match done {
            _ if may_wait => Ok(Outcome::Block(Wait { on: On::Io, deadline, timeout_result })),
            0 => Err(Errno(libc::EAGAIN)),
            _ => Ok(Outcome::Return(timeout_result)),
        }
    }

    /// Returns what the current call had transferred when it blocked in [`Self::wait_for`].
    pub fn transferred(&self) -> usize {
        let wait = self.thread().previous_wait.as_ref();
        wait.map_or(0, |wait| wait.timeout_result.max(0) as usize)
    }

    /// Reads up to `limit` bytes from an object. Returns no bytes at end of file, and `None` if the read would block.
    pub fn try_read(
        &mut self,
        id: ObjectId,
        limit: usize,
        peeks: bool,
    ) -> Result<Option<Vec<u8>>, Errno> {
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
                if limit < 8 {
                    return Err(Errno(libc::EINVAL));
                }
                timer.countdown.take_expirations(now).map(|ends| ends.to_ne_bytes().to_vec())
            }
            &mut Object::Socket(socket) => return self.read_socket(socket, limit, peeks),
            &mut Object::Signalfd(set) => self.read_signalfd(set, limit)?,
            Object::Pidfd(_) => return Err(Errno(libc::EINVAL)),
            Object::Inotify(inotify) => inotify.lock().read(limit)?,
            Object::Stub => None,
            Object::Output(_) | Object::Epoll(_) => return Err(Errno(libc::EINVAL)),
        };
        if !peeks && taken.as_ref().is_some_and(|bytes| !bytes.is_empty()) {
            self.tasks.needs_retry = true;
        }
        Ok(taken)
    }

    pub fn write(&mut self, call: &Syscall) -> SyscallResult {
        let has_offset = [libc::SYS_pwrite64, libc::SYS_pwritev].contains(&call.number.into());
        if self.is_host_fd(call.arguments[0]) {
            let offset = has_offset.then_some(call.arguments[3]);
            return self.write_file(call.arguments[0], &self.iovecs(call)?, offset);
        }
        let object = self.object(call.arguments[0])?;
        let iovecs = self.iovecs(call)?;
        if has_offset {
            return Err(Errno(libc::ESPIPE));
        }
        match self.opened(object).object {
            Object::Socket(_) => {
                self.send_plain(crate::abi::arguments::Fd(call.arguments[0] as i32), &iovecs)
            }
            Object::Pipe(_) | Object::Output(_) => {
                let write = |kernel: &mut Kernel, bytes: &[u8]| kernel.try_write(object, bytes);
                self.write_whole(object, &iovecs, 0, self.transferred(), write)
            }
            _ => match self.try_write(object, &self.gather(&iovecs, MAX_TRANSFER_BYTES)?)? {
                Some(written) => Ok(Outcome::Return(written as i64)),
                None => self.wait_for(object, Direction::Write, 0, 0),
            },
        }
    }

    /// Writes all that follows the first `done` bytes to a byte stream, blocking as often as it takes. `flags` are
    /// those of send(2), and `write` behaves as [`Self::try_write`].
    pub fn write_whole(
        &mut self,
        object: ObjectId,
        iovecs: &[Iovec],
        flags: i32,
        mut done: usize,
        mut write: impl FnMut(&mut Kernel, &[u8]) -> Result<Option<usize>, Errno>,
    ) -> SyscallResult {
        let total = total_length(iovecs)?;
        while !self.is_still_full(object) {
            let bytes = match done {
                0 => self.gather(iovecs, CHUNK_BYTES),
                _ => self.gather(
                    &without_first(iovecs, done),
                    CHUNK_BYTES.min(total.saturating_sub(done)),
                ),
            };
            match bytes.and_then(|bytes| write(self, &bytes)) {
                Ok(Some(written)) => done += written,
                Ok(None) => break,
                Err(error) if done == 0 => return self.fail_write(error, flags),
                Err(error) => {
                    // A pipe raises `SIGPIPE` even so. A socket leaves its error to the next call.
                    match self.as_socket(object) {
                        Some(socket) => self.sockets.postpone_error(socket, error),
                        None => drop(self.fail_write::<()>(error, flags)),
                    }
                    return Ok(Outcome::Return(done as i64));
                }
            }
            if done >= total || self.has_printed_too_much() {
                return Ok(Outcome::Return(done as i64));
            }
        }
        self.wait_for(object, Direction::Write, flags, done)
    }

    /// True if the current call is a blocked write that need not try again yet, which saves copying its data.
    pub fn is_still_full(&mut self, object: ObjectId) -> bool {
        self.thread().previous_wait.is_some()
            && self.readiness(object).events & (OUT | ERROR | HANG_UP) == 0
    }

    /// Returns the error of a write, and raises `SIGPIPE` if that is `EPIPE`. `flags` are those of send(2).
    pub fn fail_write<T>(&mut self, error: Errno, flags: i32) -> Result<T, Errno> {
        if error == Errno(libc::EPIPE) && flags & libc::MSG_NOSIGNAL == 0 {
            self.signal_caller(libc::SIGPIPE)?;
        }
        Err(error)
    }

    /// Writes to an object and returns the number of bytes written; `None` if the write would block.
    pub fn try_write(&mut self, id: ObjectId, bytes: &[u8]) -> Result<Option<usize>, Errno> {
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
                if *number == [u8::MAX; 8] {
                    return Err(Errno(libc::EINVAL));
                }
                let sum = eventfd.value.checked_add(u64::from_ne_bytes(*number));
                sum.filter(|sum| *sum < u64::MAX).map(|sum| {
                    eventfd.value = sum;
                    eventfd.writes += 1;
                    8
                })
            }
            &mut Object::Socket(socket) => return self.write_socket(socket, bytes),
            Object::Random => Some(bytes.len()),
            Object::Signalfd(_) | Object::Pidfd(_) | Object::Inotify(_) => {
                return Err(Errno(libc::EINVAL));
            }
            Object::Text(_) | Object::Timerfd(_) | Object::Epoll(_) | Object::Stub => {
                return Err(Errno(libc::EINVAL));
            }
        };
        self.tasks.needs_retry |= put.is_some();
        Ok(put)
    }

    pub fn pread(&mut self, call: &Syscall) -> SyscallResult {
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

    pub fn lseek(&mut self, call: &Syscall) -> SyscallResult {
        let [number, offset, whence, ..] = call.arguments;
        let object = self.object(number)?;
        let (content, position) = match &mut self.opened(object).object {
            Object::Text(Text { content, position }) => (content, position),
            Object::Random => return Ok(Outcome::Return(0)),
            _ => return Err(Errno(libc::ESPIPE)),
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

    pub fn ioctl(&mut self, call: &Syscall) -> SyscallResult {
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
                let readable = self.readable(object)?;
                self.write_int(argument, readable as i32)?;
            }
            libc::FIOCLEX | libc::FIONCLEX => {
                if let Some(descriptor) = self.process_mut().descriptors.get_mut(number as i32) {
                    descriptor.closes_on_exec = request as libc::Ioctl == libc::FIOCLEX;
                }
                // The placeholder has the flag too.
                return Ok(Outcome::PassThrough);
            }
            _ if self.as_socket(object).is_some() => {
                let memory = self.memory();
                self.net().ioctl(
                    memory,
                    u64::from(request as u32),
                    crate::abi::arguments::Ptr::new(argument),
                )?;
            }
            // No virtual descriptor is a terminal.
            _ => return Err(Errno(libc::ENOTTY)),
        }
        Ok(Outcome::Return(0))
    }

    /// Returns the number of bytes that can be read without blocking (`FIONREAD`).
    fn readable(&mut self, id: ObjectId) -> Result<usize, Errno> {
        match &self.opened(id).object {
            Object::Text(text) => Ok(text.content.len() - text.position),
            Object::Pipe(end) => {
                let buffer = end.incoming.as_ref().or(end.outgoing.as_ref());
                Ok(buffer.map_or(0, |buffer| buffer.lock().bytes.len()))
            }
            Object::Inotify(inotify) => Ok(inotify.lock().readable()),
            &Object::Socket(socket) => self.net().readable(socket),
            _ => Ok(0),
        }
    }

    /// pipe(2) and pipe2(2).
    pub fn pipe(&mut self, call: &Syscall, flags: u64) -> SyscallResult {
        let queue = Some(Arc::new(Lock::new(PipeBuffer::default())));
        let reader = PipeEnd { incoming: queue.clone(), outgoing: None };
        let writer = PipeEnd { incoming: None, outgoing: queue };
        self.open_pair([Object::Pipe(reader), Object::Pipe(writer)], flags, call.arguments[0])
    }

    pub fn eventfd(&mut self, call: &Syscall, flags: u64) -> SyscallResult {
        let is_semaphore = flags as i32 & libc::EFD_SEMAPHORE != 0;
        let value = u64::from(call.arguments[0] as u32);
        self.open_object(Object::Eventfd(Eventfd { value, is_semaphore, writes: 0 }), flags)
    }
}

/// Copies the first `length` bytes of a queue.
pub(crate) fn copy_front(from: &VecDeque<u8>, length: usize, into: &mut Vec<u8>) {
    let (front, back) = from.as_slices();
    let first = length.min(front.len());
    into.extend_from_slice(&front[..first]);
    into.extend_from_slice(&back[..length - first]);
}

/// Reads up to `limit` bytes from a pipe's buffer; `None` if the read would block.
fn take_from(queue: &mut PipeBuffer, limit: usize, peeks: bool) -> Option<Vec<u8>> {
    if queue.bytes.is_empty() {
        return queue.is_write_closed.then(Vec::new);
    }
    let length = limit.min(queue.bytes.len());
    let mut bytes = Vec::new();
    copy_front(&queue.bytes, length, &mut bytes);
    if !peeks {
        queue.reads += 1;
        queue.bytes.drain(..length);
    }
    Some(bytes)
}

/// Writes as many bytes as fit into a pipe's buffer; `None` if it is full. Up to `PIPE_BUF` bytes are never split.
fn put_into(queue: &mut PipeBuffer, bytes: &[u8]) -> Result<Option<usize>, Errno> {
    if bytes.is_empty() {
        return Ok(Some(0));
    }
    if queue.is_read_closed {
        return Err(Errno(libc::EPIPE));
    }
    let capacity = queue.capacity().saturating_sub(queue.bytes.len()).min(bytes.len());
    if capacity < bytes.len().min(libc::PIPE_BUF) {
        return Ok(None);
    }
    queue.bytes.extend(&bytes[..capacity]);
    queue.writes += 1;
    Ok(Some(capacity))
}
