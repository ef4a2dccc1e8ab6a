//! The settings that a student may change: the form fields of `retrial play`, and the answer to an exercise.

use retrial_plan::{LoopStep, Plan};
use retrial_scenario::{Scenario, explanations, meanings};
use serde::Serialize;
use serde_json::Value;

/// The two ways to commit the offsets of a transaction's input.
const TRANSACTIONAL_LOOPS: [&[&str]; 2] = [
    &["poll", "begin-transaction", "process", "commit-transaction", "commit"],
    &["poll", "begin-transaction", "process", "send-offsets", "commit-transaction"],
];

/// A setting. Its values are written as after `--set KEY=`.
#[derive(Serialize)]
pub(super) struct Control {
    /// `producers.shop.config.acks`
    key: String,
    /// Empty if the file does not set it.
    pub value: String,
    /// Empty if they cannot be enumerated.
    choices: Vec<String>,
    pub meaning: String,
}

impl Control {
    /// Returns `shop: acks=all`, or `billing: app.loop=poll → process → commit`.
    pub(super) fn describe(&self) -> String {
        let mut parts = self.key.splitn(3, '.').skip(1);
        let value = self.value.replace(['"', '[', ']'], "").replace(", ", " → ");
        match parts.next().zip(parts.next()) {
            Some((name, key)) => format!("{name}: {}={value}", key.trim_start_matches("config.")),
            None => format!("{}={value}", self.key),
        }
    }
}

/// Returns what an exercise permits to change. Any other scenario has `acks`, idempotence, and the order of commit and processing.
pub(super) fn of(scenario: &Scenario) -> Vec<Control> {
    let plan = &*scenario.plan;
    let keys = match &scenario.exercise {
        Some(exercise) => {
            exercise.may_change.iter().filter(|key| *key != "step").cloned().collect()
        }
        None => usual_keys(plan),
    };
    let mut values = serde_json::json!(plan);
    // These two defaults depend on each other, and on the client library.
    for (name, producer) in retrial_trial::plugin::setup(plan)
        .producers
        .iter()
        .filter(|(name, _)| plan.producers.contains_key(&***name))
    {
        let config = &mut values["producers"][&**name]["config"];
        config["acks"] = (*producer.acks).into();
        config["enable.idempotence"] = producer.idempotent.into();
    }
    keys.into_iter().map(|key| control(key, &values)).collect()
}

fn usual_keys(plan: &Plan) -> Vec<String> {
    let of_producers = plan.producers.keys().flat_map(|name| {
        ["acks", "enable.idempotence"].map(|setting| format!("producers.{name}.config.{setting}"))
    });
    let committing = plan.groups.iter().filter(|(_, group)| {
        let has = |step| group.app.steps.contains(&step);
        has(LoopStep::Process) && (has(LoopStep::Commit) || has(LoopStep::SendOffsets))
    });
    of_producers.chain(committing.map(|(name, _)| format!("groups.{name}.app.loop"))).collect()
}

fn control(key: String, values: &Value) -> Control {
    let explanation = meanings(explanations(), &key).next().cloned().unwrap_or_default();
    let value = find(values, &key);
    let mut choices = match value {
        Some(Value::Array(steps)) if key.ends_with(".app.loop") => {
            loops(steps).iter().map(text).collect()
        }
        Some(value) if text(value).parse::<bool>().is_ok() => vec!["true".into(), "false".into()],
        _ => explanation.choices,
    };
    // It is another name for `all`.
    choices.retain(|choice| choice != "-1");
    Control {
        key,
        value: value.map(text).unwrap_or_default(),
        choices,
        meaning: explanation.meaning,
    }
}

/// Returns the values that a text has for these keys, even if it is no valid scenario. Returns `None` if it is no TOML.
pub(super) fn written(file: &str, keys: &[String]) -> Option<Vec<String>> {
    let values = serde_json::json!(file.parse::<toml::Table>().ok()?);
    Some(keys.iter().map(|key| find(&values, key).map(text).unwrap_or_default()).collect())
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(steps) => {
            format!("[{}]", Vec::from_iter(steps.iter().map(Value::to_string)).join(", "))
        }
        other => other.to_string(),
    }
}

/// Returns the value of a dotted key. The name of a setting is one key with dots.
fn find<'v>(table: &'v Value, key: &str) -> Option<&'v Value> {
    table.get(key).or_else(|| {
        let (first, rest) = key.split_once('.')?;
        find(table.get(first)?, rest)
    })
}

/// Returns the poll loops that differ from this one in when they commit.
fn loops(steps: &[Value]) -> Vec<Value> {
    if steps.iter().any(|step| step == "begin-transaction") {
        return TRANSACTIONAL_LOOPS.map(Value::from).into();
    }
    let usual = ["poll", "process", "commit"].map(Value::from);
    let steps = if usual[1..].iter().all(|step| steps.contains(step)) { steps } else { &usual };
    let orders = [["commit", "process"], ["process", "commit"]].map(|order| {
        let mut order = order.into_iter().map(Value::from);
        let swapped = steps.iter().map(|step| match step.as_str() {
            Some("commit" | "process") => order.next().unwrap_or_else(|| step.clone()),
            _ => step.clone(),
        });
        Value::from_iter(swapped)
    });
    orders.into()
}
