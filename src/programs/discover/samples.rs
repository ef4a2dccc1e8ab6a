//! Sample records and requests, as their owner gives them.

use std::{collections::BTreeMap, sync::LazyLock};

use regex::{Captures, Regex};
use retrial_env::WallTime;
use retrial_plan::{ProducerPlan, ServiceCall};
use retrial_scenario::json_samples;
use serde_json::value::RawValue;

/// Stands for a `{` of a recorded sample that begins no placeholder. It is a character for private use.
pub(super) const LITERAL_BRACE: char = '\u{f007b}';

/// One record or request. Its texts may be templates.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Sample {
    /// Where it comes from, for messages: `orders.jsonl:3`.
    pub origin: String,
    /// `None` if it is for every topic that the program reads.
    pub topic: Option<String>,
    /// The key of a record, or the path of a request.
    pub key: Option<String>,
    /// The names and values of its headers.
    pub headers: Vec<(String, String)>,
    /// The value of a record, or the body of a request.
    pub value: String,
}

impl Sample {
    /// Returns a record with only this value. It gets five keys, so that their order can be checked.
    pub fn of_value(value: &str) -> Sample {
        let (origin, key) = ("--records".into(), Some("key-{i%5}".into()));
        Sample { origin, key, value: value.trim().into(), ..Sample::default() }
    }

    /// Reads records as `kcat -J` prints them, or bare values. Of tombstones, it only adds the origins to a list.
    ///
    /// # Errors
    /// Names the line that is neither.
    pub fn read_all(
        file: &str,
        text: &str,
        tombstones: &mut Vec<String>,
    ) -> Result<Vec<Sample>, String> {
        const HELP: &str = r#"the file has either values, or records as `kcat -C -J` prints them: {"topic": "orders", "key": "7", "headers": ["type", "paid"], "payload": "..."}"#;
        let with_help = |why: String| format!("{why}\n  = help: {HELP}");
        let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
        // A line of text may begin with a word in brackets, as in `[INFO]`.
        let is_tagged = |line: &str| {
            line.strip_prefix('[').is_some_and(|rest| rest.starts_with(char::is_alphabetic))
        };
        let is_json = lines
            .clone()
            .any(|(_, line)| line.trim_start().starts_with(['{', '[']) && !is_tagged(line));
        let samples = match is_json {
            true => json_samples(file, text).map_err(with_help)?,
            false => lines.map(|(number, line)| (number, line.to_owned())).collect(),
        };
        let (mut all, mut first) = (Vec::new(), None);
        for (number, text) in samples {
            let origin = format!("{file}:{number}");
            let invalid = |why: &str| with_help(format!("{origin}: {why}"));
            let fields = match text.starts_with('{') {
                true => Fields::parse(&text).map_err(|why| invalid(&why))?,
                false => Fields::default(),
            };
            let is_record = fields.is_record();
            // Otherwise a record with a misspelt field would be sent as a value.
            let (line, is_first_record) = *first.get_or_insert((number, is_record));
            if is_record != is_first_record {
                let [own, other] =
                    if is_record { ["record", "value"] } else { ["value", "record"] };
                return Err(invalid(&format!("this is a {own}, but line {line} has a {other}")));
            }
            let sample = match is_record {
                true => fields.sample().map_err(invalid)?,
                false => Some(Sample::of_value(&text)),
            };
            match sample {
                Some(sample) => all.push(Sample { origin, ..sample }.escaped()),
                None => tombstones.push(origin),
            }
        }
        if all.is_empty() {
            return Err(with_help(format!("{file} has no record with a payload")));
        }
        Ok(all)
    }

    /// True if a text is a record as `kcat -J` prints it, and no value.
    pub fn is_record(text: &str) -> bool {
        Fields::parse(text).is_ok_and(|fields| fields.is_record())
    }

    /// Returns a note if it is a value that its owner may have meant as a record.
    pub(super) fn doubt(&self) -> Option<String> {
        let has = |name: &str| Fields::parse(&self.value).is_ok_and(|it| it.0.contains_key(name));
        (self.topic.is_none() && has("topic") && has("payload")).then(|| {
            format!(
                "{} is sent whole. If only its `payload` is the value, give it an `offset`",
                self.origin
            )
        })
    }

    /// Returns it without any placeholder but `{i}`, `{i%N}` and `{uuid}`. A record from production may have `/orders/{id}`.
    fn escaped(mut self) -> Sample {
        static BRACE: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r"\{(?:(?:i|i%\d+|uuid)\}|(\w))").expect("it is valid"));
        let escape = |found: &Captures<'_>| {
            found.get(1).map_or(found[0].to_owned(), |it| format!("{LITERAL_BRACE}{}", it.as_str()))
        };
        self.texts_mut().for_each(|it| *it = BRACE.replace_all(it, escape).into_owned());
        self
    }

    /// Returns its value, its key and the values of its headers.
    pub(super) fn texts(&self) -> impl Iterator<Item = &String> {
        [&self.value].into_iter().chain(&self.key).chain(self.headers.iter().map(|it| &it.1))
    }

    pub(super) fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let headers = self.headers.iter_mut().map(|it| &mut it.1);
        [&mut self.value].into_iter().chain(&mut self.key).chain(headers)
    }

    /// Returns it with its recent times set to the start of a trial, in their own formats: ISO 8601, or Unix time.
    pub(super) fn at_start(&self) -> Sample {
        static TIME: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r"\b20\d\d-\d\d-\d\d([T ])\d\d:\d\d:\d\d|\b1[5-9]\d{8}((?:\d{3})*)\b")
                .expect("it is valid")
        });
        let moved = |found: &Captures<'_>| match found.get(1) {
            Some(separator) => format!("2026-01-01{}00:00:00", separator.as_str()),
            None => format!("{}{}", WallTime::SIMULATION_START.0 / 1000, &found[2]),
        };
        Sample { value: TIME.replace_all(&self.value, moved).into_owned(), ..self.clone() }
    }

    /// True if one simulated producer can send both, and Kafka keeps their order.
    pub(super) fn is_ordered_with(&self, other: &Sample) -> bool {
        self.has_layout_of(other) && self.key.is_some() && self.key == other.key
    }

    /// True if one simulated producer can send both.
    pub(super) fn has_layout_of(&self, other: &Sample) -> bool {
        self.topic == other.topic
            && self.key.is_some() == other.key.is_some()
            && self.headers.iter().map(|it| &it.0).eq(other.headers.iter().map(|it| &it.0))
    }
}

/// The fields of a JSON object, as they are written.
#[derive(Default)]
struct Fields<'t>(BTreeMap<String, &'t RawValue>);

impl<'t> Fields<'t> {
    /// The fields that kcat and rpk print.
    const OF_RECORDS: [&'static str; 15] = [
        "topic",
        "partition",
        "offset",
        "tstype",
        "ts",
        "timestamp",
        "broker",
        "headers",
        "key",
        "key_schema_id",
        "key_error",
        "payload",
        "value",
        "value_schema_id",
        "payload_error",
    ];

    fn parse(text: &'t str) -> Result<Self, String> {
        serde_json::from_str(text).map(Fields).map_err(|error| error.to_string())
    }

    /// A value may have a `payload` too, as those of Kafka Connect and of an outbox do. A record also says where it is from.
    fn is_record(&self) -> bool {
        let has = |name: &str| self.0.contains_key(name);
        let has_topic = self.0.get("topic").is_some_and(|topic| {
            // That of an MQTT message has slashes.
            serde_json::from_str(topic.get()).is_ok_and(|name: String| !name.contains('/'))
        });
        let is_plain = self.0.keys().all(|name| Self::OF_RECORDS.contains(&&**name));
        let has_origin = match has_topic {
            true => is_plain || has("offset"),
            false => is_plain && ["key", "headers", "offset"].into_iter().any(has),
        };
        has_origin && (has("payload") || (has_topic && has("value")))
    }

    /// Returns `None` for a tombstone.
    fn sample(&self) -> Result<Option<Sample>, &'static str> {
        if self.0.contains_key("payload_error") || self.0.contains_key("key_error") {
            return Err("kcat could not decode this record");
        }
        let field = |name: &str| self.0.get(name).map_or(Ok(None), |value| text(value));
        let Some(value) = field("payload")?.or(field("value")?) else { return Ok(None) };
        let mut headers: Vec<(String, String)> = Vec::new();
        for (name, value) in
            self.headers().ok_or("`headers` is not a list of names and values in turn")?
        {
            headers.retain(|it| it.0 != name);
            if name != ProducerPlan::ID_HEADER {
                headers.push((name, text(value)?.unwrap_or_default()));
            }
        }
        let (topic, key) = (field("topic")?, field("key")?);
        Ok(Some(Sample { topic, key, headers, value, ..Sample::default() }))
    }

    fn headers(&self) -> Option<Vec<(String, &'t RawValue)>> {
        let all = self.0.get("headers").map_or("null", |all| all.get());
        if all.starts_with('{') {
            return Some(Fields::parse(all).ok()?.0.into_iter().collect());
        }
        let all = serde_json::from_str::<Option<Vec<&RawValue>>>(all).ok()?.unwrap_or_default();
        let (pairs, []) = all.as_chunks() else { return None };
        pairs
            .iter()
            .map(|[name, value]| Some((serde_json::from_str(name.get()).ok()?, *value)))
            .collect()
    }
}

/// kcat prints what it has decoded with a schema as JSON, and all else as a string.
fn text(value: &RawValue) -> Result<Option<String>, &'static str> {
    match value.get() {
        "null" => Ok(None),
        quoted if quoted.starts_with('"') => {
            serde_json::from_str(quoted).or(Err("a string has half of a surrogate pair"))
        }
        other => Ok(Some(other.to_owned())),
    }
}

/// A request to the program: `POST http://localhost:8000/orders {"item": "pen"}`.
#[derive(Clone, Debug)]
pub struct Request {
    pub(super) call: ServiceCall,
    body: String,
}

impl Request {
    /// Returns it as a sample with these headers.
    pub fn sample(&self, headers: &[(String, String)]) -> Sample {
        let (key, value) = (Some(self.call.path.clone()), self.body.clone());
        Sample {
            origin: "--request".into(),
            topic: Some(String::new()),
            key,
            headers: headers.to_vec(),
            value,
        }
    }
}

impl std::str::FromStr for Request {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let end = text.match_indices(' ').nth(1).map_or(text.len(), |it| it.0);
        let call = text[..end]
            .parse()
            .or(Err(r#"expected 'POST http://localhost:8000/orders {"id": "order-1"}'"#))?;
        Ok(Request { call, body: text[end..].trim().to_owned() })
    }
}

/// What an HTTP service responds: `POST http://payments/charges=201 {"state": "paid"}`.
#[derive(Clone, Debug)]
pub struct Response {
    /// Its method is empty if it applies to all.
    pub(super) call: ServiceCall,
    pub(super) status: u16,
    pub(super) body: String,
}

impl Response {
    /// True if it is for the service at this address. A URL without a port stands for all ports of its host.
    pub(super) fn is_for(&self, (host, port): &(String, u16)) -> bool {
        self.call.service.eq_ignore_ascii_case(host) && [*port, 80].contains(&self.call.port)
    }
}

impl std::str::FromStr for Response {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = text.match_indices('=').find_map(|(at, _)| {
            let (status, body) = text[at + 1..].split_once(' ').unwrap_or((&text[at + 1..], "{}"));
            let (method, url) = text[..at].split_once(' ').unwrap_or(("", &text[..at]));
            let url = url.split('?').next()?.replace("127.0.0.1", "localhost");
            let scheme = if url.contains("://") { "" } else { "http://" };
            let status = status.parse().ok().filter(|it| (200..600).contains(it))?;
            Some(Response {
                call: format!("{method} {scheme}{url}").parse().ok()?,
                status,
                body: body.into(),
            })
        });
        found.ok_or(r#"expected 'http://payments=201', or 'GET http://users/users/{id}=200 {"name": "Ada"}'"#.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_read_as_kcat_prints_them() {
        let text = r#"{"topic":"a","partition":0,"offset":3,"headers":["t","paid","n",null],"key":null,"payload":"{\"id\": 1}"}

{"topic":"a","key":"7","payload":null}
{"topic":"b","key":7,"payload":{"id":2}}"#;
        let mut tombstones = Vec::new();
        let all = Sample::read_all("f", text, &mut tombstones).unwrap();
        assert_eq!(tombstones, ["f:3"]);
        let texts: Vec<Vec<_>> =
            all.iter().map(|it| it.texts().chain([&it.origin]).collect()).collect();
        assert_eq!(
            texts,
            [vec![r#"{"id": 1}"#, "paid", "", "f:1"], vec![r#"{"id":2}"#, "7", "f:4"]]
        );
        for bad in [
            "{",
            r#"{"payload": "a", "headers": ["a"]}"#,
            r#"{"key": 1, "payload": null, "payload_error": "x"}"#,
        ] {
            assert!(
                Sample::read_all("f", bad, &mut tombstones).unwrap_err().starts_with("f:1: "),
                "{bad}"
            );
        }
    }

    fn values(text: &str) -> Result<Vec<String>, String> {
        let all = Sample::read_all("f", text, &mut Vec::new())?;
        Ok(all
            .iter()
            .map(|it| format!("{} {} {}", it.origin, it.topic.as_deref().unwrap_or("-"), it.value))
            .collect())
    }

    #[test]
    fn records_and_values_are_read_in_each_layout() {
        let pretty = "{\r\n  \"topic\": \"a\",\r\n  \"payload\": \"x\"\r\n}\r\n{\n  \"topic\": \"b\", \"payload\": {\n \"z\": 1.10,\n \"a\": 2}\n}";
        assert_eq!(values(pretty).unwrap(), ["f:1 a x", r#"f:5 b {"z": 1.10,"a": 2}"#]);
        let array =
            "[{\"topic\": \"a\", \"payload\": \"x\"},\n\n {\"topic\": \"b\", \"payload\": \"y\"}]";
        assert_eq!(values(array).unwrap(), ["f:1 a x", "f:3 b y"]);
        let bare = "{\"n\": 12345678901234567890123}\n\n[1, 2]\n";
        assert_eq!(
            values(bare).unwrap(),
            [r#"f:1 - {"n": 12345678901234567890123}"#, "f:3 - [1, 2]"]
        );
        assert_eq!(values("o-1,25\r\n[NEW] o-2\r\n").unwrap(), ["f:1 - o-1,25", "f:2 - [NEW] o-2"]);
    }

    #[test]
    fn a_value_with_a_payload_is_a_value() {
        for value in [
            r#"{"schema":{"type":"struct","name":"Order"},"payload":{"id":"ORD-10482","amount":25}}"#,
            r#"{"payload":"x"}"#,
            r#"{"id":7,"topic":"orders","payload":"x"}"#,
            r#"{"topic":"sensors/1","payload":"x"}"#,
            r#"{"key":"colour","value":"red"}"#,
            r#"{"schema":null,"payload":null}"#,
        ] {
            assert_eq!(values(value).unwrap(), [format!("f:1 - {value}")]);
            assert_eq!(Sample::of_value(value).doubt().is_some(), value.contains("topic"));
        }
    }

    #[test]
    fn a_damaged_file_is_not_read_as_values() {
        let record = r#"{"topic": "a", "payload": "x"}"#;
        for (text, error) in [
            (
                format!("{record}\n{{\"topic\": \"a\", \"paylod\": 1}}"),
                "f:2: this is a value, but line 1 has a record",
            ),
            (format!("% Reached end of topic\n{record}"), "f:1: this is not JSON"),
            (format!("{record}\n{{\"topic\": "), "f:2: this is not JSON"),
            ("[]".into(), "f has no record"),
        ] {
            assert!(values(&text).unwrap_err().starts_with(error), "{text}");
        }
    }

    #[test]
    fn a_response_may_have_equals_signs_in_its_query_and_its_body() {
        let it: Response = "GET https://api/users?a=b=404 x=200".parse().unwrap();
        assert_eq!(
            (&*it.call.path, it.call.port, it.status, &*it.body),
            ("/users", 443, 404, "x=200")
        );
        assert!("http://api=20".parse::<Response>().is_err());
    }
}
