//! Converts between the policies and their keys and values in scenario files.

use std::collections::BTreeMap;

use super::{
    bugs::{Choice, HistoricalBugs, Switch},
    table::SWITCHES,
};

/// An unknown key or value in `[historical-bugs]`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum HistoricalBugError {
    #[error("unknown historical bug `{0}`")]
    UnknownKey(String),
    #[error("`{key}` cannot be `{value}`, allowed: {}", names(.allowed))]
    UnknownValue { key: &'static str, value: String, allowed: &'static [Choice] },
}

fn names(choices: &[Choice]) -> String {
    choices.iter().map(|choice| choice.name).collect::<Vec<_>>().join(", ")
}

/// Returns all switches, grouped by component: replicas, quorum, controller, logs, transactions, producers, groups and
/// consumers.
pub fn switches() -> &'static [Switch] {
    SWITCHES
}

/// Returns the switch with this key.
pub fn find(key: &str) -> Option<&'static Switch> {
    switches().iter().find(|switch| switch.key == key)
}

impl HistoricalBugs {
    /// Sets one switch from its key and value in a scenario file.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), HistoricalBugError> {
        let switch = find(key).ok_or_else(|| HistoricalBugError::UnknownKey(key.to_owned()))?;
        let choice = switch.choice(value).ok_or_else(|| HistoricalBugError::UnknownValue {
            key: switch.key,
            value: value.to_owned(),
            allowed: switch.choices,
        })?;
        (switch.set)(self, choice.name);
        Ok(())
    }

    /// Returns the switches that differ from their default, in table order.
    pub fn changed(&self) -> impl Iterator<Item = (&'static Switch, &'static Choice)> {
        let chosen = switches().iter().map(|switch| (switch, switch.chosen(self)));
        chosen.filter(|(switch, choice)| *choice != switch.default())
    }
}

impl From<HistoricalBugs> for BTreeMap<String, String> {
    fn from(bugs: HistoricalBugs) -> Self {
        let changed = bugs.changed();
        changed.map(|(switch, choice)| (switch.key.into(), choice.name.into())).collect()
    }
}

impl TryFrom<BTreeMap<String, String>> for HistoricalBugs {
    type Error = HistoricalBugError;

    fn try_from(names: BTreeMap<String, String>) -> Result<Self, HistoricalBugError> {
        let mut bugs = HistoricalBugs::default();
        for (key, value) in &names {
            bugs.set(key, value)?;
        }
        Ok(bugs)
    }
}
