//! Reads transactions from the files of the binary log (<https://mariadb.com/kb/en/2-binlog-event-header/>).
//!
//! `mariadb-binlog` would cost a process for each commit.
#![allow(clippy::disallowed_methods, reason = "a data directory consists of real files")]

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
    sync::Arc,
};

use retrial_types::SortedMap;

use super::packet::{Fields, text};
use super::table::{Name, TableMap, has_bit};
use crate::relational::{database::MAX_RESULT_BYTES, sql::Dialect};

/// The types of events.
const QUERY: u8 = 2;
const FORMAT: u8 = 15;
const XID: u8 = 16;
const TABLE_MAP: u8 = 19;
const INSERT: u8 = 23;
const UPDATE: u8 = 24;
const DELETE: u8 = 25;
const GTID: u8 = 162;

/// Those that change no data: stops, rotations, variables, annotations, checkpoints and lists of GTIDs.
const IGNORED: [u8; 9] = [3, 4, 5, 13, 14, FORMAT, 160, 161, 163];

/// The flag of a transaction that is one statement, without a commit.
const STANDALONE: u8 = 1;

/// The flag of rows that were written without `foreign_key_checks`.
const NO_FOREIGN_KEYS: u64 = 2;

const HEADER_BYTES: usize = 19;
const FIRST_OFFSET: u64 = 4;

/// A place between two transactions.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) struct Position {
    pub file: u32,
    pub offset: u64,
}

impl Position {
    fn path(self, data: &Path) -> PathBuf {
        data.join(format!("binlog.{:06}", self.file))
    }

    /// Returns how many bytes of its file follow it; `None` if the log does not have it.
    pub fn bytes_left(self, data: &Path) -> Option<u64> {
        self.path(data).metadata().ok()?.len().checked_sub(self.offset)
    }

    fn read(self, data: &Path, limit: u64) -> io::Result<Vec<u8>> {
        let (mut file, mut bytes) = (File::open(self.path(data))?, Vec::new());
        file.seek(SeekFrom::Start(self.offset))?;
        file.take(limit).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

pub(super) struct Transaction {
    pub server_id: u64,
    pub changes: Vec<Change>,
}

pub(super) enum Change {
    Row {
        table: Arc<TableMap>,
        old: Option<Arc<str>>,
        new: Option<Arc<str>>,
        cascades: bool,
    },
    /// A table was truncated, dropped or replaced.
    Emptied(Name),
    DroppedDatabase(String),
    /// Any other DDL statement, with the tables whose rows it may have moved.
    Ddl(Vec<Name>),
}

/// Returns the transactions between two positions, or why they cannot be known.
pub(super) fn read(data: &Path, from: Position, to: Position) -> Result<Vec<Transaction>, String> {
    if from > to || from.bytes_left(data).is_none() {
        return Err("its binary log was reset".into());
    }
    let (mut reader, mut left) = (Reader::default(), MAX_RESULT_BYTES as u64);
    for file in from.file..=to.file {
        let offset = if file == from.file { from.offset } else { FIRST_OFFSET };
        let limit = if file == to.file { to.offset.saturating_sub(offset).min(left) } else { left };
        let bytes = Position { file, offset }.read(data, limit);
        let bytes = bytes.map_err(|_| "a file of its binary log is missing")?;
        left -= bytes.len() as u64;
        if left == 0 {
            return Err(format!("they are larger than {} MiB", MAX_RESULT_BYTES >> 20));
        }
        let mut rest = &bytes[..];
        while let Some((kind, server_id, body)) = take_event(&mut rest) {
            let is_commit = reader.on_event(kind, body).ok_or(
                "its binary log has a statement instead of whole rows, an XA transaction or a compressed column",
            )?;
            if is_commit {
                reader
                    .committed
                    .push(Transaction { server_id, changes: std::mem::take(&mut reader.changes) });
            }
        }
        // An earlier file may end with a torn transaction, which recovery has rolled back.
        if file == to.file && !rest.is_empty() {
            return Err("its binary log is damaged".into());
        }
    }
    Ok(reader.committed)
}

/// Takes the type, the server id and the body of an intact event.
fn take_event<'b>(bytes: &mut &'b [u8]) -> Option<(u8, u64, Fields<'b>)> {
    let mut header = Fields(bytes);
    let (kind, server_id, length) = (header.take(5)?[4], header.int(4)?, header.int(4)? as usize);
    let (event, rest) = bytes.split_at_checked(length)?;
    let (event, checksum) = event.split_last_chunk()?;
    let mut crc = flate2::Crc::new();
    crc.update(event);
    // The first event of an open file has a flag that its checksum does not cover.
    let body = event
        .get(HEADER_BYTES..)
        .filter(|_| kind == FORMAT || crc.sum().to_le_bytes() == *checksum)?;
    *bytes = rest;
    Some((kind, server_id, Fields(body)))
}

#[derive(Default)]
struct Reader {
    committed: Vec<Transaction>,
    /// The remaining fields are about the current transaction.
    changes: Vec<Change>,
    tables: SortedMap<u64, Arc<TableMap>>,
    /// The number of changes before each savepoint.
    savepoints: Vec<(String, usize)>,
    is_standalone: bool,
}

impl Reader {
    /// Returns whether an event commits, or `None` if it is not understood.
    fn on_event(&mut self, kind: u8, mut body: Fields<'_>) -> Option<bool> {
        match kind {
            GTID => {
                self.is_standalone = body.0.get(12)? & STANDALONE != 0;
                (self.changes, self.tables, self.savepoints) = Default::default();
            }
            TABLE_MAP => {
                let (id, _flags) = (body.int(6)?, body.int(2)?);
                self.tables.insert(id, Arc::new(TableMap::parse(body)?));
            }
            INSERT | UPDATE | DELETE => self.on_rows(kind, body)?,
            QUERY => {
                let (_header, _variables) = (body.take(11)?, body.prefixed(2)?);
                return self.on_statement(&text(body.terminated()?), &text(body.0));
            }
            XID => return Some(true),
            _ if IGNORED.contains(&kind) => {}
            _ => return None,
        }
        Some(false)
    }

    fn on_rows(&mut self, kind: u8, mut body: Fields<'_>) -> Option<()> {
        let table = self.tables.get(&body.int(6)?)?;
        let (cascades, columns) = (body.int(2)? & NO_FOREIGN_KEYS == 0, body.count()?);
        for _ in 0..=u8::from(kind == UPDATE) {
            body.take(columns.div_ceil(8))
                .filter(|present| (0..columns).all(|it| has_bit(present, it)))?;
        }
        while !body.0.is_empty() {
            let old = if kind == INSERT { None } else { Some(table.row(&mut body)?) };
            let new = if kind == DELETE { None } else { Some(table.row(&mut body)?) };
            self.changes.push(Change::Row { table: Arc::clone(table), old, new, cascades });
        }
        Some(())
    }

    fn on_statement(&mut self, database: &str, statement: &str) -> Option<bool> {
        let lowercase = statement.to_ascii_lowercase();
        let (words, tokens) = (Dialect::Mysql.tokens(&lowercase), Dialect::Mysql.tokens(statement));
        let names = |from: usize| tokens.iter().skip(from).map(|it| Name::parse(it, database));
        let moves_rows = |pair: &[&str]| match pair {
            ["rename", what] => !["column", "index", "key"].contains(what),
            _ => matches!(pair, ["drop" | "truncate" | "exchange" | "convert", "partition"]),
        };
        let changes = &mut self.changes;
        match words[..] {
            ["commit"] => return Some(true),
            ["rollback"] => changes.clear(),
            ["savepoint", name] => self.savepoints.push((name.into(), changes.len())),
            ["rollback", "to", name] => {
                changes.truncate(self.savepoints.iter().rfind(|it| it.0 == name)?.1)
            }
            // Those rows are lost, which the comparison after a restart shows.
            _ if statement.ends_with("for memory table after a restart */") => {}
            ["truncate", "table", ..] => changes.extend(names(2).take(1).map(Change::Emptied)),
            ["truncate", ..] => changes.extend(names(1).take(1).map(Change::Emptied)),
            ["create", "or", "replace", "table", ..] => {
                changes.extend(names(4).take(1).map(Change::Emptied))
            }
            ["drop", "table", "if", "exists", ..] => changes.extend(names(4).map(Change::Emptied)),
            ["drop", "table", ..] => changes.extend(names(2).map(Change::Emptied)),
            ["drop", "database" | "schema", ..] => {
                changes.push(Change::DroppedDatabase(names(2).next_back()?.table))
            }
            ["create", "or", "replace", "database" | "schema", ..] => {
                changes.push(Change::DroppedDatabase(names(4).next()?.table))
            }
            _ if !self.is_standalone && !matches!(words[..], ["create" | "drop", ..]) => {
                return None;
            }
            _ if words.windows(2).any(moves_rows) => changes.push(Change::Ddl(names(2).collect())),
            _ => changes.push(Change::Ddl(Vec::new())),
        }
        Some(self.is_standalone)
    }
}
