//! Lists the settings of a scenario file, for `retrial play`.

use serde::Serialize;
use toml::{Table, Value};

use super::explain::{explanations, meanings};
use super::tree::NAMED;

/// Keys of topics, producers and groups that count as settings, in addition to everything under `config` and `app`.
const SETTINGS: [&str; 5] = ["client", "members", "partitions", "replicas", "replication-factor"];

/// A setting that a player may change.
#[derive(Clone, PartialEq, Debug, Serialize)]
#[allow(missing_docs)]
pub struct Setting {
    /// The dotted key: `producers.shop.config.acks`.
    pub key: String,
    pub value: Value,
    /// The allowed values (of each element, for a list). Empty if they cannot be enumerated.
    pub choices: Vec<String>,
    pub meaning: String,
}

/// Returns the settings in a file, in source order.
///
/// # Errors
/// Fails if the file is not valid TOML.
pub fn settings_of(text: &str) -> Result<Vec<Setting>, toml::de::Error> {
    let all = explanations();
    let mut found = Vec::new();
    for (key, value) in in_order(text)? {
        if !is_setting(&key) {
            continue;
        }
        let meaning = meanings(all, &key).next();
        found.push(Setting {
            choices: meaning.map_or(Vec::new(), |one| one.choices.clone()),
            meaning: meaning.map_or(String::new(), |one| one.meaning.clone()),
            key,
            value,
        });
    }
    Ok(found)
}

fn is_setting(key: &str) -> bool {
    let mut parts = key.split('.');
    let section = parts.next();
    if section == Some("cluster") {
        return parts.next() == Some("config");
    }
    let is_named = section.is_some_and(|section| NAMED.contains(&section));
    // Skip the name of the topic or client.
    let setting = parts.nth(1).unwrap_or_default();
    is_named && (matches!(setting, "config" | "share" | "app") || SETTINGS.contains(&setting))
}

/// Returns all non-table values with their dotted keys, in source order.
fn in_order(text: &str) -> Result<Vec<(String, Value)>, toml::de::Error> {
    let mut found = Vec::new();
    let root: Table = text.parse()?;
    add("", root, &mut found);
    Ok(found)
}

fn add(prefix: &str, table: Table, found: &mut Vec<(String, Value)>) {
    for (key, value) in table {
        let key = format!("{prefix}{key}");
        match value {
            Value::Table(table) => add(&format!("{key}."), table, found),
            value => found.push((key, value)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::settings_of;

    const FILE: &str = "
        title = \"A game\"
        [topics.orders]
        replication-factor = 1
        config.min.insync.replicas = 1
        [producers.shop]
        records = 10
        config.acks = 1
    ";

    #[test]
    fn a_setting_lists_its_choices() {
        let settings = settings_of(FILE).unwrap();
        let keys: Vec<_> = settings.iter().map(|setting| setting.key.as_str()).collect();
        let expected = [
            "topics.orders.replication-factor",
            "topics.orders.config.min.insync.replicas",
            "producers.shop.config.acks",
        ];
        assert_eq!(keys, expected);
        assert_eq!(settings[2].choices, ["all", "-1", "0", "1"]);
        assert!(settings[0].meaning.starts_with("The number of replicas"), "{:?}", settings[0]);
    }
}
