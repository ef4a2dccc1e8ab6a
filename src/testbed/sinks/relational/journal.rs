//! Turns the entries of a database's log into changes of keyed rows, and takes back those that a recovery has lost.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use retrial_history::{Change, NodeName};

use super::shape::{Shape, cells};

/// The number of a table, or of a partition.
pub(crate) type Relation = u32;

/// A committed change.
pub(crate) struct Entry {
    /// Its transaction, and its position in the server's log.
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
        let versions = if entry.kind == Kind::Row {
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
