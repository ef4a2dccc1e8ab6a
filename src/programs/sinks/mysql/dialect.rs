//! Translates the names that drivers and generated schemas use, and that only MySQL 8 has.

use std::sync::LazyLock;

use regex::bytes::{Captures, Regex};

/// The other alternatives skip literals, so that no data changes.
static NAMES: LazyLock<Regex> = LazyLock::new(|| {
    let names = r#"(?isx-u) (collate[\s=]+['"`]?) utf8mb4_0900_(\w+) (['"`]?)
        | ((?:@@ | @@session\. | @@global\. | \bset\s+ | \bset\s+session\s+)) transaction_(isolation|read_only)\b
        | (information_schema\.keywords \s+ where \s+) reserved \s* = \s* 1
        | '(?:[^'\\]|\\.)*' | "(?:[^"\\]|\\.)*" "#;
    Regex::new(names).expect("it is valid")
});

pub(super) fn translate(query: &[u8]) -> Vec<u8> {
    let translated = NAMES.replace_all(query, |found: &Captures<'_>| {
        let template: &[u8] = match found.get(2) {
            Some(rest) if rest.as_bytes().ends_with(b"ci") => b"${1}utf8mb4_general_ci$3",
            Some(_) => b"${1}utf8mb4_bin$3",
            None if found.get(4).is_some() => b"${4}tx_$5",
            None if found.get(6).is_some() => b"${6}true",
            None => b"$0",
        };
        let mut text = Vec::new();
        found.expand(template, &mut text);
        text
    });
    translated.into_owned()
}
