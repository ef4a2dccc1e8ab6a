//! A machine's disk: the tree, its capacity, syncs in progress, and the effects of a power loss.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Poll, Wake, Waker};

use rand_chacha::ChaCha8Rng;
use retrial_env::{BoxFuture, Disk, File, Lock, OpenMode, Space};

use super::directory::{Directory, FileNode, Location, Node, Tree, error};
use super::faults::{DiskFault, DiskOptions, Effect, Operation, Repeat};
use super::file::FileState;
use crate::trace::{Event, Trace, fingerprint};
use crate::{machine::Process, timers::Timers};

pub(crate) struct Storage {
    timers: Arc<Timers>,
    trace: Trace,
    host: u32,
    pub(super) tree: Lock<Tree>,
    pub(super) settings: Lock<Settings>,
    used: AtomicU64,
    next_id: AtomicU64,
    in_use: AtomicBool,
}

pub(super) struct Settings {
    pub options: DiskOptions,
    pub original: DiskOptions,
    pub faults: Vec<DiskFault>,
    pub rng: ChaCha8Rng,
}

impl Storage {
    /// Returns an empty disk. `rng` is the disk's own stream.
    pub(crate) fn new(
        timers: Arc<Timers>,
        trace: Trace,
        host: u32,
        options: DiskOptions,
        rng: ChaCha8Rng,
    ) -> Self {
        let original = options.clone();
        Storage {
            timers,
            trace,
            host,
            tree: Lock::new(Tree::new()),
            settings: Lock::new(Settings { options, original, faults: Vec::new(), rng }),
            used: AtomicU64::new(0),
            next_id: AtomicU64::new(1),
            in_use: AtomicBool::new(false),
        }
    }

    pub(crate) fn set_in_use(&self, in_use: bool) {
        self.in_use.store(in_use, Ordering::Relaxed);
    }

    pub(super) fn in_use(&self) -> bool {
        self.in_use.load(Ordering::Relaxed)
    }

    pub(super) fn used(&self) -> u64 {
        self.used.load(Ordering::Relaxed)
    }

    pub(super) fn record(&self, event: Event, b: u64, c: u64) {
        self.trace.record_now(event, u64::from(self.host), b, c);
    }

    /// Drops the page cache after a power loss. No process may be alive.
    pub(crate) fn lose_power(&self) {
        let settings = &mut *self.settings.lock();
        let mut tree = self.tree.lock();
        let survival = settings.options.survival;
        let torn = settings.options.torn;
        let survivors = tree.lose_power(&mut settings.rng, survival);
        let mut used = 0;
        let mut content = 0;
        for (path, file) in Tree::files(&tree.root) {
            let mut state = file.state.lock();
            state.lose_power(&mut settings.rng, survival, torn);
            state.linked = true;
            used += state.allocated_bytes();
            content = u64::rotate_left(content, 1) ^ fingerprint(path.as_bytes()) ^ state.len();
        }
        self.used.store(used, Ordering::Relaxed);
        self.record(Event::PowerLoss, survivors, content);
    }

    pub(super) fn wipe(&self) {
        *self.tree.lock() = Tree::new();
        self.used.store(0, Ordering::Relaxed);
    }

    pub(super) fn id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns the effect of the fault that matches this operation, if any.
    fn fault(&self, operation: Operation, path: &str) -> Option<Effect> {
        let mut settings = self.settings.lock();
        let index = settings.faults.iter().position(|fault| {
            fault.operation == operation && path.starts_with(&fault.path_prefix)
        })?;
        let fault = &mut settings.faults[index];
        let effect = fault.effect;
        if let Repeat::Next(left) = &mut fault.repeat {
            *left -= 1;
            if *left == 0 {
                settings.faults.remove(index);
            }
        }
        drop(settings);
        self.record(Event::DiskFault, 100 + operation as u64, fingerprint(path.as_bytes()));
        Some(effect)
    }

    pub(super) fn check(&self, operation: Operation, path: &str) -> io::Result<()> {
        match self.fault(operation, path) {
            Some(_) => Err(io_error(path)),
            None => Ok(()),
        }
    }

    /// Reserves space for up to `wanted` more bytes, and returns how many fit.
    fn reserve(&self, wanted: u64) -> u64 {
        let used = self.used();
        let available = match self.settings.lock().options.capacity {
            Some(capacity) => capacity.saturating_sub(used).min(wanted),
            None => wanted,
        };
        self.used.store(used + available, Ordering::Relaxed);
        available
    }

    /// Counts bytes as used, even beyond the capacity.
    pub(super) fn occupy(&self, bytes: u64) {
        self.used.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn release(&self, bytes: u64) {
        self.used.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Releases the space used by all files at or below `node`.
    pub(super) fn unlink(&self, node: &Node) {
        let files = match node {
            Node::File(file) => vec![file.clone()],
            Node::Directory(directory) => {
                Tree::files(directory).into_iter().map(|(_, file)| file).collect()
            }
        };
        for file in files {
            let mut state = file.state.lock();
            if std::mem::take(&mut state.linked) {
                self.release(state.allocated_bytes());
            }
        }
    }

    pub(super) fn record_change(&self, path: &str, kind: u64) {
        self.record(Event::DirectoryChanged, kind, fingerprint(path.as_bytes()));
    }

    fn new_file(
        &self,
        tree: &mut Tree,
        location: Location<'_>,
        path: &str,
    ) -> io::Result<Arc<FileNode>> {
        self.check(Operation::Change, path)?;
        let state = FileState::linked();
        let file = Arc::new(FileNode { id: self.id(), state: Lock::new(state) });
        tree.create(location, Node::File(file.clone()));
        self.record_change(path, 1);
        Ok(file)
    }

    pub(super) fn set_len(&self, file: &FileNode, len: u64) {
        let mut state = file.state.lock();
        let before = state.allocated_bytes();
        state.set_len(len);
        if state.linked {
            self.release(before - state.allocated_bytes());
        }
        self.record(Event::FileTruncated, file.id, len);
    }

    /// Starts a sync of a file's contents and length.
    pub(super) fn sync_file(
        self: &Arc<Self>,
        file: &Arc<FileNode>,
        path: &str,
    ) -> BoxFuture<'static, io::Result<()>> {
        let effect = self.fault(Operation::Sync, path);
        let mut state = file.state.lock();
        if effect.is_none() && state.is_clean() {
            return ready(Ok(()));
        }
        let id = self.id();
        let pages = state.begin_sync(id);
        self.record(Event::SyncBegun, file.id, pages);
        let due = (self.timers.now() + self.sync_latency()).max(state.last_sync_due + 1);
        state.last_sync_due = due;
        drop(state);
        SyncInProgress::start(self, Target::File(file.clone(), id), effect, path, due)
    }

    /// Starts a sync of the directory changes that involve the inode with this id, or of all for `None`.
    pub(super) fn sync_entries(
        self: &Arc<Self>,
        inode: Option<u64>,
        path: &str,
    ) -> BoxFuture<'static, io::Result<()>> {
        let last = match &*self.tree.lock() {
            tree if tree.is_inode_synced(inode) => return ready(Ok(())),
            tree => tree.latest_change(),
        };
        let effect = self.fault(Operation::SyncDirectory, path);
        self.record(Event::SyncBegun, inode.unwrap_or_default(), last);
        let due = self.timers.now() + self.sync_latency();
        SyncInProgress::start(self, Target::Entries(inode, last), effect, path, due)
    }

    fn sync_latency(&self) -> u64 {
        let settings = &mut *self.settings.lock();
        settings.options.sync_latency.sample(&mut settings.rng)
    }
}

/// Returns the equivalent of `EIO`, for which Rust has no portable `ErrorKind`.
fn io_error(path: &str) -> io::Error {
    io::Error::other(format!("{path}: input/output error"))
}

/// One process's `env::Disk`. Once the process is dead, it can no longer open or modify files.
pub(crate) struct SimDisk {
    pub storage: Arc<Storage>,
    pub process: Arc<Process>,
}

impl Disk for SimDisk {
    fn location(&self) -> String {
        "/data".into()
    }

    fn space(&self) -> io::Result<Option<Space>> {
        self.process.check_alive()?;
        let capacity = self.storage.settings.lock().options.capacity;
        let used = self.storage.used();
        Ok(capacity.map(|total| Space { total, free: total.saturating_sub(used) }))
    }

    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        self.process.check_alive()?;
        let storage = &self.storage;
        let mut tree = storage.tree.lock();
        let location = tree.locate(path)?;
        let node = match (location.directory.get(location.name), mode) {
            (Some(Node::File(file)), _) => file,
            (Some(Node::Directory(_)), _) => return Err(error(ErrorKind::IsADirectory, path)),
            (None, OpenMode::Create | OpenMode::Truncate) => {
                storage.new_file(&mut tree, location, path)?
            }
            (None, OpenMode::Read | OpenMode::ReadWrite) => {
                return Err(ErrorKind::NotFound.into());
            }
        };
        drop(tree);
        let writable = mode != OpenMode::Read;
        let storage = storage.clone();
        let process = self.process.clone();
        let file = SimFile { storage, process, node, path: Arc::from(path), writable };
        if mode == OpenMode::Truncate && file.len() > 0 {
            file.set_len(0)?;
        }
        Ok(Arc::new(file))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.process.check_alive()?;
        let storage = &self.storage;
        let mut tree = storage.tree.lock();
        let source = tree.locate(from)?;
        let node = source.node()?;
        let target = tree.locate(to)?;
        if from == to {
            return Ok(());
        }
        if let Node::Directory(_) = node
            && to.strip_prefix(from).is_some_and(|rest| rest.starts_with('/'))
        {
            return Err(error(ErrorKind::InvalidInput, to));
        }
        let replaced = target.directory.get(target.name);
        match (&node, &replaced) {
            (Node::File(_), Some(Node::Directory(_))) => {
                return Err(error(ErrorKind::IsADirectory, to));
            }
            (Node::Directory(_), Some(Node::File(_))) => {
                return Err(error(ErrorKind::NotADirectory, to));
            }
            (Node::Directory(_), Some(Node::Directory(old))) if !old.is_empty() => {
                return Err(error(ErrorKind::DirectoryNotEmpty, to));
            }
            _ => {}
        }
        storage.check(Operation::Change, from)?;
        if let Some(replaced) = &replaced {
            storage.unlink(replaced);
        }
        tree.rename(source, target, node);
        storage.record_change(from, 2);
        storage.record_change(to, 3);
        Ok(())
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.process.check_alive()?;
        let storage = &self.storage;
        let mut tree = storage.tree.lock();
        let location = tree.locate(path)?;
        let node = location.node()?;
        storage.check(Operation::Change, path)?;
        storage.unlink(&node);
        tree.remove(location, &node);
        storage.record_change(path, 4);
        Ok(())
    }

    fn create_dir(&self, path: &str) -> io::Result<()> {
        self.process.check_alive()?;
        let storage = &self.storage;
        let mut tree = storage.tree.lock();
        let mut so_far = String::new();
        super::directory::validate_path(path)?;
        for part in super::directory::components(path) {
            if !so_far.is_empty() {
                so_far.push('/');
            }
            so_far.push_str(part);
            let location = tree.locate(&so_far)?;
            match location.directory.get(location.name) {
                Some(Node::Directory(_)) => {}
                Some(Node::File(_)) => return Err(error(ErrorKind::AlreadyExists, &so_far)),
                None => {
                    storage.check(Operation::Change, &so_far)?;
                    let directory = Arc::new(Directory::new(storage.id()));
                    tree.create(location, Node::Directory(directory));
                    storage.record_change(&so_far, 5);
                }
            }
        }
        Ok(())
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        Ok(self.storage.tree.lock().directory(path)?.names())
    }

    fn sync_dir(&self, path: &str) -> BoxFuture<'static, io::Result<()>> {
        let storage = &self.storage;
        let (directory, last) = {
            let tree = storage.tree.lock();
            match tree.directory(path) {
                Ok(directory) if tree.is_synced(&directory) => return ready(Ok(())),
                Ok(directory) => (directory, tree.latest_change()),
                Err(error) => return ready(Err(error)),
            }
        };
        let effect = storage.fault(Operation::SyncDirectory, path);
        storage.record(Event::SyncBegun, directory.id, last);
        let due = storage.timers.now() + storage.sync_latency();
        SyncInProgress::start(storage, Target::Directory(directory, last), effect, path, due)
    }
}

struct SimFile {
    storage: Arc<Storage>,
    process: Arc<Process>,
    node: Arc<FileNode>,
    path: Arc<str>,
    writable: bool,
}

impl SimFile {
    fn check_writable(&self) -> io::Result<()> {
        self.process.check_alive()?;
        match self.writable {
            true => self.storage.check(Operation::Write, &self.path),
            false => Err(error(ErrorKind::PermissionDenied, &self.path)),
        }
    }
}

impl File for SimFile {
    fn read_at(&self, position: u64, buf: &mut [u8]) -> io::Result<usize> {
        self.storage.check(Operation::Read, &self.path)?;
        Ok(self.node.state.lock().read_at(position, buf))
    }

    fn write_at(&self, position: u64, data: &[u8]) -> io::Result<()> {
        self.check_writable()?;
        let mut state = self.node.state.lock();
        let end = position + data.len() as u64;
        let growth = end.saturating_sub(state.allocated_bytes());
        let mut fits = data.len();
        if growth > 0 && state.linked && !data.is_empty() {
            let available = self.storage.reserve(growth);
            let missing = growth - available;
            fits = fits.saturating_sub(missing as usize);
            if fits == 0 {
                self.storage.release(available);
            }
        }
        state.write_at(position, &data[..fits]);
        self.storage.record(Event::FileWritten, self.node.id, (position << 20) ^ fits as u64);
        match fits == data.len() {
            true => Ok(()),
            false => Err(error(ErrorKind::StorageFull, &self.path)),
        }
    }

    fn len(&self) -> u64 {
        self.node.state.lock().len()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.check_writable()?;
        self.storage.set_len(&self.node, len);
        Ok(())
    }

    fn sync(&self) -> BoxFuture<'static, io::Result<()>> {
        self.storage.sync_file(&self.node, &self.path)
    }
}

fn ready(result: io::Result<()>) -> BoxFuture<'static, io::Result<()>> {
    Box::pin(std::future::ready(result))
}

enum Target {
    File(Arc<FileNode>, u64),
    /// A directory, and the sequence number of the last change that the sync covers.
    Directory(Arc<Directory>, u64),
    /// The same for the changes that involve an inode; see [`Storage::sync_entries`].
    Entries(Option<u64>, u64),
}

/// A sync in progress. It is completed by a timer's waker rather than by a task, so that it finishes even if the
/// process dies, as in a real kernel. A power loss voids it.
struct SyncInProgress {
    storage: Arc<Storage>,
    target: Target,
    effect: Option<Effect>,
    due: u64,
    outcome: Lock<(bool, Option<Waker>)>,
}

impl SyncInProgress {
    fn start(
        storage: &Arc<Storage>,
        target: Target,
        effect: Option<Effect>,
        path: &str,
        due: u64,
    ) -> BoxFuture<'static, io::Result<()>> {
        let storage = storage.clone();
        let outcome = Lock::new((false, None));
        let sync = Arc::new(SyncInProgress { storage, target, effect, due, outcome });
        sync.storage.timers.wake_at(due, &Waker::from(sync.clone()));
        let failed = (effect == Some(Effect::Error)).then(|| path.to_owned());
        Box::pin(async move {
            poll_fn(|context| {
                let mut outcome = sync.outcome.lock();
                if outcome.0 {
                    return Poll::Ready(());
                }
                outcome.1 = Some(context.waker().clone());
                Poll::Pending
            })
            .await;
            match failed {
                Some(path) => Err(io_error(&path)),
                None => Ok(()),
            }
        })
    }
}

impl Wake for SyncInProgress {
    /// Runs under madsim's timer lock.
    fn wake(self: Arc<Self>) {
        let host = u64::from(self.storage.host);
        let id = match &self.target {
            Target::File(file, sync) => {
                let mut state = file.state.lock();
                match self.effect {
                    None => state.complete_sync(*sync),
                    Some(Effect::Error) => state.fail_sync(*sync),
                    Some(Effect::Lie) => state.skip_sync(*sync),
                }
                file.id
            }
            Target::Directory(directory, last) => {
                if self.effect.is_none() {
                    self.storage.tree.lock().sync(directory, *last);
                }
                directory.id
            }
            Target::Entries(inode, last) => {
                if self.effect.is_none() {
                    self.storage.tree.lock().sync_inode(*inode, *last);
                }
                inode.unwrap_or_default()
            }
        };
        let is_faulty = u64::from(self.effect.is_some());
        self.storage.trace.record(self.due, Event::SyncEnded, host, id, is_faulty);
        let mut outcome = self.outcome.lock();
        outcome.0 = true;
        if let Some(waker) = outcome.1.take() {
            waker.wake();
        }
    }
}
