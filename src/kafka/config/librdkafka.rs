//! Finds a property and reads its value as librdkafka does (`rd_kafka_conf_set`).

use super::{
    side::Side,
    table::{
        Kind,
        librdkafka::{PARTITIONERS, POINTER, Property, global, of_topics},
    },
    values::{Refusal, choose, expected_number},
};

/// Returns the property of this name. The prefix `topic.` selects a topic property.
pub(crate) fn find(side: Side, name: &str) -> Option<&'static Property> {
    let unprefixed = name.strip_prefix("topic.").unwrap_or(name);
    let of_topic = || of_topics(side).iter().find(|(own, _)| *own == unprefixed);
    global(side).find(|(own, _)| *own == name).or_else(of_topic)
}

/// True if no global property has the name of this topic property.
pub(crate) fn is_only_of_topics(side: Side, name: &str) -> bool {
    global(side).all(|(own, _)| *own != name)
}

/// Returns the names of a side's properties.
pub(crate) fn names(side: Side) -> impl Iterator<Item = &'static str> {
    global(side).chain(of_topics(side)).map(|(name, _)| *name)
}

/// Returns the canonical form of a value. librdkafka skips white space before a value, except a boolean, and none after
/// it.
pub(crate) fn read(&(name, kind): &Property, text: &str) -> Result<String, Refusal> {
    let trimmed = text.trim_ascii_start();
    let read = match kind {
        Kind::Boolean => match text.to_ascii_lowercase().as_str() {
            "true" | "t" | "1" => Ok("true".into()),
            "false" | "f" | "0" => Ok("false".into()),
            _ => Err("expected true, t, 1, false, f or 0".into()),
        },
        Kind::Int { .. } if name.ends_with("acks") && text.eq_ignore_ascii_case("all") => {
            Ok("all".into())
        }
        Kind::Int { min, max } | Kind::Long { min, max } => {
            return number(integer_prefix(trimmed), min, max);
        }
        Kind::Double { min, max } => return number(float_prefix(trimmed), min, max),
        // This is a string with a validator, so its case counts.
        Kind::OneOf(allowed) if kind == PARTITIONERS => choose(trimmed, allowed, false),
        Kind::OneOf(allowed) => choose(trimmed, allowed, true),
        Kind::List(_) if text.is_empty() => Err("expected at least one flag".into()),
        Kind::List(allowed) => {
            let flags = text.split(',').map(str::trim_ascii_start);
            let flags = flags.map(|flag| flag.strip_prefix(['+', '-']).unwrap_or(flag));
            let mut flags = flags.filter(|flag| !flag.is_empty());
            flags.try_for_each(|flag| choose(flag, allowed, true).map(drop)).map(|()| text.into())
        }
        POINTER => Err("only a function of librdkafka's API can set it".into()),
        Kind::Text
            if name == "partition.assignment.strategy"
                && text.split(',').any(|it| it.trim_start().ends_with(' ')) =>
        {
            Err("expected no space after an assignor".into())
        }
        Kind::Text | Kind::Password => Ok(trimmed.into()),
    };
    read.map_err(Refusal::Invalid)
}

/// Checks a number that was read from the start of a value. librdkafka ignores the rest, so that `5s` is 5 ms. That is
/// seldom what its user means.
fn number<N>(prefix: Option<(N, bool)>, min: N, max: N) -> Result<String, Refusal>
where
    N: PartialOrd + Copy + std::fmt::Display,
{
    match prefix.filter(|(number, _)| (min..=max).contains(number)) {
        Some((number, true)) => Ok(number.to_string()),
        Some((number, false)) => Err(Refusal::NotModelled(format!(
            "librdkafka would read it as {number}; {}",
            expected_number(min, max)
        ))),
        None => Err(Refusal::Invalid(expected_number(min, max))),
    }
}

/// Returns the result of `(int) strtol(text, &end, 0)`, and whether it is all that the text says.
fn integer_prefix(text: &str) -> Option<(i64, bool)> {
    let sign = if text.starts_with('-') { "-" } else { "" };
    let (radix, rest) = match text.strip_prefix(['+', '-']).unwrap_or(text) {
        rest if rest.starts_with("0x") || rest.starts_with("0X") => (16, &rest[2..]),
        rest if rest.starts_with('0') => (8, rest),
        rest => (10, rest),
    };
    let end = rest.find(|letter: char| !letter.is_digit(radix)).unwrap_or(rest.len());
    let (digits, rest) = rest.split_at(end);
    if digits.is_empty() {
        return (radix == 16).then_some((0, false));
    }
    let limit = if sign.is_empty() { i64::MAX } else { i64::MIN };
    let long = i64::from_str_radix(&format!("{sign}{digits}"), radix).unwrap_or(limit);
    let int = i64::from(long as i32);
    Some((int, int == long && rest.trim_ascii().is_empty()))
}

/// Returns the result of `strtod`, and whether it is all that the text says.
fn float_prefix(text: &str) -> Option<(f64, bool)> {
    let end = text.find(|letter| !matches!(letter, '0'..='9' | '+' | '-' | '.' | 'e' | 'E'));
    (1..=end.unwrap_or(text.len())).rev().find_map(|end| {
        let (digits, rest) = text.split_at(end);
        Some((digits.parse().ok()?, rest.trim_ascii().is_empty()))
    })
}
