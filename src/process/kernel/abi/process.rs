//! The structs and encodings of the calls on processes and threads.

use linux_raw_sys::general;
use retrial_trap::ExitStatus;

use super::layout::layout;

/// A change in the state of a process, which its parent can wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Change {
    Exited(ExitStatus),
    /// It was stopped by this signal.
    Stopped(i32),
    Continued,
}

impl Change {
    /// Returns the option of waitid(2) that asks for it, and its `wstatus`.
    pub fn encode(self) -> (i32, i32) {
        match self {
            Change::Exited(ExitStatus::Code(code)) => (libc::WEXITED, code << 8),
            Change::Exited(ExitStatus::Signal(signal)) => (libc::WEXITED, signal),
            Change::Stopped(signal) => (libc::WSTOPPED, signal << 8 | 0x7f),
            Change::Continued => (libc::WCONTINUED, 0xffff),
        }
    }
}

layout! {
    struct Rlimit = general::rlimit64 {
        rlim_cur: u64,
        rlim_max: u64,
    }
}
