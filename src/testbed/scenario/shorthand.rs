//! Expands the shorthand of a scenario file into the plan's full form, before deserialisation:
//! - A step is split into a `trigger` and an `action`, and an expectation is tagged with its kind.
//! - Members get their machine names.
//! - Defaults that depend on other values in the file are filled in.
//! - A client library's own names for settings are replaced by Kafka's.

use retrial_config::{BrokerConfig, Setting, Side};
use retrial_plan::{ClientLibrary, Controllers, ServiceKind};

use super::problem::{Findings, Place};
use super::tree::{ABOUT, Entry, Node, Table, Value, text_of};

/// An upper limit. Reports of larger trials are hard to read.
const MAX_MEMBERS: usize = 64;

/// Expands the tree in place, and splits off and returns the scenario's metadata.
pub(crate) fn expand(
    root: &mut Table,
    broker: Option<&BrokerConfig>,
    found: &mut Findings,
) -> Table {
    let about = root.entries.extract_if(.., |entry| ABOUT.contains(&entry.key.as_str()));
    let mut about = Table { entries: about.collect() };
    let run = root.table_mut("run");
    about.entries.extend(run.and_then(|run| run.take("seeds")));
    root.take("variant");
    if let Some(name) = root.take("name") {
        found
            .add(name.place(), "a scenario takes its name from its file name")
            .help("use `title` instead");
    }
    for (_, header, topic) in root.named_mut("topics") {
        self::topic(topic, header, broker);
    }
    let topics = root.table_mut("topics").map(|topics| topics.entries.as_slice());
    let first_topic = topics.and_then(<[Entry]>::first).map(|entry| entry.key.clone());
    for (_, header, producer) in root.named_mut("producers") {
        if producer.get("program").is_some() {
            // A real program decides what it sends. The topic is needed only to select its guarantees.
            producer.fill("records", header, Value::Integer(0));
            if let Some(topic) = &first_topic {
                producer.fill("topic", header, Value::Text(topic.clone()));
            }
        }
        if producer.get("samples").is_some() {
            let samples = producer.list("samples").len() as i64;
            producer.fill("records", header, Value::Integer(samples));
            let tombstones = producer.get("tombstones").map(|entry| &entry.node.value);
            if samples > 0 && !matches!(tombstones, Some(Value::Boolean(true))) {
                producer.fill("value", header, Value::Text("{sample}".to_owned()));
            }
        }
        let app = producer.table_mut("app");
        if let Some(app) = app.filter(|app| app.text("exit") == Some("abandon")) {
            let flushes = app.entry_mut("flush-timeout").is_some();
            app.fill("flush", header, Value::Boolean(flushes));
        }
        let library = library(producer);
        name_as_kafka(producer.table_mut("config"), library, Side::Producer);
    }
    for (name, header, group) in root.named_mut("groups") {
        members(name, header, group, found);
        client(group, header);
    }
    for (_, header, reader) in root.named_mut("readers") {
        seek(reader, header);
        let library = library(reader);
        name_as_kafka(reader.table_mut("config"), library, Side::Consumer);
    }
    for (_, header, service) in root.named_mut("services") {
        if let Ok(kind) = serde_json::from_value::<ServiceKind>(service.text("kind").into()) {
            service.fill("port", header, Value::Integer(kind.usual_port().into()));
        }
    }
    each(root, "step", |step, header| self::step(step, header, found));
    each(root, "expect", |expectation, header| self::expectation(expectation, header, found));
    about
}

/// Applies `change` to each table in a list, and removes those for which it returns `None`.
fn each(root: &mut Table, key: &str, mut change: impl FnMut(&mut Table, Place) -> Option<()>) {
    if let Some(list) = root.list_mut(key) {
        list.retain_mut(|node| match &mut node.value {
            Value::Table(table) => change(table, node.place).is_some(),
            // `read` reports that this is not a table.
            _ => true,
        });
    }
}

/// Fills in the default numbers of brokers and controllers. With fewer than three brokers, the internal topics default
/// to one replica, as in Kafka's `server.properties` and in `retrial serve`.
pub(crate) fn cluster(root: &mut Table) {
    let has_shares = root.named_mut("groups").any(|(.., group)| group.get("share").is_some());
    root.fill("cluster", Place::default(), Value::Table(Table::default()));
    let Some(Entry { key_place: header, node, .. }) = root.entry_mut("cluster") else { return };
    let Value::Table(cluster) = &mut node.value else { return };
    cluster.fill("brokers", *header, Value::Integer(1));
    let brokers = cluster.integer("brokers").and_then(|brokers| u32::try_from(brokers).ok());
    let brokers = brokers.unwrap_or(1);
    let Controllers::Combined(usual) = Controllers::default_for(brokers) else { return };
    cluster.fill("controllers", *header, Value::Integer(usual.into()));
    if brokers < 3 {
        cluster.fill("config", *header, Value::Table(Table::default()));
        if let Some(config) = cluster.table_mut("config") {
            let of_shares = has_shares.then_some("share.coordinator.state.topic");
            for topic in ["offsets.topic", "transaction.state.log"].into_iter().chain(of_shares) {
                let factor = format!("{topic}.replication.factor");
                config.fill(&factor, *header, Value::Integer(1));
            }
        }
    }
}

fn topic(topic: &mut Table, header: Place, broker: Option<&BrokerConfig>) {
    let listed = topic.list_mut("replicas").map(|lists| {
        let first = lists.first().map(|list| match &list.value {
            Value::List(brokers) => brokers.len(),
            _ => 1,
        });
        (lists.len() as i64, first.unwrap_or(1) as i64)
    });
    let usual = broker.map(|broker| {
        (i64::from(broker.num_partitions), i64::from(broker.default_replication_factor))
    });
    let (partitions, factor) = listed.or(usual).unwrap_or((1, 1));
    topic.fill("partitions", header, Value::Integer(partitions));
    topic.fill("replication-factor", header, Value::Integer(factor));
}

/// Replaces `members = 2`, or a list of names, with machine names: `billing/1`, `billing/2`.
fn members(group: &str, header: Place, table: &mut Table, found: &mut Findings) {
    table.fill("members", header, Value::Integer(1));
    let Some(entry) = table.entry_mut("members") else { return };
    let place = entry.node.place;
    let count = match &entry.node.value {
        Value::List(list) => Some(list.len() as i64),
        Value::Integer(count) => Some(*count),
        _ => None,
    };
    if let Some(count) = count.filter(|count| !(1..=MAX_MEMBERS as i64).contains(count)) {
        let message =
            format!("`members` cannot be {count}: a group has 1 to {MAX_MEMBERS} members");
        found.add(place, message);
    }
    match &mut entry.node.value {
        Value::Integer(count) => {
            let numbers = 1..=(*count).clamp(1, MAX_MEMBERS as i64);
            let names = numbers.map(|number| format!("{group}/{number}"));
            let names = names.map(|name| Node { value: Value::Text(name), place });
            entry.node.value = Value::List(names.collect());
        }
        Value::List(list) => {
            for node in list {
                if let Value::Text(name) = &mut node.value {
                    *name = format!("{group}/{name}");
                }
            }
        }
        other => {
            let wanted = format!("an integer from 1 to {MAX_MEMBERS}, or a list of names");
            found.wrong_type(place, &wanted, other);
            let name = Value::Text(format!("{group}/1"));
            entry.node.value = Value::List(vec![Node { value: name, place }]);
        }
    }
    for entry in table.table_mut("member").into_iter().flat_map(|member| &mut member.entries) {
        entry.key = format!("{group}/{}", entry.key);
    }
}

/// Returns a member's name as files write it: `1` for `billing/1`.
pub(crate) fn short_name<'n>(group: &str, member: &'n str) -> &'n str {
    member.strip_prefix(group).and_then(|rest| rest.strip_prefix('/')).unwrap_or(member)
}

/// Returns the client's library. `read` reports an unknown one.
fn library(owner: &Table) -> ClientLibrary {
    let name = owner.text("client").unwrap_or_default();
    ClientLibrary::ALL.into_iter().find(|library| library.name() == name).unwrap_or_default()
}

/// Translates a library's own setting names and values to Kafka's. What is invalid or has no effect stays as it was
/// written, for `validate` to report.
fn name_as_kafka(config: Option<&mut Table>, library: ClientLibrary, side: Side) {
    for entry in config.into_iter().flat_map(|config| &mut config.entries) {
        let setting = Setting::find(library, side, &entry.key).ok().filter(Setting::is_modelled);
        let Some((setting, text)) = setting.zip(text_of(&entry.node)) else { continue };
        let Some((row, value)) = setting.row().zip(setting.read(&text).ok()) else { continue };
        entry.key = row.name.to_owned();
        if value != text {
            entry.node.value = Value::Text(value);
        }
    }
}

/// Applies the conventions of a group's client library: its setting names, and the default of kafkajs to retry a record
/// when the handler fails.
fn client(group: &mut Table, header: Place) {
    let library = library(group);
    name_as_kafka(group.table_mut("config"), library, Side::Consumer);
    let producer = group.table_mut("producer").and_then(|producer| producer.table_mut("config"));
    name_as_kafka(producer, library, Side::Producer);
    for member in group.table_mut("member").into_iter().flat_map(|members| &mut members.entries) {
        if let Value::Table(member) = &mut member.node.value {
            name_as_kafka(member.table_mut("config"), library, Side::Consumer);
        }
    }
    if library == ClientLibrary::Kafkajs {
        group.fill("app", header, Value::Table(Table::default()));
        if let Some(app) = group.table_mut("app") {
            app.fill("on-error", header, Value::Text("retry".to_owned()));
        }
    }
}

/// Copies a single `seek` to each assigned partition.
fn seek(reader: &mut Table, header: Place) {
    let Some(seek) = reader.take("seek") else { return };
    let Value::Table(_) = seek.node.value else {
        let assigned = reader.list_mut("assign").map(|list| list.clone()).unwrap_or_default();
        let each = assigned.into_iter().filter_map(|partition| match partition.value {
            Value::Text(partition) => Some(Entry { key: partition, ..seek.clone() }),
            _ => None,
        });
        let table = Table { entries: each.collect() };
        reader.fill("seek", header, Value::Table(table));
        return;
    };
    reader.entries.push(seek);
}

const TRIGGER_HELP: &str = "a step has one trigger: `at`; `when`, with optional of, record, count and after; `on` and `of`, with optional what, count and after; or `after`, with optional wait";

/// The keys of each kind of trigger.
const AT: &[&str] = &["at"];
const WHEN: &[&str] = &["when", "of", "record", "count", "after"];
const ON: &[&str] = &["on", "of", "what", "count", "after"];
const AFTER: &[&str] = &["after", "wait"];

fn step(step: &mut Table, header: Place, found: &mut Findings) -> Option<()> {
    let (kind, keys) = if step.get("at").is_some() {
        ("at", AT)
    } else if step.get("when").is_some() {
        ("when", WHEN)
    } else if step.get("on").is_some() {
        ("on", ON)
    } else {
        ("after", AFTER)
    };
    let mut is_valid = true;
    let mut conflicting: Vec<&Entry> = step.entries.iter().collect();
    conflicting
        .retain(|Entry { key, .. }| [WHEN, ON, AFTER].iter().any(|keys| keys.contains(&&**key)));
    conflicting.retain(|entry| !keys.contains(&entry.key.as_str()));
    if step.get(kind).is_none() {
        found.add(header, "this step has no trigger").help(TRIGGER_HELP);
        is_valid = false;
    } else if let Some(first) = conflicting.first() {
        let keys: Vec<_> = conflicting.iter().map(|entry| format!("`{}`", entry.key)).collect();
        let message = format!("this step's trigger cannot be combined with {}", keys.join(", "));
        found.add(first.place(), message).help(TRIGGER_HELP);
        is_valid = false;
    }
    let Some(verb) = step.take("do") else {
        found.add(header, "[[step]] needs `do`");
        return None;
    };
    let Value::Text(word) = &verb.node.value else {
        found.wrong_type(verb.node.place, "a string", &verb.node.value);
        return None;
    };
    let trigger_keys = step.entries.extract_if(.., |entry| {
        [AT, WHEN, ON, AFTER].iter().any(|keys| keys.contains(&entry.key.as_str()))
    });
    let trigger_keys = Table { entries: trigger_keys.collect() };
    let objects = step
        .entries
        .extract_if(.., |e| !matches!(e.key.as_str(), "id" | "rejected" | "clicked" | "say"));
    let objects = Table { entries: objects.collect() };
    let trigger = match kind {
        "at" => trigger_keys.entries.into_iter().next()?,
        _ => entry(kind, header, Value::Table(trigger_keys)),
    };
    step.fill("trigger", header, Value::Table(Table { entries: vec![trigger] }));
    let action = entry(word, verb.node.place, Value::Table(objects));
    step.fill("action", header, Value::Table(Table { entries: vec![action] }));
    is_valid.then_some(())
}

/// The keys that only an expectation about a final state has.
const OF_STATES: [&str; 4] = ["query", "command", "result", "same-as-without-faults"];

fn expectation(table: &mut Table, header: Place, found: &mut Findings) -> Option<()> {
    let kind = match (table.get("guarantee"), table.get("fact")) {
        (Some(guarantee), None) => {
            if table.get("verdict").is_none() {
                found
                    .add(guarantee.node.place, "a guarantee needs a verdict")
                    .label("is it expected to hold or to be violated?")
                    .help("add `verdict = \"holds\"` or `verdict = \"violated\"`");
                table.fill("verdict", header, Value::Text("violated".to_owned()));
            }
            "guarantee"
        }
        (None, Some(_)) => "fact",
        (Some(_), Some(fact)) => {
            let message = "an expectation is a guarantee or a fact, not both";
            found.add(fact.place(), message).help("write two [[expect]] tables");
            return None;
        }
        (None, None) if OF_STATES.iter().any(|key| table.get(key).is_some()) => "state",
        (None, None) => {
            let help = "write guarantee = \"...\" with a verdict, fact = \"...\" with `is`, or the `result` of a `query`";
            found
                .add(header, "an expectation needs a `guarantee`, a `fact` or a `result`")
                .help(help);
            return None;
        }
    };
    // A single cause is shorthand for a list of one.
    if let Some(cause) = table.entry_mut("cause")
        && !matches!(cause.node.value, Value::List(_))
    {
        let one = cause.node.clone();
        cause.node.value = Value::List(vec![one]);
    }
    let content = Value::Table(std::mem::take(table));
    table.entries.push(entry(kind, header, content));
    Some(())
}

fn entry(key: &str, place: Place, value: Value) -> Entry {
    Entry { key: key.to_owned(), key_place: place, node: Node { value, place } }
}

/// Converts a step or an expectation back to the shorthand of files. This is the inverse of [`expand`].
pub(crate) fn fold(mut table: toml::Table) -> toml::Table {
    use toml::Value::{Array as List, String as Word, Table as Fields};
    let Some(action) = table.remove("action") else {
        // An expectation needs no tag, because its keys identify its kind.
        let Some((_, Fields(mut fields))) = table.into_iter().next() else {
            return toml::Table::new();
        };
        if let Some(List(causes)) = fields.get_mut("cause")
            && causes.len() == 1
        {
            let one = causes.remove(0);
            fields.insert("cause".to_owned(), one);
        }
        return fields;
    };
    let last = ["rejected", "clicked", "say"].map(|key| Some((key.to_owned(), table.remove(key)?)));
    if let Some(Fields(trigger)) = table.remove("trigger") {
        for (kind, trigger_keys) in trigger {
            match trigger_keys {
                Fields(trigger_keys) => table.extend(trigger_keys),
                at => table.extend([(kind, at)]),
            }
        }
    }
    match action {
        Fields(action) => {
            for (verb, objects) in action {
                table.insert("do".to_owned(), Word(verb));
                let Fields(mut objects) = objects else { continue };
                // All links of one machine are written as `node`.
                if let Some(Word(links)) = objects.get("links")
                    && links != "all"
                    && !links.contains("->")
                {
                    let node = objects.remove("links").map(|links| ("node".to_owned(), links));
                    objects.extend(node);
                }
                table.extend(objects);
            }
        }
        word => table.extend([("do".to_owned(), word)]),
    }
    table.extend(last.into_iter().flatten());
    table
}
