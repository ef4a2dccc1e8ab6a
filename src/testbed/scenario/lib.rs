//! Reads scenario files (TOML) into plans, reports all of their mistakes at once, and writes plans as files.
//!
//! A file with [`Problems`] never runs. `schema` and `explain` use the plan's types and their doc comments. Loading has
//! five stages:
//! 1. `tree` parses the TOML and keeps the place of each value.
//! 2. `variants` merges `[variant.set]` and `--set` into it.
//! 3. `shape` writes out what a file may leave out or shorten.
//! 4. `read` turns the tree into a [`Plan`](retrial_plan::Plan) with serde.
//! 5. `check` finds values that cannot be or that Kafka would refuse.

mod changes;
mod check;
mod explain;
mod form;
mod load;
mod print;
mod problem;
mod read;
mod renamed;
mod schema;
mod shape;
mod stages;
mod tree;
mod variants;
mod words;

#[cfg(test)]
mod tests;

pub use changes::{Setting, changed_settings, settings_of};
pub use explain::{explain, explanations, vocabulary};
pub use form::{Game, Prediction};
pub use load::Scenario;
pub use print::to_toml;
#[cfg(test)]
pub(crate) use problem::Finding;
pub use problem::Problems;
pub use renamed::{NameKind, RENAMED, Renamed, Warning};
pub use schema::schema;
pub use words::{Explanation, nearest};
