//! Module docs, sizes, names, and leftovers.

use super::{Breach, Source, assert_none, everywhere};

/// Most lines of a file; a longer one has a second subject.
const FILE_LINES: usize = 700;

/// Names of types that do not say of what.
const VAGUE: [&str; 11] = [
    "Found", "Journal", "State", "Stage", "Facts", "Reached", "Teller", "Beat", "Deed", "Instead",
    "Settled",
];

fn docs_rule(source: &Source) -> Vec<Breach> {
    let documented = source.text.starts_with("//! ");
    if documented {
        Vec::new()
    } else {
        vec![source.breach(1, "a file opens with `//!`: what it is")]
    }
}

fn file_rule(source: &Source) -> Vec<Breach> {
    let lines = source.text.lines().count();
    if lines <= FILE_LINES {
        Vec::new()
    } else {
        vec![source.breach(lines, &format!("{lines} lines; {FILE_LINES} are allowed"))]
    }
}

/// Returns the names that the file defines with one of these keywords, and their lines.
fn defined<'s>(source: &'s Source, keywords: &[&str]) -> Vec<(usize, &'s str)> {
    let mut defined = Vec::new();
    for (index, line) in source.text.lines().enumerate() {
        let code = line.split("//").next().unwrap_or_default();
        let words: Vec<_> = code.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
        for pair in words.windows(2).filter(|pair| keywords.contains(&pair[0])) {
            defined.push((index + 1, pair[1]));
        }
    }
    defined
}

/// A `mod.rs` or `lib.rs` of the system contains only docs, modules and the one type they share.
fn map_rule(source: &Source) -> Vec<Breach> {
    let map = ["/mod.rs", "/lib.rs"].iter().any(|name| source.path.ends_with(name));
    if !source.path.starts_with("src/") || !map || source.is_test() {
        return Vec::new();
    }
    let found = defined(source, &["fn"]).into_iter();
    found
        .map(|(line, name)| source.breach(line, &format!("`{name}`: a map holds no logic")))
        .collect()
}

fn leftovers_rule(source: &Source) -> Vec<Breach> {
    if source.is_in("tests/tidy") {
        return Vec::new();
    }
    let banned =
        ["todo!(", "unimplemented!(", "dbg!(", "#[ignore", "#[ignore]", "TODO", "FIXME", "XXX"];
    let mut breaches = Vec::new();
    for (index, line) in source.text.lines().enumerate() {
        if let Some(word) = banned.iter().find(|word| line.contains(**word)) {
            breaches.push(source.breach(index + 1, &format!("`{word}` left behind")));
        }
    }
    breaches
}

/// Finds names that say nothing.
fn names_rule(source: &Source) -> Vec<Breach> {
    if !source.path.starts_with("src/") {
        return Vec::new();
    }
    let empty = |name: &str| {
        ["Manager", "Helper", "Utils"].iter().any(|word| name.contains(word))
            || ["utils", "helpers", "common", "misc"].contains(&name)
            || VAGUE.contains(&name)
    };
    let kinds = ["fn", "struct", "enum", "trait", "type", "mod", "const", "static"];
    let found = defined(source, &kinds).into_iter().filter(|(_, name)| empty(name));
    found.map(|(line, name)| source.breach(line, &format!("`{name}` names nothing"))).collect()
}

/// Finds `let (a, b) = (x, y);`. Taking a result apart is something else.
fn statement_rule(source: &Source) -> Vec<Breach> {
    if !source.path.starts_with("src/") || source.is_test() {
        return Vec::new();
    }
    let mut breaches = Vec::new();
    for (line, text) in source.lines_outside_tests() {
        if let Some((names, value)) = text.trim_start().split_once(") = (")
            && let Some(names) = names.strip_prefix("let (")
            && !names.contains(['{', '&', '('])
            && value.ends_with(';')
        {
            breaches.push(source.breach(line, "a `let` for each name"));
        }
    }
    breaches
}

#[test]
fn every_file_keeps_its_shape() {
    let rules = [docs_rule, file_rule, map_rule, leftovers_rule, names_rule, statement_rule];
    assert_none(&everywhere(|source| rules.iter().flat_map(|rule| rule(source)).collect()));
}

#[test]
fn a_breach_of_shape_is_seen() {
    let source = Source::new("src/a/mod.rs", "fn f() {}\nstruct LogManager;\nenum State {}\n");
    assert_eq!(docs_rule(&source).len(), 1);
    assert_eq!(map_rule(&source).len(), 1);
    assert_eq!(names_rule(&source).len(), 2);
    let left = Source::new("src/a.rs", "fn f() { todo!() }");
    assert_eq!(leftovers_rule(&left).len(), 1);
    let packed = Source::new("src/a.rs", "    let (a, b) = (1, 2);\n    let (c, d) = pair();");
    assert_eq!(statement_rule(&packed).len(), 1);
    let lines = "//\n".repeat(FILE_LINES + 1);
    assert_eq!(file_rule(&Source::new("src/a.rs", &lines)).len(), 1);
}
