//! What virtual descriptors refer to: pipes, eventfds, timerfds, sockets and emulated files.

use std::{
    ops::{Index, IndexMut},
    sync::Arc,
};

use retrial_env::Lock;

use crate::{
    Output,
    descriptors::{Descriptors, ObjectId},
    epoll::Epoll,
    errno::Errno,
    inotify::Inotify,
    pipes::PipeEnd,
    sockets::SocketId,
    streams::{Eventfd, Text},
    time::ClockId,
    timers::Countdown,
};

/// The limit on open objects, so that a program that leaks descriptors gets `ENFILE`.
const MAX_OBJECTS: usize = 20_000;

/// How deeply epoll instances may be nested (`EP_MAX_NESTS`).
const MAX_NESTING: usize = 4;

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

pub(crate) struct Timerfd {
    pub clock: ClockId,
    /// On the machine's clock.
    pub countdown: Countdown,
}

/// An open file description (open(2)): the state that duplicated descriptors share.
pub(crate) struct OpenFile {
    pub object: Object,
    pub is_nonblocking: bool,
    references: usize,
    /// Its inode number, by which programs such as diff(1) tell two pipes apart.
    pub inode: u64,
    /// What fchmod(2) has set.
    pub permissions: Option<u32>,
}

impl OpenFile {
    fn new(object: Object, inode: u64) -> Self {
        OpenFile { object, is_nonblocking: false, references: 0, inode, permissions: None }
    }

    /// `F_GETFL`.
    pub fn status_flags(&self) -> i32 {
        let access_mode = match &self.object {
            Object::Text(_) => libc::O_RDONLY,
            Object::Output(_) => libc::O_WRONLY,
            Object::Pipe(end) => end.access_mode(),
            _ => libc::O_RDWR,
        };
        access_mode | if self.is_nonblocking { libc::O_NONBLOCK } else { 0 }
    }
}

/// All open objects of a program.
pub(crate) struct Objects {
    list: Vec<Option<OpenFile>>,
    last_inode: u64,
}

impl Objects {
    /// Creates the table with stdout and stderr as its first two objects.
    pub fn new() -> Self {
        let streams = [(Output::Stdout, 1), (Output::Stderr, 2)].map(|(stream, inode)| {
            Some(OpenFile { references: 1, ..OpenFile::new(Object::Output(stream), inode) })
        });
        Objects { list: streams.into(), last_inode: 2 }
    }

    fn get(&mut self, id: ObjectId) -> Option<&mut OpenFile> {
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
        for id in descriptors.objects() {
            self.acquire(id);
        }
    }

    /// Adds a reference to the object.
    pub fn acquire(&mut self, id: ObjectId) {
        self[id].references += 1;
    }

    /// Drops one reference to the object, and returns the object if that was the last.
    pub fn release(&mut self, id: ObjectId) -> Option<Object> {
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

    /// Returns the socket that an object is, if it is one.
    pub fn socket(&self, id: ObjectId) -> Option<SocketId> {
        match self[id].object {
            Object::Socket(socket) => Some(socket),
            _ => None,
        }
    }

    pub fn epoll(&mut self, id: ObjectId) -> Result<&mut Epoll, Errno> {
        match &mut self[id].object {
            Object::Epoll(epoll) => Ok(epoll),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    /// Prepares to add an object to an epoll instance; `ELOOP` if instances would form a cycle or too long a chain.
    pub fn nest_in(&mut self, epoll: ObjectId, object: ObjectId) -> Result<(), Errno> {
        let above = self.epoll(epoll)?.above;
        if above + self.nesting(object, epoll)? > MAX_NESTING {
            return Err(Errno(libc::ELOOP));
        }
        self.nest(object, above + 1);
        Ok(())
    }

    /// Returns how many levels of epoll instances begin at this object; `ELOOP` if `outer` is among them.
    fn nesting(&self, object: ObjectId, outer: ObjectId) -> Result<usize, Errno> {
        if object == outer {
            return Err(Errno(libc::ELOOP));
        }
        let Object::Epoll(epoll) = &self[object].object else { return Ok(0) };
        epoll.objects().try_fold(1, |deepest, one| Ok(deepest.max(1 + self.nesting(one, outer)?)))
    }

    /// Records that an epoll instance now has `above` levels of others above it.
    fn nest(&mut self, object: ObjectId, above: usize) {
        let Ok(epoll) = self.epoll(object) else { return };
        if epoll.above < above {
            epoll.above = above;
            for inner in epoll.objects().collect::<Vec<_>>() {
                self.nest(inner, above + 1);
            }
        }
    }
}

impl Index<ObjectId> for Objects {
    type Output = OpenFile;

    fn index(&self, id: ObjectId) -> &OpenFile {
        self.list[id.0].as_ref().expect("an object lives as long as its descriptors")
    }
}

impl IndexMut<ObjectId> for Objects {
    fn index_mut(&mut self, id: ObjectId) -> &mut OpenFile {
        self.get(id).expect("an object lives as long as its descriptors")
    }
}
