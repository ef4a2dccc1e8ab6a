//! A machine's clocks: the world's virtual time, and a wall clock that may be skewed.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use retrial_env::{BoxFuture, Clock, Instant, WallTime};

use super::timers::Timers;
use super::trace::{Event, Trace};

/// A machine's wall clock, which a nemesis can skew. The monotonic clock is unaffected. The skew survives kills and
/// restarts, as with a battery-backed clock. Cheap to clone.
#[derive(Clone)]
pub struct WallClock {
    trace: Trace,
    host: u32,
    /// The true time at the start of the world.
    start_time: WallTime,
    offset_ms: Arc<AtomicI64>,
}

impl WallClock {
    pub(super) fn new(trace: Trace, host: u32, start_time: WallTime, skew_ms: i64) -> Self {
        WallClock { trace, host, start_time, offset_ms: Arc::new(AtomicI64::new(skew_ms)) }
    }

    /// Sets the skew to `ms` milliseconds ahead of true time, or behind it if negative.
    pub fn set_skew(&self, ms: i64) {
        self.offset_ms.store(ms, Ordering::Relaxed);
        self.trace.record_now(Event::ClockChanged, u64::from(self.host), 0, ms as u64);
    }

    /// Steps the clock by `ms` milliseconds, relative to its current skew.
    pub fn jump(&self, ms: i64) {
        self.offset_ms.fetch_add(ms, Ordering::Relaxed);
        self.trace.record_now(Event::ClockChanged, u64::from(self.host), 1, ms as u64);
    }

    /// Returns how many milliseconds the clock is ahead of true time.
    pub fn skew_ms(&self) -> i64 {
        self.offset_ms.load(Ordering::Relaxed)
    }
}

pub(super) struct SimClock {
    pub timers: Arc<Timers>,
    pub wall: WallClock,
}

impl Clock for SimClock {
    fn now(&self) -> Instant {
        self.timers.standstill.on_clock_use();
        Instant::from_nanos(self.timers.now())
    }

    fn wall_time(&self) -> WallTime {
        let elapsed_ms = (self.timers.now() / 1_000_000) as i64;
        WallTime(self.wall.start_time.0 + elapsed_ms + self.wall.skew_ms())
    }

    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        self.timers.standstill.on_clock_use();
        self.timers.sleep_until(deadline)
    }
}
