//! Names with dots. TOML reads `[topics.shop.orders]` as a table `orders` within the topic `shop`, so such a name needs quotes.

use crate::tree::{Entry, Value};

/// Joins the parts of a name, given the first part and the entry of the second. Returns `None` if they cannot be one name.
///
/// `keys` is set if the name must lead to a table, and has that table's keys. Otherwise it leads to a plain value.
pub(crate) fn name(first: &str, second: &Entry, keys: Option<&[&str]>) -> Option<String> {
    let is_part = |entry: &&Entry| {
        let is_table = matches!(entry.node.value, Value::Table(_));
        keys.is_none_or(|keys| is_table && !keys.contains(&entry.key.as_str()))
    };
    let parts = std::iter::successors(Some(second).filter(is_part), |entry| {
        let Value::Table(table) = &entry.node.value else { return None };
        table.entries.first().filter(is_part)
    });
    let rest: String = parts.flat_map(|entry| [".", &entry.key]).collect();
    (!rest.is_empty()).then(|| format!("{first}{rest}"))
}

/// Writes keys as one dotted key of TOML, with quotes around each that needs them.
pub(crate) fn path<'k>(keys: impl IntoIterator<Item = &'k str>) -> String {
    Vec::from_iter(keys.into_iter().map(toml_key)).join(".")
}

/// Returns the help for a name, given its use with quotes.
pub(crate) fn help(name: &str, written: &str) -> String {
    format!("if `{name}` is one name, it needs quotes: {written}")
}

/// Returns a name as a key of a TOML file: in quotes, unless it is a bare key.
pub fn toml_key(name: &str) -> String {
    let is_bare =
        name.chars().all(|character| character.is_ascii_alphanumeric() || "-_".contains(character));
    match is_bare && !name.is_empty() {
        true => name.to_owned(),
        false => toml::Value::String(name.to_owned()).to_string(),
    }
}
