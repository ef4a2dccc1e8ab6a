//! A timer queue for all deadlines of one coordinator.
//!
//! Postponing a deadline does not touch the queue: the entry is requeued when its old time arrives. This makes a
//! heartbeat, which extends a session, cheap. The cost is a spurious wake-up, at most once per member and session
//! timeout.

use std::collections::BTreeSet;

use crate::prelude::*;

#[derive(Clone, Copy, Debug)]
struct Times {
    due: Instant,
    /// The key's time in the queue; never later than `due`.
    queued: Instant,
}

#[derive(Debug)]
pub(crate) struct Deadlines<K> {
    times: BTreeMap<K, Times>,
    queue: BTreeSet<(Instant, K)>,
}

impl<K: Ord + Clone> Deadlines<K> {
    pub(crate) fn new() -> Self {
        Deadlines { times: BTreeMap::new(), queue: BTreeSet::new() }
    }

    /// Sets or moves a deadline.
    pub(crate) fn set(&mut self, key: K, due: Instant) {
        match self.times.get_mut(&key) {
            Some(times) if times.queued <= due => times.due = due,
            Some(times) => {
                self.queue.remove(&(times.queued, key.clone()));
                *times = Times { due, queued: due };
                self.queue.insert((due, key));
            }
            None => {
                self.times.insert(key.clone(), Times { due, queued: due });
                self.queue.insert((due, key));
            }
        }
    }

    pub(crate) fn contains(&self, key: &K) -> bool {
        self.times.contains_key(key)
    }

    /// Marks an expired deadline as parked, for an owner that cannot handle it yet.
    pub(crate) fn park(&mut self, key: K) {
        self.set(key, Instant::FAR_FUTURE);
    }

    /// Removes a parked deadline. Returns false if it was moved or cancelled meanwhile.
    pub(crate) fn unpark(&mut self, key: &K) -> bool {
        let is_parked = self.times.get(key).is_some_and(|times| times.due == Instant::FAR_FUTURE);
        if is_parked {
            self.cancel(key);
        }
        is_parked
    }

    /// Removes a deadline, if it is set.
    pub(crate) fn cancel(&mut self, key: &K) {
        if let Some(times) = self.times.remove(key) {
            self.queue.remove(&(times.queued, key.clone()));
        }
    }

    /// Returns the earliest time in the queue, never later than the earliest deadline; [`Instant::FAR_FUTURE`] if there
    /// is none.
    pub(crate) fn next(&self) -> Instant {
        self.queue.first().map_or(Instant::FAR_FUTURE, |(at, _)| *at)
    }

    /// Removes the earliest deadline that has passed. Equal times are sorted by key.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<K> {
        while self.queue.first().is_some_and(|(at, _)| *at <= now) {
            let (_, key) = self.queue.pop_first()?;
            let times = self.times.get_mut(&key).expect("every queued key is in `times`");
            if times.due <= now {
                self.times.remove(&key);
                return Some(key);
            }
            times.queued = times.due;
            self.queue.insert((times.due, key));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(nanos: u64) -> Instant {
        Instant::from_nanos(nanos)
    }

    #[test]
    fn deadlines_come_in_order_and_once() {
        let mut deadlines = Deadlines::new();
        deadlines.set("b", at(2));
        deadlines.set("a", at(1));
        assert_eq!(deadlines.next(), at(1));
        assert_eq!(deadlines.pop_due(at(0)), None);
        assert_eq!(deadlines.pop_due(at(5)), Some("a"));
        assert_eq!(deadlines.pop_due(at(5)), Some("b"));
        assert_eq!((deadlines.pop_due(at(9)), deadlines.next()), (None, Instant::FAR_FUTURE));
    }

    #[test]
    fn a_deadline_moved_later_wakes_early_and_fires_late() {
        let mut deadlines = Deadlines::new();
        deadlines.set("a", at(5));
        deadlines.set("a", at(9));
        assert_eq!(
            (deadlines.next(), deadlines.pop_due(at(5)), deadlines.next()),
            (at(5), None, at(9))
        );
        assert_eq!(deadlines.pop_due(at(9)), Some("a"));
    }

    #[test]
    fn a_deadline_moved_earlier_fires_early_and_once() {
        let mut deadlines = Deadlines::new();
        deadlines.set("a", at(9));
        deadlines.set("a", at(3));
        assert_eq!((deadlines.pop_due(at(3)), deadlines.pop_due(at(9))), (Some("a"), None));
        deadlines.set("b", at(4));
        deadlines.cancel(&"b");
        assert_eq!(deadlines.pop_due(at(9)), None);
    }
}
