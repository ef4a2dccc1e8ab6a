//! The structs and encodings of the calls on processes and threads.

use linux_raw_sys::general;
use retrial_trap::ExitStatus;

use super::{arguments::Ptr, layout::layout};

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

    struct CloneArgs = general::clone_args {
        flags: u64,
        pidfd: u64,
        child_tid: Ptr<i32>,
        parent_tid: Ptr<i32>,
        exit_signal: u64,
        stack: u64,
        stack_size: u64,
        tls: u64,
        set_tid: u64,
        set_tid_size: u64,
        cgroup: u64,
    }

    /// The first version of `struct sched_attr`.
    struct SchedAttr = libc::sched_attr {
        size: u32,
        sched_policy: i32,
        sched_flags: u64,
        sched_nice: i32,
        sched_priority: i32,
        sched_runtime: u64,
        sched_deadline: u64,
        sched_period: u64,
    }
}
