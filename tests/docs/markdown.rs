//! Finds the hand-written pages, and parses their fenced code blocks.

use std::{
    fs,
    ops::Range,
    path::{Path, PathBuf},
};

const DIRECTIVES: [&str; 8] = ["file", "append", "patch", "needs", "exit", "from", "to", "skip"];

/// A Markdown file.
pub(crate) struct Page {
    /// The path from the top of the repository.
    pub path: PathBuf,
    pub text: String,
}

/// A fenced code block.
pub(crate) struct Block<'a> {
    /// The line of the opening fence, counted from 1.
    pub line: usize,
    pub language: &'a str,
    pub body: &'a str,
    /// The position of the body in the page, in bytes.
    pub range: Range<usize>,
    /// The contents of `<!-- test: NAME VALUE; NAME VALUE -->` on the line above the block.
    directives: Vec<(&'a str, &'a str)>,
}

impl<'a> Block<'a> {
    pub(crate) fn directive(&self, name: &str) -> Option<&'a str> {
        self.directives.iter().find(|(other, _)| *other == name).map(|(_, value)| *value)
    }
}

impl Page {
    pub(crate) fn read(path: &Path) -> Page {
        Page { path: path.to_owned(), text: fs::read_to_string(crate::root().join(path)).unwrap() }
    }

    pub(crate) fn blocks(&self) -> Vec<Block<'_>> {
        let mut blocks = Vec::new();
        let mut open: Option<Block<'_>> = None;
        let (mut offset, mut previous) = (0, "");
        for (index, line) in self.text.split_inclusive('\n').enumerate() {
            let end = offset + line.len();
            let is_indented_fence = line.starts_with(' ') && line.trim_start().starts_with("```");
            assert!(!is_indented_fence, "{}: indented blocks are not run", self.place(index + 1));
            if let Some(info) = line.strip_prefix("```") {
                if let Some(mut block) = open.take() {
                    block.range.end = offset;
                    block.body = &self.text[block.range.clone()];
                    blocks.push(block);
                } else {
                    let (line, language) = (index + 1, info.trim());
                    let directives = directives(previous, &self.place(index));
                    open = Some(Block { line, language, body: "", range: end..end, directives });
                }
            }
            (offset, previous) = (end, line);
        }
        blocks
    }

    /// Returns the inline code spans outside of blocks.
    pub(crate) fn spans(&self) -> impl Iterator<Item = &str> {
        let prose = self.text.split("```").step_by(2);
        prose.flat_map(|prose| prose.split('`').skip(1).step_by(2))
    }

    pub(crate) fn place(&self, line: usize) -> String {
        format!("{}:{line}", self.path.display())
    }
}

fn directives<'a>(line: &'a str, place: &str) -> Vec<(&'a str, &'a str)> {
    let Some(comment) = line.trim().strip_prefix("<!-- test: ") else { return Vec::new() };
    let parse = |directive: &'a str| {
        let known = directive.split_once(' ').filter(|(name, _)| DIRECTIVES.contains(name));
        known.unwrap_or_else(|| panic!("{place}: unknown directive `{directive}`"))
    };
    comment.trim_end_matches(" -->").split("; ").map(parse).collect()
}

/// Returns the files below a directory of the repository, without build output and hidden files.
pub(crate) fn files(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(crate::root().join(directory)).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        if name.starts_with('.') || ["target", "node_modules", "bin"].contains(&name.as_str()) {
            continue;
        }
        match entry.file_type().unwrap().is_dir() {
            true => found.extend(files(&directory.join(name))),
            false => found.push(directory.join(name)),
        }
    }
    found.sort();
    found
}

/// Returns every Markdown file that is written by hand.
pub(crate) fn pages() -> Vec<Page> {
    let generated = ["docs/reference", "sims/detection/results"];
    let mut paths = files(Path::new(""));
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "md"));
    paths.retain(|path| !generated.iter().any(|generated| path.starts_with(generated)));
    paths.iter().map(|path| Page::read(path)).collect()
}
