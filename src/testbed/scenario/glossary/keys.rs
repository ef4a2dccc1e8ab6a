//! Builds the entries for the keys of scenario files. Types and defaults come from the JSON Schema, and examples from
//! `examples.scenario.toml`.

use serde_json::Value;

use super::{Examples, Explanation, NAME, Path};

/// The tables in the order in which a reader needs them. All others follow.
const ORDER: [&str; 7] = ["cluster", "topics", "producers", "groups", "readers", "step", "expect"];

/// The keys of inline tables, which the schema does not describe: name, parent key, example and description.
const INLINE: [(&str, &str, &str, &str); 14] = [
    (
        "dedicated",
        "controllers",
        "controllers = { dedicated = 3 }",
        "The number of dedicated controllers, which are not brokers.",
    ),
    ("when", "start", START, "The event that the client waits for before it starts."),
    (
        "of",
        "start",
        START,
        "The machine, client, topic or partition at which the event must occur.",
    ),
    ("count", "start", START, "The number of matching events to wait for."),
    (
        "line",
        "effect",
        "effect = { line = \"charged {record}\" }",
        "A line that the program prints to stdout or stderr. The pattern must match the whole line. {record} is text that \
         identifies the record, {records} a list of ids, and {*} any other text, such as a logger's prefix: \
         \"{*} INFO charged {record}\". {key} and {value} are the record's key and value; {topic}, {partition} and \
         {offset} are its coordinates. Any other words in {record} must be the same in every line, or the verdicts \
         are unknown, because those words might indicate a failure. A line that matches several patterns counts for the longest.",
    ),
    ("topic", "effect", "effect = { topic = \"mails\" }", "The topic that the program writes to."),
    (
        "call",
        "effect",
        CALL,
        "An HTTP call that the program makes and the service accepts. The whole path must match, and may contain \
         {record} and {*}. Without {record}, the record is identified from the query and the body.",
    ),
    (
        "rows",
        "effect",
        ROWS,
        "A query whose result has one row for each time that a record was processed. Its columns must identify the \
         record. A row counts from its commit, and only if it still exists at the end. Rows from before the programs \
         started are ignored. The rows of one transaction have no order.",
    ),
    (
        "in",
        "effect",
        ROWS,
        "The PostgreSQL or MySQL server that has the rows, or an SQLite file in the program's working directory: \
         \"billing.db\". The path must have a `.` or a `/`, and may contain {member} and {i} like `env`. Each member of a \
         group has its own file. For a caller or an input, the file of any program counts.",
    ),
    (
        "id",
        "effect",
        "effect = { topic = \"invoices\", id = \"source\" }",
        "The field of the output that has the record's id. Its other fields are then ignored.",
    ),
    (
        "alternative",
        "effect",
        "effect = [{ line = \"charged {record}\" }, { topic = \"orders-dlq\", alternative = true }]",
        "If true, this effect alone completes a record instead of the required ones, as a dead-letter topic does.",
    ),
    ("min", "latency", LATENCY, "The minimum duration."),
    ("max", "latency", LATENCY, "The maximum duration."),
    ("shape", "latency", LATENCY, "The distribution between min and max: uniform or exp."),
];
const CALL: &str = "effect = { call = \"POST http://payments/charges\" }";
const ROWS: &str = "effect = { rows = \"select order_id from invoices\", in = \"db\" }";
const START: &str = "start = { when = \"done\", of = \"shop\", count = 1 }";
const LATENCY: &str = "latency = { min = \"1ms\", max = \"9ms\", shape = \"exp\" }";

/// Returns an entry for every key: the top-level keys first, and then those of each table.
pub(crate) fn keys(schema: &Value, examples: &Examples) -> Vec<Explanation> {
    let mut walk = Walk { schema, examples, found: Vec::new() };
    let root = Place { header: "a scenario file".to_owned(), path: Vec::new(), inner: Vec::new() };
    walk.table(schema, &root);
    for (name, key, example, meaning) in INLINE {
        let of_key = walk.found.iter().filter(|one| one.name == key).flat_map(|one| &one.paths);
        let paths = of_key.map(|path| path.with(name)).collect();
        let details = vec![("example", example.to_owned())];
        let bare = Explanation::new(name, &format!("a key of {key}"), meaning);
        walk.found.push(Explanation { details, paths, ..bare });
    }
    walk.found
}

/// Extracts the default from a description. The schema cannot express a default that depends on other keys.
fn stated_default(meaning: &str) -> Option<&str> {
    let clause = meaning.split_once("The default is ")?.1.split([',', '\n']).next()?;
    // A range has dots of its own.
    Some(clause.split(". ").next()?.trim_end_matches('.'))
}

/// The position of a table in the file.
struct Place {
    /// `[groups.NAME]`
    header: String,
    /// `groups`, `NAME`, `app`
    path: Vec<String>,
    /// The part of the path under the header: `app`.
    inner: Vec<String>,
}

struct Walk<'s> {
    schema: &'s Value,
    examples: &'s Examples,
    found: Vec<Explanation>,
}

impl<'s> Walk<'s> {
    fn table(&mut self, table: &'s Value, place: &Place) {
        let Some(keys) = table["properties"].as_object() else { return };
        for (key, value) in keys {
            self.key(key, value, is_required(table, key), place);
        }
        let mut tables: Vec<_> = keys.iter().collect();
        tables.sort_by_key(|(key, _)| {
            ORDER.iter().position(|one| *one == key.as_str()).unwrap_or(ORDER.len())
        });
        for (key, value) in tables {
            self.below(key, value, place);
        }
    }

    fn key(&mut self, key: &str, value: &Value, is_required: bool, place: &Place) {
        let whole = resolved(self.schema, value);
        let meaning = text(value, "description").or(text(whole, "description")).unwrap_or_default();
        let may_be_null = [value, whole].iter().any(|one| is_nullable(one));
        let default = match value.get("default").or(whole.get("default")) {
            Some(Value::Object(_)) => None,
            Some(default) => Some(written(default)),
            None if is_required => Some("none (required)".to_owned()),
            None => may_be_null.then(|| stated_default(&meaning).unwrap_or("none").to_owned()),
        };
        let mut details = vec![("type", self.kind(whole))];
        details.extend(default.map(|default| ("default", default)));
        let path = [place.path.as_slice(), &[key.to_owned()]].concat();
        let name = [place.inner.as_slice(), &[key.to_owned()]].concat().join(".");
        // A key that is identical in another table shares that table's entry.
        let same = self.found.iter_mut().find(|other| {
            other.name == name && other.meaning == meaning && other.details.starts_with(&details)
        });
        if let Some(same) = same {
            same.kind = format!("{} and {}", same.kind.replace(" and ", ", "), place.header);
            same.paths.push(Path::of_key(path));
            return;
        }
        details.extend(self.examples.line(&path, &name).map(|line| ("example", line)));
        let kind = format!("a key of {}", place.header);
        let item = resolved(self.schema, &whole["items"]);
        let choices = choices(whole).or(choices(item)).unwrap_or_default();
        let choices = choices.into_iter().map(str::to_owned).collect();
        let paths = vec![Path::of_key(path)];
        self.found.push(Explanation { name, kind, meaning, details, choices, paths });
    }

    /// Descends into the table or tables under a key. Kafka's settings are skipped, because they have their own
    /// entries.
    fn below(&mut self, key: &str, value: &'s Value, place: &Place) {
        let is_root = place.path.is_empty();
        let whole = resolved(self.schema, value);
        let item = resolved(self.schema, &whole["items"]);
        let named = resolved(self.schema, &whole["additionalProperties"]);
        let mut path = [place.path.as_slice(), &[key.to_owned()]].concat();
        let (inside, header) =
            if whole["properties"].is_object() && !matches!(key, "config" | "share") {
                (whole, format!("[{key}]"))
            } else if is_root && item["properties"].is_object() {
                (item, format!("[[{key}]]"))
            } else if is_root && named["properties"].is_object() {
                path.push(NAME.to_owned());
                (named, format!("[{key}.{NAME}]"))
            } else if matches!(key, "routes" | "permit") {
                path.push(NAME.to_owned());
                (named, format!("[{}]", path.join(".")))
            } else if key == "causes" {
                (item, format!("[[{}]]", path.join(".")))
            } else {
                return;
            };
        let below = if is_root || matches!(key, "routes" | "permit" | "causes") {
            Place { header, path, inner: Vec::new() }
        } else {
            let inner = [place.inner.as_slice(), &[key.to_owned()]].concat();
            Place { header: place.header.clone(), path, inner }
        };
        self.table(inside, &below);
    }

    /// Describes the type of a value.
    fn kind(&self, whole: &Value) -> String {
        if let Some(choices) = choices(whole) {
            return format!("one of {}", choices.join(", "));
        }
        if whole["properties"].is_object() {
            return "a table".to_owned();
        }
        if let Some(forms) = text(whole, "title") {
            return forms;
        }
        let kind = match &whole["type"] {
            // The second type is null.
            Value::Array(kinds) => kinds[0].as_str(),
            kind => kind.as_str(),
        };
        match kind {
            Some("boolean") => "a boolean".to_owned(),
            Some("integer") => "an integer".to_owned(),
            Some("number") => "a number".to_owned(),
            Some("string") => "a string".to_owned(),
            Some("array") => match choices(resolved(self.schema, &whole["items"])) {
                Some(choices) => format!("a list of {}", choices.join(", ")),
                None => "a list".to_owned(),
            },
            _ => "a table".to_owned(),
        }
    }
}

/// Returns the definition to which a schema refers, or the schema itself.
fn resolved<'s>(root: &'s Value, schema: &'s Value) -> &'s Value {
    let choices = schema["anyOf"].as_array();
    let some = choices.and_then(|all| all.iter().find(|choice| choice["type"] != "null"));
    let schema = some.unwrap_or(schema);
    match schema["$ref"].as_str().and_then(|name| name.strip_prefix("#/$defs/")) {
        Some(name) => &root["$defs"][name],
        None => schema,
    }
}

fn is_required(table: &Value, key: &str) -> bool {
    table["required"].as_array().is_some_and(|required| required.iter().any(|one| one == key))
}

fn is_nullable(schema: &Value) -> bool {
    let choices = [&schema["type"], &schema["anyOf"]];
    let mut choices = choices.into_iter().filter_map(Value::as_array).flatten();
    choices.any(|one| *one == "null" || one["type"] == "null")
}

fn text(schema: &Value, key: &str) -> Option<String> {
    schema[key].as_str().map(|text| {
        text.split("\n\n").map(|it| it.replace('\n', " ")).collect::<Vec<_>>().join("\n\n    ")
    })
}

fn choices(schema: &Value) -> Option<Vec<&str>> {
    schema["oneOf"].as_array()?.iter().map(|choice| choice["const"].as_str()).collect()
}

/// Formats a default as TOML.
fn written(value: &Value) -> String {
    toml::Value::try_from(value).map_or_else(|_| "none".to_owned(), |value| value.to_string())
}
