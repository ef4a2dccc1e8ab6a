//! The columns of a table, and the decoding of its rows, which the log has as JSON objects.

use std::sync::Arc;

use retrial_history::Content;
use serde::de::IgnoredAny;

use crate::content::Decoder;

/// A table as the catalog described it at one time.
#[derive(PartialEq, Default)]
pub(crate) struct Shape {
    pub destination: Arc<str>,
    /// Its name in SQL, if it is unlogged.
    pub unlogged: Option<String>,
    pub columns: Vec<Column>,
}

#[derive(PartialEq)]
pub(crate) struct Column {
    pub name: String,
    pub format: Format,
    pub is_key: bool,
    pub is_serial: bool,
}

/// What the JSON value of a column stands for.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Format {
    Plain,
    /// Bytes, as `\x` and hexadecimal digits.
    Bytes,
    BytesArray,
    LargeObject,
}

impl Shape {
    /// Returns the primary key of a row, if the table has one.
    pub fn key(&self, row: &str) -> Option<Arc<str>> {
        let cells = cells(row);
        let value = |column: &Column| Some(cells.iter().find(|it| it.0 == column.name)?.1);
        let parts = self.columns.iter().filter(|it| it.is_key).map(value);
        let parts: Vec<_> = parts.collect::<Option<_>>()?;
        (!parts.is_empty()).then(|| parts.join(",").into())
    }

    /// Returns a column of the row that refers to a large object. Those are stored in a catalog, which has no triggers.
    pub fn large_object(&self, row: &str) -> Option<&str> {
        let is_set = |name: &&str| cells(row).iter().any(|it| it.0 == *name && it.1 != "null");
        self.columns
            .iter()
            .filter(|it| it.format == Format::LargeObject)
            .map(|it| &*it.name)
            .find(is_set)
    }

    pub fn content(&self, row: &str, mut decoder: Decoder) -> Content {
        for (name, value) in cells(row) {
            let column = self.columns.iter().find(|it| it.name == name);
            decoder.incidental(
                column.is_some_and(|it| it.is_serial || it.format == Format::LargeObject),
            );
            match column.map(|it| it.format) {
                Some(Format::Bytes) => add_bytea(&mut decoder, &name, value),
                Some(Format::BytesArray) if value.contains('"') => {
                    for (index, element) in value.split(',').enumerate() {
                        let element = element.trim_matches(['[', ']']);
                        add_bytea(&mut decoder, &format!("{name}[{index}]"), element);
                    }
                }
                _ if value.starts_with(['"', '[', '{']) => _ = decoder.text(&name, value),
                _ => _ = decoder.scalar(&name, value),
            }
        }
        decoder.finish()
    }
}

fn add_bytea(decoder: &mut Decoder, name: &str, json: &str) {
    let bytes = json.trim_matches('"').strip_prefix(r"\\x").and_then(|hex| {
        let byte = |at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
        (0..hex.len()).step_by(2).map(byte).collect::<Option<Vec<_>>>()
    });
    match bytes {
        Some(bytes) => decoder.bytes(name, &bytes),
        None => decoder.text(name, json),
    };
}

/// Returns the name and the JSON text of each column. A `serde_json::Value` would round a `numeric`.
pub(crate) fn cells(mut row: &str) -> Vec<(String, &str)> {
    let mut next = || {
        // Each name and each value follows one character of punctuation.
        let rest = row.trim_start().get(1..)?;
        let mut values = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
        values.next()?.ok()?;
        let value;
        (value, row) = rest.split_at(values.byte_offset());
        Some(value.trim_start())
    };
    std::iter::from_fn(|| Some((serde_json::from_str(next()?).ok()?, next()?))).collect()
}
