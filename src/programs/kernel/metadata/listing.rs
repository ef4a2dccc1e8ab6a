//! Lists a directory in an order that depends only on the names.

use std::{
    ffi::OsStr,
    os::{fd::OwnedFd, unix::ffi::OsStrExt as _},
    path::{Path, PathBuf},
};

use rustix::fs::{Dir, FileType};
use xxhash_rust::xxh3::xxh3_64;

use super::{END_IN_PROCFS, END_OF_DIRECTORY, Metadata, first_inode};
use crate::{abi::file::directory_entry, errno::Errno, hardware::is_missing, sandbox::Area};

/// Returns the directory offset of a name: a hash, so that it is stable while other entries come and go.
fn position(name: &[u8], end: u64) -> u64 {
    match name {
        b"." => 0,
        b".." => 1,
        _ => xxh3_64(name) % (end - 2) + 2,
    }
}

/// Returns the path of a directory's entry, without `.` or `..`.
fn normal_entry(directory: &Path, name: &[u8]) -> PathBuf {
    match name {
        b"." => directory.into(),
        b".." => directory.parent().unwrap_or(directory).into(),
        name => directory.join(OsStr::from_bytes(name)),
    }
}

impl Metadata<'_> {
    /// Returns the next entries that fit into `capacity` bytes, and the offset after them; `None` at the end.
    pub fn list(
        &mut self,
        directory: &OwnedFd,
        capacity: usize,
    ) -> Result<Option<(Vec<u8>, u64)>, Errno> {
        let path = self.paths().path_behind(directory)?;
        self.sandbox.depend_on(&path, crate::dependencies::Access::Listing);
        let area = self.sandbox.area(&path, rustix::fs::fstat(directory)?.st_dev);
        let from = rustix::fs::tell(directory)?;
        let end = if path.starts_with("/proc") { END_IN_PROCFS } else { END_OF_DIRECTORY };
        if from >= end {
            return Ok(None);
        }
        let mut entries = Vec::new();
        for entry in Dir::read_from(directory)? {
            let entry = entry?;
            let name = entry.file_name().to_bytes();
            let at = position(name, end);
            if at < from {
                continue;
            }
            let whole = normal_entry(&path, name);
            let is_missing = area == Area::System && is_missing(&whole);
            if !is_missing && !self.sandbox.is_hidden(&whole) {
                let inode = if area == Area::External { entry.ino() } else { first_inode(&whole) };
                entries.push((at, inode, entry));
            }
        }
        entries.sort_by_key(|(position, ..)| *position);
        let mut bytes = Vec::new();
        let mut next = end;
        // Only in a directory that the program has changed can a file's number come from another path.
        let is_changed = self.sandbox.host_path(&path).is_some_and(|own| own.exists());
        for (position, inode, entry) in entries {
            let name = entry.file_name().to_bytes();
            let own = is_changed.then(|| self.inode_at(normal_entry(&path, name)).ok());
            let inode = own.flatten().unwrap_or(inode);
            let mut kind = entry.file_type();
            if kind == FileType::Symlink
                && self.sandbox.mounts.is_some()
                && let Ok(file) = self.sandbox.open(&normal_entry(&path, name))
            {
                // It may be a stub.
                kind = FileType::from_raw_mode(rustix::fs::fstat(file)?.st_mode);
            }
            let record = directory_entry(name, inode, kind, position + 1);
            if bytes.len() + record.len() > capacity {
                next = position;
                break;
            }
            bytes.extend(record);
        }
        if bytes.is_empty() && next != end {
            return Err(Errno(libc::EINVAL));
        }
        Ok(Some((bytes, next)))
    }
}
