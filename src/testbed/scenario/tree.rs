//! Parses a scenario's TOML into a syntax tree that keeps the span of every key and value.
//!
//! The parser's own tree is not enough, because variants and `--set` are merged in and each value must remember its
//! source. `config` tables are flattened: TOML reads `min.insync.replicas = 2` as nested tables, and [`parse`] joins
//! the names again.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::problem::{Findings, Place};

#[derive(Clone, Debug)]
pub(super) enum Value {
    Text(String),
    Integer(i64),
    Float(f64),
    Boolean(bool),
    List(Vec<Node>),
    Table(Table),
    /// A date, or a number that is out of range, as it was written.
    Other(String),
}

impl Value {
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Value::Text(_) => "a string",
            Value::Integer(_) => "an integer",
            Value::Float(_) => "a number",
            Value::Boolean(_) => "a boolean",
            Value::List(_) => "a list",
            Value::Table(_) => "a table",
            Value::Other(_) => "a value of another type",
        }
    }
}

impl Findings {
    pub(super) fn wrong_type(&mut self, place: Place, wanted: &str, got: &Value) {
        self.add(place, format!("expected {wanted}, found {}", got.kind()));
    }
}

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub value: Value,
    pub place: Place,
}

#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub key: String,
    /// The span of the key, including all parts of a dotted key.
    pub key_place: Place,
    pub node: Node,
}

impl Entry {
    pub(super) fn place(&self) -> Place {
        self.key_place.to(self.node.place)
    }
}

/// Entries in source order. A key can occur twice if it is written in two different ways.
#[derive(Clone, Default, Debug)]
pub(super) struct Table {
    pub entries: Vec<Entry>,
}

impl Table {
    pub(super) fn get(&self, key: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.key == key)
    }

    pub(super) fn table(&self, key: &str) -> Option<&Table> {
        match &self.get(key)?.node.value {
            Value::Table(table) => Some(table),
            _ => None,
        }
    }

    pub(super) fn text(&self, key: &str) -> Option<&str> {
        match &self.get(key)?.node.value {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    pub(super) fn integer(&self, key: &str) -> Option<i64> {
        match self.get(key)?.node.value {
            Value::Integer(number) => Some(number),
            _ => None,
        }
    }

    pub(super) fn list(&self, key: &str) -> &[Node] {
        match self.get(key).map(|entry| &entry.node.value) {
            Some(Value::List(list)) => list,
            _ => &[],
        }
    }

    /// Returns the tables under a key, skipping other values.
    pub(super) fn tables(&self, key: &str) -> impl Iterator<Item = (&Entry, &Table)> {
        let entries = self.table(key).map(|table| table.entries.as_slice()).unwrap_or_default();
        entries.iter().filter_map(|entry| match &entry.node.value {
            Value::Table(table) => Some((entry, table)),
            _ => None,
        })
    }

    /// Returns the tables under a key, with their names and header spans.
    pub(super) fn named_mut<'t>(
        &'t mut self,
        key: &str,
    ) -> impl Iterator<Item = (&'t str, Place, &'t mut Table)> + use<'t> {
        let tables = self.table_mut(key).into_iter().flat_map(|table| &mut table.entries);
        tables.filter_map(|entry| match &mut entry.node.value {
            Value::Table(table) => Some((entry.key.as_str(), entry.key_place, table)),
            _ => None,
        })
    }

    pub(super) fn entry_mut(&mut self, key: &str) -> Option<&mut Entry> {
        self.entries.iter_mut().find(|entry| entry.key == key)
    }

    pub(super) fn table_mut(&mut self, key: &str) -> Option<&mut Table> {
        match &mut self.entry_mut(key)?.node.value {
            Value::Table(table) => Some(table),
            _ => None,
        }
    }

    pub(super) fn list_mut(&mut self, key: &str) -> Option<&mut Vec<Node>> {
        match &mut self.entry_mut(key)?.node.value {
            Value::List(list) => Some(list),
            _ => None,
        }
    }

    pub(super) fn take(&mut self, key: &str) -> Option<Entry> {
        let index = self.entries.iter().position(|entry| entry.key == key)?;
        Some(self.entries.remove(index))
    }

    /// Inserts a default if the key is missing. It gets the span of the table's header, which distinguishes it from
    /// keys in the file.
    pub(super) fn fill(&mut self, key: &str, header: Place, value: Value) {
        if self.get(key).is_none() {
            let node = Node { value, place: header };
            self.entries.push(Entry { key: key.to_owned(), key_place: header, node });
        }
    }

    fn is_effect(&self, key: &str) -> bool {
        key == "effect" && self.entries.len() == 1
    }

    /// Merges another table into this one. The other table's values take precedence.
    pub(super) fn merge(&mut self, over: &Table) {
        for entry in &over.entries {
            let Some(own) = self.entries.iter_mut().find(|own| own.key == entry.key) else {
                self.entries.push(entry.clone());
                continue;
            };
            match (&mut own.node.value, &entry.node.value) {
                // An effect is replaced rather than merged, because its only key determines its kind.
                (Value::Table(own), Value::Table(over)) if !own.is_effect(&entry.key) => {
                    own.merge(over)
                }
                _ => *own = entry.clone(),
            }
        }
    }
}

/// Parses TOML. Returns all syntax errors if there are any.
pub(super) fn parse(source: usize, text: &str) -> Result<Table, Findings> {
    let (table, errors) = DeTable::parse_recoverable(text);
    if !errors.is_empty() {
        let mut found = Findings::default();
        for error in &errors {
            let span = error.span().unwrap_or(0..0);
            let start = span.start.min(text.len());
            let place = Place { source, start, end: span.end.clamp(start, text.len()) };
            found.add(place, error.message()).label("TOML syntax");
        }
        return Err(found);
    }
    let builder = Builder { source, text };
    let mut root = builder.table(table.get_ref());
    join_settings(&mut root);
    join_steps(&mut root);
    if let Some(variants) = root.list_mut("variant") {
        for variant in variants {
            let Value::Table(variant) = &mut variant.value else { continue };
            join_steps(variant);
            for key in ["set", "add"] {
                if let Some(changes) = variant.table_mut(key) {
                    join_settings(changes);
                }
            }
        }
    }
    Ok(root)
}

/// Parses a `--set` argument, `KEY=VALUE`. A value that is not valid TOML is taken as a string.
///
/// Returns the tree and the text to which its positions refer, or `None` if the argument is malformed.
pub(super) fn parse_override(source: usize, text: &str) -> Option<(Table, String)> {
    if let Ok(tree) = parse(source, text) {
        return Some((tree, text.to_owned()));
    }
    let (key, value) = text.split_once('=')?;
    let quoted = format!("{}={}", key.trim(), toml::Value::String(value.trim().to_owned()));
    Some((parse(source, &quoted).ok()?, quoted))
}

struct Builder<'t> {
    source: usize,
    text: &'t str,
}

impl Builder<'_> {
    fn place(&self, span: Range<usize>) -> Place {
        Place { source: self.source, start: span.start, end: span.end }
    }

    fn table(&self, table: &DeTable<'_>) -> Table {
        let entries = table.iter().map(|(key, value)| Entry {
            key: key.get_ref().to_string(),
            key_place: self.whole_key(key.span()),
            node: self.node(value),
        });
        let mut entries: Vec<Entry> = entries.collect();
        entries.sort_by_key(|entry| (entry.key_place, entry.node.place));
        Table { entries }
    }

    fn node(&self, value: &Spanned<DeValue<'_>>) -> Node {
        let place = self.place(value.span());
        let value = match value.get_ref() {
            DeValue::String(text) => Value::Text(text.to_string()),
            DeValue::Boolean(value) => Value::Boolean(*value),
            DeValue::Integer(integer) => {
                let digits = integer.as_str().replace('_', "");
                match i64::from_str_radix(&digits, integer.radix()) {
                    Ok(integer) => Value::Integer(integer),
                    Err(_) => Value::Other(integer.to_string()),
                }
            }
            DeValue::Float(float) => match float.as_str().replace('_', "").parse::<f64>() {
                Ok(float) if float.is_finite() => Value::Float(float),
                _ => Value::Other(float.as_str().to_owned()),
            },
            DeValue::Datetime(date) => Value::Other(date.to_string()),
            DeValue::Array(list) => Value::List(list.iter().map(|node| self.node(node)).collect()),
            DeValue::Table(table) => Value::Table(self.table(table)),
        };
        Node { value, place }
    }

    /// Returns the span of a whole dotted key. The parser provides only that of its last part.
    fn whole_key(&self, span: Range<usize>) -> Place {
        let before = &self.text[..span.start];
        let start = before.rfind(['\n', '[', '{', ',']).map_or(0, |index| index + 1);
        let key = &self.text[start..span.start];
        // If another value precedes the key on its line, the start of the key is unknown.
        if key.contains('=') {
            return self.place(span);
        }
        let start = start + (key.len() - key.trim_start().len());
        self.place(start..span.end)
    }
}

/// The top-level keys that are not part of the plan.
pub(crate) const ABOUT: [&str; 9] = [
    "scenario",
    "directory",
    "accept",
    "summary",
    "takeaway",
    "teaches",
    "refutes",
    "predict",
    "exercise",
];

/// The fields of a plan that are no keys of a file: loading fills them in.
pub(crate) const NOT_KEYS: [&str; 2] = ["name", "folder"];

/// The top-level tables whose keys are names chosen by the author.
pub(crate) const NAMED: [&str; 8] =
    ["topics", "producers", "groups", "readers", "callers", "inputs", "services", "servers"];

/// Flattens the dotted keys in every `config` table.
fn join_settings(root: &mut Table) {
    if let Some(cluster) = root.table_mut("cluster") {
        join(cluster);
    }
    for actors in NAMED {
        join_named(root, actors);
    }
}

/// Flattens the settings of the named tables under `key`, including those of their members and producers.
fn join_named(owner: &mut Table, key: &str) {
    let Some(named) = owner.table_mut(key) else { return };
    for entry in &mut named.entries {
        if let Value::Table(table) = &mut entry.node.value {
            join(table);
            if let Some(producer) = table.table_mut("producer") {
                join(producer);
            }
            join_named(table, "member");
        }
    }
}

fn join_steps(owner: &mut Table) {
    for step in owner.list_mut("step").into_iter().flatten() {
        if let Value::Table(step) = &mut step.value {
            join(step);
        }
    }
}

fn join(owner: &mut Table) {
    for key in ["config", "share"] {
        if let Some(config) = owner.table_mut(key) {
            let mut joined = Vec::new();
            flatten("", std::mem::take(config), &mut joined);
            config.entries = joined;
        }
    }
}

fn flatten(prefix: &str, table: Table, joined: &mut Vec<Entry>) {
    for entry in table.entries {
        let key = if prefix.is_empty() { entry.key } else { format!("{prefix}.{}", entry.key) };
        match entry.node.value {
            Value::Table(inner) if !inner.entries.is_empty() => flatten(&key, inner, joined),
            value => {
                let node = Node { value, place: entry.node.place };
                joined.push(Entry { key, key_place: entry.key_place, node });
            }
        }
    }
}

/// Converts a value to a string, as it would be written in a properties file.
pub(super) fn text_of(node: &Node) -> Option<String> {
    match &node.value {
        Value::Text(text) => Some(text.clone()),
        Value::Integer(number) => Some(number.to_string()),
        Value::Float(number) => Some(number.to_string()),
        Value::Boolean(value) => Some(value.to_string()),
        Value::List(parts) => {
            let parts: Option<Vec<_>> = parts.iter().map(text_of).collect();
            Some(parts?.join(","))
        }
        Value::Table(_) | Value::Other(_) => None,
    }
}
