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
    /// The foreign keys whose actions the server's log omits.
    pub references: Vec<Reference>,
}

#[derive(PartialEq)]
pub(crate) struct Reference {
    /// The number of the table that it refers to.
    pub parent: u32,
    /// Each column, with the one that it refers to.
    pub columns: Vec<(String, String)>,
    pub on_delete: Option<Rule>,
    pub on_update: Option<Rule>,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Rule {
    Cascade,
    SetNull,
}

impl Reference {
    /// Returns the version before and after for each of these rows that the change of a parent row changes or deletes.
    pub fn follow<'r>(
        &self,
        old: &str,
        new: Option<&str>,
        rows: impl Iterator<Item = &'r Arc<str>>,
    ) -> Vec<(Arc<str>, Option<Arc<str>>)> {
        let Some(rule) = new.map_or(self.on_delete, |_| self.on_update) else { return Vec::new() };
        let key = |row| self.columns.iter().map(|it| cell(row, &it.1)).collect::<Vec<_>>();
        let (old, new) = (key(old), new.map(key));
        if new.as_ref() == Some(&old) || old.contains(&"null") {
            return Vec::new();
        }
        let new = if rule == Rule::SetNull { Some(vec!["null"; old.len()]) } else { new };
        let update = |row: &str, new: &[&str]| {
            let cells = cells(row).into_iter().map(|(name, value)| {
                let value =
                    self.columns.iter().position(|it| it.0 == name).map_or(value, |at| new[at]);
                format!("{}:{value}", serde_json::Value::from(name))
            });
            format!("{{{}}}", cells.collect::<Vec<_>>().join(",")).into()
        };
        let children = rows.filter(|row| {
            self.columns.iter().zip(&old).all(|(it, value)| cell(row, &it.0) == *value)
        });
        children.map(|row| (Arc::clone(row), new.as_ref().map(|new| update(row, new)))).collect()
    }
}

fn cell<'r>(row: &'r str, name: &str) -> &'r str {
    cells(row).into_iter().find(|it| it.0.eq_ignore_ascii_case(name)).map_or("null", |it| it.1)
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
