//! Tests that `explain` knows the words of the lessons.

#![allow(clippy::disallowed_methods, reason = "the files are the project's own")]

use std::path::Path;

use toml::{Table, Value};

use crate::explain::{explanations, meanings};

/// Tables whose keys are names that the author chooses.
const OF_NAMES: [&str; 8] =
    ["topics", "producers", "groups", "readers", "services", "env", "seek", "step-say"];

/// Returns the settings, calls and exceptions that a text mentions.
fn terms(text: &str) -> Vec<String> {
    let is_call = |word: &str| word.ends_with("()") || word.ends_with("Exception");
    let is_lower = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_lowercase());
    let is_setting = |word: &str| {
        let name = word.split('=').next().unwrap_or_default();
        name.contains('.') && name.split(['.', '_']).all(is_lower)
    };
    let is_file = |word: &str| {
        [".toml", ".md", ".properties", ".json", ".example", ".py", ".jar"]
            .iter()
            .any(|end| word.ends_with(end))
    };
    let words = text.split(|c: char| c.is_whitespace() || "`\"',;:".contains(c));
    let words = words.map(|word| word.trim_end_matches('.').trim_start_matches('(').to_owned());
    words.filter(|word| !is_file(word) && (is_call(word) || is_setting(word))).collect()
}

/// Collects a file's dotted keys, except those that end in a user-chosen name, and the terms in its strings.
fn collect(value: &Value, path: &[&str], queries: &mut Vec<String>) {
    match value {
        Value::Table(table) => {
            for (key, value) in table {
                let path = [path, &[key]].concat();
                let is_name = path.len() > 1 && OF_NAMES.contains(&path[path.len() - 2]);
                // TOML turns each word of a dotted setting name into a table.
                let is_part = value.is_table()
                    && path[..path.len() - 1].iter().any(|it| matches!(*it, "config" | "share"));
                if !is_name && !is_part {
                    queries.push(path.join("."));
                }
                collect(value, &path, queries);
            }
        }
        Value::Array(list) => list.iter().for_each(|item| collect(item, path, queries)),
        Value::String(text) => queries.extend(terms(text)),
        _ => {}
    }
}

#[test]
fn every_word_of_the_lessons_is_explained() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let mut queries = Vec::new();
    let mut files = Vec::new();
    for entry in std::fs::read_dir(root.join("scenarios/lessons")).unwrap() {
        let path = entry.unwrap().path();
        if path.to_string_lossy().ends_with(".scenario.toml") {
            files.push(std::fs::read_to_string(path).unwrap());
        }
    }
    for file in files {
        let mut file: Table = file.parse().unwrap();
        let taught = file.get("teaches").and_then(Value::as_array).cloned().unwrap_or_default();
        queries.extend(taught.iter().filter_map(Value::as_str).map(str::to_owned));
        // A variant repeats the scenario's tables.
        let variants = file.remove("variant");
        for variant in variants.iter().flat_map(|all| all.as_array().unwrap()) {
            for (key, value) in variant.as_table().unwrap() {
                queries.push(format!("variant.{key}"));
                let inside = if ["set", "add"].contains(&key.as_str()) {
                    vec![]
                } else {
                    vec![key.as_str()]
                };
                collect(value, &inside, &mut queries);
            }
        }
        collect(&Value::Table(file), &[], &mut queries);
    }
    queries.sort();
    queries.dedup();
    assert!(queries.len() > 200, "{queries:?}");
    let all = explanations();
    let is_unknown = |word: &&String| meanings(all, word).next().is_none();
    let unknown: Vec<_> = queries.iter().filter(is_unknown).collect();
    assert_eq!(unknown, [""; 0], "explain them in words/");
}
