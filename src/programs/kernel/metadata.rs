//! File metadata: stat(2), statfs(2) and getdents(2).
//!
//! A program's files are real, so their timestamps, inode numbers and directory order would differ between runs. This
//! module substitutes deterministic ones. The host's own files do not change, and keep all but their owner
//! and their access and change times.

mod changes;
mod listing;
mod names;
mod ownership;
mod status;
mod times;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fs,
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use retrial_env::Env;
use retrial_trap::Supervisor;
use rustix::fs::Timespec;
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    clocks::Clocks,
    files::birth_time,
    inotify::Instances,
    paths::{OwnFile, Paths},
    reporter::Reporter,
    sandbox::Sandbox,
    tasks::Tasks,
    time::{ClockId, LocalClock},
};

pub(crate) use self::status::{Status, file_system};

/// How many of the most recently numbered files are kept open.
const RECENT_FILES: usize = 16;

/// The directory offset after the last entry. Every file system but procfs accepts offsets up to this.
const END_OF_DIRECTORY: u64 = 1 << 40;
const END_IN_PROCFS: u64 = 1 << 30;

/// The files that may have a time of the host, by their canonical machine paths.
#[derive(Default)]
struct Writes {
    /// The files and directories that calls have named since the last stamping.
    changed: BTreeSet<PathBuf>,
    /// The files that have been opened for writing, and may still be open.
    open: BTreeSet<PathBuf>,
    /// How many were open at the last look.
    found_open: usize,
    /// When the last stamping was, on the machine's clock.
    stamped_at: Option<u64>,
    /// The difference between the wall clock and that clock, when it was last read.
    wall_offset: u64,
    /// The machine's mtimes that are close to the host's time; `None` until they are needed.
    lookalikes: Option<BTreeSet<Timespec>>,
}

/// The virtual inode numbers and timestamps of the files that a machine has written.
#[derive(Default)]
pub(crate) struct OwnFiles {
    /// Virtual inode numbers, by host inode number and birth time.
    inodes: BTreeMap<(u64, Option<Duration>), u64>,
    /// How many inodes have been numbered from each path.
    uses: BTreeMap<PathBuf, u64>,
    /// The most recently numbered files. Keeping them open stops the host from reusing an inode with the same birth
    /// time.
    newest: VecDeque<fs::File>,
    writes: Writes,
    /// The access times that the program has set, and when it did, by virtual inode number.
    set_times: BTreeMap<u64, (Timespec, Timespec)>,
    /// The user's files whose mode the program has set.
    chosen_modes: BTreeSet<PathBuf>,
    /// True if the program may have closed a directory to itself, but this process, being root, can still search it.
    checks_search: bool,
}

impl OwnFiles {
    pub fn checks_search(&self) -> bool {
        self.checks_search
    }

    /// Returns a file's virtual inode number, derived from the first path at which it was seen. The host's number
    /// depends on unrelated activity.
    fn assign_inode(&mut self, file: OwnFile, real: &fs::Metadata, sandbox: &Sandbox) -> u64 {
        let shown = (real.ino(), birth_time(real));
        if let Some(known) = self.inodes.get(&shown) {
            return *known;
        }
        // For a file that it has copied up, an overlay shows now the number of the original and now that of the copy.
        let stored =
            sandbox.is_in_overlay(&file.path).then(|| sandbox.host_path(&file.path)).flatten();
        let stored =
            stored.and_then(|it| it.symlink_metadata().ok()).map_or(shown.0, |it| it.ino());
        let number = *self.inodes.entry((stored, shown.1)).or_insert_with(|| {
            let first = first_inode(&file.path);
            let uses = self.uses.entry(file.path).or_default();
            *uses += 1;
            self.newest.truncate(RECENT_FILES - 1);
            self.newest.push_front(file.handle);
            first + *uses - 1
        });
        *self.inodes.entry(shown).or_insert(number)
    }
}

fn first_inode(path: &Path) -> u64 {
    xxh3_64(path.as_os_str().as_bytes()) % END_OF_DIRECTORY + 1
}

fn real_mtime(real: &fs::Metadata) -> Timespec {
    Timespec { tv_sec: real.mtime(), tv_nsec: real.mtime_nsec() }
}

/// [`OwnFiles`], with what it takes to keep them up to date.
pub(crate) struct Metadata<'a> {
    pub own_files: &'a mut OwnFiles,
    pub sandbox: &'a Sandbox,
    pub tasks: &'a mut Tasks,
    pub supervisor: &'a Supervisor,
    pub inotify: &'a mut Instances,
    pub clock: &'a LocalClock,
    pub env: &'a Env,
    pub reporter: &'a mut Reporter,
}

impl Metadata<'_> {
    fn paths(&self) -> Paths<'_> {
        let Metadata { sandbox, tasks, supervisor, own_files, .. } = self;
        Paths { sandbox, tasks, supervisor, checks_search: own_files.checks_search }
    }

    /// Makes a change to the program's files that it must not hear of.
    fn without_file_events<T>(&mut self, change: impl FnOnce() -> T) -> T {
        self.inotify.unobserved(&mut self.tasks.needs_retry, change)
    }

    fn wall_time(&self) -> u64 {
        let clocks =
            Clocks { local: self.clock, machine: self.env.clock.as_ref(), tasks: self.tasks };
        clocks.time_on(ClockId::Wall)
    }

    /// Returns the metadata of the user's file that an overlay had at this path at first.
    fn source_file(&self, path: &Path) -> Option<fs::Metadata> {
        let source = self.sandbox.source_path(path).filter(|_| self.sandbox.is_in_overlay(path))?;
        source.symlink_metadata().ok()
    }

    /// True if an overlay shows the user's file at this path, which the program has not written.
    fn is_original(&self, path: &Path, real: &fs::Metadata) -> bool {
        self.source_file(path).is_some_and(|source| real_mtime(&source) == real_mtime(real))
    }
}
