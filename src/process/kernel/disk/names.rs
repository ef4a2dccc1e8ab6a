//! Calls that create, rename and remove files, or truncate one by its path.
//!
//! They pass through, so that the host checks them with the program's credentials. Their results are not visible here.
//! The directories are therefore examined before the call, and again when its thread next stops.

use std::{fs, io, os::unix::fs::MetadataExt as _};

use retrial_sim::Inode;
use retrial_trap::Syscall;
use syscalls::Sysno;

use super::Files;
use crate::{
    errno::Errno, kernel::Kernel, limits::MAX_DIRECTORY_BYTES, metadata::FileRef, paths::Place,
    wait::Outcome,
};

const WORKING_DIRECTORY: u64 = libc::AT_FDCWD as u64;

/// What a call will have done if it succeeds. Paths are disk paths.
pub(super) enum Change {
    Create(String),
    Link(String, Inode),
    Truncate(String, Inode),
    Remove(String),
    Rename(String, String),
    /// With the host's inode number at the first path, before the call.
    Exchange(String, String, u64),
}

/// A `dirfd` and the address of a path.
type Named = (u64, u64);

impl Kernel {
    /// Prepares for an outcome that takes effect now. Returns it, or an error if the disk refuses the call.
    pub fn through_disk(&mut self, call: &Syscall, outcome: Outcome) -> Outcome {
        match matches!(outcome, Outcome::PassThrough).then(|| self.before_pass_through(call)) {
            Some(Err(Errno(error))) => Outcome::Return(-i64::from(error)),
            Some(Ok(())) => {
                self.note_pass_through(call);
                outcome
            }
            None => outcome,
        }
    }

    fn before_pass_through(&mut self, call: &Syscall) -> Result<(), Errno> {
        let Some(name) = self.disk.as_ref().and_then(|_| Sysno::new(call.number as usize)) else {
            return Ok(());
        };
        let [first, second, third, fourth, fifth, _] = call.arguments;
        let here = |path| (WORKING_DIRECTORY, path);
        let change = match name {
            Sysno::openat => self.opening((first, second), third as i32),
            Sysno::truncate => self.opening(here(first), libc::O_TRUNC),
            Sysno::mkdirat | Sysno::mknodat => Ok(self.creating((first, second))),
            Sysno::symlinkat => Ok(self.creating((second, third))),
            Sysno::linkat => self.linking((first, second), (third, fourth), fifth as i32),
            Sysno::unlinkat => Ok(self.removing((first, second))),
            Sysno::renameat => self.renaming((first, second), (third, fourth), 0),
            Sysno::renameat2 => self.renaming((first, second), (third, fourth), fifth as u32),
            #[cfg(target_arch = "x86_64")]
            Sysno::open => self.opening(here(first), second as i32),
            #[cfg(target_arch = "x86_64")]
            Sysno::creat => self.opening(here(first), libc::O_CREAT | libc::O_TRUNC),
            #[cfg(target_arch = "x86_64")]
            Sysno::mkdir | Sysno::mknod => Ok(self.creating(here(first))),
            #[cfg(target_arch = "x86_64")]
            Sysno::symlink => Ok(self.creating(here(second))),
            #[cfg(target_arch = "x86_64")]
            Sysno::link => self.linking(here(first), here(second), 0),
            #[cfg(target_arch = "x86_64")]
            Sysno::unlink | Sysno::rmdir => Ok(self.removing(here(first))),
            #[cfg(target_arch = "x86_64")]
            Sysno::rename => self.renaming(here(first), here(second), 0),
            _ => return Ok(()),
        }?;
        if let Some(disk) = &mut self.disk {
            disk.pending = change;
        }
        Ok(())
    }

    /// Makes on the simulated disk the change that the last call has made, now that it has returned.
    pub fn after_pass_through(&mut self) -> io::Result<()> {
        let Some(disk) = &mut self.disk else { return Ok(()) };
        disk.pending.take().map_or(Ok(()), |change| disk.files.apply(change))
    }

    /// Resolves a path; `None` if it is invalid, which the host will report.
    fn place(&self, (descriptor, path): Named, follows: bool) -> Option<Place> {
        let path = self.path(FileRef { descriptor, path, flags: 0 }).ok()?;
        self.locate(descriptor, &path, follows).ok()
    }

    /// Returns the disk path of a name, and the metadata of what is there; `None` unless it is on the disk.
    fn entry(&self, named: Named, follows: bool) -> Option<(&Files, String, Option<fs::Metadata>)> {
        let files = &self.disk.as_ref()?.files;
        let path = match self.place(named, follows)? {
            Place::Path(path) => path,
            Place::Descriptor(number) => fs::read_link(self.proc_link(number)).ok()?,
        };
        let path = files.disk_path(&path)?;
        let found = files.status(&path);
        Some((files, path, found))
    }

    fn opening(&self, named: Named, flags: i32) -> Result<Option<Change>, Errno> {
        let may_change = flags & (libc::O_CREAT | libc::O_TRUNC) != 0;
        let follows = flags & (libc::O_NOFOLLOW | libc::O_EXCL) == 0;
        Ok(match may_change.then(|| self.entry(named, follows)).flatten() {
            Some((_, path, None)) => Some(Change::Create(path)),
            Some((files, path, Some(found))) if flags & libc::O_TRUNC != 0 && found.is_file() => {
                let inode = files.inode(&path)?;
                files.volume.admit(&inode, 0, 0, MAX_DIRECTORY_BYTES)?;
                Some(Change::Truncate(path, inode))
            }
            _ => None,
        })
    }

    fn creating(&self, named: Named) -> Option<Change> {
        let (_, path, found) = self.entry(named, false)?;
        found.is_none().then_some(Change::Create(path))
    }

    fn removing(&self, named: Named) -> Option<Change> {
        let (_, path, found) = self.entry(named, false)?;
        found.map(|_| Change::Remove(path))
    }

    fn linking(&mut self, from: Named, to: Named, flags: i32) -> Result<Option<Change>, Errno> {
        let Some((_, to, None)) = self.entry(to, false) else { return Ok(None) };
        let follows = flags & libc::AT_SYMLINK_FOLLOW != 0;
        let descriptor = match self.place(from, follows) {
            Some(Place::Descriptor(number)) => Some(number),
            None if flags & libc::AT_EMPTY_PATH != 0 => Some(from.0),
            _ => None,
        };
        let inode = match (descriptor, self.entry(from, follows)) {
            (Some(number), _) => self.disk_file(number)?.map(|file| file.inode),
            (None, Some((files, from, Some(_)))) => Some(files.inode(&from)?),
            (None, _) => None,
        };
        Ok(Some(match inode {
            Some(inode) => Change::Link(to, inode),
            None => Change::Create(to),
        }))
    }

    fn renaming(&self, from: Named, to: Named, flags: u32) -> Result<Option<Change>, Errno> {
        let (files, from, moved) = match self.entry(from, false) {
            Some((files, from, Some(moved))) => (files, from, moved),
            _ => return Ok(self.creating(to)),
        };
        let Some((_, to, replaced)) = self.entry(to, false) else {
            return Ok(Some(Change::Remove(from)));
        };
        files.inode(&from)?;
        if let Some((replaced, disk)) = replaced.zip(self.disk.as_ref()) {
            let id = files.inode(&to)?.id();
            disk.machine.state.lock().replaced.insert(id, replaced.mode());
        }
        Ok(Some(match flags & libc::RENAME_EXCHANGE {
            0 => Change::Rename(from, to),
            _ => Change::Exchange(from, to, moved.ino()),
        }))
    }
}

impl Files {
    /// Makes a change on the simulated disk if it has been made to the real files.
    fn apply(&self, change: Change) -> io::Result<()> {
        match change {
            Change::Create(path) => {
                let Ok(created) = self.open(&path) else { return Ok(()) };
                self.adopt_parents(&path)?;
                self.volume.link(&path, &self.new_inode(&created)?)
            }
            Change::Link(path, inode) if self.status(&path).is_some() => {
                self.adopt_parents(&path)?;
                self.volume.link(&path, &inode)
            }
            Change::Truncate(path, inode) => {
                self.volume.set_len(&inode, self.status(&path).map_or(0, |found| found.len()));
                Ok(())
            }
            Change::Remove(path) if self.status(&path).is_none() && !path.is_empty() => {
                self.adopt_parents(&path)?;
                self.volume.unlink(&path)
            }
            Change::Rename(from, to) if self.status(&from).is_none() => {
                self.adopt_parents(&to)?;
                self.volume.rename(&from, &to)
            }
            Change::Exchange(one, other, before)
                if self.status(&one).is_some_and(|found| found.ino() != before) =>
            {
                self.volume.exchange(&one, &other)
            }
            _ => Ok(()),
        }
    }
}
