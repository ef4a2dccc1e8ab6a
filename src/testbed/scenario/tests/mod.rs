//! Tests loading and writing of scenario files.

mod bad;
mod compose;
mod glossary;
mod good;
mod hints;
mod keys;
mod mutated;
mod names;
mod programs;
mod record_bytes;
mod roundtrip;
mod settings;
mod user_files;

use crate::{Problems, Scenario};

/// The file that uses every part of the format.
const GOOD: &str = include_str!("../../../../tests/fixtures/scenarios/good.scenario.toml");

fn load(text: &str) -> Result<Scenario, Problems> {
    Scenario::load("test", "test.scenario.toml", text, &[])
}
