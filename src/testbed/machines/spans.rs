//! Samples durations from a plan's ranges.

use std::time::Duration;

use rand::Rng;
use retrial_plan::{SpanRange, SpanShape};

/// Samples a duration from the range. It always consumes one random number, so that changing a range does not shift
/// later samples.
pub fn sample(range: &SpanRange, rng: &mut impl Rng) -> Duration {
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
