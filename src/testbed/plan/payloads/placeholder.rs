//! The placeholders of a producer's templates, besides the record's number.

use std::{cell::OnceCell, collections::BTreeMap};

use crate::{Span, TextTemplate};
use jiff::Timestamp;
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_128_with_seed;

use super::parse_value;

#[derive(Clone, Copy)]
pub(crate) enum Placeholder<'t> {
    /// `{uuid}`
    Uuid,
    /// `{id}`
    Id,
    /// `{pass+2000}`
    Pass(u64),
    /// `{now}` or `{now-5m}`, with its distance from the present in milliseconds.
    Now(i64),
    /// `{millis}` or `{millis+1h}`, likewise.
    Millis(i64),
    /// `{sample}`
    Sample,
    /// `{sample.customer.id}`, with the path `customer.id`.
    Field(&'t str),
}

impl<'t> Placeholder<'t> {
    /// Parses the text between the braces.
    pub fn parse(inside: &'t str) -> Option<Self> {
        match inside {
            "uuid" => Some(Placeholder::Uuid),
            "id" => Some(Placeholder::Id),
            "sample" => Some(Placeholder::Sample),
            _ => (inside.strip_prefix("sample.").map(Placeholder::Field))
                .or_else(|| inside.strip_prefix("pass+")?.parse().ok().map(Placeholder::Pass))
                .or_else(|| distance(inside.strip_prefix("now")?).map(Placeholder::Now))
                .or_else(|| distance(inside.strip_prefix("millis")?).map(Placeholder::Millis)),
        }
    }

    pub fn needs_sample(self) -> bool {
        matches!(self, Placeholder::Sample | Placeholder::Field(_))
    }
}

/// Parses `-5m`, `+1h` or nothing into milliseconds.
fn distance(text: &str) -> Option<i64> {
    let millis = |span: &str| i64::try_from(span.parse::<Span>().ok()?.0.as_millis()).ok();
    match text.split_at_checked(1) {
        Some(("+", span)) => millis(span),
        Some(("-", span)) => Some(-millis(span)?),
        _ => text.is_empty().then_some(0),
    }
}

/// What the placeholders of one record stand for.
pub(crate) struct Values<'r> {
    producer: &'r str,
    number: u64,
    /// How often all samples have been sent before.
    pass: u64,
    /// In milliseconds since the Unix epoch.
    now: i64,
    sample: Option<String>,
    sample_as_json: OnceCell<Result<Value, String>>,
}

impl<'r> Values<'r> {
    pub fn new(producer: &'r str, number: u64, now: i64, samples: &[TextTemplate]) -> Self {
        let count = samples.len().max(1) as u64;
        let (pass, sample) = (number / count, samples.get((number % count) as usize));
        let mut values =
            Values { producer, number, pass, now, sample: None, sample_as_json: OnceCell::new() };
        // Samples may come from production, so braces that mean nothing here are not an error.
        let expand = &mut |inside: &str| values.expand(Placeholder::parse(inside)?).ok();
        values.sample = sample.map(|sample| sample.render_with(number, expand));
        values
    }

    /// Renders a template. Fails if the sample lacks a field that it names.
    pub fn render(&self, template: &TextTemplate) -> Result<String, String> {
        let mut failure = None;
        let text = template.render_with(self.number, &mut |inside| {
            self.expand(Placeholder::parse(inside)?).map_err(|why| failure = Some(why)).ok()
        });
        failure.map_or(Ok(text), Err)
    }

    fn expand(&self, placeholder: Placeholder<'_>) -> Result<String, String> {
        let sample = || self.sample.as_deref().ok_or("the producer has no `samples`");
        match placeholder {
            Placeholder::Uuid => {
                let hash = xxh3_128_with_seed(self.producer.as_bytes(), self.number);
                Ok(uuid::Builder::from_random_bytes(hash.to_be_bytes()).into_uuid().to_string())
            }
            // Nine digits fit a 32-bit integer. The stride is coprime to their range, so no two records share one, and an id
            // plus one is no id.
            Placeholder::Id => {
                let start = xxh3_128_with_seed(self.producer.as_bytes(), 0) % 800_000_000;
                Ok((100_000_000 + (start + u128::from(self.number) * 7_919) % 900_000_000)
                    .to_string())
            }
            Placeholder::Pass(first) => Ok(first.saturating_add(self.pass).to_string()),
            Placeholder::Now(distance) => Timestamp::from_millisecond(self.now + distance)
                .map(|time| format!("{time:.3}"))
                .map_err(|error| error.to_string()),
            Placeholder::Millis(distance) => Ok((self.now + distance).to_string()),
            Placeholder::Sample => Ok(sample()?.to_owned()),
            Placeholder::Field(path) => {
                let sample = sample()?;
                let json = self.sample_as_json.get_or_init(|| parse_value(sample)).as_ref()?;
                match json.pointer(&format!("/{}", path.replace('.', "/"))) {
                    Some(Value::String(text)) => Ok(text.clone()),
                    Some(other) => Ok(other.to_string()),
                    None => Err(format!("the sample has no field `{path}`")),
                }
            }
        }
    }
}

/// Returns a placeholder of the template that does not exist, or that cannot be expanded for each of the samples.
pub fn unknown_placeholder<'t>(
    template: &'t TextTemplate,
    samples: &[TextTemplate],
) -> Option<&'t str> {
    let fails = |placeholder| {
        (0..samples.len().max(1) as u64)
            .any(|number| Values::new("", number, 0, samples).expand(placeholder).is_err())
    };
    template.other_placeholders().find(|inside| Placeholder::parse(inside).is_none_or(fails))
}

/// Renders a template of a request. `now` is in milliseconds since the Unix epoch. A template with a placeholder that cannot
/// be expanded keeps all but those of the number.
pub fn render(
    sender: &str,
    number: u64,
    now: i64,
    template: &TextTemplate,
    samples: &[TextTemplate],
) -> String {
    Values::new(sender, number, now, samples)
        .render(template)
        .unwrap_or_else(|_| template.render(number))
}

/// Returns the length of all these templates once they are rendered for one record or request. It does not render them, because
/// a template that repeats `{sample}` can be larger than memory.
pub fn rendered_bytes(
    sender: &str,
    number: u64,
    now: i64,
    templates: &[&TextTemplate],
    samples: &[TextTemplate],
) -> u64 {
    let values = Values::new(sender, number, now, samples);
    let length = |inside: &str| Some(values.expand(Placeholder::parse(inside)?).ok()?.len());
    let (mut lengths, mut bytes) = (BTreeMap::new(), 0);
    for template in templates {
        let rest = template.render_with(number, &mut |inside| {
            bytes += (*lengths.entry(inside.to_owned()).or_insert_with(|| length(inside)))? as u64;
            Some(String::new())
        });
        bytes += rest.len() as u64;
    }
    bytes
}
