//! The open files of a data directory: a bounded number, however many partitions there are.
//!
//! A log holds three files for each of its segments, and most are idle. The file that was idle longest is closed when
//! another must be opened, and is opened again at its next use. PostgreSQL does the same (`fd.c`).
//!
//! A closed file may have writes that are not synced. `fdatasync` of a descriptor that was opened later syncs them too,
//! and reports a failed write that no descriptor has reported before (`errseq_t` in Linux).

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
    /// Most files that stay open.
    limit: usize,
    state: Lock<FileTable>,
}

#[derive(Default)]
struct FileTable {
    /// All files that the broker holds, by their path in the data directory.
    held: BTreeMap<String, Vec<Arc<Held>>>,
    /// Those that have a descriptor and may lose it; the first was opened or looked at longest ago.
    open: VecDeque<Arc<Held>>,
}

struct Held {
    is_writable: bool,
    descriptor: Lock<Option<Arc<fs::File>>>,
    /// True if the file was used since it was last looked at.
    is_used: AtomicBool,
    /// `None` if the file was removed or replaced. It has a descriptor then, because nothing else leads to it.
    path: Lock<Option<String>>,
}

/// A file that the broker holds. Dropping it closes the file.
pub(super) struct HeldFile {
    files: Arc<OpenFiles>,
    held: Arc<Held>,
}

impl Held {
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

    /// Opens a file, as `options` say, and holds it. `is_writable` says how it is opened again.
    pub(crate) fn hold(
        self: &Arc<Self>,
        path: &str,
        options: &fs::OpenOptions,
        is_writable: bool,
    ) -> io::Result<HeldFile> {
        let mut state = self.state.lock();
        let file = state.open(&self.root.join(path), options, self.limit)?;
        if file.metadata()?.is_dir() {
            return Err(ErrorKind::IsADirectory.into());
        }
        let held = Arc::new(Held {
            is_writable,
            descriptor: Lock::new(Some(Arc::new(file))),
            is_used: AtomicBool::new(true),
            path: Lock::new(Some(path.to_owned())),
        });
        state.open.push_back(Arc::clone(&held));
        state.held.entry(path.to_owned()).or_default().push(Arc::clone(&held));
        Ok(HeldFile { files: Arc::clone(self), held })
    }

    /// Opens a directory for a moment.
    pub(crate) fn open_dir(&self, path: &Path) -> io::Result<fs::File> {
        self.state.lock().open(path, fs::OpenOptions::new().read(true), self.limit)
    }

    /// Renames a file or directory. The files that are held follow.
    pub(crate) fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut state = self.state.lock();
        state.detach(self, to)?;
        fs::rename(self.root.join(from), self.root.join(to))?;
        for path in state.paths(from) {
            let files = state.held.remove(&path).unwrap_or_default();
            let path = format!("{to}{}", &path[from.len()..]);
            files.iter().for_each(|held| *held.path.lock() = Some(path.clone()));
            state.held.insert(path, files);
        }
        Ok(())
    }

    /// Removes a path by `remove`. The files that are held stay usable.
    pub(crate) fn remove(
        &self,
        path: &str,
        remove: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut state = self.state.lock();
        state.detach(self, path)?;
        remove(&self.root.join(path))
    }
}

impl FileTable {
    /// Opens a file, and closes others if there are too many.
    fn open(
        &mut self,
        path: &Path,
        options: &fs::OpenOptions,
        limit: usize,
    ) -> io::Result<fs::File> {
        while self.open.len() >= limit {
            self.close_one();
        }
        loop {
            match options.open(path) {
                // The process has used up its descriptors for something else.
                Err(error) if is_out_of_descriptors(&error) && self.close_one() => {}
                opened => return opened,
            }
        }
    }

    /// Closes the file that was idle longest, roughly: a used file gets a second chance. False if there is none.
    fn close_one(&mut self) -> bool {
        while let Some(held) = self.open.pop_front() {
            if held.is_used.swap(false, Ordering::Relaxed) {
                self.open.push_back(held);
            } else {
                held.descriptor.lock().take();
                return true;
            }
        }
        false
    }

    /// Returns the descriptor of a file that had none.
    fn reopen(&mut self, files: &OpenFiles, held: &Arc<Held>) -> io::Result<Arc<fs::File>> {
        if let Some(file) = held.descriptor() {
            return Ok(file);
        }
        let path = held.path.lock().clone().ok_or(ErrorKind::NotFound)?;
        let file = Arc::new(self.open(&files.root.join(path), &held.options(), files.limit)?);
        *held.descriptor.lock() = Some(Arc::clone(&file));
        self.open.push_back(Arc::clone(held));
        Ok(file)
    }

    /// Returns the paths of the files that are held at a path and below it.
    fn paths(&self, path: &str) -> Vec<String> {
        // `0` follows `/`, so the range has the paths below the directory.
        let below = self.held.range(format!("{path}/")..format!("{path}0"));
        let at = self.held.get_key_value(path);
        below.chain(at).map(|(path, _)| path.clone()).collect()
    }

    /// Gives each file at a path and below it a descriptor that stays, because the path will no longer lead to it.
    fn detach(&mut self, files: &OpenFiles, path: &str) -> io::Result<()> {
        for path in self.paths(path) {
            for held in self.held.get(&path).cloned().unwrap_or_default() {
                self.reopen(files, &held)?;
                self.open.retain(|open| !Arc::ptr_eq(open, &held));
                *held.path.lock() = None;
            }
            self.held.remove(&path);
        }
        Ok(())
    }
}

fn is_out_of_descriptors(error: &io::Error) -> bool {
    [Errno::MFILE, Errno::NFILE].map(Some).contains(&Errno::from_io_error(error))
}

impl HeldFile {
    /// Returns the open file.
    pub(crate) fn get(&self) -> io::Result<Arc<fs::File>> {
        self.held.is_used.store(true, Ordering::Relaxed);
        match self.held.descriptor() {
            Some(file) => Ok(file),
            None => self.files.state.lock().reopen(&self.files, &self.held),
        }
    }

    /// Returns the length, without opening the file again.
    pub(crate) fn len(&self) -> io::Result<u64> {
        if let Some(file) = self.held.descriptor() {
            return Ok(file.metadata()?.len());
        }
        // Nothing is renamed or removed meanwhile.
        let _state = self.files.state.lock();
        let path = self.held.path.lock().clone();
        let metadata = match path {
            Some(path) => fs::metadata(self.files.root.join(path)),
            None => self.held.descriptor().ok_or(ErrorKind::NotFound)?.metadata(),
        };
        Ok(metadata?.len())
    }
}

impl Drop for HeldFile {
    fn drop(&mut self) {
        let mut state = self.files.state.lock();
        state.open.retain(|open| !Arc::ptr_eq(open, &self.held));
        if let Some(path) = &*self.held.path.lock()
            && let Some(files) = state.held.get_mut(path)
        {
            files.retain(|held| !Arc::ptr_eq(held, &self.held));
            if files.is_empty() {
                state.held.remove(path);
            }
        }
    }
}
