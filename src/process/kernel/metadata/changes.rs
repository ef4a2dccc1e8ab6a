//! chmod(2), chown(2), utimensat(2) and their kin. Landlock does not cover these, so they fail here with `EPERM` outside
//! the machine's own directories. The host carries them out.

use retrial_trap::Syscall;
use rustix::fs::Timespec;

use super::{FileRef, Found, OwnFile, times::timespec};
use crate::{
    abi::{arguments::Fd, time::SECOND},
    errno::Errno,
    kernel::Kernel,
    sandbox::is_foreign,
    wait::{Outcome, SyscallResult},
};

/// The special values of the nanoseconds in utimensat(2).
const NOW: u64 = libc::UTIME_NOW as u64;
const OMIT: u64 = libc::UTIME_OMIT as u64;

impl Kernel {
    fn file_to_change(&mut self, target: FileRef) -> Result<OwnFile, Errno> {
        let named = self.path(target)?;
        let file = self.own_file(target, &named)?.ok_or(Errno(libc::EPERM))?;
        let real = file.handle.metadata()?;
        if !is_foreign(&real) || named.as_os_str().is_empty() {
            return Ok(file);
        }
        self.take_over(&file.path, &real);
        Ok(OwnFile { handle: self.sandbox.open(&file.path)?, path: file.path })
    }

    /// Returns the virtual descriptor that a call names, if any.
    fn object_to_change(&self, target: FileRef) -> Result<Option<u64>, Errno> {
        Ok(match self.find(target, &self.path(target)?)? {
            Found::Object(number) => Some(number),
            Found::File(_) => None,
        })
    }

    /// A change that needs no record, such as that of an extended attribute.
    pub fn change_metadata(&mut self, target: FileRef) -> SyscallResult {
        self.file_to_change(target).map(|_| Outcome::PassThrough)
    }

    /// Fails with `EACCES` if the path leads to a regular file that is not the machine's own. Before Linux 6.2, Landlock lets
    /// a program truncate any file that it does not open for writing.
    pub fn check_truncation(&self, descriptor: u64, path: u64) -> Result<(), Errno> {
        let target = FileRef { descriptor, path, flags: 0 };
        match self.find(target, &self.path(target)?)? {
            Found::File(file)
                if file.handle.metadata()?.is_file() && !self.sandbox.is_own(&file.path) =>
            {
                Err(Errno(libc::EACCES))
            }
            _ => Ok(()),
        }
    }

    pub fn chmod(&mut self, target: FileRef, mode: u64) -> SyscallResult {
        if let Some(number) = self.object_to_change(target)? {
            let object = self.object(Fd(number as i32))?;
            self.objects[object].permissions = Some(mode as u32 & 0o7777);
            return Ok(Outcome::Return(0));
        }
        let path = self.file_to_change(target)?.path;
        if self.source_file(&path).is_some() {
            self.own_files.chosen_modes.insert(path);
        }
        self.own_files.checks_search = rustix::process::geteuid().is_root();
        Ok(Outcome::PassThrough)
    }

    /// `owner` begins with the user id and the group id.
    pub fn chown(&mut self, target: FileRef, owner: &[u64]) -> SyscallResult {
        if self.object_to_change(target)?.is_some() {
            return self.pass_own_ids(&owner[..2]).map(|_| Outcome::Return(0));
        }
        self.file_to_change(target)?;
        self.pass_own_ids(&owner[..2])
    }

    /// utimes(2) and futimesat(2), or without `has_fractions`, utime(2).
    #[cfg(target_arch = "x86_64")]
    pub fn utimes(&mut self, target: FileRef, address: u64, has_fractions: bool) -> SyscallResult {
        let scaled = |micros: u64| micros.min(1_000_000) * crate::abi::time::MICROSECOND;
        let times = if address == 0 {
            [0, NOW, 0, NOW]
        } else if has_fractions {
            let [atime, of_atime, mtime, of_mtime] = self.read_words(address)?;
            [atime, scaled(of_atime), mtime, scaled(of_mtime)]
        } else {
            let [atime, mtime] = self.read_words(address)?;
            [atime, 0, mtime, 0]
        };
        self.change_times(target, times)
    }

    pub fn utimensat(&mut self, call: &Syscall) -> SyscallResult {
        let [_, _, times, flags, ..] = call.arguments;
        let times = if times == 0 { [0, NOW, 0, NOW] } else { self.read_words(times)? };
        self.change_times(FileRef::at(call, flags), times)
    }

    /// Records the access time, because on the host a read may change it. `times` are as for utimensat(2).
    fn change_times(&mut self, target: FileRef, times: [u64; 4]) -> SyscallResult {
        let [atime, of_atime, mtime, of_mtime] = times;
        let file = self.file_to_change(target)?;
        if [of_atime, of_mtime].iter().any(|it| *it >= SECOND && ![NOW, OMIT].contains(it)) {
            return Err(Errno(libc::EINVAL));
        }
        match of_mtime {
            OMIT => {}
            NOW => self.track_change(&file.path),
            _ => self.keep_mtime(Timespec { tv_sec: mtime as i64, tv_nsec: of_mtime as i64 }),
        }
        let status = self.status_of_file(file)?;
        let now = timespec(self.wall_time());
        let atime = match of_atime {
            OMIT => status.atime.unwrap_or(status.mtime),
            NOW => now,
            _ => Timespec { tv_sec: atime as i64, tv_nsec: of_atime as i64 },
        };
        self.own_files.set_times.insert(status.inode, (atime, now));
        Ok(Outcome::PassThrough)
    }
}
