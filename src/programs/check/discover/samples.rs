//! Sample records and requests, as their owner gives them.

use std::sync::LazyLock;

use regex::{Captures, Regex};
use retrial_env::WallTime;
use retrial_plan::{ProducerPlan, ServiceCall};
use serde_json::Value;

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

    /// Reads records as `kcat -J` prints them, one on each line. Of tombstones, it only adds the origins to a list.
    ///
    /// # Errors
    /// Names the line that is no such record.
    pub fn read_all(
        file: &str,
        text: &str,
        tombstones: &mut Vec<String>,
    ) -> Result<Vec<Sample>, String> {
        const HELP: &str = r#"each line is like {"topic": "orders", "key": "7", "headers": ["type", "paid"], "payload": "..."}, as `kcat -C -J` prints it. For a file with one bare value, pass --records "$(cat FILE)""#;
        let mut all = Vec::new();
        let lines = text.trim_start_matches('\u{feff}').lines().zip(1..);
        for (line, number) in lines.filter(|it| !it.0.trim().is_empty()) {
            let origin = format!("{file}:{number}");
            match read(&origin, line).map_err(|why| format!("{origin}: {why}\n  = help: {HELP}"))? {
                Some(sample) => all.push(sample.escaped()),
                None => tombstones.push(origin),
            }
        }
        if all.is_empty() {
            return Err(format!("{file} has no record with a payload\n  = help: {HELP}"));
        }
        Ok(all)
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

fn read(origin: &str, line: &str) -> Result<Option<Sample>, String> {
    let json: Value = serde_json::from_str(line)
        .map_err(|it| format!("this is not JSON (column {})", it.column()))?;
    // kcat prints what it has decoded with a schema as JSON, and all else as a string.
    let text = |value: &Value| match value {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    };
    let value = json.get("payload").or(json.get("value").filter(|_| json["topic"].is_string()));
    let Some(value) = text(value.ok_or("it has no `payload`")?) else { return Ok(None) };
    let pairs: Vec<_> = match &json["headers"] {
        Value::Null => Vec::new(),
        Value::Object(all) => all.iter().map(|(name, it)| (Some(&**name), it)).collect(),
        Value::Array(all) if all.len() % 2 == 0 => {
            all.chunks(2).map(|it| (it[0].as_str(), &it[1])).collect()
        }
        other => vec![(None, other)],
    };
    let mut headers: Vec<(String, String)> = Vec::new();
    for (name, value) in pairs {
        let name = name.ok_or("`headers` is not a list of names and values in turn")?;
        headers.retain(|it| it.0 != name);
        headers.extend(
            (name != ProducerPlan::ID_HEADER)
                .then(|| (name.into(), text(value).unwrap_or_default())),
        );
    }
    Ok(Some(Sample {
        origin: origin.into(),
        topic: text(&json["topic"]),
        key: text(&json["key"]),
        headers,
        value,
    }))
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
        for bad in ["{", r#"{"id": 1}"#, r#"{"payload": "a", "headers": ["a"]}"#, "[]"] {
            assert!(
                Sample::read_all("f", bad, &mut tombstones).unwrap_err().starts_with("f:1: "),
                "{bad}"
            );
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
