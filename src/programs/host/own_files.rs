//! Recognises scenarios, and the files that earlier runs have written, in a scenario's directory.
//!
//! Programs do not find them in a listing. Python lists the directory of its script at every start, so their names
//! would move its heap, and with that the order of its sets.
#![allow(clippy::disallowed_methods, reason = "these are the user's files")]

use std::{ffi::OsString, fs, io::Read as _, path::Path};

/// The limit on the entries that are examined.
const MAX_ENTRIES: usize = 1_000;

/// How many bytes are read of a TOML file, which may begin with long comments, and of any other.
const TOML_HEAD: u64 = 16 << 10;
const HEAD: u64 = 256;

/// What the head of a trace, of a JUnit report and of a page contains.
const SIGNATURES: [&str; 3] = [
    r#"{"retrial-trace":"#,
    r#"<testsuites name="retrial""#,
    r#"name="generator" content="Retrial""#,
];

/// Returns the names of Retrial's own files in a directory.
pub(super) fn own_files(directory: &Path) -> Vec<OsString> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten().take(MAX_ENTRIES);
    entries.filter(|entry| is_own(&entry.path())).map(|entry| entry.file_name()).collect()
}

fn is_own(file: &Path) -> bool {
    let is_toml = file.extension().is_some_and(|kind| kind == "toml");
    let mut head = Vec::new();
    // Opening a FIFO would block.
    if let Some(opened) = file.is_file().then(|| fs::File::open(file).ok()).flatten() {
        let _ = opened.take(if is_toml { TOML_HEAD } else { HEAD }).read_to_end(&mut head);
    }
    let head = String::from_utf8_lossy(&head);
    if is_toml {
        let top = head.lines().take_while(|line| !line.starts_with('['));
        return top
            .filter_map(|line| line.split_once('='))
            .any(|(key, _)| key.trim() == "scenario");
    }
    SIGNATURES.iter().any(|signature| head.contains(signature))
}
