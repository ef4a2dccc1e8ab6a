//! Virtual time, and an exact event queue on madsim's clock.
//!
//! madsim's `sleep_until` rounds up to a millisecond, but a `Sleep` that is reset to a deadline keeps nanosecond
//! precision. Every poll of a `Sleep` queues its waker at that deadline. So one `Sleep` per world serves all events:
//! reset it, then poll it once with the event's waker. A cancelled timer wakes no task, because its waker finds an
//! empty slot.
//!
//! **A waker runs while madsim holds the lock of its timer queue.** It may move bytes and wake tasks. It must not set
//! another timer, which would deadlock, nor use [`Timers::now`], which still returns the time before the event.

use std::task::{Context, Poll, Wake, Waker};
use std::{future::Future, pin::Pin, sync::Arc, time::Duration};

use madsim::time::{Sleep, TimeHandle};
use retrial_env::{BoxFuture, Instant, Lock};

use super::standstill::Standstill;

pub(super) struct Timers {
    pub standstill: Standstill,
    time: TimeHandle,
    base: madsim::time::Instant,
    sleep: Lock<Sleep>,
}

impl Timers {
    /// Returns the timers of the madsim runtime on this thread.
    pub(crate) fn new(standstill: Standstill) -> Self {
        let time = TimeHandle::current();
        let base = time.now_instant() - time.elapsed();
        let sleep = Lock::new(time.sleep_until(base));
        Timers { standstill, time, base, sleep }
    }

    /// Returns the nanoseconds since the world began.
    pub(crate) fn now(&self) -> u64 {
        let elapsed = self.time.elapsed();
        elapsed.as_secs() * 1_000_000_000 + u64::from(elapsed.subsec_nanos())
    }

    /// Wakes `waker` at `nanos`. A time in the past is moved to the next nanosecond, so the waker never runs
    /// synchronously and the caller may hold locks that it takes.
    pub(crate) fn wake_at(&self, nanos: u64, waker: &Waker) {
        let mut sleep = self.sleep.lock();
        if self.register(&mut sleep, nanos, waker).is_ready() {
            let registered = self.register(&mut sleep, self.now() + 1, waker);
            assert!(registered.is_pending(), "a future deadline is always pending");
        }
    }

    fn register(&self, sleep: &mut Sleep, nanos: u64, waker: &Waker) -> Poll<()> {
        Pin::new(&mut *sleep).reset(self.base + Duration::from_nanos(nanos));
        Pin::new(sleep).poll(&mut Context::from_waker(waker))
    }

    /// Fires every timer by advancing 292 years. This frees whatever the timers own when the world ends.
    pub(crate) fn fire_all(&self) {
        self.time.advance(Duration::from_nanos(u64::MAX / 2));
    }

    pub(crate) fn sleep_until(self: &Arc<Self>, deadline: Instant) -> BoxFuture<'static, ()> {
        if deadline == Instant::FAR_FUTURE {
            return Box::pin(std::future::pending());
        }
        Box::pin(Timer { timers: self.clone(), deadline: deadline.as_nanos(), slot: None })
    }
}

/// A sleep future. If it is dropped early, its slot stays in madsim's queue but is emptied.
struct Timer {
    timers: Arc<Timers>,
    deadline: u64,
    slot: Option<Arc<Slot>>,
}

struct Slot(Lock<Option<Waker>>);

impl Wake for Slot {
    fn wake(self: Arc<Self>) {
        if let Some(waker) = self.0.lock().take() {
            waker.wake();
        }
    }
}

impl Future for Timer {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if self.timers.now() >= self.deadline {
            return Poll::Ready(());
        }
        match &self.slot {
            Some(slot) => match &mut *slot.0.lock() {
                Some(waker) => waker.clone_from(context.waker()),
                empty => *empty = Some(context.waker().clone()),
            },
            None => {
                let slot = Arc::new(Slot(Lock::new(Some(context.waker().clone()))));
                self.timers.wake_at(self.deadline, &Waker::from(slot.clone()));
                self.slot = Some(slot);
            }
        }
        Poll::Pending
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        if let Some(slot) = &self.slot {
            slot.0.lock().take();
        }
    }
}
