//! Named, independent streams of random numbers, so that adding one random choice does not shift any other.
//!
//! Every stream is ChaCha8, keyed by the seed, with a hash of the stream's full name as its stream id. The output of
//! `rng.stream("network/b1-b2")` therefore depends only on the seed and that name. Shrinking relies on this: removing a
//! fault from a plan leaves all other random choices unchanged.

use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};

/// A namespace of random streams. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Rng {
    seed: u64,
    name: String,
}

impl Rng {
    /// Returns the root of all streams of one trial.
    pub fn new(seed: u64) -> Self {
        Rng { seed, name: String::new() }
    }

    /// Returns a nested namespace, for example for one node.
    pub fn child(&self, name: &str) -> Rng {
        Rng { seed: self.seed, name: format!("{}/{name}", self.name) }
    }

    /// Returns the named stream, positioned at its start. A second call with the same name yields the same numbers.
    pub fn stream(&self, name: &str) -> ChaCha8Rng {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        rng.set_stream(fnv1a(&format!("{}/{name}", self.name)));
        rng
    }
}

/// 64-bit FNV-1a. A stream id only needs a hash that is portable and stable.
fn fnv1a(text: &str) -> u64 {
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use rand::Rng as _;

    use super::Rng;

    #[test]
    fn streams_depend_on_seed_and_name_alone() {
        let sample = |seed, name: &str| Rng::new(seed).child("b1").stream(name).next_u64();
        assert_eq!(sample(1, "disk"), sample(1, "disk"));
        assert_ne!(sample(1, "disk"), sample(2, "disk"));
        assert_ne!(sample(1, "disk"), sample(1, "network"));
    }
}
