//! Calls that create, rename and remove files, or truncate one by its path.
//!
//! They pass through, so that the host checks them with the program's credentials. Their results are not visible here.
//! The directories are therefore examined before the call, and again when its thread next stops.

use std::{fs, io, os::unix::fs::MetadataExt as _};

use retrial_trap::Syscall;

use super::{Change, Disk, DiskAccess, Files};
use crate::{
    abi::{file::Named, operands::PathCall},
    errno::Errno,
    limits::MAX_DIRECTORY_BYTES,
    paths::Place,
};

impl DiskAccess<'_> {
    /// Examines what a call is about to change. Fails if the disk refuses that.
    pub fn before_pass_through(&mut self, call: &Syscall) -> Result<(), Errno> {
        let Some(call) = PathCall::of(call) else {
            return Ok(());
        };
        self.disk.pending = match call {
            PathCall::Open(named, flags) => self.opening(named, flags)?,
            PathCall::Truncate(named, _) => self.opening(named, libc::O_TRUNC)?,
            PathCall::Make(named) | PathCall::Symlink(named) => self.creating(named),
            PathCall::Link(from, to, flags) => self.linking(from, to, flags)?,
            PathCall::Unlink(named) | PathCall::Rmdir(named) => self.removing(named),
            PathCall::Rename(from, to, flags) => self.renaming(from, to, flags)?,
        };
        Ok(())
    }

    /// Returns the disk path of a name, and the metadata of what is there; `None` unless it is on the disk.
    fn entry(&self, named: Named, follows: bool) -> Option<(&Files, String, Option<fs::Metadata>)> {
        let files = &self.disk.files;
        let path = match self.paths.place(named, follows)? {
            Place::Path(path) => path,
            Place::Descriptor(number) => {
                self.paths.sandbox.path_of(&self.paths.proc_link(number)).ok()?
            }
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
        let descriptor = match self.paths.place(from, follows) {
            Some(Place::Descriptor(number)) => Some(number),
            None if flags & libc::AT_EMPTY_PATH != 0 => Some(from.0),
            _ => None,
        };
        let inode = match (descriptor, self.entry(from, follows)) {
            (Some(number), _) => self.file(number)?.map(|file| file.inode),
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
        if let Some(replaced) = replaced {
            let id = files.inode(&to)?.id();
            self.disk.machine.state.lock().replaced.insert(id, replaced.mode());
        }
        Ok(Some(match flags & libc::RENAME_EXCHANGE {
            0 => Change::Rename(from, to),
            _ => Change::Exchange(from, to, moved.ino()),
        }))
    }
}

impl Disk {
    /// Makes on the simulated disk the change that the last call has made, now that it has returned.
    pub fn after_pass_through(&mut self) -> io::Result<()> {
        self.pending.take().map_or(Ok(()), |change| self.files.apply(change))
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
