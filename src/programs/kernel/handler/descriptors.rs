//! Opening, duplicating, controlling and closing virtual descriptors.

use std::fs;

use retrial_trap::Syscall;

use crate::{
    abi::{
        arguments::{Fd, Ptr},
        process::Rlimit,
    },
    descriptors::{Descriptor, ObjectId},
    errno::Errno,
    files,
    kernel::Kernel,
    locks::LOCK_COMMANDS,
    numbers,
    objects::Object,
    pipes::PIPE_BYTES,
    policy::{FCNTLS, IOCTLS},
    wait::{On, Outcome, SyscallResult, Wait},
};

impl Kernel {
    pub(super) fn close(&mut self, fd: Fd) -> SyscallResult {
        self.forget_descriptor(fd);
        // The host kernel closes the placeholder.
        Ok(Outcome::PassThrough)
    }

    pub(super) fn close_range(&mut self, first: u32, last: u32, flags: u32) -> SyscallResult {
        if first > last || flags & !(libc::CLOSE_RANGE_CLOEXEC | libc::CLOSE_RANGE_UNSHARE) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        if flags & libc::CLOSE_RANGE_CLOEXEC != 0 {
            self.process_mut().descriptors.close_range_on_exec(first..=last);
        } else {
            let closed = self.process_mut().descriptors.close_range(first..=last);
            self.release_all(closed);
        }
        Ok(Outcome::PassThrough)
    }

    pub(super) fn dup(&mut self, fd: Fd) -> SyscallResult {
        if self.is_host_fd(fd) {
            return Ok(Outcome::PassThrough);
        }
        // Older programs close a standard stream and expect dup(2) to reuse its number.
        match self.numbers().closed_stdio() {
            Some(free) => self.duplicate(fd, free, 0),
            None => self.reopen(fd, 0),
        }
    }

    pub(super) fn dup3(&mut self, from: Fd, to: Fd, flags: i32) -> SyscallResult {
        if from == to || flags & !libc::O_CLOEXEC != 0 {
            return Err(Errno(libc::EINVAL));
        }
        self.dup2(from, to, flags)
    }

    /// dup2(2), with the flags of dup3(2).
    pub(super) fn dup2(&mut self, from: Fd, to: Fd, flags: i32) -> SyscallResult {
        if !self.is_host_fd(from) {
            return self.duplicate(from, to, flags);
        }
        if !self.is_host_fd(to) && self.is_open_on_host(from) {
            self.forget_descriptor(to);
        }
        Ok(Outcome::PassThrough)
    }

    /// Makes `to` refer to the object of the virtual descriptor `from`.
    fn duplicate(&mut self, from: Fd, to: Fd, flags: i32) -> SyscallResult {
        let object = self.object(from)?;
        if to.0 < 0 {
            return Err(Errno(libc::EBADF));
        }
        if from != to {
            let closes_on_exec = flags & libc::O_CLOEXEC != 0;
            self.supervisor.reserve(self.call()?, Some(to.0), closes_on_exec)?;
            self.insert_descriptor(to, Descriptor { object, closes_on_exec });
        }
        Ok(Outcome::Return(to.0.into()))
    }

    pub(super) fn fcntl(&mut self, fd: Fd, command: i32, argument: u64) -> SyscallResult {
        if self.is_host_fd(fd) {
            if !FCNTLS.contains(&(command as u32)) {
                return Err(self
                    .reporter
                    .unsupported(format!("fcntl with command {command}"), libc::EINVAL));
            }
            if LOCK_COMMANDS.contains(&command) {
                let lock = Ptr::new(argument);
                let (locks, paths) = self.locks();
                return locks.lock_record(paths, fd, command, lock);
            }
            return Ok(Outcome::PassThrough);
        }
        let object = self.object(fd)?;
        let argument = argument as i32;
        let result = match command {
            libc::F_GETFL => self.objects[object].status_flags(),
            libc::F_SETFL => {
                self.objects[object].is_nonblocking = argument & libc::O_NONBLOCK != 0;
                0
            }
            libc::F_GETFD => {
                let descriptor = self.process().descriptors.get(fd);
                i32::from(descriptor.is_some_and(|descriptor| descriptor.closes_on_exec))
            }
            libc::F_SETFD => return self.set_close_on_exec(fd, argument & libc::FD_CLOEXEC != 0),
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC
                if u64::from(argument as u32) >= self.numbers().limit() =>
            {
                return Err(Errno(libc::EINVAL));
            }
            libc::F_DUPFD => self.allocate_fd(object, false, argument)?.0,
            libc::F_DUPFD_CLOEXEC => self.allocate_fd(object, true, argument)?.0,
            libc::F_GETPIPE_SZ => self.pipe_capacity(object, None)? as i32,
            libc::F_SETPIPE_SZ => self.pipe_capacity(object, Some(argument))? as i32,
            _ => return Err(Errno(libc::EINVAL)),
        };
        Ok(Outcome::Return(result.into()))
    }

    pub(super) fn flock(&mut self, fd: Fd, operation: i32) -> SyscallResult {
        if !self.is_host_fd(fd) {
            return self.object(fd).map(|_| Outcome::Return(0));
        }
        let (locks, paths) = self.locks();
        locks.flock(paths, fd, operation)
    }

    fn set_close_on_exec(&mut self, fd: Fd, closes_on_exec: bool) -> SyscallResult {
        self.process_mut().descriptors.set_close_on_exec(fd, closes_on_exec);
        // The placeholder has the flag too.
        Ok(Outcome::PassThrough)
    }

    /// Returns the capacity of a pipe. With `wanted`, first resizes it.
    fn pipe_capacity(&mut self, id: ObjectId, wanted: Option<i32>) -> Result<usize, Errno> {
        let end = match &self.objects[id].object {
            Object::Pipe(end) => end,
            Object::Output(_) => return Ok(PIPE_BYTES),
            _ => return Err(Errno(libc::EBADF)),
        };
        if let Some(wanted) = wanted {
            end.resize(wanted)?;
            self.tasks.needs_retry = true;
        }
        Ok(end.capacity())
    }

    pub(super) fn ioctl(&mut self, fd: Fd, request: u64, argument: Ptr<i32>) -> SyscallResult {
        if self.is_host_fd(fd) {
            if IOCTLS.contains(&(request as u32)) {
                return Ok(Outcome::PassThrough);
            }
            return Err(Errno(if self.is_open_on_host(fd) { libc::ENOTTY } else { libc::EBADF }));
        }
        let object = self.object(fd)?;
        match request as libc::Ioctl {
            libc::FIONBIO => {
                self.objects[object].is_nonblocking = self.memory().read(argument)? != 0;
            }
            libc::FIONREAD => {
                let readable = self.readable(object)?;
                self.memory().write(argument, &(readable as i32))?;
            }
            libc::FIOCLEX => return self.set_close_on_exec(fd, true),
            libc::FIONCLEX => return self.set_close_on_exec(fd, false),
            _ if self.objects.socket(object).is_some() => {
                let memory = self.memory();
                self.net().ioctl(memory, u64::from(request as u32), argument.cast())?;
            }
            // No virtual descriptor is a terminal.
            _ => return Err(Errno(libc::ENOTTY)),
        }
        Ok(Outcome::Return(0))
    }

    /// Returns the number of bytes that can be read without blocking (`FIONREAD`).
    fn readable(&mut self, id: ObjectId) -> Result<usize, Errno> {
        match &self.objects[id].object {
            Object::Text(text) => Ok(text.readable()),
            Object::Pipe(end) => Ok(end.readable()),
            Object::Inotify(inotify) => Ok(inotify.lock().readable()),
            &Object::Socket(socket) => self.net().readable(socket),
            _ => Ok(0),
        }
    }

    /// prlimit(2) for the `RLIMIT_NOFILE` of a process of the machine, given by its virtual pid.
    pub(super) fn prlimit_open_files(
        &mut self,
        pid: i32,
        _resource: u32,
        new: Ptr<Rlimit>,
        old: Ptr<Rlimit>,
    ) -> SyscallResult {
        let process = self.tasks.thread_by_tid(pid)?.process;
        let (soft, hard) = files::open_files_limit(process);
        if let Some(new) = self.memory().read_optional(new)? {
            numbers::set_limit(process, new.rlim_cur, new.rlim_max, hard)?;
        }
        self.memory().write_optional(old, &Rlimit { rlim_cur: soft, rlim_max: hard })?;
        Ok(Outcome::Return(0))
    }

    /// Accounts for what the caller has done to its files without being intercepted. Precedes every handler.
    pub(super) fn begin_call(&mut self, call: &Syscall) {
        self.tasks.call = Some(*call);
        self.tasks.needs_retry |= self.fs.inotify.collect_events();
        if self.thread().previous_wait.is_some() {
            return;
        }
        self.fs.fifos.abandon_opens(&mut self.tasks, call.thread);
        self.fs.locks.retry_waits(&mut self.tasks, call.thread);
        for fd in self.numbers().closed_unwatched() {
            self.forget_descriptor(fd);
        }
    }

    /// Adds an object and returns a new descriptor for it. `flags` are those of open(2).
    pub(super) fn open_object(&mut self, object: Object, flags: i32) -> SyscallResult {
        Ok(Outcome::Return(self.add_descriptor(object, flags)?.0.into()))
    }

    fn add_descriptor(&mut self, object: Object, flags: i32) -> Result<Fd, Errno> {
        let id = self.objects.add(object, flags & libc::O_NONBLOCK != 0)?;
        self.allocate_fd(id, flags & libc::O_CLOEXEC != 0, 0).inspect_err(|_| {
            self.objects.acquire(id);
            self.release_all(vec![id]);
        })
    }

    /// Returns a new descriptor for the object of an existing one. `flags` are those of open(2).
    pub(super) fn reopen(&mut self, fd: Fd, flags: i32) -> SyscallResult {
        let object = self.object(fd)?;
        let closes_on_exec = flags & libc::O_CLOEXEC != 0;
        Ok(Outcome::Return(self.allocate_fd(object, closes_on_exec, 0)?.0.into()))
    }

    /// Opens the FIFO with this metadata, which may wait for its other end.
    pub(super) fn open_fifo(&mut self, found: &fs::Metadata, flags: i32) -> SyscallResult {
        match self.fs.fifos.open(&mut self.tasks, found, flags)? {
            Some(end) => self.open_object(Object::Pipe(end), flags),
            None => Ok(Outcome::Block(Wait { on: On::Io, deadline: None, timeout_result: 0 })),
        }
    }

    /// Allocates an unused descriptor that is at least `from` for the object; `EMFILE` at the limit.
    pub(super) fn allocate_fd(
        &mut self,
        object: ObjectId,
        closes_on_exec: bool,
        from: i32,
    ) -> Result<Fd, Errno> {
        let fd = self.numbers().reserve_from(self.call()?, from, closes_on_exec)?;
        self.insert_descriptor(fd, Descriptor { object, closes_on_exec });
        Ok(fd)
    }

    /// Adds a descriptor whose placeholder has been installed, and closes the virtual one that it replaces.
    fn insert_descriptor(&mut self, fd: Fd, descriptor: Descriptor) {
        self.objects.acquire(descriptor.object);
        if let Some(replaced) = self.process_mut().descriptors.insert(fd, descriptor) {
            self.release_all(vec![replaced]);
        }
    }

    /// Opens two objects and stores their descriptors at `at`, as pipe(2) and socketpair(2) do.
    pub(super) fn open_pair(
        &mut self,
        ends: [Object; 2],
        flags: i32,
        at: Ptr<i32>,
    ) -> SyscallResult {
        // Only the program can close a placeholder, so what can fail is checked before the first is installed.
        self.memory().write_array(at, &self.memory().read_array(at, 2)?)?;
        self.numbers().check_room_for_pair()?;
        for (index, end) in ends.into_iter().enumerate() {
            let fd = self.add_descriptor(end, flags)?;
            self.memory().write(at.element(index), &fd.0)?;
        }
        Ok(Outcome::Return(0))
    }

    pub(super) fn release_all(&mut self, objects: Vec<ObjectId>) {
        for object in objects {
            if let Some(Object::Socket(socket)) = self.objects.release(object) {
                self.close_socket(socket);
            }
        }
        self.tasks.needs_retry = true;
    }

    /// Removes the virtual descriptor with this number, if there is one, but not its placeholder.
    fn forget_descriptor(&mut self, fd: Fd) {
        if let Some(closed) = self.process_mut().descriptors.remove(fd) {
            self.release_all(vec![closed]);
        }
    }
}
