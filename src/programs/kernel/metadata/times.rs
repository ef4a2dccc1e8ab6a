//! Modification times.
//!
//! The host carries out writes, and gives files its own time. Such an mtime is recognised by being close to the
//! ctime, and is replaced by the machine's: the file is *stamped*. That happens when the program looks at the file, and
//! otherwise before the machine's clock has advanced by [`GRANULARITY`], for all files that may have changed.
#![allow(clippy::disallowed_methods, reason = "these are the host's files")]

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::Write as _,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use rustix::{
    fs::{AtFlags, CWD, Timespec, Timestamps},
    time::{ClockId, clock_gettime},
};

use super::{Metadata, real_mtime};
use crate::{
    abi::time::SECOND,
    errno::Errno,
    files::{self, link_to},
};

/// An mtime that is at least this many seconds from the ctime is the machine's.
const GAP: u64 = 24 * 60 * 60;

/// The granularity of modification times, in nanoseconds.
const GRANULARITY: u64 = SECOND / 10;

/// The limit on [`super::Writes::changed`]. When it is reached, those files are stamped at once.
const MAX_CHANGED: usize = 1024;

/// Renames add nothing to [`super::Writes::open`] beyond this size. Opens are limited by the program's descriptors.
const MAX_OPEN: usize = 4096;

/// Up to this many files count as open without a look at the program's descriptors.
const ASSUMED_OPEN: usize = 16;

/// The file in a machine's private directory that lists its mtimes which are close to the host's time, and the limit on
/// them. It outlasts a restart, as those mtimes do.
const LOOKALIKES: &str = "mtimes";
const MAX_LOOKALIKES: usize = 100_000;

pub(super) fn timespec(nanoseconds: u64) -> Timespec {
    Timespec { tv_sec: (nanoseconds / SECOND) as i64, tv_nsec: (nanoseconds % SECOND) as i64 }
}

/// Sets both times of a file on the host.
pub(super) fn set_times(path: &Path, time: Timespec, flags: AtFlags) -> Result<(), Errno> {
    let times = Timestamps { last_access: time, last_modification: time };
    Ok(rustix::fs::utimensat(CWD, path, &times, flags)?)
}

impl Metadata<'_> {
    /// Records that the current call may change the file or directory at this path.
    pub(super) fn track_change(&mut self, path: &Path) {
        if !self.sandbox.is_writable(path) || self.own_files.writes.changed.contains(path) {
            return;
        }
        let now = self.read_wall_clock();
        if self.own_files.writes.changed.len() >= MAX_CHANGED {
            self.stamp_all(now);
        }
        self.own_files.writes.changed.insert(path.into());
    }

    /// Records that the program is opening the file at this path for writing.
    pub(super) fn track_open_file(&mut self, path: PathBuf) {
        if !self.sandbox.is_writable(&path) {
            return;
        }
        self.read_wall_clock();
        let writes = &self.own_files.writes;
        if writes.open.len() >= ASSUMED_OPEN.max(2 * writes.found_open) {
            let links = self.tasks.processes.iter().flat_map(|it| files::descriptors_of(it.id));
            let open: BTreeSet<_> =
                links.filter_map(|(_, link)| self.sandbox.path_of(&link).ok()).collect();
            let writes = &mut self.own_files.writes;
            let (open, closed): (BTreeSet<_>, _) =
                std::mem::take(&mut writes.open).into_iter().partition(|it| open.contains(it));
            (writes.found_open, writes.open) = (open.len(), open);
            closed.iter().for_each(|closed| self.track_change(closed));
        }
        self.own_files.writes.open.insert(path);
    }

    /// Follows the files at and below `from` to their new names. They keep the old ones too, in case the call fails.
    pub(super) fn track_move(&mut self, from: &Path, to: &Path) {
        let moved = |paths: &BTreeSet<PathBuf>| -> Vec<PathBuf> {
            let below = paths.range(from.to_owned()..).map_while(|it| it.strip_prefix(from).ok());
            below.map(|rest| to.iter().chain(rest).collect()).collect()
        };
        let writes = &self.own_files.writes;
        let (changed, open) = (moved(&writes.changed), moved(&writes.open));
        changed.iter().for_each(|path| self.track_change(path));
        // A look at the descriptors now would not find the new names.
        if self.sandbox.is_writable(to) && self.own_files.writes.open.len() < MAX_OPEN {
            self.own_files.writes.open.extend(open);
        }
    }

    /// Stamps what has been written with the time at which the program last ran. Call it before the clock advances.
    pub fn stamp_written_files(&mut self) {
        let world = self.env.clock.now().as_nanos();
        let writes = &mut self.own_files.writes;
        if writes.stamped_at.is_none() {
            // These have just been created, unless the machine has run before.
            writes.changed.extend(self.sandbox.disk_directories().map(Into::into));
        }
        if writes.stamped_at.is_none_or(|last| world >= last + GRANULARITY) {
            writes.stamped_at = Some(world);
            let now = self.read_wall_clock();
            self.stamp_all(now);
        }
    }

    fn read_wall_clock(&mut self) -> u64 {
        let now = self.wall_time();
        self.own_files.writes.wall_offset = now.wrapping_sub(self.clock.now);
        now
    }

    fn stamp_all(&mut self, now: u64) {
        let changed = std::mem::take(&mut self.own_files.writes.changed);
        let open = std::mem::take(&mut self.own_files.writes.open);
        for path in changed.union(&open) {
            // Files that have been removed are skipped.
            if self.sandbox.age_at_last_change(path).is_some_and(|age| age < GAP)
                && let Ok(handle) = self.sandbox.open(path)
                && let Ok(real) = handle.metadata()
                && !self.is_original(path, &real)
            {
                let _ = self.virtual_mtime(&handle, &real, now);
            }
        }
        self.own_files.writes.open = open;
    }

    /// Returns a file's virtual mtime. If it has one of the host, it is first stamped with `now`.
    pub(super) fn virtual_mtime(
        &mut self,
        handle: &File,
        real: &fs::Metadata,
        now: u64,
    ) -> Result<Timespec, Errno> {
        let mtime = real_mtime(real);
        if real.ctime().abs_diff(mtime.tv_sec) >= GAP || self.lookalikes().contains(&mtime) {
            return Ok(mtime);
        }
        self.stamp(handle, timespec(now))?;
        Ok(timespec(now))
    }

    pub(super) fn stamp(&mut self, handle: &File, time: Timespec) -> Result<(), Errno> {
        if self.sandbox.mounts.is_some() && !self.sandbox.stores(&link_to(handle)) {
            return Ok(());
        }
        self.keep_mtime(time);
        self.without_file_events(|| set_times(&link_to(handle), time, AtFlags::empty()))
    }

    /// Makes sure that an mtime which a file is about to get is not taken for one of the host.
    pub(super) fn keep_mtime(&mut self, time: Timespec) {
        let is_near = clock_gettime(ClockId::Realtime).tv_sec.abs_diff(time.tv_sec) < 2 * GAP;
        if is_near && self.lookalikes().len() < MAX_LOOKALIKES && self.lookalikes().insert(time) {
            let list = File::options()
                .create(true)
                .append(true)
                .open(self.sandbox.private.join(LOOKALIKES));
            // If this fails, the file gets another mtime after a restart.
            let _ = list.and_then(|mut list| writeln!(list, "{} {}", time.tv_sec, time.tv_nsec));
        }
    }

    fn lookalikes(&mut self) -> &mut BTreeSet<Timespec> {
        self.own_files.writes.lookalikes.get_or_insert_with(|| {
            let text =
                fs::read_to_string(self.sandbox.private.join(LOOKALIKES)).unwrap_or_default();
            let times = text.lines().filter_map(|line| {
                let (seconds, nanoseconds) = line.split_once(' ')?;
                Some(Timespec { tv_sec: seconds.parse().ok()?, tv_nsec: nanoseconds.parse().ok()? })
            });
            times.collect()
        })
    }

    /// Stamps the last writes of a program, however it has ended. The simulation's clock may be gone by now.
    pub fn stamp_last_writes(&mut self) {
        self.stamp_all(self.clock.now.wrapping_add(self.own_files.writes.wall_offset));
    }
}
