//! The data types of a picture: tables, rows, and changes of rows.

use std::sync::Arc;

use retrial_history::{EventId, RecordId};
use retrial_types::SortedSet;

use super::cells::Cell;

/// A partition, or the records of a producer.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Table {
    /// `orders-0`, `shop`
    pub name: String,
    /// The offsets or record numbers shown; `None` marks a gap.
    pub columns: Vec<Option<i64>>,
    pub rows: Vec<RowHead>,
}

impl Table {
    /// Returns a row with a cell and its record for each column that is not a gap.
    pub(super) fn row<'r>(&self, cell: impl Fn(i64) -> (Cell, Option<&'r RecordId>)) -> Row {
        let cells = self.columns.iter().map(|column| match column.map(&cell) {
            Some((cell @ (Cell::Empty | Cell::Other | Cell::Key), _)) => (Some(cell), None),
            Some((cell, record)) => (Some(cell), record.cloned()),
            None => (None, None),
        });
        let (cells, records) = cells.unzip();
        Row { is_up: true, cells, records, ..Row::default() }
    }
}

/// The part of a row that never changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RowHead {
    /// A broker, a group, or a producer.
    pub name: String,
    /// `log`, `key`, `acknowledged`, `processed`, `effects`, `send()`
    pub what: &'static str,
    /// The key of the record in each column, if the row shows keys.
    pub texts: Vec<String>,
}

impl RowHead {
    pub(super) fn new(name: &str, what: &'static str) -> Self {
        RowHead { name: name.to_owned(), what, texts: Vec::new() }
    }
}

/// A row at a moment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Row {
    /// `leader`, `billing/1, committed offset 5`
    pub note: String,
    /// False if its machine is down or paused.
    pub is_up: bool,
    /// One for each column; none in a gap.
    pub cells: Vec<Option<Cell>>,
    /// The record in each cell. An offset may hold several in turn, and replicas may differ.
    pub records: Vec<Option<RecordId>>,
    /// A group's committed offset.
    pub committed: Option<i64>,
}

/// The new state of a row, from this event on.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Change {
    pub event: EventId,
    /// The index of the table.
    pub table: usize,
    /// The index of the row; `None` for the note beside the table's name.
    pub row: Option<usize>,
    pub now: Row,
}

/// All tables of a trial, at each of its moments.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub struct Picture {
    pub tables: Vec<Table>,
    /// In the order of their events.
    pub changes: Vec<Change>,
    /// The number of partitions without a table.
    pub omitted: usize,
    /// The producers of the records in the tables, in the order of their first appearance.
    pub producers: Vec<Arc<str>>,
    /// The key moments, in order.
    pub scenes: Vec<Scene>,
    /// The index of the scene at which the HTML page opens.
    pub opens: usize,
}

impl Picture {
    /// Returns what precedes the numbers of a producer's records in a cell: `#`, or a letter if there are several producers.
    pub fn prefix(&self, producer: &str) -> char {
        let initial = |name: &str| name.chars().next().unwrap_or('#').to_ascii_uppercase();
        let initials: SortedSet<char> = self.producers.iter().map(|name| initial(name)).collect();
        let index = self.producers.iter().position(|name| **name == *producer).unwrap_or_default();
        match self.producers.len() {
            0 | 1 => '#',
            all if all == initials.len() => initial(producer),
            _ => char::from(b'A' + (index % 26) as u8),
        }
    }

    /// Returns the short name of a record in a cell: `#12`.
    pub fn label(&self, record: &RecordId) -> String {
        format!("{}{}", self.prefix(&record.producer), record.number)
    }

    /// Returns the rows of a table after an event: first its note, then those of its heads.
    pub fn after(&self, event: EventId, table: usize) -> Vec<Row> {
        let mut rows = vec![Row::default(); self.tables[table].rows.len() + 1];
        let before = self.changes.iter().take_while(|change| change.event <= event);
        for change in before.filter(|change| change.table == table) {
            rows[change.row.map_or(0, |row| row + 1)] = change.now.clone();
        }
        rows
    }
}

/// A key moment and its caption.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scene {
    pub event: EventId,
    /// A step's narration or a piece of evidence. Empty at the start, and at the end of a trial that finished.
    pub caption: String,
    /// True for the text of a step's `say`.
    pub is_narration: bool,
}
