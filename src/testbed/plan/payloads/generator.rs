//! Makes the records of a simulated producer from its templates and samples.

use std::fmt;

use crate::{Format, ProducerPlan, TextTemplate};
use jiff::Timestamp;
use retrial_env::WallTime;

use super::encoder::Encoder;
use super::placeholder::{Placeholder, Values};
use super::{Formats, Part, unusual};

const PLACEHOLDERS: &str = "the placeholders are {i}, {i%4}, {uuid}, {id}, {pass+1}, {now}, {millis}, either with a distance as in {now-5m}, \
                            {sample} and {sample.FIELD}";

/// The contents of one record.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Generated {
    pub key: Option<Vec<u8>>,
    /// `None` for a tombstone.
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(String, String)>,
    /// In milliseconds since the Unix epoch; `None` leaves it to the client.
    pub timestamp: Option<i64>,
}

/// Why a producer cannot make its records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Invalid {
    /// The key of the producer's table that is at fault, such as `value`.
    pub key: &'static str,
    /// The index of the sample, if one went into it.
    pub sample: Option<usize>,
    /// What is wrong.
    pub message: String,
    /// What is allowed.
    pub help: Option<&'static str>,
}

impl Invalid {
    fn new(key: &'static str, message: String) -> Self {
        Invalid { key, sample: None, message, help: None }
    }
}

impl fmt::Display for Invalid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// Makes the records of one simulated producer. Equal arguments give equal records.
pub struct Generator {
    producer: String,
    records: u64,
    samples: Vec<TextTemplate>,
    key: Option<(TextTemplate, Encoder)>,
    value: Option<(TextTemplate, Encoder)>,
    headers: Vec<(String, TextTemplate)>,
    timestamp: Option<TextTemplate>,
}

impl Generator {
    /// Creates the generator of the producer with this name, and registers its schemas.
    ///
    /// # Errors
    /// Fails if a template has an unknown placeholder, or a schema is invalid.
    pub fn new(
        producer: &str,
        plan: &ProducerPlan,
        schemas: &mut dyn Formats,
    ) -> Result<Self, Invalid> {
        let templates = [
            ("key", plan.key.as_ref()),
            ("value", Some(&plan.value)),
            ("timestamp", plan.timestamp.as_ref()),
        ];
        let headers = plan.headers.values().map(|template| ("headers", Some(template)));
        for (key, template) in templates.into_iter().chain(headers) {
            let mut placeholders = template.into_iter().flat_map(TextTemplate::other_placeholders);
            if let Some(unknown) = placeholders.find(|it| Placeholder::parse(it).is_none()) {
                let message = format!("unknown placeholder `{{{unknown}}}`");
                return Err(Invalid { help: Some(PLACEHOLDERS), ..Invalid::new(key, message) });
            }
        }
        let mut encoder = |key, part, format: &Format| match format {
            Format::Text => Ok(Encoder::Text),
            Format::Hex => Ok(Encoder::Hex),
            Format::Base64 => Ok(Encoder::Base64),
            Format::Int => Ok(Encoder::Int),
            Format::Long => Ok(Encoder::Long),
            Format::Schema(schema) => schemas
                .encoder(&plan.topic, part, schema)
                .map(Encoder::Schema)
                .map_err(|why| Invalid::new(key, why)),
        };
        let key = encoder("key-format", Part::Key, &plan.key_format)?;
        let value = encoder("value-format", Part::Value, &plan.value_format)?;
        Ok(Generator {
            producer: producer.to_owned(),
            records: plan.records,
            samples: plan.samples.clone(),
            key: plan.key.clone().map(|template| (template, key)),
            value: (!plan.tombstones).then(|| (plan.value.clone(), value)),
            headers: plan.headers.clone().into_iter().collect(),
            timestamp: plan.timestamp.clone(),
        })
    }

    /// Makes all records of the plan.
    ///
    /// # Errors
    /// Returns the first that cannot be made.
    pub fn validate(&self) -> Result<(), Invalid> {
        let mut encoders = self.key.iter().chain(&self.value).map(|(_, encoder)| encoder);
        let are_alike = encoders.all(|it| matches!(it, Encoder::Text))
            && self.samples.is_empty()
            && self.timestamp.is_none();
        let records = if are_alike { 1 } else { self.records };
        (0..records)
            .try_for_each(|number| self.generate(number, WallTime::SIMULATION_START.0).map(drop))
    }

    /// Makes the record with this number. `now` is in milliseconds since the Unix epoch.
    ///
    /// # Errors
    /// Fails if a text does not fit its format, or the sample lacks a field.
    pub fn generate(&self, number: u64, now: i64) -> Result<Generated, Invalid> {
        let sample = number.checked_rem(self.samples.len() as u64).map(|index| index as usize);
        let values = Values::new(&self.producer, number, now, &self.samples);
        let invalid = |key, template: &TextTemplate, why: String| {
            let mut placeholders = template.other_placeholders().filter_map(Placeholder::parse);
            let sample = sample.filter(|_| placeholders.any(Placeholder::needs_sample));
            Invalid { sample, ..Invalid::new(key, format!("`{key}` of record {number}: {why}")) }
        };
        let encoded = |key, (template, encoder): &(TextTemplate, Encoder)| {
            let bytes = values.render(template).and_then(|text| encoder.encode(text));
            bytes.map_err(|why| invalid(key, template, why))
        };
        let value = self.value.as_ref().map(|it| encoded("value", it)).transpose()?;
        let key = self.key.as_ref().map(|it| encoded("key", it)).transpose()?;
        let headers = self.headers.iter().map(|(name, template)| match values.render(template) {
            Ok(text) => Ok((name.clone(), text)),
            Err(why) => Err(invalid("headers", template, why)),
        });
        let timestamp = self.timestamp.as_ref().map(|template| {
            let millis = values.render(template).and_then(|text| timestamp(&text));
            millis.map_err(|why| invalid("timestamp", template, why))
        });
        let headers = headers.collect::<Result<_, _>>()?;
        Ok(Generated { key, value, headers, timestamp: timestamp.transpose()? })
    }

    /// Returns the values that parse like that of this record and differ from it in one field, each with a phrase that says how.
    /// They have all ids of the record, and fit its schema.
    pub fn unusual_values(&self, number: u64, now: i64) -> Vec<(Vec<u8>, String)> {
        let Some(([text, next], encoder)) = self.with_next(number, now) else { return Vec::new() };
        let all = unusual::variations(&text, &next).into_iter();
        all.filter_map(|(text, how)| Some((encoder.encode(text).ok()?, how))).collect()
    }

    /// Returns the texts of the values of a record and of the next one from its sample, and their encoder.
    fn with_next(&self, number: u64, now: i64) -> Option<([String; 2], &Encoder)> {
        let (template, encoder) = self.value.as_ref()?;
        let render =
            |number| Values::new(&self.producer, number, now, &self.samples).render(template).ok();
        Some(([render(number)?, render(number + self.samples.len().max(1) as u64)?], encoder))
    }
}

/// Parses a record's timestamp. Kafka's `ProducerRecord` rejects a negative one.
fn timestamp(text: &str) -> Result<i64, String> {
    let time = || text.parse().ok().map(Timestamp::as_millisecond);
    text.parse().ok().or_else(time).filter(|millis| *millis >= 0).ok_or_else(|| {
        format!(
            "expected milliseconds since 1970, or a later time like 2026-01-01T09:30:00Z, found `{}`",
            super::shortened(text)
        )
    })
}
