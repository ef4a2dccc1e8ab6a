//! One meaning of a name, and the places where files have it.

use std::fmt;

use super::NAME;

/// One meaning of a name. A name may have several.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Explanation {
    /// The name as a user writes it.
    pub name: String,
    /// `a producer setting`, `a guarantee`, `an event`, ...
    pub kind: String,
    /// The description. Paragraphs are separated by a blank line.
    pub meaning: String,
    /// Texts with their labels: type, default and example, or a behaviour's choices.
    pub details: Vec<(&'static str, String)>,
    /// The possible values, or those of each part of a list, if only some words are allowed.
    pub choices: Vec<String>,
    /// Where files have it. A name that is no key has itself.
    pub(crate) paths: Vec<Path>,
}

/// The place of a key in a file. It may be written from any table on: `app.loop`, `groups.billing.app.loop`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Path {
    /// The words between dots. `NAME` stands for any word.
    pub words: Vec<String>,
    /// The last word with which it may begin. The name of a setting has several words.
    last_start: usize,
}

impl Path {
    pub(crate) fn of_key(words: Vec<String>) -> Self {
        Path { last_start: words.len().saturating_sub(1), words }
    }

    /// Returns the place of a key inside of this one.
    pub(crate) fn with(&self, key: &str) -> Self {
        Path::of_key([self.words.as_slice(), &[key.to_owned()]].concat())
    }

    /// Returns the place of a word or a setting below these tables.
    pub(crate) fn below(tables: &[&str], name: &str) -> Self {
        let words = tables.iter().copied().chain(name.split('.'));
        Path { words: words.map(str::to_owned).collect(), last_start: tables.len() }
    }

    fn ends_with(&self, asked: &[String]) -> bool {
        let Some(start) = self.words.len().checked_sub(asked.len()) else { return false };
        let mut pairs = self.words[start..].iter().zip(asked);
        start <= self.last_start
            && pairs.all(|(word, asked)| word == NAME || word.eq_ignore_ascii_case(asked))
    }
}

impl Explanation {
    pub(crate) fn new(name: &str, kind: &str, meaning: &str) -> Self {
        Self { name: name.into(), kind: kind.into(), meaning: meaning.into(), ..Self::default() }
    }

    pub(crate) fn answers_to(&self, words: &[String]) -> bool {
        self.paths.iter().any(|path| path.ends_with(words))
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: {}", self.name, self.kind)?;
        writeln!(f, "    {}", self.meaning)?;
        let widths = self.details.iter().map(|(label, _)| label.len());
        let width = widths.max().unwrap_or_default().max(7);
        for (label, detail) in &self.details {
            writeln!(f, "    {label:<width$}  {detail}")?;
        }
        Ok(())
    }
}
