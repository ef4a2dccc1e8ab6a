//! Crates export only items that another crate uses, because the compiler detects dead code only among private items.

use std::collections::BTreeSet;

use super::{Source, Violation, assert_none, source};

/// Returns the directory of each crate, and the name under which it is imported.
fn crates(sources: &[Source]) -> Vec<(String, String)> {
    let directories = sources.iter().filter_map(|file| file.path.strip_suffix("/lib.rs"));
    let named = directories.filter(|directory| *directory != "src").map(|directory| {
        let name = directory.rsplit('/').next().expect("a path has a last part");
        (directory.to_owned(), format!("retrial_{name}"))
    });
    named.collect()
}

/// Returns the names that a module exports, and its public submodules. Types defined in the module are skipped, because
/// a public signature may need them.
fn public_items(file: &Source) -> (Vec<String>, Vec<String>) {
    let exported = file.imports().into_iter().filter(|import| import.visibility == "pub");
    let mut names: Vec<_> = exported.map(|it| it.name).filter(|name| !name.is_empty()).collect();
    let mut modules = Vec::new();
    for line in file.text.lines() {
        let mut words = line.split([' ', '(', '<', ':', ';']);
        if words.next() != Some("pub") {
            continue;
        }
        let mut words = words.skip_while(|word| ["async", "const"].contains(word));
        match (words.next(), words.next()) {
            (Some("fn"), Some(name)) => names.push(name.to_owned()),
            (Some("mod"), Some(name)) => modules.push(name.to_owned()),
            (Some(name), _) if line.starts_with("pub const ") => names.push(name.to_owned()),
            _ => {}
        }
    }
    (names, modules)
}

/// Returns every name that other crates can use, with the file that exports it.
fn exported<'s>(sources: &'s [Source], directory: &str) -> Vec<(&'s Source, String)> {
    let find = |path: String| sources.iter().find(|file| file.path == path);
    let mut exported = Vec::new();
    let mut open = vec![(format!("{directory}/lib.rs"), directory.to_owned())];
    while let Some((path, directory)) = open.pop() {
        let Some(file) = find(path) else { continue };
        let (names, modules) = public_items(file);
        exported.extend(names.into_iter().map(|name| (file, name)));
        for module in modules {
            let inner = format!("{directory}/{module}");
            open.push((format!("{inner}.rs"), inner.clone()));
            open.push((format!("{inner}/mod.rs"), inner));
        }
    }
    exported
}

fn unused_exports(sources: &[Source]) -> Vec<Violation> {
    let words = |file: &Source| -> BTreeSet<String> {
        let parts = file.text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        parts.map(str::to_owned).collect()
    };
    let words: Vec<_> = sources.iter().map(|file| (&file.path, words(file))).collect();
    let mut violations = Vec::new();
    for (directory, name) in crates(sources) {
        let inside = format!("{directory}/");
        let mut others: Vec<_> =
            words.iter().filter(|(path, _)| !path.starts_with(&inside)).collect();
        others.retain(|(_, words)| words.contains(&name) || words.contains("retrial"));
        for (file, item) in exported(sources, &directory) {
            if !others.iter().any(|(_, words)| words.contains(&item)) {
                violations.push(
                    file.violation(1, &format!("`{item}` is exported, but no other crate uses it")),
                );
            }
        }
    }
    violations
}

#[test]
fn crates_export_only_what_others_use() {
    assert_none(&unused_exports(&source::all()));
}

#[test]
fn an_unused_export_is_detected() {
    let sources = [
        Source::new("src/a/lib.rs", "//! A.\npub mod b;\npub use c::{One, Two as Three};"),
        Source::new("src/a/b.rs", "//! B.\npub fn four() {}\npub(crate) fn five() {}"),
        Source::new("src/d/lib.rs", "//! D.\nuse retrial_a::One;"),
    ];
    let violations = unused_exports(&sources);
    assert_eq!(violations.len(), 2, "{violations:?}");
    assert!(violations.iter().all(|text| text.contains("Three") || text.contains("four")));
}
