//! Reads a server's `init`, and finds the migrations of a project. The tools' own history tables are not written.
#![allow(clippy::disallowed_methods, reason = "these are the user's files")]

use std::{
    collections::{BTreeSet, VecDeque},
    fs,
    io::{self, Read as _},
    path::{Path, PathBuf},
};

use retrial_plan::{ServerKind, ServerPlan};

/// How the name of each migration ends in the result of [`scripts`].
pub(crate) const UP: &str = ".up.sql";

/// The files that the entry point of a container image runs.
const SUFFIXES: [&str; 3] = [".sql", ".sql.gz", ".sh"];

/// The tools that have both directions in one file, each with the comments that begin those.
const MARKERS: [(&str, &str, &str); 3] = [
    ("goose", "+goose up", "+goose down"),
    ("dbmate", "migrate:up", "migrate:down"),
    ("sql-migrate", "+migrate up", "+migrate down"),
];

/// The values of `{vendor}` in the locations of Flyway.
const VENDORS: [&str; 8] =
    ["postgresql", "mysql", "mariadb", "h2", "hsqldb", "oracle", "sqlite", "sqlserver"];

/// Directories of dependencies, build output and tests. Hidden ones are skipped too.
const SKIPPED: [&str; 15] = [
    "node_modules",
    "vendor",
    "venv",
    "site-packages",
    "__pycache__",
    "target",
    "build",
    "dist",
    "out",
    "bin",
    "obj",
    "BOOT-INF",
    "test",
    "tests",
    "testdata",
];

/// The limits on a search, on the entries of a directory, and on all scripts of a server.
const MAX_DIRECTORIES: usize = 5_000;
const MAX_ENTRIES: usize = 10_000;
const MAX_BYTES: u64 = 256 << 20;

/// How much of a file is searched for a marker.
const HEAD_BYTES: u64 = 16 << 10;

/// Returns the scripts of a server's `init` in order, each with a unique file name. `folder` is the scenario's.
pub(crate) fn scripts(
    folder: &Path,
    server: &ServerPlan,
) -> Result<Vec<(String, Vec<u8>)>, String> {
    let (mut all, mut names, mut left) = (Vec::new(), BTreeSet::new(), MAX_BYTES);
    for init in &server.init.0 {
        let failed = |error: io::Error| format!("its `init`, {init}, cannot be read: {error}");
        for (mut name, file) in files(&folder.join(init), server.kind).map_err(failed)? {
            let mut text = read(&file, left + 1).map_err(failed)?;
            let too_large = || format!("its `init` is larger than {} MiB", MAX_BYTES >> 20);
            left = left.checked_sub(text.len() as u64).ok_or_else(too_large)?;
            if let Some(up) = up_part(&text, server.kind).filter(|_| name.ends_with(".sql")) {
                (name, text) = (as_migration(&name), up);
            }
            while !names.insert(name.clone()) {
                name = format!("{}-{name}", all.len());
            }
            all.push((name, text));
        }
    }
    Ok(all)
}

/// Returns the directories of a project that have the layout of a migration tool, each with the name of that tool. The
/// paths are relative, and the shallowest come first.
pub fn find_migrations(folder: &Path) -> Vec<(String, &'static str)> {
    let mut found = Vec::new();
    walk(folder, |directory, entries| {
        let relative = directory.strip_prefix(folder).unwrap_or(directory);
        let name = name_of(relative);
        if name.starts_with('.') || SKIPPED.contains(&name) {
            return false;
        }
        let Some((tool, _)) = layout(directory, entries, None) else { return true };
        found.push((
            if name.is_empty() { ".".into() } else { relative.display().to_string() },
            tool,
        ));
        false
    });
    found
}

/// Returns the names and paths of the scripts that one entry of `init` stands for.
fn files(path: &Path, kind: Option<ServerKind>) -> io::Result<Vec<(String, PathBuf)>> {
    let mut files = vec![path.to_owned()];
    if path.is_dir() {
        files = entries(path)?;
        if let Some((_, migrations)) = layout(path, &files, kind) {
            let name = |file: &Path| {
                file.strip_prefix(path).unwrap_or(file).to_string_lossy().replace('/', "-")
            };
            return Ok(migrations.into_iter().map(|it| (as_migration(&name(&it)), it)).collect());
        }
        files.retain(|file| SUFFIXES.iter().any(|it| name_of(file).ends_with(it)));
    }
    if files.is_empty() {
        return Err(io::Error::other(
            "expected a directory of migrations, or of .sql, .sql.gz or .sh files",
        ));
    }
    Ok(files.into_iter().map(|it| (name_of(&it).to_owned(), it)).collect())
}

fn as_migration(name: &str) -> String {
    format!("{}{UP}", name.trim_end_matches(UP).trim_end_matches(".sql"))
}

/// Recognises a tool's directory, and returns its migrations in that tool's order.
fn layout(
    directory: &Path,
    entries: &[PathBuf],
    kind: Option<ServerKind>,
) -> Option<(&'static str, Vec<PathBuf>)> {
    if name_of(directory).contains("initdb") {
        return None;
    }
    let numbered = entries.iter().filter(|it| number(it).is_some());
    let prisma = entries.iter().map(|it| it.join("migration.sql"));
    let is_prisma = numbered.clone().any(|it| it.join("migration.sql").is_file());
    if is_prisma {
        return Some(("Prisma", prisma.filter(|it| it.is_file()).collect()));
    }
    let is_flyway = entries.iter().any(|it| version(it, 'V').or(version(it, 'B')).is_some());
    if is_flyway || directory.ends_with("db/migration") {
        let migrations = flyway(directory, kind);
        if !migrations.is_empty() {
            return Some(("Flyway", migrations));
        }
    }
    let mut files: Vec<_> = numbered.filter(|it| name_of(it).ends_with(".sql")).cloned().collect();
    files.sort_by_key(|it| number(it));
    if files.iter().any(|it| name_of(it).ends_with(UP)) {
        files.retain(|it| name_of(it).ends_with(UP));
        return Some(("golang-migrate", files));
    }
    let (tool, ..) = markers(&read(files.first()?, HEAD_BYTES).ok()?)?;
    Some((tool, files))
}

/// Returns the latest baseline, the versions after it, the repeatable migrations, and the callbacks around them.
fn flyway(top: &Path, kind: Option<ServerKind>) -> Vec<PathBuf> {
    let vendor = kind.map(|kind| match kind {
        ServerKind::Mysql if top.join("mysql").is_dir() => "mysql",
        ServerKind::Mysql => "mariadb",
        _ => "postgresql",
    });
    let mut files = Vec::new();
    walk(top, |directory, entries| {
        let name = name_of(directory);
        let is_foreign = VENDORS.contains(&name) && vendor.is_some_and(|it| it != name);
        let applies = directory == top || !(is_foreign || name.starts_with('.'));
        files.extend(entries.iter().filter(|it| applies && name_of(it).ends_with(".sql")).cloned());
        applies
    });
    files.sort_by_cached_key(|it| name_of(it).trim_end_matches(".sql").replace('_', " "));
    let versions = |prefix| files.iter().filter_map(move |it| Some((version(it, prefix)?, it)));
    let baseline = versions('B').max();
    let later = versions('V').filter(|it| baseline.as_ref().is_none_or(|base| it.0 > base.0));
    let versioned: BTreeSet<_> = later.chain(baseline.clone()).collect();
    let named = |prefix: &'static str| {
        files.iter().filter(move |it| name_of(it).split(['_', '.']).next() == Some(prefix))
    };
    let migrations = versioned.into_iter().map(|it| it.1).chain(named("R"));
    named("beforeMigrate").chain(migrations).chain(named("afterMigrate")).cloned().collect()
}

/// Returns the version in a name like `V1_2__orders.sql`.
fn version(file: &Path, prefix: char) -> Option<Vec<u128>> {
    let version = name_of(file).strip_prefix(prefix)?.strip_suffix(".sql")?.split("__").next()?;
    version.split(['.', '_']).map(|it| it.parse().ok()).collect()
}

/// Returns the number with which a name begins.
fn number(path: &Path) -> Option<u128> {
    name_of(path).split(|it: char| !it.is_ascii_digit()).next()?.parse().ok()
}

fn is_comment(line: &[u8], start: &str) -> bool {
    let comment =
        line.trim_ascii_start().strip_prefix(b"--").unwrap_or_default().trim_ascii_start();
    comment.get(..start.len()).is_some_and(|it| it.eq_ignore_ascii_case(start.as_bytes()))
}

fn markers(text: &[u8]) -> Option<(&'static str, &'static str, &'static str)> {
    let mut lines = text[..text.len().min(HEAD_BYTES as usize)].split(|it| *it == b'\n');
    lines.find_map(|line| MARKERS.into_iter().find(|(_, up, _)| is_comment(line, up)))
}

/// Blanks the lines that undo a migration, so that errors keep their line numbers; `None` if it has no markers.
fn up_part(text: &[u8], kind: Option<ServerKind>) -> Option<Vec<u8>> {
    let (_, up, down) = markers(text)?;
    let [begin, end] = ["statementbegin", "statementend"].map(|it| up.replace("up", it));
    let (mut part, mut is_up) = (Vec::new(), false);
    for line in text.split(|it| *it == b'\n') {
        is_up = (is_up || is_comment(line, up)) && !is_comment(line, down);
        // MySQL's client would split the body of a trigger at each semicolon.
        part.extend_from_slice(match kind {
            _ if !is_up => &[],
            Some(ServerKind::Mysql) if is_comment(line, &begin) => b"DELIMITER $$$",
            Some(ServerKind::Mysql) if is_comment(line, &end) => b"$$$\nDELIMITER ;",
            _ if is_comment(line, &end) => b";",
            _ => line,
        });
        part.push(b'\n');
    }
    Some(part)
}

/// Visits directories breadth first, without following links. `visit` returns whether to descend.
fn walk(top: &Path, mut visit: impl FnMut(&Path, &[PathBuf]) -> bool) {
    let (mut queue, mut left) = (VecDeque::from([top.to_owned()]), MAX_DIRECTORIES);
    while let Some(directory) = queue.pop_front() {
        let entries = entries(&directory).unwrap_or_default();
        if visit(&directory, &entries) {
            let below =
                entries.into_iter().filter(|it| it.symlink_metadata().is_ok_and(|it| it.is_dir()));
            queue.extend(below.take(left).inspect(|_| left -= 1));
        }
    }
}

/// Returns the entries of a directory in the order of their names.
fn entries(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(directory)?.take(MAX_ENTRIES + 1).map(|entry| Ok(entry?.path()));
    let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
    if paths.len() > MAX_ENTRIES {
        return Err(io::Error::other(format!("it has more than {MAX_ENTRIES} entries")));
    }
    paths.sort();
    Ok(paths)
}

fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|it| it.to_str()).unwrap_or_default()
}

fn read(file: &Path, limit: u64) -> io::Result<Vec<u8>> {
    // Opening a FIFO would block.
    if !file.metadata()?.is_file() {
        return Err(io::Error::other(format!("{} is not a regular file", name_of(file))));
    }
    let mut text = Vec::new();
    fs::File::open(file)?.take(limit).read_to_end(&mut text)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use retrial_plan::Paths;

    use super::*;

    #[test]
    fn each_layout_is_found_and_read_in_the_order_of_its_tool() {
        let project = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("go/2_a.up.sql", "a"),
            ("go/2_a.down.sql", "?"),
            ("go/10_b.up.sql", "b"),
            ("db/migration/V1__old.sql", "?"),
            ("db/migration/B1__base.sql", "c"),
            ("db/migration/postgresql/V1_2__d.sql", "d"),
            ("db/migration/h2/V1_2__d.sql", "?"),
            ("db/migration/V1.10__e.sql", "e"),
            ("db/migration/U1.10__e.sql", "?"),
            ("db/migration/R__f.sql", "f"),
            ("prisma/migrations/0_init/migration.sql", "g"),
            ("prisma/migrations/2024_h/migration.sql", "h"),
            ("goose/9_i.sql", "-- +goose Up\ni\n-- +goose Down\n?"),
            ("goose/10_j.sql", "-- +goose Up\nj"),
            ("dbmate/1_k.sql", "-- migrate:up transaction:false\r\nk\r\n-- migrate:down\r\n?"),
            ("plain/10.sh", "l"),
            ("plain/2.sql", "m"),
            ("plain/README.md", "?"),
            ("2.sql", "n"),
            ("target/classes/db/migration/V1__old.sql", "?"),
        ] {
            let file = project.path().join(file);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }
        let found = [
            ("dbmate", "dbmate"),
            ("go", "golang-migrate"),
            ("goose", "goose"),
            ("db/migration", "Flyway"),
            ("prisma/migrations", "Prisma"),
        ];
        assert_eq!(find_migrations(project.path()), found.map(|(at, tool)| (at.to_owned(), tool)));

        let init = ["go", "db/migration", "prisma/migrations", "goose", "dbmate", "plain", "2.sql"];
        let init = Paths(init.map(String::from).into());
        let server = ServerPlan { kind: Some(ServerKind::Postgres), init, ..ServerPlan::default() };
        let scripts = scripts(project.path(), &server).unwrap();
        let lines = scripts.iter().flat_map(|(_, text)| str::from_utf8(text).unwrap().lines());
        assert_eq!(lines.filter(|it| !it.starts_with("--")).collect::<String>(), "abcdefghijklmn");
        let plain = scripts.iter().map(|it| &*it.0).filter(|it| !it.ends_with(UP));
        assert_eq!(plain.collect::<Vec<_>>(), ["10.sh", "2.sql", "13-2.sql"]);
    }
}
