//! The data types of a picture: tables, rows, and changes of rows.

use retrial_history::EventId;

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
    /// Returns a cell for each column that is not a gap.
    pub(super) fn cells(&self, cell: impl Fn(i64) -> Cell) -> Vec<Option<Cell>> {
        self.columns.iter().map(|column| column.map(&cell)).collect()
    }
}

/// The part of a row that never changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RowHead {
    /// A broker, a group, or a producer.
    pub name: String,
    /// `log`, `record`, `key`, `acknowledged`, `processed`, `effects`, `send()`
    pub what: &'static str,
    /// The number or key of the record in each column, if the row shows these.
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
    /// `leader`, `committed 5, read by billing/1`
    pub note: String,
    /// False if its machine is down or paused.
    pub is_up: bool,
    /// One for each column; none in a gap.
    pub cells: Vec<Option<Cell>>,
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
    /// The key moments, in order.
    pub scenes: Vec<Scene>,
    /// The index of the scene at which the HTML page opens.
    pub opens: usize,
}

impl Picture {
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
    /// True for a narration, which may also describe later events.
    pub is_narration: bool,
}
