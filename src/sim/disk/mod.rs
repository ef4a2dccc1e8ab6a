//! The simulated disk: a page cache on top of durable storage, with fault injection.
//!
//! - `content`: the bytes of a file, which may be sparse.
//! - `file`: one file's contents, its dirty pages, and their on-disk versions.
//! - `directory`: the directory tree and its unsynced changes.
//! - `storage`: a whole disk, with capacity, syncs in progress and power loss. Implements `env::Disk`.
//! - `volume`: the same disk by inode, for the kernel of real programs.
//! - [`faults`]: fault injection, and inspection for tests.
//!
//! A write dirties 4 KiB pages. A sync makes durable the pages that were dirty when it started. It takes virtual time,
//! and completes even if the calling process has died. After a power loss:
//! - each unsynced page reverts to its durable contents or, with probability [`DiskOptions::survival`], keeps one of
//!   its later versions, possibly torn at 512-byte sector boundaries;
//! - an unsynced file length takes one of the values that it has had;
//! - a subset of the unsynced directory changes survives, which a journaling file system could also have kept.

mod content;
mod directory;
pub(crate) mod faults;
mod file;
mod storage;
#[cfg(test)]
mod tests;
mod volume;

pub(crate) use faults::DiskOptions;
pub use faults::{DiskControl, DiskFault, Effect, Operation, Repeat};
pub(super) use storage::{SimDisk, Storage};
pub use volume::{Entry, Inode, Volume};
