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
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use zerocopy::IntoBytes as _;

use crate::{Observer, abi::poll::InotifyEvent, errno::Errno, files::link_to, polling::Readiness};

/// Linux's traditional limits on the instances of a user, the watches of an instance and its queue.
const MAX_INSTANCES: usize = 128;
const MAX_WATCHES: usize = 8192;
const MAX_EVENTS: usize = 16_384;

/// The events of calls that change nothing.
pub(crate) const READS: u32 = libc::IN_ACCESS | libc::IN_OPEN | libc::IN_CLOSE_NOWRITE;

/// The size of `struct inotify_event` without its name, which is padded to a multiple of it.
const HEADER_BYTES: usize = size_of::<InotifyEvent>();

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

    pub fn create(&mut self) -> Result<Arc<Lock<Inotify>>, Errno> {
        if self.list.len() == MAX_INSTANCES {
            return Err(Errno(libc::EMFILE));
        }
        let instance = Arc::default();
        self.list.push(Arc::downgrade(&instance));
        Ok(instance)
    }

    /// Queues the events for what the program has done to its files. True if a queue has grown.
    #[must_use]
    pub fn collect_events(&mut self) -> bool {
        let mut has_grown = self.take_events(true);
        if let Some(file) = self.take_removed() {
            for instance in self.list.iter().filter_map(Weak::upgrade) {
                has_grown |= instance.lock().on_removal(&file);
            }
        }
        has_grown
    }

    /// Makes a change to the program's files that it must not hear of.
    pub fn unobserved<T>(&mut self, needs_retry: &mut bool, change: impl FnOnce() -> T) -> T {
        *needs_retry |= self.take_events(true);
        let result = change();
        *needs_retry |= self.take_events(false);
        result
    }

    /// Takes the events of the host, and queues them if they are `wanted`. True if a queue has grown.
    #[must_use]
    pub fn take_events(&mut self, wanted: bool) -> bool {
        let mut has_grown = false;
        self.list.retain(|instance| {
            let Some(instance) = instance.upgrade() else { return false };
            has_grown |= instance.lock().collect(wanted);
            true
        });
        has_grown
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

    /// Adds or changes the watch on a file, and returns its number. Only a file that `is_own` to the machine can change.
    pub fn add_watch(
        &mut self,
        file: &File,
        real: &fs::Metadata,
        is_own: bool,
        mask: u32,
        observer: &dyn Observer,
    ) -> Result<i32, Errno> {
        if self.watches.len() == MAX_WATCHES || self.last_number == i32::MAX {
            return Err(Errno(libc::ENOSPC));
        }
        let watched = if is_own && mask & libc::IN_ALL_EVENTS & !READS != 0 {
            self.watch_on_host(file, mask).inspect_err(|error| {
                if matches!(error, Errno(libc::EMFILE | libc::ENOSPC)) {
                    observer.on_escape(
                        "has reached a limit of the host on inotify (sysctl fs.inotify)",
                    );
                }
            })?
        } else {
            Watched::Constant(real.dev(), real.ino())
        };
        let known = self.watches.get(&watched);
        let number = known.map_or(self.last_number + 1, |watch| watch.number);
        let kept = known.filter(|_| mask & libc::IN_MASK_ADD != 0).map_or(0, |watch| watch.mask);
        self.last_number = self.last_number.max(number);
        self.watches.insert(watched, Watch { number, mask: mask | kept });
        Ok(number)
    }

    pub fn remove_watch(&mut self, number: i32) -> Result<(), Errno> {
        let found = self.watches.iter().find(|(_, watch)| watch.number == number);
        self.remove(*found.ok_or(Errno(libc::EINVAL))?.0);
        Ok(())
    }

    fn push(&mut self, number: i32, mask: u32, cookie: u32, name: &[u8]) {
        if self.events.len() >= MAX_EVENTS && mask != libc::IN_Q_OVERFLOW {
            return self.push(-1, libc::IN_Q_OVERFLOW, 0, b"");
        }
        let length =
            if name.is_empty() { 0 } else { (name.len() + 1).next_multiple_of(HEADER_BYTES) };
        let header = InotifyEvent { wd: number, mask, cookie, len: length as u32 };
        let mut event = [header.as_bytes(), name].concat();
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
    fn watch_on_host(&mut self, file: &File, mask: u32) -> Result<Watched, Errno> {
        let host = match self.host.take() {
            Some(host) => host,
            None => inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?,
        };
        let flags =
            WatchFlags::from_bits_retain(mask & !(READS | libc::IN_DONT_FOLLOW | libc::IN_ONESHOT));
        Ok(Watched::Changing(inotify::add_watch(self.host.insert(host), link_to(file), flags)?))
    }
}
