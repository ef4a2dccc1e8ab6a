//! Turns the changed pages of a database into changed rows.
#![allow(clippy::disallowed_methods, reason = "SQLite reads only real files")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use crate::sqlite_query::{QueryError, Reader, Table};

use super::btree::{Cell, Patch, Snapshot, varint};
use super::image::{Image, Pages, WRITE_VERSION, word};

/// The root page of `sqlite_schema`.
const SCHEMA: Option<u32> = Some(1);

/// The offset of the text encoding in the header of a database, and its values other than UTF-8.
const ENCODING: usize = 56;
const UTF_16_LE: u32 = 2;
const UTF_16_BE: u32 = 3;

const MALFORMED: &str = "database disk image is malformed";

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Value {
    Null,
    Number(String),
    /// A blob, or text in UTF-8.
    Bytes(Vec<u8>),
}

/// A row that has been inserted, updated or deleted.
pub(super) struct RowChange {
    pub table: Arc<Table>,
    /// Its primary key, or else its rowid.
    pub key: String,
    /// One for each of the table's columns.
    pub values: Vec<Value>,
    pub is_deleted: bool,
}

type Tables = BTreeMap<String, Arc<Table>>;

/// The rows of a database, as far as they have been observed.
pub(super) struct Rows {
    snapshot: Snapshot,
    tables: Tables,
    /// The pages in which the snapshot may differ from the database.
    dirty: BTreeSet<u32>,
    copy: PrivateCopy,
}

/// The committed pages in a file that no program can reach. It is brought up to date only when SQLite has to read it.
struct PrivateCopy {
    path: PathBuf,
    stale: BTreeSet<u32>,
    /// The size and the number of its pages.
    shape: (usize, u32),
}

impl Rows {
    /// Begins with an empty database. `copy` is an unused path on the host.
    pub fn new(copy: PathBuf) -> Self {
        let copy = PrivateCopy { path: copy, stale: BTreeSet::new(), shape: (0, 0) };
        Rows { snapshot: Snapshot::default(), tables: Tables::new(), dirty: BTreeSet::new(), copy }
    }

    /// Begins again with an empty database.
    pub fn clear(&mut self) {
        *self = Rows::new(std::mem::take(&mut self.copy.path));
    }

    pub fn tables(&self) -> impl Iterator<Item = &Table> {
        self.tables.values().map(|it| &**it)
    }

    /// Returns the changes since the last success, or none unless they are `wanted`.
    pub fn advance(&mut self, image: &mut Image, wanted: bool) -> Result<Vec<RowChange>, String> {
        let pages = self.pages(image)?;
        let (changes, tables, patch) = self.compare(&pages, wanted)?;
        self.snapshot.apply(patch, &pages);
        self.tables = tables;
        self.dirty.clear();
        Ok(changes)
    }

    /// Returns what [`Self::advance`] would.
    pub fn peek(&mut self, image: &mut Image) -> Result<Vec<RowChange>, String> {
        let pages = self.pages(image)?;
        Ok(self.compare(&pages, true)?.0)
    }

    /// Opens the committed state for queries.
    pub fn reader(&mut self, image: &mut Image) -> Result<Reader, QueryError> {
        let pages = self.pages(image).map_err(QueryError::Unreadable)?;
        Reader::open(self.copy.update(&pages)?)
    }

    fn pages<'i>(&mut self, image: &'i mut Image) -> Result<Pages<'i>, String> {
        let dirty = image.take_dirty();
        self.copy.stale.extend(&dirty);
        self.dirty.extend(dirty);
        image.pages()
    }

    fn compare(
        &mut self,
        pages: &Pages<'_>,
        wanted: bool,
    ) -> Result<(Vec<RowChange>, Tables, Patch), String> {
        let mut comparison = self.snapshot.compare(pages, &self.dirty, wanted);
        let schema = comparison.table(SCHEMA, SCHEMA).ok_or(MALFORMED)?;
        let tables = if wanted && schema.iter().all(Vec::is_empty) {
            self.tables.clone()
        } else {
            let tables = self.copy.update(pages).and_then(crate::sqlite_query::tables);
            let tables = tables.map_err(|error| error.to_string())?.into_iter();
            tables.map(|table| (table.name.clone(), Arc::new(table))).collect()
        };
        let mut changes = Vec::new();
        for name in self.tables.keys().chain(tables.keys()).collect::<BTreeSet<_>>() {
            let (old, new) = (self.tables.get(name), tables.get(name));
            let cells = comparison.table(old.map(|it| it.root), new.map(|it| it.root));
            let [removed, added] = cells.ok_or(MALFORMED)?;
            let decode = |cells: &[Cell], table: Option<&Arc<Table>>, header: Option<&[u8]>| {
                let rows = cells.iter().map(|cell| row(cell, table?, word(header?, ENCODING)?));
                rows.collect::<Option<Vec<_>>>().ok_or(MALFORMED)
            };
            let removed = decode(&removed, old, self.snapshot.get(1))?;
            let mut removed: BTreeMap<_, _> =
                removed.into_iter().map(|it| (it.key.clone(), it)).collect();
            let mut added = decode(&added, new, pages.get(1))?;
            // `REPLACE` and `VACUUM` give a row another rowid.
            added.retain(|row| removed.remove(&row.key).is_none_or(|old| old.values != row.values));
            changes.extend(removed.into_values().map(|row| RowChange { is_deleted: true, ..row }));
            changes.extend(added);
        }
        Ok((changes, tables, comparison.patch))
    }
}

impl PrivateCopy {
    fn update(&mut self, pages: &Pages<'_>) -> Result<&Path, QueryError> {
        let written = self.write(pages);
        written.map_err(|error| QueryError::Unreadable(format!("it cannot be copied: {error}")))?;
        self.stale.clear();
        self.shape = (pages.size, pages.count);
        Ok(&self.path)
    }

    fn write(&self, pages: &Pages<'_>) -> io::Result<()> {
        let file = File::options().create(true).truncate(false).write(true).open(&self.path)?;
        let (size, zeroes) = (pages.size as u64, vec![0; pages.size]);
        file.set_len(u64::from(pages.count) * size)?;
        let common = if self.shape.0 == pages.size { self.shape.1.min(pages.count) } else { 0 };
        for number in self.stale.range(1..common + 1).copied().chain(common + 1..=pages.count) {
            file.write_all_at(pages.get(number).unwrap_or(&zeroes), u64::from(number - 1) * size)?;
            if number == 1 {
                // The copy has no write-ahead log.
                file.write_all_at(&[1, 1], WRITE_VERSION as u64)?;
            }
        }
        Ok(())
    }
}

/// Decodes a record; `None` if it is malformed.
fn row(cell: &Cell, table: &Arc<Table>, encoding: u32) -> Option<RowChange> {
    let header_bytes = usize::try_from(varint(&mut &cell.record[..])?).ok()?;
    let (mut types, mut body) = cell.record.split_at_checked(header_bytes)?;
    varint(&mut types)?;
    let mut values = Vec::with_capacity(table.columns.len());
    for column in &table.columns {
        let stored = match types {
            [] => column.default.clone().map_or(Value::Null, |it| Value::Bytes(it.into())),
            _ => value(usize::try_from(varint(&mut types)?).ok()?, &mut body, encoding)?,
        };
        values.push(if column.is_rowid { Value::Number(cell.rowid?.to_string()) } else { stored });
    }
    let parts = table.columns.iter().zip(&values).filter(|(column, _)| column.is_key);
    let parts = parts.map(|(_, value)| match value {
        // SQLite allows any number of rows whose key has a null.
        Value::Null => None,
        Value::Number(number) => Some(number.clone()),
        Value::Bytes(bytes) => Some(format!("'{}'", bytes.escape_ascii())),
    });
    let key = match parts.collect::<Option<Vec<_>>>() {
        Some(parts) if !parts.is_empty() => parts.join(","),
        _ => format!("rowid {}", cell.rowid?),
    };
    Some(RowChange { table: Arc::clone(table), key, values, is_deleted: false })
}

/// Takes a value of a serial type from the body of a record.
fn value(serial_type: usize, body: &mut &[u8], encoding: u32) -> Option<Value> {
    let length = match [0, 1, 2, 3, 4, 6, 8, 8, 0, 0].get(serial_type) {
        Some(length) => *length,
        None => serial_type.checked_sub(12)? / 2,
    };
    let bytes = body.split_off(..length)?;
    Some(match serial_type {
        0 => Value::Null,
        1..=6 => {
            let sign = i64::from(bytes[0] as i8 >> 7);
            Value::Number(bytes.iter().fold(sign, |all, it| all << 8 | i64::from(*it)).to_string())
        }
        7 => Value::Number(f64::from_be_bytes(bytes.try_into().ok()?).to_string()),
        8 | 9 => Value::Number((serial_type - 8).to_string()),
        _ if serial_type % 2 == 1 && matches!(encoding, UTF_16_LE | UTF_16_BE) => {
            let unit = if encoding == UTF_16_LE { u16::from_le_bytes } else { u16::from_be_bytes };
            let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
            Value::Bytes(String::from_utf16_lossy(&units).into())
        }
        _ => Value::Bytes(bytes.into()),
    })
}
