//! A cache of file descriptors, which keeps their number bounded however many partitions there are.
//!
//! A log has three files per segment, and most of them are idle. When the limit is reached, the least recently used
//! file is closed, and reopened on its next use. PostgreSQL does the same (`fd.c`).
//!
//! A closed file may still have unsynced writes. That is safe: `fdatasync` on a newly opened descriptor syncs them too,
//! and reports any writeback error that has not been reported yet (`errseq_t` in Linux).

use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use retrial_env::Lock;
use rustix::io::Errno;

pub(super) struct OpenFiles {
    root: PathBuf,
    /// The maximum number of open descriptors.
    limit: usize,
    state: Lock<FileTable>,
}

#[derive(Default)]
struct FileTable {
    /// All files to which the broker has a handle, by path relative to the data directory.
    entries: BTreeMap<String, Vec<Arc<FileEntry>>>,
    /// The eviction queue: files whose descriptor may be closed, oldest first.
    open: VecDeque<Arc<FileEntry>>,
}

struct FileEntry {
    is_writable: bool,
    descriptor: Lock<Option<Arc<fs::File>>>,
    /// The reference bit of the second-chance algorithm.
    is_used: AtomicBool,
    /// `None` once the file has been removed or replaced. Its descriptor is then pinned, because it cannot be reopened.
    path: Lock<Option<String>>,
}

/// A handle to a file whose descriptor may be closed and reopened transparently. Dropping it closes the file.
pub(super) struct FileHandle {
    files: Arc<OpenFiles>,
    entry: Arc<FileEntry>,
}

impl FileEntry {
    fn descriptor(&self) -> Option<Arc<fs::File>> {
        self.descriptor.lock().clone()
    }

    fn options(&self) -> fs::OpenOptions {
        let mut options = fs::OpenOptions::new();
        options.read(true).write(self.is_writable);
        options
    }
}

impl OpenFiles {
    pub(crate) fn new(root: PathBuf, limit: usize) -> Self {
        OpenFiles { root, limit: limit.max(1), state: Lock::default() }
    }

    /// Opens a file with `options`. `is_writable` is the access mode for reopening it.
    pub(crate) fn open(
        self: &Arc<Self>,
        path: &str,
        options: &fs::OpenOptions,
        is_writable: bool,
    ) -> io::Result<FileHandle> {
        let mut state = self.state.lock();
        let file = state.open(&self.root.join(path), options, self.limit)?;
        if file.metadata()?.is_dir() {
            return Err(ErrorKind::IsADirectory.into());
        }
        let entry = Arc::new(FileEntry {
            is_writable,
            descriptor: Lock::new(Some(Arc::new(file))),
            is_used: AtomicBool::new(true),
            path: Lock::new(Some(path.to_owned())),
        });
        state.open.push_back(Arc::clone(&entry));
        state.entries.entry(path.to_owned()).or_default().push(Arc::clone(&entry));
        Ok(FileHandle { files: Arc::clone(self), entry })
    }

    /// Opens a directory for short-term use; the descriptor is not cached.
    pub(crate) fn open_dir(&self, path: &Path) -> io::Result<fs::File> {
        self.state.lock().open(path, fs::OpenOptions::new().read(true), self.limit)
    }

    /// Renames a file or directory, and updates the paths of the affected handles.
    pub(crate) fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut state = self.state.lock();
        state.pin(self, to)?;
        fs::rename(self.root.join(from), self.root.join(to))?;
        for path in state.paths(from) {
            let files = state.entries.remove(&path).unwrap_or_default();
            let path = format!("{to}{}", &path[from.len()..]);
            files.iter().for_each(|entry| *entry.path.lock() = Some(path.clone()));
            state.entries.insert(path, files);
        }
        Ok(())
    }

    /// Removes a path by calling `remove`. Existing handles stay usable.
    pub(crate) fn remove(
        &self,
        path: &str,
        remove: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut state = self.state.lock();
        state.pin(self, path)?;
        remove(&self.root.join(path))
    }
}

impl FileTable {
    /// Opens a file, evicting others to stay within `limit`.
    fn open(
        &mut self,
        path: &Path,
        options: &fs::OpenOptions,
        limit: usize,
    ) -> io::Result<fs::File> {
        while self.open.len() >= limit {
            self.evict_one();
        }
        loop {
            match options.open(path) {
                // The process ran out of descriptors because of other users, such as sockets.
                Err(error) if is_out_of_descriptors(&error) && self.evict_one() => {}
                opened => return opened,
            }
        }
    }

    /// Evicts one descriptor by the second-chance algorithm, an approximation of LRU. Returns false if there is none to
    /// evict.
    fn evict_one(&mut self) -> bool {
        while let Some(entry) = self.open.pop_front() {
            if entry.is_used.swap(false, Ordering::Relaxed) {
                self.open.push_back(entry);
            } else {
                entry.descriptor.lock().take();
                return true;
            }
        }
        false
    }

    /// Returns the file's descriptor, reopening the file if it was evicted.
    fn reopen(&mut self, files: &OpenFiles, entry: &Arc<FileEntry>) -> io::Result<Arc<fs::File>> {
        if let Some(file) = entry.descriptor() {
            return Ok(file);
        }
        let path = entry.path.lock().clone().ok_or(ErrorKind::NotFound)?;
        let file = Arc::new(self.open(&files.root.join(path), &entry.options(), files.limit)?);
        *entry.descriptor.lock() = Some(Arc::clone(&file));
        self.open.push_back(Arc::clone(entry));
        Ok(file)
    }

    /// Returns the paths of all handles at or below `path`.
    fn paths(&self, path: &str) -> Vec<String> {
        // `0` follows `/`, so the range has the paths below the directory.
        let below = self.entries.range(format!("{path}/")..format!("{path}0"));
        let at = self.entries.get_key_value(path);
        below.chain(at).map(|(path, _)| path.clone()).collect()
    }

    /// Pins the descriptor of each file at or below `path`, because the file can soon no longer be reopened by name.
    fn pin(&mut self, files: &OpenFiles, path: &str) -> io::Result<()> {
        for path in self.paths(path) {
            for entry in self.entries.get(&path).cloned().unwrap_or_default() {
                self.reopen(files, &entry)?;
                self.open.retain(|open| !Arc::ptr_eq(open, &entry));
                *entry.path.lock() = None;
            }
            self.entries.remove(&path);
        }
        Ok(())
    }
}

fn is_out_of_descriptors(error: &io::Error) -> bool {
    [Errno::MFILE, Errno::NFILE].map(Some).contains(&Errno::from_io_error(error))
}

impl FileHandle {
    /// Returns the descriptor, reopening the file if necessary.
    pub(crate) fn get(&self) -> io::Result<Arc<fs::File>> {
        self.entry.is_used.store(true, Ordering::Relaxed);
        match self.entry.descriptor() {
            Some(file) => Ok(file),
            None => self.files.state.lock().reopen(&self.files, &self.entry),
        }
    }

    /// Returns the length in bytes, without reopening the file.
    pub(crate) fn len(&self) -> io::Result<u64> {
        if let Some(file) = self.entry.descriptor() {
            return Ok(file.metadata()?.len());
        }
        // Holding the lock excludes concurrent renames and removals.
        let _state = self.files.state.lock();
        let path = self.entry.path.lock().clone();
        let metadata = match path {
            Some(path) => fs::metadata(self.files.root.join(path)),
            None => self.entry.descriptor().ok_or(ErrorKind::NotFound)?.metadata(),
        };
        Ok(metadata?.len())
    }
}

impl Drop for FileHandle {
    fn drop(&mut self) {
        let mut state = self.files.state.lock();
        state.open.retain(|open| !Arc::ptr_eq(open, &self.entry));
        if let Some(path) = &*self.entry.path.lock()
            && let Some(files) = state.entries.get_mut(path)
        {
            files.retain(|entry| !Arc::ptr_eq(entry, &self.entry));
            if files.is_empty() {
                state.entries.remove(path);
            }
        }
    }
}
