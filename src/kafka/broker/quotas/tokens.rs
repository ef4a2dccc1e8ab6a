//! A token bucket that refills at the quota's rate (`TokenBucket`).
//!
//! A request is admitted whenever the bucket is not overdrawn, however many tokens it takes. A large request is
//! therefore never starved; the requests after it wait longer instead.

use crate::prelude::*;
use crate::quotas::rate::{Windows, to_millis};

/// `left` is `None` for an unused bucket, which is full whatever its size.
#[derive(Default, Debug)]
pub(crate) struct Tokens {
    left: Option<(Instant, f64)>,
    /// When the bucket will be full.
    full_at: Instant,
}

impl Tokens {
    /// Returns the tokens that are left now, below zero if the bucket is overdrawn.
    fn left(&self, now: Instant, windows: Windows, rate: f64) -> f64 {
        let burst = rate * windows.span().as_secs_f64();
        self.left.map_or(burst, |(then, left)| left + rate * (now - then).as_secs_f64()).min(burst)
    }

    pub(crate) fn take(&mut self, now: Instant, windows: Windows, rate: f64, tokens: f64) {
        let left = self.left(now, windows, rate) - tokens;
        self.left = Some((now, left));
        self.full_at = now + to_millis((rate * windows.span().as_secs_f64() - left) / rate);
    }

    /// Returns the time until the bucket is no longer overdrawn.
    pub(crate) fn debt(&self, now: Instant, windows: Windows, rate: f64) -> Duration {
        to_millis(-self.left(now, windows, rate) / rate)
    }

    pub(crate) fn is_full(&self, now: Instant) -> bool {
        now >= self.full_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example in the documentation of Kafka's `TokenBucket`.
    #[test]
    fn tokens_refill_at_the_quota_rate_after_a_burst() {
        let windows = Windows { count: 100, length: Duration::from_secs(1) };
        let at = |seconds| Instant::default() + Duration::from_secs(seconds);
        let mut bucket = Tokens::default();
        assert_eq!(bucket.debt(at(0), windows, 5.0), Duration::ZERO);
        bucket.take(at(0), windows, 5.0, 560.0);
        assert_eq!(bucket.debt(at(0), windows, 5.0), Duration::from_secs(12));
        assert_eq!(bucket.debt(at(12), windows, 5.0), Duration::ZERO);
        assert!(!bucket.is_full(at(111)) && bucket.is_full(at(112)));
    }
}
