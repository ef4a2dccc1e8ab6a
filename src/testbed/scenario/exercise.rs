//! Exercises: scenarios that fail until a student has changed what they permit.

use std::ops::RangeInclusive;

use serde::Deserialize;

use super::problem::{Findings, Place};
use super::tree::{ABOUT, Table, Value};

/// The rules of an exercise. It is solved when every expectation is met on all of `run.seeds`.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
#[cfg_attr(feature = "cli", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Exercise {
    /// The dotted keys that the student may change or add. With "step", the task is to find a fault.
    pub may_change: Vec<String>,
    /// The hints, from the vaguest to the solution. `retrial play` hides `[exercise]` if it is the last table of the file.
    #[serde(default)]
    pub hints: Vec<String>,
    /// The sentence to remember, which is shown once the exercise is solved. It should be true of every solution.
    pub takeaway: Option<String>,
    /// Those of `run.seeds` on which incomplete solutions are known to fail. They are tried first.
    #[serde(default)]
    pub first_seeds: Vec<u64>,
    /// A checksum of all that the student may not change, such as the faults and the expectations. If it is missing, `retrial lint`
    /// prints it.
    #[serde(default)]
    pub checksum: String,
}

impl Exercise {
    /// Returns the seeds in the order in which they are tried.
    pub fn order(&self, seeds: &RangeInclusive<u64>) -> impl Iterator<Item = u64> {
        let rest = seeds.clone().filter(|seed| !self.first_seeds.contains(seed));
        self.first_seeds.iter().copied().chain(rest)
    }

    /// True if the task is to find a fault.
    pub fn has_free_steps(&self) -> bool {
        self.may_change.iter().any(|key| key == "step")
    }

    /// Names what the student may change, for a message.
    pub fn permitted(&self) -> String {
        let names = self
            .may_change
            .iter()
            .map(|key| if key == "step" { "the [[step]] tables" } else { key });
        Vec::from_iter(names).join(", ")
    }

    /// Reports a change that the exercise does not permit. `root` is the file with its overrides.
    pub(super) fn validate(&self, root: &Table, seeds: &RangeInclusive<u64>, found: &mut Findings) {
        let place = |key| {
            let entry = root.table("exercise").and_then(|table| table.get(key));
            entry.or(root.get("exercise")).map_or(Place::default(), |entry| entry.key_place)
        };
        if let Some(seed) = self.first_seeds.iter().find(|seed| !seeds.contains(seed)) {
            found.add(place("first-seeds"), format!("seed {seed} is not among `run.seeds`"));
        }
        let actual = self.checksum_of(root);
        if self.checksum.is_empty() {
            found
                .add(place("checksum"), "the exercise has no `checksum`")
                .help(format!("add `checksum = \"{actual}\"`"));
        } else if self.checksum != actual {
            found
                .add(
                    place("may-change"),
                    "the file has a change that this exercise does not permit",
                )
                .help(format!("undo it. You may change only {}", self.permitted()));
        }
    }

    fn checksum_of(&self, root: &Table) -> String {
        let mut leaves = Vec::new();
        let entries = root.entries.iter().filter(|entry| !ABOUT.contains(&entry.key.as_str()));
        entries.for_each(|entry| add_leaves(entry.key.clone(), &entry.node.value, &mut leaves));
        let free = self.may_change.iter().map(String::as_str).chain(["title", "run.seed"]);
        leaves.retain(|(path, _)| {
            let mut rests = free.clone().filter_map(|key| path.strip_prefix(key));
            !rests.any(|rest| rest.is_empty() || rest.starts_with('['))
        });
        leaves.sort();
        let lines = leaves.iter().map(|(path, value)| format!("{path}={value}\n"));
        let text: String = lines.chain([self.may_change.join(" ")]).collect();
        format!("{:08x}", crc32c::crc32c(text.as_bytes()))
    }
}

/// Lists each value with its path, so that comments, layout and the order of keys do not matter.
fn add_leaves(path: String, value: &Value, leaves: &mut Vec<(String, String)>) {
    match value {
        Value::Table(table) => {
            for entry in &table.entries {
                add_leaves(format!("{path}.{}", entry.key), &entry.node.value, leaves);
            }
        }
        Value::List(list) => {
            for (index, node) in list.iter().enumerate() {
                add_leaves(format!("{path}[{index}]"), &node.value, leaves);
            }
        }
        Value::Text(text) | Value::Other(text) => leaves.push((path, text.clone())),
        Value::Integer(number) => leaves.push((path, number.to_string())),
        Value::Float(number) => leaves.push((path, number.to_string())),
        Value::Boolean(flag) => leaves.push((path, flag.to_string())),
    }
}
