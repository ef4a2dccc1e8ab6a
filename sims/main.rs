//! Seeded simulations. `delivery.rs` and `library.rs` are good examples of the library, and `scenarios.rs` runs the files.
//!
//! `RETRIAL_SEEDS=0..1000` or `RETRIAL_SEED=17` selects other seeds, and `-- --ignored` runs the long campaigns instead.

// Tests read the environment, and panic if a check fails.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

use retrial_allocator as _;

mod advice;
mod campaigns;
mod causes;
mod client;
mod coverage;
mod default_faults;
mod delivery;
mod digests;
mod failures;
mod hunt;
mod laws;
mod library;
mod pasted;
mod settings;
mod standard;

// The project of this example is built only at night. `tests/main.rs` has its other tests.
#[path = "../examples/library/tests/billing.rs"]
mod readme;

#[test]
fn the_readme_shows_the_test_of_the_example() {
    assert!(
        include_str!("../README.md").contains(include_str!("../examples/library/tests/billing.rs"))
    );
}

#[test]
fn the_guide_shows_the_set_up_of_the_example() {
    let guide = include_str!("../docs/first-test.md");
    assert!(guide.contains(include_str!("../examples/library/tests/billing.rs")));
    let manifest = include_str!("../examples/library/Cargo.toml");
    assert!(guide.contains(&manifest[manifest.find("[workspace]").unwrap()..]));
    assert!(guide.contains(include_str!("../examples/library/.cargo/config.toml")));
}
