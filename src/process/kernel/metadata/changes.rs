//! chmod(2), chown(2), utimensat(2) and their kin. Landlock does not cover these, so they fail here with `EPERM` outside
//! the machine's own directories. The host carries them out.

use retrial_trap::Syscall;
use rustix::fs::Timespec;

use super::{FileRef, OwnFile};
use crate::{
    errno::Errno,
    kernel::{Kernel, Outcome},
    time::SECOND,
};

impl Kernel {
    fn file_to_change(&self, target: FileRef) -> Result<OwnFile, Errno> {
        self.own_file(target, &self.path(target)?)?.ok_or(Errno(libc::EPERM))
    }

    /// A change that needs no record, such as that of an extended attribute.
    pub fn change_metadata(&self, target: FileRef) -> Result<Outcome, Errno> {
        self.file_to_change(target).map(|_| Outcome::PassThrough)
    }

    pub fn chmod(&mut self, target: FileRef) -> Result<Outcome, Errno> {
        let path = self.file_to_change(target)?.path;
        if self.source_file(&path).is_some() {
            self.own_files.chosen_modes.insert(path);
        }
        self.own_files.checks_search = rustix::process::geteuid().is_root();
        Ok(Outcome::PassThrough)
    }

    /// `owner` begins with the user id and the group id.
    pub fn chown(&self, target: FileRef, owner: &[u64]) -> Result<Outcome, Errno> {
        self.file_to_change(target)?;
        self.pass_own_ids(&owner[..2])
    }

    /// Records the access time, because on the host a read may change it.
    pub fn utimensat(&mut self, call: &Syscall) -> Result<Outcome, Errno> {
        const NOW: u64 = libc::UTIME_NOW as u64;
        const OMIT: u64 = libc::UTIME_OMIT as u64;
        let [_, _, times, flags, ..] = call.arguments;
        let file = self.file_to_change(FileRef::at(call, flags))?;
        let [seconds, nanoseconds, _, of_mtime] =
            if times == 0 { [0, NOW, 0, NOW] } else { self.read_words(times)? };
        if [nanoseconds, of_mtime].iter().any(|it| *it >= SECOND && ![NOW, OMIT].contains(it)) {
            return Err(Errno(libc::EINVAL));
        }
        let status = self.status_of_file(file)?;
        let now = self.wall_time();
        let atime = match nanoseconds {
            OMIT => status.atime.unwrap_or(status.mtime),
            NOW => Timespec { tv_sec: (now / SECOND) as i64, tv_nsec: (now % SECOND) as i64 },
            _ => Timespec { tv_sec: seconds as i64, tv_nsec: nanoseconds as i64 },
        };
        self.own_files.atimes.insert(status.inode, atime);
        Ok(Outcome::PassThrough)
    }
}
