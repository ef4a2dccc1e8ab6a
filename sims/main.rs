//! Seeded campaigns: they draw plans from seeds and search for a trial that breaks a promise.
//!
//! `RETRIAL_SEEDS=0..=99999` runs more seeds, `RETRIAL_SEED=17` repeats one trial. A failure prints the command that
//! repeats it.

// Tests read the environment, and panic if a check fails.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

use retrial_allocator as _;

mod campaigns;
mod causes;
mod decisions;
mod digests;
mod drawn;
mod hunt;
mod seeds;
mod standard;
