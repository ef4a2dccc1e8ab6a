//! Follows the files of one machine, and decides when a version of one is complete.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_kernel::{FileCall, FileChange, FileWrites, Files};

use super::entries::{Changes, File, State};
use super::names;

/// The limit on the files of a machine, including removed ones, which a power loss may bring back.
const MAX_FILES: usize = 100_000;

/// For how many of its turns a thread can hold a file back. Meanwhile it could tell another thread of its progress.
const MAX_HELD_TURNS: u32 = 16;

/// Stores to a mapped file show only by comparison. This many of its bytes are compared per turn, on average.
const MAPPED_BYTES_PER_TURN: usize = 4096;

/// What a changed file waits for before it is read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wait {
    /// The end of this turn.
    Turn,
    /// A call of this thread that is no part of writing a file.
    Writer(i32),
    /// The return of this thread's sync.
    Sync(i32),
    Close,
}

#[derive(Default)]
pub(super) struct Tree {
    files: BTreeMap<PathBuf, File>,
    /// With the turns for which each has been held back. Temporary files are not among them.
    waiting: BTreeMap<PathBuf, (Wait, u32)>,
    /// The turns until each mapped file is compared again.
    mapped: BTreeMap<PathBuf, usize>,
    /// The names from which files have been published before they had shown.
    drafts: BTreeSet<PathBuf>,
    pub changes: Changes,
}

impl Tree {
    /// True if the file is known to have data for this sink.
    pub fn follows(&self, path: &Path) -> bool {
        self.files.get(path).is_some_and(|it| it.has_entries() && it.size() > 0)
    }

    /// Returns the path at which a file was written, if it has any content.
    pub fn origin(&self, path: &Path) -> Option<&Arc<Path>> {
        self.files.get(path).filter(|file| file.size() > 0).map(|file| &file.path)
    }

    /// True if the program means to rename or remove a file with this name.
    pub fn is_draft(&self, path: &Path) -> bool {
        names::is_temporary(path) || self.drafts.contains(path)
    }

    /// Stops following a file that has turned out to be another sink's.
    pub fn forget(&mut self, path: &Path) {
        self.files.remove(path);
        self.waiting.remove(path);
    }

    pub fn on_change(&mut self, files: &dyn Files, path: &Path, change: FileChange<'_>) {
        match change {
            // It is older than the trial, so its entries are no outputs.
            FileChange::Imminent if !self.files.contains_key(path) => {
                let known = self.changes.list.len();
                self.write(files, path, &FileWrites::whole());
                self.read(path, State::Closed);
                self.changes.list.truncate(known);
            }
            FileChange::Imminent | FileChange::Read => {}
            FileChange::Written(writes) => {
                // The last version was complete, unless it is a scratch file that has come and gone.
                if writes.is_whole()
                    && self.waiting.contains_key(path)
                    && self.files.get(path).is_some_and(|it| {
                        it.size() > 0
                            && (it.has_entries() || it.appends || files.read(path).is_ok())
                    })
                {
                    self.read(path, State::Closed);
                }
                self.write(files, path, writes);
            }
            FileChange::Renamed(to) => {
                let below =
                    self.files.range(path.to_owned()..).take_while(|it| it.0.starts_with(path));
                let below: Vec<_> =
                    below.filter(|it| it.1.exists()).map(|it| it.0.clone()).collect();
                for from in below {
                    let to: PathBuf =
                        to.iter().chain(from.iter().skip(path.iter().count())).collect();
                    self.rename(files, &from, &to);
                }
                // A file may also come from a name that is not followed, as Git's come from `*.lock`.
                if names::is_of_runtime(path) {
                    self.write(files, to, &FileWrites::whole());
                }
            }
        }
    }

    fn write(&mut self, files: &dyn Files, path: &Path, writes: &FileWrites) {
        if !self.files.contains_key(path) {
            let is_no_file = |error: io::Error| error.kind() != io::ErrorKind::PermissionDenied;
            if names::is_of_runtime(path) || files.read(path).is_err_and(is_no_file) {
                return;
            }
            if self.files.len() >= MAX_FILES {
                return self.changes.push_unknown(
                    &path.into(),
                    "its machine has too many files",
                    &[],
                );
            }
        }
        let file = self.files.entry(path.into()).or_insert_with(|| File::new(path));
        let has_changed = file.update(files, path, writes);
        if file.is_mapped && !names::is_in_temporary_directory(path) {
            self.mapped.insert(path.into(), file.size() / MAPPED_BYTES_PER_TURN);
        }
        if has_changed && (!names::is_temporary(path) || !file.exists()) {
            self.waiting.entry(path.into()).or_insert((Wait::Turn, 0)).0 = Wait::Turn;
        }
    }

    /// A rename either *rotates* a file, which keeps its entries, or *publishes* a new version of its target.
    fn rename(&mut self, files: &dyn Files, from: &Path, to: &Path) {
        let is_list = |it: &File| it.appends || it.has_entries() && !it.is_document();
        let rotates = !names::is_temporary(from)
            && !names::is_temporary(to)
            && (names::is_rotation(from, to)
                || !self.follows(to) && self.files.get(from).is_some_and(is_list));
        if rotates {
            // The old name stays known, because a power loss may undo the rename.
            let moved = self.files.insert(from.into(), File::new(from));
            if let Some(replaced) = moved.and_then(|it| self.files.insert(to.into(), it)) {
                replaced.remove(&mut self.changes);
            }
            let (wait, turns) = (self.waiting.remove(from), self.mapped.remove(from));
            self.waiting.extend(wait.map(|it| (to.into(), it)));
            self.mapped.extend(turns.map(|it| (to.into(), it)));
        } else {
            if !self.follows(from) {
                self.drafts.insert(from.into());
            }
            self.write(files, from, &FileWrites::whole());
            self.write(files, to, &FileWrites::whole());
            if self.waiting.contains_key(to) {
                self.read(from, State::Closed);
                self.read(to, State::Closed);
            }
        }
    }

    pub fn on_turn(&mut self, files: &dyn Files, thread: i32, call: FileCall) {
        if self.waiting.is_empty() && self.mapped.is_empty() {
            return;
        }
        let mut unread = Vec::new();
        self.mapped.retain(|path, turns| {
            unread.extend((*turns == 0).then(|| path.clone()));
            std::mem::replace(turns, turns.saturating_sub(1)) > 0
        });
        for path in unread {
            self.write(files, &path, &FileWrites::whole());
        }
        let has_written = self.waiting.values().any(|(wait, _)| *wait == Wait::Turn);
        let mut due = Vec::new();
        for (path, (wait, turns)) in &mut self.waiting {
            let is_new = |it: &File| !it.appends && !it.has_entries();
            // A new file may be a draft, and a removed one may be about to be replaced.
            let is_unfinished = |it: &File| match call {
                FileCall::Naming => is_new(it) || !it.exists(),
                FileCall::Switching => is_new(it) && files.is_open(path),
                _ => false,
            };
            let may_hold = match *wait {
                _ if self.files.get(path).is_some_and(is_unfinished) => continue,
                Wait::Close if files.is_open(path) => continue,
                Wait::Writer(writer) | Wait::Sync(writer) if writer != thread => continue,
                Wait::Close | Wait::Sync(_) => false,
                // It has gone on to another file.
                Wait::Writer(_) => !has_written,
                Wait::Turn => true,
            };
            // A new file may yet be renamed, and a rewritten one may be incomplete.
            let may_change = |it: &File| !it.appends && (it.is_rewritten || !it.has_entries());
            *turns += 1;
            match call {
                _ if !may_hold => due.push(path.clone()),
                FileCall::Syncing => *wait = Wait::Sync(thread),
                FileCall::Writing => *wait = Wait::Writer(thread),
                FileCall::BeforeWrite | FileCall::Control
                    if *turns < MAX_HELD_TURNS && self.files.get(path).is_some_and(may_change) =>
                {
                    *wait = Wait::Writer(thread);
                }
                _ => due.push(path.clone()),
            }
        }
        for path in due {
            self.read(&path, if files.is_open(&path) { State::Open } else { State::Closed });
        }
    }

    /// Reads what the program has left unfinished, when it or the trial ends.
    pub fn on_end(&mut self) {
        self.mapped.clear();
        for (path, file) in &mut self.files {
            if self.waiting.remove(path).is_some() || names::is_temporary(path) {
                file.read(State::Abandoned, &mut self.changes);
            }
        }
    }

    /// Reads the files at a start. They differ only after a power loss.
    pub fn on_recovery(&mut self, files: &dyn Files) {
        for (path, file) in &mut self.files {
            if file.update(files, path, &FileWrites::whole()) {
                file.read(State::Recovered, &mut self.changes);
            }
        }
    }

    fn read(&mut self, path: &Path, state: State) {
        match self.files.get_mut(path).is_none_or(|it| it.read(state, &mut self.changes)) {
            true => self.waiting.remove(path),
            false => self.waiting.insert(path.into(), (Wait::Close, 0)),
        };
    }
}
