//! Splits a text about several inputs into one for each: `charged order-1 25, order-2 40.` is a head, elements, and a tail.
//!
//! Each part has the head, one element and the tail, and is then compared like any other text. So every word is compared wherever
//! the text is cut, and a bad cut can only make parts differ.

use std::ops::Range;

use crate::judge::{
    ids::{InputIndex, has_digit},
    template::{has_placeholder, read_value, skeleton, words},
};

/// The most words of an element before its first id, and of a tail.
const MAX_WORDS: usize = 24;
/// The most ids in one element.
const MAX_IDS: usize = 4;

struct Text<'t> {
    text: &'t str,
    words: Vec<&'t str>,
    /// The patterns of the texts about one input.
    patterns: &'t [&'t str],
}

/// Returns the parts, each with its input; `None` if the text is no batch. Without `patterns`, the elements must differ only in
/// words with digits.
pub fn split(
    text: &str,
    patterns: &[&str],
    find: &dyn Fn(&str) -> Vec<InputIndex>,
) -> Option<Vec<(Option<InputIndex>, String)>> {
    let text = Text { text, words: words(text), patterns };
    let named = Vec::from_iter(text.words.iter().map(|word| find(word)));
    let ids = Vec::from_iter(
        named.iter().enumerate().filter_map(|(at, named)| Some((at, *named.first()?))),
    );
    let is_single = |pattern: &&str| read_value(pattern, text.text, None).is_some();
    if named.iter().any(|named| named.iter().any(|work| *work != named[0]))
        || (ids.iter().all(|id| id.1 == ids[0].1)
            && (patterns.is_empty() || patterns.iter().any(is_single)))
    {
        return None;
    }
    let mut cuts = Vec::new();
    for size in (1..=MAX_IDS).rev().filter(|size| ids.len() > *size && ids.len() % size == 0) {
        if ids.chunks(size).any(|it| it.iter().any(|id| id.1 != it[0].1)) {
            continue;
        }
        let gaps = (size..ids.len()).step_by(size).map(|at| ids[at].0 - ids[at - 1].0 - 1);
        for lead in 0..=gaps.chain([ids[0].0, MAX_WORDS]).min()? {
            for end in (ids.last()?.0 + 1..=text.words.len()).rev().take(MAX_WORDS) {
                let starts = ids.iter().step_by(size).map(|id| id.0 - lead);
                let bounds = Vec::from_iter(starts.chain([end]));
                cuts.push((text.score(&bounds), size, bounds));
            }
        }
    }
    let (_, size, bounds) =
        cuts.into_iter().rev().filter(|cut| cut.0 > (0, false)).max_by_key(|cut| cut.0)?;
    let mut parts = Vec::new();
    for (element, element_ids) in bounds.windows(2).zip(ids.chunks(size)) {
        // An element without an id, such as that of a malformed record, is a part of its own.
        let mut ends = (element_ids[size - 1].0 + 1..=element[1]).rev().take(MAX_WORDS);
        let end = ends
            .find(|end| text.fit(&text.part(&bounds, element[0]..*end)) > 0)
            .unwrap_or(element[1]);
        parts.push((Some(element_ids[0].1), text.part(&bounds, element[0]..end)));
        parts.extend((end < element[1]).then(|| (None, text.part(&bounds, end..element[1]))));
    }
    Some(parts)
}

impl Text<'_> {
    /// Returns the head, the words of one element, and the tail. `bounds` has the first word of each element, and of the tail.
    fn part(&self, bounds: &[usize], element: Range<usize>) -> String {
        let start = |word: usize| self.words[word].as_ptr().addr() - self.text.as_ptr().addr();
        let end = |next: usize| start(next - 1) + self.words[next - 1].len();
        // The full stop of a sentence is in its last word.
        let last =
            self.text[..end(bounds[bounds.len() - 1])].trim_end_matches(['.', ':', '!']).len();
        let element = start(element.start).min(last)..end(element.end).min(last);
        [&self.text[..start(bounds[0])], &self.text[element], &self.text[last..]].concat()
    }

    /// Returns 0 unless a part has the separators of a pattern, and otherwise 1 more than the words that they can share.
    fn fit(&self, part: &str) -> usize {
        let alike = self.patterns.iter().filter(|pattern| skeleton(pattern) == skeleton(part));
        let shared = alike.map(|pattern| {
            let pairs = words(pattern).into_iter().zip(words(part));
            1 + pairs
                .filter(|(expected, actual)| expected == actual || has_placeholder(expected))
                .count()
        });
        shared.max().unwrap_or(0)
    }

    /// Rates a cut by how well its first and last parts fit, and by whether all elements are alike.
    fn score(&self, bounds: &[usize]) -> (usize, bool) {
        let form = |element: &[usize]| {
            self.words[element[0]..element[1]].iter().map(|word| (!has_digit(word)).then_some(word))
        };
        let outer = [0, bounds.len() - 2]
            .map(|at| self.fit(&self.part(bounds, bounds[at]..bounds[at + 1])));
        (outer[0] + outer[1], bounds.windows(2).all(|element| form(element).eq(form(bounds))))
    }
}
