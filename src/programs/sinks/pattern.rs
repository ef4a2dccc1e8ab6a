//! Matches printed lines and HTTP calls against the effect patterns of a scenario.

use percent_encoding::percent_decode_str;
use regex::Regex;
use retrial_history::{EffectMatch, Field};

use crate::content::Decoder;

/// The placeholders and their regular expressions.
const PLACEHOLDERS: [(&str, &str); 8] = [
    ("*", ".*?"),
    ("record", ".+?"),
    ("records", ".*?"),
    ("key", r"[^\s,;]+?"),
    ("value", ".+?"),
    ("topic", r"[\w.-]+"),
    ("partition", "[0-9]+"),
    ("offset", "[0-9]+"),
];

/// The pattern of a line or of a path.
pub(crate) struct Pattern {
    whole: Regex,
    anywhere: Regex,
    /// The number of characters outside of placeholders.
    pub length: usize,
    /// The text before the first placeholder.
    start: String,
    /// The placeholder of each capture.
    names: Vec<&'static str>,
    is_path: bool,
    /// Its effect, without captures.
    pub effect: EffectMatch,
}

impl Pattern {
    /// Compiles the pattern of a line.
    pub fn of_line(text: &str, effect: EffectMatch) -> Result<Self, regex::Error> {
        Pattern::new(text.trim(), false, effect)
    }

    /// Compiles the pattern of a URL path, in which a placeholder matches within one segment.
    pub fn of_path(text: &str, effect: EffectMatch) -> Result<Self, regex::Error> {
        Pattern::new(text.trim_end_matches('/'), true, effect)
    }

    fn new(text: &str, is_path: bool, effect: EffectMatch) -> Result<Self, regex::Error> {
        let any = if is_path { "[^/]" } else { "." };
        let mut expression = String::new();
        let mut names = Vec::new();
        let mut length = 0;
        let mut rest = text;
        while let Some(character) = rest.chars().next() {
            let placeholder = PLACEHOLDERS.iter().find_map(|(name, meaning)| {
                Some((*name, meaning, rest.strip_prefix(&format!("{{{name}}}"))?))
            });
            if let Some((name, meaning, after)) = placeholder {
                let meaning = meaning
                    .strip_prefix('.')
                    .map_or_else(|| (*meaning).to_owned(), |count| format!("{any}{count}"));
                expression += &format!("({meaning})");
                names.push(name);
                rest = after;
            } else {
                expression += &regex::escape(character.encode_utf8(&mut [0; 4]));
                length += 1;
                rest = &rest[character.len_utf8()..];
            }
        }
        Ok(Pattern {
            whole: Regex::new(&format!("^{expression}$"))?,
            anywhere: Regex::new(&expression)?,
            start: text.split('{').next().unwrap_or_default().to_owned(),
            length,
            names,
            is_path,
            effect,
        })
    }

    /// Returns the text of the placeholders if the whole text matches.
    pub fn capture(&self, text: &str) -> Option<EffectMatch> {
        let found = self.whole.captures(text)?;
        let mut decoder = Decoder::default();
        let (mut topic, mut partition, mut offset) = (None, None, None);
        for (name, text) in self.names.iter().zip(found.iter().skip(1)) {
            let text = text?.as_str();
            let text = if self.is_path {
                percent_decode_str(text).decode_utf8_lossy()
            } else {
                text.into()
            };
            match *name {
                "*" if self.is_path => {}
                "*" => _ = decoder.scalar(Field::SKIPPED, &text),
                "topic" => topic = Some(text),
                "partition" => partition = Some(text.parse::<i32>().ok()?),
                "offset" => offset = Some(text.parse::<i64>().ok()?),
                "records" => add_list(&mut decoder, &text),
                _ => _ = decoder.text(Field::CAPTURED, &text),
            }
        }
        if let Some(offset) = offset {
            let partition = partition.map(|it| format!("{}-{it}", topic.unwrap_or_default()));
            decoder.scalar(Field::PLACE, &format!("{}@{offset}", partition.unwrap_or_default()));
        }
        let identifies = self.names.iter().any(|it| !matches!(*it, "*" | "topic" | "partition"));
        Some(EffectMatch { captured: identifies.then(|| decoder.finish()), ..self.effect.clone() })
    }

    /// True if the pattern's prefix occurs twice at the start, because an earlier line was left unterminated.
    pub fn begins_twice(&self, line: &str) -> bool {
        !self.start.is_empty()
            && line.strip_prefix(&self.start).is_some_and(|rest| rest.starts_with(&self.start))
    }

    /// True if an unterminated line could be the start of a match: it matches, or it ends just before the first
    /// placeholder.
    pub fn may_continue(&self, line: &str) -> bool {
        line == self.start.trim_end() || self.whole.is_match(line)
    }

    /// Returns a partial match if the pattern occurs anywhere in the text.
    pub fn find_part(&self, text: &str) -> Option<EffectMatch> {
        self.anywhere
            .is_match(text)
            .then(|| EffectMatch { is_partial: true, ..self.effect.clone() })
    }
}

/// Adds the elements of a list as any language prints it: `a,b`, `[a b]`, `{'a', 'b'}` or `[{"id": 1}, {"id": 2}]`.
fn add_list(decoder: &mut Decoder, list: &str) {
    let mut all = elements(list);
    if let [one] = all[..] {
        let is_object = one.starts_with('{') && one.contains("\":");
        let inner = one.strip_prefix(OPENING).and_then(|it| it.strip_suffix(CLOSING));
        all = inner.filter(|_| !is_object).map_or(all, elements);
    }
    if all.is_empty() {
        decoder.scalar(Field::CAPTURED, "[]");
    }
    for (index, element) in all.into_iter().enumerate() {
        let unquoted = element.strip_prefix('\'').and_then(|it| it.strip_suffix('\''));
        decoder.text(&format!("{}[{index}]", Field::CAPTURED), unquoted.unwrap_or(element));
    }
}

const OPENING: [char; 3] = ['[', '(', '{'];
const CLOSING: [char; 3] = [']', ')', '}'];

/// Splits a text at the separators that are outside of brackets and double quotes.
fn elements(text: &str) -> Vec<&str> {
    let (mut depth, mut is_quoted, mut is_escaped) = (0_usize, false, false);
    let is_separator = |character: char| {
        is_quoted ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        if !is_quoted {
            depth += usize::from(OPENING.contains(&character));
            depth = depth.saturating_sub(CLOSING.contains(&character).into());
        }
        depth == 0 && !is_quoted && (character.is_whitespace() || ",;|".contains(character))
    };
    text.split(is_separator).filter(|it| !it.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::content::tests::shown;

    fn effect() -> EffectMatch {
        EffectMatch { effect: "effect".into(), captured: None, is_partial: false }
    }

    fn captured(pattern: &str, line: &str) -> String {
        let found = Pattern::of_line(pattern, effect()).unwrap().capture(line);
        shown(&found.unwrap().captured.unwrap())
    }

    #[test]
    fn placeholders_become_fields() {
        assert_eq!(captured("{*} paid {key}", "INFO paid k3"), "{*}=INFO {record}=k3");
        assert_eq!(captured("paid {value}", r#"paid {"id": 3}"#), "{record}.id=3");
        assert_eq!(captured("{offset} {topic} {partition}", "17 a-b 0"), "{offset}=a-b-0@17");
        assert_eq!(captured("{partition}:{offset}", "0:17"), "{offset}=-0@17");
        assert_eq!(captured("at {offset}", "at 17"), "{offset}=@17");
    }

    #[test]
    fn a_list_is_split_in_any_notation() {
        for list in ["a,b", "[a b]", "{'a', 'b'}", r#"["a","b"]"#] {
            assert_eq!(captured("{records}", list), "{record}[0]=a {record}[1]=b");
        }
        for list in [r#"[{"a": "\"], "}]"#, r#"{"a": "\"], "}"#] {
            assert_eq!(captured("{records}", list), "{record}[0].a=\"], ");
        }
        assert_eq!(captured("{records}", "[]"), "{record}=[]");
    }

    #[test]
    fn a_placeholder_in_a_path_matches_one_segment() {
        let pattern = Pattern::of_path("/{*}/{record}/", effect()).unwrap();
        assert_eq!(shown(&pattern.capture("/v1/a%2Fb").unwrap().captured.unwrap()), "{record}=a/b");
        assert_eq!(pattern.capture("/v1/a/b"), None);
        assert!(pattern.find_part("/v1/a/b").unwrap().is_partial);
        assert_eq!(Pattern::of_path("/{*}", effect()).unwrap().capture("/a"), Some(effect()));
    }

    #[test]
    fn torn_lines_are_recognised() {
        let pattern = Pattern::of_line("paid {record}", effect()).unwrap();
        assert!(pattern.begins_twice("paid paid k1") && !pattern.begins_twice("paid k1"));
        assert!(pattern.may_continue("paid") && !pattern.may_continue("waiting"));
    }
}
