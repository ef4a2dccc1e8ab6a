//! Translates the texts of a page.
//!
//! The texts of a lesson, the labels of the page, its headline and the stories of records are translated. Events, verdicts and
//! evidence stay in English, as in the terminal.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};

use indexmap::IndexMap;
use serde::Deserialize;
use serde_json::{Map, Value};

/// The page's own texts in Chinese.
const CHINESE: &str = include_str!("chinese.toml");

/// The texts of a page in another language.
#[derive(Debug)]
pub struct Catalogue {
    /// For the page's `lang` attribute.
    pub code: &'static str,
    /// The texts of the page's scripts, which look them up themselves.
    pub(super) page: Map<String, Value>,
    /// All other texts, by their English ones.
    texts: HashMap<String, String>,
    /// The sentences with `{}` for a number or a name, in the order in which they are tried. A translation has `{0}`, `{1}`.
    sentences: IndexMap<String, String>,
    missing: RefCell<BTreeSet<String>>,
}

#[derive(Deserialize)]
struct File {
    page: Map<String, Value>,
    labels: HashMap<String, String>,
    sentences: IndexMap<String, String>,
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
    /// Returns the built-in Chinese catalogue of the page's own texts.
    pub fn chinese() -> Self {
        let File { page, labels, sentences } =
            toml::from_str(CHINESE).expect("the file is a part of the program");
        Catalogue { code: "zh", page, texts: labels, sentences, missing: RefCell::default() }
    }

    /// Adds the lesson texts from a TOML document. Fails if it is malformed.
    pub fn add(&mut self, file: &str) -> Result<(), toml::de::Error> {
        let Texts { text } = toml::from_str(file)?;
        let texts = text.into_iter().map(|text| (plain(&text.en), text.zh.trim().to_owned()));
        self.texts.extend(texts);
        Ok(())
    }

    /// Returns the texts that were looked up and have no translation.
    pub fn missing(&self) -> Vec<String> {
        self.missing.borrow().iter().cloned().collect()
    }

    /// Translates the text, or returns it unchanged.
    pub(super) fn translate(&self, text: &str) -> String {
        let text = plain(text);
        let translated = self.texts.get(&text).cloned().or_else(|| self.sentence(&text));
        if translated.is_none() && text.contains(char::is_alphabetic) {
            self.missing.borrow_mut().insert(text.clone());
        }
        translated.unwrap_or(text)
    }

    /// Translates a text that matches one of the sentences, in which each `{}` stands for one word.
    fn sentence(&self, text: &str) -> Option<String> {
        let words = Vec::from_iter(text.strip_suffix('.')?.split(' '));
        self.sentences.iter().find_map(|(english, translation)| {
            let pattern = Vec::from_iter(english.trim_end_matches('.').split(' '));
            let pairs = pattern.iter().zip(&words);
            let is_match = pattern.len() == words.len()
                && pairs.clone().all(|(expected, word)| *expected == "{}" || expected == word);
            let values = pairs.filter(|(expected, _)| **expected == "{}").enumerate();
            is_match.then(|| {
                values.fold(translation.clone(), |text, (index, (_, word))| {
                    text.replace(&format!("{{{index}}}"), word)
                })
            })
        })
    }
}

/// Returns the text in one line.
fn plain(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::Catalogue;

    #[test]
    fn an_unknown_text_stays_and_is_noted() {
        let mut catalogue = Catalogue::chinese();
        assert_eq!(catalogue.translate("never heard of"), "never heard of");
        assert_eq!(catalogue.missing(), ["never heard of"]);
        catalogue
            .add("[[text]]\nen = \"\"\"\nnever\nheard of {b1}\"\"\"\nzh = \"闻所未闻 {b1}\"")
            .unwrap();
        assert_eq!(catalogue.translate("never heard of {b1}"), "闻所未闻 {b1}");
        assert!(catalogue.add("[[text]]").is_err());
    }

    #[test]
    fn a_headline_keeps_its_numbers_and_names() {
        assert_eq!(
            Catalogue::chinese().translate("15 orders were lost."),
            "orders 中有 15 条消息丢失了。"
        );
    }
}
