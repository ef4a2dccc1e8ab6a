//! Finds the text around the part of a word that varies, so that a mask hides no more than that: `shipped:{now}`, `pay_{*}`.

use retrial_attribution::judge::{
    ids::{has_digit, is_time},
    ledger::Input,
    template::{generalise, has_placeholder},
};

/// What separates the parts of a word. A unit such as `ms` has none, and may change with its number.
const SEPARATORS: [char; 6] = [':', '-', '_', '.', '#', '@'];

/// Returns the patterns of the longest head and tail that all of these words have. Each word comes with the record whose id its output
/// has. Beside what varies there must be a name or a value of that record, since the digits of a date or of a time-based id are constant
/// only for a while.
pub(super) fn of(words: &[(&str, Option<&Input>)]) -> [String; 2] {
    let patterns = Vec::from_iter(words.iter().map(|(word, input)| match input {
        Some(input) if !has_placeholder(word) => generalise(word, input.slots()),
        _ => (*word).to_owned(),
    }));
    let Some((first, (word, input))) = patterns.first().zip(words.first()) else {
        return Default::default();
    };
    let is_fixed = |part: &str, separator: &str| {
        let is_hex =
            has_digit(part) && part.len() > 3 && part.chars().all(|it| it.is_ascii_hexdigit());
        (part.contains(char::is_alphabetic) && !is_hex && !is_time(part))
            || has_placeholder(part)
            || (separator == ":" && input.is_some_and(|input| input.has_value(part)))
    };
    let is_outside = |at: &usize| first[..*at].rfind('{') <= first[..*at].rfind('}');
    let cuts = first.match_indices(SEPARATORS).map(|(at, _)| at).filter(is_outside);
    let cuts = Vec::from_iter(cuts.filter(|_| !word.contains(['{', '}'])));
    let part = |index: usize| {
        let start = index.checked_sub(1).map_or(0, |before| cuts[before] + 1);
        &first[start..cuts.get(index).copied().unwrap_or(first.len())]
    };
    let head = cuts.iter().enumerate().rev().find_map(|(index, &at)| {
        let head = &first[..=at];
        let is_common = patterns.iter().all(|it| it.len() > head.len() && it.starts_with(head));
        (is_common && is_fixed(part(index), &first[at..=at])).then_some(head)
    });
    let head = head.unwrap_or_default();
    let tail = cuts.iter().enumerate().find_map(|(index, &at)| {
        let tail = &first[at..];
        let is_common =
            patterns.iter().all(|it| it.len() > head.len() + tail.len() && it.ends_with(tail));
        (is_common && is_fixed(part(index + 1), &first[at..=at])).then_some(tail)
    });
    [head, tail.unwrap_or_default()].map(str::to_owned)
}
