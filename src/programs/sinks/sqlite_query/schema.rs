//! How the tables of a database store their rows.

use std::path::Path;

use rusqlite::{Error, Row};

use crate::sqlite_query::query::{QueryError, Reader};

/// The tables that have pages of their own, except for SQLite's.
const TABLES: &str = "select s.name, s.rootpage, l.wr, l.type = 'shadow' \
    from pragma_table_list l join sqlite_schema s on s.name = l.name \
    where s.type = 'table' and s.rootpage > 0 and s.name not glob 'sqlite_*' order by 1";

/// The columns of a table that are stored, and whether each refers to a rowid. A primary key is the rowid exactly if it
/// has no index. A table `WITHOUT ROWID` stores its key first.
const COLUMNS: &str = "select c.name, c.pk > 0, c.dflt_value, \
      c.pk > 0 and not exists (select 1 from pragma_index_list(?1) where origin = 'pk'), \
      exists (select 1 from pragma_foreign_key_list(?1) f, pragma_table_info(f.[table]) p \
        where f.[from] = c.name and p.pk > 0 and coalesce(f.[to], p.name) = p.name collate nocase \
        and not exists (select 1 from pragma_index_list(f.[table]) where origin = 'pk')) \
    from pragma_table_xinfo(?1) c where c.hidden <> 2 order by iif(?2 and c.pk > 0, c.pk, 100000), c.cid";

/// A table of the program.
#[derive(Debug)]
pub struct Table {
    /// Without quotes.
    pub name: String,
    /// The number of the first page of its b-tree.
    pub root: u32,
    /// True if it is a part of a virtual table, such as a full-text index.
    pub is_shadow: bool,
    /// In the order in which they are stored.
    pub columns: Vec<Column>,
}

/// A stored column.
#[derive(Debug)]
pub struct Column {
    /// Without quotes.
    pub name: String,
    /// True if it is a part of the primary key.
    pub is_key: bool,
    /// True for an `INTEGER PRIMARY KEY`, whose value is the rowid.
    pub is_rowid: bool,
    /// True if it is a foreign key to such a column.
    pub refers_to_rowid: bool,
    /// Its value in the rows that are older than it.
    pub default: Option<String>,
}

/// Returns the tables of a copy of a database, by name.
///
/// # Errors
/// Fails if its schema cannot be read.
pub fn tables(path: &Path) -> Result<Vec<Table>, QueryError> {
    let connection = Reader::connect(path)?;
    // A default is the program's SQL. Only a constant one can apply to older rows.
    let empty = Reader::empty()?;
    let evaluate =
        |default: String| empty.query(&format!("select {default}")).ok()?.1.pop()?.pop()?;
    let column = |row: &Row<'_>| {
        Ok(Column {
            name: row.get(0)?,
            is_key: row.get(1)?,
            default: row.get::<_, Option<String>>(2)?.and_then(evaluate),
            is_rowid: row.get(3)?,
            refers_to_rowid: row.get(4)?,
        })
    };
    let (mut tables, mut columns) = (connection.prepare(TABLES)?, connection.prepare(COLUMNS)?);
    let tables = tables.query_map([], |row| {
        let (name, lacks_rowid): (String, bool) = (row.get(0)?, row.get(2)?);
        let columns = columns.query_map((&name, lacks_rowid), column)?.collect::<Result<_, _>>()?;
        Ok(Table { name, root: row.get(1)?, is_shadow: row.get(3)?, columns })
    })?;
    Ok(tables.collect::<Result<_, Error>>()?)
}
