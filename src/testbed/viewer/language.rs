//! Translates the texts of a page.
//!
//! Reports are generated in English from format strings such as `polls {}`. A catalogue matches the finished text
//! against the same patterns and substitutes their translations. The code that generates text therefore needs no
//! knowledge of languages, and a text without a pattern stays in English.

use std::collections::{BTreeSet, HashMap};
use std::{cell::RefCell, cmp::Reverse};

use serde::Deserialize;
use serde_json::{Map, Value};
use toml::Table;

/// The page's own texts and sentences in Chinese.
const CHINESE: &str = include_str!("chinese.toml");

/// A translation that still contains one of these words is incomplete.
const ENGLISH: [&str; 7] = ["the", "is", "was", "it", "had", "and", "not"];

/// The texts of a page in another language.
#[derive(Debug)]
pub struct Catalogue {
    /// For the page's `lang` attribute.
    pub code: &'static str,
    /// The texts of the page's scripts, which look them up themselves.
    pub(super) page: Map<String, Value>,
    /// Texts without placeholders.
    whole: HashMap<String, String>,
    /// In matching order: the wrapping patterns first, then the others from the longest (most specific) down.
    patterns: Vec<Pattern>,
    missing: RefCell<BTreeSet<String>>,
}

#[derive(Debug)]
struct Pattern {
    /// The literal texts around the placeholders; one more than there are placeholders.
    pieces: Vec<String>,
    translated: String,
}

#[derive(Deserialize)]
struct File {
    page: Map<String, Value>,
    around: Table,
    sentences: Table,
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
    /// Returns the built-in Chinese catalogue of the sentences that reports generate.
    pub fn chinese() -> Self {
        let File { page, around, sentences } =
            toml::from_str(CHINESE).expect("the file is a part of the program");
        let mut catalogue = Catalogue {
            code: "zh",
            page,
            whole: HashMap::new(),
            patterns: Vec::new(),
            missing: RefCell::default(),
        };
        let outer = around.len();
        for (text, translated) in around.into_iter().chain(sentences) {
            let translated = translated.as_str().unwrap_or_default().to_owned();
            let pieces: Vec<String> = text.split("{}").map(str::to_owned).collect();
            if pieces.len() == 1 {
                catalogue.whole.insert(text, translated);
            } else {
                catalogue.patterns.push(Pattern { pieces, translated });
            }
        }
        catalogue.patterns[outer..]
            .sort_by_key(|pattern| Reverse(pattern.pieces.iter().map(String::len).sum::<usize>()));
        catalogue
    }

    /// Adds the lesson texts from a TOML document. Fails if it is malformed.
    pub fn add(&mut self, file: &str) -> Result<(), toml::de::Error> {
        let Texts { text } = toml::from_str(file)?;
        let texts = text.into_iter().map(|text| (plain(&text.en), text.zh.trim().to_owned()));
        self.whole.extend(texts);
        Ok(())
    }

    /// Returns the texts that were looked up and have no complete translation.
    pub fn missing(&self) -> Vec<String> {
        self.missing.borrow().iter().cloned().collect()
    }

    /// Translates the text, or returns it unchanged.
    pub(super) fn translate(&self, text: &str) -> String {
        let text = plain(text);
        let translated = self.find(&text).or_else(|| self.list(&text));
        let is_missing = match &translated {
            Some(translated) => translated.split(' ').any(|word| ENGLISH.contains(&word)),
            None => !is_name(&text),
        };
        if is_missing {
            self.missing.borrow_mut().insert(text.clone());
        }
        translated.unwrap_or(text)
    }

    fn find(&self, text: &str) -> Option<String> {
        if let Some(translated) = self.whole.get(text) {
            return Some(translated.clone());
        }
        // A single word is a name, which no pattern should match.
        if !text.contains(' ') {
            return None;
        }
        self.patterns.iter().find_map(|pattern| {
            let first = &pattern.pieces[0];
            let last = &pattern.pieces[pattern.pieces.len() - 1];
            // A cheap check that rules out most patterns.
            if !text.starts_with(first.as_str()) || !text.ends_with(last.as_str()) {
                return None;
            }
            let values = match_pattern(&pattern.pieces, text)?;
            let values: Vec<String> = values.into_iter().map(|place| self.part(place)).collect();
            Some(fill(&pattern.translated, &values))
        })
    }

    /// Translates a comma-separated list of sentences and names; `None` if any item is neither.
    fn list(&self, text: &str) -> Option<String> {
        let parts = text.split(", ").map(|part| {
            let is_name = is_name(part) || !part.contains(' ');
            self.find(part).or_else(|| is_name.then(|| part.to_owned()))
        });
        let parts: Vec<String> = parts.collect::<Option<_>>()?;
        (parts.len() > 1).then(|| parts.join("，"))
    }

    /// Translates the text of a placeholder, which may be a list or a name that needs no translation.
    fn part(&self, text: &str) -> String {
        if let Some(translated) = self.find(text) {
            return translated;
        }
        let parts = text.split(", ").map(|part| self.find(part).unwrap_or_else(|| part.to_owned()));
        parts.collect::<Vec<_>>().join(", ")
    }
}

/// True for texts such as `billing/1` or `orders-0 → 5`, which need no translation: no word consists only of letters.
fn is_name(text: &str) -> bool {
    !text.split(' ').any(|word| !word.is_empty() && word.chars().all(char::is_alphabetic))
}

/// Returns the text in one line.
fn plain(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Matches the text against a pattern, and returns the texts of its placeholders. A placeholder never matches an empty
/// text.
fn match_pattern<'t>(pieces: &[String], text: &'t str) -> Option<Vec<&'t str>> {
    let (first, rest) = pieces.split_first()?;
    let text = text.strip_prefix(first.as_str())?;
    let Some(next) = rest.first() else { return text.is_empty().then(Vec::new) };
    if rest.len() == 1 && next.is_empty() {
        return (!text.is_empty()).then(|| vec![text]);
    }
    // A placeholder is never empty, so the search starts after the first character.
    let mut from = text.chars().next().map_or(1, char::len_utf8);
    while let Some(at) = text.get(from..).and_then(|later| later.find(next.as_str())) {
        let (place, after) = text.split_at(from + at);
        if let Some(mut values) = match_pattern(rest, after) {
            values.insert(0, place);
            return Some(values);
        }
        from += at + 1;
        while !text.is_char_boundary(from) {
            from += 1;
        }
    }
    None
}

/// Fills the placeholders of a translation: `{}` is the next value, `{1}` the second.
fn fill(pattern: &str, values: &[String]) -> String {
    let mut out = String::new();
    let mut rest = pattern;
    let mut next = 0;
    while let Some((before, after)) = rest.split_once('{') {
        out.push_str(before);
        let Some((number, after)) = after.split_once('}') else {
            out.push('{');
            rest = after;
            continue;
        };
        let place = if number.is_empty() { Some(next) } else { number.parse().ok() };
        match place.and_then(|place| values.get(place)) {
            Some(place) => out.push_str(place),
            None => out.push_str(&format!("{{{number}}}")),
        }
        next += 1;
        rest = after;
    }
    out.push_str(rest);
    out
}

#[cfg(test)]
mod tests {
    use super::Catalogue;

    #[test]
    fn a_sentence_is_translated_by_its_longest_pattern() {
        let catalogue = Catalogue::chinese();
        let says = |text| catalogue.translate(text);
        assert_eq!(says("polls orders-0@0..4"), "poll 得到 orders-0@0..4");
        assert_eq!(says("polls nothing"), "poll 没有得到消息");
        let elected = says("b2 is elected for orders-0, epoch 1");
        assert_eq!(elected, "b2 被选为 orders-0 的 leader，epoch 1");
        let holds = says("holds: 5 records checked under 1 slow link, 2 broker crashes");
        assert_eq!(holds, "成立：经历 1 次链路变慢, 2 次 broker 崩溃，检查了 5 条消息");
        assert_eq!(
            says(
                "violated: shop#0 was not acknowledged: TimeoutException, and 9 more like it (no-leader)"
            ),
            "被违反：shop#0 没有得到确认：TimeoutException，还有 9 个类似的（no-leader）"
        );
        assert_eq!(says("← 0..4 in 2 polls, all processed"), "← 0..4，2 次 poll，全部处理");
        assert_eq!(catalogue.missing(), [""; 0]);
        says("billing/1 is out of billing: it was the moon");
        assert_eq!(catalogue.missing().len(), 1, "a part in English counts");
    }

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
}
