//! Maps the parts of a plan back to their spans in the file.

use crate::problem::Place;
use crate::tree::{Entry, Table, Value};

static EMPTY: Table = Table { entries: Vec::new() };

/// A cursor on one table of the syntax tree.
#[derive(Clone, Copy)]
pub(super) struct Spot<'t> {
    pub table: &'t Table,
    /// The span at which problems with the table as a whole are reported.
    pub header: Place,
}

impl<'t> Spot<'t> {
    /// Returns the table at this key, or an empty one.
    pub(super) fn inner(self, key: &str) -> Spot<'t> {
        match self.table.get(key) {
            Some(Entry { key_place, node, .. }) => Spot::of(&node.value, *key_place),
            None => Spot { table: &EMPTY, header: self.header },
        }
    }

    pub(super) fn of(value: &'t Value, header: Place) -> Spot<'t> {
        match value {
            Value::Table(table) => Spot { table, header },
            _ => Spot { table: &EMPTY, header },
        }
    }

    /// Returns the table under the only key, which is how an enum variant is represented.
    pub(super) fn only(self) -> Spot<'t> {
        match self.table.entries.first() {
            Some(entry) => Spot::of(&entry.node.value, self.header),
            None => self,
        }
    }

    pub(super) fn list(self, key: &str) -> impl Iterator<Item = Spot<'t>> + use<'t> {
        self.table.list(key).iter().map(|node| Spot::of(&node.value, node.place))
    }

    /// True if the key is in the file itself, rather than filled in by `shape`.
    pub(super) fn says(self, key: &str) -> bool {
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
