//! Builds the JSON Schema of scenario files, which editors use for completion and validation.
//!
//! The schema is derived from the plan's types, and then adapted to the shorthand that `shorthand` accepts.

use retrial_config::{Kind, Side, Support, rows};
use retrial_plan::{ClientLibrary, Plan};
use schemars::schema_for;
use serde_json::{Map, Value, json};

use super::metadata::{About, VariantForm};

/// Defaults that the derived schema lacks, because `shorthand` fills them in or serialisation omits them: type, key and
/// JSON value.
const DEFAULTS: [(&str, &str, &str); 9] = [
    ("ClusterPlan", "brokers", "1"),
    ("ClusterPlan", "controllers", "1"),
    ("TopicPlan", "partitions", "1"),
    ("TopicPlan", "replication-factor", "1"),
    ("GroupPlan", "members", "1"),
    ("RunPlan", "heal", "true"),
    ("App", "workers", "1"),
    ("App", "commit-on-close", "false"),
    ("ProducerApp", "records-per-transaction", "1"),
];

/// Returns the JSON Schema (draft 2020-12) of scenario files.
pub fn schema() -> Value {
    let mut schema = schema_for!(Plan).to_value();
    for part in [schema_for!(About), schema_for!(VariantForm)] {
        let mut part = part.to_value();
        merge(&mut schema["$defs"], part["$defs"].take());
        if part["title"] == "About" {
            merge(&mut schema["properties"], part["properties"].take());
        } else {
            schema["$defs"]["variant"] = part;
        }
    }
    schema["title"] = json!("A Retrial scenario");
    schema["required"] = json!(["scenario"]);
    let variants = json!({
        "type": "array",
        "items": { "$ref": "#/$defs/variant" },
        "description": "Modified copies of the scenario.",
    });
    schema["properties"]["variant"] = variants;
    let definitions = &mut schema["$defs"];
    definitions["ClientLibrary"] = clients();
    for side in [Side::Broker, Side::Topic, Side::Producer, Side::Consumer, Side::Group] {
        definitions[format!("{side} settings")] = settings(side);
    }
    for filled in ["ClusterPlan", "TopicPlan", "GroupPlan"] {
        definitions[filled]["required"] = json!([]);
    }
    definitions["RunPlan"]["properties"]["seeds"] = json!({
        "type": "string",
        "description": "The seeds that `retrial run` tries for a directory, several files or an exercise: \"1..=50\".",
    });
    for (table, key, default) in DEFAULTS {
        let default: Value = serde_json::from_str(default).expect("written above as JSON");
        definitions[table]["properties"][key]["default"] = default;
    }
    let members = &mut definitions["GroupPlan"]["properties"]["members"];
    members["title"] = json!("an integer, or a list of names");
    flatten_steps(definitions);
    flatten_expectations(definitions);
    schema
}

fn merge(into: &mut Value, from: Value) {
    if let (Value::Object(into), Value::Object(from)) = (into, from) {
        into.extend(from);
    }
}

/// Merges the keys of a step's trigger and action into one table, as a file writes them.
fn flatten_steps(definitions: &mut Value) {
    let mut verbs = Vec::new();
    let mut objects = Map::new();
    for variant in variants(&definitions["Action"]) {
        let (name, fields) =
            match variant["properties"].as_object().and_then(|all| all.iter().next()) {
                Some((name, fields)) => (name.clone(), fields["properties"].clone()),
                None => (variant["const"].as_str().unwrap_or_default().to_owned(), Value::Null),
            };
        verbs.push(json!({ "const": name, "description": variant["description"] }));
        // If several actions share a key, the first one's description is used.
        for (name, field) in fields.as_object().into_iter().flatten() {
            objects.entry(name.clone()).or_insert_with(|| field.clone());
        }
    }
    // These are names in `fail-calls` and `delay-commit`.
    for key in ["to", "by"] {
        let first = objects[key].clone();
        objects[key] =
            json!({ "anyOf": [first, { "type": "string" }], "description": first["description"] });
    }
    let sides = [Side::Topic, Side::Consumer]
        .map(|side| json!({ "$ref": format!("#/$defs/{side} settings") }));
    objects["config"] = json!({ "anyOf": sides, "description": objects["config"]["description"] });
    for trigger in variants(&definitions["Trigger"]) {
        for (name, fields) in trigger["properties"].as_object().into_iter().flatten() {
            match fields["properties"].as_object() {
                Some(fields) => objects.extend(fields.clone()),
                None => {
                    let mut field = fields.clone();
                    field["description"] = trigger["description"].clone();
                    objects.insert(name.clone(), field);
                }
            }
        }
    }
    definitions["Action"] = json!({ "oneOf": verbs });
    definitions["Trigger"].take();
    let step = &mut definitions["Step"];
    step["required"] = json!(["do"]);
    if let Some(own) = step["properties"].as_object_mut() {
        own.remove("trigger");
        own.remove("action");
        let action = json!({ "$ref": "#/$defs/Action", "description": "The action of the step." });
        own.insert("do".to_owned(), action);
        // `node` also selects all links of a machine.
        own.extend(objects);
    }
}

/// Merges the kinds of expectation into one table, because a file distinguishes them only by their keys.
fn flatten_expectations(definitions: &mut Value) {
    let mut fields = Map::new();
    for kind in variants(&definitions["Expectation"]) {
        for inner in kind["properties"].as_object().into_iter().flat_map(Map::values) {
            fields.extend(inner["properties"].as_object().cloned().unwrap_or_default());
        }
    }
    definitions["Expectation"] = json!({
        "type": "object",
        "properties": fields,
        "additionalProperties": false,
        "required": ["of"],
    });
}

fn variants(definition: &Value) -> Vec<Value> {
    definition["oneOf"].as_array().cloned().unwrap_or_default()
}

/// Returns the schema of [`ClientLibrary`], which describes how the libraries differ.
fn clients() -> Value {
    let libraries = [
        (
            ClientLibrary::Java,
            "The Apache Kafka Java client. commit() and auto-commit cover everything that earlier polls returned; auto-commit \
             happens inside poll().",
        ),
        (
            ClientLibrary::KafkaPython,
            "kafka-python. With poll() it commits as Java does; with `for record in consumer` (loop step `next`) a \
             commit covers the records that the iterator has yielded so far.",
        ),
        (
            ClientLibrary::Librdkafka,
            "librdkafka (confluent-kafka). poll() returns one record and stores its offset; a timer commits stored \
             offsets, even while the record is being processed. It does not create topics, and discovers new ones when it refreshes \
             its metadata.",
        ),
        (
            ClientLibrary::Kafkajs,
            "kafkajs. It calls the handler for each record (loop step `process`) or batch (`process-batch`), and commits \
             the finished records after each batch. It sends heartbeats only between records, retries failed \
             records, and is not idempotent by default.",
        ),
    ];
    let choices =
        libraries.map(|(library, meaning)| json!({ "const": library, "description": meaning }));
    json!({ "oneOf": choices })
}

/// Returns the schema of one side's settings. Dotted names become nested tables, because that is how TOML reads
/// `linger.ms = 5`.
fn settings(side: Side) -> Value {
    let mut root = json!({ "type": "object", "properties": {}, "additionalProperties": false });
    for row in rows(side) {
        let mut leaf = match row.kind {
            Kind::Boolean => json!({ "type": "boolean" }),
            Kind::Int { min, max } | Kind::Long { min, max } => {
                json!({ "type": ["integer", "string"], "minimum": min, "maximum": max })
            }
            Kind::Double { min, max } => {
                json!({ "type": "number", "minimum": min, "maximum": max })
            }
            Kind::Text | Kind::Class | Kind::Password => json!({ "type": ["string", "integer"] }),
            Kind::OneOf(allowed) => {
                let numbers = allowed.iter().filter_map(|word| word.parse::<i64>().ok());
                let numbers: Vec<Value> = numbers.map(Value::from).collect();
                let words = allowed.iter().map(|word| json!(word));
                json!({ "enum": words.chain(numbers).collect::<Vec<_>>() })
            }
            Kind::List(_) => json!({ "type": ["string", "array"] }),
        };
        // The spellings depend on the client library, so the type only gives editors something to suggest.
        if matches!(side, Side::Producer | Side::Consumer) && row.support == Support::Modelled {
            leaf = json!({ "anyOf": [leaf, { "type": ["string", "number"] }] });
        }
        leaf["description"] = json!(row.meaning);
        insert(&mut root, row.name, leaf);
    }
    for library in ClientLibrary::ALL {
        for own in library.aliases(side).iter().filter(|own| own.name != own.kafka_name) {
            // A name such as `max.in.flight` is already a table here if it is a prefix of one of Kafka's names.
            let begins = format!("{}.", own.name);
            if !rows(side).iter().any(|row| row.name.starts_with(&begins)) {
                let meaning = format!("The name of `{}` in {}.", own.kafka_name, library.name());
                insert(&mut root, own.name, json!({ "description": meaning }));
            }
        }
    }
    root
}

fn insert(table: &mut Value, name: &str, leaf: Value) {
    let Some((first, rest)) = name.split_once('.') else {
        table["properties"][name] = leaf;
        return;
    };
    let inner = &mut table["properties"][first];
    if inner.is_null() {
        *inner = json!({ "type": "object", "properties": {}, "additionalProperties": false });
    }
    // `partitioner` is a setting, and also the table of `partitioner.class`.
    if inner["properties"].is_null() {
        inner["properties"] = json!({});
        inner["additionalProperties"] = json!(false);
        let choices = inner["anyOf"].as_array_mut();
        choices.into_iter().for_each(|choices| choices.push(json!({ "type": "object" })));
    }
    insert(inner, rest, leaf);
}
