//! Checks the `[historical-bugs]` table.

use retrial_historical_bugs::{HistoricalBugs, Switch, find, switches};

use crate::tree::{Node, Table, Value};
use crate::{glossary::did_you_mean, problem::Findings};

/// Reports unknown keys and values, and removes them so that deserialisation does not report them again.
pub(crate) fn historical_bugs(root: &mut Table, found: &mut Findings) {
    let Some(table) = root.table_mut("historical-bugs") else { return };
    table.entries.retain(|entry| match find(&entry.key) {
        Some(switch) => is_valid(switch, &entry.node, found),
        None => {
            let help = suggest(&entry.key, switches().iter().map(|switch| switch.key));
            let message = format!("unknown historical bug `{}`", entry.key);
            found.add(entry.key_place, message).help(help);
            false
        }
    });
}

fn is_valid(switch: &Switch, node: &Node, found: &mut Findings) -> bool {
    let names = switch.choices.iter().map(|choice| choice.name);
    match &node.value {
        Value::Text(value) => {
            let Err(error) = HistoricalBugs::default().set(switch.key, value) else { return true };
            let label = format!("retrial explain {}", switch.key);
            found.add(node.place, error.to_string()).label(label).help(suggest(value, names));
        }
        Value::Boolean(value) => {
            // A natural mistake is to treat the key as a boolean.
            let message = format!("`{}` must be a string, not {value}", switch.key);
            found.add(node.place, message).help(known(names));
        }
        other => found.wrong_type(node.place, "a string", other),
    }
    false
}

fn suggest<'n>(wrong: &str, names: impl Iterator<Item = &'n str> + Clone) -> String {
    did_you_mean(wrong, names.clone()).unwrap_or_else(|| known(names))
}

fn known<'n>(names: impl Iterator<Item = &'n str>) -> String {
    format!("expected one of: {}", names.collect::<Vec<_>>().join(", "))
}
