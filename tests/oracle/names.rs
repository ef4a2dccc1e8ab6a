//! Stable placeholders for values that differ between runs, such as topic ids and ports.

/// Id fields. Each distinct value gets its own placeholder, so that equal ids stay recognisable.
const IDS: &[(&str, &str)] = &[
    ("topic_id", "topic"),
    ("cluster_id", "cluster"),
    ("producer_id", "producer"),
    ("producer_id_filters", "producer"),
    ("v3_and_below_producer_id", "producer"),
    ("member_id", "member"),
    ("leader", "member"),
    ("session_id", "session"),
    ("port", "port"),
    ("log_dir", "directory"),
    ("replica_directory_id", "directory"),
];

/// Fields whose values differ between runs and are irrelevant.
const VARYING: &[(&str, &str)] = &[
    ("transaction_start_time_ms", "<time>"),
    ("last_timestamp", "<time>"),
    ("last_fetch_timestamp", "<time>"),
    ("last_caught_up_timestamp", "<time>"),
    ("log_append_time_ms", "<time>"),
    ("log_end_offset", "<offset>"),
    ("total_bytes", "<size>"),
    ("usable_bytes", "<size>"),
];

/// Values that mean "none". They are significant, so they are not replaced.
const NONE: [&str; 5] = ["-1", "0", "None", "\"\"", "00000000-0000-0000-0000-000000000000"];

/// True if the values of a field differ between runs.
pub fn varies(field: &str) -> bool {
    IDS.iter().chain(VARYING).any(|(name, _)| *name == field)
}

/// The placeholders assigned so far, in order of first appearance.
#[derive(Default)]
pub struct Names {
    given: Vec<(String, String)>,
    varying: Vec<&'static str>,
}

impl Names {
    /// Hides the values of a field in this transcript.
    pub fn vary(&mut self, field: &'static str) {
        self.varying.push(field);
    }

    /// Returns the text of a field's value.
    pub fn replace(&mut self, field: &str, value: &str) -> String {
        if field == "error_code" {
            return error(value);
        }
        if NONE.contains(&value) {
            return value.into();
        }
        // Some of Kafka's error messages print its request object, including a memory address.
        if value.starts_with("\"Request Request(") {
            return "\"\"".into();
        }
        if self.varying.contains(&field) {
            return "<any>".into();
        }
        if let Some((_, name)) = VARYING.iter().find(|(name, _)| *name == field) {
            return (*name).into();
        }
        match IDS.iter().find(|(name, _)| *name == field) {
            Some((_, kind)) => self.name(kind, value),
            None => self.within(value),
        }
    }

    /// Returns the placeholder for a value of that kind.
    pub fn name(&mut self, kind: &str, value: &str) -> String {
        if let Some((_, name)) = self.given.iter().find(|(given, _)| given == value) {
            return name.clone();
        }
        let of_kind = format!("<{kind} ");
        let number = self.given.iter().filter(|(_, name)| name.starts_with(&of_kind)).count() + 1;
        let name = format!("<{kind} {number}>");
        self.given.push((value.into(), name.clone()));
        name
    }

    /// Replaces known values inside a longer text, except short ones, which could match by accident.
    pub fn within(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (value, name) in &self.given {
            let value = value.trim_matches('"');
            if value.len() >= 13 {
                text = text.replace(value, name);
            }
        }
        text
    }
}

fn error(code: &str) -> String {
    let number = code.parse().expect("an error code");
    match kafka_protocol::error::ResponseError::try_from_code(number) {
        None => code.into(),
        Some(error) => format!("{code} {error:?}"),
    }
}
