//! Reads a value as Kafka's `ConfigDef` does, and writes it in its canonical form.

use std::time::Duration;

use super::table::{Kind, Row, Rule};

/// Why a value is refused. Each variant says what is allowed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Refusal {
    /// Kafka or the client library rejects it too.
    Invalid(String),
    NotModelled(String),
}

impl Row {
    /// Returns the canonical form of a value: trimmed, with a number in decimal and a word as the table spells it.
    pub(crate) fn read(&self, text: &str) -> Result<String, Refusal> {
        // `String.trim` removes control characters, and no white space beyond ASCII.
        let text = text.trim_matches(|letter| letter <= ' ');
        self.read_as(self.kind, text).map_err(|expected| match self.rule {
            Rule::Wider(kind) if self.read_as(kind, text).is_ok() => Refusal::NotModelled(expected),
            _ => Refusal::Invalid(expected),
        })
    }

    fn read_as(&self, kind: Kind, text: &str) -> Result<String, String> {
        match kind {
            Kind::Boolean => {
                choose(text, &["true", "false"], true).map_err(|_| "expected true or false".into())
            }
            Kind::Int { min, max } | Kind::Long { min, max } => match text.parse::<i64>() {
                Ok(0) if self.rule == Rule::NotZero => {
                    Err(format!("{}, except 0", expected_number(min, max)))
                }
                Ok(number) if (min..=max).contains(&number) => Ok(number.to_string()),
                Ok(_) => Err(expected_number(min, max)),
                Err(_) => Err("expected a whole number".into()),
            },
            Kind::Double { min, max } => {
                // `Double.parseDouble` allows the suffix of a literal.
                let digits = text.strip_suffix(['d', 'D', 'f', 'F']).unwrap_or(text);
                match digits.parse::<f64>() {
                    Ok(number) if (min..=max).contains(&number) => Ok(digits.into()),
                    _ => Err(expected_number(min, max)),
                }
            }
            Kind::Text | Kind::List([]) if self.rule == Rule::NotEmpty && text.is_empty() => {
                Err("expected a value that is not empty".into())
            }
            Kind::Text | Kind::Class | Kind::Password | Kind::List([]) => Ok(text.into()),
            Kind::OneOf(allowed) if self.rule == Rule::OrDuration => match by_duration(text) {
                Some(_) => Ok(text.into()),
                None => choose(text, allowed, false).map_err(|expected| {
                    format!("{expected}, or an ISO 8601 duration as in by_duration:PT1H")
                }),
            },
            Kind::OneOf(allowed) => choose(text, allowed, self.rule == Rule::AnyCase),
            // An empty policy is valid, and keeps all segments (KIP-1161).
            Kind::List(_) if text.is_empty() && self.name.ends_with("cleanup.policy") => {
                Ok(String::new())
            }
            Kind::List(allowed) => {
                for part in text.split(',').map(str::trim) {
                    let name = part.rsplit("kafka.clients.consumer.").next().unwrap_or_default();
                    choose(name, allowed, false)?;
                }
                Ok(text.into())
            }
        }
    }
}

pub(crate) fn expected_number<N: std::fmt::Display>(min: N, max: N) -> String {
    format!("expected a number from {min} to {max}")
}

/// Returns the allowed word that `text` spells.
pub(crate) fn choose(text: &str, allowed: &[&str], any_case: bool) -> Result<String, String> {
    let spelt = |word: &&&str| **word == text || any_case && word.eq_ignore_ascii_case(text);
    let word = allowed.iter().find(spelt);
    word.map(|word| (*word).into()).ok_or_else(|| format!("expected one of {}", allowed.join(", ")))
}

/// True if Kafka's `Topic.validate` accepts the name.
pub fn is_topic_name(name: &str) -> bool {
    (1..=249).contains(&name.len())
        && name != "."
        && name != ".."
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
}

/// Reads a value such as `by_duration:P2DT3H4M5.6S`, as Java's `Duration.parse` does. The whole and each part may have
/// a sign, but the sum must not be negative.
pub(crate) fn by_duration(text: &str) -> Option<Duration> {
    const SECOND: i128 = 1_000_000_000;
    let text = text.strip_prefix("by_duration:")?.to_ascii_uppercase();
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let text = text.strip_prefix(['+', '-']).unwrap_or(&text);
    let text = text.strip_prefix('P').filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (days, time) = text.split_once('T').unwrap_or((text, ""));
    let parts: [(&str, &[(char, i128)]); 2] =
        [(days, &[('D', 86_400)]), (time, &[('H', 3_600), ('M', 60), ('S', 1)])];
    let mut nanos = 0;
    for (mut rest, units) in parts {
        for (unit, seconds) in units {
            let Some((number, after)) = rest.split_once(*unit) else { continue };
            let split = number.split_once(['.', ',']).filter(|_| *unit == 'S');
            let (whole, fraction) = split.unwrap_or((number, ""));
            if fraction.len() > 9 || !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
                return None;
            }
            let fraction: i128 = format!("{fraction:0<9}").parse().ok()?;
            nanos += i128::from(whole.parse::<i64>().ok()?) * seconds * SECOND;
            nanos += if whole.starts_with('-') { -fraction } else { fraction };
            rest = after;
        }
        if !rest.is_empty() {
            return None;
        }
    }
    let nanos = Some(sign * nanos).filter(|nanos| *nanos >= 0)?;
    let seconds = i64::try_from(nanos / SECOND).ok()?;
    Some(Duration::new(seconds as u64, (nanos % SECOND) as u32))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Side, find};

    #[test]
    fn the_error_of_a_wrong_value_names_the_allowed_ones() {
        for (name, text, expected) in [
            ("acks", "2", "expected one of all, -1, 0, 1"),
            ("linger.ms", "5ms", "expected a whole number"),
            ("retries", "-1", "expected a number from 0 to 2147483647"),
            ("enable.idempotence", "yes", "expected true or false"),
        ] {
            let read = find(Side::Producer, name).unwrap().read(text);
            assert_eq!(read, Err(Refusal::Invalid(expected.into())));
        }
    }

    #[test]
    fn durations_are_read_as_java_reads_them() {
        let millis = |text| by_duration(&format!("by_duration:{text}")).map(|it| it.as_millis());
        assert_eq!(millis("P1DT1H1M1.5S"), Some(90_061_500));
        assert_eq!(millis("pt5m"), Some(300_000));
        assert_eq!(millis("PT1M-0,5S"), Some(59_500));
        assert_eq!(millis("-PT-2S"), Some(2000));
        for bad in ["", "P", "PT", "P1H", "PT1S1M", "PT-1S", "PT1.5M", "1D", "PT.5S", "P1W"] {
            assert_eq!(millis(bad), None, "{bad}");
        }
    }
}
