//! Randomised simulation tests: campaigns generate plans from seeds and search for a trial that violates a guarantee.
//!
//! `cargo test --test sims` runs a few seeds of each campaign. `RETRIAL_SEEDS=0..=999` or `RETRIAL_SEED=17` selects
//! other seeds for it, and `-- --ignored` runs the long campaigns instead. A failure prints the command that reproduces
//! it.

// Tests read the environment, and panic if a check fails.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

use retrial_allocator as _;

mod campaigns;
mod causes;
mod coverage;
mod digests;
mod hunt;
mod laws;
mod seeds;
mod settings;
mod standard;
