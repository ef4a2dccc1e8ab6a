//! An entry of `retrial explain`, and the paths by which it is found.

use std::fmt;

use super::NAME;

/// One meaning of a name. A name can have several.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Explanation {
    /// The name as a user writes it.
    pub name: String,
    /// A noun phrase that says what the name is: `a guarantee`, `a key of [cluster]`.
    pub kind: String,
    /// The description. Paragraphs are separated by a blank line.
    pub meaning: String,
    /// Labelled details, such as the type, the default and an example, or the values of a historical bug.
    pub details: Vec<(&'static str, String)>,
    /// The allowed values (of each element, for a list). Empty if they cannot be enumerated.
    pub choices: Vec<String>,
    /// The paths by which it is found. For a name that is not a key, these are the name and its synonyms.
    pub(crate) paths: Vec<Path>,
}

/// The dotted path of a key. A query may omit leading tables: `app.loop` matches `groups.billing.app.loop`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Path {
    /// The segments of the path. `NAME` is a wildcard.
    pub words: Vec<String>,
    /// The last segment at which a query may start. It keeps a query from matching only the tail of a dotted setting
    /// name.
    last_start: usize,
}

impl Path {
    pub(crate) fn of_key(words: Vec<String>) -> Self {
        Path { last_start: words.len().saturating_sub(1), words }
    }

    /// Returns the path of a key nested in this one.
    pub(crate) fn with(&self, key: &str) -> Self {
        Path::of_key([self.words.as_slice(), &[key.to_owned()]].concat())
    }

    /// Returns the path of a word or a dotted setting under these tables.
    pub(crate) fn below(tables: &[&str], name: &str) -> Self {
        let words = tables.iter().copied().chain(name.split('.'));
        Path { words: words.map(str::to_owned).collect(), last_start: tables.len() }
    }

    fn ends_with(&self, query: &[String]) -> bool {
        let Some(start) = self.words.len().checked_sub(query.len()) else { return false };
        let mut pairs = self.words[start..].iter().zip(query);
        start <= self.last_start
            && pairs.all(|(word, query)| word == NAME || word.eq_ignore_ascii_case(query))
    }
}

impl Explanation {
    /// Returns an entry without details.
    pub fn new(name: &str, kind: &str, meaning: &str) -> Self {
        Self { name: name.into(), kind: kind.into(), meaning: meaning.into(), ..Self::default() }
    }

    pub(crate) fn matches(&self, words: &[String]) -> bool {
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
