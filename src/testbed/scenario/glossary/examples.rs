//! Example lines for keys and settings, taken from a scenario file that uses every key.

use toml::{Table, Value};

use super::NAME;

/// A test loads this file, so every example is valid.
pub(crate) const FILE: &str = include_str!("examples.scenario.toml");

/// The parsed file, without any expansion of shorthand.
pub(crate) struct Examples(Value);

impl Examples {
    pub(crate) fn read() -> Self {
        let file: Table = FILE.parse().expect("the embedded example file is valid TOML");
        Examples(Value::Table(file))
    }

    /// Formats the example for a key, such as `app.process = "20ms"` for the path `groups.NAME.app.process`.
    pub(crate) fn line(&self, path: &[String], name: &str) -> Option<String> {
        find(&self.0, path).map(|value| format!("{name} = {value}"))
    }
}

/// Returns the first value at a path, in which [`NAME`] is a wildcard.
fn find<'v>(value: &'v Value, path: &[String]) -> Option<&'v Value> {
    let Some((first, rest)) = path.split_first() else { return Some(value) };
    match value {
        Value::Array(list) => list.iter().find_map(|item| find(item, path)),
        Value::Table(table) if first == NAME => table.values().find_map(|item| find(item, rest)),
        Value::Table(table) => find(table.get(first)?, rest),
        _ => None,
    }
}
