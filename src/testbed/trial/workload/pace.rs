//! Samples durations from a plan's ranges, and backs off programs that fail repeatedly.

use std::time::Duration;

use rand::Rng;
use retrial_env::{Clock, Instant};
use retrial_plan::{SpanRange, SpanShape};

/// Samples a duration from the range. It always consumes one random number, so that changing a range does not shift
/// later samples.
pub(crate) fn sample(range: &SpanRange, rng: &mut impl Rng) -> Duration {
    let random = rng.next_u32();
    let min = range.min.0.as_nanos() as u64;
    let max = range.max.0.as_nanos() as u64;
    let width = u128::from(max - min);
    let nanos = match range.shape {
        SpanShape::Uniform => min + ((width * u128::from(random)) >> 32) as u64,
        SpanShape::Exponential => {
            // Halving once per leading zero bit gives a geometric tail without a logarithm, whose last
            // bits differ between machines.
            let halvings = random.leading_zeros();
            let eighth = width / 8;
            let part = (eighth * u128::from(random & 0xff)) >> 8;
            let step = eighth * u128::from(halvings) + part;
            min + step.min(width) as u64
        }
    };
    Duration::from_nanos(nanos)
}

/// The backoff after a first failure. It doubles with each further failure, up to [`MAX_BACKOFF`].
const INITIAL_BACKOFF: Duration = Duration::from_millis(1);
const MAX_BACKOFF: Duration = Duration::from_secs(1);
/// The backoff is reset after this long without a failure.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(10);

/// Exponential backoff for a program that retries. Without it, no virtual time would pass between attempts, and the
/// history would grow without bound.
#[derive(Default)]
pub(super) struct Backoff {
    in_a_row: u32,
    last: Instant,
}

impl Backoff {
    /// Backs off after a failure.
    pub(crate) async fn wait(&mut self, clock: &dyn Clock) {
        let now = clock.now();
        if now.since(self.last) > BACKOFF_RESET_AFTER {
            self.in_a_row = 0;
        }
        let pause = MAX_BACKOFF.min(INITIAL_BACKOFF * 2u32.saturating_pow(self.in_a_row));
        self.in_a_row += 1;
        clock.sleep_until(now + pause).await;
        self.last = clock.now();
    }
}
