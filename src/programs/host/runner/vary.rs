//! Gives the records and requests of a plan other contents, so that a further run shows what depends on those.

use retrial_plan::{Plan, TextTemplate, payloads::Generator};
use retrial_schemas::Schemas;

const SEPARATORS: [char; 14] =
    [' ', '\t', '"', ',', ';', '|', '=', '&', '[', ']', '{', '}', '<', '>'];

/// Changes each number that stands by itself, unlike one in a date, an id or a placeholder. The length stays the same, and so does
/// the timing of a run.
pub(super) fn numbers(plan: &mut Plan) {
    let other = |word: &str| word.parse::<f64>().ok().and_then(|_| with_other_digit(word));
    values(plan).for_each(|text| map_words(text, other));
}

/// Changes every word of the keys and the values. Returns false if a schema does not allow that, such as one with an enum.
pub(super) fn words(plan: &mut Plan) -> bool {
    values(plan).for_each(|text| map_words(text, other_word));
    plan.producers
        .values_mut()
        .flat_map(|own| &mut own.key)
        .for_each(|key| map_words(key, other_word));
    let mut schemas = Schemas::new(plan).expect("the plan's schemas are checked");
    plan.producers.iter().filter(|(_, producer)| !producer.is_program()).all(|(name, producer)| {
        Generator::new(name, producer, &mut schemas).is_ok_and(|own| own.validate().is_ok())
    })
}

fn values(plan: &mut Plan) -> impl Iterator<Item = &mut TextTemplate> {
    let values =
        plan.producers.values_mut().flat_map(|own| own.samples.iter_mut().chain([&mut own.value]));
    let bodies =
        plan.callers.values_mut().flat_map(|own| own.samples.iter_mut().chain(&mut own.body));
    values.chain(bodies)
}

/// Replaces the words that are data: not the names of fields, a schema before its payload, or placeholders and their affixes.
fn map_words(TextTemplate(text): &mut TextTemplate, replace: impl Fn(&str) -> Option<String>) {
    let start = text.find("\"schema\"").and(text.rfind("\"payload\"")).unwrap_or(0);
    let (mut mapped, mut at) = (text[..start].to_owned(), start);
    for piece in text[start..].split_inclusive(SEPARATORS) {
        let word = piece.trim_start_matches(':').trim_end_matches(SEPARATORS);
        let from = at + piece.len() - piece.trim_start_matches(':').len();
        let (before, after) = (&text[..from], &text[from + word.len()..]);
        let is_name = after.starts_with('=')
            || before.ends_with('<')
            || after.split_once('"').is_some_and(|(_, rest)| rest.trim_start().starts_with(':'));
        let is_placeholder = before.ends_with(['{', '}']) || after.starts_with('{');
        let other = replace(word).filter(|_| !is_name && !is_placeholder);
        mapped += &other.map_or(piece.to_owned(), |other| piece.replacen(word, &other, 1));
        at += piece.len();
    }
    *text = mapped;
}

fn next(character: char) -> char {
    match character {
        '9' | 'z' | 'Z' => char::from(character as u8 - 1),
        _ if character.is_ascii_alphanumeric() => char::from(character as u8 + 1),
        _ if character.is_alphabetic() => 'x',
        _ => character,
    }
}

fn with_other_digit(word: &str) -> Option<String> {
    let at = word.rfind(|own: char| own.is_ascii_digit())?;
    Some(format!("{}{}{}", &word[..at], next(word.as_bytes()[at].into()), &word[at + 1..]))
}

/// Changes as much of a word as its parser is likely to allow: each digit of a short number, and each letter and the length of a
/// text. A date, a UUID or a Unix time stays one, and so does an escape sequence.
fn other_word(word: &str) -> Option<String> {
    const MAX_DIGITS: usize = 8;
    let (plain, escaped) = word.split_at(word.find('\\').unwrap_or(word.len()));
    let is_syntax = |own: char| own.is_ascii_hexdigit() || "TZ".contains(own);
    let other: String = match (plain, with_other_digit(plain)) {
        ("null", _) => return None,
        ("true", _) => "false".into(),
        ("false", _) => "true".into(),
        (_, Some(_))
            if plain.len() <= MAX_DIGITS
                && plain.chars().all(|own| own.is_ascii_digit() || "-.".contains(own)) =>
        {
            plain.chars().map(next).collect()
        }
        (_, Some(other)) => {
            other.chars().map(|own| if is_syntax(own) { own } else { next(own) }).collect()
        }
        _ if plain.contains(char::is_alphabetic) => plain.chars().map(next).chain(['x']).collect(),
        _ => return None,
    };
    Some(other + escaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn varied(vary: fn(&mut Plan), value: &str) -> String {
        let text = format!(
            "scenario = 1\ntitle = 't'\n[topics.orders]\n[producers.shop]\ntopic = 'orders'\nrecords = 1\nvalue = '{value}'"
        );
        let scenario =
            retrial_scenario::Scenario::load("t", "t.scenario.toml", &text, &[]).unwrap();
        let mut plan = Plan::clone(&scenario.plan);
        vary(&mut plan);
        plan.producers["shop"].value.0.clone()
    }

    #[test]
    fn only_numbers_that_stand_by_themselves_are_varied() {
        assert_eq!(
            varied(
                numbers,
                r#"{"id":"o-{i}","n":25,"all": [-1.9,"7"],"at":"2026-01-01 23:59:59","v":"é2"}"#
            ),
            r#"{"id":"o-{i}","n":26,"all": [-1.8,"8"],"at":"2026-01-01 23:59:59","v":"é2"}"#
        );
    }

    #[test]
    fn each_word_that_is_data_is_varied_however_short() {
        for (value, expected) in [
            (
                r#"{"id":"o-{i}x","to":"DE","sku":"a-77","vip":true,"no":null}"#,
                r#"{"id":"o-{i}x","to":"EFx","sku":"a-78","vip":false,"no":null}"#,
            ),
            (
                r#"{"first name" : "Zoë Z", "note": "a\nb"}"#,
                r#"{"first name" : "Ypxx Yx", "note": "bx\nb"}"#,
            ),
            (
                r#"{"schema": {"type": "string"}, "payload": "DE"}"#,
                r#"{"schema": {"type": "string"}, "payload": "EFx"}"#,
            ),
            ("<order><to>DE</to></order>", "<order><to>EFx</to></order>"),
            ("to=DE&n=29&at=2026-01-01T10:00:00Z", "to=EFx&n=38&at=2026-01-01T10:00:01Z"),
        ] {
            assert_eq!(varied(|plan| assert!(words(plan)), value), expected);
        }
    }
}
