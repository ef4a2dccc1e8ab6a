#![allow(clippy::disallowed_methods, reason = "SQLite writes real files")]

use std::{collections::BTreeMap, fs, path::PathBuf};

use crate::sqlite_query::{QueryError, check};
use proptest::{collection::vec, prelude::*, sample::select};
use retrial_kernel::FileWrites;
use rusqlite::{Connection, types::ValueRef};

use super::image::{Image, JOURNAL_MAGIC, Part};
use super::rows::{Rows, Value};
use crate::mirror::tests::Directory;

/// Inserts the row 2, and so much more that the cache spills it.
const SPILL: &str = "begin; insert into invoices values (2); \
    with recursive n(i) as (values (1) union all select i + 1 from n where i < 200) \
    insert into filler select zeroblob(2000) from n";

/// The name of a table, and a row of it by the names of its columns.
type Row = (String, BTreeMap<String, Value>);

/// A database with the row 1, its writer and its observer.
struct Writer {
    connection: Connection,
    directory: Directory,
    image: Image,
    rows: Rows,
    /// The sum of all changes, by table and key.
    observed: BTreeMap<(String, String), Row>,
}

impl Writer {
    fn new(settings: &str) -> Self {
        let directory = Directory::default();
        let mut writer = Writer {
            connection: Connection::open(directory.root.path().join("db")).unwrap(),
            rows: Rows::new(directory.root.path().join("copy")),
            directory,
            image: Image::default(),
            observed: BTreeMap::new(),
        };
        writer.run(&format!("pragma synchronous = off; {settings}"));
        writer.run("pragma cache_size = 2; create table invoices (id); create table filler (data)");
        writer.run("insert into invoices values (1)");
        writer
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.root.path().join(name)
    }

    fn run(&mut self, statements: &str) {
        self.connection.execute_batch(statements).unwrap();
        self.read();
    }

    /// Reads the files in small ranges, so that only the pages that have changed are dirty.
    fn read(&mut self) {
        for part in Part::ALL {
            let length = fs::metadata(part.path(&self.path("db"))).map_or(0, |it| it.len());
            let ranges = (0..length).step_by(512).map(|it| it..it + 512).collect();
            let writes = FileWrites { ranges, ..FileWrites::default() };
            self.image.update(&self.directory, "db".as_ref(), part, &writes);
        }
    }

    fn query(&mut self, query: &str) -> Result<String, QueryError> {
        let (_, rows) = self.rows.reader(&mut self.image)?.query(query)?;
        Ok(rows.into_iter().flatten().flatten().collect::<Vec<_>>().join(" "))
    }

    fn ids(&mut self) -> String {
        self.query("select id from invoices").unwrap()
    }

    fn observe(&mut self) -> Vec<Row> {
        let changes =
            self.image.is_dirty().then(|| self.rows.advance(&mut self.image, true).unwrap());
        for change in changes.into_iter().flatten() {
            let names = change.table.columns.iter().map(|it| it.name.clone());
            let row = (change.table.name.clone(), names.zip(change.values).collect());
            let key = (change.table.name.clone(), change.key);
            match change.is_deleted {
                true => assert_eq!(self.observed.remove(&key), Some(row)),
                false => assert_ne!(self.observed.insert(key, row.clone()), Some(row)),
            }
        }
        let mut all: Vec<_> = self.observed.values().cloned().collect();
        all.sort();
        all
    }

    fn select_all(&self) -> Vec<Row> {
        let mut all = Vec::new();
        for table in TABLES.iter().map(|it| it.0).chain(["invoices"]) {
            let mut statement = self.connection.prepare(&format!("select * from {table}")).unwrap();
            let names: Vec<String> = statement.column_names().map(str::to_owned).collect();
            let rows = statement.query_map([], |row| {
                let values = (0..names.len()).map(|it| match row.get_ref(it).unwrap() {
                    ValueRef::Null => Value::Null,
                    ValueRef::Integer(number) => Value::Number(number.to_string()),
                    ValueRef::Real(number) => Value::Number(number.to_string()),
                    ValueRef::Text(bytes) | ValueRef::Blob(bytes) => Value::Bytes(bytes.into()),
                });
                Ok((table.to_owned(), names.iter().cloned().zip(values).collect()))
            });
            all.extend(rows.unwrap().map(Result::unwrap));
        }
        all.sort();
        all
    }
}

const TABLES: [(&str, &str); 4] = [
    ("plain", "(k, v)"),
    ("serial", "(k integer primary key autoincrement, v)"),
    ("keyed", "(v, k real primary key)"),
    ("clustered", "(v, c default 'é', k, primary key (k, c)) without rowid"),
];

fn statement() -> impl Strategy<Value = String> {
    let values = [
        "null",
        "k * -1234567890123",
        "k / 4.0",
        "printf('%.90c', 'x')",
        "zeroblob(k * 9)",
        "printf('%.700c', 'x') || 1",
        "printf('%.700c', 'x') || 2",
    ];
    (0..14, select(&TABLES[..]), -5..150, 0..120, select(values.to_vec())).prop_map(|(kind, (table, columns), from, count, value)| {
        let to = from + count;
        match kind {
            0..=4 => format!(
                "with recursive n(k) as (values ({from}) union all select k + 1 from n where k < {to}) \
                 replace into {table} (k, v) select k, {value} from n"
            ),
            5 => format!("update {table} set v = {value} where k between {from} and {to}"),
            6 => format!("update {table} set v = {value} where k = {from}"),
            7 | 8 => format!("delete from {table} where k between {from} and {to}"),
            9 => format!("drop table {table}; create table {table} {columns}"),
            10 => "begin".into(),
            11 => "commit".into(),
            12 => "rollback".into(),
            _ => format!("pragma page_size = {}; vacuum", 512 << (count % 2)),
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn the_changes_add_up_to_the_committed_rows(
        journal in select(vec!["delete", "truncate", "persist", "wal", "wal"]),
        locking in select(vec!["normal", "exclusive"]),
        encoding in select(vec!["utf8", "utf16le", "utf16be"]),
        vacuums in 0..2,
        statements in vec((statement(), prop::bool::weighted(0.7)), 1..40),
    ) {
        let mut writer = Writer::new(&format!(
            "pragma page_size = 512; pragma encoding = {encoding}; pragma auto_vacuum = {vacuums}; \
             pragma locking_mode = {locking}; pragma journal_mode = {journal}; pragma wal_autocheckpoint = 100"
        ));
        TABLES.iter().for_each(|(table, columns)| writer.run(&format!("create table {table} {columns}")));
        let mut committed = writer.select_all();
        for (statement, is_observed) in statements {
            // Some are valid only inside or outside of a transaction.
            let _ = writer.connection.execute_batch(&statement);
            if writer.connection.is_autocommit() {
                committed = writer.select_all();
            }
            if is_observed {
                writer.read();
                prop_assert!(writer.observe() == committed, "after {statement}");
            }
        }
    }

    #[test]
    fn damage_causes_no_panic(damage in vec((0..12_usize, 0..512_usize, any::<u8>()), 1..40)) {
        let mut writer = Writer::new("pragma page_size = 512");
        writer.run(&"insert into filler values (zeroblob(700));".repeat(8));
        writer.observe();
        let intact = fs::read(writer.path("db")).unwrap();
        for (page, offset, byte) in damage {
            let mut bytes = intact.clone();
            // Most of the structure is at the beginning of a page.
            (bytes[page * 512 + offset], bytes[page * 512 + offset % 24]) = (byte, byte % 14);
            fs::write(writer.path("db"), bytes).unwrap();
            writer.read();
            let _ = writer.rows.advance(&mut writer.image, true);
        }
    }
}

#[test]
fn rowids_and_references_to_them_are_recognised() {
    let mut writer = Writer::new("pragma foreign_keys = off");
    writer.run(
        "create table orders (id integer primary key, code unique); create table skus (id int primary key); \
         create table items (id integer primary key, twice as (2 * id), a references orders, \
           b references orders (code), c references skus, d references ORDERS (ID)); \
         insert into items (a) values (5); alter table items add state default 'open'",
    );
    let (_, item) = writer.observe().remove(1);
    assert_eq!(
        [&item["a"], &item["state"]],
        [&Value::Number("5".into()), &Value::Bytes("open".into())]
    );
    let columns = writer.rows.tables().flat_map(|it| &it.columns);
    let incidental = columns.filter(|it| it.is_rowid || it.refers_to_rowid);
    assert_eq!(incidental.map(|it| &*it.name).collect::<Vec<_>>(), ["id", "a", "d", "id"]);
}

#[test]
fn only_committed_rows_are_queried() {
    for journal in ["delete", "truncate", "persist", "wal"] {
        for (locking, syncs) in [("normal", "off"), ("exclusive", "off"), ("normal", "full")] {
            let settings = format!(
                "pragma locking_mode = {locking}; pragma synchronous = {syncs}; pragma journal_mode = {journal}"
            );
            let mut writer = Writer::new(&settings);
            writer.run(SPILL);
            assert!(writer.image.is_recoverable(), "{settings}");
            assert_eq!(writer.ids(), "1", "{settings}");
            writer.run("commit");
            assert_eq!(writer.ids(), "1 2", "{settings}");
            writer.run("pragma wal_checkpoint(restart); update invoices set id = 3 where id = 2");
            // With syncs, each spill begins another segment of the journal.
            writer.run("begin; update filler set data = 1; delete from invoices; update filler set data = zeroblob(500)");
            assert_eq!(writer.ids(), "1 3", "{settings}");
            assert_eq!(writer.query("select sum(length(data)) from filler").unwrap(), "400000");
        }
    }
}

#[test]
fn without_a_journal_the_header_shows_a_spill() {
    let mut writer = Writer::new("pragma journal_mode = memory");
    let before = writer.image.change_counter();
    writer.run(SPILL);
    assert!(!writer.image.is_recoverable() && !writer.image.has_declared_length());
    assert_eq!(writer.image.change_counter(), before);
    writer.run("commit");
    assert!(writer.image.has_declared_length());
    assert_ne!(writer.image.change_counter(), before);
}

#[test]
fn the_removal_of_a_super_journal_commits() {
    let mut writer = Writer::new("");
    writer.run(SPILL);
    let journal = fs::read(writer.path("db-journal")).unwrap();
    writer.run("commit");
    let name = "db-mj123456789";
    let (lock_page, length) = (0x4_0001_u32.to_be_bytes(), (name.len() as u32).to_be_bytes());
    let journal = [&journal[..], &lock_page, name.as_bytes(), &length, &[0; 4], &JOURNAL_MAGIC];
    fs::write(writer.path("db-journal"), journal.concat()).unwrap();
    fs::write(writer.path(name), "").unwrap();
    writer.read();
    assert_eq!(writer.ids(), "1");
    fs::remove_file(writer.path(name)).unwrap();
    writer.read();
    assert_eq!(writer.ids(), "1 2");
}

#[test]
fn errors_say_whether_the_program_may_yet_mend_them() {
    let mut writer = Writer::new("");
    assert!(matches!(writer.query("select \"number\" from invoices"), Err(QueryError::Missing(_))));
    fs::write(writer.path("db"), [7; 5000]).unwrap();
    writer.read();
    assert!(matches!(writer.query("select 1"), Err(QueryError::Unreadable(_))));
    fs::remove_file(writer.path("db")).unwrap();
    writer.read();
    assert!(matches!(writer.query("select id from invoices"), Err(QueryError::Missing(_))));
    assert_eq!(check("select id from invoices;"), Ok(()));
    assert_eq!(
        check("select order from invoices"),
        Err(QueryError::Invalid("near \"order\": syntax error".into()))
    );
}

#[test]
fn a_query_can_only_read_and_has_limits() {
    let mut writer = Writer::new("");
    writer.run("create view lots as select random()");
    let other = writer.path("other");
    let endless = "with recursive n(i) as (values (1) union all select i + 1 from n)";
    for (text, message) in [
        (&*format!("attach '{}' as other", other.display()), "one `select`"),
        (&format!("vacuum into '{}'", other.display()), "one `select`"),
        ("delete from invoices returning id", "one `select`"),
        ("pragma hard_heap_limit = 1", "one `select`"),
        ("select 1; select 2", "one `select`"),
        ("select * from lots", "one `select`"),
        ("select datetime('now')", "one `select`"),
        ("select load_extension('x')", ""),
        ("select json_extract('{', '$')", "malformed JSON"),
        (&format!("{endless} select count(*) from n"), "steps"),
        (&format!("{endless} select zeroblob(1000000) from n"), "16 MiB"),
    ] {
        let result = writer.query(text);
        let is_refused = matches!(&result, Err(QueryError::Invalid(it)) if it.contains(message));
        assert!(is_refused, "{text}: {result:?}");
    }
    assert!(!other.exists());
    let values = "select 1.0, x'6162', value from json_each('[7]')";
    assert_eq!(writer.query(values).unwrap(), "1.0 ab 7");
}
