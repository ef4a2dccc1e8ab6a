//! Kafka's exact error messages for invalid values (`ConfigDef`, `LogConfig.validate`).

use super::{
    settings::Settings,
    side::Side,
    table::{Kind, Row, Rule, find},
};

/// The suffix of the settings that list throttled replicas.
const REPLICAS: &str = ".replication.throttled.replicas";

impl Row {
    /// Returns the message of Kafka's `ConfigException` for an invalid value; `None` for a valid one.
    pub fn validation_error(&self, text: &str) -> Option<String> {
        let (value, reason) = self.problem(text)?;
        Some(format!("Invalid value {value} for configuration {}: {reason}", self.name))
    }

    /// Returns the value as Kafka prints it, and why it is invalid.
    fn problem(&self, text: &str) -> Option<(String, String)> {
        let value = text.trim();
        match self.kind {
            Kind::Boolean if self.read(text).is_err() => {
                Some((text.to_owned(), "Expected value to be either true or false".into()))
            }
            Kind::Int { min, max } => match value.parse::<i32>() {
                Err(_) => not_a_number(text, "INT"),
                Ok(level) if self.rule == Rule::NotZero => {
                    let is_valid = level == -1 || (1..=9).contains(&level);
                    let reason = "Value must be between 1 and 9 or equal to -1";
                    (!is_valid).then(|| (level.to_string(), reason.into()))
                }
                Ok(number) => range_error(i64::from(number), min, max),
            },
            Kind::Long { min, max } => match value.parse::<i64>() {
                Err(_) => not_a_number(text, "LONG"),
                Ok(number) => range_error(number, min, max),
            },
            Kind::Double { min, max } => match value.parse::<f64>() {
                Err(_) => not_a_number(text, "DOUBLE"),
                Ok(number) => {
                    let reason = if number < min {
                        format!("Value must be at least {min}")
                    } else if number > max {
                        format!("Value must be no more than {max}")
                    } else {
                        return None;
                    };
                    Some((format!("{number:?}"), reason))
                }
            },
            Kind::OneOf(allowed) => self.read(text).is_err().then(|| not_one_of(value, allowed)),
            Kind::List([]) if self.name.ends_with(REPLICAS) => self.replica_list_problem(value),
            Kind::List([]) => None,
            Kind::List(allowed) => {
                let mut parts = value.split(',').map(str::trim).filter(|part| !part.is_empty());
                let wrong = parts.find(|part| !allowed.contains(part));
                wrong.map(|part| not_one_of(part, allowed))
            }
            Kind::Boolean | Kind::Text | Kind::Class | Kind::Password => None,
        }
    }

    /// Accepts `*` or comma-separated `partition:broker` pairs (`ThrottledReplicaListValidator`).
    fn replica_list_problem(&self, value: &str) -> Option<(String, String)> {
        let is_list = value.split(',').all(|pair| {
            let pair = pair.trim().split_once(':');
            pair.is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
        });
        if value.is_empty() || value == "*" || is_list {
            return None;
        }
        let parts: Vec<_> = value.split(',').map(str::trim).collect();
        let reason = format!(
            "{} must be the literal '*' or a list of replicas in the following format: \
             [partitionId]:[brokerId],[partitionId]:[brokerId],...",
            self.name
        );
        Some((format!("[{}]", parts.join(", ")), reason))
    }
}

fn not_a_number(text: &str, kind: &str) -> Option<(String, String)> {
    Some((text.to_owned(), format!("Not a number of type {kind}")))
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|c| c.is_ascii_digit())
}

fn range_error(number: i64, min: i64, max: i64) -> Option<(String, String)> {
    let reason = match number {
        _ if number < min => format!("Value must be at least {min}"),
        _ if number > max => format!("Value must be no more than {max}"),
        _ => return None,
    };
    Some((number.to_string(), reason))
}

fn not_one_of(value: &str, allowed: &[&str]) -> (String, String) {
    (value.to_owned(), format!("String must be one of: {}", allowed.join(", ")))
}

impl Settings {
    /// Validates the settings of a request in Kafka's order: all names first, then the values.
    ///
    /// # Errors
    /// Kafka's message for the first unknown name or invalid value.
    pub fn from_request<'a>(
        side: Side,
        pairs: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    ) -> Result<Self, String> {
        if let Some((name, _)) = pairs.clone().find(|(name, _)| find(side, name).is_none()) {
            return Err(format!("Unknown {side} config name: {name}"));
        }
        for (name, value) in pairs.clone() {
            if let Some(message) = find(side, name).and_then(|row| row.validation_error(value)) {
                return Err(message);
            }
        }
        let mut settings = Settings::new(side);
        for (name, value) in pairs {
            settings.set(name, value).map_err(|error| error.to_string())?;
        }
        Ok(settings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected messages are those of Apache Kafka 4.4.
    #[test]
    fn wrong_values_are_rejected_with_kafkas_messages() {
        for (name, value, problem) in [
            ("retention.ms", "abc", "Not a number of type LONG"),
            ("retention.ms", "-2", "Value must be at least -1"),
            ("segment.bytes", "9999999999", "Not a number of type INT"),
            ("cleanup.policy", "nope", "String must be one of: compact, delete"),
            (
                "compression.type",
                "lzma",
                "String must be one of: uncompressed, zstd, lz4, snappy, gzip, producer",
            ),
            ("compression.gzip.level", "0", "Value must be between 1 and 9 or equal to -1"),
            ("compression.zstd.level", "99", "Value must be no more than 22"),
            ("preallocate", "yes", "Expected value to be either true or false"),
        ] {
            let expected = format!("Invalid value {value} for configuration {name}: {problem}");
            let rejected = Settings::from_request(Side::Topic, [(name, value)].into_iter());
            assert_eq!(rejected, Err(expected));
        }
        let rejected = |pairs: &[(&'static str, &'static str)]| {
            Settings::from_request(Side::Topic, pairs.iter().copied()).unwrap_err()
        };
        assert_eq!(
            rejected(&[("min.cleanable.dirty.ratio", "2")]),
            "Invalid value 2.0 for configuration min.cleanable.dirty.ratio: Value must be no more than 1"
        );
        let unknown = rejected(&[("retention.ms", "abc"), ("nonsense", "1")]);
        assert_eq!(unknown, "Unknown topic config name: nonsense");
        let replicas = rejected(&[("leader.replication.throttled.replicas", "0:1,1")]);
        assert!(replicas.starts_with("Invalid value [0:1, 1] for configuration leader."));
    }
}
