//! Calls that open, create, rename and remove files. The host carries them out; this prepares the files for that.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use retrial_trap::Syscall;
use syscalls::Sysno;

use super::{FileRef, OwnFile, link_to};
use crate::{
    errno::Errno,
    hardware::Content,
    kernel::Kernel,
    paths::Place,
    wait::{Outcome, SyscallResult},
};

/// A `dirfd` and the address of a path.
type Named = (u64, u64);

/// What a call does to the names that it is given.
enum Change {
    Create(Named),
    Remove(Named),
    Truncate(Named),
    /// The file at the first name gets the second. With `true`, the file at that may get the first.
    Move(Named, Named, bool),
}

impl Change {
    fn of(name: Sysno, call: &Syscall) -> Option<Change> {
        let [first, second, third, fourth, fifth, _] = call.arguments;
        let here = |path| (libc::AT_FDCWD as u64, path);
        Some(match name {
            Sysno::truncate => Change::Truncate(here(first)),
            Sysno::mkdirat | Sysno::mknodat => Change::Create((first, second)),
            Sysno::symlinkat => Change::Create((second, third)),
            Sysno::unlinkat => Change::Remove((first, second)),
            Sysno::linkat | Sysno::renameat | Sysno::renameat2 => {
                let exchanges =
                    name == Sysno::renameat2 && fifth as u32 & libc::RENAME_EXCHANGE != 0;
                Change::Move((first, second), (third, fourth), exchanges)
            }
            #[cfg(target_arch = "x86_64")]
            Sysno::mkdir | Sysno::mknod => Change::Create(here(first)),
            #[cfg(target_arch = "x86_64")]
            Sysno::symlink => Change::Create(here(second)),
            #[cfg(target_arch = "x86_64")]
            Sysno::unlink | Sysno::rmdir => Change::Remove(here(first)),
            #[cfg(target_arch = "x86_64")]
            Sysno::link | Sysno::rename => Change::Move(here(first), here(second), false),
            _ => return None,
        })
    }
}

/// A canonical machine path that the program may write to, and what is there, opened with `O_PATH`.
type Entry = (PathBuf, Option<File>);

impl Kernel {
    /// mkdir(2), unlink(2), rename(2) and their kin.
    pub fn change_names(&mut self, name: Sysno, call: &Syscall) -> SyscallResult {
        match Change::of(name, call) {
            Some(Change::Create(named)) => {
                if let Some((path, None)) = self.own_entry(named, false)? {
                    self.before_change_of_entry(&path);
                    self.track_change(&path);
                }
            }
            Some(Change::Remove(named)) => {
                if let Some((path, Some(file))) = self.own_entry(named, false)? {
                    self.before_change_of_entry(&path);
                    self.inotify.before_removal(file);
                }
            }
            Some(Change::Truncate(named)) => {
                self.check_truncation(named.0, named.1)?;
                if let Some((path, Some(file))) = self.own_entry(named, true)? {
                    self.take_over(&path, &file.metadata()?);
                    self.track_change(&path);
                }
            }
            Some(Change::Move(from, to, exchanges)) => {
                let (from, to) = (self.own_entry(from, false)?, self.own_entry(to, false)?);
                let Some((to, replaced)) = to else { return Ok(Outcome::PassThrough) };
                self.before_change_of_entry(&to);
                if let Some((from, Some(moved))) = from {
                    self.before_change_of_entry(&from);
                    self.before_move(&from, &moved, &to)?;
                    match replaced {
                        Some(other) if exchanges => self.before_move(&to, &other, &from)?,
                        Some(replaced) => self.inotify.before_removal(replaced),
                        None => {}
                    }
                }
            }
            None => {}
        }
        Ok(Outcome::PassThrough)
    }

    /// Prepares for an open(2) with these flags of a real file, which has this metadata if it exists.
    pub fn before_open(&mut self, path: PathBuf, found: Option<&fs::Metadata>, flags: i32) {
        let writes = flags & (libc::O_WRONLY | libc::O_RDWR | libc::O_TRUNC) != 0;
        match found {
            Some(found) if found.is_file() && flags & libc::O_PATH == 0 => {
                if writes || found.permissions().mode() & libc::S_IROTH == 0 {
                    self.take_over(&path, found);
                }
            }
            None if flags & libc::O_CREAT != 0 => self.before_change_of_entry(&path),
            _ => return,
        }
        if writes || found.is_none() {
            self.track_open_file(path);
        }
    }

    /// Looks up a name; `None` if the host is going to refuse the change.
    fn own_entry(&self, (descriptor, path): Named, follows: bool) -> Result<Option<Entry>, Errno> {
        let named = self.path(FileRef { descriptor, path, flags: 0 });
        match named.and_then(|named| self.look_up(descriptor, &named, follows)) {
            Ok((Place::Path(path), file)) if self.sandbox.is_writable(&path) => {
                let file = file.unwrap_or_else(|| self.sandbox.open(&path)).ok();
                Ok(Some((path, file)))
            }
            Ok((Place::Path(path), _)) if matches!(self.content(&path), Content::Missing) => {
                Err(Errno(libc::ENOENT))
            }
            _ => Ok(None),
        }
    }

    /// Prepares for the creation, removal or replacement of the entry at this path.
    fn before_change_of_entry(&mut self, path: &Path) {
        if let Some(directory) = path.parent() {
            self.check_owner_of(directory);
            self.track_change(directory);
        }
    }

    /// Prepares a file for getting another name.
    fn before_move(&mut self, path: &Path, file: &File, to: &Path) -> Result<(), Errno> {
        self.track_move(path, to);
        let real = file.metadata()?;
        if real.is_dir() || !self.is_original(path, &real) {
            return Ok(());
        }
        // Under another name it is no longer known as the user's, and would show the time and mode of the checkout.
        self.take_over(path, &real);
        let handle = self.sandbox.open(path)?;
        let shown =
            self.status_of_file(OwnFile { handle: handle.try_clone()?, path: path.into() })?;
        if !real.is_symlink() {
            let mode = Permissions::from_mode(shown.mode);
            self.inotify.unobserved(&mut self.tasks.needs_retry, || {
                fs::set_permissions(link_to(&handle), mode)
            })?;
        }
        self.stamp(&handle, shown.mtime)?;
        self.inode_at(path.into()).map(drop)
    }
}
