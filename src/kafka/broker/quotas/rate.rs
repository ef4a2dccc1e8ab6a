//! A rate measured over sliding sample windows (`Rate` over `SampledStat`).

use crate::prelude::*;

/// `quota.window.num` and `quota.window.size.seconds`, or those of another quota.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Windows {
    pub count: u32,
    pub length: Duration,
}

impl Windows {
    /// Reads `{quota}.window.num` and `{quota}.window.size.seconds`.
    pub(crate) fn of(settings: &Settings, quota: &str) -> Self {
        let count = settings.int(&format!("{quota}.window.num"));
        let seconds = settings.int(&format!("{quota}.window.size.seconds"));
        let count = u32::try_from(count).expect("the settings table bounds the window count");
        Windows { count, length: Duration::from_secs(seconds.unsigned_abs()) }
    }

    /// Returns the length of all windows together.
    pub(crate) fn span(self) -> Duration {
        self.length.saturating_mul(self.count)
    }
}

/// `samples` are in time order, and start at least one window apart.
#[derive(Default, Debug)]
pub(crate) struct Rate {
    samples: VecDeque<Sample>,
}

#[derive(Debug)]
struct Sample {
    start: Instant,
    last: Instant,
    value: f64,
}

impl Rate {
    /// Adds a value. A negative one cancels an earlier one.
    pub(crate) fn record(&mut self, now: Instant, windows: Windows, value: f64) {
        match self.samples.back_mut() {
            Some(sample) if now - sample.start < windows.length => {
                sample.value += value;
                sample.last = now;
            }
            _ => self.samples.push_back(Sample { start: now, last: now, value }),
        }
        // Keep one extra sample: the oldest can start before the measured span and extend into it.
        if self.samples.len() > windows.count as usize + 1 {
            self.samples.pop_front();
        }
    }

    /// True if nothing was recorded within the windows.
    pub(crate) fn is_idle(&self, now: Instant, windows: Windows) -> bool {
        self.samples.back().is_none_or(|sample| now - sample.last >= windows.span())
    }

    /// Returns the time without further usage after which the rate is within the limit (`QuotaUtils.throttleTime`).
    pub(crate) fn excess(&mut self, now: Instant, windows: Windows, limit: f64) -> Duration {
        let rate = self.sum(now, windows) / self.window(now, windows).as_secs_f64();
        let seconds = (rate - limit) / limit * self.window(now, windows).as_secs_f64();
        to_millis(seconds)
    }

    /// True if the rate exceeds the limit, measured over the elapsed time instead of all windows (`SimpleRate`).
    pub(crate) fn is_above(&mut self, now: Instant, windows: Windows, limit: f64) -> bool {
        let sum = self.sum(now, windows);
        let since = self.samples.front().map_or(Duration::ZERO, |oldest| now - oldest.start);
        sum / since.max(windows.length).as_secs_f64() > limit
    }

    fn sum(&mut self, now: Instant, windows: Windows) -> f64 {
        self.samples.retain(|sample| now - sample.last < windows.span());
        self.samples.iter().map(|sample| sample.value).sum()
    }

    /// Returns the time span to divide by: the elapsed time, padded to at least `count - 1` full windows.
    fn window(&self, now: Instant, windows: Windows) -> Duration {
        let elapsed = self.samples.front().map_or(Duration::ZERO, |oldest| now - oldest.start);
        let full = (elapsed.as_nanos() / windows.length.as_nanos()) as u32;
        let missing = (windows.count - 1).saturating_sub(full);
        (elapsed + windows.length * missing).max(Duration::from_millis(1))
    }
}

/// Rounds to whole milliseconds, the unit of `throttle_time_ms`. Negative values become zero.
pub(crate) fn to_millis(seconds: f64) -> Duration {
    Duration::from_millis((seconds * 1000.0).round().clamp(0.0, f64::from(i32::MAX)) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOWS: Windows = Windows { count: 11, length: Duration::from_secs(1) };

    fn at(seconds: f64) -> Instant {
        Instant::from_nanos((seconds * 1e9) as u64)
    }

    /// The example in `ClientQuotaManagerTest.testQuotaViolation`: ten and a half windows of 1 s.
    #[test]
    fn a_burst_waits_until_its_average_is_within_the_limit() {
        let mut rate = Rate::default();
        for second in 0..10 {
            rate.record(at(f64::from(second)), WINDOWS, 400.0);
            assert_eq!(rate.excess(at(f64::from(second)), WINDOWS, 500.0), Duration::ZERO);
        }
        // Half a second later 2300 more arrive, which makes 600 a second over 10.5 seconds.
        rate.record(at(10.5), WINDOWS, 2300.0);
        assert_eq!(rate.excess(at(10.5), WINDOWS, 500.0), Duration::from_millis(2100));
    }

    #[test]
    fn samples_older_than_all_windows_do_not_count() {
        let mut rate = Rate::default();
        rate.record(at(0.0), WINDOWS, 1e9);
        assert!(rate.excess(at(10.9), WINDOWS, 1.0) > Duration::ZERO);
        assert!(rate.is_idle(at(11.0), WINDOWS));
        assert_eq!(rate.excess(at(11.0), WINDOWS, 1.0), Duration::ZERO);
    }

    #[test]
    fn a_simple_rate_is_not_spread_over_windows_to_come() {
        let mut rate = Rate::default();
        rate.record(at(0.0), WINDOWS, 1000.0);
        assert!(rate.is_above(at(0.1), WINDOWS, 999.0));
        assert!(!rate.is_above(at(2.0), WINDOWS, 500.0));
    }
}
