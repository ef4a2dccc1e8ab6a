//! read(2), write(2) and related calls on virtual descriptors, and the calls that create pipes and eventfds.

use crate::{
    abi::arguments::{Fd, Ptr},
    descriptors::ObjectId,
    errno::Errno,
    kernel::Kernel,
    memory::{Iovec, Memory, total_length, without_first},
    objects::Object,
    pipes::PipeEnd,
    polling::{ERROR, HANG_UP, OUT},
    streams::{CHUNK_BYTES, CopyOut, Direction, Eventfd, MAX_TRANSFER_BYTES},
    wait::{On, Outcome, SyscallResult, Wait},
};

/// The buffers of a read or write. A list is copied in only once the descriptor has been checked.
#[derive(Clone, Copy)]
enum Buffers {
    One(Ptr<u8>, usize),
    Many(Ptr<Iovec>, u64),
}

impl Buffers {
    fn iovecs(self, memory: Memory) -> Result<Vec<Iovec>, Errno> {
        match self {
            Buffers::One(buffer, length) => Ok(vec![Iovec { address: buffer.address(), length }]),
            Buffers::Many(iovecs, count) => memory.read_iovecs(iovecs, count),
        }
    }
}

impl Kernel {
    pub(super) fn pipe2(&mut self, fds: Ptr<i32>, flags: i32) -> SyscallResult {
        self.open_pair(PipeEnd::pair().map(Object::Pipe), flags, fds)
    }

    pub(super) fn eventfd2(&mut self, value: u32, flags: i32) -> SyscallResult {
        let eventfd = Eventfd::new(value, flags & libc::EFD_SEMAPHORE != 0);
        self.open_object(Object::Eventfd(eventfd), flags)
    }

    pub(super) fn read(&mut self, fd: Fd, buffer: Ptr<u8>, count: usize) -> SyscallResult {
        self.read_buffers(fd, Buffers::One(buffer, count))
    }

    pub(super) fn readv(&mut self, fd: Fd, iovecs: Ptr<Iovec>, count: u64) -> SyscallResult {
        self.read_buffers(fd, Buffers::Many(iovecs, count))
    }

    pub(super) fn pread64(
        &mut self,
        fd: Fd,
        buffer: Ptr<u8>,
        count: usize,
        offset: u64,
    ) -> SyscallResult {
        self.read_buffers_at(fd, Buffers::One(buffer, count), offset)
    }

    pub(super) fn preadv(
        &mut self,
        fd: Fd,
        iovecs: Ptr<Iovec>,
        count: u64,
        offset: u64,
    ) -> SyscallResult {
        self.read_buffers_at(fd, Buffers::Many(iovecs, count), offset)
    }

    pub(super) fn write(&mut self, fd: Fd, buffer: Ptr<u8>, count: usize) -> SyscallResult {
        self.write_buffers(fd, Buffers::One(buffer, count), None)
    }

    pub(super) fn writev(&mut self, fd: Fd, iovecs: Ptr<Iovec>, count: u64) -> SyscallResult {
        self.write_buffers(fd, Buffers::Many(iovecs, count), None)
    }

    pub(super) fn pwrite64(
        &mut self,
        fd: Fd,
        buffer: Ptr<u8>,
        count: usize,
        offset: u64,
    ) -> SyscallResult {
        self.write_buffers(fd, Buffers::One(buffer, count), Some(offset))
    }

    pub(super) fn pwritev(
        &mut self,
        fd: Fd,
        iovecs: Ptr<Iovec>,
        count: u64,
        offset: u64,
    ) -> SyscallResult {
        self.write_buffers(fd, Buffers::Many(iovecs, count), Some(offset))
    }

    pub(super) fn lseek(&mut self, fd: Fd, offset: i64, whence: i32) -> SyscallResult {
        let object = self.object(fd)?;
        match &mut self.objects[object].object {
            Object::Text(text) => Ok(Outcome::Return(text.seek(offset, whence)? as i64)),
            Object::Random => Ok(Outcome::Return(0)),
            _ => Err(Errno(libc::ESPIPE)),
        }
    }

    fn read_buffers(&mut self, fd: Fd, buffers: Buffers) -> SyscallResult {
        if self.is_host_fd(fd) {
            return Ok(Outcome::PassThrough);
        }
        let object = self.object(fd)?;
        let iovecs = buffers.iovecs(self.memory())?;
        let limit = total_length(&iovecs)?.min(MAX_TRANSFER_BYTES);
        if limit == 0 && matches!(self.objects[object].object, Object::Pipe(_) | Object::Socket(_))
        {
            return Ok(Outcome::Return(0));
        }
        let memory = self.memory();
        match self.try_read(object, limit, false, |bytes: &[u8]| memory.scatter(&iovecs, bytes))? {
            Some(bytes) => Ok(Outcome::Return(bytes.len() as i64)),
            None => self.wait_for(object, Direction::Read, 0, 0),
        }
    }

    fn read_buffers_at(&mut self, fd: Fd, buffers: Buffers, offset: u64) -> SyscallResult {
        let object = self.object(fd)?;
        let Object::Text(text) = &mut self.objects[object].object else {
            return Err(Errno(libc::ESPIPE));
        };
        let before = text.set_position(offset as usize);
        let result = self.read_buffers(fd, buffers);
        if let Object::Text(text) = &mut self.objects[object].object {
            text.set_position(before);
        }
        result
    }

    fn write_buffers(&mut self, fd: Fd, buffers: Buffers, offset: Option<u64>) -> SyscallResult {
        if self.is_host_fd(fd) {
            return self.write_file(fd, &buffers.iovecs(self.memory())?, offset);
        }
        let object = self.object(fd)?;
        let iovecs = buffers.iovecs(self.memory())?;
        if offset.is_some() {
            return Err(Errno(libc::ESPIPE));
        }
        match self.objects[object].object {
            Object::Socket(_) => self.send_plain(fd, &iovecs),
            Object::Pipe(_) | Object::Output(_) => {
                let write = |kernel: &mut Kernel, bytes: &[u8]| kernel.try_write(object, bytes);
                self.write_whole(object, &iovecs, 0, self.transferred(), write)
            }
            _ => {
                match self.try_write(object, &self.memory().gather(&iovecs, MAX_TRANSFER_BYTES)?)? {
                    Some(written) => Ok(Outcome::Return(written as i64)),
                    None => self.wait_for(object, Direction::Write, 0, 0),
                }
            }
        }
    }

    /// Reads up to `limit` bytes from an object. Returns no bytes at end of file, and `None` if the read would block.
    ///
    /// As on Linux, a byte stream keeps what `copy_out` fails on, and a datagram, a counter or an event is lost.
    pub(super) fn try_read(
        &mut self,
        id: ObjectId,
        limit: usize,
        peeks: bool,
        copy_out: impl CopyOut,
    ) -> Result<Option<Vec<u8>>, Errno> {
        let to_bytes = |count: u64| count.to_ne_bytes().to_vec();
        let (taken, copy_out) = match &mut self.objects[id].object {
            Object::Random => {
                let bytes = self.machine.random_bytes(limit);
                return copy_out(&bytes).map(|()| Some(bytes));
            }
            &mut Object::Socket(socket) => return self.read_socket(socket, limit, peeks, copy_out),
            Object::Text(text) => (Some(text.read(limit, copy_out)?), None),
            Object::Pipe(end) => (end.read(limit, peeks, copy_out)?, None),
            Object::Eventfd(_) | Object::Timerfd(_) if limit < size_of::<u64>() => {
                return Err(Errno(libc::EINVAL));
            }
            Object::Eventfd(eventfd) => (eventfd.read().map(to_bytes), Some(copy_out)),
            Object::Timerfd(timer) => {
                (timer.countdown.take_expirations(self.clock.now).map(to_bytes), Some(copy_out))
            }
            &mut Object::Signalfd(set) => (self.tasks.read_signalfd(set, limit)?, Some(copy_out)),
            Object::Inotify(inotify) => (inotify.lock().read(limit)?, Some(copy_out)),
            Object::Stub => return Ok(None),
            Object::Pidfd(_) | Object::Output(_) | Object::Epoll(_) => {
                return Err(Errno(libc::EINVAL));
            }
        };
        let Some(bytes) = taken else { return Ok(None) };
        self.tasks.needs_retry |= !peeks && !bytes.is_empty();
        copy_out.map_or(Ok(()), |copy_out| copy_out(&bytes))?;
        Ok(Some(bytes))
    }

    /// Writes to an object and returns the number of bytes written; `None` if the write would block.
    pub(super) fn try_write(&mut self, id: ObjectId, bytes: &[u8]) -> Result<Option<usize>, Errno> {
        let put = match &mut self.objects[id].object {
            Object::Output(output) => {
                let output = *output;
                self.reporter.print(&self.tasks, output, bytes);
                Some(bytes.len())
            }
            Object::Pipe(end) => end.write(bytes)?,
            Object::Eventfd(eventfd) => eventfd.write(bytes)?,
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

    /// Writes all that follows the first `done` bytes to a byte stream, blocking as often as it takes. `flags` are
    /// those of send(2), and `write` behaves as [`Self::try_write`].
    pub(super) fn write_whole(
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
                0 => self.memory().gather(iovecs, CHUNK_BYTES),
                _ => self.memory().gather(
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
                    match self.objects.socket(object) {
                        Some(socket) => self.sockets.postpone_error(socket, error),
                        None => drop(self.fail_write::<()>(error, flags)),
                    }
                    return Ok(Outcome::Return(done as i64));
                }
            }
            if done >= total || self.reporter.excess().is_some() {
                return Ok(Outcome::Return(done as i64));
            }
        }
        self.wait_for(object, Direction::Write, flags, done)
    }

    /// True if the current call is a blocked write that need not try again yet, which saves copying its data.
    pub(super) fn is_still_full(&mut self, object: ObjectId) -> bool {
        self.thread().previous_wait.is_some()
            && self.readiness(object, OUT).events & (OUT | ERROR | HANG_UP) == 0
    }

    /// Returns the error of a write, and raises `SIGPIPE` if that is `EPIPE`. `flags` are those of send(2).
    pub(super) fn fail_write<T>(&mut self, error: Errno, flags: i32) -> Result<T, Errno> {
        if error == Errno(libc::EPIPE) && flags & libc::MSG_NOSIGNAL == 0 {
            self.tasks.signal_caller(libc::SIGPIPE)?;
        }
        Err(error)
    }

    /// Blocks until the object may be ready, unless the descriptor or the call's `MSG_*` flags forbid that or the
    /// socket's timeout has passed. A call that ends so returns `done`, what it has transferred, or else `EAGAIN`.
    pub(super) fn wait_for(
        &mut self,
        object: ObjectId,
        direction: Direction,
        flags: i32,
        done: usize,
    ) -> SyscallResult {
        let now = self.clock.now;
        let timeout =
            self.objects.socket(object).and_then(|id| self.sockets[id].timeout(direction));
        let deadline = match &self.thread().previous_wait {
            Some(earlier) => earlier.deadline,
            None => timeout.and_then(|timeout| now.checked_add(timeout)),
        };
        let may_wait = !self.objects[object].is_nonblocking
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
    pub(super) fn transferred(&self) -> usize {
        let wait = self.thread().previous_wait.as_ref();
        wait.map_or(0, |wait| wait.timeout_result.max(0) as usize)
    }
}
