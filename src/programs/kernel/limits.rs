//! The limits on what a program may use.

use std::io;

use crate::errno::Errno;

/// The limit on the size of a file, in bytes (`RLIMIT_FSIZE`).
pub(crate) const MAX_FILE_BYTES: u64 = 1 << 30;

/// The limit on the size of the working directory, in bytes.
pub(crate) const MAX_DIRECTORY_BYTES: u64 = 2 << 30;

/// The budget of free calls per turn. It is finite so that a thread that polls for a file lets time advance and other
/// threads run.
pub(crate) const FREE_CALLS: u64 = 1_000;

/// Why a program cannot continue.
#[derive(Debug)]
pub(crate) enum Stop {
    /// It exceeded a limit. The message is a sentence that begins with "it".
    Limit(String),
    /// A call to the host kernel failed.
    Host(Errno),
}

impl From<Errno> for Stop {
    fn from(error: Errno) -> Self {
        Stop::Host(error)
    }
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Stop::Host(error.into())
    }
}
