//! An intercepted system call.

use crate::Pid;

/// An intercepted system call. Its thread is suspended until the supervisor responds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Syscall {
    /// The calling thread.
    pub thread: Pid,
    /// The system call number, which depends on the architecture.
    pub number: u32,
    /// The raw arguments.
    pub arguments: [u64; 6],
    /// The address after the system call instruction.
    pub(crate) return_address: u64,
    pub(crate) id: u64,
}
