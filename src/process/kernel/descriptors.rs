//! Virtual file descriptors: pipes, eventfds, timerfds, sockets and emulated files.

use retrial_env::Lock;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use retrial_trap::Syscall;

use crate::{
    Output,
    calls::FIRST_VIRTUAL_FD,
    errno::Errno,
    files,
    kernel::{Kernel, Outcome},
    polling::Epoll,
    sockets::SocketId,
    time::ClockId,
    timers::Countdown,
};

/// The capacity of a pipe in bytes, Linux's default (pipe(7)).
pub(crate) const PIPE_BYTES: usize = 64 << 10;

/// The limit on open objects, so that a program that leaks descriptors gets `ENFILE`.
const MAX_OBJECTS: usize = 20_000;

/// The number of standard streams.
const STDIO_COUNT: u64 = 3;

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
    /// A stub that never becomes readable: an inotify(7) instance.
    Stub,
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
    /// True once the write end is closed.
    pub is_write_closed: bool,
    /// True once the read end is closed.
    pub is_read_closed: bool,
    /// The number of writes, for edge-triggered epoll.
    pub writes: u64,
    /// The number of reads, for edge-triggered epoll.
    pub reads: u64,
}

pub(crate) struct PipeEnd {
    pub incoming: Option<Arc<Lock<PipeBuffer>>>,
    pub outgoing: Option<Arc<Lock<PipeBuffer>>>,
}

impl Drop for PipeEnd {
    fn drop(&mut self) {
        if let Some(incoming) = &self.incoming {
            incoming.lock().is_read_closed = true;
        }
        if let Some(outgoing) = &self.outgoing {
            outgoing.lock().is_write_closed = true;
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
}

/// All open objects of a program.
pub(crate) struct Objects {
    list: Vec<Option<OpenFile>>,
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
        let streams = [Output::Stdout, Output::Stderr].map(|stream| {
            let object = Object::Output(stream);
            Some(OpenFile { object, is_nonblocking: false, references: 1 })
        });
        Objects { list: streams.into() }
    }

    pub fn get(&mut self, id: ObjectId) -> Option<&mut OpenFile> {
        self.list.get_mut(id.0)?.as_mut()
    }

    /// Adds an object that no descriptor refers to yet.
    pub fn add(&mut self, object: Object, is_nonblocking: bool) -> Result<ObjectId, Errno> {
        let opened = Some(OpenFile { object, is_nonblocking, references: 0 });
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

    /// Returns the lowest unused virtual descriptor that is at least `from`.
    fn lowest_unused(&self, from: i32) -> i32 {
        let mut free = from.max(FIRST_VIRTUAL_FD);
        while self.0.contains_key(&free) {
            free += 1;
        }
        free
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

    /// True if the descriptor belongs to the host kernel.
    pub fn is_host_fd(&self, number: u64) -> bool {
        let number = number as i32;
        (0..FIRST_VIRTUAL_FD).contains(&number) && self.process().descriptors.get(number).is_none()
    }

    /// True if the descriptor belongs to the host kernel and is open there.
    pub fn is_open_on_host(&self, number: u64) -> bool {
        self.is_host_fd(number) && files::is_open(self.process().id, u64::from(number as u32))
    }

    pub fn opened(&mut self, id: ObjectId) -> &mut OpenFile {
        self.objects.get(id).expect("an object lives as long as its descriptors")
    }

    /// Adds an object and returns a new descriptor for it. `flags` are those of open(2).
    pub fn open_object(&mut self, object: Object, flags: u64) -> Result<Outcome, Errno> {
        let flags = flags as i32;
        let id = self.objects.add(object, flags & libc::O_NONBLOCK != 0)?;
        let number = self.allocate_fd(id, flags & libc::O_CLOEXEC != 0, FIRST_VIRTUAL_FD);
        Ok(Outcome::Return(number.into()))
    }

    /// Returns a new descriptor for the object of an existing one. `flags` are those of open(2).
    pub fn reopen(&mut self, number: u64, flags: u64) -> Result<Outcome, Errno> {
        let object = self.object(number)?;
        let closes_on_exec = flags as i32 & libc::O_CLOEXEC != 0;
        Ok(Outcome::Return(self.allocate_fd(object, closes_on_exec, FIRST_VIRTUAL_FD).into()))
    }

    /// Allocates the lowest unused virtual descriptor that is at least `from` for the object.
    pub fn allocate_fd(&mut self, object: ObjectId, closes_on_exec: bool, from: i32) -> i32 {
        self.opened(object).references += 1;
        let descriptors = &mut self.process_mut().descriptors;
        let number = descriptors.lowest_unused(from);
        descriptors.0.insert(number, Descriptor { object, closes_on_exec });
        number
    }

    /// Opens two objects and stores their descriptors at `at`, as pipe(2) and socketpair(2) do.
    pub fn open_pair(&mut self, ends: [Object; 2], flags: u64, at: u64) -> Result<Outcome, Errno> {
        let mut address = at;
        for end in ends {
            if let Outcome::Return(number) = self.open_object(end, flags)? {
                self.write_int(address, number as i32)?;
            }
            address += 4;
        }
        Ok(Outcome::Return(0))
    }

    pub fn release_all(&mut self, objects: Vec<ObjectId>) {
        for object in objects {
            if let Some(Object::Socket(socket)) = self.objects.release(object) {
                self.close_socket(socket);
            }
        }
        self.needs_retry = true;
    }

    pub fn close(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let number = call.arguments[0] as i32;
        let closed = self.process_mut().descriptors.0.remove(&number);
        if let Some(closed) = closed {
            self.release_all(vec![closed.object]);
        }
        match number {
            // The host kernel has a descriptor with this number too.
            0..FIRST_VIRTUAL_FD => Ok(Outcome::PassThrough),
            _ if closed.is_some() => Ok(Outcome::Return(0)),
            _ => Err(Errno(libc::EBADF)),
        }
    }

    pub fn close_range(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [first, last, flags, ..] = call.arguments;
        let first = first as u32;
        let last = last as u32;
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

    pub fn dup(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        if self.is_host_fd(call.arguments[0]) {
            return Ok(Outcome::PassThrough);
        }
        // Older programs close a standard stream and expect dup(2) to reuse its number.
        let process = self.process().id;
        match (0..STDIO_COUNT).find(|number| !files::is_open(process, *number)) {
            Some(free) => self.dup3(call, free, 0),
            None => self.reopen(call.arguments[0], 0),
        }
    }

    /// dup2(2) and dup3(2).
    pub fn dup3(&mut self, call: &Syscall, to: u64, flags: u64) -> Result<Outcome, Errno> {
        let from = call.arguments[0];
        let number = to as i32;
        if from as i32 == number {
            return Ok(if self.is_host_fd(from) {
                Outcome::PassThrough
            } else {
                Outcome::Return(to as i64)
            });
        }
        let descriptor = self.process().descriptors.get(from as i32);
        let replaced = self.process_mut().descriptors.0.remove(&number);
        if let Some(descriptor) = descriptor {
            if to < STDIO_COUNT {
                self.supervisor.reserve(call, number)?;
            }
            self.opened(descriptor.object).references += 1;
            let closes_on_exec = flags as i32 & libc::O_CLOEXEC != 0;
            let copy = Descriptor { object: descriptor.object, closes_on_exec };
            self.process_mut().descriptors.0.insert(number, copy);
        }
        self.release_all(replaced.into_iter().map(|replaced| replaced.object).collect());
        let is_host_fd = descriptor.is_none();
        Ok(if is_host_fd { Outcome::PassThrough } else { Outcome::Return(to as i64) })
    }

    pub fn fcntl(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        let [number, command, argument, ..] = call.arguments;
        if self.is_host_fd(number) {
            return Ok(Outcome::PassThrough);
        }
        let object = self.object(number)?;
        let argument = argument as i32;
        let number = number as i32;
        let result = match command as i32 {
            libc::F_GETFL => {
                let is_nonblocking = self.opened(object).is_nonblocking;
                libc::O_RDWR | if is_nonblocking { libc::O_NONBLOCK } else { 0 }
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
                0
            }
            libc::F_DUPFD => self.allocate_fd(object, false, argument),
            libc::F_DUPFD_CLOEXEC => self.allocate_fd(object, true, argument),
            libc::F_GETPIPE_SZ | libc::F_SETPIPE_SZ => PIPE_BYTES as i32,
            _ => return Err(Errno(libc::EINVAL)),
        };
        Ok(Outcome::Return(result.into()))
    }
}
