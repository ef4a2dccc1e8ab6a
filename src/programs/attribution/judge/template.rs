//! Compares the fields of an output with the content that a contract gives it.

use std::collections::{BTreeMap, BTreeSet};

use indexmap::IndexMap;
use retrial_history::Content;
use retrial_plan::{longest_match, matches_parts, matches_pattern, shortened};

use crate::judge::ids::{Slots, is_unmistakable};

/// A tree, as the value of each leaf by its path: `value.items[2].sku`.
pub type Fields = BTreeMap<String, String>;

/// The placeholder of a masked value.
pub const MASKED: &str = "{*}";

/// The `content` of an output in a contract.
pub type Template = IndexMap<String, String>;

/// The placeholder of a value that is taken from the serial run.
pub const SERIAL: &str = "{serial}";

/// The placeholder of any text, which may be empty.
pub const ANY: &str = "{...}";

/// Begins the name of a variable whose value several records may have: `{$same:pin}`.
pub const NOT_UNIQUE: &str = "same:";

/// A longer value would hide the rest of a contract.
pub const MAX_VALUE_BYTES: usize = 240;

/// Begins the placeholder of a number to which each record adds an amount: `{+25}`, `{+value.amount}`, `{+-value.amount}`.
pub const ADDS: &str = "{+";

/// The words of the record, if it is known. Otherwise a placeholder that names one of its fields matches any word.
pub type Known<'k> = Option<&'k Slots>;

/// Returns the amount that a pattern names for a record, in millionths; `None` unless it is that of a sum.
pub fn amount(pattern: &str, record: &Content) -> Option<i64> {
    let inside = pattern.strip_prefix(ADDS)?.strip_suffix('}')?;
    let (sign, name) = inside.strip_prefix('-').map_or((1.0, inside), |name| (-1.0, name));
    let field = record.fields.iter().find(|field| *field.name == *name);
    Some(increment(0.0, sign * field.map_or(name, |field| &field.value).parse::<f64>().ok()?))
}

fn is_separator(character: char) -> bool {
    matches!(
        character,
        ' ' | '\t'
            ..='\r'
                | ','
                | ';'
                | '|'
                | '/'
                | '&'
                | '?'
                | '='
                | '('
                | ')'
                | '['
                | ']'
                | '"'
                | '\''
                | '\\'
    )
}

/// Splits a value into words, each of which a placeholder may stand for.
pub fn words(text: &str) -> Vec<&str> {
    text.split(is_separator).filter(|word| !word.is_empty()).collect()
}

/// Replaces each word, given its position, and keeps what is between them.
pub fn map_words(text: &str, mut replace: impl FnMut(usize, &str) -> String) -> String {
    let (mut mapped, mut position) = (String::new(), 0);
    for piece in text.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        if !word.is_empty() {
            mapped += &replace(position, word);
            position += 1;
        }
        mapped += &piece[word.len()..];
    }
    mapped
}

/// Returns the separators of a text, with `w` for each word. Spaces count as one, since they may pad a number.
pub fn skeleton(text: &str) -> String {
    let (mut skeleton, mut last) = (String::new(), '\0');
    for character in text.chars() {
        let kind = if is_separator(character) { character } else { 'w' };
        if kind != last || !matches!(kind, 'w' | ' ') {
            skeleton.push(kind);
        }
        last = kind;
    }
    skeleton
}

pub fn is_null(value: &str) -> bool {
    matches!(words(value)[..], [] | ["null"])
}

/// Returns the value of a field that is one number.
pub fn number(fields: &Fields, name: &str) -> Option<f64> {
    fields.get(name)?.parse().ok().filter(|number: &f64| number.is_finite())
}

/// Returns the difference of two numbers in millionths, which hides the rounding errors of a sum.
pub fn increment(from: f64, to: f64) -> i64 {
    ((to - from) * 1e6).round() as i64
}

/// Returns the fields as they are compared, with `{*}` for each masked word; `None` unless they match the template.
pub fn read(template: &Template, fields: &Fields, known: Known<'_>) -> Option<Fields> {
    if template.keys().any(|name| !name.contains('*') && !fields.contains_key(name)) {
        return None;
    }
    let mut compared = Fields::new();
    for (name, value) in fields {
        match template.get(name) {
            Some(pattern) => _ = compared.insert(name.clone(), read_value(pattern, value, known)?),
            // A generated name is masked together with its value.
            None if longest_match(template, name)?.1 == MASKED => {}
            None => {
                let pattern = longest_match(template, name)?.1;
                compared.insert(name.clone(), read_value(pattern, value, known)?);
            }
        }
    }
    Some(compared)
}

/// Like [`read`], for one field.
pub fn read_value(pattern: &str, value: &str, known: Known<'_>) -> Option<String> {
    match pattern {
        MASKED => return (!is_null(value)).then(|| MASKED.to_owned()),
        _ if pattern == SERIAL || pattern == value => return Some(value.to_owned()),
        _ if !pattern.contains('{') => return None,
        _ if pattern.contains(ANY) => {
            let parts = pattern
                .split(ANY)
                .map(|part| known.map_or(part.to_owned(), |input| fill(part, input)));
            return matches_parts(Vec::from_iter(parts).iter().map(String::as_str), value)
                .then(|| MASKED.to_owned());
        }
        _ if skeleton(pattern) != skeleton(value) => return None,
        _ => {}
    }
    let pairs = words(pattern).into_iter().zip(words(value));
    let compared: Vec<_> = pairs
        .map(|(expected, actual)| read_word(expected, actual, known))
        .collect::<Option<_>>()?;
    Some(map_words(pattern, |at, _| compared[at].clone()))
}

/// Splits the pattern of a word into the text before its mask, time or variable, that placeholder, and the text after it.
pub fn around_mask(pattern: &str) -> Option<[&str; 3]> {
    let start = [MASKED, "{$", "{now", "{kept:"].iter().find_map(|mark| pattern.find(mark))?;
    let end = start + pattern[start..].find('}')? + 1;
    Some([&pattern[..start], &pattern[start..end], &pattern[end..]])
}

/// Returns such a pattern as it is compared: `shipped:{*}` for `shipped:{now}`.
fn with_plain_mask(pattern: &str) -> Option<String> {
    around_mask(pattern).map(|[head, _, tail]| [head, MASKED, tail].concat())
}

/// Returns the name of the variable in a pattern such as `pay_{$id}`, and its value in a word.
pub fn bind<'p, 'w>(pattern: &'p str, word: &'w str) -> Option<(&'p str, &'w str)> {
    let [head, placeholder, tail] = around_mask(pattern)?;
    let variable = placeholder.strip_prefix("{$")?.strip_suffix('}')?;
    Some((variable, word.strip_prefix(head)?.strip_suffix(tail)?))
}

fn read_word(pattern: &str, word: &str, known: Known<'_>) -> Option<String> {
    let inside = |start| pattern.strip_prefix(start)?.strip_suffix('}');
    if let Some(masked) = with_plain_mask(pattern) {
        let masked = known.map_or(masked.clone(), |input| fill(&masked, input));
        let is_null = ["", "null"].iter().any(|null| masked.replace(MASKED, null) == word);
        // A placeholder whose value is not known matches any text.
        let head = masked.split('{').take(1);
        let rest =
            masked.split('{').skip(1).map(|it| it.split_once('}').map_or(it, |(_, rest)| rest));
        let parts = Vec::from_iter(head.chain(rest)).into_iter();
        return (!is_null && matches_parts(parts, word)).then_some(masked);
    } else if let Some(choices) = inside("{any:") {
        return choices.split(':').any(|choice| choice == word).then(|| MASKED.to_owned());
    }
    let is_match = if pattern == word || pattern == SERIAL {
        true
    } else if pattern.starts_with(ADDS) {
        word.parse::<f64>().is_ok()
    } else {
        known.map_or(has_placeholder(pattern), |input| fill(pattern, input) == word)
    };
    is_match.then(|| word.to_owned())
}

/// True if a pattern matches other words than those of the serial run.
pub fn has_mask(pattern: &str) -> bool {
    [MASKED, ANY, "{any:"].iter().any(|mask| pattern.contains(mask))
}

/// True if a pattern has the placeholder of a time.
pub fn has_clock(pattern: &str) -> bool {
    pattern.contains("{now") || pattern.contains("{kept:now")
}

pub fn has_placeholder(text: &str) -> bool {
    text.split_once('{').is_some_and(|(_, rest)| rest.contains('}'))
}

/// Replaces the placeholders that name a field of the record.
pub fn fill(pattern: &str, input: &Slots) -> String {
    let mut pieces = pattern.split('{');
    let head = pieces.next().unwrap_or_default().to_owned();
    pieces.fold(head, |text, piece| {
        match piece.split_once('}').and_then(|(name, rest)| Some((input.get(name)?, rest))) {
            Some((value, rest)) => text + value + rest,
            None => text + "{" + piece,
        }
    })
}

/// Replaces the unmistakable words of a record with their placeholders, so that [`fill`] gives the text again.
pub fn generalise(text: &str, input: &Slots) -> String {
    let mut copied: Vec<_> = input.iter().filter(|(_, word)| is_unmistakable(word)).collect();
    copied.sort_by_key(|(_, word)| std::cmp::Reverse(word.len()));
    copied
        .into_iter()
        .fold(text.to_owned(), |text, (slot, word)| text.replace(word, &format!("{{{slot}}}")))
}

/// Returns the template with the words of a record, and with `{*}` for all its other placeholders.
pub fn instantiate(template: &Template, input: &Slots) -> Fields {
    let instantiated = template.iter().map(|(name, pattern)| {
        let value = map_words(&fill(pattern, input), |_, word| {
            with_plain_mask(word)
                .unwrap_or_else(|| if has_placeholder(word) { MASKED } else { word }.to_owned())
        });
        (name.clone(), value)
    });
    instantiated.collect()
}

/// Returns the names of the fields that differ from what is expected. Both are as [`read`] or [`instantiate`] returns them,
/// or unmasked.
pub fn differences<'f>(actual: &'f Fields, expected: &'f Fields) -> Vec<&'f String> {
    let names: BTreeSet<_> = actual.keys().chain(expected.keys()).collect();
    let differs = |name: &&String| match (actual.get(*name), expected.get(*name)) {
        (Some(actual), Some(expected)) => {
            read_value(expected, actual, Some(&Slots::new())).is_none()
        }
        (Some(_), None) => {
            expected.iter().all(|(key, value)| value != MASKED || !matches_pattern(key, name))
        }
        (None, _) => !name.contains('*'),
    };
    names.into_iter().filter(differs).collect()
}

/// Describes the first differences: `state is failed instead of paid`.
pub fn contrast(actual: &Fields, expected: &Fields) -> String {
    let described = differences(actual, expected).into_iter().take(3).map(|name| {
        let shown = |fields: &Fields| {
            fields
                .get(name)
                .map(|value| shortened(if value.is_empty() { "empty" } else { value }, 80))
        };
        match (shown(actual), shown(expected)) {
            (Some(actual), Some(expected)) => format!("{name} is {actual} instead of {expected}"),
            (Some(actual), None) => format!("{name} is new ({actual})"),
            (None, _) => format!("{name} is missing"),
        }
    });
    described.collect::<Vec<_>>().join(", ")
}

/// Returns a value, or its checksum if it is long.
pub fn abridged(value: &str) -> String {
    match value.len() {
        ..=MAX_VALUE_BYTES => value.to_owned(),
        _ => format!("{{crc32c:{:08x}}}", crc32c::crc32c(value.as_bytes())),
    }
}

/// Writes the beginning of some fields, for a message.
pub fn quoted<'f>(fields: impl IntoIterator<Item = (&'f String, &'f String)>) -> String {
    Content::of(fields.into_iter().map(|(name, value)| (&**name, &**value))).to_string()
}
