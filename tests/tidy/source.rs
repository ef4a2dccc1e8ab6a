//! The project's source files.

use std::path::{Path, PathBuf};

use syn::{ItemUse, UseTree, Visibility};

/// One Rust file.
pub struct Source {
    /// The path from the project's root, with `/`: `src/kafka/log/mod.rs`.
    pub path: String,
    pub text: String,
}

/// A name imported by a top-level `use`. The sources are formatted, so indentation distinguishes these from the imports
/// of inline modules.
pub struct Import {
    /// True with any kind of `pub`.
    pub is_exported: bool,
    /// The name in this file; empty for `*`.
    pub name: String,
    /// The segments of the imported path, such as `["crate", "quorum", "Task"]`.
    pub path: Vec<String>,
}

impl Source {
    pub fn new(path: &str, text: &str) -> Self {
        Source { path: path.into(), text: text.into() }
    }

    /// Returns the top-level imports, without those of inline modules.
    pub fn imports(&self) -> Vec<Import> {
        let mut imports = Vec::new();
        // Parsing whole files would take several seconds without optimisation.
        let mut rest = self.text.as_str();
        for line in self.text.split_inclusive('\n') {
            if ["use ", "pub use ", "pub(crate) use ", "pub(super) use "]
                .iter()
                .any(|start| line.starts_with(start))
            {
                let item: ItemUse =
                    syn::parse_str(&rest[..=rest.find(';').unwrap()]).expect(&self.path);
                add_leaves(&item.tree, &[], item.vis != Visibility::Inherited, &mut imports);
            }
            rest = &rest[line.len()..];
        }
        imports
    }

    /// True if the file is below that directory, or is that file (given without `.rs`).
    pub fn is_in(&self, place: &str) -> bool {
        self.path
            .strip_prefix(place)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/') || rest.starts_with(".rs"))
    }

    /// True for tests, which may unwrap and read files; other code may not.
    pub fn is_test(&self) -> bool {
        self.path.starts_with("tests/")
            || self.path.starts_with("sims/")
            || self.path.starts_with("benches/")
            || self.path.ends_with("/tests.rs")
            || self.path.ends_with("_tests.rs")
            || self.path.contains("/tests/")
    }

    /// Returns the lines before the file's own `mod tests { .. }`, with their numbers from 1.
    pub fn lines_outside_tests(&self) -> impl Iterator<Item = (usize, &str)> {
        let lines: Vec<_> = self.text.lines().collect();
        let is_tests = |pair: &[&str]| pair[0] == "#[cfg(test)]" && pair[1].ends_with('{');
        let end = lines.windows(2).position(is_tests).unwrap_or(lines.len());
        lines.into_iter().take(end).enumerate().map(|(index, line)| (index + 1, line))
    }

    pub fn violation(&self, line: usize, why: &str) -> super::Violation {
        format!("{}:{line}: {why}", self.path)
    }
}

/// Adds the names of a tree such as `a::{b, c::d as e}`, each with its path.
fn add_leaves(tree: &UseTree, above: &[String], is_exported: bool, found: &mut Vec<Import>) {
    let below = |name: &syn::Ident| [above, &[name.to_string()]].concat();
    let (mut path, alias) = match tree {
        UseTree::Path(path) => {
            return add_leaves(&path.tree, &below(&path.ident), is_exported, found);
        }
        UseTree::Group(group) => {
            return group.items.iter().for_each(|tree| add_leaves(tree, above, is_exported, found));
        }
        UseTree::Name(leaf) => (below(&leaf.ident), None),
        UseTree::Rename(leaf) => (below(&leaf.ident), Some(leaf.rename.to_string())),
        UseTree::Glob(_) => (above.to_vec(), Some(String::new())),
    };
    path.pop_if(|last| last == "self");
    let name = alias.or_else(|| path.last().cloned()).unwrap_or_default();
    found.push(Import { is_exported, name, path });
}

/// Returns every Rust file of `src`, `tests` and `sims`, by path.
pub fn all() -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut paths = Vec::new();
    for directory in ["src", "tests", "sims", "benches"] {
        walk(&root.join(directory), &mut paths);
    }
    paths.sort();
    let read = |path: &PathBuf| {
        let text = std::fs::read_to_string(path).expect("a source file is UTF-8");
        let path = path.strip_prefix(root).expect("below the root");
        Source::new(&path.to_string_lossy().replace('\\', "/"), &text)
    };
    paths.iter().map(read).collect()
}

fn walk(directory: &Path, paths: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).expect("the directory is there") {
        let path = entry.expect("readable").path();
        if path.is_dir() {
            // This directory is the build output of the fuzz targets.
            if path.ends_with("tests/fuzz/target") {
                continue;
            }
            walk(&path, paths);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            paths.push(path);
        }
    }
}

#[test]
fn nested_imports_are_parsed() {
    let text = "\
//! A file.
use std::fmt;
pub(crate) use self::{
    a::{self, One as First},
    b::*,
};
pub use super::Two; // for others
mod inner {
    use super::Three;
}
";
    let imports = Source::new("src/a.rs", text).imports();
    let rendered =
        imports.iter().map(|it| format!("{} {} {}", it.is_exported, it.name, it.path.join("::")));
    let rendered: Vec<_> = rendered.collect();
    let expected = [
        "false fmt std::fmt",
        "true a self::a",
        "true First self::a::One",
        "true  self::b",
        "true Two super::Two",
    ];
    assert_eq!(rendered, expected);
}
