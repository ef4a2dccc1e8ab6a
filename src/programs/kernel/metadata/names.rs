//! Calls that open, create, rename and remove files. The host carries them out; this prepares the files for that.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use super::Metadata;
use crate::{
    abi::{file::Named, operands::PathCall},
    errno::Errno,
    files::link_to,
    hardware::is_missing,
    paths::{OwnFile, Place},
};

/// A canonical machine path that the program may write to, and what is there, opened with `O_PATH`.
type Entry = (PathBuf, Option<File>);

impl Metadata<'_> {
    /// Prepares for mkdir(2), unlink(2), rename(2) and their kin.
    pub fn before_change(&mut self, call: PathCall) -> Result<(), Errno> {
        match call {
            PathCall::Make(named) | PathCall::Symlink(named) => {
                if let Some((path, None)) = self.own_entry(named, false)? {
                    self.before_change_of_entry(&path);
                    self.track_change(&path);
                }
            }
            PathCall::Unlink(named) | PathCall::Rmdir(named) => {
                if let Some((path, Some(file))) = self.own_entry(named, false)? {
                    self.before_change_of_entry(&path);
                    self.inotify.before_removal(file);
                }
            }
            PathCall::Truncate(named, _) => {
                if let Some((path, Some(file))) = self.own_entry(named, true)? {
                    self.take_over(&path, &file.metadata()?);
                    self.track_change(&path);
                }
            }
            PathCall::Link(from, to, _) => self.before_new_name(from, to, false)?,
            PathCall::Rename(from, to, flags) => {
                self.before_new_name(from, to, flags & libc::RENAME_EXCHANGE != 0)?;
            }
            // Its handler has looked up the file already, and calls `before_open`.
            PathCall::Open(..) => {}
        }
        Ok(())
    }

    /// The file at the first name gets the second. If the call `exchanges`, the file at that may get the first.
    fn before_new_name(&mut self, from: Named, to: Named, exchanges: bool) -> Result<(), Errno> {
        let (from, to) = (self.own_entry(from, false)?, self.own_entry(to, false)?);
        let Some((to, replaced)) = to else { return Ok(()) };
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
        Ok(())
    }

    /// Prepares for an open(2) with these flags of a real file, which has this metadata if it exists.
    pub fn before_open(&mut self, path: PathBuf, found: Option<&fs::Metadata>, flags: i32) {
        if let Some(found) = found {
            self.copy_for_reader(&path, found);
        }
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
        let named = self.paths().read(path);
        match named.and_then(|named| self.paths().look_up(descriptor, &named, follows)) {
            Ok((Place::Path(path), file)) if self.sandbox.is_writable(&path) => {
                let file = file.unwrap_or_else(|| self.sandbox.open(&path)).ok();
                Ok(Some((path, file)))
            }
            Ok((Place::Path(path), _)) if is_missing(&path) => Err(Errno(libc::ENOENT)),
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
            self.without_file_events(|| fs::set_permissions(link_to(&handle), mode))?;
        }
        self.stamp(&handle, shown.mtime)?;
        self.inode_at(path.into()).map(drop)
    }
}
