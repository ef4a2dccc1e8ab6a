//! No-op calls, which only advance the clock: `gettid`, and a `FUTEX_WAKE` without waiters.
//!
//! The supervisor sets a time up to which it would resume the same thread after such a call. Until then the
//! [`fast_path`](crate::fast_path) handles them in the process, advances the clock and counts them.

use crate::pages::{MAX_AWAITED, Pages, Slot};

/// The conditions under which the fast path handles no-op calls, valid for one turn.
#[derive(Clone, Copy, Debug)]
pub struct NoopConditions<'a> {
    /// A call is intercepted unless it ends before this monotonic time, in nanoseconds.
    pub until: u64,
    /// The virtual cost of one call, in nanoseconds.
    pub call_time: u64,
    /// The result of `gettid`.
    pub thread: i32,
    /// The value to which each no-op call resets the budget of free calls.
    pub free_calls: u64,
    /// The futex addresses that have waiters.
    pub awaited: &'a [u64],
}

/// The no-op calls that the fast path has handled.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NoopCalls {
    /// How many there were.
    pub count: u64,
    /// The monotonic time at which the last one ended, in nanoseconds.
    pub ended: u64,
}

impl NoopConditions<'_> {
    /// Writes the conditions to the shared page. With `None`, or too many futex addresses, all no-op calls are
    /// intercepted.
    pub(crate) fn write(conditions: Option<Self>, pages: &Pages) {
        let Some(conditions) =
            conditions.filter(|conditions| conditions.awaited.len() <= MAX_AWAITED)
        else {
            return pages.set(Slot::NoopUntil, 0);
        };
        pages.set(Slot::NoopUntil, conditions.until);
        pages.set(Slot::CallTime, conditions.call_time);
        pages.set(Slot::Thread, conditions.thread as u64);
        pages.set(Slot::FreeCallsOfTurn, conditions.free_calls);
        pages.set_awaited(conditions.awaited);
    }
}

impl NoopCalls {
    /// Returns and resets the count; `None` if it is zero.
    pub(crate) fn take(pages: &Pages) -> Option<Self> {
        let count = pages.get(Slot::NoopCalls);
        pages.set(Slot::NoopCalls, 0);
        (count > 0).then(|| NoopCalls { count, ended: pages.get(Slot::NoopEnded) })
    }
}
