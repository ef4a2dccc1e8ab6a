//! chmod(2), chown(2), utimensat(2) and their kin. Landlock does not cover these, so they fail here with `EPERM` outside
//! the machine's own directories. The host carries them out.

use libc::{UTIME_NOW, UTIME_OMIT};
use rustix::fs::Timespec;

use super::{Metadata, times::timespec};
use crate::{
    abi::{self, file::FileRef, time::SECOND},
    errno::Errno,
    paths::OwnFile,
    sandbox::is_foreign,
};

impl Metadata<'_> {
    /// Prepares a file for any change of its metadata.
    pub fn file_to_change(&mut self, target: FileRef) -> Result<OwnFile, Errno> {
        let named = self.paths().read(target.path)?;
        let file = self.paths().own_file(target, &named)?.ok_or(Errno(libc::EPERM))?;
        let real = file.handle.metadata()?;
        if !is_foreign(&real) || named.as_os_str().is_empty() {
            return Ok(file);
        }
        self.take_over(&file.path, &real);
        Ok(OwnFile { handle: self.sandbox.open(&file.path)?, path: file.path })
    }

    pub fn before_chmod(&mut self, target: FileRef) -> Result<(), Errno> {
        let path = self.file_to_change(target)?.path;
        if self.source_file(&path).is_some() {
            self.own_files.chosen_modes.insert(path);
        }
        self.own_files.checks_search = rustix::process::geteuid().is_root();
        Ok(())
    }

    /// Records the access time, because on the host a read may change it. `times` are as for utimensat(2).
    pub fn before_utimensat(
        &mut self,
        target: FileRef,
        times: Option<[abi::time::Timespec; 2]>,
    ) -> Result<(), Errno> {
        let times = times.unwrap_or([abi::time::Timespec { tv_sec: 0, tv_nsec: UTIME_NOW }; 2]);
        let [atime, mtime] = times.map(|it| Timespec { tv_sec: it.tv_sec, tv_nsec: it.tv_nsec });
        let file = self.file_to_change(target)?;
        if [atime.tv_nsec, mtime.tv_nsec]
            .iter()
            .any(|it| *it as u64 >= SECOND && ![UTIME_NOW, UTIME_OMIT].contains(it))
        {
            return Err(Errno(libc::EINVAL));
        }
        match mtime.tv_nsec {
            UTIME_OMIT => {}
            UTIME_NOW => self.track_change(&file.path),
            _ => self.keep_mtime(mtime),
        }
        let status = self.status_of_file(file)?;
        let now = timespec(self.wall_time());
        let atime = match atime.tv_nsec {
            UTIME_OMIT => status.atime.unwrap_or(status.mtime),
            UTIME_NOW => now,
            _ => atime,
        };
        self.own_files.set_times.insert(status.inode, (atime, now));
        Ok(())
    }
}
