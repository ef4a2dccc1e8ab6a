//! Disk fault injection for the nemesis, and inspection of disk contents for tests.

use std::{io, sync::Arc, time::Duration};

use super::directory::{Node, Tree, error};
use super::storage::Storage;
use crate::probability::{Latency, Probability};
use crate::trace::Event;

/// The options of a new disk.
#[derive(Clone, Debug)]
pub struct DiskOptions {
    /// The disk's capacity in bytes; `None` for a disk that is never full.
    pub capacity: Option<u64>,
    /// How long a sync with dirty pages takes.
    pub sync_latency: Latency,
    /// Probability that an unsynced page, file length or directory change survives a power loss. `NEVER` keeps only
    /// what was synced; `ALWAYS` behaves like a kill.
    pub survival: Probability,
    /// Probability that a surviving page is torn, so that some of its sectors still have their old contents.
    pub torn: Probability,
}

impl Default for DiskOptions {
    /// A data-centre SSD.
    fn default() -> Self {
        let min = Duration::from_micros(300);
        let max = Duration::from_millis(2);
        DiskOptions {
            capacity: None,
            sync_latency: Latency::Uniform { min, max },
            survival: Probability::EVEN,
            torn: Probability::of(0.3),
        }
    }
}

/// The class of operations that a fault affects.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Operation {
    Read,
    /// Writes, and truncations of a file.
    Write,
    /// Syncs of files.
    Sync,
    /// Directory operations: create, rename and remove.
    Change,
    /// Syncs of directories.
    SyncDirectory,
}

/// What happens to an operation that a fault affects.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    /// The operation fails with `EIO`. A failed write changes nothing. As on Linux ("fsyncgate"), a failed sync leaves
    /// its pages *clean but not durable*, so the next sync does not write them either.
    Error,
    /// The sync reports success without doing anything, and the pages stay dirty. For other operations this is the same
    /// as [`Effect::Error`].
    Lie,
}

/// How many operations a fault affects.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Repeat {
    /// The next `n` matching operations.
    Next(u32),
    Always,
}

/// An injected disk fault. If several match an operation, the oldest applies.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct DiskFault {
    pub operation: Operation,
    /// Matches paths with this prefix; `""` matches all.
    pub path_prefix: String,
    pub effect: Effect,
    pub repeat: Repeat,
}

/// A handle for injecting faults into one machine's disk and inspecting it. Cheap to clone.
#[derive(Clone)]
pub struct DiskControl {
    pub(super) storage: Arc<Storage>,
}

impl DiskControl {
    pub(crate) fn new(storage: Arc<Storage>) -> Self {
        DiskControl { storage }
    }

    /// Sets the capacity in bytes. A write that exceeds it fails with `StorageFull` (`ENOSPC`). A capacity below the
    /// current usage loses no data, but no file can grow.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.storage.settings.lock().options.capacity = bytes;
        self.record_change(1);
    }

    /// Returns the number of bytes in use.
    pub fn used(&self) -> u64 {
        self.storage.used()
    }

    /// Sets the latency of future syncs.
    pub fn set_sync_latency(&self, latency: Latency) {
        self.storage.settings.lock().options.sync_latency = latency;
        self.record_change(2);
    }

    /// Sets the probabilities that an unsynced page survives a power loss, and that it is torn.
    pub fn set_survival(&self, survival: Probability, torn: Probability) {
        let mut settings = self.storage.settings.lock();
        settings.options.survival = survival;
        settings.options.torn = torn;
        drop(settings);
        self.record_change(7);
    }

    /// Returns the current options.
    pub fn options(&self) -> DiskOptions {
        self.storage.settings.lock().options.clone()
    }

    /// Injects a fault. It stays active until its count is used up or the disk is healed.
    pub fn add_fault(&self, fault: DiskFault) {
        self.storage.settings.lock().faults.push(fault);
        self.record_change(3);
    }

    /// Removes all faults and restores the machine's original disk options. Corrupted data stays corrupted.
    pub fn heal(&self) {
        let mut settings = self.storage.settings.lock();
        settings.faults.clear();
        settings.options = settings.original.clone();
        drop(settings);
        self.record_change(4);
    }

    /// Flips bits of one random byte in the 512-byte sector that contains `position`, both on disk and in the page
    /// cache.
    ///
    /// # Errors
    /// `NotFound` or `IsADirectory` if `path` is not a file; `InvalidInput` if the file has no such sector.
    pub fn corrupt(&self, path: &str, position: u64) -> io::Result<()> {
        let Node::File(file) = self.storage.tree.lock().node(path)? else {
            return Err(error(io::ErrorKind::IsADirectory, path));
        };
        self.record_change(5);
        let rng = &mut self.storage.settings.lock().rng;
        match file.state.lock().corrupt(position, rng) {
            true => Ok(()),
            false => Err(error(io::ErrorKind::InvalidInput, path)),
        }
    }

    /// Overwrites the bytes at `position`, both on disk and in the page cache, bypassing the normal write path.
    ///
    /// # Errors
    /// `NotFound` or `IsADirectory` if `path` is not a file; `InvalidInput` if the range extends past the end of the
    /// file.
    pub fn overwrite(&self, path: &str, position: u64, bytes: &[u8]) -> io::Result<()> {
        let Node::File(file) = self.storage.tree.lock().node(path)? else {
            return Err(error(io::ErrorKind::IsADirectory, path));
        };
        self.record_change(8);
        match file.state.lock().overwrite(position, bytes) {
            true => Ok(()),
            false => Err(error(io::ErrorKind::InvalidInput, path)),
        }
    }

    /// Removes all files, as if the disk had been replaced.
    ///
    /// # Panics
    /// If the machine is running, because the effect on its process would be undefined.
    pub fn wipe(&self) {
        assert!(!self.storage.in_use(), "cannot wipe the disk of a running machine");
        self.record_change(6);
        self.storage.wipe();
    }

    /// Returns a file's contents from the page cache, ignoring injected faults.
    pub fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        match self.storage.tree.lock().node(path)? {
            Node::File(file) => Ok(file.state.lock().cached_content()),
            Node::Directory(_) => Err(error(io::ErrorKind::IsADirectory, path)),
        }
    }

    /// Returns the contents that are guaranteed to survive a power loss, or `None` if the file's directory entry is not
    /// durable.
    pub fn read_durable(&self, path: &str) -> Option<Vec<u8>> {
        let file = self.storage.tree.lock().durable_file(path)?;
        let content = file.state.lock().durable_content();
        Some(content)
    }

    /// Returns the paths of all files, sorted.
    pub fn files(&self) -> Vec<String> {
        let root = self.storage.tree.lock().root.clone();
        Tree::files(&root).into_iter().map(|(path, _)| path).collect()
    }

    /// Returns the sorted entries of a directory; empty if it does not exist.
    pub fn names(&self, directory: &str) -> Vec<String> {
        match self.storage.tree.lock().node(directory) {
            Ok(Node::Directory(directory)) => directory.names(),
            Ok(Node::File(_)) | Err(_) => Vec::new(),
        }
    }

    /// Returns the name and size in bytes of each file in a directory; empty if it does not exist.
    pub fn sizes(&self, directory: &str) -> Vec<(String, u64)> {
        let Ok(Node::Directory(directory)) = self.storage.tree.lock().node(directory) else {
            return Vec::new();
        };
        let mut sizes = Vec::new();
        for (name, node) in directory.children() {
            if let Node::File(file) = node {
                sizes.push((name, file.state.lock().len()));
            }
        }
        sizes
    }

    fn record_change(&self, change: u64) {
        self.storage.record(Event::DiskFault, change, 0);
    }
}
