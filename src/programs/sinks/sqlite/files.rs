//! Follows the files of one SQLite database, and decides when they hold a commit that has not been observed.

use std::path::Path;

use retrial_kernel::{FileCall, FileWrites, Files};
use retrial_types::SortedSet;
use rustix::process::{Flock, FlockType, fcntl_getlk};

use super::image::{Image, Part};

/// The first of the bytes that a writer locks while it changes the database (`SHARED_FIRST` in SQLite's `os.h`).
const LOCK_BYTE: u64 = 0x4000_0002;

#[derive(Default)]
pub(super) struct DatabaseFiles {
    pub image: Image,
    /// True if the image has changed in this turn.
    has_changed: bool,
    /// True if a writer has the exclusive lock, and recovery would not undo its changes.
    is_exposed: bool,
    /// The change counter when it last was not exposed, nor had a hot journal.
    counter: Option<u32>,
    /// The threads that have changed the files, and have since only written or synced.
    writers: SortedSet<i32>,
}

impl DatabaseFiles {
    /// Reads all files anew.
    pub fn reload(&mut self, files: &dyn Files, path: &Path) {
        for part in Part::ALL {
            self.on_write(files, path, part, &FileWrites::whole());
        }
    }

    /// Reads files that no transaction is writing.
    pub fn on_start(&mut self, files: &dyn Files, path: &Path) {
        self.reload(files, path);
        let image = std::mem::take(&mut self.image);
        // A rollback may set the counter back.
        let counter = (!image.has_hot_journal()).then(|| image.change_counter());
        *self = DatabaseFiles { image, counter, ..DatabaseFiles::default() };
    }

    pub fn on_write(&mut self, files: &dyn Files, path: &Path, part: Part, writes: &FileWrites) {
        self.has_changed |= self.image.update(files, path, part, writes);
    }

    /// Returns true if the image may have a new commit after the turn of a thread.
    ///
    /// A commit is in the files before its last sync. It counts only afterwards, when the program learns of it, since
    /// until then a power loss may undo it without breaking any promise.
    pub fn on_turn(&mut self, files: &dyn Files, path: &Path, thread: i32, call: FileCall) -> bool {
        // A commit has several files, and its last call on a lock ends the turn.
        if matches!(call, FileCall::Switching | FileCall::Naming) {
            return false;
        }
        let image = &self.image;
        if self.has_changed || self.is_exposed {
            self.is_exposed = !image.is_recoverable() && is_locked(files, path);
            if !image.is_recoverable() && !self.is_exposed {
                self.counter = Some(image.change_counter());
            }
        }
        let is_writer = std::mem::take(&mut self.has_changed) | self.writers.remove(&thread);
        if is_writer && !matches!(call, FileCall::None | FileCall::Control) {
            self.writers.insert(thread);
        }
        let is_midway = match call {
            FileCall::Writing | FileCall::Syncing => true,
            _ if !is_writer && !self.writers.is_empty() => true,
            // Every write ends a turn, so the last commit was seen before the first write of this transaction.
            FileCall::BeforeWrite if image.has_hot_journal() => true,
            FileCall::BeforeWrite => self.is_exposed && !image.has_journal_file(),
            _ => false,
        };
        image.is_dirty() && !is_midway && !self.has_spilled()
    }

    /// Returns true if the image that the program has left may have a new commit.
    pub fn on_exit(&mut self) -> bool {
        self.is_exposed = false;
        self.image.is_dirty()
    }

    /// True if a transaction without a journal has written pages before its commit. A commit changes the counter, unless
    /// the writer keeps its lock between transactions. Then only a change of length shows a spill.
    pub fn has_spilled(&self) -> bool {
        let image = &self.image;
        self.is_exposed
            && image.is_dirty()
            && (Some(image.change_counter()) == self.counter
                || !image.has_journal_file() && !image.has_declared_length())
    }
}

/// Asks for the lock without taking it.
fn is_locked(files: &dyn Files, path: &Path) -> bool {
    let wanted = Flock { start: LOCK_BYTE, length: 1, ..Flock::from(FlockType::ReadLock) };
    files.read(path).is_ok_and(|file| matches!(fcntl_getlk(file, &wanted), Ok(Some(_))))
}
