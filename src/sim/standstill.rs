//! Detects a world in which virtual time stands still, because its tasks keep each other busy without ever waiting.
//!
//! It only counts, so it changes no run that it does not end, and it ends a run at the same point on every host.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The executor adds up to 100 ns for each poll, so time never stops entirely. It stands still if it advances by less than
/// this on average. A real program's system call takes five times as long.
const NANOS_PER_POLL: u64 = 1_000;

/// The payload with which a task that never yields is unwound.
pub(super) struct NeverYields;

/// The counters of one world.
#[derive(Default)]
pub(super) struct Standstill {
    limit: u64,
    /// The polls since the time `since`.
    polls: AtomicU64,
    since: AtomicU64,
    /// The uses of a clock in the current poll.
    clock_uses: AtomicU64,
}

/// A world has one thread, so this needs no locked instruction.
fn increment(counter: &AtomicU64) -> u64 {
    let count = counter.load(Relaxed) + 1;
    counter.store(count, Relaxed);
    count
}

impl Standstill {
    pub(super) fn after(limit: Option<u64>) -> Self {
        Standstill { limit: limit.unwrap_or(u64::MAX), ..Standstill::default() }
    }

    /// Counts the poll of a task. Once it has returned true, it always does.
    pub(super) fn on_poll(&self, now: impl FnOnce() -> u64) -> bool {
        self.clock_uses.store(0, Relaxed);
        let polls = increment(&self.polls);
        if polls == self.limit {
            let now = now();
            if (now - self.since.swap(now, Relaxed)) / polls >= NANOS_PER_POLL {
                self.polls.store(0, Relaxed);
            }
        }
        polls > self.limit
    }

    /// Counts a reading of the clock or a sleep. A loop whose sleeps are all zero never returns to the executor.
    pub(super) fn on_clock_use(&self) {
        if increment(&self.clock_uses) == self.limit {
            self.polls.store(self.limit, Relaxed);
            std::panic::resume_unwind(Box::new(NeverYields));
        }
    }
}
