//! Translates the sentences that Retrial composes, by the patterns of a catalogue.
//!
//! A gap of a pattern takes only names and numbers, or a phrase that has a translation itself. So a sentence is translated whole
//! or counts as missing, and no English word remains unnoticed.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};

use retrial_history::{EventKind, ProgramEvent};
use retrial_verdicts::Trial;

use super::language::{Catalogue, plain};

/// Matching takes cubic time at worst, so a longer text is only looked up.
const MAX_BYTES: usize = 1_000;

/// This character and those after it, which are for private use, stand for the numbers of a text while it is matched.
const FIRST_NUMBER: u32 = 0xE000;

/// Translates the texts of one trial or page.
#[derive(Default)]
pub struct Translator<'a> {
    /// `None` for English.
    catalogue: Option<&'a Catalogue>,
    /// The names of topics, clients and keys, which stay as they are.
    names: HashSet<&'a str>,
    /// The ids of steps. They are often verbs, so they stay only where they fill a whole gap.
    steps: HashSet<&'a str>,
    /// The results so far, of single phrases and of joined ones. Most texts of a trial differ only in their numbers.
    known: [RefCell<HashMap<String, Option<String>>>; 2],
}

impl<'a> Translator<'a> {
    /// Without a catalogue it leaves all texts as they are.
    pub fn new(catalogue: Option<&'a Catalogue>) -> Self {
        Translator { catalogue, ..Translator::default() }
    }

    /// Makes it keep the names that occur in a trial.
    pub fn with_names(mut self, Trial { history, plan, .. }: &'a Trial) -> Self {
        let setup = &history.setup;
        self.steps.extend(plan.steps.iter().filter_map(|step| step.id.as_deref()));
        self.names.extend(setup.topics.keys().map(|name| &**name));
        self.names.extend(setup.groups.keys().map(|name| &**name));
        for event in history.events.iter().filter(|_| self.catalogue.is_some()) {
            self.names.insert(&event.node);
            match &event.kind {
                EventKind::Program(ProgramEvent::Sent { key: Some(name), .. })
                | EventKind::Group { group: name, .. } => _ = self.names.insert(name),
                _ => {}
            }
        }
        self.names.remove("trial");
        self
    }

    /// Translates the text. One that has no translation stays in English, and the catalogue notes it.
    pub fn translate(&self, text: &str) -> String {
        let Some(catalogue) = self.catalogue else { return text.to_owned() };
        let text = plain(text);
        let whole = catalogue.get(&text).map(str::to_owned);
        whole.or_else(|| self.by_patterns(catalogue, &text)).unwrap_or_else(|| {
            catalogue.note_missing(&text);
            text
        })
    }

    fn by_patterns(&self, catalogue: &Catalogue, text: &str) -> Option<String> {
        if text.len() > MAX_BYTES {
            return self.is_neutral(text).then(|| text.to_owned());
        }
        let (mut shape, mut numbers) = (String::new(), Vec::new());
        let runs =
            text.as_bytes().chunk_by(|one, next| one.is_ascii_digit() == next.is_ascii_digit());
        for run in runs.filter_map(|run| str::from_utf8(run).ok()) {
            if run.starts_with(|first: char| first.is_ascii_digit()) {
                shape.push(char::from_u32(FIRST_NUMBER + numbers.len() as u32)?);
                numbers.push(run);
            } else {
                shape.push_str(run);
            }
        }
        let mut translation = String::new();
        for letter in self.phrases(catalogue, &shape)?.chars() {
            match number(letter).and_then(|index| numbers.get(index)) {
                Some(number) => translation.push_str(number),
                None => translation.push(letter),
            }
        }
        Some(translation)
    }

    /// Translates phrases that punctuation joins, or else a single one.
    fn phrases(&self, catalogue: &Catalogue, text: &str) -> Option<String> {
        self.remembered(text, true, || {
            self.phrase(catalogue, text).or_else(|| self.by_pattern(catalogue, text, true))
        })
    }

    fn phrase(&self, catalogue: &Catalogue, text: &str) -> Option<String> {
        self.remembered(text, false, || {
            let is_joined = text.ends_with([',', ';', ':'])
                || ["; ", ": ", " ("].iter().any(|sign| text.contains(sign));
            let kept = (self.is_neutral(text) && !is_joined).then_some(text);
            let step = || self.steps.contains(text.trim_matches('`')).then_some(text);
            let whole = kept.or_else(|| catalogue.get(text)).or_else(step).map(str::to_owned);
            whole.or_else(|| self.by_pattern(catalogue, text, false))
        })
    }

    fn remembered(
        &self,
        text: &str,
        may_join: bool,
        find: impl FnOnce() -> Option<String>,
    ) -> Option<String> {
        let known = &self.known[usize::from(may_join)];
        if let Some(known) = known.borrow().get(text) {
            return known.clone();
        }
        let found = find();
        known.borrow_mut().insert(text.to_owned(), found.clone());
        found
    }

    /// Applies the first pattern that matches, among those that join phrases or among the others.
    fn by_pattern(&self, catalogue: &Catalogue, text: &str, joins: bool) -> Option<String> {
        // A translation may move a gap. If that had further phrases, they would end up in the middle of this one.
        let gap = |gap: &str| match joins {
            _ if gap.is_empty() || gap.len() == text.len() => None,
            true => self.phrases(catalogue, gap),
            false => self.phrase(catalogue, gap),
        };
        catalogue.candidates(text).into_iter().filter(|it| it.joins() == joins).find_map(
            |pattern| {
                let (first, rest) = pattern.parts.split_first()?;
                let gaps = gaps(text.strip_prefix(first)?, rest, &gap)?;
                Some(
                    gaps.iter()
                        .enumerate()
                        .fold(pattern.translation.clone(), |text, (index, gap)| {
                            text.replace(&format!("{{{index}}}"), gap)
                        }),
                )
            },
        )
    }

    /// True if the text has only names and numbers, such as `orders-0@4`, `acks=all` or `TimeoutException`.
    fn is_neutral(&self, text: &str) -> bool {
        text.split([' ', ',']).all(|word| {
            let word = word.trim_matches(|letter: char| letter.is_ascii_punctuation());
            let is_sign = |letter: char| {
                letter.is_ascii_digit() || number(letter).is_some() || "._=@#:".contains(letter)
            };
            !word.contains(|letter: char| letter.is_ascii_alphabetic())
                || word.contains(is_sign)
                || word.chars().skip(1).any(|letter| letter.is_ascii_uppercase())
                || self.names.contains(word)
        })
    }
}

/// Returns the translated gaps, if the text is a gap before each of the parts.
fn gaps(text: &str, parts: &[String], gap: &dyn Fn(&str) -> Option<String>) -> Option<Vec<String>> {
    let (part, rest) = parts.split_first()?;
    if rest.is_empty() {
        return Some(vec![gap(text.strip_suffix(part)?)?]);
    }
    text.match_indices(part).find_map(|(at, _)| {
        Some([vec![gap(&text[..at])?], gaps(&text[at + part.len()..], rest, gap)?].concat())
    })
}

/// Returns the index of the number that a character stands for.
fn number(letter: char) -> Option<usize> {
    let index = u32::from(letter).checked_sub(FIRST_NUMBER)? as usize;
    (index < MAX_BYTES).then_some(index)
}

#[cfg(test)]
mod tests {
    use super::{Catalogue, Translator};

    #[test]
    fn an_unknown_text_stays_and_is_noted() {
        let mut catalogue = Catalogue::chinese();
        assert_eq!(Translator::new(Some(&catalogue)).translate("never heard of"), "never heard of");
        assert_eq!(catalogue.missing(), ["never heard of"]);
        catalogue
            .add("[[text]]\nen = \"\"\"\nnever\nheard of {b1}\"\"\"\nzh = \"闻所未闻 {b1}\"")
            .unwrap();
        assert_eq!(
            Translator::new(Some(&catalogue)).translate("never heard of {b1}"),
            "闻所未闻 {b1}"
        );
        assert!(catalogue.add("[[text]]").is_err());
    }

    #[test]
    fn a_gap_takes_names_and_translated_phrases_and_no_other_english() {
        let catalogue = Catalogue::chinese();
        let mut translator = Translator::new(Some(&catalogue));
        translator.names.insert("orders");
        assert_eq!(translator.translate("15 orders were lost."), "orders 中有 15 条消息丢失了。");
        assert_eq!(translator.translate("7 orders were lost."), "orders 中有 7 条消息丢失了。");
        assert_eq!(translator.translate("leader, down"), "leader，已宕机");
        assert_eq!(catalogue.missing(), [""; 0]);
        assert_eq!(
            translator.translate("holds: 7 records checked under 1 client crash, 2 pauses; 3 sent records not covered"),
            "成立：检查了 7 条消息，经历了 1 次客户端崩溃，2 次暂停；3 条已发送的消息不在此列"
        );
        assert_eq!(translator.translate("generation 1, owns orders-0"), "第 1 代，分到 orders-0");
        assert_eq!(translator.translate("0..4, commit → 5"), "0..4，提交 → 5");
        translator.translate("15 precious orders were lost.");
        assert_eq!(catalogue.missing(), ["15 precious orders were lost."]);
    }
}
