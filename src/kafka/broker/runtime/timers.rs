//! A node's timers, all run by one task.
//!
//! The task sleeps until the earliest deadline. Jobs are synchronous, so that none delays another; work that waits for
//! the disk goes to the [`DiskQueue`](crate::runtime::disk_queue::DiskQueue).

use retrial_env::Clock;

use crate::{prelude::*, runtime::shutdown::Shutdown};

type Job = Box<dyn FnOnce() + Send>;

/// Identifies a scheduled job, to cancel it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TimerKey(Instant, u64);

/// The scheduled jobs.
#[derive(Default)]
pub struct Timers {
    jobs: Lock<Jobs>,
    /// Wakes the task when a new job has the earliest deadline.
    earlier: Notify,
}

#[derive(Default)]
struct Jobs {
    by_time: BTreeMap<TimerKey, Job>,
    next: u64,
    /// The task has stopped, and new jobs are dropped.
    is_closed: bool,
}

impl Timers {
    /// Runs the job at time `at`, unless the node stops first.
    pub(crate) fn schedule(&self, at: Instant, job: impl FnOnce() + Send + 'static) -> TimerKey {
        let mut jobs = self.jobs.lock();
        let key = TimerKey(at, jobs.next);
        jobs.next += 1;
        if jobs.is_closed {
            return key;
        }
        let is_earliest = jobs.by_time.first_key_value().is_none_or(|(first, _)| key < *first);
        jobs.by_time.insert(key, Box::new(job));
        if is_earliest {
            self.earlier.notify_one();
        }
        key
    }

    /// Removes the job, if it has not run yet.
    pub(crate) fn cancel(&self, key: TimerKey) {
        let job = self.jobs.lock().by_time.remove(&key);
        drop(job);
    }

    fn next(&self) -> Instant {
        self.jobs.lock().by_time.first_key_value().map_or(Instant::FAR_FUTURE, |(key, _)| key.0)
    }

    fn take_due(&self, now: Instant) -> Option<Job> {
        let mut jobs = self.jobs.lock();
        let first = jobs.by_time.first_entry().filter(|entry| entry.key().0 <= now)?;
        Some(first.remove())
    }

    /// Runs the jobs until the node stops.
    pub(crate) async fn run(&self, clock: &dyn Clock, shutdown: &Shutdown) {
        let _closing = Closing(self);
        loop {
            let next = self.next();
            tokio::select! {
                biased;
                () = shutdown.wait() => return,
                () = self.earlier.notified() => continue,
                () = clock.sleep_until(next) => {}
            }
            while let Some(job) = self.take_due(clock.now()) {
                job();
            }
        }
    }
}

/// Drops the remaining jobs when the task ends. They hold components that hold the timers, a reference cycle.
struct Closing<'a>(&'a Timers);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        let mut jobs = self.0.jobs.lock();
        jobs.is_closed = true;
        let left = std::mem::take(&mut jobs.by_time);
        // Release the lock first: dropping a job can run destructors that use the timers.
        drop(jobs);
        drop(left);
    }
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};

    use super::*;

    struct StoppedClock;

    impl Clock for StoppedClock {
        fn now(&self) -> Instant {
            Instant::from_nanos(1)
        }

        fn wall_time(&self) -> WallTime {
            WallTime(0)
        }

        fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
            if deadline <= self.now() {
                return Box::pin(std::future::ready(()));
            }
            Box::pin(std::future::pending())
        }
    }

    #[test]
    fn jobs_run_when_due_and_are_dropped_when_the_node_stops() {
        let timers = Timers::default();
        let shutdown = Shutdown::new(|_| {});
        let due = Arc::new(());
        let later = Arc::new(());
        let holder = |part: &Arc<()>| {
            let part = Arc::clone(part);
            move || drop(part)
        };
        timers.schedule(Instant::FAR_FUTURE, holder(&later));
        timers.schedule(Instant::from_nanos(1), holder(&due));
        let mut run = Box::pin(timers.run(&StoppedClock, &shutdown));
        let mut poll = || run.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        assert!(poll().is_pending());
        assert_eq!((Arc::strong_count(&due), Arc::strong_count(&later)), (1, 2));
        shutdown.begin();
        assert!(poll().is_ready());
        assert_eq!(Arc::strong_count(&later), 1);
        timers.schedule(Instant::FAR_FUTURE, holder(&later));
        assert_eq!(Arc::strong_count(&later), 1);
    }
}
