//! Extracts the specifications of the guarantees from the doc comments in `src/testbed/guarantees`.

use std::{fs, path::Path};

use regex::{Captures, Regex};

use crate::markdown::files;

/// The anchor of the definition that the at-least-once guarantees share.
pub(crate) const REQUIRED: &str = "required-records";

/// The doc comment of a function that checks guarantees. It begins with their names and a colon.
pub(crate) struct Specification {
    pub guarantees: Vec<String>,
    function: String,
    /// The comment after the colon, as Markdown.
    pub text: String,
    /// The source file, from the top of the repository.
    pub file: String,
}

pub(crate) struct Specifications {
    pub all: Vec<Specification>,
    /// The paragraphs of module comments that define an *emphasised* term.
    pub definitions: Vec<String>,
    /// Which records a group must process.
    pub required: String,
}

pub(crate) fn read() -> Specifications {
    let item = Regex::new(r"(?m)((?:^///.*\n)+)pub\(crate\) fn (\w+)").unwrap();
    let head = Regex::new(r"(?s)^((?:`[a-z-]+`(?:,\s)?)+):\s(.*)").unwrap();
    let (mut all, mut definitions, mut required) = (Vec::new(), Vec::new(), None);
    for file in files(Path::new("src/testbed/guarantees")) {
        let source = fs::read_to_string(crate::root().join(&file)).unwrap();
        if !file.ends_with("lib.rs") {
            let module = comment(&source, "//!");
            let paragraphs = module.split("\n\n").filter(|paragraph| paragraph.contains(" *"));
            definitions.extend(paragraphs.map(str::to_owned));
        }
        for found in item.captures_iter(&source) {
            let text = comment(&found[1], "///");
            if let Some(parts) = head.captures(&text) {
                let guarantees = parts[1].split('`').skip(1).step_by(2).map(str::to_owned);
                all.push(Specification {
                    guarantees: guarantees.collect(),
                    function: found[2].to_owned(),
                    text: parts[2].to_owned(),
                    file: file.display().to_string(),
                });
            } else if file.ends_with("required.rs") {
                required.get_or_insert(text);
            }
        }
    }
    let texts: Vec<String> = all.iter().map(|one| resolve_links(&one.text, &all)).collect();
    let definitions = definitions.iter().map(|text| resolve_links(text, &all)).collect();
    let required = resolve_links(&required.expect("required.rs documents a function"), &all);
    all.iter_mut().zip(texts).for_each(|(one, text)| one.text = text);
    Specifications { all, definitions, required }
}

/// Returns the text of the comment with which `source` begins.
fn comment(source: &str, marker: &str) -> String {
    let lines = source.lines().map_while(|line| line.strip_prefix(marker));
    lines.map(|line| line.strip_prefix(' ').unwrap_or(line)).collect::<Vec<_>>().join("\n")
}

/// Turns rustdoc links into links within the page, or into plain text if the page lacks their target.
fn resolve_links(text: &str, all: &[Specification]) -> String {
    let link = Regex::new(r"\[([^\]]+)\](?:\(([\w:]+)\))?").unwrap();
    let resolve = |found: &Captures<'_>| {
        let label = &found[1];
        let target = found.get(2).map_or(label, |target| target.as_str()).trim_matches('`');
        let function = target.rsplit("::").next().unwrap();
        if target.contains("required::") {
            let label = if label.starts_with('`') { "Required records" } else { label };
            format!("[{label}](#{REQUIRED})")
        } else if let Some(other) = all.iter().find(|other| other.function == function) {
            format!("[`{0}`](#{0})", other.guarantees[0])
        } else {
            label.to_owned()
        }
    };
    link.replace_all(text, resolve).into_owned()
}
