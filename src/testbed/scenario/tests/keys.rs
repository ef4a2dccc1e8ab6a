//! Tests that the schema accepts every scenario file.

#![allow(clippy::disallowed_methods, reason = "the files are the project's own")]

use std::path::Path;

use serde_json::Value;

use crate::schema;

/// A file with keys that the project's scenario files rarely use.
const RARE: &str = r#"
scenario = 1
title = "A reader, and a member with settings of its own"
[cluster]
config.offsets.topic.replication.factor = 1
[topics.orders]
[readers.look]
assign = ["orders-0"]
seek = "beginning"
group-id = "looking"
app.loop = ["poll", "process"]
[groups.billing]
topics = ["orders"]
members = 2
[groups.billing.member.2.config]
max.poll.records = 1
"#;

fn files(directory: &Path, found: &mut Vec<(String, String)>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files(&path, found);
        } else if path.to_string_lossy().ends_with(".scenario.toml") {
            let text = std::fs::read_to_string(&path).unwrap();
            found.push((path.display().to_string(), text));
        }
    }
}

pub(super) fn scenarios() -> Vec<(String, String)> {
    let mut found = Vec::new();
    files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios"), &mut found);
    assert!(found.len() > 30);
    found.push(("rare".to_owned(), RARE.to_owned()));
    found
}

/// Returns why the value does not match the schema, or `None` if it does.
fn mismatch(value: &Value, schema: &Value, root: &Value) -> Option<String> {
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.strip_prefix("#/$defs/").unwrap();
        return mismatch(value, &root["$defs"][name], root);
    }
    if let Some(choices) = schema["oneOf"].as_array().or(schema["anyOf"].as_array()) {
        let fits = choices.iter().any(|choice| mismatch(value, choice, root).is_none());
        return (!fits).then(|| format!("{value} is none of those allowed"));
    }
    if schema.get("const").is_some_and(|only| only != value) {
        return Some(format!("{value} is not {}", schema["const"]));
    }
    let kind = match value {
        Value::String(_) => "string",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
        Value::Null => "null",
    };
    let allowed: Vec<&str> = match &schema["type"] {
        Value::String(one) => vec![one],
        Value::Array(list) => list.iter().filter_map(Value::as_str).collect(),
        _ => vec![kind],
    };
    let is_number = kind == "integer" && allowed.contains(&"number");
    if !is_number && !allowed.contains(&kind) {
        return Some(format!("{value} is no {allowed:?}"));
    }
    if schema["enum"].as_array().is_some_and(|words| !words.contains(value)) {
        return Some(format!("{value} is none of {}", schema["enum"]));
    }
    if let Value::Array(list) = value
        && schema.get("items").is_some()
    {
        return list.iter().find_map(|item| mismatch(item, &schema["items"], root));
    }
    let Value::Object(table) = value else { return None };
    table.iter().find_map(|(key, value)| {
        let inner = schema["properties"].get(key).or(schema.get("additionalProperties"));
        match inner {
            Some(Value::Bool(false)) => Some(format!("`{key}` is not allowed")),
            Some(inner) => mismatch(value, inner, root).map(|why| format!("{key}: {why}")),
            None => None,
        }
    })
}

#[test]
fn the_schema_accepts_every_scenario_and_rejects_errors() {
    let schema = schema();
    let read = |text: &str| serde_json::to_value(toml::from_str::<toml::Value>(text).unwrap());
    for (name, text) in scenarios() {
        assert_eq!(mismatch(&read(&text).unwrap(), &schema, &schema), None, "{name}");
    }
    for (invalid, message_text) in [
        ("titel = 1", "`titel` is not allowed"),
        ("[producers.shop]\nconfig.linger.s = 1", "`s` is not allowed"),
        ("[[step]]\ndo = \"crahs\"", "\"crahs\" is none of"),
        ("[cluster]\nbrokers = \"3\"", "is no [\"integer\"]"),
    ] {
        let why = mismatch(&read(invalid).unwrap(), &schema, &schema).unwrap();
        assert!(why.contains(message_text), "{why}");
    }
}

#[test]
fn documented_defaults_equal_those_of_a_file_without_the_key() {
    let file = |cluster: &str, run: &str, topic: &str, group: &str, producer: &str| {
        let text = format!(
            "scenario = 1\ntitle = \"t\"\n[run]\n{run}\n[cluster]\n{cluster}\n[topics.orders]\n{topic}\n\
             [groups.billing]\ntopics = [\"orders\"]\n{group}\n\
             [producers.shop]\ntopic = \"orders\"\nrecords = 1\n{producer}"
        );
        super::load(&text).unwrap_or_else(|problems| panic!("{problems}")).plan
    };
    let schema = schema();
    let line = |table: &str, key: &str, prefix: &str| {
        format!("{prefix}{key} = {}\n", schema["$defs"][table]["properties"][key]["default"])
    };
    let lines = |table: &str, keys: &[&str], prefix: &str| -> String {
        keys.iter().map(|key| line(table, key, prefix)).collect()
    };
    let app = ["loop", "effect", "on-error", "process", "commit-on-close"];
    let of_producer = ["flush", "await", "on-error", "exit"];
    let written = file(
        &lines("ClusterPlan", &["brokers", "controllers"], ""),
        &lines("RunPlan", &["seed", "end", "heal"], ""),
        &lines("TopicPlan", &["partitions", "replication-factor"], ""),
        &(lines("GroupPlan", &["members", "client"], "") + &lines("App", &app, "app.")),
        &(lines("ProducerPlan", &["value"], "") + &lines("ProducerApp", &of_producer, "app.")),
    );
    assert_eq!(file("", "", "", "", ""), written);
    let workers = &schema["$defs"]["App"]["properties"]["workers"]["default"];
    assert_eq!(*workers, written.groups["billing"].app.workers);
}
