//! Explains the keys of scenario files: their types and defaults from the JSON Schema, and a line of example.

use serde_json::Value;

use super::{Examples, Explanation, NAME, Path};

/// The tables in the order in which a reader needs them. The others come last.
const ORDER: [&str; 7] = ["cluster", "topics", "producers", "groups", "readers", "step", "expect"];

/// Keys of values that may also be a small table: name, key, example and meaning.
const INLINE: [(&str, &str, &str, &str); 12] = [
    (
        "dedicated",
        "controllers",
        "controllers = { dedicated = 3 }",
        "The number of controllers that are not brokers.",
    ),
    ("when", "start", START, "The event that the program waits for."),
    ("of", "start", START, "The machine, client, topic or partition of the event."),
    ("count", "start", START, "The number of matching events to wait for."),
    (
        "line",
        "effect",
        "effect = { line = \"charged {record}\" }",
        "A line that the program prints, on either stream. The pattern must match the whole line. {record} is text that \
         names the record, {records} a list of ids, and {*} any other text, such as a logger's prefix: \
         \"{*} INFO charged {record}\". {key} and {value} are the record's key and value; {topic}, {partition} and \
         {offset} are the parts of its place. Other words in {record} must be the same in each line, or the verdicts \
         are unknown: they may say that the work failed. A line that matches several patterns counts for the longest.",
    ),
    ("topic", "effect", "effect = { topic = \"mails\" }", "The topic that the program writes to."),
    (
        "call",
        "effect",
        CALL,
        "A call that the program makes, and that the service does not reject. The whole path must match; it may have \
         {record} and {*}. Without {record}, the query and the body name the record.",
    ),
    (
        "id",
        "effect",
        "effect = { topic = \"invoices\", id = \"source\" }",
        "The name of the field that holds the record's id: in the effect, in the record, or in both. Other fields \
         there are ignored. Without it, `id` and the topic's name (`order`, `order_id`) are preferred.",
    ),
    (
        "alternative",
        "effect",
        "effect = [{ line = \"charged {record}\" }, { topic = \"orders-dlq\", alternative = true }]",
        "True if this effect completes a record in place of the required ones, as a dead-letter topic does.",
    ),
    ("min", "latency", LATENCY, "The shortest time."),
    ("max", "latency", LATENCY, "The longest time."),
    ("shape", "latency", LATENCY, "The distribution between them: uniform or exp."),
];
const CALL: &str = "effect = { call = \"POST http://payments/charges\" }";
const START: &str = "start = { when = \"done\", of = \"shop\", count = 1 }";
const LATENCY: &str = "latency = { min = \"1ms\", max = \"9ms\", shape = \"exp\" }";

/// Returns every key: those outside of tables first, and then those of one table after the other.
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

/// Returns the default that a description states. The schema lacks a default that depends on other keys.
fn stated_default(meaning: &str) -> Option<&str> {
    meaning.split_once("The default is ")?.1.split([',', '.']).next()
}

/// A table of the file.
struct Place {
    /// `[groups.NAME]`
    header: String,
    /// `groups`, `NAME`, `app`
    path: Vec<String>,
    /// The part of the path below the header: `app`.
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
            None if is_required => Some("none, it must be given".to_owned()),
            None => may_be_null.then(|| stated_default(&meaning).unwrap_or("none").to_owned()),
        };
        let mut details = vec![("type", self.kind(whole))];
        details.extend(default.map(|default| ("default", default)));
        let path = [place.path.as_slice(), &[key.to_owned()]].concat();
        let name = [place.inner.as_slice(), &[key.to_owned()]].concat().join(".");
        // The same key of another table needs no second explanation.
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

    /// Goes into the table or tables that a key contains. Kafka's settings are explained by themselves.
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
            } else {
                return;
            };
        let below = if is_root {
            Place { header, path, inner: Vec::new() }
        } else {
            let inner = [place.inner.as_slice(), &[key.to_owned()]].concat();
            Place { header: place.header.clone(), path, inner }
        };
        self.table(inside, &below);
    }

    /// Returns the type of a value in words.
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
            // The second kind is null.
            Value::Array(kinds) => kinds[0].as_str(),
            kind => kind.as_str(),
        };
        match kind {
            Some("boolean") => "true or false".to_owned(),
            Some("integer") => "a whole number".to_owned(),
            Some("number") => "a number".to_owned(),
            Some("string") => "text".to_owned(),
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

/// Returns a default as a file has it.
fn written(value: &Value) -> String {
    toml::Value::try_from(value).map_or_else(|_| "none".to_owned(), |value| value.to_string())
}
