//! Implements `retrial explain`: looks up any name in scenario files and reports, such as a key, setting, guarantee,
//! event or error.

use std::sync::LazyLock;

use indexmap::IndexMap;
use retrial_config::{Kind, Row, Side, Support, rows};
use retrial_historical_bugs::{Switch, switches};
use retrial_plan::{Action, BugIn, Cause, ClientLibrary, Exemption, Guarantee};
use schemars::schema_for;
use serde_json::Value;

use super::glossary::{
    CALLS, CONCEPTS, ENDS, ERRORS, Examples, Explanation, NAME, PROGRAM_ERRORS, Path, Word, keys,
    nearest,
};
use super::schema;

const CAUSE: &str = "a cause of a violation";

/// The plan's enums in listing order: the schema's name for each, its description, and an example template.
const ENUMERATIONS: [(&str, &str, &str); 15] = [
    ("Guarantee", "a guarantee", "guarantee = {}"),
    ("Cause", CAUSE, "cause = {}"),
    ("FactKind", "a fact to expect", "fact = {}"),
    ("EventName", "an event to wait for", "when = {}"),
    ("Action", "an action of a step", "do = {}"),
    ("ElectionType", "a value of election", "election = {}"),
    ("Damage", "a value of damage", "damage = {}"),
    ("ChaosFault", "a value of faults in [chaos]", "faults = [{}]"),
    ("LoopStep", "a step of app.loop", "app.loop = [{}]"),
    ("EffectKind", "a value of app.effect", "app.effect = {}"),
    ("OnError", "a value of a consumer's app.on-error", "app.on-error = {}"),
    ("OnSendError", "a value of a producer's app.on-error", "app.on-error = {}"),
    ("AwaitSend", "a value of a producer's app.await", "app.await = {}"),
    ("ProducerExit", "a value of a producer's app.exit", "app.exit = {}"),
    ("ClientLibrary", "a value of client", "client = {}"),
];

/// Returns every meaning of a name as text. Matching is lenient: `High Watermark` finds `high-watermark`,
/// `consumer.poll()` finds `poll`, `acks=1` finds `acks`, and `group_id` finds `group.id`.
///
/// # Errors
/// If the name is unknown, returns similar names, closest first.
pub fn explain(name: &str) -> Result<String, Vec<String>> {
    let all = explanations();
    let mut meant: Vec<String> = meanings(all, name).map(ToString::to_string).collect();
    if meant.is_empty() {
        // A value without an entry of its own is described by the keys that accept it.
        let keys = all.iter().filter(|one| one.choices.iter().any(|choice| choice == name));
        meant.extend(keys.map(|key| format!("`{name}` is a value of {key}")));
    }
    if !meant.is_empty() {
        return Ok(meant.join("\n"));
    }
    let mut names: Vec<&str> = all.iter().map(|one| one.name.as_str()).collect();
    let mut near = Vec::new();
    while let Some(found) = nearest(name, names.iter().copied()).filter(|_| near.len() < 3) {
        near.push(found.to_owned());
        names.retain(|other| *other != found);
    }
    if near.is_empty() {
        // Users often remember only part of a long name.
        names.retain(|other| name.len() >= 3 && other.contains(name));
        names.dedup();
        near.extend(names.into_iter().take(5).map(str::to_owned));
    }
    Err(near)
}

/// Returns the entries that match a name, after normalising its spelling.
pub fn meanings<'a>(all: &'a [Explanation], name: &str) -> impl Iterator<Item = &'a Explanation> {
    let name = name.split('=').next().unwrap_or_default().trim();
    let name = name.trim_matches(['`', '"', '[', ']']).replace(' ', "-");
    let mut words: Vec<String> = name.split('.').map(str::to_owned).collect();
    if let Some(call) = name.strip_suffix("()") {
        // The receiver before the dot can have any name.
        words = vec![call.rsplit('.').next().unwrap_or(call).to_owned()];
    } else if name.starts_with("listener.name.") && words.len() > 3 {
        // A per-listener setting. For SASL, a mechanism name precedes the setting too.
        words.drain(..3);
        if !all.iter().any(|one| one.matches(&words)) {
            words.remove(0);
        }
    } else if matches!(words.as_slice(), [.., table, _] if table == "env") {
        // An environment variable can have any name.
        words.pop();
    } else if name.contains('_') && !all.iter().any(|one| one.matches(&words)) {
        // kafka-python writes the names of settings with underscores.
        words = name.split(['.', '_']).map(str::to_owned).collect();
    }
    all.iter().filter(move |one| one.matches(&words))
}

/// Lists every name that can be explained, grouped by kind and wrapped at `width` columns.
pub fn vocabulary(width: usize) -> String {
    let mut text = String::from("Run retrial explain NAME for the meaning of any of these.\n");
    let mut by_kind: IndexMap<&str, Vec<&str>> = IndexMap::new();
    for one in explanations() {
        by_kind.entry(&one.kind).or_default().push(&one.name);
    }
    for (kind, names) in by_kind {
        text.push_str(&format!("\n{kind}\n "));
        let mut column = 1;
        for name in names {
            if column + 1 + name.len() > width.max(40) {
                text.push_str("\n ");
                column = 1;
            }
            text.push_str(&format!(" {name}"));
            column += 1 + name.len();
        }
        text.push('\n');
    }
    text
}

/// Returns the entry of every name, starting with the keys of scenario files and ending with Kafka's settings.
pub fn explanations() -> &'static [Explanation] {
    static ALL: LazyLock<Vec<Explanation>> = LazyLock::new(collect);
    &ALL
}

fn collect() -> Vec<Explanation> {
    let schema = schema::schema();
    let examples = Examples::read();
    let mut all = keys(&schema, &examples);
    for (name, kind, example) in ENUMERATIONS {
        for word in schema["$defs"][name]["oneOf"].as_array().into_iter().flatten() {
            all.push(value(word, kind, example));
        }
    }
    all.extend(words(ENDS, "a value of run.end"));
    all.extend(exemptions());
    all.extend(switches().iter().map(historical_bug));
    all.extend(words(CONCEPTS, "a term of Kafka"));
    all.extend(words(CALLS, "a call of Kafka's clients"));
    all.extend(words(ERRORS, "an error, as its client names it"));
    all.extend(words(PROGRAM_ERRORS, "an error of a real program"));
    let sides = [Side::Producer, Side::Consumer, Side::Topic, Side::Group, Side::Broker];
    all.extend(sides.into_iter().flat_map(rows).map(|row| setting(row, &examples)));
    all.extend(sides.into_iter().flat_map(own_names));
    all
}

/// Builds the entry of an enum value.
fn value(word: &Value, kind: &str, example: &str) -> Explanation {
    let name = word["const"].as_str().unwrap_or_default();
    let meaning = word["description"].as_str().unwrap_or_default().replace('\n', " ");
    let mut details = Vec::new();
    if let Some(guarantee) = Guarantee::ALL.iter().find(|one| one.to_string() == name) {
        let subjects: Vec<&str> = guarantee.subjects().iter().map(|one| one.noun()).collect();
        details.push(("of", subjects.join(", ")));
    }
    if let Some(cause) = Cause::ALL.iter().find(|one| kind == CAUSE && one.to_string() == name) {
        let component = cause.bug().map(|bug| match bug {
            BugIn::Broker => "the broker",
            BugIn::Client => "the client library",
            BugIn::Either => "the broker or the client library",
        });
        details.extend(component.map(|component| ("bug in", component.to_owned())));
        details.push(("remedy", cause.remedy().to_owned()));
    }
    if kind == "an action of a step" {
        details.extend(action_keys(name).map(|keys| ("keys", keys)));
    }
    details.push(("example", example.replace("{}", &format!("{name:?}"))));
    let paths = vec![Path::below(&[], name)];
    Explanation { details, paths, ..Explanation::new(name, kind, &meaning) }
}

/// Builds the entries of the exemptions.
fn exemptions() -> Vec<Explanation> {
    let schema = schema_for!(Exemption).to_value();
    let words = schema["oneOf"].as_array().into_iter().flatten();
    let explained = words.zip(Exemption::ALL).map(|(word, exemption)| {
        let name = exemption.to_string();
        let meaning = word["description"].as_str().unwrap_or_default().replace('\n', " ");
        Explanation {
            details: vec![
                ("scope", exemption.scope().into()),
                ("source", exemption.source().into()),
            ],
            paths: vec![Path::below(&[], &name)],
            ..Explanation::new(&name, "an exemption from a check", &meaning)
        }
    });
    explained.collect()
}

/// Returns the keys that an action accepts, with the optional ones in brackets.
fn action_keys(action: &str) -> Option<String> {
    let schema = schema_for!(Action).to_value();
    let mut actions = schema["oneOf"].as_array()?.iter();
    let fields = actions.find_map(|one| one["properties"].get(action))?;
    let required = fields["required"].as_array();
    let mut keys = Vec::new();
    for key in fields["properties"].as_object()?.keys() {
        keys.push(match required.is_some_and(|all| all.iter().any(|one| one == key)) {
            true => key.clone(),
            false => format!("[{key}]"),
        });
    }
    Some(keys.join(", "))
}

fn words(words: &'static [Word], kind: &str) -> impl Iterator<Item = Explanation> {
    words.iter().map(move |word| {
        let mut entry = Explanation::new(word.name, kind, word.meaning);
        let mut names = vec![word.name];
        if !word.synonyms.is_empty() {
            entry.details.push(("also", word.synonyms.join(", ")));
            names.extend(word.synonyms);
        }
        for python in word.python {
            entry.details.push(("kafka-python", (*python).to_owned()));
            names.extend(python.split(", or "));
        }
        entry.paths = names.into_iter().map(|name| Path::below(&[], name)).collect();
        entry
    })
}

fn setting(row: &'static Row, examples: &Examples) -> Explanation {
    let default = if row.default.is_empty() { "none" } else { row.default };
    let mut details = vec![("type", kind(row.kind)), ("default", default.to_owned())];
    let here = match row.support {
        Support::Modelled => None,
        Support::NotModelled => Some("a Kafka setting that is not modelled and has no effect"),
        Support::Served => Some("takes effect with `retrial serve`, but not in a trial"),
    };
    details.extend(here.map(|here| ("support", here.to_owned())));
    let tables: &[&[&str]] = match row.side {
        Side::Broker => &[&["cluster"]],
        Side::Topic => &[&["topics", NAME], &["step"]],
        Side::Producer => &[&["producers", NAME], &["groups", NAME, "producer"]],
        Side::Consumer => {
            &[&["groups", NAME], &["readers", NAME], &["groups", NAME, "member", NAME]]
        }
        Side::Group if row.support == Support::Modelled => &[&["groups", NAME]],
        Side::Group => &[&[]],
    };
    let is_shared = row.side == Side::Group && row.support == Support::Modelled;
    let table = if is_shared { "share" } else { "config" };
    let paths = tables.iter().map(|tables| Path::below(&[tables, &[table][..]].concat(), row.name));
    let paths: Vec<Path> = paths.collect();
    let key = format!("{table}.{}", row.name);
    let line = examples.line(&paths[0].words, &key).or_else(|| {
        let value = example(row)?;
        Some(match (row.side, row.support) {
        (Side::Broker, Support::Served) => format!("retrial serve --set {}={value}", row.name),
        (Side::Group, _) if !is_shared => format!(
            "kafka-configs --alter --entity-type groups --entity-name billing --add-config {}={value}",
            row.name
        ),
        _ => format!("{key} = {value}"),
        })
    });
    details.extend(line.map(|line| ("example", line)));
    let choices: &[&str] = match row.kind {
        Kind::OneOf(allowed) | Kind::List(allowed) => allowed,
        _ => &[],
    };
    let choices = choices.iter().map(|choice| (*choice).to_owned()).collect();
    let kind = format!("a {} setting of Kafka", row.side);
    Explanation { details, choices, paths, ..Explanation::new(row.name, &kind, row.meaning) }
}

/// Returns an example value for a setting, preferring a choice other than the default. Returns `None` for a string
/// without a default.
fn example(row: &Row) -> Option<toml::Value> {
    Some(match row.kind {
        Kind::Boolean => toml::Value::Boolean(row.default != "true"),
        Kind::Int { min, .. } | Kind::Long { min, .. } => {
            toml::Value::Integer(row.default.parse().unwrap_or(min.max(1)))
        }
        Kind::Double { min, .. } => toml::Value::Float(row.default.parse().unwrap_or(min)),
        Kind::OneOf(allowed) | Kind::List(allowed) => {
            text(allowed.iter().find(|one| **one != row.default).unwrap_or(&row.default))?
        }
        Kind::Text | Kind::Class | Kind::Password => text(row.default)?,
    })
}

/// Returns `None` for an empty string, which would be useless as an example.
fn text(text: &str) -> Option<toml::Value> {
    (!text.is_empty()).then(|| toml::Value::String(text.to_owned()))
}

/// Builds the entries of settings that a client library names differently from Kafka.
fn own_names(side: Side) -> impl Iterator<Item = Explanation> {
    ClientLibrary::ALL.into_iter().flat_map(move |library| {
        let own = library.aliases(side).iter().filter(|own| own.name != own.kafka_name);
        let kind = format!("a {side} setting of {}", library.name());
        own.map(move |own| {
            let meaning = format!("This library's name for Kafka's `{}`.", own.kafka_name);
            let paths = vec![Path::below(&[], own.name)];
            Explanation { paths, ..Explanation::new(own.name, &kind, &meaning) }
        })
    })
}

fn historical_bug(switch: &'static Switch) -> Explanation {
    let mut details = Vec::new();
    for choice in switch.choices {
        let present = if *choice == *switch.default() { ", the default" } else { "" };
        let text = format!("{}{present}. {}", choice.versions, choice.effect);
        details.push((choice.name, text));
    }
    let historical = switch.choices.iter().find(|choice| **choice != *switch.default());
    details.extend(
        historical.map(|historical| ("example", format!("{} = {:?}", switch.key, historical.name))),
    );
    let kind = "a key of [historical-bugs]";
    let choices = switch.choices.iter().map(|choice| choice.name.to_owned()).collect();
    let paths = vec![Path::below(&["historical-bugs"], switch.key)];
    Explanation {
        details,
        choices,
        paths,
        ..Explanation::new(switch.key, kind, switch.description)
    }
}

fn kind(kind: Kind) -> String {
    match kind {
        Kind::Boolean => "a boolean".to_owned(),
        // An upper bound that is only the maximum of a Java type tells the reader nothing.
        Kind::Int { min, max } | Kind::Long { min, max } if max >= i64::from(i32::MAX) => {
            format!("an integer, at least {min}")
        }
        Kind::Int { min, max } | Kind::Long { min, max } => {
            format!("an integer from {min} to {max}")
        }
        Kind::Double { min, max } => format!("a number from {min} to {max}"),
        Kind::Text | Kind::Class | Kind::Password => "a string".to_owned(),
        Kind::OneOf(allowed) => format!("one of {}", allowed.join(", ")),
        Kind::List([]) => "a list".to_owned(),
        Kind::List(allowed) => format!("a list of {}", allowed.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::{Cause, Exemption, Explanation, explain, explanations, vocabulary};
    use crate::{Scenario, glossary::EXAMPLES};

    #[test]
    fn a_setting_is_explained_with_its_type_default_and_an_example() {
        let text = explain("acks").unwrap();
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(lines[0], "acks: a producer setting of Kafka");
        let details = [
            "    type     one of all, -1, 0, 1",
            "    default  all",
            "    example  config.acks = \"all\"",
        ];
        assert_eq!(lines[2..], details, "{text}");
        let with_tables = explain("groups.billing.config.enable.auto.commit");
        assert_eq!(with_tables, explain("enable.auto.commit"));
        assert!(explain("auto.commit").is_err(), "a part of a setting's name is none");
    }

    #[test]
    fn a_key_is_found_with_or_without_its_tables() {
        let text = explain("app.loop").unwrap();
        assert!(text.starts_with("app.loop: a key of [groups.NAME] and [readers.NAME]"), "{text}");
        assert!(text.contains("default  [\"poll\", \"process\"]"), "{text}");
        assert!(text.contains("example  app.loop = [\"poll\", \"process\", \"commit\"]"), "{text}");
        assert_eq!(explain("groups.billing.app.loop"), explain("loop"));
        let text = explain("records").unwrap();
        assert!(text.starts_with("records: a key of [producers.NAME]"), "keys come first: {text}");
    }

    /// Loading the file ensures that every example is valid.
    #[test]
    fn every_key_has_a_valid_example() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/glossary/examples.scenario.toml");
        // The checksum of an exercise would change with each new example.
        let (head, rest) = EXAMPLES.split_once("[exercise]").unwrap();
        let text = format!("{head}{}", rest.split_once("\n\n").unwrap().1);
        let loaded = Scenario::load("examples", file, &text, &[]);
        loaded.unwrap_or_else(|problems| panic!("{problems}"));
        let is_key = |one: &Explanation| {
            one.kind.starts_with("a key of") && !one.kind.contains("historical-bugs")
        };
        let has_example =
            |one: &Explanation| one.details.iter().any(|(label, _)| *label == "example");
        let all = explanations();
        let bare = all.iter().filter(|one| is_key(one) && !has_example(one));
        let bare: Vec<_> = bare.map(|one| format!("{} ({})", one.name, one.kind)).collect();
        assert_eq!(bare, [""; 0], "add a line to glossary/examples.scenario.toml");
    }

    #[test]
    fn all_meanings_of_a_name_are_shown() {
        let text = explain("lying-disk").unwrap();
        assert!(text.contains("a cause") && text.contains("an action"), "{text}");
    }

    #[test]
    fn a_cause_is_explained_with_one_sentence_on_what_to_change() {
        let text = explain("retry-duplicate").unwrap();
        assert!(text.contains("remedy   Set enable.idempotence=true.\n"), "{text}");
        assert!(!text.contains("bug in"), "{text}");
        let text = explain("false-duplicate").unwrap();
        assert!(text.contains("bug in   the client library\n"), "{text}");
        for cause in Cause::ALL {
            let remedy = cause.remedy();
            assert!(remedy.ends_with('.') && !remedy.contains(". "), "{cause}: {remedy}");
        }
    }

    #[test]
    fn every_exemption_is_listed_and_explained_with_scope_and_source() {
        let text = explain("superseded-by-compaction").unwrap();
        assert!(text.contains("the same key") && text.contains("LogCleaner"), "{text}");
        let list = vocabulary(100);
        for exemption in Exemption::ALL {
            let text = explain(&exemption.to_string()).unwrap();
            assert!(
                text.contains(exemption.scope()) && text.contains(exemption.source()),
                "{text}"
            );
            assert!(list.contains(&exemption.to_string()), "{exemption}");
        }
    }

    #[test]
    fn a_historical_bug_is_explained_with_all_its_values() {
        let text = explain("quorum-flush").unwrap();
        assert!(text.starts_with("quorum-flush: a key of [historical-bugs]"), "{text}");
        assert!(text.contains("since 2.8, the default. "), "{text}");
        assert!(text.contains("    never "), "{text}");
    }

    #[test]
    fn values_are_explained() {
        assert!(explain("quiescent").unwrap().contains("quiescent: a value of run.end"));
        let text = explain("keeps-old-epoch").unwrap();
        assert!(text.starts_with("`keeps-old-epoch` is a value of stale-broker-epoch: "), "{text}");
    }

    #[test]
    fn an_unknown_name_gets_suggestions() {
        assert_eq!(explain("enable.auto.comit").unwrap_err()[0], "enable.auto.commit");
        assert_eq!(explain("proccesed-at-most-once").unwrap_err()[0], "processed-at-most-once");
        assert_eq!(explain("qqqqqqqq").unwrap_err(), [""; 0]);
    }

    #[test]
    fn a_term_is_found_however_it_is_written() {
        let text = explain("High watermark").unwrap();
        assert!(text.starts_with("high-watermark: a term of Kafka"), "{text}");
        let text = explain("isr").unwrap();
        assert!(text.contains("In-sync replicas") && text.contains("a fact to expect"), "{text}");
    }

    #[test]
    fn every_meaning_is_a_sentence() {
        for one in explanations() {
            assert!(one.meaning.ends_with('.'), "{}: {}", one.name, one.meaning);
        }
    }
}
