//! A disk by inode, for a kernel that keeps it in step with the real files of a program.
//!
//! The real file system decides whether an operation is valid, and the kernel reports those that have happened. So
//! only [`Volume::admit`] and the syncs are subject to faults. Contents are as durable as anywhere on this disk.
//! Directories are more so, as on ext4, XFS and btrfs, because unmodified programs rely on that:
//! - the changes in one directory reach the disk in order;
//! - the sync of a file or directory covers its own name, and those of its parents;
//! - a removal is durable at once. SQLite commits by removing its journal, and by default does not sync that.

use std::io::{self, ErrorKind};
use std::sync::{Arc, MutexGuard};

use retrial_env::{BoxFuture, Lock};

use super::directory::{Directory, FileNode, Node, Tree};
use super::faults::{DiskControl, Operation};
use super::file::FileState;
use super::storage::Storage;
use crate::trace::Event;

/// This many changes of directories become durable by themselves, as when a journal is full.
const MAX_UNSYNCED_CHANGES: usize = 4096;

/// A file or a directory, whatever its names. A directory has no contents.
#[derive(Clone)]
pub struct Inode(Node);

impl Inode {
    /// Returns its number, which the disk never reuses.
    pub fn id(&self) -> u64 {
        self.0.id()
    }

    /// Returns its length in bytes.
    pub fn size(&self) -> u64 {
        self.file().map_or(0, |file| file.state.lock().len())
    }

    /// Reads from the page cache, and returns the number of bytes read. The read is short only at end of file.
    pub fn read_at(&self, position: u64, buf: &mut [u8]) -> usize {
        self.file().map_or(0, |file| file.state.lock().read_at(position, buf))
    }

    fn file(&self) -> Option<&Arc<FileNode>> {
        match &self.0 {
            Node::File(file) => Some(file),
            Node::Directory(_) => None,
        }
    }
}

/// A directory entry.
#[derive(Clone)]
pub struct Entry {
    /// Its path from the root of the disk.
    pub path: String,
    /// The id of its directory.
    pub directory: u64,
    /// What it names.
    pub inode: Inode,
}

/// A handle for the files of one machine's disk. It outlives the machine's processes, and is cheap to clone.
///
/// A method that takes a path fails with `NotFound` if the parent directory is missing.
#[derive(Clone)]
pub struct Volume {
    storage: Arc<Storage>,
}

impl DiskControl {
    /// Returns the disk by inode. It must then not be used as an `env::Disk`.
    pub fn volume(&self) -> Volume {
        Volume { storage: self.storage.clone() }
    }
}

impl Volume {
    fn tree(&self) -> MutexGuard<'_, Tree> {
        let mut tree = self.storage.tree.lock();
        tree.is_ordered = true;
        if tree.unsynced_changes() >= MAX_UNSYNCED_CHANGES {
            tree.sync_inode(None, u64::MAX);
        }
        tree
    }

    /// Returns what is at a path; `""` is the root.
    pub fn lookup(&self, path: &str) -> Option<Inode> {
        self.tree().node(path).ok().map(Inode)
    }

    /// Returns all entries, each directory before those in it.
    pub fn entries(&self) -> Vec<Entry> {
        let mut entries = Vec::new();
        let mut directories = vec![(String::new(), self.tree().root.clone())];
        while let Some((prefix, directory)) = directories.pop() {
            for (name, node) in directory.children() {
                let path = format!("{prefix}{name}");
                if let Node::Directory(below) = &node {
                    directories.push((format!("{path}/"), below.clone()));
                }
                entries.push(Entry { path, directory: directory.id, inode: Inode(node) });
            }
        }
        entries
    }

    /// Returns a file without a name, whose contents are durable.
    pub fn new_file(&self, content: Vec<u8>) -> Inode {
        let state = Lock::new(FileState::durable(content));
        Inode(Node::File(Arc::new(FileNode { id: self.storage.id(), state })))
    }

    /// Returns an empty directory without a name.
    pub fn new_directory(&self) -> Inode {
        Inode(Node::Directory(Arc::new(Directory::new(self.storage.id()))))
    }

    /// Gives an inode a name that it has had all along, and that is therefore durable.
    pub fn adopt(&self, path: &str, inode: &Inode) -> io::Result<()> {
        let mut tree = self.tree();
        Tree::adopt(tree.locate(path)?, inode.0.clone());
        self.count_link(&mut tree, inode);
        Ok(())
    }

    /// Gives an inode a new name.
    pub fn link(&self, path: &str, inode: &Inode) -> io::Result<()> {
        let mut tree = self.tree();
        let location = tree.locate(path)?;
        tree.create(location, inode.0.clone());
        self.count_link(&mut tree, inode);
        self.storage.record_change(path, 1);
        Ok(())
    }

    fn count_link(&self, tree: &mut Tree, inode: &Inode) {
        let Some(mut state) = inode.file().map(|file| file.state.lock()) else { return };
        match std::mem::replace(&mut state.linked, true) {
            true => tree.has_hard_links = true,
            false => self.storage.occupy(state.allocated_bytes()),
        }
    }

    /// Releases the space of a node that has lost a name, unless it has another.
    fn count_unlink(&self, tree: &Tree, node: &Node) {
        let is_named = || Tree::files(&tree.root).iter().any(|(_, file)| file.id == node.id());
        if !(tree.has_hard_links && is_named()) {
            self.storage.unlink(node);
        }
    }

    /// Removes a name, if the disk knows it, and makes its directory durable.
    pub fn unlink(&self, path: &str) -> io::Result<()> {
        let mut tree = self.tree();
        let location = tree.locate(path)?;
        let directory = location.directory.id;
        if let Ok(node) = location.node() {
            tree.remove(location, &node);
            self.count_unlink(&tree, &node);
        }
        tree.sync_inode(Some(directory), u64::MAX);
        self.storage.record_change(path, 4);
        Ok(())
    }

    /// Moves an entry, and replaces any at `to`.
    pub fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut tree = self.tree();
        let (source, target) = (tree.locate(from)?, tree.locate(to)?);
        let (node, replaced) = (source.node()?, target.node().ok());
        tree.rename(source, target, node);
        replaced.inspect(|replaced| self.count_unlink(&tree, replaced));
        self.storage.record_change(from, 2);
        self.storage.record_change(to, 3);
        Ok(())
    }

    /// Swaps two entries.
    pub fn exchange(&self, one: &str, other: &str) -> io::Result<()> {
        let mut tree = self.tree();
        let (first, second) = (tree.locate(one)?, tree.locate(other)?);
        self.storage.record_change(one, 3);
        self.storage.record_change(other, 3);
        tree.exchange(first, second)
    }

    /// Returns the free bytes, if the disk has at most `limit` in all.
    pub fn free(&self, limit: u64) -> u64 {
        let capacity = self.storage.settings.lock().options.capacity;
        capacity.map_or(limit, |capacity| capacity.min(limit)).saturating_sub(self.storage.used())
    }

    /// Returns how many of `length` bytes a write at `position` may store. `limit` is as for [`Self::free`].
    ///
    /// # Errors
    /// `StorageFull` if none fits; an I/O error if the disk fails writes, even for a length of 0.
    pub fn admit(&self, inode: &Inode, position: u64, length: u64, limit: u64) -> io::Result<u64> {
        self.storage.check(Operation::Write, "")?;
        let allocated = inode.file().map_or(0, |file| file.state.lock().allocated_bytes());
        match allocated.saturating_add(self.free(limit)).saturating_sub(position).min(length) {
            0 if length > 0 => Err(ErrorKind::StorageFull.into()),
            fits => Ok(fits),
        }
    }

    /// Writes to the page cache.
    pub fn write_at(&self, inode: &Inode, position: u64, data: &[u8]) {
        let Some(file) = inode.file() else { return };
        let mut state = file.state.lock();
        let before = state.allocated_bytes();
        state.write_at(position, data);
        if state.linked {
            self.storage.occupy(state.allocated_bytes() - before);
        }
        self.storage.record(Event::FileWritten, file.id, (position << 20) ^ data.len() as u64);
    }

    /// Truncates a file, or extends it with a hole.
    pub fn set_len(&self, inode: &Inode, len: u64) {
        if let Some(file) = inode.file().filter(|_| inode.size() != len) {
            self.storage.set_len(file, len);
        }
    }

    /// Starts an fsync(2). `path` selects the faults that apply.
    pub fn sync(&self, inode: &Inode, path: &str) -> BoxFuture<'static, io::Result<()>> {
        let content = inode.file().map(|file| self.storage.sync_file(file, path));
        all(content
            .into_iter()
            .chain([self.storage.sync_entries(Some(inode.id()), path)])
            .collect())
    }

    /// Starts a syncfs(2).
    pub fn sync_all(&self) -> BoxFuture<'static, io::Result<()>> {
        let files = Tree::files(&self.tree().root);
        let contents = files.iter().map(|(path, file)| self.storage.sync_file(file, path));
        all(contents.chain([self.storage.sync_entries(None, "")]).collect())
    }
}

/// Waits for syncs that have begun, and returns the first error.
fn all(syncs: Vec<BoxFuture<'static, io::Result<()>>>) -> BoxFuture<'static, io::Result<()>> {
    Box::pin(async move {
        let mut result = Ok(());
        for sync in syncs {
            result = result.and(sync.await);
        }
        result
    })
}
