//! No-op calls, which only advance the clock: `gettid`, and a `FUTEX_WAKE` without waiters.
//!
//! The supervisor sets a time up to which it would resume the same thread after such a call. Until then the
//! [`shortcut`](crate::shortcut) handles them in the process, advances the clock and counts them.

use crate::pages::{AWAITED, Number, Pages};

/// The conditions under which the fast path handles no-op calls, valid for one turn.
#[derive(Clone, Copy, Debug)]
pub struct Quiet<'a> {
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
pub struct QuietCalls {
    /// How many there were.
    pub count: u64,
    /// The monotonic time at which the last one ended, in nanoseconds.
    pub ended: u64,
}

impl Quiet<'_> {
    /// Writes the conditions to the shared page. With `None`, or too many futex addresses, all no-op calls are
    /// intercepted.
    pub(crate) fn write(terms: Option<Self>, pages: &Pages) {
        let Some(terms) = terms.filter(|terms| terms.awaited.len() <= AWAITED) else {
            return pages.set(Number::QuietUntil, 0);
        };
        pages.set(Number::QuietUntil, terms.until);
        pages.set(Number::CallTime, terms.call_time);
        pages.set(Number::Thread, terms.thread as u64);
        pages.set(Number::FreeCallsOfTurn, terms.free_calls);
        pages.set_awaited(terms.awaited);
    }
}

impl QuietCalls {
    /// Returns and resets the count; `None` if it is zero.
    pub(crate) fn take(pages: &Pages) -> Option<Self> {
        let count = pages.get(Number::QuietCalls);
        pages.set(Number::QuietCalls, 0);
        (count > 0).then(|| QuietCalls { count, ended: pages.get(Number::QuietEnded) })
    }
}
