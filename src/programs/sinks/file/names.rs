//! What the name of a file says about it, by the conventions of Unix and of common runtimes.

use std::path::Path;

/// The directories and extensions of what runtimes and libraries write for themselves.
const RUNTIME_DIRECTORIES: [&str; 5] =
    ["__pycache__", "hsperfdata_", "node-compile-cache", "v8-compile-cache", "bootsnap"];
const RUNTIME_EXTENSIONS: [&str; 9] =
    ["dbtmp", "pid", "lock", "lck", "pyc", "class", "jar", "jsa", "so"];
/// The bookkeeping of RocksDB and LevelDB, without numbers. It has facts about the host, and ids from `rdrand`.
const STORE_FILES: [&str; 7] =
    ["LOG", "LOG.old", "LOCK", "IDENTITY", "CURRENT", "MANIFEST-", "OPTIONS-"];

const TEMPORARY_DIRECTORIES: [&str; 4] = ["/tmp", "/var/tmp", "/dev/shm", "/run"];
const TEMPORARY_EXTENSIONS: [&str; 7] =
    ["tmp", "temp", "new", "part", "partial", "inprogress", "swp"];
const LINE_EXTENSIONS: [&str; 5] = ["jsonl", "ndjson", "csv", "tsv", "log"];

fn name(path: &Path) -> &str {
    path.file_name().and_then(|it| it.to_str()).unwrap_or_default()
}

fn directories(path: &Path) -> impl Iterator<Item = &str> {
    path.ancestors().skip(1).map(name)
}

/// True if the last extension is one of these. Numbers and `gz` do not count, as in `app.log.1.gz` and `app.log-2026`.
fn has_extension(path: &Path, wanted: &[&str]) -> bool {
    let extensions = name(path).split_once('.').unwrap_or_default().1.rsplit('.');
    let mut words = extensions.filter_map(|it| {
        let word = it.split(|it: char| !it.is_ascii_alphabetic()).next()?;
        (wanted.contains(&word) || word == it && word != "gz").then_some(word)
    });
    words.next().is_some_and(|it| wanted.contains(&it))
}

/// True if Kafka Streams or Quix Streams keeps a store at this path, and restores it from the topic with this name.
pub(super) fn is_cache_of(path: &Path, topic: &str) -> bool {
    let is_number = |text: &str| text.parse::<u32>().is_ok();
    let is_task = |name: &str| {
        name.split_once('_').is_some_and(|(left, right)| is_number(left) && is_number(right))
    };
    match directories(path).collect::<Vec<_>>()[..] {
        [store, "rocksdb", task, group, ..] | [_, store, task, group, ..] if is_task(task) => {
            topic == format!("{group}-{store}-changelog")
        }
        [task, group, ..] if is_task(task) => {
            name(path).starts_with(".checkpoint") && topic.starts_with(group)
        }
        [partition, input, store, group, ..] if is_number(partition) => {
            topic == format!("changelog__{group}--{input}--{store}")
        }
        _ => false,
    }
}

/// True for a file that cannot be a program's work.
pub(super) fn is_of_runtime(path: &Path) -> bool {
    let is_runtime = |name: &str| RUNTIME_DIRECTORIES.iter().any(|it| name.starts_with(it));
    let is_own = |path: &Path| has_extension(path, &RUNTIME_EXTENSIONS);
    path.starts_with(retrial_processes::OWN_FILES)
        || directories(path).any(is_runtime)
        || is_own(path)
        || STORE_FILES
            .contains(&name(path).trim_end_matches(|it: char| it.is_ascii_digit() || it == '.'))
        || is_temporary(path) && is_own(&path.with_extension(""))
}

pub(super) fn is_in_temporary_directory(path: &Path) -> bool {
    TEMPORARY_DIRECTORIES.iter().any(|it| path.starts_with(it))
}

/// True for a file that is meant to be renamed or removed.
pub(super) fn is_temporary(path: &Path) -> bool {
    let name = name(path);
    // The names of Python's `tempfile`, and of mktemp(1).
    let stem = name.split('.').next().unwrap_or_default();
    let is_random =
        stem.starts_with("tmp") && stem.len() == 11 || stem == "tmp" && name.len() == 14;
    is_random
        || name.starts_with(".tmp")
        || has_extension(path, &TEMPORARY_EXTENSIONS)
        || is_backup(path)
}

fn is_backup(path: &Path) -> bool {
    name(path).ends_with('~') || has_extension(path, &["bak"])
}

/// True if the file is a list of lines even while it has only one.
pub(super) fn has_lines(path: &Path) -> bool {
    has_extension(path, &LINE_EXTENSIONS)
}

/// True for a rename such as that of `out.csv` to `out.csv.1` or `out-2026.csv`, or of `out.csv.1` to `out.csv.2`.
pub(super) fn is_rotation(from: &Path, to: &Path) -> bool {
    let (from, to) = (name(from), name(to));
    let common = from.bytes().zip(to.bytes()).take_while(|(one, other)| one == other).count();
    common > 0 && (to.as_bytes()[common..].iter().any(u8::is_ascii_digit) || to.ends_with(".old"))
}
