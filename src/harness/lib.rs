//! Runs scenario files from the tests of any Rust project.
//!
//! ```no_run
//! #[test]
//! fn nobody_is_charged_twice() {
//!     retrial_harness::scenario("tests/billing.scenario.toml", 1..=50);
//! }
//! ```
//!
//! The `retrial` binary does the work, so this crate has no dependencies and needs no build flags. The binary is looked
//! up in `PATH`, unless the environment variable `RETRIAL` gives its path.

pub mod report;
mod scenario;

pub use scenario::scenario;
