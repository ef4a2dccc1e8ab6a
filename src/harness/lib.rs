#![doc = include_str!("README.md")]
#![allow(clippy::test_attr_in_doctest, reason = "the crate is used in tests")]

mod check;
mod invocation;
pub mod report;
mod scenario;

pub use check::Check;
pub use scenario::{Expectation, Scenario, ScenarioReport, Variant, scenario};
