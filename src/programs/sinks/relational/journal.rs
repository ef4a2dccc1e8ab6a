//! Turns the entries of a database's log into changes of keyed rows, and takes back those that a recovery has lost.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{Change, NodeName};

use super::shape::{Shape, cells};

/// The number of a table, or of a partition.
pub(crate) type Relation = u32;

/// All rows of some tables that lose their latest transactions together.
pub(crate) type Contents = BTreeMap<Relation, Vec<Arc<str>>>;

/// A committed change.
#[derive(Clone)]
pub(crate) struct Entry {
    /// Its place in the server's log. A recovery keeps all entries with one id, or none.
    pub id: Arc<str>,
    pub client: NodeName,
    pub kind: Kind,
    pub relation: Relation,
    /// The row before the change, or the name of a dropped table, as JSON.
    pub old: Option<Arc<str>>,
    pub new: Option<Arc<str>>,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Kind {
    Row,
    /// A row, with what follows from it by [`Shape::references`].
    CascadingRow,
    Truncate,
    Drop,
    /// The definition of any table may have changed.
    Ddl,
}

/// A version of a row.
#[derive(Clone)]
pub(crate) struct Row {
    pub shape: Arc<Shape>,
    pub json: Arc<str>,
    /// Its primary key, or else a number that it keeps over updates.
    key: Arc<str>,
    /// What a later entry finds it by: its primary key, or else all columns.
    identity: Arc<str>,
}

impl Row {
    fn place(&self) -> (Arc<str>, Arc<str>) {
        (Arc::clone(&self.shape.destination), Arc::clone(&self.key))
    }

    fn change(&self, change: fn(Arc<str>) -> Change) -> (Change, Row) {
        (change(Arc::clone(&self.key)), self.clone())
    }
}

/// A reported change of one key.
struct Write {
    entry: Arc<str>,
    relation: Relation,
    before: Option<Row>,
    after: Option<Row>,
}

impl Write {
    fn row(&self) -> Option<&Row> {
        self.after.as_ref().or(self.before.as_ref())
    }
}

/// The existing rows of a table that were written in the trial.
#[derive(Default)]
struct Written {
    shape: Arc<Shape>,
    /// True if some rows may have an earlier shape.
    is_altered: bool,
    /// By identity.
    rows: BTreeMap<Arc<str>, Vec<Row>>,
}

impl Written {
    fn insert(&mut self, row: Option<&Row>) {
        if let Some(row) = row {
            self.rows.entry(Arc::clone(&row.identity)).or_default().push(row.clone());
        }
    }

    fn remove(&mut self, row: Option<&Row>) {
        if let Some(row) = row
            && let Some(copies) = self.rows.get_mut(&row.identity)
        {
            copies.retain(|it| it.key != row.key);
            if copies.is_empty() {
                self.rows.remove(&row.identity);
            }
        }
    }

    /// Returns the version in which a row was reported. Equal rows are interchangeable.
    fn find(&self, row: &Row) -> Option<&Row> {
        let found = self.rows.get(&row.identity).and_then(|copies| copies.last());
        if found.is_some() || !self.is_altered {
            return found;
        }
        let now: BTreeMap<_, _> = cells(&row.json).into_iter().collect();
        self.rows.values().flatten().filter(|it| it.shape != self.shape).find(|earlier| {
            cells(&earlier.json)
                .iter()
                .all(|(name, value)| now.get(name).is_none_or(|it| it == value))
        })
    }
}

/// What has been reported of one database.
#[derive(Default)]
pub(crate) struct Journal {
    tables: BTreeMap<Relation, Written>,
    /// The ids of the applied entries.
    entries: BTreeSet<Arc<str>>,
    writes: Vec<Write>,
    last_number: u64,
}

impl Journal {
    pub fn set_shape(&mut self, relation: Relation, shape: Shape) {
        let table = self.tables.entry(relation).or_default();
        if *table.shape != shape {
            table.is_altered |= !table.rows.is_empty();
            table.shape = Arc::new(shape);
        }
    }

    pub fn has_applied(&self, entry: &Entry) -> bool {
        self.entries.contains(&entry.id)
    }

    /// Returns the tables that have been written to.
    pub fn destinations(&self) -> BTreeSet<Arc<str>> {
        self.tables.values().map(|it| Arc::clone(&it.shape.destination)).collect()
    }

    /// Returns the changes of a committed entry.
    pub fn apply(&mut self, entry: &Entry) -> Vec<(Change, Row)> {
        self.entries.insert(Arc::clone(&entry.id));
        let (mut changes, mut parents) = (self.write(entry), vec![entry.clone()]);
        while let Some(parent @ Entry { kind: Kind::CascadingRow, old: Some(old), .. }) =
            &parents.pop()
        {
            let shapes: Vec<_> = self
                .tables
                .iter()
                .map(|(relation, it)| (*relation, Arc::clone(&it.shape)))
                .collect();
            for (relation, shape) in shapes {
                for reference in shape.references.iter().filter(|it| it.parent == parent.relation) {
                    let rows = self.tables[&relation].rows.values().flatten().map(|it| &it.json);
                    for (old, new) in reference.follow(old, parent.new.as_deref(), rows) {
                        let child = Entry { relation, old: Some(old), new, ..entry.clone() };
                        changes.extend(self.write(&child));
                        parents.push(child);
                    }
                }
            }
        }
        changes
    }

    fn write(&mut self, entry: &Entry) -> Vec<(Change, Row)> {
        // A table has no shape if it was dropped before anyone could know of its rows.
        let Some(table) = self.tables.get_mut(&entry.relation) else { return Vec::new() };
        let mut row = |json: &Arc<str>| {
            let (key, identity) = if let Some(key) = table.shape.key(json) {
                (Arc::clone(&key), key)
            } else {
                self.last_number += 1;
                (format!("#{}", self.last_number).into(), Arc::clone(json))
            };
            Row { shape: Arc::clone(&table.shape), json: Arc::clone(json), key, identity }
        };
        let versions = if matches!(entry.kind, Kind::Row | Kind::CascadingRow) {
            let old =
                entry.old.as_ref().map(&mut row).map(|it| table.find(&it).cloned().unwrap_or(it));
            split_update(old, entry.new.as_ref().map(&mut row))
        } else {
            table.rows.values().flatten().map(|it| (Some(it.clone()), None)).collect()
        };
        let mut changes = Vec::new();
        for (before, after) in versions {
            table.remove(before.as_ref());
            table.insert(after.as_ref());
            let change = if after.is_some() { Change::Set } else { Change::Delete };
            let write =
                Write { entry: Arc::clone(&entry.id), relation: entry.relation, before, after };
            changes.extend(write.row().map(|it| it.change(change)));
            self.writes.push(write);
        }
        changes
    }

    /// Takes back the writes that are missing from the whole log, newest first. An entry has committed together with its
    /// change, so a recovery keeps both or neither.
    pub fn recover(&mut self, log: &[Entry]) -> Vec<(Change, Row)> {
        let kept: BTreeSet<_> = log.iter().map(|it| &it.id).collect();
        self.entries.retain(|id| kept.contains(id));
        let lost: Vec<_> = self.writes.extract_if(.., |it| !kept.contains(&it.entry)).collect();
        self.take_back(&lost)
    }

    /// Takes back the fewest of the latest transactions that explain what a recovery has left, if any do.
    pub fn reconcile(&mut self, contents: &Contents) -> Option<Vec<(Change, Row)>> {
        // By how much each row and each key is more frequent in the journal than in its table. Keys count as well, so that
        // a row that has changed unseen does not pass for a lost one.
        let mut surplus = BTreeMap::new();
        let marks = |relation: Relation, row: &Row| {
            [&row.json, &row.identity].map(|it| (relation, Arc::clone(it)))
        };
        let writes =
            || self.writes.iter().enumerate().filter(|(_, it)| contents.contains_key(&it.relation));
        let touched: BTreeSet<_> = writes()
            .flat_map(|(_, it)| {
                it.before.iter().chain(&it.after).flat_map(|row| marks(it.relation, row))
            })
            .collect();
        for (relation, rows) in contents {
            let Some(table) = self.tables.get(relation) else { continue };
            let names = |row| cells(row).into_iter().map(|it| it.0);
            for row in table.rows.values().flatten() {
                if rows.first().is_some_and(|it| names(it).ne(names(&row.json))) {
                    return None;
                }
                count(&mut surplus, marks(*relation, row), 1);
            }
            for json in rows {
                let identity = table.shape.key(json).unwrap_or_else(|| Arc::clone(json));
                let found = [(*relation, Arc::clone(json)), (*relation, identity)];
                count(&mut surplus, found.into_iter().filter(|it| touched.contains(it)), -1);
            }
        }
        let mut first = self.writes.len();
        for (index, write) in writes().rev() {
            if surplus.is_empty() && self.writes.get(first).is_none_or(|it| it.entry != write.entry)
            {
                break;
            }
            count(&mut surplus, write.after.iter().flat_map(|it| marks(write.relation, it)), -1);
            count(&mut surplus, write.before.iter().flat_map(|it| marks(write.relation, it)), 1);
            first = index;
        }
        surplus.is_empty().then(|| {
            let lost: Vec<_> =
                self.writes.extract_if(first.., |it| contents.contains_key(&it.relation)).collect();
            self.take_back(&lost)
        })
    }

    fn take_back(&mut self, lost: &[Write]) -> Vec<(Change, Row)> {
        let (mut changes, mut restored) = (Vec::new(), BTreeMap::new());
        for write in lost.iter().rev() {
            let table = self.tables.entry(write.relation).or_default();
            table.remove(write.after.as_ref());
            table.insert(write.before.as_ref());
            changes.extend(write.row().map(|it| it.change(Change::Lost)));
            restored.extend(write.row().map(|it| (it.place(), &write.before)));
        }
        changes.extend(restored.into_values().flatten().map(|it| it.change(Change::Set)));
        changes
    }

    /// Takes back the writes to the rows of an unlogged table that a recovery has emptied.
    pub fn lose_table(&mut self, relation: Relation) -> Vec<(Change, Row)> {
        let rows = self.tables.get_mut(&relation).map(|it| std::mem::take(&mut it.rows));
        let places: BTreeSet<_> =
            rows.unwrap_or_default().values().flatten().map(Row::place).collect();
        let writes: Vec<_> = self.writes.extract_if(.., |it| it.relation == relation).collect();
        let lost =
            writes.iter().rev().filter_map(Write::row).filter(|it| places.contains(&it.place()));
        lost.map(|it| it.change(Change::Lost)).collect()
    }
}

/// Returns the versions before and after a change, for each key that it affects.
fn split_update(old: Option<Row>, mut new: Option<Row>) -> Vec<(Option<Row>, Option<Row>)> {
    if let (Some(before), Some(after)) = (&old, &mut new) {
        if after.key != after.identity {
            after.key = Arc::clone(&before.key);
        }
        if before.place() != after.place() {
            return vec![(old, None), (None, new)];
        }
    }
    vec![(old, new)]
}

/// Adds to the count of each key, and keeps only the counts that are not zero.
fn count<K: Ord>(counts: &mut BTreeMap<K, i64>, keys: impl IntoIterator<Item = K>, step: i64) {
    for key in keys {
        let sum = counts.remove(&key).unwrap_or_default() + step;
        counts.extend((sum != 0).then_some((key, sum)));
    }
}
