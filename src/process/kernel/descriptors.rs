//! Virtual file descriptors: pipes, eventfds, timerfds, sockets and emulated files.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use retrial_env::Lock;
use retrial_trap::Syscall;

use crate::{
    Output,
    calls::FIRST_VIRTUAL_FD,
    errno::Errno,
    inotify::Inotify,
    kernel::Kernel,
    locks::LOCK_COMMANDS,
    numbers::UNWATCHED,
    polling::Epoll,
    sockets::SocketId,
    time::ClockId,
    timers::Countdown,
    wait::{Outcome, SyscallResult},
};

/// The default capacity of a pipe in bytes, and the largest that an ordinary user may set (pipe(7)).
const PIPE_BYTES: usize = 64 << 10;
pub(crate) const MAX_PIPE_BYTES: usize = 1 << 20;

/// The limit on open objects, so that a program that leaks descriptors gets `ENFILE`.
const MAX_OBJECTS: usize = 20_000;

/// The number of standard streams.
const STDIO_COUNT: i32 = 3;

/// The index of an open object in [`Objects`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ObjectId(usize);

/// The object that a virtual descriptor refers to.
pub(crate) enum Object {
    /// Standard output or standard error.
    Output(Output),
    /// `/dev/random` or `/dev/urandom`.
    Random,
    /// An emulated read-only file, such as `/proc/meminfo`.
    Text(Text),
    /// One end of a pipe.
    Pipe(PipeEnd),
    /// eventfd(2).
    Eventfd(Eventfd),
    /// timerfd_create(2).
    Timerfd(Timerfd),
    /// signalfd(2), with the set of signals that it accepts.
    Signalfd(u64),
    /// pidfd_open(2), with the virtual pid.
    Pidfd(i32),
    Epoll(Epoll),
    Socket(SocketId),
    Inotify(Arc<Lock<Inotify>>),
    /// Holds a descriptor's number until its object exists.
    Stub,
}

impl Object {
    /// Returns `O_RDONLY`, `O_WRONLY` or `O_RDWR`.
    fn access_mode(&self) -> i32 {
        match self {
            Object::Text(_) | Object::Pipe(PipeEnd { outgoing: None, .. }) => libc::O_RDONLY,
            Object::Output(_) | Object::Pipe(PipeEnd { incoming: None, .. }) => libc::O_WRONLY,
            _ => libc::O_RDWR,
        }
    }
}

pub(crate) struct Text {
    pub content: String,
    pub position: usize,
}

impl Text {
    pub fn new(content: String) -> Self {
        Text { content, position: 0 }
    }
}

/// The buffer of a pipe.
#[derive(Default)]
pub(crate) struct PipeBuffer {
    pub bytes: VecDeque<u8>,
    /// The capacity that `F_SETPIPE_SZ` has set.
    pub resized_to: Option<usize>,
    /// True once the write end is closed.
    pub is_write_closed: bool,
    /// True once the read end is closed.
    pub is_read_closed: bool,
    /// The number of open read ends and write ends of a FIFO; 0 for a pipe, which has one of each.
    pub readers: usize,
    pub writers: usize,
    /// True for a FIFO that has had no writer yet, and therefore does not report a hang-up.
    pub awaits_writer: bool,
    /// The number of writes, for edge-triggered epoll.
    pub writes: u64,
    /// The number of reads, for edge-triggered epoll.
    pub reads: u64,
}

impl PipeBuffer {
    pub fn capacity(&self) -> usize {
        self.resized_to.unwrap_or(PIPE_BYTES)
    }
}

pub(crate) struct PipeEnd {
    pub incoming: Option<Arc<Lock<PipeBuffer>>>,
    pub outgoing: Option<Arc<Lock<PipeBuffer>>>,
}

impl PipeEnd {
    pub fn new(buffer: &Arc<Lock<PipeBuffer>>, reads: bool, writes: bool) -> Self {
        let incoming = reads.then(|| Arc::clone(buffer));
        let outgoing = writes.then(|| Arc::clone(buffer));
        PipeEnd { incoming, outgoing }
    }
}

impl Drop for PipeEnd {
    fn drop(&mut self) {
        if let Some(incoming) = &self.incoming {
            let mut buffer = incoming.lock();
            buffer.readers = buffer.readers.saturating_sub(1);
            buffer.is_read_closed = buffer.readers == 0;
        }
        if let Some(outgoing) = &self.outgoing {
            let mut buffer = outgoing.lock();
            buffer.writers = buffer.writers.saturating_sub(1);
            buffer.is_write_closed = buffer.writers == 0;
        }
    }
}

pub(crate) struct Eventfd {
    pub value: u64,
    /// `EFD_SEMAPHORE`: a read decrements the counter instead of resetting it.
    pub is_semaphore: bool,
    pub writes: u64,
}

pub(crate) struct Timerfd {
    pub clock: ClockId,
    /// On the machine's clock.
    pub countdown: Countdown,
}

/// An open file description (open(2)): the state that duplicated descriptors share.
pub(crate) struct OpenFile {
    pub object: Object,
    pub is_nonblocking: bool,
    pub references: usize,
    /// Its inode number, by which programs such as diff(1) tell two pipes apart.
    pub inode: u64,
    /// What fchmod(2) has set.
    pub permissions: Option<u32>,
}

impl OpenFile {
    fn new(object: Object, inode: u64) -> Self {
        OpenFile { object, is_nonblocking: false, references: 0, inode, permissions: None }
    }
}

/// All open objects of a program.
pub(crate) struct Objects {
    list: Vec<Option<OpenFile>>,
    last_inode: u64,
}

/// An entry in a process's descriptor table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Descriptor {
    pub object: ObjectId,
    pub closes_on_exec: bool,
}

/// A process's table of virtual descriptors. All others belong to the host kernel.
#[derive(Clone, Debug, Default)]
pub(crate) struct Descriptors(BTreeMap<i32, Descriptor>);

impl Objects {
    /// Creates the table with stdout and stderr as its first two objects.
    pub fn new() -> Self {
        let streams = [(Output::Stdout, 1), (Output::Stderr, 2)].map(|(stream, inode)| {
            Some(OpenFile { references: 1, ..OpenFile::new(Object::Output(stream), inode) })
        });
        Objects { list: streams.into(), last_inode: 2 }
    }

    pub fn get(&mut self, id: ObjectId) -> Option<&mut OpenFile> {
        self.list.get_mut(id.0)?.as_mut()
    }

    /// Adds an object that no descriptor refers to yet.
    pub fn add(&mut self, object: Object, is_nonblocking: bool) -> Result<ObjectId, Errno> {
        self.last_inode += 1;
        let opened = Some(OpenFile { is_nonblocking, ..OpenFile::new(object, self.last_inode) });
        if let Some(free) = self.list.iter().position(Option::is_none) {
            self.list[free] = opened;
            return Ok(ObjectId(free));
        }
        if self.list.len() == MAX_OBJECTS {
            return Err(Errno(libc::ENFILE));
        }
        self.list.push(opened);
        Ok(ObjectId(self.list.len() - 1))
    }

    /// Adds a reference for each descriptor that a child inherits.
    pub fn inherit(&mut self, descriptors: &Descriptors) {
        for descriptor in descriptors.0.values() {
            if let Some(opened) = self.get(descriptor.object) {
                opened.references += 1;
            }
        }
    }

    /// Drops one reference to the object, and returns the object if that was the last.
    fn release(&mut self, id: ObjectId) -> Option<Object> {
        let opened = self.get(id)?;
        opened.references -= 1;
        if opened.references > 0 {
            return None;
        }
        for epoll in self.list.iter_mut().flatten() {
            if let Object::Epoll(epoll) = &mut epoll.object {
                epoll.forget(id);
            }
        }
        self.list[id.0].take().map(|opened| opened.object)
    }

    /// Returns the earliest expiration of any timerfd that is later than `after`.
    pub fn next_timer(&self, after: u64) -> Option<u64> {
        let timers = self.list.iter().flatten().filter_map(|opened| match &opened.object {
            Object::Timerfd(timer) => timer.countdown.deadline.filter(|deadline| *deadline > after),
            _ => None,
        });
        timers.min()
    }
}

impl Descriptors {
    /// Standard output and standard error.
    pub fn standard() -> Self {
        let output = Descriptor { object: ObjectId(0), closes_on_exec: false };
        let error = Descriptor { object: ObjectId(1), closes_on_exec: false };
        Descriptors(BTreeMap::from([(1, output), (2, error)]))
    }

    pub fn get(&self, number: i32) -> Option<Descriptor> {
        self.0.get(&number).copied()
    }

    pub fn get_mut(&mut self, number: i32) -> Option<&mut Descriptor> {
        self.0.get_mut(&number)
    }

    /// Returns the numbers whose calls the filter does not intercept; see [`crate::numbers`].
    pub fn unwatched(&self) -> Vec<i32> {
        self.0.range(UNWATCHED).map(|(number, _)| *number).collect()
    }

    pub fn has_unwatched(&self) -> bool {
        self.0.range(UNWATCHED).next().is_some()
    }

    /// Closes the descriptors that have `FD_CLOEXEC`, and returns their objects.
    pub fn close_on_exec(&mut self) -> Vec<ObjectId> {
        self.close_where(|_, descriptor| descriptor.closes_on_exec)
    }

    pub fn close_all(&mut self) -> Vec<ObjectId> {
        std::mem::take(&mut self.0).into_values().map(|descriptor| descriptor.object).collect()
    }

    fn close_range(&mut self, first: u32, last: u32) -> Vec<ObjectId> {
        self.close_where(|number, _| (first..=last).contains(&(number as u32)))
    }

    fn close_where(&mut self, closes: impl Fn(i32, &Descriptor) -> bool) -> Vec<ObjectId> {
        let mut closed = Vec::new();
        self.0.retain(|number, descriptor| {
            let stays = !closes(*number, descriptor);
            if !stays {
                closed.push(descriptor.object);
            }
            stays
        });
        closed
    }
}

impl Kernel {
    /// Looks up a virtual descriptor; `EBADF` if it is not open.
    pub fn object(&mut self, number: u64) -> Result<ObjectId, Errno> {
        let descriptor = self.process().descriptors.get(number as i32);
        Ok(descriptor.ok_or(Errno(libc::EBADF))?.object)
    }

    /// True if the descriptor is not virtual, so that the host kernel knows whether it is open.
    pub fn is_host_fd(&self, number: u64) -> bool {
        let number = number as i32;
        // A placeholder outlives its descriptor until the thread that closes it runs again. A call on it would block.
        let is_closing =
            || number >= FIRST_VIRTUAL_FD && self.supervisor.is_reserved(self.process().id, number);
        number >= 0 && self.process().descriptors.get(number).is_none() && !is_closing()
    }

    /// True if the descriptor belongs to the host kernel and is open there.
    pub fn is_open_on_host(&self, number: u64) -> bool {
        self.is_host_fd(number) && self.supervisor.is_open(self.process().id, number as i32)
    }

    pub fn opened(&mut self, id: ObjectId) -> &mut OpenFile {
        self.objects.get(id).expect("an object lives as long as its descriptors")
    }

    /// Adds an object and returns a new descriptor for it. `flags` are those of open(2).
    pub fn open_object(&mut self, object: Object, flags: u64) -> SyscallResult {
        Ok(Outcome::Return(self.add_descriptor(object, flags)?.into()))
    }

    fn add_descriptor(&mut self, object: Object, flags: u64) -> Result<i32, Errno> {
        let flags = flags as i32;
        let id = self.objects.add(object, flags & libc::O_NONBLOCK != 0)?;
        self.allocate_fd(id, flags & libc::O_CLOEXEC != 0, 0).inspect_err(|_| {
            self.opened(id).references = 1;
            self.release_all(vec![id]);
        })
    }

    /// Returns a new descriptor for the object of an existing one. `flags` are those of open(2).
    pub fn reopen(&mut self, number: u64, flags: u64) -> SyscallResult {
        let object = self.object(number)?;
        let closes_on_exec = flags as i32 & libc::O_CLOEXEC != 0;
        Ok(Outcome::Return(self.allocate_fd(object, closes_on_exec, 0)?.into()))
    }

    /// Allocates an unused descriptor that is at least `from` for the object; `EMFILE` at the limit.
    pub fn allocate_fd(
        &mut self,
        object: ObjectId,
        closes_on_exec: bool,
        from: i32,
    ) -> Result<i32, Errno> {
        let number = self.reserve_from(from, closes_on_exec)?;
        self.insert_descriptor(number, Descriptor { object, closes_on_exec });
        Ok(number)
    }

    /// Adds a descriptor whose placeholder has been installed, and closes the virtual one that it replaces.
    fn insert_descriptor(&mut self, number: i32, descriptor: Descriptor) {
        self.opened(descriptor.object).references += 1;
        self.forget_descriptor(number);
        self.process_mut().descriptors.0.insert(number, descriptor);
    }

    /// Opens two objects and stores their descriptors at `at`, as pipe(2) and socketpair(2) do.
    pub fn open_pair(&mut self, ends: [Object; 2], flags: u64, at: u64) -> SyscallResult {
        // Only the program can close a placeholder, so what can fail is checked before the first is installed.
        self.write_bytes(at, &self.read_bytes(at, 8)?)?;
        self.check_room_for_pair()?;
        for (end, offset) in ends.into_iter().zip([0, 4]) {
            let number = self.add_descriptor(end, flags)?;
            self.write_int(at + offset, number)?;
        }
        Ok(Outcome::Return(0))
    }

    pub fn release_all(&mut self, objects: Vec<ObjectId>) {
        for object in objects {
            if let Some(Object::Socket(socket)) = self.objects.release(object) {
                self.close_socket(socket);
            }
        }
        self.tasks.needs_retry = true;
    }

    /// Removes the virtual descriptor with this number, if there is one, but not its placeholder.
    pub fn forget_descriptor(&mut self, number: i32) {
        if let Some(closed) = self.process_mut().descriptors.0.remove(&number) {
            self.release_all(vec![closed.object]);
        }
    }

    pub fn close(&mut self, call: &Syscall) -> SyscallResult {
        self.forget_descriptor(call.arguments[0] as i32);
        // The host kernel closes the placeholder.
        Ok(Outcome::PassThrough)
    }

    pub fn close_range(&mut self, call: &Syscall) -> SyscallResult {
        let [first, last, flags, ..] = call.arguments;
        let first = first as u32;
        let last = last as u32;
        if first > last
            || flags as u32 & !(libc::CLOSE_RANGE_CLOEXEC | libc::CLOSE_RANGE_UNSHARE) != 0
        {
            return Err(Errno(libc::EINVAL));
        }
        if flags as u32 & libc::CLOSE_RANGE_CLOEXEC != 0 {
            for (number, descriptor) in &mut self.process_mut().descriptors.0 {
                descriptor.closes_on_exec |= (first..=last).contains(&(*number as u32));
            }
        } else {
            let closed = self.process_mut().descriptors.close_range(first, last);
            self.release_all(closed);
        }
        Ok(Outcome::PassThrough)
    }

    pub fn dup(&mut self, call: &Syscall) -> SyscallResult {
        if self.is_host_fd(call.arguments[0]) {
            return Ok(Outcome::PassThrough);
        }
        // Older programs close a standard stream and expect dup(2) to reuse its number.
        let process = self.process().id;
        match (0..STDIO_COUNT).find(|number| !self.supervisor.is_open(process, *number)) {
            Some(free) => self.duplicate(call.arguments[0], free, 0),
            None => self.reopen(call.arguments[0], 0),
        }
    }

    pub fn dup3(&mut self, call: &Syscall) -> SyscallResult {
        let [from, to, flags, ..] = call.arguments.map(|argument| argument as i32);
        if from == to || flags & !libc::O_CLOEXEC != 0 {
            return Err(Errno(libc::EINVAL));
        }
        self.dup2(call, flags)
    }

    /// dup2(2), with the flags of dup3(2).
    pub fn dup2(&mut self, call: &Syscall, flags: i32) -> SyscallResult {
        let [from, to, ..] = call.arguments;
        if !self.is_host_fd(from) {
            return self.duplicate(from, to as i32, flags);
        }
        if !self.is_host_fd(to) && self.is_open_on_host(from) {
            self.forget_descriptor(to as i32);
        }
        Ok(Outcome::PassThrough)
    }

    /// Makes `to` refer to the object of the virtual descriptor `from`.
    fn duplicate(&mut self, from: u64, to: i32, flags: i32) -> SyscallResult {
        let object = self.object(from)?;
        if to < 0 {
            return Err(Errno(libc::EBADF));
        }
        if from as i32 != to {
            let closes_on_exec = flags & libc::O_CLOEXEC != 0;
            self.reserve_at(to, closes_on_exec)?;
            self.insert_descriptor(to, Descriptor { object, closes_on_exec });
        }
        Ok(Outcome::Return(to.into()))
    }

    pub fn fcntl(&mut self, call: &Syscall) -> SyscallResult {
        let [number, command, argument, ..] = call.arguments;
        if self.is_host_fd(number) {
            let is_lock = LOCK_COMMANDS.contains(&(command as i32));
            return if is_lock { self.lock_record(call) } else { Ok(Outcome::PassThrough) };
        }
        let object = self.object(number)?;
        let argument = argument as i32;
        let number = number as i32;
        let result = match command as i32 {
            libc::F_GETFL => {
                let opened = self.opened(object);
                opened.object.access_mode()
                    | if opened.is_nonblocking { libc::O_NONBLOCK } else { 0 }
            }
            libc::F_SETFL => {
                self.opened(object).is_nonblocking = argument & libc::O_NONBLOCK != 0;
                0
            }
            libc::F_GETFD => {
                let descriptor = self.process().descriptors.get(number);
                i32::from(descriptor.is_some_and(|descriptor| descriptor.closes_on_exec))
            }
            libc::F_SETFD => {
                if let Some(descriptor) = self.process_mut().descriptors.get_mut(number) {
                    descriptor.closes_on_exec = argument & libc::FD_CLOEXEC != 0;
                }
                // The placeholder has the flag too.
                return Ok(Outcome::PassThrough);
            }
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC
                if u64::from(argument as u32) >= self.descriptor_limit() =>
            {
                return Err(Errno(libc::EINVAL));
            }
            libc::F_DUPFD => self.allocate_fd(object, false, argument)?,
            libc::F_DUPFD_CLOEXEC => self.allocate_fd(object, true, argument)?,
            libc::F_GETPIPE_SZ => self.pipe_capacity(object, None)? as i32,
            libc::F_SETPIPE_SZ => self.pipe_capacity(object, Some(argument))? as i32,
            _ => return Err(Errno(libc::EINVAL)),
        };
        Ok(Outcome::Return(result.into()))
    }

    /// Returns the capacity of a pipe. With `wanted`, first sets it to the next power of two, and at least a page.
    fn pipe_capacity(&mut self, id: ObjectId, wanted: Option<i32>) -> Result<usize, Errno> {
        let buffer = match &self.opened(id).object {
            Object::Pipe(end) => end.incoming.as_ref().or(end.outgoing.as_ref()),
            Object::Output(_) => return Ok(PIPE_BYTES),
            _ => None,
        };
        let buffer = Arc::clone(buffer.ok_or(Errno(libc::EBADF))?);
        let mut buffer = buffer.lock();
        if let Some(wanted) = wanted {
            let wanted = usize::try_from(wanted).map_err(|_| Errno(libc::EINVAL))?;
            let wanted = wanted.max(libc::PIPE_BUF).next_power_of_two();
            if wanted > MAX_PIPE_BYTES {
                return Err(Errno(libc::EPERM));
            }
            if wanted < buffer.bytes.len() {
                return Err(Errno(libc::EBUSY));
            }
            buffer.resized_to = Some(wanted);
            self.tasks.needs_retry = true;
        }
        Ok(buffer.capacity())
    }
}
