//! Probabilities and latency distributions.
//!
//! All arithmetic uses integers, or floating-point operations that IEEE 754 specifies exactly, so a seed gives the same
//! delays on every machine. The `ln` of a maths library would not.

use std::time::Duration;

use rand::Rng;

/// A probability, stored as a threshold for 32 random bits.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Probability(u64);

impl Probability {
    /// A probability of 0.
    pub const NEVER: Probability = Probability(0);
    /// A probability of one half.
    pub const EVEN: Probability = Probability(1 << 31);
    /// A probability of 1.
    pub const ALWAYS: Probability = Probability(1 << 32);

    /// Converts a probability, clamped to the range 0 to 1.
    pub fn of(probability: f64) -> Self {
        Probability((probability.clamp(0.0, 1.0) * (1u64 << 32) as f64) as u64)
    }

    /// Returns true with this probability. Consumes no random number if the outcome is certain.
    pub fn sample(self, rng: &mut impl Rng) -> bool {
        match self {
            Probability::NEVER => false,
            Probability::ALWAYS => true,
            Probability(threshold) => u64::from(rng.next_u32()) < threshold,
        }
    }
}

/// The distribution of a delay.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Latency {
    /// A fixed delay.
    Constant(Duration),
    /// Uniformly distributed between `min` and `max`.
    Uniform { min: Duration, max: Duration },
    /// `min` plus an exponentially distributed delay with the given mean, capped at `max`: usually short, with a long
    /// tail.
    Exponential { min: Duration, mean: Duration, max: Duration },
}

impl Latency {
    /// Samples a delay in nanoseconds. Every variant consumes exactly one random number, so changing the distribution
    /// does not shift later samples.
    pub(super) fn sample(&self, rng: &mut impl Rng) -> u64 {
        let random = rng.next_u64();
        match *self {
            Latency::Constant(delay) => nanos(delay),
            Latency::Uniform { min, max } => {
                let min = nanos(min);
                let max = nanos(max);
                min + scale(random, max.saturating_sub(min))
            }
            Latency::Exponential { min, mean, max } => {
                let tail = (negative_ln(random) * nanos(mean) as f64) as u64;
                (nanos(min) + tail).min(nanos(max))
            }
        }
    }

    /// Returns the shortest possible delay, in nanoseconds.
    pub(super) fn minimum(&self) -> u64 {
        match *self {
            Latency::Constant(delay) => nanos(delay),
            Latency::Uniform { min, .. } | Latency::Exponential { min, .. } => nanos(min),
        }
    }
}

/// Converts to nanoseconds, saturating at about 584 years.
pub(super) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Returns `random / 2^64 * range`, rounded down.
fn scale(random: u64, range: u64) -> u64 {
    ((u128::from(random) * u128::from(range)) >> 64) as u64
}

/// Returns `-ln(u)` for `u = (random + 1) / 2^64`, to within 1 %. The position of the highest bit gives the integer
/// part of the base-2 logarithm, and a parabola approximates the fraction.
fn negative_ln(random: u64) -> f64 {
    let zeros = random.leading_zeros();
    if zeros == 64 {
        return 64.0 * std::f64::consts::LN_2;
    }
    let fraction = ((random << zeros) << 1) as f64 / 18_446_744_073_709_551_616.0;
    let log2 = fraction + 0.344 * fraction * (1.0 - fraction);
    (f64::from(zeros) + 1.0 - log2) * std::f64::consts::LN_2
}

#[cfg(test)]
mod tests {
    use retrial_env as env;

    use super::*;

    #[test]
    fn samples_stay_within_their_bounds() {
        let mut rng = env::Rng::new(1).stream("latency");
        let min = Duration::from_micros(5);
        let mean = Duration::from_micros(50);
        let max = Duration::from_millis(1);
        for _ in 0..10_000 {
            let uniform = Latency::Uniform { min, max }.sample(&mut rng);
            assert!((nanos(min)..=nanos(max)).contains(&uniform));
            let exponential = Latency::Exponential { min, mean, max }.sample(&mut rng);
            assert!((nanos(min)..=nanos(max)).contains(&exponential));
        }
    }

    #[test]
    fn the_exponential_tail_has_its_mean() {
        let mut rng = env::Rng::new(1).stream("latency");
        let latency = Latency::Exponential {
            min: Duration::ZERO,
            mean: Duration::from_micros(100),
            max: Duration::from_secs(1),
        };
        let samples: u64 = (0..100_000).map(|_| latency.sample(&mut rng)).sum();
        let mean = samples / 100_000;
        assert!((97_000..=103_000).contains(&mean), "mean {mean} ns");
    }

    #[test]
    fn samples_match_the_probability() {
        let mut rng = env::Rng::new(1).stream("chance");
        let hits = (0..100_000).filter(|_| Probability::of(0.1).sample(&mut rng)).count();
        assert!((9_500..=10_500).contains(&hits), "{hits} hits");
        assert!(Probability::of(1.0).sample(&mut rng) && !Probability::of(0.0).sample(&mut rng));
    }
}
