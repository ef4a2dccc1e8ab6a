//! Follows the files of one SQLite database, and decides when they hold a commit that has not been observed.

use std::{
    ffi::OsStr,
    fs::File,
    io::{self, Read as _},
    os::unix::ffi::OsStrExt as _,
    path::Path,
    sync::Arc,
};

use retrial_kernel::{FileCall, FileVersion, Files};
use retrial_sqlite::{Image, SUFFIXES};
use retrial_types::SortedSet;
use rustix::process::{Flock, FlockType, fcntl_getlk};

/// The limit on the size of each file.
const MAX_FILE_BYTES: u64 = 64 << 20;

/// The first of the bytes that a writer locks while it changes the database (`SHARED_FIRST` in SQLite's `os.h`).
const LOCK_BYTE: u64 = 0x4000_0002;

/// A database, or why its files cannot be read.
pub(super) type Content = Result<Arc<Image>, String>;

pub(super) struct DatabaseFiles {
    /// In the order of [`SUFFIXES`].
    paths: [String; 3],
    /// Those of the files when `current` was read; `None` if they may have changed without a new version.
    versions: Option<Vec<FileVersion>>,
    current: Content,
    has_journal_file: bool,
    /// True if a writer has the exclusive lock, and recovery would not undo its changes.
    is_exposed: bool,
    /// The change counter when it last was not exposed, nor had a hot journal.
    counter: Option<u32>,
    /// The content that was returned last.
    observed: Content,
    /// True if `current` may hold a commit that `observed` lacks.
    is_pending: bool,
    /// The threads that have changed the files, and have since only written or synced.
    writers: SortedSet<i32>,
}

impl DatabaseFiles {
    pub fn new(path: &str) -> Self {
        DatabaseFiles {
            paths: SUFFIXES.map(|suffix| format!("{path}{suffix}")),
            versions: None,
            current: Ok(Arc::default()),
            has_journal_file: false,
            is_exposed: false,
            counter: Some(0),
            observed: Ok(Arc::default()),
            is_pending: false,
            writers: SortedSet::new(),
        }
    }

    pub fn path(&self) -> &str {
        &self.paths[0]
    }

    /// Returns the content with which the program starts.
    pub fn on_start(&mut self, files: &dyn Files) -> Content {
        *self = DatabaseFiles::new(self.path());
        self.refresh(files);
        // A rollback may set the counter back.
        let image = self.current.as_deref().ok().filter(|image| !image.has_hot_journal());
        self.counter = image.map(Image::change_counter);
        self.take()
    }

    /// Returns the content of a disk that has been wiped.
    pub fn on_wipe(&mut self) -> Content {
        *self = DatabaseFiles::new(self.path());
        self.take()
    }

    /// Returns the content after the turn of a thread, if it may have a new commit.
    ///
    /// A commit is in the files before its last sync. It counts only afterwards, when the program learns of it, since
    /// until then a power loss may undo it without breaking any promise.
    pub fn on_turn(&mut self, files: &dyn Files, thread: i32, call: FileCall) -> Option<Content> {
        let is_writer = self.refresh(files) | self.writers.remove(&thread);
        if is_writer && call != FileCall::None {
            self.writers.insert(thread);
        }
        let image = self.current.as_deref();
        let is_midway = match call {
            FileCall::Unfinished => true,
            _ if !is_writer && !self.writers.is_empty() => true,
            // Every write ends a turn, so the last commit was seen before the first write of this transaction.
            FileCall::BeforeWrite if image.is_ok_and(Image::has_hot_journal) => true,
            FileCall::BeforeWrite if self.is_exposed && !self.has_journal_file => true,
            _ => false,
        };
        (self.is_pending && !is_midway && !self.has_spilled()).then(|| self.take())
    }

    /// Returns the content that the program has left, if it may have a new commit.
    pub fn on_exit(&mut self) -> Option<Content> {
        self.is_exposed = false;
        self.is_pending.then(|| self.take())
    }

    /// Returns the latest content; `None` if it has uncommitted pages that cannot be told from the others.
    pub fn last(&self) -> Option<Content> {
        (!self.has_spilled()).then(|| self.current.clone())
    }

    /// True if a transaction without a journal has written pages before its commit. A commit changes the counter, unless
    /// the writer keeps its lock between transactions. Then only a change of length shows a spill.
    fn has_spilled(&self) -> bool {
        self.is_exposed
            && self.is_pending
            && self.current.as_deref().is_ok_and(|image| {
                Some(image.change_counter()) == self.counter
                    || !self.has_journal_file && !image.has_declared_length()
            })
    }

    fn take(&mut self) -> Content {
        self.is_pending = false;
        self.observed = self.current.clone();
        self.current.clone()
    }

    /// Reads what may have changed. Returns true if the content has. The result does not depend on the host's time,
    /// which only saves reading.
    fn refresh(&mut self, files: &dyn Files) -> bool {
        let mut versions = self.paths.iter().map(|path| files.version(Path::new(path)));
        let versions = match versions.next().flatten() {
            // Most machines lack the file of a caller's effect.
            Some(first) if first == FileVersion::default() => Some(Vec::new()),
            first => [first].into_iter().chain(versions).collect(),
        };
        let mut has_changed = false;
        if versions.is_none() || versions != self.versions {
            self.versions = versions;
            let content = self.read(files).map_err(|error| error.to_string());
            has_changed = content != self.current;
            self.current = content;
        }
        if has_changed {
            self.is_pending = match (&self.current, &self.observed) {
                (Ok(current), Ok(observed)) => !current.has_no_commit_since(observed),
                _ => true,
            };
        }
        if has_changed || self.is_exposed {
            let image = self.current.as_deref().ok().filter(|image| !image.is_recoverable());
            self.is_exposed = image.is_some() && self.is_locked(files);
            self.counter =
                image.filter(|_| !self.is_exposed).map(Image::change_counter).or(self.counter);
        }
        has_changed
    }

    fn read(&mut self, files: &dyn Files) -> io::Result<Arc<Image>> {
        let [database, journal, wal] =
            self.paths.each_ref().map(|path| match files.read(Path::new(path)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
                file => read_all(file?).map(Some),
            });
        self.has_journal_file = matches!(journal, Ok(Some(_)));
        let Some(database) = database? else { return Ok(Arc::default()) };
        let contents = [database, journal?.unwrap_or_default(), wal?.unwrap_or_default()];
        Ok(Arc::new(Image::new(contents, |path| {
            files.read(Path::new(OsStr::from_bytes(path))).is_ok()
        })))
    }

    /// Asks for the lock without taking it.
    fn is_locked(&self, files: &dyn Files) -> bool {
        let wanted = Flock { start: LOCK_BYTE, length: 1, ..Flock::from(FlockType::ReadLock) };
        let file = files.read(Path::new(self.path()));
        file.is_ok_and(|file| matches!(fcntl_getlk(file, &wanted), Ok(Some(_))))
    }
}

fn read_all(mut file: File) -> io::Result<Vec<u8>> {
    if file.metadata()?.len() > MAX_FILE_BYTES {
        return Err(io::Error::other("it is larger than 64 MiB"));
    }
    let mut content = Vec::new();
    file.read_to_end(&mut content)?;
    Ok(content)
}
