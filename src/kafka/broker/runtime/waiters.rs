//! Wait lists for delayed requests.
//!
//! A request adds its [`Waiter`] to the list of everything that it depends on. A change wakes the whole list, and each
//! request re-evaluates its condition.

use std::sync::atomic::Ordering;

use crate::prelude::*;

/// A request that waits.
#[derive(Debug)]
pub struct Waiter {
    /// When it began to wait.
    pub since: Instant,
    woken: AtomicBool,
    notify: Notify,
}

impl Waiter {
    pub(crate) fn new(since: Instant) -> Arc<Self> {
        Arc::new(Waiter { since, woken: AtomicBool::new(false), notify: Notify::new() })
    }

    pub(crate) fn wake(&self) {
        if !self.woken.swap(true, Ordering::Relaxed) {
            self.notify.notify_one();
        }
    }

    /// Waits until the request is woken. Can be called repeatedly.
    pub(crate) async fn wait(&self) {
        self.notify.notified().await;
        self.woken.store(false, Ordering::Relaxed);
    }
}

/// The requests that wait for one thing.
#[derive(Default, Debug)]
pub struct Waiters {
    waiting: Lock<Vec<Weak<Waiter>>>,
    wakes: AtomicU64,
}

impl Waiters {
    pub(crate) fn add(&self, waiter: &Arc<Waiter>) {
        let mut waiting = self.waiting.lock();
        // Timed-out requests leave dead entries. Purging them before the vector grows bounds it at twice the number of
        // live waiters.
        if waiting.len() == waiting.capacity() {
            waiting.retain(|waiter| waiter.strong_count() > 0);
        }
        waiting.push(Arc::downgrade(waiter));
    }

    /// Returns how often the list has been woken. If the count is unchanged after adding a waiter, no wake-up was
    /// missed.
    pub(crate) fn wakes(&self) -> u64 {
        self.wakes.load(Ordering::Acquire)
    }

    /// Wakes all waiters. Publish the change before calling this.
    pub(crate) fn wake_all(&self) {
        self.take(|waiter| waiter.wake());
    }

    /// Drains the list, leaving it to the caller to wake each waiter.
    pub(crate) fn take(&self, each: impl FnMut(Arc<Waiter>)) {
        self.wakes.fetch_add(1, Ordering::Release);
        let mut waiting = self.waiting.lock();
        waiting.drain(..).filter_map(|waiter| waiter.upgrade()).for_each(each);
    }
}
