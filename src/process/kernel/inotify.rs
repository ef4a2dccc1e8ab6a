//! inotify(7).
//!
//! Only a machine's own files change, and only while one of its threads runs. So the host watches them, and its events
//! are collected at the next intercepted call. Reads are not reported, because this process reads those files too.
//!
//! The host reports `IN_DELETE_SELF` at a file's last close. That time is not repeatable: this process has files open,
//! and so has every child that another trial is starting. So the event is generated here, when the last name is removed.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    collections::{BTreeMap, VecDeque},
    fs::{self, File},
    mem::MaybeUninit,
    os::{fd::OwnedFd, unix::fs::MetadataExt as _},
    path::PathBuf,
    sync::{Arc, Weak},
};

use retrial_env::Lock;
use retrial_trap::Syscall;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};

use crate::{
    descriptors::Object,
    errno::Errno,
    kernel::Kernel,
    metadata::{FileRef, Found, OwnFile, link_to},
    polling::Readiness,
    wait::{Outcome, SyscallResult},
};

/// Linux's traditional limits on the instances of a user, the watches of an instance and its queue.
const MAX_INSTANCES: usize = 128;
const MAX_WATCHES: usize = 8192;
const MAX_EVENTS: usize = 16_384;

/// The events of calls that change nothing.
const READS: u32 = libc::IN_ACCESS | libc::IN_OPEN | libc::IN_CLOSE_NOWRITE;

/// The size of `struct inotify_event` without its name, which is padded to a multiple of it.
const HEADER_BYTES: usize = 16;

/// The instances of a program.
#[derive(Default)]
pub(crate) struct Instances {
    list: Vec<Weak<Lock<Inotify>>>,
    /// The file whose last name the current call may remove, with its path on the host.
    removing: Option<(File, PathBuf)>,
}

impl Instances {
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    /// Prepares for a call that removes or replaces a name of this file.
    pub fn before_removal(&mut self, file: File) {
        if !self.is_empty() && file.metadata().is_ok_and(|it| it.is_dir() || it.nlink() == 1) {
            self.removing = fs::read_link(link_to(&file)).ok().map(|path| (file, path));
        }
    }

    /// Returns the file that the previous call has removed, if any.
    fn take_removed(&mut self) -> Option<File> {
        let (file, path) = self.removing.take()?;
        // Linux appends "(deleted)". In an overlay, the number of links may stay the same.
        (fs::read_link(link_to(&file)).ok()? != path).then_some(file)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Watched {
    /// With the host's watch descriptor.
    Changing(i32),
    /// With the host's device and inode number.
    Constant(u64, u64),
}

struct Watch {
    /// The watch descriptor that the program sees.
    number: i32,
    /// The program's mask. The host does not get `IN_ONESHOT`, because an event that is left out would use it up.
    mask: u32,
}

/// An inotify instance.
#[derive(Default)]
pub(crate) struct Inotify {
    /// Created for the first watch that needs it, because the host allows a user only a few.
    host: Option<OwnedFd>,
    watches: BTreeMap<Watched, Watch>,
    last_number: i32,
    /// Each is a `struct inotify_event`.
    events: VecDeque<Vec<u8>>,
    /// How many events have been queued, for edge-triggered epoll.
    queued: u64,
    /// The host's cookie of the latest rename, and the one that the program sees.
    cookies: (u32, u32),
}

impl Inotify {
    pub fn readiness(&self) -> Readiness {
        let events = if self.events.is_empty() { 0 } else { libc::EPOLLIN as u32 };
        Readiness { events, edge: self.queued }
    }

    /// Returns the size of all queued events.
    pub fn readable(&self) -> usize {
        self.events.iter().map(Vec::len).sum()
    }

    /// Takes as many events as fit into `limit` bytes; `None` if there are none.
    pub fn read(&mut self, limit: usize) -> Result<Option<Vec<u8>>, Errno> {
        let mut bytes = Vec::new();
        while self.events.front().is_some_and(|next| bytes.len() + next.len() <= limit) {
            bytes.extend(self.events.pop_front().unwrap_or_default());
        }
        match (bytes.is_empty(), self.events.is_empty()) {
            (false, _) => Ok(Some(bytes)),
            (true, true) => Ok(None),
            (true, false) => Err(Errno(libc::EINVAL)),
        }
    }

    fn push(&mut self, number: i32, mask: u32, cookie: u32, name: &[u8]) {
        if self.events.len() >= MAX_EVENTS && mask != libc::IN_Q_OVERFLOW {
            return self.push(-1, libc::IN_Q_OVERFLOW, 0, b"");
        }
        let length =
            if name.is_empty() { 0 } else { (name.len() + 1).next_multiple_of(HEADER_BYTES) };
        let header = [number as u32, mask, cookie, length as u32].map(u32::to_ne_bytes);
        let mut event = [header.as_flattened(), name].concat();
        event.resize(HEADER_BYTES + length, 0);
        if self.events.back() != Some(&event) {
            self.events.push_back(event);
            self.queued += 1;
        }
    }

    fn remove(&mut self, watched: Watched) {
        let Some(watch) = self.watches.remove(&watched) else { return };
        if let (Watched::Changing(number), Some(host)) = (watched, &self.host) {
            // The host has removed it already if the file is gone.
            let _ = inotify::remove_watch(host, number);
        }
        self.push(watch.number, libc::IN_IGNORED, 0, b"");
    }

    /// Takes the host's events, and queues them if they are `wanted`. True if the queue has grown.
    fn collect(&mut self, wanted: bool) -> bool {
        let Some(host) = &self.host else { return false };
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = inotify::Reader::new(host, &mut buffer);
        let mut taken = Vec::new();
        while let Ok(event) = reader.next() {
            let name = event.file_name().map(|name| name.to_bytes().to_vec()).unwrap_or_default();
            taken.push((
                Watched::Changing(event.wd()),
                event.events().bits(),
                event.cookie(),
                name,
            ));
        }
        let before = self.queued;
        for (watched, mask, cookie, name) in taken {
            match self.watches.get(&watched) {
                _ if mask == libc::IN_Q_OVERFLOW => self.push(-1, mask, 0, b""),
                _ if mask == libc::IN_IGNORED => self.remove(watched),
                Some(&Watch { number, mask: watches }) if wanted => {
                    if cookie != 0 && cookie != self.cookies.0 {
                        self.cookies = (cookie, self.cookies.1.wrapping_add(1));
                    }
                    self.push(number, mask, if cookie == 0 { 0 } else { self.cookies.1 }, &name);
                    if watches & libc::IN_ONESHOT != 0 {
                        self.remove(watched);
                    }
                }
                _ => {}
            }
        }
        self.queued != before
    }

    /// Ends the watch on a file that has been removed. True if there was one.
    fn on_removal(&mut self, file: &File) -> bool {
        let Some(host) = &self.host else { return false };
        // Adding a watch is the only way to look one up.
        let flags = WatchFlags::DELETE_SELF | WatchFlags::MASK_ADD;
        let Ok(on_host) = inotify::add_watch(host, link_to(file), flags) else { return false };
        let Some(&Watch { number, mask }) = self.watches.get(&Watched::Changing(on_host)) else {
            let _ = inotify::remove_watch(host, on_host);
            return false;
        };
        if mask & libc::IN_DELETE_SELF != 0 {
            self.push(number, libc::IN_DELETE_SELF, 0, b"");
        }
        self.remove(Watched::Changing(on_host));
        true
    }

    /// Has the host watch a file.
    fn watch_on_host(&mut self, file: &OwnFile, mask: u32) -> Result<Watched, Errno> {
        let host = match self.host.take() {
            Some(host) => host,
            None => inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?,
        };
        let flags =
            WatchFlags::from_bits_retain(mask & !(READS | libc::IN_DONT_FOLLOW | libc::IN_ONESHOT));
        Ok(Watched::Changing(inotify::add_watch(
            self.host.insert(host),
            link_to(&file.handle),
            flags,
        )?))
    }
}

impl Kernel {
    pub fn inotify_init(&mut self, flags: u64) -> SyscallResult {
        if flags as i32 & !(libc::IN_CLOEXEC | libc::IN_NONBLOCK) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        if self.files.inotify.list.len() == MAX_INSTANCES {
            return Err(Errno(libc::EMFILE));
        }
        let instance = Arc::default();
        self.files.inotify.list.push(Arc::downgrade(&instance));
        self.open_object(Object::Inotify(instance), flags)
    }

    fn inotify(&mut self, number: u64) -> Result<Arc<Lock<Inotify>>, Errno> {
        let object = self.object(number)?;
        match &self.opened(object).object {
            Object::Inotify(instance) => Ok(Arc::clone(instance)),
            _ => Err(Errno(libc::EINVAL)),
        }
    }

    pub fn inotify_add_watch(&mut self, call: &Syscall) -> SyscallResult {
        let (instance, mask) = (self.inotify(call.arguments[0])?, call.arguments[2] as u32);
        if mask & libc::IN_ALL_EVENTS == 0 {
            return Err(Errno(libc::EINVAL));
        }
        let flags = if mask & libc::IN_DONT_FOLLOW == 0 { 0 } else { libc::AT_SYMLINK_NOFOLLOW };
        let target = FileRef::path(call.arguments[1], flags);
        let Found::File(file) = self.find(target, &self.path(target)?)? else {
            return Err(Errno(libc::EINVAL));
        };
        let real = file.handle.metadata()?;
        if mask & libc::IN_ONLYDIR != 0 && !real.is_dir() {
            return Err(Errno(libc::ENOTDIR));
        }
        if mask & READS != 0 {
            self.unsupported("inotify_add_watch for reads and opens".to_owned(), libc::EINVAL);
        }
        let mut instance = instance.lock();
        if instance.watches.len() == MAX_WATCHES || instance.last_number == i32::MAX {
            return Err(Errno(libc::ENOSPC));
        }
        let watched = if self.sandbox.is_own(&file.path) && mask & libc::IN_ALL_EVENTS & !READS != 0
        {
            instance.watch_on_host(&file, mask).inspect_err(|error| {
                if matches!(error, Errno(libc::EMFILE | libc::ENOSPC)) {
                    self.observer.on_escape(
                        "has reached a limit of the host on inotify (sysctl fs.inotify)",
                    );
                }
            })?
        } else {
            Watched::Constant(real.dev(), real.ino())
        };
        let known = instance.watches.get(&watched);
        let number = known.map_or(instance.last_number + 1, |watch| watch.number);
        let kept = known.filter(|_| mask & libc::IN_MASK_ADD != 0).map_or(0, |watch| watch.mask);
        instance.last_number = instance.last_number.max(number);
        instance.watches.insert(watched, Watch { number, mask: mask | kept });
        Ok(Outcome::Return(number.into()))
    }

    pub fn inotify_rm_watch(&mut self, call: &Syscall) -> SyscallResult {
        let instance = self.inotify(call.arguments[0])?;
        let mut instance = instance.lock();
        let found = instance.watches.iter().find(|(_, it)| it.number == call.arguments[1] as i32);
        let watched = *found.ok_or(Errno(libc::EINVAL))?.0;
        instance.remove(watched);
        self.tasks.needs_retry = true;
        Ok(Outcome::Return(0))
    }

    /// Queues the events for what the program has done to its files.
    pub fn collect_file_events(&mut self) {
        self.take_file_events(true);
        if let Some(file) = self.files.inotify.take_removed() {
            for instance in self.files.inotify.list.iter().filter_map(Weak::upgrade) {
                self.tasks.needs_retry |= instance.lock().on_removal(&file);
            }
        }
    }

    /// Makes a change to the program's files that it must not hear of.
    pub fn without_file_events<T>(&mut self, change: impl FnOnce() -> T) -> T {
        self.take_file_events(true);
        let result = change();
        self.take_file_events(false);
        result
    }

    /// Takes the events of the host, and queues them if they are `wanted`.
    pub fn take_file_events(&mut self, wanted: bool) {
        self.files.inotify.list.retain(|instance| {
            let Some(instance) = instance.upgrade() else { return false };
            self.tasks.needs_retry |= instance.lock().collect(wanted);
            true
        });
    }
}
