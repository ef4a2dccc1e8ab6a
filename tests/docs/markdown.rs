//! Finds the hand-written pages, and parses their fenced code blocks.

use std::{
    fs,
    ops::Range,
    path::{Path, PathBuf},
};

use pulldown_cmark::{CodeBlockKind, CowStr, Event, Options, Parser, Tag};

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
    pub language: CowStr<'a>,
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

    fn parser(&self) -> Parser<'_> {
        Parser::new_ext(&self.text, Options::ENABLE_TABLES)
    }

    pub(crate) fn blocks(&self) -> Vec<Block<'_>> {
        let mut blocks = Vec::new();
        let mut events = self.parser().into_offset_iter();
        while let Some((event, whole)) = events.next() {
            let Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))) = event else {
                continue;
            };
            let above = &self.text[..whole.start];
            let line = above.matches('\n').count() + 1;
            let place = self.place(line);
            assert!(
                above.is_empty() || above.ends_with('\n'),
                "{place}: indented blocks are not run"
            );
            let Some((Event::Text(_), range)) = events.next() else {
                panic!("{place}: it is empty")
            };
            let directives = directives(above.lines().last().unwrap_or_default(), &place);
            blocks.push(Block {
                line,
                language,
                body: &self.text[range.clone()],
                range,
                directives,
            });
        }
        blocks
    }

    /// Returns the inline code spans outside of blocks.
    pub(crate) fn spans(&self) -> impl Iterator<Item = CowStr<'_>> {
        self.parser().filter_map(|event| match event {
            Event::Code(span) => Some(span),
            _ => None,
        })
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
    let generated = ["docs/reference", "benches/detection/results"];
    let mut paths = files(Path::new(""));
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "md"));
    paths.retain(|path| !generated.iter().any(|generated| path.starts_with(generated)));
    paths.iter().map(|path| Page::read(path)).collect()
}
