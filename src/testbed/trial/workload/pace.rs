//! Samples durations from a plan's ranges, and backs off programs that fail repeatedly.

use std::time::Duration;

use rand::Rng;
use retrial_env::{Clock, Instant};
use retrial_plan::{SpanRange, SpanShape};

/// Samples a duration from the range. It always consumes one random number, so that changing a range does not shift
/// later samples.
pub(crate) fn draw(range: &SpanRange, rng: &mut impl Rng) -> Duration {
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

/// The backoff after a first failure. It doubles with each further failure, up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// The backoff is reset after this long without a failure.
const GOOD_TIME: Duration = Duration::from_secs(10);

/// Exponential backoff for a program that retries. Without it, no virtual time would pass between attempts, and the
/// history would grow without bound.
#[derive(Default)]
pub(super) struct Failures {
    in_a_row: u32,
    last: Instant,
}

impl Failures {
    /// Backs off after a failure.
    pub(crate) async fn pause(&mut self, clock: &dyn Clock) {
        let now = clock.now();
        if now.since(self.last) > GOOD_TIME {
            self.in_a_row = 0;
        }
        let pause = LONGEST_PAUSE.min(FIRST_PAUSE * 2u32.saturating_pow(self.in_a_row));
        self.in_a_row += 1;
        clock.sleep_until(now + pause).await;
        self.last = clock.now();
    }
}
