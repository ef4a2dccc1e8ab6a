//! The texts of a page in another language.
//!
//! A text is found by its English form, as in gettext. An entry with `{}` is a pattern for the sentences that Retrial composes,
//! which `translator` applies.

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

use serde::Deserialize;
use serde_json::{Map, Value};

/// The texts of the scripts, and those that Retrial composes.
const CHINESE_PAGE: &str = include_str!("chinese/page.toml");
const CHINESE_TEXTS: &str = include_str!("chinese/texts.toml");

/// The texts of a page in another language.
#[derive(Debug)]
pub struct Catalogue {
    /// For the page's `lang` attribute.
    pub code: &'static str,
    /// The texts of the page's scripts, which look them up themselves.
    pub(super) page: Map<String, Value>,
    texts: HashMap<String, String>,
    /// The patterns by their longest word, which any text that matches has too.
    patterns: HashMap<String, Vec<Pattern>>,
    missing: RefCell<BTreeSet<String>>,
}

/// A sentence with gaps.
#[derive(Debug)]
pub(super) struct Pattern {
    /// The English text before, between and after its gaps.
    pub parts: Vec<String>,
    /// It has `{0}`, `{1}` and so on for the gaps.
    pub translation: String,
}

impl Pattern {
    /// True if it has only the punctuation between phrases.
    pub(super) fn joins(&self) -> bool {
        self.parts.iter().flat_map(|part| part.chars()).all(|sign| " ,;:.()".contains(sign))
    }
}

/// The texts of lessons, from the `chinese.toml` in their directory.
#[derive(Deserialize)]
struct Texts {
    text: Vec<Text>,
}

#[derive(Deserialize)]
struct Text {
    en: String,
    zh: String,
}

impl Catalogue {
    /// Returns the built-in Chinese catalogue of Retrial's own texts.
    pub fn chinese() -> Self {
        const BUILT_IN: &str = "the file is a part of the program";
        let mut catalogue = Catalogue {
            code: "zh",
            page: toml::from_str(CHINESE_PAGE).expect(BUILT_IN),
            texts: HashMap::new(),
            patterns: HashMap::new(),
            missing: RefCell::default(),
        };
        let texts: HashMap<String, String> = toml::from_str(CHINESE_TEXTS).expect(BUILT_IN);
        texts.into_iter().for_each(|(english, chinese)| catalogue.insert(english, chinese));
        catalogue
    }

    /// Adds the lesson texts from a TOML document. Fails if it is malformed.
    pub fn add(&mut self, file: &str) -> Result<(), toml::de::Error> {
        let Texts { text } = toml::from_str(file)?;
        text.into_iter().for_each(|it| self.insert(plain(&it.en), it.zh.trim().to_owned()));
        Ok(())
    }

    fn insert(&mut self, english: String, translation: String) {
        if english.contains("{}") {
            let word = words(&english).max_by_key(|word| word.len()).unwrap_or_default();
            let parts = english.split("{}").map(str::to_owned).collect();
            self.patterns.entry(word.to_owned()).or_default().push(Pattern { parts, translation });
        } else {
            self.texts.insert(english, translation);
        }
    }

    /// Returns the texts that were looked up and have no translation.
    pub fn missing(&self) -> Vec<String> {
        self.missing.borrow().iter().cloned().collect()
    }

    pub(super) fn note_missing(&self, text: &str) {
        self.missing.borrow_mut().insert(text.to_owned());
    }

    pub(super) fn get(&self, text: &str) -> Option<&str> {
        self.texts.get(text).map(String::as_str)
    }

    /// Returns the patterns that the text may match, the most specific first.
    pub(super) fn candidates(&self, text: &str) -> Vec<&Pattern> {
        let words = BTreeSet::from_iter(words(text).chain([""]));
        let mut all =
            Vec::from_iter(words.into_iter().filter_map(|it| self.patterns.get(it)).flatten());
        all.sort_by_cached_key(|it| {
            (Reverse(it.parts.iter().map(String::len).sum::<usize>()), &it.parts)
        });
        all
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphabetic())
}

/// Returns the text in one line.
pub(super) fn plain(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}
