//! Maps the parts of a plan back to their spans in the file.

use std::ops::RangeInclusive;

use retrial_plan::Span;

use crate::problem::{Findings, Place};
use crate::tree::{Entry, Table, Value};

static EMPTY: Table = Table { entries: Vec::new() };

/// A cursor on one table of the syntax tree.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'t> {
    pub table: &'t Table,
    /// The span at which problems with the table as a whole are reported.
    pub header: Place,
}

impl<'t> Cursor<'t> {
    /// Returns the table at this key, or an empty one.
    pub(super) fn inner(self, key: &str) -> Cursor<'t> {
        match self.table.get(key) {
            Some(Entry { key_place, node, .. }) => Cursor::of(&node.value, *key_place),
            None => Cursor { table: &EMPTY, header: self.header },
        }
    }

    pub(super) fn of(value: &'t Value, header: Place) -> Cursor<'t> {
        match value {
            Value::Table(table) => Cursor { table, header },
            _ => Cursor { table: &EMPTY, header },
        }
    }

    /// Returns the table under the only key, which is how an enum variant is represented.
    pub(super) fn only(self) -> Cursor<'t> {
        match self.table.entries.first() {
            Some(entry) => Cursor::of(&entry.node.value, self.header),
            None => self,
        }
    }

    pub(super) fn list(self, key: &str) -> impl Iterator<Item = Cursor<'t>> + use<'t> {
        self.table.list(key).iter().map(|node| Cursor::of(&node.value, node.place))
    }

    /// True if the key is in the file itself, rather than filled in by `shape`.
    pub(super) fn is_explicit(self, key: &str) -> bool {
        self.table.get(key).is_some_and(|entry| entry.key_place != self.header)
    }

    /// Returns the span of a value, or of the table's header if the key is missing.
    pub(super) fn value(self, key: &str) -> Place {
        self.table.get(key).map_or(self.header, |entry| entry.node.place)
    }

    pub(super) fn entry(self, key: &str) -> Place {
        self.table.get(key).map_or(self.header, Entry::place)
    }

    pub(super) fn item(self, key: &str, index: usize) -> Place {
        self.table.list(key).get(index).map_or_else(|| self.value(key), |node| node.place)
    }
}

/// Reports a number outside the supported range.
pub(super) fn within(
    key: &str,
    value: impl Into<i64>,
    allowed: RangeInclusive<i64>,
    at: Cursor<'_>,
    found: &mut Findings,
) {
    let value = value.into();
    if !allowed.contains(&value) {
        let min = allowed.start();
        let max = allowed.end();
        let message = format!("`{key}` cannot be {value}: expected a number from {min} to {max}");
        found.add(at.value(key), message);
    }
}

/// Reports a duration of zero.
pub(super) fn positive(key: &str, value: Span, at: Cursor<'_>, found: &mut Findings) {
    if value.0.is_zero() {
        found.add(at.value(key), format!("`{key}` cannot be 0s: expected a duration above zero"));
    }
}
