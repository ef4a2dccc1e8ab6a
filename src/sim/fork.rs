//! Forks: runs that share a seed's prefix and then diverge.

use std::time::Duration;

use rand_chacha::ChaCha8Rng;

/// A point at which a run diverges. Up to `at` it is identical to the seed's ordinary run; from then on, links use
/// different random numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fork {
    /// The virtual time of the divergence.
    pub at: Duration,
    /// Distinguishes the forks of one seed. Fork 0 is the ordinary run.
    pub number: u64,
}

impl Fork {
    /// Switches `rng` to this fork's stream, keeping its position.
    pub fn apply(self, rng: &mut ChaCha8Rng) {
        rng.set_stream(rng.get_stream() ^ self.number);
    }
}
