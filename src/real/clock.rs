//! The operating system's clocks, and tokio's timers.
// Clippy's ban on real time directs everyone else to this file.
#![allow(clippy::disallowed_methods)]

use std::time::{SystemTime, UNIX_EPOCH};

use retrial_env::{BoxFuture, Clock, Instant, WallTime};

/// A clock whose instants count from its creation.
pub(super) struct RealClock {
    start: tokio::time::Instant,
}

impl RealClock {
    pub(crate) fn new() -> Self {
        RealClock { start: tokio::time::Instant::now() }
    }
}

impl Clock for RealClock {
    fn now(&self) -> Instant {
        Instant::default() + self.start.elapsed()
    }

    fn wall_time(&self) -> WallTime {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
        // A clock before 1970 has never been set, so report the epoch.
        WallTime(since_epoch.map_or(0, |elapsed| elapsed.as_millis() as i64))
    }

    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        let start = self.start;
        Box::pin(async move {
            let since_start = deadline.since(Instant::default());
            match start.checked_add(since_start) {
                Some(at) if deadline != Instant::FAR_FUTURE => tokio::time::sleep_until(at).await,
                _ => std::future::pending().await,
            }
        })
    }
}
