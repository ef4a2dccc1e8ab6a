//! Compares the text that `{*}` matches in the lines of one effect.
//!
//! Timestamps, thread names and logger names vary between lines and are irrelevant. But a word that indicates failure,
//! or an extra word before the pattern's own, may reverse the meaning: compare `ERROR not charged 4` with `INFO charged
//! 3`.

use std::collections::BTreeSet;

const NEGATIONS: [&str; 5] = ["not", "never", "cannot", "no", "unable"];
const FAILURES: [&str; 9] =
    ["error", "err", "warn", "warning", "fatal", "severe", "critical", "failed", "failure"];

/// The text that one `{*}` has matched.
#[derive(Clone, Debug)]
pub(crate) struct Skipped {
    pub text: String,
    /// True if the pattern continues with a lower-case word, as in the middle of a sentence.
    pub is_before_word: bool,
}

/// The parts of a [`Skipped`] that may change the meaning of a line.
#[derive(Clone)]
pub(crate) struct Wording {
    negations: BTreeSet<String>,
    has_failure: bool,
    /// The number of words outside of brackets.
    length: usize,
    /// The last word, if it has only letters and may belong to the pattern's sentence.
    last: Option<String>,
}

impl Wording {
    /// Analyses the text. Words for which `is_data` is true come from the record and are ignored.
    pub fn new(skipped: &Skipped, is_data: impl Fn(&str) -> bool) -> Self {
        let words = skipped.text.split(|it: char| !it.is_alphanumeric() && !"-_.".contains(it));
        let mut words: BTreeSet<String> = words
            .map(|word| word.trim_end_matches('.'))
            .filter(|word| !is_data(word))
            .map(str::to_lowercase)
            .collect();
        let has_failure = FAILURES.iter().any(|word| words.contains(*word));
        words.retain(|word| NEGATIONS.contains(&word.as_str()));
        let mut depth = 0_usize;
        let outside = skipped.text.split(|character: char| {
            depth += usize::from("[(".contains(character));
            let is_inside = depth > 0;
            depth = depth.saturating_sub(usize::from("])".contains(character)));
            is_inside || character.is_whitespace()
        });
        let last = skipped.text.split_whitespace().next_back().filter(|word| {
            skipped.is_before_word && word.chars().all(char::is_alphabetic) && !is_data(word)
        });
        Wording {
            negations: words,
            has_failure,
            length: outside.filter(|word| !word.is_empty()).count(),
            last: last.map(str::to_lowercase),
        }
    }

    /// True if the two lines may differ in meaning.
    pub fn differs(&self, other: &Wording) -> bool {
        let longer = if self.length > other.length { self } else { other };
        self.negations != other.negations
            || self.has_failure != other.has_failure
            || (self.length != other.length && self.last != other.last && longer.last.is_some())
    }

    /// True if it negates the word of the pattern that follows it.
    pub fn negates(&self) -> bool {
        self.last.as_ref().is_some_and(|word| self.negations.contains(word))
    }
}
