//! Lists the settings of a scenario file and compares those of two versions, for `retrial play`.

use retrial_types::SortedMap;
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

/// Why the settings of a file cannot be listed or compared.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum SettingsError {
    #[error("{}", .0.message())]
    Syntax(toml::de::Error),
    #[error("`{0}` is not a setting: only the settings of topics, clients and brokers may change")]
    NotASetting(String),
}

/// Returns the settings in a file, in source order.
///
/// # Errors
/// Fails if the file is not valid TOML.
pub fn settings_of(text: &str) -> Result<Vec<Setting>, SettingsError> {
    let all = explanations();
    let mut found = Vec::new();
    for (key, value) in in_order(text)? {
        if !is_setting(&key) {
            continue;
        }
        let meaning = meanings(&all, &key).next();
        found.push(Setting {
            choices: meaning.map_or(Vec::new(), |one| one.choices.clone()),
            meaning: meaning.map_or(String::new(), |one| one.meaning.clone()),
            key,
            value,
        });
    }
    Ok(found)
}

/// Returns the keys of the settings that `after` changes, adds or removes.
///
/// # Errors
/// Fails if anything other than a setting differs, or if either file is not valid TOML.
pub fn changed_settings(before: &str, after: &str) -> Result<Vec<String>, SettingsError> {
    let before = leaves(before)?;
    let after = leaves(after)?;
    let keys = before.keys().chain(after.keys().filter(|key| !before.contains_key(*key)));
    let mut changed: Vec<_> =
        keys.filter(|key| before.get(*key) != after.get(*key)).cloned().collect();
    changed.sort();
    match changed.iter().find(|key| !is_setting(key)) {
        Some(key) => Err(SettingsError::NotASetting(key.clone())),
        None => Ok(changed),
    }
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

/// Returns all non-table values by their dotted keys.
fn leaves(text: &str) -> Result<SortedMap<String, Value>, SettingsError> {
    Ok(in_order(text)?.into_iter().collect())
}

/// Returns all non-table values with their dotted keys, in source order.
fn in_order(text: &str) -> Result<Vec<(String, Value)>, SettingsError> {
    let mut found = Vec::new();
    let root: Table = text.parse().map_err(SettingsError::Syntax)?;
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
    use super::{changed_settings, settings_of};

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
    fn changed_added_and_removed_settings_count_once_each() {
        let after = FILE
            .replace("replication-factor = 1", "replication-factor = 3")
            .replace("config.min.insync.replicas = 1", "config.\"retention.ms\" = 5");
        let changed = [
            "topics.orders.config.min.insync.replicas",
            "topics.orders.config.retention.ms",
            "topics.orders.replication-factor",
        ];
        assert_eq!(changed_settings(FILE, &after).unwrap(), changed);
        assert_eq!(changed_settings(FILE, FILE).unwrap(), [""; 0]);
    }

    #[test]
    fn nothing_but_settings_may_change() {
        let fewer = FILE.replace("records = 10", "records = 1");
        assert!(
            changed_settings(FILE, &fewer)
                .unwrap_err()
                .to_string()
                .contains("`producers.shop.records`")
        );
        assert!(changed_settings(FILE, "[").is_err());
    }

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
