//! Notifies a follower's fetch session of changes to its idle partitions; see `idle`.

use std::sync::atomic::Ordering;

use crate::{prelude::*, runtime::waiters::Waiter};

/// The idle partitions of one session that have changed.
#[derive(Default)]
pub struct ChangeList {
    /// The time of the session's last request, in nanoseconds.
    last_fetch_nanos: AtomicU64,
    changed: Lock<Changed>,
}

#[derive(Default)]
struct Changed {
    /// Their indexes in the session.
    partitions: Vec<usize>,
    /// The session's waiting request.
    waiter: Weak<Waiter>,
}

impl IdleFollower {
    /// Adds the partition to the session's list, once.
    pub(super) fn report_change(&mut self) {
        if !std::mem::replace(&mut self.is_reported, true) {
            self.changes.changed.lock().partitions.push(self.index);
        }
    }
}

impl ChangeList {
    /// Records the time of a request, on behalf of the idle partitions that it skips.
    pub(crate) fn record_fetch(&self, now: Instant) {
        self.last_fetch_nanos.store(now.as_nanos(), Ordering::Relaxed);
    }

    pub(crate) fn last_fetch(&self) -> Instant {
        Instant::from_nanos(self.last_fetch_nanos.load(Ordering::Relaxed))
    }

    /// Registers the request to wake when an idle partition wakes its followers.
    pub(crate) fn wait_with(&self, waiter: &Arc<Waiter>) {
        self.changed.lock().waiter = Arc::downgrade(waiter);
    }

    /// Returns the request that waits for changes.
    pub(super) fn waiter(&self) -> Option<Arc<Waiter>> {
        self.changed.lock().waiter.upgrade()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.changed.lock().partitions.is_empty()
    }

    /// Removes all entries and returns them.
    pub(crate) fn take(&self) -> Vec<usize> {
        std::mem::take(&mut self.changed.lock().partitions)
    }
}

/// A follower that is fully up to date on a partition, and its last fetch.
pub struct IdleFollower {
    pub(super) fetch: FollowerFetch,
    pub(super) changes: Arc<ChangeList>,
    /// The index of the partition in the session.
    pub(super) index: usize,
    /// True if the partition is already in the list.
    pub(super) is_reported: bool,
}
