//! The columns of a table, as the binary log describes them before each statement's rows
//! (<https://mariadb.com/kb/en/table_map_event/>).

use std::{iter::from_fn, sync::Arc};

use retrial_types::SortedMap;
use serde_json::Value;

use super::packet::{Fields, text};
use super::session::quoted;
use super::value::{Encoding, Type};

/// The kinds of optional metadata.
const SIGNEDNESS: u64 = 1;
const DEFAULT_COLLATION: u64 = 2;
const COLLATIONS: u64 = 3;
const NAMES: u64 = 4;
const SETS: u64 = 5;
const ENUMS: u64 = 6;
const KEY: u64 = 8;
const KEY_WITH_PREFIXES: u64 = 9;

const BINARY_COLLATION: usize = 63;

/// The hidden column behind a unique index on a long value.
const HASH_COLUMN: &str = "DB_ROW_HASH_";

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    pub database: String,
    pub table: String,
}

impl Name {
    /// Reads a name in a statement that runs in this database.
    pub fn parse(token: &str, database: &str) -> Name {
        let mut is_quoted = false;
        let parts = token.split_once(|it| {
            is_quoted ^= matches!(it, '`' | '"');
            it == '.' && !is_quoted
        });
        let (database, table) = parts.unwrap_or((database, token));
        let [database, table] = [database, table].map(|it| it.trim_matches(['`', '"']).to_owned());
        Name { database, table }
    }

    pub fn sql(&self) -> String {
        format!("{}.{}", quoted(&self.database), quoted(&self.table))
    }
}

pub(super) struct TableMap {
    pub name: Name,
    pub columns: Vec<(String, Encoding)>,
    /// The indexes of the columns of its primary key.
    pub key: Vec<usize>,
}

impl TableMap {
    /// Reads an event, after its table id and flags.
    pub fn parse(mut event: Fields<'_>) -> Option<TableMap> {
        let mut name = || event.take(1).and(event.terminated()).map(text);
        let name = Name { database: name()?, table: name()? };
        let (types, mut metadata) = (event.string()?, Fields(event.string()?));
        let _nullable = event.take(types.len().div_ceil(8))?;
        let optional: SortedMap<_, _> =
            from_fn(|| Some((event.int(1)?, Fields(event.string()?)))).collect();
        let part = |kind| optional.get(&kind).copied().unwrap_or_default();
        let numbers = |kind| {
            let mut fields = part(kind);
            from_fn(move || fields.count())
        };
        let [signs, mut names, mut sets, mut enums] = [SIGNEDNESS, NAMES, SETS, ENUMS].map(part);
        let mut signs =
            signs.0.iter().flat_map(|byte| (0..8).map(move |bit| byte << bit & 0x80 != 0));
        // Either each string has its collation, or a default is followed by pairs of an index and an exception.
        let default: Vec<_> = numbers(DEFAULT_COLLATION).collect();
        let mut collations = numbers(COLLATIONS).chain((0..).map_while(|index| {
            let (usual, pairs) = default.split_first()?;
            let exception = pairs.as_chunks().0.iter().find(|[column, _]| *column == index);
            Some(*exception.map_or(usual, |[_, collation]| collation))
        }));
        let mut columns = Vec::new();
        for code in types {
            let kind = Type::parse(*code, &mut metadata)?;
            let mut encoding =
                Encoding { kind, is_unsigned: false, is_binary: false, labels: Vec::new() };
            match kind {
                Type::Integer(_)
                | Type::Year
                | Type::Float
                | Type::Double
                | Type::Decimal { .. } => encoding.is_unsigned = signs.next()?,
                Type::Fixed(_) | Type::Variable(_) => {
                    encoding.is_binary = collations.next()? == BINARY_COLLATION
                }
                Type::Enum(_) => encoding.labels = labels(&mut enums)?,
                Type::Set(_) => encoding.labels = labels(&mut sets)?,
                _ => {}
            }
            columns.push((text(names.string()?), encoding));
        }
        Some(TableMap {
            name,
            columns,
            key: numbers(KEY).chain(numbers(KEY_WITH_PREFIXES).step_by(2)).collect(),
        })
    }

    /// Reads a row with all columns, as a JSON object.
    pub fn row(&self, event: &mut Fields<'_>) -> Option<Arc<str>> {
        let nulls = event.take(self.columns.len().div_ceil(8).max(1))?;
        let mut cells = Vec::new();
        for (index, (name, encoding)) in self.columns.iter().enumerate() {
            let value = if has_bit(nulls, index) { "null".into() } else { encoding.read(event)? };
            if !name.starts_with(HASH_COLUMN) {
                cells.push(format!("{}:{value}", Value::from(&**name)));
            }
        }
        Some(format!("{{{}}}", cells.join(",")).into())
    }
}

fn labels(fields: &mut Fields<'_>) -> Option<Vec<String>> {
    (0..fields.count()?).map(|_| fields.string().map(text)).collect()
}

pub(super) fn has_bit(bitmap: &[u8], index: usize) -> bool {
    bitmap.get(index / 8).is_some_and(|it| it >> (index % 8) & 1 == 1)
}
