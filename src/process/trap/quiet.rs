//! Quiet calls: `gettid`, and a `FUTEX_WAKE` that finds no waiting thread. They change nothing but the time.
//!
//! The supervisor says until when the same thread would go on after such a call. Up to then the
//! [`shortcut`](crate::shortcut) answers them, moves the clock, and counts them.

use crate::pages::{AWAITED, Number, Pages};

/// The terms on which a thread answers its quiet calls itself, for one turn.
#[derive(Clone, Copy, Debug)]
pub struct Quiet<'a> {
    /// A call is held unless it ends before this time of the monotonic clock, in nanoseconds.
    pub until: u64,
    /// How long one call takes, in nanoseconds.
    pub call_time: u64,
    /// The answer to `gettid`.
    pub thread: i32,
    /// The free calls that the thread has again after each quiet call.
    pub free_calls: u64,
    /// The addresses of the futexes at which threads wait.
    pub awaited: &'a [u64],
}

/// The quiet calls that a thread has answered itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct QuietCalls {
    /// How many there were.
    pub count: u64,
    /// When the last one ended, on the monotonic clock.
    pub ended: u64,
}

impl Quiet<'_> {
    /// Writes the terms into the pages. Without terms, or if there is no room for them, all quiet calls are held.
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
    /// Returns the calls since the last look; `None` if there were none.
    pub(crate) fn take(pages: &Pages) -> Option<Self> {
        let count = pages.get(Number::QuietCalls);
        pages.set(Number::QuietCalls, 0);
        (count > 0).then(|| QuietCalls { count, ended: pages.get(Number::QuietEnded) })
    }
}
