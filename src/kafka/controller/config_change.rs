//! Applying a configuration change to the existing settings. Independent of the cluster state.

use retrial_config::{Kind, Side, find};

use super::{Rejection, reject};
use crate::prelude::*;

/// A requested change of a topic's or node's settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConfigChange {
    /// AlterConfigs: replaces all settings with these.
    Replace(SortedMap<String, String>),
    /// IncrementalAlterConfigs: changes only the named settings.
    Adjust(SortedMap<String, Adjustment>),
}

impl ConfigChange {
    /// Returns the name and value of each setting that is given a value. Deletions are omitted.
    pub fn values(&self) -> Vec<(&str, &str)> {
        match self {
            ConfigChange::Replace(settings) => {
                settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
            }
            ConfigChange::Adjust(adjustments) => adjustments.iter().filter_map(given).collect(),
        }
    }

    /// Returns the names of the settings that the change mentions.
    pub fn names(&self) -> Vec<&String> {
        match self {
            ConfigChange::Replace(settings) => settings.keys().collect(),
            ConfigChange::Adjust(adjustments) => adjustments.keys().collect(),
        }
    }
}

/// Returns the adjustment's value with the setting's name.
fn given<'a>((name, adjustment): (&'a String, &'a Adjustment)) -> Option<(&'a str, &'a str)> {
    match adjustment {
        Adjustment::Delete => None,
        Adjustment::Set(value) | Adjustment::Append(value) | Adjustment::Subtract(value) => {
            Some((name, value))
        }
    }
}

/// The change of one setting in IncrementalAlterConfigs: Kafka's `AlterConfigOp`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Adjustment {
    Set(String),
    /// Restores the default.
    Delete,
    /// Appends elements to a list, skipping those that it already contains.
    Append(String),
    /// Removes elements of a list.
    Subtract(String),
}

/// Returns the settings after the change.
pub fn altered(
    side: Side,
    present: &SortedMap<String, String>,
    change: &ConfigChange,
) -> Result<SortedMap<String, String>, Rejection> {
    let adjustments = match change {
        ConfigChange::Replace(settings) => return Ok(settings.clone()),
        ConfigChange::Adjust(adjustments) => adjustments,
    };
    let mut settings = present.clone();
    for (name, adjustment) in adjustments {
        let value = match adjustment {
            Adjustment::Set(value) => Some(value.clone()),
            Adjustment::Delete => None,
            Adjustment::Append(parts) => {
                let mut list = list(side, "APPEND", name, present)?;
                for part in parts.split(',').map(str::to_owned) {
                    if !list.contains(&part) {
                        list.push(part);
                    }
                }
                Some(list.join(","))
            }
            Adjustment::Subtract(parts) => {
                let mut list = list(side, "SUBTRACT", name, present)?;
                list.retain(|known| !parts.split(',').any(|part| part == known));
                Some(list.join(","))
            }
        };
        match value {
            Some(value) => settings.insert(name.clone(), value),
            None => settings.remove(name),
        };
    }
    Ok(settings)
}

/// Returns the elements of a list setting, or of its default if it is not set.
fn list(
    side: Side,
    operation: &str,
    name: &str,
    present: &SortedMap<String, String>,
) -> Result<Vec<String>, Rejection> {
    let row = find(side, name).filter(|row| matches!(row.kind, Kind::List(_)));
    let Some(row) = row else {
        let message = format!("Can't {operation} to key {name} because its type is not LIST.");
        return reject(ResponseError::InvalidConfig, message);
    };
    let text = present.get(name).map_or(row.default, String::as_str);
    Ok(text.split(',').filter(|part| !part.is_empty()).map(str::to_owned).collect())
}

/// Returns the records that change `before` to `after`. A node setting that the request names is written even if
/// unchanged, because that makes nodes reload the files it refers to.
pub(crate) fn changed_settings(
    resource: &ConfigResource,
    before: &SortedMap<String, String>,
    after: &SortedMap<String, String>,
    named: &ConfigChange,
) -> Vec<MetadataRecord> {
    let mut changed: Vec<(&String, Option<&String>)> = Vec::new();
    for name in before.keys() {
        if !after.contains_key(name) {
            changed.push((name, None));
        }
    }
    let is_node = matches!(resource, ConfigResource::Broker(_));
    let named = named.names();
    for (name, value) in after {
        if before.get(name) != Some(value) || (is_node && named.contains(&name)) {
            changed.push((name, Some(value)));
        }
    }
    let records = changed.into_iter().map(|(name, value)| MetadataRecord::Config {
        resource: resource.clone(),
        name: name.clone(),
        value: value.cloned(),
    });
    records.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map<V: Clone>(pairs: &[(&str, V)]) -> SortedMap<String, V> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect()
    }

    fn adjusted(
        present: &[(&str, &str)],
        name: &str,
        by: Adjustment,
    ) -> Option<SortedMap<String, String>> {
        let present = map(present).into_iter().map(|(n, v)| (n, v.to_owned())).collect();
        altered(Side::Topic, &present, &ConfigChange::Adjust(map(&[(name, by)]))).ok()
    }

    #[test]
    fn lists_grow_and_shrink_from_their_default() {
        let policy = |value: &str| Some(map(&[("cleanup.policy", value.to_owned())]));
        let append = |text: &str| Adjustment::Append(text.into());
        assert_eq!(adjusted(&[], "cleanup.policy", append("compact")), policy("delete,compact"));
        assert_eq!(adjusted(&[], "cleanup.policy", append("delete")), policy("delete"));
        let both = [("cleanup.policy", "delete,compact")];
        let subtract = Adjustment::Subtract("delete".into());
        assert_eq!(adjusted(&both, "cleanup.policy", subtract), policy("compact"));
        assert_eq!(adjusted(&[], "retention.ms", append("5")), None);
    }

    #[test]
    fn a_replacement_removes_the_settings_that_it_does_not_name() {
        let present = map(&[("retention.ms", "5".to_owned()), ("flush.ms", "6".to_owned())]);
        let target = map(&[("flush.ms", "7".to_owned())]);
        assert_eq!(
            altered(Side::Topic, &present, &ConfigChange::Replace(target.clone())),
            Ok(target)
        );
        let kept = ConfigChange::Adjust(map(&[("retention.ms", Adjustment::Delete)]));
        assert_eq!(altered(Side::Topic, &present, &kept), Ok(map(&[("flush.ms", "6".to_owned())])));
    }
}
