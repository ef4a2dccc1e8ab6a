//! What a system call results in, and what a blocked thread waits for.

use retrial_trap::Pid;

use crate::{abi::arguments::Ptr, errno::Errno, priorities::Priority};

/// What the handler of a system call returns.
pub(crate) type SyscallResult = Result<Outcome, Errno>;

/// The outcome of a system call handler.
#[derive(Clone, Debug)]
pub(crate) enum Outcome {
    /// Return this value, or a negated error number.
    Return(i64),
    /// Pass the call through to the host kernel.
    PassThrough,
    /// Pass the call through; it creates a thread or process.
    Clone(PendingClone),
    /// Pass `execve` through and prepare the new image.
    Execve,
    /// Terminate the thread (`exit`).
    ExitThread,
    /// Terminate the process (`exit_group`).
    ExitGroup,
    /// Block the thread. The call is dispatched again whenever it may be able to complete.
    Block(Wait),
}

/// What a blocked thread is waiting for.
#[derive(Clone, Debug)]
pub(crate) struct Wait {
    pub on: On,
    /// The timeout, in nanoseconds on the machine's clock.
    pub deadline: Option<u64>,
    /// The call's result if it times out.
    pub timeout_result: i64,
}

/// The event that wakes a blocked thread before its deadline.
#[derive(Clone, Debug)]
pub(crate) enum On {
    /// None: the thread sleeps until its deadline.
    Time,
    /// A futex wake.
    Futex(Futex),
    /// A change in the readiness of any descriptor.
    Io,
    /// A change in the state of a child process.
    Child,
    /// A signal.
    Signal,
}

/// Identifies a futex word by its process and virtual address.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FutexKey {
    pub process: Pid,
    pub address: u64,
    /// True without `FUTEX_PRIVATE_FLAG`: the word may also be mapped at another address or in another process.
    pub may_be_shared: bool,
}

/// A thread's wait on a futex word, with its `FUTEX_WAIT_BITSET` mask.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Futex {
    pub key: FutexKey,
    pub bitset: u32,
    /// A sequence number, so that waiters are woken in FIFO order.
    pub sequence: u64,
}

/// A thread or process that is being cloned.
#[derive(Clone, Debug)]
pub(crate) struct PendingClone {
    /// The virtual id, which the program sees.
    pub virtual_tid: i32,
    /// The `CLONE_*` flags, and the exit signal.
    pub flags: u64,
    pub parent: Pid,
    pub priority: Priority,
    /// The `parent_tid` and `child_tid` pointers of clone(2).
    pub parent_tid: Ptr<i32>,
    pub child_tid: Ptr<i32>,
}
