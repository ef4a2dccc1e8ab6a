//! The file system operations that a log needs, and what they guarantee after a crash.
//!
//! Reads, writes and directory operations go to the page cache and return immediately. `sync` makes a file's data and
//! length durable; `sync_dir` does the same for a directory's entries (create, rename, remove). **Killing a process
//! loses nothing from the page cache. After a power loss, each unsynced page or entry may or may not survive.**
//!
//! After a failed write or sync the on-disk contents are unknown, so the caller must stop using the file.
//!
//! Paths are relative to the node's data directory and use `/` as the separator.

use std::task::{Context, Poll};
use std::{io, sync::Arc};

use super::{BoxFuture, Stream};

/// How a file is opened; a subset of the flags of open(2).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OpenMode {
    /// `O_RDONLY`: the file must exist, and writes fail.
    Read,
    /// `O_RDWR`: the file must exist.
    ReadWrite,
    /// `O_RDWR | O_CREAT`: creates the file if it is missing.
    Create,
    /// `O_RDWR | O_CREAT | O_TRUNC`: creates the file, or truncates it to zero length.
    Truncate,
}

/// An open file. Writes are durable only after a sync.
pub trait File: Send + Sync {
    /// Reads up to `buf.len()` bytes at `position`, like pread(2). The read is short only at end of file.
    fn read_at(&self, position: u64, buf: &mut [u8]) -> io::Result<usize>;

    /// Sends up to `len` bytes from `position` to the stream without copying them through user space (sendfile(2)).
    /// Returns the number of bytes sent, or 0 at end of file.
    ///
    /// Returns `None` if zero-copy is unavailable, as with TLS and in the simulation; the caller must then read and
    /// write the bytes itself.
    fn poll_send(
        &self,
        _context: &mut Context<'_>,
        _stream: &mut Stream,
        _position: u64,
        _len: usize,
    ) -> Option<Poll<io::Result<usize>>> {
        None
    }

    /// Writes all of `data` at `position`, like pwrite(2); a hole before it reads as zeros.
    ///
    /// # Errors
    /// After `StorageFull` (`ENOSPC`), a prefix of `data` may have been written.
    fn write_at(&self, position: u64, data: &[u8]) -> io::Result<()>;

    /// Returns the length in bytes.
    fn len(&self) -> u64;

    /// True if the file has no bytes.
    fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Truncates the file or extends it with zeros, like ftruncate(2).
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Makes all earlier writes durable, like fdatasync(2). The file itself may still vanish in a power loss unless its
    /// directory entry has been synced too; see [`Disk::sync_dir`].
    fn sync(&self) -> BoxFuture<'static, io::Result<()>>;
}

/// The capacity of a disk, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Space {
    pub total: u64,
    /// Bytes still available for writing.
    pub free: u64,
}

/// A node's data directory. Paths are relative to it.
pub trait Disk: Send + Sync {
    /// Returns the path of the data directory, for messages.
    fn location(&self) -> String;

    /// Returns total and free space, as statvfs(3) does, or `None` for a disk of unlimited capacity.
    fn space(&self) -> io::Result<Option<Space>>;

    /// Opens a file; its parent directories must exist. The file stays usable after its path is renamed or removed.
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn File>>;

    /// Atomically renames a file or directory, replacing `to` if it exists, like rename(2).
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file, or a directory recursively.
    ///
    /// # Errors
    /// `NotFound` if the path does not exist.
    fn remove(&self, path: &str) -> io::Result<()>;

    /// Creates a directory and its parents; succeeds if it exists.
    fn create_dir(&self, path: &str) -> io::Result<()>;

    /// Returns the names in a directory (`""` is the data directory itself), sorted.
    fn list(&self, path: &str) -> io::Result<Vec<String>>;

    /// Makes the directory's entries durable, like fsync(2) on the directory.
    fn sync_dir(&self, path: &str) -> BoxFuture<'static, io::Result<()>>;
}
