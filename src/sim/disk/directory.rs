//! The directory tree, and the unsynced changes to it that a power loss may undo.
//!
//! A change (create, remove, rename) atomically updates one or two directory entries. Any subset of the unsynced
//! changes may survive a power loss, together with all earlier changes to the same entries and inodes. A journaling
//! file system could leave the same states, and the tree is always consistent. In an *ordered* tree, a change also
//! depends on all earlier ones in the same directories.

use retrial_env::Lock;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::Arc;

use rand::Rng;

use super::file::FileState;
use crate::probability::Probability;

pub(super) struct FileNode {
    pub id: u64,
    pub state: Lock<FileState>,
}

#[derive(Clone)]
pub(super) enum Node {
    File(Arc<FileNode>),
    Directory(Arc<Directory>),
}

impl Node {
    pub(crate) fn id(&self) -> u64 {
        match self {
            Node::File(file) => file.id,
            Node::Directory(directory) => directory.id,
        }
    }
}

pub(super) struct Directory {
    pub id: u64,
    entries: Lock<Entries>,
}

#[derive(Default)]
struct Entries {
    cached: BTreeMap<Arc<str>, Node>,
    durable: BTreeMap<Arc<str>, Node>,
}

impl Directory {
    pub(crate) fn new(id: u64) -> Self {
        Directory { id, entries: Lock::default() }
    }

    pub(crate) fn get(&self, name: &str) -> Option<Node> {
        self.entries.lock().cached.get(name).cloned()
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.entries.lock().cached.keys().map(|name| name.to_string()).collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.lock().cached.is_empty()
    }

    pub(crate) fn children(&self) -> Vec<(String, Node)> {
        let entries = self.entries.lock();
        entries.cached.iter().map(|(name, node)| (name.to_string(), node.clone())).collect()
    }
}

/// An update of one directory entry; `node` is `None` if the entry is removed.
struct EntryUpdate {
    directory: Arc<Directory>,
    name: Arc<str>,
    node: Option<Node>,
}

struct Change {
    number: u64,
    updates: Vec<EntryUpdate>,
    /// The id of the file or directory that was created, renamed or removed.
    subject: u64,
}

pub(super) struct Tree {
    pub root: Arc<Directory>,
    pending: Vec<Change>,
    changes: u64,
    pub is_ordered: bool,
    /// True once a file has had two names.
    pub has_hard_links: bool,
}

/// A resolved path: the parent directory and the final component.
pub(super) struct Location<'p> {
    pub directory: Arc<Directory>,
    pub name: &'p str,
}

impl Location<'_> {
    /// Looks up the entry. Fails with `NotFound` if there is none.
    pub(crate) fn node(&self) -> io::Result<Node> {
        self.directory.get(self.name).ok_or(ErrorKind::NotFound.into())
    }

    fn set(self, node: Option<Node>) -> EntryUpdate {
        EntryUpdate { directory: self.directory, name: self.name.into(), node }
    }
}

impl Tree {
    pub(crate) fn new() -> Self {
        let root = Arc::new(Directory::new(0));
        Tree { root, pending: Vec::new(), changes: 0, is_ordered: false, has_hard_links: false }
    }

    pub(crate) fn directory(&self, path: &str) -> io::Result<Arc<Directory>> {
        let mut directory = self.root.clone();
        if path.is_empty() {
            return Ok(directory);
        }
        for name in path.split('/') {
            directory = match directory.get(name) {
                Some(Node::Directory(next)) => next,
                // An invalid component never exists, so the path needs validating only when a lookup fails.
                Some(Node::File(_)) => {
                    return Err(validate_path(path)
                        .err()
                        .unwrap_or(error(ErrorKind::NotADirectory, path)));
                }
                None => {
                    return Err(validate_path(path).err().unwrap_or(ErrorKind::NotFound.into()));
                }
            };
        }
        Ok(directory)
    }

    /// Resolves `path`. Its parent directory must exist.
    pub(crate) fn locate<'p>(&self, path: &'p str) -> io::Result<Location<'p>> {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        if path.starts_with('/') || !is_name(name) {
            return Err(error(ErrorKind::InvalidInput, path));
        }
        Ok(Location { directory: self.directory(parent)?, name })
    }

    pub(crate) fn node(&self, path: &str) -> io::Result<Node> {
        if path.is_empty() {
            return Ok(Node::Directory(self.root.clone()));
        }
        self.locate(path)?.node()
    }

    /// Adds a new node at `location`.
    pub(crate) fn create(&mut self, location: Location<'_>, node: Node) {
        self.change(node.id(), vec![location.set(Some(node))]);
    }

    pub(crate) fn remove(&mut self, location: Location<'_>, node: &Node) {
        self.change(node.id(), vec![location.set(None)]);
    }

    pub(crate) fn rename(&mut self, from: Location<'_>, to: Location<'_>, node: Node) {
        self.change(node.id(), vec![from.set(None), to.set(Some(node))]);
    }

    /// Swaps two entries (`RENAME_EXCHANGE`).
    pub(crate) fn exchange(&mut self, one: Location<'_>, other: Location<'_>) -> io::Result<()> {
        let (first, second) = (one.node()?, other.node()?);
        self.change(first.id(), vec![one.set(Some(second)), other.set(Some(first))]);
        Ok(())
    }

    /// Adds an entry that is durable already.
    pub(crate) fn adopt(location: Location<'_>, node: Node) {
        let update = location.set(Some(node));
        let entries = &mut *update.directory.entries.lock();
        set(&mut entries.cached, &update);
        set(&mut entries.durable, &update);
    }

    fn change(&mut self, subject: u64, updates: Vec<EntryUpdate>) {
        for update in &updates {
            let cached = &mut update.directory.entries.lock().cached;
            set(cached, update);
        }
        self.changes += 1;
        self.pending.push(Change { number: self.changes, updates, subject });
    }

    /// Returns the sequence number of the latest change. A sync that starts now covers changes up to this one.
    pub(crate) fn latest_change(&self) -> u64 {
        self.changes
    }

    pub(crate) fn unsynced_changes(&self) -> usize {
        self.pending.len()
    }

    pub(crate) fn is_synced(&self, directory: &Arc<Directory>) -> bool {
        !self.pending.iter().any(|change| change.touches(directory))
    }

    /// Makes the changes to `directory` up to sequence number `last` durable, along with the earlier changes on which
    /// they depend.
    pub(crate) fn sync(&mut self, directory: &Arc<Directory>, last: u64) {
        self.commit(|change| change.number <= last && change.touches(directory));
    }

    /// True unless an unsynced change involves the inode with this id, or any inode for `None`.
    pub(crate) fn is_inode_synced(&self, inode: Option<u64>) -> bool {
        !self.pending.iter().any(|change| change.involves(inode))
    }

    /// Like [`Self::sync`], for the changes that involve the inode with this id, or any inode for `None`.
    pub(crate) fn sync_inode(&mut self, inode: Option<u64>, last: u64) {
        self.commit(|change| change.number <= last && change.involves(inode));
    }

    /// Applies a power loss. Returns how many unsynced changes survived.
    pub(crate) fn lose_power(&mut self, rng: &mut impl Rng, survival: Probability) -> u64 {
        let survivors = self.commit(|_| survival.sample(rng));
        self.pending.clear();
        discard_unsynced(&self.root);
        survivors
    }

    /// Makes durable the changes for which `wanted` returns true, and those on which they depend. `wanted` is called
    /// newest change first. Returns the number of changes made durable.
    fn commit(&mut self, mut wanted: impl FnMut(&Change) -> bool) -> u64 {
        let mut names = BTreeSet::new();
        let mut subjects = BTreeSet::new();
        let mut kept: Vec<bool> = Vec::with_capacity(self.pending.len());
        for change in self.pending.iter().rev() {
            let is_dependency = subjects.contains(&change.subject)
                || change.updates.iter().any(|update| names.contains(&update.key()))
                || self.is_ordered && change.inodes().any(|inode| subjects.contains(&inode));
            let keep = wanted(change) || is_dependency;
            if keep {
                names.extend(change.updates.iter().map(EntryUpdate::key));
                subjects.insert(change.subject);
                if self.is_ordered {
                    subjects.extend(change.inodes());
                }
            }
            kept.push(keep);
        }
        let count = kept.iter().filter(|keep| **keep).count();
        self.pending.retain(|change| {
            let keep = kept.pop() == Some(true);
            for update in change.updates.iter().filter(|_| keep) {
                set(&mut update.directory.entries.lock().durable, update);
            }
            !keep
        });
        count as u64
    }

    /// Returns every file below `directory` with its path, sorted by path.
    pub(crate) fn files(directory: &Arc<Directory>) -> Vec<(String, Arc<FileNode>)> {
        let mut found = Vec::new();
        collect("", directory, &mut found);
        found
    }

    /// Looks up `path` using durable entries only, as after a power loss that no unsynced change survives.
    pub(crate) fn durable_file(&self, path: &str) -> Option<Arc<FileNode>> {
        validate_path(path).ok()?;
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        let mut directory = self.root.clone();
        for part in components(parent) {
            let next = directory.entries.lock().durable.get(part).cloned();
            match next? {
                Node::Directory(next) => directory = next,
                Node::File(_) => return None,
            }
        }
        let node = directory.entries.lock().durable.get(name).cloned();
        match node? {
            Node::File(file) => Some(file),
            Node::Directory(_) => None,
        }
    }
}

impl Change {
    /// Returns the ids of what is named or removed, and of the directories in which that happens.
    fn inodes(&self) -> impl Iterator<Item = u64> {
        let named = self.updates.iter().filter_map(|update| update.node.as_ref().map(Node::id));
        self.updates.iter().map(|update| update.directory.id).chain(named).chain([self.subject])
    }

    fn involves(&self, inode: Option<u64>) -> bool {
        inode.is_none_or(|inode| self.inodes().any(|own| own == inode))
    }

    fn touches(&self, directory: &Arc<Directory>) -> bool {
        self.updates.iter().any(|update| Arc::ptr_eq(&update.directory, directory))
    }
}

impl EntryUpdate {
    fn key(&self) -> (u64, &str) {
        (self.directory.id, &self.name)
    }
}

fn set(names: &mut BTreeMap<Arc<str>, Node>, update: &EntryUpdate) {
    match &update.node {
        Some(node) => drop(names.insert(update.name.clone(), node.clone())),
        None => drop(names.remove(&update.name)),
    }
}

fn discard_unsynced(directory: &Arc<Directory>) {
    let mut entries = directory.entries.lock();
    entries.cached = entries.durable.clone();
    let children: Vec<Node> = entries.cached.values().cloned().collect();
    drop(entries);
    for child in children {
        if let Node::Directory(child) = child {
            discard_unsynced(&child);
        }
    }
}

fn collect(prefix: &str, directory: &Arc<Directory>, found: &mut Vec<(String, Arc<FileNode>)>) {
    for (name, node) in directory.children() {
        let path = if prefix.is_empty() { name } else { format!("{prefix}/{name}") };
        match node {
            Node::File(file) => found.push((path, file)),
            Node::Directory(directory) => collect(&path, &directory, found),
        }
    }
}

/// Returns the components of a validated path.
pub(super) fn components(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|part| !part.is_empty())
}

/// Rejects a path with an empty component, `.` or `..`.
pub(super) fn validate_path(path: &str) -> io::Result<()> {
    if path.is_empty() || path.split('/').all(is_name) {
        return Ok(());
    }
    Err(error(ErrorKind::InvalidInput, path))
}

fn is_name(part: &str) -> bool {
    !matches!(part, "" | "." | "..")
}

pub(super) fn error(kind: ErrorKind, path: &str) -> io::Error {
    io::Error::new(kind, format!("{path}: {kind}"))
}
